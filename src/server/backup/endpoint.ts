/**
 * The interface through which backup and restore call one node, over HTTP or in process. Every call may be
 * retried after an `Interruption`.
 */
import { z } from "zod";
import {
  type FailedBackup,
  type FinishedBackup,
  type FollowedMoment,
  MAX_FAILURE_LENGTH,
} from "../../api/backups.ts";
import { binaryBytes } from "../../core/bytes.ts";
import { refuseGlobs } from "../../data/engine/arguments/glob.ts";
import type { ClaimedKeys } from "../../node/catalog/command-types.ts";
import type { ClosedKeys } from "../../node/catalog/state.ts";
import { momentSchema, type Spec, specSchema, usersSchema } from "./repository/manifest.ts";
import { outlinedKeyspaceSchema } from "./repository/outlines.ts";

const part = z.int().min(0).meta({ description: "Names a sequence of chunks." });

export const cutRequestSchema = z.strictObject({
  keyspaces: z.array(z.string()).meta({ description: "None: the whole cluster." }),
  attempt: z.int().min(1).meta({ description: "Later attempts may pause writes for longer." }),
  follow: z.boolean().exactOptional().meta({ description: "Also keep the changes from then on." }),
});

const shardCursorSchema = z.object({
  group: z.int().min(1),
  at: z.int().min(0).meta({ description: "The node that has supplied the changes." }),
  index: z.int().meta({ description: "The last log entry whose changes are stored; -1: none yet." }),
  floor: z.int().meta({ description: "Differs in a history that may lack acknowledged writes." }),
  copy: z
    .int()
    .exactOptional()
    .meta({ description: "The changes build on this copy, and not on the backup." }),
});

export const copyRequestSchema = z.strictObject({
  copy: z.int(),
  at: z.int().min(0).meta({ description: "The node that has begun the copy." }),
  index: z.int().min(0),
});

export const cursorSchema = z
  .object({
    time: z.int(),
    whole: z.boolean(),
    followed: z.array(
      z.object({
        name: z.string(),
        replication: z.string(),
        shards: z.array(shardCursorSchema),
        time: z.int().exactOptional().meta({ description: "The moments after this one lack the keyspace." }),
      }),
    ),
    others: z.array(z.string()).meta({ description: "Keyspaces that are known, and not followed." }),
    halfRestored: z.array(z.string()).meta({ description: "Keyspaces that a restore was writing." }),
    incomplete: z
      .array(z.string())
      .exactOptional()
      .meta({ description: "Those of them that certainly lacked keys." }),
    linked: z
      .array(z.array(z.string()))
      .exactOptional()
      .meta({ description: "Sets of keyspaces that are restored only to a common moment." }),
    scope: z
      .object({ cluster: z.string(), keyspaces: z.array(z.string()) })
      .meta({ description: "What was asked for." }),
    takesCopies: z
      .boolean()
      .exactOptional()
      .meta({ description: "The reader sets it, to say that it stores outlines and copies." }),
  })
  .meta({ description: "How far a feed has come. With it, any node can continue the feed." });

export const cutSchema = momentSchema.extend({
  keyspaces: z.array(
    z.object({
      spec: specSchema,
      commandNumber: z.int(),
      shards: z.array(part),
      origins: z
        .array(z.object({ group: z.int(), part }))
        .exactOptional()
        .meta({
          description: "For each shard that is followed: what its changes build on, besides its keys.",
        }),
    }),
  ),
  code: part.nullable(),
  cursor: cursorSchema.exactOptional(),
  feed: z
    .string()
    .exactOptional()
    .meta({ description: "Names the changes, which are read and released like a cut." }),
});

