/**
 * The write path of an ordered replica: admit, batch per turn, propose to the machine, and answer once
 * applied.
 */
import { binaryBytes } from "../../../core/bytes.ts";
import type { ErrorCode } from "../../../core/errors.ts";
import type { NodeId, RequestId } from "../../../core/ids.ts";
import type { Ack, LogIndex } from "../../../core/replication/machine.ts";
import type { OrderedProtocol } from "../../../core/replication/ordered.ts";
import type { View } from "../../../core/replication/views.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { OUT_OF_ORDER } from "../../../data/engine/state/node-sessions.ts";
import { isLasting, type Operation } from "../../../data/engine/log/batch.ts";
import { BatchBuilder } from "../../../data/shard/batch-codec.ts";
import { internalCall } from "../../../data/shard/internal-call.ts";
import type { ReplicaHost } from "../host.ts";
import type { Place } from "../hosted.ts";
import type { Request } from "../request.ts";
import { Admission, operationsAfter } from "./admission.ts";
import type { CommandEntry } from "./apply-queue.ts";
import { decodeResult, encodeResult, FrontEnd, isBarrier } from "./front-end.ts";
import { GrowthGate } from "./growth-gate.ts";
import type { LeaseGate } from "./lease-gate.ts";
import type { OrderedBase } from "./ordered-base.ts";
import type { Proposals } from "./proposals.ts";
import { encodeSeal } from "./seal.ts";

/** How long writes inherited in a migration wait for their replica to become leader. */
const INHERITANCE_MS = 500;

const NO_MAJORITY = "The write asks for a majority of its shard's replicas, and fewer are in sync.";

export class Writes {
  /** Null where only the leader proposes. */
  readonly frontEnd: FrontEnd | null;
  /** The catalog's lower bound for command numbers (catalog/numbers.ts). */
  floor = 0;
  readonly #replica: OrderedBase;
  readonly #host: ReplicaHost;
  readonly #protocol: OrderedProtocol;
  readonly #proposals: Proposals;
  readonly #gate: LeaseGate;
  readonly #admission: Admission;
  readonly #growth: GrowthGate;
  /** Writes that wait, in order, until this replica leads the protocol generation that it has founded. */
  #inherited: Request[] | null = null;
  /**
   * The view is smaller than a majority of the replicas, which its keyspace allows. Writes that ask for a
   * majority fail.
   */
  #lacksMajority = false;

  constructor(replica: OrderedBase, protocol: OrderedProtocol, proposals: Proposals, gate: LeaseGate) {
    const { machine } = replica;
    this.#replica = replica;
    this.#host = replica.host;
    this.#protocol = protocol;
    this.#proposals = proposals;
    this.#gate = gate;
    this.frontEnd = machine.frontEndFrom === undefined ? null : new FrontEnd(replica, proposals, gate);
    const unapplied = (): Operation[] => [
      ...operationsAfter(machine, replica.appliedIndex),
      // A proposal of a front end may not have its place in the log yet.
      ...(this.frontEnd === null ? [] : proposals.underWay),
      ...proposals.batch,
    ];
    this.#admission = new Admission(replica, unapplied, (request) => this.#collect(request));
    this.#growth = new GrowthGate(replica, (request) => this.#admit(request));
  }

