/** Transfers of leadership that meet another one, or a node that is slow. */
import { expect, test } from "vitest";
import { type GroupId, SYSTEM_GROUP } from "../../core/ids.ts";
import type { SimulatedHost } from "../../sim/simulated-host.ts";
import { Story } from "../../sim/stories.testkit.ts";
import type { AdminResult } from "../../api/admin.ts";
import { WideStory } from "../wide-area.testkit.ts";

function busyShard(): { story: Story; group: GroupId; leader: SimulatedHost; others: SimulatedHost[] } {
  const story = new Story({ defaultShards: 1 });
  story.pass(5000);
  const leader = story.leaderOf("a");
  expect(story.do(leader.name, "set a 1")).toBe("OK");
  const group = leader.node!.groupOfKey(new TextEncoder().encode("a"), 0)!;
  return { story, group, leader, others: story.cluster.hosts.filter((host) => host !== leader) };
}

test("a leader transfer requested during another one runs after it", () => {
  const { story, group, leader, others } = busyShard();
  const results: AdminResult[] = [];
  for (const { name } of others)
    leader.node!.admin({ type: "transfer-leader", group, to: name }, (result) => results.push(result));
  story.until("both answers", () => results.length === 2);
  expect(results).toMatchObject([{ ok: true }, { ok: true }]);
  expect(story.leaderOf("a")).toBe(others[1]);
});

test("a target that stalls for longer than an election still becomes leader", () => {
  const { story, group, leader, others } = busyShard();
  const transferee = others[0]!;
  transferee.clock!.pause();
  story.cluster.scheduler.after(1100, () => transferee.clock!.resume());
  expect(story.admin(leader.name, { type: "transfer-leader", group, to: transferee.name })).toMatchObject({
    ok: true,
  });
  expect(story.leaderOf("a")).toBe(transferee);
});

test("a transfer to an unresponsive node is abandoned within 2.5 s, and writes resume", () => {
  const { story, group, leader, others } = busyShard();
  others[0]!.clock!.pause();
  const from = story.cluster.scheduler.now();
  const result = story.admin(leader.name, { type: "transfer-leader", group, to: others[0]!.name });
  expect(result).toMatchObject({ ok: false, code: "timeout" });
  expect(story.cluster.scheduler.now() - from).toBeLessThan(2500);
  expect(story.do(leader.name, "set a 2")).toBe("OK");
});

test.each(["primary", "chain", "active"] as const)(
  "%s goes on when the node that was told to take over the system group has died",
  (replication) => {
    const story = new Story({ defaultShards: 1 });
    story.createKeyspace({ name: "c", replication, shards: 1 });
    story.pass(5000);
    const leader = story.cluster.hosts.find(({ name }) =>
      story.statusOf(name).replicas.some(({ group, role }) => group === SYSTEM_GROUP && role === "leader"),
    )!;
    const target = story.othersThan(leader)[0]!;
    target.clock!.pause();
    leader.node!.admin({ type: "transfer-leader", group: SYSTEM_GROUP, to: target.name }, () => undefined);
    story.pass(300);
    target.crash("process");
    story.pass(3000);
    expect(story.do(leader.name, "set c:a 1")).toBe("OK");
  },
);

test.each(["the target", "a third node"])(
  "a transfer between regions survives view changes caused by a stall of %s",
  (who) => {
    const story = new WideStory(150, ["primary"]);
    story.startClients();
    story.pass(1000);
    const leader = story.leaderIn("primary")!;
    const group = leader.node!.groupOfKey(new TextEncoder().encode("primary:"), 0)!;
    const stalled = story.othersThan(leader).find((host) => host !== story.systemLeader)!;
    const transferee =
      who === "the target" ? stalled : story.othersThan(leader).find((host) => host !== stalled)!;
    stalled.clock!.pause();
    story.cluster.scheduler.after(1200, () => stalled.clock!.resume());
    story.pass(1300);
    expect(story.admin(leader.name, { type: "transfer-leader", group, to: transferee.name })).toMatchObject({
      ok: true,
    });
    story.pass(1500);
    expect(story.leaderIn("primary")).toBe(transferee);
  },
);
