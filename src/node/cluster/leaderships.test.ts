/** Leaderships find the node through which the requests come: stories of whole clusters, in virtual time. */
import { describe, expect, test } from "vitest";
import { extent } from "../../../test/extent.ts";
import { PEER_VERSION } from "../../core/world.ts";
import type { GroupId } from "../../core/ids.ts";
import type { LeadershipInfo } from "../../api/status.ts";
import { type ExplainedLeader, explainLeaders } from "../report/explain-leader.ts";
import { SEAT_RULES } from "../../core/placement/leader-seat.ts";
import type { SimulatedHost } from "../../sim/simulated-host.ts";
import { Story } from "../../sim/stories.testkit.ts";
import { partitions } from "../../sim/world/network-faults.ts";
import { commandCall } from "../../sim/operations/workload.ts";

const SHARDS = 8;

/** Two keys of each shard of a keyspace: of `default`, unless a prefix names another. */
function keysOf(story: Story, prefix = "", shards = SHARDS): string[] {
  const node = story.host("n1").node!;
  const found = new Map<GroupId, string[]>();
  for (let i = 0; found.size < shards || [...found.values()].some((keys) => keys.length < 2); i++) {
    const key = `${prefix}${i * 37}`;
    const group = node.groupOfKey(new TextEncoder().encode(key), 0)!;
    const keys = found.get(group) ?? [];
    if (keys.length < 2) found.set(group, [...keys, key]);
  }
  return [...found.values()].flat();
}

/** How many shards of the keyspace `default` each node leads. */
function leading(story: Story): number[] {
  return story.cluster.hosts.map(
    (host) =>
      host.node?.status().replicas.filter(({ role, group }) => role === "leader" && group > 0).length ?? 0,
  );
}

/** Looks now and then: what it asks takes long, compared with what happens in between. */
function settled(story: Story, leaders: string, limit: number): string {
  for (let passed = 0; passed < limit && leading(story).join() !== leaders; passed += 200) story.pass(200);
  return leading(story).join();
}

/** What this node can tell of the leaders of the keyspace `default`. */
function explained(story: Story, host: string): readonly ExplainedLeader[] {
  const node = story.host(host).node!;
  const keyspace = node.keyspaces()[0]!;
  let found: readonly LeadershipInfo[] | null = null;
  const groups = keyspace.shardList.map(({ group }) => group);
  node.leaderships(groups, (leaderships) => (found = leaderships));
  story.until("the leaders' answers", () => found !== null, 2000);
  return explainLeaders(keyspace, found!, (id) => `n${id}`);
}

const isSpread = (story: Story) => [...leading(story)].sort().join() === "2,3,3";

/** Closed loops of increments on all shards through one node, until stopped. Counts what was acknowledged. */
function load(
  story: Story,
  host: string,
  command: "incr" | "get" = "incr",
  pause = command === "get" ? 25 : 150,
) {
  const counted = { acknowledged: new Map<string, number>(), refused: [] as string[], stopped: false };
  const node = story.host(host).node!;
  for (const key of keysOf(story)) {
    const again = (): void => {
      if (counted.stopped) return;
      node.execute(commandCall(command, key), {}, (reply) => {
        if (reply instanceof Error || (typeof reply !== "number" && command === "incr"))
          counted.refused.push(JSON.stringify(reply));
        else counted.acknowledged.set(key, (counted.acknowledged.get(key) ?? 0) + 1);
        story.cluster.scheduler.after(pause, again);
      });
    };
    again();
  }
  return counted;
}

const WITH_VIEWS = ["primary", "chain", "active"] as const;

