/**
 * The layout of a key's header record, and the names of the record spaces (specified in data/RECORDS.md).
 * Headers are read in place: the functions take the record itself, so a GET parses two bytes and copies
 * nothing.
 */
import { ALL_TYPES, type NamedType, type TypeName, TYPES } from "../../../api/types/table.ts";
import { invariant } from "../../../core/assert.ts";
import { readU64, writeU64 } from "../../../core/encoding/big-endian.ts";
import { elementSpaceOf } from "./record-ids.ts";
import { allocate, copyOf, restOf } from "./slab.ts";

/** A string is its header alone, and so is a packed hash. Other keys are collections, with their own element space. */
export const STRING = TYPES.string.code;
export type KeyType = (typeof TYPES)[TypeName]["code"];
export type CollectionType = Exclude<KeyType, typeof STRING>;

const TYPE_MASK = 0x0f;
const HAS_EXPIRY = 0x80;

/** The stored code of a hash whose fields lie in its header (`packed-hash.ts`). */
export const PACKED_HASH = 14;
/** The stored code of a hash whose fields have deadlines. Older versions refuse it as an unknown type. */
const EXPIRING_HASH = 15;
/** Offsets in the body of such a header. */
const FIELDS_AT = 16;
const FIRST_DEADLINE_AT = 24;
const LAST_DEADLINE_AT = 32;
const EXPIRING_HASH_BYTES = 40;

/** In such a hash, the ids from this one on hold the deadlines. */
export const RESERVED_IDS = "\xff".repeat(32);

const VERSION_OFFSET = 1;
const EXPIRY_OFFSET = 9;
const PLAIN_BODY = 9;
const EXPIRING_BODY = 17;

const TWO_32 = 0x1_0000_0000;

const BY_CODE = Array.from({ length: TYPE_MASK + 1 }, (_, at) => ALL_TYPES.find(({ code }) => code === at));

/** A header record, as the store keeps it. Never changed in place. */
export type Header = Uint8Array;

export function headerType(header: Header): number {
  const code = header[0]! & TYPE_MASK;
  return code === PACKED_HASH || code === EXPIRING_HASH ? TYPES.hash.code : code;
}

export function isPacked(header: Header): boolean {
  return (header[0]! & TYPE_MASK) === PACKED_HASH;
}

/** Whether this is a hash in which at least one field has a deadline. */
export function hasDeadlines(header: Header): boolean {
  return (header[0]! & TYPE_MASK) === EXPIRING_HASH;
}

/** The earliest deadline of a field; 0 for none. */
export function firstDeadline(header: Header): number {
  return hasDeadlines(header) ? readU64(header, bodyOffset(header) + FIRST_DEADLINE_AT) : 0;
}

/** When the key ceases to exist: at its expiry, or when its last field expires. 0 for never. */
export function endOfKey(header: Header): number {
  const expiry = expireAt(header);
  const last = hasDeadlines(header) ? readU64(header, bodyOffset(header) + LAST_DEADLINE_AT) : 0;
  return last !== 0 && (expiry === 0 || last < expiry) ? last : expiry;
}

/** Like `elementCount`, with packed fields and without the records that hold deadlines. */
export function fieldCount(header: Header): number {
  if (isPacked(header)) return header[bodyOffset(header)]!;
  return hasDeadlines(header) ? readU64(header, bodyOffset(header) + FIELDS_AT) : elementCount(header);
}

/** Where the order of a hash's fields begins. */
export function fieldOrderOffset(hash: Header): number {
  return bodyOffset(hash) + (hasDeadlines(hash) ? EXPIRING_HASH_BYTES : FIELDS_AT);
}

