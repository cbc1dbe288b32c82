/** Lua's base library. */
import { compile } from "../compiler/compile.ts";
import { skipSpace } from "../runtime/number-text.ts";
import { call, startCall } from "../runtime/callbacks.ts";
import { all, extend } from "../runtime/calls.ts";
import { lookUp, rawEqual } from "../runtime/operators.ts";
import { suspendable, waits } from "../runtime/routines.ts";
import {
  allocate,
  charge,
  checkStack,
  type Frame,
  MAX_RESULTS,
  perRun,
  pin,
  position,
  STACK_WORDS,
  vm,
} from "../runtime/state.ts";
import { READ_ONLY, type Results, type Routine, type Value, fail, LuaError } from "../runtime/table.ts";
import {
  copied,
  isTable,
  isTrue,
  metamethod,
  metatableOf,
  newString,
  NOTHING,
  toNumber,
  toText,
  typeOf,
} from "../runtime/values.ts";
import {
  type Arguments,
  badArgument,
  checkAny,
  checkFunction,
  checkInt,
  checkOption,
  checkString,
  checkTable,
  type Library,
  optionalString,
} from "./arguments.ts";
import { TextBuilder, untilZero } from "./text.ts";

const CATCH_STEPS = 400;
const COMPILE_STEPS = 10_000;
const COMPILE_STEPS_PER_BYTE = 400;
const COMPILED_BYTES_PER_BYTE = 200;
const LARGEST_UNSIGNED = (1n << 64n) - 1n;
const COLLECTOR_OPTIONS = ["collect", "count", "step", "stop", "restart", "setpause", "setstepmul"];

/** Tables and functions are numbered in the order in which a run prints them. */
const addresses = perRun(() => ({ count: 0, texts: new WeakMap<object, string>() }));

function tostring(...args: Value[]): Value {
  const value = checkAny(args, 0);
  const text = toText(value);
  if (text !== undefined) return text;
  if (value === undefined) return "nil";
  if (value === null) return "userdata: (nil)";
  if (typeof value === "boolean") return String(value);
  const handler = metamethod(value, "__tostring");
  if (handler !== undefined) return call(handler, [value])[0];
  return addressOf(value as object);
}

function addressOf(value: object): Value {
  const known = addresses();
  (known.texts.has(value) ? allocate : pin)(160);
  if (!known.texts.has(value))
    known.texts.set(value, `${typeOf(value as Value)}: 0x${(++known.count).toString(16).padStart(8, "0")}`);
  return known.texts.get(value);
}

/** As C's `strtoul`. */
function parseInBase(text: string, base: number): Value {
  charge(20 + 10 * text.length);
  let at = skipSpace(text, 0);
  const sign = text[at];
  if (sign === "-" || sign === "+") at++;
  if (base === 16 && text.slice(at, at + 2).toLowerCase() === "0x") at += 2;
  const start = at;
  let value = 0n;
  for (; at < text.length; at++) {
    const digit = Number.parseInt(text[at]!, base);
    if (Number.isNaN(digit)) break;
    if (value <= LARGEST_UNSIGNED) value = value * BigInt(base) + BigInt(digit);
  }
  if (at === start || skipSpace(text, at) < text.length) return undefined;
  return Number(
    value > LARGEST_UNSIGNED ? LARGEST_UNSIGNED : BigInt.asUintN(64, sign === "-" ? -value : value),
  );
}

/** Handles what was thrown in a call from `frame`. Limits and the host's exceptions are thrown on. */
export function caught(error: unknown, frame: Frame): LuaError {
  if (!(error instanceof LuaError)) throw error;
  charge(CATCH_STEPS + Math.max(0, vm.frame.words - frame.words));
  if (typeof error.value === "string") newString(error.value);
  vm.frame = frame;
  return error;
}

function* attempt(target: Value, args: Arguments): Generator<Results, readonly Value[] | LuaError, Results> {
  const { frame } = vm;
  try {
    const started = startCall(target, args);
    return all(waits(started) ? yield started : started);
  } catch (error) {
    return caught(error, frame);
  }
}

function* pcall(args: Arguments): Routine {
  const outcome = yield* attempt(checkAny(args, 0), args.slice(1));
  if (!(outcome instanceof LuaError)) return extend([true], outcome);
  // Redis 7 raises command errors as tables, but its pcall still gives scripts the error text.
  const text = isTable(outcome.value) ? lookUp(outcome.value, "err") : undefined;
  return [false, typeof text === "string" || typeof text === "number" ? text : outcome.value];
}

function* xpcall(args: Arguments): Routine {
  const handler = checkAny(args, 1);
  const outcome = yield* attempt(args[0], NOTHING);
  if (!(outcome instanceof LuaError)) return extend([true], outcome);
  const handled = yield* attempt(handler, [outcome.value]);
  return [false, handled instanceof LuaError ? "error in error handling" : handled[0]];
}

