/** The flags by which `kvorum restore` selects keys. Each may be repeated. */
import { REPLICATED_PREFIX } from "../../../api/objects/replicated.ts";
import { servedKey } from "../../../api/objects/served.ts";
import { isDatabase } from "../../../core/keys/databases.ts";
import { refuseGlobs } from "../../../data/engine/arguments/glob.ts";
import { DEFAULT_KEYSPACE } from "../../../node/catalog/state.ts";
import type { Manifest } from "../../../server/backup/repository/manifest.ts";
import type { Transfer } from "../../../server/backup/restore.ts";
import { binaryOf, keyPrefixOf, mayMatchIn, PREFIX_ADVICE } from "../../../server/backup/selection.ts";
import { usage } from "../../shared/failure.ts";

export interface SelectingFlags {
  readonly keyspace?: string[];
  readonly prefix?: string[];
  readonly object?: string[];
  readonly match?: string[];
  readonly as?: string;
}

function addressOf(object: string): { readonly keyspace: string; readonly name: string } {
  const [, keyspace, name] = /^([^:]+):(.+)$/s.exec(object) ?? [];
  if (keyspace !== undefined && name !== undefined) return { keyspace: keyspace.toLowerCase(), name };
  throw usage(`--object: "${object}" is not KEYSPACE:NAME`, "`kvorum object ls` lists the objects.");
}

/** Refuses flags that contradict each other, and selects the keyspaces of `--object`. */
export function checkedSelection<Flags extends SelectingFlags>(flags: Flags): Flags {
  const { keyspace, prefix, object, match, as } = flags;
  if (match !== undefined) {
    if ((prefix ?? object) !== undefined)
      throw usage("--match cannot be combined with --prefix or --object", "Repeat --match instead.");
    if (as !== undefined)
      throw usage("--match restores keys under their own names", "For a copy, use --keyspace with --as.");
    if (match.includes("") || refuseGlobs(match.map((each) => Buffer.from(each))) !== null)
      throw usage("--match: a pattern is empty or too long", "Write it as --match '*:acme/*'.");
  }
  if (object === undefined) return flags;
  if ((keyspace ?? prefix) !== undefined)
    throw usage("--object selects the keys by itself", "Leave out --keyspace and --prefix.");
  return { ...flags, keyspace: [...new Set(object.map((each) => addressOf(each).keyspace))] };
}

/** Whether the flags can select keys of this keyspace, whichever others the backup has. */
export const maySelect = ({ keyspace, prefix, match }: SelectingFlags, name: string): boolean =>
  keyspace?.includes(name) ??
  prefix?.some((each) => each.startsWith(keyPrefixOf(name))) ??
  match?.some((each) => mayMatchIn(name, each)) ??
  true;

/** Those of these keyspaces in which the keys with a prefix, or those that match a pattern, can lie. */
function homesOf(text: string, all: readonly string[], { keyspace, match }: SelectingFlags): string[] {
  const isOwned = all.some((name) => keyPrefixOf(name) !== "" && text.startsWith(keyPrefixOf(name)));
  const homes = all.filter((name) => {
    // Any text fits every database. It means database 0, unless others are named.
    if (isDatabase(name)) return keyspace !== undefined;
    if (name === DEFAULT_KEYSPACE) return !isOwned;
    return match === undefined ? text.startsWith(keyPrefixOf(name)) : mayMatchIn(name, text);
  });
  if (text !== "" && homes.length > 0) return homes;
  throw match === undefined
    ? usage(`--prefix: "${text}" lies in none of the keyspaces`, PREFIX_ADVICE)
    : usage(`--match: "${text}" lies in none of the keyspaces`, "Begin it with KEYSPACE: or *:");
}

/** For each selected one of the backup's keyspaces, the prefixes or patterns that concern it. */
export function chosenOf(all: readonly string[], flags: SelectingFlags): Map<string, string[]> {
  const named = all.filter((name) => flags.keyspace?.includes(name) ?? true);
  const texts = flags.prefix ?? flags.match;
  const chosen = new Map<string, string[]>(texts === undefined ? named.map((name) => [name, [""]]) : []);
  for (const text of texts ?? [])
    for (const name of homesOf(text, named, flags))
      chosen.set(name, [...(chosen.get(name) ?? []), binaryOf(text)]);
  if (flags.as !== undefined && chosen.size !== 1)
    throw usage("--as renames one keyspace", "Name it with --keyspace.");
  return chosen;
}

/** No key is in two of the transfers. */
export function transfersOf({ keyspaces }: Manifest, flags: SelectingFlags): Transfer[] {
  const chosen = chosenOf(
    keyspaces.map(({ spec }) => spec.name),
    flags,
  );
  return keyspaces.flatMap((saved): Transfer[] => {
    const { name } = saved.spec;
    const texts = chosen.get(name);
    if (texts === undefined) return [];
    const into = { ...saved.spec, name: flags.as?.toLowerCase() ?? name };
    if (flags.match !== undefined) return [{ saved, into, prefix: "", match: texts }];
    if (flags.object === undefined)
      return texts
        .filter((prefix) => !texts.some((other) => other !== prefix && prefix.startsWith(other)))
        .map((prefix) => ({ saved, into, prefix }));
    const objects = flags.object.map(addressOf).filter(({ keyspace }) => keyspace === name);
    // An object is looked for as both kinds.
    return [...new Set(objects.map((object) => object.name))]
      .flatMap((object) => [servedKey(object), `${REPLICATED_PREFIX}${object}}/`])
      .map((start) => ({ saved, into, prefix: keyPrefixOf(name) + binaryOf(start), isObject: true }));
  });
}
