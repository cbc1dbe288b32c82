/**
 * Serves reads at one replica. The linearizable reads of a turn share one read-index request to the machine;
 * other reads carry their own minimum position. All wait until the state has caught up.
 *
 * No read shows a key that has expired by the clock of the node that serves it (in `active`, of the leader). Such
 * a read waits until the log records the expiry too, which takes about as long as a write. So an expired key stays
 * gone under any later leader. `SET lock … NX` takes an expired lock at once, and watchers learn of an expiry from
 * the log.
 *
 * A follower whose clock is behind may show the key for as long as a write takes. If it is cut off from the
 * leader, its `sequential` and `stale` reads show the state that it has.
 */
import { PendingMap } from "../../../core/algorithms/pending-map.ts";
import type { RequestId } from "../../../core/ids.ts";
import type { RangeRequest } from "../../../core/records.ts";
import type { LogIndex, Millis } from "../../../core/replication/machine.ts";
import { indexOf } from "../../../core/replication/seen.ts";
import type { Reply } from "../../../core/reply.ts";
import type { Clock } from "../../../core/world.ts";
import { sizeOfReply } from "../../../data/engine/limits/meter.ts";
import type { Blocker } from "../../../data/engine/transactions/holds.ts";
import type { AttemptId } from "../../../data/engine/log/transaction-steps.ts";
import type { Applier, EarlyStep, ReadRun, RunStep } from "../hosting/applier.ts";
import { LARGE_WORK_POLL_MS } from "../hosting/large-work.ts";
import { forOneTurn, prepareNext } from "../hosting/one-turn.ts";
import { type Request, STILL_RUNNING } from "../request.ts";
import { hasWaitedEnough, refuseHeld } from "./admission.ts";
import type { ApplyQueue } from "./apply-queue.ts";
import { CountingReads } from "./counting-reads.ts";
import type { LeaseGate } from "./lease-gate.ts";
import type { OrderedBase } from "./ordered-base.ts";
import type { UnappliedWrites } from "./unapplied-writes.ts";

/** How long a linearizable read waits for this replica to catch up. */
const CATCH_UP_TIMEOUT_MS = 500;

/**
 * Reads that may load from disk concurrently on a node, though each replica may always have one. More would
 * use more memory, make none faster, and stall the node while they start.
 */
const MAX_LOADING = 4;

/** After this long, the remaining reads wait for the next turn, so that many slow ones do not add up. */
const MAX_SERVING_MS = 20;
/** So they do after replies of this size, which are all held until they are handed on together. */
const MAX_SERVED_BYTES = 8 * 1024 * 1024;
/** Reads of constant cost are too quick to read the clock after each. */
const READS_PER_CLOCK_CHECK = 16;

const MAX_WAITS_FOR_HOLDERS = 2;

interface AskedReads {
  /** No unapplied entry changes what these reads access. */
  readonly clean: boolean;
  readonly asked: Millis;
  readonly requests: readonly Request[];
}

interface WaitingReads {
  readonly clean: boolean;
  /**
   * The read index or, if the group was not asked, a position (core/replication/seen.ts), whose floor may itself be
   * unapplied.
   */
  readonly index: LogIndex;
  /** Keys that have expired by this wall-clock time are hidden; null: by the time of the read. */
  readonly now: Millis | null;
  /** The log time that must be reached first. */
  readonly logTime: Millis;
  readonly validUntil: Millis | null;
  readonly since: Millis;
  /** When the group was asked for the index; null: it was not. */
  readonly asked: Millis | null;
  /** Under views the index is current only while this node has a lease, except at a reader. */
  readonly needsLease: boolean;
  readonly reads: readonly Request[];
  /** Transactions that hold keys of the read, and have to end first. */
  readonly blockers?: readonly Blocker<AttemptId>[];
  /** How often it has waited for such. */
  readonly waits?: number;
}

/** Whether the read accepts any state, even one that lacks acknowledged transactions. */
const takesAnyState = ({ consistency, maxStaleness, atLeast }: Request): boolean =>
  consistency !== "linearizable" && maxStaleness === null && indexOf(atLeast) === 0;

const hasConstantCost = ({ operation }: Request): boolean =>
  operation.kind === "command" && operation.spec.cost.work === "constant";

