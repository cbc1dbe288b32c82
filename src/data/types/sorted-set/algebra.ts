/**
 * ZUNION, ZINTER and ZDIFF, with their storing and counting forms. As in Redis, a wrong type is reported
 * before a bad option.
 */
import { entriesOf } from "../../../api/types/sorted-set/calls.ts";
import type { RecordReader } from "../../../core/records.ts";
import { Failure } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { countArg, offsetArg, optionName } from "../../engine/arguments/arguments.ts";
import { CANNOT_MERGE } from "../../engine/cannot-merge.ts";
import { countedKeys } from "../../engine/collection-commands.ts";
import type { Args, CommandSpec, Acts, Plan } from "../../engine/contract.ts";
import { type CommandFacts, readCommand, writeCommand } from "../../engine/define.ts";
import { SYNTAX_ERROR } from "../../engine/failures.ts";
import { NOTHING_TO_LOAD } from "../../engine/keys/elements.ts";
import { answering } from "../../engine/plans.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { compareBytes } from "../../engine/tree/page.ts";
import { atOnce, expectWork, sorted, type Work } from "../../engine/work.ts";
import type { Scored } from "./arguments.ts";
import { AGGREGATES, difference, intersection, type Operation, union, type Weighing } from "./combining.ts";
import { openOperands, type Operand, sentOperand } from "./operands.ts";
import { entriesReply, storing } from "./replies.ts";
import { parseDouble } from "./scores.ts";
import { replaceBySortedSet } from "./sorted-set.ts";

interface Form extends CommandFacts {
  readonly operation: Operation;
  readonly output: "list" | "store" | "count";
}

interface Options extends Weighing {
  withScores: boolean;
  /** 0: none. */
  limit: number;
}

interface Result extends Options {
  readonly entries: readonly Scored[];
}

const BAD_WEIGHT = new Failure("ERR weight value is not a float");
const NEGATIVE_LIMIT = new Failure("ERR LIMIT can't be negative");

// Here `args` begin with the number of keys.

const sourcesOf = (args: Args): Args => countedKeys(args, 0).map((at) => args[at]!);

function refuseKeyCount({ name }: Form, args: Args): Failure | null {
  const count = offsetArg(args[0]!);
  if (count instanceof Failure) return count;
  if (count < 1) return new Failure(`ERR at least 1 input key is needed for '${name}' command`);
  return count < args.length ? null : SYNTAX_ERROR;
}

const weighs = ({ operation, output }: Form): boolean => operation !== difference && output !== "count";

function algebraOptions(form: Form, args: Args, keyCount: number, upgraded: boolean): Options | Failure {
  const options: Options = {
    weights: [],
    aggregate: AGGREGATES.get("sum")!,
    counts: false,
    withScores: false,
    limit: 0,
  };
  for (let at = 1 + keyCount; at < args.length;) {
    const name = optionName(args[at++]!);
    const left = args.length - at;
    if (name === "weights" && weighs(form) && left >= keyCount) {
      const weights = args.slice(at, (at += keyCount)).map(parseDouble);
      if (!weights.every((weight) => weight !== undefined)) return BAD_WEIGHT;
      options.weights = weights;
    } else if (name === "aggregate" && weighs(form) && left > 0) {
      const word = optionName(args[at++]!);
      options.counts = upgraded && word === "count";
      const aggregate = AGGREGATES.get(options.counts ? "sum" : word);
      if (aggregate === undefined) return SYNTAX_ERROR;
      options.aggregate = aggregate;
    } else if (name === "limit" && form.output === "count" && left > 0) {
      const limit = countArg(args[at++]!, NEGATIVE_LIMIT);
      if (limit instanceof Failure) return limit;
      options.limit = limit;
    } else if (name === "withscores" && form.output === "list") options.withScores = true;
    else return SYNTAX_ERROR;
  }
  return options;
}

const inOrder = (a: Scored, b: Scored): number =>
  a.score - b.score || compareBytes(a.member, 0, a.member.length, b.member);

function* evaluate(
  form: Form,
  args: Args,
  operands: readonly Operand[] | Failure,
  version: number,
): Work<Result | Failure> {
  if (operands instanceof Failure) return operands;
  const options = algebraOptions(form, args, operands.length, version >= SINCE.redis8);
  if (options instanceof Failure) return options;
  const entries = yield* form.operation.combine(operands, options);
  if (entries instanceof Failure) return entries;
  return { ...options, entries: form.output === "count" ? entries : yield* sorted(entries, inOrder) };
}

function open(
  form: Form,
  records: RecordReader,
  args: Args,
  context: ShardContext,
): ReturnType<typeof openOperands> {
  const refusal = refuseKeyCount(form, args);
  if (refusal !== null) return { operands: refusal, ranges: NOTHING_TO_LOAD };
  return openOperands(records, context, sourcesOf(args), form.operation.walked);
}

