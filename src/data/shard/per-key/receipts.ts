/**
 * Deduplication state of one key (delivery.ts). It is part of the key's content, since nothing else changes
 * atomically with the key. Dropping a session raises `floor`, after which the session counts as expired here;
 * so no clock decides whether a session's write is applied twice.
 */
import { binaryString, type ByteReader, type ByteWriter } from "../../../core/bytes.ts";
import { NEVER } from "../../../core/per-key.ts";
import type { Reply } from "../../../core/reply.ts";
import type { Operation } from "../../engine/batch.ts";
import { type IdempotencyEnvelope, SESSION_WINDOW, type SessionEnvelope } from "../../../api/envelope.ts";
import { digestOf } from "../digest.ts";
import { failureReply } from "../../engine/failures.ts";
import { decodeKept, encodeKept } from "../../engine/remembered.ts";

/** A session that has not written the key for so long may be dropped. */
export const SESSION_IDLE_MS = 60_000;
/** So many stay however idle they are, while the key exists. */
const KEPT_SESSIONS = 8;
/** Limit on sessions, and on idempotency keys: all of them are replicated with every change. */
export const MAX_RECEIPTS = 1000;
const MAX_BYTES = 1024 * 1024;

const FULL = failureReply(
  "overloaded",
  `A key of a paxos keyspace remembers at most ${MAX_RECEIPTS} idempotency keys and 1 MiB of replies: choose a shorter lifetime.`,
);

interface Session {
  idleAt: number;
  acknowledged: number;
  readonly replies: Map<number, Uint8Array>;
}

interface Keyed {
  readonly expires: number;
  readonly digest: string;
  readonly reply: Uint8Array;
}

export class Receipts {
  floor: number;
  /** By token, the least recently used first. */
  readonly #sessions = new Map<number, Session>();
  readonly #keyed = new Map<string, Keyed>();
  /** Total size of the stored replies. */
  #bytes = 0;

  /** Reads what `write` wrote. */
  constructor(floor: number, r: ByteReader) {
    this.floor = floor;
    if (r.remaining === 0) return;
    for (let sessions = r.varint(); sessions > 0; sessions--) {
      const replies = new Map<number, Uint8Array>();
      this.#sessions.set(r.varint(), { idleAt: r.varint(), acknowledged: r.varint(), replies });
      for (let left = r.varint(); left > 0; left--) replies.set(r.varint(), this.#counted(r.bytes()));
    }
    for (let left = r.varint(); left > 0; left--)
      this.#keyed.set(r.binary(), {
        expires: r.varint(),
        digest: r.binary(),
        reply: this.#counted(r.bytes()),
      });
    r.end();
  }

  get isEmpty(): boolean {
    return this.#sessions.size + this.#keyed.size === 0;
  }

  write(w: ByteWriter): void {
    if (this.isEmpty) return;
    w.varint(this.#sessions.size);
    for (const [token, { idleAt, acknowledged, replies }] of this.#sessions) {
      for (const number of [token, idleAt, acknowledged, replies.size]) w.varint(number);
      for (const [sequence, reply] of replies) {
        w.varint(sequence);
        w.bytes(reply);
      }
    }
    w.varint(this.#keyed.size);
    for (const [key, { expires, digest, reply }] of this.#keyed) {
      w.binary(key);
      w.varint(expires);
      w.binary(digest);
      w.bytes(reply);
    }
  }

  /** Runs the operation, unless its envelope shows that it was run before, or may have been. */
  once(operation: Operation, wall: number, run: () => Reply): Reply {
    const { envelope } = operation;
    if (envelope === undefined) return run();
    return envelope.kind === "session"
      ? this.#inSession(envelope, wall, run)
      : this.#byKey(envelope, digestOf(operation), wall, run);
  }

  /**
   * Drops receipts that are no longer needed. Returns the time by which all others that can expire may be
   * dropped.
   */
  tidy(wall: number, keyExists: boolean): number {
    let last = 0;
    for (const [key, { expires, reply }] of this.#keyed) {
      if (expires > wall) last = Math.max(last, expires);
      else {
        this.#keyed.delete(key);
        this.#bytes -= reply.length;
      }
    }
    const kept = keyExists && this.#bytes <= MAX_BYTES ? KEPT_SESSIONS : 0;
    for (const [token, session] of this.#sessions) {
      const { size } = this.#sessions;
      if (size > MAX_RECEIPTS || (size > kept && session.idleAt <= wall)) {
        this.#acknowledge(session, Infinity);
        this.#sessions.delete(token);
        this.floor = Math.max(this.floor, token);
      } else if (size > kept) last = Math.max(last, session.idleAt);
    }
    return last === 0 ? NEVER : last;
  }

  #inSession({ token, sequence, acknowledged }: SessionEnvelope, wall: number, run: () => Reply): Reply {
    const known = this.#sessions.get(token);
    if (known === undefined && token <= this.floor) return failureReply("session-expired");
    const session: Session = known ?? { idleAt: 0, acknowledged, replies: new Map() };
    if (acknowledged > session.acknowledged) this.#acknowledge(session, acknowledged);
    if (sequence < session.acknowledged) return failureReply("acknowledged");
    const kept = session.replies.get(sequence);
    if (kept !== undefined) return decodeKept(kept, 0);
    if (sequence >= session.acknowledged + SESSION_WINDOW) return failureReply("overloaded");
    if (this.#bytes > MAX_BYTES) return FULL;
    const reply = run();
    session.replies.set(sequence, this.#counted(encodeKept("", reply)));
    session.idleAt = wall + SESSION_IDLE_MS;
    this.#sessions.delete(token);
    this.#sessions.set(token, session);
    return reply;
  }

  #byKey({ key, lifetime }: IdempotencyEnvelope, digest: string, wall: number, run: () => Reply): Reply {
    const name = binaryString(key);
    const known = this.#keyed.get(name);
    if (known !== undefined)
      return known.digest === digest ? decodeKept(known.reply, 0) : failureReply("idempotency-mismatch");
    if (this.#keyed.size >= MAX_RECEIPTS || this.#bytes > MAX_BYTES) return FULL;
    const reply = run();
    this.#keyed.set(name, { expires: wall + lifetime, digest, reply: this.#counted(encodeKept("", reply)) });
    return reply;
  }

  #acknowledge(session: Session, below: number): void {
    session.acknowledged = below;
    for (const [sequence, reply] of session.replies) {
      if (sequence >= below) continue;
      session.replies.delete(sequence);
      this.#bytes -= reply.length;
    }
  }

  #counted(reply: Uint8Array): Uint8Array {
    this.#bytes += reply.length;
    return reply;
  }
}
