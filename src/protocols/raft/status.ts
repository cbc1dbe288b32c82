/** A replica's observable status and its local invariants. */
import { invariant } from "../../core/assert.ts";
import type { PlainData } from "../../core/replication/machine.ts";
import { checkLog } from "../ordered/replica.ts";
import type { Configuration } from "./configuration.ts";
import type { RaftReplica } from "./replica.ts";

/** Keys in a fixed order: transcripts compare it. */
export function replicaStatus(r: RaftReplica): PlainData {
  return {
    id: r.id,
    role: r.role,
    term: r.term,
    vote: r.vote,
    leader: r.leader,
    ready: r.ready,
    logStart: r.log.startIndex,
    lastIndex: r.log.lastIndex,
    durableIndex: r.out.durableIndex,
    commitIndex: r.commitIndex,
    appliedIndex: r.appliedIndex,
    configuration: plainConfiguration(r.configuration),
    peers: r.lead === null ? [] : plainPeers(r),
  };
}

function plainConfiguration(configuration: Configuration): PlainData {
  return {
    voters: [...configuration.voters],
    outgoing: [...configuration.outgoing],
    learners: [...configuration.learners],
  };
}

function plainPeers(r: RaftReplica): PlainData {
  return [...r.lead!.progress]
    .sort(([a], [b]) => a - b)
    .map(([id, progress]) => ({
      id,
      state: progress.state,
      match: progress.match,
      next: progress.next,
      inflight: progress.inflight.count,
      leaving: progress.leavingUntil !== null,
    }));
}

/** How many entries at the end of the log `checkReplica` looks at. */
const CHECKED_TAIL = 16;

/** Invariants of one replica, by the numbers of SPEC.md. Those between replicas are the test bench's. */
export function checkReplica(r: RaftReplica): void {
  const { log, lead } = r;
  checkLog(r);
  invariant(r.matchedIndex <= log.lastIndex, "L7: matched beyond the log");
  for (
    let index = Math.max(log.startIndex + 1, log.lastIndex - CHECKED_TAIL);
    index <= log.lastIndex;
    index++
  ) {
    invariant(log.termAt(index - 1)! <= log.termAt(index)!, `L8: terms decrease at ${index}`);
  }
  invariant(r.configurations.latestIndex <= log.lastIndex, "C1: the configuration is beyond the log");
  invariant(
    (r.role === "leader") === (lead !== null),
    "R1: leader without leadership, or the other way round",
  );
  invariant(
    (r.role === "leader") === (r.leader === r.id),
    "R2: a leader knows itself, and only a leader does",
  );
  invariant(r.role !== "candidate" || r.vote === r.id, "R3: a candidate has voted for itself");
  invariant(r.role === "follower" || r.role === "leader" || r.promotable, "R4: a candidate is a voter");
  if (r.asleep) {
    invariant(
      r.role === "leader" || (r.role === "follower" && r.leader !== null),
      "S1: it sleeps without a leader",
    );
    invariant(r.electionPhase === "off", "S2: it sleeps, and waits for an election");
    invariant(r.commitIndex === log.lastIndex, "S3: it sleeps over entries that are not committed");
  }
  if (r.halfAwake) {
    const asks = r.role === "follower" && r.leader !== null && r.electionPhase !== "off";
    invariant(asks && !r.asleep, "S4: it is half awake, and would not miss its leader");
  }
  if (lead === null) return;
  invariant(!r.asleep || lead.confirming.length === 0, "S5: it sleeps while reads wait for a round");
  invariant(r.vote === r.id, "R5: a leader has voted for itself");
  invariant(log.termAt(lead.termStart) === r.term || r.ready, "R6: a leader's first entry is of its term");
  for (const [peer, progress] of lead.progress) {
    invariant(progress.match < progress.next, `P1: peer ${peer} is sent what it has`);
    invariant(progress.match <= log.lastIndex, `P2: peer ${peer} has more than the leader`);
    invariant(progress.ackedRound <= lead.round, `P3: peer ${peer} has answered the future`);
    invariant(
      (progress.state === "snapshot") === (progress.transfer !== null),
      `P4: snapshot state of ${peer}`,
    );
  }
}
