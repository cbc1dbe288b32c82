/** Seeded histories of keyspaces that are replicated along a chain, under every fault. */
import { describe, test } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import { check, testedWorkloads, optionsFor, expectDeterministic } from "./seeded.testkit.ts";

const options = optionsFor("chain");

describe.each(testedWorkloads("chain"))("the workload %s", (workload) => {
  test.each(seeds(extent({ gate: 1, soak: 8 }), 31))("seed %i", (seed) => check(options(seed, { workload })));
});

const MIXES = ["membership", "crashes", "partitions", "lossy"] as const;

test.each(MIXES.slice(0, extent({ gate: 1, soak: MIXES.length })))("mix %s", (mix) =>
  check(options(41, { mix, nodes: 4 })),
);

test("one seed replays one history, event for event", () => {
  expectDeterministic(options(7, { duration: extent({ gate: 1500, soak: 4000 }) }));
});
