/**
 * Primary-backup replication. SPEC.md has the states, the messages, the invariants and the tests that hold
 * them.
 *
 *                   first member of a view          has the most advanced log
 *   ┌─────────────────┐ ─────────▶ ┌───────────┐ ─────────▶ ┌─────────┐
 *   │ backup, learner │            │ successor │            │ primary │ ──▶ continues if first in the very next view
 *   └─────────────────┘ ◀───────── └───────────┘ ◀───────── └─────────┘
 *                        a later view
 */
import { invariant, unreachable } from "../../core/assert.ts";
import type { NodeId } from "../../core/ids.ts";
import type { Ack, PlainData } from "../../core/replication/machine.ts";
import type { TimeAlone } from "../../core/replication/ordered.ts";
import type { View } from "../../core/replication/views.ts";
import {
  isLagging,
  onHave,
  onLost,
  onSnapshotResponse,
  probeSilentPeers,
  spreadCommit,
  spreadCommitSoon,
} from "../log-shipping/feeding.ts";
import { onAppend, onFollow } from "../log-shipping/following.ts";
import { takeCommon } from "../log-shipping/inputs.ts";
import { repeatReports, promoteLearners } from "../log-shipping/learners.ts";
import { ShippingMachine } from "../log-shipping/machine.ts";
import { checkOptions } from "../log-shipping/options.ts";
import type { ShippingRecovered } from "../log-shipping/recovery.ts";
import { onSnapshot } from "../log-shipping/snapshot-receiver.ts";
import { epochOf } from "../log-shipping/terms.ts";
import { StepEffects } from "../ordered/outbox.ts";
import type { PrimaryInput, PrimaryMessage, PrimaryVocabulary } from "./messages.ts";
import type { PrimaryOptions } from "./options.ts";
import { advanceCommit, copiedUpTo, isSynchronised, propose } from "./primary-state.ts";
import { onAnswer, onQuestion, serveReads } from "./reads.ts";
import { PrimaryBackupReplica } from "./replica.ts";
import { checkReplica, replicaStatus, type Role, roleOf } from "./status.ts";
import { askOthers, continueTakeover, onAsk, onFetch, onTell } from "./takeover.ts";
import { requestFollow, onView, stepDown, waitsForPrimary } from "./view.ts";

/**
 * One replica of a group under views (core/replication/views.ts). Writes acknowledged by a majority or by all survive
 * as long as the views keep their rules. Writes that only the primary had may be lost with it, and are then reported
 * (`diverged`).
 */
export class Primary extends ShippingMachine<
  PrimaryMessage,
  PrimaryBackupReplica<StepEffects<PrimaryVocabulary>>
> {
  constructor(options: PrimaryOptions, recovered: ShippingRecovered) {
    checkOptions(options);
    super(new PrimaryBackupReplica(options, recovered, new StepEffects()));
  }

  protected take(input: PrimaryInput): void {
    take(this.replica, input);
    settle(this.replica);
  }

  /** The default acknowledgement level. It may change at any time, and applies from the next proposal. */
  get ack(): Ack {
    return this.replica.ack;
  }

  set ack(ack: Ack) {
    this.replica.ack = ack;
  }

  /** The primary is reported as `leader`. */
  get role(): Role {
    return roleOf(this.replica);
  }

  peersLag(): ReadonlyMap<NodeId, number> {
    const r = this.replica;
    const peers = r.primaryState === null ? [] : [...r.peers].filter(([peer]) => !r.isReader(peer));
    return new Map(peers.map(([peer, { match }]) => [peer, r.log.lastIndex - match]));
  }

  timeAlone(): TimeAlone | null {
    const { primaryState, replicationDelay, now } = this.replica;
    return primaryState === null ? null : replicationDelay.describe(now);
  }

  status(): PlainData {
    return replicaStatus(this.replica);
  }

  check(): void {
    checkReplica(this.replica);
  }
}

