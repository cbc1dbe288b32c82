/** Types, conversions and metatables of values. */
import { formatNumber, parseNumber } from "./number-text.ts";
import { allocate, charge, currentSite, holdCopy, payForReading, STRING_BYTES, vm } from "./state.ts";
import { type LuaFunction, LuaTable, type Value, fail } from "./table.ts";

export const NOTHING: readonly Value[] = [];

/** Filled in by the string library. */
export const STRING_METATABLE = new LuaTable();

/** A coroutine is a function that fails when it is called, so that `isTable` needs no further test. */
export type Thread = LuaFunction & { readonly coroutine: object };

export function isThread(value: Value): value is Thread {
  return typeof value === "function" && "coroutine" in value;
}

export function typeOf(value: Value): string {
  if (value === undefined) return "nil";
  if (value === null) return "userdata";
  if (isThread(value)) return "thread";
  return typeof value === "object" ? "table" : typeof value;
}

export function isTable(value: Value): value is LuaTable {
  return typeof value === "object" && value !== null;
}

export function isTrue(value: Value): boolean {
  return value !== undefined && value !== false;
}

export function toNumber(value: Value): number | undefined {
  if (typeof value === "number") return value;
  if (typeof value !== "string") return undefined;
  charge(6 + value.length);
  payForReading(value);
  return parseNumber(value);
}

/** A string, or a number as one. */
export function toText(value: Value): string | undefined {
  if (typeof value === "string") {
    payForReading(value);
    return value;
  }
  return typeof value === "number" ? newString(formatNumber(value)) : undefined;
}

/** Charges for a string that has just been made. One that may be long is charged before it is made. */
export function newString(text: string): string {
  allocate(STRING_BYTES + text.length);
  return text;
}

/** The same text, sharing no bytes with a longer one. A direct run is short, and has no census that could overlook those. */
export function copied(text: string): string {
  return vm.isResumable && vm.options?.heldBytes !== undefined ? ` ${text}`.slice(1) : text;
}

/**
 * A substring shares the bytes of its source, and keeps them all. So under `heldBytes` it is a copy if a power of two lies
 * between their lengths. Then no part, nor a part of a part, keeps twice its length.
 */
export function partOf(text: string, start: number, end: number): string {
  const part = text.slice(start, end);
  if (vm.options?.heldBytes === undefined || Math.clz32(part.length) === Math.clz32(text.length)) return part;
  holdCopy(part.length);
  return copied(part);
}

export function slice(text: string, start: number, end: number): string {
  allocate(STRING_BYTES);
  return partOf(text, start, end);
}

export function metatableOf(value: Value): LuaTable | undefined {
  if (isTable(value)) return value.metatable;
  return typeof value === "string" ? STRING_METATABLE : undefined;
}

export function metamethod(value: Value, event: string): Value {
  return metatableOf(value)?.get(event);
}

export function failOnType(action: string, value: Value, operand?: "first" | "second"): never {
  const origin = operand && currentSite()?.[operand];
  const what = `a ${typeOf(value)} value`;
  return fail(`attempt to ${action} ${origin ? `${origin.kind} '${origin.name}' (${what})` : what}`);
}
