/** The minimum of replicas in sync, and promotion: stories of whole clusters, in virtual time. */
import { describe, expect, test, vi } from "vitest";
import { HISTORY_LEAP } from "../../../core/replication/recovery-leap.ts";
import type { SimulatedHost } from "../../../sim/simulated-host.ts";
import { decodePeerFrame } from "../../network/peers/frames.ts";
import { KINDS, ViewStory } from "./views.testkit.ts";

const REFUSED = /^CLUSTERDOWN c\/0 takes no writes: it needs \d of its \d replicas in sync.*It was not done/;

/** Kills them one after the other, so that the view can shrink in between. */
function killInTurn(story: ViewStory, hosts: readonly SimulatedHost[]): void {
  for (const host of hosts) {
    host.crash("process");
    story.pass(2000);
  }
}

function loseDisk(host: SimulatedHost): void {
  host.crash("process");
  host.wipe();
}

/** Enough for the log to be compacted, so that who has missed it needs a snapshot. */
function writeMuch(story: ViewStory): void {
  for (let i = 1; i <= 100; i++) expect(story.do(story.witness.name, "incr c:a")).toBe(i);
  story.pass(3000);
}

describe.each(Object.entries(KINDS))("%s", (_name, choice) => {
  test("one replica of three takes no writes; when its disk is lost, the other two go on with everything", () => {
    const story = new ViewStory(choice);
    const [first, second, third] = story.holders as [SimulatedHost, SimulatedHost, SimulatedHost];
    killInTurn(story, [third]);
    writeMuch(story);
    killInTurn(story, [second]);
    expect(story.do(first.name, "incr c:a")).toMatch(REFUSED);
    expect(story.do(story.witness.name, "incr c:a")).toMatch(REFUSED);
    expect(story.problem("too-few-in-sync")).toMatchObject({ severity: "critical" });
    expect(story.gauge("shards_below_min_in_sync")).toBe(1);

    loseDisk(first);
    second.start();
    third.start();
    story.pass(1000);
    story.untilInSync(2);
    expect(story.do(third.name, "incr c:a")).toBe(101);
    first.start();
    story.untilInSync(3);
    expect(story.do(first.name, "get c:a")).toBe("101");
  });

  test("when the only in-sync replica is lost, doctor reports it and promotion recovers", () => {
    const story = new ViewStory({ ...choice, minInSync: 1 });
    const [first, second, third] = story.holders as [SimulatedHost, SimulatedHost, SimulatedHost];
    const promote = () =>
      story.admin(story.witness.name, { type: "shard-promote", name: "c", shard: 0, node: second.name });
    killInTurn(story, [third]);
    expect(story.do(first.name, "set c:a kept")).toBe("OK");
    story.pass(100);
    killInTurn(story, [second]);
    expect(story.do(first.name, "set c:a lost")).toBe("OK");
    expect(story.problem("below-majority")?.text).toContain(`stored by ${first.name} only`);
    expect(story.gauge("shards_below_majority")).toBe(1);
    expect(promote()).toMatchObject({ ok: false, code: "contradiction" });
    // Its state on disk shows the write, and has to be replaced when it returns.
    story.pass(5000);

    first.crash("process");
    second.start();
    third.start();
    story.pass(4000);
    expect(story.problem("no-current-replica")?.advice).toMatch(/^No failover.*kvorum keyspace promote c/);
    expect(story.do(second.name, "set c:a 1")).toMatch(/latest writes are not available.*It was not done/);
    expect(promote()).toMatchObject({ ok: true });
    story.untilInSync(2);
    expect(story.do(third.name, "append c:a !")).toBe(5);
    // The versions of the lost writes are not given out again.
    story.pass(100);
    const { applier } = second.node!.running!.replicas.ordered(story.shardAt(second).group)!;
    expect(applier.commandNumber).toBeGreaterThan(HISTORY_LEAP);

    first.start();
    story.untilInSync(3);
    expect(story.do(first.name, "get c:a", { consistency: "stale" })).toBe("kept!");
    expect(story.logged.join("\n")).toMatch(/acknowledged writes are lost.*"writes":1/);
  });
});

test.each(["ack majority", "chain"])(
  "%s, three nodes: one dies while another catches up, and writes wait until two disks have them",
  (kind) => {
    const story = new ViewStory(KINDS[kind]!, 3);
    const [first, second, third] = story.holders as [SimulatedHost, SimulatedHost, SimulatedHost];
    killInTurn(story, [third]);
    writeMuch(story);
    third.disk.setFaults({ syncLatency: { min: 150, max: 150 } });
    third.start();
    story.until("it to be ready", () => third.node?.ready === true);
    expect(story.inSync(first).replicas).toHaveLength(2);
    second.crash("process");
    story.until("a write", () => story.do(first.name, "set c:a last") === "OK");
    loseDisk(first);
    third.healDisk();
    second.start();
    story.pass(3000);
    expect(story.do(second.name, "get c:a")).toBe("last");
  },
);

test.each(["ack majority", "answer uniform"])(
  "%s: three replicas of five all have to store a write",
  (kind) => {
    const story = new ViewStory({ ...KINDS[kind]!, replicas: 5 });
    killInTurn(story, story.holders.slice(3));
    story.untilInSync(3);
    story.holders[2]!.disk.setFaults({ syncLatency: { min: 200, max: 200 } });
    const asked = story.ask(story.holders[0]!.name, "set c:a 1");
    story.pass(150);
    expect(asked.done).toBe(false);
    story.pass(300);
    expect(asked.answer).toBe("OK");
  },
);

