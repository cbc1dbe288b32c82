/**
 * When and how often a replica has seen its keys used, for eviction and OBJECT. It is in memory only and
 * differs between replicas, so no command in the log may depend on it. Keys are known by a hash, and a full
 * table forgets those that were used least recently.
 */
import { fnv1a } from "../../../core/encoding/fnv.ts";
import { SeededRandom } from "./random.ts";

export interface KeyUse {
  /** Compares with the versions of keys: between the command numbers before and after the use. */
  readonly order: number;
  /** Wall-clock milliseconds. */
  readonly time: number;
  /** Grows with the logarithm of the number of uses, up to 255, and falls by one for each idle minute. */
  readonly frequency: number;
}

/** A new key starts above 0, so that it is not evicted before it could be used. */
const FIRST_FREQUENCY = 5;
const MAX_FREQUENCY = 255;
const LOG_FACTOR = 10;
const DECAY_MS = 60_000;

const SLOTS_PER_BUCKET = 8;
const MIN_SLOTS = 256;
/** A slot takes 21 bytes. */
const MAX_SLOTS = 2 ** 20;

const decayed = (frequency: number, idle: number): number =>
  Math.max(0, frequency - Math.floor(Math.max(0, idle) / DECAY_MS));

/** The frequency of a key that has not been used since it was written. */
export const unusedFrequency = (idle: number): number => decayed(FIRST_FREQUENCY, idle);

/** When a key with this frequency will count as much as a new one, or last did, if it is not used again. */
export const timeAsNew = (frequency: number, lastUse: number, now: number): number =>
  frequency === 0
    ? Math.min(lastUse, now - FIRST_FREQUENCY * DECAY_MS)
    : now - ((now - lastUse) % DECAY_MS) + (frequency - FIRST_FREQUENCY) * DECAY_MS;

export class KeyUses {
  /** The wall-clock time of the last read whose keys were not noted. */
  untrackedAt = 0;
  /** 0 marks a free slot. */
  #hashes = new Uint32Array(0);
  #orders = new Float64Array(0);
  #times = new Float64Array(0);
  #frequencies = new Uint8Array(0);
  readonly #random = new SeededRandom();
  #version = 0;
  /** Uses since the last command. */
  #count = 0;

  constructor() {
    this.#random.reseed(1, 1);
  }

  /** `keys` is the number of the shard's keys, by which the table is sized. */
  note(key: string, version: number, time: number, keys: number): void {
    while (this.#hashes.length < Math.min(MAX_SLOTS, Math.max(MIN_SLOTS, 2 * keys))) this.#grow();
    const hash = hashOf(key);
    const slot = this.#slotFor(hash);
    const before = this.#hashes[slot] === hash ? this.#useIn(slot, time).frequency : FIRST_FREQUENCY;
    const rises = this.#random.next() * (Math.max(0, before - FIRST_FREQUENCY) * LOG_FACTOR + 1) < 1;
    this.#count = version === this.#version ? this.#count + 1 : 1;
    this.#version = version;
    this.#hashes[slot] = hash;
    this.#orders[slot] = version + this.#count / (this.#count + 1000);
    this.#times[slot] = time;
    this.#frequencies[slot] = Math.min(MAX_FREQUENCY, before + (rises ? 1 : 0));
  }

  of(key: string, now: number): KeyUse | null {
    if (this.#hashes.length === 0) return null;
    const hash = hashOf(key);
    const slot = this.#slotFor(hash);
    return this.#hashes[slot] === hash ? this.#useIn(slot, now) : null;
  }

  forget(key: string): void {
    if (this.#hashes.length === 0) return;
    const hash = hashOf(key);
    const slot = this.#slotFor(hash);
    if (this.#hashes[slot] === hash) this.#hashes[slot] = this.#orders[slot] = 0;
  }

  #useIn(slot: number, now: number): KeyUse {
    const time = this.#times[slot]!;
    return { order: this.#orders[slot]!, time, frequency: decayed(this.#frequencies[slot]!, now - time) };
  }

  /** The slot that has the hash, or else the one of its bucket that is free or was used least recently. */
  #slotFor(hash: number): number {
    const first = hash & (this.#hashes.length - SLOTS_PER_BUCKET);
    let oldest = first;
    for (let slot = first; slot < first + SLOTS_PER_BUCKET; slot++) {
      if (this.#hashes[slot] === hash) return slot;
      if (this.#orders[slot]! < this.#orders[oldest]!) oldest = slot;
    }
    return oldest;
  }

  #grow(): void {
    const [hashes, orders, times, frequencies] = [this.#hashes, this.#orders, this.#times, this.#frequencies];
    const slots = Math.max(MIN_SLOTS, 2 * hashes.length);
    this.#hashes = new Uint32Array(slots);
    this.#orders = new Float64Array(slots);
    this.#times = new Float64Array(slots);
    this.#frequencies = new Uint8Array(slots);
    for (let from = 0; from < hashes.length; from++) {
      if (hashes[from] === 0) continue;
      const slot = this.#slotFor(hashes[from]!);
      this.#hashes[slot] = hashes[from]!;
      this.#orders[slot] = orders[from]!;
      this.#times[slot] = times[from]!;
      this.#frequencies[slot] = frequencies[from]!;
    }
  }
}

/** FNV-1a, with its high bits folded into the low ones, which choose the bucket. Never 0. */
function hashOf(key: string): number {
  const hash = fnv1a(key);
  return (hash ^ (hash >>> 15)) >>> 0 || 1;
}
