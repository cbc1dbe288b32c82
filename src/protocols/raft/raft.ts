/**
 * Raft (Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm"; Ongaro's thesis,
 * "Consensus: Bridging Theory and Practice"). SPEC.md has the states, the invariants and the tests that hold
 * them.
 *
 *                 timeout                quorum of pre-votes          quorum of votes
 *   ┌──────────┐ ─────────▶ ┌───────────────┐ ─────────▶ ┌───────────┐ ─────────▶ ┌────────┐
 *   │ follower │            │ pre-candidate │            │ candidate │            │ leader │
 *   └──────────┘ ◀───────── └───────────────┘ ◀───────── └───────────┘ ◀───────── └────────┘
 *        ▲        a leader, a newer term       timeout      a leader, a newer term, no contact
 *        └───────────────────────────────────────────────────────────────────────────────────
 */
import { unreachable } from "../../core/assert.ts";
import type { NodeId } from "../../core/ids.ts";
import type { LogIndex, PlainData, Millis } from "../../core/replication/machine.ts";
import { LogMachine } from "../ordered/machine.ts";
import { onLimitCheckTimer, staysQuiescedForRead } from "./active-group-limit.ts";
import type { Configuration } from "./configuration.ts";
import {
  campaign,
  onElectionTimer,
  onSelfVoteDurable,
  onTimeoutNow,
  onVoteRequest,
  onVoteResponse,
} from "./election.ts";
import { onAppend, onCommit, onHeartbeat, onSleep } from "./follower.ts";
import {
  onCommitTimer,
  onDeferralTimer,
  onAppendAccepted,
  onAppendRejected,
  onHeartbeatResponse,
  onHeartbeatTimer,
  onMemberQuiesced,
  onPeerUnreachable,
  propose,
  settle,
} from "./leader.ts";
import { requestChange } from "./membership.ts";
import type { RaftInput, RaftMessage, RaftRecord, RaftVocabulary } from "./messages.ts";
import { checkOptions } from "./options.ts";
import type { RaftOptions } from "./options.ts";
import { forgetPromises, onPromise, onPromiseRequest } from "./promises.ts";
import { onPeerReachable, staysQuiesced, noteActivity, noteReadActivity } from "./quiescence.ts";
import { onReaders, onReadersTimer } from "./readers.ts";
import {
  dropLease,
  holdsQuestion,
  onReadIndex,
  onReadIndexResponse,
  requestRead,
  waitForReadIndex,
} from "./reads.ts";
import type { RaftRecovered } from "./recovery.ts";
import { RaftReplica } from "./replica.ts";
import type { Role } from "./replica.ts";
import { becomeFollower, onLeaderUnreachable, waitForAnswer } from "./roles.ts";
import { onInstallSnapshot, onSnapshotStored } from "./snapshot-receiver.ts";
import { checkReplica, replicaStatus } from "./status.ts";
import { onTransferTimer, requestTransfer } from "./transfer.ts";

/**
 * One replica of a group. Guarantees linearizability of what is proposed and read, and loses nothing
 * committed, as long as a majority of the voters keeps its disks; makes progress while a majority is in
 * contact.
 *
 * `now` must be read *after* the input came to be (a message: after it was received): the promises of leases
 * count from it. After a restart, `apply` effects start over behind the log's start; the host skips what its
 * state already has. Administrative requests always end in a `reply`, never in an `apply`.
 */
export class Raft extends LogMachine<RaftVocabulary, RaftReplica> {
  constructor(options: RaftOptions, recovered: RaftRecovered) {
    checkOptions(options);
    super(new RaftReplica(options, recovered));
  }

  protected take(input: RaftInput): void {
    if (!this.replica.started) start(this.replica);
    take(this.replica, input);
    settle(this.replica);
    forgetPromises(this.replica);
    this.replica.announceLeader();
  }

  setLeaseMargin(margin: Millis | null): void {
    this.replica.leaseMargin = margin;
  }

  dropLease(resumedAt: Millis): void {
    dropLease(this.replica, resumedAt);
  }

  get role(): Role {
    return this.replica.role;
  }

