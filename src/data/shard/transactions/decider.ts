/** The decider in two-phase commit: the shard whose log records whether a transaction committed (SPEC.md). */
import type { Reply } from "../../../core/reply.ts";
import {
  decodeKept,
  encodeKept,
  keepsWhole,
  maxKeptBytes,
  recall,
  remember,
  takesData,
} from "../../engine/sessions/remembered.ts";
import type { Transaction } from "../../engine/log/batch.ts";
import {
  type Receipt,
  stampOf,
  type StepOf,
  VERDICT,
  type Verdict,
} from "../../engine/log/transaction-steps.ts";
import type { Task } from "../../engine/work.ts";
import { performWhole, type TransactionContext } from "./perform.ts";

export function* decide(
  site: TransactionContext,
  part: Transaction,
  { id, participants, receipt }: StepOf<"decide">,
): Task<Verdict> {
  const { transactions } = site.context.shard;
  const earlier = receipt === null ? undefined : earlierReply(site, receipt);
  if (earlier !== undefined) return [VERDICT.answered, earlier];
  if (stampOf(id) <= transactions.floor) return [VERDICT.aborted, transactions.floor];
  const own = yield* performWhole(site, part);
  if (!Array.isArray(own)) {
    if (receipt !== null) keep(site, receipt, own);
    return [VERDICT.answered, own];
  }
  if (receipt !== null) keep(site, receipt, completed(receipt, own as readonly Reply[]));
  const maxBytes = maxKeptBytes(keepsWhole(takesData(part), site.context.clusterVersion));
  transactions.commit(site.records, id, { participants, replies: encodeKept("", own, maxBytes) });
  return [VERDICT.done, own];
}

/** The client's reply, with those of the decider's own calls. */
export function completed(
  { reply, places }: Pick<Receipt, "reply" | "places">,
  own: readonly Reply[],
): Reply {
  if (places.length === 0) return reply;
  const replies = [...(reply as readonly Reply[])];
  for (const [i, place] of places.entries()) replies[place] = own[i]!;
  return replies;
}

export function refuse(site: TransactionContext, { receipt }: StepOf<"refuse">): Verdict {
  const earlier = earlierReply(site, receipt);
  if (earlier !== undefined) return [VERDICT.answered, earlier];
  keep(site, receipt, receipt.reply);
  return [VERDICT.answered, receipt.reply];
}

const earlierReply = (
  { records, context }: TransactionContext,
  { envelope, digest }: Receipt,
): Reply | undefined => recall(records, context.shard, envelope, () => digest, context.clusterVersion);

/** The decider cannot see whether another shard has removed data, so it assumes so. */
const keep = ({ records, context }: TransactionContext, { envelope, digest }: Receipt, reply: Reply): void =>
  remember(records, context, envelope, reply, () => digest, true);

export function inquire({ context }: TransactionContext, { id }: StepOf<"inquire">): Verdict {
  const { transactions } = context.shard;
  const committed = transactions.committed.get(id);
  if (committed !== undefined) return [VERDICT.done, decodeKept(committed.replies, 0)];
  transactions.floor = Math.max(transactions.floor, stampOf(id));
  return [
    stampOf(id) <= transactions.forgottenUpTo ? VERDICT.forgotten : VERDICT.aborted,
    transactions.floor,
  ];
}

export function forget(
  { records, context }: TransactionContext,
  { ids, orphaned }: StepOf<"forget">,
): Verdict {
  const { transactions } = context.shard;
  for (const id of ids) {
    transactions.forget(records, id);
    if (orphaned) transactions.forgottenUpTo = Math.max(transactions.forgottenUpTo, stampOf(id));
  }
  return [VERDICT.done, null];
}