export class Reads {
  readonly #replica: OrderedBase;
  readonly #clock: Clock;
  readonly #queue: ApplyQueue;
  readonly #applier: Applier;
  readonly #gate: LeaseGate;
  /** Null where only the leader knows what was acknowledged. */
  readonly #unapplied: UnappliedWrites | null;
  readonly #onIdle: () => void;
  readonly #counting: CountingReads;
  #batch: Request[] = [];
  /** Reads that outlasted the lease under which they ran. They run again after a read-index round. */
  #batchAgain: Request[] = [];
  readonly #asked = new PendingMap<RequestId, AskedReads>();
  #waiting: WaitingReads[] = [];
  /** Reads that wait for records from the disk: nothing is applied under them. */
  #loading = 0;
  /** Reads that also need to load, and wait for a loading read to finish. */
  #toLoad: WaitingReads[] = [];
  /** Reads have had their share of this turn. */
  #isYielding = false;
  #freshAt: Millis = -Infinity;

  /** `onIdle` is called when no read needs the state frozen any more. */
  constructor(
    replica: OrderedBase,
    queue: ApplyQueue,
    gate: LeaseGate,
    unapplied: UnappliedWrites | null,
    onIdle: () => void,
  ) {
    this.#replica = replica;
    this.#clock = replica.host.clock;
    this.#queue = queue;
    this.#applier = replica.applier;
    this.#gate = gate;
    this.#unapplied = unapplied;
    this.#onIdle = onIdle;
    this.#counting = new CountingReads(replica);
  }

  /**
   * The time, on this node's clock, up to which a linearizable read has proved that the state has all
   * acknowledged writes.
   */
  get freshAt(): Millis {
    return this.#freshAt > this.#replica.host.resumedAt() ? this.#freshAt : -Infinity;
  }

