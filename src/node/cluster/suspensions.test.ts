/** Reads at a machine that wakes up after the others have gone on without it. */
import { describe, expect, test } from "vitest";
import type { Replication } from "../../core/replication/replications.ts";
import { PEER_VERSION } from "../../core/world.ts";
import type { ClusterOptions } from "../../sim/simulated-cluster.ts";
import { Story } from "../../sim/stories.testkit.ts";

const SUSPENDED_MS = 2500;
const LEASES = { raft: { lease: true } };

/** What the former leader answers to a linearizable read and to one of bounded staleness, before any news. */
function readsOnWaking(
  replication: Replication,
  wall: "put right" | "behind",
  options: Partial<ClusterOptions> = {},
): unknown[] {
  const story = new Story({ peerVersion: PEER_VERSION, defaultShards: 1, ...options });
  story.createKeyspace({ name: "c", replication, shards: 1 });
  expect(story.do("n1", "set c:a old")).toBe("OK");
  const sleeper = story.leaderOf("c:a");
  const { name } = sleeper;
  // So it could also grant itself a lease.
  story.admin(name, { type: "transfer-leader", group: story.statusOf(name).replicas[0]!.group, to: name });
  for (let i = 0; i < 5; i++) {
    story.pass(200);
    expect(story.do(name, "get c:a")).toBe("old");
  }
  story.isolate(sleeper);
  sleeper.clock!.suspend();
  const since = story.cluster.scheduler.now();
  story.pass(SUSPENDED_MS);
  expect(story.do(story.othersThan(sleeper)[0]!.name, "set c:a new")).toBe("OK");
  story.pass(200);
  sleeper.clock!.resume();
  if (wall === "behind") sleeper.clock!.jumpWall(since - story.cluster.scheduler.now());
  const asked = [
    story.ask(name, "get c:a"),
    story.ask(name, "get c:a", { consistency: "stale", maxStaleness: 100 }),
  ];
  story.pass(50);
  story.cluster.network.heal();
  return story.answers(asked);
}

describe.each(["raft", "primary", "chain", "active"] as const)("%s", (replication) => {
  test("a leader whose clocks show a suspension serves no stale read", () => {
    expect(readsOnWaking(replication, "put right", LEASES)).toEqual(["new", "new"]);
  });

  test("by default, a linearizable read is current even if no clock shows the suspension", () => {
    expect(readsOnWaking(replication, "behind")[0]).toBe("new");
  });
});

test("the extended lease of a leader with far followers ends with a suspension", () => {
  expect(
    readsOnWaking("raft", "put right", { ...LEASES, network: { delayMin: 120, delayMax: 121 } }),
  ).toEqual(["new", "new"]);
});
