/**
 * Stops generic commands from replacing or removing ledgers, and directories whose servers still act on their
 * leases. Key flags identify these commands.
 */
import { binaryString } from "../../core/bytes.ts";
import type { RecordReader, RecordWriter } from "../../core/records.ts";
import type { Failure, Reply } from "../../core/reply.ts";
import type { Args, KeyFlags } from "./contract.ts";
import { Directory } from "../types/directory/directory.ts";
import { DIRECTORY_IN_USE, DIRECTORY_NEVER_EXPIRES, LEDGER_STAYS } from "./failures.ts";
import { DIRECTORY, type Header, headerType, LEDGER } from "./header.ts";
import type { ShardContext } from "./shard-state.ts";
import { isWork, mapped, PIECE, type Work } from "./work.ts";

type Run = (records: RecordWriter, args: Args, context: ShardContext) => Reply | Work;

export const isDestructive = (flags: KeyFlags): boolean => flags === "OW update" || flags === "RM delete";

/** For hot commands that read the old header anyway and call `whyKeyStays` themselves. */
export const CHECKS_ITSELF: readonly boolean[] = [];

/** Null if the key, which has this type, may be replaced or removed. */
export function whyKeyStays(
  records: RecordReader,
  context: ShardContext,
  key: string,
  type: number,
): Failure | null {
  if (type === LEDGER) return LEDGER_STAYS;
  return type === DIRECTORY && new Directory(records, context, key).members().length > 0
    ? DIRECTORY_IN_USE
    : null;
}

/** Even a directory without servers may not expire: servers could join before it does. */
export function whyNoExpiry(header: Header): Failure | null {
  if (headerType(header) === LEDGER) return LEDGER_STAYS;
  return headerType(header) === DIRECTORY ? DIRECTORY_NEVER_EXPIRES : null;
}

/** Checks all keys first, because a rejected command must not have changed anything. */
export function sparingProtectedKeys(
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
      const key = binaryString(args[at]!);
      // A protected key has no expiry, so the first byte of its header is its type.
      return whyKeyStays(records, context, key, records.firstByte(keySpace, key));
    };
    if (targets.length > PIECE) return unlessAny(mapped(targets, refusal), () => run(records, args, context));
    return targets.map(refusal).find(Boolean) ?? run(records, args, context);
  };
}

function* unlessAny(refusals: Work<(Failure | null)[]>, run: () => Reply | Work): Work {
  const result = (yield* refusals).find(Boolean) ?? run();
  return isWork(result) ? yield* result : result;
}
