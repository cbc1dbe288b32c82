/** Elements anywhere in a list, by their index or their value. */
import type { Binary } from "../../../core/bytes.ts";
import { Failure, OK } from "../../../core/reply.ts";
import { countArg, offsetArg, optionName } from "../../engine/arguments/arguments.ts";
import { afterKey } from "../../engine/collection-commands.ts";
import type { Args, BinaryArgs, CommandSpec } from "../../engine/contract.ts";
import { NO_SUCH_KEY, SYNTAX_ERROR, VALUE_TOO_LARGE } from "../../engine/failures.ts";
import { removes } from "../../engine/key-events.ts";
import { bytesOf } from "../../engine/records/slab.ts";
import { inPieces } from "../../engine/work.ts";
import { listRead, listWrite } from "./define.ts";
import type { List } from "./list.ts";

const NO_SUCH_INDEX = new Failure("ERR index out of range");
const ZERO_RANK = new Failure(
  "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list",
);

type Bounds = readonly [first: number, last: number];

function parseBounds(args: BinaryArgs): Bounds | Failure {
  const [first, last] = [offsetArg(args[1]!), offsetArg(args[2]!)];
  if (first instanceof Failure) return first;
  return last instanceof Failure ? last : [first, last];
}

/** Negative indexes count from the tail. */
function spanOf({ size }: List, [first, last]: Bounds): readonly [from: number, count: number] {
  const from = first < 0 ? Math.max(0, size + first) : first;
  const to = Math.min(size, (last < 0 ? size + last : last) + 1);
  return from < to ? [from, to - from] : [0, 0];
}

/** Null: the list has no such element. */
function indexIn(list: List, arg: Binary): number | null | Failure {
  const index = offsetArg(arg);
  if (index instanceof Failure) return index;
  const [from, count] = spanOf(list, [index, index]);
  return count === 0 ? null : from;
}

interface Search {
  readonly element: Uint8Array;
  rank: number;
  /** 0: all; null: one, and not in an array. */
  count: number | null;
  maxlen: number;
}

function parseSearch(args: Args): Search | Failure {
  const search: Search = { element: args[1]!, rank: 1, count: null, maxlen: 0 };
  for (let at = 2; at < args.length; at += 2) {
    const [name, arg] = [optionName(args[at]!), args[at + 1]];
    if (arg === undefined || (name !== "rank" && name !== "count" && name !== "maxlen")) return SYNTAX_ERROR;
    const value =
      name === "rank"
        ? offsetArg(arg) || ZERO_RANK
        : countArg(arg, new Failure(`ERR ${name.toUpperCase()} can't be negative`));
    if (value instanceof Failure) return value;
    search[name] = value;
  }
  return search;
}

