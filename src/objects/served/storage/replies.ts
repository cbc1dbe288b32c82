/**
 * The replies that an object remembers, so that a repeated call does not run again . Each has a
 * numbered slot. A new reply takes the slot of one that its caller has acknowledged, so that the usual commit
 * removes no field.
 *
 * ```
 * slot = origin | sequence | acknowledged | stamp | call number | time | digest | answer
 * ```
 */
import { type Answer, bytesOfText, readAnswer, textOf, writeAnswer } from "../../../api/objects/messages.ts";
import { MAX_TIMEOUT_MS } from "../../../client/calls/caller.ts";
import { type Linked, LinkedList } from "../../../core/algorithms/linked-list.ts";
import { search } from "../../../core/algorithms/search.ts";
import { binaryBytes, binaryString, ByteReader, ByteWriter } from "../../../core/bytes.ts";
import { isPairedJoin, isPairedLeave } from "../../classes/visit-calls.ts";
import type { Fields } from "../base/fields.ts";

export const REPLY_PREFIX = "r";

export interface ReplyLimits {
  readonly replies: number;
  readonly bytes: number;
  readonly age: number;
}

/** No caller repeats a call for longer than the age. */
const LIMITS: ReplyLimits = { replies: 32_768, bytes: 16 * 2 ** 20, age: MAX_TIMEOUT_MS };

/** The next call has to unpack them all. */
const MAX_PACKED = { replies: 16, bytes: 4096 };

export interface CallIdentity {
  readonly origin: string;
  readonly sequence: number;
  readonly acknowledged: number;
  readonly stamp: number;
  /** A hash of the method and the arguments, for calls that a method made; else 0. */
  readonly digest: number;
}

interface StoredReply extends CallIdentity, Linked<StoredReply> {
  readonly slot: number;
  /** The object's count of calls, which orders the replies. */
  readonly call: number;
  readonly time: number;
  answer: Answer;
}

interface Origin {
  /** Each reply carries the highest of these two so far, since it outlives the origin's earlier replies. */
  acknowledged: number;
  stamp: number;
  highest: number;
  /** Sorted by sequence number. */
  replies: StoredReply[];
}

const placeOf = (replies: readonly StoredReply[], sequence: number): number =>
  search(replies.length, (at) => replies[at]!.sequence >= sequence);

/** Replaces the result of a join, which nobody reads, when the object is erased. No result is encoded like this. */
const ERASED = "erased";

const writer = /* @__PURE__ */ new ByteWriter(8192, { slabs: true });

export class ReplyTable {
  horizon: number;
  openVisits = 0;
  readonly #limits: ReplyLimits;
  readonly #origins = new Map<string, Origin>();
  /** Oldest first. Without those of open visits, which only their leaves remove. */
  readonly #all = new LinkedList<StoredReply>();
  readonly #freeSlots: number[] = [];
  #slots = 0;
  #bytes = 0;

