/** Real processes, which are killed and lose their disks while the keyspace's replicas and shards change. */
import { expect } from "vitest";
import { releaseTest } from "../../soak.testkit.ts";
import { chaos, problemsOf } from "./chaos.testkit.ts";

releaseTest("registers hold, and no wipe takes a majority of a shard", async () => {
  const run = await chaos({ seconds: 25, faults: ["kill", "wipe"], changes: ["replicas", "shards"] });
  expect(problemsOf(run)).toEqual([]);
  expect([...run.struck.keys(), ...run.changed.keys()].sort()).toEqual([
    "kill",
    "replicas",
    "shards",
    "wipe",
  ]);
});
