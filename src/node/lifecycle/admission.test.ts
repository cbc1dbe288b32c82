import { expect, test } from "vitest";
import { PEER_VERSION } from "../../core/world.ts";
import { SimulatedCluster } from "../../sim/simulated-cluster.ts";
import { Story } from "../../sim/stories.testkit.ts";

test("a node that asks to join while the founder starts does not get the founder's id", () => {
  for (const seed of [1, 2, 3]) {
    const disk = { syncLatency: { min: 50, max: 150 } };
    const cluster = new SimulatedCluster({
      seed,
      nodes: 1,
      defaultShards: 1,
      peerVersion: PEER_VERSION,
      disk,
    });
    for (const name of ["n2", "n3"]) cluster.addHost(name, ["n1"]);
    cluster.start();
    expect(cluster.untilReady(20_000)).toBe(true);
    expect(new Set(cluster.hosts.map(({ node }) => node!.status().id))).toEqual(new Set([1, 2, 3]));
  }
});

test("a node that cannot join for lack of a majority says so, and joins once there is one", () => {
  const story = new Story({ peerVersion: PEER_VERSION, defaultShards: 1 });
  for (const name of ["n1", "n2"]) story.host(name).crash("process");
  const joiner = story.cluster.addHost("n4", ["n3"]);
  joiner.start();
  story.pass(10_000);
  expect(joiner.node!.status().waiting?.reason).toContain("it runs, but no majority");
  story.host("n1").start();
  story.pass(10_000);
  expect(joiner.node!.status().ready).toBe(true);
});