export const changesSchema = z.object({
  time: z.int().nullable().meta({ description: "Null: the shards came to no common moment; ask again." }),
  pauseMilliseconds: z.int(),
  parts: z.array(part),
  cursor: cursorSchema.exactOptional(),
  notes: z
    .array(z.string())
    .exactOptional()
    .meta({ description: "What moments lack from now on, until a new backup." }),
  keyspaces: z.array(outlinedKeyspaceSchema).exactOptional().meta({ description: "The moment's outline." }),
  troubles: z
    .array(z.object({ name: z.string(), reason: z.string() }))
    .exactOptional()
    .meta({ description: "The keyspaces that the moment lacks." }),
});

const selection = z.array(z.string().max(63)).max(10_000).meta({ description: "None: the whole cluster." });

export const reachedSchema = z.strictObject({ keyspaces: selection, time: z.int().min(0) });

export const failedSchema = z.strictObject({
  keyspaces: selection,
  of: z.enum(["backup", "following"]),
  reason: z.string().max(MAX_FAILURE_LENGTH),
  advice: z.string().max(MAX_FAILURE_LENGTH),
});

export const finishedSchema = reachedSchema.extend({
  tested: z.boolean(),
  follows: z.boolean(),
  interval: z.int().min(1).nullable().meta({ description: "Milliseconds until the next backup, if known." }),
});

export const destinationSchema = z.strictObject({
  keyspace: z.string().meta({ description: "Into which the keys go." }),
  floor: z.coerce
    .number()
    .int()
    .min(0)
    .meta({ description: "Fencing tokens and versions continue above it." }),
  token: z.string().max(256).meta({ description: "The same for all pieces of a key." }),
});

const replacedWith = z
  .int()
  .exactOptional()
  .meta({ description: "Keys are being replaced with those of this time." });

const match = z
  .array(z.string().min(1))
  .min(1)
  .refine(
    (patterns) => refuseGlobs(patterns.map((each) => binaryBytes(each))) === null,
    "a pattern is too long",
  )
  .readonly()
  .exactOptional()
  .meta({ description: "Only the keys and objects that match one of these patterns." });

const searchCursor = z
  .strictObject({ layout: z.string(), from: z.array(z.string().nullable()) })
  .meta({ description: "Where the search for keys goes on in each shard." });

export const selectionSchema = z.strictObject({
  keyspace: z.string(),
  prefix: z.string().max(65_536).meta({ description: "One character for each byte." }),
  isObject: z
    .literal(true)
    .exactOptional()
    .meta({ description: "Only the keys of the object with this prefix." }),
  match,
  cursor: searchCursor.exactOptional(),
});

export const foundSchema = z.object({ hasKeys: z.boolean(), cursor: searchCursor.exactOptional() });

export const recallSchema = z.strictObject({
  keyspace: z.string(),
  objects: z
    .array(selectionSchema)
    .exactOptional()
    .meta({ description: "The served objects among these keys." }),
  below: z.int().exactOptional().meta({ description: "In all directories, the keys with lower tokens." }),
});

export const clearedSchema = z.object({
  removed: z.int(),
  isDone: z.boolean().meta({ description: "False: ask again." }),
  cursor: searchCursor.exactOptional(),
});

const runSchema = z.strictObject({
  id: z.string().min(1).max(64),
  command: z.string().max(64).meta({ description: "Equal for the repetitions of a command." }),
  backup: z.string().max(256),
  time: z.int().meta({ description: "The moment that is being restored." }),
  startedAt: z.int(),
});

const closedKeys = z.strictObject({
  keyspace: z.string().max(63),
  prefix: z
    .string()
    .max(65_536)
    .meta({ description: "One character for each byte. Empty: the whole keyspace." }),
  match,
  inUse: z
    .literal(true)
    .exactOptional()
    .meta({ description: "The keys stay open, but no keyspace is created over them." }),
  replacedWith,
  isClearing: z.literal(true).exactOptional().meta({ description: "The restore may remove the keys." }),
  wasEmpty: z
    .literal(true)
    .exactOptional()
    .meta({ description: "There were no such keys before the restore." }),
  owner: runSchema.exactOptional().meta({ description: "Only this run may write the keys and open them." }),
});

