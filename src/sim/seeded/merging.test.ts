/** Seeded histories of keyspaces that merge, under the same faults as those of `mixes.test.ts`. */
import { describe, expect, test } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import { type SimulationOptions, simulate } from "../simulate.ts";
import { check, testedWorkloads } from "./seeded.testkit.ts";

const KINDS = {
  gossip: { replication: "gossip" },
  "a sloppy quorum": { replication: "quorum" },
  "a strict quorum whose reads see every acknowledged write": {
    replication: "quorum",
    quorum: { r: 2, w: 2, sloppy: false },
  },
} as const satisfies Record<string, Partial<SimulationOptions>>;

const options = (seed: number, changes: Partial<SimulationOptions>): SimulationOptions => ({
  seed,
  nodes: 3,
  workload: "merging-counters",
  mix: "everything",
  clients: 5,
  duration: 4000,
  replication: "gossip",
  shards: 2,
  ...changes,
});

describe.each(Object.entries(KINDS))("%s", (_, kind) => {
  describe.each(testedWorkloads(kind.replication))("the workload %s", (workload) => {
    test.each(seeds(extent({ gate: 1, soak: 8 }), 11))("seed %i", (seed) =>
      check(options(seed, { ...kind, workload })),
    );
  });
});

test("five nodes, of which two can stand in", () =>
  check(options(300, { replication: "quorum", nodes: 5, mix: "partitions" })));

const REPLAYED = extent({ gate: [KINDS["a sloppy quorum"]], soak: Object.values(KINDS) });

test.each(REPLAYED)("one seed replays one history, event for event: %o", (kind) => {
  const duration = extent({ gate: 1500, soak: 4000 });
  const given = options(7, { ...kind, workload: "merging-sessions", duration });
  const once = simulate(given);
  const again = simulate(given);
  expect(again.hash).toBe(once.hash);
  expect(again.events).toEqual(once.events);
  expect(simulate({ ...given, seed: 8 }).hash).not.toBe(once.hash);
});
