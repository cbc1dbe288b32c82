/**
 * Hosts the machine of a merging protocol (core/merging.ts) and the shard state that it replicates.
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
import { type GroupId, type NodeId, type RequestId, type WriteId, requestId } from "../../../core/ids.ts";
import type { LogIndex } from "../../../core/machine.ts";
import type {
  GroupMembers,
  MergingEffect,
  MergingEntry,
  MergingInput,
  MergingMachine,
  OwnDelta,
  QueryId,
  StateQuery,
} from "../../../core/merging.ts";
import { decodeBatch } from "../../../data/shard/batch-codec.ts";
import type { MergeRun, MergingShard } from "../../../data/merging/index.ts";
import type { ShardRecords } from "../../../io/storage/state/records.ts";
import { MachineTimers } from "../hosting/machine-timers.ts";
import { Outlet } from "../hosting/outlet.ts";
import type { ReplicaDescription } from "../../../core/replica-description.ts";
import type { Hosted, Place } from "../hosted.ts";
import type { ReplicaHost } from "../replica.ts";
import type { Request } from "../request.ts";
import { Stepper } from "../hosting/stepper.ts";
import type { QuarantineGuard } from "../hosting/quarantine-guard.ts";
import { Expiry } from "./expiry.ts";
import { Reads } from "./reads.ts";
import { Turns } from "./turns.ts";
import { Writes } from "./writes.ts";

/** Messages that a stand-in buffers while it opens its state. */
const MAX_EARLY_MESSAGES = 32;

/** Whether a peer fails on long answers, as release 0.1.0 does. Version 0 means that it is unreachable. */
const failsOnLongAnswers = (version: number): boolean => version > 0 && version < 4;

/** A machine and how its messages and records become bytes. */
export interface MergingProtocol {
  readonly machine: MergingMachine<unknown, unknown, string>;
  readonly codec: {
    encodeMessage(message: unknown, before?: Uint8Array): Uint8Array;
    decodeMessage(bytes: Uint8Array): unknown;
    encodeRecord(record: unknown): Uint8Array;
  };
}

/** How many replicas a request has to reach where it does not say so itself. */
export interface Quorums {
  readonly r: number;
  readonly w: number;
}

type Effect = MergingEffect<unknown, unknown, string>;
type Input = MergingInput<unknown, string>;

export class MergingReplica implements Hosted {
  readonly kind = "merging";
  readonly group: GroupId;
  readonly leader = null;
  readonly isLeader = false;
  readonly isQuiesced = false;
  readonly membersBy = "themselves";
  /** No log is needed: a lagging replica catches up by comparing states. */
  readonly neededFrom = Infinity;
  readonly #host: ReplicaHost;
  readonly #protocol: MergingProtocol;
  readonly #state: MergingShard;
  readonly #records: ShardRecords;
  readonly #quorums: Quorums;
  /** The replica founded the group, or caught up in an earlier process. */
  readonly #opensComplete: boolean;
  readonly #stepper: Stepper<Input, Effect>;
  readonly #timers: MachineTimers<string>;
  readonly #outlet: Outlet;
  readonly #quarantineGuard: QuarantineGuard;
  readonly #turns: Turns;
  readonly #writes: Writes;
  readonly #reads: Reads;
  readonly #expiry: Expiry;

  #opened = false;
  readonly #early: { readonly from: NodeId; readonly bytes: Uint8Array }[] = [];
  #members: GroupMembers;
  #wasReady = false;
  #nextRequest = 1;
  #appliedIndex: LogIndex;
  /** Asked for only between two entries, when the state is at rest. */
  readonly #meta = (): Uint8Array => this.#state.encodeMeta();
  #failure: Error | null = null;
  #closed = false;

