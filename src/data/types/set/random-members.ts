/** SPOP and SRANDMEMBER. */
import { binaryBytes } from "../../../core/bytes.ts";
import type { RangeRequest, RecordReader, RecordWriter } from "../../../core/records.ts";
import { Failure, SetReply } from "../../../core/reply.ts";
import { countArg, failureOrNull, keyArg, signedCountArg } from "../../engine/arguments.ts";
import { CANNOT_MERGE } from "../../engine/cannot-merge.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { readCommand, writeCommand } from "../../engine/define.ts";
import { findCollection, MAX_ELEMENTS, NOTHING_TO_LOAD } from "../../engine/elements.ts";
import { COUNT_TOO_LARGE, SYNTAX_ERROR } from "../../engine/failures.ts";
import { elementCount, elementSpace } from "../../engine/header.ts";
import { removes } from "../../engine/key-events.ts";
import { removeKey } from "../../engine/keys.ts";
import {
  chooseDistinct,
  chooseOne,
  chooseRepeatedly,
  repliesOfChosen,
  sampleOf,
  sampleRanges,
} from "../../engine/sampling.ts";
import type { ShardContext } from "../../engine/shard-state.ts";
import { mapped, type Work } from "../../engine/work.ts";
import { findSetToWrite, removeMembers, SET } from "./sets.ts";

/** Null: one member, not in an array. Negative: members may repeat. */
type Count = number | null;

function parseCount(args: Args, read: (arg: Uint8Array) => number | Failure): Count | Failure {
  if (args.length === 1) return null;
  return args.length === 2 ? read(args[1]!) : SYNTAX_ERROR;
}

const popCount = (args: Args): Count | Failure => parseCount(args, (arg) => countArg(arg));
export const sampleCount = (args: Args): Count | Failure => parseCount(args, signedCountArg);

function loadSample(
  records: RecordReader,
  args: Args,
  context: ShardContext,
  count: Count | Failure,
): readonly RangeRequest[] {
  const set = findCollection(records, context, keyArg(args, 0), SET);
  if (count instanceof Failure || set === undefined || set instanceof Failure) return NOTHING_TO_LOAD;
  const size = elementCount(set);
  const wanted = Math.min(size, Math.max(count ?? 1, 1));
  if (count === 0 || wanted > MAX_ELEMENTS) return NOTHING_TO_LOAD;
  return sampleRanges(elementSpace(set), size, wanted, () => context.random());
}

function* spop(records: RecordWriter, args: Args, context: ShardContext): Work {
  const count = popCount(args);
  if (count instanceof Failure) return count;
  const key = keyArg(args, 0);
  const set = findSetToWrite(records, context, key);
  if (set instanceof Failure) return set;
  if (set === undefined || count === 0) return count === null ? null : NO_MEMBERS;
  const size = elementCount(set);
  if (Math.min(size, count ?? 1) > MAX_ELEMENTS) return COUNT_TOO_LARGE;

  const popped = chooseDistinct(sampleOf(context.loaded), count ?? 1, () => context.random());
  if (popped.length === size) removeKey(records, context, key, set);
  else
    yield* removeMembers(
      records,
      context,
      key,
      set,
      popped.map(({ id }) => id),
    );
  const replies = yield* mapped(popped, ({ id }) => binaryBytes(id));
  return count === null ? (replies[0] ?? null) : new SetReply(replies);
}

const NO_MEMBERS = new SetReply([]);

function* srandmember(records: RecordReader, args: Args, context: ShardContext): Work {
  const count = sampleCount(args);
  if (count instanceof Failure) return count;
  const set = findCollection(records, context, keyArg(args, 0), SET);
  if (set instanceof Failure) return set;
  if (set === undefined || count === 0) return count === null ? null : [];

  const sample = sampleOf(context.loaded);
  const random = (): number => context.random();
  if (count === null) {
    const chosen = chooseOne(sample, random);
    return chosen === undefined ? null : binaryBytes(chosen.id);
  }
  if (Math.min(Math.abs(count), count > 0 ? elementCount(set) : Infinity) > MAX_ELEMENTS)
    return COUNT_TOO_LARGE;
  const chosen =
    count > 0 ? chooseDistinct(sample, count, random) : yield* chooseRepeatedly(sample, -count, random);
  return yield* repliesOfChosen(
    chosen,
    ({ id }) => id.length,
    ({ id }) => binaryBytes(id),
  );
}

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
    validate: (args) => failureOrNull(popCount(args)),
    ranges: (records, args, context) => loadSample(records, args, context, popCount(args)),
    run: spop,
  }),
  readCommand({
    id: 183,
    name: "srandmember",
    cost: { work: "linear", written: "nothing", reply: "values" },
    syntax: "key [count]",
    doc: ["set", "1.0.0", "Draws members at random and leaves them in"],
    arity: -2,
    validate: (args) => failureOrNull(sampleCount(args)),
    ranges: (records, args, context) => loadSample(records, args, context, sampleCount(args)),
    run: srandmember,
  }),
];
