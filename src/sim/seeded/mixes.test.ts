/** Seeded histories of whole clusters under faults. Each must be right, and live again once everything has healed. */
import { describe, expect, test } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import { MIX_NAMES } from "../faults/mixes.ts";
import { simulate } from "../simulate.ts";
import { check, raftOptions } from "./seeded.testkit.ts";

describe.each(MIX_NAMES)("registers in the mix %s", (mix) => {
  test.each(seeds(extent({ gate: 1, soak: 10 })))("seed %i", (seed) => check(raftOptions(seed, { mix })));
});

test.each(["lossy", "membership"] as const)("five nodes in the mix %s", (mix) =>
  check(raftOptions(300, { nodes: 5, mix })),
);

test("one seed replays one history, event for event", () => {
  const once = simulate(raftOptions(7));
  const again = simulate(raftOptions(7));
  expect(again.hash).toBe(once.hash);
  expect(again.events).toEqual(once.events);
  expect(simulate(raftOptions(8)).hash).not.toBe(once.hash);
});
