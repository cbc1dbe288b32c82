/**
 * Set intersection, union and difference. To load as little as possible, an intersection loads only its
 * smallest set and a difference its first, and they look up those members in the others.
 */
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import type { RangeRequest, RecordReader, RecordWriter } from "../../../core/records.ts";
import { Failure, SetReply } from "../../../core/reply.ts";
import { countArg, failureOrNull, optionName } from "../../engine/arguments/arguments.ts";
import { CANNOT_MERGE } from "../../engine/cannot-merge.ts";
import type { Args, CommandSpec, Acts, Plan, Words } from "../../engine/contract.ts";
import { allKeys, type CommandFacts, readCommand, writeCommand } from "../../engine/define.ts";
import { COLLECTION_TOO_LARGE, SYNTAX_ERROR } from "../../engine/failures.ts";
import { damageOf } from "../../engine/keys/damage.ts";
import {
  findCollection,
  isCutShort,
  maxElements,
  NOTHING_TO_LOAD,
  wholeCollection,
} from "../../engine/keys/elements.ts";
import {
  elementCount,
  type Header,
  newCollectionHeader,
  newElementSpace,
} from "../../engine/records/header.ts";
import { EMPTY, findKeyToWrite, clearFoundKey, storeKey } from "../../engine/keys/keys.ts";
import { answering } from "../../engine/plans.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import {
  charge,
  filteredByAll,
  inPieces,
  isMetered,
  isPieceFull,
  mapped,
  type Work,
} from "../../engine/work.ts";
import { hasMember, SET } from "./sets.ts";

type Operands = readonly (Header | undefined)[];

type Members = Work<readonly string[]>;

interface Operation {
  /** The operands that have to be loaded. */
  needs(sets: Operands): readonly Header[];
  /** Members in byte order, given what `needs` asked for. */
  combine(records: RecordReader, sets: Operands, loaded: readonly (readonly string[])[]): Members;
  /** Like `combine`, for sets that are all in memory, in byte order. */
  of(sets: readonly (readonly string[])[]): readonly string[];
}

function membersOf(one: readonly string[], other: readonly string[], areInOther: boolean): readonly string[] {
  const others = new Set(other);
  return one.filter((member) => others.has(member) === areInOther);
}

/** A set that is named again changes no result. */
const distinct = (sets: Operands): Operands => (isMetered() ? [...new Set(sets)] : sets);

const intersection: Operation = {
  of: (sets) => sets.reduce((one, other) => membersOf(one, other, true)),
  needs(sets) {
    const smallest = smallestOf(sets);
    return smallest === undefined ? [] : [smallest];
  },
  *combine(records, sets, [candidates = []]) {
    const smallest = smallestOf(sets);
    const others = distinct(sets.filter((set) => set !== smallest));
    return yield* filteredByAll(candidates, others, (member, set) => hasMember(records, set, member));
  },
};

/** The smallest set; undefined if one of the keys is missing. */
function smallestOf(sets: Operands): Header | undefined {
  let smallest = sets[0];
  for (const set of sets) {
    if (set === undefined) return undefined;
    if (smallest === undefined || elementCount(set) < elementCount(smallest)) smallest = set;
  }
  return smallest;
}

const union: Operation = {
  of: (sets) => [...new Set(sets.flat())].sort(),
  needs: (sets) => [...new Set(sets)].filter((set) => set !== undefined),
  *combine(_records, _sets, loaded) {
    const lists = [...loaded];
    let at = 0;
    for (; at + 1 < lists.length; at++) {
      const members = yield* merged(lists[at]!, lists[at + 1]!);
      lists[at] = [];
      lists[at + 1] = members;
      if (!isMetered()) continue;
      // The result waits behind the others, so that each member is merged log n times, not n times.
      lists[++at] = [];
      lists.push(members);
      charge(1 + (members.length >>> 4));
      if (isPieceFull()) yield;
    }
    return lists[at] ?? [];
  },
};

/** Merges two sorted lists, dropping duplicates. */
function* merged(one: readonly string[], other: readonly string[]): Members {
  const members: string[] = [];
  let at = 0;
  yield* inPieces(one, (member) => {
    while (at < other.length && other[at]! < member) members.push(other[at++]!);
    if (other[at] === member) at++;
    members.push(member);
  });
  return members.concat(other.slice(at));
}

