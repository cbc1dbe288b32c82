/** The invariants of src/data/commands/pops/SPEC.md, in virtual time. */
import { expect, test, vi } from "vitest";
import { extent } from "../../../test/extent.ts";
import { type Clock, PEER_VERSION } from "../../core/world.ts";
import { bytes, call, plain } from "../../data/data.testkit.ts";
import { callIn } from "../../data/engine/database-call.ts";
import { failureReply } from "../../data/engine/failures.ts";
import type { Operation } from "../../data/engine/log/batch.ts";
import { ShardMachine } from "../../data/shard/apply.ts";
import { Story } from "../../sim/stories.testkit.ts";
import { block, followers } from "./blocked-calls.testkit.ts";
import { OwnSessions } from "./own-sessions.ts";
import { TransactionStory } from "./transactions/transactions.testkit.ts";

test("waiters at all nodes are served in order, after a failover and a long time", () => {
  const story = new Story({ nodes: 5, defaultShards: 1 });
  const hosts = followers(story);
  const waiters = [3, 0, 0, 2, 1, 3, 2].map((i) => block(story, hosts[i]!, "blpop l 0"));
  expect(story.do("n1", "exists l")).toBe(0);
  story.leaderOf("l").crash();
  story.pass(70_000);
  for (const command of ["set l text", "del l", "rpush l 0 1 2", "rpush l 3", "rpush l 4", "rpush l 5 6"]) {
    story.do(hosts[0]!, command);
    story.pass(300);
  }
  expect(waiters.map(({ answers }) => answers)).toEqual(waiters.map((_, i) => [["l", String(i)]]));
});

test("a waiter that times out while its node is overloaded hides no later element", () => {
  const story = new Story({ nodes: 1, defaultShards: 1 });
  const waiter = block(story, "n1", "blpop l 1");
  const overload = vi
    .spyOn(story.host("n1").node!, "execute")
    .mockImplementation((_call, _options, done) => done(failureReply("overloaded"), null));
  story.pass(1500);
  expect(waiter.answers).toHaveLength(1);
  overload.mockRestore();
  story.pass(500);
  story.do("n1", "rpush l x");
  expect(story.do("n1", "lpop l")).toBe("x");
});

test("a waiter for keys of several shards takes one element and leaves all lines", () => {
  const story = new TransactionStory();
  const first = block(story, "n1", "blpop a:k b:k 0");
  const mover = block(story, "n2", "blmove b:k a:k left left 0");
  const last = block(story, "n3", "blpop c:k a:k 0");
  story.do("n1", "rpush b:k x y");
  expect([first, mover, last].map(({ answer }) => answer(500))).toEqual([["b:k", "x"], "y", ["a:k", "y"]]);
});

test.each(["blpop a:k 0", "blpop a:k b:k 0", "brpoplpush a:k b:k 0"])(
  "%s takes one element, whenever the leader dies",
  (command) => {
    const story = new TransactionStory();
    for (let delay = 0; delay < 24; delay += extent({ gate: 4, soak: 2 })) {
      const leader = story.leaderOf("a:k");
      const host = leader.name === "n1" ? "n2" : "n1";
      const waiter = block(story, host, command);
      story.do(leader.name, "rpush a:k x x");
      story.pass(delay);
      leader.crash();
      expect(waiter.answer(15_000)).toEqual(command.startsWith("blpop") ? ["a:k", "x"] : "x");
      story.pass(2000);
      expect(story.do(host, "lpop a:k 9")).toEqual(["x"]);
      leader.start();
      story.ready();
      story.pass(3000);
    }
  },
);

test.each(["blpop a:k 0", "blpop a:k b:k 0", "blpop a:j b:k 0"])(
  "%s gets a large element although the reply to its attempt is lost",
  (command) => {
    const story = new TransactionStory();
    const [key, large] = [command.includes("a:k") ? "a:k" : "b:k", "x".repeat(70_000)];
    story.do("n1", `rpush ${key} ${large} y`);
    const node = story.host("n1").node!;
    const sessions = new OwnSessions(
      {
        groupOfKey: (each) => node.groupOfKey(each, 0),
        executeOn: (...args) => node.executeOn(...args),
        execute: (sent, options, done) =>
          node.execute(sent, options, () => node.execute(sent, options, done)),
        transaction: (calls, watched, options, done) =>
          node.transaction(calls, watched, options, () => node.transaction(calls, watched, options, done)),
      },
      {} as Clock,
    );
    let answer = "";
    const write = {
      call: callIn(0, call(".in-turn", "waiter", ...command.split(" "))),
      options: {},
      persists: () => false,
    };
    sessions.write(write, (reply) => (answer = JSON.stringify(plain(reply))));
    story.until("the answer", () => answer !== "");
    expect(answer.replace(large, "large")).toMatch(`["${key}","large"]`);
    expect(story.do("n1", `lpop ${key} 9`)).toEqual(["y"]);
  },
);