export const positionCommands: readonly CommandSpec[] = [
  listRead({
    id: 232,
    name: "llen",
    cost: { work: "constant", written: "nothing", reply: "small" },
    syntax: "key",
    doc: ["list", "1.0.0", "Counts the elements"],
    arity: 2,
    takesStrings: true,
    keyFlags: ["RO"],
    parse: afterKey,
    run: ({ size }) => size,
  }),
  listRead({
    id: 233,
    name: "lrange",
    cost: { work: "linear", written: "nothing", reply: "values" },
    syntax: "key start stop",
    doc: ["list", "1.0.0", "Lists the elements from one index to another"],
    arity: 4,
    takesStrings: true,
    parse: parseBounds,
    run: (list, bounds) => list.slice(...spanOf(list, bounds)),
  }),
  listRead({
    id: 234,
    name: "lindex",
    cost: { work: "constant", written: "nothing", reply: "value" },
    syntax: "key index",
    doc: ["list", "1.0.0", "Reads the element at an index"],
    arity: 3,
    takesStrings: true,
    parse: afterKey,
    run(list, [arg]) {
      const index = list.size === 0 ? null : indexIn(list, arg!);
      return typeof index === "number" ? list.elements.at(index).value() : index;
    },
  }),
  listRead({
    id: 235,
    name: "lpos",
    cost: { work: "linear", written: "nothing", reply: "values" },
    syntax: "key element [RANK rank] [COUNT matches] [MAXLEN length]",
    doc: ["list", "6.0.6", "Finds the indexes at which an element stands"],
    arity: -3,
    parse: parseSearch,
    *run(list, { element, rank, count, maxlen }) {
      const skipped = Math.abs(rank) - 1;
      const most = skipped + ((count ?? 1) || Infinity);
      const found = yield* list.find(element, rank > 0 ? "left" : "right", most, maxlen || Infinity);
      return count === null ? (found[skipped] ?? null) : found.slice(skipped);
    },
  }),
  listWrite({
    id: 236,
    name: "lset",
    cost: { work: "constant", written: "arguments", reply: "small" },
    syntax: "key index element",
    doc: ["list", "1.0.0", "Replaces the element at an index"],
    arity: 4,
    keyFlags: ["RW update"],
    event: "l lset",
    parse: afterKey,
    run(list, [arg, element], { maxValueBytes }) {
      const index = list.size === 0 ? NO_SUCH_KEY : (indexIn(list, arg!) ?? NO_SUCH_INDEX);
      if (index instanceof Failure) return index;
      if (element!.length > maxValueBytes) return VALUE_TOO_LARGE;
      list.elements.replaceAt(index, element!);
      return OK;
    },
  }),
  listWrite({
    id: 237,
    name: "linsert",
    cost: { work: "linear", written: "arguments", reply: "small" },
    syntax: "key (BEFORE|AFTER) pivot element",
    doc: ["list", "2.2.0", "Adds an element next to the first that equals the pivot"],
    arity: 5,
    keyFlags: ["RW insert"],
    event: "l linsert",
    parse([, side, pivot, element]) {
      const offset = ["before", "after"].indexOf(optionName(side!));
      return offset < 0 ? SYNTAX_ERROR : { offset, pivot: pivot!, element: element! };
    },
    *run(list, { offset, pivot, element }, { maxValueBytes }) {
      if (element.length > maxValueBytes) return VALUE_TOO_LARGE;
      const [index] = yield* list.find(pivot, "left", 1);
      if (index === undefined) return list.size === 0 ? 0 : -1;
      list.elements.insertAt(index + offset, element);
      return list.size;
    },
  }),
  listWrite({
    id: 238,
    name: "lrem",
    cost: { work: "linear", written: "collection", reply: "small" },
    syntax: "key count element",
    doc: ["list", "1.0.0", "Removes so many equal elements: from the tail if negative, all if 0"],
    arity: 4,
    takesStrings: true,
    keyFlags: ["RW delete"],
    event: removes("l lrem"),
    frees: true,
    parse(args) {
      const count = offsetArg(args[1]!);
      return count instanceof Failure ? count : { count, element: bytesOf(args[2]!) };
    },
    *run(list, { count, element }) {
      const found = yield* list.find(element, count < 0 ? "right" : "left", Math.abs(count) || Infinity);
      // The highest first, so that the others keep their indexes.
      yield* inPieces(count < 0 ? found : found.reverse(), (index) => list.elements.removeAt(index));
      return found.length;
    },
  }),
  listWrite({
    id: 239,
    name: "ltrim",
    cost: { work: "linear", written: "arguments", reply: "small" },
    syntax: "key start stop",
    doc: ["list", "1.0.0", "Keeps only the elements from one index to another"],
    arity: 4,
    takesStrings: true,
    keyFlags: ["RW delete"],
    event: removes("l ltrim"),
    frees: true,
    parse: parseBounds,
    *run(list, bounds) {
      const [from, count] = spanOf(list, bounds);
      yield* list.elements.removeInPieces(from + count, list.size - from - count);
      yield* list.elements.removeInPieces(0, from);
      return OK;
    },
  }),
];
