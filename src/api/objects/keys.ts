/** Tells the keys that objects use from a program's own. Keys lack the prefix of their keyspace, unless they are called whole. */
import { KEYSPACE_NAME } from "../../core/text/keyspace-name.ts";
import { crashesKey } from "./crashes.ts";
import { REPLICATED_PREFIX } from "./replicated.ts";
import * as served from "./served.ts";
import { REVOCATIONS_KEY, VISITS_KEY } from "./visitors.ts";

const SHARED_KEYS: ReadonlySet<string> = new Set([
  served.SERVERS_KEY,
  served.PULSES_KEY,
  served.METHODS_KEY,
  served.SIGNATURES_KEY,
  served.ALARMS_KEY,
  served.SOCKETS_KEY,
  served.LISTS_KEY,
  VISITS_KEY,
  REVOCATIONS_KEY,
]);

/** Callers of 0.3.0 have 20 random characters. */
const isAddress = (name: string): boolean =>
  name.endsWith(served.CALLER_SUFFIX) || /^\w{20}$/.test(name) || served.isObjectServer(name);

/** Whether objects, or their servers, callers or gateways, keep a key of such a name. */
export function isObjectKey(key: string): boolean {
  if (key.startsWith(served.SERVED_PREFIX) || key.startsWith(REPLICATED_PREFIX)) return true;
  return SHARED_KEYS.has(key) || isSideKey(key);
}

/** Where an import writes the object whose first key this is. */
export const stagingKey = (key: string, id: string): string => `${key}/import/${id}`;

const BESIDE_OBJECT = /^served\/\{.+\}\/[^{}]+$|^replicated\/\{.+\}\/(snapshot|log\/)[^{}]*$/s;

/** Whether it belongs to one object or caller, and is neither an object's hash nor its log. */
export function isSideKey(key: string): boolean {
  const tag = key.slice(key.indexOf("{") + 1, -1);
  return (
    BESIDE_OBJECT.test(key) || key === crashesKey(tag) || (key === served.mailboxKey(tag) && isAddress(tag))
  );
}

/** Whether servers and gateways make a key of such a name anew. Revoked logins have to last. */
export const isKeyOfServers = (key: string): boolean => SHARED_KEYS.has(key) && key !== REVOCATIONS_KEY;

/** Whether all objects of a keyspace use a key of such a name. */
export const isSharedKey = (key: string): boolean => SHARED_KEYS.has(key);

/** The prefix of a whole key. Also that of a keyspace which has yet to be created, and to take its keys over. */
export function prefixIn(key: string): string {
  const name = key.slice(0, Math.max(0, key.indexOf(":")));
  return KEYSPACE_NAME.test(name) && name !== "default" ? `${name}:` : "";
}

const OF_OBJECT = /^(?:served|replicated)\/\{(.+)\}(?:\/[^{}]*)?$/s;

/** The ways to write KEYSPACE:NAME for the object that has this whole key. None for any other key. */
export function namesOfOwner(key: string): string[] {
  const prefix = prefixIn(key);
  const name = OF_OBJECT.exec(key.slice(prefix.length))?.[1];
  if (name === undefined) return [];
  return prefix === "" ? [`default:${name}`, name] : [prefix + name];
}
