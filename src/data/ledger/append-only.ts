/** Keeps commands that replace or remove a key of any type away from ledgers. Their key flags tell which they are. */
import { binaryString } from "../../core/bytes.ts";
import type { RecordWriter } from "../../core/records.ts";
import type { Reply } from "../../core/reply.ts";
import type { Args, KeyFlags } from "../contract.ts";
import { LEDGER_STAYS } from "../failures.ts";
import { LEDGER } from "../header.ts";
import type { ShardContext } from "../shard-state.ts";
import { filtered, isWork, PIECE, type Work } from "../work.ts";

type Run = (records: RecordWriter, args: Args, context: ShardContext) => Reply | Work;

export const isDestructive = (flags: KeyFlags): boolean => flags === "OW update" || flags === "RM delete";

/** For hot commands that look at the old header anyway, and refuse a ledger there. */
export const CHECKS_ITSELF: readonly boolean[] = [];

/** All keys are looked at first, as a command that refuses must have changed nothing. */
export function sparingLedgers(
  run: Run,
  keys: (args: Args) => readonly number[],
  destroys: readonly boolean[],
): Run {
  if (!destroys.includes(true)) return run;
  return (records, args, context) => {
    const { collections, keySpace } = context.shard;
    if (collections === 0) return run(records, args, context);
    const targets = keys(args).filter((_, i) => destroys[Math.min(i, destroys.length - 1)]);
    // A ledger has no expiry, so the first byte of its header is its type.
    const isLedger = (at: number): boolean => records.firstByte(keySpace, binaryString(args[at]!)) === LEDGER;
    if (targets.length > PIECE)
      return unlessAny(filtered(targets, isLedger), () => run(records, args, context));
    return targets.some(isLedger) ? LEDGER_STAYS : run(records, args, context);
  };
}

function* unlessAny(ledgers: Work<number[]>, run: () => Reply | Work): Work {
  const result = (yield* ledgers).length > 0 ? LEDGER_STAYS : run();
  return isWork(result) ? yield* result : result;
}
