/** Strings: registers, and counters added to them. */
import { binaryString } from "../../core/bytes.ts";
import { isMonotonic } from "../../core/replication/replications.ts";
import { Failure, OK, type Reply } from "../../core/reply.ts";
import { SINCE } from "../../core/versions.ts";
import { integerArg, keyArg } from "../engine/arguments/arguments.ts";
import { EXPIRY_UNITS, type ExpiryUnit, positiveExpireMoment } from "../engine/arguments/expiry-time.ts";
import { addIntegers, type Int } from "../engine/arguments/numbers.ts";
import type { Args } from "../engine/contract.ts";
import { NOT_AN_INTEGER, VALUE_TOO_LARGE, WOULD_OVERFLOW, wrongArity } from "../engine/failures.ts";
import { EMPTY } from "../engine/keys/keys.ts";
import { inPieces, valuesOf } from "../engine/work.ts";
import { parseDecrement } from "../types/string/counters.ts";
import { parseStringOptions } from "../types/string/string-options.ts";
import { parseSpan, partOf } from "../types/string/string-parts.ts";
import type { MergingReader, MergingCommand, MergingWriter, WriteRules } from "./access.ts";
import { STRING } from "./address.ts";
import { adding, expiryOf, numberOf } from "./cells.ts";
import { clearElements } from "./clearing.ts";
import { negated } from "./lattices/index.ts";
import { assign, NEVER_EXPIRES, NO_INCREMENTS, shownValue, valueProblem } from "./registers.ts";
import type { Steps } from "./steps.ts";

function get(reader: MergingReader, key: string): Uint8Array | null | Failure {
  const cell = reader.string(key);
  if (cell instanceof Failure) return cell;
  return shownValue(reader, cell);
}

function store(writer: MergingWriter, key: string, value: Uint8Array, expiry: number): void {
  if (expiry !== 0 && expiry <= writer.now) writer.remove(key, STRING);
  else assign(writer, key, STRING, "", value, expiry);
}

/** The expiry that a write of a string asks for (0: none), or why the write is refused. */
type ExpiryParser = (rules: WriteRules, args: Args) => number | "keep" | Failure;

const expiryOfSet: ExpiryParser = (rules, args) => {
  if (args[1]!.length > rules.maxValueBytes) return VALUE_TOO_LARGE;
  const options = parseStringOptions(args, 2, "set");
  if (options instanceof Failure) return options;
  const { expiry } = options;
  if (typeof expiry !== "object" || expiry === null)
    return valueProblem(rules, args[1]!) ?? (expiry === "keep" ? expiry : 0);
  const moment = positiveExpireMoment(expiry.arg, expiry.unit, rules.now, "set");
  return moment instanceof Failure || !isMonotonic(rules.conflicts) ? moment : NEVER_EXPIRES;
};

/** SETEX and PSETEX: key, duration, value. */
const expiryOfSetex =
  (name: "setex" | "psetex", unit: ExpiryUnit): ExpiryParser =>
  (rules, args) => {
    const moment = positiveExpireMoment(args[1]!, unit, rules.now, name);
    if (moment instanceof Failure) return moment;
    if (isMonotonic(rules.conflicts)) return NEVER_EXPIRES;
    return args[2]!.length > rules.maxValueBytes ? VALUE_TOO_LARGE : moment;
  };

function setting(valueAt: number, parse: ExpiryParser): MergingCommand {
  return {
    access: "write",
    isValid: (rules, args) => !(parse(rules, args) instanceof Failure),
    run(writer, args) {
      const expiry = parse(writer, args);
      if (expiry instanceof Failure) return expiry;
      const key = keyArg(args, 0);
      const moment = expiry === "keep" ? expiryOf(writer.cell(key, STRING) ?? NO_CELL) : expiry;
      if (writer.hasElements(key)) return replaceCollection(writer, key, args[valueAt]!, moment);
      store(writer, key, args[valueAt]!, moment);
      return OK;
    },
  };
}

function* replaceCollection(
  writer: MergingWriter,
  key: string,
  value: Uint8Array,
  expiry: number,
): Steps<Reply> {
  const refusal = yield* clearElements(writer, [key]);
  if (refusal === null) store(writer, key, value, expiry);
  return refusal ?? OK;
}

const NO_CELL = { writes: [], counts: [] };

const everyOther = (args: Args): string[] => args.filter((_, i) => i % 2 === 0).map(binaryString);

function problemOfMset(rules: WriteRules, args: Args): Failure | null {
  if (args.length % 2 !== 0) return wrongArity("mset");
  for (let i = 1; i < args.length; i += 2) {
    const problem = args[i]!.length > rules.maxValueBytes ? VALUE_TOO_LARGE : valueProblem(rules, args[i]!);
    if (problem !== null) return problem;
  }
  return null;
}

function* mset(writer: MergingWriter, args: Args): Steps<Reply> {
  const collections = everyOther(args).filter((key) => writer.hasElements(key));
  const refusal = problemOfMset(writer, args) ?? (yield* clearElements(writer, collections));
  if (refusal !== null) return refusal;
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
  // End an expired cell first, so that the increment does not add to it.
  if (cell === undefined) writer.expire(key);
  const now = writer.clusterVersion >= SINCE.counterLifetimes ? writer.now : undefined;
  writer.changeCell(key, STRING, "", adding(by, writer.removesForGood, now));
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
  set: setting(1, expiryOfSet),
  setex: setting(2, expiryOfSetex("setex", EXPIRY_UNITS.ex)),
  psetex: setting(2, expiryOfSetex("psetex", EXPIRY_UNITS.px)),
  mset: { access: "write", isValid: (rules, args) => problemOfMset(rules, args) === null, run: mset },
  incr: { access: "write", run: (writer, args) => add(writer, keyArg(args, 0), 1) },
  decr: { access: "write", run: (writer, args) => add(writer, keyArg(args, 0), -1) },
  incrby: { access: "write", run: incrby },
  decrby: { access: "write", run: decrby },
};
