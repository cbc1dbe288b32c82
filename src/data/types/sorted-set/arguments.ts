/**
 * Parses the arguments of ZADD and of ranges, with Redis' errors in Redis' order. Does not access records.
 */
import { type Binary, byteAt, stringOf } from "../../../core/bytes.ts";
import { Failure } from "../../../core/reply.ts";
import { offsetArg, optionName } from "../../engine/arguments/arguments.ts";
import type { BinaryArgs } from "../../engine/contract.ts";
import { NOT_A_FLOAT, SYNTAX_ERROR } from "../../engine/failures.ts";
import { bytesOf } from "../../engine/records/slab.ts";
import { nearestDouble, parseDouble } from "./scores.ts";

export interface Scored {
  readonly member: Uint8Array;
  readonly score: number;
}

const ADD_FLAGS = ["nx", "xx", "ch", "gt", "lt", "incr"] as const;
type AddFlag = (typeof ADD_FLAGS)[number];

export interface Addition extends Record<AddFlag, boolean> {
  readonly entries: Scored[];
}

const NX_AND_XX = new Failure("ERR XX and NX options at the same time are not compatible");
const GT_LT_AND_NX = new Failure("ERR GT, LT, and/or NX options at the same time are not compatible");
const ONE_INCREMENT = new Failure("ERR INCR option supports a single increment-element pair");
const BAD_SCORE_RANGE = new Failure("ERR min or max is not a float");
const BAD_LEX_RANGE = new Failure("ERR min or max not valid string range item");
const LIMIT_BY_RANK = new Failure(
  "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX",
);
const SCORES_BY_LEX = new Failure("ERR syntax error, WITHSCORES not supported in combination with BYLEX");

const [OPEN, CLOSED, MINUS, PLUS, NINE] = [0x28, 0x5b, 0x2d, 0x2b, 0x39];

/** The flags behind the key, and the position of what follows them. */
export function parseAddFlags(args: BinaryArgs, known: readonly AddFlag[]): [Addition, number] {
  const addition: Addition = {
    nx: false,
    xx: false,
    ch: false,
    gt: false,
    lt: false,
    incr: false,
    entries: [],
  };
  let at = 1;
  for (; at < args.length && byteAt(args[at]!, 0)! > NINE; at++) {
    const name = optionName(args[at]!) as AddFlag;
    if (!known.includes(name)) break;
    addition[name] = true;
  }
  return [addition, at];
}

/** `key [flags] score member [score member ...]` */
export function parseAddition(args: BinaryArgs, increments = false): Addition | Failure {
  const [addition, first] = parseAddFlags(args, ADD_FLAGS);
  addition.incr ||= increments;
  const { nx, xx, gt, lt, incr, entries } = addition;
  const left = args.length - first;
  if (left === 0 || left % 2 === 1) return SYNTAX_ERROR;
  if (nx && xx) return NX_AND_XX;
  if ((gt && lt) || (nx && (gt || lt))) return GT_LT_AND_NX;
  if (incr && left > 2) return ONE_INCREMENT;
  for (let at = first; at < args.length; at += 2) {
    const score = parseDouble(args[at]!);
    if (score === undefined) return NOT_A_FLOAT;
    entries.push({ member: bytesOf(args[at + 1]!), score });
  }
  return addition;
}

interface Bound<T> {
  readonly value: T;
  readonly open: boolean;
}

/** `-` is before all members and `+` after them. */
export type LexValue = Uint8Array | "-" | "+";

export type Range =
  | { readonly by: "rank"; readonly min: number; readonly max: number }
  | { readonly by: "score"; readonly min: Bound<number>; readonly max: Bound<number> }
  | { readonly by: "lex"; readonly min: Bound<LexValue>; readonly max: Bound<LexValue> };

export function parseRange(by: Range["by"], from: Binary, to: Binary): Range | Failure {
  if (by === "rank") {
    const [min, max] = [offsetArg(from), offsetArg(to)];
    return min instanceof Failure ? min : max instanceof Failure ? max : { by, min, max };
  }
  if (by === "score") {
    const [min, max] = [scoreBound(from), scoreBound(to)];
    return min && max ? { by, min, max } : BAD_SCORE_RANGE;
  }
  const [min, max] = [lexBound(bytesOf(from)), lexBound(bytesOf(to))];
  return min && max ? { by, min, max } : BAD_LEX_RANGE;
}

/** More lenient than a score: it may be empty, begin with spaces, or overflow. */
function scoreBound(arg: Binary): Bound<number> | null {
  const open = byteAt(arg, 0) === OPEN;
  let at = open ? 1 : 0;
  if (at === arg.length) return { value: 0, open };
  while (isSpace(byteAt(arg, at) ?? 0)) at++;
  const value = nearestDouble(at === 0 ? arg : stringOf(arg).slice(at));
  return value === undefined ? null : { value, open };
}

const isSpace = (byte: number): boolean => byte === 0x20 || (byte >= 0x09 && byte <= 0x0d);

function lexBound(arg: Uint8Array): Bound<LexValue> | null {
  const first = arg[0];
  if (first === OPEN || first === CLOSED) return { value: arg.subarray(1), open: first === OPEN };
  if (arg.length !== 1 || (first !== MINUS && first !== PLUS)) return null;
  return { value: first === MINUS ? "-" : "+", open: true };
}

/** What a command's name says. ZRANGE says nothing, and takes options instead. */
export interface QueryForm {
  readonly by?: Range["by"];
  readonly reverse?: boolean;
  readonly stores?: true;
}

export interface Query {
  readonly range: Range;
  readonly reverse: boolean;
  readonly offset: number;
  /** Negative: all. */
  readonly limit: number;
  readonly withScores: boolean;
}

/** `key from to [options]` */
export function parseQuery(args: BinaryArgs, form: QueryForm): Query | Failure {
  let { by, reverse } = form;
  let offset = 0;
  let limit = -1;
  let withScores = false;
  for (let at = 3; at < args.length; at++) {
    const name = optionName(args[at]!);
    if (name === "withscores" && !form.stores) withScores = true;
    else if (name === "rev" && reverse === undefined) reverse = true;
    else if (name === "byscore" && by === undefined) by = "score";
    else if (name === "bylex" && by === undefined) by = "lex";
    else if (name === "limit" && at + 2 < args.length) {
      const [skipped, taken] = [offsetArg(args[++at]!), offsetArg(args[++at]!)];
      if (skipped instanceof Failure) return skipped;
      if (taken instanceof Failure) return taken;
      offset = skipped;
      limit = taken;
    } else return SYNTAX_ERROR;
  }
  by ??= "rank";
  reverse ??= false;
  if (by === "rank" && limit !== -1) return LIMIT_BY_RANK;
  if (by === "lex" && withScores) return SCORES_BY_LEX;
  const range =
    reverse && by !== "rank" ? parseRange(by, args[2]!, args[1]!) : parseRange(by, args[1]!, args[2]!);
  return range instanceof Failure
    ? range
    : { range, reverse, offset: by === "rank" ? 0 : offset, limit, withScores };
}
