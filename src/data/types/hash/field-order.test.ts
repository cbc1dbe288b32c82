import { expect, test } from "vitest";
import { Shard } from "../../data.testkit.ts";
import { MAX_ORDERED_FIELDS } from "./field-order.ts";

const fields = (shard: Shard, key: string): unknown => shard.run("hkeys", key);

test.each(["run", "runUnpacked"] as const)(
  "a small hash keeps the order in which its fields came (%s)",
  (create) => {
    const shard = new Shard();
    shard[create]("hset", "h", "c", 1, "a", 2, "b", 3);
    shard.run("hincrby", "h", "0", 1);
    shard.run("hset", "h", "a", 4, "z", 5);
    expect(fields(shard, "h")).toEqual(["c", "a", "b", "0", "z"]);
    shard.run("hdel", "h", "a", "0");
    shard.run("hset", "h", "a", 6);
    shard.run("expire", "h", 100);
    shard.run("copy", "h", "copy");
    shard.run("rename", "h", "i");
    for (const key of ["i", "copy"]) expect(fields(shard, key)).toEqual(["c", "b", "z", "a"]);
    expect(shard.run("hvals", "i")).toEqual(["1", "3", "5", "6"]);
  },
);

test("a large hash keeps no order, also not when it is small again", () => {
  const shard = new Shard();
  for (let i = MAX_ORDERED_FIELDS; i >= 0; i--) shard.run("hset", "h", `f${String(i).padStart(3, "0")}`, i);
  const names = Array.from({ length: MAX_ORDERED_FIELDS + 1 }, (_, i) => `f${String(i).padStart(3, "0")}`);
  expect(fields(shard, "h")).toEqual(names);
  shard.run("hdel", "h", ...names.slice(3));
  shard.run("hset", "h", "a", 1);
  expect(fields(shard, "h")).toEqual(["f000", "f001", "f002", "a"]);
});

test("fields from before the end of an upgrade come first, in byte order, as on replicas that were upgraded later", () => {
  const shard = new Shard();
  shard.clusterVersion = 1;
  shard.run("hset", "h", "c", 1, "a", 2);
  shard.run("hincrby", "h", "b", 3);
  expect(shard.log.map(([format]) => format)).toEqual([1, 1]);
  expect(fields(shard, "h")).toEqual(["a", "b", "c"]);
  shard.clusterVersion = 4;
  shard.run("hset", "h", "1", 1, "0", 2);
  expect(fields(shard, "h")).toEqual(["a", "b", "c", "1", "0"]);
});