/** Operands of several shards are all read whole. */
const apart = (form: Form, args: Args, use: (result: Result) => Acts): Plan => ({
  asks: sourcesOf(args).map((key) => [".zoperand", key]),
  acts(answers) {
    expectWork(answers.reduce<number>((sum, pairs) => sum + (Array.isArray(pairs) ? pairs.length : 0), 0));
    const operands =
      answers.find((answer) => answer instanceof Failure) ?? answers.map(entriesOf).map(sentOperand);
    const result = atOnce(evaluate(form, args, operands, SINCE.redis8));
    return result instanceof Failure ? answering(result) : use(result);
  },
});

function* replyOf({ output }: Form, { entries, withScores, limit }: Result): Work {
  return output === "count"
    ? Math.min(entries.length, limit || Infinity)
    : yield* entriesReply(entries, withScores);
}

const syntaxOf = (form: Form): string =>
  `numkeys key [key ...]${weighs(form) ? " [WEIGHTS weight [weight ...]] [AGGREGATE (SUM|MIN|MAX|COUNT)]" : ""}`;

const reading = (form: Form): CommandSpec =>
  readCommand({
    ...form,
    cost: { work: "operands", written: "nothing", reply: "values" },
    syntax: `${syntaxOf(form)} ${form.output === "count" ? "[LIMIT limit]" : "[WITHSCORES]"}`,
    arity: -3,
    keys: (args) => countedKeys(args, 0),
    pairs: true,
    validate: (args) => refuseKeyCount(form, args),
    apart: (args) => apart(form, args, (result) => answering(atOnce(replyOf(form, result)))),
    ranges: (records, args, context) => open(form, records, args, context).ranges,
    *run(records, args, context) {
      const result = yield* evaluate(
        form,
        args,
        open(form, records, args, context).operands,
        context.clusterVersion,
      );
      return result instanceof Failure ? result : yield* replyOf(form, result);
    },
  });

const writing = (form: Form): CommandSpec =>
  writeCommand({
    ...form,
    cost: { work: "operands", written: "collection", reply: "small" },
    syntax: `destination ${syntaxOf(form)}`,
    arity: -4,
    keys: (args) => [0, ...countedKeys(args, 1)],
    keyFlags: ["OW update", "RO access"],
    event: `z ${form.name}`,
    cannotMerge: CANNOT_MERGE.moves,
    validate: (args) => refuseKeyCount(form, args.slice(1)),
    apart: ([destination, ...args]) => apart(form, args, ({ entries }) => storing(destination!, entries)),
    ranges: (records, args, context) => open(form, records, args.slice(1), context).ranges,
    *run(records, [destination, ...args], context) {
      const result = yield* evaluate(
        form,
        args,
        open(form, records, args, context).operands,
        context.clusterVersion,
      );
      return result instanceof Failure
        ? result
        : yield* replaceBySortedSet(records, context, destination!, result.entries);
    },
  });

export const algebraCommands: readonly CommandSpec[] = [
  reading({
    id: 314,
    name: "zunion",
    operation: union,
    output: "list",
    doc: ["sorted-set", "6.2.0", "Lists what is in any of the sets, with combined scores"],
  }),
  reading({
    id: 315,
    name: "zinter",
    operation: intersection,
    output: "list",
    doc: ["sorted-set", "6.2.0", "Lists what is in all of the sets, with combined scores"],
  }),
  reading({
    id: 316,
    name: "zdiff",
    operation: difference,
    output: "list",
    doc: ["sorted-set", "6.2.0", "Lists what only the first set has"],
  }),
  reading({
    id: 317,
    name: "zintercard",
    operation: intersection,
    output: "count",
    doc: ["sorted-set", "7.0.0", "Counts what is in all of the sets"],
  }),
  writing({
    id: 318,
    name: "zunionstore",
    operation: union,
    output: "store",
    doc: ["sorted-set", "2.0.0", "Writes the result of ZUNION to a key"],
  }),
  writing({
    id: 319,
    name: "zinterstore",
    operation: intersection,
    output: "store",
    doc: ["sorted-set", "2.0.0", "Writes the result of ZINTER to a key"],
  }),
  writing({
    id: 320,
    name: "zdiffstore",
    operation: difference,
    output: "store",
    doc: ["sorted-set", "6.2.0", "Writes the result of ZDIFF to a key"],
  }),
  readCommand({
    id: 321,
    name: ".zoperand",
    cost: { work: "linear", written: "nothing", reply: "values" },
    arity: 2,
    ranges: (records, args, context) => openOperands(records, context, args, union.walked).ranges,
    *run(records, args, context) {
      const { operands } = openOperands(records, context, args, union.walked);
      return operands instanceof Failure
        ? operands
        : yield* entriesReply(yield* operands[0]!.entries(), true);
    },
  }),
];
