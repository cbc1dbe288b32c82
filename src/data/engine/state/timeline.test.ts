import { expect, test } from "vitest";
import type { Reply } from "../../../core/reply.ts";
import { READS_NOT_TRACKED } from "../../commands/object.ts";
import { call, Shard } from "../../data.testkit.ts";
import { evaluate, failure } from "../../scripts/scripts.testkit.ts";
import { Timeline } from "./timeline.ts";

test("dates any command to within a second, however many there were", () => {
  const timeline = new Timeline();
  for (let version = 0; version < 100_000; version++) timeline.note(version, version * 100);
  for (const version of [99_999, 99_990, 98_000]) {
    const time = (version - 1) * 100;
    expect(Math.abs(timeline.timeOf(version) - time)).toBeLessThan(1000);
  }
  expect(timeline.timeOf(50_000)).toBeLessThanOrEqual(5_000_000);
  expect(timeline.timeOf(1)).toBe(0);
});

test("OBJECT IDLETIME is the time since the key was changed, unless it may have been read since", () => {
  const shard = new Shard();
  const start = shard.time;
  const idle = (key: string): Reply => shard.read(call("object", "idletime", key), shard.time);
  shard.run("set", "a", 1);
  shard.time = start + 10_000;
  shard.run("set", "b", 1);
  shard.time = start + 25_000;
  shard.run("set", "c", 1);
  expect(["a", "b", "c", "d"].map(idle)).toEqual([25, 15, 0, null]);
  for (const read of [call("get", "a"), call(".hscan", "b", "", 1, "")]) {
    shard.read(read, (shard.time += 5000));
    expect(idle("c")).toBe(READS_NOT_TRACKED);
    shard.run("set", "c", 2);
    expect(idle("c")).toBe(0);
  }
  expect(evaluate(shard, "return redis.call('object', 'idletime', 'c')")).toEqual(failure(/different reads/));
});