  constructor(
    group: GroupId,
    host: ReplicaHost,
    protocol: MergingProtocol,
    state: MergingShard,
    records: ShardRecords,
    members: GroupMembers,
    quorums: Quorums,
    opensComplete: boolean,
  ) {
    this.group = group;
    this.#host = host;
    this.#protocol = protocol;
    this.#state = state;
    this.#quarantineGuard = host.quarantineGuard(group);
    this.#records = records;
    this.#members = members;
    this.#quorums = quorums;
    this.#opensComplete = opensComplete;
    this.#appliedIndex = records.appliedIndex;
    this.#outlet = new Outlet(group, host, protocol.codec, (upTo) => this.#onPersisted(upTo));
    this.#stepper = new Stepper<Input, Effect>(protocol.machine, {
      clock: host.clock,
      run: (effect) => this.#run(effect),
      stepped: () => undefined,
      failed: (error) => this.fail(error),
    });
    this.#timers = new MachineTimers(host.clock, host.random, host.pulses, (timer) =>
      this.#step({ type: "timer", timer }),
    );
    const schedule = (): void => host.schedule(this);
    const newRequest = (): RequestId => requestId(this.#nextRequest++);
    this.#turns = new Turns(host.clock, records, {
      runs: () => this.#opened && this.#failure === null && !this.#closed,
      admits: (entry) => this.#admits(entry),
      apply: (entry) => this.#apply(entry),
      guard: (work) => this.#stepper.guard(work),
      fail: (error) => this.fail(error),
      schedule,
    });
    this.#reads = new Reads({
      clock: host.clock,
      state,
      turns: this.#turns,
      quarantineGuard: this.#quarantineGuard,
      r: quorums.r,
      appliedIndex: () => this.#appliedIndex,
      mayShare: () => !this.#members.holders.some((node) => failsOnLongAnswers(host.versionOf(node))),
      newRequest,
      ask: (id, r, reading, digest) => this.#step({ type: "read", id, r, reading, digest }),
    });
    this.#writes = new Writes(group, host, {
      isOpen: () => this.#opened,
      newRequest,
      propose: (id, command, w) => this.#step({ type: "propose", id, command, w }),
      seenBy: (request) => this.#reads.seenBy(request),
      schedule,
    });
    this.#expiry = new Expiry(host.clock, state, this.#turns, (done) => host.expire(this, done));
  }

  // Interface to the node

  /**
   * Whether the replica may serve requests: it has caught up with some other replica, or founded the group.
   */
  get isReady(): boolean {
    return this.#failure === null && this.#opened && this.machine.isReady;
  }

  /** Whether the state is still being opened. */
  get isOpening(): boolean {
    return this.#failure === null && !this.#opened;
  }

  /** Whether the replica should serve requests but cannot yet. */
  get isWaiting(): boolean {
    return this.#members.holders.includes(this.#host.self) && this.#failure === null && !this.isReady;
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
    if (request.write) this.propose(request);
    else this.read(request);
  }

  get appliedIndex(): LogIndex {
    return this.#appliedIndex;
  }

  get records(): ShardRecords {
    return this.#records;
  }

  get failure(): Error | null {
    return this.#failure;
  }

  get machine(): MergingProtocol["machine"] {
    return this.#protocol.machine;
  }

  get state(): MergingShard {
    return this.#state;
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
    const { high, low } = this.#state.summary.tree.root;
    const now = this.#host.clock.now();
    const isHolder = members.holders.includes(this.#host.self);
    const working = !isHolder ? "stand-in" : this.isReady ? "holder" : "catching up";
    return {
      role: this.#failure === null ? working : "failed",
      term: 0,
      leader: null,
      lastIndex: machine.lastIndex,
      commitIndex: machine.lastIndex,
      appliedIndex: this.appliedIndex,
      voters: members.holders,
      learners: [],
      lag: {},
      detail: machine.status(),
      merging: {
        root: hexadecimal(high) + hexadecimal(low),
        exchanges: [...machine.exchanges].map(([node, { at }]) => ({
          node,
          milliseconds: Math.round(now - at),
        })),
      },
    };
  }

  start(): void {
    this.#records.load([this.#state.opening], (error, loaded) => {
      if (this.#failure !== null || this.#closed) return;
      if (error !== null || loaded === undefined) {
        this.fail(error ?? new InvariantError("a load without a result"));
        return;
      }
      this.#stepper.guard(() => this.#state.open(loaded[0]!));
      this.#opened = true;
      this.#step({ type: "members", members: this.#members });
      this.#step({ type: "start" });
      for (const { from, bytes } of this.#early.splice(0)) this.onMessage(from, bytes);
      this.#expiry.find();
      this.#host.schedule(this);
    });
  }

  onMembers(members: GroupMembers): void {
    if (JSON.stringify(members) === JSON.stringify(this.#members)) return;
    this.#members = members;
    if (this.#opened) this.#step({ type: "members", members });
  }

  /**
   * Messages that arrive before the state is open are dropped, as any message may be. A stand-in keeps them:
   * it is opened by a hint, for which a client waits.
   */
  onMessage(from: NodeId, bytes: Uint8Array): void {
    if (!this.#opened) {
      if (!this.#members.holders.includes(this.#host.self) && this.#early.length < MAX_EARLY_MESSAGES)
        this.#early.push({ from, bytes: Uint8Array.from(bytes) });
      return;
    }
    const message = this.#outlet.read(from, bytes);
    if (message === null) return;
    this.#step({ type: "message", from, message });
  }

  onUnreachable(peer: NodeId): void {
    if (this.#opened) this.#step({ type: "unreachable", peer });
  }

  onReachable(peer: NodeId): void {
    if (this.#opened) this.#step({ type: "reachable", peer });
  }

  /** Starts an anti-entropy exchange ahead of schedule. */
  exchangeWith(peer: NodeId): void {
    if (this.#opened) this.#step({ type: "exchange", peer });
  }

  wake(): void {
    // A merging replica is never quiesced.
  }

  onLease(): void {
    // No lease is needed, as there are no views.
  }

  propose(request: Request): void {
    this.#writes.add(request, request.quorum ?? this.#quorums.w);
  }

  read(request: Request): void {
    this.#reads.read(request);
  }

  noteExpiry(at: number): void {
    this.#expiry.note(at);
  }

  /** The end of a turn: what it collected goes to the machine. */
  flushTurn(): void {
    this.#outlet.forget();
    if (this.#failure !== null || this.#closed || !this.#opened) return;
    this.#writes.endTurn();
    this.#turns.pump();
  }

  /** The state is durable up to `index`: the log before it may go. */
  compact(upTo: LogIndex): void {
    if (this.#opened) this.#step({ type: "compact", upTo });
  }

  /** Rewrites the replica's whole durable state, so that older log segments can be freed. */
  writeCheckpoint(): void {
    if (this.#failure !== null || this.#closed) return;
    this.#outlet.checkpoint(this.machine.checkpoint());
  }

  /** Drops the bookkeeping of requests that their deadline has already settled. */
  sweep(): void {
    this.#writes.sweep();
    this.#reads.sweep();
    this.#expiry.sweep();
  }

  close(error: ErrorCode): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#stop(error);
  }

  /** The node's disk has failed, or an invariant broke: this replica takes no further part, and says so. */
  fail(error: Error): void {
    if (this.#failure !== null || this.#closed) return;
    this.#failure = error;
    this.#stop(error instanceof InvariantError ? "internal" : "storage-failed");
    this.#host.onFailed(this, error);
  }

  // The protocol machine

  #step(input: Input): void {
    if (this.#failure !== null || this.#closed) return;
    this.#stepper.step(input);
    if (!this.#wasReady && this.isReady) {
      this.#wasReady = true;
      this.#host.onReady(this);
    }
    this.#turns.pump();
  }

  #run(effect: Effect): void {
    switch (effect.type) {
      case "persist":
        this.#outlet.persist(effect.id, effect.records);
        this.#host.schedule(this);
        break;
      case "send":
        this.#outlet.send(effect.to, effect.message);
        break;
      case "apply":
        this.#turns.add(effect.entries);
        break;
      case "query":
        this.#turns.look(null, () => this.#answer(effect.id, effect.query));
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
        this.#host.onRetired(this);
        break;
    }
  }

  #onPersisted(upTo: WriteId): void {
    if (this.#failure !== null || this.#closed) return;
    this.#stepper.release(upTo);
    this.#step({ type: "persisted", upTo });
    this.#host.schedule(this);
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
    this.#records.begin();
    switch (entry.type) {
      case "command": {
        const proposal = entry.request === null ? undefined : this.#writes.proposal(entry.request);
        const run = this.#quarantineGuard.apply(
          entry.index,
          decodeBatch(entry.command, proposal?.operations ?? null),
          this.#state,
        );
        this.#turns.resume(run, ({ replies, delta }) => {
          if (proposal !== undefined) {
            proposal.replies = replies;
            proposal.operations = null;
          }
          this.#applied(entry.index, delta, true);
        });
        break;
      }
      case "merge":
        this.#turns.resume(this.#mergeOf(entry.delta), ({ taken }) =>
          this.#applied(entry.index, null, taken),
        );
        break;
      case "adopt":
        this.#state.adopt(entry.context);
        this.#applied(entry.index, null, true);
        break;
    }
  }

  /** A malformed delta from a peer must not stop this replica. None of it is merged in that case. */
  #mergeOf(delta: Uint8Array): MergeRun {
    const run = this.#state.merge(delta);
    return {
      next: (loaded) => {
        try {
          return run.next(loaded);
        } catch (error) {
          if (!(error instanceof CodecError)) throw error;
          this.#host.logger.warn({ group: this.group, problem: error.message }, "dropped a malformed delta");
          return { type: "done", taken: false };
        }
      },
    };
  }

  #applied(index: LogIndex, delta: OwnDelta | null, taken: boolean): void {
    this.#appliedIndex = index;
    this.#records.applied(index, this.#meta);
    this.#step({ type: "applied", index, delta, taken });
    this.#reads.onApplied(index);
  }

  #answer(id: QueryId, query: StateQuery): void {
    this.#turns.see(this.#state.query(query), ({ answer }) => this.#step({ type: "answer", id, answer }));
  }

  #stop(error: ErrorCode): void {
    this.#expiry.stop();
    this.#timers.cancelAll();
    this.#stepper.stop();
    const requests = [...this.#writes.abandon(), ...this.#reads.abandon(), ...this.#turns.abandon()];
    // A proposal may already be durable, here or elsewhere, so its outcome is unknown, whatever stopped this
    // replica.
    for (const request of requests) request.fail(request.exposed ? "unknown" : error);
  }
}

const hexadecimal = (word: number): string => (word >>> 0).toString(16).padStart(8, "0");
