/** SORT and SORT_RO. Patterns with `*` are refused, as in Redis Cluster: they name keys that may lie in any shard. */
import { binaryString } from "../core/bytes.ts";
import type { RangeRequest, RecordReader, RecordWriter } from "../core/records.ts";
import { Failure } from "../core/reply.ts";
import { MAX_VALUE_BYTES } from "../core/sizes.ts";
import { failureOrNull, keyArg, offsetArg, optionName } from "./arguments.ts";
import type { Args, CommandSpec } from "./contract.ts";
import { firstKey, readCommand, writeCommand } from "./define.ts";
import { loadWhole, MOST_ELEMENTS } from "./elements.ts";
import { COUNT_TOO_LARGE, SYNTAX_ERROR, untilNul, WRONG_TYPE } from "./failures.ts";
import { headerType, LIST, SET, SORTED_SET } from "./header.ts";
import { EMPTY, findKey } from "./keys.ts";
import type { ShardContext } from "./shard-state.ts";
import { parseDouble } from "./sorted-sets/scores.ts";
import { answering, type Plan, type Words } from "./transactions/plans.ts";
import { compareBytes } from "./tree/page.ts";
import { replaceValue, stringsOf, wholeValue } from "./whole-values.ts";
import { inPieces, mapped, sorted, type Work } from "./work.ts";

const NOT_NUMBERS = new Failure("ERR One or more scores can't be converted into double");
const denied = (option: string): Failure =>
  new Failure(
    `ERR ${option.toUpperCase()} option of SORT denied: a pattern with * names keys that may lie in other shards; read them with MGET or in a script`,
  );

interface Sorting {
  descending: boolean;
  alpha: boolean;
  unsorted: boolean;
  from: number;
  to: number;
  /** For each GET: whether it is `#`, the element. Any other finds nothing. */
  readonly columns: boolean[];
  /** Positions of the keys behind STORE; the last counts. */
  readonly targets: number[];
}

type Cells = readonly (Uint8Array | null)[];

function parse(args: Args, mayStore: boolean): Sorting | Failure {
  const sorting: Sorting = {
    descending: false,
    alpha: false,
    unsorted: false,
    from: 0,
    to: Infinity,
    columns: [],
    targets: [],
  };
  for (let at = 1; at < args.length; at++) {
    const name = optionName(args[at]!);
    if (name === "asc" || name === "desc") sorting.descending = name === "desc";
    else if (name === "alpha") sorting.alpha = true;
    else if (++at === args.length) return SYNTAX_ERROR;
    else if (name === "store" && mayStore) sorting.targets.push(at);
    else {
      const refusal =
        name === "limit"
          ? takeLimit(sorting, args[at]!, args[++at])
          : takePattern(sorting, name, keyArg(args, at));
      if (refusal !== null) return refusal;
    }
  }
  return sorting;
}

function takeLimit(sorting: Sorting, first: Uint8Array, second: Uint8Array | undefined): Failure | null {
  if (second === undefined) return SYNTAX_ERROR;
  const [offset, count] = [offsetArg(first), offsetArg(second)];
  if (offset instanceof Failure) return offset;
  if (count instanceof Failure) return count;
  sorting.from = Math.max(offset, 0);
  sorting.to = count < 0 ? Infinity : sorting.from + count;
  return null;
}

function takePattern(sorting: Sorting, option: string, pattern: string): Failure | null {
  if (option !== "by" && option !== "get") return SYNTAX_ERROR;
  if (pattern.includes("*")) return denied(option);
  if (option === "by") sorting.unsorted = true;
  else sorting.columns.push(pattern === "#");
  return null;
}

/** More lenient than scores are: white space may lead, a NUL ends the number, and nothing is zero. */
function weightOf(element: Uint8Array): number {
  const text = untilNul(binaryString(element));
  if (text === "") return 0;
  return parseDouble(element.subarray(/^[ \t-\r]*/.exec(text)![0].length, text.length)) ?? NaN;
}

function* ascending(elements: Args, alpha: boolean): Work<Args | Failure> {
  const items = yield* mapped(elements, (element) => ({ element, weight: alpha ? 0 : weightOf(element) }));
  if (items.some(({ weight }) => Number.isNaN(weight))) return NOT_NUMBERS;
  const ordered = yield* sorted(
    items,
    (a, b) => a.weight - b.weight || compareBytes(a.element, 0, a.element.length, b.element),
  );
  return ordered.map(({ element }) => element);
}

