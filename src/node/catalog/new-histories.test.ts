/**
 * Numbers of one history are never taken for those of another: stories of whole clusters, in virtual time.
 */
import { describe, expect, test } from "vitest";
import type { KeyspaceDeclaration } from "../../api/keyspaces.ts";
import { HISTORY_LEAP } from "../../core/replication/recovery-leap.ts";
import { PEER_VERSION } from "../../core/world.ts";
import { plain, Story } from "../../sim/stories.testkit.ts";
import { groupOf, watch } from "../../sim/watching.testkit.ts";
import { commandCall } from "../../sim/operations/workload.ts";
import { link } from "../../sim/world/network-faults.ts";

class HistoryStory extends Story {
  readonly #spec: KeyspaceDeclaration;

  constructor(choice: Omit<KeyspaceDeclaration, "name">, peerVersion = PEER_VERSION, seed = 1) {
    // Only by its lease can a primary that is cut off show the versions that will be lost.
    super({ peerVersion, defaultShards: 1, seed, raft: { lease: true } });
    this.#spec = { name: "c", shards: 1, ...choice };
    this.create();
  }

  create(): void {
    expect(this.admin("n1", { type: "keyspace-create", spec: this.#spec })).toMatchObject({ ok: true });
    this.pass(500);
  }

  /** Returns the key's new version. */
  set(host: string, value: string): number {
    expect(this.do(host, `set c:a ${value}`)).toBe("OK");
    return this.do(host, ".version c:a") as number;
  }

  onShard(name: string, ...args: string[]): unknown {
    const answers: unknown[] = [];
    const group = groupOf(this, "n1", "c:a");
    this.host("n1").node!.executeOn(group, commandCall(name, ...args), {}, (reply) =>
      answers.push(plain(reply)),
    );
    this.until(name, () => answers.length > 0);
    return answers[0];
  }

  /** The primary acknowledges five writes that reach nobody else, and another one takes over. */
  loseWrites() {
    const old = this.leaderOf("c:a").name;
    this.set(old, "kept");
    this.pass(20);
    const watching = watch(this, old, "c:a");
    const kept = watching.upTo;
    const others = this.cluster.hosts.map(({ name }) => name).filter((name) => name !== old);
    this.cluster.network.block(others.flatMap((name) => [link(name, old), link(old, name)]));
    const versions = [1, 2, 3, 4, 5].map((i) => this.set(old, `lost${i}`));
    this.pass(1);
    const other = others[0]!;
    expect(this.do(other, "get c:a")).toBe("kept");
    return { old, other, kept, versions, watching };
  }
}

/** Names in replies as text. */
const pairs = (_key: string, value: unknown): unknown =>
  value instanceof Uint8Array ? new TextDecoder().decode(value) : value;

const ALONE = { replication: "primary", ack: "primary" } as const;

describe("after a loss of acknowledged writes", () => {
  test("versions are not reused, and only watchers that saw lost writes are told", () => {
    const story = new HistoryStory(ALONE);
    const { other, kept, versions, watching } = story.loseWrites();
    expect(watching.changes).toHaveLength(5);
    expect(watch(story, other, "c:a", { from: watching.upTo }).ended).toEqual({
      error: "compacted",
      resumeFrom: kept,
    });

    const later = [1, 2, 3, 4, 5, 6].map((i) => story.set(other, `new${i}`));
    expect(Math.min(...later)).toBeGreaterThan(Math.max(...versions));
    for (const from of [kept + 1, watching.upTo])
      expect(watch(story, other, "c:a", { from })).toMatchObject({ told: [], ended: { error: "compacted" } });
    const unaffected = watch(story, other, "c:a", { from: kept });
    expect([unaffected.changes.length, unaffected.ended]).toEqual([6, null]);
  });

  test("a watcher that stays at the former primary hears of the loss, though nothing more is written", () => {
    const story = new HistoryStory(ALONE);
    const { watching } = story.loseWrites();
    story.cluster.network.heal();
    story.until("the watch to end", () => watching.ended !== null, 3000);
    expect(watching.ended!.error).toBe("compacted");
  });

  test("a session neither reads the lost history nor waits for it", () => {
    const story = new HistoryStory(ALONE);
    const { old, other } = story.loseWrites();
    const sequential = { consistency: "sequential", timeout: 400 } as const;
    const lost = story.ask(old, "get c:a", sequential);
    story.until("the read", () => lost.done);
    expect(lost.answer).toBe("lost5");
    expect(story.do(other, "get c:a", { ...sequential, atLeast: lost.index! })).toBe("kept");

    const write = story.ask(other, "set c:a new");
    story.until("the write", () => write.done);
    const own = { ...sequential, atLeast: write.index! };
    expect(story.do(old, "get c:a", own)).toMatch(/^CLUSTERDOWN/);
    expect(story.do(other, "get c:a", own)).toBe("new");
  });

  test("a directory issues tokens above any that may have been lost", () => {
    const story = new HistoryStory(ALONE);
    const join = (host: string, name: string): number =>
      Number(
        /"lease",(\d+)/.exec(JSON.stringify(story.do(host, `directory.join c:d http://${name}`), pairs))?.[1],
      );
    expect(join("n1", "a")).toBeLessThan(HISTORY_LEAP);
    expect(join(story.loseWrites().other, "b")).toBeGreaterThan(HISTORY_LEAP * 4096);
  });

  test("versions do not jump ahead in a cluster of version 4", () => {
    const story = new HistoryStory(ALONE, 4);
    expect(story.set(story.loseWrites().other, "new")).toBeLessThan(100);
  });
});

test("an isolated primary does not jump versions ahead for a majority write", () => {
  const story = new HistoryStory({ replication: "primary" });
  const first = story.leaderOf("c:a");
  story.set(first.name, "before");
  first.crash();
  story.until("another primary", () => story.findLeader("c:a") !== undefined);
  const second = story.leaderOf("c:a");
  first.start();
  story.ready();
  story.until("the new primary to serve", () => story.do(second.name, "get c:a") === "before");
  const primary = story.leaderOf("c:a");
  const replica = primary.node!.running!.replicas.ordered(groupOf(story, primary.name, "c:a"))!;
  story.isolate(primary);
  story.ask(primary.name, "set c:a alone");
  story.pass(50);
  expect(replica.applier.floor).toBe(0);
  story.cluster.network.heal();
  expect(story.set(primary.name, "after")).toBeGreaterThan(HISTORY_LEAP);
});

test("an active front end jumps versions ahead in a view that may have lost writes", () => {
  const story = new HistoryStory({ replication: "active", answer: "first" });
  story.set("n1", "before");
  const leader = story.leaderOf("c:a").name;
  const [gone, frontEnd] = story.cluster.hosts.map(({ name }) => name).filter((name) => name !== leader);
  story.host(gone!).crash();
  story.pass(2000);
  expect(story.set(frontEnd!, "after")).toBeGreaterThan(2 * HISTORY_LEAP);
});

describe("a keyspace that takes the name of a dropped one", () => {
  test.each(["raft", "paxos"] as const)("starts above the dropped keyspace's versions: %s", (replication) => {
    const story = new HistoryStory({ replication });
    if (replication === "raft") story.onShard(".restore", "9000000000", "token");
    const versions = [story.set("n1", "first")];
    for (const value of ["second", "third"]) {
      story.pass(1000);
      expect(story.admin("n1", { type: "keyspace-drop", name: "c" })).toMatchObject({ ok: true });
      story.create();
      const version = story.set("n2", value);
      expect(version).toBeGreaterThan(versions.at(-1)!);
      expect(version - versions.at(-1)!).toBeLessThan(4 * HISTORY_LEAP);
      versions.push(version);
    }
  });
});

describe("in another cluster", () => {
  test("positions from before a restore are refused, also those that the empty shard has used itself", () => {
    const story = new HistoryStory({});
    story.onShard(".session-open");
    story.onShard(".restore", "9000000000", "token");
    story.set("n1", "restored");
    for (const from of [0, 1, 500])
      expect(watch(story, "n2", "c:a", { from }).ended).toEqual({ error: "compacted", resumeFrom: 9e9 });
    expect(watch(story, "n2", "c:a", { from: 9e9 }).changes).toEqual(["set c:a=restored"]);
  });

  test("a restore beside existing keys does not disturb their watchers", () => {
    const story = new HistoryStory({});
    story.set("n1", "own");
    const watching = watch(story, "n1", "c:a");
    story.onShard(".restore", "9000000000", "token");
    story.set("n1", "later");
    story.pass(50);
    expect([watching.changes, watching.ended]).toEqual([["set c:a=later"], null]);
  });

  test("the first session token differs from the original cluster's", () => {
    const tokens = [1, 2].map((seed) => new HistoryStory({}, PEER_VERSION, seed).onShard(".session-open"));
    expect(tokens.every(Number.isSafeInteger)).toBe(true);
    expect(tokens[0]).not.toBe(tokens[1]);
  });
});
