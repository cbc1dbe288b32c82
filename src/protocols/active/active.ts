/**
 * Active replication. SPEC.md has the rules, what each answer survives, and the tests that hold them.
 *
 *                                    ┌─▶ member: hold back ─▶ log ─▶ disk ─▶ execute ─┐
 *   front end: ticket ─▶ multicast ──┼─▶ member: hold back ─▶ log ─▶ disk ─▶ execute ─┼─▶ first answer counts
 *                                    └─▶ member: hold back ─▶ log ─▶ disk ─▶ execute ─┘
 */
import { invariant } from "../../core/assert.ts";
import type { NodeId } from "../../core/ids.ts";
import type { LogIndex, PlainData } from "../../core/replication/machine.ts";
import type { TimeAlone } from "../../core/replication/ordered.ts";
import { spreadCommit } from "../log-shipping/feeding.ts";
import { takeCommon } from "../log-shipping/inputs.ts";
import { promoteLearners } from "../log-shipping/learners.ts";
import { ShippingMachine } from "../log-shipping/machine.ts";
import { checkOptions } from "../log-shipping/options.ts";
import type { ShippingRecovered } from "../log-shipping/recovery.ts";
import { checkShipping } from "../log-shipping/shipping-replica.ts";
import { copiedUpTo } from "../primary/primary-state.ts";
import { onMessage as onLogMessage, reportSynchronised, retry, waitsForAnswer } from "../primary/primary.ts";
import { replicaStatus, roleOf } from "../primary/status.ts";
import { continueTakeover } from "../primary/takeover.ts";
import { advanceCommit, announceProgress } from "./commit.ts";
import { appendDelivered, isDiskBehind } from "./delivery.ts";
import { markReads, onExecuted, onRead, onResult, propose, serveReads } from "./front-end.ts";
import { ActiveReplica } from "./replica.ts";
import type { ActiveInput, ActiveMessage } from "./messages.ts";
import type { ActiveOptions } from "./options.ts";
import { enterView, joinMulticast, onRejoin } from "./terms.ts";

/**
 * One replica of a group under views (core/replication/views.ts) whose members all take requests, execute them, and
 * answer.
 */
export class Active extends ShippingMachine<ActiveMessage, ActiveReplica> {
  constructor(options: ActiveOptions, recovered: ShippingRecovered) {
    checkOptions(options);
    super(new ActiveReplica(options, recovered));
  }

  protected take(input: ActiveInput): void {
    take(this.replica, input);
    settle(this.replica);
  }

  /**
   * The view's first member is reported as `leader`, so that hosts give it the tasks that only one should do.
   */
  get role(): string {
    const role = roleOf(this.replica);
    if (role === "leader" && !this.isReady) return "successor";
    return role === "backup" ? "member" : role;
  }

  get frontEndFrom(): LogIndex | null {
    const r = this.replica;
    return r.isFrontEnd ? r.start! + r.present.lastBarrier : null;
  }

  peersLag(): ReadonlyMap<NodeId, number> {
    const r = this.replica;
    const peers = r.primaryState === null ? [] : [...r.peers].filter(([peer]) => !r.isReader(peer));
    return new Map(peers.map(([peer, { match }]) => [peer, Math.max(0, r.log.lastIndex - match)]));
  }

  timeAlone(): TimeAlone | null {
    return this.isReady ? this.replica.replicationDelay.describe(this.replica.now) : null;
  }

  status(): PlainData {
    const r = this.replica;
    const heldBack = r.present.multicast?.heldBack ?? 0;
    return { ...replicaStatus(r), role: this.role, heldBack, openRequests: r.requests.size };
  }

  check(): void {
    const r = this.replica;
    const { present, requests } = r;
    checkShipping(r);
    invariant(present.multicast === null || r.isMember, "M1: only members multicast");
    invariant(
      !r.isFrontEnd || requests.size === 0 || requests.term === r.term,
      "M2: open requests of two terms",
    );
    invariant(
      r.primaryState === null || r.log.lastIndex === r.primaryState.start + present.delivered,
      "M3: the first member's log is not the order",
    );
    invariant(present.backlogBytes <= r.options.maxInflightBytes, "M4: the backlog is over its bound");
  }
}

function take(r: ActiveReplica, input: ActiveInput): void {
  switch (input.type) {
    case "view":
      enterView(r, input.view);
      return;
    case "message":
      onMessage(r, input.from, input.message);
      return;
    case "propose":
      propose(r, input);
      return;
    case "executed":
      onExecuted(r, input.index, input.result);
      return;
    case "read":
      onRead(r, input.id, input.clean);
      return;
    case "timer":
      r.timers.delete(input.timer);
      r.present.askedToRejoin = false;
      r.present.multicast?.round();
      retry(r);
      return;
    default:
      takeCommon(r, input);
  }
}

function onMessage(r: ActiveReplica, from: NodeId, m: ActiveMessage): void {
  switch (m.type) {
    case "cast":
      // No replica can resend what the first member drops, so it ignores the message and the sender retries.
      if (r.primaryState !== null && isDiskBehind(r)) return;
      if (m.term === r.term) r.present.multicast?.receive(from, m.message);
      return;
    case "result":
      if (m.term === r.term) onResult(r, m);
      return;
    case "rejoin":
      if (m.term === r.term) onRejoin(r);
      return;
    default: {
      onLogMessage(r, from, m);
      if (m.type !== "have" || m.term !== r.term) return;
      const { durable, logged } = r.present;
      durable.set(from, Math.max(m.match, durable.get(from) ?? 0));
      logged.set(from, Math.max(m.last, logged.get(from) ?? 0));
    }
  }
}

/** Runs at the end of each step: does the work that it enabled, and arms the retry timer if needed. */
function settle(r: ActiveReplica): void {
  if (r.takeover !== null) continueTakeover(r, r.takeover);
  joinMulticast(r);
  const { present, primaryState, start } = r;
  present.unsynced.acknowledge(r.out.durableIndex);
  appendDelivered(r);
  if (start !== null && present.multicast !== null) {
    advanceCommit(r, start);
    announceProgress(r, start);
  }
  markReads(r);
  // Sending a mark can make the priorities of others stable.
  appendDelivered(r);
  serveReads(r);
  if (primaryState !== null) {
    r.replicationDelay.look(r.now, r.commitIndex, copiedUpTo(r));
    // Writes never wait for a learner: it gets the rest during the takeover of the view that it joins.
    if (r.ready) promoteLearners(r, primaryState, primaryState.start);
    spreadCommit(r);
  }
  reportSynchronised(r);
  r.announceLeader();
  if (present.multicast?.needsRound === true || present.askedToRejoin || waitsForAnswer(r))
    r.setTimer("retry", r.retryInterval);
}
