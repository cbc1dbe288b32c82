/** Lua 5.1 for a replicated state machine: see README.md. */
export { compile, type Form, largeChunkCompiled } from "./compiler/compile.ts";
export { checkNumber, checkString } from "./library/arguments.ts";
export { coroutine, createGlobals, protectGlobals } from "./library/globals.ts";
export { formatNumber } from "./runtime/number-text.ts";
export { call, calling } from "./runtime/callbacks.ts";
export { first } from "./runtime/calls.ts";
export { ResumableRun, suspend } from "./runtime/resumable.ts";
export { run, useGlobals, type RunOptions } from "./runtime/run.ts";
export {
  allocate,
  allocatedBytes,
  charge,
  hold,
  LuaLimit,
  payForReading,
  stepsLeft,
} from "./runtime/state.ts";
export {
  type LuaFunction,
  LuaTable,
  type Results,
  type Routine,
  type Value,
  fail,
  LuaError,
} from "./runtime/table.ts";
export { toNumber, typeOf } from "./runtime/values.ts";
