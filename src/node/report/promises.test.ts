/** What users read, in `kvorum explain` and in the README, is what the simulator holds the protocols to. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import type { KeyspaceSpec } from "../../api/keyspaces.ts";
import { nodeId } from "../../core/ids.ts";
import { type Access, fewestDisks, mustServe, type ShardSpec } from "../../core/replication/availability.ts";
import { promisesOf, type ReplicationChoice, REPLICATIONS } from "../../core/replication/replications.ts";
import { PEER_VERSION } from "../../core/world.ts";
import { DEFAULT_LIMITS } from "../catalog/state.ts";
import { explainKeyspace } from "./explain.ts";

const CHOICES: readonly Partial<ReplicationChoice>[] = [
  { replication: "raft" },
  { replication: "paxos" },
  { replication: "gossip", conflicts: "latest" },
  { replication: "quorum", conflicts: "latest", quorum: { r: 1, w: 2, sloppy: false } },
  { replication: "primary", ack: "majority" },
  { replication: "primary", ack: "primary" },
  { replication: "primary", ack: "all", minInSync: "majority" },
  { replication: "chain" },
  { replication: "chain", minInSync: "majority" },
  { replication: "active", answer: "first" },
  { replication: "active", answer: "uniform" },
];

/** The most replicas that may be down, while the system group works. */
function mayBeDown(shard: ShardSpec, access: Access): number {
  const always = (): boolean => true;
  return shard.replicas.findLastIndex((_, down) => {
    const up = shard.replicas.slice(down);
    return mustServe(shard, access, {
      up,
      linked: always,
      reachesSystemLeader: always,
      knowsCatalog: always,
    });
  });
}

test.each(CHOICES)("explain gives the numbers of the table for %j", (given) => {
  for (const count of [2, 3, 4, 5]) {
    const defaults = { name: "data", quorum: null, conflicts: null, limits: DEFAULT_LIMITS };
    const choice = { ...defaults, replicas: count, ...given } as KeyspaceSpec;
    const replicas = Array.from({ length: count }, (_, at) => nodeId(at + 1));
    const shard = { choice, replicas, clusterVersion: PEER_VERSION };
    const { acknowledged, survives } = explainKeyspace(choice, null);
    expect([acknowledged.replicas, survives.lostDisks, survives.writes], `of ${count}`).toEqual([
      fewestDisks(shard),
      fewestDisks(shard) - 1,
      mayBeDown(shard, "write"),
    ]);
    expect(survives.reads, `of ${count}`).toBe(mayBeDown(shard, "read"));
  }
});

const CONDITIONS = {
  majority: /on a majority \|.*\| a majority of the shard's replicas is up/,
  view: /\| (a majority of all nodes and a majority of the shard's replicas are up|the same as `chain`)/,
  quorum: /at W of N replicas.*\| W replicas are up for writes, R for reads/,
  one: /at one replica \|.*\| one replica is up/,
  engine: /etcd/,
} as const;

test.each(REPLICATIONS)("the README's row for %s names what that protocol needs", (replication) => {
  const lines = readFileSync(new URL("../../../README.md", import.meta.url), "utf8").split("\n");
  const row = lines.find((line) => line.startsWith(`| \`${replication}\``));
  expect(row).toMatch(CONDITIONS[promisesOf(replication).needs]);
});
