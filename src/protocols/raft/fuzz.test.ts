import { expect, test } from "vitest";
import { testFuzzer } from "../ordered/fuzz-tests.testkit.ts";
import { calmOverLimit, farApart } from "./fuzz-mix.testkit.ts";
import { FuzzCluster } from "./fuzz.testkit.ts";
import { extent, seeds } from "../../../test/extent.ts";

const HISTORIES = extent({ gate: 40, soak: 5000 });

testFuzzer((seed) => new FuzzCluster(seed).run(), {
  histories: HISTORIES,
  least: HISTORIES / 10,
  events: ["committed", "leaders", "reads", "leaseReads", "installs", "changes", "transfers", "sleeps"],
});

test("with round trips that change, no leader commits during the extended lease of an earlier one", () => {
  const runs = seeds(extent({ gate: 4, soak: 1000 })).map((seed) =>
    new FuzzCluster(seed, farApart(seed)).run(),
  );
  expect(runs.filter(({ counts }) => counts.leaders > 1 && counts.leaseReads > 0).length).toBeGreaterThan(
    runs.length / 2,
  );
});

test("with many active groups and no faults, groups quiesce and start no election", () => {
  for (const seed of seeds(HISTORIES / 5)) {
    const { lastCampaign, sleeps, reads } = new FuzzCluster(seed, calmOverLimit(seed)).run().counts;
    expect(lastCampaign, `seed ${seed}`).toBeLessThan(1000);
    expect(Math.min(sleeps, reads), `seed ${seed}`).toBeGreaterThan(3);
  }
});
