/**
 * Hosts the machine of a merging protocol (core/replication/merging.ts) and the shard state that it replicates.
 *
 *   writes --batch--> machine --persist--> persister --(durable)--> apply queue --> state
 *   deltas of others --^              sends, replies <-- machine <--applied(delta)--'
 *
 *   local reads:  state, at rest --> reply
 *   quorum reads: state --> machine --> others --> merge --> state --> reply
 */
import { InvariantError } from "../../../core/assert.ts";
import { CodecError } from "../../../core/bytes.ts";
import type { ErrorCode } from "../../../core/errors.ts";
import type { GroupId, NodeId, WriteId } from "../../../core/ids.ts";
import type { LogIndex } from "../../../core/replication/machine.ts";
import type {
  GroupMembers,
  MergingEffect,
  MergingEntry,
  MergingInput,
  MergingMachine,
  OwnDelta,
  QueryId,
  StateQuery,
} from "../../../core/replication/merging.ts";
import { isCounted, isQuorum } from "../../../core/replication/quorum-sets.ts";
import type { ReplicaDescription } from "../../../core/replication/replica-description.ts";
import { eventsOf } from "../../../core/replication/seen.ts";
import type { MergeRun, MergingShard } from "../../../data/merging/index.ts";
import { decodeBatch } from "../../../data/shard/batch-codec.ts";
import type { ShardRecords } from "../../../io/storage/state/records.ts";
import type { ReplicaHost } from "../host.ts";
import { HostedReplica, type Place } from "../hosted.ts";
import { MachineIo } from "../hosting/machine-io.ts";
import { MachineTimers } from "../hosting/machine-timers.ts";
import type { QuarantineGuard } from "../hosting/quarantine-guard.ts";
import { Stepper } from "../hosting/stepper.ts";
import type { Request } from "../request.ts";
import { Expiry } from "./expiry.ts";
import { LargeWrites } from "./large-writes.ts";
import { MergingReads } from "./reads.ts";
import { Stability } from "./stability.ts";
import { StateAccess } from "./state-access.ts";
import { SyncedHolders } from "./synced-holders.ts";
import { MergingWrites } from "./writes.ts";

/** Messages that a stand-in buffers while it opens its state. */
const MAX_EARLY_MESSAGES = 32;

/** A machine and how its messages and records become bytes. */
export interface MergingProtocol {
  readonly machine: MergingMachine<unknown, unknown, string>;
  readonly codec: {
    encodeMessage(message: unknown, before?: Uint8Array): Uint8Array;
    decodeMessage(bytes: Uint8Array): unknown;
    encodeRecord(record: unknown): Uint8Array;
  };
}

type Effect = MergingEffect<unknown, unknown, string>;
type Input = MergingInput<unknown, string>;

export interface MergingHost extends ReplicaHost {
  /** A merging replica has handed over all its data, and is no longer needed here. */
  onRetired(replica: MergingReplica): void;
  /** Writes the command that removes a merging replica's expired keys. */
  expire(replica: MergingReplica, done: () => void): void;
}

export class MergingReplica extends HostedReplica<MergingHost> {
  readonly kind = "merging";
  readonly leader = null;
  readonly isLeader = false;
  readonly isQuiesced = false;
  readonly membersBy = "themselves";
  readonly machine: MergingProtocol["machine"];
  readonly state: MergingShard;
  /** The replica founded the group, or caught up in an earlier process. */
  readonly #opensComplete: boolean;
  readonly #stepper: Stepper<Input, Effect>;
  readonly #timers: MachineTimers<string>;
  readonly #io: MachineIo;
  readonly #quarantineGuard: QuarantineGuard;
  readonly #access: StateAccess;
  readonly #writes: MergingWrites;
  readonly #largeWrites: LargeWrites;
  readonly #reads: MergingReads;
  readonly #expiry: Expiry;
  readonly #stability: Stability;
  readonly #synced: SyncedHolders;

  #opened = false;
  readonly #early: { readonly from: NodeId; readonly bytes: Uint8Array }[] = [];
  #members: GroupMembers;
  #wasReady = false;
  #appliedIndex: LogIndex;
  /** Asked for only between two entries, when the state is at rest. */
  readonly #meta = (): Uint8Array => this.state.encodeMeta();

