/** Lua CJSON 2.1.0: its settings and its encoder. */
import { formatNumber } from "../runtime/number-text.ts";
import { allocate, checkStack, perRun } from "../runtime/state.ts";
import { isIndex, type LuaFunction, LuaTable, type Value, fail } from "../runtime/table.ts";
import { isTable, typeOf } from "../runtime/values.ts";
import {
  type Arguments,
  badArgument,
  checkInt,
  checkOption,
  checkString,
  type Library,
} from "./arguments.ts";
import { JSON_ESCAPES, JSON_LEVEL_WORDS, JsonDecoder } from "./json-decoder.ts";
import { addQuoted, byByte, TextBuilder } from "./text.ts";

type Switch = boolean | "null";

class Settings {
  sparseAsObject: Switch = false;
  sparseRatio = 2;
  sparseSafe = 10;
  encodeDepth = 1000;
  decodeDepth = 1000;
  precision = 14;
  keepBuffer: Switch = true;
  encodeInvalid: Switch = false;
  decodeInvalid: Switch = true;
}

const LETTERS = new Map([...JSON_ESCAPES].map(([letter, char]) => [char, `\\${letter}`]));
const ESCAPES = byByte(
  (char, code) =>
    LETTERS.get(char) ?? (code < 32 || code === 127 ? `\\u${code.toString(16).padStart(4, "0")}` : undefined),
);

function refuse(value: Value, reason: string): never {
  return fail(`Cannot serialise ${typeOf(value)}: ${reason}`);
}

function numberText(x: number, { encodeInvalid, precision }: Settings): string {
  if (Number.isFinite(x)) return formatNumber(x, precision);
  if (encodeInvalid === false) refuse(x, "must not be NaN or Inf");
  if (encodeInvalid === "null") return "null";
  return Number.isNaN(x) ? "nan" : formatNumber(x);
}

/** The table's length as a JSON array; 0 if it is encoded as an object. */
function arrayLength(table: LuaTable, pairs: readonly Value[], settings: Settings): number {
  let length = 0;
  for (let i = 0; i < pairs.length; i += 2) {
    if (!isIndex(pairs[i])) return 0;
    length = Math.max(length, pairs[i] as number);
  }
  const { sparseRatio, sparseSafe, sparseAsObject } = settings;
  if (sparseRatio === 0 || length <= sparseSafe || length <= (pairs.length / 2) * sparseRatio) return length;
  return sparseAsObject ? 0 : refuse(table, "excessively sparse array");
}

function encodeScalar(out: TextBuilder, value: Value, settings: Settings): void {
  if (typeof value === "string") addQuoted(out, value, ESCAPES);
  else if (typeof value === "number") out.add(numberText(value, settings));
  else if (typeof value === "function") refuse(value, "type not supported");
  else out.add(typeof value === "boolean" ? String(value) : "null");
}

function encode(out: TextBuilder, value: Value, settings: Settings, depth: number): void {
  if (!isTable(value)) return encodeScalar(out, value, settings);
  if (depth > settings.encodeDepth) fail(`Cannot serialise, excessive nesting (${depth})`);
  checkStack(depth * JSON_LEVEL_WORDS);
  const pairs = value.pairsToEncode();
  allocate(8 * pairs.length);
  if (pairs.length === 0) return out.add("{}");
  const length = arrayLength(value, pairs, settings);
  for (let i = 1; i <= length; i++) {
    out.add(i === 1 ? "[" : ",");
    encode(out, value.get(i), settings, depth + 1);
  }
  if (length > 0) return out.add("]");
  for (let i = 0; i < pairs.length; i += 2) {
    const key = pairs[i];
    if (typeof key !== "string" && typeof key !== "number")
      refuse(key, "table key must be a number or string");
    out.add(i === 0 ? "{" : ",");
    addQuoted(out, typeof key === "string" ? key : numberText(key, settings), ESCAPES);
    out.add(":");
    encode(out, pairs[i + 1], settings, depth + 1);
  }
  out.add("}");
}

/** Changes a setting if its argument is given, and returns it. */
type Setter = (settings: Settings, args: Arguments, i: number) => Value;
type NameOf<T> = { [Name in keyof Settings]: Settings[Name] extends T ? Name : never }[keyof Settings];

function integer(name: NameOf<number>, min: number, max = 0x7fff_ffff): Setter {
  return (settings, args, i) => {
    const value = checkInt(args, i, settings[name]);
    if (value < min || value > max) badArgument(0, `expected integer between ${min} and ${max}`);
    return (settings[name] = value);
  };
}

function toggle(name: NameOf<Switch>, options = ["off", "on"]): Setter {
  return (settings, args, i) => {
    const given = args[i];
    if (given === undefined || typeof given === "boolean") return (settings[name] = given ?? settings[name]);
    const option = checkOption(args, i, options);
    return (settings[name] = option === "null" ? option : option === "on");
  };
}

function library(settings: () => Settings): Library {
  const configure =
    (...setters: Setter[]): LuaFunction =>
    (...args) => {
      if (args.length > setters.length) badArgument(setters.length, "found too many arguments");
      return setters.map((set, i) => set(settings(), args, i));
    };
  return {
    _NAME: "cjson",
    _VERSION: "2.1.0",
    null: null,
    encode(...args) {
      if (args.length !== 1) badArgument(0, "expected 1 argument");
      const out = new TextBuilder();
      encode(out, args[0], settings(), 1);
      return out.text;
    },
    decode(...args) {
      if (args.length !== 1) badArgument(0, "expected 1 argument");
      const { decodeDepth, decodeInvalid } = settings();
      return new JsonDecoder(checkString(args, 0), decodeDepth, decodeInvalid === true).decode();
    },
    encode_sparse_array: configure(
      toggle("sparseAsObject"),
      integer("sparseRatio", 0),
      integer("sparseSafe", 0),
    ),
    encode_max_depth: configure(integer("encodeDepth", 1)),
    decode_max_depth: configure(integer("decodeDepth", 1)),
    encode_number_precision: configure(integer("precision", 1, 14)),
    encode_keep_buffer: configure(toggle("keepBuffer")),
    encode_invalid_numbers: configure(toggle("encodeInvalid", ["off", "on", "null"])),
    decode_invalid_numbers: configure(toggle("decodeInvalid")),
    new() {
      allocate(4096);
      const own = new Settings();
      return LuaTable.of(library(() => own));
    },
  };
}

export const CJSON = library(perRun(() => new Settings()));
