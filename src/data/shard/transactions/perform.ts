/**
 * Executes a transaction's commands on one shard, for real or as a trial. Under the same conditions both give
 * the same replies.
 */
import { binaryString } from "../../../core/bytes.ts";
import { changedKeyText } from "../../../core/reasons.ts";
import { firstSlotsOf } from "../../../core/placement/slots.ts";
import type { LoadedRange, RangeRequest, RecordWriter } from "../../../core/records.ts";
import { Failure, NULL_ARRAY, type Reply } from "../../../core/reply.ts";
import { OperationContext } from "../../commands/operation-context.ts";
import type { CommandCall } from "../../engine/contract.ts";
import { failureReply, textOfKey } from "../../engine/failures.ts";
import { countRead } from "../../engine/keys/key-counts.ts";
import { isAbsentVersion, isUnchanged, keyVersion } from "../../engine/keys/keys.ts";
import { OUT_OF_MEMORY } from "../../engine/limits/bound.ts";
import type { BatchHeader, Transaction } from "../../engine/log/batch.ts";
import { NOT_HERE } from "../../engine/state/ownership.ts";
import { decodeScope } from "../../engine/state/scope.ts";
import type { ShardContext, ShardState } from "../../engine/state/shard-state.ts";
import { TrialRecords } from "../../engine/transactions/trial-records.ts";
import { isWork, PAUSE, PIECE, type Task } from "../../engine/work.ts";
import { refusesGrowth } from "../eviction/refusal.ts";

export interface TransactionContext {
  readonly records: RecordWriter;
  readonly context: ShardContext;
  /** The header of the batch being applied, with the shard's log time. */
  readonly conditions: BatchHeader;
}

export interface VersionedCall extends CommandCall {
  readonly version: number;
}

/** Assigns the shard's next command numbers to the calls. */
export const numbered = (
  { context: { shard } }: TransactionContext,
  calls: readonly CommandCall[],
): VersionedCall[] => calls.map(({ spec, args }) => ({ spec, args, version: ++shard.version }));

/** Whether the first failure rolls back the whole transaction. */
export const isAllOrNothing = ({ mode, calls }: Transaction): boolean =>
  mode !== undefined || calls.some(({ spec }) => spec.guard);

/** Whether one of its scripts is of a key group that is moving, and so may find that a key is not here. */
export const mayLackKeys = ({ ownership }: ShardState, { calls }: Transaction): boolean =>
  ownership?.bySlot === true &&
  calls.some(({ spec, args }) => {
    const scope = spec.task === undefined ? null : decodeScope(args[1]!, args[0]!);
    return scope?.isKeyGroup === true && !ownership.takesAllWrites(firstSlotsOf(scope.shard, scope.shards));
  });

/** The reply of a transaction one of whose watched keys has changed; null: none has. */
export function refuseChanged(
  { records, context }: TransactionContext,
  { watched, mode }: Transaction,
): Reply {
  for (const { key, version } of watched) {
    const name = binaryString(key);
    if (isUnchanged(records, context, name, version)) continue;
    if (mode === undefined) return NULL_ARRAY;
    if (!isAbsentVersion(keyVersion(records, context, name)) || !isAbsentVersion(version))
      return failureReply("conflict", changedKeyText(textOfKey(name)));
  }
  return null;
}

interface PerformOptions {
  /** False for a trial run, whose writes are discarded. */
  readonly keeps: boolean;
  /** Whether the first failure ends the transaction and becomes its result. */
  readonly stops: boolean;
  /**
   * A cost-limit failure is the result too, because the limits are not enforced when the transaction runs
   * later.
   */
  readonly isPrepared?: true;
}

export function* perform(
  site: TransactionContext,
  calls: readonly VersionedCall[],
  { keeps, stops, isPrepared }: PerformOptions,
): Task<Reply[] | Failure> {
  const trial = keeps ? null : new TrialRecords(site.records);
  const records = trial ?? site.records;
  const { meter } = site.context;
  const context = keeps
    ? new OperationContext(site.context.shard, (at) => site.context.noteExpiry(at), meter)
    : new OperationContext(site.context.shard.scratch(), () => undefined, meter);
  const replies: Reply[] = [];
  // A script's commands take further numbers, so later calls need higher ones. Prepared transactions have no
  // scripts.
  let isBehindScript = false;
  for (const { spec, args, version } of calls) {
    if (replies.length > 0 && (meter.endsPiece() || replies.length % PIECE === 0)) yield PAUSE;
    context.beginUnder(site.conditions, isBehindScript ? ++context.shard.version : version);
    if (spec.task !== undefined) {
      isBehindScript = true;
      const script = meter.script(spec.cost, records, (metered) => spec.task!(metered, args, context));
      const outcome = yield* onTrial(script, trial);
      const reply = outcome instanceof Failure ? outcome : outcome[0];
      if (stops && reply instanceof Failure) return reply;
      replies.push(outcome);
      continue;
    }
    const wanted = meter.ranges(spec, records, args, context);
    if (wanted.length > 0) context.loaded = yield* load(wanted, trial);
    context.shard.history.command = spec.id;
    context.misses = 0;
    let result = meter.run(spec, records, args, context);
    while (isWork(result)) {
      const piece = result.next();
      if (piece.done === true) result = piece.value;
      else yield PAUSE;
    }
    if (stops && result instanceof Failure) return result;
    if (isPrepared && meter.refusal !== null) return meter.refusal;
    // The commit of a prepared transaction repeats only its writes.
    if (keeps || (isPrepared && spec.access === "read")) countRead(spec, args, context, site.context.shard);
    replies.push(result);
  }
  return replies;
}

function* load(wanted: readonly RangeRequest[], trial: TrialRecords | null): Task<readonly LoadedRange[]> {
  const loaded = yield { type: "load", requests: wanted.map((range) => trial?.widen(range) ?? range) };
  return loaded!.map((range, i) => trial?.merge(wanted[i]!, range) ?? range);
}

/** The ranges that the task asks for show what has been tried before it. */
export function* onTrial<T>(task: Task<T>, trial: TrialRecords | null): Task<T> {
  let step = task.next();
  while (step.done !== true)
    step = task.next(step.value.type === "load" ? yield* load(step.value.requests, trial) : yield step.value);
  return step.value;
}

/** A transaction in one step. Answers an array if it was done, else why not. */
export function* performWhole(site: TransactionContext, transaction: Transaction): Task<Reply> {
  const changed = refuseChanged(site, transaction);
  if (changed !== null) return changed;
  if (refusesGrowth(site.context.shard, transaction.calls)) return OUT_OF_MEMORY;
  const calls = numbered(site, transaction.calls);
  const stops = isAllOrNothing(transaction);
  if (transaction.mode === "rehearsal") return yield* perform(site, calls, { keeps: false, stops });
  // A failed command changes nothing itself; only a script, or a write before the last command, may need a
  // rollback.
  if (
    stops &&
    calls.some(({ spec }, i) => spec.access === "write" && (i < calls.length - 1 || spec.task !== undefined))
  ) {
    const tried = yield* perform(site, calls, { keeps: false, stops });
    if (tried instanceof Failure) return tried;
    site.context.meter.beginTried();
  } else if (mayLackKeys(site.context.shard, transaction)) {
    // The other commands must not take effect, as the whole transaction is repeated.
    const tried = yield* perform(site, calls, { keeps: false, stops });
    if ([tried].flat().includes(NOT_HERE)) return NOT_HERE;
    site.context.meter.begin(site.context.meter.inForce);
  }
  return yield* perform(site, calls, { keeps: true, stops });
}
