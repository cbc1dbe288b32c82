import { expect, test } from "vitest";
import { testFuzzer } from "../ordered/fuzz-tests.testkit.ts";
import { calmCrowd } from "./fuzz-mix.testkit.ts";
import { FuzzCluster } from "./fuzz.testkit.ts";
import { extent, seeds } from "../../../test/extent.ts";

const HISTORIES = extent({ gate: 40, soak: 5000 });

testFuzzer((seed) => new FuzzCluster(seed).run(), {
  histories: HISTORIES,
  least: HISTORIES / 10,
  events: ["committed", "leaders", "reads", "leaseReads", "installs", "changes", "transfers", "sleeps"],
});

test("in a crowd without faults, groups sleep between requests and nobody misses the leader", () => {
  for (const seed of seeds(HISTORIES / 5)) {
    const { lastCampaign, sleeps, reads } = new FuzzCluster(seed, calmCrowd(seed)).run().counts;
    expect(lastCampaign, `seed ${seed}`).toBeLessThan(1000);
    expect(Math.min(sleeps, reads), `seed ${seed}`).toBeGreaterThan(3);
  }
});
