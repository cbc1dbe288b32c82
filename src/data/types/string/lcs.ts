/** LCS: the longest common subsequence of two strings, by dynamic programming over a table of lengths. */
import { Failure, type Reply } from "../../../core/reply.ts";
import { integerArg, optionsIn } from "../../engine/arguments/arguments.ts";
import { clampToSafe } from "../../engine/arguments/numbers.ts";
import type { Args, CommandSpec, Plan } from "../../engine/contract.ts";
import { firstTwoKeys, readCommand } from "../../engine/define.ts";
import { SYNTAX_ERROR } from "../../engine/failures.ts";
import { EMPTY } from "../../engine/keys/keys.ts";
import { answering } from "../../engine/plans.ts";
import { mapOf } from "../../engine/replies.ts";
import { atOnce, charge, isPieceFull, type Work } from "../../engine/work.ts";
import { findString } from "./string-operands.ts";

/** Cells of the table: the work that one call may cost. Enough for the longest numbers, of 4,933 digits. */
const MAX_CELLS = 25_000_000;

const CELLS_PER_STEP = 128;
const CELLS_PER_FILL = 1024 * CELLS_PER_STEP;

const NOT_STRINGS = new Failure("ERR The specified keys must contain string values");
const BOTH_FORMS = new Failure("ERR If you want both the length and indexes, please just use IDX.");
const TOO_MUCH_WORK = new Failure(
  "ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len",
);

interface Options {
  length: boolean;
  indexes: boolean;
  shortest: number;
  matchLengths: boolean;
}

function lcsOptions(args: Args): Options | Failure {
  const options: Options = { length: false, indexes: false, shortest: 0, matchLengths: false };
  for (const [name, value] of optionsIn(args, 2, ["minmatchlen"])) {
    if (name === "idx") options.indexes = true;
    else if (name === "len") options.length = true;
    else if (name === "withmatchlen") options.matchLengths = true;
    else if (name === "minmatchlen" && value !== undefined) {
      const shortest = integerArg(value);
      if (shortest instanceof Failure) return shortest;
      options.shortest = Math.max(clampToSafe(shortest), 0);
    } else return SYNTAX_ERROR;
  }
  return options.length && options.indexes ? BOTH_FORMS : options;
}

const lcsApart = (args: Args): Plan => ({
  asks: args.slice(0, 2).map((key) => ["get", key]),
  acts(values) {
    const [a, b] = values.map((value) => value ?? EMPTY);
    return answering(
      a instanceof Uint8Array && b instanceof Uint8Array ? atOnce(compare(a, b, args)) : NOT_STRINGS,
    );
  },
});

function* compare(a: Uint8Array, b: Uint8Array, args: Args): Work {
  const options = lcsOptions(args);
  if (options instanceof Failure) return options;
  if ((a.length + 1) * (b.length + 1) > MAX_CELLS) return TOO_MUCH_WORK;

  const lengths = yield* lengthTable(a, b);
  const { total } = lengths;
  if (options.length) return total;
  const { common, matches } = traceBack(a, b, lengths, total);
  if (!options.indexes) return common;
  const shown = matches
    .filter(({ length }) => length >= options.shortest)
    .map((match) => matchReply(match, options));
  return mapOf({ matches: shown, len: total });
}

/** Columns in a word of the table. The bit above them holds the carry into the row's next word. */
const COLUMNS = 30;
const ALL_COLUMNS = 2 ** COLUMNS - 1;

/**
 * Row i, column j stands for the length for the first i bytes of `a` and the first j of `b`. Along a row it grows
 * by at most one, so a cell is a bit, which is 0 where it grows. One addition then computes a word of cells.
 */
class LengthTable {
  /** The length for the whole strings, once the table is filled. */
  total = 0;
  readonly #a: Uint8Array;
  readonly #b: Uint8Array;
  /** The first word of every row, then the second of every row, and so on. */
  readonly #words: Int32Array;
  /** For each byte, the columns of the current word in which `b` has it. */
  readonly #matches = new Int32Array(256);
  #filled = 0;

  constructor(a: Uint8Array, b: Uint8Array) {
    this.#a = a;
    this.#b = b;
    this.#words = new Int32Array(a.length * Math.ceil(b.length / COLUMNS));
  }

