/** Lua 5.1 for a replicated state machine: see README.md. */
export { compile } from "./compiler/compile.ts";
export { checkNumber, checkString } from "./library/arguments.ts";
export { createGlobals, protectGlobals } from "./library/globals.ts";
export { formatNumber } from "./numbers/text.ts";
export { call } from "./runtime/calls.ts";
export {
  allocate,
  charge,
  fail,
  LuaError,
  LuaLimit,
  run,
  type RunOptions,
  stepsLeft,
  useGlobals,
} from "./runtime/state.ts";
export { type LuaFunction, LuaTable, type Results, type Value } from "./runtime/table.ts";
export { toNumber, typeOf } from "./runtime/values.ts";
