/** Reading, counting, removing and storing ranges of ranks, scores and members. */
import { Failure } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { failureOrNull } from "../../engine/arguments/arguments.ts";
import { CANNOT_MERGE } from "../../engine/cannot-merge.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { type CommandFacts, firstTwoKeys, writeCommand } from "../../engine/define.ts";
import { COUNT_TOO_LARGE } from "../../engine/failures.ts";
import { removes } from "../../engine/key-events.ts";
import { maxElements } from "../../engine/keys/elements.ts";
import type { Work } from "../../engine/work.ts";
import { parseQuery, parseRange, type Query, type QueryForm, type Range } from "./arguments.ts";
import { sortedSetRead, sortedSetWrite } from "./define.ts";
import { entriesReply, storingAnswer } from "./replies.ts";
import { openSortedSet, replaceBySortedSet, type SortedSet } from "./sorted-set.ts";
import { spanOfQuery, spanOfRange } from "./spans.ts";

function* read(set: SortedSet, query: Query): Work {
  const span = spanOfQuery(set, query);
  if (span.count === 0) return [];
  return yield* entriesReply(yield* set.entries(span, query.reverse), query.withScores);
}

const reading = ({ form, ...facts }: CommandFacts & { readonly form: QueryForm }): CommandSpec =>
  sortedSetRead({
    ...facts,
    cost: { work: "linear", written: "nothing", reply: "values" },
    arity: -4,
    pairs: true,
    takesStrings: true,
    parse: (args) => parseQuery(args, form),
    run: read,
  });

const counting = (by: Range["by"], facts: CommandFacts): CommandSpec =>
  sortedSetRead({
    ...facts,
    cost: { work: "constant", written: "nothing", reply: "small" },
    syntax: "key min max",
    arity: 4,
    takesStrings: true,
    parse: (args) => parseRange(by, args[1]!, args[2]!),
    run: (set, range) => spanOfRange(set, range).count,
  });

const removing = (by: Range["by"], facts: CommandFacts): CommandSpec =>
  sortedSetWrite({
    ...facts,
    cost: { work: "linear", written: "arguments", reply: "small" },
    syntax: by === "rank" ? "key start stop" : "key min max",
    arity: 4,
    takesStrings: true,
    keyFlags: ["RW delete"],
    event: removes(`z ${facts.name}`),
    frees: true,
    parse: (args) => parseRange(by, args[1]!, args[2]!),
    *run(set, range, { clusterVersion }) {
      const span = spanOfRange(set, range);
      // All members go at once, and some of them one by one.
      if (span.count < set.size && span.count > maxElements() && clusterVersion >= SINCE.heldMemory)
        return COUNT_TOO_LARGE;
      if (span.count > 0) yield* set.removeSpan(span);
      return span.count;
    },
  });

const parseSource = (args: Args): Query | Failure => parseQuery(args, { stores: true });

export const rangeCommands: readonly CommandSpec[] = [
  counting("score", {
    id: 296,
    name: "zcount",
    doc: ["sorted-set", "2.0.0", "Counts the members between two scores"],
  }),
  counting("lex", {
    id: 297,
    name: "zlexcount",
    doc: ["sorted-set", "2.8.9", "Counts the members between two strings"],
  }),
  reading({
    id: 303,
    name: "zrange",
    syntax: "key start stop [BYSCORE|BYLEX] [REV] [LIMIT offset count] [WITHSCORES]",
    doc: ["sorted-set", "1.2.0", "Reads the members between two ranks, scores or strings"],
    form: {},
  }),
  reading({
    id: 304,
    name: "zrevrange",
    syntax: "key start stop [WITHSCORES]",
    doc: ["sorted-set", "1.2.0", "ZRANGE with REV"],
    form: { by: "rank", reverse: true },
  }),
  reading({
    id: 305,
    name: "zrangebyscore",
    syntax: "key min max [WITHSCORES] [LIMIT offset count]",
    doc: ["sorted-set", "1.0.5", "ZRANGE with BYSCORE"],
    form: { by: "score", reverse: false },
  }),
  reading({
    id: 306,
    name: "zrevrangebyscore",
    syntax: "key max min [WITHSCORES] [LIMIT offset count]",
    doc: ["sorted-set", "2.2.0", "ZRANGE with BYSCORE and REV"],
    form: { by: "score", reverse: true },
  }),
  reading({
    id: 307,
    name: "zrangebylex",
    syntax: "key min max [LIMIT offset count]",
    doc: ["sorted-set", "2.8.9", "ZRANGE with BYLEX"],
    form: { by: "lex", reverse: false },
  }),
  reading({
    id: 308,
    name: "zrevrangebylex",
    syntax: "key max min [LIMIT offset count]",
    doc: ["sorted-set", "2.8.9", "ZRANGE with BYLEX and REV"],
    form: { by: "lex", reverse: true },
  }),
  removing("rank", {
    id: 309,
    name: "zremrangebyrank",
    doc: ["sorted-set", "2.0.0", "Takes out the members between two ranks"],
  }),
  removing("score", {
    id: 310,
    name: "zremrangebyscore",
    doc: ["sorted-set", "1.2.0", "Takes out the members between two scores"],
  }),
  removing("lex", {
    id: 311,
    name: "zremrangebylex",
    doc: ["sorted-set", "2.8.9", "Takes out the members between two strings"],
  }),
  writeCommand({
    id: 312,
    name: "zrangestore",
    cost: { work: "linear", written: "collection", reply: "small" },
    syntax: "destination source start stop [BYSCORE|BYLEX] [REV] [LIMIT offset count]",
    doc: ["sorted-set", "6.2.0", "Writes the result of ZRANGE to a key"],
    arity: -5,
    keys: firstTwoKeys,
    keyFlags: ["OW update", "RO access"],
    event: "z zrangestore",
    cannotMerge: CANNOT_MERGE.moves,
    validate: (args) => failureOrNull(parseSource(args.slice(1))),
    apart: ([destination, ...rest]) => storingAnswer(destination!, [".zrange", ...rest]),
    *run(records, [destination, ...rest], context) {
      const query = parseSource(rest);
      if (query instanceof Failure) return query;
      const set = openSortedSet(records, context, rest[0]!);
      const entries = set instanceof Failure ? set : yield* set.entries(spanOfQuery(set, query));
      return entries instanceof Failure
        ? entries
        : yield* replaceBySortedSet(records, context, destination!, entries);
    },
  }),
  // ZRANGE with scores, also BYLEX.
  sortedSetRead({
    id: 313,
    name: ".zrange",
    cost: { work: "linear", written: "nothing", reply: "values" },
    arity: -4,
    parse: parseSource,
    run: (set, query) => read(set, { ...query, withScores: true }),
  }),
];