const difference: Operation = {
  of: ([first = [], ...others]) => membersOf(first, others.flat(), false),
  needs: ([first]) => (first === undefined ? [] : [first]),
  *combine(records, sets, [candidates = []]) {
    const others = distinct(sets.slice(1));
    return yield* filteredByAll(candidates, others, (member, set) => !hasMember(records, set, member));
  },
};

/**
 * Checks all types first, even after a missing key. Under the cost limits a repeated key gets the same header
 * object; otherwise that would depend on the record cache.
 */
function findOperands(records: RecordReader, context: ShardContext, keys: Args): Operands | Failure {
  const sets: (Header | undefined)[] = [];
  const byName = new Map<string, Header | undefined>();
  for (const key of keys) {
    const name = binaryString(key);
    const set = findCollection(records, context, name, SET);
    if (set instanceof Failure) return set;
    if (!byName.has(name) || !context.meter.inForce) byName.set(name, set);
    sets.push(byName.get(name));
  }
  return sets;
}

function totalSize(sets: readonly Header[]): number {
  return sets.reduce((sum, set) => sum + elementCount(set), 0);
}

function rangesOf(
  operation: Operation,
  records: RecordReader,
  context: ShardContext,
  keys: Args,
): readonly RangeRequest[] {
  const sets = findOperands(records, context, keys);
  if (sets instanceof Failure) return NOTHING_TO_LOAD;
  const needed = operation.needs(sets);
  return totalSize(needed) > maxElements() ? NOTHING_TO_LOAD : needed.map(wholeCollection);
}

function* evaluate(
  operation: Operation,
  records: RecordReader,
  context: ShardContext,
  keys: Args,
): Work<readonly string[] | Failure> {
  const sets = findOperands(records, context, keys);
  if (sets instanceof Failure) return sets;
  const needed = operation.needs(sets);
  const names = new Map(sets.map((set, at) => [set, keys[at]!]));
  for (const [at, set] of needed.entries()) {
    const damage = damageOf(context, binaryString(names.get(set)!), set, context.loaded[at]);
    if (damage !== null) return damage;
  }
  if (totalSize(needed) > maxElements() || isCutShort(context)) return COLLECTION_TOO_LARGE;
  const loaded = context.loaded.map(({ entries }) => entries.map(({ id }) => id));
  return yield* operation.combine(records, sets, loaded);
}

/** Sets of several shards are all read whole. */
const apart = (operation: Operation, keys: Args, use: (members: Args) => Acts): Plan => ({
  asks: [keys[0]!, ...new Map(keys.slice(1).map((key) => [binaryString(key), key])).values()].map((key) => [
    "smembers",
    key,
  ]),
  acts(answers) {
    const refusal = answers.find((answer) => answer instanceof Failure);
    if (refusal !== undefined) return answering(refusal);
    const operands = answers.map((set) => (set as SetReply).members as Args);
    charge(operands.reduce((sum, { length }) => sum + length, 0));
    const sets = operands.map((members) => members.map(binaryString).sort());
    return use(operation.of(sets).map(binaryBytes));
  },
});

function storing(key: Uint8Array, members: Args): Acts {
  const clear: Words = ["del", key];
  const commands: Words[] = members.length === 0 ? [clear] : [clear, ["sadd", key, ...members]];
  return { ...answering(members.length, commands), asWhole: true };
}

function plainCommand(operation: Operation, facts: CommandFacts): CommandSpec {
  return readCommand({
    ...facts,
    cost: { work: "operands", written: "nothing", reply: "values" },
    syntax: "key [key ...]",
    arity: -2,
    keys: allKeys,
    apart: (args) => apart(operation, args, (members) => answering(new SetReply(members))),
    ranges: (records, args, context) => rangesOf(operation, records, context, args),
    *run(records, args, context) {
      const members = yield* evaluate(operation, records, context, args);
      return members instanceof Failure ? members : new SetReply(yield* mapped(members, binaryBytes));
    },
  });
}

function storeCommand(operation: Operation, facts: CommandFacts): CommandSpec {
  return writeCommand({
    cost: { work: "operands", written: "collection", reply: "small" },
    // The flags of SINTERSTORE, which are Redis', do not say that it overwrites.
    destroys: [true, false],
    ...facts,
    syntax: "destination key [key ...]",
    arity: -3,
    keys: allKeys,
    event: `s ${facts.name}`,
    cannotMerge: CANNOT_MERGE.moves,
    apart: (args) => apart(operation, args.slice(1), (members) => storing(args[0]!, members)),
    ranges: (records, args, context) => rangesOf(operation, records, context, args.slice(1)),
    *run(records, args, context) {
      const members = yield* evaluate(operation, records, context, args.slice(1));
      return members instanceof Failure
        ? members
        : yield* replaceBySet(records, context, binaryString(args[0]!), members);
    },
  });
}

