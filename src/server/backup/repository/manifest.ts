/**
 * The manifest lists the contents of a backup. It is written last, and a backup exists only once it has one.
 */
import { EVICTION_POLICIES } from "../../../core/keys/eviction.ts";
import { createHash } from "node:crypto";
import { z } from "zod";
import { FAILURE_DOMAINS, PLACEMENTS } from "../../../api/keyspaces.ts";
import { ROLES } from "../../../api/users.ts";
import { GOSSIP_MODES, STOP_RULES } from "../../../core/replication/gossip.ts";
import { ACKS, ANSWERS, CONFLICTS, ORDERINGS, REPLICATIONS } from "../../../core/replication/replications.ts";
import { channelsAndLimits } from "../../security/user-schema.ts";
import { BackupError, damaged } from "../errors.ts";
import { type BackupKey, requireKey } from "./encryption.ts";

/** The format version of the manifest, the chunks and the records in them. */
const FORMAT = 1;
/** The same, encrypted. Versions without encryption refuse it by this number. */
const ENCRYPTED_FORMAT = 2;
/** Added to either if the log has outlines. Versions that know none would restore its moments without some shards. */
const WITH_OUTLINES = 2;
const MAX_FORMAT = ENCRYPTED_FORMAT + WITH_OUTLINES;

const count = z.int().min(0);

export const specSchema = z.object({
  name: z.string().regex(/^[\w.-]+$/),
  replication: z.enum(REPLICATIONS),
  replicas: count,
  shards: count,
  splits: z.enum(["always", "objects", "never"]).exactOptional(),
  autoSplit: z.literal(true).exactOptional(),
  hasKeyGroups: z.boolean().exactOptional(),
  limits: z.object({
    maxKeyBytes: count,
    maxValueBytes: count,
    maxRangeBytes: count.exactOptional(),
    maxRangeLoad: count.exactOptional(),
    maxBytes: z.int().min(0).exactOptional(),
    eviction: z.enum(EVICTION_POLICIES).exactOptional(),
  }),
  placement: z.enum(PLACEMENTS),
  quorum: z.object({ r: count, w: count, sloppy: z.boolean() }).nullable(),
  conflicts: z.enum(CONFLICTS).nullable(),
  gossip: z
    .object({
      mode: z.enum(GOSSIP_MODES),
      fanout: count,
      stop: z.enum(STOP_RULES),
      k: count,
      feedback: z.boolean(),
    })
    .exactOptional(),
  ack: z.enum(ACKS).exactOptional(),
  answer: z.enum(ANSWERS).exactOptional(),
  order: z.enum(ORDERINGS).exactOptional(),
  minInSync: z.union([count, z.literal("majority")]).exactOptional(),
  formerly: z.array(z.enum(REPLICATIONS)).readonly().exactOptional(),
  survives: z.enum(FAILURE_DOMAINS).exactOptional(),
  leaderRegion: z.string().exactOptional(),
  regions: z.array(z.string()).readonly().exactOptional(),
  readReplicas: z.record(z.string(), count).exactOptional(),
});

export const usersSchema = z
  .array(
    z.object({
      name: z.string(),
      verifier: z.string(),
      grants: z.array(z.object({ keyspace: z.string(), role: z.enum(ROLES) })).readonly(),
      ...channelsAndLimits,
    }),
  )
  .readonly();

/** The fields common to a cut and its manifest. */
export const momentSchema = z.object({
  id: z.string().regex(/^[\w-]+$/),
  time: count.meta({ description: "Milliseconds since 1970." }),
  cluster: z.string(),
  recoveredFrom: z
    .array(z.string())
    .exactOptional()
    .meta({ description: "The clusters that `kvorum recover` has made this one from." }),
  version: z.string(),
  whole: z.boolean().meta({ description: "All keyspaces, with users, scripts and functions." }),
  pauseMilliseconds: count,
  notes: z.array(z.string()),
  users: usersSchema,
});

/** The SHA-256 of each chunk, in order. */
const chunks = z.array(z.string().regex(/^[0-9a-f]{64}$/));

