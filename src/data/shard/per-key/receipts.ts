/**
 * Deduplication state of one key (delivery.ts). It is part of the key's content, since nothing else changes
 * atomically with the key. Dropping a session raises `floor`, after which the session counts as expired here;
 * so no clock decides whether a session's write is applied twice.
 */
import { type IdempotencyEnvelope, SESSION_WINDOW, type SessionEnvelope } from "../../../api/envelope.ts";
import { binaryString, type ByteReader, type ByteWriter } from "../../../core/bytes.ts";
import { NEVER } from "../../../core/replication/per-key.ts";
import type { Reply } from "../../../core/reply.ts";
import { failureReply } from "../../engine/failures.ts";
import {
  decodeKept,
  encodeKept,
  MAX_REMEMBERED_REPLY_BYTES,
  maxKeptBytes,
} from "../../engine/sessions/remembered.ts";
import type { Operation } from "../../engine/log/batch.ts";
import { digestOf } from "../digest.ts";
import type { ArchiveStep, ArchiveView, Receipt } from "./archive.ts";

/** A session that has not written the key for so long may be dropped. */
export const SESSION_IDLE_MS = 60_000;
/** So many stay however idle they are, while the key exists. */
const KEPT_SESSIONS = 8;
/** Limit on sessions, and on idempotency keys: all of them are replicated with every change. */
export const MAX_RECEIPTS = 1000;
const MAX_BYTES = 1024 * 1024;
/** Replies that are kept whole have a limit of their own, which refuses only writes that could add to them. */
const MAX_WHOLE_BYTES = 8 * 1024 * 1024;
/** Archived receipts stay up to these limits, so that the look-ups of other proposers remain good for a while. */
const KEPT_RECEIPTS = 300;
const KEPT_BYTES = MAX_BYTES / 4;
/** So many more are worth the rounds that archiving takes. */
const SURPLUS_RECEIPTS = 32;
/** An archive lasts so long after its last generation, so that a later archive has higher ones by any clock. */
const GENERATION_GAP_MS = 60_000;

const FULL = failureReply("overloaded", "Too many replies are stored with this key of a paxos keyspace.");

interface Session {
  idleAt: number;
  acknowledged: number;
  readonly replies: Map<number, Uint8Array>;
}

interface Keyed extends Receipt {
  /** The generation since which the archive has it; 0: not yet. */
  archivedIn: number;
}

interface Archive {
  generation: number;
  /** The highest generation of which the key has dropped a receipt. */
  dropped: number;
  /** When all of its receipts have expired. */
  expires: number;
}

export class Receipts {
  floor: number;
  /** By token, the least recently used first. */
  readonly #sessions = new Map<number, Session>();
  readonly #keyed = new Map<string, Keyed>();
  #archive: Archive | null = null;
  /** Total size of the stored replies. */
  #bytes = 0;
  /** The part of that in replies which are stored only because they are kept whole. */
  #wholeBytes = 0;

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
      this.#add({ name: r.binary(), expires: r.varint(), digest: r.binary(), reply: r.bytes() });
    if (r.remaining === 0) return;
    this.#archive = { generation: r.varint(), dropped: r.varint(), expires: r.varint() };
    for (const keyed of this.#keyed.values()) keyed.archivedIn = r.varint();
    r.end();
  }

