/** Keys that a comparison has found damaged are closed until a repair, in virtual time. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { extent, seeds } from "../../../../test/extent.ts";
import { binaryBytes } from "../../../core/bytes.ts";
import type { Replication } from "../../../core/replication/replications.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { internalCall } from "../../../data/shard/internal-call.ts";
import { healthReports } from "../../../sim/oracle/service.ts";
import { commandCall } from "../../../sim/operations/workload.ts";
import type { CatalogCommand } from "../../catalog/command-types.ts";
import { applyCatalogCommand } from "../../catalog/commands.ts";
import { bounded } from "../../catalog/damaged-keys.ts";
import type { Catalog, DamagedKeys } from "../../catalog/state.ts";
import { diagnose } from "../../report/diagnosis.ts";
import { Comparisons } from "../comparison.ts";
import { element, Harm, header, statesOf } from "./harm.testkit.ts";

const PROTOCOLS = ["raft", "primary", "chain", "active"] as const;
const CLOSED: unknown = expect.stringMatching(/DAMAGED .*closed.*kvorum verify --repair/);
const ERASED = ["u:e1", "u:e2", "u:e3"];

/** Another deleted string is back on each node. */
function erased(replication: Replication = "raft", seed = 1, version?: number): Harm {
  const story = new Harm(3, replication, seed, 0, version);
  story.run(...ERASED.map((key) => `set ${key} personal`), "set u:a 1", "set u:z 1");
  story.remember();
  story.run(`del ${ERASED.join(" ")}`);
  for (const [at, name] of story.names.entries()) story.revert(name, header(ERASED[at]!));
  return story;
}

function compareOften(story: Harm): void {
  story.admin("n1", { type: "setting-change", name: "integrity.compareEvery", value: 1000 });
}

const contextOf = (story: Harm) => story.host("n1").node!.running!.context;
const catalogOf = (story: Harm): Catalog => contextOf(story).table().catalog;
const closedIn = (story: Harm): DamagedKeys | undefined =>
  catalogOf(story).groups.find(({ id }) => id === story.group)!.damaged;
const reads = (story: Harm): unknown[] =>
  story.names.flatMap((name) => ERASED.map((key) => story.do(name, `get ${key}`)));

function answer(story: Harm, send: (done: (reply: Reply) => void) => void): unknown {
  const replies: Reply[] = [];
  send((reply) => replies.push(reply));
  story.until("the reply", () => replies.length > 0);
  return replies[0] instanceof Failure ? replies[0].message : replies[0];
}

function report(story: Harm, found: DamagedKeys, since = catalogOf(story).version): CatalogCommand {
  return { type: "damage-found", group: story.group, found, since };
}

function close(story: Harm, command: CatalogCommand): void {
  contextOf(story).change(command, ({ ok }) => expect(ok).toBe(true));
  story.pass(500);
}

const script = (story: Harm, source: string, ...keys: string[]): unknown =>
  answer(story, (done) => {
    const call = commandCall("eval", source, String(keys.length), ...keys);
    story.host("n2").node!.execute(call, {}, done);
  });

function scan(story: Harm, from: string): unknown {
  const call = internalCall(".scan", ...[from, "100", "", ""].map((word) => binaryBytes(word)));
  return answer(story, (done) => story.host("n2").node!.executeOn(story.group, call, {}, done));
}

test.each(PROTOCOLS)(
  "%s: the periodic comparison closes keys until a repair, also for a restart",
  (protocol) => {
    const story = erased(protocol);
    compareOften(story);
    story.pass(5000);
    expect(reads(story)).toEqual(Array(9).fill(CLOSED));
    story.admin("n1", { type: "setting-change", name: "integrity.compareEvery", value: 0 });
    for (const host of story.cluster.hosts) host.crash();
    for (const host of story.cluster.hosts) host.start();
    story.ready();
    story.pass(5000);
    expect(reads(story)).toEqual(Array(9).fill(CLOSED));
    expect(story.statusOf("n2").storage.problem).toMatch(/closed 3 keys.*--repair/);
    expect(story.do("n2", "incr u:a")).toBe(2);
    expect(story.verify({})).toMatchObject({ equal: true, damage: { remains: false } });
    expect(reads(story)).toEqual(Array(9).fill(null));
    story.expectClean();
  },
);

