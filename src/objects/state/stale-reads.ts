/**
 * Finds out whether a view has read a part of a transient field that differs at the owner. The owner says which parts
 * do. A view that puts entries into the field uses it as a cache, in which a miss is harmless.
 */
import { type Difference, differenceIn, digestOfKey } from "../../core/algorithms/field-watch.ts";
import { assumedDifference } from "../compat/state/old-usage.ts";
import type { Graph } from "./graph.ts";
import { isObject } from "./originals/relinking.ts";

/** The inherited methods that do not show the whole contents. */
const LOOKS_UP: ReadonlySet<unknown> = new Set(["get", "has", "hasOwnProperty"]);
const WRITES: ReadonlySet<unknown> = new Set(["set", "delete", "clear"]);

/** Observes one run of a view, through proxies around the values that differ. */
class Probe {
  hasRead = false;
  hasCounted = false;
  hasFilled = false;
  #showsOwnersSizes: boolean;

  constructor(showsOwnersSizes: boolean) {
    this.#showsOwnersSizes = showsOwnersSizes;
  }

  watched(value: unknown, difference: Difference | undefined): unknown {
    if (difference === undefined) return value;
    // The proxy of a frozen object may return nothing but its members.
    if (difference === "replaced" || !isObject(value) || Object.isFrozen(value)) {
      this.hasRead = true;
      return value;
    }
    const { members, growth = 0 } = difference;
    const at = (key: unknown) => (members === undefined ? "replaced" : members[digestOfKey(key)]);
    const tested = <T>(key: unknown, answer: T): T => {
      this.hasRead ||= at(key) === "replaced";
      return answer;
    };
    return new Proxy(value, {
      ownKeys: (target) => {
        this.hasRead = true;
        return Reflect.ownKeys(target);
      },
      has: (target, key) => tested(key, Reflect.has(target, key)),
      getOwnPropertyDescriptor: (target, key) => tested(key, Reflect.getOwnPropertyDescriptor(target, key)),
      set: (target, key, member) => Reflect.set(target, key, member),
      get: (target, key) => {
        if (key === "size" && (target instanceof Map || target instanceof Set)) {
          this.hasCounted = true;
          return target.size + (this.#showsOwnersSizes ? growth : 0);
        }
        const member: unknown = Reflect.get(target, key);
        if (Array.isArray(target) && member !== undefined) this.hasRead = true;
        if (typeof member !== "function" || Object.hasOwn(target, key)) return this.watched(member, at(key));
        if (key === "constructor") return member;
        return (...args: unknown[]): unknown => {
          const result: unknown = Reflect.apply(member, target, args);
          if (key === "get") return this.watched(result, at(args[0]));
          if (LOOKS_UP.has(key)) return tested(args[0], result);
          this.hasFilled ||= key === "set";
          // A loop that evicts entries until the size is small enough has to end.
          if (WRITES.has(key)) this.#showsOwnersSizes = false;
          else this.hasRead = true;
          return result;
        };
      },
    });
  }
}

/** Runs the view again, with a proxy in the place of the field. `runAgain` says whether its result differs. */
export function readsChange({ transient, links }: Graph, name: string, runAgain: () => boolean): boolean {
  const usage = links!.usageAtOwner;
  const difference = differenceIn(usage, name) ?? assumedDifference(usage, name);
  const value = transient!.get(name);
  const differsUnder = (probe: Probe): boolean => {
    transient!.set(name, probe.watched(value, difference));
    return probe.hasRead || runAgain();
  };
  try {
    const probe = new Probe(false);
    differsUnder(probe);
    if (probe.hasFilled) return false;
    // A cache reads its size too, to bound itself, but the owner's size then gives the same result.
    return probe.hasRead || (probe.hasCounted && differsUnder(new Probe(true)));
  } catch {
    // The view has just run without the proxy, so it has passed it to native code, such as `structuredClone`.
    return true;
  } finally {
    transient!.set(name, value);
  }
}
