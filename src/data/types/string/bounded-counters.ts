/** INCREX: an increment within bounds, and an expiry, in one step. */
import { binaryBytes } from "../../../core/bytes.ts";
import type { RecordWriter } from "../../../core/records.ts";
import type { Reply } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { failureOrNull, keyArg, optionsIn } from "../../engine/arguments/arguments.ts";
import { EXPIRY_UNITS, positiveExpireMoment } from "../../engine/arguments/expiry-time.ts";
import {
  addLongDoubles,
  formatLongDouble,
  type LongDouble,
  parseLongDouble,
} from "../../engine/arguments/long-double.ts";
import { fitting, LONG_MAX, LONG_MIN, parseInteger } from "../../engine/arguments/numbers.ts";
import { because } from "../../engine/cannot-merge.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { type CommandFacts, writeCommand } from "../../engine/define.ts";
import { SYNTAX_ERROR, WRONG_TYPE } from "../../engine/failures.ts";
import { expireAt, isString, stringValue } from "../../engine/records/header.ts";
import { findKeyToWrite, storeString } from "../../engine/keys/keys.ts";
import { orFailure, refuse } from "../../engine/refusal.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";

/** The commands whose notifications a change gets: those of INCRBY and INCRBYFLOAT if the expiry stays. */
const CAUSES = { integer: { keeps: 74, changes: 860 }, float: { keeps: 76, changes: 861 } } as const;
const UNITS = Object.keys(EXPIRY_UNITS) as (keyof typeof EXPIRY_UNITS)[];
const VALUED = ["byint", "byfloat", "lbound", "ubound", ...UNITS];
const FLAGS = ["saturate", "persist", "enx"];
const ZERO = binaryBytes("0");
const ONE = binaryBytes("1");

/** Integers or long doubles. */
interface Arithmetic<N> {
  readonly limits: readonly [lowest: N, highest: N];
  parse(text: Uint8Array, what: string): N;
  sum(a: N, b: N): N;
  difference(a: N, b: N): N;
  isBelow(a: N, b: N): boolean;
  /** Refuses a number that is out of range. */
  reply(number: N, what: string): Reply;
}

const INTEGERS: Arithmetic<bigint> = {
  limits: [LONG_MIN, LONG_MAX],
  parse: (text, what) => BigInt(parseInteger(text) ?? refuse(`${what} is not an integer or out of range`)),
  sum: (a, b) => a + b,
  difference: (a, b) => a - b,
  isBelow: (a, b) => a < b,
  reply: (number, what) => fitting(number) ?? refuse(`${what} would overflow`),
};

const negated = (number: LongDouble): LongDouble =>
  typeof number === "object"
    ? { ...number, significand: -number.significand }
    : number === "+inf"
      ? "-inf"
      : "+inf";

const LARGEST = { significand: 2n ** 64n - 1n, exponent: 16_320 };

const FLOATS: Arithmetic<LongDouble> = {
  limits: [negated(LARGEST), LARGEST],
  parse(text, what) {
    const number = parseLongDouble(text) ?? refuse(`${what} is not a valid float`);
    if (typeof number === "object" || what.endsWith("BOUND")) return number;
    return refuse(`${what === "value" ? what : "BYFLOAT increment"} cannot be Infinity`);
  },
  sum: (a, b) => addLongDoubles(a, b)!,
  difference: (a, b) => addLongDoubles(a, negated(b))!,
  isBelow(a, b) {
    const gap = addLongDoubles(a, negated(b));
    return typeof gap === "object" ? gap.significand < 0n : gap === "-inf";
  },
  reply: (number, what) =>
    typeof number === "object" ? binaryBytes(formatLongDouble(number)) : refuse(`${what} would be Infinity`),
};

type Options = ReadonlyMap<string, Uint8Array | undefined>;

function parseOptions(args: Args): Options {
  const options = new Map<string, Uint8Array | undefined>();
  for (const [name, value] of optionsIn(args, 1, VALUED)) {
    if (options.has(name) || (value === undefined && !FLAGS.includes(name))) refuse(SYNTAX_ERROR);
    options.set(name, value);
  }
  for (const exclusive of [
    ["byint", "byfloat"],
    [...UNITS, "persist"],
    ["persist", "enx"],
  ])
    if (exclusive.filter((name) => options.has(name)).length > 1) refuse(SYNTAX_ERROR);
  return options;
}

