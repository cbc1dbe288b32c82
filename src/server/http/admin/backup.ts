/** The routes behind `kvorum backup` and `kvorum restore`, for administrators of the cluster. */
import type { IncomingMessage } from "node:http";
import type { FastifyInstance, FastifyRequest } from "fastify";
import { z } from "zod";
import { MAX_RESOLUTION_MS } from "../../../api/backups.ts";
import { CodecError } from "../../../core/bytes.ts";
import { RUN_TOKEN } from "../../../node/catalog/restoring.ts";
import { MAX_CHUNK_BYTES } from "../../backup/chunks.ts";
import { Backups } from "../../backup/cluster/backups.ts";
import type { Holder } from "../../backup/cluster/holder.ts";
import { Restores } from "../../backup/cluster/restores.ts";
import {
  alarmsSchema,
  changesSchema,
  claimedKeysSchema,
  clearedSchema,
  copyRequestSchema,
  cursorSchema,
  cutRequestSchema,
  cutSchema,
  type Destination,
  destinationSchema,
  diskSchema,
  failedSchema,
  finishedSchema,
  finishSchema,
  foundSchema,
  historySchema,
  reachedSchema,
  recallSchema,
  selectionSchema,
  tallySchema,
  targetSchema,
  unfinishedSchema,
} from "../../backup/endpoint.ts";
import { BackupError, Interruption, RestoreStopped } from "../../backup/errors.ts";
import { damageNote, notesAmong } from "../../backup/repository/flaws.ts";
import { specSchema, usersSchema } from "../../backup/repository/manifest.ts";
import type { Authentication } from "../access/authentication.ts";
import { parseJson, readBody } from "../body.ts";
import { problemOf } from "../data/calls.ts";
import type { RouteInfo } from "../data/route.ts";
import { HttpProblem, httpProblem, problem } from "../problems.ts";
import { issuesOf } from "../../schemas/issues.ts";

interface Parts {
  readonly backups: Backups;
  readonly restores: Restores;
  readonly audit: (change: object) => void;
  readonly letFinish: () => void;
}

interface Route extends RouteInfo {
  handle(parts: Parts, request: FastifyRequest): Promise<unknown>;
}

interface Definition<Input> {
  readonly summary: string;
  /** The body; the query if the body is a chunk. */
  readonly input: z.ZodType<Input>;
  readonly takesChunk?: true;
  /** Input beside the body. */
  readonly query?: z.ZodObject;
  readonly answer: z.ZodType | "bytes" | null;
  run(parts: Parts, input: Input, chunk: Buffer, query: unknown): Promise<unknown>;
}

const NOTHING = z.strictObject({});
const TRUE = z.literal(true);
const RESOLUTION = z.object({
  resolution: z.coerce
    .number()
    .min(0)
    .max(MAX_RESOLUTION_MS)
    .optional()
    .meta({ description: "Milliseconds from one moment to the next." }),
});
const HEEDS_DAMAGE = z.object({
  heedsDamage: z.literal("true").optional().meta({
    description: "Also cut keyspaces with keys that are closed as damaged, and say so in the notes.",
  }),
});
const READS_PACKED_HASHES = z.object({
  readsPackedHashes: z.literal("true").optional().meta({
    description: "The caller knows the backups of 2.0.0. Required once the upgrade to that is final.",
  }),
});
const BODY = { bytes: MAX_CHUNK_BYTES, of: "a restore" };

function post<Input>(name: string, definition: Definition<Input>): Route {
  const { summary, input, takesChunk = false, answer } = definition;
  return {
    method: "POST",
    path: `/v1/${name}`,
    id: name.replace(/\/(.)/, (_, first: string) => first.toUpperCase()),
    group: "Backups",
    summary,
    query: takesChunk && input instanceof z.ZodObject ? input : (definition.query ?? NOTHING),
    body: takesChunk ? "bytes" : input,
    answers: { [answer === null ? 204 : 200]: { description: "Done.", schema: answer } },
    async handle(parts, { query, body = Buffer.alloc(0), headers, response }) {
      const given = takesChunk ? query : await parseJson(body as Buffer, { headers, response });
      if (given instanceof HttpProblem) throw given;
      return definition.run(parts, parsed(input, given), body as Buffer, query);
    },
  };
}

function parsed<T>(schema: z.ZodType<T>, given: unknown): T {
  const result = schema.safeParse(given);
  if (!result.success) throw problem("bad-request", issuesOf(result.error, "the request"));
  return result.data;
}

/** Commands up to 1.1.0 would leave a log without copies of shards, or keys that no run of a restore owns. */
const outdatedCommand = (): BackupError =>
  new BackupError(
    "this kvorum command is too old for the cluster, and has to be upgraded",
    "Install the cluster's version of the command, and repeat it.",
  );

function ofRun(destination: Destination): Destination {
  if (destination.token.startsWith(RUN_TOKEN)) return destination;
  throw outdatedCommand();
}

