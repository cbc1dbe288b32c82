/** XADD and XTRIM, which share their options. */
import { type Binary, binaryBytes, stringOf } from "../../../core/bytes.ts";
import { optionName } from "../../engine/arguments/arguments.ts";
import type { BinaryArgs, CommandSpec } from "../../engine/contract.ts";
import { SYNTAX_ERROR, wrongArity } from "../../engine/failures.ts";
import { bytesOf } from "../../engine/records/slab.ts";
import { refuse } from "../../engine/refusal.ts";
import { endsPiece, expectWork, type Work } from "../../engine/work.ts";
import { BLOCK_ENTRIES, wholeBlocks, wholeEvenBlocks } from "./blocks.ts";
import { CAUSE } from "./causes.ts";
import { groupsOf } from "./group.ts";
import { decodeId, firstIdAt, type Id, idArg, idReply, isSign, LAST_ID, LAST_SEQUENCE } from "./ids.ts";
import { isPolicy, type Policy, settleReferences } from "./references.ts";
import { integer } from "./refusals.ts";
import { countBefore, type Stream, type Streams, streamWrite } from "./stream.ts";

interface Options extends Trimming {
  creates: boolean;
  /** Where they end in the arguments. */
  end: number;
}

function amount(arg: Binary, option: string): number {
  const value = integer(arg);
  return value < 0 ? refuse(`The ${option} argument must be >= 0.`) : value;
}

function trimOptions(args: BinaryArgs, adds: boolean, upgraded: boolean): Options {
  const options: Options = { keep: null, roughly: false, limit: null, policy: null, creates: true, end: 0 };
  let at = 1;
  for (; at < args.length && !isSign(args[at]!, "*"); at++) {
    const name = optionName(args[at]!);
    const next = args[at + 1];
    if (adds && name === "nomkstream") options.creates = false;
    else if (upgraded && options.policy === null && isPolicy(name)) options.policy = name;
    else if (next && name === "limit") options.limit = amount(args[++at]!, "LIMIT");
    else if (next && (name === "maxlen" || name === "minid")) {
      if (options.keep !== null)
        refuse("syntax error, MAXLEN and MINID options at the same time are not compatible");
      options.roughly = isSign(next, "~");
      at += at + 2 < args.length && (options.roughly || isSign(next, "=")) ? 2 : 1;
      options.keep =
        name === "minid" ? { from: idArg(bytesOf(args[at]!)) } : { length: amount(args[at]!, "MAXLEN") };
    } else break;
  }
  options.end = at;
  return options;
}

function checkOptions({ keep, roughly, limit }: Options, adds: boolean): void {
  if (keep === null && limit)
    refuse("syntax error, LIMIT cannot be used without specifying a trimming strategy");
  if (keep === null && !adds) refuse("syntax error, XTRIM must be called with a trimming strategy");
  if (limit !== null && !roughly) refuse("syntax error, LIMIT cannot be used without the special ~ option");
}

function parseTrim(args: BinaryArgs, upgraded = true): Options {
  const options = trimOptions(args, false, upgraded);
  if (options.end < args.length) refuse(SYNTAX_ERROR);
  checkOptions(options, false);
  return options;
}

/** The ids that a new entry may get; null: any from the present time on. */
type Wanted = readonly [lowest: Id, highest: Id] | null;

function parseWanted(arg: Binary | undefined): Wanted {
  if (arg === undefined || isSign(arg, "*")) return null;
  const text = stringOf(arg);
  const anySequence = text.endsWith("-*");
  const id = idArg(anySequence ? binaryBytes(`${text.slice(0, -1)}0`) : bytesOf(arg));
  return [id, anySequence ? id + LAST_SEQUENCE : id];
}

function parseAdd(
  args: BinaryArgs,
  upgraded = true,
): { options: Options; wanted: Wanted; fields: BinaryArgs } {
  const options = trimOptions(args, true, upgraded);
  const wanted = parseWanted(args[options.end]);
  checkOptions(options, true);
  const fields = args.slice(options.end + 1);
  if (fields.length === 0 || fields.length % 2 === 1) refuse(wrongArity("xadd"));
  if (wanted?.[1] === 0n) refuse("The ID specified in XADD must be greater than 0-0");
  return { options, wanted, fields };
}

