/**
 * A cell represents a string or a hash field: a multi-value register, which keeps concurrent writes until a
 * write replaces them, plus a counter that is added to it. So `SET k 0` followed by `INCR k` on two replicas
 * yields 2.
 *
 * Increments never touch the register, and a write removes the amounts that it has seen. An unseen
 * increment survives (lattices/resettable-counter.ts), but not the expiry of the counter that it added to (`current`).
 */
import { binaryBytes, CodecError } from "../../core/bytes.ts";
import { type ReplicaId, replicaId } from "../../core/ids.ts";
import { parseInteger } from "../engine/arguments/numbers.ts";
import { EMPTY } from "../engine/keys/keys.ts";
import {
  type Amount,
  type Change,
  chain,
  changed,
  type Codec,
  compareStamps,
  counterStores,
  counterValue,
  counting,
  counts,
  decodeAmountOrEscape,
  type Dot,
  type DotFun,
  dotFun,
  type DotStore,
  ESCAPE,
  includesDot,
  inheriting,
  isRemoved,
  type Lifetime,
  type Mutation,
  plainSubtotals,
  removedSubtotal,
  type Stamp,
  stamps,
  type Subtotal,
  sumOf,
} from "./lattices/index.ts";

export interface Write {
  readonly stamp: Stamp;
  readonly value: Uint8Array;
  /** Milliseconds since 1970; 0: never. If this write wins, the whole cell is absent from then on. */
  readonly expiry: number;
  /** When a command last changed the expiry. Absent or 0: none has. */
  readonly changedAt?: number;
  /** Unless absent or 0, the write has expired and is a tombstone that is due then (tombstones.ts). */
  readonly keptUntil?: number;
}

export interface Cell {
  readonly writes: DotFun<Write>;
  readonly counts: DotFun<Subtotal>;
}

/** Values up to this size are always copied, so that they do not retain a larger buffer. */
export const SMALL_BYTES = 64;

const writeCodec: Codec<Write> = {
  encode(writer, { stamp, value, expiry, changedAt = 0, keptUntil = 0 }) {
    stamps.encode(writer, stamp);
    if (changedAt + keptUntil > 0) {
      writer.raw(ESCAPE);
      writer.varint(changedAt);
      writer.varint(keptUntil);
    }
    writer.varint(expiry);
    writer.bytes(value);
  },
  decode(reader) {
    const stamp = stamps.decode(reader);
    const plain = decodeAmountOrEscape(reader);
    if (typeof plain === "bigint") throw new CodecError("an expiry over its limit");
    if (plain !== null) return { stamp, value: own(reader.raw(counts.decode(reader))), expiry: plain };
    const changedAt = counts.decode(reader);
    const keptUntil = counts.decode(reader);
    if (changedAt + keptUntil === 0) throw new CodecError("a write in more bytes than it needs");
    const expiry = counts.decode(reader);
    return { stamp, value: own(reader.raw(counts.decode(reader))), expiry, changedAt, keptUntil };
  },
};

/** Equal stamps belong to one value: its latest change of expiry wins, and then the longest. */
const compareWrites = (left: Write, right: Write): number =>
  compareStamps(left.stamp, right.stamp) ||
  (left.changedAt ?? 0) - (right.changedAt ?? 0) ||
  Number(outlasts(left.expiry, right.expiry)) - Number(outlasts(right.expiry, left.expiry)) ||
  (left.keptUntil ?? 0) - (right.keptUntil ?? 0);

const writes = dotFun(
  chain<Write>(
    "write",
    { stamp: { wall: 0, logical: 0, node: replicaId(0) }, value: EMPTY, expiry: 0 },
    compareWrites,
    writeCodec,
  ),
);

export const cells: DotStore<Cell> = {
  empty: { writes: writes.empty, counts: counterStores.empty },
  isEmpty: (cell) => cell.writes.length === 0 && cell.counts.length === 0,
  dots(cell) {
    if (cell.writes.length === 0) return counterStores.dots(cell.counts);
    const dots = writes.dots(cell.writes);
    return cell.counts.length === 0 ? dots : [...dots, ...counterStores.dots(cell.counts)];
  },
  join: (left, leftKnows, right, rightKnows) =>
    withoutReplaced(
      writes.join(left.writes, leftKnows, right.writes, rightKnows),
      inheriting(
        inheriting(counterStores.join(left.counts, leftKnows, right.counts, rightKnows), left.counts),
        right.counts,
      ),
    ),
  leq: (left, leftKnows, right) =>
    writes.leq(left.writes, leftKnows, right.writes) &&
    counterStores.leq(left.counts, leftKnows, right.counts),
  encode(writer, cell) {
    writes.encode(writer, cell.writes);
    counterStores.encode(writer, cell.counts);
  },
  decode(reader) {
    const register = writes.decode(reader);
    return { writes: register, counts: counterStores.decode(reader) };
  },
};

/**
 * Drops a replica's superseded writes. A replica always sees and replaces its own earlier writes, but one of
 * them can arrive here after a scoped delta has brought only the later write, and its subtotal would then
 * count twice.
 */
