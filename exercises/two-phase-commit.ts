/**
 * Two-phase commit (docs/course/transactions.md), among three or four nodes. A request `commit` names a new
 * transaction by its `value`, and is sent only once. The node that gets it is the coordinator, and its peers are
 * the participants. Messages are lost, delayed and duplicated, and nodes crash and start again with what they have
 * persisted.
 *
 * A participant gets its vote from `canCommit(transaction)`. A no aborts its part for good. After a yes, it must
 * in the end `decide` the outcome, and may repeat that, since a crash can come just before the effect. Asked again,
 * `canCommit` may turn a yes into a no; after `decide`, it gives the outcome. The coordinator replies true for a
 * commit and false for an abort, unless it has crashed meanwhile.
 *
 * All must have the same outcome. A commit needs every participant's yes, and follows from them if nothing fails.
 * Participants may wait for a coordinator that is down, but not more than 10 s for another participant.
 *
 * Hints beyond the chapter:
 *
 * - A restarted coordinator aborts what it had not decided.
 * - Suppose that A has voted yes, and asks for the outcome before B has voted. If A were told "abort", and B's yes then
 *   led to a commit, only B would apply its part. So let A wait, or really decide to abort first.
 *
 * To test your program:
 *
 *     npm run exercise two-phase-commit
 */
import type { Effect, Setup, Step } from "./runner/contract.ts";

type Message = { transaction: number };

export default function twoPhaseCommit({ peers, canCommit }: Setup): Step<Message> {
  return (_now, input) => {
    if (input.type === "message") {
      const { transaction } = input.message;
      return [{ type: "decide", transaction, commit: canCommit(transaction) }];
    }
    if (input.type !== "request") return [];
    return [
      ...peers.map((to): Effect<Message> => ({ type: "send", to, message: { transaction: input.value } })),
      { type: "reply", id: input.id, value: true },
    ];
  };
}
