/** Notifications in a simulated cluster with tiny histories: a subscriber gets all, or is interrupted. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { SILENT } from "../../../core/silent-logger.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import type { NodeLimits } from "../../../node/options.ts";
import { Story } from "../../../sim/stories.testkit.ts";
import { Notifications } from "./notifications.ts";

interface Heard {
  readonly keys: string[];
  isInterrupted: boolean;
}

const keysUpTo = (length: number, prefix = "k"): string[] => Array.from({ length }, (_, i) => prefix + i);
const mset = (keys: readonly string[]): string => `mset ${keys.map((key) => `${key} 1`).join(" ")}`;
const allOf = (keys: string[]): Heard => ({ keys, isInterrupted: false });
/** Spaces separate the arguments of a story's command. */
const REPEATS = "eval for\ti=1,200\tdo\tredis.call('set',KEYS[1],i)end 1 k";

class Notified extends Story {
  readonly #notifications = new Map<string, Notifications>();

  constructor(nodes: number, others: Partial<NodeLimits> = {}) {
    const limits = { watchHistoryChanges: 100, watchHistoryBytes: 16 * 1024, ...others };
    super({ nodes, defaultShards: 1, peerVersion: PEER_VERSION, limits });
    for (const { name } of this.cluster.hosts) this.serve(name);
    this.pass(1500);
    this.do("n1", "set before 1");
    this.admin("n1", { type: "setting-change", name: "notifyKeyspaceEvents", value: "EA" });
    this.pass(200);
  }

  serve(name: string): void {
    this.#notifications.set(name, new Notifications(this.host(name).node!, SILENT));
  }

  listen(name: string, channel = "__keyevent@0__:set"): Heard {
    const heard = allOf([]);
    this.host(name).node!.channels.subscribe(Buffer.from(channel), {
      onMessage: (_channel, key) => void heard.keys.push(Buffer.from(key).toString()),
      onInterrupted: () => void (heard.isInterrupted = true),
    });
    return heard;
  }

  /** Slices of notifications follow each other in real turns. */
  async settle(): Promise<void> {
    for (let turn = 0; turn < 20; turn++) {
      this.pass(100);
      await nextTurn();
    }
    for (const notifications of this.#notifications.values()) notifications.follow();
    this.pass(200);
  }
}

const NODES = ["n1", "n2", "n3"];

test.each<[string, string[], string[]]>([
  ["a burst of large values", keysUpTo(50).map((key) => `set ${key} ${"x".repeat(3000)}`), keysUpTo(50)],
  ["a command with very many keys", [mset(keysUpTo(5000)), "set last 1"], [...keysUpTo(5000), "last"]],
  ["a script that changes one key often", [REPEATS], Array.from({ length: 200 }, () => "k")],
])("%s is told in full beside each replica, and interrupts elsewhere", async (_, commands, keys) => {
  const story = new Notified(4);
  const heard = NODES.map((name) => story.listen(name));
  const [elsewhere, otherDatabase] = [story.listen("n4"), story.listen("n4", "__keyevent@1__:set")];
  story.answers(commands.map((command) => story.ask("n1", command)));
  await story.settle();
  expect(heard).toEqual(NODES.map(() => allOf(keys)));
  expect([elsewhere.isInterrupted, otherDatabase.isInterrupted]).toEqual([true, false]);
  const again = story.listen("n4");
  story.do("n1", "set next 1");
  await story.settle();
  expect(again).toEqual(allOf(["next"]));
});

test.each([
  [1000, allOf(keysUpTo(500))],
  [10_000, { keys: [], isInterrupted: true }],
])("a burst while the replica's disk seems stalled for %i ms", async (milliseconds, expected) => {
  const story = new Notified(3);
  const [follower] = story.othersThan(story.leaderOf("k"));
  const heard = story.listen(follower!.name);
  const { persister } = follower!.node!.running!;
  const stalled = vi.spyOn(persister, "isStalled", "get").mockReturnValue(true);
  story.pass(milliseconds);
  story.do(story.leaderOf("k").name, mset(keysUpTo(500)));
  story.pass(200);
  stalled.mockRestore();
  await story.settle();
  expect(heard).toEqual(expected);
});

test("a large operation is told over several turns", () => {
  const story = new Notified(1);
  const heard = story.listen("n1");
  story.do("n1", mset(keysUpTo(5000)));
  story.pass(500);
  expect(heard.keys.length).toBeGreaterThan(0);
  expect(heard.keys.length).toBeLessThan(5000);
});

test("only a burst beyond the node's memory interrupts, and leaves the memory free", async () => {
  const story = new Notified(1, { watchTotalBytes: 100_000 });
  const first = story.listen("n1");
  story.do("n1", mset(keysUpTo(1000)));
  await story.settle();
  expect(first).toEqual({ keys: [], isInterrupted: true });
  const second = story.listen("n1");
  for (let round = 0; round < 3; round++) {
    story.do("n1", mset(keysUpTo(500)));
    await story.settle();
  }
  expect([second.keys.length, second.isInterrupted]).toEqual([1500, false]);
});

test("a new keyspace is told in full from its first write, and its end interrupts", async () => {
  const story = new Notified(3);
  const heard = NODES.map((name) => story.listen(name));
  story.createKeyspace({ name: "new", shards: 1 });
  story.do("n1", mset(keysUpTo(500, "new:")));
  await story.settle();
  expect(heard).toEqual(NODES.map(() => allOf(keysUpTo(500, "new:"))));
  story.admin("n1", { type: "keyspace-drop", name: "new" });
  await story.settle();
  expect(heard.map(({ isInterrupted }) => isInterrupted)).toEqual([true, true, true]);
});

test("resharding interrupts nobody, and each change is told once", async () => {
  const story = new Notified(3);
  const heard = story.listen("n2");
  const keys = keysUpTo(200);
  for (const [at, key] of keys.entries()) {
    const shards = { 20: 4, 150: 2 }[at];
    if (shards !== undefined)
      story.admin("n1", { type: "keyspace-alter", name: "default", limits: {}, shards });
    story.do("n1", `set ${key} 1`);
    story.pass(50);
  }
  await story.settle();
  expect(story.host("n1").node!.shards()).toHaveLength(4);
  expect({ ...heard, keys: heard.keys.toSorted() }).toEqual(allOf(keys.toSorted()));
});

test("a subscriber that is there before a restarted node watches is interrupted", async () => {
  const story = new Notified(4);
  story.host("n4").crash();
  story.host("n4").start();
  story.until("the process", () => story.host("n4").node !== null);
  story.serve("n4");
  const early = story.listen("n4");
  story.ready();
  await story.settle();
  expect(early.isInterrupted).toBe(true);
});
