/**
 * Keeps the objects of all servers in a process within its heap (../host/SPEC.md, "Memory"). Only a full garbage
 * collection tells how much of the heap is in use, and nothing tells how much of that belongs to objects.
 */
import type { ClientDriver } from "../../../client/driver.ts";
import type { Heap } from "../../../client/process/heap.ts";
import { type Linked, LinkedList } from "../../../core/algorithms/linked-list.ts";
import { DecodeQueue } from "./decode-queue.ts";

/** The shares of the heap above which objects are unloaded, and above which no more are loaded if that fails. */
const HIGH = 0.75;
const FULL = 0.85;
/** Gaps between large values can exhaust the heap before that. It is then full when this share is reserved. */
const FULLY_RESERVED = 0.88;
const HIGH_IF_RESERVED = 0.7;
/** Timers that run side by side leave the heap above this share to callers. */
const HIGH_FOR_TIMERS = 0.5;
/** The objects that one step of unloading looks at, so that it does not block the event loop. */
const MAX_VISITS = 4096;
/** An empty object takes about as much memory as a state of so many stored bytes. */
export const EMPTY_WEIGHT = 512;
const MIN_LOADS = 8;
const MAX_LOADS = 1024;

const UNLIMITED: Heap = {
  limit: Infinity,
  used: () => 0,
  reserved: () => 0,
  onCollected: () => () => undefined,
};

/** An object in memory. */
export interface Resident extends Linked<Resident> {
  /** Its size relative to the others. Only `ObjectMemory` writes it. */
  weight: number;
  /** Unloads and removes the object, unless it is in use. */
  evict(): boolean;
}

const memories = /* @__PURE__ */ new WeakMap<object, ObjectMemory>();

export class ObjectMemory {
  readonly decoding: DecodeQueue;
  readonly #heap: Heap;
  readonly #byUse = new LinkedList<Resident>();
  /** The functions that start the waiting loads, oldest first. */
  readonly #waiting = new Set<() => void>();
  #loads = 0;
  #weight = 0;
  /** The smallest share of the heap in use since objects were last unloaded. Unloading did not free that much. */
  #floor = 0;
  /** The weight that is yet to be unloaded. */
  #excess = 0;
  /** The weight at which the heap has room again, and that at which loads wait. Infinite while it has room. */
  #target = Infinity;
  #ceiling = Infinity;
  /** As of the last collection. */
  #measured = { share: 0, weight: 0 };
  /** The share of the heap that a unit of weight has taken between two collections. */
  #cost = 0;
  #servers = 0;
  #stopWatching: (() => void) | undefined;

  static of(driver: ClientDriver): ObjectMemory {
    const heap = driver.heap?.();
    if (!memories.has(heap ?? driver)) memories.set(heap ?? driver, new ObjectMemory(heap ?? UNLIMITED));
    return memories.get(heap ?? driver)!;
  }

  private constructor(heap: Heap) {
    this.#heap = heap;
    this.decoding = new DecodeQueue(heap.limit);
  }

