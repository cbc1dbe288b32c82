/** Outages in which the nodes answer `kvorum status`, though they cannot work together. */
import { expect, test } from "vitest";
import type { KeyspaceDeclaration } from "../../api/keyspaces.ts";
import { REPLICATIONS } from "../../core/replication/replications.ts";
import { healthReports } from "../../sim/oracle/service.ts";
import { Story } from "../../sim/stories.testkit.ts";
import { partitions } from "../../sim/world/network-faults.ts";
import { withoutBridges } from "../network/mesh/bridges.testkit.ts";
import { outagesOf } from "./availability.ts";
import { diagnose } from "./diagnosis.ts";

function storyWith(nodes: number, specs: readonly KeyspaceDeclaration[]): Story {
  const story = new Story({ nodes, defaultShards: 1 });
  for (const spec of specs) story.createKeyspace({ ...spec, shards: 1 });
  story.pass(5000);
  return story;
}

const statusOf = (story: Story) => healthReports(story.cluster)[0]!.view;

function outageOf(story: Story, name: string): string | undefined {
  const view = statusOf(story);
  return outagesOf(view).get(view.shards.find(({ keyspace }) => keyspace === name)!.group);
}

/** The holders of the keyspace's shard, then the other nodes. */
function byRole(story: Story, name: string): readonly string[] {
  const { replicas } = statusOf(story).shards.find(({ keyspace }) => keyspace === name)!;
  return [...new Set([...replicas.map(({ node }) => node), ...story.cluster.hosts.map((host) => host.name)])];
}

test("one node is down and the link between the others breaks, while all groups sleep", () => {
  const story = storyWith(
    3,
    REPLICATIONS.map((name) => ({ name, replication: name })),
  );
  story.host("n3").crash();
  story.pass(8000);
  story.cluster.network.block(partitions.halves(["n1"], ["n2"]));
  story.pass(3000);
  expect(REPLICATIONS.filter((name) => outageOf(story, name) === undefined)).toEqual(["gossip"]);
  expect(diagnose(statusOf(story)).problems.map(({ text }) => text)).toContain(
    "Shard 0 of paxos cannot be served: enough replicas are running, but broken links keep them from working together.",
  );
  expect(REPLICATIONS.filter((name) => story.do("n1", `set ${name}:k v`) === "OK")).toEqual(["gossip"]);
});

test("a node that stands in for replicas of a quorum reaches two of them, but serves no read", () => {
  withoutBridges();
  const story = storyWith(4, [{ name: "data", replication: "quorum", quorum: { sloppy: true } }]);
  const [a, b, c, other] = byRole(story, "data") as [string, string, string, string];
  story.cluster.network.block([...partitions.halves([a], [b, c]), ...partitions.halves([b], [c])]);
  story.pass(3000);
  expect(story.do(a, "set data:k v")).toBe("OK");
  expect(story.do(other, "get data:k")).not.toBe("v");
  expect(outageOf(story, "data")).toBe("partitioned");
});

test("a node that has lost its disk and cannot join again is no replica", () => {
  const story = storyWith(3, [{ name: "data", replication: "gossip", replicas: 1 }]);
  const [holder, down] = byRole(story, "data") as [string, string];
  story.host(down).crash();
  story.host(holder).wipe();
  story.host(holder).start();
  story.pass(5000);
  const { view } = healthReports(story.cluster).find(({ asked }) => asked !== holder)!;
  expect(outagesOf(view).get(view.shards.at(-1)!.group)).toBe("no-replica");
});

test("the only current replica is starting, or back with an empty disk: doctor tells the two apart", () => {
  const story = storyWith(5, [{ name: "data", replication: "chain", minInSync: 1 }]);
  const [first, second, third, other] = byRole(story, "data").map((name) => story.host(name));
  for (const host of [second!, third!]) {
    host.crash();
    story.pass(2000);
    expect(story.do(first!.name, "set data:k v")).toBe("OK");
  }
  first!.crash();
  for (const host of [second!, third!]) host.start();
  story.pass(4000);
  const advice = (): string | undefined => {
    const { view } = healthReports(story.cluster).find(({ asked }) => asked === other!.name)!;
    return diagnose(view).problems.find(({ code }) => code === "no-current-replica")?.advice;
  };
  first!.start();
  story.until("its first report", () => typeof first!.node?.status().id === "number");
  expect(advice()).toBe(`Wait for ${first!.name} to finish starting.`);
  first!.wipe();
  first!.start();
  story.pass(4000);
  expect(advice()).toMatch(/^No failover.*kvorum keyspace promote data/);
});

test("a candidate that is cut off with a later term does not hide the leader that the others follow", () => {
  const story = storyWith(3, []);
  const leader = story.leaderOf("k").name;
  const candidate = story.cluster.hosts.find(({ name }) => name !== leader)!;
  const group = candidate.node!.shards()[0]!.group;
  const { machine } = candidate.node!.running!.replicas.ordered(group)!;
  const termBefore = machine.term;
  // A transfer makes it a candidate at once; its requests for votes wait for its disk, and never arrive.
  story.host(leader).node!.admin({ type: "transfer-leader", group, to: candidate.name }, () => undefined);
  story.until("the candidacy", () => machine.term > termBefore);
  story.isolate(candidate);
  story.pass(5000);
  expect(story.do(leader, "set k v")).toBe("OK");
  expect(story.host(leader).node!.running!.replicas.ordered(group)!.machine.term).toBe(termBefore);
  expect(outageOf(story, "default")).toBeUndefined();
});
