/** Commands used only by transactions: versioned reads, and moving a key between shards. */
import { binaryString, ByteReader, ByteWriter } from "../../../core/bytes.ts";
import { tooLarge } from "../../../core/reasons.ts";
import { readList } from "../../../core/encoding/fields.ts";
import type { RecordReader, RecordWriter } from "../../../core/records.ts";
import { Failure, OK, type Reply } from "../../../core/reply.ts";
import { MAX_VALUE_BYTES } from "../../../core/sizes.ts";
import { SINCE } from "../../../core/versions.ts";
import { hasLine } from "../../commands/pops/line.ts";
import { admitsArguments, failureOrNull, keyArg } from "../../engine/arguments/arguments.ts";
import type { Args, CommandSpec, ReadCommand, FindCommand } from "../../engine/contract.ts";
import { readCommand, writeCommand } from "../../engine/define.ts";
import { COLLECTION_TOO_LARGE, unlessMalformed, VALUE_TOO_LARGE } from "../../engine/failures.ts";
import { readRecord, writeRecord } from "../../engine/keys/backup-pieces.ts";
import { isCutShort, maxElements, NOTHING_TO_LOAD, wholeCollection } from "../../engine/keys/elements.ts";
import { MAX_STORED_ELEMENTS } from "../../engine/limits/cost.ts";
import {
  elementCount,
  elementSpace,
  expireAt,
  hasDeadlines,
  type Header,
  headerType,
  isCollection,
  isPacked,
  isString,
  stringValue,
  withExpiry,
  withNewCollectionId,
} from "../../engine/records/header.ts";
import { packedFields } from "../../engine/records/packed-hash.ts";
import { copyOf } from "../../engine/records/slab.ts";
import { findKey, findKeyToReplace, keyVersion, storeKey, storeString } from "../../engine/keys/keys.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { PAGE_BYTES } from "../../engine/tree/page.ts";
import { inPieces, isWork, type Work } from "../../engine/work.ts";
import { HASH } from "../../types/hash/hashes.ts";
import { dataTypeOf } from "../../types/table.ts";

const NO_READ = new Failure("ERR only a read of one key can be asked for with its version");
const NO_PART = new Failure("ERR that is no part of a command");
const TOO_LARGE_TO_MOVE = tooLarge("collection", " to be brought to another shard");
const TOO_MANY_TO_MOVE = new Failure(
  `${TOO_LARGE_TO_MOVE.message}: it has more than ${MAX_STORED_ELEMENTS} elements`,
);

/** As a part, each of these follows a DEL of its key. The two replace a collection, which is one event. */
const REFILLS: ReadonlySet<string> = new Set(["rpush", "sadd", "zadd"]);
/** As a part of one of these, a DEL removes the source of a key that moves. */
const MOVES: ReadonlySet<string> = new Set(["rename", "renamenx", ".move"]);

/**
 * `.versioned key command [argument ...]` returns the key's version and the command's reply, plus a third
 * element while transactions take turns at the key.
 */
export function versionedCommand(find: FindCommand): CommandSpec {
  const inner = ([key, name, ...rest]: Args): { spec: ReadCommand; args: Args } | Failure => {
    const spec = find(binaryString(name!));
    const args = [key!, ...rest];
    if (spec?.access !== "read" || spec === versioned || !spec.forClients) return NO_READ;
    if (!admitsArguments(spec.arity, args.length)) return NO_READ;
    const keys = spec.keys(args);
    return keys.length === 1 && keys[0] === 0 ? (spec.validate?.(args) ?? { spec, args }) : NO_READ;
  };
  const versioned: CommandSpec = readCommand({
    id: 400,
    name: ".versioned",
    cost: { work: "linear", written: "nothing", reply: "values" },
    arity: -3,
    forClients: true,
    validate: (args) => failureOrNull(inner(args)),
    ranges(records, args, context) {
      const read = inner(args);
      if (read instanceof Failure) return NOTHING_TO_LOAD;
      return read.spec.ranges?.(records, read.args, context) ?? NOTHING_TO_LOAD;
    },
    *run(records, args, context) {
      const read = inner(args);
      if (read instanceof Failure) return read;
      const result = read.spec.run(records, read.args, context);
      const key = keyArg(args, 0);
      const reply = [keyVersion(records, context, key), isWork(result) ? yield* result : result];
      return hasLine(records, "transaction", key) ? [...reply, 1] : reply;
    },
  });
  return versioned;
}

/**
 * `.part key whole command [argument ...]` runs a write as part of the command `whole`, which keyspace
 * notifications then name.
 */
