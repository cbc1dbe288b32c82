/** Coordinates the multi-shard transactions that arrive at this node. It keeps no durable state. */
import type { GroupId, NodeId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { Failure } from "../../../core/reply.ts";
import { type AttemptId, attemptId } from "../../../data/engine/log/transaction-steps.ts";
import type { ReplyCallback } from "../../api.ts";
import type { RoutingTable } from "../../catalog/routing-table.ts";
import { CommitAttempt, type Commit, type Strategy } from "./attempt.ts";
import { LargeCommits } from "./large-commits.ts";
import { pinsOf } from "./pinned-replies.ts";
import { RunContention, TOO_MANY_RUNS } from "./run-contention.ts";
import { finishAt, retryStep, type Shards } from "./shards.ts";

/**
 * How long participants wait for a coordinator that seems to be up; doubled after an attempt that took
 * longer.
 */
export const COORDINATOR_TIMEOUT_MS = 2000;
/** Between far nodes the timeout allows for four steps more, of up to three round trips each (in a chain). */
const COORDINATOR_ROUND_TRIPS = 12;
const MAX_COORDINATOR_TIMEOUT_MS = 32_000;
const RETRY_MS = 20;
/** Decisions finished within this interval are forgotten in one step. */
const FORGET_MS = 100;

export class Coordinator {
  /** Since the start. */
  readonly counters = { committed: 0, failed: 0, repeated: 0 };
  readonly #shards: Shards;
  readonly #self: NodeId;
  readonly #incarnation: number;
  readonly #roundTrip: () => Millis;
  readonly #table: () => RoutingTable;
  #stamp = 0;
  readonly #runs = new RunContention();
  readonly #large: LargeCommits;
  readonly #finished = new Map<GroupId, AttemptId[]>();

  /** `roundTrip`: to the farthest node. */
  constructor(
    shards: Shards,
    self: NodeId,
    incarnation: number,
    roundTrip: () => Millis,
    table: () => RoutingTable,
    maxUnsyncedBytes: number,
  ) {
    this.#large = new LargeCommits(maxUnsyncedBytes / 4);
    this.#shards = shards;
    this.#self = self;
    this.#incarnation = incarnation;
    this.#roundTrip = roundTrip;
    this.#table = table;
  }

  commit(commit: Commit, done: ReplyCallback): void {
    const timeoutMs = COORDINATOR_TIMEOUT_MS + COORDINATOR_ROUND_TRIPS * this.#roundTrip();
    const pins = pinsOf(this.#table(), commit.groups, commit.decider);
    const pinned = pins === undefined ? commit : { ...commit, pins };
    const leave = commit.isRun === true ? this.#admitRun(pinned) : this.#large.admit(pinned);
    if (leave instanceof Failure) done(leave, null);
    else this.#attempt(pinned, { inOrder: false, timeoutMs }, done, leave);
  }

  #admitRun(run: Commit): Failure | (() => void) {
    return this.#runs.begin(this.#shards.clock.now()) ? () => this.#runs.end(run) : TOO_MANY_RUNS;
  }

  /** `leave` is called once the transaction has failed, or its participants have finished. */
  #attempt(commit: Commit, strategy: Strategy, done: ReplyCallback, leave: () => void): void {
    const shards = commit.shards ?? this.#shards;
    const { clock } = shards;
    // The clock only keeps the stamps of different nodes close: any number above the decider's floor will do.
    this.#stamp = Math.max(this.#stamp + 1, Math.floor(clock.wall()) * 1000);
    const id = attemptId(this.#stamp, this.#self, this.#incarnation);
    const began = clock.now();
    new CommitAttempt(shards, id, commit, (ending) => {
      if (ending.type === "committed") {
        this.counters.committed++;
        // What follows a run must find it applied, as it would the commands one by one.
        const answersLast = commit.isRun === true || this.#freesRoom(commit);
        finishAt(shards, ending.participants, id, true, (everywhere) => {
          leave();
          if (everywhere) this.#forget(commit.decider, id);
          if (answersLast) done(ending.reply, ending.seen);
        });
        if (!answersLast) done(ending.reply, ending.seen);
        return;
      }
      if (ending.type === "answered") {
        this.counters.failed++;
        leave();
        done(ending.reply, ending.seen);
        return;
      }
      this.#stamp = Math.max(this.#stamp, ending.floor);
      const { code } = ending.why;
      const mayWait = code === "contended" && !strategy.inOrder;
      const mayPass =
        commit.isRun === true
          ? mayWait && this.#runs.joinsLine(commit, clock.now())
          : mayWait || code === "no-leader";
      // A dropped shard gets no leader, and writes to a new keyspace of its name may be waiting behind this one.
      const isInVain = commit.groups.some((group) => shards.isGone(group));
      if (!mayPass || isInVain || shards.isClosing() || clock.now() + RETRY_MS >= commit.deadline) {
        this.counters.failed++;
        leave();
        done(ending.why, null);
        return;
      }
      this.counters.repeated++;
      const wasSlow = clock.now() - began > strategy.timeoutMs;
      const timeoutMs = Math.min(MAX_COORDINATOR_TIMEOUT_MS, strategy.timeoutMs * (wasSlow ? 2 : 1));
      const again = (): void => this.#attempt(commit, { inOrder: true, timeoutMs }, done, leave);
      if (code === "contended") again();
      else clock.setTimer(RETRY_MS, again);
    }).start(strategy);
  }

  /** Under a size limit, the caller's next write must find the room, and a search for room ignores prepared parts. */
  #freesRoom({ transaction, groups }: Commit): boolean {
    const isLimited = (group: GroupId): boolean =>
      (this.#table().keyspaceOfGroup(group)?.limits.maxBytes ?? 0) > 0;
    return groups.some(isLimited) && transaction.calls.some(({ spec }) => spec.frees);
  }

  #forget(decider: GroupId, id: AttemptId): void {
    const ids = this.#finished.get(decider) ?? [];
    this.#finished.set(decider, ids);
    if (ids.push(id) > 1) return;
    this.#shards.clock.setTimer(FORGET_MS, () => {
      this.#finished.delete(decider);
      // If the decider misses this, its recovery finds out.
      retryStep(this.#shards, decider, { type: "forget", ids, orphaned: false }, () => undefined);
    });
  }
}
