/** H5 and H8 of src/data/shard/prefixes/SPEC.md, for keyspaces that are dropped. */
import { describe, expect, test } from "vitest";
import { binaryBytes } from "../../../core/bytes.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { DropStory, tryKeyspaceStory } from "../../../sim/stories/keyspaces.testkit.ts";
import { Story } from "../../../sim/stories.testkit.ts";
import { commandCall } from "../../../sim/operations/workload.ts";

describe("dropping the keyspace that has decided a transaction", () => {
  const DROP = { type: "keyspace-drop", name: "scratch" } as const;

  test("loses no write of a participant that is down", () => {
    expect(tryKeyspaceStory("decider-dropped", 1)).toEqual([]);
  });

  test("is refused while the decider is down, and succeeds once the participant has the outcome", () => {
    const story = new DropStory();
    story.commitUnfinished();
    story.decider.crash();
    story.pass(6000);
    story.participant.start();
    story.until("the participant", () => story.participant.node?.ready === true);
    expect(story.admin(story.other, DROP)).toMatchObject({ ok: false, code: "contended" });
    story.decider.start();
    story.ready();
    expect(story.do(story.other, "get scratch:k")).toBe("new");
    expect(story.admin(story.other, DROP).ok).toBe(true);
    expect(story.do(story.other, "get kept:k")).toBe("new");
  });

  test("waits for a decision that was made after the drop was accepted, until it is forced", () => {
    const story = new DropStory();
    story.commitUnfinished();
    const { context } = story.host(story.other).node!.running!;
    story.pass(2000);
    context.change(DROP, () => undefined);
    story.pass(8000);
    expect(story.statusOf(story.other).handovers).toMatchObject([{ phase: "dropping" }]);
    expect(story.admin(story.other, { ...DROP, force: true }).ok).toBe(true);
  });
});

describe("a key's versions keep rising", () => {
  const start = (): Story => new Story({ nodes: 1, defaultShards: 2, peerVersion: PEER_VERSION });
  const drop = (story: Story): void =>
    expect(story.admin("n1", { type: "keyspace-drop", name: "p" }).ok).toBe(true);

  test.each([
    ["raft", false],
    ["raft", true],
    ["paxos", false],
    ["paxos", true],
  ] as const)("from default to %s and back, twice (over other keys: %s)", (replication, hasKeys) => {
    const story = start();
    let highest = 0;
    const write = (): void => {
      story.do("n1", "set p:k v");
      expect(story.do("n1", ".version p:k")).toBeGreaterThan(highest);
      story.answers(Array.from({ length: 30 }, () => story.ask("n1", "append p:k v")));
      highest = story.do("n1", ".version p:k") as number;
      story.do("n1", "del p:k");
    };
    for (let round = 0; round < 2; round++) {
      write();
      if (hasKeys) story.do("n1", "set p:other v");
      story.createKeyspace({ name: "p", shards: 2, replication });
      write();
      drop(story);
    }
    write();
  });
});

test("the owner that WATCH remembers for an absent key differs after each creation and drop of its keyspace", () => {
  const story = new Story({ nodes: 1, defaultShards: 1, peerVersion: PEER_VERSION });
  const ownerOf = (key: string): string => story.host("n1").node!.catalog.ownerOf(binaryBytes(key), 0);
  const [owners, other] = [new Set([ownerOf("p:k")]), ownerOf("q:k")];
  for (let round = 0; round < 2; round++) {
    story.createKeyspace({ name: "p", shards: 1 });
    owners.add(ownerOf("p:k"));
    story.admin("n1", { type: "keyspace-drop", name: "p" });
    owners.add(ownerOf("p:k"));
  }
  expect([owners.size, ownerOf("q:k")]).toEqual([5, other]);
});

test("a transaction that a drop overtakes fails long before its deadline", () => {
  const story = new DropStory();
  const replies: unknown[] = [];
  const calls = ["kept:n", "scratch:n"].map((key) => commandCall("incr", key));
  story.participant.crash();
  story.pass(2000);
  story.host(story.other).node!.transaction(calls, [], { timeout: 60_000 }, (reply) => replies.push(reply));
  expect(story.admin(story.other, { type: "keyspace-drop", name: "scratch", force: true }).ok).toBe(true);

  story.participant.start();
  story.pass(5000);

  expect(replies).toMatchObject([{ code: "no-leader" }]);
  expect(story.do(story.other, "exists kept:n scratch:n")).toBe(0);
});

test("a write stops waiting for a leader when its keyspace is dropped", () => {
  const story = new DropStory();
  const replies: unknown[] = [];
  story.decider.crash();
  story.pass(2000);
  const write = commandCall("incr", "scratch:n");
  story.host(story.other).node!.execute(write, { timeout: 60_000 }, (reply) => replies.push(reply));

  expect(story.admin(story.other, { type: "keyspace-drop", name: "scratch", force: true }).ok).toBe(true);
  story.pass(1000);

  expect(replies).toMatchObject([{ code: "no-leader" }]);
});
