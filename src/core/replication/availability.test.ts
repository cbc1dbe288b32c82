import { expect, test } from "vitest";
import { nodeId } from "../ids.ts";
import { type Connectivity, fewestDisks, mustServe, type ShardSpec } from "./availability.ts";
import type { ReplicationChoice } from "./replications.ts";

const ids = (digits: string) => digits.split("").map((digit) => nodeId(Number(digit)));

/** On the nodes 1, 2 and 3. */
const shard = (choice: Partial<ReplicationChoice>, more: Partial<ShardSpec> = {}): ShardSpec => ({
  choice: { replication: "raft", quorum: null, conflicts: null, ...choice },
  replicas: ids("123"),
  ...more,
});

/** `broken`: links, such as `12`. Node 5 leads the system group while it is up. */
function world(up: string, broken: readonly string[] = []): Connectivity {
  const linked = (a: number, b: number): boolean => !broken.includes(`${Math.min(a, b)}${Math.max(a, b)}`);
  const reachesSystemLeader = (node: number): boolean => up.includes("5") && linked(node, 5);
  return { up: ids(up), linked, reachesSystemLeader, knowsCatalog: () => true };
}

test("a majority counts only if its replicas reach each other, and know the catalog", () => {
  expect(mustServe(shard({}), "write", world("123", ["12", "13"]))).toBe(true);
  expect(mustServe(shard({}), "write", world("1245", ["12"]))).toBe(false);
  expect(mustServe(shard({}), "read", { ...world("12"), knowsCatalog: () => false })).toBe(false);
});

test("under views the replicas also have to reach the system group's leader", () => {
  const chain = shard({ replication: "chain", minInSync: "majority" });
  expect(mustServe(chain, "write", world("12345", ["12", "15"]))).toBe(true);
  expect(mustServe(chain, "write", world("12345", ["15", "25"]))).toBe(false);
  expect(mustServe(chain, "write", world("1234"))).toBe(false);
});

test("a minority serves only if it is from the last view", () => {
  const lastView = { basis: ids("3"), enough: 1 };
  const primary = shard({ replication: "primary", ack: "all", minInSync: 1 }, { lastView });
  expect(mustServe(primary, "write", world("345"))).toBe(true);
  expect(mustServe(primary, "write", world("1245"))).toBe(false);
  expect([fewestDisks(primary), fewestDisks(shard({ replication: "primary", ack: "majority" }))]).toEqual([
    1, 2,
  ]);
});

test("other nodes stand in for the writes of a sloppy quorum only", () => {
  const quorum = (sloppy: boolean) => shard({ replication: "quorum", quorum: { r: 2, w: 2, sloppy } });
  expect(mustServe(quorum(true), "write", world("14"))).toBe(true);
  expect(mustServe(quorum(true), "read", world("14"))).toBe(false);
  expect(mustServe(quorum(false), "write", world("14"))).toBe(false);
});
