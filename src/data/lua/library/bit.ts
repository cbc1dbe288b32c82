/** LuaBitOp: operations on 32 bits, with signed results. */
import type { LuaFunction } from "../runtime/table.ts";
import { newString } from "../runtime/values.ts";
import { type Arguments, checkNumber, type Library } from "./arguments.ts";

/** Adding 2^52 + 2^51 rounds a number, and leaves it in the low bits of the double. */
const BIAS = 6_755_399_441_055_744;
const view = new DataView(new ArrayBuffer(8));

function bits(args: Arguments, i: number): number {
  const x = checkNumber(args, i);
  if ((x | 0) === x || Number.isNaN(x)) return x | 0;
  view.setFloat64(0, x + BIAS);
  return view.getInt32(4);
}

function fold(combine: (a: number, b: number) => number): LuaFunction {
  return (...args) => {
    let result = bits(args, 0);
    for (let i = args.length - 1; i > 0; i--) result = combine(result, bits(args, i));
    return result;
  };
}

function shift(move: (x: number, by: number) => number): LuaFunction {
  return (...args) => move(bits(args, 0), bits(args, 1)) | 0;
}

export const BIT: Library = {
  tobit: (...args) => bits(args, 0),
  bnot: (...args) => ~bits(args, 0),
  band: fold((a, b) => a & b),
  bor: fold((a, b) => a | b),
  bxor: fold((a, b) => a ^ b),
  lshift: shift((x, by) => x << by),
  rshift: shift((x, by) => x >>> by),
  arshift: shift((x, by) => x >> by),
  rol: shift((x, by) => (x << by) | (x >>> -by)),
  ror: shift((x, by) => (x >>> by) | (x << -by)),
  bswap(...args) {
    view.setInt32(0, bits(args, 0));
    return view.getInt32(0, true);
  },
  tohex(...args) {
    const all = newString((bits(args, 0) >>> 0).toString(16).padStart(8, "0"));
    const count = args.length > 1 ? bits(args, 1) : 8;
    const digits = newString(all.slice(Math.max(0, 8 - Math.abs(count))));
    return count < 0 ? digits.toUpperCase() : digits;
  },
};
