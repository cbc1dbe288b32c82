/** Transactions over up to five shards, with every ordered protocol in every mix. The other `simulate` tests run them on two. */
import { expect, test } from "vitest";
import { extent } from "../../../test/extent.ts";
import { MIX_NAMES } from "../faults/mixes.ts";
import { describeReplay } from "../campaign/replay.ts";
import { type SimulationOptions, simulate } from "../simulate.ts";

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
  (options) => {
    const { problems, acknowledged } = simulate(options);
    expect(problems, `${describeReplay(options)}\n`).toEqual([]);
    expect(acknowledged).toBeGreaterThan(10);
  },
);
