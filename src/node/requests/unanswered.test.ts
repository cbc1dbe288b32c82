import { expect, test } from "vitest";
import { REPLICATIONS, type Replication } from "../../core/replication/replications.ts";
import { DiskError, PEER_VERSION } from "../../core/world.ts";
import { Story } from "../../sim/stories.testkit.ts";
import type { Replica } from "../replicas/replica.ts";

const UNREADABLE = new DiskError("io", "000005.ldb", "the table cannot be read");

function storyWith(replication: Replication, nodes: number, replicas = nodes): Story {
  const limits = { recordCacheBytes: 0 };
  const story = new Story({
    nodes,
    peerVersion: PEER_VERSION,
    defaultShards: 1,
    limits,
    integrity: { heal: false },
  });
  story.createKeyspace({ name: "u", replication, shards: 1, replicas });
  story.pass(3000);
  return story;
}

function replicaAt(story: Story, name: string): Replica | undefined {
  const node = story.host(name).node!;
  return node.running!.context.replicas.get(node.shards().find(({ keyspace }) => keyspace === "u")!.group);
}

test.each(REPLICATIONS.filter((name) => name !== "paxos"))(
  "%s: a read that outlasts its timeout says so",
  (replication) => {
    const story = storyWith(replication, 1);
    story.do("n1", `sadd u:a ${Array.from({ length: 2000 }, (_, i) => `member${i}`).join(" ")}`);
    story.pass(5000);
    story.host("n1").crash("process");
    story.host("n1").start();
    story.ready();
    story.pass(3000);
    story.host("n1").store.setDelay(1000);
    const slow = story.ask("n1", "smembers u:a", { timeout: 300 });
    expect(story.answers([slow])[0]).toMatch(
      /^CLUSTERDOWN The command was still running at its deadline.* It was not done/,
    );
  },
);

test.each(REPLICATIONS)(
  "%s: a request for a stopped replica names its failure, through every node",
  (replication) => {
    const story = storyWith(replication, 3, 1);
    const holder = ["n1", "n2", "n3"].find((name) => replicaAt(story, name) !== undefined)!;
    replicaAt(story, holder)!.fail(UNREADABLE);
    for (const name of ["n1", "n2", "n3"])
      expect(story.do(name, "get u:a", { timeout: 300 })).toMatch(
        new RegExp(`^CLUSTERDOWN The replica of u/0 on ${holder} has stopped: .*the table cannot be read`),
      );
  },
);

test("a repair through a stopped replica names its failure", () => {
  const story = storyWith("raft", 3);
  const replica = replicaAt(story, "n2")!;
  replica.fail(UNREADABLE);
  expect(story.admin("n2", { type: "verify", group: replica.group, repair: {} })).toMatchObject({
    code: "no-leader",
    message: expect.stringMatching(/^The replica of u\/0 on n2 has stopped: .*the table cannot be read/),
  });
});

test("only a group without a leader is said to have none", () => {
  const story = storyWith("raft", 3);
  const leader = story.leaderOf("u:a");
  const [follower, other] = story.othersThan(leader);
  for (const host of [follower!, other!]) host.disk.setDelay(1000);
  expect(story.do(leader.name, "set u:a 1", { timeout: 100 })).toMatch(
    /^TIMEOUT .* waited for the replicas of u\/0/,
  );
  expect(story.do(follower!.name, "set u:a 1", { timeout: 100 })).toMatch(
    /^TIMEOUT .* (passed on to|waited for)/,
  );
  leader.crash();
  other!.crash();
  story.pass(8000);
  expect(story.do(follower!.name, "get u:a")).toMatch(
    /^CLUSTERDOWN The group had no leader before the deadline/,
  );
});

test("a shard whose replicas are all down is said to be out of reach", () => {
  const story = storyWith("paxos", 3, 1);
  const holder = story.cluster.hosts.find(({ name }) => replicaAt(story, name) !== undefined)!;
  holder.crash();
  story.pass(5000);
  expect(story.do(story.othersThan(holder)[0]!.name, "get u:a")).toMatch(
    /^CLUSTERDOWN No replica of u\/0 could be reached/,
  );
});
