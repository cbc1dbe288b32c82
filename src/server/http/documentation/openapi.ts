/**
 * Generates the OpenAPI 3.1 document from the routes, with the schemas that validate requests. A test
 * compares it with what the endpoint serves.
 */
import { z } from "zod";
import { FAILURE_DOMAINS } from "../../../api/keyspaces.ts";
import { ROLES } from "../../../api/users.ts";
import { ERRORS } from "../../../core/errors.ts";
import { MIGRATION_PHASES } from "../../../core/replication/migration.ts";
import { channelsAndLimits } from "../../security/user-schema.ts";
import { adminSchema } from "../../schemas/admin.ts";
import { BACKUP_ROUTES } from "../admin/backup.ts";
import { planSchema } from "../admin/plan-schema.ts";
import { quarantineInfo } from "../../schemas/quarantine.ts";
import { RESTART_ROUTES } from "../admin/restart.ts";
import { settingList } from "../../schemas/settings.ts";
import { channelRoutes } from "../channels/serve.ts";
import { diagnosisSchema, eventsSchema, overviewSchema } from "../cluster/schemas.ts";
import { COMMAND_ROUTES } from "../commands/routes.ts";
import { SESSION_ROUTES } from "../console/session-routes.ts";
import type { HeaderName, RouteInfo } from "../data/route.ts";
import { DATA_ROUTES } from "../data/routes.ts";
import { DATA_PATH } from "../data/serve.ts";
import { transactionRoute } from "../data/transactions.ts";
import { watchRoute } from "../data/watch.ts";
import { LINES_TYPE } from "../lines.ts";
import { liveRoute } from "../live/serve.ts";
import { historyRoute } from "../metrics/history.ts";

type Json = Readonly<Record<string, unknown>>;

interface Operation {
  readonly operationId: string;
  readonly tags: readonly [string];
  readonly summary: string;
  readonly description?: string;
  readonly parameters: readonly Json[];
  readonly requestBody?: Json;
  readonly responses: Json;
}

export interface OpenApi {
  readonly openapi: "3.1.0";
  readonly info: Json;
  readonly tags: readonly { readonly name: string; readonly description: string }[];
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: Json;
  readonly security: readonly Json[];
}

const GROUPS: Readonly<Record<string, string>> = {
  Values: "Bytes under keys, with versions: read, write, compare-and-set, expire, list.",
  Locks: "Leases with fencing tokens: mutexes, read/write locks, semaphores, elections, presence.",
  Counters: "64-bit counters.",
  Sets: "Sets of members under one key.",
  Lists: "Sequences that grow and shrink at both ends.",
  "Sorted sets": "Members in the order of their scores.",
  Maps: "Fields with values under one key.",
  Streams: "Logs of entries, read alone or shared by the consumers of a group.",
  Ledgers: "Append-only histories, with the proofs of RFC 6962.",
  Queues:
    "A queue holds jobs, and leases each to one worker at a time.\n\n" +
    "The queue that the typed client calls `db.jobs` is at `/v1/keyspaces/jobs/queues/default`. " +
    "That client stores a job's data and result as JSON, which these routes pass as a string.\n\n" +
    "No route creates a schedule: use the typed client or `QUEUE.SCHEDULE`.",
  Directories: "Which server of a service owns which key: for its servers, its clients and operators.",
  Objects:
    "Instances of replicated and served classes: calls of served ones, and what operators see of both.",
  Batches: "Several operations in one atomic step: within a shard, or as a transaction over any.",
  Channels: "Publish/subscribe, shared with Redis clients.",
  Browsing:
    "For tools such as the console: finding, counting, showing and editing keys of any type; Redis commands.",
  Backups: "The steps of `kvorum backup` and `kvorum restore`, for administrators of the cluster.",
  Watching: "Changes as they happen.",
  Cluster: "State and administration of the cluster.",
  Console:
    "Sessions of the web console. A request with the header `Kvorum-Console` is read-only until its session is unlocked.",
};

