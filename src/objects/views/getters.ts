/**
 * Sends getters that no `toJSON` declares (../gateway/SPEC.md, GV6). Nothing at run time tells a private getter
 * from a public one, so a getter may use only what the page gets anyway: it is compiled again without the variables
 * around it, and runs on a stand-in that has only the fields which are sent. One that needs more is left out.
 */
import { isScalar, join, split } from "../protocol/values.ts";
import { guarded } from "../state/determinism/guard.ts";
import { recordOf } from "../state/errors.ts";
import { gettersOf } from "../state/values/inspect.ts";

/** The nesting of getters in the values of getters. One that returns its own instance would never end. */
const MAX_DEPTH = 3;
let depth = 0;

/** What esbuild adds to the code of a getter, for `keepNames` and for a spread below ES2018. */
const HELPERS = new Map<string, unknown>([
  ["__name", (named: unknown) => named],
  ["__spreadValues", Object.assign],
  ["__spreadProps", Object.assign],
]);

/** The globals that hold nothing of the application. */
const BUILT_INS = new Set(
  (
    "Array BigInt Boolean Date Error Infinity Intl JSON Map Math NaN Number Object RangeError RegExp Set String Symbol " +
    "TypeError decodeURIComponent encodeURIComponent isFinite isNaN parseFloat parseInt undefined"
  ).split(" "),
);

/** What the running getter has asked for in vain. It is left out even if it catches the error. */
let lacked: string | null = null;

function lack(what: string): never {
  throw new Error(`it uses ${(lacked ??= what)}`);
}

const NO_VARIABLES = new Proxy(
  {},
  {
    has: (_, name) => !BUILT_INS.has(name as string),
    get: (_, name) =>
      typeof name === "symbol" ? undefined : (HELPERS.get(name) ?? lack(`the outer variable ${name}`)),
    set: (_, name) => lack(`the outer variable ${String(name)}`),
  },
);

/** The prototypes of stand-ins by those of their classes, and the other way round. */
const sealed = new WeakMap<object, object>();
const unsealed = new WeakMap<object, object>();
const announced = new WeakSet<object>();
const warned = new WeakMap<object, Set<string>>();

/** A getter's value may hold stand-ins. */
function prototypeOf(value: object): object | null {
  const prototype = Object.getPrototypeOf(value) as object | null;
  return prototype && (unsealed.get(prototype) ?? prototype);
}

const isOfClass = (prototype: object | null): prototype is object =>
  prototype !== null && Object.getPrototypeOf(prototype) !== null;

/** The fields of an instance, what `copy` makes of the value of each getter, and the names of those left out. */
export function withUndeclaredGetters(instance: object, copy: (value: unknown) => unknown): unknown {
  const prototype = prototypeOf(instance)!;
  if (depth >= MAX_DEPTH || gettersOf(prototype).length === 0) return instance;
  const leftOut: string[] = [];
  const values: [string, unknown][] = [];
  const outer = lacked;
  for (const name of gettersOf(prototype).filter((each) => !Object.hasOwn(instance, each))) {
    lacked = null;
    depth++;
    try {
      const value = guarded(() => copy(Reflect.get(standIn(instance, new Map()) as object, name)));
      if (lacked !== null) lack(lacked);
      values.push([name, value]);
    } catch (error) {
      leftOut.push(name);
      warnOnce(prototype, name, error);
    } finally {
      depth--;
    }
  }
  lacked = outer;
  if (values.length > 0) announceOnce(prototype, leftOut);
  return join("instance", [{ ...instance }, Object.fromEntries(values), leftOut]);
}

/** Also in production, where a bundler may have copied a secret constant into a getter. */
function announceOnce(prototype: object, leftOut: readonly string[]): void {
  if (announced.has(prototype)) return;
  announced.add(prototype);
  // Another instance may take a path through the getter that needs nothing else.
  const names = gettersOf(prototype).map((name) => (leftOut.includes(name) ? `perhaps ${name}` : name));
  console.warn(
    `kvorum: pages get these getters of ${prototype.constructor.name}, even if private: ${names.join(", ")}. ` +
      `Declare what they get in a toJSON, and give served() or replicated() the option getters: "declared".`,
  );
}

