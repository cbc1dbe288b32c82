/** COPY: a string or a packed hash is one record, a collection is copied element by element. */
import { binaryBytes } from "../../core/bytes.ts";
import { databaseAt, type Databases } from "../../core/keys/databases.ts";
import type { RangeRequest, RecordReader, RecordWriter } from "../../core/records.ts";
import { Failure } from "../../core/reply.ts";
import { failureOrNull, keyArg, optionsIn } from "../engine/arguments/arguments.ts";
import { CANNOT_MERGE } from "../engine/cannot-merge.ts";
import type { Args, CommandSpec, Plan, Planned } from "../engine/contract.ts";
import type { DatabaseCall } from "../engine/database-call.ts";
import { firstTwoKeys, writeCommand } from "../engine/define.ts";
import { COLLECTION_TOO_LARGE, SYNTAX_ERROR } from "../engine/failures.ts";
import { isCutShort, maxElements, NOTHING_TO_LOAD, wholeCollection } from "../engine/keys/elements.ts";
import {
  elementCount,
  expireAt,
  isCollection,
  newElementSpace,
  withExpiry,
  withNewCollectionId,
  headerType,
} from "../engine/records/header.ts";
import { findKey, findKeyToWrite, storeKey } from "../engine/keys/keys.ts";
import { transfer } from "../engine/plans.ts";
import type { ShardContext } from "../engine/state/shard-state.ts";
import { inPieces, type Work } from "../engine/work.ts";
import { dataTypeOf } from "../types/table.ts";
import { NO_SUCH_DATABASE, OTHER_DATABASE, parseDatabase, SAME_OBJECT } from "./databases.ts";

interface CopyOptions {
  readonly replace: boolean;
  readonly database: number | undefined;
}

function parseOptions(args: Args, parse: typeof parseDatabase): CopyOptions | Failure {
  let replace = false;
  let database: number | undefined;
  for (const [name, value] of optionsIn(args, 2, ["db"])) {
    if (name === "replace") {
      replace = true;
    } else if (name === "db" && value !== undefined) {
      const parsed = parse(value);
      if (parsed instanceof Failure) return parsed;
      database = parsed;
    } else {
      return SYNTAX_ERROR;
    }
  }
  return { replace, database };
}

/** Shards take no other `DB` than 0: `copyFrom` has removed the option from what Redis clients send. */
function parseZero(arg: Uint8Array): number | Failure {
  const database = parseDatabase(arg);
  return database instanceof Failure || database === 0 ? database : NO_SUCH_DATABASE;
}

function copyOptions(args: Args): CopyOptions | Failure {
  const options = parseOptions(args, parseZero);
  if (options instanceof Failure) return options;
  return keyArg(args, 0) === keyArg(args, 1) ? SAME_OBJECT : options;
}

const REPLACE = binaryBytes("REPLACE");

/** What COPY with these arguments amounts to in the database `from`. */
export function copyFrom(from: number, args: Args): DatabaseCall | Failure {
  const options = parseOptions(args, parseDatabase);
  if (options instanceof Failure) return options;
  const to = options.database ?? from;
  const plain = options.replace ? [args[0]!, args[1]!, REPLACE] : args.slice(0, 2);
  return to === from
    ? { spec: copyCommands[0]!, args: plain, database: from }
    : { spec: copyBetween, args: plain, database: [from, to] };
}

/** The same for a script, which stays in its database. */
export function copyWithin(database: number, args: Args): DatabaseCall | Failure {
  const call = copyFrom(database, args);
  return call instanceof Failure || call.database === database ? call : OTHER_DATABASE;
}

function ranges(records: RecordReader, args: Args, context: ShardContext): readonly RangeRequest[] {
  const options = copyOptions(args);
  if (options instanceof Failure) return NOTHING_TO_LOAD;
  const header = findKey(records, context, keyArg(args, 0));
  if (header === undefined || !isCollection(header) || elementCount(header) > maxElements())
    return NOTHING_TO_LOAD;
  if (!options.replace && findKey(records, context, keyArg(args, 1)) !== undefined) return NOTHING_TO_LOAD;
  return [wholeCollection(header)];
}

function* copy(records: RecordWriter, args: Args, context: ShardContext): Work {
  const options = copyOptions(args);
  if (options instanceof Failure) return options;
  const header = findKeyToWrite(records, context, keyArg(args, 0));
  if (header === undefined) return 0;
  const { whyNoCopy } = dataTypeOf(headerType(header));
  if (whyNoCopy !== undefined) return whyNoCopy;
  const to = keyArg(args, 1);
  const old = findKeyToWrite(records, context, to);
  if (old !== undefined && !options.replace) return 0;
  if (!isCollection(header)) {
    storeKey(records, context, to, old, withExpiry(header, context.version, expireAt(header)));
    return 1;
  }
  if (elementCount(header) > maxElements() || isCutShort(context)) return COLLECTION_TOO_LARGE;
  const space = newElementSpace(context.version);
  yield* inPieces(context.loaded[0]?.entries ?? [], ({ id, value }) => records.put(space, id, value));
  context.shard.offered.noteReplacement(to);
  storeKey(records, context, to, old, withNewCollectionId(header, context.version));
  return 1;
}

function copyApart(args: Args, databases: Databases): Plan<Planned> {
  const options = parseOptions(args, parseZero);
  const replaces = !(options instanceof Failure) && options.replace;
  return transfer(args, {
    replaces,
    keepsSource: true,
    missing: 0,
    done: 1,
    database: databaseAt(databases, 1),
  });
}

export const copyCommands: readonly CommandSpec[] = [
  writeCommand({
    id: 96,
    name: "copy",
    cost: { work: "linear", written: "collection", reply: "small" },
    syntax: "source destination [DB index] [REPLACE]",
    doc: ["generic", "6.2.0", "Duplicates a value, with its expiry, under another key"],
    arity: -3,
    keys: firstTwoKeys,
    keyFlags: ["RO access", "OW update"],
    event: "g copy_to",
    cannotMerge: CANNOT_MERGE.moves,
    validate: (args) => failureOrNull(copyOptions(args)),
    ranges,
    apart: copyApart,
    run: copy,
  }),
];

/** Its keys may have the same name. Two databases never share a shard, so only the parts of its plan reach one. */
const copyBetween: CommandSpec = { ...copyCommands[0]!, validate: () => null };
