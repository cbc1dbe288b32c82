/** A merging replica that has just been created has no data yet. */
import { expect, test } from "vitest";
import { Story } from "../stories.testkit.ts";

test.each(["stand-in", "new holder"])("a %s that is still opening forwards requests", (role) => {
  const story = new Story({ nodes: 4, defaultShards: 1 });
  story.admin("n1", {
    type: "keyspace-create",
    spec: { name: "q", replication: "quorum", quorum: { sloppy: true }, shards: 1 },
  });
  story.do("n1", "sadd q:set a", { quorum: 3 });
  const { group, replicas: holders } = story.host("n1").node!.keyspaces()[1]!.shardList[0]!;
  const { name, node } = story.cluster.hosts.find(
    (host) => !holders.includes(host.node!.running!.identity.node),
  )!;
  const { replicas } = node!.running!;
  if (role === "stand-in") replicas.standIn(group);
  else node!.admin({ type: "node-remove", node: `n${holders[0]}` }, () => undefined);
  story.until("the replica", () => replicas.get(group) !== undefined);
  expect(replicas.get(group)).toHaveProperty("isOpening", true);
  expect(story.do(name, "srem q:set a")).toBe(1);
});
