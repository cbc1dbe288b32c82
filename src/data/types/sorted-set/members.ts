/** Commands that name their members. */
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import type { RecordReader } from "../../../core/records.ts";
import { Failure, NULL_ARRAY, type Reply } from "../../../core/reply.ts";
import { doubleText } from "../../../core/text/double-text.ts";
import { SINCE } from "../../../core/versions.ts";
import { failureOrNull, keyArg, optionName } from "../../engine/arguments/arguments.ts";
import { because, CANNOT_MERGE } from "../../engine/cannot-merge.ts";
import { afterKey } from "../../engine/collection-commands.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { type CommandFacts, readCommand } from "../../engine/define.ts";
import {
  COUNT_TOO_LARGE,
  SYNTAX_ERROR,
  VALUE_TOO_LARGE,
  WRONG_ARITY_IN_SCRIPT,
  wrongArity,
} from "../../engine/failures.ts";
import { removes } from "../../engine/key-events.ts";
import { parseDraw } from "../../engine/keys/draws.ts";
import { maxElements, NOTHING_TO_LOAD } from "../../engine/keys/elements.ts";
import { matcher, parseStep, stepSize } from "../../engine/keys/scan-steps.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { endsPiece, filtered, inPieces, mapped, type Work } from "../../engine/work.ts";
import { type Addition, parseAddition, type Scored } from "./arguments.ts";
import { sortedSetRead, sortedSetWrite } from "./define.ts";
import { entriesReply, scoreReply } from "./replies.ts";
import { decodeScore } from "./scores.ts";
import { Gathered, MEMBER, openSortedSet, type SortedSet } from "./sorted-set.ts";

const NOT_A_NUMBER = new Failure("ERR resulting score is not a number (NaN)");
const ZINCRBY = 289;

export function* add(set: SortedSet, addition: Addition, context: ShardContext): Work {
  const { nx, xx, gt, lt, ch, incr, entries } = addition;
  let counted = 0;
  let result: number | undefined;
  for (let at = 0; at < entries.length; at++) {
    if (endsPiece(at + 1)) yield;
    const { member, score: given } = entries[at]!;
    if (member.length > context.maxValueBytes) return VALUE_TOO_LARGE;
    const old = set.score(member);
    if (old === undefined ? xx : nx) continue;
    const score = incr && old !== undefined ? old + given : given;
    if (Number.isNaN(score)) return NOT_A_NUMBER;
    if (old !== undefined && ((gt && score <= old) || (lt && score >= old))) continue;
    result = score;
    if (score === old) continue;
    set.put(member, score, old);
    if (ch || old === undefined) counted++;
  }
  if (!incr) return counted;
  // ZADD INCR has the notification of ZINCRBY.
  context.shard.history.command = ZINCRBY;
  return scoreReply(result);
}

const COMPARES = because(
  "GT and LT would compare with one replica's score",
  "use plain ZADD in a keyspace with conflicts max or min",
);

function whyNotMerging(addition: Addition | Failure): string | null {
  if (addition instanceof Failure) return null;
  const { nx, xx, gt, lt, incr, entries } = addition;
  if (nx || xx) return CANNOT_MERGE.first;
  if (gt || lt) return COMPARES;
  return incr && !Number.isSafeInteger(entries[0]!.score)
    ? CANNOT_MERGE.floats("whole increments below 2^53")
    : null;
}

export function refuseRankOption(name: string, args: Args): Failure | null {
  if (args.length > 3) return wrongArity(name);
  return args.length === 3 && optionName(args[2]!) !== "withscore" ? SYNTAX_ERROR : null;
}

const rankCommand = (reverse: boolean, facts: CommandFacts): CommandSpec =>
  sortedSetRead({
    ...facts,
    cost: { work: "constant", written: "nothing", reply: "small" },
    syntax: "key member [WITHSCORE]",
    arity: -3,
    parse: (args) => refuseRankOption(facts.name, args) ?? args,
    run(set, [, member, withScore], context) {
      // Only scripts get here before the upgrade, and older nodes refuse the call by its length.
      if (withScore !== undefined && context.clusterVersion < SINCE.redis8) return WRONG_ARITY_IN_SCRIPT;
      const before = set.rank(member!);
      if (before === undefined) return withScore === undefined ? null : NULL_ARRAY;
      const rank = reverse ? set.size - 1 - before : before;
      return withScore === undefined ? rank : [rank, scoreReply(set.score(member!))];
    },
  });