  /**
   * For observers: when a follower last heard a leader, and its maximum election timeout. Null if no election
   * timer is running.
   */
  get silence(): { readonly since: Millis; readonly timeout: Millis } | null {
    const { electionPhase, quietSince, role, asleep, options } = this.replica;
    const waits = role === "follower" && !asleep && electionPhase !== "off";
    return waits ? { since: quietSince, timeout: options.electionTimeoutMax } : null;
  }

  /** Whether the fixed part of the election timeout is over, so that the next timer starts a campaign. */
  get isReadyToCampaign(): boolean {
    const { electionPhase, promotable } = this.replica;
    return electionPhase === "draw" && promotable;
  }

  /** Whether the replica is quiesced: no timer runs and no lease is held until the next request. */
  get isQuiesced(): boolean {
    return this.replica.asleep;
  }

  /** The last index handed out by an `apply` effect, or covered by an installed snapshot. */
  get appliedIndex(): LogIndex {
    return this.replica.appliedIndex;
  }

  /** The latest configuration in the log, committed or not. */
  get configuration(): Configuration {
    return this.replica.configuration;
  }

  peersLag(): ReadonlyMap<NodeId, number> {
    return this.#lag(false);
  }

  readersLag(): ReadonlyMap<NodeId, number> {
    return this.#lag(true);
  }

  #lag(ofReaders: boolean): ReadonlyMap<NodeId, number> {
    const lag = new Map<NodeId, number>();
    const { lead, log } = this.replica;
    if (lead === null) return lag;
    for (const [peer, { isReader, match }] of lead.progress)
      if (isReader === ofReaders) lag.set(peer, log.lastIndex - match);
    return lag;
  }

  status(): PlainData {
    return replicaStatus(this.replica);
  }

  check(): void {
    checkReplica(this.replica);
  }

  checkpoint(): readonly RaftRecord[] {
    const r = this.replica;
    const { log } = r;
    const records: RaftRecord[] = [
      { type: "hard-state", term: r.term, vote: r.vote, incarnation: r.incarnation },
      {
        type: "log-start",
        index: log.startIndex,
        term: log.startTerm,
        configuration: r.configurations.at(log.startIndex),
      },
    ];
    if (r.promiseLength > 0) records.push({ type: "promise", length: r.promiseLength });
    if (log.entries.length > 0) {
      records.push({ type: "entries", start: log.startIndex + 1, entries: [...log.entries] });
    }
    return records;
  }
}

/** The first step of a process. */
function start(r: RaftReplica): void {
  // Just before it stopped, this replica may have answered a leader, whose lease rests on that answer.
  if (r.term > 0) r.stickyUntil = r.now + r.options.electionTimeoutMin;
  if (r.promiseLength > 0) r.promisedUntil = r.now + r.promiseLength;
  if (!r.promotable) return;
  if (r.term === 0 && r.configuration.voters.length === 1 && r.log.lastIndex === 0) {
    // A new single-node group need not wait for a timeout.
    campaign(r, false);
    return;
  }
  waitForAnswer(r);
}

