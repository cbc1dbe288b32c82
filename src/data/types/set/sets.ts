/** Sets: every member is a record of its own. */
import { TYPES } from "../../../api/types/table.ts";
import { binaryBytes, stringOf } from "../../../core/bytes.ts";
import type { RecordReader, RecordWriter } from "../../../core/records.ts";
import { Failure, SetReply } from "../../../core/reply.ts";
import { countArg, failureOrNull, keyArg } from "../../engine/arguments/arguments.ts";
import { CANNOT_MERGE } from "../../engine/cannot-merge.ts";
import type { Args, BinaryArgs, CommandSpec } from "../../engine/contract.ts";
import { firstTwoKeys, readCommand, writeCommand } from "../../engine/define.ts";
import { COUNT_TOO_LARGE, SYNTAX_ERROR, VALUE_TOO_LARGE } from "../../engine/failures.ts";
import { removes } from "../../engine/key-events.ts";
import { type Draw, drawn, loadedSample, loadSample, parseDraw } from "../../engine/keys/draws.ts";
import {
  findCollectionToWrite,
  loadWhole,
  maxElements,
  nameOf,
  readsCollection,
  sizeOf,
  wholeEntries,
} from "../../engine/keys/elements.ts";
import { elementCount, elementSpace, type Header } from "../../engine/records/header.ts";
import { elementSpaceToWrite, EMPTY, removeKey, storeCollection } from "../../engine/keys/keys.ts";
import { chooseDistinct, shuffled } from "../../engine/keys/sampling.ts";
import { moveMember } from "../../engine/plans.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { inPieces, mapped, type Work } from "../../engine/work.ts";

export const SET = TYPES.set.code;

export function hasMember(records: RecordReader, set: Header | undefined, member: string): boolean {
  return set !== undefined && records.get(elementSpace(set), member) !== undefined;
}

export function* sadd(records: RecordWriter, args: BinaryArgs, context: ShardContext): Work {
  const key = keyArg(args, 0);
  const set = findCollectionToWrite(records, context, key, SET);
  if (set instanceof Failure) return set;
  for (let i = 1; i < args.length; i++) if (args[i]!.length > context.maxValueBytes) return VALUE_TOO_LARGE;

  const space = elementSpaceToWrite(context, set);
  let added = 0;
  yield* inPieces(args.slice(1), (arg) => {
    const member = stringOf(arg);
    if (records.get(space, member) !== undefined) return;
    records.put(space, member, EMPTY);
    added++;
  });
  if (added > 0) storeCollection(records, context, key, set, SET, sizeOf(set) + added);
  return added;
}

/** Removes the members, and returns how many of them were in the set. */
export function* removeMembers(
  records: RecordWriter,
  context: ShardContext,
  key: string,
  set: Header,
  members: readonly string[],
): Work<number> {
  const space = elementSpace(set);
  let removed = 0;
  yield* inPieces(members, (member) => {
    if (records.get(space, member) === undefined) return;
    records.delete(space, member);
    removed++;
  });
  if (removed > 0) storeCollection(records, context, key, set, SET, elementCount(set) - removed);
  return removed;
}

/** A missing source comes before any wrong type, as in Redis. */
function* smove(records: RecordWriter, args: Args, context: ShardContext): Work {
  const from = keyArg(args, 0);
  const to = keyArg(args, 1);
  const source = findCollectionToWrite(records, context, from, SET);
  if (source === undefined) return 0;
  const target = findCollectionToWrite(records, context, to, SET);
  if (source instanceof Failure) return source;
  if (target instanceof Failure) return target;
  const member = keyArg(args, 2);
  if (from === to) return hasMember(records, source, member) ? 1 : 0;
  if ((yield* removeMembers(records, context, from, source, [member])) === 0) return 0;
  if (!hasMember(records, target, member)) {
    records.put(elementSpaceToWrite(context, target), member, EMPTY);
    storeCollection(records, context, to, target, SET, sizeOf(target) + 1);
  }
  return 1;
}

