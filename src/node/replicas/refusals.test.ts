import { describe, expect, test } from "vitest";
import { extent } from "../../../test/extent.ts";
import type { Replication } from "../../core/replication/replications.ts";
import { Dice } from "../../data/damage.testkit.ts";
import type { Asked } from "../../sim/stories.testkit.ts";
import { commandCall } from "../../sim/operations/workload.ts";
import { Harm, header, statesOf } from "../cluster/repair/harm.testkit.ts";

const DAMAGED = /^DAMAGED .* It may have been done/;
const MOVE = "rpoplpush u:l u:target";
const SCRIPTED_MOVE =
  "eval local\tv=redis.call('rpop',KEYS[1]);redis.call('lpush',KEYS[2],v);return(v) 2 u:l u:target";
const PROTOCOLS = ["raft", "primary", "chain", "active"] as const;
const isLeaf = (letter: string, id: string): boolean => letter === "e" && !id.endsWith("\0".repeat(6));

/** The last page of the list `u:l` is an older one at the chosen nodes. */
function harmed(
  choose: (names: readonly string[]) => readonly string[],
  replication?: Replication,
  nodes = 3,
  seed = 1,
  compareEvery = 0,
): Harm {
  const story = new Harm(nodes, replication, seed, compareEvery);
  story.run(`rpush u:l ${Array.from({ length: 600 }, (_, i) => i).join(" ")}`, "set u:other intact");
  story.remember();
  story.run("rpush u:l x y");
  const damaged = choose(story.names);
  for (const name of damaged) story.revert(name, isLeaf);
  return story;
}

function lead(story: Harm, name: string): void {
  if (story.leaderOf("u:l").name === name) return;
  story.admin("n1", { type: "transfer-leader", group: story.group, to: name });
  story.until("the leader", () => story.findLeader("u:l")?.name === name);
  story.pass(1000);
}

const atEach = (story: Harm, read: string): unknown[] =>
  story.names.map((name) => story.do(name, read, { consistency: "stale" }));

function expectServedAndEqual(story: Harm): void {
  story.pass(3000);
  for (const name of story.names) {
    expect(story.do(name, `set u:other ${name}`)).toBe("OK");
    expect(story.do(name, "get u:other", { consistency: "sequential" })).toBe(name);
    expect(story.statusOf(name).replicas.flatMap(({ failed }) => failed ?? [])).toEqual([]);
  }
  expect(story.verify().equal).toBe(true);
}

describe.each(PROTOCOLS)("%s", (replication) => {
  test("what all replicas have damaged is refused, until it is deleted", () => {
    const story = harmed((names) => names, replication);
    for (const name of story.names) expect(story.do(name, `rpush u:l ${name}`)).toMatch(DAMAGED);
    expect(story.do("n1", "rpoplpush u:l u:target")).toMatch(DAMAGED);
    expect(story.do("n1", "exists u:target")).toBe(0);
    expectServedAndEqual(story);
    expect(statesOf(story.verify())).toEqual({ "u:l": "damaged" });
    expect(story.statusOf("n1").storage.problem).toContain('"u:l"');
    story.run("del u:l");
    expect(statesOf(story.verify({}))).toEqual({ "u:l": "reopened" });
    story.expectClean();
  });

  test.each([
    [["n1"], MOVE],
    [["n2"], SCRIPTED_MOVE],
    [["n1", "n2"], SCRIPTED_MOVE],
    [["n2", "n3"], MOVE],
  ])("the repair completes a move that %j have refused, and other keys stay equal", (damaged, move) => {
    const story = harmed(() => damaged, replication);
    expect(story.do("n1", move)).toMatch(/^y$|It may have been done/);
    story.pass(500);
    story.run("sadd u:later m");
    const state = damaged.length === 1 ? "repaired" : "preferred";
    expect(statesOf(story.verify({}))).toEqual({ "u:l": state, "u:target": state });
    expect(atEach(story, "lrange u:target 0 -1")).toEqual([["y"], ["y"], ["y"]]);
    expect(atEach(story, "lindex u:l -1")).toEqual(["x", "x", "x"]);
    story.expectClean();
  });
});

test("a single node refuses, also after a restart", () => {
  const story = harmed((names) => names, "raft", 1);
  for (let round = 0; round < 3; round++) {
    expect(story.do("n1", "rpush u:l z")).toMatch(DAMAGED);
    story.pass(round * 2000);
    story.host("n1").crash();
    story.host("n1").start();
    story.ready();
  }
  expectServedAndEqual(story);
});

test("the status names the key until the repair, which brings back what only an intact leader has acknowledged", () => {
  const story = harmed(() => ["n2", "n3"]);
  lead(story, "n1");
  expect(story.do("n1", "rpush u:l z")).toBe(603);
  for (const name of story.names) {
    story.host(name).crash();
    story.pass(10_000);
    story.host(name).start();
    story.ready();
  }
  expect(story.statusOf("n2").storage.problem).toMatch(/"u:l".*verify --repair/);
  story.verify({});
  expect(atEach(story, "lindex u:l -1")).toEqual(["z", "z", "z"]);
  story.expectClean();
});

