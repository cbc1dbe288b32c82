/**
 * One step of a keyspace's layout: a slice of a move, a flush, or the beginning or end of resharding
 * (src/data/shard/ranges/SPEC.md). Safe at any time, also beside another mover.
 */
import { binaryString } from "../../../core/bytes.ts";
import type { GroupId } from "../../../core/ids.ts";
import {
  hasGrownRanges,
  homeOfShard,
  type Move,
  movesIdempotencyKeys,
} from "../../../core/placement/layout.ts";
import { lowestLeaving } from "../../../core/placement/resharding.ts";
import { firstSlotsOf, slotNameOf } from "../../../core/placement/slots.ts";
import { intersection, isEmpty, type Span, unitOf } from "../../../core/placement/spans.ts";
import { indexOf } from "../../../core/replication/seen.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import type { Args } from "../../../data/engine/contract.ts";
import { EMPTY } from "../../../data/engine/keys/keys.ts";
import { NO_KEYS } from "../../../data/engine/state/ownership.ts";
import { MAX_TRACKED } from "../../../data/shard/ranges/ahead.ts";
import type { ExportedElements, ExportedKeys, ExportedReplies } from "../../../data/shard/ranges/transfer.ts";
import type { RangedKeyspace } from "../../catalog/ranges.ts";
import type { NodeContext } from "../../context.ts";
import { awaitArrival } from "./arrival.ts";
import { ask, askUntilAnswered, type BackgroundTask, change, paced, sleep } from "./background-task.ts";
import { completeCopies, copyAhead, largeCollectionsOf, mayLoseWrites } from "./copy-ahead.ts";
import { indexPage, indexRun } from "./indexer.ts";
import { lastKeys, type SizedKey } from "./measure.ts";

const SLICE = { bytes: 1024 * 1024, keys: 1000, records: 4000, collections: 128 } as const;
/** A step takes a dozen round trips whatever its size, and resharding moves most keys of a shard. */
const RESHARDING_SLICE_KEYS = 4000;
/** Each is loaded with at least one record, which may be large. */
const COLLECTIONS_AT_A_TIME = 32;
const RETRY_MS = 100;
/** Resharding tries again after this time when the target cannot take keys. */
const FULL_RETRY_MS = 1000;

interface SliceTransfer {
  readonly step: number;
  readonly source: GroupId;
  readonly target: GroupId;
  /** The size limit of a slice, and of one export. */
  readonly bytes: number;
  readonly keys: number;
  /** The replies under idempotency keys move too. */
  readonly hasReplies: boolean;
  /** Tells the collections that are copied ahead of the freeze. Null: none are. */
  readonly isLarge: ((key: SizedKey) => boolean) | null;
  /** Where a slice that has this key may begin. */
  readonly startOf: (key: string) => string;
}

interface Slice extends Span {
  /** The keys of its large collections. */
  readonly large: readonly string[];
}

const NO_SLICE: Slice = { ...NO_KEYS, large: [] };

/** Ends early on a failure or if another mover is ahead; the caller then rereads the layout. */
export function* takeStep(
  node: Pick<NodeContext, "table" | "options">,
  keyspace: RangedKeyspace,
  mayMove: () => boolean,
): BackgroundTask {
  const { name, groups, layout } = keyspace;
  const { step, move, flushes, bySlot = false, resharding } = layout;
  if (flushes[0] === step) {
    for (const group of groups) yield* askUntilAnswered(group, ".range-flush", step);
  } else if (move === null) {
    if (bySlot) for (const group of groups) yield* askUntilAnswered(group, ".slot-unindex", step);
  } else if (move.switched) {
    const targets = [{ group: groups[move.target]!, index: layout.arrivals[move.target]! }];
    yield* awaitArrival([groups[move.source]!], { catalog: 0, targets });
    const purge = untilDone(groups[move.source]!, ".range-purge", step);
    yield* resharding === undefined ? purge : paced(purge);
  } else {
    // Indexing and copying ahead may take minutes, so they give the step up for a flush.
    const isFlushWaiting = (): boolean => (node.table().keyspace(name)?.layout?.flushes.length ?? 0) > 0;
    const isShort = !mayMove();
    const room = isShort
      ? "full"
      : yield* bySlot
          ? prepareSlots(keyspace, isFlushWaiting)
          : roomAt(groups[move.target]!, ".range-expect");
    if (room === "unknown") return yield* sleep(RETRY_MS);
    if (hasGrownRanges(keyspace)) yield* warnHomes(keyspace, move);
    const mustStop = (): boolean => isFlushWaiting() || !mayMove();
    const transfer = transferOf(node, keyspace, move);
    const wanted = room !== "enough" ? NO_SLICE : yield* nextSlice(transfer, move, mustStop);
    // A node may have died while the slice was prepared, and a frozen slice always moves.
    const isGivenUp = yield* moveSlice(keyspace, transfer, mayMove() ? wanted : NO_SLICE);
    if (!isGivenUp) return undefined;
    if (resharding !== undefined && !isFlushWaiting()) yield* sleep(FULL_RETRY_MS);
  }
  return yield* change({ type: "range-stepped", name, group: groups[0]!, step });
}

