/** Search input: a prefix or, with `*` or `?`, a pattern as in SCAN. */
import { binaryOf, byteOf, type Bytes, escaped, fromBinary, nameOf, parseName } from "./bytes.ts";

export function patternOf(search: string): Bytes {
  if (!/[*?]/.test(search)) return fromBinary(`${binaryOf(parseName(search)).replace(/[*?[\\]/g, "\\$&")}*`);
  const unescape = (whole: string, digits?: string): string =>
    digits === undefined ? whole : `\\${byteOf(digits)}`;
  return fromBinary(binaryOf(search).replace(/\\(?:x([\da-fA-F]{2})|.)/gs, unescape));
}

/** Whether the search matches exactly the keys under a prefix. */
export const isPrefix = (search: string): boolean => /^[^*?]*$|^[^*?[\\]*\*$/.test(search);

export const searchFor = (prefix: Bytes): string => nameOf(prefix).replace(/[*?]/g, escaped);

/** Plain text that every match begins with. */
export const plainPrefix = (search: string): string => /^[^*?[\\]*/.exec(search)![0];

/** Redis clients write the keyspace before the key, so people search that way too. */
export function placeOf(
  search: string,
  keyspace: string,
  all: readonly string[],
): { keyspace: string; q: string } {
  const candidates = keyspace === "default" ? all : [keyspace];
  const named = candidates.find((name) => name !== "default" && search.startsWith(`${name}:`));
  return named === undefined
    ? { keyspace, q: search }
    : { keyspace: named, q: search.slice(named.length + 1) };
}