test("a dead node's waiters hold up the line once, and take nothing", () => {
  const story = new Story();
  const [dying, living] = followers(story) as [string, string];
  for (let i = 0; i < 20; i++) block(story, dying, "blpop l 0");
  const waiter = block(story, living, "blpop l 0");
  story.host(dying).crash();
  story.do(living, "rpush l x");
  story.pass(1500);
  expect(waiter.answers).toEqual([]);
  expect(waiter.answer(1000)).toEqual(["l", "x"]);
});

test("a long line is served in a few round trips", () => {
  const story = new Story();
  const waiters = Array.from({ length: 150 }, (_, i) => block(story, `n${1 + (i % 3)}`, "blpop l 0"));
  story.do("n1", `rpush l${" x".repeat(140)}`);
  story.pass(400);
  expect(waiters.map(({ answers }) => answers.length)).toEqual(waiters.map((_, i) => (i < 140 ? 1 : 0)));
});

test.each([
  ["blmpop 0 1 l left count 2", "rpush l a b c", "lrange l 0 -1"],
  ["bzpopmin l 0", "zadd l -inf a 1 b 2 c", "zrange l 0 -1"],
  ["bzmpop 0 1 l max count 2", "zadd l 0.1 a 1e30 b inf c", "zrange l 0 -1"],
])("an element that %s pops for a disconnected caller is put back", (command, fill, read) => {
  const story = new Story();
  for (let delay = 0; ; delay++) {
    const waiter = block(story, "n2", command);
    story.ask("n1", fill);
    story.pass(delay);
    if (waiter.answers.length > 0) break;
    waiter.cancel();
    story.pass(200);
    expect(story.do("n1", read)).toEqual(["a", "b", "c"]);
    story.do("n1", "del l");
  }
});

test("a keyspace that merges refuses the command by its name", () => {
  const story = new TransactionStory({ replication: "gossip" });
  expect(block(story, "n1", "blpop a:k 0").answers[0]).toMatch(/blpop.*positions in a list/i);
});

test("at the leader, a read after a push sees the pops of local waiters", () => {
  const story = new Story({ defaultShards: 1 });
  const { name } = story.leaderOf("l");
  block(story, name, "blmove l m left left 0");
  block(story, name, "blmove m n left left 0");
  story.do(name, "rpush l x");
  story.host(name).node!.tellWatchers();
  expect(["l", "m", "n"].map((key) => story.do(name, `llen ${key}`))).toEqual([0, 0, 1]);
});

const upgraded = (): Story => new Story({ defaultShards: 1, peerVersion: PEER_VERSION });

test.each([
  ["blpop l 0", "rpush l x", "lpop l", ["l", "x"]],
  ["brpop k l 0", "rpush l x", "lpop l", ["l", "x"]],
  ["bzpopmin l 0", "zadd l 1 x", "zpopmin l", ["l", "x", expect.anything()]],
  ["blmpop 0 1 l right count 3", "rpush l x y", "lpop l", ["l", ["y", "x"]]],
])("P5: %s is served before the command behind the push", (command, push, pop, taken) => {
  const story = upgraded();
  const waiter = block(story, "n2", command);
  const [, robbed] = story.answers([story.ask("n1", push), story.ask("n1", pop)]);
  expect([robbed].flat().filter(Boolean)).toEqual([]);
  expect(waiter.answer(100)).toEqual(taken);
});

test("P5: among ten idle waiters, a push and its pop take one log entry at one node, and two otherwise", () => {
  const story = upgraded();
  const waiters = Array.from({ length: 10 }, (_, i) => block(story, `n${1 + (i % 3)}`, "brpop l 0"));
  const applied = vi.spyOn(ShardMachine.prototype, "start");
  const entries = waiters.map(({ answers }, i) => {
    applied.mockClear();
    story.do("n2", `lpush l ${i}`);
    story.pass(50);
    expect(answers).toEqual([["l", String(i)]]);
    return applied.mock.calls.filter(([{ operations }]) => !operations.some(isHousekeeping)).length / 3;
  });
  applied.mockRestore();
  expect(entries).toEqual(waiters.map((_, i) => (i % 3 === 1 ? 1 : 2)));
});

const isHousekeeping = (operation: Operation): boolean =>
  operation.kind === "command" && operation.spec.housekeeping;

