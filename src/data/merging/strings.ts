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
import { kindOf, STRING } from "./address.ts";
import { adding, expiryOf, numberOf } from "./cells.ts";
import { negated } from "./lattices/index.ts";
import type { Look, MergingCommand, Writing } from "./look.ts";
import { assign, NEVER_EXPIRES, NO_INCREMENTS, shownValue, valueProblem } from "./registers.ts";

function get(look: Look, key: string): Uint8Array | null | Failure {
  const cell = look.string(key);
  if (cell instanceof Failure) return cell;
  return shownValue(look, cell);
}

function store(work: Writing, key: string, value: Uint8Array, expiry: number): void {
  if (expiry !== 0 && expiry <= work.now) work.remove(key, STRING);
  else assign(work, key, STRING, "", value, expiry);
}

const NO_RANGES: readonly RangeRequest[] = [];

/** SET replaces whatever the key holds, and so its other kinds too. */
function otherKinds(look: Look, keys: readonly string[]): readonly RangeRequest[] | Failure {
  if (!keys.some((key) => look.hasElements(key))) return NO_RANGES;
  return look.allOf(keys.filter((key) => look.hasElements(key)));
}

function rangesOfSet(look: Look, keys: readonly string[]): readonly RangeRequest[] {
  const others = otherKinds(look, keys);
  return others instanceof Failure ? [] : others;
}

function removeOthers(work: Writing): void {
  for (const { entries } of work.loaded)
    for (const { id } of entries) if (kindOf(id) !== STRING) work.removeAt(id);
}

function set(work: Writing, args: Args): Reply {
  const value = args[1]!;
  if (value.length > work.maxValueBytes) return VALUE_TOO_LARGE;
  const key = keyArg(args, 0);
  const options = parseStringOptions(args, 2, "set");
  if (options instanceof Failure) return options;
  const { expiry } = options;
  let moment: number | Failure = 0;
  if (expiry === "keep") moment = expiryOf(work.cell(key, STRING) ?? NO_CELL);
  else if (typeof expiry === "object" && expiry !== null)
    moment = positiveExpireMoment(expiry.arg, expiry.unit, work.now, "set");
  if (moment instanceof Failure) return moment;
  if (moment !== 0 && isMonotonic(work.conflicts)) return NEVER_EXPIRES;
  const others = valueProblem(work, value) ?? otherKinds(work, [key]);
  if (others instanceof Failure) return others;
  removeOthers(work);
  store(work, key, value, moment);
  return OK;
}

/** SETEX and PSETEX: key, duration, value. */
function setExpiring(name: "setex" | "psetex", unit: ExpiryUnit): MergingCommand {
  return {
    access: "write",
    ranges: (look, args) => rangesOfSet(look, [keyArg(args, 0)]),
    run(work, args) {
      const moment = positiveExpireMoment(args[1]!, unit, work.now, name);
      if (moment instanceof Failure) return moment;
      if (isMonotonic(work.conflicts)) return NEVER_EXPIRES;
      if (args[2]!.length > work.maxValueBytes) return VALUE_TOO_LARGE;
      const others = otherKinds(work, [keyArg(args, 0)]);
      if (others instanceof Failure) return others;
      removeOthers(work);
      store(work, keyArg(args, 0), args[2]!, moment);
      return OK;
    },
  };
}

const NO_CELL = { writes: [], counts: [] };

const everyOther = (args: Args): string[] => args.filter((_, i) => i % 2 === 0).map(binaryString);

function* mset(work: Writing, args: Args): Work {
  if (args.length % 2 !== 0) return wrongArity("mset");
  for (let i = 1; i < args.length; i += 2) {
    const problem = args[i]!.length > work.maxValueBytes ? VALUE_TOO_LARGE : valueProblem(work, args[i]!);
    if (problem !== null) return problem;
  }
  const others = otherKinds(work, everyOther(args));
  if (others instanceof Failure) return others;
  removeOthers(work);
  yield* inPieces(args, (arg, i) => {
    if (i % 2 === 0) store(work, binaryString(arg), args[i + 1]!, 0);
  });
  return OK;
}

function add(work: Writing, key: string, by: Int): Reply {
  if (isMonotonic(work.conflicts)) return NO_INCREMENTS;
  const cell = work.string(key);
  if (cell instanceof Failure) return cell;
  const value = cell === undefined ? 0 : numberOf(cell);
  if (value === undefined) return NOT_AN_INTEGER;
  const sum = addIntegers(value, by);
  if (sum === undefined) return WOULD_OVERFLOW;
  // Remove an expired cell first, so that the increment does not add to it.
  if (cell === undefined) work.remove(key, STRING);
  work.changeCell(key, STRING, "", adding(by));
  return sum;
}

function incrby(work: Writing, args: Args): Reply {
  const by = integerArg(args[1]!);
  return by instanceof Failure ? by : add(work, keyArg(args, 0), by);
}

function decrby(work: Writing, args: Args): Reply {
  const by = parseDecrement(args[1]!);
  return by instanceof Failure ? by : add(work, keyArg(args, 0), negated(by));
}

const getrange: MergingCommand = {
  access: "read",
  run(look, args) {
    const span = parseSpan(args);
    if (span instanceof Failure) return span;
    const value = get(look, keyArg(args, 0));
    return value instanceof Failure ? value : partOf(value ?? EMPTY, span);
  },
};

export const stringCommands: Readonly<Record<string, MergingCommand>> = {
  get: { access: "read", run: (look, args) => get(look, keyArg(args, 0)) },
  strlen: {
    access: "read",
    run(look, args) {
      const value = get(look, keyArg(args, 0));
      return value instanceof Uint8Array ? value.length : (value ?? 0);
    },
  },
  getrange,
  substr: getrange,
  mget: {
    access: "read",
    run: (look, args) =>
      valuesOf(args, (arg) => {
        const value = get(look, binaryString(arg));
        return value instanceof Failure ? null : value;
      }),
  },
  set: { access: "write", ranges: (look, args) => rangesOfSet(look, [keyArg(args, 0)]), run: set },
  setex: setExpiring("setex", EXPIRY_UNITS.ex),
  psetex: setExpiring("psetex", EXPIRY_UNITS.px),
  mset: { access: "write", ranges: (look, args) => rangesOfSet(look, everyOther(args)), run: mset },
  incr: { access: "write", run: (work, args) => add(work, keyArg(args, 0), 1) },
  decr: { access: "write", run: (work, args) => add(work, keyArg(args, 0), -1) },
  incrby: { access: "write", run: incrby },
  decrby: { access: "write", run: decrby },
};
