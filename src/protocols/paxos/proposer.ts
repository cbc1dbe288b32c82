/**
 * Takes the commands of each key through rounds, one at a time: rules P1 to P7 of SPEC.md.
 *
 * ```
 *             only reads            a quorum has the same
 *   ready ──────────────▶ reading ───────────────────────────────────────▶ answered
 *    │ ▲ ▲                   │ it differs, or has expired                     ▲
 *    │ │ └───────────────────┘                                                │ a quorum
 *    │ ├─▶ yielding   a rival is between its phases                           │
 *    │ └───────────── refused ◀──────┬────────────────────────┐               │
 *    ├─────────────────────────▶ preparing ── a quorum ──▶ accepting ─────────┘
 *    └── the last change was this proposer's ─────────────────▲
 * ```
 */
import type { Millis } from "../../core/replication/machine.ts";
import { type Interpreter, NEVER } from "../../core/replication/per-key.ts";
import {
  type Ballot,
  compare,
  higher,
  isPrepared,
  isSame,
  NO_BALLOT,
  roundAbove,
  successor,
} from "./ballot.ts";
import { heapOf, type Holding, type Outcome, type Slot, type Value } from "./messages.ts";
import type { Polls } from "./polls.ts";
import { type PaxosContext, sizeOf } from "./context.ts";

export interface Job<Command, Result> {
  readonly command: Command;
  readonly deadline: Millis;
  /** The result to return if the proposal of that round made it into the key's history. */
  readonly attempts: { readonly round: number; readonly result: Result }[];
  exposed(): void;
  done(outcome: Outcome<Result>): void;
}

interface Refresh {
  readonly deadline: Millis;
  /** `bytes`: the size of the value that was decided. */
  readonly done: (decided: Ballot | null, bytes: number) => void;
}

export interface Refresher {
  /** Decides the key again, without what has expired: the paper's identity transition. Null: not in time. */
  refresh(key: string, done: Refresh["done"]): void;
}

/** The queue of work for one key. */
interface Lane<Command, Result> {
  readonly key: string;
  readonly jobs: Set<Job<Command, Result>>;
  readonly refreshes: Set<Refresh>;
  poll: number | null;
  yieldsUntil: Millis | null;
  /** Yields since the last `prepare`. */
  yields: number;
  /** Rounds lost or yielded since its last success. */
  losses: number;
  rival: Ballot;
  /** A quorum read was not enough: the acceptors differed, or the value has to change. */
  mustWrite: boolean;
}

const MAX_JOBS_PER_ROUND = 1024;
const MAX_YIELDS = 2;
/** In phase timeouts. */
const MAX_YIELD_TIMEOUTS = 4;
export const BACKGROUND_TIMEOUT_MS = 10_000;
/** How many abandoned proposals are remembered individually. */
const MAX_UNDECIDED = 1024;
const NOTHING = new Uint8Array(0);

export class Proposer<Command, Result> implements Refresher {
  readonly #context: PaxosContext;
  readonly #polls: Polls;
  readonly #interpreter: Interpreter<Command, Result>;
  readonly #lanes = new Map<string, Lane<Command, Result>>();
  readonly #ready = new Set<Lane<Command, Result>>();
  /**
   * Keys whose last `accept` from this node has not reached a quorum. All others have, so idle keys need no
   * memory.
   */
  readonly #undecided = new Set<string>();
  /** For rounds up to this one, it is unknown whether the `accept` reached a quorum. */
  #trustedAbove = 0;

  constructor(context: PaxosContext, polls: Polls, interpreter: Interpreter<Command, Result>) {
    this.#context = context;
    this.#polls = polls;
    this.#interpreter = interpreter;
  }

  /** The number of keys with waiting work. */
  get size(): number {
    return this.#lanes.size;
  }

  propose(key: string, job: Job<Command, Result>): void {
    this.#laneOf(key).jobs.add(job);
  }

  refresh(key: string, done: Refresh["done"]): void {
    this.#laneOf(key).refreshes.add({ deadline: this.#context.now + BACKGROUND_TIMEOUT_MS, done });
  }

  /** The local acceptor has accepted a value, so the rival that we yielded to has had its turn. */
  onAccepted(key: string): void {
    const lane = this.#lanes.get(key);
    if (lane !== undefined && lane.yieldsUntil !== null) this.#again(lane);
  }

  /** The next change of every key begins with a `prepare`. */
  dropReservations(): void {
    this.#trustedAbove = this.#context.journal.round;
    this.#undecided.clear();
  }