describe.each(WITH_VIEWS.slice(0, extent({ gate: 2, soak: WITH_VIEWS.length })))(
  "leaders chosen by views: %s",
  (replication) => {
    const GROUPS = 6;

    function withKeyspace(): Story {
      const story = new Story({ defaultShards: 1, peerVersion: PEER_VERSION });
      const spec = { name: "k", replication, shards: GROUPS, replicas: 3 } as const;
      expect(story.admin("n1", { type: "keyspace-create", spec })).toMatchObject({ ok: true });
      story.pass(3000);
      return story;
    }

    /** How many shards each node leads. */
    const led = (story: Story): readonly number[] =>
      story.cluster.hosts.map(({ node }) => {
        const replicas = node?.status().replicas ?? [];
        return replicas.filter(({ role, keyspace }) => role === "leader" && keyspace === "k").length;
      });

    test("leaderships follow writers, not readers, and the reason is explained", () => {
      const story = withKeyspace();
      expect(led(story)).toEqual([2, 2, 2]);
      const keys = keysOf(story, "k:", GROUPS);
      let isOn = true;
      const ask = (host: string, name: string, key: string): void => {
        if (!isOn) return;
        const args = name === "set" ? [key, "1"] : [key];
        story.host(host).node!.execute(commandCall(name, ...args), {}, (reply) => {
          expect(reply).not.toBeInstanceOf(Error);
          story.cluster.scheduler.after(100, () => ask(host, name, key));
        });
      };
      for (const key of keys) ask("n2", "set", key);
      // In a chain each replica answers them alone.
      if (replication === "chain") for (const key of keys) for (let i = 0; i < 3; i++) ask("n1", "get", key);
      story.pass(12_000);
      expect(led(story)).toEqual([0, 6, 0]);
      const groups = story
        .host("n1")
        .node!.keyspaces()
        .find(({ name }) => name === "k")!;
      let found: readonly LeadershipInfo[] = [];
      story.host("n1").node!.leaderships(
        groups.shardList.map(({ group }) => group),
        (leaderships) => (found = leaderships),
      );
      story.until("the leaders' answers", () => found.length === GROUPS);
      expect(explainLeaders(groups, found, (id) => `n${id}`)[0]!.text).toMatch(
        /^The requests come 100% through n2 .*: most of them come through this node/,
      );
      isOn = false;
    });

    test("a node that was lost gets its share back when it returns, once", () => {
      const story = withKeyspace();
      const lost = story.host("n2");
      lost.crash("process");
      story.pass(2000);
      expect(led(story)[1]).toBe(0);
      lost.start();
      story.ready();
      story.pass(15_000);
      expect(led(story)).toEqual([2, 2, 2]);
      const epochs = (): unknown =>
        lost
          .node!.status()
          .replicas.filter(({ keyspace }) => keyspace === "k")
          .map(({ term }) => term);
      const before = epochs();
      story.pass(30_000);
      expect(epochs()).toEqual(before);
    });
  },
);

describe("requests through one node", () => {
  test("given leaders spread over three nodes, when all writes come through n2, then n2 leads every shard, and nothing is refused", () => {
    const story = new Story();
    story.pass(10_000);
    const before = leading(story).join();
    expect(isSpread(story)).toBe(true);
    const writes = load(story, "n2");
    expect(settled(story, "0,8,0", 10_000)).toBe("0,8,0");
    story.pass(1000);
    const why = explained(story, "n3");
    expect(why.map(({ leader }) => leader)).toEqual(Array.from({ length: SHARDS }, () => "n2"));
    expect(why[0]!.text).toMatch(/^The requests come 100% through n2 \(of [\d.]+ a second\): most of them/);
    expect(why[0]!.leadership).toMatchObject({ leader: 2, wanted: 2, reason: "near", follows: true });
    writes.stopped = true;
    story.pass(1000);
    expect(writes.refused).toEqual([]);
    for (const key of keysOf(story))
      expect(story.do("n1", `get ${key}`)).toBe(String(writes.acknowledged.get(key)));
    const moves = story.cluster.hosts.map((host) => host.node!.metrics().counters);
    expect(moves.map((counters) => counters["leader_moves_requests_total"]).sort()).toEqual([0, 2, 3]);

    // They linger for half a minute, in case the writes come back; then they go where they are preferred.
    story.pass(20_000);
    expect(leading(story)).toEqual([0, 8, 0]);
    expect(explained(story, "n2").map(({ text }) => text)).toContainEqual(
      expect.stringMatching(/more until recently: the leadership stays for [\d.]+ s, then moves to n[13]\./),
    );
    expect(settled(story, before, 20_000)).toBe(before);
  });

  test("linearizable reads draw leaders as well", () => {
    const story = new Story();
    story.pass(10_000);
    load(story, "n3", "get");
    expect(settled(story, "0,0,8", 10_000)).toBe("0,0,8");
  });

  test("an overloaded node gets no more leaderships until it recovers", () => {
    const story = new Story();
    story.pass(10_000);
    const before = leading(story).join();
    story.host("n2").loopLag = 300;
    load(story, "n2");
    story.pass(15_000);
    expect(leading(story).join()).toBe(before);
    expect(explained(story, "n1")[0]!.text).toMatch(
      /^n2 should lead, as the requests come 100% through n2 .*but is much busier/,
    );
    story.host("n2").loopLag = 0;
    expect(settled(story, "0,8,0", 10_000)).toBe("0,8,0");
  });

  test("no leadership moves when the feature is off", () => {
    const story = new Story({ placement: { leadersFollowWrites: false } });
    story.pass(10_000);
    const before = leading(story);
    load(story, "n2");
    story.pass(25_000);
    expect(leading(story)).toEqual(before);
    expect(explained(story, "n1")[0]!.text).toContain("placement.leadersFollowWrites is off");
  });

  test("an unreachable leader is named, and no reason is made up for it", () => {
    const story = new Story();
    story.pass(10_000);
    story.cluster.network.block(partitions.isolate(["n1", "n2", "n3"], "n3"));
    const lost = explained(story, "n1").filter(({ leadership }) => leadership === null);
    expect(lost.map(({ leader, text }) => `${leader}: ${text}`)).toEqual([
      "n3: The leader did not answer when asked for the reason.",
      "n3: The leader did not answer when asked for the reason.",
    ]);
  });

  test("with light and even traffic, leaders stay spread", () => {
    const story = new Story();
    story.pass(10_000);
    const before = leading(story);
    for (const host of ["n1", "n2", "n3"]) load(story, host, "incr", 1000);
    story.pass(20_000);
    expect(leading(story)).toEqual(before);
  });
});

