/**
 * Maps keys to shards. For a range-placed keyspace the catalog's layout defines the mapping
 * (src/data/shard/ranges/SPEC.md).
 */
import { binaryString } from "../bytes.ts";
import { hashSlot, shardOfSlot } from "./hash-slot.ts";
import { rangeOf } from "./ranges.ts";
import { type Span, spanOfKeyspace } from "./spans.ts";
import type { GroupId } from "../ids.ts";

/** A range's most recent measurements. */
export interface RangeFigures {
  readonly keys: number;
  readonly bytes: number;
  /** Requests a second. */
  readonly load: number;
}

export interface KeyRange {
  /** Its first key, a binary string with the keyspace's prefix. It ends where the next one begins. */
  readonly from: string;
  readonly shard: number;
  /** Made or moved by hand: its start and its shard are not changed automatically. */
  readonly pinned?: true;
  readonly figures?: RangeFigures;
}

export interface Move extends Span {
  readonly source: number;
  readonly target: number;
  /** The keys from here on have arrived. */
  readonly reached: string;
  /** The present slice has arrived, and the source has yet to delete it. */
  readonly switched: boolean;
  /** The range boundary to remove once all keys have arrived. */
  readonly merges: string | null;
}

export interface Layout {
  readonly ranges: readonly KeyRange[];
  /** The number of the step that is under way, or of the next one. */
  readonly step: number;
  readonly move: Move | null;
  /** The steps that flush the keyspace. */
  readonly flushes: readonly number[];
  /** By shard: the log index at which keys last arrived. */
  readonly arrivals: readonly number[];
  /** Since the keyspace was created. */
  readonly totals: { readonly splits: number; readonly merges: number; readonly moves: number };
}

export function shardOfKey(
  { shards, layout }: { readonly shards: number; readonly layout?: Layout },
  key: Uint8Array,
): number {
  return layout === undefined ? shardOfSlot(hashSlot(key), shards) : shardAt(layout, binaryString(key));
}

export function shardAt({ ranges, move }: Layout, key: string): number {
  return move !== null && move.reached <= key && key < move.to
    ? move.target
    : ranges[rangeOf(ranges, key)]!.shard;
}

/** All shards of the group's keyspace, if keys move between them. */
export const rangedShards = (
  keyspaces:
    | readonly { readonly layout?: Layout; readonly shardList: readonly { readonly group: GroupId }[] }[]
    | undefined,
  group: GroupId,
): readonly GroupId[] | undefined =>
  keyspaces
    ?.find(
      ({ layout, shardList }) => layout !== undefined && shardList.some((shard) => shard.group === group),
    )
    ?.shardList.map((shard) => shard.group);

export const spanOfRange = (keyspace: string, { ranges }: Layout, index: number): Span => ({
  from: ranges[index]!.from,
  to: ranges[index + 1]?.from ?? spanOfKeyspace(keyspace).to,
});

/** The part of a span, which is not empty, that a scan reads first: it lies in one shard. */
export function firstPart({ ranges, move }: Layout, span: Span, reverse: boolean): Span {
  let { from, to } = span;
  const index = rangeOf(ranges, reverse ? to : from);
  for (const cut of [ranges[index - 1]?.from, ranges[index]!.from, ranges[index + 1]?.from, move?.reached]) {
    if (cut === undefined || cut <= from || cut >= to) continue;
    if (reverse) from = cut;
    else to = cut;
  }
  return { from, to };
}
