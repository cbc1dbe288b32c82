/** Applies a transaction that is all or nothing, or a step of one over several shards. */
import { unreachable } from "../../../core/assert.ts";
import type { Reply } from "../../../core/reply.ts";
import type { Transaction } from "../../engine/log/batch.ts";
import type { Task } from "../../engine/work.ts";
import { decide, forget, inquire, refuse } from "./decider.ts";
import { extend, finish, prepare } from "./participant.ts";
import { performWhole, type TransactionContext } from "./perform.ts";

export function* transact(site: TransactionContext, transaction: Transaction): Task<Reply> {
  const { step } = transaction;
  if (step === undefined) return yield* performWhole(site, transaction);
  switch (step.type) {
    case "prepare":
      return yield* prepare(site, transaction, step);
    case "extend":
      return yield* extend(site, transaction, step);
    case "finish":
      return yield* finish(site, step);
    case "decide":
      return yield* decide(site, transaction, step);
    case "refuse":
      return refuse(site, step);
    case "inquire":
      return inquire(site, step);
    case "forget":
      return forget(site, step);
    default:
      return unreachable(step);
  }
}