test("P6: what was popped for a dead node returns in its order, also under a new leader", () => {
  const story = upgraded();
  const [dying, living] = followers(story) as [string, string];
  for (let i = 0; i < 5; i++) block(story, dying, "blpop l 0");
  story.host(dying).crash();
  story.do(living, "rpush l a b");
  story.do(living, "rpush l c");
  expect(story.do(living, "llen l")).toBe(0);
  story.host(dying).start();
  story.leaderOf("l").crash();
  story.pass(6000);
  story.do(living, "rpush l d");
  expect(story.do(living, "lrange l 0 -1")).toEqual(["a", "b", "c", "d"]);
});

test("P6: an element that races a timeout or a client's leaving is delivered or stays", () => {
  const story = upgraded();
  const outcomes = new Set<string>();
  for (const leaves of [false, true])
    for (let delay = 0; delay < 24; delay++) {
      const waiter = block(story, "n2", `blpop l ${leaves ? 0 : 0.07}`);
      if (!leaves) story.pass(delay);
      story.ask("n1", "rpush l x");
      if (leaves) story.pass(delay);
      if (leaves && waiter.answers.length === 0) waiter.cancel();
      story.pass(100);
      const isDelivered = Array.isArray(waiter.answers[0]) && waiter.answers[0][1] === "x";
      expect([story.do("n1", "lpop l"), story.do("n1", "llen l")]).toEqual([isDelivered ? null : "x", 0]);
      outcomes.add(`${leaves} ${isDelivered}`);
    }
  expect(outcomes.size).toBe(4);
});

test.each([
  ["blpop a:k 0", "rpush a:k x"],
  ["bzpopmin a:k 0", "zadd a:k 1 x"],
  ["blmpop 0 1 a:k left count 2000", "rpush a:k x y"],
  ["brpop b:k a:k 0", "rpush a:k x"],
])("P8: what %s takes for a client that leaves returns, unless the key is deleted", (pop, push) => {
  const story = new TransactionStory();
  for (const deletes of [false, true])
    for (let delay = 0; delay < 16; delay++) {
      const waiter = block(story, "n2", pop);
      story.pass(100);
      story.ask("n2", push);
      story.pass(delay);
      if (deletes) story.ask("n2", "del a:k");
      if (waiter.answers.length === 0) waiter.cancel();
      story.pass(200);
      const isDelivered = Array.isArray(waiter.answers[0]);
      expect(story.do("n1", "del a:k"), `after ${delay} ms`).toBe(deletes || isDelivered ? 0 : 1);
    }
});

test("P8: a delivery follows its key to another shard", () => {
  const story = upgraded();
  const keys = Array.from({ length: 8 }, (_, i) => `l${i}`);
  for (const key of keys) {
    story.do("n1", `rpush ${key} x`);
    expect(story.do("n1", `.woken-turn waiter blpop ${key} 0`)).toEqual([[key, "x"], 0]);
  }
  story.admin("n1", { type: "keyspace-alter", name: "default", limits: {}, shards: 4 });
  story.until("the resharding", () => story.host("n1").node!.keyspaces()[0]!.resharding === undefined);
  expect(new Set(keys.map((key) => story.host("n1").node!.groupOfKey(bytes(key), 0))).size).toBeGreaterThan(
    2,
  );
  for (const key of keys.slice(4)) story.do("n1", `del ${key}`);
  for (const key of keys) story.do("n1", `.undeliver 0 lpush ${key} x`);
  expect(keys.map((key) => story.do("n1", `llen ${key}`))).toEqual([1, 1, 1, 1, 0, 0, 0, 0]);
});

test("a pipeline learns what it took after a long outage, if its caller still waits", () => {
  const story = new Story({ nodes: 1, defaultShards: 1 });
  story.do("n1", "rpush l x y z");
  const node = story.host("n1").node!;
  const execute = node.execute.bind(node);
  const outage = vi
    .spyOn(node, "execute")
    .mockImplementation((_call, _options, done) => done(failureReply("no-leader"), null))
    .mockImplementationOnce((sent, options, done) =>
      execute(sent, options, () => done(failureReply("unknown"), null)),
    );
  const answers: unknown[] = [];
  const pipeline = call(".pop-pipeline", "l", "blpop", "0", "blpop", "0");
  node.block(callIn(0, pipeline), { callerTimeout: Infinity }, (reply) => answers.push(plain(reply)));
  story.pass(35_000);
  outage.mockRestore();
  story.pass(500);
  expect(answers).toEqual([["x", "y"].map((element) => ["l", element])]);
  expect(story.do("n1", "lpop l 9")).toEqual(["z"]);
});
