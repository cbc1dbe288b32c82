import { expect, test } from "vitest";
import { calmCrowd } from "./fuzz-mix.testkit.ts";
import { FuzzCluster } from "./fuzz.testkit.ts";
import { extent, seeds } from "../../../test/extent.ts";

const HISTORIES = extent({ gate: 40, soak: 5000 });

test(`${HISTORIES} histories with faults keep every invariant and recover`, () => {
  const sum = {
    committed: 0,
    leaders: 0,
    reads: 0,
    leaseReads: 0,
    installs: 0,
    changes: 0,
    transfers: 0,
    sleeps: 0,
  };
  for (const seed of seeds(HISTORIES)) {
    const report = new FuzzCluster(seed).run();
    for (const key of Object.keys(sum) as (keyof typeof sum)[]) sum[key] += report[key];
  }
  // What never happens cannot be wrong: every kind of event must have taken place.
  expect(Object.entries(sum).filter(([, times]) => times < HISTORIES / 10)).toEqual([]);
});

test("in a crowd without faults, groups sleep between requests and nobody misses the leader", () => {
  for (const seed of seeds(HISTORIES / 5)) {
    const { lastCampaign, sleeps, reads } = new FuzzCluster(seed, calmCrowd(seed)).run();
    expect(lastCampaign, `seed ${seed}`).toBeLessThan(1000);
    expect(Math.min(sleeps, reads), `seed ${seed}`).toBeGreaterThan(3);
  }
});

test("one seed replays one history", () => {
  const [a, b] = [new FuzzCluster(7).run(), new FuzzCluster(7).run()];
  expect(a).toEqual(b);
  expect(new FuzzCluster(8).run().hash).not.toBe(a.hash);
});