function transferOf(
  node: Pick<NodeContext, "table" | "options">,
  keyspace: RangedKeyspace,
  move: Move,
): SliceTransfer {
  const { groups, limits, layout } = keyspace;
  const { step, bySlot, resharding } = layout;
  return {
    step,
    source: groups[move.source]!,
    target: groups[move.target]!,
    bytes: Math.min(SLICE.bytes, Math.ceil((limits.maxRangeBytes ?? Infinity) / 8)),
    keys: resharding === undefined ? SLICE.keys : RESHARDING_SLICE_KEYS,
    hasReplies: movesIdempotencyKeys(keyspace),
    isLarge: largeCollectionsOf(node, keyspace),
    startOf: bySlot === true ? slotNameOf : unitOf,
  };
}

/** Chooses the step's slice, and copies its large collections. It is empty if that had to stop. */
function* nextSlice(
  transfer: SliceTransfer,
  { from, reached }: Move,
  mustStop: () => boolean,
): BackgroundTask<Slice> {
  const slice = yield* lastSlice(transfer, yield* withFewReplies(transfer, { from, to: reached }));
  return slice.large.length === 0 || (yield* copyAhead(transfer, slice.large, mustStop)) ? slice : NO_SLICE;
}

/** True: the step's slice is empty, which gives the move up. */
function* moveSlice(
  { name, groups }: RangedKeyspace,
  transfer: SliceTransfer,
  wanted: Slice,
): BackgroundTask<boolean> {
  const { step } = transfer;
  const slice = yield* freeze(transfer, wanted);
  if (slice !== null && isEmpty(slice)) return true;
  if (slice !== null && wanted.large.length > 0) yield* completeCopies(transfer);
  if (slice !== null) yield* copy(transfer, slice);
  const index = slice && (yield* handOver(transfer));
  if (slice === null || index === null) yield* sleep(RETRY_MS);
  else yield* change({ type: "range-switched", name, group: groups[0]!, step, reached: slice.from, index });
  return false;
}

/** Ends the watches that know of no added shards, also at nodes whose catalog is behind (R11). */
function* warnHomes({ groups, layout }: RangedKeyspace, { source, target }: Move): BackgroundTask {
  for (const shard of [source, target])
    yield* askUntilAnswered(groups[homeOfShard(layout, shard)]!, ".range-grown");
}

/** Repeats a command while it answers that something is left. */
function* untilDone(...question: Parameters<typeof ask>): BackgroundTask {
  for (let left = 1; left > 0;) [left] = yield* askUntilAnswered<number>(...question);
}

type Room = "enough" | "full" | "unknown";

function* roomAt(...question: Parameters<typeof ask>): BackgroundTask<Room> {
  const [reply] = yield* ask(...question);
  if (!(reply instanceof Failure)) return "enough";
  return reply.code === "disk-full" ? "full" : "unknown";
}

/** Has the source index its keys by slot, and asks last whether the target has room. */
function* prepareSlots(keyspace: RangedKeyspace, mustStop: () => boolean): BackgroundTask<Room | "stopped"> {
  const { shards, groups, layout } = keyspace;
  const { source, target } = layout.move!;
  const order = (shard: number): Parameters<typeof ask> => {
    const { from, to } = firstSlotsOf(shard, layout.homes!);
    return [groups[shard]!, ".slot-order", from, to];
  };
  // A listing would lack a key whose removal is then lost in a failover.
  const index: typeof indexRun = mayLoseWrites(keyspace) ? indexPage : indexRun;
  const addKeys = (): BackgroundTask<number | null> =>
    index(groups[source]!, layout.step, lowestLeaving(layout, shards), mustStop);
  let left = yield* addKeys();
  if (left === null) {
    // Nothing can be indexed on a full disk: the step is given up, so that a flush can follow.
    const room = yield* roomAt(...order(source));
    if (room !== "enough") return room;
  }
  for (; left !== 0; left = yield* addKeys()) if (mustStop()) return "stopped";
  return yield* roomAt(...order(target));
}