const HEADERS: Readonly<Record<HeaderName, string>> = {
  "if-match": "Only if the key has this version (the `ETag` of a read); `*`: only if it exists.",
  "if-none-match": "Reading: 304 if the key has this version. Writing: `*`, only if the key does not exist.",
  "idempotency-key":
    "1 to 128 visible ASCII characters: a repeated request with the same key is not done again, and gets the " +
    "first answer. Remembered for an hour, or as long as the header `Idempotency-Expires` says (at most 7d).",
  "kvorum-fence":
    "`key=token` of a lock's fence, the key percent-encoded; several are separated by commas. Unless each token still " +
    "holds its lock, nothing is done and the answer is 409 `fenced`.",
  "last-event-id": "The id of the last event received: the stream resumes after it.",
};

const NAMES: Readonly<Record<string, string>> = {
  keyspace: "The name of a keyspace.",
  key: "A key, percent-encoded.",
  member: "A member of the set, percent-encoded.",
  group: "A consumer group of the stream, percent-encoded.",
  field: "A field of the map, percent-encoded.",
  index: "The index of an entry, from 0.",
  id: "The id of a job, percent-encoded.",
  name: "The name of an object, percent-encoded.",
  file: "The name of a file.",
};

const keyspaceInfo = z.looseObject({
  name: z.string(),
  replication: z.string(),
  replicas: z.int(),
  shards: z.int(),
  splits: z
    .enum(["always", "objects", "never"])
    .optional()
    .describe(
      "`always`: its shards are `auto`. `objects`: split if it holds nothing else. `never`: it has had other keys.",
    ),
  autoSplit: z.literal(true).optional().describe("The cluster raises `shards` when that helps."),
  splitFor: z.enum(["nodes", "size", "load", "migration"]).optional().describe("Why it last did so."),
  blockerSlot: z.int().optional().describe("A hash slot with too many keys has held a split back."),
  quorum: z.looseObject({ r: z.int(), w: z.int(), sloppy: z.boolean() }).nullable(),
  conflicts: z.string().nullable(),
  gossip: z
    .looseObject({ mode: z.string(), fanout: z.int(), stop: z.string(), k: z.int(), feedback: z.boolean() })
    .optional(),
  answer: z.string().optional(),
  order: z.string().optional(),
  minInSync: z.union([z.int(), z.literal("majority")]).optional(),
  placement: z.string(),
  survives: z.enum(FAILURE_DOMAINS).optional(),
  leaderRegion: z.string().optional(),
  regions: z.array(z.string()).optional(),
  readReplicas: z.record(z.string(), z.int()).optional(),
  limits: z.looseObject({
    maxKeyBytes: z.int(),
    maxValueBytes: z.int(),
    maxBytes: z.int().optional(),
    eviction: z.string().optional(),
  }),
  migration: z
    .looseObject({
      from: z.string(),
      to: z.looseObject({ replication: z.string() }),
      phase: z.enum(MIGRATION_PHASES),
      attempt: z.int(),
      reason: z.string().optional(),
      pause: z.object({ ms: z.int(), shards: z.int() }).optional(),
    })
    .optional()
    .describe("The migration under way, or else the last one."),
  shardList: z.array(
    z.looseObject({
      group: z.int(),
      shard: z.int(),
      leader: z.int().nullable(),
      counted: z.int().optional().describe("While replicas are added or moved: how many count at least."),
      readers: z.array(z.int()).optional().describe("The nodes with its read replicas."),
      orphaned: z.literal(true).optional().describe("It merges, and has lost every complete copy."),
      inSync: z
        .looseObject({
          replicas: z.array(z.int()),
          minimum: z.int(),
          majority: z.int(),
          barred: z.array(z.int()),
          takesWrites: z.boolean(),
        })
        .optional()
        .describe(
          "In primary, chain and active keyspaces: the replicas that take part, and how many are needed.",
        ),
    }),
  ),
});
const lostFile = z.looseObject({
  file: z.string(),
  group: z.int(),
  keyspace: z.string().nullable().meta({ description: "Null: it was dropped." }),
  shard: z.int().nullable(),
});
const userInfo = z.looseObject({
  name: z.string(),
  grants: z.array(z.looseObject({ keyspace: z.string(), role: z.enum(ROLES) })),
  ...channelsAndLimits,
  usage: z
    .looseObject({
      connections: z.int(),
      waiting: z.int(),
      refused: z.int(),
      requests: z.int(),
      bytes: z.int(),
      delayed: z.int(),
    })
    .meta({ description: "Of a user with limits, at this node. The last four count since its start." })
    .exactOptional(),
});
const readiness = z.looseObject({
  ready: z.boolean(),
  problem: z.string().optional(),
  reason: z.string().optional(),
  waitingMilliseconds: z.int().optional(),
});
const nodeStatus = z.looseObject({ version: z.string(), name: z.string(), ready: z.boolean() });
const membershipInfo = z.looseObject({
  enabled: z.boolean(),
  name: z.string(),
  localHealth: z.number(),
  counters: z.record(z.string(), z.int()),
  members: z.array(
    z.looseObject({
      id: z.int(),
      name: z.string(),
      state: z.enum(["alive", "suspect", "dead", "left"]),
      incarnation: z.int(),
      milliseconds: z.int(),
      suspectedBy: z.int().nullable(),
    }),
  ),
});

