/**
 * Fits a value of a file to the place that it goes to. A value of another kind than the place has is converted if it has
 * one reading, and refused if not. What stored objects have is only a sample, so it converts only into the kinds that
 * JSON lacks, such as dates and sets.
 */
import {
  addToShape,
  ELEMENT,
  hasMembers,
  INSTANCE,
  kindOfJson,
  MAP_KEY,
  type Shape,
} from "../../../../api/objects/shape.ts";
import { roundedNumberIn } from "../../../../client/schema/exact-json.ts";
import { CodecError } from "../../../../core/bytes.ts";
import { editDistance } from "../../../../core/text/edit-distance.ts";
import { isObject } from "../json-values.ts";
import { isExactDate } from "./lines.ts";

export type Note = (text: string) => void;

export interface Place {
  /** For messages, such as `fields.address.city`. */
  readonly path: string;
  /** What a new instance of the class has there. */
  readonly declared: Shape | undefined;
  /** What some stored objects have there. Others may have further kinds. */
  readonly stored: Shape | undefined;
  readonly note: Note;
}

/** A well-formed line that its class would misread. */
export class MisfitError extends CodecError {}

/** These say nothing about what else a place may hold. */
const UNTELLING: ReadonlySet<string> = new Set(["null", "undefined", "reference", "tagged null"]);
const PLAIN: ReadonlySet<string> = new Set(["string", "number", "boolean", "array", "object"]);
const NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?(e[+-]?\d+)?$/i;
const LIKE_TIME = /^\d{4}-\d\d-\d\d($|[T ]\d\d:\d\d)/;
const BOOLEANS = { true: /^(true|t|1)$/i, false: /^(false|f|0)$/i };

const EXAMPLES: Readonly<Record<string, string>> = {
  Date: 'a time with its zone, as "2031-01-31T12:00:00Z"',
  Set: 'an array, as ["a","b"]',
  Map: 'pairs, which show the kind of their keys, as [[1,"a"],[2,"b"]]',
  bigint: 'a whole number, as "12"',
  "byte array": '{"$bytes":"BASE64"}',
  number: "it as 1234.5",
  string: "it in quotes",
  boolean: "true or false",
  array: "it as […]",
};

const an = (kind: string): string => `${/^[aio]/.test(kind) ? "an" : "a"} ${kind}`;
const kindsIn = (shape: Shape | undefined): string[] =>
  shape?.kinds.filter((kind) => !UNTELLING.has(kind)) ?? [];
export const namesIn = (shape: Shape | undefined): string[] =>
  Object.keys(shape?.inner ?? {}).flatMap((step) => (step.startsWith(".") ? step.slice(1) : []));

const within = ({ path, declared, stored, note }: Place, step: string): Place => ({
  path: path + (step.startsWith(".") ? step : "[]"),
  declared: declared?.inner?.[step],
  stored: stored?.inner?.[step],
  note,
});

/** Undefined unless the plain JSON has exactly one reading as that kind. */
function converted(json: unknown, kind: string, place: Place): unknown {
  const text = typeof json === "string" || Number.isSafeInteger(json) ? String(json) : "";
  switch (kind) {
    case "Date": {
      // PostgreSQL leaves out the minutes of a zone.
      const time = text.replace(/(:[\d.]+[+-]\d\d)$/, "$1:00");
      return isExactDate(time) ? { $date: new Date(time).toISOString() } : undefined;
    }
    case "Set":
      return Array.isArray(json) ? { $set: json } : undefined;
    case "Map": {
      if (Array.isArray(json)) return json.every(isPair) ? { $map: json } : undefined;
      if (!isObject(json)) return undefined;
      // JSON writes the key 1 as "1".
      const { declared, stored } = within(place, MAP_KEY);
      const keys = [...new Set([...kindsIn(declared), ...kindsIn(stored)])].join();
      const pairs = Object.entries(json);
      if (keys === "string" || !pairs.some(([key]) => NUMBER.test(key))) return { $map: pairs };
      const numbered = pairs.map(([key, value]) => [converted(key, keys, place), value]);
      return numbered.every(([key]) => key !== undefined) ? { $map: numbered } : undefined;
    }
    case "bigint":
      return /^-?\d+$/.test(text) ? { $bigint: text } : undefined;
    case "number":
      return NUMBER.test(text) && roundedNumberIn(text) === undefined ? Number(text) : undefined;
    case "string":
      return text || undefined;
    case "boolean":
      return BOOLEANS.true.test(text) || (BOOLEANS.false.test(text) ? false : undefined);
    default:
      return kind.startsWith(INSTANCE) && isObject(json)
        ? { $map: { class: kind.slice(INSTANCE.length), fields: json } }
        : undefined;
  }
}

const isPair = (json: unknown): json is [unknown, unknown] => Array.isArray(json) && json.length === 2;