  /** Rechecks the waiting keys after a tick or the loss of a peer. */
  review(): void {
    const context = this.#context;
    for (const lane of this.#lanes.values()) {
      if (!this.#dropOverdue(lane) || lane.yieldsUntil === null) continue;
      if (context.now >= lane.yieldsUntil || !context.isUp(lane.rival.node)) {
        lane.yields = MAX_YIELDS;
        this.#again(lane);
      }
    }
    if (this.#undecided.size > this.#lanes.size + MAX_UNDECIDED) this.dropReservations();
  }

  beginRounds(): void {
    const { round } = this.#context.journal;
    for (const lane of this.#ready) {
      this.#ready.delete(lane);
      if (this.#dropOverdue(lane)) this.#begin(lane, round);
    }
  }

  #begin(lane: Lane<Command, Result>, highestRound: number): void {
    const context = this.#context;
    const slot = context.journal.get(lane.key);
    if (lane.refreshes.size === 0) {
      const jobs = firstJobs(lane);
      if (!lane.mustWrite && jobs.every(({ command }) => this.#interpreter.isRead(command)))
        return this.#read(lane, jobs, slot);
      if (slot !== undefined && this.#isReserved(lane.key, slot))
        return this.#accept(lane, slot.promised, slot.value!);
    }
    const rival = (lane.rival = higher(lane.rival, slot?.promised ?? NO_BALLOT));
    const isBusy = isPrepared(rival) && rival.node !== context.options.id && context.isUp(rival.node);
    if (isBusy && lane.yields < MAX_YIELDS) {
      lane.yields++;
      lane.yieldsUntil = context.now + this.#polls.phaseTimeout * Math.min(++lane.losses, MAX_YIELD_TIMEOUTS);
    } else this.#prepare(lane, roundAbove(Math.max(highestRound, rival.round), lane.losses), slot);
  }

  /** A quorum has accepted the slot's value from this proposer, and with it promised the next ballot. */
  #isReserved(key: string, { promised, accepted, value }: Slot): boolean {
    const context = this.#context;
    const isDecided = accepted.round > this.#trustedAbove && !this.#undecided.has(key);
    if (!this.#isOwn(accepted) || !isDecided || !isSame(promised, successor(accepted))) return false;
    // Skipping `prepare` would be safe for an empty slot or without a quorum too, but could leave the outcome
    // unknown.
    return heapOf(value) !== "empty" && context.isQuorum(context.isUp);
  }

  #read(lane: Lane<Command, Result>, jobs: readonly Job<Command, Result>[], own: Slot | undefined): void {
    const { key } = lane;
    const question = { type: "read", key, have: own?.accepted ?? NO_BALLOT } as const;
    lane.poll = this.#polls.open(question, "quorum", Infinity, (answers) => {
      this.#again(lane);
      if (answers === null) return;
      lane.mustWrite = !answers.every(({ accepted }) => isSame(accepted, answers[0]!.accepted));
      if (lane.mustWrite) return;
      const { content } = this.#latest(answers, own);
      const commands = jobs.map(({ command }) => command);
      const after = this.#interpreter.run(key, content, commands, this.#context.wall);
      lane.mustWrite = after.content !== content;
      if (lane.mustWrite) return;
      this.#context.counts.reads++;
      jobs.forEach((job, at) => settle(lane, job, { ok: true, result: after.results[at]! }));
    });
  }

  #prepare(lane: Lane<Command, Result>, round: number, own: Slot | undefined): void {
    const { options, counts, journal } = this.#context;
    // No ballot is used twice, even if this node has no acceptor to promise it (M5).
    journal.raiseRound(round);
    const ballot = { round, node: options.id, incarnation: options.incarnation };
    const question = { type: "prepare", key: lane.key, ballot, have: own?.accepted ?? NO_BALLOT } as const;
    counts.prepares++;
    lane.yields = 0;
    lane.poll = this.#polls.open(question, "quorum", Infinity, (answers, refusedFor) => {
      if (answers === null) this.#lost(lane, refusedFor);
      else if (this.#dropOverdue(lane)) this.#accept(lane, ballot, this.#latest(answers, own));
    });
  }