export const setCommands: readonly CommandSpec[] = [
  writeCommand({
    id: 176,
    name: "sadd",
    cost: { work: "arguments", written: "arguments", reply: "small" },
    syntax: "key member [member ...]",
    doc: ["set", "1.0.0", "Puts members in and counts the new ones"],
    arity: -3,
    takesStrings: true,
    keyFlags: ["RW insert"],
    event: "s sadd",
    run: sadd,
  }),
  writeCommand({
    id: 177,
    name: "srem",
    cost: { work: "arguments", written: "arguments", reply: "small" },
    syntax: "key member [member ...]",
    doc: ["set", "1.0.0", "Takes members out and counts those that were there"],
    arity: -3,
    takesStrings: true,
    keyFlags: ["RW delete"],
    event: removes("s srem"),
    frees: true,
    *run(records, args, context) {
      const key = keyArg(args, 0);
      const set = findCollectionToWrite(records, context, key, SET);
      if (set instanceof Failure) return set;
      if (set === undefined) return 0;
      return yield* removeMembers(records, context, key, set, args.slice(1).map(stringOf));
    },
  }),
  writeCommand({
    id: 184,
    name: "smove",
    cost: { work: "constant", written: "arguments", reply: "small" },
    syntax: "source destination member",
    doc: ["set", "1.0.0", "Takes a member out of one set and puts it into another"],
    arity: 4,
    keys: firstTwoKeys,
    keyFlags: ["RW access delete", "RW insert"],
    event: (change) => (change.nth % 2 === 0 ? removes("s srem")(change) : ["s sadd"]),
    cannotMerge: CANNOT_MERGE.moves,
    apart: moveMember,
    run: smove,
  }),
  readCommand({
    id: 178,
    name: "sismember",
    cost: { work: "constant", written: "nothing", reply: "small" },
    syntax: "key member",
    doc: ["set", "1.0.0", "Tells whether a member is there"],
    arity: 3,
    takesStrings: true,
    keyFlags: ["RO"],
    run: readsCollection(SET, (set, records, args) => (hasMember(records, set, keyArg(args, 1)) ? 1 : 0)),
  }),
  readCommand({
    id: 179,
    name: "smismember",
    cost: { work: "arguments", written: "nothing", reply: "small" },
    syntax: "key member [member ...]",
    doc: ["set", "6.2.0", "Tells for each member whether it is there"],
    arity: -3,
    takesStrings: true,
    run: readsCollection(SET, (set, records, args) =>
      mapped(args.slice(1), (member) => (hasMember(records, set, stringOf(member)) ? 1 : 0)),
    ),
  }),
  readCommand({
    id: 181,
    name: "scard",
    cost: { work: "constant", written: "nothing", reply: "small" },
    syntax: "key",
    doc: ["set", "1.0.0", "Counts the members"],
    arity: 2,
    takesStrings: true,
    keyFlags: ["RO"],
    run: readsCollection(SET, sizeOf),
  }),
  readCommand({
    id: 180,
    name: "smembers",
    cost: { work: "linear", written: "nothing", reply: "values" },
    syntax: "key",
    doc: ["set", "1.0.0", "Reads a whole set"],
    arity: 2,
    takesStrings: true,
    ranges: (records, args, context) => loadWhole(records, context, keyArg(args, 0), SET),
    // Members in byte order.
    *run(records, args, context) {
      const entries = wholeEntries(records, context, keyArg(args, 0), SET);
      if (entries instanceof Failure) return entries;
      return new SetReply(yield* mapped(entries, nameOf));
    },
  }),
];

function parsePop(args: Args): Pick<Draw, "count"> | Failure {
  const count = args.length === 1 ? null : args.length === 2 ? countArg(args[1]!) : SYNTAX_ERROR;
  return count instanceof Failure ? count : { count };
}

function* spop(records: RecordWriter, args: Args, context: ShardContext): Work {
  const pop = parsePop(args);
  if (pop instanceof Failure) return pop;
  const { count } = pop;
  const key = keyArg(args, 0);
  const set = findCollectionToWrite(records, context, key, SET);
  if (set instanceof Failure) return set;
  if (set === undefined || count === 0) return count === null ? null : NO_MEMBERS;
  const size = elementCount(set);
  if (Math.min(size, count ?? 1) > maxElements()) return COUNT_TOO_LARGE;

  const sample = loadedSample(context, set, count);
  if (sample === null) return COUNT_TOO_LARGE;
  // A sample by rank comes in byte order.
  const choose = context.meter.inForce && sample.length < size ? shuffled : chooseDistinct;
  const popped = choose(sample, count ?? 1, () => context.random());
  const members = popped.map(({ id }) => id);
  if (members.length === size) removeKey(records, context, key, set);
  else yield* removeMembers(records, context, key, set, members);
  const replies = yield* mapped(members, binaryBytes);
  return count === null ? (replies[0] ?? null) : new SetReply(replies);
}

const NO_MEMBERS = new SetReply([]);

/** SPOP and SRANDMEMBER. */
export const randomMemberCommands: readonly CommandSpec[] = [
  writeCommand({
    id: 182,
    name: "spop",
    cost: { work: "linear", written: "arguments", reply: "values" },
    syntax: "key [count]",
    doc: ["set", "1.0.0", "Draws members at random and takes them out"],
    arity: -2,
    keyFlags: ["RW access delete"],
    event: removes("s spop"),
    cannotMerge: CANNOT_MERGE.takes,
    frees: true,
    validate: (args) => failureOrNull(parsePop(args)),
    ranges: (records, args, context) => loadSample(records, args, context, SET, parsePop(args)),
    run: spop,
  }),
  readCommand({
    id: 183,
    name: "srandmember",
    cost: { work: "linear", written: "nothing", reply: "values" },
    syntax: "key [count]",
    doc: ["set", "1.0.0", "Draws members at random and leaves them in"],
    arity: -2,
    validate: (args) => failureOrNull(parseDraw(args)),
    ranges: (records, args, context) => loadSample(records, args, context, SET, parseDraw(args)),
    run: (records, args, context) => drawn(records, args, context, SET, parseDraw(args)),
  }),
];
