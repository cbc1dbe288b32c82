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
/** So many more objects in use are measured even beside thousands, which may be far smaller. */
const FEW_OBJECTS = 8;

interface Point {
  /** Bytes of the heap. */
  readonly used: number;
  /** Of all objects in memory. */
  readonly weight: number;
}

/** The objects whose method awaits, or that are pinned. */
export interface InUse {
  readonly count: number;
  readonly weight: number;
}

export interface Reading extends Point {
  readonly reserved: number;
  /** The weight of all objects that have ever left. */
  readonly removed: number;
  /** As of the last collection, and how many loads have ended since. */
  readonly inUse: InUse;
  readonly loads: number;
}

/** The part of the heap that grows with some amount of objects. */
interface Share {
  /** The collection at which `cost` was last measured. */
  readonly anchor: { readonly used: number; readonly amount: number };
  /** The bytes that a unit took up to the anchor. The program may have taken them at the same time. */
  readonly cost: number;
  /** The bytes at the anchor that came with objects, and that the measurement before had predicted. */
  readonly confirmed: number;
  /** Those of the last measurement that it had not predicted. */
  readonly unconfirmed: number;
}

export interface HeapEstimate {
  readonly limit: number;
  /** As of the last collection. */
  readonly last: Point;
  readonly byWeight: Share;
  /** By the number of objects in use, since no weight shows transient fields or the variables of running code. */
  readonly byUse: Share;
  /** Whether unloading has reached its target since the last collection, whose findings are then outdated. */
  readonly isEased: boolean;
  /** The fewest bytes in use since objects were last unloaded. Unloading did not free that much. */
  readonly floor: number;
  /** The weight at which the heap has room again, and that at which loads wait. Infinite while it has room. */
  readonly target: number;
  readonly ceiling: number;
  /** Objects are unloaded until `removed` has reached this. */
  readonly unloadUntil: number;
}

const WITH_ROOM = { target: Infinity, ceiling: Infinity, unloadUntil: 0 };

const unmeasured = (used: number, amount: number): Share => ({
  anchor: { used, amount },
  cost: 0,
  confirmed: 0,
  unconfirmed: 0,
});

export function firstEstimate(limit: number, now: Point): HeapEstimate {
  const [byWeight, byUse] = [unmeasured(now.used, now.weight), unmeasured(now.used, 0)];
  return { limit, last: now, byWeight, byUse, isEased: false, floor: now.used, ...WITH_ROOM };
}

export function withLimit(estimate: HeapEstimate, limit: number, now: Point): HeapEstimate {
  return { ...estimate, limit, last: now, floor: now.used, ...WITH_ROOM };
}

const bytesOf = ({ anchor, confirmed }: Share, amount: number): number =>
  amount < anchor.amount ? (confirmed * amount) / anchor.amount : confirmed;

/** The bytes that are known to belong to objects. */
export function bytesOfObjects({ byWeight }: HeapEstimate, weight: number): number {
  return Math.max(bytesOf(byWeight, weight), BYTES_PER_WEIGHT * weight);
}

/** Whether so many bytes are a third of the room that the program leaves to objects. */
const matter = ({ limit, last }: HeapEstimate, bytes: number): boolean => 2 * bytes > limit - last.used;

/** Further objects that took no memory show that the program had grown at the same time. */
const unrefuted = (share: Share, amount: number): number =>
  Math.min(bytesOf(share, amount), 2 * share.cost * amount);

function useMatters(estimate: HeapEstimate): boolean {
  const { isEased, byUse } = estimate;
  return !isEased && matter(estimate, unrefuted(byUse, byUse.anchor.amount));
}

function objectsMatter(estimate: HeapEstimate, { weight }: Reading): boolean {
  const bytes = Math.max(unrefuted(estimate.byWeight, weight), BYTES_PER_WEIGHT * weight);
  return matter(estimate, bytes) || useMatters(estimate);
}

/** Memory that unloading has not freed raises the mark, unless objects in use hold it. */
function isPast(estimate: HeapEstimate, used: number, mark: number): boolean {
  const { limit, floor } = estimate;
  return used > mark * limit && (used > floor + (limit - floor) / 3 || useMatters(estimate));
}

/** The weight that is to be left. Unloading half of it frees half of the memory only if weights explain that memory. */
function targetOf(estimate: HeapEstimate, now: Reading): number {
  if (useMatters(estimate)) return now.inUse.weight / 2;
  return objectsMatter(estimate, now) ? now.weight / 2 : now.inUse.weight;
}

