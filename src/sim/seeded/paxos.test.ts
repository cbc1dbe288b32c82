/** Seeded histories of keyspaces that agree on each key by itself, under every fault. */
import { describe, test } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import { optionsOfSeed } from "../campaign/campaign.ts";
import { check, testedWorkloads, expectDeterministic } from "./seeded.testkit.ts";

const USUAL = { replication: "paxos", mix: "everything", clients: 5, duration: 4000, shards: 2 } as const;

describe.each(testedWorkloads("paxos"))("the workload %s", (workload) => {
  test.each(seeds(extent({ gate: 1, soak: 8 })))("seed %i", (seed) =>
    check(optionsOfSeed(seed, { ...USUAL, workload })),
  );
});

describe.each(["lossy", "membership"] as const)("keys that are forgotten under the mix %s", (mix) => {
  test.each(seeds(extent({ gate: 1, soak: 6 })))("seed %i", (seed) =>
    check({ ...USUAL, seed, mix, nodes: 4, workload: "vanishing", duration: 15_000 }),
  );
});

test("one seed replays one history, event for event", () => {
  expectDeterministic(optionsOfSeed(7, { ...USUAL, workload: "counters", duration: 2000 }));
});