function withoutReplaced(register: DotFun<Write>, subtotals: DotFun<Subtotal>): Cell {
  return { writes: newestOfEach(register), counts: newestOfEach(subtotals) };
}

/** Dots ascend, so that the last one of a replica is its newest. */
function newestOfEach<V>(store: DotFun<V>): DotFun<V> {
  for (let next = 1; next < store.length; next++)
    if (store[next]!.dot.replica === store[next - 1]!.dot.replica)
      return store.filter(({ dot }, at) => store[at + 1]?.dot.replica !== dot.replica);
  return store;
}

/** The cell after a change that was made on it here: see `changed`. */
export function changedCell(cell: Cell, written: Cell, replaced: readonly Dot[]): Cell {
  return withoutReplaced(
    changed(cell.writes, written.writes, replaced),
    changed(cell.counts, written.counts, replaced),
  );
}

const isExpired = ({ keptUntil = 0 }: Write): boolean => keptUntil > 0;

/** The write that gives a counter its expiry. It loses to every SET, and is no value by itself. */
export const COUNTER_EXPIRY: Write = {
  stamp: { wall: 0, logical: 0, node: replicaId(1) },
  value: EMPTY,
  expiry: 0,
};

const isCounterExpiry = ({ stamp, value }: Write): boolean => stamp.wall === 0 && value.length === 0;

/** When the write got its expiry, which ends at least all counts that had begun by then. */
const setAt = ({ stamp, changedAt = 0 }: Write): number => Math.max(stamp.wall, changedAt);

/** The greatest `began` or `after` of the subtotals that count. */
export function latest(cell: Cell, time: keyof Lifetime): number {
  let found = 0;
  for (const one of cell.counts) if (!isRemoved(one)) found = Math.max(found, one.value[time]);
  return found;
}

/** A count that began after a write's expiry proves that it has passed, before this replica's `.expire` has run. */
const isOver = (write: Write, lastBegan: number): boolean =>
  isExpired(write) || (write.expiry !== 0 && Math.max(write.expiry, setAt(write) + 1) <= lastBegan);

/** The counts that began before this time have expired. */
function horizonOf(cell: Cell): number {
  let horizon = latest(cell, "after");
  const lastBegan = latest(cell, "began");
  if (!cell.writes.some(({ value }) => isOver(value, lastBegan))) return horizon;
  const ranked = cell.writes.map(({ value }) => value).sort((a, b) => compareWrites(b, a));
  for (const write of ranked) {
    if (!isOver(write, lastBegan)) break;
    // Only the winner's expiry was in force. That of a loser may still lie ahead.
    horizon = Math.max(horizon, setAt(write) + 1, write === ranked[0] ? write.expiry : 0);
  }
  return horizon;
}

const isOutlived = ({ began }: Subtotal, horizon: number): boolean => began !== 0 && began < horizon;

/**
 * An increment belongs to the lifetime that it saw, and ends with it, however late it arrives. This is the cell without
 * such increments, and without writes that are over. Joins keep both, so it does not depend on their order.
 */
function current(cell: Cell): Cell {
  if (cell.counts.length === 0) return cell;
  const [horizon, lastBegan] = [horizonOf(cell), latest(cell, "began")];
  if (horizon === 0) return cell;
  return {
    writes: cell.writes.filter(({ value }) => !isOver(value, lastBegan)),
    counts: cell.counts.filter(({ value }) => !isOutlived(value, horizon)),
  };
}

/** The dots of the subtotals that have expired, but that no removal has seen. */
export function outlivedDots(cell: Cell): Dot[] {
  const horizon = horizonOf(cell);
  return cell.counts.filter(({ value }) => isOutlived(value, horizon)).map(({ dot }) => dot);
}

/** False for an empty cell, and for a tombstone. */
export function hasValue(stored: Cell): boolean {
  const cell = current(stored);
  return cell.writes.some(({ value }) => !isExpired(value) && !isCounterExpiry(value)) || hasAmounts(cell);
}

/** The same values without what only joins need, in the format that every release reads. */
export function plainCell(stored: Cell): Cell {
  const cell = current(stored);
  const live = cell.writes.filter(
    ({ value }) => !isExpired(value) && (!isCounterExpiry(value) || hasAmounts(cell)),
  );
  const isOutdated = (write: Write): boolean =>
    live.some(
      ({ value }) => compareStamps(value.stamp, write.stamp) === 0 && compareWrites(value, write) > 0,
    );
  return {
    writes: live
      .filter(({ value }) => !isOutdated(value))
      .map(({ dot, value: write }) => ({
        dot,
        value: {
          stamp: write.stamp,
          value: isCounterExpiry(write) ? ZERO : write.value,
          expiry: write.expiry,
        },
      })),
    counts: plainSubtotals(cell.counts),
  };
}

const hasAmounts = (cell: Cell): boolean => cell.counts.length > 0 && !cell.counts.every(isRemoved);

