/** Settings of the cluster and the maintenance mark: stories in virtual time. */
import { expect, test } from "vitest";
import type { AdminResult } from "../../api/admin.ts";
import type { SettingName, SettingValue } from "../../api/settings.ts";
import type { WatchedChange } from "../../api/watch.ts";
import { SYSTEM_GROUP } from "../../core/ids.ts";
import { Growth } from "./growth.testkit.ts";

const set = (story: Growth, name: SettingName, value: SettingValue | null): AdminResult =>
  story.admin(story.witness, { type: "setting-change", name, value });

const mark = (story: Growth, node: string, on: boolean): AdminResult =>
  story.admin(story.witness, { type: "node-maintenance", node, on });

test("a setting overrides the options, outlasts a crash of all nodes, and can be reset", () => {
  const story = new Growth({ nodes: 4, placement: { replaceAfter: 1000 } });
  story.host("n2").crash();
  expect(set(story, "placement.replaceAfter", 0).ok).toBe(true);
  for (const name of ["n1", "n3", "n4"]) story.host(name).crash();
  for (const name of ["n2", "n3", "n4"]) story.host(name).start();
  story.pass(10_000);
  expect(story.statusOf("n2").settings).toContainEqual({
    name: "placement.replaceAfter",
    cluster: 0,
    node: 1000,
  });
  expect(story.statusOf("n2").nodes[0]!.lost).toBeUndefined();
  set(story, "placement.replaceAfter", null);
  story.eventually("the verdict", () => story.statusOf("n2").nodes[0]!.lost === true);
  expect(mark(story, "n1", true)).toMatchObject({ code: "contradiction" });
});

test("all reachable nodes act on a setting before it is acknowledged", () => {
  const story = new Growth({});
  const seen = new Map<string, unknown>();
  for (const { name, node } of story.cluster.hosts)
    node!.catalog.onChange(() => void seen.set(name, node!.catalog.settings()["limits.maxShards"]));
  set(story, "limits.maxShards", 2);
  expect([...seen.values()]).toEqual([2, 2, 2]);
  expect(() => story.createKeyspace({ name: "a", shards: 2 })).toThrow("its limit is 2");
});

test.each(["raft", "quorum", "paxos"] as const)(
  "%s: settings pause moves, and set their rate",
  (replication) => {
    const story = new Growth({ nodes: 1, node: { defaultKeyspace: { replication } } });
    story.write("", 10_000);
    set(story, "placement.movesPerNode", 0);
    set(story, "placement.snapshotRateBytes", 30_000);
    story.add("n2");
    story.pass(3000);
    expect(story.holders("default")).toEqual(["n1"]);
    const began = story.cluster.scheduler.now();
    set(story, "placement.movesPerNode", 1);
    story.settle();
    expect(story.cluster.scheduler.now() - began).toBeGreaterThan(3000);
  },
);

test.each(["raft", "primary"] as const)(
  "%s: a node under maintenance leads nothing, and is replaced only after it",
  (replication) => {
    const story = new Growth({
      nodes: 5,
      defaultShards: 5,
      placement: { replaceAfter: 3000 },
      node: { defaultKeyspace: { replication } },
    });
    story.write("");
    const leads = (): boolean =>
      story.statusOf("n1").replicas.some(({ group, leader }) => group !== SYSTEM_GROUP && leader === 1);
    story.eventually("a leadership", leads);
    expect(mark(story, "n1", true).ok).toBe(true);
    story.eventually("the hand-over", () => !leads());
    story.pass(8000);
    expect(leads()).toBe(false);
    story.host("n1").crash();
    story.pass(10_000);
    expect(story.statusOf("n5").nodes[0]).toMatchObject({ maintenance: true, up: false });
    expect(story.placement.nodes[0]).toMatchObject({ before: 3, after: 3 });
    mark(story, "n1", false);
    story.eventually("the repair", () => story.placement.nodes[0]!.before === 0);
    story.settle();
    story.expectKept("");
  },
);

test("a node that is down for maintenance can be removed", () => {
  const story = new Growth({ nodes: 4, node: { defaultKeyspace: { replication: "gossip" } } });
  mark(story, "n1", true);
  story.host("n1").crash();
  story.pass(2000);
  expect(story.admin("n4", { type: "node-remove", node: "n1" }).ok).toBe(true);
  story.eventually("its departure", () => story.statusOf("n4").nodes.length === 3);
});

test("a node without a replica reports the causes of changes", () => {
  const story = new Growth({ nodes: 4 });
  const node = story.host("n4").node!;
  expect(story.holders("default")).not.toContain("n4");
  const changes: WatchedChange[] = [];
  node.watch(
    node.shards()[0]!.group,
    { causes: true },
    {
      onStart: () => undefined,
      onEvents: (events) => void changes.push(...events.flatMap((event) => event.changes)),
      onEnd: (error) => expect.unreachable(error),
    },
  );
  story.pass(1000);
  story.do("n1", "lpush k v");
  story.do("n1", "expire k 100");
  story.until("both changes", () => changes.length === 2);
  expect(changes.map((change) => change.kind === "set" && change.cause?.command)).toEqual([
    "lpush",
    "expire",
  ]);
});
