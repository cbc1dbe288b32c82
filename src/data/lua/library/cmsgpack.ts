/** MessagePack as lua-cmsgpack 0.4.0 has it: without the types bin and ext. */
import { floatBytes, integerBytes, readFloat, readInteger, TWO_32, TWO_63 } from "../runtime/double-bits.ts";
import { allocate, charge, checkStack, MAX_RESULTS } from "../runtime/state.ts";
import { LuaTable, type Value, fail } from "../runtime/table.ts";
import { isTable, slice } from "../runtime/values.ts";
import { type Arguments, badArgument, checkInt, checkString, type Library } from "./arguments.ts";
import { TextBuilder } from "./text.ts";

/** Tables below this depth are packed as nil, which also ends cycles. */
const MAX_PACKED_DEPTH = 16;
const LEVEL_WORDS = 48;

/** The first byte of a value. Each wider form of a type follows the narrowest. */
const TAG = {
  fixmap: 0x80,
  fixarray: 0x90,
  fixstr: 0xa0,
  nil: 0xc0,
  false: 0xc2,
  true: 0xc3,
  float32: 0xca,
  float64: 0xcb,
  uint8: 0xcc,
  int8: 0xd0,
  str8: 0xd9,
  array16: 0xdc,
  map16: 0xde,
  negative: 0xe0,
};

const char = String.fromCharCode;

/** The narrowest form that holds the integer, from that of `size` bytes on. */
function tagged(tag: number, size: number, integer: number): string {
  const range = size === 4 ? TWO_32 : 1 << (8 * size);
  const fits = size === 8 || (integer < range && integer >= -range / 2);
  charge(size);
  return fits ? char(tag) + integerBytes(integer, size) : tagged(tag + 1, 2 * size, integer);
}

function packNumber(x: number): string {
  if (Number.isInteger(x) && x >= -TWO_63 && x < TWO_63) {
    return x >= -32 && x < 128 ? char(x & 0xff) : tagged(x < 0 ? TAG.int8 : TAG.uint8, 1, x);
  }
  charge(12);
  return Math.fround(x) === x ? char(TAG.float32) + floatBytes(x, 4) : char(TAG.float64) + floatBytes(x, 8);
}

function pack(out: TextBuilder, value: Value, depth: number): void {
  if (typeof value === "string") {
    out.add(value.length < 32 ? char(TAG.fixstr + value.length) : tagged(TAG.str8, 1, value.length));
    out.add(value);
  } else if (typeof value === "number") out.add(packNumber(value));
  else if (typeof value === "boolean") out.add(char(value ? TAG.true : TAG.false));
  else if (isTable(value) && depth < MAX_PACKED_DEPTH) packTable(out, value, depth + 1);
  else out.add(char(TAG.nil));
}

function packTable(out: TextBuilder, table: LuaTable, depth: number): void {
  const pairs = table.pairsToEncode();
  allocate(8 * pairs.length);
  const count = pairs.length / 2;
  const isArray = count === table.length && !table.array.includes(undefined);
  if (count < 16) out.add(char((isArray ? TAG.fixarray : TAG.fixmap) + count));
  else out.add(tagged(isArray ? TAG.array16 : TAG.map16, 2, count));
  for (const value of isArray ? table.array : pairs) pack(out, value, depth);
}

class Unpacker {
  readonly #bytes: string;
  at: number;

  constructor(bytes: string, at: number) {
    this.#bytes = bytes;
    this.at = at;
  }

  /** Up to `limit` values, appended to `values`. */
  read(values: Value[], limit: number): Value[] {
    for (let count = 0; count < limit && this.at < this.#bytes.length; count++) {
      if (values.push(this.#value(1)) >= MAX_RESULTS) {
        fail("stack overflow (too many return values at once; use unpack_one or unpack_limit instead.)");
      }
    }
    return values;
  }

  /** Returns where the bytes start. */
  #skip(size: number): number {
    if (size > this.#bytes.length - this.at) fail("Missing bytes in input.");
    this.at += size;
    return this.at - size;
  }

  #integer(size: number, signed = false): number {
    return readInteger(this.#bytes, this.#skip(size), size, signed);
  }

  #string(size: number): string {
    return slice(this.#bytes, this.#skip(size), this.at);
  }

  #value(depth: number): Value {
    charge(3);
    const tag = this.#bytes.charCodeAt(this.#skip(1));
    if (tag < TAG.fixmap) return tag;
    if (tag < TAG.fixarray) return this.#map(tag - TAG.fixmap, depth);
    if (tag < TAG.fixstr) return this.#array(tag - TAG.fixarray, depth);
    if (tag < TAG.nil) return this.#string(tag - TAG.fixstr);
    if (tag === TAG.nil) return undefined;
    if (tag === TAG.false || tag === TAG.true) return tag === TAG.true;
    if (tag >= TAG.negative) return tag - 256;
    if (tag >= TAG.map16) return this.#map(this.#integer(2 << (tag - TAG.map16)), depth);
    if (tag >= TAG.array16) return this.#array(this.#integer(2 << (tag - TAG.array16)), depth);
    if (tag >= TAG.str8) return this.#string(this.#integer(1 << (tag - TAG.str8)));
    if (tag < TAG.float32 || tag > TAG.int8 + 3) fail("Bad data format in input.");
    const size = 1 << (tag & 3);
    // Redis reads all integers of 64 bits as signed.
    if (tag >= TAG.uint8) return this.#integer(size, tag >= TAG.int8 || size === 8);
    return readFloat(this.#bytes, this.#skip(size), size);
  }

  #array(count: number, depth: number): LuaTable {
    checkStack(depth * LEVEL_WORDS);
    const values: Value[] = [];
    for (let i = 0; i < count; i++) {
      allocate(8);
      values.push(this.#value(depth + 1));
    }
    return new LuaTable(values);
  }

  #map(count: number, depth: number): LuaTable {
    checkStack(depth * LEVEL_WORDS);
    const table = new LuaTable();
    for (let i = 0; i < count; i++) table.define(this.#value(depth + 1), this.#value(depth + 1));
    return table;
  }
}

/** The offset of the rest, or -1, and then the values. With neither limit nor offset: just all values. */
function unpack(args: Arguments, limit: number, offset: number): Value[] {
  const bytes = checkString(args, 0);
  // Redis does print the length here, and calls it the limit.
  if (offset < 0 || limit < 0)
    fail(`Invalid request to unpack with offset of ${offset} and limit of ${bytes.length}.`);
  if (offset > bytes.length) fail(`Start offset ${offset} greater than input length ${bytes.length}.`);
  const unpacker = new Unpacker(bytes, offset);
  if (limit === 0 && offset === 0) return unpacker.read([], bytes.length);
  const results = unpacker.read([-1], limit);
  if (unpacker.at < bytes.length) results[0] = unpacker.at;
  return results;
}

export const CMSGPACK: Library = {
  _NAME: "cmsgpack",
  _VERSION: "lua-cmsgpack 0.4.0",
  pack(...args) {
    if (args.length === 0) badArgument(-1, "MessagePack pack needs input.");
    const out = new TextBuilder();
    for (const value of args) pack(out, value, 0);
    return out.text;
  },
  unpack: (...args) => unpack(args, 0, 0),
  unpack_one: (...args) => unpack(args, 1, checkInt(args, 1, 0)),
  unpack_limit: (...args) => unpack(args, checkInt(args, 1), checkInt(args, 2, 0)),
};