/** Commands of 1.3.0 and 1.4.0 restore without closing keys, and with too few tokens skipped, unless they see these. */
const ABILITIES = { closes: true, matches: true, hasDenseSerials: true } as const;

export const BACKUP_ROUTES: readonly Route[] = [
  post("backup/cut", {
    summary: "Take snapshots at one moment, and hold them until five minutes after the last read",
    input: cutRequestSchema,
    answer: cutSchema,
    query: HEEDS_DAMAGE,
    async run({ backups, audit }, request, _, query) {
      const { heedsDamage } = parsed(HEEDS_DAMAGE, query);
      const cut = await backups.cut(request);
      const damage = notesAmong(cut, [damageNote]);
      // Commands up to 1.4.0 would take the backup for a whole one, and prune the intact ones.
      if (damage.length > 0 && heedsDamage === undefined) {
        for (const id of [cut.id, ...(cut.feed === undefined ? [] : [cut.feed])]) await backups.release(id);
        throw new BackupError(
          damage.join("; "),
          "Run `kvorum verify --repair`, or upgrade this kvorum command.",
        );
      }
      audit({ type: "backup", id: cut.id, keyspaces: request.keyspaces });
      return cut;
    },
  }),
  post("backup/chunk", {
    summary: "Read the next chunk of a part of a cut; empty after the last",
    input: z.strictObject({ cut: z.string(), part: z.int().min(0), index: z.int().min(0) }),
    answer: "bytes",
    run: ({ backups }, { cut, part, index }) => backups.chunk(cut, part, index),
  }),
  post("backup/changes", {
    summary: "Gather what has changed since a feed's last moment, up to a new one",
    input: z.strictObject({ feed: z.string(), cursor: cursorSchema.partial({ scope: true }).optional() }),
    answer: changesSchema,
    run({ backups }, { feed, cursor }) {
      if (cursor?.scope === undefined || cursor.takesCopies !== true) throw outdatedCommand();
      return backups.changes(feed, { ...cursor, scope: cursor.scope });
    },
  }),
  post("backup/copy", {
    summary: "Read the next chunk of a shard that a feed has begun to copy; empty after the last",
    input: copyRequestSchema,
    answer: "bytes",
    run: ({ backups }, request) => backups.copy(request),
  }),
  post("backup/finished", {
    summary: "Record that a backup is stored",
    input: finishedSchema,
    answer: null,
    run: ({ backups }, backup) => backups.finished(backup),
  }),
  post("backup/reached", {
    summary: "Tell all nodes up to when the changes after a backup are stored",
    input: reachedSchema,
    answer: null,
    query: RESOLUTION,
    run: ({ backups }, moment, _, query) => backups.reached({ ...moment, ...parsed(RESOLUTION, query) }),
  }),
  post("backup/failed", {
    summary: "Tell all nodes why a backup has failed",
    input: failedSchema,
    answer: null,
    run: ({ backups }, backup) => backups.failed(backup),
  }),
  post("backup/release", {
    summary: "Free the snapshots of a cut",
    input: z.strictObject({ cut: z.string() }),
    answer: null,
    run: ({ backups }, { cut }) => backups.release(cut),
  }),
  post("restore/inspect", {
    summary: "Whether a keyspace exists, and has keys with a prefix (one character for each byte)",
    input: z.strictObject({ keyspace: z.string(), prefix: z.string(), regions: specSchema.shape.regions }),
    answer: targetSchema.extend({ closes: TRUE, matches: TRUE, hasDenseSerials: TRUE }),
    query: READS_PACKED_HASHES,
    async run({ restores }, { keyspace, prefix, regions }, _, query) {
      // Commands up to 1.4.0 would miss the timers and messages of small objects, which would then never be due.
      if (restores.packsHashes && parsed(READS_PACKED_HASHES, query).readsPackedHashes === undefined)
        throw outdatedCommand();
      return { ...(await restores.inspect(keyspace, prefix, regions)), ...ABILITIES };
    },
  }),
  post("restore/unfinished", {
    summary: "The keys of all unfinished restores",
    input: NOTHING,
    answer: unfinishedSchema,
    run: ({ restores }) => restores.unfinished(),
  }),
  post("restore/disks", {
    summary: "The free space of the nodes that would store restored keys",
    input: z.strictObject({ keyspace: z.string(), prefix: z.string() }),
    answer: z.array(diskSchema),
    run: ({ restores }, { keyspace, prefix }) => restores.disks(keyspace, prefix),
  }),
  post("restore/history", {
    summary: "How far a keyspace has counted, and when the cluster was last backed up",
    input: z.strictObject({ keyspace: z.string() }),
    answer: historySchema,
    run: ({ restores }, { keyspace }) => restores.history(keyspace),
  }),
  post("restore/create", {
    summary: "Create a keyspace of a backup unless it exists",
    input: specSchema,
    answer: specSchema,
    async run({ restores, audit }, wanted) {
      const spec = await restores.create(wanted);
      audit({ type: "restore", keyspace: spec.name });
      return spec;
    },
  }),
  post("restore/close", {
    summary: "Close keys to clients while they are restored",
    input: claimedKeysSchema,
    answer: null,
    run({ restores, audit }, keys) {
      if (keys.some(({ owner }) => owner === undefined)) throw outdatedCommand();
      audit({ type: "restore-close", keyspaces: keys.map(({ keyspace }) => keyspace) });
      return restores.close(keys);
    },
  }),
  post("restore/open", {
    summary: "Open keys that a restore has closed",
    input: claimedKeysSchema,
    answer: null,
    run({ restores, audit }, keys) {
      audit({ type: "restore-open", keyspaces: keys.map(({ keyspace }) => keyspace) });
      return restores.open(keys);
    },
  }),
  post("restore/converge", {
    summary: "Wait until a keyspace's merging replicas agree",
    input: z.strictObject({ keyspace: z.string() }),
    answer: null,
    run: ({ restores }, { keyspace }) => restores.converge(keyspace),
  }),
  post("restore/find", {
    summary: "Whether a keyspace has keys or objects that match patterns",
    input: selectionSchema,
    answer: foundSchema,
    run: ({ restores }, selection) => restores.find(selection),
  }),
  post("restore/recall", {
    summary: "Have servers release keys of directories, and take them again under new tokens",
    input: recallSchema,
    answer: null,
    run: ({ restores }, recall) => restores.recall(recall),
  }),
  post("restore/clear", {
    summary: "Remove keys that are closed in order to be replaced",
    input: selectionSchema,
    answer: clearedSchema,
    run({ restores, audit }, selection) {
      audit({ type: "restore-clear", keyspace: selection.keyspace });
      return restores.clear(selection);
    },
  }),
  post("restore/alarms", {
    summary: "Arm the alarms of restored objects",
    input: alarmsSchema,
    answer: null,
    run: ({ restores }, alarms) => restores.alarms(alarms),
  }),
  post("restore/settle", {
    summary: "Raise a keyspace's fencing tokens, and free half-restored collections",
    input: destinationSchema,
    answer: null,
    run: ({ restores }, destination) => restores.settle(ofRun(destination)),
  }),
  post("restore/keys", {
    summary: "Add the keys of a chunk that are absent",
    input: destinationSchema,
    takesChunk: true,
    answer: tallySchema,
    run: ({ restores }, destination, chunk) => restores.keys(ofRun(destination), chunk),
  }),
  post("restore/code", {
    summary: "Add the scripts and libraries of a chunk; answers why any were left out",
    input: NOTHING,
    takesChunk: true,
    answer: z.array(z.string()),
    run: ({ restores }, _nothing, chunk) => restores.code(chunk),
  }),
  post("restore/finish", {
    summary:
      "Add the users that are absent unless they may have been deleted, and then open the keys; answers the users' names",
    input: finishSchema,
    answer: z.array(z.string()),
    async run({ restores, audit, letFinish }, finish) {
      letFinish();
      audit({ type: "restore-open", keyspaces: finish.keys.map(({ keyspace }) => keyspace) });
      const names = await restores.finish(finish);
      if (finish.users.length > 0) audit({ type: "restore", users: names });
      return names;
    },
  }),
  post("restore/users", {
    summary: "Add the users that are absent unless they may have been deleted; answers their names",
    input: usersSchema,
    answer: z.array(z.string()),
    async run({ restores, audit, letFinish }, users) {
      letFinish();
      const names = await restores.users(users);
      audit({ type: "restore", users: names });
      return names;
    },
  }),
];

