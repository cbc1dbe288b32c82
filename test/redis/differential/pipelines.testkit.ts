/** Random pipelines whose steps leave different states behind, and the rule by which a second connection judges their order. */
import * as fc from "fast-check";
import { both, command, type Command, listOf, word } from "./commands.testkit.ts";

/** What takes effect at once: a command, or a transaction from `MULTI` to `EXEC`. */
export type Step = readonly Command[];

export const KEYSPACES = [
  { name: "sharded", replication: "raft", shards: 2 },
  { name: "primary", replication: "primary", shards: 1 },
  { name: "chain", replication: "chain", shards: 1 },
  { name: "active", replication: "active", shards: 1 },
] as const;

const STRINGS = ["a", "b", "c", "d", "sharded:a", "sharded:b", "primary:a", "chain:a", "active:a"];
const LISTS = ["list", "sharded:list", "chain:list"];
const SETS = ["set", "sharded:set", "primary:set"];
export const KEYS = [...STRINGS, ...LISTS, ...SETS];

/** The watcher counts its rounds in one of these keys, and `TICK` stands for that one. */
export const TICKS = ["tick", "sharded:tick", "primary:tick"];
export const TICK = "<tick>";
/** Stands for the number of the step, so that no two steps write the same. */
const FRESH = "<fresh>";

const [string, list, set, fresh] = [word(...STRINGS), word(...LISTS), word(...SETS), word(FRESH)];
const anyKey = word(...KEYS);
const side = word("LEFT", "RIGHT");
const pattern = word("*", "sharded:*", "*:a", "?", "chain:l*");
const script = (source: string, keys: number): fc.Arbitrary<Command> => fc.constant([source, String(keys)]);

const reads = fc.oneof(
  { weight: 4, arbitrary: command("GET", string) },
  { weight: 2, arbitrary: command("MGET", listOf(string, 2, 6)) },
  command("EXISTS", listOf(anyKey, 2, 6)),
  command("LRANGE", list, word("0"), word("-1")),
  command("SUNION", listOf(set, 1, 3)),
);

const writes = fc.oneof(
  { weight: 6, arbitrary: command("SET", string, fresh) },
  { weight: 3, arbitrary: command("MSET", listOf(both(string, fresh), 2, 5)) },
  { weight: 2, arbitrary: command("RPUSH", list, fresh) },
  { weight: 2, arbitrary: command("SADD", set, fresh) },
  command("INCR", string),
  command("APPEND", string, fresh),
  command("GETDEL", string),
  command("MSETNX", listOf(both(string, fresh), 1, 2)),
  command("DEL", listOf(anyKey, 1, 5)),
  command("UNLINK", listOf(string, 2, 5)),
  command("RENAME", string, string),
  command("COPY", string, string, word("REPLACE")),
  command("LMOVE", list, list, side, side),
  command("LMPOP", word("2"), list, list, side),
  command("BLPOP", listOf(list, 1, 2), word("0.001")),
  command("SUNIONSTORE", set, listOf(set, 1, 3)),
  // Fails, and must not disturb its neighbours.
  command("INCR", list),
);

/** Each fails, if at all, before it writes. */
const scripts = fc.oneof(
  command("EVAL", script("return redis.call('SET', KEYS[1], ARGV[1], 'GET')", 1), string, fresh),
  command(
    "EVAL",
    script("return redis.call('MSET', KEYS[1], ARGV[1], KEYS[2], ARGV[1])", 2),
    string,
    string,
    fresh,
  ),
  command("EVAL", script("return redis.call('SET', ARGV[1], ARGV[2])", 1), string, string, fresh),
  command("EVAL_RO", script("return redis.call('MGET', KEYS[1], ARGV[1])", 1), string, string),
  command(
    "EVAL",
    script("local keys = redis.call('KEYS', ARGV[1]) table.sort(keys) return keys", 1),
    anyKey,
    pattern,
  ),
  command("EVAL", script("return #redis.call('SCAN', 0, 'MATCH', ARGV[1], 'COUNT', 100)[2]", 0), pattern),
  command("EVAL", script("return redis.call('DBSIZE')", 0)),
);

const alone = (commands: fc.Arbitrary<Command>): fc.Arbitrary<Step> => commands.map((one) => [one]);
const inMulti = (commands: fc.Arbitrary<Command>): fc.Arbitrary<Step> =>
  fc.array(commands, { minLength: 1, maxLength: 4 }).map((all) => [["MULTI"], ...all, ["EXEC"]]);

const step = fc.oneof(
  { weight: 12, arbitrary: alone(writes) },
  { weight: 4, arbitrary: alone(reads) },
  { weight: 3, arbitrary: alone(command("GET", word(TICK))) },
  { weight: 3, arbitrary: alone(scripts) },
  { weight: 2, arbitrary: inMulti(fc.oneof(writes, writes, reads)) },
  inMulti(fc.oneof(writes, scripts)),
  alone(fc.oneof(command("KEYS", pattern), command("DBSIZE"))),
);

export const pipelines = fc
  .array(step, { minLength: 2, maxLength: 40, size: "max" })
  .map((steps) => steps.map((each, at) => replacing(each, FRESH, String(100 * at))));

/** What the watcher asks in each round. */
export const probes = fc.array(fc.oneof({ weight: 5, arbitrary: alone(reads) }, inMulti(reads)), {
  minLength: 2,
  maxLength: 8,
  size: "max",
});

export const replacing = (commands: Step, placeholder: string, text: string): Step =>
  commands.map((words) => words.map((each) => (each === placeholder ? text : each)));

export interface Sighting {
  readonly text: string;
  /** How often the watcher had counted before it asked. */
  readonly round: number;
  /** Whether Redis gives this reply after so many steps. */
  readonly fits: (steps: number) => boolean;
}

/** A step that has read the watcher's count, and so lies between the beginnings of that round and the next. */
export interface TickRead {
  readonly step: number;
  readonly round: number;
}

/** Null if the steps and the sightings fit one sequence, in which each connection keeps its order. */
export function disorder(
  steps: number,
  ticks: readonly TickRead[],
  sightings: readonly Sighting[],
): string | null {
  const back = ticks.find(({ round }, at) => round < (ticks[at - 1]?.round ?? 0));
  if (back !== undefined) return `step ${back.step} has read an older count than a step before it`;
  let done = 0;
  for (const { text, round, fits } of sightings) {
    const from = Math.max(done, ...ticks.filter((tick) => tick.round < round).map((tick) => tick.step + 1));
    const to = Math.min(steps, ...ticks.filter((tick) => tick.round > round).map((tick) => tick.step));
    for (done = from; done <= to && !fits(done);) done++;
    if (done > to) return `in round ${round}, ${text} fits no state from ${from} to ${to} steps`;
  }
  return null;
}
