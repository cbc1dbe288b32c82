/** Strings: registers, and counters added to them. */
import { binaryString } from "../../core/bytes.ts";
import type { RangeRequest } from "../../core/records.ts";
import { isMonotonic } from "../../core/replications.ts";
import { Failure, OK, type Reply } from "../../core/reply.ts";
import { integerArg, keyArg } from "../engine/arguments.ts";
import type { Args } from "../engine/contract.ts";
import { EXPIRY_UNITS, type ExpiryUnit, positiveExpireMoment } from "../engine/expiry-time.ts";
import { NOT_AN_INTEGER, VALUE_TOO_LARGE, WOULD_OVERFLOW, wrongArity } from "../engine/failures.ts";
import { EMPTY } from "../engine/keys.ts";
import { addIntegers, type Int } from "../engine/numbers.ts";
import { inPieces, valuesOf, type Work } from "../engine/work.ts";
import { parseDecrement } from "../types/string/counters.ts";
import { parseStringOptions } from "../types/string/string-options.ts";
import { parseSpan, partOf } from "../types/string/string-parts.ts";
import type { MergingReader, MergingCommand, MergingWriter } from "./access.ts";
import { kindOf, STRING } from "./address.ts";
import { adding, expiryOf, numberOf } from "./cells.ts";
import { negated } from "./lattices/index.ts";
import { assign, NEVER_EXPIRES, NO_INCREMENTS, shownValue, valueProblem } from "./registers.ts";

function get(reader: MergingReader, key: string): Uint8Array | null | Failure {
  const cell = reader.string(key);
  if (cell instanceof Failure) return cell;
  return shownValue(reader, cell);
}

function store(writer: MergingWriter, key: string, value: Uint8Array, expiry: number): void {
  if (expiry !== 0 && expiry <= writer.now) writer.remove(key, STRING);
  else assign(writer, key, STRING, "", value, expiry);
}

const NO_RANGES: readonly RangeRequest[] = [];

/** SET replaces whatever the key holds, and so its other kinds too. */
function otherKinds(reader: MergingReader, keys: readonly string[]): readonly RangeRequest[] | Failure {
  if (!keys.some((key) => reader.hasElements(key))) return NO_RANGES;
  return reader.allOf(keys.filter((key) => reader.hasElements(key)));
}

function rangesOfSet(reader: MergingReader, keys: readonly string[]): readonly RangeRequest[] {
  const others = otherKinds(reader, keys);
  return others instanceof Failure ? [] : others;
}

function removeOthers(writer: MergingWriter): void {
  for (const { entries } of writer.loaded)
    for (const { id } of entries) if (kindOf(id) !== STRING) writer.removeAt(id);
}

function set(writer: MergingWriter, args: Args): Reply {
  const value = args[1]!;
  if (value.length > writer.maxValueBytes) return VALUE_TOO_LARGE;
  const key = keyArg(args, 0);
  const options = parseStringOptions(args, 2, "set");
  if (options instanceof Failure) return options;
  const { expiry } = options;
  let moment: number | Failure = 0;
  if (expiry === "keep") moment = expiryOf(writer.cell(key, STRING) ?? NO_CELL);
  else if (typeof expiry === "object" && expiry !== null)
    moment = positiveExpireMoment(expiry.arg, expiry.unit, writer.now, "set");
  if (moment instanceof Failure) return moment;
  if (moment !== 0 && isMonotonic(writer.conflicts)) return NEVER_EXPIRES;
  const others = valueProblem(writer, value) ?? otherKinds(writer, [key]);
  if (others instanceof Failure) return others;
  removeOthers(writer);
  store(writer, key, value, moment);
  return OK;
}

