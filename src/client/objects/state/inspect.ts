/** Finds the methods of a class, and refuses a class whose state could not be tracked. */
import { KvorumError } from "../../../core/errors.ts";
import type { ObjectClass } from "../types.ts";

export type Method = (this: object, ...args: unknown[]) => unknown;

/** The prototypes of the class and of those that it extends, without that of `Object`. */
function prototypesOf(Class: ObjectClass): object[] {
  const found: object[] = [];
  let prototype = Class.prototype as object;
  for (; Object.getPrototypeOf(prototype) !== null; prototype = Object.getPrototypeOf(prototype) as object)
    found.push(prototype);
  return found;
}

/** The public methods: no getters, none that every object has, and none whose name starts with `_`. */
export function methodsOf(Class: ObjectClass): Map<string, Method> {
  const members = new Map<string, unknown>();
  for (const prototype of prototypesOf(Class))
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(prototype)))
      if (!members.has(name) && !name.startsWith("_") && !(name in Object.prototype))
        members.set(name, value);
  return new Map(
    [...members].filter((member): member is [string, Method] => typeof member[1] === "function"),
  );
}

const TEXT = /\/\/.*|\/\*[^]*?\*\/|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|`(?:\\[^]|[^`\\])*`/g;

/** Without comments and strings, roughly. A `#field` that this hides makes its method throw when it runs. */
const codeOf = (source: string): string =>
  source.replace(TEXT, (text) => (text[0] === "`" ? (text.match(/\$\{[^}]*/g)?.join() ?? "") : ""));

/** Throws `bad-request`. */
export function checkClass(Class: ObjectClass, replicated: boolean): void {
  if (typeof Class !== "function" || typeof Class.prototype !== "object")
    throw new KvorumError(
      "bad-request",
      "Pass the class itself, such as Auction, and not an instance of it.",
    );
  const refuse = (problem: string): never => {
    throw new KvorumError("bad-request", `${Class.name || "The class"} ${problem}`);
  };
  for (const { constructor } of prototypesOf(Class)) {
    const source = Function.prototype.toString.call(constructor);
    if (/^function \w+\(\) \{\s*\[native code\]\s*\}$/.test(source))
      refuse(`extends ${constructor.name}, whose contents cannot be tracked. Keep one in a field instead.`);
    const hidden = /\bthis\??\.(#[\w$]+)/.exec(codeOf(source))?.[1];
    if (hidden !== undefined)
      refuse(`uses ${hidden}, which cannot be tracked or stored. Name it _${hidden.slice(1)} instead.`);
  }
  for (const [name, method] of methodsOf(Class)) {
    const kind = (method as { [Symbol.toStringTag]?: string })[Symbol.toStringTag] ?? "";
    if (name === "then") refuse("has a method then, which would make its objects look like promises.");
    if (kind.includes("Generator"))
      refuse(`has the generator ${name}. Return an array, or name it _${name}.`);
    if (replicated && kind === "AsyncFunction")
      refuse(`has the async method ${name}, but a replicated method cannot await. Use served() for that.`);
  }
}
