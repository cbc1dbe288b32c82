/** Taking the members with the lowest or the highest scores. */
import { binaryBytes } from "../../core/bytes.ts";
import type { RecordWriter } from "../../core/records.ts";
import { Failure, NULL_ARRAY } from "../../core/reply.ts";
import { countArg, failureOrNull, optionName } from "../arguments.ts";
import { because } from "../cannot-merge.ts";
import type { Args, CommandSpec } from "../contract.ts";
import { writeCommand } from "../define.ts";
import { SYNTAX_ERROR } from "../failures.ts";
import { removes } from "../key-events.ts";
import type { ShardContext } from "../shard-state.ts";
import { answering, type Plan } from "../transactions/plans.ts";
import type { Work } from "../work.ts";
import { countedKeys, sortedSetWrite } from "./define.ts";
import { entriesReply } from "./replies.ts";
import { openSortedSet, type SortedSet } from "./sorted-set.ts";

type End = "min" | "max";

const IDS = { min: 300, max: 301 } as const;
const TAKES = because("both sides of a partition would take the same member", "ZRANGE and then ZREM");
const BAD_KEY_COUNT = new Failure("ERR numkeys should be greater than 0");
const BAD_COUNT = new Failure("ERR count should be greater than 0");

/** Without a count the reply is one pair, not an array of them. */
function* pop(set: SortedSet, end: End, wanted: number | null): Work {
  const count = Math.min(wanted ?? 1, set.size);
  const span = { from: end === "min" ? 0 : set.size - count, count };
  const pairs = yield* entriesReply(yield* set.entries(span, end === "max"), true);
  if (pairs instanceof Failure) return pairs;
  yield* set.removeSpan(span);
  return wanted === null ? (pairs[0] ?? []) : pairs;
}

const popCommand = (end: End, summary: string): CommandSpec =>
  sortedSetWrite({
    id: IDS[end],
    name: `zpop${end}`,
    syntax: "key [count]",
    doc: ["sorted-set", "5.0.0", summary],
    arity: -2,
    keyFlags: ["RW access delete"],
    event: removes(`z zpop${end}`),
    cannotMerge: TAKES,
    frees: true,
    pairs: true,
    parse: (args) => (args.length === 1 ? null : args.length === 2 ? countArg(args[1]!) : SYNTAX_ERROR),
    run: (set, count) => pop(set, end, count),
  });

interface Choice {
  readonly keys: Args;
  readonly end: End;
  readonly count: number;
}

function parseChoice(args: Args): Choice | Failure {
  const keyCount = countArg(args[0]!, BAD_KEY_COUNT) || BAD_KEY_COUNT;
  if (keyCount instanceof Failure) return keyCount;
  const options = args.slice(1 + keyCount);
  const [end, option] = options.slice(0, 2).map(optionName);
  if (end !== "min" && end !== "max") return SYNTAX_ERROR;
  const counts = option === "count" && options.length > 2;
  const count = counts ? countArg(options[2]!, BAD_COUNT) || BAD_COUNT : 1;
  if (count instanceof Failure) return count;
  return options.length > (counts ? 3 : 1) ? SYNTAX_ERROR : { keys: args.slice(1, 1 + keyCount), end, count };
}

function* popFirst(records: RecordWriter, args: Args, context: ShardContext): Work {
  const choice = parseChoice(args);
  if (choice instanceof Failure) return choice;
  for (const key of choice.keys) {
    const set = openSortedSet(records, context, key);
    if (set instanceof Failure) return set;
    if (set.size === 0) continue;
    const pairs = yield* pop(set, choice.end, choice.count);
    if (pairs instanceof Failure) return pairs;
    context.shard.history.command = IDS[choice.end];
    yield* set.save(records, context, key);
    return [key, pairs];
  }
  return NULL_ARRAY;
}

const popFirstApart = ({ keys, end, count }: Choice): Plan => ({
  asks: keys.map((key) => ["zcard", key]),
  acts(sizes) {
    const at = sizes.findIndex((size) => size !== 0);
    if (typeof sizes[at] !== "number") return answering(sizes[at] ?? NULL_ARRAY);
    return {
      commands: [[`zpop${end}`, keys[at]!, binaryBytes(String(count))]],
      reply: ([pairs]) => [keys[at]!, pairs!],
    };
  },
});

export const popCommands: readonly CommandSpec[] = [
  popCommand("min", "Takes out the members with the lowest scores"),
  popCommand("max", "Takes out the members with the highest scores"),
  writeCommand({
    id: 302,
    name: "zmpop",
    syntax: "numkeys key [key ...] (MIN|MAX) [COUNT count]",
    doc: ["sorted-set", "7.0.0", "Pops from the first sorted set that has members"],
    arity: -4,
    keys: (args) => countedKeys(args, 0),
    keyFlags: ["RW access delete"],
    cannotMerge: TAKES,
    frees: true,
    peerVersion: 4,
    validate: (args) => failureOrNull(parseChoice(args)),
    apart: (args) => popFirstApart(parseChoice(args) as Choice),
    run: popFirst,
  }),
];
