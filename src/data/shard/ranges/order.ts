/** Reads a span in the order in which the shard's keys move: that of their bytes, or that of their slots. */
import type { Span } from "../../../core/placement/spans.ts";
import type { LoadedRange, LoadedRecord, RangeRequest, RecordReader } from "../../../core/records.ts";
import { linesWithin } from "../../commands/pops/line.ts";
import { keysOf, positionOf } from "../../engine/records/slot-index.ts";
import { ALL_KEYS } from "../../engine/state/ownership.ts";
import type { ShardState } from "../../engine/state/shard-state.ts";

/** Some 1,000 to 3,000 keys. The number of records says little, as each may be a pack. */
const INDEX_PAGE_BYTES = 32 * 1024;

const isBySlot = ({ ownership }: ShardState): boolean => ownership?.bySlot === true;

/** The space to load for `headersOf`. */
export const orderedSpace = (shard: ShardState): string => shard.ownership?.index?.space ?? shard.keySpace;

/** How much of `orderedSpace` to load for headers of this size. */
export const pageBytes = ({ ownership }: ShardState, bytes: number): number =>
  ownership?.index ? INDEX_PAGE_BYTES : bytes;

interface Headers extends LoadedRange {
  /** With `more`: the position in `orderedSpace` that they have reached. */
  readonly last: string;
  /** The header that did not fit. */
  readonly excess?: LoadedRecord;
}

/**
 * The headers, by key, of a page of `orderedSpace` that was loaded at `from`. Those found through the index
 * stay within `bytes`, unless there is only one.
 */
export function headersOf(
  records: RecordReader,
  shard: ShardState,
  page: LoadedRange,
  bytes: number,
  from = "",
): Headers {
  const last = page.entries.at(-1)?.id ?? "";
  if (orderedSpace(shard) === shard.keySpace) return { ...page, last };
  const entries: LoadedRecord[] = [];
  let room = bytes;
  let reached = "";
  for (const record of page.entries) {
    const isBegun = positionOf(record, 0) < from;
    for (const [nth, id] of keysOf(record).entries()) {
      if (isBegun && positionOf(record, nth) < from) continue;
      const value = records.get(shard.keySpace, id);
      if (value === undefined) continue;
      room -= id.length + value.length;
      if (room < 0 && entries.length > 0)
        return { entries, more: true, last: reached, excess: { id, value } };
      entries.push({ id, value });
      reached = positionOf(record, nth);
    }
  }
  return { entries, more: page.more, last };
}

/** The ranges to load for `linesOfSlice`. Wait queues are few, and have no index by slot. */
export const rangesOfLines = (shard: ShardState, slice: Span): RangeRequest[] =>
  linesWithin(isBySlot(shard) ? { from: "", to: `${ALL_KEYS.to}\xff` } : slice);

/** The ids of the wait queues whose keys are in transit. */
export const linesOfSlice = ({ ownership }: ShardState, loaded: readonly LoadedRange[]): string[] =>
  loaded
    .flatMap(({ entries }) => entries.map(({ id }) => id))
    .filter((id) => ownership!.isInTransit(id.slice(2)));
