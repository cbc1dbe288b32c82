/**
 * Transactions over up to five shards, with every ordered protocol in every mix. The other seeded tests run them on
 * two.
 */
import { test } from "vitest";
import { extent } from "../../../test/extent.ts";
import { MIX_NAMES } from "../faults/mixes.ts";
import type { SimulationOptions } from "../simulate.ts";
import { check } from "./seeded.testkit.ts";

const WORKLOADS = ["bank", "lists", "moves"] as const;
const PROTOCOLS = [
  { replication: "raft" },
  { replication: "chain" },
  { replication: "primary", ack: "majority" },
  { replication: "primary", ack: "primary", callAck: "all" },
] as const;
const SIZE = { nodes: 3, clients: 6, shards: 5, duration: 4000 };

const ALL = MIX_NAMES.flatMap((mix) => PROTOCOLS.map((protocol) => ({ mix, ...protocol }))).map(
  (how, i): SimulationOptions => ({
    ...how,
    ...SIZE,
    seed: i + 1,
    workload: WORKLOADS[i % WORKLOADS.length]!,
  }),
);

test.each(extent({ gate: ALL.filter((_, i) => i % 7 === 4).slice(0, 3), soak: ALL }))(
  "$workload with $replication in the mix $mix, seed $seed",
  (options) => check(options, 10),
);
