/** Copies a value out of a state, whose proxies `structuredClone` rejects. */
import { decodeValue, encodeValue } from "./encoding.ts";
import { partOf } from "./state/part.ts";

/**
 * Returns an ordinary deep copy of a state's fields, or of any value that a state may hold. An object that
 * occurs twice becomes two. Throws `invalid-value` for other values.
 */
export function plainCopy<T>(value: T): T {
  return decodeValue(encodeValue(partOf(value)?.id === 0 ? { ...value } : value)) as T;
}