function take(r: RaftReplica, input: RaftInput): void {
  switch (input.type) {
    case "start":
    case "executed":
    // Raft elects its own leader and ignores views.
    case "view":
      return;
    case "readers":
      onReaders(r, input.readers);
      return;
    case "message":
      onMessage(r, input.from, input.message);
      return;
    case "wake":
      if (input.reachable === undefined) noteActivity(r);
      else onPeerReachable(r, input.reachable);
      return;
    case "propose":
      noteActivity(r);
      propose(r, input.id, input.command);
      return;
    case "read":
      noteReadActivity(r);
      requestRead(r, input.id, input.lease);
      return;
    case "admin":
      noteActivity(r);
      if (input.request.type === "transfer") requestTransfer(r, input.id, input.request.to);
      else requestChange(r, input.id, input.request.voters, input.request.learners);
      return;
    case "timer":
      if (input.timer === "election") onElectionTimer(r);
      else if (input.timer === "heartbeat") onHeartbeatTimer(r, input.late ?? 0, input.activeGroups ?? 1);
      else if (input.timer === "transfer") onTransferTimer(r);
      else if (input.timer === "deferral") onDeferralTimer(r);
      else if (input.timer === "group-limit") onLimitCheckTimer(r, input.activeGroups ?? 1);
      else if (input.timer === "readers") onReadersTimer(r);
      else onCommitTimer(r);
      return;
    case "persisted":
      if (holdsQuestion(r) && input.upTo >= r.incarnationWrite!) waitForReadIndex(r);
      r.out.persisted(input.upTo);
      if (r.selfVoteWrite !== null && input.upTo >= r.selfVoteWrite) onSelfVoteDurable(r);
      r.applyCommitted();
      return;
    case "unreachable":
      if (r.lead !== null) onPeerUnreachable(r, r.lead, input.peer);
      else if (r.leader === input.peer && r.role === "follower") onLeaderUnreachable(r);
      return;
    case "compact":
      r.compactTo(Math.min(input.upTo, r.appliedIndex));
      return;
    case "snapshot-chunk":
      r.lead?.progress.get(input.peer)?.transfer?.onChunk(input.snapshot, input.chunk);
      return;
    case "snapshot-failed":
      r.lead?.progress.get(input.peer)?.transfer?.onFailed();
      return;
    case "snapshot-stored":
      onSnapshotStored(r, input.snapshot, input.next, input.installed);
      return;
    default:
      unreachable(input);
  }
}

function onMessage(r: RaftReplica, from: NodeId, m: RaftMessage): void {
  switch (m.type) {
    case "vote-request":
      onVoteRequest(r, from, m);
      return;
    case "vote-response":
      onVoteResponse(r, from, m);
      return;
    case "append":
    case "heartbeat":
    case "commit":
    case "sleep":
    case "snapshot":
      // These messages come from a leader. Tell a leader of an older term that it is stale.
      if (m.term < r.term) r.out.sendAfterState(from, { type: "stale-term", term: r.term });
      else if (staysQuiesced(r, m)) return;
      else if (m.type === "append") onAppend(r, from, m);
      else if (m.type === "heartbeat") onHeartbeat(r, from, m);
      else if (m.type === "commit") onCommit(r, from, m);
      else if (m.type === "sleep") onSleep(r, from, m);
      else onInstallSnapshot(r, from, m);
      return;
    case "timeout-now":
      onTimeoutNow(r, from, m);
      return;
    default:
      onAnswer(r, from, m);
  }
}

type Answer = Exclude<
  RaftMessage,
  {
    readonly type:
      | "vote-request"
      | "vote-response"
      | "append"
      | "heartbeat"
      | "commit"
      | "sleep"
      | "snapshot"
      | "timeout-now";
  }
>;

/** Messages that count only within their term. */
function onAnswer(r: RaftReplica, from: NodeId, m: Answer): void {
  if (m.term > r.term) becomeFollower(r, m.term, null);
  if (m.term < r.term && m.type !== "read-index") return;
  const { lead } = r;
  switch (m.type) {
    case "stale-term":
      return;
    case "promise-request":
      onPromiseRequest(r, from, m);
      return;
    case "promise":
      if (lead !== null) onPromise(lead, from, m);
      return;
    case "asleep":
      if (lead !== null) onMemberQuiesced(r, lead, from, m);
      return;
    case "read-index":
      if (m.term < r.term || !staysQuiescedForRead(r, from)) noteActivity(r);
      onReadIndex(r, from, m);
      return;
    case "read-index-response":
      onReadIndexResponse(r, from, m);
      return;
    case "append-accepted":
      if (lead !== null) onAppendAccepted(r, lead, from, m);
      return;
    case "append-rejected":
      if (lead !== null) onAppendRejected(r, lead, from, m);
      return;
    case "heartbeat-response":
      if (lead !== null) onHeartbeatResponse(r, lead, from, m);
      return;
    case "snapshot-response": {
      const progress = lead?.progress.get(from);
      if (progress !== undefined) {
        progress.lastHeard = r.now;
        progress.transfer?.onResponse(m.snapshot, m.cursor);
      }
      return;
    }
    default:
      unreachable(m);
  }
}
