/**
 * How much of the heap objects take, and what follows from that, as pure functions (SPEC.md, "Memory"). Only a full
 * garbage collection tells how much of the heap is in use, and nothing tells how much of that belongs to objects.
 */

/** The share of the heap above which objects are unloaded. */
const HIGH = 0.75;
/** Gaps between large values can exhaust the heap before that. It is full when this share is reserved. */
const FULL = 0.88;
const HIGH_IF_FULL = 0.7;
/** An empty object takes about as much memory as a state of so many stored bytes. */
export const EMPTY_WEIGHT = 512;
/** What a unit of weight is taken to need without any measurement: 3 KB for an empty object. */
const BYTES_PER_WEIGHT = 6;
/** The first objects tell little about the next, so together they are taken to need this much. */
const FIRST_OBJECTS_BYTES = 8 * 2 ** 20;
/** A timer may take memory long after its start, as for the answer of a service. */
const TIMER_BYTES = 512 * 1024;

interface Point {
  /** Bytes of the heap. */
  readonly used: number;
  /** Of all objects in memory. */
  readonly weight: number;
}

export interface Reading extends Point {
  readonly reserved: number;
  /** The weight of all objects that have ever left. */
  readonly removed: number;
}

export interface HeapEstimate {
  readonly limit: number;
  /** As of the last collection. */
  readonly last: Point;
  /** The collection at which `cost` was last measured. */
  readonly anchor: Point;
  /** The bytes that a unit of weight took up to the anchor. The program may have taken them at the same time. */
  readonly cost: number;
  /** The bytes at the anchor that came with objects, and that the measurement before had predicted. */
  readonly confirmed: number;
  /** The fewest bytes in use since objects were last unloaded. Unloading did not free that much. */
  readonly floor: number;
  /** The weight at which the heap has room again, and that at which loads wait. Infinite while it has room. */
  readonly target: number;
  readonly ceiling: number;
  /** Objects are unloaded until `removed` has reached this. */
  readonly unloadUntil: number;
}

const WITH_ROOM = { target: Infinity, ceiling: Infinity, unloadUntil: 0 };

export function firstEstimate(limit: number, now: Point): HeapEstimate {
  return { limit, last: now, anchor: now, cost: 0, confirmed: 0, floor: now.used, ...WITH_ROOM };
}

/** The bytes that are known to belong to objects. */
export function bytesOfObjects({ anchor, confirmed }: HeapEstimate, weight: number): number {
  const measured = weight < anchor.weight ? (confirmed * weight) / anchor.weight : confirmed;
  return Math.max(measured, BYTES_PER_WEIGHT * weight);
}

/** Whether objects take a third of the room that the program leaves them. */
function objectsMatter(estimate: HeapEstimate, weight: number): boolean {
  return 2 * bytesOfObjects(estimate, weight) > estimate.limit - estimate.last.used;
}

function isPast({ limit, floor }: HeapEstimate, used: number, mark: number): boolean {
  return used > Math.max(mark * limit, floor + (limit - floor) / 3);
}

function halved(estimate: HeapEstimate, { weight, removed }: Reading, floor: number): HeapEstimate {
  if (weight === 0) return { ...estimate, floor };
  return { ...estimate, floor, target: weight / 2, unloadUntil: removed + weight / 2 };
}

function measured(estimate: HeapEstimate, last: Point): HeapEstimate {
  const { anchor } = estimate;
  const [added, grown] = [last.weight - anchor.weight, last.used - anchor.used];
  const floor = Math.min(estimate.floor, last.used);
  if (added === 0) return { ...estimate, last, floor, anchor: last };
  // A small change of the weight is lost among the heap's other changes.
  if (Math.abs(added) <= last.weight / 10) return { ...estimate, last, floor };
  const confirmed =
    added < 0
      ? (estimate.confirmed * last.weight) / anchor.weight
      : Math.max(0, estimate.confirmed + Math.min(grown, estimate.cost * added));
  return { ...estimate, last, floor, anchor: last, cost: Math.max(0, grown / added), confirmed };
}

export function afterCollection(before: HeapEstimate, now: Reading): HeapEstimate {
  const { used, reserved, weight, removed } = now;
  let estimate = measured(before, { used, weight });
  const { limit } = estimate;
  // Also if the memory seems to be the program's: objects' caches grow without any change of the weight.
  if (isPast(estimate, used, HIGH)) estimate = halved(estimate, now, used);
  // Unloading in steps goes on below the mark, or the next collection would find the heap as full.
  else if (used <= HIGH * limit && removed >= estimate.unloadUntil) return { ...estimate, ...WITH_ROOM };
  const isFull = objectsMatter(estimate, weight) && weight > estimate.target && reserved > FULL * limit;
  return { ...estimate, ceiling: isFull ? Math.min(estimate.ceiling, weight) : Infinity };
}

/** The next collection comes too late if the objects since the last one have left large gaps. */
export function afterLoad(estimate: HeapEstimate, now: Reading): HeapEstimate {
  const { limit, last, cost, target, ceiling } = estimate;
  const { weight, reserved } = now;
  if (ceiling < Infinity || reserved <= FULL * limit || !objectsMatter(estimate, weight)) return estimate;
  if (weight > target) return { ...estimate, ceiling: weight };
  const expected = last.used + cost * (weight - last.weight);
  if (!isPast(estimate, expected, HIGH_IF_FULL)) return estimate;
  return { ...halved(estimate, now, expected), ceiling: weight };
}

export function afterRemoval(estimate: HeapEstimate, weight: number): HeapEstimate {
  return estimate.target < Infinity && weight <= estimate.target ? { ...estimate, ...WITH_ROOM } : estimate;
}

/** The bytes that belong to the program even by the last measurement, which may be too high for objects. */
function bytesOfProgram(estimate: HeapEstimate): number {
  const { last, cost } = estimate;
  return Math.max(0, last.used - Math.max(cost * last.weight, bytesOfObjects(estimate, last.weight)));
}

/** How many loads fit into an eighth of the free heap, if each takes as much as the `loaded` objects. */
export function loadsThatFit(estimate: HeapEstimate, used: number, loaded: number): number {
  const each = Math.max(FIRST_OBJECTS_BYTES, used - bytesOfProgram(estimate)) / loaded;
  return (estimate.limit - used) / 8 / each;
}

/** How many timers may await before any has shown what it needs. A program with much data of its own gets a few more. */
export function timersThatFit(estimate: HeapEstimate, used: number): number {
  const free = estimate.limit - used;
  const beyondAThird = Math.max(0, bytesOfProgram(estimate) - estimate.limit / 3);
  return (free + Math.min(free / 5, beyondAThird)) / TIMER_BYTES;
}