test.each([[[]], [[MOVE, "del u:l"]]])("the only intact replica does not heal (after %j)", (writes) => {
  const story = harmed(() => ["n1", "n2"], "raft", 3, 1, 60_000);
  for (const write of writes) story.do("n1", write);
  story.pass(100_000);
  expect(story.statusOf("n3")).toMatchObject({
    id: 3,
    storage: { problem: expect.stringContaining("--repair") },
  });
  expect(story.verify().replicas.map(({ state }) => state)).toEqual(["differs", "differs", "differs"]);
  story.verify({});
  expect(atEach(story, `lindex ${writes.length > 0 ? "u:target" : "u:l"} -1`)).toEqual(["y", "y", "y"]);
  story.expectClean();
});

test("replicas that have refused a write still outvote an older record", () => {
  const story = harmed(() => ["n1", "n2"]);
  story.run("del u:other");
  story.revert("n3", header("u:other"));
  story.do("n1", "rpush u:l z");
  expect(statesOf(story.verify({}))).toEqual({ "u:l": "preferred", "u:other": "repaired" });
  expect(atEach(story, "exists u:other")).toEqual([0, 0, 0]);
});

test("preferring a replica that has refused a script keeps the key that the others have created", () => {
  const story = new Harm();
  const { names } = story;
  story.run(...names.map((name) => `rpush u:${name}${" old".repeat(600)}`));
  for (const name of names) {
    story.remember();
    story.run(`rpush u:${name} x y`);
    story.revert(name, isLeaf);
  }
  const add =
    "eval redis.call('rpush',KEYS[1],1);redis.call('sadd',KEYS[2],1);redis.call('sadd',KEYS[2],2) 2";
  story.answers(["n2", "n1", "n3"].map((name) => story.ask("n1", `${add} u:${name} u:job-${name}`)));
  story.pass(500);
  expect(statesOf(story.verify({ prefer: ["n1"] }))).toMatchObject({ "u:job-n1": "preferred" });
  expect(atEach(story, "scard u:job-n1")).toEqual([2, 2, 2]);
  story.expectClean();
});

test("all replicas know a session that opens directly after a refused script", () => {
  const story = harmed(() => ["n1"]);
  lead(story, "n1");
  let token = 0;
  story.ask("n1", SCRIPTED_MOVE);
  story
    .host("n1")
    .node!.executeOn(story.group, commandCall(".session-open"), {}, (reply) => (token = Number(reply)));
  story.pass(500);
  const envelope = { kind: "session", token, sequence: 1, acknowledged: 1 } as const;
  expect(story.do("n1", "set u:other written", { envelope })).toBe("OK");
  story.pass(500);
  expect(atEach(story, "get u:other")).toEqual(["written", "written", "written"]);
});

test("a repair ends although scripts keep meeting the damage", () => {
  const story = harmed(() => ["n1", "n2"]);
  const asked: Asked[] = [];
  story.verify({}, () => asked.push(story.ask("n1", SCRIPTED_MOVE)));
  story.answers(asked);
  story.expectClean();
  expect(Number(story.do("n1", "llen u:l")) + Number(story.do("n1", "llen u:target"))).toBe(602);
});

test.each([["n1"], ["n2"], ["n1", "n2"], ["n2", "n3"]])(
  "a move to another shard is whole after the repair (%#)",
  (...damaged) => {
    const story = harmed(() => damaged);
    lead(story, "n1");
    expect(story.do("n1", "rpoplpush u:l elsewhere")).toMatch(/^y$|It may have been done/);
    story.pass(3000);
    story.verify({});
    story.expectClean();
    expect(Number(story.do("n1", "llen u:l")) + Number(story.do("n1", "llen elsewhere"))).toBe(602);
  },
);

const SEEDS = Array.from({ length: extent({ gate: 4, soak: 120 }) }, (_, i) => i + 1);

test.each(SEEDS)(
  "after crashes and a repair, each move is done everywhere or nowhere, as it was answered (seed %i)",
  (seed) => {
    const dice = new Dice(seed);
    const damaged = (names: readonly string[]): string[] => names.filter(() => dice.below(3) > 0);
    const story = harmed(damaged, PROTOCOLS[seed % PROTOCOLS.length], 3, seed);
    const asked: Asked[] = [];
    for (let round = 0; round < 6; round++) {
      const victim = story.host(dice.pick(story.names));
      const crashesAt = dice.below(16);
      for (let step = 0; step < 12; step++) {
        if (step === crashesAt) victim.crash(dice.pick(["process", undefined] as const));
        const { name } = dice.pick(story.othersThan(victim));
        asked.push(story.ask(name, dice.pick([MOVE, SCRIPTED_MOVE])));
        story.ask(name, "incr u:count");
        story.pass(dice.pick([0, 1, 5, 50, 500]));
      }
      if (crashesAt < 12) victim.start();
      story.ready();
      story.answers(asked);
      story.pass(dice.below(3000));
    }
    story.pass(8000);
    story.verify({});
    expectServedAndEqual(story);
    const answers = story.answers(asked).map(String);
    const moved = answers.filter((answer) => !answer.includes(" "));
    const unknown = answers.filter((answer) => answer.includes("may have been done"));
    const target = story.do("n1", "lrange u:target 0 -1") as string[];
    expect(target).toEqual(expect.arrayContaining(moved));
    expect(target.length).toBeLessThanOrEqual(moved.length + unknown.length);
  },
);