function* select(
  records: RecordReader,
  context: ShardContext,
  key: string,
  sorting: Sorting,
): Work<Cells | Failure> {
  const header = findKey(records, context, key);
  if (header === undefined) return [];
  if (![LIST, SET, SORTED_SET].includes(headerType(header))) return WRONG_TYPE;
  const value = (yield* wholeValue(records, context, key, header))!;
  if (value instanceof Failure) return value;
  const all = sorting.unsorted ? stringsOf(value) : yield* ascending(stringsOf(value), sorting.alpha);
  if (all instanceof Failure) return all;
  const rows = (sorting.descending ? [...all].reverse() : all).slice(sorting.from, sorting.to);
  const columns = sorting.columns.length > 0 ? sorting.columns : [true];
  const bytes = rows.reduce((sum, { length }) => sum + length, 0);
  if (rows.length * columns.length > MOST_ELEMENTS || bytes * columns.length > MAX_VALUE_BYTES)
    return COUNT_TOO_LARGE;
  const cells: (Uint8Array | null)[] = [];
  yield* inPieces(rows, (element) => {
    for (const isElement of columns) cells.push(isElement ? element : null);
  });
  return cells;
}

const asElements = (cells: Cells): Args => cells.map((cell) => cell ?? EMPTY);

function* sort(records: RecordWriter, args: Args, context: ShardContext): Work {
  const sorting = parse(args, true);
  if (sorting instanceof Failure) return sorting;
  const cells = yield* select(records, context, keyArg(args, 0), sorting);
  const target = sorting.targets.at(-1);
  if (cells instanceof Failure || target === undefined) return cells;
  yield* replaceValue(records, context, args[target]!, { type: "list", elements: asElements(cells) });
  return cells.length;
}

function targetsOf(args: Args): readonly number[] {
  const sorting = parse(args, true);
  return sorting instanceof Failure ? [] : sorting.targets;
}

function sortApart(args: Args): Plan {
  const targets = targetsOf(args);
  const target = args[targets.at(-1)!]!;
  const omitted = new Set(targets.flatMap((at) => [at - 1, at]));
  return {
    asks: [["sort_ro", ...args.filter((_, at) => !omitted.has(at))]],
    acts([cells]) {
      if (cells instanceof Failure) return answering(cells);
      const elements = asElements(cells as Cells);
      const commands: Words[] = [["del", target]];
      if (elements.length > 0) commands.push(["rpush", target, ...elements]);
      return { ...answering(elements.length, commands), asWhole: true };
    },
  };
}

const SYNTAX = "key [BY pattern] [LIMIT offset count] [GET pattern] [ASC|DESC] [ALPHA]";

const ranges = (records: RecordReader, args: Args, context: ShardContext): readonly RangeRequest[] =>
  loadWhole(records, context, keyArg(args, 0), SET);

export const sortCommands: readonly CommandSpec[] = [
  writeCommand({
    id: 198,
    name: "sort",
    syntax: `${SYNTAX} [STORE destination]`,
    doc: [
      "generic",
      "1.0.0",
      "Sorts the elements of a list, set or sorted set, and may store them as a list",
    ],
    arity: -2,
    keys: (args) => [0, ...targetsOf(args).slice(-1)],
    keyFlags: ["RO access", "OW update"],
    peerVersion: 4,
    event: "l sortstore",
    validate: (args) => failureOrNull(parse(args, true)),
    apart: sortApart,
    ranges,
    run: sort,
  }),
  readCommand({
    id: 199,
    name: "sort_ro",
    syntax: SYNTAX,
    doc: ["generic", "7.0.0", "Sorts the elements of a list, set or sorted set"],
    arity: -2,
    keys: firstKey,
    peerVersion: 4,
    validate: (args) => failureOrNull(parse(args, false)),
    ranges,
    run(records, args, context) {
      const sorting = parse(args, false);
      return sorting instanceof Failure ? sorting : select(records, context, keyArg(args, 0), sorting);
    },
  }),
];
