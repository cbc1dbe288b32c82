/** Keys of any type: existence, removal, renaming. */
import type { RecordReader, RecordWriter } from "../../core/records.ts";
import { Failure, OK, type Reply, Status } from "../../core/reply.ts";
import { keyArg } from "../engine/arguments/arguments.ts";
import { CANNOT_MERGE } from "../engine/cannot-merge.ts";
import type { Args, BinaryArgs, CommandSpec } from "../engine/contract.ts";
import { allKeys, type CommandFacts, firstTwoKeys, readCommand, writeCommand } from "../engine/define.ts";
import { NO_SUCH_KEY } from "../engine/failures.ts";
import { renames } from "../engine/key-events.ts";
import { expireAt, headerType, typeName, withExpiry } from "../engine/records/header.ts";
import {
  findKey,
  findKeyToReplace,
  findKeyToWrite,
  forgetKey,
  clearFoundKey,
  storeKey,
} from "../engine/keys/keys.ts";
import { transfer } from "../engine/plans.ts";
import type { ShardContext } from "../engine/state/shard-state.ts";
import { endsPiece } from "../engine/work.ts";
import { dataTypeOf } from "../types/table.ts";

const NO_TYPE = new Status("none");

function type(records: RecordReader, args: BinaryArgs, context: ShardContext): Reply {
  const header = findKey(records, context, keyArg(args, 0));
  return header === undefined ? NO_TYPE : new Status(typeName(header));
}

/** A collection keeps its elements where they are: only the header moves. */
function move(records: RecordWriter, args: Args, context: ShardContext, replace: boolean): boolean | Failure {
  const from = keyArg(args, 0);
  const to = keyArg(args, 1);
  const header = findKeyToWrite(records, context, from);
  if (header === undefined) return NO_SUCH_KEY;
  const { whyNoRename } = dataTypeOf(headerType(header));
  if (whyNoRename !== undefined) return whyNoRename;
  if (from === to) return false;
  const old = findKeyToWrite(records, context, to);
  if (old !== undefined && !replace) return false;
  clearFoundKey(records, context, to, old);
  forgetKey(records, context, from, header);
  storeKey(records, context, to, undefined, withExpiry(header, context.version, expireAt(header)));
  return true;
}

const delCommand = (facts: CommandFacts): CommandSpec =>
  writeCommand({
    ...facts,
    cost: { work: "arguments", written: "arguments", reply: "small" },
    syntax: "key [key ...]",
    arity: -2,
    keys: allKeys,
    keyFlags: ["RM delete"],
    frees: true,
    acrossShards: "sum",
    takesStrings: true,
    *run(records, args, context) {
      let removed = 0;
      for (let at = 0; at < args.length; at++) {
        if (at > 0 && endsPiece(at)) yield;
        const key = keyArg(args, at);
        const header = findKeyToReplace(records, context, key);
        clearFoundKey(records, context, key, header);
        if (header !== undefined) removed++;
      }
      return removed;
    },
  });

const existsCommand = (facts: CommandFacts): CommandSpec =>
  readCommand({
    ...facts,
    cost: { work: "arguments", written: "nothing", reply: "small" },
    syntax: "key [key ...]",
    arity: -2,
    keys: allKeys,
    keyFlags: ["RO"],
    acrossShards: "sum",
    takesStrings: true,
    // A key named twice counts twice, as in Redis.
    *run(records, args, context) {
      let found = 0;
      for (let at = 0; at < args.length; at++) {
        if (at > 0 && endsPiece(at)) yield;
        if (findKey(records, context, keyArg(args, at)) !== undefined) found++;
      }
      return found;
    },
  });

export const keyspaceCommands: readonly CommandSpec[] = [
  delCommand({
    id: 80,
    name: "del",
    doc: ["generic", "1.0.0", "Removes keys and counts those that were there"],
  }),
  delCommand({ id: 81, name: "unlink", doc: ["generic", "4.0.0", "The same as DEL"] }),
  existsCommand({
    id: 82,
    name: "exists",
    doc: ["generic", "1.0.0", "Counts how many of the keys are there"],
  }),
  existsCommand({
    id: 83,
    name: "touch",
    doc: ["generic", "3.2.1", "The same as EXISTS: reads leave no trace"],
  }),
  readCommand({
    id: 84,
    name: "type",
    cost: { work: "constant", written: "nothing", reply: "small" },
    syntax: "key",
    doc: ["generic", "1.0.0", "Names the kind of value that a key holds"],
    arity: 2,
    takesStrings: true,
    keyFlags: ["RO"],
    run: type,
  }),
  writeCommand({
    id: 94,
    name: "rename",
    cost: { work: "constant", written: "value", reply: "small" },
    syntax: "key newkey",
    doc: ["generic", "1.0.0", "Moves a value to another key, replacing what is there"],
    arity: 3,
    keys: firstTwoKeys,
    keyFlags: ["RW access delete", "OW update"],
    event: renames,
    cannotMerge: CANNOT_MERGE.moves,
    apart: (args) => transfer(args, { replaces: true, keepsSource: false, missing: NO_SUCH_KEY, done: OK }),
    run(records, args, context) {
      const moved = move(records, args, context, true);
      return moved instanceof Failure ? moved : OK;
    },
  }),
  writeCommand({
    id: 95,
    name: "renamenx",
    cost: { work: "constant", written: "value", reply: "small" },
    syntax: "key newkey",
    doc: ["generic", "1.0.0", "Moves a value to another key unless that is taken"],
    arity: 3,
    keys: firstTwoKeys,
    keyFlags: ["RW access delete", "OW insert"],
    event: renames,
    cannotMerge: CANNOT_MERGE.first,
    apart: (args) => transfer(args, { replaces: false, keepsSource: false, missing: NO_SUCH_KEY, done: 1 }),
    run(records, args, context) {
      const moved = move(records, args, context, false);
      if (moved instanceof Failure) return moved;
      return moved ? 1 : 0;
    },
  }),
];
