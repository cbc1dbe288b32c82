/** Reads a span in the order in which the shard's keys move: that of their bytes, or that of their slots. */
import type { Span } from "../../../core/placement/spans.ts";
import { slotNameOf } from "../../../core/placement/slots.ts";
import type { LoadedRange, LoadedRecord, RangeRequest, RecordReader } from "../../../core/records.ts";
import { linesWithin } from "../../commands/pops/line.ts";
import { ALL_KEYS } from "../../engine/ownership.ts";
import type { ShardState } from "../../engine/shard-state.ts";
import { isStop } from "../../engine/slot-index.ts";

const SLOT_BYTES = 2;

const isBySlot = ({ ownership }: ShardState): boolean => ownership?.bySlot === true;

/** The space to load for `headersOf`. */
export const orderedSpace = (shard: ShardState): string => shard.ownership?.index?.space ?? shard.keySpace;

/** The id from which a load goes on after this key. */
export const idAfter = (shard: ShardState, key: string): string =>
  `${isBySlot(shard) ? slotNameOf(key) : ""}${key}\0`;

/** The headers, by key, of a page of `orderedSpace`. They end with the one that exceeds `bytes`. */
export function headersOf(
  records: RecordReader,
  shard: ShardState,
  page: LoadedRange,
  bytes: number,
): LoadedRange {
  if (orderedSpace(shard) === shard.keySpace) return page;
  const entries: LoadedRecord[] = [];
  let room = bytes;
  for (const entry of page.entries) {
    if (room < 0) return { entries, more: true };
    if (isStop(entry.value)) continue;
    const id = entry.id.slice(SLOT_BYTES);
    const value = records.get(shard.keySpace, id)!;
    room -= id.length + value.length;
    entries.push({ id, value });
  }
  return { entries, more: page.more };
}

/** The ranges to load for `linesOfSlice`. Wait queues are few, and have no index by slot. */
export const rangesOfLines = (shard: ShardState, slice: Span): RangeRequest[] =>
  linesWithin(isBySlot(shard) ? { from: "", to: `${ALL_KEYS.to}\xff` } : slice);

/** The ids of the wait queues whose keys are in transit. */
export const linesOfSlice = ({ ownership }: ShardState, loaded: readonly LoadedRange[]): string[] =>
  loaded
    .flatMap(({ entries }) => entries.map(({ id }) => id))
    .filter((id) => ownership!.isInTransit(id.slice(2)));
