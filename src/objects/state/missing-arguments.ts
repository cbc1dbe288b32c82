/** Reads from the source of a class whether it needs a dependency, so that `serve` can refuse to run without it. */
import { KvorumError } from "../../core/errors.ts";
import { codeOfClass, parameterCount } from "./values/inspect.ts";
import type { ValueClass } from "./values/value-classes.ts";

type Fields = ReadonlyMap<string, unknown>;

/** Refuses a field that just keeps an argument, and that is used without a check. Others may be optional. */
export function missingArgument(
  Class: ValueClass,
  dependencies: readonly unknown[],
  fieldsWith: (args: readonly unknown[]) => Fields,
  advice: string,
): KvorumError | null {
  const marker = {};
  const args = Array.from({ length: parameterCount(Class) }, (_, at) => dependencies[at] ?? marker);
  const actual = fieldsWith(dependencies);
  let marked: Fields;
  try {
    marked = fieldsWith(args);
  } catch {
    // It looks at its arguments, and was content without them.
    return null;
  }
  const mentions = [...codeOfClass(Class).matchAll(/\bthis\.([\w$]+)\s*([.(]?)/g)];
  const field = [...marked.keys()].find((name) => {
    const own = mentions.filter((mention) => mention[1] === name);
    const isUnchecked = own.length > 1 && own.filter((mention) => mention[2] === "").length === 1;
    return marked.get(name) === marker && actual.get(name) === undefined && isUnchecked;
  });
  if (field === undefined) return null;
  return new KvorumError(
    "bad-request",
    `The methods of ${Class.name || "the class"} use this.${field}, an argument of its constructor that is missing. ${advice}`,
  );
}
