/**
 * Stops generic commands from replacing or removing keys that their type protects (`whyKeyStays` in its
 * descriptor). Key flags identify these commands.
 */
import type { RecordWriter } from "../../../core/records.ts";
import type { Failure, Reply } from "../../../core/reply.ts";
import type { Args, KeyFlags } from "../contract.ts";
import type { ShardContext } from "../state/shard-state.ts";
import { isWork, mapped, PIECE, type Work } from "../work.ts";
import { idOf } from "../records/record-ids.ts";

type Run = (records: RecordWriter, args: Args, context: ShardContext) => Reply | Work;

export const isDestructive = (flags: KeyFlags): boolean => flags === "OW update" || flags === "RM delete";

/** For hot commands that read the old header anyway and call `whyKeyStays` themselves. */
export const CHECKS_ITSELF: readonly boolean[] = [];

/** Checks all keys first, because a rejected command must not have changed anything. */
export function checkingProtectedKeys(
  run: Run,
  keys: (args: Args) => readonly number[],
  destroys: readonly boolean[],
): Run {
  if (!destroys.includes(true)) return run;
  return (records, args, context) => {
    const { collections, keySpace } = context.shard;
    if (collections === 0) return run(records, args, context);
    const targets = keys(args).filter((_, i) => destroys[Math.min(i, destroys.length - 1)]);
    const refusal = (at: number): Failure | null => {
      const key = idOf(args[at]!);
      // A protected key has no expiry, so the first byte of its header is its type.
      return context.whyKeyStays(records, key, records.firstByte(keySpace, key));
    };
    if (targets.length > PIECE) return unlessAny(mapped(targets, refusal), () => run(records, args, context));
    return targets.map(refusal).find(Boolean) ?? run(records, args, context);
  };
}

function* unlessAny(refusals: Work<(Failure | null)[]>, run: () => Reply | Work): Work {
  const result = (yield* refusals).find(Boolean) ?? run();
  return isWork(result) ? yield* result : result;
}