  /** A server has started. The heap is watched until each has called `close`. */
  open(): void {
    if (this.#servers++ > 0) return;
    this.#floor = this.#share;
    this.#measured = { share: this.#floor, weight: this.#weight };
    this.#stopWatching = this.#heap.onCollected(() => this.#onCollected());
  }

  close(): void {
    if (--this.#servers > 0) return;
    this.#stopWatching!();
    this.#cost = this.#measured.share = 0;
    this.#onRoom();
  }

  /** The heap is nearly full, and too many objects are in use to make room. */
  get isTight(): boolean {
    return this.#weight > this.#target;
  }

  get isFull(): boolean {
    return this.#weight >= this.#ceiling;
  }

  get freeBytes(): number {
    return this.#heap.limit - this.#heap.used();
  }

  /**
   * Returns a test of whether the heap is past the mark for timers, and has lost a third of its present room, or so many
   * running timers keep a third of the objects from being unloaded.
   */
  allowance(): (running: number) => boolean {
    const floor = this.#share;
    return (running) =>
      this.#exceeds(this.#share, HIGH_FOR_TIMERS, running < this.#byUse.size / 3 ? floor : 0);
  }

  add(resident: Resident): void {
    this.#byUse.add(resident);
  }

  /** Makes the object the last to be unloaded. */
  touch(resident: Resident, weight: number): void {
    if (!this.#byUse.delete(resident)) return;
    this.#byUse.add(resident);
    this.#weight += weight - resident.weight;
    resident.weight = weight;
  }

  remove(resident: Resident): void {
    if (!this.#byUse.delete(resident)) return;
    this.#weight -= resident.weight;
    this.#excess -= resident.weight;
    if (!this.isTight) this.#onRoom();
  }

  /** Whether so many further loads may begin now. */
  admits(count: number): boolean {
    return this.#waiting.size === 0 && this.#hasRoomFor(count);
  }

  /** Calls `start` when a load may begin, unless the returned function is called first. */
  wait(start: () => void): () => void {
    this.#waiting.add(start);
    return () => this.#waiting.delete(start);
  }

  /** Counts a load until the returned function is first called. */
  beginLoad(): () => void {
    let isCounted = true;
    this.#loads++;
    return () => {
      if (isCounted) this.#loads--;
      isCounted = false;
      this.#checkGrowth();
      this.#startLoads();
    };
  }

  /** Unloads what has to go, and starts the loads that then fit. Each server calls it four times a second. */
  tick(): void {
    let wanted = this.isFull ? this.#waiting.size : 0;
    for (let left = Math.min(MAX_VISITS, this.#byUse.size); left > 0; left--) {
      const oldest = this.#byUse.first;
      if (oldest === null || !this.isTight || (this.#excess <= 0 && wanted <= 0)) break;
      if (!oldest.evict()) this.touch(oldest, oldest.weight);
      else if (!this.isFull) wanted--;
    }
    this.#startLoads();
  }

  get #share(): number {
    return this.#heap.used() / this.#heap.limit;
  }

  get #reserved(): number {
    return this.#heap.reserved() / this.#heap.limit;
  }

  #onCollected(): void {
    const share = this.#share;
    this.#floor = Math.min(this.#floor, share);
    const added = this.#weight - this.#measured.weight;
    // A small change of the weight is lost among the heap's other changes.
    if (Math.abs(added) > this.#weight / 10) this.#cost = Math.max(0, (share - this.#measured.share) / added);
    this.#measured = { share, weight: this.#weight };
    if (this.#exceeds(share, HIGH)) this.#halve(share);
    // Unloading in steps goes on below the mark, or the next collection would find the heap as full.
    else if (share <= HIGH && this.#excess <= 0) this.#onRoom();
    const isFull = this.isTight && (share > FULL || this.#reserved > FULLY_RESERVED);
    this.#ceiling = isFull ? Math.min(this.#ceiling, this.#weight) : Infinity;
    this.tick();
  }

  /** The next collection comes too late if the objects since the last one have left large gaps. */
  #checkGrowth(): void {
    const { share, weight } = this.#measured;
    const expected = share + this.#cost * (this.#weight - weight);
    const hasPassedMark = this.#exceeds(expected, HIGH_IF_RESERVED);
    if (!(hasPassedMark || this.isTight) || this.#ceiling < Infinity || this.#reserved <= FULLY_RESERVED)
      return;
    if (!this.isTight) this.#halve(expected);
    if (this.isTight) this.#ceiling = this.#weight;
    this.tick();
  }

  #exceeds(share: number, mark: number, floor = this.#floor): boolean {
    return share > Math.max(mark, floor + (1 - floor) / 3);
  }

  #halve(share: number): void {
    this.#floor = share;
    if (this.#weight > 0) this.#target = this.#excess = this.#weight / 2;
  }

  #onRoom(): void {
    this.#target = this.#ceiling = Infinity;
    this.#excess = 0;
  }

  /** The loads under way may take an eighth of the free heap, if each takes as much as the objects so far. */
  #hasRoomFor(count: number): boolean {
    // A load that waits to be decoded has not stalled, however long that takes.
    const underWay = Math.max(this.#loads, this.decoding.size);
    const loads = underWay + count;
    if (this.isFull || loads > MAX_LOADS) return false;
    const loaded = Math.max(MIN_LOADS, this.#byUse.size - this.#waiting.size - underWay);
    if (loads <= (this.isTight ? 1 : MIN_LOADS)) return true;
    return loads <= (loaded * (1 / (this.isTight ? this.#reserved : this.#share) - 1)) / 8;
  }

  #startLoads(): void {
    for (const start of this.#waiting) {
      if (!this.#hasRoomFor(1)) return;
      this.#waiting.delete(start);
      start();
    }
  }
}
