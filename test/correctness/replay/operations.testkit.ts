/** Random operations on a few keys: commands, scripts and transactions, of which many fail halfway. */
import { COMMANDS, commandsForAny, type Dice, type Words } from "../../../src/data/damage.testkit.ts";
import { call, type Word } from "../../../src/data/data.testkit.ts";
import type { CommandCall } from "../../../src/data/engine/contract.ts";
import type { Operation } from "../../../src/data/engine/log/batch.ts";
import { placed } from "../../../src/data/scripts/scripts.testkit.ts";
import { JOB_KEYS, JOB_SCRIPTS } from "../costs/scripted-job.testkit.ts";

const REDIS_TYPES = ["list", "zset", "set", "hash", "stream"];
const ALL_TYPES = Object.keys(COMMANDS);
/** Queues store other records from cluster version 13 on. */
const UNCHANGED_TYPES = ALL_TYPES.filter((type) => type !== "queue");

/** Its arguments are commands, each after its number of words, and last a way to end. */
const RUN_ALL = `
local replies, at = {}, 1
while at < #ARGV do
  local last = at + ARGV[at]
  replies[#replies + 1] = redis.pcall(unpack(ARGV, at + 1, last))
  at = last + 1
end
replies[#replies + 1] = redis.call("TIME")
if ARGV[at] == "error" then error("given up") end
if ARGV[at] == "limit" then local t = {} t[1] = function() return t[1]() + 1 end t[1]() end
return replies`;

/** What queues and rate limiters send, on keys that stay small or are trimmed. */
function everyday(dice: Dice): readonly Words[] {
  const [text, record] = [`text${dice.below(4)}`, `record${dice.below(4)}`];
  const field = (): string => `f${dice.below(9)}`;
  const value = (): Word => dice.pick([dice.below(99), dice.name(), "v".repeat(dice.below(20) ** 3 * 3)]);
  const trimming = (): Word[] => ["maxlen", "~", dice.pick([0, 30, 120, 120, 120])];
  const entry = (): Word[] => [
    dice.pick(["a", "a", "b"]),
    dice.below(9) === 0 ? dice.name() : dice.below(999),
  ];
  return [
    ["set", text, value(), ...dice.pick([[], ["px", 1 + dice.below(900)], ["nx"], ["get"], ["keepttl"]])],
    [dice.pick(["get", "incr", "pttl", "getdel", "exists", "del"]), text],
    ["append", text, value()],
    ["hset", record, ...dice.many(5, () => [field(), value()])],
    ["hmset", record, field(), 1, field(), 2],
    ["hincrby", record, field(), 1],
    [dice.pick(["hget", "hdel", "hexists"]), record, field()],
    ["hmget", record, field(), field()],
    [dice.pick(["hgetall", "hgetall", "hvals", "del"]), record],
    ...[1, 2, 3, 4].map((): Words => ["xadd", "events", ...trimming(), "*", ...entry()]),
    ["xadd", "events", dice.pick(["*", "*", "1-1", `${2 ** 41}-*`]), ...entry()],
    ["xtrim", "events", ...trimming()],
    ["zadd", "zset0", dice.pick(["gt", "nx", "ch"]), dice.below(50), dice.name(), "-inf", dice.name()],
    ["zadd", "zset0", "incr", dice.pick(["inf", "-inf"]), "edge"],
    ["zrangebyscore", "zset0", 0, dice.below(50), "limit", 0, 5],
    ["zrevrangebyscore", "zset1", dice.below(50), "-inf", "withscores"],
  ];
}

function words(dice: Dice, types: readonly string[]): Words {
  const type = dice.pick(types);
  const key = (): string => `${dice.below(40) === 0 ? dice.pick(types) : type}${dice.below(2)}`;
  const way = dice.below(40);
  if (way < 18) return dice.pick(everyday(dice));
  if (way > 18) return dice.pick(COMMANDS[type]!(key(), key(), dice));
  return dice.pick<Words>([
    ...commandsForAny(key(), key()),
    ["del", key()],
    ["rename", key(), key()],
    ["pexpire", key(), dice.below(900)],
  ]);
}

function script(dice: Dice, most = 12, endsWell = false): CommandCall {
  const commands = Array.from({ length: 1 + dice.below(most) }, () =>
    words(dice, endsWell && dice.below(9) === 0 ? UNCHANGED_TYPES : REDIS_TYPES),
  );
  const end = endsWell ? "" : dice.pick(["", "", "", "", "", "error", "limit"]);
  const args = commands.flatMap((command) => [command.length, ...command]);
  return placed(["eval", RUN_ALL, 0, ...args, end], { listsChanges: !endsWell && dice.below(9) === 0 });
}

function anyCall(dice: Dice, types: readonly string[]): CommandCall {
  const way = dice.below(10);
  if (way < 4) return script(dice);
  if (way < 6) return placed(["eval", dice.pick(JOB_SCRIPTS), JOB_KEYS.length, ...JOB_KEYS, dice.name()]);
  const [name, ...args] = words(dice, [...REDIS_TYPES, ...types]);
  return call(name, ...args);
}

/** Mostly scripts in a row, which share their open keys. */
export const mostlyScripts = (dice: Dice): Operation =>
  dice.below(8) === 0
    ? anyOperation(dice, UNCHANGED_TYPES)
    : { kind: "command", ...script(dice, 3, dice.below(9) > 0) };

export function anyOperation(dice: Dice, types: readonly string[] = ALL_TYPES): Operation {
  const way = dice.below(400);
  if (way === 0) return { kind: "command", ...call(".flush") };
  if (way < 20) return { kind: "command", ...call(".expire") };
  if (way > 70) return { kind: "command", ...anyCall(dice, types) };
  const calls = Array.from({ length: 1 + dice.below(6) }, () => anyCall(dice, types));
  const mode = dice.pick([{}, {}, { mode: "atomic" }, { mode: "rehearsal" }] as const);
  return { kind: "transaction", calls, watched: [], ...mode };
}