  placeOf(request: Request, canLog: boolean): Place {
    if (this.#inherited !== null) return "here";
    return this.frontEnd?.placeOf(request, canLog) ?? (this.#replica.isLeader ? "here" : "leader");
  }

  propose(request: Request): void {
    if (this.#inherited !== null) this.#inherited.push(request);
    else if (this.#growth.admits(request)) this.#admit(request);
  }

  #admit(request: Request): void {
    if (this.frontEnd !== null && !this.#replica.isLeader) this.#collect(request);
    else this.#admission.take(request);
  }

  /** In a view without a majority the machine still commits, so writes that ask for one are failed here. */
  onView({ members, quorum = 1 }: View): void {
    this.#lacksMajority = members.length < quorum;
    if (!this.#lacksMajority) return;
    // Fail permanently: a write waiting for a retry would be answered when its entry is committed by too few
    // replicas.
    for (const request of this.#proposals.waiting)
      if (request.ack === "majority") request.giveUp("unknown", NO_MAJORITY);
  }

  #collect(request: Request): void {
    if (this.#lacksMajority && request.ack === "majority") {
      // Deferred, because the caller may write again from its callback.
      this.#host.clock.defer(() => request.fail("no-quorum", NO_MAJORITY));
      return;
    }
    if (this.#proposals.isBatchEmpty) this.#replica.schedule();
    this.#proposals.collect(request);
    if (this.#proposals.isBatchFull) this.#proposeBatch();
  }

  proposeRaw(command: Uint8Array, request: Request): void {
    request.exposed = true;
    const id = this.#replica.newRequest();
    this.#proposals.add(id, { requests: [request], operations: null });
    this.#replica.step({ type: "propose", id, command });
  }

  mark(announce: (index: LogIndex) => void): void {
    const { othersAhead = 0, ack } = this.#protocol;
    announce(this.#protocol.machine.lastIndex + othersAhead + 1);
    const time = this.#host.proposalTime();
    const command =
      this.#replica.applier.noChange ?? new BatchBuilder().finish({ time, seed: 0, maxValueBytes: 0 });
    const choice = ack === undefined ? {} : { ack: this.#proposals.housekeepingAck(ack) };
    for (let count = 0; count <= othersAhead; count++) {
      const id = this.#replica.newRequest();
      this.#proposals.add(id, { requests: [], operations: [] });
      this.#replica.step({ type: "propose", id, command, ...choice });
    }
  }

  seal(step: number): void {
    this.#replica.needLease();
    const choice = this.#protocol.ack === undefined ? {} : { ack: "all" as const };
    this.#replica.step({
      type: "propose",
      id: this.#replica.newRequest(),
      command: encodeSeal(step),
      ...choice,
    });
  }

  endTurn(): void {
    this.#growth.review();
    this.#admission.endTurn();
    if (!this.#proposals.isBatchEmpty) this.#proposeBatch();
  }

  #batchAck(usual: Ack): Ack {
    const asked = this.#proposals.batchAck(usual);
    // A long-lived write may ask for too little: for a majority, or by the protocol of an earlier generation.
    return (this.#replica.era > 0 || asked === "majority") &&
      usual !== "majority" &&
      this.#proposals.batch.some(isLasting)
      ? "all"
      : asked;
  }

  #proposeBatch(): void {
    this.#replica.needLease();
    if (this.floor > (this.#replica.applier.floor ?? 0)) this.#proposeNewHistory();
    const { ack } = this.#protocol;
    const choice = ack === undefined ? {} : { ack: this.#batchAck(ack) };
    const barrier = this.frontEnd !== null && this.#proposals.batch.some(isBarrier);
    const id = this.#replica.newRequest();
    const command = this.#proposals.finishBatch(id, {
      time: this.frontEnd?.leaderTime ?? this.#host.proposalTime(),
      seed: Math.floor(this.#host.random.next() * 2 ** 32),
      maxValueBytes: this.#host.maxValueBytes(this.#replica.group),
      clusterVersion: this.#host.clusterVersion(),
    });
    // A barrier may have come since the batch was begun.
    if (this.frontEnd?.isOpen === false) this.onRefused(id, "not-leader", this.#replica.leader);
    else this.#replica.step({ type: "propose", id, command, barrier, ...choice });
  }

  /**
   * Proposed before every batch until the state reflects it, since any one of these entries may be refused or
   * lost.
   */
  #proposeNewHistory(): void {
    if (this.frontEnd?.isOpen === false) return;
    const call = internalCall(".new-history", binaryBytes(String(this.floor)));
    const operation = { kind: "command", ...call } as const;
    const batch = new BatchBuilder();
    batch.add(operation);
    const clusterVersion = this.#host.clusterVersion();
    const command = batch.finish({ time: 0, seed: 0, maxValueBytes: 0, clusterVersion });
    const id = this.#replica.newRequest();
    this.#proposals.add(id, { requests: [], operations: [operation] });
    // It waits for as many disks as the batch behind it. A primary that applied it with fewer and was then
    // replaced would have to give up its state, though no write was lost.
    const { ack } = this.#protocol;
    const choice = ack === undefined ? {} : { ack: this.#batchAck(ack) };
    this.#replica.step({ type: "propose", id, command, ...choice });
  }

  /** The machine has refused a proposal. `id` may also belong to a read. */
  onRefused(id: RequestId, error: ErrorCode, leader: NodeId | null): void {
    const proposal = this.#proposals.get(id);
    this.#proposals.delete(id);
    if (proposal !== undefined) this.frontEnd?.onRefused();
    this.#admission.review();
    for (const request of proposal?.requests ?? []) request.fail(error, "", leader);
  }

  /** Another member has executed the proposal first. */
  onAnswered(id: RequestId, result: Uint8Array, index: LogIndex): void {
    const replies = decodeResult(result);
    // An out-of-order write is resent when it gets that error, which must happen only once: when it is
    // applied here.
    if (replies.some((reply) => reply instanceof Failure && reply.code === OUT_OF_ORDER.code)) return;
    this.#answer(this.#proposals.get(id)?.requests ?? [], replies, index);
  }

  onApplied(entry: CommandEntry, replies: readonly Reply[]): void {
    const proposal = entry.request === null ? undefined : this.#proposals.get(entry.request);
    this.#admission.onApplied(proposal?.operations ?? null);
    this.frontEnd?.onApplied();
    if (this.#growth.holdsWrites) this.#replica.schedule();
    if (entry.frontEnd !== undefined) this.#answerFrontEnd(entry.frontEnd, entry.index, replies);
    if (entry.request === null) return;
    const requests = proposal?.requests ?? [];
    this.#proposals.delete(entry.request);
    this.#answer(requests, replies, entry.index);
  }

  #answer(requests: readonly Request[], replies: readonly Reply[], index: LogIndex): void {
    // A front end may be answered by another member before its own state has reached the floor.
    const seen = index + Math.max(this.floor, this.#replica.applier.floor ?? 0);
    // `onView` has failed the attempts that ask for a majority, but their requests may wait to be repeated.
    const lacksMajority = this.#lacksMajority;
    this.#gate.answerWrites(requests, () =>
      requests.forEach((request, i) => {
        if (!lacksMajority || request.ack !== "majority") request.succeed(replies[i]!, seen);
      }),
    );
  }

  #answerFrontEnd(frontEnd: NodeId, index: LogIndex, replies: readonly Reply[]): void {
    if (this.#replica.isLeader) this.#replica.demand.write(frontEnd, replies.length);
    const result = encodeResult(replies);
    if (result !== null) this.#replica.step({ type: "executed", index, result });
  }

  onLeaderChange(): void {
    this.#admission.onLeaderChange();
    this.#proposals.onLeaderChange();
    if (!this.#replica.isLeader) this.dismissWaiting();
    if (this.#replica.isReady || (this.#replica.leader !== null && !this.#replica.isLeader))
      this.releaseInherited();
  }

  dismissWaiting(): void {
    for (const request of [...this.#admission.takeAll(), ...this.#growth.takeAll()])
      request.fail("not-leader", "", this.#replica.leader);
  }

  inherit(writes: readonly Request[]): void {
    this.#inherited = [...writes];
    this.#host.clock.setTimer(INHERITANCE_MS + 3 * this.#replica.machine.roundTrip, () =>
      this.releaseInherited(),
    );
  }

  releaseInherited(): void {
    const writes = this.#inherited ?? [];
    this.#inherited = null;
    for (const request of writes) {
      if (!this.#replica.isLeader) request.fail("not-leader", "", this.#replica.leader);
      else if (!request.settled) this.propose(request);
    }
  }

  /** Whether all writes are answered, and all reachable members have them. */
  get areDrained(): boolean {
    if (!this.#proposals.isBatchEmpty || !this.#proposals.isEmpty || this.#gate.holdsWrites) return false;
    // Other front ends go on writing.
    if (this.frontEnd !== null) return true;
    for (const [peer, lag] of this.#protocol.machine.peersLag())
      if (lag > 0 && this.#host.isUp(peer)) return false;
    return true;
  }

  sweep(): void {
    this.#proposals.sweep();
    this.#admission.review();
    if (this.#growth.holdsWrites) this.#replica.schedule();
  }

  /** Takes the writes that were not applied, in order. */
  takeUndone(): readonly Request[] {
    const writes = [...this.#proposals.takeUndone(), ...this.#admission.takeAll(), ...this.#growth.takeAll()];
    return writes.sort((a, b) => a.sequence - b.sequence);
  }

  takeAll(): readonly Request[] {
    return [...this.#proposals.takeAll(), ...this.#admission.takeAll(), ...this.#growth.takeAll()];
  }
}