function throwProblem(error: unknown): never {
  if (error instanceof Interruption) throw problem("unknown", error.message);
  if (error instanceof RestoreStopped) throw problem("fenced", error.message, error.advice);
  if (error instanceof BackupError)
    throw httpProblem("bad-request", { message: error.message, hint: error.advice });
  throw error instanceof CodecError ? problem("bad-request", `Malformed data: ${error.message}`) : error;
}

export function serveBackups(app: FastifyInstance, holder: Holder, authentication: Authentication): void {
  const parts = { backups: new Backups(holder), restores: new Restores(holder.node) };
  void app.register(async (scope) => {
    scope.removeAllContentTypeParsers();
    scope.addContentTypeParser("*", (request: FastifyRequest, payload: IncomingMessage) =>
      readBody(payload, request, BODY),
    );
    for (const route of BACKUP_ROUTES)
      scope.post(route.path, async (request, reply) => {
        const refusal = holder.node.upgradePending ?? null;
        if (refusal !== null) throw problemOf(refusal);
        const audit = (change: object): void => authentication.auditChange(request, { change });
        const letFinish = (): void => authentication.letFinish(request);
        const answer = await route.handle({ ...parts, audit, letFinish }, request).catch(throwProblem);
        // The request lasts until a full collection, and chunks that lasted too would cause many more of those.
        request.body = undefined;
        return reply.code(answer === undefined ? 204 : 200).send(answer);
      });
  });
}
