/** Seeded histories of whole clusters under faults. Each must be right, and live again once everything has healed. */
import { describe, expect, test } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import { MIX_NAMES } from "../faults/mixes.ts";
import { simulate } from "../simulate.ts";
import { check, raftOptions, expectDeterministic } from "./seeded.testkit.ts";

describe.each(MIX_NAMES)("registers in the mix %s", (mix) => {
  test.each(seeds(extent({ gate: 1, soak: 10 })))("seed %i", (seed) => check(raftOptions(seed, { mix })));
});

test.each(["lossy", "membership"] as const)("five nodes in the mix %s", (mix) =>
  check(raftOptions(300, { nodes: 5, mix })),
);

test("one seed replays one history, event for event", () => {
  expect(simulate(raftOptions(8)).hash).not.toBe(expectDeterministic(raftOptions(7)));
});
