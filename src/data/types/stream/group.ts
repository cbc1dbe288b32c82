/** A consumer group: its read position, its consumers, and their unacknowledged entries (RECORDS.md). */
import { ByteReader, ByteWriter, ON_HEAP_BYTES } from "../../../core/bytes.ts";
import { numberedId } from "../../engine/draft.ts";
import { EMPTY } from "../../engine/keys.ts";
import { refuse } from "../../engine/refusal.ts";
import { happenedAt } from "../../engine/rewinds.ts";
import type { Tree } from "../../engine/tree/tree.ts";
import { PIECE, type Work } from "../../engine/work.ts";
import { CAUSE } from "./causes.ts";
import { decodeId, encodeId, type Id, ID_BYTES } from "./ids.ts";
import { incremented, type Stream } from "./stream.ts";
import { collect, type Walk } from "./walks.ts";

/** A consumer's name is stored with each of its deliveries. */
const MAX_NAME_BYTES = 1024;

export interface Consumer {
  readonly name: Uint8Array;
  readonly number: number;
  readonly seenAt: number;
  /** The ids of its deliveries. */
  readonly pending: Tree;
}

export interface Delivery {
  readonly id: Id;
  readonly consumer: Uint8Array;
  readonly time: number;
  readonly count: number;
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
    return read === null ? null : stream.entriesAdded - read;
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
    const { stream, entriesRead } = this;
    this.entriesRead =
      entriesRead === null || stream.hasGapFrom(id) ? stream.addedUpTo(id) : incremented(entriesRead);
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

  /** Notes that the consumer is active, and creates it if need be. */
  see(name: Uint8Array, time = this.stream.command.context.time): Consumer {
    const known = this.findConsumer(name);
    if (known === undefined) this.stream.cause = CAUSE.createConsumer;
    const writer = new ByteWriter(ON_HEAP_BYTES);
    writer.varint(known?.number ?? this.#numberFor(name));
    writer.varint(time);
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
    if (shard.rewinds.length === 0) return delivery;
    return { ...delivery, time: happenedAt(shard.rewinds, delivery.time, time) };
  }

  /** The pending deliveries of one consumer or of all, made no later than `latest`. */
  deliveries(walk: Walk, consumer?: Consumer, latest = Infinity): Work<Delivery[]> {
    return collect((consumer ?? this).pending, walk, (at) => {
      const id = decodeId(at.key());
      const delivery = consumer === undefined ? this.#decodeDelivery(id, at.value()) : this.delivery(id)!;
      if (delivery.time > latest) return undefined;
      this.stream.command.charge(delivery.consumer.length);
      return delivery;
    });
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

  /** Returns whether the entry was pending. */
  acknowledge(id: Id): boolean {
    this.#disown(id);
    return this.pending.delete(encodeId(id));
  }

  #disown(id: Id): void {
    const old = this.delivery(id);
    if (old !== undefined) this.findConsumer(old.consumer)!.pending.delete(encodeId(id));
  }

  #consumer(name: Uint8Array, record: Uint8Array): Consumer {
    const reader = new ByteReader(record);
    const number = reader.varint();
    return { name, number, seenAt: reader.varint(), pending: this.stream.tree(numberedId("O", number)) };
  }

  #numberFor(name: Uint8Array): number {
    if (name.length > MAX_NAME_BYTES)
      refuse(`the name of a group or consumer has at most ${MAX_NAME_BYTES} bytes`);
    return this.stream.newNumber();
  }
}

function decodeDelivery(id: Id, record: Uint8Array): Delivery {
  const reader = new ByteReader(record);
  return { id, consumer: reader.bytes(), time: reader.varint(), count: reader.varint() };
}
