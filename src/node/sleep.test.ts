/** Groups that nobody asks fall asleep: stories of whole clusters, in virtual time. */
import { expect, test, vi } from "vitest";
import { PEER_VERSION } from "../core/world.ts";
import { Story } from "../sim/stories.testkit.ts";

const awake = (story: Story): number =>
  story.cluster.hosts
    .flatMap((host) => host.node?.status().replicas ?? [])
    .filter(({ detail }) => !(detail as { readonly asleep: boolean }).asleep).length;

const asleep = (options: ConstructorParameters<typeof Story>[0] = {}): Story => {
  const story = new Story(options);
  story.until("all groups to sleep", () => awake(story) === 0, 10_000);
  return story;
};

test("idle groups quiesce and stay so, and any node answers the next request at once", () => {
  const story = asleep();
  story.pass(60_000);
  expect(awake(story)).toBe(0);
  const before = story.cluster.scheduler.now();
  expect(story.do("n1", "set a 1")).toBe("OK");
  expect(story.do("n2", "get a")).toBe("1");
  expect(story.cluster.scheduler.now() - before).toBeLessThan(100);
  expect(awake(story)).toBeGreaterThan(0);
  story.until("the group to sleep again", () => awake(story) === 0, 5000);
  // What is not linearizable is answered by the replica at hand, and wakes nobody.
  expect(story.do("n3", "get a", { consistency: "sequential" })).toBe("1");
  expect(awake(story)).toBe(0);
});

test("when a node dies, its quiesced shards fail over in the usual time and quiesce again", () => {
  const story = asleep();
  const lost = story.leaderOf("a");
  lost.crash("process");
  story.until("another leader", () => (story.findLeader("a") ?? lost) !== lost, 600);
  expect(story.findLeader("a")).not.toBe(lost);
  story.until("the others to sleep without it", () => awake(story) === 0, 5000);
  lost.start();
  story.ready(5000);
  story.until("all to sleep again", () => awake(story) === 0, 10_000);
  expect(story.do(lost.name, "set a 1")).toBe("OK");
});

test("a write at a follower detects the silently isolated leader of a quiesced group", () => {
  const story = asleep({ network: { silenceCloses: false } });
  const cut = story.leaderOf("a");
  const others = story.othersThan(cut);
  story.isolate(cut);
  story.ask(others[0]!.name, "set a 1");
  // The usual time, and once more: the other follower sleeps, and lets the leader show itself first.
  story.pass(2000);
  expect(story.do(others[1]!.name, "set a 2")).toBe("OK");
});

test("with too many active groups, requests leave none awake and cause no election", () => {
  const story = asleep({
    peerVersion: PEER_VERSION,
    raft: { maxActiveGroups: 0 },
    placement: { leadersFollowWrites: false },
  });
  const leaderChanges = (): unknown =>
    story.cluster.hosts.map(({ node }) => node!.metrics().counters["leader_changes_total"]);
  const keys = Array.from({ length: 12 }, (_, i) => `k${i}`);
  for (const key of keys) story.ask("n1", `set ${key} 0`);
  story.pass(3000);
  const before = leaderChanges();
  for (const key of keys) {
    expect(story.do("n1", `set ${key} 1`)).toBe("OK");
    story.pass(40);
    expect(awake(story)).toBe(0);
    story.pass(500);
    for (const { name } of story.cluster.hosts) expect(story.do(name, `get ${key}`)).toBe("1");
    story.pass(20);
    expect(awake(story)).toBe(0);
  }
  story.pass(3000);
  expect(leaderChanges()).toEqual(before);
});

/** Every shard has a key, and every node leads several times as many shards as may be awake. */
function crowded(): { story: Story; keys: string[] } {
  const story = asleep({
    peerVersion: PEER_VERSION,
    defaultShards: 36,
    raft: { maxActiveGroups: 4 },
    placement: { leadersFollowWrites: false },
  });
  const node = story.host("n1").node!;
  const names = Array.from({ length: 400 }, (_, i) => `k${i}`);
  const keys = [
    ...new Map(names.map((key) => [node.groupOfKey(new TextEncoder().encode(key), 0), key])).values(),
  ];
  for (const key of keys) story.ask("n1", `set ${key} 0`);
  story.pass(1000);
  return { story, keys };
}