function unloading(estimate: HeapEstimate, now: Reading, floor: number): HeapEstimate {
  const target = targetOf(estimate, now);
  if (now.weight <= target) return { ...estimate, floor };
  return { ...estimate, floor, target, unloadUntil: now.removed + now.weight - target };
}

/** Objects that are about to be unloaded make no room for others, which may be larger. */
function full(estimate: HeapEstimate, { weight }: Reading): HeapEstimate {
  const { target, ceiling } = estimate;
  if (weight <= target) return estimate;
  return { ...estimate, ceiling: Math.min(ceiling, weight, Math.max(EMPTY_WEIGHT, 2 * target)) };
}

/** A change of at most `least` is lost among the heap's other changes. */
function measured(share: Share, used: number, amount: number, least: number): Share {
  const [anchor, added, grown] = [{ used, amount }, amount - share.anchor.amount, used - share.anchor.used];
  if (added === 0) return { ...share, anchor };
  if (Math.abs(added) <= least) return share;
  const cost = Math.max(0, grown / added);
  if (added < 0) return { anchor, cost, confirmed: bytesOf(share, amount), unconfirmed: 0 };
  const predicted = Math.min(grown, share.cost * added);
  return {
    anchor,
    cost,
    confirmed: Math.max(0, share.confirmed + predicted),
    unconfirmed: grown - predicted,
  };
}

/**
 * The number of objects in use goes up and down by itself. So only a new high is measured, and short of a fall by half,
 * only the heap tells what has gone: those that have left may be the small ones.
 */
function measuredUse(share: Share, used: number, count: number): Share {
  const { anchor, cost, confirmed } = share;
  if (count <= anchor.amount && count >= anchor.amount / 2) {
    const freed = Math.min(confirmed, Math.max(0, anchor.used - used));
    return {
      ...share,
      anchor: { used, amount: freed > 0 ? count : anchor.amount },
      confirmed: confirmed - freed,
    };
  }
  const next = measured(share, used, count, Math.min(FEW_OBJECTS, count / 10));
  // Near the limit, a third measurement comes too late. So the second confirms the first, if it finds a like cost.
  const isAlike = next !== share && count > anchor.amount && next.cost > cost / 2;
  return isAlike ? { ...next, confirmed: next.confirmed + share.unconfirmed } : next;
}

export function afterCollection(before: HeapEstimate, now: Reading): HeapEstimate {
  const { used, reserved, weight, removed, inUse } = now;
  const { limit } = before;
  let estimate: HeapEstimate = {
    ...before,
    last: { used, weight },
    isEased: false,
    floor: Math.min(before.floor, used),
    byWeight: measured(before.byWeight, used, weight, weight / 10),
    byUse: measuredUse(before.byUse, used, inUse.count),
  };
  // Also if the memory seems to be the program's: objects' caches grow without any change of the weight.
  if (isPast(estimate, used, HIGH)) estimate = unloading(estimate, now, used);
  // Unloading in steps goes on below the mark, or the next collection would find the heap as full.
  else if (used <= HIGH * limit && removed >= estimate.unloadUntil) return { ...estimate, ...WITH_ROOM };
  const isFull = objectsMatter(estimate, now) && reserved > FULL * limit;
  return isFull ? full(estimate, now) : { ...estimate, ceiling: Infinity };
}

/** The next collection comes too late if the objects since the last one have left large gaps. */
export function afterLoad(estimate: HeapEstimate, now: Reading): HeapEstimate {
  const { limit, last, byWeight, byUse, target, ceiling } = estimate;
  const { weight, reserved } = now;
  if (ceiling < Infinity || reserved <= FULL * limit || !objectsMatter(estimate, now)) return estimate;
  if (weight > target) return full(estimate, now);
  const ifInUse = useMatters(estimate) ? Math.min(now.used - last.used, byUse.cost * now.loads) : -Infinity;
  const expected = last.used + Math.max(byWeight.cost * (weight - last.weight), ifInUse);
  return isPast(estimate, expected, HIGH_IF_FULL) ? full(unloading(estimate, now, expected), now) : estimate;
}

export function afterRemoval(estimate: HeapEstimate, weight: number): HeapEstimate {
  return estimate.target < Infinity && weight <= estimate.target
    ? { ...estimate, ...WITH_ROOM, isEased: true }
    : estimate;
}

/** The bytes that belong to the program even by the last measurement, which may be too high for objects. */
function bytesOfProgram(estimate: HeapEstimate): number {
  const { last, byWeight } = estimate;
  return Math.max(
    0,
    last.used - Math.max(byWeight.cost * last.weight, bytesOfObjects(estimate, last.weight)),
  );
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
