/**
 * Adapts a shard's state machine to the node's `Applier`, and performs the leader's duties: freeing expired
 * keys, and keeping the log time close to the clock.
 */
import type { WatchedKey } from "../../api/operation.ts";
import { InvariantError } from "../../core/assert.ts";
import type { LoadedRange } from "../../core/records.ts";
import type { LogIndex, Millis } from "../../core/replication/machine.ts";
import type { Reply } from "../../core/reply.ts";
import type { Clock, TimerHandle } from "../../core/world.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import type { Bound } from "../../data/engine/limits/bound.ts";
import type { Operation } from "../../data/engine/log/batch.ts";
import type { History, HistoryLimits } from "../../data/engine/state/history.ts";
import type { Prefixes } from "../../data/engine/state/prefixes.ts";
import { NOT_PUBLISHED, type Numbered, type Publication } from "../../data/engine/state/publications.ts";
import { MAX_LEAD_MS } from "../../data/engine/state/rewinds.ts";
import type { KeyCounts } from "../../data/engine/state/shard-state.ts";
import type { Blocker } from "../../data/engine/transactions/holds.ts";
import type { OpenTransactions, Prepared } from "../../data/engine/transactions/open-transactions.ts";
import type { AttemptId } from "../../data/engine/log/transaction-steps.ts";
import { type ReadStep, ShardMachine } from "../../data/shard/apply.ts";
import { decodeBatch } from "../../data/shard/batch-codec.ts";
import { internalCall, internalCallOf } from "../../data/shard/internal-call.ts";
import type { ShardRecords } from "../../io/storage/state/records.ts";
import { Evictor, type EvictorHost } from "./eviction/evictor.ts";
import type { Applier, EarlyStep, ReadRun, Run, RunStep } from "./hosting/applier.ts";
import type { QuarantineGuard } from "./hosting/quarantine-guard.ts";
import { Refusals, withDoubt } from "./refusals.ts";
import type { Replica } from "./replica.ts";

export interface ShardApplierHost extends EvictorHost {
  readonly counts: KeyCounts;
  readonly clock: Clock;
  /** This replica leads and has committed an entry of its own term. */
  isLeader(): boolean;
  /** The clocks of a majority agree with this node's, and all members know `.rewind`. */
  mayRewind(): boolean;
  onRewound(milliseconds: Millis): void;
  /** The node has just started, and is about to compare its clock with the others'. */
  doubtsClock(): boolean;
  readonly history: HistoryLimits;
  readonly quarantineGuard: QuarantineGuard;
  /** A batch was applied, or the state replaced: watchers may have something to hear. */
  onChanges(): void;
  /** A batch has published. `isOwn`: this node has proposed it. */
  onPublished(publications: readonly Publication[], isOwn: boolean): void;
  /** This replica has come to lead a shard that has published, and must ensure that nothing is left unsent. */
  onLeadAfter(last: Numbered): void;
  /** This replica leads, and must ensure that the open transactions end. */
  onOpenTransactions(): void;
  /** Proposes an internal command; null: it was not executed here. */
  propose(call: CommandCall, done: (reply: Reply | null) => void): void;
}

const MIN_DELAY_MS = 1;
/**
 * Keys that expire one after another are freed together, at most this long after their expiry: a log entry
 * for each would cost many times what writing them did. A read of such a key does not wait for this.
 */
const GATHER_MS = 20;
/** Timers are not set further ahead than this (a Node timer holds 2^31 ms). */
const MAX_DELAY_MS = 3_600_000;
const RETRY_MS = 100;
/**
 * One `.expire` frees 200 entries of a kind and takes a round trip, in which clients may write many more. So
 * while expiry is behind, another goes along for every so many commands.
 */
const COMMANDS_PER_EXPIRE = 100;
const MAX_EXPIRES_AT_ONCE = 64;

const refusedRead = (reply: Reply): RunStep => ({ type: "done", replies: [reply] });

