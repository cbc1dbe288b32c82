import { expect, test } from "vitest";
import { call, Shard } from "../../data.testkit.ts";
import { ExpiringKeys } from "./expiring-keys.ts";
import { expiryId } from "../records/header.ts";

test("a restarted replica catches up page by page, while keys change on both sides of its position", () => {
  const first = new Shard();
  first.write(...Array.from({ length: 3000 }, (_, at) => call("set", `k${at}`, 1, "px", 1000 + at)));
  const shard = Object.assign(new Shard(first.records, first.machine.encodeMeta()), { time: first.time });
  expect(shard.run(".expiring")).toEqual([2000, 2000, 0]);
  shard.run("del", "k0", "k2999");
  shard.run("pexpire", "k1", 3998);
  shard.run("pexpire", "k2998", 1001);
  shard.run("persist", "k2");
  shard.run("persist", "k2997");
  expect(shard.run(".expiring")).toEqual([2996, 2500, 1]);
  shard.run(".flush");
  expect(shard.run(".expiring")).toEqual([0, 0, 1]);
});

test("a script that is stopped by a limit leaves the count as it was", () => {
  const shard = new Shard();
  const source = "redis.call('set', 'a', 1, 'ex', 9) string.rep('x', 2^30)";
  shard.run(".script", "", ":0:1:1000:1", "", "eval", source, 0);
  expect([shard.run("exists", "a"), shard.run(".expiring")]).toEqual([0, [0, 0, 1]]);
});

test("a page that two reads have loaded counts once", () => {
  const keys = new ExpiringKeys("");
  const page = { entries: [{ id: expiryId(5, "a"), value: new Uint8Array(0) }], more: true };
  keys.catchUp(page);
  keys.catchUp(page);
  expect(keys.count).toBe(1);
});
