/**
 * Hosts the machine of an ordered protocol: feeds it inputs, runs its effects, applies what it commits, and
 * serves reads from the state.
 *
 *   requests --batch--> machine --persist--> persister --(durable)--> held effects: sends, replies
 *                          |----send-------> transport
 *                          |----apply------> apply queue --> applier --> replies
 *
 * Everything runs on one thread, one step at a time (rules H1 to H9 of core/replication/machine.ts).
 */
import { InvariantError } from "../../../core/assert.ts";
import type { ErrorCode } from "../../../core/errors.ts";
import type { GroupId, NodeId, RequestId, WriteId } from "../../../core/ids.ts";
import { DIRECT } from "../../../core/placement/leader-seat.ts";
import type { Effect, Input, LogIndex, Millis, Committed } from "../../../core/replication/machine.ts";
import type { GroupMembers } from "../../../core/replication/merging.ts";
import type { GroupRequest, OrderedProtocol, OrderedVocabulary } from "../../../core/replication/ordered.ts";
import type { ReplicaDescription } from "../../../core/replication/replica-description.ts";
import { changesCommand } from "../../../data/shard/changes.ts";
import type { ShardRecords } from "../../../io/storage/state/records.ts";
import { epochOf } from "../../../protocols/log-shipping/terms.ts";
import type { ReplicaHost } from "../host.ts";
import type { Place } from "../hosted.ts";
import type { Applier } from "../hosting/applier.ts";
import { MachineIo } from "../hosting/machine-io.ts";
import { Stepper } from "../hosting/stepper.ts";
import type { Request } from "../request.ts";
import { ApplyQueue, type Backlog, type Pause } from "./apply-queue.ts";
import { describeReplica } from "./description.ts";
import { Drain } from "./drain.ts";
import { LeaseGate } from "./lease-gate.ts";
import { OrderedBase } from "./ordered-base.ts";
import type { PeerSnapshots } from "./peer-snapshots.ts";
import { Proposals } from "./proposals.ts";
import { asksGroup, hasLostMajority, placeOfRead, whyCutOff } from "./read-routing.ts";
import { Readers } from "./readers.ts";
import { Reads } from "./reads.ts";
import { ReplicaTimers } from "./replica-timers.ts";
import { catchUpBytesOf, type LogSizes, SnapshotTransfers } from "./snapshot-transfers.ts";
import { UnappliedWrites } from "./unapplied-writes.ts";
import { Writes } from "./writes.ts";

export type ViewReport = Extract<Effect<OrderedVocabulary>, { readonly type: "synchronised" | "caught-up" }>;

export type AdminOutcome = { readonly ok: true } | { readonly ok: false; readonly error: ErrorCode };

const asksForChanges = ({ operation }: Request): boolean =>
  operation.kind === "command" && operation.spec === changesCommand;

/** `leads`: a lease or a majority has confirmed it. A round of heartbeats does so without giving a time. */
type LeadershipAnswer = (until: Millis | null, leads: boolean) => void;

export interface OrderedHost extends ReplicaHost {
  onLeaderChange(replica: OrderedReplica): void;
  /** Tells the system group that the members of the current view, or a learner, have caught up. */
  onViewReport(replica: OrderedReplica, report: ViewReport): void;
  /** Asks for a view in which `to` leads. `done` receives the outcome. */
  handOver(replica: OrderedReplica, to: NodeId, done: (outcome: AdminOutcome) => void): void;
  /**
   * The replica discards writes that may have been acknowledged but that the group lacks: these, and perhaps
   * earlier ones. `applied`: its state includes them, so it has to be rebuilt.
   */
  onDiverged(
    replica: OrderedReplica,
    entries: readonly Committed<OrderedVocabulary>[],
    applied: boolean,
  ): void;
  /** `peer` lacks what it had acknowledged of this group. */
  onForgotten(replica: OrderedReplica, peer: NodeId, index: LogIndex): void;
  /** The machine of an ordered protocol has taken a step. */
  readonly onStep?: (replica: OrderedReplica) => void;
}

export class OrderedReplica extends OrderedBase<OrderedHost> {
  readonly kind = "ordered";
  /** The end of the log that an earlier process left. */
  readonly #recoveredUpTo: LogIndex;

  readonly #io: MachineIo;
  readonly #stepper: Stepper<Input<OrderedVocabulary>, Effect<OrderedVocabulary>>;
  readonly #timers: ReplicaTimers;

