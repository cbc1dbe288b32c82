/**
 * Runs recovery on an operator's request, without the usual grace period. The decider determines the outcome;
 * it cannot be forced.
 */
import type { AdminResult } from "../../../api/admin.ts";
import { binaryBytes } from "../../../core/bytes.ts";
import { NOT_IN_DOUBT } from "../../../core/reasons.ts";
import type { GroupId } from "../../../core/ids.ts";
import { Failure } from "../../../core/reply.ts";
import { type AttemptId, VERDICT } from "../../../data/engine/log/transaction-steps.ts";
import { internalCall } from "../../../data/shard/internal-call.ts";
import { preparedOf, type PreparedPart } from "../../../data/shard/transactions/in-doubt.ts";
import type { KvorumNode } from "../../api.ts";
import { finishAt, retryStep, type Shards } from "./shards.ts";

type Host = Pick<KvorumNode, "executeOn"> & { readonly shards: Shards };

export function settle(host: Host, group: GroupId, id: string, done: (result: AdminResult) => void): void {
  const { shards } = host;
  const fail = (code: string, message: string): void => done({ ok: false, code, message });

  function whilePrepared(next: (part: PreparedPart) => void): void {
    const call = internalCall(".prepared", binaryBytes(id), binaryBytes("1"));
    host.executeOn(group, call, {}, (reply) => {
      if (reply instanceof Failure) return fail(reply.code ?? "bad-request", reply.message);
      const [part] = preparedOf(reply);
      return part?.id === id ? next(part) : done({ ok: true, detail: NOT_IN_DOUBT });
    });
  }

  const finish = (attempt: AttemptId, commit: boolean): void =>
    finishAt(shards, [group], attempt, commit, (finished) => {
      const detail = commit ? "committed" : "aborted";
      if (finished) done({ ok: true, detail });
      else fail("timeout", `It is ${detail}, but group ${group} has not confirmed that its keys are free.`);
    });

  whilePrepared((part) => {
    if (shards.isGone(part.decider)) return finish(part.id, false);
    return retryStep(shards, part.decider, { type: "inquire", id: part.id }, (outcome) => {
      if (outcome instanceof Failure)
        fail(
          "timeout",
          `Only group ${part.decider} knows the outcome, and it does not answer. Bring its nodes back.`,
        );
      else if (outcome[0] === VERDICT.done) finish(part.id, true);
      // A commit that was finished and forgotten meanwhile looks like an abort.
      else whilePrepared(() => finish(part.id, false));
    });
  });
}
