/**
 * Runs a transaction's function until it commits: optimistically at first, and after a conflict by queueing
 * at the contended keys. No key is locked while the function runs, so a dead client blocks no read or write.
 */
import { type Backoff, pauseAfter } from "../../core/algorithms/backoff.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { keyspaceNameOf } from "../../core/text/keyspace-name.ts";
import type { AbortSignalLike } from "../calls/abort-signal.ts";
import type { Caller } from "../calls/caller.ts";
import type { OptionNames } from "../calls/check-options.ts";
import { BOUNDS, WRITE_OPTIONS, type Fence } from "../calls/options.ts";
import { AttemptLimits } from "./attempt-limits.ts";
import { Attempt, type CommitSender, type Snapshot } from "./attempt.ts";
import { type Transactional, type TransactionScope, WITHIN } from "./scope.ts";
import { Turns } from "./turns.ts";
import { currentRerun } from "../calls/rerun.ts";

export interface TransactionOptions {
  /** Milliseconds for all attempts together; at most ten minutes. Default 30 000. */
  readonly timeout?: Millis;
  /** The maximum number of runs, after which `conflict` is thrown. Default: until the timeout. */
  readonly attempts?: number;
  readonly signal?: AbortSignalLike;
  /** Commits only while this lock is held; otherwise a definite `fenced`. */
  readonly fence?: Fence;
}

export const TRANSACTION_OPTIONS: OptionNames<TransactionOptions> = {
  ...BOUNDS,
  attempts: "retries maxRetries maxAttempts tries",
  fence: WRITE_OPTIONS.fence,
};

/** `scope` takes operations of any keyspace. */
export type TransactionBody<Tx, R> = (tx: Tx, scope: TransactionScope) => R | Promise<R>;

export const BACKOFF: Backoff = { base: 2, cap: 250 };
/**
 * A short backoff: during its turn a transaction loses only to writers that do not queue, and others wait for
 * it.
 */
const BACKOFF_IN_TURN: Backoff = { base: 1, cap: 8 };

/** `keyspace`: the keyspace that the keys of the body's `scope` must belong to; null: any. */
export async function transact<Tx, R>(
  caller: Caller,
  body: TransactionBody<Tx, R>,
  options: TransactionOptions,
  keyspace: string | null = null,
  send?: CommitSender,
): Promise<R> {
  const { signal, fence } = options;
  const limits = new AttemptLimits(caller, options);
  const { clock, random } = caller.driver;
  const turns = new Turns(caller);
  // A commit that is sent in another way ends a job, and so cannot repeat.
  const rerun = send === undefined ? currentRerun() : undefined;
  let snapshot: Snapshot | null = null;
  try {
    for (let made = 1; ; made++) {
      const began = clock.now();
      const attempt: Attempt = new Attempt(caller, limits, snapshot);
      const outcome = await run(
        attempt,
        limits,
        () => body(viewOf(caller, attempt) as Tx, attempt.scope(keyspace)),
        () => {
          if (attempt.writes)
            rerun?.refuse("A transaction", "Make its writes through writes(db), or in a job");
          // Yield to waiters only if another run is possible: they may belong to a dead client.
          const yields = turns.areOffered && limits.leavesRoomFor(3 * (clock.now() - began));
          return attempt.commit(fence, turns, yields, send);
        },
      );
      if (!(outcome instanceof KvorumError)) return outcome.result;
      limits.noteConflict(outcome);
      const isNewInLine = attempt.writes && turns.areOffered && turns.addOneOf(await attempt.contendedKeys());
      if (!isNewInLine) {
        const pause = pauseAfter(made, turns.isEmpty ? BACKOFF : BACKOFF_IN_TURN, random.next());
        await limits.beforeCommit(caller.driver.sleep(pause));
      }
      if (!(await turns.wait(limits.lastCommit, signal)) || clock.now() >= limits.lastCommit) throw outcome;
      // Without a snapshot, a transaction that reads many busy keys might never see a consistent state.
      snapshot = attempt.writes ? null : await attempt.snapshot();
    }
  } finally {
    turns.end();
  }
}

/** Returns the attempt's own conflict, and throws all other errors. */
async function run<R>(
  attempt: Attempt,
  limits: AttemptLimits,
  body: () => R | Promise<R>,
  commit: () => Promise<void>,
): Promise<{ readonly result: R } | KvorumError> {
  const outcome = await limits.beforeCommit(runBody(attempt, body));
  if (outcome instanceof KvorumError) return outcome;
  limits.beginCommit();
  try {
    await commit();
    return outcome;
  } catch (error) {
    if (isConflict(error)) return error;
    throw error;
  }
}

async function runBody<R>(
  attempt: Attempt,
  body: () => R | Promise<R>,
): Promise<{ readonly result: R } | KvorumError> {
  try {
    return { result: await body() };
  } catch (thrown) {
    // The body may have thrown because of inconsistent reads. If that cannot be checked, report its own
    // error.
    const doubt = await attempt.confirmReads().catch((error: unknown) => error);
    if (isConflict(doubt)) return doubt;
    throw thrown;
  }
}

export const isConflict = (error: unknown): error is KvorumError =>
  error instanceof KvorumError && error.code === "conflict";

/** Creates each keyspace's view lazily: most transactions use few of them. */
function viewOf({ handles }: Caller, attempt: Attempt): unknown {
  return new Proxy(Object.create(null) as Record<string, unknown>, {
    get(views, name: string) {
      const handle = handles.get(name) as Partial<Transactional<unknown>> | undefined;
      return (views[name] ??= handle?.[WITHIN]?.(attempt.scope(keyspaceNameOf(name))));
    },
  });
}