/** The same hash with other deadlines. `first` is 0 if no field has one, and `last` unless all have. */
export function withDeadlines(hash: Header, fields: number, first: number, last: number): Header {
  const body = bodyOffset(hash);
  const order = hash.subarray(fieldOrderOffset(hash));
  const changed = allocate(body + (first === 0 ? FIELDS_AT : EXPIRING_HASH_BYTES) + order.length);
  changed.set(hash.subarray(0, body + FIELDS_AT));
  changed.set(order, changed.length - order.length);
  changed[0] = (hash[0]! & ~TYPE_MASK) | (first === 0 ? TYPES.hash.code : EXPIRING_HASH);
  if (first === 0) return changed;
  writeU64(changed, body + FIELDS_AT, fields);
  writeU64(changed, body + FIRST_DEADLINE_AT, first);
  writeU64(changed, body + LAST_DEADLINE_AT, last);
  return changed;
}

/** Undefined if a newer version wrote the header. */
export function typeFacts(header: Header): NamedType | undefined {
  return BY_CODE[headerType(header)];
}

/** The type's name in the reply of TYPE. */
export function typeName(header: Header): string {
  return typeFacts(header)?.name ?? "unknown";
}

export function isString(header: Header): boolean {
  return (header[0]! & TYPE_MASK) === STRING;
}

/** Whether the key has records besides its header. */
export function isCollection(header: Header): boolean {
  return !isString(header) && !isPacked(header);
}

export function headerVersion(header: Header): number {
  return readU64(header, VERSION_OFFSET);
}

/** For a header that is not stored yet. */
export function writeVersion(header: Header, version: number): void {
  writeU64(header, VERSION_OFFSET, version);
}

/** Wall-clock milliseconds; 0 when the key does not expire. */
export function expireAt(header: Header): number {
  return hasExpiry(header) ? readU64(header, EXPIRY_OFFSET) : 0;
}

function hasExpiry(header: Header): boolean {
  return (header[0]! & HAS_EXPIRY) !== 0;
}

/** Where the value of a string, or the collection's id, begins. */
export function bodyOffset(header: Header): number {
  return hasExpiry(header) ? EXPIRING_BODY : PLAIN_BODY;
}

/** The value of a string. It may be a view of the record or a copy, so it is only for reading. */
export function stringValue(header: Header): Uint8Array {
  return restOf(header, bodyOffset(header));
}

/** How many records the collection has in its space. A packed hash has none. */
export function elementCount(header: Header): number {
  return isPacked(header) ? 0 : readU64(header, bodyOffset(header) + 8);
}

/** The space of the collection's elements. */
export function elementSpace(header: Header): string {
  invariant(!isPacked(header), "a packed hash has no element space");
  return elementSpaceOf(readU64(header, bodyOffset(header)));
}

/** A header with room for `bodyLength` bytes behind it, which the caller fills in from `bodyOffset` on. */
export function newHeader(type: KeyType, version: number, expiry: number, bodyLength: number): Header {
  const header = allocate((expiry === 0 ? PLAIN_BODY : EXPIRING_BODY) + bodyLength);
  header[0] = expiry === 0 ? type : type | HAS_EXPIRY;
  writeU64(header, VERSION_OFFSET, version);
  if (expiry !== 0) writeU64(header, EXPIRY_OFFSET, expiry);
  return header;
}

/** The header of a new collection, whose id is the version that creates it. */
export function newCollectionHeader(type: CollectionType, version: number, count: number): Header {
  const header = newHeader(type, version, 0, 16);
  writeU64(header, PLAIN_BODY, version);
  writeU64(header, PLAIN_BODY + 8, count);
  return header;
}

/** The same for a hash, which keeps the expiry of the packed one that it replaces. */
export function newHashHeader(packed: Header | undefined, version: number, count: number): Header {
  const header = newCollectionHeader(TYPES.hash.code, version, count);
  return packed === undefined ? header : withExpiry(header, version, expireAt(packed));
}

/** The same collection with another number of elements. */
export function withCount(header: Header, version: number, count: number): Header {
  const changed = copyOf(header);
  writeU64(changed, VERSION_OFFSET, version);
  writeU64(changed, bodyOffset(header) + 8, count);
  return changed;
}