/** One level of `fitted`. */
function withKind(json: unknown, place: Place): unknown {
  const { path, declared, stored, note } = place;
  const [kind] = kindOfJson(json);
  if (kind === "tagged null") {
    note(`${path}: ${JSON.stringify(json)} is read as null`);
    return withKind(null, place);
  }
  const isDeclared = kindsIn(declared).length > 0;
  const expected = kindsIn(isDeclared ? declared : stored);
  // What stored objects have may be the mistake of an earlier import, so it silences no doubt.
  if (!isDeclared && (expected.length === 0 || expected.includes(kind))) {
    const other = expected.find((each) => !PLAIN.has(each));
    if (other !== undefined && PLAIN.has(kind))
      throw new MisfitError(
        `${path} is ${an(kind)}, but some stored objects have ${an(other)} there; write its exact form`,
      );
    if (typeof json === "string" && LIKE_TIME.test(json)) {
      const problem = `${path} is text; if the class expects a Date, write {"$date":"…"}`;
      if (expected.length === 0) throw new MisfitError(problem);
      note(problem);
    }
  }
  if (expected.length === 0 || expected.includes(kind) || declared?.kinds.includes(kind)) return json;
  if (kind === "reference" || (!isDeclared && (kind === "undefined" || stored?.kinds.includes(kind))))
    return json;
  const has = `${isDeclared ? "the class has" : "stored objects have"} ${expected.map(an).join(" or ")}`;
  const wanted = expected[0]!;
  const result = expected.length === 1 && PLAIN.has(kind) ? converted(json, wanted, place) : undefined;
  const isBeyondJson = !expected.some((each) => PLAIN.has(each));
  const isMisread = isBeyondJson && (PLAIN.has(kind) || (isDeclared && kind === "null" && wanted === "Date"));
  if (result !== undefined && (isMisread || (isDeclared && !stored?.kinds.includes(kind)))) {
    note(`${path}: ${an(kind)} is read as ${an(wanted)}`);
    return result;
  }
  const given = kind === "null" ? kind : an(kind);
  // Nulls are too common in columns for a sample to rule them out.
  if (stored?.kinds.includes(kind) || (!isDeclared && kind === "null")) {
    note(`${path} stays ${given}, although ${has} there`);
    return json;
  }
  const otherwise =
    kind === "null" && /^fields\.[^.[]+$/.test(path) ? ", or leave it out for its initial value" : "";
  const problem = `but ${has} there; write ${EXAMPLES[wanted] ?? "it as {…}"}${otherwise}`;
  throw new MisfitError(`${path} is ${isMisread ? JSON.stringify(json).slice(0, 60) : given}, ${problem}`);
}

/** Takes and returns JSON with tags. Throws `MisfitError`. */
export function fitted(given: unknown, place: Place): unknown {
  const json = withKind(given, place);
  const [kind, contents] = kindOfJson(json);
  if (hasMembers(kind) && isObject(contents)) {
    const fields = fittedMembers(contents, place);
    for (const name of namesIn(place.declared))
      if (!Object.hasOwn(fields, name)) place.note(`${place.path} lacks ${name}, which will be undefined`);
    if (contents === json) return fields;
    return { $map: { class: kind === "object" ? null : kind.slice(INSTANCE.length), fields } };
  }
  if (!Array.isArray(contents)) return json;
  const element = (each: unknown): unknown => fitted(each, within(place, ELEMENT));
  if (kind === "array") return contents.map(element);
  if (kind === "Set") return { $set: contents.map(element) };
  if (kind !== "Map" || !contents.every(isPair)) return json;
  return { $map: contents.map(([key, value]) => [fitted(key, within(place, MAP_KEY)), element(value)]) };
}

/**
 * The fields of all objects come from one class. Anything else, also a row, may be free JSON or a dictionary, in which
 * john_doe is not johnDoe, so only the class can show that a name in it is misspelled.
 */
function fittedName(given: string, place: Place): string {
  const { path, declared, note } = place;
  const name = knownName(given, place) ?? given;
  if (name === given || path === "fields" || namesIn(declared).includes(name)) return name;
  if (!declared?.kinds.includes("object"))
    throw new MisfitError(
      `${path} has ${given}, but stored objects have ${name} there; rename it if that is meant`,
    );
  note(`${path}.${given} keeps its name, although stored objects have ${name} there`);
  return given;
}

/** Members that are `asWritten` stay as they are. */
export function fittedMembers(
  members: object,
  place: Place,
  asWritten?: (name: string, json: unknown) => boolean,
): object {
  const names = new Set(Object.keys(members));
  const entries = Object.entries(members).map(([given, json]): [string, unknown] => {
    if (asWritten?.(given, json)) return [given, json];
    const name = fittedName(given, place);
    if (name !== given) {
      if (names.has(name)) throw new MisfitError(`${place.path} has both ${given} and ${name}; remove one`);
      names.add(name);
      place.note(`${place.path}.${given} is read as ${name}`);
    }
    return [name, fitted(json, within(place, `.${name}`))];
  });
  return Object.fromEntries(entries);
}

/** Whether a member has a value or contents of which neither the class nor a stored object has an example. */
export function isUnchecked(name: string, json: unknown, place: Place): boolean {
  const { declared, stored } = within(place, `.${name}`);
  const given = addToShape(json);
  if (given.inner) return !declared?.inner && !stored?.inner;
  return kindsIn(given).length > 0 && kindsIn(declared).length + kindsIn(stored).length === 0;
}

const folded = (name: string): string => name.replaceAll(/(?<=.)[-_ ]/g, "").toLowerCase();

/** The member that differs from this name at most in case and separators, as `creditCents` from `credit_cents`. */
export function knownName(name: string, { declared, stored }: Place): string | undefined {
  if (declared?.inner?.[`.${name}`]) return name;
  const only = (names: readonly string[]): string | undefined => {
    const equal = names.filter((each) => folded(each) === folded(name));
    return equal.length === 1 ? equal[0] : undefined;
  };
  // Stored names may be the keys of a dictionary, in which "ada" is not "Ada".
  const ofStored = () => only(namesIn(stored).filter((each) => /^[a-z]+[A-Z]/.test(each)));
  return only(namesIn(declared)) ?? (stored?.inner?.[`.${name}`] ? name : ofStored());
}

/** Whether one name looks like a typing error for the other, or like a part of it. */
export function areAlike(one: string, other: string): boolean {
  const [short = "", long = ""] = [folded(one), folded(other)].sort((a, b) => a.length - b.length);
  return short.length > 3 && (long.includes(short) || editDistance(short, long) <= long.length / 4);
}
