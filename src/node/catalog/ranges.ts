/**
 * How the catalog's commands change the layout of a keyspace that is placed by range
 * (src/data/shard/ranges/SPEC.md).
 */
import { unreachable } from "../../core/assert.ts";
import { textOfKey } from "../../data/engine/failures.ts";
import {
  hasStep,
  type KeyRange,
  keyOrderOf,
  type Layout,
  type Move,
  type RangeFigures,
  spanOfRange,
} from "../../core/placement/layout.ts";
import { nextMove, withSlotsAt } from "../../core/placement/resharding.ts";
import { rangeOf } from "../../core/placement/ranges.ts";
import { spanOfKeyspace, unitOf } from "../../core/placement/spans.ts";
import type { CatalogKeyspace } from "./state.ts";
import type { RangeRequest } from "../../api/admin.ts";
import { type Refusal, badRequest, contradiction, noKeyspace } from "./refusal.ts";

export const MAX_RANGES = 1024;
export const MAX_BOUNDARY_BYTES = 256;
export const DEFAULT_RANGE_LIMITS = { maxRangeBytes: 64 * 1024 * 1024, maxRangeLoad: 5000 } as const;

export type RangedKeyspace = CatalogKeyspace & { readonly layout: Layout };

/** Its keys move between its shards: it is placed by range, or was resharded. */
export const isRanged = (keyspace: CatalogKeyspace | undefined): keyspace is RangedKeyspace =>
  keyspace?.layout !== undefined;

export const notRanged = (name: string): string =>
  `The keys of "${name}" are spread by hash, in no order: this needs a keyspace created with placement range.`;

/** `group`: the keyspace's first, which tells it from a later one of its name. */
type Progress = { readonly name: string; readonly group: number; readonly step: number } & (
  | { readonly type: "range-switched"; readonly reached: string; readonly index: number }
  | { readonly type: "range-stepped" }
);

export type RangeCommand =
  | RangeRequest
  | Progress
  /** Its detail is the number of the step. */
  | { readonly type: "range-flush"; readonly name: string }
  | {
      readonly type: "range-figures";
      readonly name: string;
      readonly figures: readonly (readonly [from: string, RangeFigures])[];
    };

export const isRangeCommand = (command: { readonly type: string }): command is RangeCommand =>
  command.type.startsWith("range-");

type Change = { readonly layout: Layout; readonly detail: string } | Refusal;

export const firstLayout = (name: string, shards: number): Layout => ({
  ranges: [{ from: spanOfKeyspace(name).from, shard: 0 }],
  step: 1,
  move: null,
  flushes: [],
  arrivals: Array.from({ length: shards }, () => 0),
  totals: { splits: 0, merges: 0, moves: 0 },
});

export const refuseUnranged = (keyspace: CatalogKeyspace | undefined, name: string): Refusal =>
  keyspace === undefined ? noKeyspace(name) : contradiction(notRanged(name));

export function changeLayout(keyspace: CatalogKeyspace | undefined, command: RangeCommand): Change {
  if (!isRanged(keyspace)) return refuseUnranged(keyspace, command.name);
  const { layout } = keyspace;
  switch (command.type) {
    case "range-split":
    case "range-merge":
    case "range-move":
      return reshape(keyspace, command);
    case "range-switched":
    case "range-stepped": {
      const isCurrent = command.group === keyspace.groups[0] && command.step === layout.step;
      return { layout: isCurrent ? advance(keyspace, command) : layout, detail: "" };
    }
    case "range-flush": {
      const step = layout.step + (hasStep(layout) ? 1 : 0);
      return {
        layout: { ...layout, flushes: [...new Set([...layout.flushes, step])] },
        detail: String(step),
      };
    }
    case "range-figures": {
      const news = new Map(command.figures);
      const ranges = layout.ranges.map((range) =>
        news.has(range.from) ? { ...range, figures: news.get(range.from)! } : range,
      );
      return { layout: { ...layout, ranges }, detail: "" };
    }
    default:
      return unreachable(command);
  }
}

function reshape(keyspace: RangedKeyspace, request: RangeRequest): Change {
  const { name, shards, layout } = keyspace;
  if (keyOrderOf(keyspace) === undefined) return refuseUnranged(keyspace, name);
  if ("shard" in request && !(request.shard >= 0 && request.shard < shards))
    return badRequest(`"${name}" has the shards 0 to ${shards - 1}.`);
  if (layout.move !== null || layout.resharding !== undefined)
    return { code: "overloaded", message: `A range of "${name}" is moving, and only one does at a time.` };
  const key = `${name}:${request.key}`;
  const index = rangeOf(layout.ranges, key);
  if (request.type === "range-merge") return merge(keyspace, index, request);
  const pin = request.automatic === true ? {} : ({ pinned: true } as const);
  const range = layout.ranges[index]!;
  const target =
    request.shard ?? (request.automatic === true || range.from === key ? range.shard : emptiest(keyspace));
  if (request.type === "range-move" || range.from === key) {
    const ranges = layout.ranges.with(index, { ...range, ...pin });
    return send(name, { ...layout, ranges }, index, target, null);
  }
  if (unitOf(key) !== key)
    return badRequest(`Keys with one {tag} stay together: split at ${textOfKey(unitOf(request.key))}.`);
  if (request.key.length > MAX_BOUNDARY_BYTES)
    return badRequest(
      `A range begins at a key of at most ${MAX_BOUNDARY_BYTES} bytes: give the start of this one.`,
    );
  if (layout.ranges.length >= MAX_RANGES)
    return badRequest(`"${name}" has ${MAX_RANGES} ranges, which is the most: merge some.`);
  const ranges = layout.ranges.toSpliced(index, 1, unmeasured(range), {
    from: key,
    shard: range.shard,
    ...pin,
  });
  return send(name, counted({ ...layout, ranges }, "splits"), index + 1, target, null);
}

