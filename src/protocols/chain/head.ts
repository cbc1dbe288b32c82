/** The head of the chain: begins a term and orders proposals. */
import { invariant } from "../../core/assert.ts";
import type { RequestId } from "../../core/ids.ts";
import { nextTerm } from "../log-shipping/terms.ts";
import type { ChainReplica } from "./replica.ts";

/**
 * Every member's log has all acknowledged entries, so the head's log becomes the group's. The term's first
 * entry, a no-op, marks where other logs diverge from it.
 */
export function beginTerm(r: ChainReplica): void {
  invariant(!r.needsSnapshot, "who has no state cannot be the head");
  r.enterTerm(nextTerm(r.term, r.view!.epoch));
  r.leader = r.id;
  r.headState = { start: r.log.lastIndex + 1 };
  r.append([{ kind: "noop", term: r.term }]);
}

export function propose(r: ChainReplica, id: RequestId, command: Uint8Array): void {
  if (r.headState === null) r.reply(id, { ok: false, error: "not-leader", leader: r.leader });
  else r.appendProposal(id, command);
}
