/** The steps of a waiting pop at one key. Each takes `kind waiter key`. */
import { binaryString } from "../../../core/bytes.ts";
import type { RecordReader } from "../../../core/records.ts";
import { Failure, OK } from "../../../core/reply.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { allKeys, readCommand, writeCommand } from "../../engine/define.ts";
import { openList } from "../../types/list/list.ts";
import type { ShardContext } from "../../engine/shard-state.ts";
import { openSortedSet } from "../../types/sorted-set/sorted-set.ts";
import { answering } from "../../engine/plans.ts";
import { Line, SINGLE_FILE_MS } from "./line.ts";

/**
 * Replies of `.turn`: no element for this waiter; an element, but other waiters go first; the waiter may pop.
 */
export const TURN = { none: 0, soon: 1, now: 2 } as const;

function open(records: RecordReader, [named, , key]: Args, context: ShardContext) {
  const kind = binaryString(named!) === "list" ? "list" : "zset";
  const found = (kind === "list" ? openList : openSortedSet)(records, context, key!);
  return {
    line: new Line(records, kind, key!, context.time),
    size: found instanceof Failure ? 0 : found.size,
    wrongType: found instanceof Failure ? found : null,
  };
}

const STEP = { arity: 4, keys: (args: Args) => allKeys(args).slice(2), peerVersion: 4 } as const;
const WRITING_STEP = { ...STEP, frees: true, housekeeping: true } as const;

export const lineCommands: readonly CommandSpec[] = [
  readCommand({
    ...STEP,
    id: 242,
    name: ".turn",
    cost: { work: "constant", written: "nothing", reply: "small" },
    run(records, args, context) {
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
    *run(records, args, context) {
      const { line, size } = open(records, args, context);
      const rank = yield* line.join(args[1]!, context.version, size > 0);
      yield* line.save(records);
      // Poll again: waiters ahead may leave or die, which changes no key and so triggers no wake-up.
      return [rank, size > 0 ? SINGLE_FILE_MS : -1];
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
        const { line, size } = open(records, [kind!, waiter!, key], context);
        if (!line.has(waiter!)) continue;
        line.leave(waiter!, size > 0);
        yield* line.save(records);
      }
      return OK;
    },
  }),
];
