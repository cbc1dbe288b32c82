/** The entries of a table's indexes: fields of its object's hash, which sort as the indexed values do. */
import { murmur128 } from "../../core/encoding/hash64.ts";
import { bytesOfText } from "./messages.ts";
import { keyIn, type Span, type StoredIndex, tableField } from "./tables.ts";

/** An index has the beginning of a longer string, and a hash of it all. */
const MAX_INDEXED_LENGTH = 128;
export const LONE_SURROGATE = /\p{Surrogate}/u;

const float = /* @__PURE__ */ new DataView(/* @__PURE__ */ new ArrayBuffer(8));

function sortableNumber(value: number): string {
  // Adding 0 turns -0 into 0, and NaN has many patterns of bits.
  float.setFloat64(0, Number.isNaN(value) ? Number.NaN : value + 0);
  const bits = float.getBigUint64(0);
  return (value < 0 ? BigInt.asUintN(64, ~bits) : bits | (1n << 63n)).toString(16).padStart(16, "0");
}

function sortableString(value: string, isExact: boolean): string {
  const escaped = (text: string): string => text.replaceAll("\x01", "\x01\x02").replaceAll("\0", "\x01\x01");
  if (value.length <= MAX_INDEXED_LENGTH && !LONE_SURROGATE.test(value)) return escaped(value);
  const start = value.slice(0, MAX_INDEXED_LENGTH).replaceAll(/\p{Surrogate}/gu, "\uFFFD");
  return `${escaped(start)}\x01\x03${isExact ? escaped(value) : murmur128(bytesOfText(JSON.stringify(value)), 0).join()}`;
}

// oxlint-disable-next-line no-control-regex -- They are the escapes of `sortableString`.
const TIE = /^[^:]*:s(?:[^\0\x01]|\x01[\x01\x02])*\x01\x03(?=.)/s;

/** For an entry or a bound of a long string: the entries of all long strings with the same beginning. */
export function tieOf(entry: string): Span | undefined {
  const from = entry.includes("\x01\x03") ? TIE.exec(entry)?.[0] : undefined;
  return from === undefined ? undefined : { from, to: `${from.slice(0, -1)}\x04` };
}

/**
 * A text without NUL that sorts as the value does. Undefined for a value that is not indexed. The form that is stored
 * sorts long strings only by their beginning. The one that `isExact` differs from it only within their tie.
 */
export function sortable(value: unknown, isExact = false): string | undefined {
  if (value === null) return "0";
  if (typeof value === "boolean") return `b${Number(value)}`;
  if (typeof value === "number") return `n${sortableNumber(value)}`;
  if (typeof value === "bigint") return `n${sortableNumber(Number(value))}${value}`;
  if (typeof value === "string") return `s${sortableString(value, isExact)}`;
  return value instanceof Date ? `d${sortableNumber(value.getTime())}` : undefined;
}

/** The entries that list a row under these sortable values, each once. */
export const entriesFor = (id: number, key: string, values: readonly (string | undefined)[]): string[] =>
  [...new Set(values)].flatMap((value) => (value === undefined ? [] : tableField(id, `${value}\0${key}`)));

/** The entries of all rows with one sortable value. */
export const entriesWith = (id: number, value: string): Span => ({
  from: tableField(id, `${value}\0`),
  to: tableField(id, `${value}\x01`),
});

/** The entries of all values that have the type of this sortable one. */
export const entriesOfType = (id: number, value: string): Span => ({
  from: tableField(id, value[0]!),
  to: tableField(id, String.fromCharCode(value.charCodeAt(0) + 1)),
});

export const keyInEntry = (entry: string): string => keyIn(entry).slice(keyIn(entry).indexOf("\0") + 1);

// Nodes do not decode values, but see them as JSON with tags.

const member = (json: unknown, name: string): unknown =>
  typeof json === "object" && json !== null && Object.hasOwn(json, name)
    ? Reflect.get(json, name)
    : undefined;

const tagged = (json: unknown, tag: string): unknown =>
  member(json, tag) !== undefined && Object.keys(json as object).length === 1 ? member(json, tag) : undefined;

export function sortableJson(json: unknown): string | undefined {
  const [date, bigint, number] = [tagged(json, "$date"), tagged(json, "$bigint"), tagged(json, "$number")];
  if (typeof date === "string" || date === null) return sortable(new Date(date ?? Number.NaN));
  if (typeof bigint === "string" && /^-?\d+$/.test(bigint)) return sortable(BigInt(bigint));
  return sortable(typeof number === "string" ? Number(number) : json);
}

export function entriesInJson({ id, field }: StoredIndex, key: string, row: unknown): string[] {
  const value = member(member(tagged(row, "$map"), "fields") ?? row, field);
  return entriesFor(id, key, [tagged(value, "$set") ?? value].flat().map(sortableJson));
}
