/** A consumer group: its read position, its consumers, and their unacknowledged entries (RECORDS.md). */
import { ByteReader, ByteWriter, ON_HEAP_BYTES } from "../../../core/bytes.ts";
import { LONG_MAX } from "../../engine/arguments/numbers.ts";
import { present } from "../../engine/keys/damage.ts";
import { EMPTY } from "../../engine/keys/keys.ts";
import { numberedId } from "../../engine/records/record-ids.ts";
import { refuse } from "../../engine/refusal.ts";
import { happenedAt } from "../../engine/state/rewinds.ts";
import type { Tree } from "../../engine/tree/tree.ts";
import { PIECE, sorted, type Work } from "../../engine/work.ts";
import { CAUSE } from "./causes.ts";
import { decodeId, encodeId, type Id, ID_BYTES } from "./ids.ts";
import { collect, countBefore, incremented, type Stream, type Streams, type Walk } from "./stream.ts";

/** A consumer's name is stored with each of its deliveries. */
const MAX_NAME_BYTES = 1024;

export interface Consumer {
  readonly name: Uint8Array;
  readonly number: number;
  /** When it last tried to read or claim, and when that last gave it an entry. */
  readonly seenAt: number;
  readonly activeAt: number | null;
  /** The ids of its deliveries. */
  readonly pending: Tree;
}

export interface Delivery {
  readonly id: Id;
  /** Null after XNACK has released the entry. Its time is 0 then. */
  readonly consumer: Uint8Array | null;
  readonly time: number;
  readonly count: number;
  /** Rises from one released entry to the next; 0 for others. */
  readonly turn: number;
}

export class Group {
  readonly stream: Stream;
  readonly name: Uint8Array;
  /** Call `store` after a change of these two. */
  lastId: Id = 0n;
  entriesRead: number | null = null;
  readonly #number: number;

  /** Without a record, the group is new. */
  constructor(stream: Stream, name: Uint8Array, record?: Uint8Array) {
    this.stream = stream;
    this.name = name;
    if (record === undefined) {
      this.#number = this.#numberFor(name);
      return;
    }
    const reader = new ByteReader(record);
    this.#number = reader.varint();
    this.lastId = decodeId(reader.raw(ID_BYTES));
    if (reader.remaining > 0) this.entriesRead = reader.varint();
  }

  static find(stream: Stream, name: Uint8Array): Group | undefined {
    const record = stream.groups.get(name);
    return record && new Group(stream, name, record);
  }

