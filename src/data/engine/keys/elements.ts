/**
 * Finds collections, and loads them whole up to a size limit. Beyond it a client must page with SSCAN or
 * HSCAN. What reads elements through this module need not know whether a hash is packed.
 */
import { binaryBytes } from "../../../core/bytes.ts";
import {
  type LoadedRange,
  type LoadedRecord,
  type RangeRequest,
  type RecordReader,
  type RecordWriter,
  selectRange,
} from "../../../core/records.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { keyArg } from "../arguments/arguments.ts";
import type { BinaryArgs } from "../contract.ts";
import { COLLECTION_TOO_LARGE, WRONG_TYPE } from "../failures.ts";
import { OpenKeys } from "./open-keys.ts";
import type { ShardContext } from "../state/shard-state.ts";
import { charge, running, type Work } from "../work.ts";
import { damageOf } from "./damage.ts";
import { Draft } from "./draft.ts";
import {
  elementCount,
  elementSpace,
  fieldCount,
  hasDeadlines,
  type Header,
  headerType,
  isPacked,
  typeFacts,
} from "../records/header.ts";
import { packedField, packedFields } from "../records/packed-hash.ts";
import { MAX_ELEMENTS } from "../limits/cost.ts";
import { elementSpaceToWrite, findKey, findKeyToWrite } from "./keys.ts";
import { SMALL } from "./sampling.ts";

/** How many elements the running command may read at once. */
export const maxElements = (): number => running.account?.maxElements ?? MAX_ELEMENTS;

export const NOTHING_TO_LOAD: readonly RangeRequest[] = [];

/** The header of a collection of this type; a failure when the key holds another type. */
export function findCollection(
  records: RecordReader,
  context: ShardContext,
  key: string,
  type: number,
): Header | undefined | Failure {
  const header = findKey(records, context, key);
  return header === undefined || headerType(header) === type ? header : WRONG_TYPE;
}

/** Like `findCollection`, for writes: an expired key is physically removed first. */
export function findCollectionToWrite(
  records: RecordWriter,
  context: ShardContext,
  key: string,
  type: number,
): Header | undefined | Failure {
  const header = findKeyToWrite(records, context, key);
  return header === undefined || headerType(header) === type ? header : WRONG_TYPE;
}

/** The number of element records; 0 for a missing key. */
export const sizeOf = (header: Header | undefined): number =>
  header === undefined ? 0 : elementCount(header);

/** A draft of the collection's elements; for a missing key, of those that the command may create. */
export const draftOf = (records: RecordReader, context: ShardContext, header: Header | undefined): Draft =>
  new Draft(records, elementSpaceToWrite(context, header), sizeOf(header));

/** Like `draftOf`, for a type that reaches its elements in no other way. Among open keys, the draft stays open. */
export const openDraftOf = (
  records: RecordReader,
  context: ShardContext,
  header: Header | undefined,
): Draft =>
  records instanceof OpenKeys
    ? records.draft(elementSpaceToWrite(context, header), sizeOf(header))
    : draftOf(records, context, header);

/** Builds the `run` of a read of the collection under the first key, which refuses keys of other types. */
export const readsCollection =
  (
    type: number,
    read: (
      header: Header | undefined,
      records: RecordReader,
      args: BinaryArgs,
      context: ShardContext,
    ) => Reply | Work,
  ) =>
  (records: RecordReader, args: BinaryArgs, context: ShardContext): Reply | Work => {
    const header = findCollection(records, context, keyArg(args, 0), type);
    return header instanceof Failure ? header : read(header, records, args, context);
  };

/** The stored value of a member or field. */
export const findElement = (records: RecordReader, header: Header, id: string): Uint8Array | undefined =>
  isPacked(header) ? packedField(header, id) : records.get(elementSpace(header), id);

export type ElementRange = Omit<RangeRequest, "space">;

/** `ranges` of a command that reads some elements of a key. */
export const loadElements = (header: Header, range: ElementRange): readonly RangeRequest[] =>
  isPacked(header) ? NOTHING_TO_LOAD : [{ space: elementSpace(header), ...range }];

/** The elements that `loadElements` was given this range for. `loaded`: the answer to its request, if it made one. */
export function loadedElements(
  header: Header,
  range: ElementRange,
  loaded: LoadedRange | undefined,
): LoadedRange | undefined {
  if (!isPacked(header)) return loaded;
  const { from, to } = range;
  const within = chargedFields(header).filter(({ id }) => id >= from && (to === undefined || id < to));
  return selectRange(
    range,
    within.sort((a, b) => (a.id < b.id ? -1 : 1)),
  );
}

/** Packed fields cost as many steps as loaded records. */
function chargedFields(hash: Header): LoadedRecord[] {
  charge(fieldCount(hash) >>> 2);
  return packedFields(hash);
}

export function wholeCollection(header: Header): RangeRequest {
  return {
    space: elementSpace(header),
    from: "",
    limit: elementCount(header),
    whole: true,
    valueless: typeFacts(header)?.valueless === true,
  };
}

/** A whole collection was asked for, and is too large to be loaded at once. */
export const isCutShort = ({ loaded }: ShardContext): boolean => loaded.some(({ more }) => more);

/** `ranges` of a command that reads the whole collection under `key`. */
export function loadWhole(
  records: RecordReader,
  context: ShardContext,
  key: string,
  type: number,
): readonly RangeRequest[] {
  const header = findCollection(records, context, key, type);
  if (header === undefined || header instanceof Failure) return NOTHING_TO_LOAD;
  if (isPacked(header) || fieldCount(header) > maxElements()) return NOTHING_TO_LOAD;
  const whole = wholeCollection(header);
  // A small hash is loaded with the deadlines of its fields, because only whole spaces are cached.
  if (!hasDeadlines(header) || whole.limit <= SMALL) return [whole];
  // The record after the last field shows `damageOf` whether there are more.
  return [{ ...whole, limit: fieldCount(header) + Number(context.meter.isOutsideLog) }];
}

type Entries = LoadedRange["entries"];

/** The member or field, for a reply. */
export const nameOf = ({ id, idBytes }: LoadedRecord): Uint8Array => idBytes ?? binaryBytes(id);

/** Of the records of a collection, those that are elements which exist at the context's time. */
export type LiveFilter = <Entry extends { readonly id: string }>(
  records: RecordReader,
  context: ShardContext,
  header: Header,
  entries: readonly Entry[],
) => Work<readonly Entry[]>;

const NO_ENTRIES: Entries = [];

/** The elements that `loadWhole` asked for, in byte order unless they are packed; none when the key does not exist. */
export function wholeEntries(
  records: RecordReader,
  context: ShardContext,
  key: string,
  type: number,
): Entries | Failure {
  const header = findCollection(records, context, key, type);
  if (header instanceof Failure) return header;
  if (header === undefined) return NO_ENTRIES;
  if (isPacked(header))
    return fieldCount(header) > maxElements() ? COLLECTION_TOO_LARGE : chargedFields(header);
  const damage = damageOf(context, key, header, context.loaded[0]);
  if (damage !== null) return damage;
  if (fieldCount(header) > maxElements()) return COLLECTION_TOO_LARGE;
  const entries = context.loaded[0]?.entries ?? NO_ENTRIES;
  if (!hasDeadlines(header)) return isCutShort(context) ? COLLECTION_TOO_LARGE : entries;
  // The deadlines of a hash follow its fields.
  return entries.length < fieldCount(header) ? COLLECTION_TOO_LARGE : entries.slice(0, fieldCount(header));
}
