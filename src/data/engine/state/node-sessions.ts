/**
 * Sessions in which nodes send the writes of sessionless clients, so that a node can retry a write after a
 * failover (data/RECORDS.md, "Sessions of nodes"; the sender is `node/requests/numbered-writes.ts`).
 *
 * As with Kafka's idempotent producers, a shard applies a node's writes in sequence order, so the last number
 * distinguishes a retry from a new write. Most writes take this path, so a session lives in the meta and
 * costs no record.
 *
 * These limits are part of the log format: replicas with different limits would reply differently.
 */
import { ByteReader, ByteWriter, CodecError } from "../../../core/bytes.ts";
import { decodeReply, encodeReply, replyBytes } from "../../../core/encoding/reply-codec.ts";
import type { RecordWriter } from "../../../core/records.ts";
import { OK, type Reply, type Status } from "../../../core/reply.ts";
import { MAX_OPERATION_BYTES } from "../../../core/sizes.ts";
import { failureReply } from "../failures.ts";
import { u64 } from "../records/header.ts";
import { copyOf } from "../records/slab.ts";
import type { Serial } from "../log/serial.ts";

/** Longer replies are not stored; a retry only learns that the write was applied. */
export const MAX_REPLY_BYTES = 1024 * 1024;
/** Limit on a session's replies stored as records. */
export const MAX_STORED_BYTES = 8 * 1024 * 1024;
/**
 * The meta is written on every flush, so replies beyond these sizes (per reply, per session) go into records.
 */
const MAX_INLINE_REPLY_BYTES = 4096;
const MAX_INLINE_BYTES = 64 * 1024;
/** Replies of a session; more than the default of `limits.maxInFlight`. */
export const MAX_REPLIES = 131_072;
/** A delayed write of an earlier process must not displace the session of the running one. */
const MAX_SESSIONS_PER_NODE = 4;
const MAX_SESSIONS = 4096;
/**
 * Log time after which an idle session drops its replies. It keeps its sequence number, so no write is
 * applied twice.
 */
export const REPLY_LIFETIME_MS = 15 * 60_000;
const SWEEP_INTERVAL_MS = 60_000;

/** The space of replies in records. */
export const NODE_REPLIES = "a";

const FORGOTTEN = failureReply("reply-forgotten");
/** The node resends the write after the missing one. */
export const OUT_OF_ORDER = failureReply("overwritten", "An earlier write of the same node is missing.");

/** Stands for a reply that is in a record. */
class Stored {
  readonly bytes: number;

  constructor(bytes: number) {
    this.bytes = bytes;
  }
}

/**
 * A stored reply: common ones as is, others encoded. Undefined if too large, or if the node skipped the
 * number.
 */
type Kept = number | null | Status | Uint8Array | Stored | undefined;

const TAG = { none: 0, plain: 1, encoded: 2, stored: 3 } as const;

const shortReplies = new ByteWriter(4096, { slabs: true });

class NodeSession {
  readonly node: number;
  readonly epoch: number;
  /** Log time of its last write. */
  usedAt = 0;
  /** The number of `#replies[0]`. */
  #first = 1;
  readonly #replies: Kept[] = [];
  #inlineBytes = 0;
  #storedBytes = 0;

  constructor(node: number, epoch: number) {
    this.node = node;
    this.epoch = epoch;
  }

  /** Writes up to this number are no longer applied. */
  get last(): number {
    return this.#first + this.#replies.length - 1;
  }

  /** When `.expire` drops its replies. Statuses and numbers are not worth waking an idle shard. */
  get expiry(): number {
    return this.#inlineBytes + this.#storedBytes > 0 ? this.usedAt + REPLY_LIFETIME_MS : Infinity;
  }

