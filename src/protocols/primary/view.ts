/** View and term changes, and stepping down from the previous role. */
import type { NodeId } from "../../core/ids.ts";
import type { View } from "../../core/replication/views.ts";
import { dismissPeers } from "../log-shipping/feeding.ts";
import { probeNonMembers } from "../log-shipping/readers.ts";
import { firstTermOf, nextTerm } from "../log-shipping/terms.ts";
import { becomePrimary, replicateToAll } from "./primary-state.ts";
import type { PrimaryBackupReplica } from "./replica.ts";
import { beginTakeover } from "./takeover.ts";

export function onView(r: PrimaryBackupReplica, view: View): void {
  const known = r.view;
  if (view.epoch < r.epoch || (known !== null && view.epoch < known.epoch)) return;
  if (view.epoch === known?.epoch) {
    if (!view.established || known.established) return;
    r.view = { ...known, established: true };
    probeNonMembers(r);
    return;
  }
  // A primary that continues in the very next view has the most advanced log: only it has appended.
  const goesOn = r.primaryState !== null && view.epoch === r.epoch + 1;
  const primary = view.members[0]!;
  r.view = view;
  r.reportedSynchronised = false;
  if (primary === r.id) {
    const term = nextTerm(r.term, view.epoch);
    if (goesOn) {
      r.enterTerm(term);
      replicateToAll(r);
      becomePrimary(r);
    } else {
      stepDown(r, term);
      beginTakeover(r);
    }
    return;
  }
  if (view.epoch > r.epoch) stepDown(r, firstTermOf(view.epoch));
  r.leader = primary;
  requestFollow(r);
}

/** Steps down on seeing a later term. */
export function stepDown(r: PrimaryBackupReplica, term: number): void {
  r.primaryState = null;
  r.takeover = null;
  r.leader = null;
  dismissPeers(r);
  r.enterTerm(term);
}

/** Whether we know this term's view, and have not heard from its primary yet. */
export function waitsForPrimary(r: PrimaryBackupReplica): boolean {
  const { view, leader } = r;
  if (view === null || view.epoch !== r.epoch || r.follows || leader === null || leader === r.id)
    return false;
  return view.members.includes(r.id) || view.learners.includes(r.id) || r.isReader(r.id);
}

/** Asks the primary for a `follow`: after our restart it may not know that we are back. */
export function requestFollow(r: PrimaryBackupReplica): void {
  if (waitsForPrimary(r)) r.out.sendAfterState(r.leader as NodeId, { type: "lost", term: r.term });
}
