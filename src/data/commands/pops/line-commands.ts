/** The steps of a waiting pop at one key. Each takes `kind waiter key`. */
import { binaryString } from "../../../core/bytes.ts";
import type { RecordReader, RecordWriter } from "../../../core/records.ts";
import { Failure, OK } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { keyArg } from "../../engine/arguments/arguments.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { allKeys, readCommand, writeCommand } from "../../engine/define.ts";
import { SYNTAX_ERROR } from "../../engine/failures.ts";
import { expireAt } from "../../engine/records/header.ts";
import { findKey } from "../../engine/keys/keys.ts";
import { answering } from "../../engine/plans.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import type { Work } from "../../engine/work.ts";
import { openList } from "../../types/list/list.ts";
import { openSortedSet } from "../../types/sorted-set/sorted-set.ts";
import { Deliveries } from "./deliveries.ts";
import { ENDS, WaitQueue, SINGLE_FILE_MS, type Wish } from "./line.ts";
import { type Offer, Offers } from "./offers.ts";
import { returnOffer } from "./pop.ts";

/**
 * Replies of `.turn`: no element for this waiter; an element, but other waiters go first; the waiter may pop;
 * the shard has popped for it.
 */
export const TURN = { none: 0, soon: 1, now: 2, offered: 3 } as const;

function open(records: RecordReader, [named, , key]: Args, context: ShardContext) {
  const kind = binaryString(named!) === "list" ? "list" : "zset";
  const found = (kind === "list" ? openList : openSortedSet)(records, context, key!);
  return {
    line: new WaitQueue(records, kind, key!, context.time),
    size: found instanceof Failure ? 0 : found.size,
    wrongType: found instanceof Failure ? found : null,
  };
}

const STEP = {
  arity: 4,
  keys: (args: Args) => allKeys(args).slice(2),
} as const;
const WRITING_STEP = { ...STEP, frees: true, housekeeping: true } as const;

function* join(records: RecordWriter, args: Args, context: ShardContext, wish: Wish | null): Work {
  const { line, size } = open(records, args, context);
  const rank = yield* line.join(args[1]!, context.version, size > 0, wish);
  yield* line.save(records);
  // Poll again: waiters ahead may die, which changes no key and so triggers no wake-up.
  return [rank, size > 0 ? SINGLE_FILE_MS : -1];
}

/** Removes and returns the offer that the waiter has from the key. */
function takeOffer(records: RecordWriter, waiter: Uint8Array, key: Uint8Array): Offer | undefined {
  const offers = new Offers(records);
  const offer = offers.find(waiter, key);
  if (offer === undefined) return undefined;
  offers.delete(waiter);
  offers.save(records);
  return offer;
}

export const lineCommands = (named: (name: string) => CommandSpec): readonly CommandSpec[] => [
  readCommand({
    ...STEP,
    id: 242,
    name: ".turn",
    cost: { work: "constant", written: "nothing", reply: "small" },
    run(records, args, context) {
      if (new Offers(records).find(args[1]!, args[2]!) !== undefined) return TURN.offered;
      const { line, size, wrongType } = open(records, args, context);
      // As in Redis, a client that is already blocked ignores a value of another type.
      if (wrongType !== null && !line.has(args[1]!)) return wrongType;
      const ahead = line.aheadOf(args[1]!);
      if (ahead >= size) return TURN.none;
      return ahead > 0 && line.isSingleFile ? TURN.soon : TURN.now;
    },
  }),
  writeCommand({
    ...WRITING_STEP,
    id: 243,
    name: ".line-join",
    cost: { work: "constant", written: "arguments", reply: "small" },
    run: (records, args, context) => join(records, args, context, null),
  }),
  /** As `.line-join`, with the waiter's wish: `end count` follow the key. A count of 0 stands for none. */
  writeCommand({
    ...WRITING_STEP,
    id: 872,
    name: ".line-wish",
    cost: { work: "constant", written: "arguments", reply: "small" },
    arity: 6,
    keys: () => [2],
    peerVersion: SINCE.offers,
    run(records, args, context) {
      const end = ENDS.find((each) => each === binaryString(args[3]!));
      const count = Number(binaryString(args[4]!));
      if (end === undefined || !Number.isSafeInteger(count) || count < 0) return SYNTAX_ERROR;
      return join(records, args, context, { end, count: count || null });
    },
  }),
  /** Answers what the shard has popped for the waiter from this key, or null. */
  writeCommand({
    ...STEP,
    id: 873,
    name: ".line-collect",
    cost: { work: "constant", written: "arguments", reply: "values" },
    frees: true,
    peerVersion: SINCE.offers,
    run: (records, [, waiter, key]) => takeOffer(records, waiter!, key!)?.taken ?? null,
  }),
  /** Precedes a pop or a collection. Answers the generation of the elements, or -1 if they cannot return. */
  writeCommand({
    ...WRITING_STEP,
    id: 877,
    name: ".line-deliver",
    cost: { work: "constant", written: "arguments", reply: "small" },
    peerVersion: SINCE.deliveries,
    run(records, args, context) {
      const key = keyArg(args, 2);
      const header = findKey(records, context, key);
      const expiry = new Offers(records).find(args[1]!, args[2]!)?.expiry ?? (header && expireAt(header));
      if (expiry === undefined || context.isDue(expiry)) return -1;
      const deliveries = new Deliveries(records, context);
      const generation = deliveries.add(key, expiry);
      deliveries.save();
      return generation;
    },
  }),
  writeCommand({
    ...WRITING_STEP,
    id: 244,
    name: ".line-leave",
    cost: { work: "constant", written: "arguments", reply: "small" },
    arity: -4,
    forClients: true,
    apart: ([kind, waiter, ...keys]) => ({
      asks: [],
      acts: () =>
        answering(
          OK,
          keys.map((key) => [".line-leave", kind!, waiter!, key]),
        ),
    }),
    *run(records, [kind, waiter, ...keys], context) {
      for (const key of keys) {
        const offer = takeOffer(records, waiter!, key);
        if (offer !== undefined) {
          yield* returnOffer(offer, named, records, context);
          context.shard.stockedKeys?.add(binaryString(key));
        }
        const { line, size } = open(records, [kind!, waiter!, key], context);
        if (!line.has(waiter!)) continue;
        if (size > 0) context.shard.stockedKeys?.add(binaryString(key));
        line.leave(waiter!, size > 0);
        yield* line.save(records);
      }
      return OK;
    },
  }),
];
