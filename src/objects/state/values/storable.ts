/** Which values a state, an argument or a result may hold, and the text of those that are not objects. */
import { invalidValue, type InvalidValueError } from "../../../client/errors.ts";
import { isPlain, richKindOf } from "../../../client/schema/canonical-json.ts";
import { dropPromises } from "../../../client/user-code.ts";
import { KvorumError } from "../../../core/errors.ts";
import { refusal } from "../errors.ts";
import { binaryTypeOf } from "./binary.ts";
import { builtInBaseOf, privateMemberOf } from "./inspect.ts";
import { isTable } from "./table-field.ts";
import { NO_CLASSES } from "./value-classes.ts";

/** A dictionary is an object without a prototype. */
export type Kind = "object" | "dictionary" | "array" | "map" | "set" | "date" | "bytes";

export type Path = readonly PropertyKey[];

/** The deepest argument or result. */
export const MAX_DEPTH = 200;

export const UNDEFINED_TEXT = '{"$undefined":null}';

const NOT_PLAIN = /[^ !#-[\]-~]/;

const RICH_KINDS = { Date: "date", Map: "map", Set: "set", Uint8Array: "bytes" } as const;

export const unstorable = (cause: string, path: Path): InvalidValueError =>
  refusal(invalidValue(cause, [...path]));

export const symbolKey = (key: symbol): InvalidValueError =>
  unstorable("A member whose key is a symbol cannot be stored.", [key]);

export const tooDeep = (path: Path): InvalidValueError =>
  unstorable(`This is nested deeper than ${MAX_DEPTH} levels.`, path.slice(0, 3));

export const stateTooLarge = (what: string, maxBytes: number): KvorumError =>
  refusal(new KvorumError("too-large", `${what}, more than maxStateBytes (${maxBytes}).`));

/** Refuses an array before its holes are walked, as after `list[userId] = user`. */
export function checkLength(length: number, maxBytes: number): void {
  if (2 * length > maxBytes)
    throw stateTooLarge(`An array of length ${length} takes at least ${2 * length} bytes`, maxBytes);
}

/** Throws `invalid-value` for an instance of any other class. */
export function kindOf(value: object, path: Path, classes = NO_CLASSES): Kind {
  const prototype = Object.getPrototypeOf(value) as object | null;
  if (prototype === null) return "dictionary";
  // `Array.prototype` is an array in every realm, and the prototype of a subclass is not.
  if (Array.isArray(value) && Array.isArray(prototype)) return "array";
  if (isPlain(value) || classes.nameOf(value) !== undefined) return "object";
  if (binaryTypeOf(value) !== undefined) return "bytes";
  const rich = richKindOf(value);
  if (rich !== null) return RICH_KINDS[rich];
  if (value instanceof Promise) dropPromises(value);
  if (isTable(value))
    throw unstorable(
      "A table is a field of a served class, and cannot be copied, nested or replicated. Read its rows.",
      path,
    );
  const name = value.constructor?.name || "a class";
  throw unstorable(`An instance of ${name} cannot be stored. ${adviceFor(name, prototype)}`, path);
}

function adviceFor(name: string, prototype: object): string {
  const base = builtInBaseOf({ name, prototype });
  if (base === "Promise") return "Await it first.";
  if (base === "Float16Array") return "Not every process that loads it has that type. Use a Float32Array.";
  if (base !== name && /^(Date|Map|Set|\w*Array)$/.test(base ?? "")) return `Copy it into a plain ${base}.`;
  if (base !== undefined || Reflect.get(globalThis, name) === prototype.constructor)
    return "Use plain objects, arrays, Map, Set, Date or typed arrays.";
  const advice =
    privateMemberOf({ name, prototype }) === undefined
      ? `Declare it with { classes: { ${name} } }`
      : "It has #private members. Store its data";
  return `${advice}, or keep it in a field that the option transient lists.`;
}

/** Whether each character takes one byte in JSON. */
export const isPlainText = (text: string): boolean => !NOT_PLAIN.test(text);

/** Null unless `next` begins with `old`. Comparing a slice is many times faster than `startsWith`. */
export const appendedText = (old: string, next: string): string | null =>
  // oxlint-disable-next-line typescript/prefer-string-starts-ends-with -- See above.
  next.slice(0, old.length) === old ? next.slice(old.length) : null;

/** JSON, with the tags of `richJson`. Throws `invalid-value` for a function or a symbol. */
export function scalarText(value: unknown, path: Path = []): string {
  switch (typeof value) {
    case "string":
      return isPlainText(value) ? `"${value}"` : JSON.stringify(value);
    case "number":
      if (!Number.isFinite(value)) return `{"$number":"${value}"}`;
      return Object.is(value, -0) ? "-0" : String(value);
    case "bigint":
      return `{"$bigint":"${value}"}`;
    case "undefined":
      return UNDEFINED_TEXT;
    case "function":
    case "symbol":
      throw unstorable(`A ${typeof value} cannot be stored.`, path);
    default:
      return JSON.stringify(value);
  }
}

/** The bytes of well-formed text in UTF-8. */
export function utf8Length(text: string): number {
  let bytes = text.length;
  if (!/[\u0080-\uffff]/.test(text)) return bytes;
  for (let at = 0; at < text.length; at++) {
    const unit = text.charCodeAt(at);
    if (unit >= 0x80) bytes += unit < 0x800 || (unit & 0xf800) === 0xd800 ? 1 : 2;
  }
  return bytes;
}
