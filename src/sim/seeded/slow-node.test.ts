/** Each protocol keeps its pace beside one node that is slow by a random degree (oracle/pace.ts). */
import { test } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import { optionsOfSeed } from "../campaign/campaign.ts";
import { check } from "./seeded.testkit.ts";

const PROTOCOLS = ["raft", "chain", "paxos", "primary", "active", "quorum", "gossip"] as const;

test.each(seeds(extent({ gate: 2, soak: 70 })))("seed %i", (seed) => {
  const replication = PROTOCOLS[seed % PROTOCOLS.length]!;
  const workload = replication === "quorum" || replication === "gossip" ? "merging-counters" : "registers";
  check(optionsOfSeed(seed, { mix: "slow-node", replication, workload, clients: 2, shards: 2 }));
});