  constructor(
    group: GroupId,
    host: MergingHost,
    protocol: MergingProtocol,
    state: MergingShard,
    records: ShardRecords,
    members: GroupMembers,
    opensComplete: boolean,
  ) {
    super(group, host, records);
    this.machine = protocol.machine;
    this.state = state;
    this.#quarantineGuard = host.quarantineGuard(group);
    this.#members = members;
    this.#opensComplete = opensComplete;
    const others = members.holders.filter((node) => node !== host.self);
    this.#synced = new SyncedHolders(this.machine, others);
    this.#appliedIndex = records.appliedIndex;
    this.#io = new MachineIo(group, host, protocol.codec, (upTo) => this.#onPersisted(upTo));
    this.#stepper = new Stepper(this, protocol.machine, (effect) => this.#run(effect));
    this.#timers = new MachineTimers(host.clock, host.random, host.pulses, (timer) =>
      this.#step({ type: "timer", timer }),
    );
    this.#access = new StateAccess(this, {
      admits: (entry) => this.#admits(entry),
      apply: (entry) => this.#apply(entry),
    });
    this.#reads = new MergingReads({
      clock: host.clock,
      state,
      access: this.#access,
      quarantineGuard: this.#quarantineGuard,
      isQuorumAlone: (r) => this.#isQuorumAlone(r),
      fetchMissing: () => this.#exchangeWithAny(),
      epoch: () => this.#members.quorums?.epoch ?? 0,
      appliedIndex: () => this.#appliedIndex,
      newRequest: () => this.newRequest(),
      ask: (id, r, reading, digest) => this.#step({ type: "read", id, r, reading, digest }),
    });
    this.#writes = new MergingWrites(this, {
      isOpen: () => this.#opened,
      propose: (id, command, w) => this.#step({ type: "propose", id, command, w }),
    });
    this.#largeWrites = new LargeWrites(this, state, (request) => this.propose(request));
    this.#stability = new Stability(host);
    this.#expiry = new Expiry(host.clock, state, this.#access, (done) => host.expire(this, done));
  }

  // Interface to the node

  /**
   * Whether the replica may serve requests: it has caught up with some other replica, or founded the group.
   */
  get isReady(): boolean {
    return this.failure === null && this.#opened && this.machine.isReady;
  }

  /** Whether the state is still being opened. */
  get isOpening(): boolean {
    return this.failure === null && !this.#opened;
  }

  override get isRunning(): boolean {
    return this.#opened && !this.isStopped;
  }

  /** Whether the replica should serve requests but cannot yet. */
  get isWaiting(): boolean {
    return this.#members.holders.includes(this.host.self) && this.failure === null && !this.isReady;
  }

  /**
   * Any ready replica can serve a request. This one is preferred, unless it lacked what the request has to
   * see.
   */
  placeOf(request: Request): Place {
    const willBeReady = this.isOpening && this.#opensComplete && this.isWaiting;
    return (this.isReady || willBeReady) && !request.elsewhere ? "here" : "holder";
  }

  take(request: Request): void {
    if (request.write) this.#largeWrites.add(request);
    else this.read(request);
  }

  get appliedIndex(): LogIndex {
    return this.#appliedIndex;
  }

  get members(): GroupMembers {
    return this.#members;
  }

  /** Counts session reads for which this replica did not catch up in time. */
  get readsBehind(): number {
    return this.#reads.tooFarBehind;
  }

  describe(): ReplicaDescription {
    const { machine, members } = this;
    const { high, low } = this.state.summary.tree.root;
    const now = this.host.clock.now();
    const isHolder = members.holders.includes(this.host.self);
    const counts = (node: NodeId): boolean =>
      members.quorums === undefined || isCounted(members.quorums, node);
    const working = !isHolder ? "stand-in" : this.isReady ? "holder" : "catching up";
    return {
      role: this.failure === null ? working : "failed",
      term: 0,
      leader: null,
      lastIndex: machine.lastIndex,
      commitIndex: machine.lastIndex,
      appliedIndex: this.appliedIndex,
      voters: members.holders.filter(counts),
      learners: members.holders.filter((node) => !counts(node)),
      lag: {},
      detail: machine.status(),
      merging: {
        root: hexadecimal(high) + hexadecimal(low),
        exchanges: [...machine.exchanges].map(([node, { at }]) => ({
          node,
          milliseconds: Math.round(now - at),
        })),
        synced: this.#synced.all,
      },
    };
  }

  followRoundTrips(): void {
    this.machine.setRoundTrip(this.host.roundTrip(this.members.holders));
  }

  start(): void {
    this.records.load([this.state.opening], (error, loaded) => {
      if (this.isStopped) return;
      if (error !== null || loaded === undefined) {
        this.fail(error ?? new InvariantError("a load without a result"));
        return;
      }
      this.guard(() => this.state.open(loaded[0]!));
      this.#opened = true;
      this.#step({ type: "members", members: this.#members });
      this.#step({ type: "start" });
      for (const { from, bytes } of this.#early.splice(0)) this.onMessage(from, bytes);
      this.#expiry.start(() =>
        this.#members.holders.every((node) => node === this.host.self || this.machine.exchanges.has(node)),
      );
      this.schedule();
    });
  }

  onMembers(members: GroupMembers): void {
    if (JSON.stringify(members) === JSON.stringify(this.#members)) return;
    this.#members = members;
    this.#synced.onHolders(members.holders);
    if (this.#opened) this.#step({ type: "members", members });
  }

  /**
   * Messages that arrive before the state is open are dropped, as any message may be. A stand-in keeps them:
   * it is opened by a hint, for which a client waits.
   */
  onMessage(from: NodeId, bytes: Uint8Array): void {
    if (!this.#opened) {
      if (!this.#members.holders.includes(this.host.self) && this.#early.length < MAX_EARLY_MESSAGES)
        this.#early.push({ from, bytes: Uint8Array.from(bytes) });
      return;
    }
    const message = this.#io.read(from, bytes);
    if (message === null) return;
    this.#step({ type: "message", from, message });
  }

  onUnreachable(peer: NodeId): void {
    if (this.#opened) this.#step({ type: "unreachable", peer });
  }

  onReachable(peer: NodeId): void {
    this.#synced.onReachable(peer, this.host.clock.now());
    if (this.#opened) this.#step({ type: "reachable", peer });
  }

  /** Starts an anti-entropy exchange ahead of schedule. */
  exchangeWith(peer: NodeId): void {
    if (this.#opened) this.#step({ type: "exchange", peer });
  }

  #exchangeWithAny(): void {
    const { host } = this;
    const others = this.#members.holders.filter((node) => node !== host.self && host.isUp(node));
    if (others.length > 0) this.exchangeWith(others[Math.floor(host.random.next() * others.length)]!);
  }

  propose(request: Request): void {
    this.#writes.add(request);
  }

  read(request: Request): void {
    this.#reads.read(request);
  }

  #isQuorumAlone(r: number | null): boolean {
    const { quorums } = this.#members;
    if (quorums === undefined) return true;
    return (
      this.machine.epoch <= quorums.epoch && isQuorum(quorums, "r", r, (node) => node === this.host.self)
    );
  }

  /** The writes of all replicas from before this time have arrived here. */
  get stableAt(): number {
    return this.#stability.stableAt(this.#members.holders, this.machine.exchanges);
  }

  noteExpiry(at: number): void {
    this.#expiry.note(at);
  }

  flushTurn(): void {
    this.#io.forget();
    if (!this.isRunning) return;
    this.#writes.endTurn();
    this.#access.pump();
  }

  /** The state is durable up to `index`: the log before it may go. */
  compact(upTo: LogIndex): void {
    if (this.#opened) this.#step({ type: "compact", upTo });
  }

  /** Rewrites the replica's whole durable state, so that older log segments can be freed. */
  writeCheckpoint(): void {
    if (this.isStopped) return;
    this.#io.checkpoint(this.machine.checkpoint());
  }

  /** Drops the bookkeeping of requests that their deadline has already settled. */
  sweep(): void {
    this.#writes.sweep();
    this.#reads.sweep();
    this.#stability.sweep();
    this.#expiry.sweep();
    const unmet = this.#synced.nextToMeet((node) => this.host.isUp(node));
    if (unmet !== undefined && this.isReady) this.exchangeWith(unmet);
  }

  // The protocol machine

  #step(input: Input): void {
    if (this.isStopped) return;
    this.#stepper.step(input);
    if (!this.#wasReady && this.isReady) {
      this.#wasReady = true;
      this.host.onReady();
    }
    this.#access.pump();
  }

  #run(effect: Effect): void {
    switch (effect.type) {
      case "persist":
        this.#io.persist(effect.id, effect.records);
        this.schedule();
        break;
      case "send":
        this.#io.send(effect.to, effect.message);
        break;
      case "apply":
        this.#access.add(effect.entries);
        break;
      case "query":
        this.#access.queueRead(null, () => this.#answer(effect.id, effect.query));
        break;
      case "read-ready":
        for (const id of effect.ids) this.#reads.onReady(id, effect.index, effect.merged);
        break;
      case "reply": {
        const error = effect.outcome.ok ? null : effect.outcome.error;
        if (!this.#reads.settle(effect.id, error)) this.#writes.settle(effect.id, error);
        break;
      }
      case "set-timer":
        this.#timers.set(effect.timer, effect.min, effect.max);
        break;
      case "cancel-timer":
        this.#timers.cancel(effect.timer);
        break;
      case "retire":
        this.host.onRetired(this);
        break;
    }
  }

  #onPersisted(upTo: WriteId): void {
    if (this.isStopped) return;
    this.#stepper.release(upTo);
    this.#step({ type: "persisted", upTo });
    this.schedule();
  }

  // The shard state

  #admits(entry: MergingEntry): boolean {
    return (
      entry.type !== "command" ||
      entry.index <= this.#appliedIndex ||
      this.#quarantineGuard.admits(entry.index, entry.command)
    );
  }

  #apply(entry: MergingEntry): void {
    if (entry.index <= this.#appliedIndex) return;
    this.records.begin();
    switch (entry.type) {
      case "command": {
        const proposal = entry.request === null ? undefined : this.#writes.proposal(entry.request);
        const run = this.#quarantineGuard.apply(
          entry.index,
          decodeBatch(entry.command, proposal?.operations ?? null),
          this.state,
        );
        this.#access.runEntry(run, ({ replies, delta }) => {
          if (proposal !== undefined) {
            proposal.replies = replies;
            proposal.operations = null;
            if (proposal.requests.some(({ atLeast }) => eventsOf(atLeast) !== null))
              proposal.seen = this.state.summary.context();
          }
          this.#applied(entry.index, delta, true);
        });
        break;
      }
      case "merge":
        this.#access.runEntry(this.#mergeOf(entry.delta), ({ taken }) =>
          this.#applied(entry.index, null, taken),
        );
        break;
      case "adopt":
        this.state.adopt(entry.context);
        this.#applied(entry.index, null, true);
        break;
    }
  }

  /** A malformed delta from a peer must not stop this replica. None of it is merged in that case. */
  #mergeOf(delta: Uint8Array): MergeRun {
    const run = this.state.merge(delta);
    return {
      next: (loaded) => {
        try {
          return run.next(loaded);
        } catch (error) {
          if (!(error instanceof CodecError)) throw error;
          this.host.logger.warn({ group: this.group, problem: error.message }, "dropped a malformed delta");
          return { type: "done", taken: false };
        }
      },
    };
  }

  #applied(index: LogIndex, delta: OwnDelta | null, taken: boolean): void {
    this.#appliedIndex = index;
    this.records.applied(index, this.#meta);
    this.#step({ type: "applied", index, delta, taken });
    this.#reads.onApplied(index);
  }

  #answer(id: QueryId, query: StateQuery): void {
    this.#access.runRead(this.state.query(query), ({ answer }) => this.#step({ type: "answer", id, answer }));
  }

  protected dismiss(): void {
    for (const request of [...this.#writes.abandon(), ...this.#reads.abandon()])
      request.fail(request.exposed ? "unknown" : "not-leader");
  }

  protected stop(error: ErrorCode): void {
    this.#expiry.stop();
    this.#timers.cancelAll();
    this.#stepper.stop();
    const requests = [
      ...this.#largeWrites.abandon(),
      ...this.#writes.abandon(),
      ...this.#reads.abandon(),
      ...this.#access.abandon(),
    ];
    // A proposal may already be durable, here or elsewhere, so its outcome is unknown, whatever stopped this
    // replica.
    for (const request of requests) request.fail(request.exposed ? "unknown" : error);
  }
}

const hexadecimal = (word: number): string => (word >>> 0).toString(16).padStart(8, "0");
