/** Keeps the objects of all servers and gateways in a process within its heap (SPEC.md, "Memory"). */
import type { ClientDriver } from "../../../client/driver.ts";
import type { Heap } from "../../../client/process/heap.ts";
import { type Linked, LinkedList } from "../../../core/algorithms/linked-list.ts";
import {
  afterCollection,
  afterLoad,
  afterRemoval,
  bytesOfObjects,
  firstEstimate,
  type HeapEstimate,
  type InUse,
  loadsThatFit,
  type Reading,
  timersThatFit,
  withLimit,
} from "./heap-estimate.ts";
import { DEFAULT_LIMITS, type Limits } from "./limits.ts";
import { type Grant, Pool } from "./pool.ts";

/** The objects that one step of unloading looks at, so that it does not block the event loop. */
const MAX_VISITS = 4096;
/** Decoded, a state takes tens of times its stored size. */
const DECODED_SHARE = 1 / 256;
/** More would block the event loop for too long. */
const MAX_DECODED_BYTES = 2 * 2 ** 20;
/** Most methods end sooner, and their objects then make room. */
const STUCK_MS = 10_000;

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
  /** Whether a method awaits, or something pins it. */
  readonly isInUse: boolean;
  /** Unloads and removes the object, unless it is in use or has tasks. */
  evict(): boolean;
  /** Drops what an object in use can compute again. */
  shrink?(): void;
}

const memories = /* @__PURE__ */ new WeakMap<object, ObjectMemory>();

export class ObjectMemory {
  readonly loads: Pool = new Pool(() => this.#hasRoomFor(1));
  /** The stored bytes that are becoming objects. Until then they lie outside the heap. */
  readonly decoding: Pool;
  readonly #heap: Heap;
  readonly #clock: ClientDriver["clock"];
  readonly #byUse = new LinkedList<Resident>();
  #estimate: HeapEstimate;
  #limits = DEFAULT_LIMITS;
  #weight = 0;
  #removed = 0;
  /** Counted only at collections, which costs a call nothing. */
  #inUse: InUse = { count: 0, weight: 0 };
  #loadsSinceCollection = 0;
  /** Since when unloading has found only objects in use, with the weight that had left by then. */
  #stuck: { readonly removed: number; readonly since: number } | undefined;
  #servers = 0;
  #stopWatching: (() => void) | undefined;

  static of(driver: ClientDriver): ObjectMemory {
    const heap = driver.heap?.();
    if (!memories.has(heap ?? driver))
      memories.set(heap ?? driver, new ObjectMemory(heap ?? UNLIMITED, driver.clock));
    return memories.get(heap ?? driver)!;
  }

  private constructor(heap: Heap, clock: ClientDriver["clock"]) {
    const maxBytes = Math.min(MAX_DECODED_BYTES, heap.limit * DECODED_SHARE);
    this.#heap = heap;
    this.#clock = clock;
    this.#estimate = firstEstimate(heap.limit, { used: 0, weight: 0 });
    // A state above the limit has its turn alone.
    this.decoding = new Pool(({ pool, amount }) => pool.held === 0 || pool.held + amount <= maxBytes);
  }

  /** A server has started. The heap is watched until each has called `close`. */
  open(limits: Limits): void {
    if (this.#servers++ > 0) return;
    this.#limits = limits;
    this.#estimate = firstEstimate(this.#heap.limit, { used: this.used, weight: this.#weight });
    this.#stopWatching = this.#heap.onCollected(() => {
      this.#inUse = this.#countInUse();
      this.#loadsSinceCollection = 0;
      this.#estimate = afterCollection(this.#estimate, this.#read());
      this.tick();
    });
  }

