/**
 * Chain replication. SPEC.md has the states, the messages, the invariants and the tests that hold them.
 *
 *   proposals ──▶ head ──log──▶ middle ──log──▶ tail ──log──▶ learners
 *                      ◀─committed─     ◀─committed─
 */
import { invariant, unreachable } from "../../core/assert.ts";
import type { NodeId } from "../../core/ids.ts";
import type { PlainData } from "../../core/replication/machine.ts";
import {
  dismissPeers,
  isLagging,
  onLost,
  onSnapshotResponse,
  probeSilentPeers,
  spreadCommit,
} from "../log-shipping/feeding.ts";
import { onFollow } from "../log-shipping/following.ts";
import { takeCommon } from "../log-shipping/inputs.ts";
import { repeatReports } from "../log-shipping/learners.ts";
import { ShippingMachine } from "../log-shipping/machine.ts";
import { checkOptions, type ShippingOptions } from "../log-shipping/options.ts";
import type { ShippingRecovered } from "../log-shipping/recovery.ts";
import { onSnapshot } from "../log-shipping/snapshot-receiver.ts";
import { epochOf } from "../log-shipping/terms.ts";
import { onReceiver, advanceChain } from "./commit.ts";
import { propose } from "./head.ts";
import { ChainReplica } from "./replica.ts";
import type { ChainInput, ChainMessage } from "./messages.ts";
import { askAgain, onAnswer, onQuestion, onRead, serveReads } from "./reads.ts";
import { checkLink, linkStatus, type Role, roleOf } from "./status.ts";
import { requestFollow, onForwarded, onView, waitsForSource } from "./view.ts";

/** One replica of a group whose members stand in a chain, in the order of their view (core/replication/views.ts). */
export class Chain extends ShippingMachine<ChainMessage, ChainReplica> {
  constructor(options: ShippingOptions, recovered: ShippingRecovered) {
    checkOptions(options);
    super(new ChainReplica(options, recovered));
  }

  protected take(input: ChainInput): void {
    take(this.replica, input);
    settle(this.replica);
  }

  /** The head is reported as `leader`. */
  get role(): Role {
    return roleOf(this.replica);
  }

  /** The head knows only the next member's progress; for the others it uses the commit index. */
  peersLag(): ReadonlyMap<NodeId, number> {
    const { headState, view, log, commitIndex } = this.replica;
    if (headState === null) return new Map();
    return new Map(view!.members.slice(1).map((peer) => [peer, log.lastIndex - commitIndex]));
  }

  status(): PlainData {
    return linkStatus(this.replica);
  }

  check(): void {
    checkLink(this.replica);
  }
}

function take(r: ChainReplica, input: ChainInput): void {
  switch (input.type) {
    case "view":
      onView(r, input.view);
      return;
    case "message":
      onMessage(r, input.from, input.message);
      return;
    case "propose":
      propose(r, input.id, input.command);
      return;
    case "read":
      onRead(r, input.id, input.clean);
      return;
    case "timer":
      r.timers.delete(input.timer);
      if (input.timer === "retry") retry(r);
      else spreadCommit(r);
      return;
    default:
      takeCommon(r, input);
  }
}

function onMessage(r: ChainReplica, from: NodeId, m: ChainMessage): void {
  if (epochOf(m.term) < r.epoch) {
    if (m.type !== "stale") r.out.sendAfterState(from, { type: "stale", term: r.term });
    return;
  }
  if (m.term > r.term) enterLaterTerm(r, m.term);
  if (m.type === "lost") {
    // The sender may not have heard of this term yet.
    onLost(r, from);
    return;
  }
  if (m.term < r.term) return;
  switch (m.type) {
    case "follow":
      if (r.isInView) onFollow(r, from, m);
      else r.early = { from, message: m, behind: [] };
      return;
    case "append":
    case "held":
      onForwarded(r, from, m);
      return;
    case "have":
      onReceiver(r, from, m);
      return;
    case "question":
      onQuestion(r, from, m);
      return;
    case "answer":
      onAnswer(r, m);
      return;
    case "snapshot":
      onSnapshot(r, from, m);
      return;
    case "snapshot-response":
      onSnapshotResponse(r, from, m);
      return;
    case "stale":
      return;
    default:
      unreachable(m);
  }
}

/** Enters a later term: the head has restarted, or the host is about to announce a later view. */
function enterLaterTerm(r: ChainReplica, term: number): void {
  const isLaterView = epochOf(term) > r.epoch;
  invariant(isLaterView || r.headState === null, `two heads in view ${r.epoch}`);
  dismissPeers(r);
  r.enterTerm(term);
  if (isLaterView) r.leader = null;
}

/** Handles the retry timer: a response is overdue. */
function retry(r: ChainReplica): void {
  r.reportedSynchronised = false;
  requestFollow(r);
  if (!r.isLinked) return;
  probeSilentPeers(r);
  askAgain(r);
  if (r.headState !== null) repeatReports(r, r.trackedLearners);
}

/** Runs at the end of each step: does the work that it enabled, and arms the retry timer if needed. */
function settle(r: ChainReplica): void {
  if (r.isLinked) advanceChain(r);
  serveReads(r);
  r.announceLeader();
  if (waitsForAnswer(r)) r.setTimer("retry", r.retryInterval);
}

function waitsForAnswer(r: ChainReplica): boolean {
  if (waitsForSource(r) || r.questions.areOpen) return true;
  if (!r.isLinked) return false;
  if ((r.isTail && !r.view!.established) || r.trackedLearners.reported.size > 0) return true;
  for (const progress of r.peers.values()) if (isLagging(r, progress)) return true;
  return false;
}
