/** Every protocol while its replicas and the cluster's nodes come and go. */
import { describe, expect, test } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import { ScalingFaults } from "../faults/scaling.ts";
import type { Strike } from "../faults/schedule.ts";
import type { SimulationOptions } from "../simulate.ts";
import { Story } from "../stories.testkit.ts";
import { check, judged, raftOptions } from "./seeded.testkit.ts";

const PROTOCOLS: readonly Partial<SimulationOptions>[] = [
  { replication: "raft" },
  { replication: "primary" },
  { replication: "chain" },
  { replication: "active" },
  { replication: "paxos" },
  { replication: "gossip", workload: "merging-sets" },
  { replication: "quorum", workload: "merging-counters" },
  { replication: "quorum", workload: "merging-sets", quorum: { sloppy: true } },
];

const strike = (at: number, fault: Strike["fault"], amount = 0): Strike => ({
  at,
  fault,
  amount,
  target: 0,
  lasts: 0,
});

/** From one node to three and five replicas, down to two and one, and away from the first node. */
const THERE_AND_BACK: readonly Strike[] = [
  ...[100, 200, 2500, 2600].map((at) => strike(at, "scale-out")),
  strike(3000, "set-replicas", 5),
  strike(6000, "set-replicas", 2),
  strike(9000, "set-replicas", 1),
  strike(10_000, "scale-in"),
];

test.each(extent({ gate: PROTOCOLS.filter((_, at) => at % 3 === 0), soak: PROTOCOLS }))(
  "%j grows from one node and shrinks again, and no operation fails",
  (protocol) => {
    const calm = {
      nodes: 1,
      mix: "calm",
      schedule: THERE_AND_BACK,
      duration: 11_000,
      clients: 1,
      shards: 1,
    } as const;
    const { events } = judged(raftOptions(1, { ...protocol, ...calm }));
    // A node refuses requests until it has joined, and the first one is switched off in the end.
    const serving = new Set<unknown>();
    const failed = events.filter(({ type, error, node }) => {
      if (type === "ok" && node !== "n1") serving.add(node);
      return error !== undefined && serving.has(node);
    });
    expect(serving.size).toBe(4);
    expect(failed).toEqual([]);
  },
);

describe.each(extent({ gate: PROTOCOLS.filter((_, at) => at % 3 !== 0), soak: PROTOCOLS }))(
  "%j under faults",
  (protocol) => {
    test.each(seeds(extent({ gate: 1, soak: 6 })))("seed %i", (seed) => {
      const mix = seed % 2 === 1 ? "scaling" : "scaling-everything";
      const duration = extent({ gate: 4000, soak: 12_000 });
      check(raftOptions(seed, { ...protocol, mix, duration, nodes: [3, 4, 1][seed % 3]!, clients: 3 }));
    });
  },
);

test("a quiesced Raft group, which has no lease, still reports that it has moved", () => {
  const schedule = [{ ...strike(2500, "set-replicas", 2), target: 0.8 }];
  const cluster = { raft: { maxActiveGroups: 0 } };
  check(raftOptions(1, { mix: "calm", schedule, cluster, duration: 3000, clients: 1 }));
});

test("no machine is removed or loses its disk before the operator has seen a catalog", () => {
  const { cluster } = new Story();
  const faults = new ScalingFaults(cluster, { keyspace: "default", isHealthy: () => false, onLoss() {} });
  for (const host of cluster.hosts) host.crash("process");
  expect([faults.drain(cluster.hosts[0]!), faults.lose(0), faults.admitDiskLoss()]).not.toContain(true);
});
