/**
 * Finds, stores and removes keys, and maintains their indexes and counts. All commands go through this
 * module, so the invariants of data/RECORDS.md are kept in one place.
 */
import { TYPES } from "../../../api/types/table.ts";
import { type Binary, putBinary } from "../../../core/bytes.ts";
import type { RecordReader, RecordWriter } from "../../../core/records.ts";
import type { ExpiryUnit } from "../arguments/expiry-time.ts";
import { reachedSince } from "../state/rewinds.ts";
import type { ShardContext, ShardState } from "../state/shard-state.ts";
import {
  bodyOffset,
  type CollectionType,
  elementSpace,
  endOfKey,
  expireAt,
  expiryId,
  fieldExpirySpaceOf,
  firstDeadline,
  type Header,
  headerType,
  headerVersion,
  indexedTypeOf,
  indexSpaceOf,
  isCollection,
  newCollectionHeader,
  newElementSpace,
  newHeader,
  STRING,
  withCount,
} from "../records/header.ts";

const LIST = TYPES.list.code;
const SORTED_SET = TYPES.zset.code;

/** The header of a key that exists at the context's time. */
export function findKey(records: RecordReader, context: ShardContext, key: string): Header | undefined {
  const header = records.get(context.shard.keySpace, key);
  if (header !== undefined && !context.isDue(endOfKey(header))) return header;
  context.misses++;
  return undefined;
}

/** Like `findKey`, for writes: an expired key is physically removed first. */
export function findKeyToWrite(
  records: RecordWriter,
  context: ShardContext,
  key: string,
): Header | undefined {
  const header = records.get(context.shard.keySpace, key);
  if (header !== undefined && !context.isDue(endOfKey(header))) return header;
  if (header !== undefined) removeKey(records, context, key, header);
  context.misses++;
  return undefined;
}

/** Placeholder for any string without an expiry, when neither its value nor its version is needed. */
const SOME_STRING: Header = newHeader(STRING, 0, 0, 0);

/**
 * Like `findKeyToWrite`, for commands that replace or remove any value. A string without an expiry is not
 * read; `SOME_STRING` is returned instead.
 */
export function findKeyToReplace(
  records: RecordWriter,
  context: ShardContext,
  key: string,
): Header | undefined {
  const first = records.firstByte(context.shard.keySpace, key);
  if (first === STRING) return SOME_STRING;
  return first < 0 ? undefined : findKeyToWrite(records, context, key);
}

/**
 * The key's version for WATCH. It differs after every change, even if the key was created and removed again.
 * It is an even number while the key exists, and may change spuriously while the key is absent.
 */
export function keyVersion(records: RecordReader, context: ShardContext, key: string): number {
  const header = records.get(context.shard.keySpace, key);
  if (header === undefined) return 2 * context.shard.lastRemoval(key) + 1;
  return 2 * headerVersion(header) + (context.isDue(endOfKey(header)) ? 1 : 0);
}

/**
 * Whether the key is as it was at that version. A hash's version changes only when its expired fields are
 * removed, so until then it counts as changed.
 */
export function isUnchanged(
  records: RecordReader,
  context: ShardContext,
  key: string,
  version: number,
): boolean {
  if (keyVersion(records, context, key) !== version) return false;
  if (isAbsentVersion(version) || context.shard.collections === 0) return true;
  return !context.isDue(firstDeadline(records.get(context.shard.keySpace, key)!));
}

/** The key did not exist when this version was read. */
export const isAbsentVersion = (version: number): boolean => version % 2 === 1;

/** The key has not changed since the command with this number, if its version is still the same. */
export const revisionOf = (version: number): number => Math.floor(version / 2);

/** Removes the key with all that belongs to it, in constant time. */
export function removeKey(records: RecordWriter, context: ShardContext, key: string, header: Header): void {
  if (isCollection(header)) records.drop(elementSpace(header));
  forgetKey(records, context, key, header);
}

/** Removes the key, if it exists. */
export function clearKey(records: RecordWriter, context: ShardContext, key: string): void {
  clearFoundKey(records, context, key, findKeyToReplace(records, context, key));
}

/** Like `clearKey`, after the look-up. Even an absent key may have elements on offer, which must not return. */
export function clearFoundKey(
  records: RecordWriter,
  context: ShardContext,
  key: string,
  old: Header | undefined,
): void {
  context.shard.offered.noteReplacement(key);
  if (old !== undefined) removeKey(records, context, key, old);
}

