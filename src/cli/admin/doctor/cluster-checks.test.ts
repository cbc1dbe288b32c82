import { expect, test } from "vitest";
import { groupId, nodeId } from "../../../core/ids.ts";
import { type Replication, REPLICATIONS } from "../../../core/replication/replications.ts";
import { Disaster } from "../../../node/lifecycle/recovery/recovery.testkit.ts";
import { assembleView } from "../../../node/report/cluster-view.ts";
import { redundancyFindings } from "../../../node/report/redundancy.ts";
import { founderProblems, growthProblems, replicaProblems } from "./cluster-checks.ts";

test.each<[Replication, number, number[], string[]]>([
  ["raft", 3, [0, 1, 2], []],
  ["raft", 3, [0, 1], ["replicas-missing"]],
  ["raft", 3, [1, 2, 3], ["one-zone"]],
  ["paxos", 2, [0, 1], ["two-replicas"]],
  ["chain", 2, [0, 1], []],
  ["gossip", 2, [0, 1], []],
])("%s with %i replicas on the nodes %j", (replication, replicas, holders, expected) => {
  const nodes = ["a", "b", "c", "c"].map((zone, id) => ({ id: nodeId(id), zone }));
  const shard = { group: groupId(1), keyspace: "k", shard: 0, leader: null, replicas: holders.map(nodeId) };
  expect(
    replicaProblems([{ name: "k", replication, replicas, shardList: [shard] }], nodes).map(
      ({ code }) => code,
    ),
  ).toEqual(expected);
});

test("two replicas of a chain are a risk where both have to be in sync", () => {
  const nodes = [0, 1, 2].map((id) => ({ id: nodeId(id) }));
  const replicas = [nodeId(0), nodeId(1)];
  const inSync = { replicas, enough: 1, minimum: 2, majority: 2, barred: [], takesWrites: true };
  const shardList = [{ group: groupId(1), keyspace: "k", shard: 0, leader: null, replicas, inSync }];
  expect(replicaProblems([{ name: "k", replication: "chain", replicas: 2, shardList }], nodes)).toMatchObject(
    [{ code: "two-replicas" }],
  );
});

test("a recovered cluster can lose its first node once doctor stops reporting its growth", async () => {
  const story = new Disaster();
  for (const replication of REPLICATIONS)
    story.create({ name: replication, replication, shards: 1, placement: "ring" });
  await story.recover(["n1"]);
  const first = story.host("r1").node!;
  for (const name of ["r2", "r3"]) story.cluster.addHost(name, ["r1"]).start();
  story.until("all to be members", () => first.nodes().length === 3);
  const codes = (): string[] => {
    const nodes = first
      .nodes()
      .map((info) => ({ info, status: story.host(info.name).node!.status(), problem: null }));
    const view = assembleView({ url: "", status: first.status() }, nodes);
    return [...redundancyFindings(view), ...growthProblems(view)].map(({ code }) => code);
  };
  expect(codes()).toEqual(expect.arrayContaining(["under-replicated", "few-voters"]));
  for (let left = 500; left > 0 && codes().length > 0; left--) story.pass(50);
  expect(codes()).toEqual([]);
  story.crash("r1");
  story.pass(10_000);
  for (const name of REPLICATIONS) expect(story.do("r2", `incr ${name}:a`)).toBe(1);
});

test.each([
  [1, ["lone-founder"]],
  [2, []],
])("a cluster that has grown from %i founders has %j, until its id is set", (nodes, expected) => {
  const story = new Disaster({ nodes });
  const codes = (): string[] =>
    founderProblems(story.cluster.hosts.map(({ name }) => story.statusOf(name))).map(({ code }) => code);
  expect(codes()).toEqual([]);
  story.cluster.addHost("n3").start();
  story.ready();
  expect(codes()).toEqual(expected);
  story.host("n1").clusterId = story.statusOf("n1").cluster!;
  story.crash("n1");
  story.cluster.start();
  story.ready();
  expect(codes()).toEqual([]);
});
