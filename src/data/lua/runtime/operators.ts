/** The operators, with their metamethods and errors. Generated code handles two numbers by itself. */
import { pow } from "./elementary.ts";
import { callMetamethod } from "./callbacks.ts";
import { locate } from "./calls.ts";
import { allocateJoined, charge, type Frame, payForReading } from "./state.ts";
import { keyProblem, LuaTable, READ_ONLY, type Value, fail } from "./table.ts";
import { failOnType, isTable, isTrue, metamethod, toNumber, toText, typeOf } from "./values.ts";

const MAX_METATABLE_CHAIN = 100;

export function field(frame: Frame, at: number, object: Value, name: string): Value {
  if (isTable(object)) {
    const value = object.getField(name, 97 * frame.sites.length + at);
    if (value !== undefined || object.metatable === undefined) return value;
  }
  locate(frame, at);
  return lookUp(object, name);
}

export function index(frame: Frame, at: number, object: Value, key: Value): Value {
  if (isTable(object)) {
    const value = object.get(key);
    if (value !== undefined || object.metatable === undefined) return value;
  }
  locate(frame, at);
  return lookUp(object, key);
}

export function lookUp(start: Value, key: Value): Value {
  let object = start;
  for (let hops = 0; hops < MAX_METATABLE_CHAIN; hops++) {
    charge(2);
    const value = isTable(object) ? object.get(key) : undefined;
    if (value !== undefined) return value;
    const handler = metamethod(object, "__index");
    if (typeof handler === "function") return callMetamethod(handler, [object, key]);
    if (handler === undefined) {
      return isTable(object) ? undefined : failOnType("index", object, hops === 0 ? "first" : undefined);
    }
    object = handler;
  }
  return fail("loop in gettable");
}

export function assign(frame: Frame, at: number, object: Value, key: Value, value: Value): void {
  if (
    isTable(object) &&
    object.metatable === undefined &&
    !object.readOnly &&
    keyProblem(key) === undefined
  ) {
    object.define(key, value);
  } else {
    locate(frame, at);
    store(object, key, value);
  }
}

function store(start: Value, key: Value, value: Value): void {
  let object = start;
  for (let hops = 0; hops < MAX_METATABLE_CHAIN; hops++) {
    charge(2);
    const handler = metamethod(object, "__newindex");
    if (isTable(object)) {
      const problem = object.readOnly ? READ_ONLY : keyProblem(key);
      if (problem !== undefined) fail(problem);
      if (handler === undefined || object.get(key) !== undefined) return object.define(key, value);
    }
    if (handler === undefined) failOnType("index", object, hops === 0 ? "first" : undefined);
    if (typeof handler === "function") return void callMetamethod(handler, [object, key, value]);
    object = handler;
  }
  fail("loop in settable");
}

/** A table constructor's result, from its list and, if it has any, a table of its other fields. */
export function construct(list: Value[], fields?: LuaTable): LuaTable {
  const count = list.length;
  const table = new LuaTable(list);
  if (fields === undefined) return table;
  const pairs = fields.pairs();
  for (let i = 0; i < pairs.length; i += 2) {
    const key = pairs[i];
    const isListed = typeof key === "number" && Number.isInteger(key) && key >= 1 && key <= count;
    if (!isListed) table.define(key, pairs[i + 1]);
  }
  return table;
}

/** The table to which a constructor assigns its `count` keyed fields. */
export function reserve(count: number): LuaTable {
  const table = new LuaTable();
  table.reserved = count;
  return table;
}

/** The `arg` of a function that takes `...` and does not use it. */
export function argTable(args: readonly Value[]): LuaTable {
  const table = new LuaTable([...args]);
  table.define("n", args.length);
  return table;
}

export function modulo(a: number, b: number): number {
  return a - Math.floor(a / b) * b;
}

type Operator<R> = (frame: Frame, at: number, a: Value, b: Value) => R;