test.each([
  ["writes", "set", true],
  ["reads at its leader", "get", true],
  ["reads at a follower", "get", false],
])("once few groups are active, %s keep a group awake again", (_, command, atLeader) => {
  const { story, keys } = crowded();
  const key = keys[0]!;
  const { name } = story.cluster.hosts.find((host) => (host === story.leaderOf(key)) === atLeader)!;
  const ask = (): void => {
    story.do(name, command === "set" ? `set ${key} 1` : `get ${key}`);
    story.pass(200);
  };
  ask();
  expect(awake(story)).toBe(0);
  for (let i = 0; i < 25; i++) ask();
  expect(awake(story)).toBe(3);
});

test("many groups written in turn, never at once, still quiesce after each write", () => {
  const { story, keys } = crowded();
  for (let i = 0; i < 6 * keys.length; i++) {
    story.do("n1", `set ${keys[i % keys.length]} 1`);
    story.pass(50);
    expect(awake(story)).toBe(0);
  }
});

test("an expired key is freed even while all groups are quiesced", () => {
  const story = asleep();
  story.do("n1", "set a 1 px 20000");
  const { group } = story.statusOf("n1").replicas.find(({ lastIndex, keyspace }) => {
    return keyspace === "default" && lastIndex > 1;
  })!;
  const lastIndex = (): number =>
    story.statusOf("n1").replicas.find((replica) => replica.group === group)!.lastIndex;
  story.pass(15_000);
  expect(awake(story)).toBe(0);
  const before = lastIndex();
  story.pass(6000);
  expect(lastIndex()).toBe(before + 1);
});

test("a failover right after a long stall of the nodes is nearly as quick as usual", () => {
  const story = new Story();
  for (const host of story.cluster.hosts) host.clock!.pause();
  story.pass(20_000);
  for (const host of story.cluster.hosts) host.clock!.resume();
  expect(story.do("n1", "set a 1")).toBe("OK");
  const lost = story.leaderOf("a");
  lost.crash("process");
  story.until("another leader", () => (story.findLeader("a") ?? lost) !== lost, 2500);
  expect(story.findLeader("a")).not.toBe(lost);
});

test("groups do not quiesce without a wiped node that opens its replicas late", () => {
  const story = asleep({ defaultShards: 3 });
  const host = story.host("n1");
  host.wipe();
  host.disk.setFaults({ syncLatency: { min: 3000, max: 3000 } });
  host.start();
  story.until("its shards", () => (host.node?.status().replicas.length ?? 0) > 1, 120_000);
  host.healDisk();
  story.pass(20_000);
  expect(host.node!.status().replicas.filter(({ leader }) => leader === null)).toEqual([]);
  expect(awake(story)).toBe(0);
});

test("with many active groups, a forwarded read wakes both nodes without an election", () => {
  const story = asleep({ peerVersion: PEER_VERSION, raft: { maxActiveGroups: 0 }, defaultShards: 1 });
  const follower = story.cluster.hosts.find((host) => host !== story.leaderOf("a"))!;
  const node = follower.node!;
  const leaderChanges = (): unknown => node.metrics().counters["leader_changes_total"];
  story.do(follower.name, "set a 1");
  story.pass(1000);
  const before = leaderChanges();
  // A follower that cannot write to its log leaves reads to the leader.
  vi.spyOn(node.running!.persister, "full", "get").mockReturnValue(true);
  for (let i = 0; i < 2; i++) {
    expect(story.do(follower.name, "get a")).toBe("1");
    story.pass(130);
  }
  story.pass(2000);
  expect(leaderChanges()).toBe(before);
});