/** Like `removeKey`, for a key that has expired according to `expiryInEffect`, whatever its header says. */
export function expireKey(records: RecordWriter, context: ShardContext, key: string, header: Header): void {
  context.shard.noteRemoval(key);
  context.shard.counts.expired++;
  context.shard.history.noteRemoval(key, "expire");
  removeKeyQuietly(records, context, key, header);
}

/**
 * The key's effective expiry; 0 for none. It is earlier than the header's if the time to live began during a
 * clock jump that was later rewound.
 */
export function expiryInEffect(
  records: RecordReader,
  { shard, time }: ShardContext,
  key: string,
  header: Header,
): number {
  const expiry = expireAt(header);
  if (expiry === 0 || shard.rewinds.length === 0) return expiry;
  const origin = records.get(shard.expirySpace, expiryId(expiry, key)) ?? EMPTY;
  const moving = shard.rewinds.find((rewind, at, all) =>
    rewind.moves(expiry, origin, reachedSince(all, at, time)),
  );
  return expiry - (moving?.length ?? 0);
}

/** Removes the key but not its element space, which is already empty or now belongs to another key. */
export function forgetKey(records: RecordWriter, context: ShardContext, key: string, header: Header): void {
  const { shard } = context;
  shard.noteRemoval(key);
  const isDue = context.isDue(expireAt(header));
  if (isDue) shard.counts.expired++;
  shard.history.noteRemoval(key, isDue ? "expire" : "delete");
  shard.ownership?.index?.remove(records, key);
  forgetKeyQuietly(records, context, key, header);
}

/** Like `removeKey`, without notifying watchers; for a key that lives on in another shard. */
export function removeKeyQuietly(
  records: RecordWriter,
  context: ShardContext,
  key: string,
  header: Header,
): void {
  context.shard.ownership?.index?.remove(records, key);
  purgeKey(records, context, key, header);
}

/** Like `removeKeyQuietly`, for a caller that sees to the index by slot itself. */
export function purgeKey(records: RecordWriter, context: ShardContext, key: string, header: Header): void {
  if (isCollection(header)) records.drop(elementSpace(header));
  forgetKeyQuietly(records, context, key, header);
}

/** As much of a header as `purgeKey` needs, also if the key has expired. */
export const headerToRemove = (
  records: RecordReader,
  { shard }: ShardContext,
  key: string,
): Header | undefined =>
  records.firstByte(shard.keySpace, key) === STRING ? SOME_STRING : records.get(shard.keySpace, key);

function unlistExpiry(records: RecordWriter, shard: ShardState, expiry: number, key: string): void {
  records.delete(shard.expirySpace, expiryId(expiry, key));
  shard.expiring.note(expiry, key, -1);
}

function forgetKeyQuietly(records: RecordWriter, { shard }: ShardContext, key: string, header: Header): void {
  const expiry = expireAt(header);
  if (expiry !== 0) unlistExpiry(records, shard, expiry, key);
  if (isCollection(header)) shard.collections--;
  reindex(records, shard.epoch, key, header, undefined);
  reindexDeadline(records, shard.epoch, key, firstDeadline(header), 0);
  shard.keys--;
  records.delete(shard.keySpace, key);
}

/**
 * Stores a header in the place of `old`: whatever `old` was is removed, unless both are the same collection.
 * `givenIn`: the command gave the key its time to live in this unit; it may be the one that the key had.
 */
export function storeKey(
  records: RecordWriter,
  context: ShardContext,
  key: string,
  old: Header | undefined,
  header: Header,
  givenIn: ExpiryUnit | null = null,
): void {
  storeKeyQuietly(records, context, key, old, header, givenIn);
  context.shard.history.noteSet(key, header, givenIn !== null);
  const type = headerType(header);
  if (type === LIST || type === SORTED_SET) context.shard.stockedKeys?.add(key);
  else context.shard.offered.noteReplacement(key);
}

/**
 * Like `storeKey`, without notifying watchers; for changes that no client waits for, such as a lease renewal.
 */