  close(): void {
    if (--this.#servers > 0) return;
    this.#stopWatching!();
    this.#estimate = firstEstimate(this.#heap.limit, { used: 0, weight: 0 });
  }

  /** The heap is nearly full, and too many objects are in use to make room. */
  get isTight(): boolean {
    return this.#weight > this.#estimate.target;
  }

  get isFull(): boolean {
    return this.#weight >= this.#estimate.ceiling;
  }

  /** Whether the weight may not grow. A load that begins then takes the place of an object that has gone. */
  get isCapped(): boolean {
    return this.#estimate.ceiling < Infinity;
  }

  /** Includes garbage. */
  get used(): number {
    return this.#heap.used();
  }

  get timersThatFit(): number {
    return timersThatFit(this.#estimate, this.used);
  }

  /**
   * Whether the timers that began with `usedBefore` bytes in the heap have taken more than is left. If they keep a
   * third of the objects from being unloaded, the objects' memory counts as theirs.
   */
  isTakenByTimers(usedBefore: number, running: number): boolean {
    const { used } = this;
    const kept = running < this.#byUse.size / 3 ? 0 : bytesOfObjects(this.#estimate, this.#weight);
    return used - usedBefore + kept > this.#heap.limit - used;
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
    this.#removed += resident.weight;
    this.#estimate = afterRemoval(this.#estimate, this.#weight);
  }

  /** Whether so many further loads may begin now. */
  admits(count: number): boolean {
    return this.loads.waiting === 0 && this.#hasRoomFor(count);
  }

  /** Returns a grant of `loads`. The heap is judged first, since the next load takes its place. */
  endLoad(grant: Grant): void {
    const before = this.#estimate;
    this.#loadsSinceCollection++;
    if (this.#servers > 0) this.#estimate = afterLoad(before, this.#read());
    const hasFilled = this.#estimate !== before;
    this.loads.giveBack(grant);
    if (hasFilled) this.tick();
  }

  /** Unloads what has to go, and starts the loads that then fit. Each server calls it four times a second. */
  tick(): void {
    let wanted = this.isFull ? this.loads.waiting : 0;
    const [wasTight, count] = [this.isTight, this.#byUse.size];
    let visited = 0;
    for (; visited < Math.min(MAX_VISITS, count); visited++) {
      const oldest = this.#byUse.first;
      const hasToUnload = wanted > 0 || this.#removed < this.#estimate.unloadUntil;
      if (oldest === null || !this.isTight || !hasToUnload) break;
      if (!oldest.evict()) {
        oldest.shrink?.();
        this.touch(oldest, oldest.weight);
      } else if (!this.isFull) wanted--;
    }
    if (wasTight && (visited === count || this.#weight === 0)) this.#refit();
    this.loads.advance();
  }

  /** Unloading has taken all that it can, so the program may have grown past the limit that its container set. */
  #refit(): void {
    // Objects in use can hide any amount of memory. So the heap must be over its limit, and none may leave for long.
    if (this.#weight > 0) {
      const now = this.#clock.now();
      if (this.#stuck?.removed !== this.#removed) this.#stuck = { removed: this.#removed, since: now };
      if (now - this.#stuck.since < STUCK_MS) return;
    }
    if (this.#heap.refit?.(this.#weight === 0 ? 0 : this.#heap.limit) !== true) return;
    this.#estimate = withLimit(this.#estimate, this.#heap.limit, { used: this.used, weight: this.#weight });
  }

  #read(): Reading {
    return {
      used: this.used,
      reserved: this.#heap.reserved(),
      weight: this.#weight,
      removed: this.#removed,
      inUse: this.#inUse,
      loads: this.#loadsSinceCollection,
    };
  }

  #countInUse(): InUse {
    const inUse = { count: 0, weight: 0 };
    for (let each = this.#byUse.first; each !== null; each = each.next) {
      if (!each.isInUse) continue;
      inUse.count++;
      inUse.weight += each.weight;
    }
    return inUse;
  }

  #hasRoomFor(count: number): boolean {
    const { few, many } = this.#limits;
    // A load that waits to be decoded has not stalled, however long that takes.
    const underWay = Math.max(this.loads.held, this.decoding.waiting);
    const loads = underWay + count;
    if (this.isFull || loads > many) return false;
    if (loads <= (this.isTight ? 1 : few)) return true;
    const loaded = Math.max(few, this.#byUse.size - this.loads.waiting - underWay);
    return loads <= loadsThatFit(this.#estimate, this.isTight ? this.#heap.reserved() : this.used, loaded);
  }
}