  get isEmpty(): boolean {
    return this.#sessions.size + this.#keyed.size === 0 && this.#archive === null;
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
    if (this.#archive === null) return;
    const { generation, dropped, expires } = this.#archive;
    for (const number of [generation, dropped, expires]) w.varint(number);
    for (const { archivedIn } of this.#keyed.values()) w.varint(archivedIn);
  }

  /** Whether the key still has every receipt that the archive lacked in this generation. */
  hasAllSince(generation: number): boolean {
    const archive = this.#archive;
    return archive === null || (archive.dropped <= generation && generation <= archive.generation);
  }

  step(step: ArchiveStep, wall: number): ArchiveView {
    if (step.kind === "store") this.#store(step.receipt);
    else if (step.kind === "mark") this.#mark(step.receipts, wall);
    const lists =
      step.kind === "look-up" || (step.kind === "survey" && this.#exceeds(KEPT_RECEIPTS + SURPLUS_RECEIPTS));
    const receipts = lists ? [...this.#keyed.values()].filter(({ archivedIn }) => archivedIn === 0) : [];
    return { generation: this.#archive?.generation ?? 0, receipts };
  }

  /** Runs the operation, unless its envelope shows that it was run before, or may have been. */
  once(operation: Operation, wall: number, isWhole: boolean, run: () => Reply, archived?: Receipt): Reply {
    const { envelope } = operation;
    if (envelope === undefined) return run();
    return envelope.kind === "session"
      ? this.#inSession(envelope, wall, isWhole, run)
      : this.#byKey(envelope, digestOf(operation), wall, isWhole, run, archived);
  }

  /**
   * Drops receipts that are no longer needed. Returns the time by which all others that can expire may be
   * dropped.
   */
  tidy(wall: number, keyExists: boolean): number {
    if (this.#archive !== null && this.#archive.expires <= wall) this.#archive = null;
    let last = this.#archive?.expires ?? 0;
    for (const keyed of this.#keyed.values()) {
      if (keyed.expires > wall) last = Math.max(last, keyed.expires);
      else this.#drop(keyed);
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

  /**
   * Forgets replies that are kept whole until they fit into `room`. A retry then learns only that its write was
   * applied.
   */
  fitInto(room: number): void {
    if (this.#wholeBytes <= room) return;
    const fitted = (reply: Uint8Array): Uint8Array => {
      if (this.#wholeBytes <= room || reply.length <= MAX_REMEMBERED_REPLY_BYTES) return reply;
      this.#counted(reply, -1);
      return this.#counted(encodeKept("", null, 0));
    };
    for (const [name, keyed] of this.#keyed) this.#keyed.set(name, { ...keyed, reply: fitted(keyed.reply) });
    for (const { replies } of this.#sessions.values())
      for (const [sequence, reply] of replies) replies.set(sequence, fitted(reply));
  }

  #inSession(
    { token, sequence, acknowledged }: SessionEnvelope,
    wall: number,
    isWhole: boolean,
    run: () => Reply,
  ): Reply {
    const known = this.#sessions.get(token);
    if (known === undefined && token <= this.floor) return failureReply("session-expired");
    const session: Session = known ?? { idleAt: 0, acknowledged, replies: new Map() };
    if (acknowledged > session.acknowledged) this.#acknowledge(session, acknowledged);
    if (sequence < session.acknowledged) return failureReply("acknowledged");
    const kept = session.replies.get(sequence);
    if (kept !== undefined) return decodeKept(kept, 0);
    if (sequence >= session.acknowledged + SESSION_WINDOW) return failureReply("overloaded");
    if (this.#isFull(isWhole)) return FULL;
    const reply = run();
    session.replies.set(sequence, this.#counted(encodeKept("", reply, maxKeptBytes(isWhole))));
    session.idleAt = wall + SESSION_IDLE_MS;
    this.#sessions.delete(token);
    this.#sessions.set(token, session);
    return reply;
  }

  #byKey(
    { key, lifetime }: IdempotencyEnvelope,
    digest: string,
    wall: number,
    isWhole: boolean,
    run: () => Reply,
    archived?: Receipt,
  ): Reply {
    const name = binaryString(key);
    const known = this.#keyed.get(name) ?? archived;
    if (known !== undefined && known.expires > wall)
      return known.digest === digest ? decodeKept(known.reply, 0) : failureReply("idempotency-mismatch");
    if (this.#keyed.size >= MAX_RECEIPTS || this.#isFull(isWhole)) return FULL;
    const reply = run();
    this.#add({
      name,
      expires: wall + lifetime,
      digest,
      reply: encodeKept("", reply, maxKeptBytes(isWhole)),
    });
    return reply;
  }

  /** An idempotency key may have been used again after it expired; the later use wins. */
  #store(receipt: Receipt): void {
    const known = this.#keyed.get(receipt.name);
    if (known !== undefined && known.expires >= receipt.expires) return;
    if (known !== undefined) this.#drop(known);
    this.#add(receipt);
  }

  /** Begins a generation with receipts that the archive has stored, and drops the oldest that it has. */
  #mark(stored: readonly Receipt[], wall: number): void {
    const archive = (this.#archive ??= { generation: 0, dropped: 0, expires: 0 });
    archive.generation = Math.max(archive.generation + 1, Math.floor(wall));
    archive.expires = Math.max(archive.expires, archive.generation + GENERATION_GAP_MS);
    for (const { name, expires } of stored) {
      const keyed = this.#keyed.get(name);
      if (keyed?.expires !== expires) continue;
      keyed.archivedIn ||= archive.generation;
      archive.expires = Math.max(archive.expires, expires);
    }
    for (const keyed of this.#keyed.values()) {
      if (keyed.archivedIn === 0 || !this.#exceeds(KEPT_RECEIPTS)) continue;
      archive.dropped = Math.max(archive.dropped, keyed.archivedIn);
      this.#drop(keyed);
    }
  }

  #isFull(isWhole: boolean): boolean {
    return this.#bytes - this.#wholeBytes > MAX_BYTES || (isWhole && this.#wholeBytes > MAX_WHOLE_BYTES);
  }

  #exceeds(receipts: number): boolean {
    return this.#keyed.size > receipts || this.#bytes > KEPT_BYTES;
  }

  #add({ name, expires, digest, reply }: Receipt): void {
    this.#keyed.set(name, { name, expires, digest, reply: this.#counted(reply), archivedIn: 0 });
  }

  #drop({ name, reply }: Receipt): void {
    this.#keyed.delete(name);
    this.#counted(reply, -1);
  }

  #acknowledge(session: Session, below: number): void {
    session.acknowledged = below;
    for (const [sequence, reply] of session.replies) {
      if (sequence >= below) continue;
      session.replies.delete(sequence);
      this.#counted(reply, -1);
    }
  }

  #counted(reply: Uint8Array, sign: 1 | -1 = 1): Uint8Array {
    this.#bytes += sign * reply.length;
    if (reply.length > MAX_REMEMBERED_REPLY_BYTES) this.#wholeBytes += sign * reply.length;
    return reply;
  }
}
