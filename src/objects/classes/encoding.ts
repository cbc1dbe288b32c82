/**
 * Arguments and results as JSON text, with the tags of `richJson`. Unlike that codec it keeps the order of
 * members, `undefined` members and -0. Values are trees: an object that occurs twice arrives as two.
 *
 * A new tag would change the meaning of logged calls, so further types use contents that `richJson` refuses:
 * `{"$bytes":["Float32Array","AACAPw=="]}` and `{"$map":{"class":"Card","fields":{…}}}`. In the result of a method,
 * an instance that has or may have a `toJSON` also has `"toJSON":true`, so that a gateway of 1.4.0 without its class
 * does not send its fields.
 *
 * An instance of a class that this build does not declare is a plain object, but keeps the name of its class in all
 * but arguments, whose receiver would refuse it. So no gateway takes it for plain data.
 */
import { isPlain } from "../../client/schema/canonical-json.ts";
import { restored, TAG } from "../../client/schema/rich-json.ts";
import { dropPromises } from "../../client/user-code.ts";
import { KvorumError } from "../../core/errors.ts";
import { refusal } from "../state/errors.ts";
import { undeclaredClassOf } from "../state/parts/part.ts";
import {
  base64Text,
  binaryTypeOf,
  BUFFER,
  bytesIn,
  bytesOfBase64,
  markedType,
  viewOf,
} from "../state/values/binary.ts";
import {
  kindOf,
  MAX_DEPTH,
  scalarText,
  tooDeep,
  UNDEFINED_TEXT,
  unstorable,
  utf8Length,
} from "../state/values/storable.ts";
import {
  NO_CLASSES,
  repeatsClass,
  undeclaredNames,
  type ValueClasses,
} from "../state/values/value-classes.ts";

export const DEFAULT_MAX_ARGUMENT_BYTES = 256 * 1024;

/** Throws a definite `invalid-value` or `too-large`. */
export const encodeArguments = (
  args: readonly unknown[],
  maxBytes = DEFAULT_MAX_ARGUMENT_BYTES,
  classes = NO_CLASSES,
): string => encode(args, "arguments", maxBytes, classes);

/** Throws a definite `invalid-value` or `too-large`. */
export const encodeResult = (result: unknown, maxBytes: number, classes = NO_CLASSES): string =>
  result === undefined && maxBytes >= UNDEFINED_TEXT.length
    ? UNDEFINED_TEXT
    : encode(result, "result", maxBytes, classes, ["result"], true);

/** Encodes a value of any size. Throws a definite `invalid-value`. */
export const encodeValue = (value: unknown, classes = NO_CLASSES): string =>
  encode(value, "result", Infinity, classes, []);

/**
 * Decodes arguments or a result. Without `classes`, instances become plain objects. Throws a definite
 * `invalid-value`, also for an instance of none of the `classes` if `isStrict`.
 */
export function decodeValue(text: string, classes = NO_CLASSES, isStrict = false): unknown {
  if (text === UNDEFINED_TEXT) return undefined;
  try {
    const json: unknown = JSON.parse(text);
    if (text.length > MAX_TEXT_DEPTH && isDeeper(json, MAX_TEXT_DEPTH)) throw new Error("it is too deep");
    return text.includes("$") ? revived(json, classes, isStrict) : json;
  } catch (error) {
    throw unstorable(`The encoded value cannot be read: ${(error as Error).message}`, []);
  }
}

export function revived(json: unknown, classes: ValueClasses, isStrict: boolean): unknown {
  return restored(json, (tag, contents) => {
    if (tag === "$bytes" && typeof contents === "string")
      return viewOf(markedType(contents), bytesOfBase64(contents));
    if (tag === "$bytes" && Array.isArray(contents))
      return viewOf(String(contents[0]), bytesOfBase64(contents[1] as string));
    const { class: name, fields } = (contents ?? {}) as Record<string, unknown>;
    if (tag !== "$map" || typeof name !== "string") return undefined;
    const instance = revived(fields, classes, isStrict);
    if (typeof instance !== "object" || instance === null || !isPlain(instance)) return undefined;
    const prototype = classes.prototypeOf(name);
    if (prototype !== undefined) return Object.setPrototypeOf(instance, prototype) as object;
    if (isStrict) throw new Error(`the option classes lacks ${name}`);
    undeclaredNames.set(instance, name);
    return instance;
  });
}

