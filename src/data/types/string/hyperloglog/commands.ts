/** PFADD, PFCOUNT and PFMERGE. */
import { binaryBytes } from "../../../../core/bytes.ts";
import type { RecordWriter } from "../../../../core/records.ts";
import { Failure, OK } from "../../../../core/reply.ts";
import { keyArg } from "../../../engine/arguments/arguments.ts";
import { CANNOT_MERGE } from "../../../engine/cannot-merge.ts";
import type { CommandSpec } from "../../../engine/contract.ts";
import { allKeys, readCommand, writeCommand } from "../../../engine/define.ts";
import { VALUE_TOO_LARGE } from "../../../engine/failures.ts";
import { bodyOffset, expireAt, newHeader, STRING } from "../../../engine/records/header.ts";
import { findKeyToWrite, storeKey } from "../../../engine/keys/keys.ts";
import { answering } from "../../../engine/plans.ts";
import type { ShardContext } from "../../../engine/state/shard-state.ts";
import { atOnce, charge, isPieceFull, mapped, type Work } from "../../../engine/work.ts";
import { findString, findStrings, type Operand, withStrings } from "../string-operands.ts";
import { estimate, observe, REGISTERS } from "./estimate.ts";
import {
  cachedCount,
  isDense,
  isSketch,
  mergeInto,
  SKETCH_STEPS,
  sketchOf,
  withObservations,
} from "./sketch.ts";

const NO_SKETCH = new Failure("WRONGTYPE Key is not a valid HyperLogLog string value.");
const KEEP_TTL = binaryBytes("keepttl");
const SKETCHES_PER_PIECE = 64;

const asSketch = (value: Operand): Operand =>
  value instanceof Uint8Array && !isSketch(value) ? NO_SKETCH : value;

function* ofUnion<T>(
  operands: Iterable<Operand>,
  use: (registers: Uint8Array, dense: boolean) => T,
): Work<T | Failure> {
  const registers = new Uint8Array(REGISTERS);
  let dense = false;
  let seen = 0;
  for (const operand of operands) {
    if (++seen % SKETCHES_PER_PIECE === 0 || isPieceFull()) yield;
    const sketch = asSketch(operand);
    if (sketch === null) continue;
    if (sketch instanceof Failure) return sketch;
    const refusal = mergeInto(registers, sketch);
    if (refusal !== null) return refusal;
    dense ||= isDense(sketch);
  }
  charge(SKETCH_STEPS);
  return use(registers, dense);
}

/** Stores the sketch, and keeps the key's expiry. */
function store(
  records: RecordWriter,
  context: ShardContext,
  key: string,
  sketch: Uint8Array | Failure,
): Failure | null {
  if (sketch instanceof Failure) return sketch;
  if (sketch.length > context.maxValueBytes) return VALUE_TOO_LARGE;
  const old = findKeyToWrite(records, context, key);
  const header = newHeader(STRING, context.version, old === undefined ? 0 : expireAt(old), sketch.length);
  header.set(sketch, bodyOffset(header));
  storeKey(records, context, key, old, header);
  return null;
}

export const hyperLogLogCommands: readonly CommandSpec[] = [
  writeCommand({
    id: 195,
    name: "pfadd",
    cost: { work: "arguments", written: "arguments", reply: "small" },
    syntax: "key [element [element ...]]",
    doc: ["hyperloglog", "2.8.9", "Counts elements in a sketch of at most 12 KiB"],
    arity: -2,
    keyFlags: ["RW insert"],
    event: "$ pfadd",
    cannotMerge: CANNOT_MERGE.part,
    *run(records, args, context) {
      const old = asSketch(findString(records, context, args[0]!));
      if (old instanceof Failure) return old;
      const sketch = withObservations(old, yield* mapped(args.slice(1), observe));
      return sketch === old ? 0 : (store(records, context, keyArg(args, 0), sketch) ?? 1);
    },
  }),
  readCommand({
    id: 196,
    name: "pfcount",
    cost: { work: "operands", written: "nothing", reply: "small" },
    syntax: "key [key ...]",
    doc: ["hyperloglog", "2.8.9", "Estimates how many distinct elements the sketches have seen"],
    arity: -2,
    keys: allKeys,
    keyFlags: ["RW access"],
    apart: (args) => withStrings(args, (operands) => answering(atOnce(ofUnion(operands, estimate)))),
    *run(records, args, context) {
      if (args.length > 1) return yield* ofUnion(findStrings(records, context, args), estimate);
      const sketch = asSketch(findString(records, context, args[0]!));
      if (!(sketch instanceof Uint8Array)) return sketch ?? 0;
      return cachedCount(sketch) ?? (yield* ofUnion([sketch], estimate));
    },
  }),
  writeCommand({
    id: 197,
    name: "pfmerge",
    cost: { work: "arguments", written: "value", reply: "small" },
    syntax: "destination [source [source ...]]",
    doc: ["hyperloglog", "2.8.9", "Adds to a sketch all that others have seen"],
    arity: -2,
    keys: allKeys,
    keyFlags: ["RW access insert", "RO access"],
    event: "$ pfadd",
    cannotMerge: CANNOT_MERGE.moves,
    apart: (args) =>
      withStrings(args, (operands) => {
        const sketch = atOnce(ofUnion(operands, sketchOf));
        if (sketch instanceof Failure) return answering(sketch);
        return { ...answering(OK, [["set", args[0]!, sketch, KEEP_TTL]]), asWhole: true };
      }),
    *run(records, args, context) {
      const sketch = yield* ofUnion(findStrings(records, context, args), sketchOf);
      return store(records, context, keyArg(args, 0), sketch) ?? OK;
    },
  }),
];
