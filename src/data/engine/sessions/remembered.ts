/**
 * Deduplication state of a shard (data/RECORDS.md, "Sessions and idempotency keys"). It is stored entirely in
 * records, so it is part of snapshots, survives failovers and restarts, and takes no memory.
 *
 * These limits are part of the log format: replicas with different limits would reply differently.
 */
import {
  type Envelope,
  type IdempotencyEnvelope,
  SESSION_WINDOW,
  type SessionEnvelope,
} from "../../../api/envelope.ts";
import { binaryBytes, binaryString, ByteReader, ByteWriter } from "../../../core/bytes.ts";
import { readU64, writeU64 } from "../../../core/encoding/big-endian.ts";
import { decodeReply, encodeReply } from "../../../core/encoding/reply-codec.ts";
import type { LoadedRange, RangeRequest, RecordReader, RecordWriter } from "../../../core/records.ts";
import type { Reply } from "../../../core/reply.ts";
import { MAX_OPERATION_BYTES } from "../../../core/sizes.ts";
import { SINCE } from "../../../core/versions.ts";
import { hasTooManyKeys, hasTooManySessions } from "./old-data/session-limits.ts";
import { optionName } from "../arguments/arguments.ts";
import type { CommandCall } from "../contract.ts";
import { failureReply } from "../failures.ts";
import { expiryId, splitExpiryId, u64 } from "../records/header.ts";
import { allocate, copyOf } from "../records/slab.ts";
import type { Operation } from "../log/batch.ts";
import type { ShardContext, ShardState } from "../state/shard-state.ts";
import { StoredSession, SESSIONS } from "./session.ts";

/** A session that is not used for so long (log time) ends. */
export const SESSION_LIFETIME_MS = 15 * 60_000;
/** A session's expiry is moved on in such steps, so that not every operation has to write it. */
const RENEWAL_STEP_MS = 60_000;
/** Other replies are not stored if they are longer; a retry only learns that the operation was applied. */
export const MAX_REMEMBERED_REPLY_BYTES = 64 * 1024;
/** Sessions, and idempotency keys, that one `.expire` removes. */
const MAX_DUE = 200;

/** Spaces of data/RECORDS.md. */
const SESSIONS_BY_EXPIRY = "i";
export const KEYS = "d";
export const KEYS_BY_EXPIRY = "j";

const EXPIRED = failureReply("session-expired");
const ACKNOWLEDGED = failureReply("acknowledged");
const FORGOTTEN = failureReply("reply-forgotten");
const MISMATCH = failureReply("idempotency-mismatch");
const WINDOW_FULL = failureReply("overloaded");

/**
 * Returns the reply for an operation that must not be applied (again), or undefined if it should be applied.
 */
export function recall(
  records: RecordWriter,
  shard: ShardState,
  envelope: Envelope,
  digest: () => string,
  clusterVersion: number,
): Reply | undefined {
  return envelope.kind === "session"
    ? recallInSession(records, envelope)
    : recallByKey(records, shard, envelope, digest(), clusterVersion);
}

function takes({ spec, args }: CommandCall): boolean {
  switch (spec.name) {
    case "getset":
    case "hgetex":
    case ".pop-pipeline":
      return true;
    case "getex":
      return args.length > 1;
    case "set":
      return (
        args.length > 2 && args.some((arg, at) => at > 1 && arg.length === 3 && optionName(arg) === "get")
      );
    case ".script":
      return !optionName(args[3]!).endsWith("_ro");
    default:
      return spec.frees && spec.cost.reply !== "small";
  }
}

/** Whether the reply may hold data that the operation removed or replaced, as pops, GETSET and scripts do. */
export const takesData = (operation: Operation): boolean =>
  operation.kind === "command" ? takes(operation) : operation.calls.some(takes);

export const keepsWhole = (holdsTakenData: boolean, clusterVersion: number): boolean =>
  holdsTakenData && clusterVersion >= SINCE.takenData;