export function partCommand(find: FindCommand): CommandSpec {
  const inner = ([key, ...words]: Args): { whole: CommandSpec; spec: CommandSpec; args: Args } | null => {
    const [whole, spec] = words.slice(0, 2).map((name) => find(binaryString(name)));
    const args = [key!, ...words.slice(2)];
    return whole && spec && admitsArguments(spec.arity, args.length) ? { whole, spec, args } : null;
  };
  return writeCommand({
    id: 403,
    name: ".part",
    cost: { work: "linear", written: "collection", reply: "values" },
    arity: -4,
    ranges(records, args, context) {
      const part = inner(args);
      return part?.spec.ranges?.(records, part.args, context) ?? NOTHING_TO_LOAD;
    },
    run(records, args, context) {
      const part = inner(args);
      if (part === null) return NO_PART;
      context.shard.history.beginPart(part.whole.id, REFILLS.has(part.spec.name));
      const run = (): Reply | Work => part.spec.run(records, part.args, context);
      return MOVES.has(part.whole.name) && part.spec.name === "del" ? sparingOffers(context, run) : run();
    },
  });
}

/**
 * Offers cannot return while their key is held, so an export in a later round of a transaction lacks their
 * elements. They must still be able to return under the old name (data/commands/pops/SPEC.md).
 */
function* sparingOffers({ shard: { offered } }: ShardContext, remove: () => Reply | Work): Work {
  const noted = offered.notes.length;
  const result = remove();
  const reply = isWork(result) ? yield* result : result;
  offered.notes.length = noted;
  return reply;
}

function refuseExport(collection: Header, { clusterVersion }: ShardContext): Failure | null {
  const { whyNoExport } = dataTypeOf(headerType(collection));
  if (whyNoExport !== undefined) return whyNoExport;
  if (elementCount(collection) > MAX_STORED_ELEMENTS && clusterVersion >= SINCE.heldMemory)
    return TOO_MANY_TO_MOVE;
  return elementCount(collection) > maxElements() ? TOO_LARGE_TO_MOVE : null;
}

/** header | count varint | (id | value) × count, each with its length; null without the key. */
function* exportKey(records: RecordReader, args: Args, context: ShardContext): Work {
  const header = findKey(records, context, keyArg(args, 0));
  if (header === undefined) return null;
  const refusal = isCollection(header) ? refuseExport(header, context) : null;
  if (refusal !== null) return refusal;
  const elements = context.loaded[0]?.entries ?? [];
  const writer = new ByteWriter(header.length + 16);
  writer.bytes(header);
  writer.varint(elements.length);
  yield* inPieces(elements, (element) => writeRecord(writer, element));
  return isCutShort(context) || writer.length - header.length > MAX_VALUE_BYTES
    ? TOO_LARGE_TO_MOVE
    : writer.finish();
}

function* importKey(records: RecordWriter, args: Args, context: ShardContext): Work {
  const key = keyArg(args, 0);
  const reader = new ByteReader(args[1]!);
  const exported = unlessMalformed(
    "an exported key",
    () => [reader.bytes(), readList(reader, readRecord)] as const,
  );
  if (exported instanceof Failure) return exported;
  const [source, elements] = exported;
  if (elements.length > maxElements()) return COLLECTION_TOO_LARGE;
  const values = isString(source)
    ? [stringValue(source)]
    : (isPacked(source) ? packedFields(source) : elements).map(({ value }) => value);
  // A record of a tree holds more than a value: a page of several, or a member with its score.
  const slack =
    isCollection(source) && (headerType(source) !== HASH || hasDeadlines(source)) ? 2 * PAGE_BYTES : 0;
  if (values.some(({ length }) => length > context.maxValueBytes + slack)) return VALUE_TOO_LARGE;
  const old = findKeyToReplace(records, context, key);
  if (isString(source)) {
    storeString(records, context, key, old, values[0]!, expireAt(source));
    return OK;
  }
  if (isPacked(source)) {
    storeKey(records, context, key, old, withExpiry(source, context.version, expireAt(source)));
    return OK;
  }
  const header = withNewCollectionId(source, context.version);
  const space = elementSpace(header);
  yield* inPieces(elements, ({ id, value }) => records.put(space, id, copyOf(value)));
  context.shard.offered.noteReplacement(key);
  storeKey(records, context, key, old, header);
  return OK;
}

export const transferCommands: readonly CommandSpec[] = [
  readCommand({
    id: 401,
    name: ".export",
    cost: { work: "linear", written: "nothing", reply: "values" },
    arity: 2,
    ranges(records, args, context) {
      const header = findKey(records, context, keyArg(args, 0));
      const loads = header !== undefined && isCollection(header) && refuseExport(header, context) === null;
      return loads ? [wholeCollection(header)] : NOTHING_TO_LOAD;
    },
    run: exportKey,
  }),
  writeCommand({
    id: 402,
    name: ".import",
    cost: { work: "linear", written: "collection", reply: "small" },
    arity: 3,
    keyFlags: ["OW update"],
    run: importKey,
  }),
];