test("a chain of five continues with one current replica and two lagging ones", () => {
  const story = new ViewStory({ replication: "chain", replicas: 5 });
  const [, , ...others] = story.holders;
  killInTurn(story, others.slice(1));
  writeMuch(story);
  for (const host of story.holders.slice(0, 2)) host.crash("process");
  for (const host of others.slice(1)) host.start();
  story.pass(5000);
  expect(story.do(others[2]!.name, "incr c:a")).toBe(101);
});

test("where the primary alone is enough, it goes on alone, but not for a write that asks for a majority", () => {
  const story = new ViewStory({ replication: "primary", ack: "primary" });
  const [first, second, third] = story.holders as [SimulatedHost, SimulatedHost, SimulatedHost];
  killInTurn(story, [third]);
  expect(story.do(first.name, "set c:a 1", { ack: "majority" })).toBe("OK");
  second.crash("process");
  expect(story.do(first.name, "set c:a 2", { ack: "majority" })).toMatch(/^UNKNOWN .*fewer are in sync/);
  story.untilInSync(1);
  expect(story.do(first.name, "set c:a 3", { ack: "majority" })).toMatch(/^NOQUORUM.*It was not done/);
  expect(story.do(first.name, "set c:a 4")).toBe("OK");
});

test("a write that asks for a majority is not acknowledged by one disk while it waits to be repeated", () => {
  const story = new ViewStory({ replication: "primary", ack: "primary" });
  const [first, second, third] = story.holders as [SimulatedHost, SimulatedHost, SimulatedHost];
  killInTurn(story, [third]);
  second.crash("process");
  // The node repeats a write only when the others that are under way have been answered.
  const asked = [story.ask(first.name, "set c:a 1", { ack: "majority" }), story.ask(first.name, "set c:b 1")];
  expect(story.answers(asked)).toEqual([expect.stringMatching(/^UNKNOWN/), "OK"]);
});

test("the minimum is lowered and raised while replicas are down", () => {
  const story = new ViewStory(KINDS["chain"]!);
  killInTurn(story, story.holders.slice(1));
  const write = (): unknown => {
    story.pass(1500);
    return story.do(story.witness.name, "incr c:a");
  };
  expect(write()).toMatch(REFUSED);
  expect(story.alter({ minInSync: 4 })).toMatchObject({ ok: false, code: "contradiction" });
  expect(story.alter({ minInSync: 1 })).toMatchObject({ ok: true });
  expect(write()).toBe(1);
  expect(story.alter({ minInSync: "majority" })).toMatchObject({ ok: true });
  expect(write()).toMatch(REFUSED);
  story.holders[2]!.start();
  story.untilInSync(2);
  expect(write()).toBe(2);
});

test.each([
  ["ack majority", 2],
  ["answer uniform", 2],
  ["ack all", 1],
  ["chain", 1],
])("%s, created by 0.2.0, needs %i of three replicas after the upgrade", (kind, minimum) => {
  const story = new ViewStory(KINDS[kind]!, 3, { peerVersion: 4 });
  for (const host of story.cluster.hosts) {
    host.crash("process");
    host.peerVersion = 5;
    host.start();
    story.ready();
  }
  story.until("the upgrade", () => story.shardAt(story.witness).inSync !== undefined);
  expect(story.inSync().minimum).toBe(minimum);
  expect(story.do("n1", "incr c:a")).toBe(1);
});

test("an explicit minInSync survives migration and ack changes; the default adapts", () => {
  const story = new ViewStory({ replication: "primary", ack: "all" }, 3);
  expect(story.alter({ ack: "primary" })).toMatchObject({ ok: true });
  story.pass(100);
  expect(story.inSync().minimum).toBe(1);
  expect(story.alter({ minInSync: 3 })).toMatchObject({ ok: true });
  expect(story.alter({ ack: "majority" })).toMatchObject({ ok: true });
  story.admin("n1", { type: "migration-start", name: "c", to: { replication: "chain" } });
  story.until("the migration", () =>
    story.witness.node!.keyspaces().some((each) => each.replication === "chain"),
  );
  expect(story.inSync().minimum).toBe(3);
});

test("an old chain head that sees another view right after a promotion gives up its state", () => {
  const story = new ViewStory({ replication: "chain", minInSync: 1 });
  const [head, second, third] = story.holders as [SimulatedHost, SimulatedHost, SimulatedHost];
  story.leadSystemGroupAt(story.witness);
  killInTurn(story, [third, second]);
  expect(story.do(head.name, "set c:a lost")).toBe("OK");
  // Like a head that has just returned, it follows the catalog, but has no lease and feeds no replica.
  const replica = head.node!.running!.replicas.get(story.shardAt(head).group)!;
  const deafness = vi.spyOn(replica, "onMessage").mockReturnValue();
  const leader = story.witness.node!.running!;
  const onFrame = leader.onFrame.bind(leader);
  leader.onFrame = (from, bytes) => {
    if (from !== head.node!.running!.identity.node || decodePeerFrame(bytes).kind !== "lease")
      onFrame(from, bytes);
  };
  story.pass(1000);
  second.start();
  third.start();
  story.pass(4000);
  const promotion = { type: "shard-promote", name: "c", shard: 0, node: second.name } as const;
  story.witness.node!.admin(promotion, ({ ok }) => expect(ok).toBe(true));
  expect(story.alter({ minInSync: 2 })).toMatchObject({ ok: true });
  story.untilInSync(2);
  for (let i = 0; i < 3; i++) story.do(second.name, "incr c:b");
  leader.onFrame = onFrame;
  deafness.mockRestore();
  story.untilInSync(3);
  expect(story.do(head.name, "get c:a", { consistency: "stale" })).toBe("0");
});
