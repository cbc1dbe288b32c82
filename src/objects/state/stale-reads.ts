/**
 * Finds out whether a view is certainly outdated, because of a transient field that only the owner's methods have
 * changed: it reads a changed value, lists a changed collection, or shows its size. A lookup proves nothing, since a
 * miss is harmless in a cache.
 */
import { type FieldUsage, growthIn } from "../../core/algorithms/field-watch.ts";
import type { Graph } from "./graph.ts";
import { isObject } from "./originals/relinking.ts";

/** The inherited methods that a cache needs. Any other shows the contents. */
const OF_CACHES: ReadonlySet<unknown> = new Set(["get", "has", "hasOwnProperty", "set", "delete", "clear"]);

/** Observes one run of a view, through proxies around the values that have changed. */
class Probe {
  hasRead = false;
  hasCounted = false;
  /** The inherited methods that the view has used. */
  readonly methods = new Set<unknown>();
  readonly #usage: FieldUsage;
  readonly #growthOf: (path: string) => number;

  /** `growthOf` says what to add to the size of a collection. */
  constructor(usage: FieldUsage, growthOf: (path: string) => number) {
    this.#usage = usage;
    this.#growthOf = growthOf;
  }

  watched(changed: unknown, path: string): unknown {
    // The proxy of a frozen object may return nothing but its members.
    if (!isObject(changed) || Object.isFrozen(changed)) {
      this.hasRead = true;
      return changed;
    }
    return new Proxy(changed, {
      ownKeys: (target) => {
        this.hasRead = true;
        return Reflect.ownKeys(target);
      },
      set: (target, key, member) => Reflect.set(target, key, member),
      get: (target, key) => {
        const member: unknown = Reflect.get(target, key);
        const inner = `${path}.${String(key)}`;
        if (this.#usage[inner] === true) return this.watched(member, inner);
        if (key === "size" && (target instanceof Map || target instanceof Set)) {
          this.hasCounted = true;
          // A loop that evicts entries until the size is small enough has to end.
          return target.size + (this.methods.size > 0 ? 0 : this.#growthOf(path));
        }
        if (Array.isArray(target) && member !== undefined) this.hasRead = true;
        if (typeof member !== "function" || key === "constructor" || Object.hasOwn(target, key))
          return member;
        this.methods.add(key);
        this.hasRead ||= !OF_CACHES.has(key);
        return member.bind(target) as unknown;
      },
    });
  }
}

/** Runs the view again, with a proxy in the place of the field. `runAgain` says whether its result differs. */
export function readsChange({ transient, links }: Graph, name: string, runAgain: () => boolean): boolean {
  const [usage, value] = [links!.usageAtOwner, transient!.get(name)];
  const differsUnder = (probe: Probe): boolean => {
    transient!.set(name, probe.watched(value, name));
    return probe.hasRead || runAgain();
  };
  // A view that also looks into the collection may use its size to decide whether a cache is complete.
  const dependsOn = (growthOf: (path: string) => number): boolean => {
    const counting = new Probe(usage, growthOf);
    return differsUnder(counting) && counting.methods.size === 0;
  };
  const probe = new Probe(usage, () => 0);
  try {
    // As with a view that reads a clock. A further run then proves nothing.
    const variesAnyway = differsUnder(probe);
    if (probe.methods.has("set")) return false;
    if (probe.hasRead || variesAnyway || !probe.hasCounted) return probe.hasRead;
    return dependsOn(() => 1) && dependsOn((path) => growthIn(usage, path)) && !dependsOn(() => 0);
  } catch {
    // Unless a size has misled it, the view has passed the proxy to native code, such as `structuredClone`.
    return !probe.hasCounted;
  } finally {
    transient!.set(name, value);
  }
}