const channelsInfo = z.looseObject({
  epoch: z
    .int()
    .meta({ description: "The term of the node that orders messages; 0: this node takes no part yet." }),
  members: z.array(z.looseObject({ node: z.int(), reliable: z.boolean() })),
  channels: z.int(),
  patterns: z.int(),
  counters: z.record(z.string(), z.int()),
  groups: z.array(
    z.looseObject({
      guarantee: z.enum(["plain", "fifo", "causal", "total", "rumor"]),
      order: z.string(),
      reliability: z.string(),
      joined: z.boolean(),
      heldBack: z.int().meta({ description: "Batches that wait for a majority or for subscribers." }),
    }),
  ),
});

/** Routes beside the data: at their whole path. */
const OTHER_ROUTES: readonly RouteInfo[] = [
  get(
    "/",
    "statusPage",
    "The console if `Accept` names text/html, otherwise a plain status page.",
    z.string(),
    "text/html",
  ),
  get("/assets/{file}", "consoleAsset", "A script, style sheet or image of the console.", z.string(), "*/*"),
  get("/playground", "playground", "The playground: simulated nodes in a page.", z.string(), "text/html"),
  ...SESSION_ROUTES,
  ...COMMAND_ROUTES,
  ...BACKUP_ROUTES,
  get(
    "/health/live",
    "live",
    "Is the process running? 503 with the reason once it needs a restart.",
    z.strictObject({ live: z.boolean(), reason: z.string().optional() }),
  ),
  {
    ...get(
      "/health/ready",
      "ready",
      "Can the node serve requests now? 503 with the reason while it cannot.",
      readiness,
    ),
    query: z.strictObject({
      keyspace: z.string().optional().meta({ description: "Asks about this keyspace alone." }),
      caughtUp: z.enum(["true", "false"]).optional().meta({
        description: "Also 503 until its replicas have caught up after an absence.",
      }),
      fast: z
        .enum(["true", "false"])
        .optional()
        .meta({ description: "Also 503 while it gives way to faster nodes." }),
    }),
  },
  get("/health", "health", "Is the node both live and ready?", readiness),
  get("/metrics", "metrics", "For Prometheus.", z.string(), "text/plain"),
  {
    ...get("/v1/status", "status", "The node, its cluster and its replicas.", nodeStatus),
    query: z.strictObject({
      current: z
        .enum(["true", "false"])
        .optional()
        .meta({ description: "`true`: with all keyspaces that exist, or else `no-leader`." }),
      waiting: z
        .enum(["true", "false"])
        .optional()
        .meta({ description: "`true`: with `waitingWork`, a summary for each keyspace of served objects." }),
    }),
  },
  get("/v1/cluster", "cluster", "All nodes and shards, with leaders, lag and problems.", overviewSchema),
  get("/v1/cluster/problems", "clusterProblems", "What is wrong now, and what to do.", diagnosisSchema),
  get("/v1/cluster/events", "clusterEvents", "What happened lately, the newest first.", eventsSchema),
  get("/v1/settings", "settings", "The cluster's settings, beside this node's options.", settingList),
  get("/v1/members", "members", "Which nodes are alive, as this node sees it.", membershipInfo),
  get("/v1/channels", "channels", "Publish/subscribe at this node, and which node orders it.", channelsInfo),
  ...channelRoutes,
  get("/v1/keyspaces", "keyspaces", "All keyspaces with their shards.", z.array(keyspaceInfo)),
  get("/v1/users", "users", "The users and their roles, without passwords.", z.array(userInfo)),
  get("/v1/quarantine", "quarantine", "Requests that have ended or stalled a process.", quarantineInfo),
  get(
    "/v1/prefixes",
    "prefixes",
    "Keys of `default` that other keyspaces hide.",
    z.strictObject({
      hidden: z.array(z.strictObject({ keyspace: z.string(), keys: z.int(), examples: z.array(z.string()) })),
    }),
  ),
  get("/v1/lost", "lostFiles", "Files of lost writes that this node keeps.", z.array(lostFile)),
  get(
    "/v1/lost/{file}",
    "lostWrites",
    "Writes that only this node had acknowledged, one JSON object a line.",
    z.string(),
    LINES_TYPE,
  ),
  {
    method: "DELETE",
    path: "/v1/lost/{file}",
    id: "settleLostWrites",
    group: "Cluster",
    summary: "Say that these lost writes are dealt with: the node moves the file to `lost/done`",
    answers: {
      204: { description: "Done.", schema: null },
      404: { description: "There is no such file.", schema: null },
    },
  },
  historyRoute,
  liveRoute,
  ...RESTART_ROUTES,
  get("/v1/openapi.json", "openapi", "This document.", z.looseObject({})),
  get("/v1/docs", "docs", "This document as a page.", z.string(), "text/html"),
  {
    method: "POST",
    path: "/v1/admin",
    id: "administer",
    group: "Cluster",
    summary:
      "Create, alter and drop keyspaces; change settings; mark and remove nodes; move leaders; set and delete users; settle transactions; release quarantined requests",
    body: adminSchema,
    answers: {
      200: {
        description: "Done. With `dryRun` nothing is done, and `plan` says what would move.",
        schema: z.looseObject({
          ok: z.literal(true),
          detail: z.string(),
          plan: planSchema.optional(),
          catalogVersion: z
            .int()
            .optional()
            .describe("Of `keyspace-alter`: a status with at least this version shows the change."),
        }),
      },
      409: { description: "It contradicts the current state.", schema: null },
    },
  },
];

