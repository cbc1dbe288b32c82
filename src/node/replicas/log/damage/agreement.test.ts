import { describe, expect, test } from "vitest";
import { extent } from "../../../../../test/extent.ts";
import type { Replication } from "../../../../core/replication/replications.ts";
import { Dice } from "../../../../data/damage.testkit.ts";
import type { Asked } from "../../../../sim/stories.testkit.ts";
import { Harm, header, statesOf } from "../../../cluster/repair/harm.testkit.ts";

const DAMAGED = /^DAMAGED /;
const PROTOCOLS = ["raft", "primary", "chain", "active"] as const;
const isLeaf = (letter: string, id: string): boolean => letter === "e" && !id.endsWith("\0".repeat(6));

/** The last page of the list `u:l` is an older one at the chosen nodes. */
function harmed(
  choose: (names: readonly string[]) => readonly string[],
  replication?: Replication,
  nodes = 3,
  seed = 1,
): Harm {
  const story = new Harm(nodes, replication, seed);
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

const copies = ({ logged }: Harm): number =>
  logged.filter((line) => line.includes("copying the shard")).length;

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
    expect([copies(story), statesOf(story.verify())]).toEqual([0, { "u:l": "damaged" }]);
    story.run("del u:l");
    story.expectClean();
  });

  test.each([["n1"], ["n2"], ["n3"], ["n1", "n2"], ["n2", "n3"]])(
    "damaged replicas take the state of an intact one (%#)",
    (...damaged) => {
      const story = harmed(() => damaged, replication);
      if (replication === "raft") lead(story, "n1");
      expect(story.do("n1", "rpoplpush u:l u:target")).toBe("y");
      expectServedAndEqual(story);
      expect([copies(story), story.do("n2", "lrange u:target 0 -1")]).toEqual([damaged.length, ["y"]]);
      story.expectClean();
    },
  );

  test("a majority refuses without a replica that is down, which follows it later", () => {
    const story = harmed(() => ["n1", "n2"], replication);
    story.host("n3").crash();
    story.pass(8000);
    expect(story.do("n1", "rpoplpush u:l u:target")).toMatch(DAMAGED);
    story.run("set u:other on");
    story.host("n3").start();
    story.ready();
    expectServedAndEqual(story);
    expect(story.do("n3", "exists u:target", { consistency: "stale" })).toBe(0);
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

test("a write that only an intact leader has acknowledged is not refused in its absence", () => {
  const story = harmed(() => ["n2", "n3"]);
  lead(story, "n1");
  expect(story.do("n1", "rpoplpush u:l u:target")).toBe("y");
  story.host("n1").crash();
  story.pass(20_000);
  expect(story.logged.join()).toContain("waits for replicas that may have applied it");
  story.host("n1").start();
  story.ready();
  expectServedAndEqual(story);
  expect(story.do("n2", "lrange u:target 0 -1")).toEqual(["y"]);
});

test("the shard goes on when that leader's node is removed", () => {
  const story = harmed(() => ["n2", "n3"]);
  lead(story, "n1");
  story.run("rpush u:l z");
  story.host("n1").crash();
  story.pass(10_000);
  expect(story.admin("n2", { type: "node-remove", node: "n1" })).toMatchObject({ ok: true });
  story.pass(30_000);
  expect(story.do("n2", "get u:other")).toBe("intact");
});

test("a copy of many pieces outlasts a restart of its source", () => {
  const story = harmed(() => ["n2", "n3"]);
  for (let i = 0; i < 20; i++) story.run(`setrange u:${i} 100000 x`);
  lead(story, "n1");
  story.run("rpush u:l z");
  story.until("the copy", () => copies(story) > 0);
  story.pass(3);
  story.host("n1").crash();
  story.host("n1").start();
  story.ready();
  expectServedAndEqual(story);
  story.expectClean();
});

test("damage that was refused before does not hold up a failover", () => {
  const story = harmed((names) => names);
  lead(story, "n1");
  expect(story.do("n1", "rpush u:l z")).toMatch(DAMAGED);
  const asked = story.ask("n2", "rpush u:l z");
  story.pass(3);
  story.host("n1").crash();
  expect(story.answers([asked])[0]).toMatch(DAMAGED);
  expect(story.do("n2", "get u:other")).toBe("intact");
});

test("a copy and its source do not outvote the third replica, until all have been equal", () => {
  const story = new Harm();
  story.run(`rpush u:l ${Array.from({ length: 600 }, (_, i) => i).join(" ")}`, "mset u:a old u:b old");
  story.remember();
  story.run("rpush u:l x y", "mset u:a new u:b new");
  story.revert("n1", isLeaf);
  story.revert("n2", header("u:a"));
  story.revert("n3", header("u:b"));
  story.run("rpush u:l z");
  story.pass(3000);
  expect(copies(story)).toBe(1);
  story.host("n1").crash();
  story.host("n1").start();
  story.ready();
  story.pass(3000);
  // The node of a replica that is called wrong would discard it.
  expect(story.verify().replicas.map(({ state }) => state)).toEqual(["differs", "differs", "differs"]);
  expect(statesOf(story.verify({}))).toEqual({ "u:a": "undecided", "u:b": "undecided" });
  story.run("mset u:a new u:b new");
  story.expectClean();

  story.revert("n3", header("u:a"));
  expect(statesOf(story.verify({}))).toEqual({ "u:a": "repaired" });
});

describe("an intact replica that is up, and behind a damaged majority", () => {
  /** From now on, n3 takes `delay()` for each entry. */
  function withSlowReplica(delay: () => number): Harm {
    const story = harmed(() => ["n1", "n2"]);
    lead(story, "n1");
    const { applier, host } = story.host("n3").node!.running!.context.replicas.ordered(story.group)!;
    const reachedAt = new Map<number, number>();
    applier.admits = (index) => {
      if (!reachedAt.has(index)) reachedAt.set(index, host.clock.now());
      return host.clock.now() >= reachedAt.get(index)! + delay();
    };
    return story;
  }

  function timeOfRefusal(story: Harm): number {
    const { scheduler } = story.cluster;
    const start = scheduler.now();
    expect(story.do("n1", "rpush u:l z")).toMatch(DAMAGED);
    return scheduler.now() - start;
  }

  test("is waited for while it advances", () => {
    let delay = 1000;
    const story = withSlowReplica(() => delay);
    for (let i = 0; i < 8; i++) story.run("incr u:count");
    story.ask("n1", "rpush u:l z");
    story.pass(12_000);
    delay = 0;
    expectServedAndEqual(story);
    expect(story.do("n1", "lrange u:l -3 -1")).toEqual(["x", "y", "z"]);
  });

  test("holds up only the first refusal if it stands still", () => {
    const story = withSlowReplica(() => Infinity);
    story.ask("n1", "rpush u:l z");
    story.pass(4500);
    expect(timeOfRefusal(story)).toBeLessThan(200);
    story.pass(3000);
    expect(timeOfRefusal(story)).toBeLessThan(200);
  });

  test("holds up the shard only once, and not for minutes, if it is far behind", () => {
    const story = withSlowReplica(() => 1000);
    for (let i = 0; i < 100; i++) story.run("incr u:count");
    story.ask("n1", "rpush u:l z");
    story.pass(22_000);
    expect(timeOfRefusal(story)).toBeLessThan(200);
  });
});

const SEEDS = Array.from({ length: extent({ gate: 4, soak: 120 }) }, (_, i) => i + 1);

test.each(SEEDS)(
  "under crashes, each move is done everywhere or nowhere, as it was answered (seed %i)",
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
        asked.push(story.ask(name, "rpoplpush u:l u:target"));
        story.ask(name, "incr u:count");
        story.pass(dice.pick([0, 1, 5, 50, 500]));
      }
      if (crashesAt < 12) victim.start();
      story.ready();
      story.answers(asked);
      story.pass(dice.below(3000));
    }
    expectServedAndEqual(story);
    const answers = story.answers(asked).map(String);
    const moved = answers.filter((answer) => !answer.includes(" "));
    const unknown = answers.filter((answer) => answer.includes("may have been done"));
    const target = story.do("n1", "lrange u:target 0 -1") as string[];
    expect(target).toEqual(expect.arrayContaining(moved));
    expect(target.length).toBeLessThanOrEqual(moved.length + unknown.length);
  },
);