const manifestSchema = momentSchema.extend({
  /**
   * The sort key of backups in a directory: the backup's time, raised if necessary to exceed all existing
   * ranks. Older versions omit it.
   */
  rank: count.exactOptional(),
  hasOutlines: z.literal(true).exactOptional(),
  keyspaces: z.array(
    z.object({
      spec: specSchema,
      commandNumber: count,
      keys: count,
      bytes: count,
      shards: z.array(chunks),
      /**
       * Per shard, if the backup is followed: change chunks with the state, other than keys, that later
       * changes build on.
       */
      origins: z.array(z.object({ group: count, chunks })).exactOptional(),
    }),
  ),
  code: chunks,
});

export type Spec = z.infer<typeof specSchema>;
export type Users = z.infer<typeof usersSchema>;
export type Manifest = z.infer<typeof manifestSchema>;
export type SavedKeyspace = Manifest["keyspaces"][number];

export const sha256 = (data: Uint8Array | string): string => createHash("sha256").update(data).digest("hex");

/** The timestamp prefix of an id, which makes ids sort by time. */
export const stampOf = (time: number): string => new Date(time).toISOString().replace(/[-:.]/g, "");

/** The inverse of `stampOf`, for an id. */
export const timeOfId = (id: string): number =>
  Date.parse(id.replace(/^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)(\d{3})Z.*$/, "$1-$2-$3T$4:$5:$6.$7Z"));

export const chunksOf = ({ keyspaces, code }: Pick<Manifest, "keyspaces" | "code">): string[] => [
  ...keyspaces.flatMap(({ shards }) => shards.flat()),
  ...keyspaces.flatMap(({ origins = [] }) => origins.flatMap((origin) => origin.chunks)),
  ...code,
];

/** What stands in the file of an encrypted manifest, in place of the manifest. */
const sealedSchema = z.object({ id: z.string(), key: z.string().regex(/^[0-9a-f]+$/), sealed: z.string() });

export function encodeManifest(manifest: Manifest, key: BackupKey | null): Buffer {
  const { id } = manifest;
  const sealed = key?.seal(Buffer.from(JSON.stringify(manifest)), `manifest ${id}`).toString("base64");
  const [base, backup] =
    key === null ? [FORMAT, manifest] : [ENCRYPTED_FORMAT, { id, key: key.fingerprint, sealed }];
  const format = base + (manifest.hasOutlines === true ? WITH_OUTLINES : 0);
  return Buffer.from(
    `${JSON.stringify({ format, sha256: sha256(JSON.stringify(backup)), backup }, null, 1)}\n`,
  );
}

/** `id`: the one under which the manifest was found. An encrypted one opens under no other than its own. */
export function decodeManifest(bytes: Buffer, name: string, key: BackupKey | null, id?: string): Manifest {
  try {
    const file = z.looseObject({ format: count }).parse(JSON.parse(bytes.toString()));
    if (file.format > MAX_FORMAT)
      throw new BackupError(
        `${name} has format ${file.format}, and this version reads up to ${MAX_FORMAT}`,
        "Use the version of Kvorum that made it, or a later one.",
      );
    // The checksum needs no key, so it tells damage from a wrong key.
    if (file["sha256"] !== sha256(JSON.stringify(file["backup"] ?? null)))
      throw damaged(`${name} does not match its checksum`);
    const isEncrypted = file.format === ENCRYPTED_FORMAT || file.format === MAX_FORMAT;
    const envelope = isEncrypted ? sealedSchema.parse(file["backup"]) : null;
    requireKey(key, envelope?.key ?? null, name);
    if (envelope === null) return manifestSchema.parse(file["backup"]);
    const content = key!.open(Buffer.from(envelope.sealed, "base64"), `manifest ${id ?? envelope.id}`);
    if (content === null) throw damaged(`${name} was changed or renamed after it was encrypted`);
    return manifestSchema.parse(JSON.parse(content.toString()));
  } catch (error) {
    throw error instanceof SyntaxError || error instanceof z.ZodError
      ? damaged(`${name} is not a manifest`)
      : error;
  }
}

/** A time as messages and notes show it. */
export const timeText = (time: number): string => new Date(time).toISOString();

/** How far the shards had counted at the time of a backup. */
export interface Count {
  readonly time: number;
  readonly commandNumber: number;
}

export const countOf = ({ time, keyspaces }: Manifest): Count => ({
  time,
  commandNumber: Math.max(0, ...keyspaces.map((saved) => saved.commandNumber)),
});
