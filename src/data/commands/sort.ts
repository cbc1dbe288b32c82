/** SORT and SORT_RO. */
import { binaryString } from "../../core/bytes.ts";
import type { RangeRequest, RecordReader, RecordWriter } from "../../core/records.ts";
import { Failure } from "../../core/reply.ts";
import { MAX_VALUE_BYTES } from "../../core/sizes.ts";
import { failureOrNull, keyArg, offsetArg, optionName } from "../engine/arguments/arguments.ts";
import type { Args, CommandSpec, Plan, Words } from "../engine/contract.ts";
import { readCommand, writeCommand } from "../engine/define.ts";
import { COUNT_TOO_LARGE, SYNTAX_ERROR, textOfKey, untilNul, WRONG_TYPE } from "../engine/failures.ts";
import { loadWhole, maxElements } from "../engine/keys/elements.ts";
import { headerType, STRING, stringValue } from "../engine/records/header.ts";
import { clearKey, EMPTY, findKey } from "../engine/keys/keys.ts";
import { answering } from "../engine/plans.ts";
import { NOT_HERE } from "../engine/state/ownership.ts";
import { refuseKey } from "../engine/state/scope.ts";
import type { ShardContext } from "../engine/state/shard-state.ts";
import { compareBytes } from "../engine/tree/page.ts";
import { endsPiece, mapped, sorted, type Work } from "../engine/work.ts";
import { findField } from "../types/hash/deadlines.ts";
import { HASH } from "../types/hash/hashes.ts";
import { LIST } from "../types/list/list.ts";
import { storeList } from "../types/list/type.ts";
import { SET } from "../types/set/sets.ts";
import { parseDouble } from "../types/sorted-set/scores.ts";
import { SORTED_SET } from "../types/sorted-set/sorted-set.ts";
import { dataTypeOf } from "../types/table.ts";
import { stringsOf } from "../types/value.ts";

const NOT_NUMBERS = new Failure("ERR One or more scores can't be converted into double");

interface Sorting {
  descending: boolean;
  alpha: boolean;
  unsorted: boolean;
  from: number;
  to: number;
  by: Pattern;
  /** One for each GET. */
  readonly columns: Pattern[];
  /** Positions of the keys behind STORE; the last counts. */
  readonly targets: number[];
}

type Cells = readonly Cell[];