function take(r: PrimaryBackupReplica, input: PrimaryInput): void {
  switch (input.type) {
    case "view":
      onView(r, input.view);
      return;
    case "message":
      onMessage(r, input.from, input.message);
      return;
    case "propose":
      propose(r, input.id, input.command, input.ack ?? r.ack);
      return;
    case "read":
      r.questions.add(input.id);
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

export function onMessage(r: PrimaryBackupReplica, from: NodeId, m: PrimaryMessage): void {
  if (epochOf(m.term) < r.epoch) {
    if (m.type !== "stale") r.out.sendAfterState(from, { type: "stale", term: r.term });
    return;
  }
  if (epochOf(m.term) > r.epoch) stepDown(r, m.term);
  switch (m.type) {
    case "stale":
      return;
    case "lost":
      // The sender may not have heard of this term yet.
      onLost(r, from);
      return;
    case "tell":
      if (m.term === r.term) onTell(r, from, m);
      return;
    case "have":
      if (m.term === r.term) onHave(r, from, m);
      return;
    case "snapshot-response":
      if (m.term === r.term) onSnapshotResponse(r, from, m);
      return;
    case "question":
      if (m.term === r.term) onQuestion(r, from, m);
      return;
    case "answer":
      if (m.term === r.term) onAnswer(r, m);
      return;
    default:
      onPrimaryMessage(r, from, m);
  }
}

/**
 * Handles a message from the view's primary, its successor, or the member that the successor fetches from.
 */
function onPrimaryMessage(
  r: PrimaryBackupReplica,
  from: NodeId,
  m: Extract<PrimaryMessage, { readonly type: "ask" | "fetch" | "follow" | "append" | "snapshot" }>,
): void {
  // Ignore messages from an earlier incarnation of the primary.
  if (m.term < r.term) return;
  if (m.term > r.term) {
    invariant(r.primaryState === null, `two primaries in view ${r.epoch}: ${r.id} and ${from}`);
    stepDown(r, m.term);
    r.leader = from;
  }
  switch (m.type) {
    case "ask":
      onAsk(r, from);
      return;
    case "fetch":
      onFetch(r, from);
      return;
    case "follow":
      onFollow(r, from, m);
      return;
    case "append":
      onAppend(r, from, m);
      return;
    case "snapshot":
      onSnapshot(r, from, m);
      return;
    default:
      unreachable(m);
  }
}

/** Handles the retry timer: a response is overdue. */
export function retry(r: PrimaryBackupReplica): void {
  if (r.takeover !== null) {
    r.takeover.retries++;
    askOthers(r, r.takeover);
  }
  r.reportedSynchronised = false;
  requestFollow(r);
  if (r.leader !== null) r.questions.repeat(r, r.leader);
  probeSilentPeers(r);
  if (r.primaryState !== null) repeatReports(r, r.primaryState);
}

/** Runs at the end of each step: does the work that it enabled, and arms the retry timer if needed. */
function settle(r: PrimaryBackupReplica): void {
  if (r.takeover !== null) continueTakeover(r, r.takeover);
  const { primaryState } = r;
  if (primaryState !== null) {
    advanceCommit(r, primaryState);
    r.replicationDelay.look(r.now, r.commitIndex, copiedUpTo(r));
    if (r.ready) promoteLearners(r, primaryState, r.commitIndex);
    spreadCommitSoon(r);
  }
  reportSynchronised(r);
  serveReads(r);
  r.announceLeader();
  if (waitsForAnswer(r)) r.setTimer("retry", r.retryInterval);
}

export function reportSynchronised(r: PrimaryBackupReplica): void {
  if (!isNew(r.view) || r.reportedSynchronised || !isSynchronised(r)) return;
  r.reportedSynchronised = true;
  r.out.emit({ type: "synchronised", epoch: r.epoch });
}

const isNew = (view: View | null): boolean => view !== null && !view.established;

export function waitsForAnswer(r: PrimaryBackupReplica): boolean {
  if (r.takeover !== null || waitsForPrimary(r) || r.questions.areOpen) return true;
  if (r.primaryState !== null && (isNew(r.view) || r.primaryState.reported.size > 0)) return true;
  for (const progress of r.peers.values()) if (isLagging(r, progress)) return true;
  return false;
}
