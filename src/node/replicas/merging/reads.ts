/**
 * Serves reads at a merging replica, from its own state or from several replicas, never older than what the
 * session has seen.
 */
import { invariant } from "../../../core/assert.ts";
import type { ErrorCode } from "../../../core/errors.ts";
import type { RequestId } from "../../../core/ids.ts";
import type { LogIndex, Millis } from "../../../core/replication/machine.ts";
import { eventsOf, type Seen } from "../../../core/replication/seen.ts";
import type { Clock } from "../../../core/world.ts";
import type { Operation } from "../../../data/engine/log/batch.ts";
import { isSameReading, type MergingShard, type ReadRun } from "../../../data/merging/index.ts";
import type { QuarantineGuard } from "../hosting/quarantine-guard.ts";
import { type Request, STILL_RUNNING } from "../request.ts";
import { type QuestionParts, QuorumReads, type QuorumRead } from "./questions.ts";
import type { StateAccess } from "./state-access.ts";

interface Parts extends QuestionParts {
  readonly clock: Clock;
  readonly quarantineGuard: QuarantineGuard;
  /** Whether this replica alone makes up the read quorum `r`, or the shard's own if that is null. */
  isQuorumAlone(r: number | null): boolean;
  /** Starts anti-entropy ahead of schedule. */
  fetchMissing(): void;
}

/** Limits the rounds of a read that accesses new items after each answer. */
const MAX_ROUNDS = 4;
/** How long a read waits for this replica to catch up with its session. */
const CATCH_UP_TIMEOUT_MS = 500;
/** What has not arrived by then is probably not on its way. */
const FETCH_AFTER_MS = 100;

export class MergingReads {
  /** Counts session reads for which this replica did not catch up in time. */
  tooFarBehind = 0;
  readonly #parts: Parts;
  readonly #clock: Clock;
  readonly #state: MergingShard;
  readonly #access: StateAccess;
  readonly #questions: QuorumReads;
  /** Reads of sessions that have seen more than there is here. */
  #behind: { readonly request: Request; readonly since: Millis }[] = [];
  #willFetch = false;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#clock = parts.clock;
    this.#state = parts.state;
    this.#access = parts.access;
    this.#questions = new QuorumReads(parts, (read, anew) =>
      this.#access.queueRead(read.request, () => this.#readQuorum(read.request, anew ? null : read, anew)),
    );
  }

  read(request: Request): void {
    if (this.#access.isOverloaded) {
      request.fail("overloaded", "Reads wait for the disk.");
      return;
    }
    if (this.#parts.isQuorumAlone(request.quorum))
      this.#access.queueRead(request, () => this.#readHere(request));
    else this.#access.queueRead(request, () => this.#readQuorum(request, null, false));
  }

  onApplied(index: LogIndex): void {
    if (this.#behind.length > 0) this.#catchUp();
    this.#questions.onApplied(index);
  }

  onReady(id: RequestId, index: LogIndex, merged: boolean): void {
    this.#questions.onReady(id, index, merged);
  }

  /** Returns false if `id` is not a read's. */
  settle(id: RequestId, error: ErrorCode | null): boolean {
    return this.#questions.settle(id, error);
  }

  sweep(): void {
    this.#questions.sweep();
    this.#catchUp();
  }

  /** Returns the requests that will no longer be answered. */
  abandon(): Request[] {
    return [...this.#questions.abandon(), ...this.#behind.splice(0).map(({ request }) => request)];
  }

  /** A quarantined read is answered before its last step. */
  #startRead(
    request: Request,
    read: Extract<Operation, { readonly kind: "command" }>,
    trace: boolean,
  ): ReadRun {
    request.hindrance = STILL_RUNNING;
    return this.#parts.quarantineGuard.read(
      read,
      this.#state.read(read, Math.floor(this.#clock.wall()), trace),
      (reply) => {
        request.succeed(reply, 0);
        return { type: "done", reply, trace: null } as const;
      },
    );
  }

  #readHere(request: Request): void {
    if (request.settled || request.operation.kind !== "command" || this.#isBehind(request)) return;
    const run = this.#startRead(request, request.operation, false);
    this.#access.runRead(run, ({ reply }) => request.succeed(reply, this.#seenBy(request)));
  }

  /** If this replica is behind the session, the read waits briefly, then tries another replica. */
  #isBehind(request: Request): boolean {
    const events = eventsOf(request.atLeast);
    if (events === null || events.length === 0 || this.#state.summary.covers(events)) return false;
    this.#behind.push({ request, since: this.#clock.now() });
    if (!this.#willFetch) this.#fetchIfStillBehind(request);
    return true;
  }

  #fetchIfStillBehind(request: Request): void {
    this.#willFetch = true;
    this.#clock.setTimer(FETCH_AFTER_MS, () => {
      this.#willFetch = false;
      if (!request.settled) this.#parts.fetchMissing();
    });
  }

  /** The causal context for a session's reply. Other callers do not track one, and get 0. */
  #seenBy({ atLeast }: Request): Seen {
    return eventsOf(atLeast) === null ? 0 : this.#state.summary.context();
  }

  #catchUp(): void {
    const waiting = this.#behind;
    this.#behind = [];
    for (const { request, since } of waiting) {
      const events = eventsOf(request.atLeast)!;
      if (request.settled) continue;
      if (this.#state.summary.covers(events)) this.read(request);
      else if (this.#clock.now() - since > CATCH_UP_TIMEOUT_MS) {
        this.tooFarBehind++;
        request.fail("behind");
      } else this.#behind.push({ request, since });
    }
  }

  /**
   * A quorum read: reads locally, then asks other replicas whether they agree. Asks again only if their
   * answer made the read access new items.
   */
  #readQuorum(request: Request, before: QuorumRead | null, alone: boolean): void {
    if (request.settled || request.operation.kind !== "command") return;
    if (before === null && this.#isBehind(request)) return;
    const epoch = this.#parts.epoch();
    this.#access.runRead(this.#startRead(request, request.operation, true), ({ reply, trace }) => {
      if (request.settled) return;
      request.hindrance = null;
      invariant(trace !== null, "a traced read without a trace");
      const seen = this.#seenBy(request);
      if (before !== null && (before.rounds >= MAX_ROUNDS || isSameReading(trace, before.reading))) {
        request.succeed(reply, seen);
        return;
      }
      // Without the trace's records, which may be large.
      const reading = { points: trace.points, scopes: trace.scopes };
      const read = { request, rounds: (before?.rounds ?? 0) + 1, reading, epoch, reply, seen };
      this.#questions.add(read, request.quorum, trace, alone);
    });
  }
}
