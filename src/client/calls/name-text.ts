/** Validates keys, fields, ids and other names at run time, for JavaScript callers and external data. */
import { KvorumError } from "../../core/errors.ts";

/**
 * Converts a name to text with `String()`. A value whose text does not identify it, such as `undefined` or a
 * plain object, is a definite `bad-request`, because unrelated callers would share it.
 */
export function nameText(name: unknown, what = "A key"): string {
  if (typeof name === "string") return name;
  if (hasOwnText(name)) return String(name);
  throw new KvorumError("bad-request", `${what} must be a string or a number, not ${described(name)}.`);
}

/** Like `nameText`, for an optional name. `false` omits it too, as in `group: isOrdered && customer`. */
export const optionalNameText = (name: unknown, what: string): string | undefined =>
  (name ?? false) === false ? undefined : nameText(name, what);

function hasOwnText(name: unknown): boolean {
  if (name === undefined || name === null || typeof name === "symbol") return false;
  if (typeof name !== "object") return !Number.isNaN(name);
  if (typeof name.toString !== "function" && !(Symbol.toPrimitive in name)) return false;
  // A Buffer that is not UTF-8 loses bytes.
  if (ArrayBuffer.isView(name) && String(name).includes("\uFFFD")) return false;
  if (Array.isArray(name) && name.toString === Array.prototype.toString)
    return name.every((part) => hasOwnText(part ?? ""));
  return !/^\[object |^Invalid Date$/.test(String(name));
}

const tagOf = (value: unknown): string => Object.prototype.toString.call(value).slice(8, -1);

const described = (value: unknown): string =>
  Object(value) === value ? `an object (${tagOf(value)})` : String(value);

export const uniqueName = (): string => crypto.getRandomValues(new BigUint64Array(1))[0]!.toString(36);
