/** The leader role: becoming leader, proposals, responses, advancing the commit index, and heartbeats. */
import { invariant } from "../../core/assert.ts";
import type { NodeId, RequestId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import {
  quiesceAfterLoneWrite,
  quiesceEarly,
  scheduleLimitCheck,
  noteActiveGroups,
  noteProposal,
  skipsBeat,
} from "./active-group-limit.ts";
import { Leadership } from "./leadership.ts";
import { dropLeavers, leaveJoint, syncProgress } from "./membership.ts";
import type { MessageOf } from "./messages.ts";
import { SNAPSHOT_PROBE_HEARTBEATS } from "./options.ts";
import type { PeerProgress } from "./progress.ts";
import { requestPromises } from "./promises.ts";
import { offerQuiesce, onAsleep, maybeQuiesceLeader } from "./quiescence.ts";
import { quorumValue } from "./quorum.ts";
import { scheduleReaders } from "./readers.ts";
import { finishConfirmation, startConfirmation, widenLateRound } from "./reads.ts";
import type { RaftReplica } from "./replica.ts";
import {
  acknowledge,
  backUp,
  broadcastAppends,
  broadcastHeartbeat,
  flushDeferred,
  giveUpOnSilentPeer,
  hasUnsentCommit,
  noteConfirmedRounds,
  noteHeartbeatResponse,
  openRound,
  quorumHeardAt,
  sendAppends,
  spreadCommit,
} from "./replication.ts";
import { becomeFollower, setLeader } from "./roles.ts";
import { driveTransfer, handsOver, repeatTimeoutNow, retire } from "./transfer.ts";

/**
 * Event-loop turns that a response takes: read the heartbeat, persist, read the response. Each can be late.
 */
const STEPS_OF_ANSWER = 3;

/**
 * A candidate has won: it appends an entry of its own term, without which it must not commit earlier ones
 * (5.4.2).
 */
export function becomeLeader(r: RaftReplica): void {
  invariant(r.role === "candidate" && r.vote === r.id, `a ${r.role} becomes leader`);
  r.role = "leader";
  r.incoming = null;
  const electors = [...r.votes].flatMap(([id, granted]) => (granted ? id : []));
  r.votes.clear();
  r.selfVoteWrite = null;
  setLeader(r, r.id);
  r.electionPhase = "off";
  r.cancelTimer("election");
  const lead = new Leadership(r.log.lastIndex + 1, r.now, r.promisedUntil);
  r.lead = lead;
  syncProgress(r, lead);
  // A probe would hold the first proposals back for a round trip. If a log differs, the append is rejected.
  if (r.roundTrip > 0) for (const id of electors) lead.progress.get(id)?.replicateUnprobed();
  r.append([{ kind: "noop", term: r.term }]);
  openRound(r, lead);
  broadcastAppends(r, lead);
  requestPromises(r, lead);
  r.setTimer("heartbeat", r.options.heartbeatInterval, r.options.heartbeatInterval);
}

export function propose(r: RaftReplica, id: RequestId, command: Uint8Array): void {
  const { lead } = r;
  if (lead === null || handsOver(r, lead)) {
    r.reply(id, { ok: false, error: "not-leader", leader: lead === null ? r.leader : null });
    return;
  }
  if (!r.appendProposal(id, command)) return;
  noteProposal(r, lead);
  // Peers write in parallel with our own disk (thesis, 10.2.1): nothing here waits for it.
  broadcastAppends(r, lead);
}

/** Records a peer's response in this term. Returns its progress, or undefined if it is no member. */
function contact(r: RaftReplica, lead: Leadership, from: NodeId, round: number): PeerProgress | undefined {
  const progress = lead.progress.get(from);
  if (progress === undefined) return undefined;
  progress.lastHeard = r.now;
  progress.absent = false;
  if (round > progress.ackedRound && round <= lead.round) {
    progress.ackedRound = round;
    noteConfirmedRounds(r, lead);
  }
  return progress;
}

export function onAppendAccepted(
  r: RaftReplica,
  lead: Leadership,
  from: NodeId,
  m: MessageOf<"append-accepted">,
): void {
  const progress = contact(r, lead, from, m.round);
  if (progress === undefined) return;
  acknowledge(r, lead, progress, m.match);
  sendAppends(r, lead, from, progress);
}

export function onAppendRejected(
  r: RaftReplica,
  lead: Leadership,
  from: NodeId,
  m: MessageOf<"append-rejected">,
): void {
  const progress = contact(r, lead, from, m.round);
  if (progress === undefined) return;
  backUp(r, from, progress, m);
  sendAppends(r, lead, from, progress);
}

export function onHeartbeatResponse(
  r: RaftReplica,
  lead: Leadership,
  from: NodeId,
  m: MessageOf<"heartbeat-response">,
): void {
  const progress = contact(r, lead, from, m.round);
  if (progress === undefined) return;
  noteHeartbeatResponse(r, lead, progress, m);
  progress.transfer?.drive(SNAPSHOT_PROBE_HEARTBEATS * r.options.heartbeatInterval);
  sendAppends(r, lead, from, progress);
}

export function onMemberQuiesced(
  r: RaftReplica,
  lead: Leadership,
  from: NodeId,
  m: MessageOf<"asleep">,
): void {
  const progress = contact(r, lead, from, m.round);
  if (progress !== undefined) onAsleep(lead, from, progress, m);
}

/** Handles the heartbeat timer: checks the quorum, drops stale work, and sends heartbeats. */
export function onHeartbeatTimer(r: RaftReplica, late: Millis, activeGroups: number): void {
  const { lead } = r;
  if (lead === null) return;
  const { checkQuorum, electionTimeoutMax } = r.options;
  // After a local stall, process queued messages before treating the peers as silent.
  const stalled = r.now - lead.beatAt > electionTimeoutMax / 2;
  lead.beatAt = r.now;
  const timeout = electionTimeoutMax + STEPS_OF_ANSWER * late + r.roundTrip;
  if (checkQuorum && !stalled && quorumHeardAt(r, lead) < r.now - timeout) {
    becomeFollower(r, r.term, null);
    return;
  }
  noteActiveGroups(r, lead, activeGroups);
  if (awaitsQuiesceAcks(r, lead, late) || skipsBeat(lead)) {
    r.setTimer("heartbeat", r.options.heartbeatInterval, r.options.heartbeatInterval);
    return;
  }
  for (const progress of lead.progress.values()) giveUpOnSilentPeer(r, progress);
  dropLeavers(r, lead, true);
  if (quiesceEarly(r, lead)) return;
  broadcastHeartbeat(r, lead);
  repeatTimeoutNow(r, lead);
  r.setTimer("heartbeat", r.options.heartbeatInterval, r.options.heartbeatInterval);
  offerQuiesce(r, lead);
}

/**
 * Whether to delay the heartbeat: it would wake followers that accepted the quiesce offer before the others
 * can answer. The delay is shorter when reads are waiting.
 */
function awaitsQuiesceAcks(r: RaftReplica, lead: Leadership, late: Millis): boolean {
  if (lead.sleepers === null || lead.round !== lead.offeredIn) return false;
  const { heartbeatInterval, electionTimeoutMin } = r.options;
  const timeout =
    lead.confirming.length === 0 ? electionTimeoutMin / 2 + STEPS_OF_ANSWER * late : heartbeatInterval;
  return r.now - lead.busyAt < timeout + r.roundTrip;
}

/**
 * Handles a lost connection to a peer: messages in flight may be lost. A quiesced group stays quiesced,
 * because a peer that returns without knowing the leader requests votes.
 */
export function onPeerUnreachable(r: RaftReplica, lead: Leadership, peer: NodeId): void {
  const progress = lead.progress.get(peer);
  if (progress === undefined) return;
  progress.absent = true;
  if (progress.state === "replicate") progress.becomeProbe(progress.match + 1);
  flushDeferred(r, lead);
}

/**
 * Delays the commit notification, so that it does not wake followers in the middle of the next write.
 * The `deferral` timer serves for it where it runs anyway.
 */
function spreadCommitSoon(r: RaftReplica, lead: Leadership): void {
  const { commitDelay } = r.options;
  if (commitDelay === 0) spreadCommit(r, lead);
  else if (!lead.commitTimerSet && !lead.deferTimerSet && hasUnsentCommit(r, lead)) {
    lead.commitTimerSet = true;
    r.setTimer("commit", commitDelay, commitDelay);
  }
}

export function onDeferralTimer(r: RaftReplica): void {
  if (r.lead === null) return;
  r.lead.deferTimerSet = false;
  flushDeferred(r, r.lead);
  widenLateRound(r, r.lead);
  spreadCommit(r, r.lead);
}

export function onCommitTimer(r: RaftReplica): void {
  if (r.lead === null) return;
  r.lead.commitTimerSet = false;
  spreadCommit(r, r.lead);
}

/** Runs at the end of each leader step and does the work that the step has enabled. */
export function settle(r: RaftReplica): void {
  const { lead } = r;
  if (lead === null) return;
  advanceCommit(r, lead);
  leaveJoint(r, lead);
  startConfirmation(r, lead);
  finishConfirmation(r, lead);
  quiesceAfterLoneWrite(r, lead);
  spreadCommitSoon(r, lead);
  dropLeavers(r, lead, false);
  retire(r, lead);
  driveTransfer(r, lead);
  if (r.lead === null) return;
  maybeQuiesceLeader(r, lead);
  scheduleLimitCheck(r, lead);
  scheduleReaders(r, lead);
}

/** Only entries of the own term are committed by counting; earlier ones along with them (5.4.2, figure 8). */
function advanceCommit(r: RaftReplica, lead: Leadership): void {
  if (r.now < lead.commitsFrom) return;
  const index = quorumValue(r.configuration, (id) =>
    id === r.id ? r.out.durableIndex : (lead.progress.get(id)?.match ?? 0),
  );
  if (index <= r.commitIndex || r.log.termAt(index) !== r.term) return;
  r.commitTo(index);
  r.applyCommitted();
}
