/** Keeps the identity of the unchanged parts of immutable trees, by which memoized components skip them. */
import { originalOf } from "./originals.ts";

const isPart = (value: unknown): value is object => typeof value === "object" && value !== null;

/** The members of a value by their keys, without the changes that an application has made to a view. */
function membersOf(part: unknown): ReadonlyMap<unknown, unknown> {
  const value = originalOf(part);
  if (value instanceof Map) return value;
  if (value instanceof Set || Array.isArray(value)) return new Map([...value].entries());
  if (value instanceof Date) return new Map([[0, value.getTime()]]);
  if (value instanceof ArrayBuffer) return membersOf(new Uint8Array(value));
  // A buffer that was transferred has the length 0, and cannot be read.
  if (ArrayBuffer.isView(value) && value.byteLength > 0)
    return new Map([[0, new Uint8Array(value.buffer, value.byteOffset, value.byteLength).join()]]);
  return new Map(isPart(value) ? Object.entries(value) : []);
}

function withMembers(like: object, members: ReadonlyMap<unknown, unknown>): object {
  if (like instanceof Map) return members;
  if (like instanceof Set) return new Set(members.values());
  if (Array.isArray(like)) return [...members.values()];
  return Object.setPrototypeOf(Object.fromEntries(members), Object.getPrototypeOf(like)) as object;
}

const HASHES = new WeakMap<object, number>();

const mix = (hash: number, next: number): number => Math.imul(hash ^ (hash >>> 15) ^ next, 0x01000193);

function hashOf(value: unknown): number {
  let hash = 1;
  if (!isPart(value)) {
    const text = String(value);
    for (let at = 0; at < text.length; at++) hash = mix(hash, text.charCodeAt(at));
    return hash;
  }
  if (HASHES.has(value)) return HASHES.get(value)!;
  for (const [key, member] of membersOf(value)) hash = mix(mix(hash, hashOf(key)), hashOf(member));
  HASHES.set(value, hash);
  return hash;
}

function areEqual(a: unknown, b: unknown): boolean {
  if (Object.is(a, b)) return true;
  if (!isPart(a) || !isPart(b) || Object.getPrototypeOf(a) !== Object.getPrototypeOf(b)) return false;
  if (hashOf(a) !== hashOf(b)) return false;
  const these = [...membersOf(a)].flat();
  const those = [...membersOf(b)].flat();
  return these.length === those.length && these.every((each, at) => areEqual(each, those[at]));
}

/**
 * Returns a value equal to `next`, in which each part that `last` has too is that of `last`: the one in the
 * same place, or else one that has left its place. Changes neither, and neither may be changed afterwards.
 */
export function keepIdentity<T>(next: T, last: unknown): T {
  /** By their hashes. Equal ones are in reverse order, so that taking from the end keeps their order. */
  const displaced = new Map<number, object[]>();

  const collect = (old: unknown, successor: unknown): void => {
    if (!isPart(old) || areEqual(old, successor)) return;
    const hash = hashOf(old);
    if (!displaced.get(hash)?.push(old)) displaced.set(hash, [old]);
    const successors = membersOf(successor);
    const kept = new Set(successors.values());
    for (const [key, member] of [...membersOf(old)].reverse())
      if (!kept.has(member)) collect(member, successors.get(key));
  };

  const reuse = (value: unknown, old: unknown): unknown => {
    if (!isPart(value)) return value;
    if (areEqual(value, old)) return old;
    const alike = displaced.get(hashOf(value)) ?? [];
    const found = alike.findLastIndex((each) => areEqual(each, value));
    if (found >= 0) return alike.splice(found, 1)[0];

    const olds = membersOf(old);
    const kept = new Set(olds.values());
    const members = new Map(membersOf(value));
    // Equal siblings stay distinct, or a set would lose one.
    const siblings = new Set(members.values());
    let hasReused = false;
    for (const [key, member] of members) {
      const reused = kept.has(member) ? member : reuse(member, olds.get(key));
      if (siblings.has(reused)) continue;
      siblings.add(reused);
      members.set(key, reused);
      hasReused = true;
    }
    return hasReused ? withMembers(value, members) : value;
  };

  if (!isPart(last)) return next;
  collect(last, next);
  return reuse(next, last) as T;
}