test("every report calls closed keys an outage and names them, also beside other doubts", () => {
  const story = erased();
  const outages = (): string[][] =>
    healthReports(story.cluster).map(({ view }) =>
      diagnose(view).problems.flatMap(({ severity, text }) => (severity === "critical" ? text : [])),
    );
  const everywhere = (...texts: unknown[]): unknown[][] => outages().map(() => texts);
  story.verify();
  story.pass(500);
  expect(outages()).toEqual(everywhere(expect.stringMatching(/3 keys as damaged: "u:e1", "u:e2", "u:e3"/)));
  close(story, report(story, { keys: [], isPartial: true }));
  expect(outages()).toEqual(everywhere(expect.stringContaining("closed all its keys")));
  story.verify({});
  story.pass(500);
  expect(outages()).toEqual(everywhere());
});

test("the next leader closes the keys at once if the first one fails after its finding", () => {
  const story = erased();
  story.admin("n1", { type: "setting-change", name: "integrity.compareEvery", value: 20_000 });
  const leader = story.leaderOf("u:a");
  const other = story.othersThan(leader)[0]!;
  const { verify } = Comparisons.prototype;
  const comparing = vi.spyOn(Comparisons.prototype, "verify").mockImplementation(function (
    this: Comparisons,
    ...call
  ) {
    if ("share" in call[2]) verify.apply(this, call);
  });
  onTestFinished(() => comparing.mockRestore());
  story.until("the finding", () => other.node!.status().storage.problem !== null, 60_000);
  story.pass(100);
  comparing.mockRestore();
  leader.crash();
  story.pass(8000);
  expect(story.do(other.name, "get u:e1")).toEqual(CLOSED);
});

describe("a closed key", () => {
  function closed(): Harm {
    const story = erased();
    story.verify();
    return story;
  }

  test("fails in writes that read, in transactions and in scripts, also undeclared", () => {
    const story = closed();
    const commands = ["append u:e1 x", "set u:e1 x nx", "getdel u:e1", "copy u:e1 u:b", "mget a u:e1 u:a"];
    for (const command of commands) expect(story.do("n2", command)).toEqual(CLOSED);
    const calls = [commandCall("incr", "u:a"), commandCall("get", "u:e1"), commandCall("incr", "elsewhere")];
    for (const some of [calls, calls.slice(0, 2)])
      expect(answer(story, (done) => story.host("n2").node!.transaction(some, [], {}, done))).toEqual(CLOSED);
    expect(script(story, "return 1", "u:e1")).toEqual(CLOSED);
    expect(script(story, "return redis.call('get', 'u:e1')", "u:a")).toEqual(CLOSED);
    expect(script(story, "return redis.call('keys', 'u:e*')", "u:a")).toEqual(CLOSED);
    expect(script(story, "return #redis.call('keys', 'u:z*') + redis.call('incr', KEYS[1])", "u:a")).toBe(3);
    expect(story.do("n2", "get elsewhere")).toBeNull();
  });

  test("ends a listing, which can begin again behind it", () => {
    const story = closed();
    expect(JSON.stringify(scan(story, ""))).toBe(JSON.stringify([binaryBytes("u:e1"), [binaryBytes("u:a")]]));
    expect(scan(story, "u:e1")).toEqual(CLOSED);
    expect(scan(story, "u:f")).toMatchObject([null, { length: 1 }]);
  });

  test("is not moved to another shard", () => {
    const story = closed();
    const command = { type: "keyspace-alter", name: "u", limits: {}, shards: 2 } as const;
    expect(applyCatalogCommand(catalogOf(story), command).result).toMatchObject({
      ok: false,
      message: expect.stringContaining("--repair"),
    });
  });

  test("can be deleted or overwritten, and still only a repair opens it", () => {
    const story = closed();
    story.run("del u:e1 u:e2", "set u:e3 new");
    expect(story.verify()).toMatchObject({ equal: true, damage: { remains: true } });
    expect(statesOf(story.verify())["u:e3"]).toBe("closed");
    expect(story.do("n1", "get u:e3")).toEqual(CLOSED);
    expect(statesOf(story.verify({}))["u:e3"]).toBe("reopened");
    expect(story.do("n1", "get u:e3")).toBe("new");
    story.expectClean();
  });

  test("stays closed while a replica misses the repair", () => {
    const story = closed();
    story.host("n3").crash();
    story.pass(5000);
    expect(story.verify({}).damage).toMatchObject({ remains: true });
    expect(story.do("n1", "get u:e3")).toEqual(CLOSED);
  });

  test("is not closed again by a comparison that began before the repair", () => {
    const story = closed();
    const late = report(story, { keys: ERASED });
    story.verify({});
    close(story, late);
    expect(reads(story)).toEqual(Array(9).fill(null));
  });
});

