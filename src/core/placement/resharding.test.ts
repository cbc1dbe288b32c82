import * as fc from "fast-check";
import { expect, test } from "vitest";
import { tries } from "../../../test/extent.ts";
import { binaryString } from "../bytes.ts";
import { hashSlot, hashSlotOfText, SLOTS } from "./hash-slot.ts";
import { type Layout, slotSpansOf } from "./layout.ts";
import {
  firstSlotLayout,
  leftToMove,
  lowestLeaving,
  nextMove,
  sourcesOfNewShards,
  withSlotsAt,
} from "./resharding.ts";
import { countSlots, firstSlotsOf, nameOfSlot, slotNamed } from "./slots.ts";

function sizesOf(layout: Layout): number[] {
  const sizes = layout.arrivals.map(() => 0);
  for (const span of slotSpansOf(layout)) sizes[span.shard]! += countSlots(span);
  return sizes;
}

/** Moves slices of at most `slice` slots until nothing is left. */
function reshard(
  before: Layout,
  shards: number,
  slice: number,
): { layout: Layout; moved: number; sources: number[] } {
  const arrivals = Array.from({ length: Math.max(shards, before.arrivals.length) }, () => 0);
  let layout = { ...before, arrivals };
  const lowest = new Map<number, string>();
  const sources: number[] = [];
  for (let moved = 0; ;) {
    const move = nextMove("k", layout, shards);
    if (move === null) return { layout, moved, sources };
    sources[move.target] ??= move.source;
    // One index serves a source for the whole plan.
    const edge = lowestLeaving({ ...layout, move }, shards);
    if (edge !== (lowest.get(move.source) ?? edge)) throw new Error("the lowest slot has changed");
    lowest.set(move.source, edge);
    const span = { from: nameOfSlot(slotNamed(move.to) - Math.min(slice, countSlots(move))), to: move.to };
    moved += countSlots(span);
    layout = { ...layout, ranges: withSlotsAt(layout.ranges, span, move.target) };
  }
}

test("any series of shard counts ends with even shares, and moves no slot needlessly", async () => {
  const number = fc.integer({ min: 1, max: 12 });
  await fc.assert(
    fc.property(
      number,
      fc.array(number, { maxLength: 4 }),
      fc.integer({ min: 900 }),
      (first, later, slice) => {
        let layout = firstSlotLayout(first);
        for (const shards of later) {
          const before = sizesOf(layout);
          const result = reshard(layout, shards, slice);
          expect(sourcesOfNewShards(layout, shards)).toEqual(result.sources.slice(before.length));
          layout = result.layout;
          const after = sizesOf(layout);
          expect(after).toEqual(after.map((_, shard) => countSlots(firstSlotsOf(shard, shards))));
          expect(result.moved).toBe(
            SLOTS - before.reduce((sum, had, i) => sum + Math.min(had, after[i]!), 0),
          );
          expect([layout.ranges[0]!.shard, leftToMove(layout, shards)]).toEqual([0, 0]);
        }
      },
    ),
    tries(40),
  );
});

test("growing from one shard gives the layout of a keyspace created at that size", () => {
  expect(reshard(firstSlotLayout(1), 8, 500).layout.ranges).toEqual(firstSlotLayout(8).ranges);
});

test("a key has one slot, as bytes and as text", async () => {
  const key = fc.array(fc.constantFrom(0x7b, 0x7d, 0x61, 0xff, 0)).map((bytes) => Uint8Array.from(bytes));
  await fc.assert(
    fc.property(key, (bytes) => hashSlotOfText(binaryString(bytes)) === hashSlot(bytes)),
    tries(200),
  );
});
