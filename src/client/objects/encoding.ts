/**
 * Arguments and results as JSON text, with the tags of `richJson`. Unlike that codec it keeps the order of
 * members, `undefined` members and -0. Values are trees: an object that occurs twice arrives as two.
 */
import { binaryString } from "../../core/bytes.ts";
import { KvorumError } from "../../core/errors.ts";
import { restored, TAG } from "../schema/rich-json.ts";
import { refusal } from "./errors.ts";
import {
  kindOf,
  MAX_DEPTH,
  scalarText,
  tooDeep,
  UNDEFINED_TEXT,
  unstorable,
  utf8Length,
} from "./state/storable.ts";

export const DEFAULT_MAX_ARGUMENT_BYTES = 256 * 1024;

/** Throws a definite `invalid-value` or `too-large`. */
export const encodeArguments = (args: readonly unknown[], maxBytes = DEFAULT_MAX_ARGUMENT_BYTES): string =>
  encode(args, "arguments", maxBytes);

/** Throws a definite `invalid-value` or `too-large`. */
export const encodeResult = (result: unknown, maxBytes: number): string =>
  result === undefined && maxBytes >= UNDEFINED_TEXT.length
    ? UNDEFINED_TEXT
    : encode(result, "result", maxBytes);

/** Of any size. Throws a definite `invalid-value`. */
export const encodeValue = (value: unknown): string => encode(value, "result", Infinity, []);

/** Decodes arguments or a result. Throws a definite `invalid-value`. */
export function decodeValue(text: string): unknown {
  if (text === UNDEFINED_TEXT) return undefined;
  try {
    const json: unknown = JSON.parse(text);
    if (text.length > MAX_TEXT_DEPTH && isDeeper(json, MAX_TEXT_DEPTH)) throw new Error("it is too deep");
    return text.includes("$") ? restored(json) : json;
  } catch (error) {
    throw unstorable(`The encoded value cannot be read: ${(error as Error).message}`, []);
  }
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
  return refusal(new KvorumError("too-large", `${subject} ${option} (${maxBytes}). Nothing was changed.`));
}

function encode(
  root: unknown,
  what: "arguments" | "result",
  maxBytes: number,
  path: PropertyKey[] = [what],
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
    switch (kindOf(value, path)) {
      case "array":
        return list(value as unknown[]);
      case "map":
        return `{"$map":${list(value as Map<unknown, unknown>)}}`;
      case "set":
        return `{"$set":${list(value as Set<unknown>)}}`;
      case "date":
        return counted(`{"$date":${JSON.stringify(value)}}`);
      case "bytes":
        return counted(`{"$bytes":"${btoa(binaryString(value as Uint8Array))}"}`);
      case "object":
      case "dictionary": {
        const entries = Object.entries(value);
        const escape = entries.length === 1 && TAG.test(entries[0]![0]) ? "$" : "";
        const members = entries.map(
          ([name, each]) => `${JSON.stringify(escape + name)}:${member(name, each)}`,
        );
        return `${counted("{")}${members.join(",")}}`;
      }
    }
  };

  const text = write(root);
  if (text.length * 3 > maxBytes && utf8Length(text) > maxBytes) throw tooLarge(what, maxBytes);
  return text;
}
