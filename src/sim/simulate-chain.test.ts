/** Seeded histories of keyspaces that are replicated along a chain, under the same faults as those of `simulate.test.ts`. */
import { describe, expect, test } from "vitest";
import { extent, seeds } from "../../test/extent.ts";
import { type SimulationOptions, simulate } from "./simulate.ts";
import { check } from "./simulate.testkit.ts";
import { workloadsFor } from "./workloads/workloads.ts";

const options = (seed: number, changes: Partial<SimulationOptions>): SimulationOptions => ({
  seed,
  nodes: 3,
  workload: "registers",
  mix: "everything",
  clients: 5,
  duration: 4000,
  replication: "chain",
  shards: 2,
  ...changes,
});

describe.each(workloadsFor("chain").filter((workload) => workload !== "idle"))(
  "the workload %s",
  (workload) => {
    test.each(seeds(extent({ gate: 1, soak: 8 }), 31))("seed %i", (seed) =>
      check(options(seed, { workload })),
    );
  },
);

test.each(["crashes", "partitions", "lossy", "membership"] as const)("mix %s", (mix) =>
  check(options(41, { mix, nodes: 4 })),
);

test("one seed replays one history, event for event", () => {
  const given = options(7, {});
  const once = simulate(given);
  expect(simulate(given).hash).toBe(once.hash);
});
