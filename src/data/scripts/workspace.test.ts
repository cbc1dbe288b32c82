import { expect, test, vi } from "vitest";
import { call, plain, type Plain, Shard } from "../data.testkit.ts";
import type { CommandCall } from "../engine/contract.ts";
import { checkRecords } from "../engine/records.testkit.ts";
import { failure, placed } from "./scripts.testkit.ts";

const script = (source: string): CommandCall => placed(["eval", source, 0]);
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

test("what an entry keeps open is bounded", () => {
  const shard = new Shard();
  for (const key of ["a", "b", "c"]) shard.run("set", key, "x".repeat(600_000));
  const [get, put] = [vi.spyOn(shard.records, "get"), vi.spyOn(shard.records, "put")];
  const readAll = script("for _, key in ipairs({'a', 'b', 'c', 'a', 'c'}) do redis.call('STRLEN', key) end");
  expect(inOneEntry(shard, INCREMENT, readAll, INCREMENT)).toEqual([1, null, 2]);
  expect(get.mock.calls.map(([, id]) => id).filter((id) => /^[abc]$/.test(id))).toEqual(["a", "b", "c", "c"]);
  expect(put.mock.calls.filter(([, id]) => id === "count")).toHaveLength(2);
});