  replyTo(records: RecordWriter, sequence: number): Reply {
    const kept = this.#replies[sequence - this.#first];
    if (kept === undefined) return FORGOTTEN;
    const encoded = kept instanceof Stored ? records.get(NODE_REPLIES, this.#idOf(sequence))! : kept;
    // A copy: the reply outlives the record, which may be a view of something larger.
    return encoded instanceof Uint8Array ? decodeReply(new ByteReader(copyOf(encoded))) : encoded;
  }

  add(records: RecordWriter, sequence: number, reply: Reply, isWhole: boolean): void {
    this.forgetBelow(records, sequence - MAX_REPLIES + 1);
    while (this.last < sequence - 1) this.#replies.push(undefined);
    if (reply === OK) this.#replies.push(OK);
    else if (reply === null || typeof reply === "number") this.#replies.push(reply);
    else this.#push(this.#keep(records, sequence, reply, isWhole));
  }

  #keep(records: RecordWriter, sequence: number, reply: Reply, isWhole: boolean): Kept {
    const estimate = replyBytes(reply);
    if (estimate > (isWhole ? MAX_OPERATION_BYTES : MAX_REPLY_BYTES)) return undefined;
    const writer = estimate <= MAX_INLINE_REPLY_BYTES ? shortReplies : new ByteWriter(estimate);
    encodeReply(writer, reply);
    const encoded = writer.finish();
    const { length } = encoded;
    if (length <= MAX_INLINE_REPLY_BYTES && this.#inlineBytes + length <= MAX_INLINE_BYTES) return encoded;
    if (!isWhole && this.#storedBytes + length > MAX_STORED_BYTES) return undefined;
    records.put(NODE_REPLIES, this.#idOf(sequence), encoded);
    return new Stored(length);
  }

  #push(kept: Kept): void {
    this.#replies.push(kept);
    if (kept instanceof Uint8Array) this.#inlineBytes += kept.length;
    else if (kept instanceof Stored) this.#storedBytes += kept.bytes;
  }

  forgetBelow(records: RecordWriter, sequence: number): void {
    if (sequence <= this.#first) return;
    const replies = this.#replies;
    const count = Math.min(sequence - this.#first, replies.length);
    for (let at = 0; at < count && this.#inlineBytes + this.#storedBytes > 0; at++) {
      const kept = replies[at];
      if (kept instanceof Uint8Array) this.#inlineBytes -= kept.length;
      else if (kept instanceof Stored) {
        this.#storedBytes -= kept.bytes;
        records.delete(NODE_REPLIES, this.#idOf(this.#first + at));
      }
    }
    replies.splice(0, count);
    this.#first = sequence;
  }

  forgetAll(records: RecordWriter): void {
    this.forgetBelow(records, this.last + 1);
  }

  #idOf(sequence: number): string {
    return u64(this.node) + u64(this.epoch) + u64(sequence);
  }

  encode(writer: ByteWriter): void {
    for (const number of [this.node, this.epoch, this.usedAt, this.#first, this.#replies.length])
      writer.varint(number);
    for (const kept of this.#replies) encodeKept(writer, kept);
  }

  static decode(reader: ByteReader): NodeSession {
    const session = new NodeSession(reader.varint(), reader.varint());
    session.usedAt = reader.varint();
    session.#first = reader.varint();
    for (let left = reader.varint(); left > 0; left--) session.#push(decodeKept(reader));
    return session;
  }
}

function encodeKept(writer: ByteWriter, kept: Kept): void {
  if (kept === undefined) writer.u8(TAG.none);
  else if (kept instanceof Uint8Array) {
    writer.u8(TAG.encoded);
    writer.bytes(kept);
  } else if (kept instanceof Stored) {
    writer.u8(TAG.stored);
    writer.varint(kept.bytes);
  } else {
    writer.u8(TAG.plain);
    encodeReply(writer, kept);
  }
}

function decodeKept(reader: ByteReader): Kept {
  const tag = reader.u8();
  if (tag === TAG.none) return undefined;
  if (tag === TAG.encoded) return copyOf(reader.bytes());
  if (tag === TAG.stored) return new Stored(reader.varint());
  if (tag === TAG.plain) return decodeReply(reader) as number | null | Status;
  throw new CodecError(`shard meta has a reply of kind ${tag}`);
}

export class NodeSessions {
  /** The most recently used last. */
  readonly #sessions: NodeSession[] = [];
  /** That of the last `recall`. */
  #latest: NodeSession | null = null;

  get size(): number {
    return this.#sessions.length;
  }

  /** Returns the reply for a write that must not be applied now, or undefined if it should be applied. */
  recall(records: RecordWriter, serial: Serial): Reply | undefined {
    const isLatest = this.#latest?.node === serial.node && this.#latest.epoch === serial.epoch;
    const session = isLatest ? this.#latest! : (this.#latest = this.#use(records, serial));
    session.forgetBelow(records, serial.acknowledged);
    if (serial.sequence <= session.last) return session.replyTo(records, serial.sequence);
    return serial.after > session.last ? OUT_OF_ORDER : undefined;
  }

  /**
   * Stores the reply to the write last passed to `recall`. Failures are stored too, because they are final.
   * `isWhole`: the reply may be the only copy of its data, so the limits on bytes do not apply.
   */
  remember(records: RecordWriter, serial: Serial, reply: Reply, logTime: number, isWhole: boolean): void {
    const session = this.#latest!;
    if (serial.sequence <= session.last || serial.after > session.last) return;
    session.add(records, serial.sequence, reply, isWhole);
    if (session.usedAt === logTime) return;
    const sweeps = Math.floor(session.usedAt / SWEEP_INTERVAL_MS) !== Math.floor(logTime / SWEEP_INTERVAL_MS);
    session.usedAt = logTime;
    if (!sweeps) return;
    for (const other of this.#sessions)
      if (other.usedAt + REPLY_LIFETIME_MS < logTime) other.forgetAll(records);
  }

  /** That of the session last passed to `recall`; infinity if nothing has to expire. */
  get latestExpiry(): number {
    return this.#latest!.expiry;
  }

  get nextExpiry(): number {
    return this.#sessions.reduce((next, { expiry }) => Math.min(next, expiry), Infinity);
  }

  /** Drops the replies that are due, and returns when the next are. */
  expire(records: RecordWriter, logTime: number): number {
    for (const session of this.#sessions) {
      // The log time may have been set back.
      session.usedAt = Math.min(session.usedAt, logTime);
      if (session.expiry <= logTime) session.forgetAll(records);
    }
    return this.nextExpiry;
  }

  /** For a copy of the meta that leaves the cluster. */
  clear(): void {
    this.#sessions.length = 0;
    this.#latest = null;
  }

  /** Finds or opens the session, and makes it the most recently used. */
  #use(records: RecordWriter, { node, epoch }: Serial): NodeSession {
    const sessions = this.#sessions;
    const end = sessions.length - 1;
    for (let at = end; at >= 0; at--) {
      const session = sessions[at]!;
      if (session.node !== node || session.epoch !== epoch) continue;
      for (let from = at; from < end; from++) sessions[from] = sessions[from + 1]!;
      sessions[end] = session;
      return session;
    }
    return this.#open(records, node, epoch);
  }

  #open(records: RecordWriter, node: number, epoch: number): NodeSession {
    const sessions = this.#sessions;
    const earlier = sessions.filter((session) => session.node === node);
    const isNodeFull = earlier.length === MAX_SESSIONS_PER_NODE;
    if (isNodeFull || sessions.length === MAX_SESSIONS)
      sessions.splice(isNodeFull ? sessions.indexOf(earlier[0]!) : 0, 1)[0]!.forgetAll(records);
    const session = new NodeSession(node, epoch);
    sessions.push(session);
    return session;
  }

  encode(writer: ByteWriter): void {
    writer.varint(this.#sessions.length);
    for (const session of this.#sessions) session.encode(writer);
  }

  /** Throws `CodecError`. */
  decode(reader: ByteReader): void {
    for (let left = reader.varint(); left > 0; left--) this.#sessions.push(NodeSession.decode(reader));
  }
}
