/** Arguments of library functions, counted from 0, with Lua's messages. */
import { toLong } from "../runtime/double-bits.ts";
import { currentSite } from "../runtime/state.ts";
import { type LuaFunction, type LuaTable, type Value, fail } from "../runtime/table.ts";
import { isTable, isThread, toNumber, toText, typeOf } from "../runtime/values.ts";
import { untilZero } from "./text.ts";

export type Arguments = readonly Value[];
export type Library = Readonly<Record<string, Value>>;

export function badArgument(i: number, problem: string): never {
  const origin = currentSite()?.first;
  const isMethod = origin?.kind === "method";
  if (isMethod && i === 0) fail(`calling '${origin.name}' on bad self (${problem})`);
  return fail(`bad argument #${isMethod ? i : i + 1} to '${origin?.name ?? "?"}' (${problem})`);
}

function badType(args: Arguments, i: number, expected: string): never {
  return badArgument(i, `${expected} expected, got ${i < args.length ? typeOf(args[i]) : "no value"}`);
}

export function checkAny(args: Arguments, i: number): Value {
  return i < args.length ? args[i] : badArgument(i, "value expected");
}

export function checkString(args: Arguments, i: number): string {
  return toText(args[i]) ?? badType(args, i, "string");
}

export function optionalString(args: Arguments, i: number, otherwise: string): string {
  return args[i] === undefined ? otherwise : checkString(args, i);
}

export function checkNumber(args: Arguments, i: number): number {
  return toNumber(args[i]) ?? badType(args, i, "number");
}

/** Reads an argument as C's `long`. */
export function checkLong(args: Arguments, i: number, otherwise?: number): number {
  return otherwise !== undefined && args[i] === undefined ? otherwise : toLong(checkNumber(args, i));
}

/** Reads an argument as C's `int`. */
export function checkInt(args: Arguments, i: number, otherwise?: number): number {
  return checkLong(args, i, otherwise) | 0;
}

export function checkTable(args: Arguments, i: number): LuaTable {
  const value = args[i];
  return isTable(value) ? value : badType(args, i, "table");
}

export function checkFunction(args: Arguments, i: number): LuaFunction {
  const value = args[i];
  return typeof value === "function" && !isThread(value) ? value : badType(args, i, "function");
}

export function checkOption(args: Arguments, i: number, options: readonly string[]): string {
  const option = untilZero(checkString(args, i));
  return options.includes(option) ? option : badArgument(i, `invalid option '${option}'`);
}
