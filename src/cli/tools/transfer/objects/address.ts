/** Where an object is stored. Keys are binary strings. */
import { isUtf8 } from "node:buffer";
import { namesOfOwner, prefixIn } from "../../../../api/objects/keys.ts";
import {
  keptKey,
  latestKey,
  logKey,
  replicatedName,
  snapshotKey,
} from "../../../../api/objects/replicated.ts";
import { servedKey, servedName } from "../../../../api/objects/served.ts";
import { compileGlob } from "../../../../data/engine/arguments/glob.ts";
import { oldKeysOf } from "../../../../api/objects/old-data/reply-keys.ts";
import { binaryOf, quoted } from "../items.ts";

export interface Address {
  /** The keyspace's name and a colon; empty for `default`. */
  readonly prefix: string;
  readonly name: string;
  readonly type: "served" | "replicated";
}

export const titleOf = ({ prefix, name }: Omit<Address, "type">): string => quoted(prefix + binaryOf(name));

/** The object exists as long as the first does. The second is the snapshot of a replicated one. */
export function keysOf({ prefix, name, type }: Address): [string, ...string[]] {
  const whole = (key: string): string => prefix + binaryOf(key);
  if (type === "served") return [whole(servedKey(name))];
  const others = [
    snapshotKey(name),
    latestKey(name),
    keptKey(name, "older"),
    keptKey(name, "newer"),
    ...oldKeysOf(name),
  ];
  return [whole(logKey(name)), ...others.map(whole)];
}

/** Null unless this is the first key of an object. */
export function addressOf(key: string): Address | null {
  const prefix = prefixIn(key);
  const [served, replicated] = [servedName, replicatedName].map((nameIn) => nameIn(key.slice(prefix.length)));
  const name = Buffer.from(served ?? replicated ?? "", "latin1");
  if (name.length === 0 || !isUtf8(name)) return null;
  return { prefix, name: name.toString(), type: served === null ? "replicated" : "served" };
}

export const NO_MATCH =
  "--match selects no object; it takes their names as KEYSPACE:NAME, such as 'rooms:acme-*'";

/** Selects the keys that match, and all keys of the objects whose KEYSPACE:NAME does. */
export function matcherOf(pattern: string): (key: string) => boolean {
  const matches = compileGlob(pattern);
  return (key) => matches(key) || namesOfOwner(key).some(matches);
}

/** The patterns with which SCAN finds all keys that `matcherOf` selects, among others. */
export function scansFor(pattern: string): string[] {
  const prefix = prefixIn(pattern);
  return pattern === `${prefix}*` ? [pattern] : [pattern, `${prefix}*/{*`];
}
