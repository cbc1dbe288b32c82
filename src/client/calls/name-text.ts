/** Validates keys, fields, ids and other names at run time, for JavaScript callers and external data. */
import { KvorumError } from "../../core/errors.ts";

/**
 * Converts a name to text. Accepts a string, a finite number, a bigint, or an object with a meaningful
 * `toString`, such as a URL or an ObjectId. Anything else is a definite `bad-request`, because unrelated
 * values would collide.
 */
export function nameText(name: unknown, what = "A key"): string {
  if (typeof name === "string") return name;
  if (Number.isFinite(name) || typeof name === "bigint" || hasOwnText(name)) return String(name);
  // Programs may have used these on purpose, and have data under their text.
  const hint = /^(Boolean|Array|Date)$/.test(tagOf(name))
    ? " What earlier versions stored under it is found by String() of it."
    : "";
  throw new KvorumError(
    "bad-request",
    `${what} must be a string or a number, not ${described(name)}.${hint}`,
  );
}

/** Like `nameText`, for an optional name. */
export const optionalNameText = (name: unknown, what: string): string | undefined =>
  name === undefined || name === null ? undefined : nameText(name, what);

function hasOwnText(name: unknown): boolean {
  if (typeof name !== "object" || typeof name?.toString !== "function") return false;
  // Different arrays, dates and errors have the same text, as have Buffers that are not UTF-8.
  if (name.toString === Array.prototype.toString || /^(Array|Date|Error)$/.test(tagOf(name))) return false;
  return !/^\[object |\uFFFD/.test(String(name));
}

const tagOf = (value: unknown): string => Object.prototype.toString.call(value).slice(8, -1);

const described = (value: unknown): string =>
  Object(value) === value ? `an object (${tagOf(value)})` : String(value);
