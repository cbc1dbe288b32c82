import { expect, test, vi } from "vitest";
import { binaryBytes } from "../../core/bytes.ts";
import { seededRandom } from "../../core/seeded-random.testkit.ts";
import { SINCE } from "../../core/versions.ts";
import { call, plain, type Plain, Shard } from "../data.testkit.ts";
import type { CommandCall } from "../engine/contract.ts";
import { elementSpace, keySpaceOf } from "../engine/records/header.ts";
import { SHORT_SCRIPTS_PER_ENTRY } from "../engine/limits/cost.ts";
import { checkRecords } from "../engine/records.testkit.ts";
import { NOT_SHORT, OpenKeys } from "../engine/keys/open-keys.ts";
import { failure, placed } from "./scripts.testkit.ts";
import { sha1 } from "./sha1.ts";

const script = (source: string): CommandCall => placed(["eval", source, 0], { isTransient: true });
const INCREMENT = script("return redis.call('INCR', 'count')");
const OVERFLOW = "local function deeper() return deeper() + 1 end deeper()";

function inOneEntry(shard: Shard, ...calls: CommandCall[]): Plain[] {
  const replies = shard.write(...calls).map(plain);
  checkRecords(shard);
  return replies.map((reply, at) => (calls[at]!.spec.task === undefined ? reply : (reply as Plain[])[0]!));
}

test("scripts in a row read a record from the store once, and write it once", () => {
  const shard = new Shard();
  const spies = [vi.spyOn(shard.records, "get"), vi.spyOn(shard.records, "put")];
  expect(inOneEntry(shard, INCREMENT, INCREMENT, INCREMENT)).toEqual([1, 2, 3]);
  expect(spies.map(({ mock }) => mock.calls.filter(([, id]) => id === "count").length)).toEqual([1, 1]);
});

test("a script that is stopped takes back its own writes, and not those before it", () => {
  const shard = new Shard();
  const stopped = script(`redis.call('INCR', 'count') redis.call('DEL', 'set') ${OVERFLOW}`);
  const replies = inOneEntry(
    shard,
    script("return redis.call('SADD', 'set', 'a')"),
    INCREMENT,
    stopped,
    INCREMENT,
  );
  expect(replies).toEqual([1, 1, failure(/too deeply/), 2]);
  expect(shard.run("smembers", "set")).toEqual({ set: ["a"] });
});

test("a load and a plain command see the earlier scripts of their entry, and a load no stopped one", () => {
  const add = (member: string, more = ""): CommandCall =>
    script(
      `redis.call('SADD', 'set', '${member}') local all = redis.call('SMEMBERS', 'set') ${more} return all`,
    );
  expect(inOneEntry(new Shard(), add("a"), add("b", OVERFLOW), add("c"), call("scard", "set"))).toEqual([
    ["a"],
    failure(/too deeply/),
    ["a", "c"],
    2,
  ]);
});

test("scripts that are repeated are heard of once, and keep their times and random numbers", () => {
  const [alone, repeated] = [new Shard(), new Shard()];
  const draw = script(
    `local drawn = redis.call('TIME')[2] .. ' ' .. math.random(1e9) .. ' ' .. redis.call('DBSIZE')
     redis.call('GET', 'absent') redis.call('RPUSH', 'list', drawn) redis.call('SET', drawn, 1, 'PX', 9000)`,
  );
  inOneEntry(alone, draw, draw, script("return 1"));
  inOneEntry(repeated, draw, draw, script("redis.call('EXISTS', 'absent') for _ = 1, 1e6 do end"));
  const [expected, actual] = [alone, repeated].map((shard) => ({
    list: shard.run("lrange", "list", 0, -1),
    keys: shard.machine.keys,
    events: shard.machine.history.after(0, "", Infinity, true).events,
  }));
  expect(actual).toEqual(expected);
});

test("what an entry keeps open is bounded, and so is the work to repeat it", () => {
  const writesOf = (body: string, count: number): number => {
    const shard = new Shard();
    shard.run("set", "large", "x".repeat(600_000));
    const put = vi.spyOn(shard.records, "put");
    const each = script(`${body} return redis.call('INCR', 'count')`);
    expect(inOneEntry(shard, ...Array.from({ length: count }, () => each)).at(-1)).toBe(count);
    return put.mock.calls.filter(([, id]) => id === "count").length;
  };
  expect(writesOf("", 40)).toBe(1);
  expect(writesOf("redis.call('STRLEN', 'large')", 40)).toBe(2);
  expect(writesOf("for _ = 1, 5e4 do end", 40)).toBeGreaterThan(1);
  expect(writesOf("", SHORT_SCRIPTS_PER_ENTRY + 2)).toBe(3);
});

