/** Copies of a class's dependencies in which chosen values are altered, for trials of its constructor. */
import { isPlain } from "../../client/schema/canonical-json.ts";
import { isObject } from "./originals/relinking.ts";
import { bytesIn } from "./values/binary.ts";

type Callable = (...args: unknown[]) => unknown;

const otherCase = (letter: string): string =>
  letter === letter.toLowerCase() ? letter.toUpperCase() : letter.toLowerCase();

/**
 * Keeps the form, so that parsing still works. Text changes only its case, and a number becomes a fraction, so that a
 * constructor which connects at once reaches no other host or port.
 */
function altered(value: unknown): unknown {
  if (typeof value === "boolean") return !value;
  if (typeof value === "number") return value + 0.5;
  if (typeof value === "bigint") return value + 1n;
  if (value instanceof Date) return new Date(value.getTime() + 1);
  if (typeof value !== "string") {
    const copy = Uint8Array.prototype.slice.call(value) as Uint8Array;
    bytesIn(copy)[0]! ^= 1;
    return copy;
  }
  if (/^\d{1,15}$/.test(value)) return `${value}.5`;
  // A key in hexadecimal has the same bytes in either case.
  if (/^[\da-f]{16,}$/i.test(value)) return value.slice(0, -1) + (value.endsWith("1") ? "2" : "1");
  const swapped = value.replace(/[a-z]/gi, otherCase);
  return swapped === value ? `${value} ` : swapped;
}

const isAlterable = (value: unknown): boolean =>
  value instanceof Uint8Array ||
  value instanceof Date ||
  ["string", "number", "bigint", "boolean"].includes(typeof value);

export class StandIns {
  /** All strings, numbers, booleans, dates and bytes that a constructor could reach so far. */
  readonly values = new Set<unknown>();
  readonly #dependencies: readonly unknown[];
  /** Only the first stand-ins call the real functions. Later ones repeat the results, so no altered value has an effect. */
  readonly #results = new Map<object, unknown[]>();
  readonly #members = new Map<object, Map<PropertyKey, unknown>>();
  #isFirst = true;

  constructor(dependencies: readonly unknown[]) {
    this.#dependencies = dependencies;
  }

  with(toAlter: ReadonlySet<unknown>): unknown[] {
    const isFirst = this.#isFirst;
    this.#isFirst = false;
    const [made, originals] = [new Map<unknown, unknown>(), new Map<unknown, unknown>()];
    const original = (value: unknown): unknown => originals.get(value) ?? value;
    const remember = <T>(real: object, copy: T): T => (made.set(real, copy), originals.set(copy, real), copy);

    const standIn = (real: unknown): unknown => {
      if (isAlterable(real)) {
        this.values.add(real);
        return toAlter.has(real) ? altered(real) : real;
      }
      if (!isObject(real) || ArrayBuffer.isView(real)) return real;
      return made.get(real) ?? copyOf(real) ?? proxyOf(real);
    };

    // Data is copied, since `structuredClone` refuses a proxy.
    const copyOf = (real: object): object | undefined => {
      const prototype = Object.getPrototypeOf(real) as object | null;
      if (prototype === Map.prototype) {
        const copy = remember(real, new Map());
        for (const [key, value] of real as Map<unknown, unknown>) copy.set(key, standIn(value));
        return copy;
      }
      if (!Array.isArray(real) && !isPlain(real)) return undefined;
      const copy = remember(real, Array.isArray(real) ? [] : (Object.create(prototype) as object));
      for (const key of Reflect.ownKeys(real)) {
        const member = Reflect.getOwnPropertyDescriptor(real, key)!;
        // An iterator that is never done would hang the trial.
        const isKept = key === "done" || (key === "length" && Array.isArray(real));
        if (member.get !== undefined) member.get = () => standIn(this.#member(real, key));
        else if (!isKept) member.value = standIn(member.value);
        Reflect.defineProperty(copy, key, member);
      }
      return copy;
    };

    const proxyOf = (real: object): object => {
      let calls = 0;
      const resultOf = (call: () => unknown): unknown => {
        const results = this.#results.get(real) ?? [];
        if (isFirst) this.#results.set(real, results).get(real)!.push(call());
        if (calls === results.length) throw new Error("This trial has taken another course than the first.");
        return standIn(results[calls++]);
      };
      const get = (_: object, key: PropertyKey): unknown => standIn(this.#member(real, key));
      // An empty target, since a proxy must not alter the members of a frozen one. A bound function has no fixed member.
      const shell: object =
        typeof real === "function" ? Object.bind(null) : Object.create(Object.getPrototypeOf(real));
      const proxy = new Proxy(shell, {
        get,
        set: () => true,
        has: (_, key) => key in real,
        ownKeys: () => Object.keys(real),
        getOwnPropertyDescriptor: (_, key) =>
          Object.hasOwn(real, key) ? { value: get(_, key), enumerable: true, configurable: true } : undefined,
        apply: (_, self, args) =>
          resultOf(() => (real as Callable).apply(original(self), args.map(original))),
        construct: (_, args) =>
          resultOf(() => Reflect.construct(real as Callable, args.map(original))) as object,
      });
      return remember(real, proxy);
    };

    return this.#dependencies.map(standIn);
  }

  /** Read once, since a getter may give another value each time. */
  #member(real: object, key: PropertyKey): unknown {
    const members = this.#members.get(real) ?? new Map<PropertyKey, unknown>();
    if (!members.has(key)) this.#members.set(real, members.set(key, Reflect.get(real, key)));
    return members.get(key);
  }
}