/** The shard with the fewest ranges. */
function emptiest({ shards, layout: { ranges } }: RangedKeyspace): number {
  const counts = Array.from({ length: shards }, () => 0);
  for (const { shard } of ranges) counts[shard]!++;
  return counts.indexOf(Math.min(...counts));
}

/** Merges two ranges by moving the smaller to the other's shard. */
function merge({ name, layout }: RangedKeyspace, index: number, { automatic }: RangeRequest): Change {
  const [lower, upper] = [layout.ranges[index - 1], layout.ranges[index]!];
  if (lower === undefined)
    return badRequest("This key is in the first range, which has none before it to merge with.");
  if (automatic === true && upper.pinned === true) return badRequest("The range is pinned.");
  if (lower.shard === upper.shard)
    return { layout: withoutBoundary(layout, upper.from), detail: "the ranges are merged" };
  const lowerGoes = lower.pinned !== true && (lower.figures?.bytes ?? Infinity) < (upper.figures?.bytes ?? 0);
  return lowerGoes
    ? send(name, layout, index - 1, upper.shard, upper.from)
    : send(name, layout, index, lower.shard, upper.from);
}

function send(name: string, layout: Layout, index: number, target: number, merges: string | null): Change {
  const span = spanOfRange(name, layout, index);
  const source = layout.ranges[index]!.shard;
  const range = `the range from ${textOfKey(span.from.slice(name.length + 1))}`;
  if (source === target) return { layout, detail: `${range} is in shard ${target}` };
  const move = { ...span, source, target, reached: span.to, switched: false, merges };
  return { layout: { ...layout, move }, detail: `${range} moves from shard ${source} to shard ${target}` };
}

function advance({ name, shards, layout }: RangedKeyspace, progress: Progress): Layout {
  const { move, flushes, step, ranges } = layout;
  if (progress.type === "range-switched") {
    const arrivals = layout.arrivals.with(move!.target, progress.index);
    return { ...layout, arrivals, move: { ...move!, reached: progress.reached, switched: true } };
  }
  const next = { ...layout, step: step + 1 };
  if (flushes[0] === step) return { ...next, flushes: flushes.slice(1), ranges: ranges.map(unmeasured) };
  if (move === null) {
    // Resharding begins and ends with a step that moves nothing, and in which shards drop their indexes.
    const { resharding: _resharding, ...ended } = next;
    const first = nextMove(name, next, shards);
    return first === null ? ended : { ...next, move: first };
  }
  const stepped = layout.bySlot === true ? withSlotsMoved(next, move) : withSliceMoved(next, move);
  const goesOn = stepped.move === null && stepped.resharding !== undefined;
  return goesOn ? { ...stepped, move: nextMove(name, stepped, shards) } : stepped;
}

/** Slots are planned anew after every slice, so that another number of shards takes effect at once. */
function withSlotsMoved(next: Layout, { reached, to, switched, target }: Move): Layout {
  if (!switched) return { ...next, move: null };
  const ranges = withSlotsAt(next.ranges, { from: reached, to }, target);
  return counted({ ...next, move: null, ranges }, "moves");
}

function withSliceMoved(next: Layout, move: Move): Layout {
  const { ranges } = next;
  const { from, to, reached, switched, target, merges } = move;
  if (switched && reached > from) return { ...next, move: { ...move, switched: false } };
  const index = rangeOf(ranges, from);
  const range = ranges[index]!;
  if (switched) {
    const moved = counted(
      { ...next, move: null, ranges: ranges.with(index, { ...range, shard: target }) },
      "moves",
    );
    return merges === null ? moved : withoutBoundary(moved, merges);
  }
  // The move is given up: what has arrived stays there.
  const parts = reached === to ? [range] : [unmeasured(range), { from: reached, shard: target }];
  return { ...next, move: null, ranges: ranges.toSpliced(index, 1, ...parts) };
}

function withoutBoundary(layout: Layout, boundary: string): Layout {
  const lower = rangeOf(layout.ranges, boundary) - 1;
  return counted(
    { ...layout, ranges: layout.ranges.toSpliced(lower, 2, unmeasured(layout.ranges[lower]!)) },
    "merges",
  );
}

const unmeasured = ({ figures: _figures, ...range }: KeyRange): KeyRange => range;

const counted = (layout: Layout, what: keyof Layout["totals"]): Layout => ({
  ...layout,
  totals: { ...layout.totals, [what]: layout.totals[what] + 1 },
});
