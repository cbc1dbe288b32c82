/** Which keys a restore is about. Keys, prefixes and patterns are binary strings, with the name of their keyspace. */
import { isObjectKey, isSharedKey, namesOfOwner, prefixIn } from "../../../api/objects/keys.ts";
import { REPLICATED_PREFIX } from "../../../api/objects/replicated.ts";
import { SERVED_PREFIX } from "../../../api/objects/served.ts";
import { isDatabase } from "../../../core/keys/databases.ts";
import { intersection, isEmpty, type Span, spanOfPrefix, without } from "../../../core/placement/spans.ts";
import { beginningOf, compileGlob } from "../../engine/arguments/glob.ts";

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

/** The keys of a span, all of which begin with `start`. */
export interface Stretch extends Span {
  readonly start: string;
}

/** Where the selected keys of a keyspace may lie. For objects, a pattern's leading `*:` stands for their keyspace. */
export function stretchesOf({ prefix, match }: KeySelection, keyspace: string): Stretch[] {
  const named = `${keyspace}:`;
  const own = keyspace === "default" || isDatabase(keyspace) ? "" : named;
  const whole = stretchOf(prefix || own);
  if (match === undefined) return [whole];
  const objects = [own + SERVED_PREFIX, own + REPLICATED_PREFIX];
  const stretches = match.flatMap((pattern) => {
    const plain = stretchOf(beginningOf(pattern).literal);
    const besideObjects = objects.reduce<Span[]>((spans, start) => without(spans, stretchOf(start)), [plain]);
    const { literal } = beginningOf(pattern.replace(/^\*:/, named));
    const isNamed = literal.startsWith(named) || named.startsWith(literal);
    const names = [...(isNamed ? [literal.slice(named.length)] : []), ...(own === "" ? [literal] : [])];
    return [
      ...besideObjects.map((span) => ({ ...plain, ...span })),
      ...objects.flatMap((start) => names.map((name) => stretchOf(start + name))),
    ];
  });
  return stretches
    .map((each) => ({
      ...intersection(each, whole),
      start: each.start.startsWith(whole.start) ? each.start : whole.start,
    }))
    .filter((each) => !isEmpty(each));
}

/** Keys may begin with any byte, so the end of all keys is a character above those. */
const stretchOf = (start: string): Stretch => ({
  start,
  ...(/^\xff*$/.test(start) ? { from: start, to: "\u0100" } : spanOfPrefix(start)),
});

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