  /** The position that a read of the current state has seen (core/replication/seen.ts). */
  get #position(): LogIndex {
    return this.#queue.appliedIndex + (this.#applier.floor ?? 0);
  }

  get areLoading(): boolean {
    return this.#loading > 0;
  }

  /** Adds a linearizable read. */
  add(request: Request): void {
    if (this.#batch.length === 0) this.#replica.schedule();
    this.#batch.push(request);
  }

  /** Adds a read of the local state, served once that has reached the request's minimum position. */
  addLocal(request: Request): void {
    const index = Math.max(indexOf(request.atLeast), request.keepsOrder ? 1 : 0);
    // This replica may be a deferred follower. Asking the leader makes it send the rest at once.
    if (index > this.#position && this.#asked.size === 0) this.#askGroup([]);
    this.#waiting.push({
      clean: false,
      index,
      now: request.byLogTime ? 0 : null,
      logTime: 0,
      validUntil: null,
      since: this.#clock.now(),
      asked: null,
      needsLease: false,
      reads: [request],
    });
    this.#replica.schedule();
  }

  endTurn(): void {
    if (this.#batch.length > 0) {
      const reads = this.#batch;
      this.#batch = [];
      this.#askGroup(reads);
    }
    if (this.#batchAgain.length > 0) {
      const reads = this.#batchAgain;
      this.#batchAgain = [];
      this.#ask({ clean: false, asked: this.#clock.now(), requests: reads }, false);
    }
  }

  /**
   * Under views, a lease says that the view is still current. Unless leases are trusted, the machine first learns of
   * every view that was made before the reads arrived.
   */
  #askGroup(requests: readonly Request[]): void {
    const { hasViews, host } = this.#replica;
    const asked = this.#clock.now();
    this.#replica.needLease();
    if (!hasViews || host.timings.lease) return this.#askMachine(requests, asked);
    const id = this.#replica.newRequest();
    this.#asked.set(id, { clean: false, asked, requests });
    host.readViews((areCurrent) => {
      if (this.#asked.get(id) === undefined) return;
      this.#asked.delete(id);
      if (areCurrent) this.#askMachine(requests, asked);
      else for (const read of requests) read.fail("no-leader");
      this.#replica.schedule();
    });
  }

  /** Reads that no unapplied entry affects are asked for apart: the machine need not find out what is committed. */
  #askMachine(requests: readonly Request[], asked: Millis): void {
    const { machine, isReader, looksForCleanReads } = this.#replica;
    const applied = this.#queue.appliedIndex;
    const unapplied = this.#unapplied;
    if (unapplied === null || machine.lastIndex === applied || isReader || !looksForCleanReads)
      return this.#ask({ clean: false, asked, requests }, true);
    unapplied.update(applied);
    const clean: Request[] = [];
    const others: Request[] = [];
    for (const read of requests)
      (unapplied.isUnaffected(read.operation, applied) ? clean : others).push(read);
    if (clean.length > 0) this.#ask({ clean: true, asked, requests: clean }, true);
    if (clean.length === 0 || others.length > 0) this.#ask({ clean: false, asked, requests: others }, true);
  }

  /** Requests a read index. `lease`: the leader's lease suffices, where leases were chosen. */
  #ask(reads: AskedReads, lease: boolean): void {
    const id = this.#replica.newRequest();
    this.#asked.set(id, reads);
    this.#replica.noticeSuspension();
    const clean = this.#replica.machine.lastIndex;
    this.#replica.step(reads.clean ? { type: "read", id, lease, clean } : { type: "read", id, lease });
  }

  /** Handles the machine's read index. Returns false if `id` does not belong to these reads. */
  onAnswer(id: RequestId, index: LogIndex, validUntil: Millis | null): boolean {
    const asked = this.#asked.get(id);
    if (asked === undefined) return false;
    this.#asked.delete(id);
    this.#waiting.push({
      clean: asked.clean,
      index,
      now: null,
      logTime: 0,
      validUntil,
      since: this.#clock.now(),
      asked: asked.asked,
      needsLease: !this.#replica.isReader,
      reads: asked.requests,
    });
    return true;
  }

  /** Takes back the reads for which the machine has no read index. */
  takeAsked(id: RequestId): readonly Request[] {
    const asked = this.#asked.get(id);
    this.#asked.delete(id);
    return asked?.requests ?? [];
  }

  /** Serves the reads that are due, and then those that waited for their turn to load. */
  serve(): void {
    let until: Millis | undefined;
    while (!this.#queue.isSuspended && !this.#isYielding && this.#waiting.length > 0) {
      this.#serveOnce((until ??= this.#clock.now() + MAX_SERVING_MS));
      // A resumed read may finish without loading, or have timed out, which leaves room for the next.
      const free = this.#roomToLoad;
      if (free <= 0 || this.#toLoad.length === 0) break;
      this.#waiting.push(...this.#toLoad.splice(0, free));
    }
  }

  /** How many more reads may load. Waiting reads resume when a load of this replica finishes. */
  get #roomToLoad(): number {
    const room = MAX_LOADING - Math.max(this.#loading, this.#replica.records.loadsAtNode);
    return this.#loading === 0 ? Math.max(1, room) : room;
  }

  #blockerAmong(blockers: WaitingReads["blockers"]): Blocker<AttemptId> | undefined {
    return blockers?.find(({ holder }) => this.#applier.prepared.has(holder));
  }

  #awaitedIndex({ index, asked }: WaitingReads): LogIndex {
    return asked === null ? index - (this.#applier.floor ?? 0) : index;
  }

  #isServable(waiting: WaitingReads): boolean {
    const { logTime, blockers } = waiting;
    if (this.#blockerAmong(blockers) !== undefined) return false;
    const index = this.#awaitedIndex(waiting);
    return index <= this.#queue.appliedIndex && logTime <= this.#applier.logTime;
  }

  /**
   * Serves every read whose index has been applied. A read that meets a key expired by the clock but not by
   * the log waits until the leader has logged the expiry, so that the key never reappears under another
   * leader's clock. The lease is checked **after** the reads have seen the state: whatever pause came before,
   * they then saw it while no other leader could exist.
   */
  #serveOnce(until: Millis): void {
    const due = this.#waiting.filter((waiting) => this.#isServable(waiting));
    if (due.length === 0) return;
    if (due.length === this.#waiting.length) this.#waiting.length = 0;
    else this.#waiting = this.#waiting.filter((waiting) => !this.#isServable(waiting));
    let count = 0;
    let bytes = 0;
    for (const waiting of due) {
      const { reads, validUntil, asked, clean } = waiting;
      // Without a leader the log does not advance, so a local read does not wait for it.
      const isCutOff = asked === null && this.#replica.machine.leader === null;
      const now = waiting.now ?? (isCutOff ? 0 : this.#now(clean));
      const served: Request[] = [];
      /** For each served read: its reply or, for a long read, the function that lets it answer. */
      const outcomes: (Reply | (() => void))[] = [];
      const seen = this.#position;
      for (let at = 0; at < reads.length; at++) {
        if (this.#isYielding) {
          this.#waiting.push({ ...waiting, reads: reads.slice(at) });
          break;
        }
        const request = reads[at]!;
        if (request.settled) continue;
        request.heldKey = null;
        if (this.#applier.prepared.size > 0 && !takesAnyState(request)) {
          const blockers = this.#applier.blockersOf(request.operation, now, waiting.blockers !== undefined);
          if (blockers.length > 0) {
            request.heldKey = blockers[0]!.key;
            this.#awaitHolders(request, blockers, waiting);
            continue;
          }
        }
        const run = this.#applier.read(request.operation, now);
        const step = forOneTurn(this.#replica, run);
        const mayBeLong = ++count % READS_PER_CLOCK_CHECK === 0 || !hasConstantCost(request);
        if (step.type === "done") bytes += sizeOfReply(step.replies[0]!);
        if (bytes > MAX_SERVED_BYTES || (mayBeLong && this.#clock.now() > until)) this.#yieldTurn();
        if (step.type === "early") {
          this.#waiting.push({ ...waiting, now, logTime: step.time, reads: [request] });
          continue;
        }
        if (step.type === "load" && this.#waitsForCount(request, step.requests, waiting)) continue;
        // A paused read holds memory like a loading one, so it restarts when there is room.
        if (step.type !== "done" && this.#roomToLoad <= 0) {
          this.#toLoad.push({ ...waiting, now, reads: [request] });
          continue;
        }
        served.push(request);
        // For a long read the state is frozen from here, before the clock is checked; the rest only takes
        // time.
        outcomes.push(
          step.type === "done"
            ? step.replies[0]!
            : this.#readOn(run, step, { ...waiting, now, reads: [request] }),
        );
      }
      if (waiting.needsLease && !this.#gate.isOpen) {
        this.#gate.holdReads(served.filter((read) => !read.settled));
      } else if (validUntil !== null && this.#clock.now() > validUntil) {
        this.#batchAgain.push(...served.filter((read) => !read.settled));
        this.#replica.schedule();
      } else {
        if (asked !== null && !clean) this.#freshAt = Math.max(this.#freshAt, asked);
        for (let at = 0; at < served.length; at++) {
          const outcome = outcomes[at]!;
          if (typeof outcome === "function") outcome();
          else served[at]!.succeed(outcome, seen);
        }
      }
    }
  }

  /** A read of several keys may never find them all free. Once refused, it takes its turn in the log (`submitter.ts`). */
  #awaitHolders(read: Request, blockers: readonly Blocker<AttemptId>[], waiting: WaitingReads): void {
    const waits = (waiting.waits ?? 0) + 1;
    const { key, holder } = blockers[0]!;
    if (waits <= MAX_WAITS_FOR_HOLDERS || this.#replica.leader === null)
      this.#waiting.push({ ...waiting, blockers, waits, reads: [read] });
    else this.#clock.defer(() => refuseHeld(this.#replica, read, key, holder));
  }

  #waitsForCount(read: Request, ranges: readonly RangeRequest[], waiting: WaitingReads): boolean {
    return this.#counting.holds(read, ranges, () => this.#waiting.push({ ...waiting, reads: [read] }));
  }

  #yieldTurn(): void {
    this.#isYielding = true;
    this.#clock.defer(() => {
      this.#isYielding = false;
      if (this.#waiting.length > 0) this.#replica.guard(() => this.#replica.onProgress());
    });
  }

  /** Other replicas may have applied the unfinished entries, and so have reached their time. */
  #now(clean: boolean): Millis {
    const now = this.#replica.leaderTime ?? this.#clock.wall();
    return clean ? Math.max(now, this.#unapplied!.time) : now;
  }

  /**
   * Continues a read with the state frozen, so that it sees one point in time. It is not answered until the
   * returned function is called.
   */
  #readOn(
    run: ReadRun,
    first: Exclude<RunStep, { readonly type: "done" }>,
    waiting: WaitingReads,
  ): () => void {
    const seen = this.#position;
    let permitted = false;
    let settle: (() => void) | null = null;
    const { largeReads } = this.#replica.host;
    let turns = 0;
    const goOn = (step: RunStep | EarlyStep): void => {
      // A read that has timed out is given up, so that it holds up its shard no longer.
      if ((step.type === "load" || step.type === "pause") && !waiting.reads[0]!.settled) {
        if (isLarge(step, ++turns) && !largeReads.admits(run, this.#replica)) {
          this.#clock.setTimer(
            LARGE_WORK_POLL_MS,
            () => this.#replica.isStopped || this.#replica.guard(() => goOn(step)),
          );
          return;
        }
        prepareNext(this.#replica, step, (loaded) =>
          this.#replica.guard(() => goOn(forOneTurn(this.#replica, run, loaded))),
        );
        return;
      }
      largeReads.finished(run);
      this.#loading--;
      waiting.reads[0]!.hindrance = null;
      this.#waiting.push(...this.#toLoad.splice(0, 1));
      settle = () => {
        if (step.type === "done") waiting.reads[0]!.succeed(step.replies[0]!, seen);
        else if (step.type === "early") this.#waiting.push({ ...waiting, logTime: step.time });
      };
      if (permitted) settle();
      if (this.#loading === 0) this.#onIdle();
      this.#replica.onProgress();
    };
    this.#loading++;
    waiting.reads[0]!.hindrance = STILL_RUNNING;
    goOn(first);
    return () => {
      permitted = true;
      settle?.();
    };
  }

  /** Drops the reads that no request waits for any more. */
  sweep(): void {
    this.#counting.sweep();
    if (this.#asked.size + this.#waiting.length + this.#toLoad.length === 0) return;
    for (const [id, { requests }] of this.#asked) {
      if (requests.every((request) => request.settled)) this.#asked.delete(id);
    }
    this.#refuseHeld();
    const isAwaited = ({ reads }: WaitingReads): boolean => reads.some((read) => !read.settled);
    this.#waiting = this.#waiting.filter(isAwaited);
    this.#toLoad = this.#toLoad.filter(isAwaited);
    if (this.#replica.machine.role === "leader") this.#serveLostPositions();
    else this.#forwardLateReads();
  }

  /**
   * Reads that began to wait while this replica was a follower may have seen entries that were lost with a
   * primary. A linearizable read shows all that remains of those.
   */
  #serveLostPositions(): void {
    const isLost = (waiting: WaitingReads): boolean =>
      waiting.asked === null && this.#awaitedIndex(waiting) > this.#replica.machine.lastIndex;
    const lost = this.#waiting.filter(isLost);
    this.#waiting = this.#waiting.filter((waiting) => !isLost(waiting));
    for (const { reads } of lost) for (const read of reads) this.add(read);
  }

  #refuseHeld(): void {
    const all = this.#waiting;
    this.#waiting = [];
    for (const waiting of all) {
      const read = waiting.reads[0]!;
      const blocker = this.#blockerAmong(waiting.blockers);
      if (blocker !== undefined) read.advance(this.#clock.now());
      if (blocker === undefined || !hasWaitedEnough(read, waiting.since, this.#replica.host))
        this.#waiting.push(waiting);
      else {
        // Only the leader knows whether the holder is stuck.
        read.leaderOnly = true;
        this.#clock.defer(() => refuseHeld(this.#replica, read, blocker.key, blocker.holder));
      }
    }
  }

  /** A follower that catches up, by a snapshot for example, may take minutes: its leader can answer now. */
  #forwardLateReads(): void {
    const before = this.#clock.now() - CATCH_UP_TIMEOUT_MS - this.#replica.machine.roundTrip;
    const isLate = (waiting: WaitingReads): boolean => !this.#isServable(waiting) && waiting.since < before;
    const late = this.#waiting.filter(isLate);
    if (late.length === 0) return;
    this.#waiting = this.#waiting.filter((waiting) => !isLate(waiting));
    for (const waiting of late) {
      if (waiting.asked === null && waiting.blockers === undefined && waiting.index <= this.#position) {
        this.#waiting.push({ ...waiting, now: 0, logTime: 0 });
        continue;
      }
      for (const request of waiting.reads) {
        request.leaderOnly = true;
        request.fail("not-leader", "", this.#replica.machine.leader);
      }
    }
    this.#replica.schedule();
  }

  /** Removes and returns all waiting requests. */
  takeAll(): readonly Request[] {
    const requests = [
      ...this.#batch.splice(0),
      ...this.#batchAgain.splice(0),
      ...this.#counting.takeAll(),
      ...[...this.#asked.values()].flatMap((asked) => asked.requests),
      ...[...this.#waiting.splice(0), ...this.#toLoad.splice(0)].flatMap((waiting) => waiting.reads),
    ];
    this.#asked.clear();
    return requests;
  }
}

/** A read that has run for so many turns, or loads so many records at once, may hold tens of megabytes. */
const LARGE = { turns: 20, records: 50_000 };

const isLarge = (step: Exclude<RunStep, { readonly type: "done" }>, turns: number): boolean =>
  step.type === "load"
    ? step.requests.reduce((sum, { limit, whole }) => sum + (whole ? limit : 0), 0) > LARGE.records
    : turns > LARGE.turns;
