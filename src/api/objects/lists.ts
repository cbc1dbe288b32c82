/** How a keyspace tells whether the lists of its objects are complete (src/objects/served/lists/SPEC.md). */
import type { Call } from "../types/call.ts";
import * as directoryCalls from "../types/directory/calls.ts";
import * as hashCalls from "../types/hash/calls.ts";
import { textOf } from "./messages.ts";
import { LISTS_KEY, METHODS_KEY, SERVERS_KEY } from "./served.ts";

/** The fields of `LISTS_KEY`. Whatever changes objects or lists without a row being sent removes the token (LS8). */
export const TOKEN_FIELD = "token";
export const LISTING_FIELD = "listing";
export const CHECKED_FIELD = "checked";

/** Begins the entry of a server whose class is listed, which ends with the digest of its listing. */
export const LISTS_ENTRY = "lists=";

export interface Listing {
  /** That of the listed objects. A copy of the keyspace under another name has no lists. */
  readonly keyspace: string;
  readonly digest: string;
  readonly lists: readonly { readonly keyspace: string; readonly table: string }[];
}

/** The outcome of the last check. */
export interface Checked {
  /** Those that `keyspacesOf` the listing had before the check began. */
  readonly tokens: readonly (string | null)[];
  readonly problem?: string | undefined;
}

/** Lists that may lack rows, or have wrong ones. */
export interface IncompleteLists {
  /** That of the listed objects. */
  readonly keyspace: string;
  /** Each as KEYSPACE.TABLE. */
  readonly lists: readonly string[];
  /** `under-way`: a server is mending them. `stuck`: it has tried, and does so again. */
  readonly state: "under-way" | "stuck" | "no-server";
  readonly reason: string;
}

export type ReadKey = <R>(keyspace: string, key: string, call: Call<R>) => Promise<R>;

const parsed = <T>(value: Uint8Array | null | undefined): T | null =>
  value ? (JSON.parse(textOf(value)) as T) : null;

export const keyspacesOf = ({ keyspace, lists }: Listing): string[] => [
  ...new Set([keyspace, ...lists.map((list) => list.keyspace)]),
];

export function tokensOf(read: ReadKey, listing: Listing): Promise<(string | null)[]> {
  const tokenIn = async (keyspace: string): Promise<string | null> => {
    const token = await read(keyspace, LISTS_KEY, hashCalls.get(TOKEN_FIELD));
    return token && textOf(token);
  };
  return Promise.all(keyspacesOf(listing).map(tokenIn));
}

export async function storedListing(
  read: ReadKey,
  keyspace: string,
): Promise<{ readonly listing: Listing | null; readonly checked: Checked | null }> {
  const [listing, checked] = await read(
    keyspace,
    LISTS_KEY,
    hashCalls.getMany([LISTING_FIELD, CHECKED_FIELD]),
  );
  return { listing: parsed(listing), checked: parsed(checked) };
}

/** Whether nothing has been changed from outside since this check began. */
export const isCurrent = (checked: Checked | null, tokens: Checked["tokens"]): checked is Checked =>
  checked !== null && tokens.every((token, at) => token !== null && token === checked.tokens[at]);

/** Null if the lists are complete, or the objects are not listed. */
export async function incompleteLists(read: ReadKey, keyspace: string): Promise<IncompleteLists | null> {
  const { listing, checked } = await storedListing(read, keyspace);
  if (listing?.keyspace !== keyspace) return null;
  const last = isCurrent(checked, await tokensOf(read, listing)) ? checked : null;
  if (last !== null && last.problem === undefined) return null;
  const found = { keyspace, lists: listing.lists.map((list) => `${list.keyspace}.${list.table}`) };
  const { servers } = await read(keyspace, SERVERS_KEY, directoryCalls.info());
  const names = servers.flatMap(({ name, status }) => (status === "up" ? name : []));
  if (names.length === 0) return { ...found, state: "no-server", reason: `No server of ${keyspace} is up.` };
  // A server has no entries for a moment after its start.
  const entries = await read(keyspace, METHODS_KEY, hashCalls.getMany(names));
  if (entries.every((each) => each !== null && !textOf(each).includes(`"${LISTS_ENTRY}`))) return null;
  if (last !== null) return { ...found, state: "stuck", reason: last.problem! };
  const reason = "A server is checking them after a deploy, a restore, an import or a deletion.";
  return { ...found, state: "under-way", reason };
}
