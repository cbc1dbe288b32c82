/** The workloads of ordered keyspaces, with clients at read replicas. */
import { test } from "vitest";
import { extent } from "../../../test/extent.ts";
import type { SimulationOptions } from "../simulate.ts";
import { check, raftOptions } from "./seeded.testkit.ts";

const HISTORIES: readonly Partial<SimulationOptions>[] = [
  { replication: "raft", workload: "stale-reads", mix: "everything", readers: "changing" },
  { replication: "primary", workload: "registers", mix: "partitions", readers: "changing" },
  { replication: "chain", workload: "registers", mix: "crashes", readers: "fixed" },
  { replication: "active", workload: "watching", mix: "partitions", readers: "fixed" },
  { replication: "raft", workload: "watching", mix: "lossy", readers: "fixed" },
  { replication: "raft", workload: "bank", mix: "crashes", readers: "changing" },
  { replication: "raft", workload: "scans", mix: "crashes", readers: "fixed" },
  { replication: "raft", workload: "registers", readers: "fixed", migrate: ["primary", "chain", "active"] },
  { replication: "primary", workload: "positions", mix: "partitions", readers: "fixed", ack: "primary" },
  { replication: "chain", workload: "stale-reads", mix: "disks", readers: "changing" },
  { replication: "raft", workload: "stale-reads", mix: "crashes", readers: "changing", reshard: true },
  { replication: "primary", workload: "watching", mix: "partitions", readers: "fixed", reshard: true },
  { replication: "active", workload: "sessions", mix: "everything", readers: "changing" },
];

test.each(HISTORIES.slice(0, extent({ gate: 4, soak: HISTORIES.length })))("%j", (chosen) =>
  check(raftOptions(1, { nodes: 5, clients: 4, ...chosen })),
);
