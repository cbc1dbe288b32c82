/**
 * Stores an acceptor's slots in the state store. The names of the spaces `a`, `x` and `t` end in a generation
 * (u64), which `clear` abandons.
 *
 * | space | id | value |
 * |---|---|---|
 * | `a` | the key | a checksum of key and slot (u32), the slot |
 * | `x`, `t` | when it is due (u64) + the key | empty: the heaps of expiring and of empty slots |
 * | `p` | `p` | the XOR of all checksums (u32), which reveals a lost or outdated slot |
 *
 * The checksums are needed because acceptors may legitimately differ: comparing them finds no corruption, and
 * a proposer would spread it.
 */
import { invariant } from "../../../core/assert.ts";
import { ByteReader, ByteWriter, CodecError } from "../../../core/bytes.ts";
import { readU32, writeU32 } from "../../../core/encoding/big-endian.ts";
import { hash64 } from "../../../core/encoding/hash64.ts";
import type { LoadedRange, RangeRequest } from "../../../core/records.ts";
import { NEVER } from "../../../core/replication/per-key.ts";
import { expiryId, splitExpiryId, u64 } from "../../../data/engine/records/header.ts";
import { copyOf } from "../../../data/engine/records/slab.ts";
import { EMPTY } from "../../../data/engine/keys/keys.ts";
import type { ShardRecords } from "../../../io/storage/state/records.ts";
import { readSlot, writeSlot } from "../../../protocols/paxos/codec.ts";
import {
  type Change,
  type Entry,
  type Heap,
  heapOf,
  type Input,
  type Load,
  type Slot,
  type SlotReader,
} from "../../../protocols/paxos/messages.ts";

const SLOTS = "a";
const PARITY = "p";
const CHECKSUM_BYTES = 4;

const spacesOf = (generation: number): Readonly<Record<Heap | "slots", string>> => ({
  slots: SLOTS + u64(generation),
  expiring: `x${u64(generation)}`,
  empty: `t${u64(generation)}`,
});

function checksumOf(key: string, record: Uint8Array): number {
  let seed = 0;
  for (let i = 0; i < key.length; i++) seed = (Math.imul(seed, 31) + key.charCodeAt(i)) | 0;
  return hash64(record.subarray(CHECKSUM_BYTES), seed).low;
}

const isIntact = (key: string, record: Uint8Array): boolean => readU32(record, 0) === checksumOf(key, record);

const writer = new ByteWriter(1024, { slabs: true });

function encode(key: string, slot: Slot): Uint8Array {
  writer.u32(0);
  writeSlot(writer, slot);
  const record = copyOf(writer.finish());
  writeU32(record, 0, checksumOf(key, record));
  return record;
}

function decode(key: string, record: Uint8Array): Slot {
  if (!isIntact(key, record)) throw new CodecError("a key's record does not match its checksum");
  const reader = new ByteReader(record);
  reader.u32();
  return readSlot(reader);
}

/** For `kvorum verify`: is given every record of a snapshot. */
export class SlotCheck {
  items = 0;
  #areIntact = true;
  #parity = 0;

  get fits(): boolean {
    return this.#areIntact && this.#parity === 0;
  }

  add(space: string, id: string, value: Uint8Array): void {
    const isSlot = space.startsWith(SLOTS);
    if (isSlot || space === PARITY) this.#parity ^= readU32(value, 0);
    if (!isSlot) return;
    this.items++;
    this.#areIntact &&= isIntact(id, value);
  }
}

export class SlotStore implements SlotReader {
  readonly #records: ShardRecords;
  #generation = 0;
  #spaces: ReturnType<typeof spacesOf>;
  #slots = 0;
  #keys = 0;
  #parity = 0;

  constructor(records: ShardRecords) {
    this.#records = records;
    if (records.meta.length > 0) {
      const reader = new ByteReader(records.meta);
      this.#generation = reader.varint();
      this.#slots = reader.varint();
      this.#keys = reader.varint();
      this.#parity = reader.varint();
    }
    this.#spaces = spacesOf(this.#generation);
  }

  get slots(): number {
    return this.#slots;
  }

  /** Slots with a value for clients, expired ones included. */
  get keys(): number {
    return this.#keys;
  }

  get(key: string): Slot | undefined {
    const record = this.#records.get(this.#spaces.slots, key);
    return record === undefined ? undefined : decode(key, record);
  }

  apply({ index, changes }: Entry): void {
    this.#records.begin();
    for (const change of changes) this.#change(change);
    const parity = new Uint8Array(CHECKSUM_BYTES);
    writeU32(parity, 0, this.#parity);
    this.#records.put(PARITY, PARITY, parity);
    this.#records.applied(index, this.#meta);
  }

  rangeOf(load: Load): RangeRequest {
    const { limit } = load;
    return load.type === "load-due"
      ? { space: this.#spaces[load.heap], from: "", limit }
      : { space: this.#spaces.slots, from: load.from, limit };
  }

  readonly #meta = (): Uint8Array => {
    const meta = new ByteWriter(32);
    for (const number of [this.#generation, this.#slots, this.#keys, this.#parity >>> 0]) meta.varint(number);
    return meta.finish();
  };

  #change(change: Change): void {
    const records = this.#records;
    if (change.type === "clear") {
      for (const space of Object.values(this.#spaces)) records.drop(space);
      this.#spaces = spacesOf(++this.#generation);
      this.#slots = this.#keys = this.#parity = 0;
      return;
    }
    const { key } = change;
    const stored = records.get(this.#spaces.slots, key);
    const old = stored && decode(key, stored);
    if (stored !== undefined) this.#parity ^= readU32(stored, 0);
    if (change.type === "promise") {
      invariant(old !== undefined, "a promise alone is logged only for a slot that exists");
      this.#put(key, { ...old, promised: change.ballot });
      return;
    }
    if (old !== undefined) this.#account(key, old, -1);
    if (change.type === "delete") records.delete(this.#spaces.slots, key);
    else {
      this.#put(key, change.slot);
      this.#account(key, change.slot, 1);
    }
  }

  #put(key: string, slot: Slot): void {
    const record = encode(key, slot);
    this.#parity ^= readU32(record, 0);
    this.#records.put(this.#spaces.slots, key, record);
  }

  #account(key: string, { value, due }: Slot, by: 1 | -1): void {
    this.#slots += by;
    if (value !== null && value.content.expires > 0) this.#keys += by;
    if (due === NEVER) return;
    const space = this.#spaces[heapOf(value)];
    if (by > 0) this.#records.put(space, expiryId(due, key), EMPTY);
    else this.#records.delete(space, expiryId(due, key));
  }
}

/** What the machine is told of the range that `rangeOf` named. */
export function loaded(load: Load, { entries, more }: LoadedRange): Input<never> {
  if (load.type === "load-due") {
    const first = entries.map(({ id }) => splitExpiryId(id)).map(({ key, expiry }) => ({ key, due: expiry }));
    return { type: "due-loaded", heap: load.heap, first };
  }
  const slots = entries.map(({ id: key, value: record }) => {
    const { accepted, value } = decode(key, record);
    return { key, accepted, expires: value?.content.expires ?? 0 };
  });
  return { type: "slots-loaded", id: load.id, listing: { type: "listing", slots, more } };
}