/** Whatever the key held before, also of another type, is gone. */
function* replaceBySet(
  records: RecordWriter,
  context: ShardContext,
  key: string,
  members: readonly string[],
): Work {
  const old = findKeyToWrite(records, context, key);
  if (members.length === 0) {
    clearFoundKey(records, context, key, old);
    return 0;
  }
  const space = newElementSpace(context.version);
  yield* inPieces(members, (member) => records.put(space, member, EMPTY));
  storeKey(records, context, key, old, newCollectionHeader(SET, context.version, members.length));
  return members.length;
}

const BAD_KEY_COUNT = new Failure("ERR numkeys should be greater than 0");
const TOO_FEW_KEYS = new Failure("ERR Number of keys can't be greater than number of args");
const NEGATIVE_LIMIT = new Failure("ERR LIMIT can't be negative");

interface CardinalityQuery {
  readonly keys: Args;
  /** 0: without limit. */
  readonly limit: number;
}

export function parseSintercard(args: Args): CardinalityQuery | Failure {
  const count = countArg(args[0]!, BAD_KEY_COUNT);
  if (count instanceof Failure) return count;
  if (count === 0) return BAD_KEY_COUNT;
  if (count > args.length - 1) return TOO_FEW_KEYS;
  let limit = 0;
  for (let i = 1 + count; i < args.length; i += 2) {
    const value = args[i + 1];
    if (optionName(args[i]!) !== "limit" || value === undefined) return SYNTAX_ERROR;
    const parsed = countArg(value, NEGATIVE_LIMIT);
    if (parsed instanceof Failure) return parsed;
    limit = parsed;
  }
  return { keys: args.slice(1, 1 + count), limit };
}

const sintercard = readCommand({
  id: 187,
  name: "sintercard",
  cost: { work: "operands", written: "nothing", reply: "small" },
  syntax: "numkeys key [key ...] [LIMIT limit]",
  doc: ["set", "7.0.0", "Counts what is in all of the sets"],
  arity: -3,
  keys(args) {
    const query = parseSintercard(args);
    return query instanceof Failure ? [] : query.keys.map((_, i) => i + 1);
  },
  validate: (args) => failureOrNull(parseSintercard(args)),
  apart(args) {
    const { keys, limit } = parseSintercard(args) as CardinalityQuery;
    return apart(intersection, keys, ({ length }) => answering(Math.min(length, limit || length)));
  },
  ranges(records, args, context) {
    const query = parseSintercard(args);
    return query instanceof Failure ? NOTHING_TO_LOAD : rangesOf(intersection, records, context, query.keys);
  },
  *run(records, args, context) {
    const query = parseSintercard(args);
    if (query instanceof Failure) return query;
    const members = yield* evaluate(intersection, records, context, query.keys);
    if (members instanceof Failure) return members;
    return query.limit === 0 ? members.length : Math.min(members.length, query.limit);
  },
});

export const setAlgebraCommands: readonly CommandSpec[] = [
  plainCommand(intersection, {
    id: 185,
    name: "sinter",
    doc: ["set", "1.0.0", "Lists what is in all of the sets"],
  }),
  plainCommand(union, { id: 188, name: "sunion", doc: ["set", "1.0.0", "Lists what is in any of the sets"] }),
  plainCommand(difference, {
    id: 190,
    name: "sdiff",
    doc: ["set", "1.0.0", "Lists what only the first set has"],
  }),
  storeCommand(intersection, {
    id: 186,
    name: "sinterstore",
    doc: ["set", "1.0.0", "Writes the result of SINTER to a key"],
    keyFlags: ["RW update", "RO access"],
  }),
  storeCommand(union, {
    id: 189,
    name: "sunionstore",
    doc: ["set", "1.0.0", "Writes the result of SUNION to a key"],
    keyFlags: ["OW update", "RO access"],
  }),
  storeCommand(difference, {
    id: 191,
    name: "sdiffstore",
    doc: ["set", "1.0.0", "Writes the result of SDIFF to a key"],
    keyFlags: ["OW update", "RO access"],
  }),
  sintercard,
];