function parse(args: Args, mayStore: boolean): Sorting | Failure {
  const sorting: Sorting = {
    descending: false,
    alpha: false,
    unsorted: false,
    from: 0,
    to: Infinity,
    by: "element",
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

function takePattern(sorting: Sorting, option: string, text: string): Failure | null {
  if (option !== "by" && option !== "get") return SYNTAX_ERROR;
  const pattern = parsePattern(text);
  if (option === "get") sorting.columns.push(pattern);
  else if (typeof pattern === "string") sorting.unsorted = true;
  else sorting.by = pattern;
  return null;
}

/** More lenient than scores are: white space may lead, a NUL ends the number, and nothing is zero. */
function weightOf(element: Uint8Array): number {
  const text = untilNul(binaryString(element));
  if (text === "") return 0;
  return parseDouble(element.subarray(/^[ \t-\r]*/.exec(text)![0].length, text.length)) ?? NaN;
}

const byBytes = (a: Cell, b: Cell): number =>
  a === null || b === null ? Number(a !== null) - Number(b !== null) : compareBytes(a, 0, a.length, b);

function* arrange(
  records: RecordReader,
  context: ShardContext,
  elements: Args,
  { unsorted, descending, alpha, by }: Sorting,
): Work<Args | Failure> {
  if (unsorted) return descending ? elements.toReversed() : elements;
  const cells = by === "element" ? elements : yield* lookUp(records, context, elements, [by]);
  if (cells instanceof Failure) return cells;
  const weights = alpha ? [] : yield* mapped<Cell, number>(cells, (cell) => weightOf(cell ?? EMPTY));
  if (weights.includes(NaN)) return NOT_NUMBERS;
  const compare = (a: number, b: number): number =>
    alpha ? byBytes(cells[a]!, cells[b]!) : weights[a]! - weights[b]! || byBytes(elements[a]!, elements[b]!);
  const order = yield* sorted([...elements.keys()], descending ? (a, b) => compare(b, a) : compare);
  return order.map((at) => elements[at]!);
}

function* select(
  records: RecordReader,
  context: ShardContext,
  key: string,
  sorting: Sorting,
): Work<Cells | Failure> {
  const header = findKey(records, context, key);
  if (header === undefined) return [];
  if (![LIST, SET, SORTED_SET].some((type) => type === headerType(header))) return WRONG_TYPE;
  const value = yield* dataTypeOf(headerType(header)).whole!.read(records, context, key, header);
  if (value instanceof Failure) return value;
  const all = yield* arrange(records, context, stringsOf(value), sorting);
  if (all instanceof Failure) return all;
  const { from, to, columns } = sorting;
  return yield* lookUp(records, context, all.slice(from, to), columns.length > 0 ? columns : ["element"]);
}

function undeclaredKeys(args: Args): boolean {
  const sorting = parse(args, true);
  if (sorting instanceof Failure) return false;
  return [sorting.by, ...sorting.columns].some((pattern) => typeof pattern !== "string");
}

const asElements = (cells: Cells): Args => cells.map((cell) => cell ?? EMPTY);

function* sort(records: RecordWriter, args: Args, context: ShardContext): Work {
  const sorting = parse(args, true);
  if (sorting instanceof Failure) return sorting;
  const cells = yield* select(records, context, keyArg(args, 0), sorting);
  const target = sorting.targets.at(-1);
  if (cells instanceof Failure || target === undefined) return cells;
  clearKey(records, context, keyArg(args, target));
  yield* storeList(records, context, keyArg(args, target), asElements(cells));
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

const SYNTAX = "key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC|DESC] [ALPHA]";

const ranges = (records: RecordReader, args: Args, context: ShardContext): readonly RangeRequest[] =>
  loadWhole(records, context, keyArg(args, 0), SET);

export const sortCommands: readonly CommandSpec[] = [
  writeCommand({
    id: 198,
    name: "sort",
    cost: { work: "operands", written: "collection", reply: "values" },
    syntax: `${SYNTAX} [STORE destination]`,
    doc: [
      "generic",
      "1.0.0",
      "Sorts the elements of a list, set or sorted set, and may store them as a list",
    ],
    arity: -2,
    keys: (args) => [0, ...targetsOf(args).slice(-1)],
    keyFlags: ["RO access", "OW update"],
    event: "l sortstore",
    validate: (args) => failureOrNull(parse(args, true)),
    apart: sortApart,
    undeclaredKeys,
    ranges,
    run: sort,
  }),
  readCommand({
    id: 199,
    name: "sort_ro",
    cost: { work: "operands", written: "nothing", reply: "values" },
    syntax: SYNTAX,
    doc: ["generic", "7.0.0", "Sorts the elements of a list, set or sorted set"],
    arity: -2,
    undeclaredKeys,
    validate: (args) => failureOrNull(parse(args, false)),
    ranges,
    run(records, args, context) {
      const sorting = parse(args, false);
      return sorting instanceof Failure ? sorting : select(records, context, keyArg(args, 0), sorting);
    },
  }),
];

// Resolves the BY and GET patterns of SORT: `#` is the element, `weight:*` a string, `user:*->age` a hash
// field.

interface KeyPattern {
  readonly prefix: string;
  readonly suffix: string;
  readonly field: string | null;
}

type Pattern = KeyPattern | "element" | "nothing";
type Cell = Uint8Array | null;

function parsePattern(text: string): Pattern {
  const searched = untilNul(text);
  const star = searched.indexOf("*");
  if (star < 0) return searched === "#" ? "element" : "nothing";
  const arrow = searched.slice(0, -1).indexOf("->", star);
  return {
    prefix: text.slice(0, star),
    suffix: text.slice(star + 1, arrow < 0 ? undefined : arrow),
    field: arrow < 0 ? null : text.slice(arrow + 2),
  };
}

/** For each element in turn, what each pattern finds. */
function* lookUp(
  records: RecordReader,
  context: ShardContext,
  elements: readonly Uint8Array[],
  patterns: readonly Pattern[],
): Work<Cell[] | Failure> {
  if (elements.length * patterns.length > maxElements()) return COUNT_TOO_LARGE;
  const cells: Cell[] = [];
  let bytes = 0;
  for (const element of elements) {
    for (const pattern of patterns) {
      const cell = cellOf(records, context, element, pattern);
      if (cell instanceof Failure) return cell;
      bytes += cell?.length ?? 0;
      if (bytes > MAX_VALUE_BYTES) return COUNT_TOO_LARGE;
      if (endsPiece(cells.push(cell))) yield;
    }
  }
  return cells;
}

function cellOf(
  records: RecordReader,
  context: ShardContext,
  element: Uint8Array,
  pattern: Pattern,
): Cell | Failure {
  if (typeof pattern === "string") return pattern === "element" ? element : null;
  const { scope } = context;
  const key = pattern.prefix + binaryString(element) + pattern.suffix;
  if (scope !== null && key.length > scope.maxKeyBytes) return null;
  const refusal = scope && refuseKey(scope, key);
  if (refusal === NOT_HERE) return refusal;
  if (scope === null || refusal !== null)
    return new Failure(
      `ERR SORT cannot read ${textOfKey(key)}: patterns must stay in the keyspace and shard of the sorted key. Give the keys one {tag}.`,
    );
  const header = findKey(records, context, key);
  if (header === undefined || headerType(header) !== (pattern.field === null ? STRING : HASH)) return null;
  return pattern.field === null
    ? stringValue(header)
    : (findField(records, context, header, pattern.field) ?? null);
}