function get(path: string, id: string, summary: string, schema: z.ZodType, type?: string): RouteInfo {
  const answer = { description: summary, schema, ...(type === undefined ? {} : { type }) };
  return { method: "GET", path, id, group: "Cluster", summary, answers: { 200: answer } };
}

/** The document of a node of this version. */
export function openApi(version: string, more: readonly RouteInfo[] = []): OpenApi {
  const data = [...DATA_ROUTES, watchRoute].map((route) => ({ ...route, path: `${DATA_PATH}${route.path}` }));
  const paths: Record<string, Record<string, Operation>> = {};
  for (const route of [...data, transactionRoute, ...OTHER_ROUTES, ...more])
    (paths[route.path] ??= {})[route.method.toLowerCase()] = operationOf(route);
  return {
    openapi: "3.1.0",
    info: {
      title: "Kvorum",
      version,
      description:
        "A replicated store that keeps your keys, your jobs and the objects of your own TypeScript classes on several " +
        "machines. Every error says whether it is definite: then the operation had no effect and never will. After any " +
        "other error the outcome is unknown.",
      license: { name: "MIT", identifier: "MIT" },
    },
    tags: Object.entries(GROUPS).map(([name, description]) => ({ name, description })),
    paths,
    components: {
      schemas: { Error: ERROR },
      responses: {
        Error: {
          description: "An error. `definite`: the operation had no effect and never will.",
          content: { "application/json": { schema: { $ref: "#/components/schemas/Error" } } },
        },
      },
      securitySchemes: {
        basic: { type: "http", scheme: "basic" },
        bearer: { type: "http", scheme: "bearer" },
      },
    },
    security: [{}, { basic: [] }, { bearer: [] }],
  };
}

