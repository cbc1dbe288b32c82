import { expect, test } from "vitest";
import { liveBytes } from "../../../test/memory.ts";
import { Shard } from "../data.testkit.ts";
import { evaluate } from "./scripts.testkit.ts";

test.each([
  ["a command's name", "redis.pcall(word)"],
  ["a key", "redis.call('SET', word, 1)"],
  ["a field", "redis.call('HSET', 'hash', word, 1)"],
])("%s does not keep alive the text that a script has cut it from", (_, use) => {
  const shard = new Shard();
  const before = liveBytes();
  for (let i = 100; i < 200; i++)
    evaluate(shard, `local word = ARGV[1]:sub(1, 20) ${use}`, `${i}`.repeat(100_000));
  // The test kit keeps every command for replaying.
  shard.log.length = 0;
  expect(liveBytes() - before).toBeLessThan(10_000_000);
  // Keeps the shard alive until here.
  expect(shard.run("exists", "absent")).toBe(0);
});