/** Lua shortens the name to fit a buffer, which is longer for syntax errors. */
function chunkName(given: string, room: number): string {
  const name = untilZero(given);
  if (name.startsWith("=")) return name.slice(1, room);
  if (name.startsWith("@")) return name.length > room - 7 ? `...${name.slice(8 - room)}` : name.slice(1);
  const shown = name.slice(0, room - 17).split(/[\r\n]/, 1)[0]!;
  return `[string "${shown}${shown.length < name.length ? "..." : ""}"]`;
}

function load(read: () => string, name: string): Results {
  const { frame } = vm;
  try {
    const source = read();
    charge(COMPILE_STEPS + COMPILE_STEPS_PER_BYTE * source.length);
    pin(COMPILED_BYTES_PER_BYTE * (20 + source.length));
    checkStack(STACK_WORDS / 4);
    const form = vm.isResumable ? "resumable" : "direct";
    return compile(source, copied(chunkName(name, 60)), form, chunkName(name, 80));
  } catch (error) {
    return [undefined, caught(error, frame).value];
  }
}

function readPieces(reader: Value): string {
  const source = new TextBuilder();
  for (;;) {
    const [piece] = call(reader, NOTHING);
    if (piece === undefined || piece === "") return source.text;
    source.add(toText(piece) ?? fail("reader function must return a string"));
  }
}

function allocatedKib(): number {
  return (vm.options!.memoryBytes - vm.bytes) / 1024;
}

function next(...args: Value[]): Results {
  return checkTable(args, 0).next(args[1]);
}

function nextIndex(...args: Value[]): Results {
  const i = checkInt(args, 1) + 1;
  const value = checkTable(args, 0).get(i);
  return value === undefined ? NOTHING : [i, value];
}

function unpack(...args: Arguments): Results {
  const table = checkTable(args, 0);
  const from = checkInt(args, 1, 1);
  const to = checkInt(args, 2, table.length);
  if (from > to) return NOTHING;
  if (to - from + 1 + args.length > MAX_RESULTS) fail("too many results to unpack");
  charge(to - from);
  const values: Value[] = [];
  for (let i = from; i <= to; i++) values.push(table.get(i));
  return values;
}

export const BASE: Library = {
  _VERSION: "Lua 5.1",
  next,
  pcall: suspendable(pcall),
  tostring,
  unpack,
  xpcall: suspendable(xpcall),
  type: (...args) => typeOf(checkAny(args, 0)),
  pairs: (...args) => [next, checkTable(args, 0), undefined],
  ipairs: (...args) => [nextIndex, checkTable(args, 0), 0],
  assert: (...args) =>
    isTrue(checkAny(args, 0)) ? args : fail(untilZero(optionalString(args, 1, "assertion failed!"))),
  error(...args) {
    const level = checkInt(args, 1, 1);
    const text = level > 0 ? toText(args[0]) : undefined;
    throw new LuaError(text === undefined ? args[0] : position(level) + text);
  },
  tonumber(...args) {
    const base = checkInt(args, 1, 10);
    if (base === 10) return toNumber(checkAny(args, 0));
    const text = untilZero(checkString(args, 0));
    return base >= 2 && base <= 36 ? parseInBase(text, base) : badArgument(1, "base out of range");
  },
  select(...args) {
    if (typeof args[0] === "string" && checkString(args, 0).startsWith("#")) return args.length - 1;
    const n = checkInt(args, 0);
    return n === 0 || n <= -args.length ? badArgument(0, "index out of range") : args.slice(n);
  },
  rawequal: (...args) => rawEqual(checkAny(args, 0), checkAny(args, 1)),
  rawget: (...args) => checkTable(args, 0).get(checkAny(args, 1)),
  rawset(...args) {
    checkTable(args, 0).set(checkAny(args, 1), checkAny(args, 2));
    return args[0];
  },
  getmetatable: (...args) => metamethod(checkAny(args, 0), "__metatable") ?? metatableOf(args[0]),
  setmetatable(...args) {
    const table = checkTable(args, 0);
    const metatable = args[1];
    if (args.length < 2 || (metatable !== undefined && !isTable(metatable)))
      badArgument(1, "nil or table expected");
    if (metamethod(table, "__metatable") !== undefined) fail("cannot change a protected metatable");
    if (table.readOnly) throw new LuaError(READ_ONLY);
    table.metatable = metatable;
    return table;
  },
  loadstring(...args) {
    const source = checkString(args, 0);
    return load(() => source, optionalString(args, 1, source));
  },
  load(...args) {
    const name = optionalString(args, 1, "=(load)");
    const reader = checkFunction(args, 0);
    return load(() => readPieces(reader), name);
  },
  gcinfo: () => Math.floor(allocatedKib()),
  collectgarbage(...args) {
    const option = args[0] === undefined ? "collect" : checkOption(args, 0, COLLECTOR_OPTIONS);
    if (option === "count") return allocatedKib();
    return option === "step" || (option.startsWith("set") ? 200 : 0);
  },
};
