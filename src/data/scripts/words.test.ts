import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { Shard } from "../data.testkit.ts";
import { evaluate } from "./scripts.testkit.ts";

test.each([
  ["a command's name", "redis.pcall(word)"],
  ["a key", "redis.call('SET', word, 1)"],
  ["a field", "redis.call('HSET', 'hash', word, 1)"],
])("%s does not keep alive the text that a script has cut it from", (_, use) => {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as () => void;
  const heapBytes = (): number => {
    collect();
    return process.memoryUsage().heapUsed;
  };
  const shard = new Shard();
  const before = heapBytes();
  for (let i = 100; i < 200; i++)
    evaluate(shard, `local word = ARGV[1]:sub(1, 20) ${use}`, `${i}`.repeat(100_000));
  expect(heapBytes() - before).toBeLessThan(10_000_000);
  // Keeps the shard alive until here.
  expect(shard.run("exists", "absent")).toBe(0);
});