/** The longest reply that is stored. Nodes pass no longer one on. */
export const maxKeptBytes = (isWhole: boolean): number =>
  isWhole ? MAX_OPERATION_BYTES : MAX_REMEMBERED_REPLY_BYTES;

/** Stores the reply of an operation that was just applied. */
export function remember(
  records: RecordWriter,
  context: ShardContext,
  envelope: Envelope,
  reply: Reply,
  digest: () => string,
  holdsTakenData: boolean,
): void {
  const maxBytes = maxKeptBytes(keepsWhole(holdsTakenData, context.clusterVersion));
  if (envelope.kind === "session") {
    const session = StoredSession.read(records, envelope.token);
    // The operation itself may have ended the session.
    if (session === undefined) return;
    session.acknowledge(envelope.acknowledged);
    const isRenewed = renew(records, context, envelope.token, session);
    session.keep(envelope.sequence, encodeKept("", reply, maxBytes, allocate), isRenewed);
    return;
  }
  const key = binaryString(envelope.key);
  const expires = context.time + envelope.lifetime;
  records.put(KEYS, key, encodeKept(u64(expires) + digest(), reply, maxBytes));
  records.put(KEYS_BY_EXPIRY, expiryId(expires, key), context.shard.originOf(context.time));
  context.shard.idempotencyKeys++;
  context.noteExpiry(expires);
}

// Sessions

/** The ranges that `openSession` needs when the session limit is reached. */
export const rangesOfOpening = (context: ShardContext): readonly RangeRequest[] =>
  hasTooManySessions(context) ? [{ space: SESSIONS_BY_EXPIRY, from: "", limit: 1 }] : [];

/**
 * The command number alone is unique only within this history: a client that outlives its cluster could write
 * into another client's session and get its replies. So only the upper 21 bits count up, and 31 more are
 * random.
 */
function newToken(records: RecordWriter, context: ShardContext): number {
  if (context.clusterVersion < SINCE.randomTokens) return context.version;
  // Command numbers differ for a moment after one replica has refused a script as damaged.
  const count = context.clusterVersion < SINCE.timedTokens ? context.version : context.time;
  let token = (count % 2 ** 21) * 2 ** 31 + Math.floor(context.random() * 2 ** 31) + 1;
  while (StoredSession.read(records, token) !== undefined) token++;
  return token;
}

/** Returns the session's token. */
export function openSession(records: RecordWriter, context: ShardContext): number {
  const { shard, time } = context;
  const token = newToken(records, context);
  const oldest = context.loaded[0]?.entries[0];
  if (oldest !== undefined) endSession(records, shard, oldest.id);
  const expires = time + SESSION_LIFETIME_MS;
  const session = new StoredSession(records, u64(token));
  session.expires = expires;
  session.hasInlineReplies = context.clusterVersion >= SINCE.inlineReplies;
  session.write();
  records.put(SESSIONS_BY_EXPIRY, expiryId(expires, u64(token)), shard.originOf(time));
  shard.sessions++;
  context.noteExpiry(expires);
  return token;
}

/** Closes the session and returns whether it existed. */
export function closeSession(records: RecordWriter, { shard }: ShardContext, token: number): boolean {
  const session = StoredSession.read(records, token);
  if (session !== undefined) endSession(records, shard, expiryId(session.expires, u64(token)));
  return session !== undefined;
}

function endSession(records: RecordWriter, shard: ShardState, id: string): void {
  const token = splitExpiryId(id).key;
  records.delete(SESSIONS_BY_EXPIRY, id);
  records.delete(SESSIONS, token);
  records.drop(`r${token}`);
  shard.sessions--;
}

function recallInSession(records: RecordWriter, envelope: SessionEnvelope): Reply | undefined {
  const session = StoredSession.read(records, envelope.token);
  if (session === undefined) return EXPIRED;
  const reply = earlierReply(
    session,
    envelope.sequence,
    Math.max(session.acknowledged, envelope.acknowledged),
  );
  // Otherwise the acknowledgement is written with the operation's reply.
  const writesNow = reply !== undefined || !session.hasInlineReplies;
  if (writesNow && session.acknowledge(envelope.acknowledged)) session.write();
  return reply;
}

