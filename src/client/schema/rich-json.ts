/**
 * Canonical JSON with a tagged, one-member object for each value that JSON lacks:
 *
 *     {"$date":"2026-01-01T00:00:00.000Z"}  {"$bigint":"12"}   {"$bytes":"AQI="}  {"$number":"NaN"}
 *     {"$map":[[key,value],…]}              {"$set":[…]}       {"$undefined":null}
 *
 * An application object that looks like one of these is escaped with another `$`, which is removed on
 * reading. This format is stored: a new tag would change the meaning of existing data.
 */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { canonicalJson, isPlain, richKindOf } from "./canonical-json.ts";
import type { Codec } from "./codec.ts";
import { decodeText, encodeText } from "../calls/utf8.ts";
import { parseJson } from "./exact-json.ts";

export const TAG = /^\$+(date|bigint|bytes|number|map|set|undefined)$/;

/**
 * A codec for JSON plus, at any depth, `Date`, `Map`, `Set`, `bigint`, `Uint8Array`, `NaN`, the infinities
 * and `undefined`. The encoding is deterministic. The order of maps and sets is kept and is part of the
 * value; that of objects is not. A `Buffer` is read as a `Uint8Array`. Instances of other classes are
 * rejected.
 */
export function richJson<T>(): Codec<T> {
  return {
    name: "richJson",
    encode: (value) => encodeText(canonicalJson(value, tagged)),
    decode: (bytes) => restored(parseJson(decodeText(bytes))) as T,
  };
}

/** One level of a value as JSON. */
function tagged(value: unknown): unknown {
  if (value === undefined) return { $undefined: null };
  if (typeof value === "bigint") return { $bigint: String(value) };
  if (typeof value === "number") return Number.isFinite(value) ? value : { $number: String(value) };
  if (typeof value !== "object" || value === null) return value;
  if (isPlain(value)) {
    const member = taggedMember(value);
    return member === null ? value : { [`$${member[0]}`]: member[1] };
  }
  switch (richKindOf(value)) {
    case "Date":
      // Null for an invalid date.
      return { $date: (value as Date).toJSON() };
    case "Map":
      return { $map: [...(value as Map<unknown, unknown>)] };
    case "Set":
      return { $set: [...(value as Set<unknown>)] };
    case "Uint8Array":
      return { $bytes: btoa(binaryString(value as Uint8Array)) };
    case null:
      return value;
  }
}

/** Returns the name of the object's only written member, if it looks like a tag. */
function taggedMember(value: object): readonly [string, unknown] | null {
  const members = Object.entries(value).filter(([, member]) => member !== undefined);
  return members.length === 1 && TAG.test(members[0]![0]) ? members[0]! : null;
}

/**
 * Throws for a tag with contents that `tagged` does not write. `extension` is asked first about each tag, and
 * returns undefined for those that it leaves alone.
 */
export function restored(json: unknown, extension?: (tag: string, contents: unknown) => unknown): unknown {
  if (typeof json !== "object" || json === null) return json;
  const inner = (value: unknown): unknown => restored(value, extension);
  if (Array.isArray(json)) return json.map(inner);
  const member = taggedMember(json);
  if (member === null)
    return Object.fromEntries(Object.entries(json).map(([name, value]) => [name, inner(value)]));
  const [tag, contents] = member;
  if (tag.startsWith("$$")) return { [tag.slice(1)]: inner(contents) };
  const extended = extension?.(tag, contents);
  if (extended !== undefined) return extended;
  if (contents === null) {
    if (tag === "$undefined") return undefined;
    if (tag === "$date") return new Date(NaN);
  } else if (typeof contents === "string") {
    if (tag === "$date" && !Number.isNaN(Date.parse(contents))) return new Date(contents);
    if (tag === "$bigint" && /^-?\d+$/.test(contents)) return BigInt(contents);
    if (tag === "$number" && /^(NaN|-?Infinity)$/.test(contents)) return Number(contents);
    if (tag === "$bytes") return binaryBytes(atob(contents));
  } else if (Array.isArray(contents)) {
    if (tag === "$set") return new Set(contents.map(inner));
    if (tag === "$map" && contents.every((entry) => Array.isArray(entry) && entry.length === 2))
      return new Map(contents.map(inner) as [unknown, unknown][]);
  }
  throw new TypeError(`its ${tag} is malformed`);
}
