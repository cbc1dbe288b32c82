/** Which keys a restore is about. Keys, prefixes and patterns are binary strings, with the name of their keyspace. */
import { isObjectKey, isSharedKey, namesOfOwner, prefixIn } from "../../../api/objects/keys.ts";
import { compileGlob } from "../../engine/arguments/glob.ts";

export interface KeySelection {
  readonly prefix: string;
  /** Only the keys of the object with this prefix. */
  readonly isObject?: true;
  /** Only the keys that match one of these patterns, and those of the objects whose KEYSPACE:NAME does. */
  readonly match?: readonly string[];
}

export function selectorOf({ prefix, isObject, match }: KeySelection): (key: string) => boolean {
  const matchers = match?.map(selectorOfPattern);
  return (key) =>
    key.startsWith(prefix) &&
    // A name may contain a closing brace, so an object's prefix also begins the keys of some other objects.
    !(isObject === true && key.includes("}", prefix.length)) &&
    (matchers?.some((matches) => matches(key)) ?? true);
}

/**
 * Wildcards never apply to the keys in which objects are stored. Otherwise `*:s*` would select every served object,
 * and `*:a*` the index of all their timers.
 */
function selectorOfPattern(pattern: string): (key: string) => boolean {
  const matches = compileGlob(pattern);
  return (key) => {
    const inner = key.slice(prefixIn(key).length);
    if (isSharedKey(inner)) return key === pattern;
    return isObjectKey(inner) ? namesOfOwner(key).some(matches) : matches(key);
  };
}