function* freeze(transfer: SliceTransfer, wanted: Span): BackgroundTask<Span | null> {
  const [frozen] = yield* askUntilAnswered<Args | null>(
    transfer.source,
    ".range-freeze",
    transfer.step,
    wanted.from,
    wanted.to,
  );
  return frozen && { from: binaryString(frozen[0]!), to: binaryString(frozen[1]!) };
}

/** The end of the span that has no more replies than fit into a slice. */
function* withFewReplies(
  { source, bytes, keys, hasReplies }: SliceTransfer,
  span: Span,
): BackgroundTask<Span> {
  if (!hasReplies) return span;
  const question = [source, ".slot-reply-sizes", span.from, span.to, keys, bytes] as const;
  const [lowest] = yield* askUntilAnswered<Uint8Array | null>(...question);
  return lowest === null ? span : { from: binaryString(lowest), to: span.to };
}

/** Ends before the unit that would make it too large, so that nobody else waits for a large one. */
function* lastSlice(
  { source, bytes, keys: most, isLarge, startOf }: SliceTransfer,
  span: Span,
): BackgroundTask<Slice> {
  const room: Record<keyof typeof SLICE, number> = {
    bytes,
    keys: most,
    records: SLICE.records,
    collections: SLICE.collections,
  };
  let lowest: string | null = null;
  const large: string[] = [];
  // Where the index was dropped meanwhile, the keys may be of any slot.
  const downTo = (from: string): Slice => ({ ...intersection(span, { from, to: span.to }), large });
  // Page by page: each holds up the source, and collections fill a slice within the first.
  for (let rest = span; ;) {
    const { keys, more, last } = yield* lastKeys(source, rest);
    for (const key of keys) {
      room.bytes -= key.bytes;
      room.records -= key.records;
      if (key.records > 0) room.collections--;
      const isFull = Math.min(room.bytes, room.records, room.collections, --room.keys) < 0;
      if (isFull && lowest !== null && startOf(key.key) !== startOf(lowest)) return downTo(startOf(lowest));
      lowest = key.key;
      if (isLarge?.(key) === true && large.length < MAX_TRACKED) large.push(lowest);
      // The rest of the unit is read only to find its large collections.
      if (isLarge === null && (isFull || room.keys === 0)) return downTo(startOf(lowest));
    }
    if (!more) return downTo(span.from);
    rest = { from: span.from, to: last };
    if (isEmpty(rest)) return downTo(span.from);
  }
}

/**
 * Afterwards the target has all of it: an export is refused only after another mover has copied everything.
 */
function* copy({ step, source, target, bytes, hasReplies }: SliceTransfer, slice: Span): BackgroundTask {
  const store = (...parcels: Args): BackgroundTask<[Reply, unknown]> =>
    askUntilAnswered(target, ".range-import", step, slice.from, slice.to, ...parcels);
  for (let from: Uint8Array | null = EMPTY; from !== null;) {
    const page: ExportedKeys | null = (yield* askUntilAnswered<ExportedKeys | null>(
      source,
      ".range-keys",
      step,
      bytes,
      from,
    ))[0];
    if (page === null) return;
    const [complete] = yield* store(...page[0]);
    from = page[1];
    const lacking = page[2].filter((_, place) => !Array.isArray(complete) || !complete.includes(place));
    const open: Args[] = lacking.map((key) => [key, EMPTY]);
    while (open.length > 0) {
      const asked = open.splice(0, COLLECTIONS_AT_A_TIME);
      const [elements] = yield* askUntilAnswered<ExportedElements | null>(
        source,
        ".range-elements",
        step,
        bytes,
        ...asked.flat(),
      );
      if (elements === null) return;
      yield* store(elements[0]);
      for (const [i, next] of elements[1].entries()) if (next !== null) open.push([asked[i]![0]!, next]);
    }
  }
  for (let from: Uint8Array | null = hasReplies ? EMPTY : null; from !== null;) {
    const page: ExportedReplies = (yield* askUntilAnswered<ExportedReplies>(
      source,
      ".slot-replies",
      step,
      bytes,
      from,
    ))[0];
    if (page === null) return;
    yield* store(page[0]);
    from = page[1];
  }
}

/** Returns the log index from which the target serves the slice. */
function* handOver({ step, source, target }: SliceTransfer): BackgroundTask<number | null> {
  const [released] = yield* askUntilAnswered<readonly number[] | null>(source, ".range-release", step);
  if (released === null) return null;
  const [, seen] = yield* askUntilAnswered(target, ".range-adopt", step, source, ...released);
  return indexOf(seen!);
}