/** What the change writes, with the subtotals of other replicas that it replaces, marked as removed. */
export function withRemovals(
  cell: Cell,
  { store, replaced }: Change<Cell>,
  self: ReplicaId,
  now: number,
): Cell {
  const removed = cell.counts.filter(({ dot }) => dot.replica !== self && includesDot(replaced, dot));
  return { writes: store.writes, counts: removed.map((one) => removedSubtotal(one, now)) };
}

/** Ends this replica's run if all of it was removed. Anti-entropy then frees the mark at the others. */
export function withoutOwnRemoved(cell: Cell, self: ReplicaId): Cell {
  for (const own of cell.counts)
    if (own.dot.replica === self && isRemoved(own))
      return { writes: cell.writes, counts: cell.counts.filter((one) => one !== own) };
  return cell;
}

/** The write that a plain read returns: of concurrent writes, the one with the greatest stamp. */
export function shown(cell: Cell): Write | undefined {
  let best: Write | undefined;
  const lastBegan = cell.writes.length === 0 ? 0 : latest(cell, "began");
  for (const { value } of cell.writes)
    if (!isOver(value, lastBegan) && (best === undefined || compareWrites(value, best) > 0)) best = value;
  return best;
}

export const outlasts = (expiry: number, other: number): boolean =>
  (expiry || Infinity) > (other || Infinity);

/** When the cell will be absent, or the tombstone be due; 0: never. */
export function expiryOf(cell: Cell): number {
  const write = shown(cell);
  if (hasValue(cell)) return write?.expiry ?? 0;
  // A counter's expiry without the counter, which was deleted or has yet to arrive.
  if (write !== undefined) return write.expiry || (write.changedAt ?? 1);
  let last = 0;
  for (const { value } of cell.writes) last = Math.max(last, value.keptUntil ?? 0);
  for (const { value } of cell.counts) last = Math.max(last, value.removal.until);
  return last;
}

export function isDue(cell: Cell, now: number): boolean {
  const expiry = expiryOf(cell);
  return expiry !== 0 && expiry <= now;
}

/**
 * The value for GET, ignoring expiry; undefined for an empty cell. A non-integer register hides the counter.
 */
export function textOf(cell: Cell): Uint8Array | undefined {
  const write = shown(cell);
  if (!hasAmounts(current(cell))) return write?.value;
  const number = numberOf(cell);
  return number === undefined ? write?.value : binaryBytes(String(number));
}

/** What the cell comes to as a number; undefined when its register is no integer. */
export function numberOf(cell: Cell): Amount | undefined {
  const write = shown(cell);
  const base = write === undefined || isCounterExpiry(write) ? 0 : parseInteger(write.value);
  return base === undefined ? undefined : sumOf(base, counterValue(current(cell).counts));
}

/** A write that replaces everything visible. */
export function writing(value: Uint8Array, expiry: number, stamp: Stamp): Mutation<Cell> {
  const kept = own(value);
  return (cell, dot) => ({
    store: { writes: [{ dot, value: { stamp, value: kept, expiry } }], counts: counterStores.empty },
    replaced: cells.dots(cell),
  });
}

export const own = (value: Uint8Array): Uint8Array => (value.length > SMALL_BYTES ? value : value.slice());

/** Replaces only what its writer has seen. */
export function resolving(value: Uint8Array, stamp: Stamp, seen: (dot: Dot) => boolean): Mutation<Cell> {
  const kept = own(value);
  return (cell, dot) => ({
    store: { writes: [{ dot, value: { stamp, value: kept, expiry: 0 } }], counts: counterStores.empty },
    replaced: cells.dots(cell).filter(seen),
  });
}

export const ZERO = binaryBytes("0");

/** That of the counts and the value that an increment at `now` adds to, or else a new one. */
function lifetimeOf(cell: Cell, now: number): Lifetime {
  const after = horizonOf(cell);
  const write = shown(cell);
  let began = write === undefined ? Infinity : setAt(write);
  for (const one of cell.counts)
    if (!isRemoved(one) && one.value.began >= Math.max(after, 1)) began = Math.min(began, one.value.began);
  return { began: Math.max(after, began === Infinity ? now : began), after };
}

/**
 * Repeats the writes that only tell of expiry: a replica that lacks them would end the increment with an old value.
 * With `now`, the increment records its lifetime.
 */
export function adding(by: Amount, namesRun: boolean, now?: number): Mutation<Cell> {
  return (cell, dot: Dot) => {
    const lifetime = now === undefined ? undefined : lifetimeOf(cell, now);
    // An own run that has expired is not continued. The new subtotal replaces it.
    const ended = cell.counts.find(
      (one) => one.dot.replica === dot.replica && isOutlived(one.value, lifetime?.after ?? 0),
    );
    const added = counting(by, namesRun, lifetime)(ended ? counterStores.empty : cell.counts, dot);
    const { store } = added;
    const replaced = ended ? [ended.dot] : added.replaced;
    if (cell.writes.length === 0) return { store: { writes: writes.empty, counts: store }, replaced };
    const repeated = cell.writes.filter(({ value }) => isExpired(value) || isCounterExpiry(value));
    return { store: { writes: repeated, counts: store }, replaced: [...writes.dots(repeated), ...replaced] };
  };
}