export const claimedKeysSchema = z.array(
  closedKeys.extend({
    succeeds: z
      .array(z.string())
      .readonly()
      .exactOptional()
      .meta({ description: "The present owners, which lose the keys. Absent: `owner` has them already." }),
  }),
);

export const unfinishedSchema = z
  .array(
    closedKeys.extend({
      isStopped: z.literal(true).exactOptional().meta({ description: "The owner may change nothing more." }),
    }),
  )
  .readonly();

export const targetSchema = z.object({
  spec: specSchema.nullable().meta({ description: "Null: there is no such keyspace." }),
  hasKeys: z.boolean(),
  closedPatterns: z
    .array(z.string())
    .exactOptional()
    .meta({ description: "The patterns of unfinished restores in the keyspace." }),
  isClosed: z
    .literal(true)
    .exactOptional()
    .meta({ description: "A restore of some of these keys is unfinished." }),
  hasDamage: z
    .literal(true)
    .exactOptional()
    .meta({ description: "Some of these keys are closed as damaged." }),
  replacedWith,
  unfinished: unfinishedSchema.meta({ description: "Those restores." }),
  others: z
    .array(z.string())
    .exactOptional()
    .meta({ description: "For `default`: the keyspaces that own a prefix." }),
});

export const historySchema = z.object({
  lastBackup: z
    .int()
    .nullable()
    .meta({ description: "The time of the cluster's last backup, in any place." }),
  floor: z.int().meta({ description: "Above the command numbers that the keyspace has used." }),
  users: z
    .array(z.string())
    .exactOptional()
    .meta({ description: "The names of the cluster's users. Absent up to 1.4.0." }),
  refusesUsers: z
    .literal(true)
    .exactOptional()
    .meta({ description: "The cluster can have no users, since its nodes lack TLS." }),
});

export const diskSchema = z.object({
  node: z.string(),
  room: z.number().meta({ description: "The bytes that a restore may take." }),
  share: z
    .number()
    .nullable()
    .meta({ description: "Of the keyspace's shards. Null: it does not exist yet." }),
  holds: z
    .array(z.boolean())
    .exactOptional()
    .meta({ description: "For each shard, whether it has a replica." }),
  stored: z.number().exactOptional().meta({ description: "The bytes of its replicas; 0 for a prefix." }),
});

export const MAX_ALARMS = 1000;

export const alarmsSchema = z.strictObject({
  keyspace: z.string(),
  hints: z
    .array(z.strictObject({ member: z.string(), score: z.number() }))
    .min(1)
    .max(MAX_ALARMS),
});

export const finishSchema = z.strictObject({
  users: usersSchema,
  usersBefore: z
    .array(z.string())
    .exactOptional()
    .meta({ description: "The cluster's users when the restore began. By default, those that it has now." }),
  keys: z.array(closedKeys),
  alarms: z.array(alarmsSchema).meta({ description: "Those whose index is among the closed keys." }),
  recalls: z.array(recallSchema),
});

export const tallySchema = z.object({
  restored: z.int(),
  kept: z.int(),
  expired: z.int(),
  hidden: z.int().meta({ description: "Keys of `default` that begin with the name of another keyspace." }),
  broken: z.int().meta({ description: "Pieces whose predecessors are missing." }),
  busy: z
    .array(z.string())
    .exactOptional()
    .meta({ description: "Deleted objects that were not restored, since they still have work to do." }),
});

export type CutRequest = z.infer<typeof cutRequestSchema>;
export type Cut = z.infer<typeof cutSchema>;
export type Cursor = z.infer<typeof cursorSchema>;
export type ShardCursor = z.infer<typeof shardCursorSchema>;
export type CopyRequest = z.infer<typeof copyRequestSchema>;
export type Changes = z.infer<typeof changesSchema>;
export type Destination = z.infer<typeof destinationSchema>;
export type Alarms = z.infer<typeof alarmsSchema>;
export type Finish = z.infer<typeof finishSchema>;
export type Target = z.infer<typeof targetSchema>;
export type TargetHistory = z.infer<typeof historySchema>;
export type TargetDisk = z.infer<typeof diskSchema>;
export type Selection = z.infer<typeof selectionSchema>;
export type SearchCursor = z.infer<typeof searchCursor>;
export type Found = z.infer<typeof foundSchema>;
export type Recall = z.infer<typeof recallSchema>;
export type Cleared = z.infer<typeof clearedSchema>;
export type Tally = z.infer<typeof tallySchema>;

