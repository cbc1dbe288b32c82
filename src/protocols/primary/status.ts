/** A replica's observable status and its local invariants. */
import { invariant } from "../../core/assert.ts";
import type { PlainData } from "../../core/replication/machine.ts";
import { checkShipping } from "../log-shipping/shipping-replica.ts";
import { epochOf } from "../log-shipping/terms.ts";
import type { PrimaryBackupReplica } from "./replica.ts";

/** `outsider`: the present view does not have it, or it has not been told yet. */
export type Role = "leader" | "successor" | "backup" | "learner" | "reader" | "outsider";

export function roleOf(r: PrimaryBackupReplica): Role {
  if (r.primaryState !== null) return "leader";
  if (r.takeover !== null) return "successor";
  const { view } = r;
  if (view?.epoch !== r.epoch) return "outsider";
  if (view.members.includes(r.id)) return "backup";
  if (r.isReader(r.id)) return "reader";
  return view.learners.includes(r.id) ? "learner" : "outsider";
}

/** Keys in a fixed order: transcripts compare it. */
export function replicaStatus(r: PrimaryBackupReplica): Readonly<Record<string, PlainData>> {
  return {
    id: r.id,
    role: roleOf(r),
    epoch: r.epoch,
    term: r.term,
    leader: r.leader,
    ready: r.ready,
    needsSnapshot: r.needsSnapshot,
    logStart: r.log.startIndex,
    lastIndex: r.log.lastIndex,
    durableIndex: r.out.durableIndex,
    commitIndex: r.commitIndex,
    appliedIndex: r.appliedIndex,
    members: [...(r.view?.members ?? [])],
    learners: [...(r.view?.learners ?? [])],
    peers: [...r.peers]
      .sort(([a], [b]) => a - b)
      .map(([id, { state, match, next, inflight, silence }]) => ({
        id,
        state,
        match,
        next,
        inflight: inflight.count,
        silence,
      })),
  };
}

/** Invariants of one replica, by the letters of SPEC.md. Those between replicas are the test bench's. */
export function checkReplica(r: PrimaryBackupReplica): void {
  checkShipping(r);
  const { log, primaryState, takeover, view } = r;
  invariant(primaryState === null || takeover === null, "R1: it leads, and is about to");
  if (primaryState !== null || takeover !== null) {
    invariant(view?.epoch === epochOf(r.term), "R2: it leads in another view than its term's");
    invariant(view.members[0] === r.id, "R3: only the first member leads");
  }
  invariant(
    (primaryState !== null) === (r.leader === r.id),
    "R4: a primary knows itself, and only a primary does",
  );
  if (primaryState === null) return;
  invariant(!r.needsSnapshot && r.incoming === null, "R5: a primary has its state");
  invariant(log.lastIndex >= primaryState.start && log.lastTerm === r.term, "R6: its last entry is its own");
  for (const [peer, progress] of r.peers) {
    invariant(progress.match < progress.next, `P1: peer ${peer} is sent what it has`);
    invariant(progress.match <= log.lastIndex, `P2: peer ${peer} has more than the primary`);
    invariant(
      (progress.state === "snapshot") === (progress.transfer !== null),
      `P3: snapshot state of ${peer}`,
    );
  }
}