export const memberCommands: readonly CommandSpec[] = [
  sortedSetWrite({
    id: 288,
    name: "zadd",
    cost: { work: "arguments", written: "arguments", reply: "small" },
    syntax: "key [NX|XX] [GT|LT] [CH] [INCR] score member [score member ...]",
    doc: ["sorted-set", "1.2.0", "Gives members their scores and counts the new ones"],
    arity: -4,
    takesStrings: true,
    keyFlags: ["RW update"],
    event: "z zadd",
    cannotMerge: (args) => whyNotMerging(parseAddition(args)),
    parse: parseAddition,
    run: add,
  }),
  sortedSetWrite({
    id: ZINCRBY,
    name: "zincrby",
    cost: { work: "constant", written: "arguments", reply: "small" },
    syntax: "key increment member",
    doc: ["sorted-set", "1.2.0", "Adds to a member's score"],
    arity: 4,
    takesStrings: true,
    event: "z zincr",
    cannotMerge: (args) => whyNotMerging(parseAddition(args, true)),
    parse: (args) => parseAddition(args, true),
    run: add,
  }),
  sortedSetWrite({
    id: 290,
    name: "zrem",
    cost: { work: "arguments", written: "arguments", reply: "small" },
    syntax: "key member [member ...]",
    doc: ["sorted-set", "1.2.0", "Takes members out and counts those that were there"],
    arity: -3,
    takesStrings: true,
    keyFlags: ["RW delete"],
    event: removes("z zrem"),
    frees: true,
    parse: afterKey,
    *run(set, members) {
      return (yield* filtered(members, (member) => set.remove(member))).length;
    },
  }),
  sortedSetRead({
    id: 291,
    name: "zcard",
    cost: { work: "constant", written: "nothing", reply: "small" },
    syntax: "key",
    doc: ["sorted-set", "1.2.0", "Counts the members"],
    arity: 2,
    takesStrings: true,
    keyFlags: ["RO"],
    parse: () => null,
    run: (set) => set.size,
  }),
  sortedSetRead({
    id: 292,
    name: "zscore",
    cost: { work: "constant", written: "nothing", reply: "small" },
    syntax: "key member",
    doc: ["sorted-set", "1.2.0", "Reads a member's score"],
    arity: 3,
    takesStrings: true,
    parse: (args) => args[1]!,
    run: (set, member) => scoreReply(set.score(member)),
  }),
  sortedSetRead({
    id: 293,
    name: "zmscore",
    cost: { work: "arguments", written: "nothing", reply: "small" },
    syntax: "key member [member ...]",
    doc: ["sorted-set", "6.2.0", "Reads the scores of several members"],
    arity: -3,
    parse: afterKey,
    run: (set, members) => mapped(members, (member) => scoreReply(set.score(member))),
  }),
  rankCommand(false, {
    id: 294,
    name: "zrank",
    doc: ["sorted-set", "2.0.0", "Counts the members before this one"],
  }),
  rankCommand(true, {
    id: 295,
    name: "zrevrank",
    doc: ["sorted-set", "2.0.0", "Counts the members after this one"],
  }),
];

/** Uniform at any size. With a negative count members may repeat. */
function* draw(set: SortedSet, count: number, context: ShardContext): Work<Scored[] | Failure> {
  const { size } = set;
  if (size === 0 || count >= size) return yield* set.entries();
  if (Math.abs(count) > maxElements()) return COUNT_TOO_LARGE;
  const drawn = new Gathered();
  // Fisher and Yates, keeping only the ranks that have moved.
  const moved = new Map<number, number>();
  for (let i = 0; i < Math.abs(count) && drawn.fits; i++) {
    if (endsPiece(i + 1)) yield;
    const first = count > 0 ? i : 0;
    const place = first + Math.floor(context.random() * (size - first));
    drawn.add(set.at(moved.get(place) ?? place));
    if (count > 0) moved.set(place, moved.get(i) ?? i);
  }
  return drawn.result;
}

/**
 * Like `.hscan`. Members come in byte order, so a score change hides none; a single-page set is returned at
 * once.
 */
function* scan(records: RecordReader, args: Args, context: ShardContext): Work {
  const set = openSortedSet(records, context, args[0]!);
  if (set instanceof Failure) return set;
  const limit = parseStep(args[2]!, args[3]!, context.meter.inForce);
  if (limit instanceof Failure) return limit;
  const matches = matcher(args[3]!);
  const found: Reply[] = [];
  const offer = (member: string, score: number): void => {
    if (matches(member)) found.push(binaryBytes(member), binaryBytes(doubleText(score)));
  };
  if (set.indexSpace === null) {
    yield* set.visit({ from: 0, count: set.size }, false, ({ member, score }) =>
      offer(binaryString(member), score),
    );
    return [null, found];
  }
  const { entries, more } = context.loaded[0]!;
  yield* inPieces(entries, ({ id, value }) => offer(id.slice(MEMBER.length), decodeScore(value)));
  return [more ? binaryBytes(`${entries.at(-1)!.id.slice(MEMBER.length)}\0`) : null, found];
}

/** ZRANDMEMBER, and a step of ZSCAN. */
export const browsingCommands: readonly CommandSpec[] = [
  sortedSetRead({
    id: 298,
    name: "zrandmember",
    cost: { work: "linear", written: "nothing", reply: "values" },
    syntax: "key [count [WITHSCORES]]",
    doc: ["sorted-set", "6.2.0", "Draws members at random"],
    arity: -2,
    pairs: true,
    parse: (args) => parseDraw(args, "withscores"),
    *run(set, { count, withValues }, context) {
      const reply = yield* entriesReply(yield* draw(set, count ?? 1, context), withValues);
      return count !== null || reply instanceof Failure ? reply : (reply[0] ?? null);
    },
  }),
  readCommand({
    id: 299,
    name: ".zscan",
    cost: { work: "page", written: "nothing", reply: "values" },
    arity: 5,
    forClients: true,
    validate: (args) => failureOrNull(stepSize(args[2]!)),
    ranges(records, args, context) {
      const set = openSortedSet(records, context, args[0]!);
      const limit = stepSize(args[2]!);
      if (set instanceof Failure || set.indexSpace === null || limit instanceof Failure)
        return NOTHING_TO_LOAD;
      return [{ space: set.indexSpace, from: MEMBER + keyArg(args, 1), limit }];
    },
    run: scan,
  }),
];
