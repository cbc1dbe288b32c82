/**
 * The manifest lists the contents of a backup. It is written last, and a backup exists only once it has one.
 */
import { createHash } from "node:crypto";
import { z } from "zod";
import { ACKS, ANSWERS, CONFLICTS, ORDERINGS, REPLICATIONS } from "../../../core/replications.ts";
import { FAILURE_DOMAINS, PLACEMENTS } from "../../../api/keyspaces.ts";
import { ROLES } from "../../../api/users.ts";
import { BackupError, damaged } from "../errors.ts";

/** The format version of the manifest, the chunks and the records in them. */
const FORMAT = 1;

const count = z.int().min(0);

export const specSchema = z.object({
  name: z.string().regex(/^[\w.-]+$/),
  replication: z.enum(REPLICATIONS),
  replicas: count,
  shards: count,
  limits: z.object({
    maxKeyBytes: count,
    maxValueBytes: count,
    maxRangeBytes: count.exactOptional(),
    maxRangeLoad: count.exactOptional(),
  }),
  placement: z.enum(PLACEMENTS),
  quorum: z.object({ r: count, w: count, sloppy: z.boolean() }).nullable(),
  conflicts: z.enum(CONFLICTS).nullable(),
  ack: z.enum(ACKS).exactOptional(),
  answer: z.enum(ANSWERS).exactOptional(),
  order: z.enum(ORDERINGS).exactOptional(),
  minInSync: z.union([count, z.literal("majority")]).exactOptional(),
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
    }),
  )
  .readonly();

/** The fields common to a cut and its manifest. */
export const momentSchema = z.object({
  id: z.string().regex(/^[\w-]+$/),
  time: count.meta({ description: "Milliseconds since 1970." }),
  cluster: z.string(),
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

export const encodeManifest = (backup: Manifest): Buffer =>
  Buffer.from(
    `${JSON.stringify({ format: FORMAT, sha256: sha256(JSON.stringify(backup)), backup }, null, 1)}\n`,
  );

export function decodeManifest(bytes: Buffer, name: string): Manifest {
  try {
    const file = z.looseObject({ format: count }).parse(JSON.parse(bytes.toString()));
    if (file.format > FORMAT)
      throw new BackupError(
        `${name} has format ${file.format}, and this version reads up to ${FORMAT}`,
        "Use the version of Kvorum that made it, or a later one.",
      );
    if (file["sha256"] !== sha256(JSON.stringify(file["backup"] ?? null)))
      throw damaged(`${name} does not match its checksum`);
    return manifestSchema.parse(file["backup"]);
  } catch (error) {
    throw error instanceof SyntaxError || error instanceof z.ZodError
      ? damaged(`${name} is not a manifest`)
      : error;
  }
}

/** A time as messages and notes show it. */
export const timeText = (time: number): string => new Date(time).toISOString();