  readonly #gate: LeaseGate;
  readonly #proposals = new Proposals();
  readonly #writes: Writes;
  readonly #queue: ApplyQueue;
  readonly #reads: Reads;
  readonly #readers: Readers;
  readonly #snapshots: SnapshotTransfers;
  #turn = 0;
  readonly #admins = new Map<RequestId, (outcome: AdminOutcome) => void>();
  readonly #leadershipQuestions = new Map<RequestId, LeadershipAnswer>();
  readonly #drain = new Drain();
  /** The group has gone on from another replica, which may have lacked acknowledged entries of this log. */
  #missedPromotion = false;
  #pumping = false;

  constructor(
    group: GroupId,
    host: OrderedHost,
    protocol: OrderedProtocol,
    applier: Applier,
    records: ShardRecords,
    snapshots: PeerSnapshots,
  ) {
    super(group, host, protocol, applier, records);
    const { machine } = protocol;
    this.#recoveredUpTo = machine.lastIndex;
    this.#io = new MachineIo(group, host, protocol.codec, (upTo) => this.#onPersisted(upTo));
    this.#stepper = new Stepper(
      this,
      machine,
      (effect) => this.#run(effect),
      () => host.onStep?.(this),
    );
    this.#timers = new ReplicaTimers(this);
    this.#gate = new LeaseGate(host.self, () => this.#mayAnswer());
    this.#readers = new Readers(this, this.#gate);
    this.#writes = new Writes(this, protocol, this.#proposals, this.#gate);
    this.#queue = new ApplyQueue(this, this.#proposals, (entry, replies) => {
      this.#snapshots.storeWhatWaited();
      this.#writes.onApplied(entry, replies);
    });
    const mayBeComplete = protocol.logsAreComplete || protocol.leaderLogIsComplete === true;
    const unapplied = mayBeComplete ? new UnappliedWrites(machine) : null;
    this.#reads = new Reads(this, this.#queue, this.#gate, unapplied, () =>
      this.#snapshots.storeWhatWaited(),
    );
    this.#snapshots = new SnapshotTransfers(this, snapshots, {
      isInUse: () => this.#queue.isSuspended || this.#reads.areLoading,
      onInstalled: () => {
        this.#proposals.onInstalled();
        this.guard(() => this.#queue.onInstalled());
      },
    });
  }

  // Interface to the node

  get takesRequests(): boolean {
    return !this.isStopped && !this.#drain.isOn && !(this.isWithdrawn && this.hasViews);
  }

  /** The read replicas to which this process has never sent the entry. */
  readersWithout(index: LogIndex): readonly NodeId[] {
    return this.#readers.without(index);
  }

  /**
   * Why the group may be advancing without this replica, or null. Based on connections, so it wakes no
   * quiesced group.
   */
  get cutOff(): string | null {
    return whyCutOff(this);
  }

  get appliedIndex(): LogIndex {
    return this.#queue.appliedIndex;
  }

  get freshAt(): Millis {
    return this.#reads.freshAt;
  }

  /** A long command, a repair or a snapshot keeps other requests from the state. */
  get isOccupied(): boolean {
    return !this.isStopped && (!this.#mayApply() || this.#queue.isHeld);
  }

  get backlog(): Backlog {
    return { lastIndex: this.machine.lastIndex, slowEntry: this.#queue.slowEntry };
  }

  /** The log is kept after this entry for lagging peers; if `isForced`, only for those that get a snapshot. */
  keptFrom(sizes: LogSizes, isForced: boolean): LogIndex {
    const { machine } = this;
    if (isForced) return machine.logBytes < catchUpBytesOf(sizes) ? this.#snapshots.neededFrom() : Infinity;
    this.#snapshots.forgetFinished();
    // Connected readers count: a distant one always lags, and would otherwise get one snapshot after another.
    const lag = Math.max(0, ...machine.peersLag().values(), ...machine.readersLag().values());
    return Math.min(machine.lastIndex - lag, this.#snapshots.neededFrom());
  }

  /** Entries that are applied here may turn out to be lost to the group. */
  get mayLoseWrites(): boolean {
    return this.protocol.hasViews;
  }

  describe(): ReplicaDescription {
    return describeReplica(this);
  }

  get leaderTime(): number | null {
    return this.#writes.frontEnd?.leaderTime ?? null;
  }

  placeOf(request: Request, canLog: boolean): Place {
    if (request.write) return this.#writes.placeOf(request, canLog);
    return placeOfRead(this, request, canLog);
  }

  take(request: Request): void {
    const origin = request.origin ?? this.host.self;
    // The forwarding member has woken up, and would consider a leader that stays quiesced to be lost.
    if (origin !== this.host.self && this.isQuiesced && this.#expectsLeader(origin)) this.wake();
    const source = request.isDirect ? DIRECT : origin;
    if (request.write) {
      this.demand.write(source);
      this.#writes.propose(request);
    } else if (asksGroup(this, request)) {
      this.demand.read(source, this.#turn);
      this.read(request);
    } else if (asksForChanges(request) && (this.cutOff !== null || !this.getsChanges))
      // A watcher at another node would take this replica's silence for that of the shard.
      request.fail("no-leader");
    else this.readLocal(request);
  }

  /** A reader forwards reads while it misses the leader or its state, and gets both from an active leader. */
  #expectsLeader(node: NodeId): boolean {
    return this.configuration.voters.includes(node) || (this.isLeader && this.#readers.has(node));
  }

  start(): void {
    this.guard(() => this.applier.refusals?.load());
    this.step({ type: "start" });
  }

  /** The peer may have restarted, and would otherwise discover the leader by asking for votes. */
  onReachable(peer: NodeId): void {
    this.#readers.reconcile();
    if (!this.isLeader) return;
    if (this.hasViews) this.wake();
    else this.step({ type: "wake", reachable: peer });
  }

  onMessage(from: NodeId, bytes: Uint8Array): void {
    const message = this.#io.read(from, bytes);
    if (message === null) return;
    if (this.protocol.asksToRead(message)) {
      this.demand.question(from);
      this.noticeSuspension();
    }
    if (this.protocol.asksForIndex?.(message) === true && this.#readers.holds(from, message)) return;
    this.step({ type: "message", from, message });
  }

  /** A write, to be ordered with everything else of this turn. Only at the leader, or at a front end. */
  propose(request: Request): void {
    this.#writes.propose(request);
  }

  /** A linearizable read, at the leader or at a follower. */
  read(request: Request): void {
    this.#reads.add(request);
  }

  /** Reads the locally applied state, in log order, once that has reached the request's minimum position. */
  readLocal(request: Request): void {
    this.#reads.addLocal(request);
  }

  /** An already encoded command (of the catalog), as a log entry of its own. */
  proposeRaw(command: Uint8Array, request: Request): void {
    this.#writes.proposeRaw(command, request);
  }

  /**
   * Proposes no-op entries up to an index that is passed to `announce` before any replica reaches it. Leader
   * only.
   */
  mark(announce: (index: LogIndex) => void): void {
    this.#writes.mark(announce);
  }

  /**
   * Calls back when the applied index is exactly `index`. Calls back with false as soon as that is
   * impossible, or another caller waits for another index.
   */
  whenApplied(index: LogIndex, reached: (exactly: boolean) => void): void {
    if (this.isStopped) reached(false);
    else this.#queue.whenApplied(index, reached);
  }

  /** Stops applying and reading at the end of that entry, for a repair. Calls back with null if it cannot. */
  pauseAt(index: LogIndex, paused: (pause: Pause | null) => void): void {
    this.#queue.pauseAt(index, paused);
  }

  administer(request: GroupRequest, done: (outcome: AdminOutcome) => void): void {
    if (this.hasViews && request.type === "transfer") {
      this.host.handOver(this, request.to, done);
      return;
    }
    const id = this.newRequest();
    this.#admins.set(id, done);
    this.step({ type: "admin", id, request });
  }

  /**
   * Stops accepting requests as leader until the view changes or `resume` is called. Calls `drained` when
   * pending requests are answered and all reachable members have caught up.
   */
  drain(drained: () => void): void {
    this.#drain.begin(drained);
    this.#writes.dismissWaiting();
    this.schedule();
  }

  resume(): void {
    this.#drain.end();
  }

  /** Without views, membership comes from the group's own log. */
  onMembers({ view, ack, holders, readers = [], floor = 0 }: GroupMembers): void {
    this.#writes.floor = floor;
    // The catalog may have lifted the seal.
    if (this.sealedBy !== null) this.schedule();
    if (this.#writes.frontEnd !== null) this.#writes.frontEnd.isWanted = holders.includes(this.host.self);
    if (ack !== undefined && this.protocol.ack !== undefined) this.protocol.ack = ack;
    this.#readers.follow(readers, holders);
    if (view === undefined) return;
    this.#missedPromotion = epochOf(this.machine.log.lastTerm) < (view.promotedIn ?? 0);
    this.#writes.onView(view);
    this.#drain.onView(view);
    this.#gate.onView(view, this.#writes.frontEnd !== null);
    this.machine.roundTrip = this.host.roundTrip([...view.members, ...view.learners]);
    this.step({ type: "view", view });
  }

  override onLease(): void {
    this.#gate.release((read) => this.read(read));
    this.#readers.onLease();
  }

  /**
   * Asks the group until when no other replica can lead. Yields null if this replica is not the leader, or is
   * not sure.
   */
  askLeadership(done: LeadershipAnswer): void {
    const id = this.newRequest();
    this.#leadershipQuestions.set(id, done);
    this.noticeSuspension();
    this.step({ type: "read", id, lease: "needed" });
  }

  onUnreachable(peer: NodeId): void {
    this.#readers.reconcile();
    this.step({ type: "unreachable", peer });
    // An active leader would step down. A quiesced one would let the followers on its side of a partition
    // believe that all is well.
    if (this.isQuiesced && hasLostMajority(this)) this.wake();
  }

  /** What the turn has collected goes to the machine as one proposal and one read. */
  flushTurn(): void {
    this.#turn++;
    if (this.isStopped) return;
    this.guard(() => this.#writes.endTurn());
    this.#reads.endTurn();
    this.#pump();
  }

  /** The state is durable up to `index`: the log before it may go. */
  compact(upTo: LogIndex): void {
    if (upTo > this.machine.logStart) this.step({ type: "compact", upTo });
  }

  /** Rewrites the group's whole durable state, so that older log segments can be freed. */
  writeCheckpoint(): void {
    if (this.isStopped) return;
    this.#io.checkpoint(this.machine.checkpoint());
  }

  // Migration (src/node/moving/migration/SPEC.md)

  /** The migration step of the committed seal at which applying has stopped; null if it has not. */
  get sealedBy(): number | null {
    return this.records.installing ? null : this.#queue.sealedBy;
  }

  /** Only at the leader. */
  seal(step: number): void {
    this.#writes.seal(step);
  }

  /** Ends the log at its seal for good. Closes the replica, and returns the unapplied writes in order. */
  abdicate(): readonly Request[] {
    this.#gate.answerHeldWrites();
    const writes = this.#writes.takeUndone();
    this.close("not-leader");
    return writes;
  }

  /**
   * Takes over writes when this replica is to lead a new protocol generation. If they were refused, later
   * writes on their way here would overtake them.
   */
  inherit(writes: readonly Request[]): void {
    this.#writes.inherit(writes);
    if (!this.hasViews) this.campaign();
  }

  // The protocol machine

  step(input: Input<OrderedVocabulary>): void {
    if (this.isStopped) return;
    this.#stepper.step(input);
    this.#io.forget();
    this.#pump();
  }

  #run(effect: Effect<OrderedVocabulary>): void {
    // An earlier effect of the same step may have stopped the replica.
    if (this.isStopped) return;
    switch (effect.type) {
      case "persist":
        this.#io.persist(effect.id, effect.records);
        this.schedule();
        break;
      case "send":
        this.#send(effect.to, effect.message);
        break;
      case "apply":
        this.#queue.add(effect.entries);
        break;
      case "answered":
        this.#writes.onAnswered(effect.id, effect.result, effect.index);
        break;
      case "read-ready":
        for (const id of effect.ids) {
          const { index, validUntil = null } = effect;
          if (!this.#reads.onAnswer(id, index, validUntil))
            this.#answerLeadership(id, validUntil, this.isLeader);
        }
        break;
      case "reply":
        this.#settle(effect.id, effect.outcome);
        break;
      case "leader":
        this.#timers.noteTerm();
        this.#writes.onLeaderChange();
        this.host.onLeaderChange(this);
        break;
      case "set-timer":
        this.#timers.set(effect.timer, effect.min, effect.max);
        break;
      case "cancel-timer":
        this.#timers.cancel(effect.timer);
        break;
      case "diverged":
        if (effect.applied)
          this.fail(new InvariantError("its state shows writes that the group does not have"));
        // Unapplied entries were not acknowledged, unless the primary alone sufficed: then it, or this
        // process before its restart, may have acknowledged them.
        else if (this.protocol.ack !== "primary" && !this.#missedPromotion) break;
        // Front ends retry such writes themselves, so listing those that this process logged would only get
        // them executed twice.
        else if (
          this.#writes.frontEnd !== null &&
          effect.entries.every(({ index }) => index > this.#recoveredUpTo)
        )
          break;
        this.host.onDiverged(this, effect.entries, effect.applied);
        break;
      case "synchronised":
      case "caught-up":
        this.host.onViewReport(this, effect);
        break;
      case "watch":
        for (const peer of effect.peers) {
          if (!this.host.isUp(peer) || this.host.isAbsent(peer, this.group))
            this.step({ type: "unreachable", peer });
        }
        break;
      case "snapshot-load":
        this.#snapshots.load(effect.peer, effect.snapshot, effect.cursor);
        break;
      case "snapshot-store":
        this.#snapshots.store(effect.snapshot, effect.chunk);
        break;
      case "snapshot-release":
        this.#snapshots.release(effect.peer);
        break;
      case "forgotten":
        this.host.onForgotten(this, effect.peer, effect.index);
        break;
    }
  }

  #send(to: NodeId, message: unknown): void {
    if (this.#readers.isLeftOut(to)) return;
    this.#io.send(to, message);
  }

  #onPersisted(upTo: WriteId): void {
    if (this.isStopped) return;
    this.#stepper.release(upTo);
    this.step({ type: "persisted", upTo });
    this.schedule();
  }

  // Requests

  #settle(
    id: RequestId,
    outcome: { ok: true } | { ok: false; error: ErrorCode; leader?: NodeId | null },
  ): void {
    const admin = this.#admins.get(id);
    if (admin !== undefined) {
      this.#admins.delete(id);
      admin(outcome.ok ? { ok: true } : { ok: false, error: outcome.error });
      return;
    }
    this.#answerLeadership(id, null, false);
    const reads = this.#reads.takeAsked(id);
    if (outcome.ok) {
      this.#proposals.delete(id);
      return;
    }
    const { error, leader = null } = outcome;
    this.#writes.onRefused(id, error, leader);
    for (const request of reads) {
      // A replica outside of the view would refuse the next attempt too.
      if (error === "not-leader" && this.hasViews) request.leaderOnly = true;
      request.fail(error, "", leader);
    }
  }

  /** Drops the bookkeeping of requests that their deadline has already settled. */
  sweep(): void {
    this.#writes.sweep();
    this.#reads.sweep();
    this.#readers.reconcile();
  }

  protected dismiss(): void {
    for (const request of [...this.#proposals.waiting, ...this.#gate.takeAll(), ...this.#reads.takeAll()])
      request.fail(request.write ? "unknown" : "not-leader");
    this.#writes.dismissWaiting();
  }

  protected stop(error: ErrorCode): void {
    this.#queue.stop();
    this.applier.close();
    this.#snapshots.stop();
    this.#timers.cancelAll();
    this.#stepper.stop();
    const requests = [this.#writes, this.#reads, this.#gate].flatMap((part) => part.takeAll());
    this.#writes.releaseInherited();
    const admins = [...this.#admins.values()];
    const questions = [...this.#leadershipQuestions.values()];
    this.#admins.clear();
    this.#leadershipQuestions.clear();
    // Others may still commit a proposal that is in the log, so its outcome is unknown, whatever stopped this
    // replica.
    for (const request of requests) request.fail(request.exposed ? "unknown" : error);
    for (const done of admins) done({ ok: false, error });
    for (const done of questions) done(null, false);
  }

  // Applying and reading

  #pump(): void {
    if (this.#pumping || this.isStopped) return;
    this.#pumping = true;
    this.guard(() => this.#pumpQueue());
    this.#pumping = false;
    this.#drain.onProgress(() => this.#writes.areDrained);
    this.#writes.frontEnd?.onProgress();
  }

  #pumpQueue(): void {
    this.#queue.advance(this.#mayApply);
    // Committed entries go first, so that a series of slow reads cannot starve writes.
    if (this.#queue.isEmpty || (this.#mayApply() && (!this.#queue.isHeld || this.sealedBy !== null)))
      this.#reads.serve();
  }

  readonly #mayApply = (): boolean =>
    !this.#queue.isSuspended && !this.records.installing && !this.#reads.areLoading && this.failure === null;

  onProgress(): void {
    this.#pump();
    this.schedule();
  }

  // Leases

  /** Checked after the state was read or written. */
  #mayAnswer(): boolean {
    return !this.protocol.hasViews || this.host.clock.now() <= this.host.leaseUntil(this.group);
  }

  #answerLeadership(id: RequestId, until: Millis | null, leads: boolean): void {
    const done = this.#leadershipQuestions.get(id);
    this.#leadershipQuestions.delete(id);
    done?.(until, leads);
  }
}