function earlierReply(session: StoredSession, sequence: number, acknowledged: number): Reply | undefined {
  if (sequence < acknowledged) return ACKNOWLEDGED;
  if (sequence >= acknowledged + SESSION_WINDOW) return WINDOW_FULL;
  const remembered = session.replyTo(sequence);
  return remembered === undefined ? undefined : decodeKept(remembered, 0);
}

/** Returns whether the session's expiry has moved, and is to be written. */
function renew(records: RecordWriter, context: ShardContext, token: number, session: StoredSession): boolean {
  const expires = context.time + SESSION_LIFETIME_MS;
  // It ends later than a new one would only if the log time was set back.
  if (expires >= session.expires && expires < session.expires + RENEWAL_STEP_MS) return false;
  records.delete(SESSIONS_BY_EXPIRY, expiryId(session.expires, u64(token)));
  records.put(SESSIONS_BY_EXPIRY, expiryId(expires, u64(token)), context.shard.originOf(context.time));
  session.expires = expires;
  return true;
}

// Idempotency keys

const DIGEST_OFFSET = 8;
const REPLY_OFFSET = 16;

function recallByKey(
  records: RecordWriter,
  shard: ShardState,
  envelope: IdempotencyEnvelope,
  digest: string,
  clusterVersion: number,
): Reply | undefined {
  const key = binaryString(envelope.key);
  const remembered = records.get(KEYS, key);
  if (remembered === undefined) return hasTooManyKeys(shard, clusterVersion) ? WINDOW_FULL : undefined;
  const head = binaryString(remembered.subarray(0, REPLY_OFFSET));
  const { expiry } = splitExpiryId(head);
  if (expiry <= shard.logTime) {
    forgetKey(records, shard, expiryId(expiry, key));
    return undefined;
  }
  return head.slice(DIGEST_OFFSET) === digest ? decodeKept(remembered, REPLY_OFFSET) : MISMATCH;
}

/** What is remembered under an idempotency key at this time, for a request whose keys have left the shard. */
export function rememberedReply(
  records: RecordReader,
  time: number,
  key: string,
): { readonly digest: string; readonly reply: Reply } | undefined {
  const remembered = records.get(KEYS, key);
  if (remembered === undefined) return undefined;
  const head = binaryString(remembered.subarray(0, REPLY_OFFSET));
  if (splitExpiryId(head).expiry <= time) return undefined;
  return { digest: head.slice(DIGEST_OFFSET), reply: decodeKept(remembered, REPLY_OFFSET) };
}

/** Loads the idempotency key that expires last; its id begins with that time. */
export const LAST_IDEMPOTENCY_KEY: RangeRequest = {
  space: KEYS_BY_EXPIRY,
  from: "",
  reverse: true,
  limit: 1,
};

/** Stores the record of an idempotency key that comes from another shard, also over one from an earlier stay. */
export function importIdempotencyKey(
  records: RecordWriter,
  context: ShardContext,
  key: string,
  record: Uint8Array,
): void {
  const { shard } = context;
  const earlier = records.get(KEYS, key);
  if (earlier !== undefined) forgetKey(records, shard, expiryId(readU64(earlier, 0), key));
  const expires = readU64(record, 0);
  records.put(KEYS, key, record);
  records.put(KEYS_BY_EXPIRY, expiryId(expires, key), shard.originOf(null));
  shard.idempotencyKeys++;
  context.noteExpiry(expires);
}

function forgetKey(records: RecordWriter, shard: ShardState, id: string): void {
  records.delete(KEYS_BY_EXPIRY, id);
  records.delete(KEYS, splitExpiryId(id).key);
  shard.idempotencyKeys--;
}

// Expiry

