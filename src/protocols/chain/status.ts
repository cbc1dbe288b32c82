/** A member's observable status and its local invariants. */
import { invariant } from "../../core/assert.ts";
import type { PlainData } from "../../core/replication/machine.ts";
import { checkShipping } from "../log-shipping/shipping-replica.ts";
import type { ChainReplica } from "./replica.ts";

/** `outsider`: not in the latest known view, or no view is known. */
export type Role = "leader" | "middle" | "tail" | "learner" | "reader" | "outsider";

export function roleOf(r: ChainReplica): Role {
  if (r.headState !== null) return "leader";
  if (r.isTail) return "tail";
  if (r.isMember) return "middle";
  if (r.isInView && r.isReader(r.id)) return "reader";
  return r.isInView && r.view!.learners.includes(r.id) ? "learner" : "outsider";
}

/** Keys in a fixed order: transcripts compare it. */
export function linkStatus(r: ChainReplica): PlainData {
  return {
    id: r.id,
    role: roleOf(r),
    epoch: r.epoch,
    term: r.term,
    leader: r.leader,
    ready: r.ready,
    logStart: r.log.startIndex,
    lastIndex: r.log.lastIndex,
    durableIndex: r.out.durableIndex,
    held: r.held,
    commitIndex: r.commitIndex,
    appliedIndex: r.appliedIndex,
    members: [...(r.view?.members ?? [])],
    learners: [...(r.view?.learners ?? [])],
  };
}

/** Invariants of one member, by the letters of SPEC.md. Those between members are the test bench's. */
export function checkLink(r: ChainReplica): void {
  checkShipping(r);
  invariant(
    !r.needsSnapshot || r.view?.promotedIn !== undefined,
    "C1: a member of a chain has applied what the group does not have",
  );
  invariant((r.headState !== null) === (r.leader === r.id), "C2: a head knows itself, and only a head does");
  if (r.headState === null) return;
  invariant(r.isInView && r.view!.members[0] === r.id, "C3: only the first member is the head");
  invariant(r.log.lastTerm === r.term, "C4: the head's last entry is its own");
}