  /** `stored`: the fields that begin with `REPLY_PREFIX`. Throws `CodecError` if one is malformed. */
  constructor(horizon: number, stored: Iterable<readonly [string, Uint8Array]>, limits = LIMITS) {
    this.horizon = horizon;
    this.#limits = limits;
    const replies = Array.from(stored, ([field, value]) => decoded(field, value));
    for (const reply of replies.sort((a, b) => a.call - b.call)) this.#insert(reply);
    const used = new Set(replies.map(({ slot }) => slot));
    for (; used.size > 0; this.#slots++) if (!used.delete(this.#slots)) this.#freeSlots.push(this.#slots);
  }

  static unpack(packed: string, limits = LIMITS): ReplyTable {
    const reader = new ByteReader(binaryBytes(packed));
    const stored = Array.from(
      { length: reader.varint() },
      () => [REPLY_PREFIX + reader.varint(), reader.bytes()] as const,
    );
    return new ReplyTable(reader.f64(), stored, limits);
  }

  get isSmall(): boolean {
    return this.#all.size + this.openVisits <= MAX_PACKED.replies && this.#bytes <= MAX_PACKED.bytes;
  }

  /** Its stored form as one string, which takes a tenth of the memory. */
  pack(): string {
    const replies = [...this.#origins.values()].flatMap((origin) => origin.replies);
    const values = replies.map(encoded);
    writer.varint(replies.length);
    for (const [at, { slot }] of replies.entries()) {
      writer.varint(slot);
      writer.bytes(values[at]!);
    }
    writer.f64(this.horizon);
    return binaryString(writer.finish());
  }

  find(origin: string, sequence: number): StoredReply | undefined {
    const known = this.#origins.get(origin);
    if (known === undefined || sequence > known.highest) return undefined;
    const reply = known.replies[placeOf(known.replies, sequence)];
    return reply?.sequence === sequence ? reply : undefined;
  }

  /** Whether the caller has settled the call. Its reply may be gone, and it must not run. */
  isAcknowledged(origin: string, sequence: number): boolean {
    return sequence < (this.#origins.get(origin)?.acknowledged ?? 0);
  }

  /** Whether a call of the origin with a higher sequence number has run. */
  hasLater(origin: string, sequence: number): boolean {
    return sequence < (this.#origins.get(origin)?.highest ?? 0);
  }

  /** Notes for each open visit that the state which it has joined is gone. */
  eraseVisits(fields: Fields): void {
    if (this.openVisits === 0) return;
    for (const [origin, { replies }] of this.#origins) {
      const join = replies[0];
      if (join?.answer.kind !== "returned" || !isPairedJoin(origin, join.sequence)) continue;
      join.answer = { kind: "returned", body: bytesOfText(ERASED) };
      fields.set(REPLY_PREFIX + join.slot, encoded(join));
    }
  }

  /** Whether this is the leave of such a visit. It ends the visit without running its method. */
  isErasedVisit({ origin, sequence }: CallIdentity): boolean {
    const join = isPairedLeave(origin, sequence) ? this.find(origin, 1) : undefined;
    return join !== undefined && textOf(join.answer.body) === ERASED;
  }

  /** The last sequence numbers of at most `limit` origins, among the object's calls after `from` and up to `to`. */
  lastCalls(from: number, to: number, limit: number): [origin: string, sequence: number][] {
    const last = new Map<string, number>();
    for (let reply = this.#all.last; reply !== null && reply.call > from; reply = reply.previous) {
      if (reply.call <= to && !last.has(reply.origin)) last.set(reply.origin, reply.sequence);
      if (last.size === limit) break;
    }
    return [...last];
  }

  /** Remembers a reply, forgets what is no longer needed or has no room, and notes both in `fields`. */
  add(identity: CallIdentity, answer: Answer, call: number, time: number, fields: Fields): void {
    const { origin, sequence, digest } = identity;
    const known = this.#origins.get(origin);
    const acknowledged = Math.max(identity.acknowledged, known?.acknowledged ?? 0);
    const stamp = Math.max(identity.stamp, known?.stamp ?? 0);
    for (const old of known?.replies.splice(0, placeOf(known.replies, acknowledged)) ?? [])
      this.#free(old, fields);
    const { replies, bytes, age } = this.#limits;
    for (let oldest = this.#all.first; oldest !== null; oldest = this.#all.first) {
      const hasRoom = this.#all.size < replies && this.#bytes + answer.body.length <= bytes;
      if (hasRoom && time - oldest.time <= age) break;
      this.horizon = Math.max(this.horizon, oldest.stamp);
      this.#remove(oldest, fields);
    }
    const slot = this.#freeSlots.pop() ?? this.#slots++;
    const reply = {
      origin,
      sequence,
      acknowledged,
      stamp,
      digest,
      slot,
      call,
      time,
      answer,
      previous: null,
      next: null,
    };
    this.#insert(reply);
    fields.set(REPLY_PREFIX + slot, encoded(reply));
  }

  #insert(reply: StoredReply): void {
    let origin = this.#origins.get(reply.origin);
    if (origin === undefined)
      this.#origins.set(reply.origin, (origin = { acknowledged: 0, stamp: 0, highest: 0, replies: [] }));
    origin.acknowledged = reply.acknowledged;
    origin.stamp = reply.stamp;
    origin.highest = Math.max(origin.highest, reply.sequence);
    // An array that grows takes room for 17 elements, and most origins have one reply.
    if (origin.replies.length === 0) origin.replies = [reply];
    else origin.replies.splice(placeOf(origin.replies, reply.sequence), 0, reply);
    if (reply.answer.kind === "returned" && isPairedJoin(reply.origin, reply.sequence)) this.openVisits++;
    else {
      this.#all.add(reply);
      this.#bytes += reply.answer.body.length;
    }
  }

  #remove(reply: StoredReply, fields: Fields): void {
    const { replies } = this.#origins.get(reply.origin)!;
    replies.splice(replies.indexOf(reply), 1);
    if (replies.length === 0) this.#origins.delete(reply.origin);
    this.#free(reply, fields);
  }

  #free(reply: StoredReply, fields: Fields): void {
    if (this.#all.delete(reply)) this.#bytes -= reply.answer.body.length;
    else this.openVisits--;
    this.#freeSlots.push(reply.slot);
    fields.set(REPLY_PREFIX + reply.slot, null);
  }
}

function encoded(reply: StoredReply): Uint8Array {
  writer.binary(reply.origin);
  writer.varint(reply.sequence);
  writer.varint(reply.acknowledged);
  writer.varint(reply.stamp);
  writer.varint(reply.call);
  writer.varint(reply.time);
  writer.varint(reply.digest);
  writeAnswer(writer, reply.answer);
  return writer.finish();
}

function decoded(field: string, value: Uint8Array): StoredReply {
  // A copy, since a view would keep the whole reply of the node alive.
  const reader = new ByteReader(Uint8Array.from(value));
  const [origin, sequence, acknowledged] = [reader.binary(), reader.varint(), reader.varint()];
  const [stamp, call, time, digest] = [reader.varint(), reader.varint(), reader.varint(), reader.varint()];
  const slot = Number(field.slice(REPLY_PREFIX.length));
  return {
    origin,
    sequence,
    acknowledged,
    stamp,
    digest,
    slot,
    call,
    time,
    answer: readAnswer(reader),
    previous: null,
    next: null,
  };
}