interface ReadHost {
  read(call: CommandCall, loaded: readonly LoadedRange[] | undefined, now: Millis): ReadStep;
  expire(time: Millis): void;
}

class ShardRead implements ReadRun {
  readonly #host: ReadHost;
  readonly #call: CommandCall;
  readonly #now: Millis;
  #paused: (() => ReadStep) | null = null;

  constructor(host: ReadHost, call: CommandCall, now: Millis) {
    this.#host = host;
    this.#call = call;
    this.#now = now;
  }

  next(loaded?: readonly LoadedRange[]): RunStep | EarlyStep {
    const step = this.#paused === null ? this.#host.read(this.#call, loaded, this.#now) : this.#paused();
    this.#paused = step.type === "pause" ? step.next : null;
    if (step.type === "early") this.#host.expire(step.time);
    return step.type === "done" ? { type: "done", replies: [step.reply] } : step;
  }
}

export class ShardApplier implements Applier {
  readonly #records: ShardRecords;
  readonly #host: ShardApplierHost;
  #machine: ShardMachine;
  readonly evictor: Evictor;
  readonly refusals: Refusals;
  /** How often a snapshot or a repair has changed the state. */
  restores = 0;
  readonly #reading: ReadHost = {
    read: (call, loaded, now) => this.#machine.read(call, loaded, Math.floor(now)),
    expire: (time) => this.#expire(time),
  };
  /** When the next `.expire` is due, in wall-clock milliseconds. */
  #due = Number.POSITIVE_INFINITY;
  #timer: TimerHandle | null = null;
  /** How many `.expire` are under way, and what the clock showed when the last one was ordered. */
  #expiring = 0;
  #orderedAt: Millis = 0;
  /** The command number at which the last one was ordered, if it has left something that is due. */
  #behindSince = Number.POSITIVE_INFINITY;
  #isRewinding = false;
  #isClosed = false;
  /** A log time up to here need not be compared with the clock. */
  #plausibleUpTo: Millis = 0;

  constructor(records: ShardRecords, host: ShardApplierHost) {
    this.#records = records;
    this.#host = host;
    this.refusals = new Refusals(records, host);
    this.evictor = new Evictor(host, () => this.#machine);
    this.#machine = this.#open(records.meta);
  }

  get keys(): number {
    return this.#machine.keys;
  }

  get totals(): ShardMachine["totals"] {
    return this.#machine.totals;
  }

  get logTime(): Millis {
    return this.#machine.logTime;
  }

  get commandNumber(): number {
    return this.#machine.commandNumber;
  }

  get floor(): number {
    return this.#machine.floor;
  }

  get history(): History {
    return this.#machine.history;
  }

  get isResharded(): boolean {
    return this.#machine.isResharded;
  }

  get prefixes(): Prefixes | null {
    return this.#machine.prefixes;
  }

  get bound(): Bound | null {
    return this.#machine.bound;
  }

  get transactions(): OpenTransactions {
    return this.#machine.transactions;
  }

  get hasOffers(): boolean {
    return this.#machine.hasOffers;
  }

  get prepared(): ReadonlyMap<AttemptId, Prepared> {
    return this.transactions.prepared;
  }

  blockersOf(read: Operation, now: Millis, waited: boolean): readonly Blocker<AttemptId>[] {
    return this.#machine.blockersOf(read, now, waited);
  }

  isOutdated(watched: WatchedKey): boolean {
    return this.#machine.isOutdated(watched);
  }

  admits(index: LogIndex, command: Uint8Array): boolean {
    return this.#host.quarantineGuard.admits(index, command);
  }

  apply(index: LogIndex, command: Uint8Array, known: readonly Operation[] | null): Run {
    const { commandNumber } = this;
    const run = this.#host.quarantineGuard.apply(index, decodeBatch(command, known), this.#machine);
    return {
      next: (loaded?: readonly LoadedRange[]) => {
        const step = run.next(loaded);
        if (step.type === "done") {
          if (this.#machine.refusals.length > 0) this.refusals.add(this.#machine.refusals, commandNumber);
          this.#host.onChanges();
          const { publications } = this.#machine;
          if (publications.ofBatch.length > 0) this.#host.onPublished(publications.take(), known !== null);
          this.#reportOpenTransactions();
          if (this.bound !== null && (this.bound.excess > 0 || this.bound.loans?.copied))
            this.evictor.advance();
          if (this.logTime > this.#plausibleUpTo) this.#checkLeap();
          if (this.refusals.noted.length > 0) return { ...step, replies: step.replies.map(withDoubt) };
        }
        return step;
      },
    };
  }

  read(operation: Operation, now: Millis): ReadRun {
    if (operation.kind !== "command") throw new InvariantError("a transaction is not a read");
    return this.#host.quarantineGuard.read(
      operation,
      new ShardRead(this.#reading, operation, now),
      refusedRead,
    );
  }

  meta(): Uint8Array {
    return this.#machine.encodeMeta();
  }

  restore(meta = this.#records.meta): void {
    this.restores++;
    this.refusals.load();
    this.#machine = this.#open(meta);
    this.#host.onChanges();
  }

  /** This replica has become leader, and proposes expiry from now on. */
  onLead(): void {
    this.#reportOpenTransactions();
    this.followClock();
    this.evictor.onLead();
    // What an unfinished batch has published follows at its end.
    const { ofBatch, last } = this.#machine.publications;
    const passedOn = ofBatch[0]?.previous ?? last;
    if (passedOn.number !== NOT_PUBLISHED) this.#host.onLeadAfter(passedOn);
    // In the middle of a batch that waits for the disk nothing may be read; ordering `.expire` later finds
    // out as well.
    if (this.#machine.busy) {
      this.#noteExpiry(this.#host.clock.wall() + RETRY_MS);
      return;
    }
    const call = internalCall(".next-expiry");
    const run = new ShardRead(this.#reading, call, 0);
    const answer = (reply: Reply): void => {
      if (typeof reply === "number" && reply >= 0) this.#noteExpiry(reply);
    };
    const step = run.next();
    if (step.type === "done") answer(step.replies[0]!);
    if (step.type !== "load") return;
    this.#records.load(step.requests, (error, loaded) => {
      // A failing disk is reported by the records themselves; a busy machine has noted whatever expires
      // since.
      if (error !== null || this.#machine.busy) {
        this.#noteExpiry(this.#host.clock.wall() + RETRY_MS);
        return;
      }
      const last = run.next(loaded);
      if (last.type === "done") answer(last.replies[0]!);
    });
  }

  /** The clock may have been set: forward, which timers do not notice, or back behind the log time. */
  followClock(): void {
    if (this.#isClosed) return;
    const wall = this.#host.clock.wall();
    if (this.#due < wall - RETRY_MS) this.#noteExpiry(this.#due - 1);
    if (this.#isRewinding || this.logTime - wall <= MAX_LEAD_MS) return;
    if (!this.#host.isLeader() || !this.#host.mayRewind()) return;
    this.#isRewinding = true;
    // `.rewind` refuses while anything is due, and `.expire` frees only so much at a time.
    let isMoreDue = false;
    this.#host.propose(internalCall(".expire"), (next) => {
      isMoreDue = typeof next === "number" && next >= 0 && next <= this.logTime;
    });
    this.#host.propose(internalCall(".rewind"), (length) => {
      if (typeof length === "number" && length > 0) this.#host.onRewound(length);
      this.#host.clock.setTimer(isMoreDue ? MIN_DELAY_MS : RETRY_MS, () => {
        this.#isRewinding = false;
        this.followClock();
      });
    });
  }

  /** The node is about to follow a step forward, which it has doubted `since`. */
  advance(since: Millis, length: Millis, done: () => void): void {
    if (this.#isClosed || length <= MAX_LEAD_MS || !this.#host.isLeader()) return done();
    const times = [since, this.#host.clock.wall(), length].map(Math.floor);
    this.#host.propose(internalCallOf(".advance", [...times, "types"]), done);
  }

  close(): void {
    this.#isClosed = true;
    this.refusals.close();
    this.evictor.close();
    this.#timer?.cancel();
    this.#timer = null;
    this.#due = Number.POSITIVE_INFINITY;
  }

  reopen(): void {
    this.#isClosed = false;
    this.evictor.reopen();
  }

  /** Rewinds at once if an applied entry has taken the log time far ahead, before clients write. */
  #checkLeap(): void {
    this.#plausibleUpTo = this.#host.clock.wall() + MAX_LEAD_MS;
    if (this.logTime > this.#plausibleUpTo && this.#host.isLeader())
      this.#host.clock.defer(() => this.followClock());
  }

  #reportOpenTransactions(): void {
    if (this.transactions.size > 0 && this.#host.isLeader()) this.#host.onOpenTransactions();
  }

  #open(meta: Uint8Array): ShardMachine {
    const noteExpiry = (at: number): void => this.#noteExpiry(at);
    const onServed = (key: string): void => this.evictor.onServed(key);
    const options = { noteExpiry, onServed, history: this.#host.history, counts: this.#host.counts };
    return new ShardMachine(this.#records, meta.length === 0 ? options : { ...options, meta });
  }

  #noteExpiry(at: number): void {
    // A read from the disk may end after the replica has closed.
    if (at >= this.#due || this.#isClosed || !this.#host.isLeader()) return;
    this.#due = at;
    this.#timer?.cancel();
    const wall = this.#host.clock.wall();
    const gathering = at > this.logTime ? Math.min(GATHER_MS, this.#orderedAt + GATHER_MS - wall) : 0;
    const delay = Math.min(MAX_DELAY_MS, Math.max(MIN_DELAY_MS, gathering, at - wall));
    this.#timer = this.#host.clock.setTimer(delay, () => {
      this.#timer = null;
      this.#due = Number.POSITIVE_INFINITY;
      // A shard with one replica has a leader before the node has compared its clock with any other.
      if (this.#host.doubtsClock()) this.#noteExpiry(this.#host.clock.wall() + RETRY_MS);
      // If an `.expire` is in flight, its reply says what is due next.
      else this.#expire(0);
    });
  }

  /** Proposes the command that advances the log time to the clock, unless one from `time` on is in flight. */
  #expire(time: Millis): void {
    if ((this.#expiring > 0 && time <= this.#orderedAt) || !this.#host.isLeader()) return;
    this.#expiring++;
    this.#orderedAt = this.#host.clock.wall();
    const { commandNumber } = this;
    const count = Math.min(MAX_EXPIRES_AT_ONCE, (commandNumber - this.#behindSince) / COMMANDS_PER_EXPIRE);
    // The reply of the last one covers these.
    for (let left = count; left > 1; left--) this.#host.propose(internalCall(".expire"), () => undefined);
    this.#host.propose(internalCall(".expire"), (reply) => {
      this.#expiring--;
      const isBehind = typeof reply === "number" && reply >= 0 && reply < this.logTime;
      this.#behindSince = isBehind ? commandNumber : Number.POSITIVE_INFINITY;
      if (typeof reply === "number") {
        if (reply >= 0) this.#noteExpiry(reply);
      } else if (this.#host.isLeader()) {
        this.#noteExpiry(this.#host.clock.wall() + RETRY_MS);
      }
    });
  }
}

/** Null for the system group, and for replicas without one log. */
export const shardStateOf = (replica: Replica | undefined): ShardApplier | null =>
  replica?.kind === "ordered" && replica.applier instanceof ShardApplier ? replica.applier : null;
