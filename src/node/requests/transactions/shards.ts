/** How coordinators and recovery send transaction steps to shards. */
import type { GroupId } from "../../../core/ids.ts";
import type { Ack, Millis } from "../../../core/replication/machine.ts";
import type { Seen } from "../../../core/replication/seen.ts";
import { Failure } from "../../../core/reply.ts";
import type { Clock } from "../../../core/world.ts";
import type { Transaction } from "../../../data/engine/log/batch.ts";
import type { AttemptId, Step, Verdict } from "../../../data/engine/log/transaction-steps.ts";

export type StepCallback = (answer: Verdict | Failure, seen: Seen | null) => void;

export interface Shards {
  readonly clock: Clock;
  /**
   * The step is applied at most once, and answered when no failover can undo it, or later if `ack` requires.
   */
  send(group: GroupId, step: Transaction, deadline: Millis, ack: Ack | undefined, done: StepCallback): void;
  /** Its keyspace was dropped. */
  isGone(group: GroupId): boolean;
  isClosing(): boolean;
}

const RETRY_MS = 20;
/** How long a step that no client waits for is retried before it is left to recovery. */
const RETRY_STEP_MS = 5000;

/** Retries an idempotent step. If it gives up, the reply is the last failure. */
export function retryStep(
  shards: Shards,
  group: GroupId,
  step: Step,
  done: StepCallback,
  deadline: Millis = shards.clock.now() + RETRY_STEP_MS,
): void {
  const { clock } = shards;
  shards.send(
    group,
    { kind: "transaction", watched: [], calls: [], step },
    deadline,
    undefined,
    (answer, seen) => {
      // `wrong-shard`: the idempotency key of a receipt is moving, and the whole request is routed anew.
      const isPassing = answer instanceof Failure && answer.code !== "wrong-shard";
      const mayPass = isPassing && !shards.isClosing() && !shards.isGone(group);
      if (mayPass && clock.now() + RETRY_MS < deadline)
        clock.setTimer(RETRY_MS, () => retryStep(shards, group, step, done, deadline));
      else done(answer, seen);
    },
  );
}

/** Tells participants the outcome. `done` hears whether all of them have it. */
export function finishAt(
  shards: Shards,
  participants: readonly GroupId[],
  id: AttemptId,
  commit: boolean,
  done?: (everywhere: boolean) => void,
): void {
  const groups = participants.filter((group) => !shards.isGone(group));
  let open = groups.length;
  let everywhere = true;
  if (open === 0) done?.(true);
  for (const group of groups) {
    retryStep(shards, group, { type: "finish", id, commit }, (answer) => {
      if (answer instanceof Failure) everywhere = false;
      if (--open === 0) done?.(everywhere);
    });
  }
}