export function storeKeyQuietly(
  records: RecordWriter,
  context: ShardContext,
  key: string,
  old: Header | undefined,
  header: Header,
  givenIn: ExpiryUnit | null = null,
): void {
  const { shard } = context;
  // Strings without an expiry are in no index, and their number stays the same.
  if (old?.[0] === STRING && header[0] === STRING) return records.put(shard.keySpace, key, header);
  const newExpiry = expireAt(header);
  const oldExpiry = old === undefined ? 0 : expireAt(old);
  if (newExpiry !== oldExpiry) {
    if (oldExpiry !== 0) unlistExpiry(records, shard, oldExpiry, key);
    if (newExpiry !== 0) {
      const origin = shard.originOf(givenIn?.absolute === false ? context.time : null);
      records.put(shard.expirySpace, expiryId(newExpiry, key), origin);
      shard.expiring.note(newExpiry, key, 1);
      context.noteExpiry(newExpiry);
    }
  }
  if (old === undefined) {
    shard.keys++;
    shard.ownership?.index?.add(records, key);
  } else if (isCollection(old)) {
    shard.collections--;
    if (!isCollection(header) || elementSpace(header) !== elementSpace(old)) records.drop(elementSpace(old));
  }
  if (isCollection(header)) shard.collections++;
  reindex(records, shard.epoch, key, old, header);
  const deadline = firstDeadline(header);
  reindexDeadline(records, shard.epoch, key, old === undefined ? 0 : firstDeadline(old), deadline);
  if (deadline !== 0) context.noteExpiry(deadline);
  records.put(shard.keySpace, key, header);
}

/** Stores a string. With an expiry that has passed already, the key is gone instead. */
export function storeString(
  records: RecordWriter,
  context: ShardContext,
  key: string,
  old: Header | undefined,
  value: Binary,
  expiry: number,
  givenIn: ExpiryUnit | null = null,
): void {
  if (expiry !== 0 && expiry <= context.time) {
    clearFoundKey(records, context, key, old);
    return;
  }
  const header = newHeader(STRING, context.version, expiry, value.length);
  putBinary(header, value, bodyOffset(header));
  storeKey(records, context, key, old, header, givenIn);
}

/** Stores a number or another short ASCII text as a string; the expiry stays what it was. */
export function storeText(
  records: RecordWriter,
  context: ShardContext,
  key: string,
  old: Header | undefined,
  text: string,
): void {
  const header = newHeader(STRING, context.version, old === undefined ? 0 : expireAt(old), text.length);
  putBinary(header, text, bodyOffset(header));
  storeKey(records, context, key, old, header);
}

/** Where a command puts the elements of a collection that it may have to create. */
export function elementSpaceToWrite(context: ShardContext, old: Header | undefined): string {
  return old === undefined ? newElementSpace(context.version) : elementSpace(old);
}

const asItIs = (header: Header): Header => header;

/**
 * Finishes a change to a collection that now has `count` elements. As in Redis, an empty collection is
 * removed. `complete` adds type-specific header fields.
 */
export function storeCollection(
  records: RecordWriter,
  context: ShardContext,
  key: string,
  old: Header | undefined,
  type: CollectionType,
  count: number,
  complete = asItIs,
): void {
  if (old === undefined) {
    if (count > 0)
      storeKey(records, context, key, undefined, complete(newCollectionHeader(type, context.version, count)));
  } else if (count === 0) {
    forgetKey(records, context, key, old);
  } else {
    updateKey(records, context, key, complete(withCount(old, context.version, count)));
  }
}

/** Like `storeKey`, for a header that differs from the stored one in nothing that is indexed or counted. */
export function updateKey(records: RecordWriter, { shard }: ShardContext, key: string, header: Header): void {
  shard.history.noteSet(key, header);
  records.put(shard.keySpace, key, header);
}

function reindex(
  records: RecordWriter,
  epoch: number,
  key: string,
  old: Header | undefined,
  header: Header | undefined,
): void {
  const from = indexedTypeOf(old);
  const to = indexedTypeOf(header);
  if (from === to) return;
  if (from !== null) records.delete(indexSpaceOf(from, epoch), key);
  if (to !== null) records.put(indexSpaceOf(to, epoch), key, EMPTY);
}

/** Keeps a hash listed under the first deadline of its fields; 0 stands for none. */
function reindexDeadline(records: RecordWriter, epoch: number, key: string, from: number, to: number): void {
  if (from === to) return;
  if (from !== 0) records.delete(fieldExpirySpaceOf(epoch), expiryId(from, key));
  if (to !== 0) records.put(fieldExpirySpaceOf(epoch), expiryId(to, key), EMPTY);
}

/** The value of records whose id says everything. */
export const EMPTY = new Uint8Array(0);