function arithmetic(event: string, compute: (a: number, b: number) => number): Operator<Value> {
  return (frame, at, a, b) => {
    const x = toNumber(a);
    const y = toNumber(b);
    if (x !== undefined && y !== undefined) return compute(x, y);
    locate(frame, at);
    return overloaded(event, "perform arithmetic on", a, b, x === undefined);
  };
}

function overloaded(event: string, action: string, a: Value, b: Value, blameFirst: boolean): Value {
  const handler = metamethod(a, event) ?? metamethod(b, event);
  if (handler !== undefined) return callMetamethod(handler, [a, b]);
  return blameFirst ? failOnType(action, a, "first") : failOnType(action, b, "second");
}

export const ARITHMETIC = {
  add: arithmetic("__add", (a, b) => a + b),
  subtract: arithmetic("__sub", (a, b) => a - b),
  multiply: arithmetic("__mul", (a, b) => a * b),
  divide: arithmetic("__div", (a, b) => a / b),
  remainder: arithmetic("__mod", modulo),
  power: arithmetic("__pow", pow),
  negate: arithmetic("__unm", (a) => -a),
};

export function concat(frame: Frame, at: number, a: Value, b: Value): Value {
  const x = typeof a === "string" ? a : toText(a);
  const y = typeof b === "string" ? b : toText(b);
  if (x !== undefined && y !== undefined) {
    allocateJoined(x.length + y.length);
    return x + y;
  }
  locate(frame, at);
  return overloaded("__concat", "concatenate", a, b, x === undefined);
}

export function length(frame: Frame, at: number, value: Value): number {
  if (isTable(value)) return value.array.length;
  if (typeof value === "string") return value.length;
  locate(frame, at);
  return failOnType("get length of", value, "first");
}

export function rawEqual(a: Value, b: Value): boolean {
  if (typeof a === "string" && typeof b === "string" && a.length === b.length) {
    charge(a.length >> 6);
    payForReading(a);
  }
  return a === b;
}

export function equal(frame: Frame, at: number, a: Value, b: Value): boolean {
  if (rawEqual(a, b)) return true;
  if (!isTable(a) || !isTable(b)) return false;
  locate(frame, at);
  return compareBy("__eq", a, b) ?? false;
}

/** Undefined unless both have the same metamethod. */
function compareBy(event: string, a: Value, b: Value): boolean | undefined {
  const handler = metamethod(a, event);
  if (handler === undefined || !rawEqual(handler, metamethod(b, event))) return undefined;
  return isTrue(callMetamethod(handler, [a, b]));
}

export function less(frame: Frame, at: number, a: Value, b: Value): boolean {
  if (typeof a === "number" && typeof b === "number") return a < b;
  if (typeof a === "string" && typeof b === "string") {
    charge(2 + (Math.min(a.length, b.length) >> 3));
    payForReading(a);
    payForReading(b);
    return a < b;
  }
  locate(frame, at);
  return compareBy("__lt", a, b) ?? failToCompare(a, b);
}

export function lessOrEqual(frame: Frame, at: number, a: Value, b: Value): boolean {
  if (typeof a === "string" && typeof b === "string") return !less(frame, at, b, a);
  locate(frame, at);
  return compareBy("__le", a, b) ?? !(compareBy("__lt", b, a) ?? failToCompare(a, b));
}

function failToCompare(a: Value, b: Value): never {
  const [x, y] = [typeOf(a), typeOf(b)];
  return fail(`attempt to compare ${x === y ? `two ${x} values` : `${x} with ${y}`}`);
}

const LOOP_PARTS = ["initial value", "limit", "step"];

export function loopNumber(frame: Frame, at: number, value: Value, part: number): number {
  const number = toNumber(value);
  if (number !== undefined) return number;
  locate(frame, at);
  return fail(`'for' ${LOOP_PARTS[part]} must be a number`);
}
