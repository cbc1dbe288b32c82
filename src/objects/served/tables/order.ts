/** The order of keys and of indexed values, and the spans of fields that a range stands for. */
import { entriesFor, entriesWith, LONE_SURROGATE, sortable } from "../../../api/objects/indexes.ts";
import type { Span } from "../../../api/objects/tables.ts";
import { checkRange } from "../../../client/calls/check-options.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { TableRange } from "../../classes/table.ts";
import { refusal } from "../../state/errors.ts";
import { utf8Length } from "../../state/values/storable.ts";

const MAX_KEY_BYTES = 512;

export const badRequest = (problem: string): KvorumError => refusal(new KvorumError("bad-request", problem));

/** The order of UTF-8, which nodes keep. It differs from that of `<` where surrogates meet higher units. */
export function compare(one: string, other: string): number {
  let at = 0;
  while (at < one.length && one.charCodeAt(at) === other.charCodeAt(at)) at++;
  return (one.codePointAt(at) ?? -1) - (other.codePointAt(at) ?? -1);
}

export const contains = ({ from, to }: Span, field: string): boolean =>
  compare(from, field) <= 0 && compare(field, to) < 0;

/** The first text that follows this one. */
export const successor = (text: string): string => `${text}\0`;

export const isValidKey = (key: string): boolean =>
  utf8Length(key) <= MAX_KEY_BYTES && !LONE_SURROGATE.test(key);

export function checkedKey(key: unknown): string {
  if (typeof key !== "string")
    throw badRequest(
      `The key of a row is a string, not ${key === null ? "null" : `of the type ${typeof key}`}.` +
        (typeof key === "number" ? ` To keep numbers in order, pad them: String(n).padStart(12, "0").` : ""),
    );
  if (isValidKey(key)) return key;
  throw badRequest(`The key of a row is well-formed text of at most ${MAX_KEY_BYTES} bytes.`);
}

export const fieldOfRow = (row: unknown, field: string): unknown =>
  typeof row === "object" && row !== null && Object.hasOwn(row, field) ? Reflect.get(row, field) : undefined;

/** The values under which an index lists a row. */
export function indexedValues(row: unknown, field: string): readonly unknown[] {
  const value = fieldOfRow(row, field);
  return Array.isArray(value) ? value : value instanceof Set ? [...(value as Set<unknown>)] : [value];
}

/** The fields that list a row in an index, each once. For `isExact`, see ties.ts. */
export const entriesOf = (
  { id, field, isExact }: { id: number; field: string; isExact?: boolean | undefined },
  key: string,
  row: unknown,
): string[] =>
  entriesFor(
    id,
    key,
    indexedValues(row, field).map((value) => sortable(value, isExact)),
  );

/** The entries of one value in an index. */
export function spanOfValue(id: number, value: unknown, isExact = false): Span {
  const text = sortable(value, isExact);
  if (text !== undefined) return entriesWith(id, text);
  const given = value === undefined ? "undefined" : Array.isArray(value) ? "arrays" : `this ${typeof value}`;
  throw badRequest(`An index has strings, numbers, booleans, dates and null, but not ${given}.`);
}

export const spanOfField = (field: string): Span => ({ from: field, to: successor(field) });

const RANGE = { after: "gt startAfter", before: "lt endBefore", from: "gte start", to: "lte end" };

/** The part of `whole` in the range. `spanOfBound` gives the fields that are equal to a bound. */
export function narrowed(
  whole: Span,
  range: TableRange<unknown> | undefined,
  spanOfBound: (bound: unknown) => Span,
): Span {
  checkRange(range, RANGE);
  let { from, to } = whole;
  for (const name of ["after", "from", "before", "to"] as const) {
    if (range?.[name] === undefined) continue;
    const bound = spanOfBound(range[name])[name === "after" || name === "to" ? "to" : "from"];
    if (name === "after" || name === "from") from = compare(bound, from) > 0 ? bound : from;
    else to = compare(bound, to) < 0 ? bound : to;
  }
  return { from, to };
}

/** The number of sorted fields that precede this one. */
export function positionOf(fields: readonly string[], field: string): number {
  let [low, high] = [0, fields.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compare(fields[middle]!, field) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}
