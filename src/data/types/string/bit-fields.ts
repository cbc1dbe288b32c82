/** BITFIELD: integers of 1 to 64 bits, anywhere in a string. */
import type { RecordReader, RecordWriter } from "../../../core/records.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { integerArg, keyArg, optionName } from "../../engine/arguments/arguments.ts";
import { fitting, parseIntegerAt } from "../../engine/arguments/numbers.ts";
import { CANNOT_MERGE } from "../../engine/cannot-merge.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { readCommand, writeCommand } from "../../engine/define.ts";
import { SYNTAX_ERROR, WRONG_TYPE } from "../../engine/failures.ts";
import { bodyOffset, isString } from "../../engine/records/header.ts";
import { EMPTY, findKeyToWrite, storeKey } from "../../engine/keys/keys.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { mapped, type Work } from "../../engine/work.ts";
import { BAD_OFFSET, parseOffset } from "./bits.ts";
import { findString } from "./string-operands.ts";
import { stretchedString } from "./string-parts.ts";

const BAD_TYPE = new Failure(
  "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.",
);
const BAD_OVERFLOW = new Failure("ERR Invalid OVERFLOW type specified");
const ONLY_GET = new Failure("ERR BITFIELD_RO only supports the GET subcommand");

const WORDS: ReadonlyMap<string, number> = new Map([
  ["get", 3],
  ["set", 4],
  ["incrby", 4],
  ["overflow", 2],
]);

interface Field {
  readonly signed: boolean;
  readonly bits: number;
  readonly offset: number;
}

interface Step {
  readonly verb: string;
  readonly field: Field;
  readonly operand: bigint;
  readonly overflow: string;
}

const initial = (arg: Uint8Array): string => String.fromCharCode(arg[0] ?? 0);
const writes = ({ verb }: Step): boolean => verb !== "get";
const endByte = ({ offset, bits }: Field): number => Math.ceil((offset + bits) / 8);
const bitsBehind = (field: Field): bigint => BigInt(endByte(field) * 8 - field.offset - field.bits);
const wrapped = ({ signed, bits }: Field, value: bigint): bigint =>
  signed ? BigInt.asIntN(bits, value) : BigInt.asUintN(bits, value);

function parseField(type: Uint8Array, place: Uint8Array, maxBytes: number): Field | Failure {
  const signed = initial(type) === "i";
  const bits = Number(parseIntegerAt(type, 1) ?? 0);
  if ((!signed && initial(type) !== "u") || bits < 1 || bits > (signed ? 64 : 63)) return BAD_TYPE;
  const isIndex = initial(place) === "#";
  const given = parseOffset(isIndex ? place.subarray(1) : place);
  if (given instanceof Failure) return given;
  const field = { signed, bits, offset: isIndex ? given * bits : given };
  return endByte(field) > maxBytes ? BAD_OFFSET : field;
}

function parseSteps(args: Args, maxBytes: number): Step[] | Failure {
  const steps: Step[] = [];
  let overflow = "wrap";
  for (let at = 1; at < args.length;) {
    const verb = optionName(args[at]!);
    const next = at + (WORDS.get(verb) ?? Infinity);
    if (next > args.length) return SYNTAX_ERROR;
    if (verb === "overflow") {
      overflow = optionName(args[at + 1]!);
      if (!["wrap", "sat", "fail"].includes(overflow)) return BAD_OVERFLOW;
    } else {
      const field = parseField(args[at + 1]!, args[at + 2]!, maxBytes);
      if (field instanceof Failure) return field;
      const operand = verb === "get" ? 0 : integerArg(args[at + 3]!);
      if (operand instanceof Failure) return operand;
      steps.push({ verb, field, operand: BigInt(operand), overflow });
    }
    at = next;
  }
  return steps;
}

function readField(bytes: Uint8Array, field: Field): bigint {
  let window = 0n;
  for (let at = field.offset >>> 3; at < endByte(field); at++)
    window = (window << 8n) | BigInt(bytes[at] ?? 0);
  return wrapped(field, window >> bitsBehind(field));
}

function flipBits(bytes: Uint8Array, field: Field, difference: bigint): void {
  let rest = BigInt.asUintN(field.bits, difference) << bitsBehind(field);
  for (let at = endByte(field) - 1; rest > 0n; at--, rest >>= 8n) bytes[at]! ^= Number(rest & 0xffn);
}

/** Null: it overflows, and is to fail then. */
function nextValue({ verb, field, operand, overflow }: Step, old: bigint): bigint | null {
  // To Redis a negative value for an unsigned field is a very large one.
  const wanted = verb === "set" ? wrapped({ ...field, bits: 64 }, operand) : old + operand;
  const fitted = wrapped(field, wanted);
  if (fitted === wanted || overflow === "wrap") return fitted;
  if (overflow === "fail") return null;
  const highest = (1n << BigInt(field.signed ? field.bits - 1 : field.bits)) - 1n;
  return wanted > highest ? highest : wrapped(field, highest + 1n);
}

function readFields(
  records: RecordReader,
  args: Args,
  context: ShardContext,
  steps: readonly Step[],
): Reply | Work {
  const value = findString(records, context, args[0]!) ?? EMPTY;
  return value instanceof Failure ? value : mapped(steps, ({ field }) => fitting(readField(value, field))!);
}

function* writeFields(
  records: RecordWriter,
  args: Args,
  context: ShardContext,
  steps: readonly Step[],
): Work {
  const key = keyArg(args, 0);
  const old = findKeyToWrite(records, context, key);
  if (old !== undefined && !isString(old)) return WRONG_TYPE;
  const length = steps.filter(writes).reduce((most, { field }) => Math.max(most, endByte(field)), 0);
  const header = stretchedString(old, length, context);
  const bytes = header.subarray(bodyOffset(header));
  let changed = header.length !== old?.length;
  const replies = yield* mapped(steps, (step) => {
    const before = readField(bytes, step.field);
    const after = nextValue(step, before);
    if (after === null) return null;
    flipBits(bytes, step.field, before ^ after);
    changed ||= before !== after;
    return fitting(step.verb === "set" ? before : after)!;
  });
  if (changed) storeKey(records, context, key, old, header);
  return replies;
}

export const bitFieldCommands: readonly CommandSpec[] = [
  writeCommand({
    id: 192,
    name: "bitfield",
    cost: { work: "arguments", written: "value", reply: "small" },
    syntax:
      "key [GET type offset] [OVERFLOW (WRAP|SAT|FAIL)] [SET type offset value] [INCRBY type offset increment]",
    doc: ["bitmap", "3.2.0", "Reads, writes and increments integers in a string, any number of them"],
    arity: -2,
    event: "$ setbit",
    cannotMerge: CANNOT_MERGE.part,
    run(records, args, context) {
      const steps = parseSteps(args, context.maxValueBytes);
      if (steps instanceof Failure) return steps;
      return (steps.some(writes) ? writeFields : readFields)(records, args, context, steps);
    },
  }),
  readCommand({
    id: 193,
    name: "bitfield_ro",
    cost: { work: "arguments", written: "nothing", reply: "small" },
    syntax: "key [GET type offset]",
    doc: ["bitmap", "6.0.0", "Reads integers in a string, any number of them"],
    arity: -2,
    run(records, args, context) {
      const steps = parseSteps(args, context.maxValueBytes);
      if (steps instanceof Failure) return steps;
      return steps.some(writes) ? ONLY_GET : readFields(records, args, context, steps);
    },
  }),
];
