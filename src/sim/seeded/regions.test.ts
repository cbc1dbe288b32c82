/** Five nodes in three regions, of which one at a time is lost. The oracle demands service meanwhile. */
import { expect, test } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import { type Replication, REPLICATIONS } from "../../core/replication/replications.ts";
import type { Strike } from "../faults/schedule.ts";
import { checkRegionsSurvived } from "../oracle/survival.ts";
import { Story } from "../stories.testkit.ts";
import { workloadsFor } from "../workloads/workloads.ts";
import { partitions } from "../world/network-faults.ts";
import { threeRegions } from "../world/regions.ts";
import { judged, raftOptions } from "./seeded.testkit.ts";

/** Each outlasts the time after which the oracle demands service. */
const LOSSES: readonly Strike[] = [
  { at: 500, fault: "region-cut", target: 0, lasts: 9000, amount: 0 },
  { at: 12_000, fault: "region-down", target: 0.2, lasts: 9000, amount: 0 },
];

const PROTOCOLS = extent<readonly Replication[]>({ gate: ["raft", "chain"], soak: REPLICATIONS });

const cases = PROTOCOLS.flatMap((replication) =>
  seeds(extent({ gate: 1, soak: 3 })).map((seed) => ({ replication, seed })),
);

test.each(cases)(
  "$replication outlives a region that is cut off, and one that is down: seed $seed",
  (given) => {
    const workload = workloadsFor(given.replication).find((name) => name.includes("registers"))!;
    const { strikes, acknowledged } = judged(
      raftOptions(given.seed, {
        ...given,
        workload,
        nodes: 5,
        clients: 3,
        mix: "regions",
        schedule: LOSSES,
        duration: 21_000,
      }),
    );
    expect(strikes.map(({ text }) => text.split(", ")[1])).toEqual(["n1 n4", "n2 n5"]);
    expect(acknowledged).toBeGreaterThan(50);
  },
);

test("a Raft keyspace that is pinned to a region goes on there while the region is cut off", () => {
  const story = new Story({ nodes: 5, defaultShards: 1, ...threeRegions(40) });
  story.createKeyspace({ name: "site", shards: 1, replicas: 2, regions: ["eu"] });
  expect(story.do("n2", "incr site:a")).toBe(1);
  story.cluster.network.block(partitions.halves(["n1", "n4"], ["n2", "n3", "n5"]));
  story.pass(20_000);
  expect([story.do("n1", "incr site:a"), story.do("n4", "incr site:a")]).toEqual([2, 3]);
});

test("the check of placement notices a shard with a majority in one region", () => {
  const story = new Story({ nodes: 4, defaultShards: 1, ...threeRegions(1) });
  story.createKeyspace({ name: "far", shards: 2, survives: "region" });
  expect(checkRegionsSurvived(story.cluster)).toEqual([]);
  // The two nodes of eu hold one shard each, and n2 holds both.
  story.host("n1").site = { region: "us" };
  expect(checkRegionsSurvived(story.cluster)).toEqual([expect.stringMatching(/would not survive.*us.*us/)]);
});
