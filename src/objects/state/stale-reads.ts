/**
 * Finds out what a view does with a transient field that only the owner's methods have changed. A view that reads a
 * changed value, or lists a changed collection, works with outdated data. One that only looks keys up may be using a
 * cache, in which a miss is harmless.
 */
import type { Graph } from "./graph.ts";
import { isObject } from "./originals/relinking.ts";

/** The inherited methods that a cache needs. Any other shows the contents. */
const OF_CACHES: ReadonlySet<unknown> = new Set(["get", "has", "hasOwnProperty", "set", "delete", "clear"]);

/** Runs the view again, with a proxy in the place of the field. `runAgain` says whether its result differs. */
export function readsChange({ transient, links }: Graph, name: string, runAgain: () => boolean): boolean {
  let [hasRead, hasCounted] = [false, false];
  const watched = (changed: unknown, path: string): unknown => {
    // The proxy of a frozen object may return nothing but its members.
    if (!isObject(changed) || Object.isFrozen(changed)) {
      hasRead = true;
      return changed;
    }
    return new Proxy(changed, {
      ownKeys(target) {
        hasRead = true;
        return Reflect.ownKeys(target);
      },
      get(target, key) {
        const member: unknown = Reflect.get(target, key);
        const inner = `${path}.${String(key)}`;
        if (links!.usageAtOwner[inner] === true) return watched(member, inner);
        // A cache reads its size too, to bound itself, but another size then gives the same result.
        if (key === "size" && (target instanceof Map || target instanceof Set)) {
          hasCounted = true;
          return target.size + 1;
        }
        if (Array.isArray(target) && member !== undefined) hasRead = true;
        if (typeof member !== "function" || key === "constructor" || Object.hasOwn(target, key))
          return member;
        hasRead ||= !OF_CACHES.has(key);
        return member.bind(target) as unknown;
      },
    });
  };
  const value = transient!.get(name);
  transient!.set(name, watched(value, name));
  try {
    const differs = !hasRead && runAgain();
    return hasRead || (hasCounted && differs);
  } catch {
    // The view has just run without the proxy, so it has passed it to native code, such as `structuredClone`.
    return true;
  } finally {
    transient!.set(name, value);
  }
}