function warnOnce(prototype: object, getter: string, error: unknown): void {
  const names = warned.get(prototype) ?? new Set<string>();
  if (names.has(getter)) return;
  warned.set(prototype, names.add(getter));
  const { code, message } = recordOf(error);
  const why = code === "nondeterministic" ? "it uses the time or random numbers" : message;
  console.warn(
    `kvorum: pages do not get the getter ${getter} of ${prototype.constructor.name}: ${why}. To send it, write a toJSON.`,
  );
}

/** A copy whose fields are made when they are read. `made` keeps one object one. */
function standIn(value: unknown, made: Map<unknown, unknown>): unknown {
  if (isScalar(value) || typeof value !== "object") return value;
  if (value instanceof Date || ArrayBuffer.isView(value)) return value;
  if (made.has(value)) return made.get(value);
  const prototype = prototypeOf(value);
  const [kind, slots] = split(value);
  if (kind !== "object" && isOfClass(Object.getPrototypeOf(prototype) as object | null))
    lack("a subclass of a built-in class");
  if (made.size > 0 && "toJSON" in value) lack("an object with a toJSON");
  if (kind !== "object") {
    made.set(value, null);
    const members = Array.from(slots, (slot) => standIn(slot, made));
    return made.set(value, join(kind, members)).get(value);
  }
  const copy = Object.create(sealedOf(prototype)) as object;
  for (const name of Object.getOwnPropertyNames(value)) {
    const enumerable = Object.prototype.propertyIsEnumerable.call(value, name);
    const get = (): unknown =>
      enumerable ? standIn(Reflect.get(value, name), made) : lack(`the hidden field ${name}`);
    Object.defineProperty(copy, name, { enumerable, get });
  }
  made.set(value, copy);
  return copy;
}

/** The methods and getters of a class, without their access to anything else. */
function sealedOf(prototype: object | null): object | null {
  if (!isOfClass(prototype)) return prototype;
  if (sealed.has(prototype)) return sealed.get(prototype)!;
  const parent = sealedOf(Object.getPrototypeOf(prototype) as object);
  const copy = Object.create(parent) as object;
  for (const name of Reflect.ownKeys(prototype)) {
    const { get, value } = Object.getOwnPropertyDescriptor(prototype, name) as Record<string, unknown>;
    const code = name === "constructor" ? null : compiled(get ?? value, parent);
    const refuse = (): never => lack(`${String(name)}, which has #private members or is no method`);
    Object.defineProperty(
      copy,
      name,
      code === null ? { get: refuse } : get ? { get: code } : { value: code },
    );
  }
  sealed.set(prototype, copy);
  unsealed.set(copy, prototype);
  return copy;
}

/** Null unless it is a method or a getter that compiles outside its class. `parent` is for its `super`. */
function compiled(member: unknown, parent: object | null): (() => unknown) | null {
  if (typeof member !== "function") return null;
  const outer = lacked;
  try {
    // Compiled to ES5, a member is a function expression.
    const code = String(member).replace(/^function\b/, "member: $&");
    const source = `with (scope) return (() => { "use strict"; return { __proto__: this.parent, ${code} }; })();`;
    // oxlint-disable-next-line no-new-func, typescript/no-implied-eval -- The source is the program's own.
    const compile = new Function("scope", source) as (scope: object) => object;
    const holder = compile.call({ parent }, NO_VARIABLES);
    const { get, value } = Object.getOwnPropertyDescriptor(holder, Reflect.ownKeys(holder)[0]!) as Record<
      string,
      () => unknown
    >;
    return get ?? value!;
  } catch {
    // What a computed name lacks says nothing about the running getter.
    lacked = outer;
    return null;
  }
}
