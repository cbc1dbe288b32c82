/** COPY: a string is one record, a collection is copied element by element. */
import type { RangeRequest, RecordReader, RecordWriter } from "../../core/records.ts";
import { Failure } from "../../core/reply.ts";
import { failureOrNull, keyArg, optionsIn } from "../engine/arguments.ts";
import type { Args, CommandSpec } from "../engine/contract.ts";
import { firstTwoKeys, writeCommand } from "../engine/define.ts";
import { CANNOT_MERGE } from "../engine/cannot-merge.ts";
import { isCutShort, MAX_ELEMENTS, NOTHING_TO_LOAD, wholeCollection } from "../engine/elements.ts";
import { COLLECTION_TOO_LARGE, NOT_AN_INTEGER, outsideRange, SYNTAX_ERROR } from "../engine/failures.ts";
import {
  elementCount,
  expireAt,
  isCollection,
  newElementSpace,
  withExpiry,
  withNewCollectionId,
  headerType,
} from "../engine/header.ts";
import { findKey, findKeyToWrite, storeKey } from "../engine/keys.ts";
import { parseInteger } from "../engine/numbers.ts";
import type { ShardContext } from "../engine/shard-state.ts";
import { inPieces, type Work } from "../engine/work.ts";
import { type Plan, transfer } from "../engine/plans.ts";
import { dataTypeOf } from "../types/table.ts";

const SAME_OBJECT = new Failure("ERR source and destination objects are the same");
const NO_SUCH_DATABASE = new Failure("ERR DB index is out of range");
const INT_MIN = -0x8000_0000;
const INT_MAX = 0x7fff_ffff;

function copyOptions(args: Args): { readonly replace: boolean } | Failure {
  let replace = false;
  for (const [name, value] of optionsIn(args, 2, ["db"])) {
    if (name === "replace") {
      replace = true;
    } else if (name === "db" && value !== undefined) {
      const refused = refuseDatabase(value);
      if (refused !== null) return refused;
    } else {
      return SYNTAX_ERROR;
    }
  }
  return keyArg(args, 0) === keyArg(args, 1) ? SAME_OBJECT : { replace };
}

/** Only database 0 exists. */
function refuseDatabase(arg: Uint8Array): Failure | null {
  const database = parseInteger(arg);
  if (database === undefined) return NOT_AN_INTEGER;
  if (database < INT_MIN || database > INT_MAX) return outsideRange(`${INT_MIN}`, `${INT_MAX}`);
  return database === 0 ? null : NO_SUCH_DATABASE;
}

function ranges(records: RecordReader, args: Args, context: ShardContext): readonly RangeRequest[] {
  const options = copyOptions(args);
  if (options instanceof Failure) return NOTHING_TO_LOAD;
  const header = findKey(records, context, keyArg(args, 0));
  if (header === undefined || !isCollection(header) || elementCount(header) > MAX_ELEMENTS)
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
  if (elementCount(header) > MAX_ELEMENTS || isCutShort(context)) return COLLECTION_TOO_LARGE;
  const space = newElementSpace(context.version);
  yield* inPieces(context.loaded[0]?.entries ?? [], ({ id, value }) => records.put(space, id, value));
  storeKey(records, context, to, old, withNewCollectionId(header, context.version));
  return 1;
}

function copyApart(args: Args): Plan {
  const options = copyOptions(args);
  const replaces = !(options instanceof Failure) && options.replace;
  return transfer(args, { replaces, keepsSource: true, missing: 0, done: 1 });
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
