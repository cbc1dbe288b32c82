/**
 * Maps keys to shards. For a keyspace that is placed by range, or was resharded, the catalog's layout defines
 * the mapping (src/data/shard/ranges/SPEC.md).
 */
import { binaryString } from "../bytes.ts";
import { hashSlot, shardOfSlot } from "./hash-slot.ts";
import { rangeOf } from "./ranges.ts";
import { ALL_SLOTS, nameOfSlot } from "./slots.ts";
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
  /** The keyspace is placed by hash: its ranges and moves are spans of slots (`slots.ts`), not of keys. */
  readonly bySlot?: true;
  /**
   * The number of shards before the keyspace was first resharded; absent until then. By hash these stay the
   * homes of idempotency keys, and with `bySlot` of cursors.
   */
  readonly homes?: number;
  /** While the number of shards changes: the number before, and the slots or ranges that had to move. */
  readonly resharding?: { readonly from: number; readonly total: number };
}

/** The layout, if it keeps the keys in byte order. */
export const keyOrderOf = (keyspace: { readonly layout?: Layout } | null | undefined): Layout | undefined =>
  keyspace?.layout?.bySlot === true ? undefined : keyspace?.layout;

/** Whether the mover has work. */
export const hasStep = ({ move, flushes, resharding }: Layout): boolean =>
  move !== null || flushes.length > 0 || resharding !== undefined;

/** How many of the first shards list keys. By hash, each of them lists an even share of the slots. */
export const listingShards = ({ shards, layout }: Placed): number =>
  layout === undefined ? shards : layout.bySlot === true ? layout.homes! : 1;

/** The spans of a layout by slot, in order. A slice that has just arrived still counts at its source. */
export const slotSpansOf = ({ ranges }: Layout): (Span & { readonly shard: number })[] =>
  ranges.map(({ from, shard }, i) => ({ from, to: ranges[i + 1]?.from ?? ALL_SLOTS.to, shard }));

interface Placed {
  readonly shards: number;
  readonly layout?: Layout;
}

export function shardOfKey({ shards, layout }: Placed, key: Uint8Array): number {
  if (layout === undefined) return shards === 1 ? 0 : shardOfSlot(hashSlot(key), shards);
  return shardAt(layout, layout.bySlot === true ? nameOfSlot(hashSlot(key)) : binaryString(key));
}

/** Whether its idempotency keys lie in slots and move with them. That is so from its creation on, or never. */
export const movesIdempotencyKeys = (keyspace: { readonly hasKeyGroups?: boolean } | undefined): boolean =>
  keyspace?.hasKeyGroups !== undefined;

/** The shard that remembers an idempotency key that does not move, in a request for this key. */
export const homeOfKey = ({ shards, layout }: Placed, key: Uint8Array): number =>
  shardOfSlot(hashSlot(key), layout?.homes ?? shards);

export function shardAt({ ranges, move }: Layout, key: string): number {
  return move !== null && move.reached <= key && key < move.to
    ? move.target
    : ranges[rangeOf(ranges, key)]!.shard;
}

interface Listed {
  readonly layout?: Layout;
  readonly shardList: readonly { readonly group: GroupId }[];
}

/** The group's keyspace, if keys move between its shards. */
export const rangedKeyspace = (
  keyspaces: readonly Listed[] | undefined,
  group: GroupId,
): Listed | undefined =>
  keyspaces?.find(
    ({ layout, shardList }) => layout !== undefined && shardList.some((shard) => shard.group === group),
  );

/** All shards of the group's keyspace, if keys move between them. */
export const rangedShards = (
  keyspaces: readonly Listed[] | undefined,
  group: GroupId,
): readonly GroupId[] | undefined => rangedKeyspace(keyspaces, group)?.shardList.map((shard) => shard.group);

/** The options with which a watcher says that it follows all shards of this keyspace (api/watch.ts). */
export const following = (keyspace: Listed | undefined): { crossings?: true; shards: number } => ({
  ...(keyspace?.layout !== undefined && { crossings: true }),
  shards: keyspace?.layout?.homes === undefined ? 0 : keyspace.shardList.length,
});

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

/** Whether the keyspace is placed by range, and has gained shards since it was created. */
export const hasGrownRanges = (keyspace: {
  readonly groups: readonly GroupId[];
  readonly layout?: Layout;
}): boolean => keyspace.groups.length > (keyOrderOf(keyspace)?.homes ?? Infinity);

/** By range: the home that stands for this shard (src/data/shard/ranges/SPEC.md, R11). */
export const homeOfShard = ({ homes = Infinity }: Layout, shard: number): number => shard % homes;