  /** The value of the highest ballot. Acceptors omit it if it equals `own`. */
  #latest(answers: readonly Holding[], own: Slot | undefined): Value {
    const latest = answers.reduce((a, b) => (compare(a.accepted, b.accepted) < 0 ? b : a));
    if (!isSame(latest.accepted, NO_BALLOT)) return latest.value ?? own!.value!;
    const { round, version, session } = this.#context.journal.floor;
    return {
      content: { bytes: NOTHING, expires: 0, due: NEVER, version, session },
      marks: [],
      horizon: round,
    };
  }

  #accept(lane: Lane<Command, Result>, ballot: Ballot, before: Value): void {
    const { key } = lane;
    const jobs = firstJobs(lane);
    const refreshes = [...lane.refreshes];
    const question = {
      type: "accept",
      key,
      ballot,
      value: this.#change(lane, jobs, ballot, before),
    } as const;
    this.#context.counts.accepts++;
    this.#undecided.add(key);
    lane.poll = this.#polls.open(question, "quorum", Infinity, (answers, refusedFor) => {
      if (answers === null) return this.#lost(lane, refusedFor);
      this.#undecided.delete(key);
      lane.losses = 0;
      lane.mustWrite = false;
      this.#again(lane);
      for (const job of jobs) settle(lane, job, { ok: true, result: job.attempts.at(-1)!.result });
      for (const refresh of refreshes)
        if (lane.refreshes.delete(refresh)) refresh.done(ballot, sizeOf(question));
    });
  }

  /**
   * Runs the commands that are not in the value yet: a rival may have adopted an attempt that seemed lost.
   */
  #change(
    lane: Lane<Command, Result>,
    jobs: readonly Job<Command, Result>[],
    ballot: Ballot,
    before: Value,
  ): Value {
    const { wall, options } = this.#context;
    const mark = before.marks.find((each) => this.#isOwn(each));
    const fresh: Job<Command, Result>[] = [];
    for (const job of jobs) {
      const adopted = job.attempts.find(({ round }) => round === mark?.round);
      if (adopted !== undefined) job.attempts.push({ round: ballot.round, result: adopted.result });
      else if (job.attempts.some(({ round }) => round <= before.horizon))
        settle(lane, job, { ok: false, error: "unknown" });
      else fresh.push(job);
    }
    const commands = fresh.map(({ command }) => command);
    const { content, results } = this.#interpreter.run(lane.key, before.content, commands, wall);
    fresh.forEach((job, at) => {
      if (job.attempts.push({ round: ballot.round, result: results[at]! }) === 1) job.exposed();
    });
    if (jobs.length === 0) return { ...before, content };
    const marks = [...before.marks.filter(({ node }) => node !== ballot.node), ballot];
    const dropped = marks.length > options.maxMarks ? marks.shift()! : NO_BALLOT;
    return { content, marks, horizon: Math.max(before.horizon, dropped.round) };
  }

  #lost(lane: Lane<Command, Result>, refusedFor: Ballot): void {
    this.#context.counts.conflicts++;
    lane.losses++;
    lane.rival = higher(lane.rival, refusedFor);
    this.#again(lane);
  }

  #again(lane: Lane<Command, Result>): void {
    lane.poll = null;
    lane.yieldsUntil = null;
    this.#ready.add(lane);
  }

  /** Drops overdue jobs. Returns false if none is left and the lane was removed. */
  #dropOverdue(lane: Lane<Command, Result>): boolean {
    const { now } = this.#context;
    for (const job of lane.jobs)
      if (now >= job.deadline)
        settle(lane, job, { ok: false, error: job.attempts.length === 0 ? "no-quorum" : "timeout" });
    for (const refresh of lane.refreshes)
      if (now >= refresh.deadline && lane.refreshes.delete(refresh)) refresh.done(null, 0);
    if (lane.jobs.size + lane.refreshes.size > 0) return true;
    if (lane.poll !== null) this.#polls.cancel(lane.poll);
    this.#lanes.delete(lane.key);
    this.#ready.delete(lane);
    return false;
  }

  #isOwn({ node, incarnation }: Ballot): boolean {
    return node === this.#context.options.id && incarnation === this.#context.options.incarnation;
  }

  #laneOf(key: string): Lane<Command, Result> {
    let lane = this.#lanes.get(key);
    if (lane === undefined) {
      lane = {
        key,
        jobs: new Set(),
        refreshes: new Set(),
        poll: null,
        yieldsUntil: null,
        yields: 0,
        losses: 0,
        rival: NO_BALLOT,
        mustWrite: false,
      };
      this.#lanes.set(key, lane);
      this.#ready.add(lane);
    }
    return lane;
  }
}

/** The jobs of the next round, which always include those of earlier attempts. */
function firstJobs<Command, Result>({ jobs }: Lane<Command, Result>): readonly Job<Command, Result>[] {
  const first: Job<Command, Result>[] = [];
  for (const job of jobs) if (first.push(job) === MAX_JOBS_PER_ROUND) break;
  return first;
}

function settle<Command, Result>(
  lane: Lane<Command, Result>,
  job: Job<Command, Result>,
  outcome: Outcome<Result>,
): void {
  if (lane.jobs.delete(job)) job.done(outcome);
}