  get consumers(): Tree {
    return this.stream.tree(numberedId("C", this.#number));
  }

  get pending(): Tree {
    return this.stream.tree(numberedId("P", this.#number));
  }

  /** Entries that are still to be delivered; null where Redis cannot tell. */
  get lag(): number | null {
    const { stream, lastId } = this;
    if (stream.entriesAdded === 0) return 0;
    const read = (stream.hasGapFrom(lastId) ? null : this.entriesRead) ?? stream.addedUpTo(lastId);
    if (!stream.command.upgraded) return read === null ? null : stream.entriesAdded - read;
    const { entries, firstId, maxDeletedId } = stream;
    if (read === null && entries.size > 0 && (lastId >= firstId || maxDeletedId >= firstId)) return null;
    // Counted, because `entriesRead` may be wrong: older versions skipped gaps, and clients can set it.
    return entries.size - countBefore(entries, lastId + 1n);
  }

  store(): void {
    const writer = new ByteWriter(ON_HEAP_BYTES);
    writer.varint(this.#number);
    writer.raw(encodeId(this.lastId));
    if (this.entriesRead !== null) writer.varint(this.entriesRead);
    this.stream.groups.set(this.name, writer.finish());
  }

  /** Moves the read position to `id`, the next entry of the stream. */
  advance(id: Id): void {
    const { stream, entriesRead, lastId } = this;
    const countsOn =
      entriesRead !== null &&
      (stream.command.upgraded
        ? lastId >= stream.firstId && !stream.hasGapFrom(lastId)
        : !stream.hasGapFrom(id));
    this.entriesRead = countsOn ? incremented(entriesRead) : stream.addedUpTo(id);
    this.lastId = id;
  }

  *destroy(): Work<void> {
    const owned = yield* collect(this.consumers, {}, (at) => this.#consumer(at.key(), at.value()).pending);
    let unpaused = 0;
    for (const tree of [...owned, this.pending, this.consumers]) {
      unpaused += tree.size;
      yield* tree.removeInPieces(0, tree.size);
      if (unpaused >= PIECE) yield;
      unpaused %= PIECE;
    }
    this.stream.groups.delete(this.name);
  }

  findConsumer(name: Uint8Array): Consumer | undefined {
    const record = this.consumers.get(name);
    return record && this.#consumer(name, record);
  }

  listConsumers(): Work<Consumer[]> {
    return collect(this.consumers, {}, (at) => {
      this.stream.command.charge(at.key().length);
      return this.#consumer(at.key(), at.value());
    });
  }

  /** Notes that the consumer has asked for entries, and creates it if need be. */
  see(name: Uint8Array): Consumer {
    const known = this.findConsumer(name);
    return this.#storeConsumer(name, known, this.stream.command.context.time, known?.activeAt ?? null);
  }

  /** Like `see`, for a consumer that gets entries. */
  serve(name: Uint8Array): Consumer {
    const { time } = this.stream.command.context;
    return this.putConsumer(name, time, time);
  }

  putConsumer(name: Uint8Array, seenAt: number, activeAt: number | null): Consumer {
    return this.#storeConsumer(name, this.findConsumer(name), seenAt, activeAt);
  }

  #storeConsumer(
    name: Uint8Array,
    known: Consumer | undefined,
    seenAt: number,
    activeAt: number | null,
  ): Consumer {
    if (known === undefined) this.stream.cause = CAUSE.createConsumer;
    const writer = new ByteWriter(ON_HEAP_BYTES);
    writer.varint(known?.number ?? this.#numberFor(name));
    writer.varint(seenAt);
    if (this.stream.command.upgraded && activeAt !== seenAt) writer.varint(activeAt ?? 0);
    const record = writer.finish();
    this.consumers.set(name, record);
    return this.#consumer(name, record);
  }

  *removeConsumer({ name, pending }: Consumer): Work<void> {
    yield* collect(pending, {}, (at) => void this.pending.delete(at.key()));
    yield* pending.removeInPieces(0, pending.size);
    this.consumers.delete(name);
  }

  delivery(id: Id): Delivery | undefined {
    const record = this.pending.get(encodeId(id));
    return record && this.#decodeDelivery(id, record);
  }

  /** A delivery made during a rewound clock jump must still become idle. */
  #decodeDelivery(id: Id, record: Uint8Array): Delivery {
    const delivery = decodeDelivery(id, record);
    const { shard, time } = this.stream.command.context;
    if (shard.rewinds.length === 0 || delivery.consumer === null) return delivery;
    return { ...delivery, time: happenedAt(shard.rewinds, delivery.time, time) };
  }

  /** The pending deliveries of one consumer or of all, made no later than `latest`. */
  deliveries(walk: Walk, consumer?: Consumer, latest = Infinity): Work<Delivery[]> {
    return collect((consumer ?? this).pending, walk, (at) => {
      const id = decodeId(at.key());
      const delivery =
        consumer === undefined ? this.#decodeDelivery(id, at.value()) : present(this.delivery(id));
      if (delivery.consumer !== null && delivery.time > latest) return undefined;
      this.stream.command.charge(delivery.consumer?.length ?? 0);
      return delivery;
    });
  }

  /** The deliveries made no later than `latest`, in the order in which they are to be claimed. */
  *idleDeliveries(latest: number): Work<Delivery[]> {
    const idle = yield* collect(this.pending, {}, (at) => {
      const delivery = this.#decodeDelivery(decodeId(at.key()), at.value());
      return delivery.consumer === null || delivery.time <= latest ? delivery : undefined;
    });
    return yield* sorted(idle, (a, b) => a.time - b.time || a.turn - b.turn);
  }

  /** Assigns the entry to the consumer, taking it from any previous one. */
  deliver(id: Id, to: Consumer, time: number, count: number): void {
    this.#disown(id);
    const key = encodeId(id);
    const writer = new ByteWriter(ON_HEAP_BYTES);
    writer.bytes(to.name);
    writer.varint(time);
    writer.varint(count);
    this.pending.set(key, writer.finish());
    to.pending.set(key, EMPTY);
  }

  /** Makes the entry pending without an owner, so that anybody can claim it at once. */
  release(id: Id, count: number): void {
    this.#disown(id);
    const writer = new ByteWriter(ON_HEAP_BYTES);
    writer.bytes(EMPTY);
    for (const number of [0, count, this.stream.newNumber()]) writer.varint(number);
    this.pending.set(encodeId(id), writer.finish());
  }

  /** Returns whether the entry was pending. */
  acknowledge(id: Id): boolean {
    this.#disown(id);
    return this.pending.delete(encodeId(id));
  }

  #disown(id: Id): void {
    const owner = this.delivery(id)?.consumer;
    if (owner) present(this.findConsumer(owner)).pending.delete(encodeId(id));
  }

  #consumer(name: Uint8Array, record: Uint8Array): Consumer {
    const reader = new ByteReader(record);
    const number = reader.varint();
    const seenAt = reader.varint();
    const activeAt = reader.remaining > 0 ? reader.varint() || null : seenAt;
    return { name, number, seenAt, activeAt, pending: this.stream.tree(numberedId("O", number)) };
  }

  #numberFor(name: Uint8Array): number {
    if (name.length > MAX_NAME_BYTES)
      refuse(`the name of a group or consumer has at most ${MAX_NAME_BYTES} bytes`);
    return this.stream.newNumber();
  }
}

function decodeDelivery(id: Id, record: Uint8Array): Delivery {
  const reader = new ByteReader(record);
  const name = reader.bytes();
  const time = reader.varint();
  const count = reader.varint();
  const turn = reader.remaining > 0 ? reader.varint() : 0;
  return { id, consumer: turn > 0 ? null : name, time, count, turn };
}

export const groupsOf = (stream: Stream): Work<Group[]> =>
  collect(stream.groups, {}, (at) => {
    stream.command.charge(at.key().length);
    return new Group(stream, at.key(), at.value());
  });

/** The highest count stands for the highest of Redis, with which XNACK marks an entry as fatal. */
export const countReply = ({ upgraded }: Streams, count: number): number | bigint =>
  upgraded && count === Number.MAX_SAFE_INTEGER ? LONG_MAX : count;
