import { expect, test } from "vitest";
import { runContentionTrial } from "./contention-trial.ts";

const HOT = { replication: "paxos", proposers: 3, clients: 2, keys: 1 } as const;

test("three proposers of one key all make progress, and no increment fails", () => {
  const { failed, leastShare, perSecond } = runContentionTrial(HOT, 300, 1);
  expect(failed).toBe(0);
  expect(leastShare).toBeGreaterThan(0.2);
  expect(perSecond).toBeGreaterThan(300);
});

test.each(["kill", "pause"] as const)("the others go on within 50 virtual ms when one fails: %s", (fault) => {
  const { failed, gap } = runContentionTrial({ ...HOT, fault }, 200, 1);
  expect(failed).toBe(0);
  expect(gap).toBeLessThan(50);
});