describe("the shards of one keyspace", () => {
  const SIBLINGS = 4;
  const rules = { ...SEAT_RULES, togetherRate: 20 };

  function started(): Story {
    const story = new Story({ defaultShards: SIBLINGS, peerVersion: PEER_VERSION, placement: { rules } });
    story.pass(10_000);
    expect(leading(story).sort()).toEqual([1, 1, 2]);
    return story;
  }

  /** Eight writes a second to each shard, through the node that `through` names. */
  function write(story: Story, through: (key: string) => SimulatedHost | undefined, isDirect: boolean): void {
    for (const key of keysOf(story, "", SIBLINGS)) {
      const again = (): void => {
        through(key)?.node!.execute(commandCall("incr", key), { isDirect }, (reply) =>
          expect(reply).toBeTypeOf("number"),
        );
        story.cluster.scheduler.after(250, again);
      };
      again();
    }
  }

  const atLeaders = (story: Story): void => write(story, (key) => story.findLeader(key), true);
  const moves = (story: Story): number =>
    story.cluster.hosts.reduce(
      (sum, { node }) => sum + node!.metrics().counters["leader_moves_requests_total"]!,
      0,
    );

  test("share a leader until it is saturated, and again once the load has fallen", () => {
    const story = started();
    const home = story.cluster.hosts[leading(story).indexOf(2)]!;
    atLeaders(story);
    story.pass(7500);
    expect(explained(story, "n1").map(({ text }) => text)).toContainEqual(
      expect.stringContaining(`to ${home.name}, which leads most shards of the keyspace`),
    );
    story.pass(5000);
    expect(leading(story).sort()).toEqual([0, 0, 4]);

    home.busyShare = 0.9;
    story.pass(12_000);
    expect(leading(story).sort()).toEqual([1, 1, 2]);
    // The relief is no reason to gather again, even if the work was all reads.
    home.busyShare = 0.3;
    story.pass(40_000);
    expect(moves(story)).toBe(4);

    home.busyShare = 0.2;
    story.pass(40_000);
    expect(leading(story).sort()).toEqual([0, 0, 4]);
  });

  test("leave a saturated node, though all requests come through it", () => {
    const story = started();
    write(story, () => story.host("n2"), false);
    expect(settled(story, "0,4,0", 12_000)).toBe("0,4,0");
    story.host("n2").busyShare = 1;
    story.pass(40_000);
    expect(leading(story)).toEqual([1, 2, 1]);
  });

  test.each([
    ["never leave clients that stay at their nodes", false, 0],
    ["come back for good to typed clients that cannot follow", true, 4],
  ])("%s", (_title, isDirect, expected) => {
    const story = started();
    const before = leading(story);
    const hosts = new Map(keysOf(story, "", SIBLINGS).map((key) => [key, story.leaderOf(key)]));
    write(story, (key) => hosts.get(key), isDirect);
    story.pass(50_000);
    expect([leading(story), moves(story)]).toEqual([before, expected]);
  });

  test("stay where an operator has put them", () => {
    const story = started();
    const { group } = explained(story, "n1")[0]!;
    atLeaders(story);
    story.pass(12_000);
    const other = story.cluster.hosts[leading(story).indexOf(0)]!;
    const request = { type: "transfer-leader", group: group as GroupId, to: other.name } as const;
    expect(story.admin("n1", request)).toMatchObject({ ok: true });
    story.pass(25_000);
    expect(leading(story).sort()).toEqual([0, 1, 3]);
  });
});
