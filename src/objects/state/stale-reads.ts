/**
 * Finds out whether a view has read a part of a transient field that differs at the owner. The owner says which parts
 * do. A miss is harmless in a cache, so it counts only if the owner's answer gives the view another result.
 */
import {
  type Difference,
  differenceIn,
  digestOfKey,
  type FieldUsage,
} from "../../core/algorithms/field-watch.ts";
import type { Graph } from "./graph.ts";
import { isObject } from "./originals/relinking.ts";

/** The inherited methods that do not show the whole contents. */
const LOOKS_UP: ReadonlySet<unknown> = new Set(["get", "has", "hasOwnProperty"]);
const WRITES: ReadonlySet<unknown> = new Set(["set", "delete", "clear"]);

/** Observes one run of a view, through proxies around the values that differ. */
class Probe {
  hasRead = false;
  /** For a size, or for a key that only the owner has. */
  hasAsked = false;
  /** The owner has not told what the view has asked for. */
  lacksAnswer = false;
  hasFilled = false;
  #answersAsOwner: boolean;

  constructor(answersAsOwner: boolean) {
    this.#answersAsOwner = answersAsOwner;
  }

  #answer<T>(own: T, owners: T): T {
    this.hasAsked = true;
    return this.#answersAsOwner ? owners : own;
  }

  watched(value: unknown, difference: Difference | undefined): unknown {
    if (difference === undefined) return value;
    if (difference !== "replaced" && difference.added !== undefined) {
      const [added] = difference.added;
      // A running total of fractions is rounded otherwise than one that is computed anew.
      this.lacksAnswer ||= typeof added !== "boolean" && !Number.isInteger(added);
      return this.#answer(value, added);
    }
    // The proxy of a frozen object may return nothing but its members.
    if (difference === "replaced" || !isObject(value) || Object.isFrozen(value)) {
      this.hasRead = true;
      return value;
    }
    const { members, growth = 0 } = difference;
    const at = (key: unknown): Difference | undefined => {
      this.lacksAnswer ||= members === undefined;
      return members?.[digestOfKey(key)];
    };
    const tested = <T>(key: unknown, answer: T, ifAdded: T): T => {
      const member = at(key);
      this.hasRead ||= member === "replaced";
      return typeof member === "object" && member.added ? this.#answer(answer, ifAdded) : answer;
    };
    return new Proxy(value, {
      ownKeys: (target) => {
        this.hasRead = true;
        return Reflect.ownKeys(target);
      },
      has: (target, key) => tested(key, Reflect.has(target, key), true),
      getOwnPropertyDescriptor: (target, key) =>
        tested(key, Reflect.getOwnPropertyDescriptor(target, key), { configurable: true }),
      set: (target, key, member) => Reflect.set(target, key, member),
      get: (target, key) => {
        if (key === "size" && (target instanceof Map || target instanceof Set))
          return this.#answer(target.size, target.size + growth);
        const member: unknown = Reflect.get(target, key);
        if (Array.isArray(target) && member !== undefined) this.hasRead = true;
        if (typeof member !== "function" || Object.hasOwn(target, key)) return this.watched(member, at(key));
        if (key === "constructor") return member;
        return (...args: unknown[]): unknown => {
          const result: unknown = Reflect.apply(member, target, args);
          // The owner may have dropped the entry, which is still right in a cache.
          if (key === "get" && growth < 0 && at(args[0]) === "replaced") return result;
          if (key === "get") return this.watched(result, at(args[0]));
          if (LOOKS_UP.has(key)) return tested(args[0], result, true);
          this.hasFilled ||= key === "set";
          // A loop that evicts entries until the size is small enough has to end.
          if (WRITES.has(key)) this.#answersAsOwner = false;
          else this.hasRead = true;
          return result;
        };
      },
    });
  }
}

/**
 * An owner whose calls are ahead of its commits names only the changed members of a plain object. All other keys are
 * then taken for unchanged, and each size for changed.
 */
function assumedDifference(usage: FieldUsage, path: string): Difference {
  const members = Object.keys(usage)
    .filter((inner) => inner.startsWith(`${path}.`))
    .map((inner) => [digestOfKey(inner.slice(path.length + 1)), assumedDifference(usage, inner)] as const);
  return { members: Object.fromEntries(members), growth: 1 };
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
  const [probe, asOwner] = [new Probe(false), new Probe(true)];
  try {
    // A view that reads a clock differs in any two runs.
    const isRepeatable = !differsUnder(probe);
    if (probe.hasFilled) return false;
    // A cache reads its size too, to bound itself, but the owner's size then gives the same result.
    return probe.hasRead || (isRepeatable && probe.hasAsked && differsUnder(asOwner) && !asOwner.lacksAnswer);
  } catch {
    // The view has just run without the proxy, so it has passed it to native code, such as `structuredClone`.
    return !asOwner.lacksAnswer;
  } finally {
    transient!.set(name, value);
  }
}
