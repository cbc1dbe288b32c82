/** How the prefixes and patterns of a restore relate to keyspaces. */
import { isDatabase } from "../../core/keys/databases.ts";
import { DEFAULT_KEYSPACE } from "../../node/catalog/state.ts";

export const PREFIX_ADVICE =
  "Write the start of the keys as Redis clients see them, without wildcards: carts:eu: " +
  "To select objects by their names, use --match 'tickets:acme/*'.";

export const keyPrefixOf = (keyspace: string): string =>
  keyspace === DEFAULT_KEYSPACE || isDatabase(keyspace) ? "" : `${keyspace}:`;

/** False if the pattern begins otherwise than all keys of the keyspace. */
export function mayMatchIn(keyspace: string, pattern: string): boolean {
  const [prefix, start] = [keyPrefixOf(keyspace), /^[^*?[\\]*/.exec(pattern)![0]];
  return start.startsWith(prefix) || prefix.startsWith(start);
}

/** A text as keys hold it, with one character for each byte. */
export const binaryOf = (text: string): string => Buffer.from(text).toString("latin1");

/** A binary string as its user has typed it. */
export const typed = (text: string): string => Buffer.from(text, "latin1").toString();
