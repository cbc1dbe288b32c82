/** The commands of a transaction at one shard, done or only tried. Under the same conditions both give the same replies. */
import { binaryString } from "../../core/bytes.ts";
import type { LoadedRange, RecordWriter } from "../../core/records.ts";
import { Failure, NULL_ARRAY, type Reply } from "../../core/reply.ts";
import type { BatchHeader, Transaction } from "../batch.ts";
import type { CommandCall } from "../contract.ts";
import { failureReply, textOfKey } from "../failures.ts";
import { isAbsentVersion, keyVersion } from "../keys.ts";
import { OperationContext } from "../operation-context.ts";
import type { ShardContext } from "../shard-state.ts";
import { isWork, type LoadStep, PAUSE, type PauseStep, PIECE } from "../work.ts";
import { TrialRecords } from "./trial-records.ts";

/** Work that may need ranges on its way: they are what a `load` step is answered with. */
export type Task<T> = Generator<LoadStep | PauseStep, T, readonly LoadedRange[] | undefined>;

export interface Site {
  readonly records: RecordWriter;
  readonly context: ShardContext;
  /** Of the batch that is being applied, with the shard's log time. */
  readonly conditions: BatchHeader;
}

export interface VersionedCall extends CommandCall {
  readonly version: number;
}

/** Takes the shard's next command numbers for them. */
export const numbered = ({ context: { shard } }: Site, calls: readonly CommandCall[]): VersionedCall[] =>
  calls.map(({ spec, args }) => ({ spec, args, version: ++shard.version }));

/** The first refusal undoes all of it. */
export const isAllOrNothing = ({ mode, calls }: Transaction): boolean =>
  mode !== undefined || calls.some(({ spec }) => spec.guard);

/** The reply of a transaction one of whose watched keys has changed; null: none has. */
export function refuseChanged({ records, context }: Site, { watched, mode }: Transaction): Reply {
  for (const { key, version } of watched) {
    const name = binaryString(key);
    const now = keyVersion(records, context, name);
    if (now === version) continue;
    if (mode === undefined) return NULL_ARRAY;
    if (!isAbsentVersion(now) || !isAbsentVersion(version))
      return failureReply(
        "conflict",
        `The key ${textOfKey(name)} has changed since the transaction read it.`,
      );
  }
  return null;
}

interface Manner {
  readonly keeps: boolean;
  /** The first refusal is the result. */
  readonly stops: boolean;
}

export function* perform(
  site: Site,
  calls: readonly VersionedCall[],
  { keeps, stops }: Manner,
): Task<Reply[] | Failure> {
  const trial = keeps ? null : new TrialRecords(site.records);
  const records = trial ?? site.records;
  const context = keeps
    ? new OperationContext(site.context.shard, (at) => site.context.noteExpiry(at))
    : new OperationContext(site.context.shard.scratch(), () => undefined);
  const replies: Reply[] = [];
  for (const { spec, args, version } of calls) {
    if (replies.length > 0 && replies.length % PIECE === 0) yield PAUSE;
    context.beginUnder(site.conditions, version);
    const wanted = spec.ranges?.(records, args, context) ?? [];
    if (wanted.length > 0) {
      const loaded = yield { type: "load", requests: wanted.map((range) => trial?.widen(range) ?? range) };
      context.loaded = loaded!.map((range, i) => trial?.merge(wanted[i]!, range) ?? range);
    }
    context.shard.history.command = spec.id;
    let result = spec.run(records, args, context);
    while (isWork(result)) {
      const piece = result.next();
      if (piece.done === true) result = piece.value;
      else yield PAUSE;
    }
    if (stops && result instanceof Failure) return result;
    replies.push(result);
  }
  return replies;
}

/** A transaction in one step. Answers an array if it was done, else why not. */
export function* performWhole(site: Site, transaction: Transaction): Task<Reply> {
  const changed = refuseChanged(site, transaction);
  if (changed !== null) return changed;
  const calls = numbered(site, transaction.calls);
  const stops = isAllOrNothing(transaction);
  if (transaction.mode === "rehearsal") return yield* perform(site, calls, { keeps: false, stops });
  // A refused command changes nothing itself: only a write before the last command could have to be undone.
  if (stops && calls.some(({ spec }, i) => spec.access === "write" && i < calls.length - 1)) {
    const tried = yield* perform(site, calls, { keeps: false, stops });
    if (tried instanceof Failure) return tried;
  }
  return yield* perform(site, calls, { keeps: true, stops });
}