const ERROR: Json = {
  type: "object",
  required: ["error"],
  properties: {
    error: {
      type: "object",
      required: ["code", "message", "hint", "definite"],
      properties: {
        code: {
          type: "string",
          description: "One of the examples, or of HTTP itself: not-found, method-not-allowed and the like.",
          examples: Object.keys(ERRORS),
        },
        message: { type: "string" },
        hint: { type: "string" },
        definite: { type: "boolean" },
      },
    },
  },
};

function operationOf(route: RouteInfo): Operation {
  const { id, group, summary, description, body, answers } = route;
  const responses = Object.entries(answers).map(([status, answer]) => [
    status,
    responseOf(Number(status), answer),
  ]);
  return {
    operationId: id,
    tags: [group],
    summary,
    ...(description === undefined ? {} : { description }),
    parameters: parametersOf(route),
    ...(body === undefined
      ? {}
      : {
          requestBody: {
            required: body !== "bytes" && !body.safeParse(undefined).success,
            content: contentOf(body, "input"),
          },
        }),
    responses: { ...Object.fromEntries(responses), default: { $ref: "#/components/responses/Error" } },
  };
}

function responseOf(status: number, { description, schema, type }: RouteInfo["answers"][number]): Json {
  if (schema !== null) return { description, content: contentOf(schema, "output", type) };
  return status < 400
    ? { description }
    : { description, content: { "application/json": { schema: { $ref: "#/components/schemas/Error" } } } };
}

function contentOf(schema: z.ZodType | "bytes", io: "input" | "output", type = "application/json"): Json {
  return schema === "bytes" ? { "*/*": {} } : { [type]: { schema: schemaOf(schema, io) } };
}

function parametersOf({ path, query = z.strictObject({}), headers = [] }: RouteInfo): readonly Json[] {
  const inPath = [...path.matchAll(/\{(\w+)\}/g)].map(([, name]) => ({
    name: name!,
    in: "path",
    required: true,
    description: NAMES[name!]!,
    schema: { type: "string" },
  }));
  const { properties = {}, required = [] } = schemaOf(query, "input") as {
    properties?: Readonly<Record<string, Json>>;
    required?: readonly string[];
  };
  const inQuery = Object.entries(properties).map(([name, { description, ...schema }]) => ({
    name,
    in: "query",
    required: required.includes(name),
    ...(description === undefined ? {} : { description }),
    schema,
  }));
  const inHeaders = headers.map((name) => ({
    name,
    in: "header",
    required: false,
    description: HEADERS[name],
    schema: { type: "string" },
  }));
  return [...inPath, ...inQuery, ...inHeaders];
}

function schemaOf(schema: z.ZodType, io: "input" | "output"): Json {
  const { $schema: _dialect, ...json } = z.toJSONSchema(schema, { io, unrepresentable: "any" });
  return json;
}