  fillUpTo(fraction: number): void {
    const [a, b, words, matches] = [this.#a, this.#b, this.#words, this.#matches];
    const rows = a.length;
    const end = Math.ceil(fraction * words.length);
    for (let at = this.#filled; at < end; at++) {
      const row = at % rows;
      if (row === 0) {
        const first = (at / rows) * COLUMNS;
        matches.fill(0);
        for (let j = first; j < Math.min(b.length, first + COLUMNS); j++) matches[b[j]!]! |= 1 << (j - first);
      }
      const above = row === 0 ? ALL_COLUMNS : words[at - 1]! & ALL_COLUMNS;
      const carry = at < rows ? 0 : words[at - rows]! >> COLUMNS;
      const matching = above & matches[a[row]!]!;
      words[at] = (above + matching + carry) | (above - matching);
      // A carry out of a row's last word means that the row has reached a greater length.
      if (at + rows >= words.length) this.total += words[at]! >> COLUMNS;
    }
    this.#filled = end;
  }

  /** Whether the length in row i is greater in column j than in the column before. */
  growsAt(i: number, j: number): boolean {
    const word = this.#words[Math.floor((j - 1) / COLUMNS) * this.#a.length + i - 1]!;
    return (word & (1 << ((j - 1) % COLUMNS))) === 0;
  }
}

/** The price is by cells, as it has been in all releases: it decides where replicas stop a script. */
function* lengthTable(a: Uint8Array, b: Uint8Array): Work<LengthTable> {
  const table = new LengthTable(a, b);
  const cells = a.length * (b.length + 1);
  for (let at = 0; at < cells; at += CELLS_PER_FILL) {
    const end = Math.min(cells, at + CELLS_PER_FILL);
    table.fillUpTo(end / cells);
    charge(Math.floor((end - at) / CELLS_PER_STEP));
    if (isPieceFull()) yield;
  }
  return table;
}

/** Both strings agree on `length` bytes that end at `aEnd` and `bEnd` (inclusive). */
interface Match {
  aEnd: number;
  bEnd: number;
  length: number;
}

/** From the end to the start, so that matches come last first, as Redis answers them. */
function traceBack(
  a: Uint8Array,
  b: Uint8Array,
  lengths: LengthTable,
  total: number,
): { readonly common: Uint8Array; readonly matches: readonly Match[] } {
  const common = new Uint8Array(total);
  const matches: Match[] = [];
  let left = total;
  let i = a.length;
  let j = b.length;
  while (i > 0 && j > 0) {
    if (a[i - 1] === b[j - 1]) {
      common[--left] = a[i - 1]!;
      const last = matches.at(-1);
      if (last !== undefined && last.aEnd - last.length === i - 1 && last.bEnd - last.length === j - 1)
        last.length++;
      else matches.push({ aEnd: i - 1, bEnd: j - 1, length: 1 });
      i--;
      j--;
    } else if (lengths.growsAt(i, j)) {
      i--;
    } else {
      j--;
    }
  }
  return { common, matches };
}

function matchReply({ aEnd, bEnd, length }: Match, options: Options): Reply {
  const spans = [
    [aEnd - length + 1, aEnd],
    [bEnd - length + 1, bEnd],
  ];
  return options.matchLengths ? [...spans, length] : spans;
}

export const lcsCommands: readonly CommandSpec[] = [
  readCommand({
    id: 48,
    name: "lcs",
    cost: { work: "operands", written: "nothing", reply: "values" },
    syntax: "key1 key2 [LEN] [IDX] [MINMATCHLEN length] [WITHMATCHLEN]",
    doc: ["string", "7.0.0", "Compares two strings by their longest common subsequence"],
    arity: -3,
    keys: firstTwoKeys,
    apart: lcsApart,
    run(records, args, context) {
      const a = findString(records, context, args[0]!) ?? EMPTY;
      if (a instanceof Failure) return NOT_STRINGS;
      const b = findString(records, context, args[1]!) ?? EMPTY;
      return b instanceof Failure ? NOT_STRINGS : compare(a, b, args);
    },
  }),
];