test("an undecided key stays closed until the operator prefers a node", () => {
  const story = new Harm(2);
  story.run("set u:a old");
  story.remember();
  story.run("set u:a new");
  story.revert("n1", header("u:a"));
  expect(statesOf(story.verify({}))).toEqual({ "u:a": "undecided" });
  expect(story.do("n1", "get u:a")).toEqual(CLOSED);
  story.verify({ prefer: ["n2"] });
  expect(story.do("n1", "get u:a")).toBe("new");
});

test("a collection that is miscounted on all replicas is closed too", () => {
  const story = new Harm(1);
  story.run("sadd u:c a b");
  story.remember();
  story.run("srem u:c a");
  story.revert("n1", element("a"));
  story.verify();
  expect(story.do("n1", "sismember u:c a")).toEqual(CLOSED);
});

test("the keys of one wrong replica open by themselves once its node has healed", () => {
  const story = new Harm();
  story.run("set u:e1 personal");
  story.remember();
  story.run("del u:e1");
  story.revert("n2", header("u:e1"));
  story.verify();
  expect(closedIn(story)).toEqual({ keys: ["u:e1"], wrong: [2] });
  story.pass(30_000);
  expect([story.statusOf("n2").id, story.do("n2", "get u:e1")]).toEqual([4, null]);
});

test("too many keys close their shard, unless an intact majority is known", () => {
  const keys = Array.from({ length: 3000 }, (_, i) => `u:${i}`.padEnd(100));
  const [whole, some] = [new Harm(), new Harm()];
  close(whole, report(whole, bounded({ keys })));
  close(some, report(some, bounded({ keys, wrong: [catalogOf(some).nodes[2]!.id] })));
  expect([whole.do("n1", "get u:a"), scan(whole, "u:a")]).toEqual([CLOSED, CLOSED]);
  expect([some.do("n1", "get u:a"), script(some, "return 1", "u:a")]).toEqual([null, CLOSED]);
  whole.verify({});
  expect(whole.do("n1", "get u:a")).toBeNull();
});

test("nothing is closed while an upgrade can go back", () => {
  const story = erased("raft", 1, SINCE.closedDamage - 1);
  expect(story.verify().equal).toBe(false);
  expect(closedIn(story)).toBeUndefined();
});

describe.each(seeds(extent({ gate: 4, soak: 200 })))("under crashes and partitions, seed %i", (seed) => {
  /** Calls `check` with a node that runs, between the faults. */
  function disturb(story: Harm, check: (name: string) => void): void {
    for (let round = 0; round < 8; round++) {
      const victim = story.cluster.hosts[(seed + round * round) % 3]!;
      const isCut = (seed + round) % 2 === 0;
      const through = story.othersThan(victim)[round % 2]!;
      for (let left = (seed * 37 + round * 101) % 150; left > 0; left--) {
        story.ask(through.name, `sadd u:load${left % 7} ${round}-${left}`);
        story.pass(10);
      }
      if (isCut) story.isolate(victim);
      else victim.crash();
      story.pass(3000);
      check(through.name);
      if (isCut) story.cluster.network.heal();
      else victim.start();
      story.ready();
      check(victim.name);
    }
    story.pass(10_000);
  }

  test("no healthy key is closed", () => {
    const story = new Harm(3, PROTOCOLS[seed % 4], seed, 200);
    disturb(story, () => {
      story.host("n1").node?.admin({ type: "verify", group: story.group }, () => undefined);
      for (const { node } of story.cluster.hosts)
        expect(node?.running?.context.table().damaged.size ?? 0).toBe(0);
    });
    story.expectClean();
  });

  test("no deleted value is read once it is found, and only its key is closed", () => {
    const story = erased(PROTOCOLS[seed % 4], seed);
    compareOften(story);
    story.pass(5000);
    disturb(story, (name) => {
      for (const key of ERASED) expect(story.do(name, `get ${key}`)).toMatch(/^[A-Z]+ /);
    });
    expect(closedIn(story)).toEqual({ keys: ERASED });
    expect(story.verify({})).toMatchObject({ equal: true, damage: { remains: false } });
    story.pass(5000);
    expect(reads(story)).toEqual(Array(9).fill(null));
  });
});