export const emptyTally = (): Tally => ({ restored: 0, kept: 0, expired: 0, hidden: 0, broken: 0 });

export interface BackupEndpoint {
  /** An estimate, for showing progress; undefined where there is none. */
  countKeys?(keyspaces: readonly string[]): Promise<number | undefined>;
  cut(request: CutRequest): Promise<Cut>;
  /** Reads a chunk. Request each index once, in order. The result is empty after the last chunk. */
  chunk(cut: string, part: number, index: number): Promise<Uint8Array>;
  /** Advances the feed to a new moment. The previous step's parts must have been read. */
  changes(feed: string, cursor: Cursor): Promise<Changes>;
  /** Reads the copy of a shard, like `chunk`, but through any node. The last request may be repeated. */
  copy(request: CopyRequest): Promise<Uint8Array>;
  release(cut: string): Promise<void>;
}

/** Tells the cluster what is safely stored. */
export interface ReportEndpoint {
  finished(backup: FinishedBackup): Promise<void>;
  reached(moment: FollowedMoment): Promise<void>;
  failed(backup: FailedBackup): Promise<void>;
}

export interface RestoreEndpoint {
  /** The keys of all unfinished restores. */
  unfinished(): Promise<readonly ClosedKeys[]>;
  /**
   * `prefix`: of whole keys, as a binary string. `regions`: the pin of the keyspace to create. Throws if the
   * keyspace is missing and the cluster cannot meet that.
   */
  inspect(keyspace: string, prefix: string, regions?: readonly string[]): Promise<Target>;
  /** The disks of the running nodes that would store these keys. None once their replacement has begun. */
  disks(keyspace: string, prefix: string): Promise<TargetDisk[]>;
  /**
   * Creates the keyspace unless it exists, with as many replicas as the cluster accepts. Returns its actual
   * spec.
   */
  create(spec: Spec): Promise<Spec>;
  /**
   * Resolves once every reachable node refuses these keys to clients. This and the calls that write or open them
   * throw `RestoreStopped` for a run that has lost them.
   */
  close(keys: readonly ClaimedKeys[]): Promise<void>;
  open(keys: readonly ClosedKeys[]): Promise<void>;
  /** Resolves once all replicas that merge have the same writes. */
  converge(keyspace: string): Promise<void>;
  /** Whether the keyspace has any of the keys. If the answer has a cursor, ask again with it. */
  find(selection: Selection): Promise<Found>;
  /** Has servers release keys of directories, which they get back under new tokens. */
  recall(recall: Recall): Promise<void>;
  /** Removes some of the keys, which must be closed with `isClearing`. */
  clear(selection: Selection): Promise<Cleared>;
  /** Tells the servers of served objects when to wake them. */
  alarms(alarms: Alarms): Promise<void>;
  /** Raises the command numbers of all shards and the tokens of directories, and frees half-restored collections. */
  settle(destination: Destination): Promise<void>;
  keys(destination: Destination, chunk: Uint8Array): Promise<Tally>;
  /** Restores scripts and function libraries. Returns the reasons why libraries were skipped. */
  code(chunk: Uint8Array): Promise<string[]>;
  /**
   * Adds the users, and then opens the keys. This is one call, because the first user makes the cluster require a
   * login, also from the caller. Returns the names of the users that were added since `usersBefore`, so a repeated
   * request gets the same answer.
   */
  finish(finish: Finish): Promise<string[]>;
}
