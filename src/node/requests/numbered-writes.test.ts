/** Writes without a session at a node that stays up: done once, in order, and answered, through failovers. */
import { describe, expect, test } from "vitest";
import { extent } from "../../../test/extent.ts";
import type { KeyspaceDeclaration } from "../../api/keyspaces.ts";
import { groupId, nodeId } from "../../core/ids.ts";
import { VirtualClock } from "../../io/world/clocks.testkit.ts";
import type { SimulatedHost } from "../../sim/simulated-host.ts";
import type { Asked, Story } from "../../sim/stories.testkit.ts";
import { link } from "../../sim/world/network-faults.ts";
import type { Request } from "../replicas/request.ts";
import { NumberedWrites } from "./numbered-writes.ts";
import { TransactionStory } from "./transactions/transactions.testkit.ts";

const PROTOCOLS: readonly Omit<KeyspaceDeclaration, "name">[] = [
  { replication: "raft" },
  { replication: "primary" },
  { replication: "chain" },
  { replication: "active", answer: "uniform" },
];
const SCRIPT = "eval return(redis.call('incr',KEYS[1])) 1";

const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1);

/** Whatever its role is called in the keyspace's protocol. */
function leaderOf(story: Story): SimulatedHost {
  const node = story.cluster.hosts.find(({ isUp }) => isUp)!.node!;
  const id = node.leaderOf(node.groupOfKey(new TextEncoder().encode("a:n"), 0)!);
  return story.host(node.nodes().find((each) => each.id === id)!.name);
}

/** Increments `a:n` in every way, over some milliseconds, so that writes are at every stage of their way. */
function pipeline(story: TransactionStory, host: string, bursts: number, size: number): Asked[] {
  return upTo(bursts).flatMap(() => {
    story.pass(0.4);
    return upTo(size).map((i) => {
      if (i === 1) return story.begin(host, "incr a:n");
      return story.ask(host, i === 2 ? `${SCRIPT} a:n` : "incr a:n");
    });
  });
}

describe.each(PROTOCOLS)("$replication", (how) => {
  const faults: Record<string, (leader: SimulatedHost) => void> = {
    dies: (leader) => leader.crash("process"),
    "stands still": (leader) => leader.clock!.pause(),
  };

  test.each(Object.keys(faults))(
    "when the leader %s, a follower's pipeline is done once and in order",
    (fault) => {
      const story = new TransactionStory(how);
      const leader = leaderOf(story);
      const follower = story.othersThan(leader)[0]!.name;
      const asked = pipeline(story, follower, 12, extent({ gate: 10, soak: 300 }));
      faults[fault]!(leader);
      asked.push(...pipeline(story, follower, 12, 10));
      expect(story.answers(asked).flat()).toEqual(upTo(asked.length));
      expect(story.do(follower, "get a:n")).toBe(String(asked.length));
    },
  );

  test("when a leader is deposed while it stands still, its own clients' writes are done once", () => {
    const story = new TransactionStory(how);
    const leader = leaderOf(story);
    const other = story.othersThan(leader)[0]!.name;
    const asked = pipeline(story, leader.name, 12, 4);
    leader.clock!.pause();
    expect(story.do(other, "set a:other 1")).toBe("OK");
    leader.clock!.resume();
    expect(story.answers(asked).flat()).toEqual(upTo(asked.length));
    expect(story.do(other, "get a:n")).toBe(String(asked.length));
  });
});

test("when the replies to 3,000 open writes are lost with the leader, the shard remembers them all", () => {
  const story = new TransactionStory();
  const leader = leaderOf(story);
  const [follower, third] = story.othersThan(leader) as [SimulatedHost, SimulatedHost];
  story.cluster.network.block([link(leader.name, follower.name)]);
  const asked = pipeline(story, follower.name, 1, 3000);
  story.pass(50);
  expect(story.do(third.name, "get a:n")).toBe("3000");
  leader.crash("process");
  expect(story.answers(asked).flat()).toEqual(upTo(3000));
  expect(story.metric("writes_repeated_total")).toBe(3000);
});

test("when the leader dies amid transactions over three shards, each is done once and answered", () => {
  const story = new TransactionStory();
  const leader = leaderOf(story);
  const follower = story.othersThan(leader)[0]!.name;
  const asked = upTo(20).map((i) => {
    story.pass(0.7);
    return story.begin(follower, `incr a:${i}; incr b:${i}; incr c:${i}`);
  });
  leader.crash("process");
  expect(story.answers(asked)).toEqual(asked.map(() => [1, 1, 1]));
});

test("a leader that is short of disk space takes the deletes between the writes that it refuses", () => {
  const story = new TransactionStory();
  const leader = leaderOf(story);
  const follower = story.othersThan(leader)[0]!.name;
  for (const i of upTo(3)) story.do(follower, `set a:${i} v`);
  leader.fillDisk(4 * 1024 * 1024);
  story.until("the leader to notice", () => leader.node!.status().obstacle?.problem === "disk-full");
  const asked = upTo(3).flatMap((i) => [
    story.ask(follower, `set a:new v`),
    story.ask(follower, `del a:${i}`),
  ]);
  expect(story.answers(asked)).toEqual(upTo(3).flatMap(() => [expect.stringMatching(/disk/i), 1]));
});

test("writes that time out while there is no leader are let go, although newer ones always wait", () => {
  const group = groupId(1);
  const writes = new NumberedWrites(
    { clock: new VirtualClock(), self: nodeId(1), epoch: 1, roundTrips: { farthest: 0 } },
    () => undefined,
  );
  const kept = new Set<number>();
  let newest = 0;
  for (const i of upTo(1000)) {
    const request = {
      group,
      isNumbered: true,
      isParked: true,
      get settled(): boolean {
        kept.add(i);
        return i < newest;
      },
    };
    writes.add(request as unknown as Request);
    newest = i;
  }
  kept.clear();
  // It looks at every write that is kept.
  writes.drain(group);
  expect(kept).toContain(1000);
  expect(kept.size).toBeLessThan(200);
});
