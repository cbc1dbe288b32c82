/** Transitions to the follower role, and the election timeout. All role changes go through this file. */
import { invariant } from "../../core/assert.ts";
import type { NodeId } from "../../core/ids.ts";
import { abandonSnapshot } from "../ordered/snapshot-sender.ts";
import type { Leadership, ReadBatch } from "./leadership.ts";
import { FAR_SPREAD_MS, UNREACHABLE_SPREAD_MS } from "./options.ts";
import type { RaftReplica } from "./replica.ts";

/** Follows `leader` (or nobody yet) in `term`, which is not older than ours. */
export function becomeFollower(r: RaftReplica, term: number, leader: NodeId | null): void {
  const newTerm = term > r.term;
  const followed = r.role === "follower";
  if (newTerm) r.setHardState(term, null);
  endLeadership(r);
  r.role = "follower";
  r.votes.clear();
  r.selfVoteWrite = null;
  setLeader(r, leader);
  // Committed entries are in the log of every leader from here on (5.4): they match at once.
  if (newTerm || leader !== null) r.matchedIndex = r.commitIndex;
  // Learning of a newer term does not by itself reset a follower's election timeout.
  if (!followed || r.asleep) waitForElection(r);
}

function endLeadership(r: RaftReplica): void {
  const { lead } = r;
  if (lead === null) return;
  for (const progress of lead.progress.values()) abandonSnapshot(progress);
  // The leader counted itself towards the lease, so it honours the lease after stepping down.
  r.stickyUntil = Math.max(r.stickyUntil, lead.confirmedAt + r.options.electionTimeoutMin);
  r.lead = null;
  failLeaderReads(r, lead);
  r.cancelTimer("heartbeat");
  if (r.options.commitDelay > 0) r.cancelTimer("commit");
}

/** Fails the local reads of a deposed leader. Followers fail their own when they see the new term. */
function failLeaderReads(r: RaftReplica, lead: Leadership): void {
  const fail = (batch: ReadBatch): void => {
    for (const id of batch.local) r.reply(id, { ok: false, error: "no-leader" });
  };
  lead.confirming.forEach(fail);
  fail(lead.waiting);
}

/** Fails the reads that wait for the leader's read index, so that the host retries them. */
export function failForwardedReads(r: RaftReplica): void {
  const { asked, waiting } = r.forwarded;
  r.forwarded.asked = null;
  r.forwarded.waiting = [];
  for (const id of asked?.ids ?? []) r.reply(id, { ok: false, error: "no-leader" });
  for (const { id } of waiting) r.reply(id, { ok: false, error: "no-leader" });
}

export function setLeader(r: RaftReplica, leader: NodeId | null): void {
  if (r.leader === leader) return;
  r.leader = leader;
  r.halfAwake = false;
  if (leader !== null) r.yieldedIn = null;
  failForwardedReads(r);
  if (r.handover !== null && leader !== null && r.term > r.handover.term) {
    const { id, to } = r.handover;
    r.handover = null;
    r.cancelTimer("transfer");
    r.reply(id, leader === to ? { ok: true } : { ok: false, error: "not-leader", leader });
  }
}

/** `from` leads in `term`, which is not older than ours: follow it, and note that it was heard. */
export function followLeader(r: RaftReplica, from: NodeId, term: number): void {
  if (term > r.term || r.role !== "follower" || r.leader !== from) {
    invariant(
      term > r.term || (r.role !== "leader" && (r.leader === null || r.leader === from)),
      `two leaders in term ${term}: ${from} and ${r.leader}`,
    );
    becomeFollower(r, term, from);
  }
  standByLeader(r);
  waitForElection(r);
}

/** Refuses votes for a while: the leader's lease will depend on the response about to be sent. */
export function standByLeader(r: RaftReplica): void {
  r.stickyUntil = Math.max(r.stickyUntil, r.now + r.options.electionTimeoutMin);
  r.quietSince = r.now;
}

/** Restarts the election timeout. A running guard timer re-arms itself when it fires, so it is not reset. */
export function waitForElection(r: RaftReplica): void {
  r.quietSince = r.now;
  r.asleep = false;
  r.halfAwake = false;
  if (r.electionPhase !== "guard") armGuard(r);
}

/** Restarts the election timeout where the next message of a leader cannot arrive before a round trip. */
export function waitForAnswer(r: RaftReplica): void {
  waitForElection(r);
  if (r.roundTrip === 0) return;
  r.quietSince += r.roundTrip;
  armGuard(r);
}

function armGuard(r: RaftReplica): void {
  r.electionPhase = "guard";
  const left = r.quietSince + r.options.electionTimeoutMin - r.now;
  r.setTimer("election", left, left);
}

/**
 * The election timeout, random in [min, max] since the last word of a leader, in two steps: the fixed part,
 * which re-arms itself, and the random rest. True once it is over.
 */
export function electionTimeoutIsOver(r: RaftReplica): boolean {
  const { electionTimeoutMin, electionTimeoutMax } = r.options;
  if (r.electionPhase === "off") return false;
  if (r.electionPhase === "campaign") return true;
  if (r.now < r.quietSince + electionTimeoutMin) {
    // The host fires the timer early at a new group's intended leader; no lease can exist yet.
    if (r.term === 0) return true;
    armGuard(r);
    return false;
  }
  if (r.electionPhase === "draw") return true;
  r.electionPhase = "draw";
  const spread = electionTimeoutMax - electionTimeoutMin;
  r.setTimer("election", 0, r.roundTrip > 0 ? Math.min(spread, FAR_SPREAD_MS) : spread);
  return false;
}

/**
 * The connection to the leader broke: most likely its process died. Shortens the random part of the timeout,
 * and never the fixed part, on which leases rest.
 */
export function onLeaderUnreachable(r: RaftReplica): void {
  const { electionTimeoutMin, electionTimeoutMax } = r.options;
  const left = Math.max(0, r.quietSince + electionTimeoutMin - r.now);
  r.asleep = false;
  r.halfAwake = false;
  r.electionPhase = "draw";
  r.setTimer(
    "election",
    left,
    left + Math.min(UNREACHABLE_SPREAD_MS, electionTimeoutMax - electionTimeoutMin),
  );
}

/** Forgets a silent leader, at the point where a voter would campaign. */
export function forgetLeader(r: RaftReplica): void {
  r.electionPhase = "off";
  setLeader(r, null);
}