/** For `.expire`, and with a limit of 1 for `.next-expiry`. */
export function rangesOfRemembered(limit: number): readonly [RangeRequest, RangeRequest] {
  return [
    { space: SESSIONS_BY_EXPIRY, from: "", limit },
    { space: KEYS_BY_EXPIRY, from: "", limit },
  ];
}

/** Forgets the session or idempotency key with this id in one of the indexes of `rangesOfRemembered`. */
export function forgetRemembered(records: RecordWriter, shard: ShardState, space: string, id: string): void {
  (space === SESSIONS_BY_EXPIRY ? endSession : forgetKey)(records, shard, id);
}

/** For `.advance`, by the id in its index. Returns the bytes of replies that were written again. */
export function postponeSession(
  records: RecordWriter,
  { shard, time }: ShardContext,
  id: string,
  length: number,
): number {
  const { expiry, key } = splitExpiryId(id);
  const session = StoredSession.read(records, readU64(binaryBytes(key), 0))!;
  session.expires = expiry + length;
  session.write();
  records.delete(SESSIONS_BY_EXPIRY, id);
  records.put(SESSIONS_BY_EXPIRY, expiryId(expiry + length, key), shard.originOf(time + length));
  return 0;
}

/** As `postponeSession`. */
export function postponeIdempotencyKey(
  records: RecordWriter,
  { shard, time }: ShardContext,
  id: string,
  length: number,
): number {
  const { expiry, key } = splitExpiryId(id);
  const record = copyOf(records.get(KEYS, key)!);
  writeU64(record, 0, expiry + length);
  records.put(KEYS, key, record);
  records.delete(KEYS_BY_EXPIRY, id);
  records.put(KEYS_BY_EXPIRY, expiryId(expiry + length, key), shard.originOf(time + length));
  return record.length;
}

/** Forgets what is due, and answers when the next is; infinity: nothing is left. */
export function expireRemembered(
  records: RecordWriter,
  { shard, time }: ShardContext,
  sessions: LoadedRange | undefined,
  keys: LoadedRange | undefined,
): number {
  const nextSession = expireRange(sessions, time, (id) => endSession(records, shard, id));
  const nextKey = expireRange(keys, time, (id) => forgetKey(records, shard, id));
  return Math.min(nextSession, nextKey);
}

function expireRange(range: LoadedRange | undefined, time: number, end: (id: string) => void): number {
  for (const [i, { id }] of (range?.entries ?? []).entries()) {
    const { expiry } = splitExpiryId(id);
    if (expiry > time || i === MAX_DUE) return expiry;
    end(id);
  }
  return Number.POSITIVE_INFINITY;
}

// Replies

const KEPT = 1;
const NOT_KEPT = 0;

/** Its results are copied, so they can share a buffer. */
const replyWriter = new ByteWriter(4096, { slabs: true });

/** Encodes a reply for storage. For an oversized reply, only its existence is recorded. */
export function encodeKept(
  head: string,
  reply: Reply,
  maxBytes = MAX_REMEMBERED_REPLY_BYTES,
  newBytes = (length: number): Uint8Array => new Uint8Array(length),
): Uint8Array {
  let encoded: Uint8Array;
  try {
    replyWriter.u8(KEPT);
    encodeReply(replyWriter, reply);
  } finally {
    // A failure in one shard must leave nothing behind for the next reply of another.
    encoded = replyWriter.finish();
  }
  const body = encoded.length <= maxBytes ? encoded : Uint8Array.of(NOT_KEPT);
  const bytes = newBytes(head.length + body.length);
  if (head !== "") bytes.set(binaryBytes(head));
  bytes.set(body, head.length);
  return bytes;
}

export function decodeKept(bytes: Uint8Array, offset: number): Reply {
  // A copy: the reply outlives the record, which may be a view of something larger.
  const reader = new ByteReader(copyOf(bytes.subarray(offset)));
  return reader.u8() === KEPT ? decodeReply(reader) : FORGOTTEN;
}