/** SETEX and PSETEX: key, duration, value. */
function setExpiring(name: "setex" | "psetex", unit: ExpiryUnit): MergingCommand {
  return {
    access: "write",
    ranges: (reader, args) => rangesOfSet(reader, [keyArg(args, 0)]),
    run(writer, args) {
      const moment = positiveExpireMoment(args[1]!, unit, writer.now, name);
      if (moment instanceof Failure) return moment;
      if (isMonotonic(writer.conflicts)) return NEVER_EXPIRES;
      if (args[2]!.length > writer.maxValueBytes) return VALUE_TOO_LARGE;
      const others = otherKinds(writer, [keyArg(args, 0)]);
      if (others instanceof Failure) return others;
      removeOthers(writer);
      store(writer, keyArg(args, 0), args[2]!, moment);
      return OK;
    },
  };
}

const NO_CELL = { writes: [], counts: [] };

const everyOther = (args: Args): string[] => args.filter((_, i) => i % 2 === 0).map(binaryString);

function* mset(writer: MergingWriter, args: Args): Work {
  if (args.length % 2 !== 0) return wrongArity("mset");
  for (let i = 1; i < args.length; i += 2) {
    const problem = args[i]!.length > writer.maxValueBytes ? VALUE_TOO_LARGE : valueProblem(writer, args[i]!);
    if (problem !== null) return problem;
  }
  const others = otherKinds(writer, everyOther(args));
  if (others instanceof Failure) return others;
  removeOthers(writer);
  yield* inPieces(args, (arg, i) => {
    if (i % 2 === 0) store(writer, binaryString(arg), args[i + 1]!, 0);
  });
  return OK;
}

function add(writer: MergingWriter, key: string, by: Int): Reply {
  if (isMonotonic(writer.conflicts)) return NO_INCREMENTS;
  const cell = writer.string(key);
  if (cell instanceof Failure) return cell;
  const value = cell === undefined ? 0 : numberOf(cell);
  if (value === undefined) return NOT_AN_INTEGER;
  const sum = addIntegers(value, by);
  if (sum === undefined) return WOULD_OVERFLOW;
  // Remove an expired cell first, so that the increment does not add to it.
  if (cell === undefined) writer.remove(key, STRING);
  writer.changeCell(key, STRING, "", adding(by));
  return sum;
}

function incrby(writer: MergingWriter, args: Args): Reply {
  const by = integerArg(args[1]!);
  return by instanceof Failure ? by : add(writer, keyArg(args, 0), by);
}

function decrby(writer: MergingWriter, args: Args): Reply {
  const by = parseDecrement(args[1]!);
  return by instanceof Failure ? by : add(writer, keyArg(args, 0), negated(by));
}

const getrange: MergingCommand = {
  access: "read",
  run(reader, args) {
    const span = parseSpan(args);
    if (span instanceof Failure) return span;
    const value = get(reader, keyArg(args, 0));
    return value instanceof Failure ? value : partOf(value ?? EMPTY, span);
  },
};

export const stringCommands: Readonly<Record<string, MergingCommand>> = {
  get: { access: "read", run: (reader, args) => get(reader, keyArg(args, 0)) },
  strlen: {
    access: "read",
    run(reader, args) {
      const value = get(reader, keyArg(args, 0));
      return value instanceof Uint8Array ? value.length : (value ?? 0);
    },
  },
  getrange,
  substr: getrange,
  mget: {
    access: "read",
    run: (reader, args) =>
      valuesOf(args, (arg) => {
        const value = get(reader, binaryString(arg));
        return value instanceof Failure ? null : value;
      }),
  },
  set: { access: "write", ranges: (reader, args) => rangesOfSet(reader, [keyArg(args, 0)]), run: set },
  setex: setExpiring("setex", EXPIRY_UNITS.ex),
  psetex: setExpiring("psetex", EXPIRY_UNITS.px),
  mset: { access: "write", ranges: (reader, args) => rangesOfSet(reader, everyOther(args)), run: mset },
  incr: { access: "write", run: (writer, args) => add(writer, keyArg(args, 0), 1) },
  decr: { access: "write", run: (writer, args) => add(writer, keyArg(args, 0), -1) },
  incrby: { access: "write", run: incrby },
  decrby: { access: "write", run: decrby },
};
