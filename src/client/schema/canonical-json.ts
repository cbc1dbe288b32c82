/**
 * Canonical JSON: members sorted by name (in UTF-16 units), no spaces. Equal values have equal bytes, so that
 * a set recognises its members and an idempotency key its request. Values that JSON would silently change or
 * drop (NaN, a Date, a Map, a function, a sparse array) are rejected; an `undefined` member is omitted.
 */
import { invalidValue, type InvalidValueError } from "../errors.ts";

/** A deeper value is assumed to be cyclic. */
const MAX_DEPTH = 200;

type Replace = (value: unknown) => unknown;

/** Throws `InvalidValueError`. `replace` maps the value, and each nested value, to what is written. */
export function canonicalJson(value: unknown, replace?: Replace): string {
  return write(value, [], replace);
}

function write(given: unknown, path: readonly PropertyKey[], replace: Replace | undefined): string {
  const value = replace === undefined ? given : replace(given);
  if (typeof value === "string") return JSON.stringify(value);
  if (value === null || typeof value === "boolean") return String(value);
  if (typeof value === "number") {
    if (!Number.isFinite(value)) throw invalidValue(`JSON has no ${value}.`, path);
    return JSON.stringify(value);
  }
  if (typeof value === "bigint") throw needsRichJson(path, "bigint");
  if (typeof value !== "object") throw invalidValue(`JSON has no ${typeof value}.`, path);
  if (path.length > MAX_DEPTH)
    throw invalidValue(`This is nested deeper than ${MAX_DEPTH} levels.`, path.slice(0, 3));
  if (Array.isArray(value))
    return `[${Array.from(value, (item, i) => write(item, [...path, i], replace)).join(",")}]`;
  return writeObject(value, path, replace);
}

function writeObject(value: object, path: readonly PropertyKey[], replace: Replace | undefined): string {
  if (!isPlain(value)) {
    const name = value.constructor?.name ?? "object of a class";
    if (richKindOf(value) !== null) throw needsRichJson(path, name);
    throw invalidValue(`A ${name} cannot be restored from JSON. Store its parts instead.`, path);
  }
  const members = Object.entries(value)
    .filter(([, member]) => member !== undefined)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, member]) => `${JSON.stringify(name)}:${write(member, [...path, name], replace)}`);
  return `{${members.join(",")}}`;
}

export function isPlain(value: object): boolean {
  const prototype = Object.getPrototypeOf(value) as object | null;
  if (prototype === Object.prototype || prototype === null) return true;
  // Another realm's `Object.prototype`: in Jest, that of what `structuredClone` and `response.json()` return.
  return Object.getPrototypeOf(prototype) === null && prototype.constructor?.name === "Object";
}

const RICH_KINDS = ["Date", "Map", "Set", "Uint8Array"] as const;

/**
 * Returns which class of `richJson` the value has, excluding subclasses. Compares names, because test runners
 * have several realms.
 */
export function richKindOf(value: object): (typeof RICH_KINDS)[number] | null {
  const name = value.constructor?.name === "Buffer" ? "Uint8Array" : value.constructor?.name;
  const tag = Object.prototype.toString.call(value);
  return RICH_KINDS.find((kind) => kind === name && tag === `[object ${kind}]`) ?? null;
}

const needsRichJson = (path: readonly PropertyKey[], what: string): InvalidValueError =>
  invalidValue(
    `JSON has no ${what}. A keyspace that is declared with { codec: richJson() } stores it.`,
    path,
  );
