/** Hashes: every field is an item of its own, a register and a counter. */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { isMonotonic } from "../../core/replications.ts";
import { Failure, MapReply, OK, type Reply } from "../../core/reply.ts";
import { integerArg, keyArg } from "../engine/arguments.ts";
import type { Args } from "../engine/contract.ts";
import { VALUE_TOO_LARGE, WOULD_OVERFLOW, wrongArity } from "../engine/failures.ts";
import { addIntegers } from "../engine/numbers.ts";
import { inPieces, mapped, valuesOf, type Work } from "../engine/work.ts";
import { FIELD, type SCORE, splitAddress } from "./address.ts";
import { adding, cells, numberOf } from "./cells.ts";
import { fromBytes } from "./lattices/index.ts";
import { type Entries, type Look, type MergingCommand, sizeCommand, type Writing } from "./look.ts";
import { assign, NO_INCREMENTS, shownValue, valueProblem } from "./registers.ts";

const NOT_AN_INTEGER_FIELD = new Failure("ERR hash value is not an integer");

type Entry = Entries[number];

export const fieldOf = ({ id }: Entry): Uint8Array => binaryBytes(splitAddress(id).part);
export const valueOf = (look: Look, { value }: Entry): Uint8Array | null =>
  shownValue(look, fromBytes(cells, value));

function field(look: Look, key: string, name: string): Uint8Array | null {
  return shownValue(look, look.cell(key, FIELD, name));
}

/** How many fields are new, or why nothing was stored. */
function* setFields(work: Writing, args: Args, name: string): Generator<void, number | Failure, unknown> {
  if (args.length % 2 === 0) return wrongArity(name);
  const key = keyArg(args, 0);
  const size = work.size(key, FIELD);
  if (size instanceof Failure) return size;
  for (const arg of args) if (arg.length > work.maxValueBytes) return VALUE_TOO_LARGE;
  for (let i = 2; i < args.length; i += 2) {
    const problem = valueProblem(work, args[i]!);
    if (problem !== null) return problem;
  }
  let added = 0;
  yield* inPieces(args, (arg, i) => {
    if (i % 2 === 0) return;
    const part = binaryString(arg);
    if (work.cell(key, FIELD, part) === undefined) added++;
    assign(work, key, FIELD, part, args[i + 1]!);
  });
  return added;
}

/** HDEL and ZREM. */
export function* removeCells(work: Writing, args: Args, kind: typeof FIELD | typeof SCORE): Work {
  const key = keyArg(args, 0);
  const size = work.size(key, kind);
  if (size instanceof Failure) return size;
  let removed = 0;
  yield* inPieces(args.slice(1), (arg) => {
    const part = binaryString(arg);
    if (work.cell(key, kind, part) === undefined) return;
    work.remove(key, kind, part);
    removed++;
  });
  return removed;
}

function hincrby(work: Writing, args: Args): Reply {
  const by = integerArg(args[2]!);
  if (by instanceof Failure) return by;
  if (isMonotonic(work.conflicts)) return NO_INCREMENTS;
  const key = keyArg(args, 0);
  const size = work.size(key, FIELD);
  if (size instanceof Failure) return size;
  const part = keyArg(args, 1);
  if (part.length > work.maxValueBytes) return VALUE_TOO_LARGE;
  const cell = work.cell(key, FIELD, part);
  const value = cell === undefined ? 0 : numberOf(cell);
  if (value === undefined) return NOT_AN_INTEGER_FIELD;
  const sum = addIntegers(value, by);
  if (sum === undefined) return WOULD_OVERFLOW;
  work.changeCell(key, FIELD, part, adding(by));
  return sum;
}

/** A read of fields by their names. */
function reading(reply: (look: Look, key: string, args: Args) => Reply | Work): MergingCommand {
  return {
    access: "read",
    run(look, args) {
      const key = keyArg(args, 0);
      const size = look.size(key, FIELD);
      return size instanceof Failure ? size : reply(look, key, args);
    },
  };
}

/** A read of all fields, in byte order. */
function readingAll(reply: (entries: Entries, look: Look) => Work): MergingCommand {
  return {
    access: "read",
    ranges: (look, args) => look.whole(keyArg(args, 0), FIELD),
    run(look, args) {
      const entries = look.wholeEntries(keyArg(args, 0), FIELD);
      return entries instanceof Failure ? entries : reply(entries, look);
    },
  };
}

export const hashCommands: Readonly<Record<string, MergingCommand>> = {
  hset: { access: "write", run: (work, args) => setFields(work, args, "hset") },
  hmset: {
    access: "write",
    *run(work, args) {
      const added = yield* setFields(work, args, "hmset");
      return added instanceof Failure ? added : OK;
    },
  },
  hdel: { access: "write", run: (work, args) => removeCells(work, args, FIELD) },
  hincrby: { access: "write", run: hincrby },
  hget: reading((look, key, args) => field(look, key, keyArg(args, 1))),
  hmget: reading((look, key, args) => valuesOf(args.slice(1), (arg) => field(look, key, binaryString(arg)))),
  hexists: reading((look, key, args) => (field(look, key, keyArg(args, 1)) === null ? 0 : 1)),
  hstrlen: reading((look, key, args) => field(look, key, keyArg(args, 1))?.length ?? 0),
  hlen: sizeCommand(FIELD),
  hgetall: readingAll(function* (entries, look) {
    return new MapReply(yield* mapped(entries, (entry) => [fieldOf(entry), valueOf(look, entry)] as const));
  }),
  hkeys: readingAll((entries) => mapped(entries, fieldOf)),
  hvals: readingAll((entries, look) => mapped(entries, (entry) => valueOf(look, entry))),
};