test("a script that is never short is seldom tried", () => {
  const shard = new Shard();
  shard.run("set", "large", "x".repeat(600_000));
  const get = vi.spyOn(shard.records, "get");
  for (let left = 100; left > 0; left--)
    shard.write(script("redis.call('STRLEN', 'large') redis.call('STRLEN', 'large')"));
  expect(get.mock.calls.filter(([, id]) => id === "large")).toHaveLength(100 + 3);
});

test("a script that is not short in every tenth call is seldom tried too", () => {
  const shard = new Shard();
  const repeats = vi.spyOn(OpenKeys.prototype, "takeBack");
  const sometimes = script("if redis.call('INCR', 'count') % 10 == 0 then redis.call('KEYS', '*') end");
  for (let left = 10; left > 0; left--) shard.write(...Array.from({ length: 100 }, () => sometimes));
  expect(repeats.mock.calls.length).toBeLessThan(10);
  expect(shard.run("get", "count")).toBe("1000");
  repeats.mockRestore();
});

test("a script that stores its source gets a workspace, since both count towards the entry's limit", () => {
  const shard = new Shard();
  const put = vi.spyOn(shard.records, "put");
  const stored = placed(["eval", "return redis.call('INCR', 'count')", 0]);
  inOneEntry(shard, stored, stored, stored);
  expect(put.mock.calls.filter(([, id]) => id === "count")).toHaveLength(2);
});

test("a command that changes a draft and does not save it is not short", () => {
  const { records } = new Shard();
  const open = new OpenKeys(records);
  open.beginScript("k");
  const draft = open.draft("e", 0);
  draft.create("id", Uint8Array.of(1));
  expect(() => open.endCommand()).toThrow(expect.toSatisfy((thrown) => thrown === NOT_SHORT));
  draft.writeInPieces(open);
  expect(() => open.endCommand()).not.toThrow();
});

test("a new list reaches the store at once, where its waiters are served", () => {
  const shard = new Shard();
  const put = vi.spyOn(shard.records, "put");
  inOneEntry(shard, script("redis.call('RPUSH', 'list', 1)"), script("redis.call('RPUSH', 'list', 2)"));
  expect(put.mock.calls.filter(([, id]) => id === "list")).toHaveLength(2);
});

test("until all nodes are upgraded, each script writes for itself", () => {
  const shard = new Shard();
  shard.clusterVersion = SINCE.shortScripts - 1;
  const put = vi.spyOn(shard.records, "put");
  inOneEntry(shard, INCREMENT, INCREMENT);
  expect(put.mock.calls.filter(([, id]) => id === "count")).toHaveLength(2);
});

test("a source that was flushed is unknown to the later scripts of its entry", () => {
  const shard = new Shard();
  const byHash = placed(["evalsha", sha1(binaryBytes("return 1")), 0]);
  shard.write(placed(["eval", "return 1", 0]));
  const replies = shard.write(byHash, byHash, call(".script-flush"), byHash).map(plain);
  expect(replies).toEqual([[1, false, [], []], [1, false, [], []], expect.anything(), failure(/NOSCRIPT/)]);
});

test.each([1, 2, 3])("trims of a stream that stays open remove what single ones do (seed %i)", (seed) => {
  const random = seededRandom(seed);
  const below = (count: number): number => Math.floor(random() * count);
  const [together, apart] = [new Shard(), new Shard()];
  let last = 0;
  const draw = (): string => {
    const [kind, trim] = [below(100), `'MAXLEN', '~', ${40 + below(12)}`];
    if (kind < 3) return `'XDEL', 's', '${Math.max(0, last - 40 - below(20))}-0'`;
    if (kind < 4) return `'XTRIM', 's', 'MAXLEN', 55`;
    if (kind < 45) return `'XTRIM', 's', ${trim}`;
    return `'XADD', 's', ${kind < 55 ? `${trim}, ` : ""}'${++last}-0', 'f', string.rep('x', ${below(300)})`;
  };
  for (let entry = 0; entry < 60; entry++) {
    const calls = Array.from({ length: 30 }, () => script(`return redis.call(${draw()})`));
    expect(inOneEntry(together, ...calls)).toEqual(calls.flatMap((each) => inOneEntry(apart, each)));
    const [open, single] = [together, apart].map(({ records }) =>
      records.get(elementSpace(records.get(keySpaceOf(0), "s")!), "S"),
    );
    expect(open).toEqual(single);
  }
});