function* add(streams: Streams, args: BinaryArgs): Work {
  const { options, wanted, fields } = parseAdd(args, streams.upgraded);
  const stream = streams.open(args[0]!);
  if (!stream.exists && !options.creates) return null;
  if (stream.lastId === LAST_ID)
    refuse("The stream has exhausted the last possible ID, unable to add more items");
  const [lowest, highest] = wanted ?? [firstIdAt(streams.context.time), LAST_ID];
  const id = lowest > stream.lastId ? lowest : stream.lastId + 1n;
  if (id > highest) refuse("The ID specified in XADD is equal or smaller than the target stream top item");
  stream.append(id, fields);
  const count = options.keep === null ? 0 : yield* trimStream(stream, options);
  stream.cause = count > 0 ? CAUSE.addAndTrim : CAUSE.add;
  return idReply(id);
}

function* trim(streams: Streams, args: BinaryArgs): Work {
  const options = parseTrim(args, streams.upgraded);
  const stream = streams.open(args[0]!);
  const count = yield* trimStream(stream, options);
  stream.cause = CAUSE.trim;
  return count;
}

export const addingCommands: readonly CommandSpec[] = [
  streamWrite({
    id: CAUSE.add,
    name: "xadd",
    cost: { work: "linear", written: "arguments", reply: "small" },
    syntax:
      "key [NOMKSTREAM] [KEEPREF|DELREF|ACKED] [(MAXLEN|MINID) [=|~] threshold [LIMIT count]] (*|id) field value [field value ...]",
    doc: ["stream", "5.0.0", "Appends an entry to a stream"],
    arity: -5,
    takesStrings: true,
    keyFlags: ["RW update"],
    event: "t xadd",
    check: parseAdd,
    run: add,
  }),
  streamWrite({
    id: CAUSE.addAndTrim,
    name: ".xadd-trim",
    cost: { work: "linear", written: "arguments", reply: "small" },
    arity: -5,
    event: () => ["t xadd", "t xtrim"],
    run: add,
  }),
  streamWrite({
    id: CAUSE.trim,
    name: "xtrim",
    cost: { work: "linear", written: "arguments", reply: "small" },
    syntax: "key (MAXLEN|MINID) [=|~] threshold [LIMIT count] [KEEPREF|DELREF|ACKED]",
    doc: ["stream", "5.0.0", "Removes the oldest entries"],
    arity: -4,
    takesStrings: true,
    keyFlags: ["RW delete"],
    event: "t xtrim",
    frees: true,
    check: parseTrim,
    run: trim,
  }),
];

const DEFAULT_LIMIT = 10_000;

interface Trimming {
  keep: { readonly length: number } | { readonly from: Id } | null;
  roughly: boolean;
  limit: number | null;
  policy: Policy | null;
}

/** Removes the oldest entries, for XADD and XTRIM. Returns how many entries it removed. */
function* trimStream(stream: Stream, { keep, roughly, limit, policy }: Trimming): Work<number> {
  if (keep === null) return 0;
  const { entries } = stream;
  const surplus = "from" in keep ? countBefore(entries, keep.from) : Math.max(0, entries.size - keep.length);
  if (surplus === 0) return 0;
  const most = (roughly && (limit ?? DEFAULT_LIMIT)) || Infinity;
  let count = Math.min(surplus, most);
  let next: Stream["firstBlock"] = null;
  if (policy === "acked" || policy === "delref") {
    // Like Redis, a length may be reached by entries from the rest of the block, if older ones must stay.
    const reach = "from" in keep ? surplus : Math.min(entries.size, surplus + BLOCK_ENTRIES - 1);
    count = yield* removeSettled(stream, policy, count, reach);
  } else {
    if (roughly && stream.command.upgraded) [count, next] = yield* wholeBlocks(stream, count);
    else if (roughly) count = wholeEvenBlocks(stream, count, most);
    if (count > 0) yield* entries.removeInPieces(0, count);
  }
  stream.measured = count === 0 && stream.firstBlock !== null ? next : null;
  // A trim that removes nothing must not count as a change.
  if (stream.draft.changed && (next !== null || (count > 0 && stream.firstBlock !== null))) {
    stream.firstBlock = next;
    stream.storeSummary();
  }
  return count;
}

/** Removes up to `most` of the first `reach` entries, as far as the policy lets them go. */
function* removeSettled(stream: Stream, policy: Policy, most: number, reach: number): Work<number> {
  const { entries } = stream;
  const groups = yield* groupsOf(stream);
  expectWork(most * groups.length);
  const readByAll = groups.reduce((least, { lastId }) => (lastId < least ? lastId : least), stream.lastId);
  const end = policy === "acked" ? Math.min(reach, countBefore(entries, readByAll + 1n)) : reach;
  let removed = 0;
  for (let seen = 0; seen < end && removed < most;) {
    const rank = seen - removed;
    if (yield* settleReferences(groups, policy, decodeId(entries.at(rank).key()))) {
      entries.removeAt(rank);
      removed++;
    }
    if (endsPiece(++seen)) yield;
  }
  return removed;
}