/** Parses the numbers, and returns what they make of a stored value: the reply, and whether it changes. */
function stepOf<N>(numbers: Arithmetic<N>, options: Options): (stored: Uint8Array) => [Reply[], boolean] {
  const increment = numbers.parse(options.get("byint") ?? options.get("byfloat") ?? ONE, "Increment");
  const [lowest, highest] = ["lbound", "ubound"].map((name, at) =>
    options.has(name) ? numbers.parse(options.get(name)!, name.toUpperCase()) : numbers.limits[at]!,
  ) as [N, N];
  if (numbers.isBelow(highest, lowest)) refuse("LBOUND can't be greater than UBOUND");
  return (stored) => {
    const before = numbers.parse(stored, "value");
    const sum = numbers.sum(before, increment);
    const bounded = numbers.isBelow(sum, lowest) ? lowest : numbers.isBelow(highest, sum) ? highest : sum;
    const changes = bounded === sum || options.has("saturate");
    const after = changes ? bounded : before;
    const applied = numbers.reply(numbers.difference(after, before), "applied increment");
    return [[numbers.reply(after, "value"), applied], changes];
  };
}

function parse(args: Args, now: number) {
  const options = parseOptions(args);
  const step = options.has("byfloat") ? stepOf(FLOATS, options) : stepOf(INTEGERS, options);
  const name = UNITS.find((each) => options.has(each));
  if (name === undefined && options.has("enx")) refuse("ENX flag requires an expiration");
  const unit = name === undefined ? null : EXPIRY_UNITS[name];
  const moment = unit === null ? 0 : positiveExpireMoment(options.get(name!)!, unit, now, "increx");
  return typeof moment === "number" ? { options, step, unit, moment } : refuse(moment);
}

function increment(records: RecordWriter, args: Args, context: ShardContext): Reply {
  const { options, step, unit, moment } = parse(args, context.time);
  const key = keyArg(args, 0);
  const old = findKeyToWrite(records, context, key);
  if (old !== undefined && !isString(old)) return WRONG_TYPE;
  const [reply, changes] = step(old === undefined ? ZERO : stringValue(old));
  if (!changes) return reply;
  const had = old === undefined ? 0 : expireAt(old);
  const keeps = options.has("persist") ? had === 0 : unit === null || (had !== 0 && options.has("enx"));
  context.shard.history.command =
    CAUSES[options.has("byfloat") ? "float" : "integer"][keeps ? "keeps" : "changes"];
  const [after] = reply as [Uint8Array | number | bigint];
  const text = after instanceof Uint8Array ? after : binaryBytes(String(after));
  storeString(records, context, key, old, text, keeps ? had : moment, keeps ? null : unit);
  return reply;
}

const command = (event: "incrby" | "incrbyfloat", facts: CommandFacts): CommandSpec =>
  writeCommand({
    ...facts,
    cost: { work: "constant", written: "arguments", reply: "small" },
    arity: -2,
    peerVersion: SINCE.redis8,
    event: ({ gone, expires }) => (gone ? ["g del"] : [`$ ${event}`, expires ? "g expire" : "g persist"]),
    cannotMerge: because("replicas may check the bounds against different values", "use INCRBY"),
    validate: (args) => failureOrNull(orFailure(() => parse(args, 0))),
    run: (records, args, context) => orFailure(() => increment(records, args, context)),
  });

export const boundedCounterCommands: readonly CommandSpec[] = [
  command("incrby", {
    id: CAUSES.integer.changes,
    name: "increx",
    syntax:
      "key [BYINT amount|BYFLOAT amount] [LBOUND lowest] [UBOUND highest] [SATURATE] [EX seconds|PX ms|EXAT unix-seconds|PXAT unix-ms|PERSIST] [ENX]",
    doc: ["string", "8.8.0", "Adds to a counter within bounds, and sets how long it lives"],
  }),
  command("incrbyfloat", { id: CAUSES.float.changes, name: ".increx-float" }),
];
