/**
 * Counters: reads, and increments of different sizes that return the new value. A duplicated increment shows
 * at once.
 */
import { binaryBytes } from "../../core/bytes.ts";
import type { Reply } from "../../core/reply.ts";
import { sha1 } from "../../data/scripts/sha1.ts";
import type { HistoryKey } from "../history/event.ts";
import {
  commandCall,
  commandOf,
  getCommand,
  type MakeWorkload,
  numberedKeys,
  operationOf,
  pick,
  type PlannedOperation,
  textOf,
} from "../operations/workload.ts";
import * as stringCalls from "../../api/types/string/calls.ts";

export const numberOf = (reply: Reply | undefined): number => Number(textOf(reply) ?? 0);

export const readCounter = (key: HistoryKey): PlannedOperation =>
  operationOf("read", key, null, getCommand(key), numberOf);

export const increment = (key: string, by: number): PlannedOperation =>
  operationOf("increment", key, by, commandOf(key, stringCalls.increment(by)), (sum) => sum as number);

export const counters: MakeWorkload = (prefix) => {
  const keys = numberedKeys(prefix, 3);
  return {
    name: "counters",
    model: "counter",
    keys,
    pause: 20,
    plan(random) {
      const key = pick(random, keys);
      return random.next() < 0.3 ? readCounter(key) : increment(key, 1 + Math.floor(random.next() * 5));
    },
    lastRead: readCounter,
  };
};

const SCRIPT = `
  local set, counter, by = KEYS[1], ARGV[1], ARGV[2]
  local part = math.random(100)
  redis.call('incrby', counter, part)
  redis.call('sadd', set, part, redis.call('time')[2])
  local drawn = redis.call('spop', set)
  redis.call('hset', set .. part % 3, 'f' .. part % 7, drawn)
  redis.call('psetex', set .. 'copy', part, cjson.encode(redis.call('hgetall', set .. part % 3)))
  local function endless() return 1 + endless() end
  if ARGV[3] == 'endless' then endless() end
  return redis.call('incrby', counter, by - part)`;

/**
 * Counters that scripts increment under keys which they do not declare, while they wait for ranges, use
 * chance and time, or run into a limit.
 */
export const scripts: MakeWorkload = (prefix) => {
  const sha = sha1(binaryBytes(SCRIPT));
  const keys = ["{a}", "{b}", "{c}"].map((tag) => prefix + tag);
  return {
    ...counters(prefix),
    name: "scripts",
    keys,
    comparesReplicas: true,
    plan(random) {
      const key = pick(random, keys);
      if (random.next() < 0.4) return readCounter(key);
      const by = 1 + Math.floor(random.next() * 5);
      const args = ["1", `${key}set`, key, String(by), random.next() < 0.05 ? "endless" : ""];
      const call =
        random.next() < 0.1 ? commandCall("eval", SCRIPT, ...args) : commandCall("evalsha", sha, ...args);
      return { ...increment(key, by), calls: [call] };
    },
  };
};