/** A map takes three levels of JSON. Without a bound, the size of a copy's stack would decide the outcome. */
const MAX_TEXT_DEPTH = 3 * (MAX_DEPTH + 1);

const isDeeper = (json: unknown, levels: number): boolean =>
  typeof json === "object" &&
  json !== null &&
  (levels === 0 || Object.values(json).some((member) => isDeeper(member, levels - 1)));

export function tooLarge(what: "arguments" | "result", maxBytes: number): KvorumError {
  const [subject, option] =
    what === "result"
      ? ["The result exceeds", "maxResultBytes"]
      : ["The arguments exceed", "maxArgumentBytes"];
  return refusal(new KvorumError("too-large", `${subject} ${option} (${maxBytes}).`));
}

const NOT_A_STREAM =
  "Only an async generator method can stream. If this is one, compile it for ES2018 or later.";

function encode(
  root: unknown,
  what: "arguments" | "result",
  maxBytes: number,
  classes: ValueClasses,
  path: PropertyKey[] = [what],
  marksToJson = false,
): string {
  const ancestors: object[] = [];
  /** A lower bound of the length, which stops the work on a huge value early. */
  let written = 0;

  const counted = (text: string): string => {
    if ((written += text.length) > maxBytes) throw tooLarge(what, maxBytes);
    return text;
  };
  const member = (step: PropertyKey, value: unknown): string => {
    path.push(step);
    const text = write(value);
    path.pop();
    return text;
  };
  const list = (values: Iterable<unknown>): string => {
    let text = counted("[");
    let index = 0;
    for (const value of values) text += (index === 0 ? "" : ",") + member(index++, value);
    return `${text}]`;
  };
  const write = (value: unknown): string => {
    if (typeof value !== "object" || value === null) return counted(scalarText(value, path));
    if (ancestors.includes(value)) throw unstorable("This value contains itself.", path);
    if (ancestors.length >= MAX_DEPTH) throw tooDeep(path);
    ancestors.push(value);
    const text = writeObject(value);
    ancestors.pop();
    return text;
  };
  const writeObject = (value: object): string => {
    switch (kindOf(value, path, classes)) {
      case "array":
        return list(value as unknown[]);
      case "map":
        return `{"$map":${list(value as Map<unknown, unknown>)}}`;
      case "set":
        return `{"$set":${list(value as Set<unknown>)}}`;
      case "date":
        return counted(`{"$date":${JSON.stringify(value)}}`);
      case "bytes": {
        const type = binaryTypeOf(value)!;
        const text = base64Text(bytesIn(value as ArrayBufferView), type);
        return counted(`{"$bytes":${type === "" || type === BUFFER ? text : `["${type}",${text}]`}}`);
      }
      case "object":
      case "dictionary": {
        let entries = Object.entries(value);
        if (repeatsClass(value, "constructor", value.constructor))
          entries = entries.filter(([name]) => name !== "constructor");
        const escape = entries.length === 1 && TAG.test(entries[0]![0]) ? "$" : "";
        const members = entries.map(
          ([name, each]) => `${JSON.stringify(escape + name)}:${member(name, each)}`,
        );
        const fields = `${counted("{")}${members.join(",")}}`;
        const declared = classes.nameOf(value);
        const name = declared ?? (what === "result" ? undeclaredClassOf(value) : undefined);
        if (name === undefined) return fields;
        const isMarked = marksToJson && (declared === undefined || "toJSON" in Object.getPrototypeOf(value));
        const mark = isMarked ? `"toJSON":true,` : "";
        return `{"$map":{"class":"${name}",${mark}"fields":${fields}}}`;
      }
    }
  };

  let text: string;
  try {
    text = write(root);
  } catch (error) {
    dropPromises(root);
    if (what === "result" && Symbol.asyncIterator in Object(root)) throw unstorable(NOT_A_STREAM, []);
    throw error;
  }
  if (text.length * 3 > maxBytes && utf8Length(text) > maxBytes) throw tooLarge(what, maxBytes);
  return text;
}
