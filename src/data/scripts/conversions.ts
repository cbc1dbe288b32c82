/**
 * Converts between replies and Lua values, as Redis 7.0 does. Use only within a run, whose budget is charged.
 */
import { binaryString } from "../../core/bytes.ts";
import {
  Double,
  Failure,
  MapReply,
  NestedMap,
  NullArray,
  type Reply,
  SetReply,
  Status,
} from "../../core/reply.ts";
import { replyText } from "../../core/text/double-text.ts";
import { LONG_MIN } from "../engine/arguments/numbers.ts";
import { quoted, quotedAtEnd } from "../engine/failures.ts";
import { bytesOf } from "../engine/records/slab.ts";
import {
  allocate,
  charge,
  formatNumber,
  hold,
  LuaError,
  LuaTable,
  payForReading,
  typeOf,
  type Value,
} from "../lua/index.ts";
import { HELD_BYTES, MAX_OUTPUT_BYTES, MAX_REPLY_DEPTH, ScriptLimit } from "./limits.ts";

/** As `redis.setresp` chooses it. */
export type Protocol = 2 | 3;

const STEPS_PER_VALUE = 8;
const TOO_DEEP = new Failure("ERR reached lua stack limit");

export function tableWith(field: string, value: Value): LuaTable {
  const table = new LuaTable();
  table.set(field, value);
  return table;
}

/** Throws an error in the form that the `redis` table gives its own. */
export function raise(message: string): never {
  throw new LuaError(tableWith("err", `ERR ${message}`));
}

/** Where Lua takes a number for a string. */
export function textOf(value: Value): string | undefined {
  if (typeof value !== "string") return typeof value === "number" ? formatNumber(value) : undefined;
  payForReading(value);
  return value;
}

export function messageOf({ value }: LuaError): string {
  if (value instanceof LuaTable) return quoted(textOf(value.get("err")) ?? "ERR unknown error");
  return `ERR ${quoted(textOf(value) ?? (typeof value === "boolean" ? String(value) : typeOf(value)))}`;
}

export function luaString(bytes: Uint8Array, convert = binaryString): string {
  charge(STEPS_PER_VALUE + (bytes.length >>> 3));
  allocate(bytes.length);
  return convert(bytes);
}

export function toLua(reply: Reply, protocol: Protocol): Value {
  if (reply instanceof Uint8Array) return luaString(reply);
  if (typeof reply === "number" || typeof reply === "bigint") return Number(reply);
  if (reply === null || reply instanceof NullArray) return protocol === 2 ? false : undefined;
  if (typeof reply === "boolean") return protocol === 2 ? Number(reply) : reply;
  charge(STEPS_PER_VALUE);
  if (reply instanceof Status) return tableWith("ok", reply.text);
  if (reply instanceof Failure) return tableWith("err", reply.message);
  if (reply instanceof Double) return protocol === 2 ? replyText(reply) : tableWith("double", reply.value);
  if (reply instanceof SetReply)
    return protocol === 2
      ? toLua(reply.members, 2)
      : keyed(
          "set",
          reply.members.map((member) => [member, true]),
        );
  if (reply instanceof MapReply) {
    if (protocol === 3) return keyed("map", reply.pairs);
    if (reply instanceof NestedMap) return toLua(reply.pairs, 2);
    const flat: Value[] = [];
    for (const [key, value] of reply.pairs) flat.push(toLua(key, 2), toLua(value, 2));
    return new LuaTable(flat);
  }
  const elements: Value[] = [];
  for (const element of reply) elements.push(toLua(element, protocol));
  return new LuaTable(elements);
}

function keyed(kind: "map" | "set", pairs: MapReply["pairs"]): LuaTable {
  const table = new LuaTable();
  for (const [key, value] of pairs) table.set(toLua(key, 3), toLua(value, 3));
  return tableWith(kind, table);
}

export function* entriesOf(table: LuaTable): Generator<readonly [Value, Value]> {
  for (let entry = table.next(undefined); entry !== undefined; entry = table.next(entry[0])) yield entry;
}

/** What a script returns. A table may contain itself, or one long string many times. */
export function toReply(result: Value, protocol: Protocol): Reply {
  let bytes = 0;
  const counted = (text: string): string => {
    bytes += text.length;
    if (bytes > MAX_OUTPUT_BYTES) throw new ScriptLimit("output");
    charge(text.length >>> 4);
    return text;
  };
  const convert = (value: Value, depth: number): Reply => {
    charge(STEPS_PER_VALUE);
    hold(typeof value === "string" || value instanceof LuaTable ? HELD_BYTES.string : HELD_BYTES.other);
    if (typeof value === "string") return bytesOf(counted(value));
    if (typeof value === "number") return integerOf(value);
    if (typeof value === "boolean") return protocol === 3 ? value : value ? 1 : null;
    if (!(value instanceof LuaTable)) return null;
    if (depth === MAX_REPLY_DEPTH) return TOO_DEEP;
    charge(4 * STEPS_PER_VALUE);
    return tableReply(value, (inner) => convert(inner, depth + 1), counted);
  };
  return convert(result, 0);
}

function tableReply(
  table: LuaTable,
  convert: (value: Value) => Reply,
  counted: (text: string) => string,
): Reply {
  const named = table.hasOnlyArray ? undefined : namedReply(table, convert, counted);
  if (named !== undefined) return named;
  const elements: Reply[] = [];
  for (const element of table.array) {
    if (element === undefined) break;
    elements.push(convert(element));
  }
  return elements;
}

/** The reply of a table with a field that names its type. */
function namedReply(
  table: LuaTable,
  convert: (value: Value) => Reply,
  counted: (text: string) => string,
): Reply | undefined {
  const error = table.get("err");
  if (typeof error === "string") return new Failure(quotedAtEnd(counted(error)));
  const status = table.get("ok");
  if (typeof status === "string") return new Status(quoted(counted(status)));
  const double = table.get("double");
  if (typeof double === "number") return new Double(double);
  const digits = table.get("big_number");
  if (typeof digits === "string") return convert(digits.replace(/[\r\n]/g, " "));
  const verbatim = table.get("verbatim_string");
  if (
    verbatim instanceof LuaTable &&
    ["format", "string"].every((field) => typeof verbatim.get(field) === "string")
  )
    return convert(verbatim.get("string"));
  const map = table.get("map");
  if (map instanceof LuaTable)
    return new MapReply(Array.from(entriesOf(map), ([key, value]) => [convert(key), convert(value)]));
  const set = table.get("set");
  if (set instanceof LuaTable) return new SetReply(Array.from(entriesOf(set), ([member]) => convert(member)));
  return undefined;
}

/** What does not fit becomes the lowest integer, as on x86. */
function integerOf(value: number): number | bigint {
  const whole = Math.trunc(value) + 0;
  if (Number.isSafeInteger(whole)) return whole;
  return Math.abs(whole) < 2 ** 63 ? BigInt(whole) : LONG_MIN;
}
