/** Real processes in three regions, which are lost while the keyspace's replicas and shards change. */
import { expect } from "vitest";
import { releaseTest } from "../../soak.testkit.ts";
import { chaos, problemsOf } from "./chaos.testkit.ts";

releaseTest("registers hold, and the other regions go on", async () => {
  const run = await chaos({
    regions: ["eu", "us", "asia"],
    delayMs: 10,
    nodes: 4,
    seconds: 20,
    faults: ["region-down", "region-cut"],
    changes: ["replicas", "shards"],
  });
  expect(problemsOf(run)).toEqual([]);
  expect([...run.struck.keys(), ...run.changed.keys()].sort()).toEqual([
    "region-cut",
    "region-down",
    "replicas",
    "shards",
  ]);
  expect(run.told).toContain("every shard takes writes meanwhile");
});
