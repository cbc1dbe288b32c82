/** Finds the methods of a class, and refuses a class whose state could not be tracked. */
import { KvorumError } from "../../../core/errors.ts";
import { type ValueClass, ValueClasses } from "./value-classes.ts";
import { needsWeakEntry } from "./weak-state.ts";

export type Method = (this: object, ...args: unknown[]) => unknown;

/** The prototypes of the class and of those that it extends, without that of `Object`. */
function prototypesOf(Class: ValueClass): object[] {
  const found: object[] = [];
  let prototype = Class.prototype;
  for (; Object.getPrototypeOf(prototype) !== null; prototype = Object.getPrototypeOf(prototype) as object)
    found.push(prototype);
  return found;
}

/** The methods, without getters and those that every object has. */
export function methodsOf(Class: ValueClass): Map<string, Method> {
  const members = new Map<string, unknown>();
  for (const prototype of prototypesOf(Class))
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(prototype)))
      if (!members.has(name) && !(name in Object.prototype)) members.set(name, value);
  return new Map(
    [...members].filter((member): member is [string, Method] => typeof member[1] === "function"),
  );
}

const COMMENT = /\/\/.*|\/\*[^]*?\*\//;
const STRING = /"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|`(?:\\[^]|[^`\\])*`/;
/** A slash begins a regular expression where no operand precedes it. */
const PATTERN = /\/(?<=(?:[(,=:[!&|?{;>]|\breturn)\s*\/)(?:\\.|\[(?:\\.|[^\]\\\n])*\]|[^/[\\\n])+\//;
const TEXT = /* @__PURE__ */ (() =>
  new RegExp(`${COMMENT.source}|${STRING.source}|${PATTERN.source}`, "g"))();

/** Without comments and literals, roughly. A `#field` that this hides makes its method throw when it runs. */
export const codeOf = (source: string): string =>
  source.replace(TEXT, (text) => (text[0] === "`" ? (text.match(/\$\{[^}]*/g)?.join() ?? "") : ""));

export const kindOfMethod = (method: Method | undefined): string =>
  (method as { [Symbol.toStringTag]?: string } | undefined)?.[Symbol.toStringTag] ?? "";

const sourceOf = ({ constructor }: object): string => Function.prototype.toString.call(constructor);

export const sourceOfClass = (Class: ValueClass): string => prototypesOf(Class).map(sourceOf).join("\n");

/** The code of the class and of those that it extends. */
export const codeOfClass = (Class: ValueClass): string =>
  prototypesOf(Class).map(sourceOf).map(codeOf).join("\n");

/** A class without a constructor of its own passes its arguments on. */
export const parameterCount = (Class: ValueClass): number =>
  Math.max(0, ...prototypesOf(Class).map(({ constructor }) => constructor.length));

export const extendsClass = (Class: ValueClass, name: string): boolean =>
  prototypesOf(Class).some(({ constructor }) => constructor.name === name);

export function refuseClass(Class: ValueClass, problem: string): never {
  throw new KvorumError("bad-request", `${Class.name || "The class"} ${problem}`);
}

const isClass = (value: unknown): boolean =>
  typeof value === "function" && typeof value.prototype === "object";

/** The name of the built-in class that this one is or extends. */
export const builtInBaseOf = (Class: ValueClass): string | undefined =>
  prototypesOf(Class).find(
    (prototype) =>
      Object.hasOwn(prototype, "constructor") &&
      /^function \w+\(\) \{\s*\[native code\]\s*\}$/.test(sourceOf(prototype)),
  )?.constructor.name;

export const privateMemberOf = (Class: ValueClass): string | undefined =>
  /\bthis\??\.(#[\w$]+)/.exec(codeOfClass(Class))?.[1];

function checkTrackable(Class: ValueClass): void {
  const base = builtInBaseOf(Class);
  if (base !== undefined)
    refuseClass(Class, `extends ${base}, whose contents cannot be tracked. Keep one in a field instead.`);
  const hidden = privateMemberOf(Class);
  if (hidden !== undefined)
    refuseClass(
      Class,
      `uses ${hidden}, which cannot be tracked or stored. Name it _${hidden.slice(1)} instead.`,
    );
}

/** Whether the methods need what the constructor has attached to `this`, in a weak collection or a hidden property. */
function usesPrivates(Class: ValueClass, isProperty: boolean): boolean {
  const methods = prototypesOf(Class)
    .flatMap((prototype) => Object.entries(Object.getOwnPropertyDescriptors(prototype)))
    .flatMap(([name, member]): unknown[] => (name === "constructor" ? [] : Object.values(member)))
    .filter((member) => typeof member === "function")
    .map(String);
  if (!methods.some((method) => /\bthis\b(?!\s*[.[])/.test(codeOf(method)))) return false;
  const rest = methods.reduce(
    (text, method) => text.replace(method, ""),
    prototypesOf(Class).map(sourceOf).join("\n"),
  );
  return isProperty || needsWeakEntry([rest, ...methods].join("\n"), codeOf(rest), methods.map(codeOf));
}

/**
 * Runs `construct`, and refuses the class if it has `#private` members that a compiler has rewritten. Those
 * become entries of weak collections, or in loose modes hidden properties, whatever a minifier calls them.
 */
export function refusingPrivates<R>(Class: ValueClass, construct: () => R): R {
  const attachedBy = new Set<string>();
  const watch = (holder: object, name: string, isPrivate: (key: unknown) => boolean): (() => void) => {
    const real = Reflect.get(holder, name) as Method;
    Reflect.set(holder, name, function (this: object, ...args: unknown[]) {
      if (Object.prototype.isPrototypeOf.call(Class.prototype, args[0] as object) && isPrivate(args[1]))
        attachedBy.add(name);
      return real.apply(this, args);
    });
    return () => void Reflect.set(holder, name, real);
  };
  const restorers = [
    watch(WeakMap.prototype, "set", () => true),
    watch(WeakSet.prototype, "add", () => true),
    watch(Object, "defineProperty", (key) => String(key).startsWith("__private_")),
  ];
  try {
    return construct();
  } finally {
    for (const restore of restorers) restore();
    if (attachedBy.size > 0 && usesPrivates(Class, attachedBy.has("defineProperty")))
      refuseClass(
        Class,
        "has #private members that a compiler has rewritten, or keeps state in a WeakMap. Neither can be tracked or stored. Write _name instead of #name.",
      );
  }
}

/** Checks the option `classes`. Throws `bad-request`. */
export function valueClassesOf(classes: Readonly<Record<string, ValueClass>> = {}): ValueClasses {
  const isNamed = ([name, Class]: [string, unknown]): boolean =>
    /^[A-Za-z_$][\w$.]*$/.test(name) && isClass(Class);
  if (typeof classes !== "object" || classes === null || !Object.entries(classes).every(isNamed))
    throw new KvorumError(
      "bad-request",
      "classes is an object of classes under ASCII names, such as { Card, Money }.",
    );
  for (const Class of Object.values(classes)) {
    // Some libraries give the member to each instance instead, and their methods need it in a rebuilt one too.
    if (!Object.hasOwn(Class.prototype, "constructor"))
      Reflect.defineProperty(Class.prototype, "constructor", {
        value: Class,
        writable: true,
        configurable: true,
      });
    checkTrackable(Class);
    refusingPrivates(Class, () => {
      try {
        void new (Class as new () => object)();
      } catch {
        // It needs arguments. Private members are set up before the body of a constructor can miss them.
      }
    });
  }
  return new ValueClasses(classes);
}

/** Throws `bad-request`. */
export function checkClass(Class: ValueClass): void {
  if (!isClass(Class))
    throw new KvorumError(
      "bad-request",
      "Pass the class itself, such as Auction, and not an instance of it.",
    );
  checkTrackable(Class);
  if (methodsOf(Class).has("then"))
    refuseClass(Class, "has a method then, which would make its objects look like promises.");
}

/** Throws `bad-request` for a method that callers could not call. */
export function checkCallable(Class: ValueClass, name: string, method: Method, replicated: boolean): void {
  const kind = kindOfMethod(method);
  if (kind === "GeneratorFunction")
    refuseClass(Class, `has the generator ${name}. Return an array, or name it _${name}.`);
  if (replicated && kind.startsWith("Async"))
    refuseClass(
      Class,
      `has the async ${kind === "AsyncFunction" ? "method" : "generator"} ${name}, but a replicated method cannot await. Use served() for that.`,
    );
}