/** The same hash with deadlines, with another number of fields. */
export function withFieldCount(hash: Header, fields: number): Header {
  const changed = copyOf(hash);
  writeU64(changed, bodyOffset(hash) + FIELDS_AT, fields);
  return changed;
}

/** The same key with another expiry; 0 for none. */
export function withExpiry(header: Header, version: number, expiry: number): Header {
  const from = bodyOffset(header);
  const changed = newHeader((header[0]! & TYPE_MASK) as KeyType, version, expiry, header.length - from);
  changed.set(restOf(header, from), bodyOffset(changed));
  return changed;
}

/** The header of a copy of a collection, under an id of its own. */
export function withNewCollectionId(header: Header, version: number): Header {
  const changed = withExpiry(header, version, expireAt(header));
  writeU64(changed, bodyOffset(changed), version);
  return changed;
}

/** The header of a collection that has come from another shard: it keeps its version. */
export function withCollectionId(header: Header, id: number): Header {
  const changed = copyOf(header);
  writeU64(changed, bodyOffset(changed), id);
  return changed;
}

export function keySpaceOf(epoch: number): string {
  return `k${u32(epoch)}`;
}

/** Whether this is the key space of any epoch. */
export function isKeySpace(space: string): boolean {
  return space.length === 5 && space.startsWith("k");
}

export const isElementSpace = (space: string): boolean => space.length === 9 && space.startsWith("e");

/** A type whose keys can be listed without a scan. */
export interface IndexedType extends NamedType {
  readonly index: NonNullable<NamedType["index"]>;
}

export const INDEXED_TYPES = ALL_TYPES.filter((type): type is IndexedType => type.index !== undefined);

const INDEXED_BY_CODE = BY_CODE.map((facts) => INDEXED_TYPES.find((type) => type === facts) ?? null);

export function indexedTypeOf(header: Header | undefined): IndexedType | null {
  return header === undefined ? null : (INDEXED_BY_CODE[headerType(header)] ?? null);
}

export const indexedTypeNamed = (name: string): IndexedType | undefined =>
  INDEXED_TYPES.find((type) => type.name === name);

/** The keys of an epoch that have this type. */
export function indexSpaceOf({ index }: Pick<IndexedType, "index">, epoch: number): string {
  return index.letter + u32(epoch);
}

export function expirySpaceOf(epoch: number): string {
  return `x${u32(epoch)}`;
}

/** The hashes of an epoch whose fields have deadlines, by the first one. */
export function fieldExpirySpaceOf(epoch: number): string {
  return `v${u32(epoch)}`;
}

/** The space of the elements of the collection that the command with this version creates. */
export function newElementSpace(version: number): string {
  return elementSpaceOf(version);
}

/** Ids of the expiry space sort by time. */
export function expiryId(expiry: number, key: string): string {
  return u64(expiry) + key;
}

export function splitExpiryId(id: string): { readonly expiry: number; readonly key: string } {
  let expiry = 0;
  for (let at = 0; at < 8; at++) expiry = expiry * 256 + id.charCodeAt(at);
  return { expiry, key: id.slice(8) };
}

/** Four bytes as a binary string: sorts as the number does. */
export function u32(value: number): string {
  return String.fromCharCode(value >>> 24, (value >>> 16) & 0xff, (value >>> 8) & 0xff, value & 0xff);
}

/** Eight bytes as a binary string: sorts as the number does. */
export function u64(value: number): string {
  const high = Math.floor(value / TWO_32);
  return String.fromCharCode(
    high >>> 24,
    (high >>> 16) & 0xff,
    (high >>> 8) & 0xff,
    high & 0xff,
    value >>> 24,
    (value >>> 16) & 0xff,
    (value >>> 8) & 0xff,
    value & 0xff,
  );
}
