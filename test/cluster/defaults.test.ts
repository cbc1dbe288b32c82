/** A cluster as a new user starts it. Other tests choose shards and V8 options; this one does not. */
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "./cluster.testkit.ts";
import { Writers } from "./writers.testkit.ts";

test("with default options, writes go on when the leader is killed, and none is lost", async () => {
  const cluster = await TestCluster.create(3, { defaults: true });
  onTestFinished(() => cluster.end());
  cluster.start();
  await cluster.untilReady();
  const writers = new Writers(cluster, 6);
  await Promise.all(cluster.nodes.map((node) => writers.untilMore(30, node)));

  const leader = await cluster.leaderOf("default");
  await leader.signal("SIGKILL");
  const others = cluster.nodes.filter((node) => node !== leader);
  await Promise.all(others.map((node) => writers.untilMore(30, node)));

  leader.start();
  await writers.pacedDuring(cluster.untilWhole());
  await writers.untilMore(30, leader);
  await writers.stop();
  for (const node of cluster.nodes) expect(await writers.missing(node)).toEqual([]);
});
