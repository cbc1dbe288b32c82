/**
 * Takes an operation on one shard to the router: holds it back while it has to wait, gives it a deadline, counts it,
 * and answers it exactly once.
 */
import { ERRORS } from "../../core/errors.ts";
import type { GroupId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Seen } from "../../core/replication/seen.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import type { Clock } from "../../core/world.ts";
import { failureReply } from "../../data/engine/failures.ts";
import { callsOf, inEnvelope, isLasting, opensSession, type Operation } from "../../data/engine/log/batch.ts";
import { heldSentence } from "../../data/engine/transactions/holds.ts";
import type { Gone } from "../../core/gone.ts";
import type { CallOptions, ReplyCallback } from "../api.ts";
import type { FloorWait } from "../catalog/floor.ts";
import type { RoutingTable } from "../catalog/routing-table.ts";
import { WritePause } from "./write-pause.ts";
import type { NodeContext } from "../context.ts";
import type { NodeOptions } from "../options.ts";
import { stepOf } from "../replicas/log/admission.ts";
import type { Quarantine } from "../replicas/quarantine/quarantine.ts";
import type { Replica } from "../replicas/replica.ts";
import { Request, type RequestListener, type RequestSpec, type RetryPolicy } from "../replicas/request.ts";
import { lastingAck } from "../calls/commands.ts";
import { RequestMeter } from "../calls/meter.ts";
import type { Tracer } from "../calls/tracer.ts";
import { Deadlines } from "./deadlines.ts";
import type { GroupOfCall } from "./first-draws.ts";
import { ShardProgress } from "./progress.ts";
import type { RecentLifetimes } from "./recent-lifetimes.ts";
import { argumentBytes } from "../replicas/storage/space-admission.ts";
import type { Writer } from "./write-pacing.ts";
import type { Router } from "./router.ts";
import { refuseAsSecondCluster } from "./second-cluster.ts";
import { SeenPositions } from "./seen-positions.ts";
import type { Coordinator } from "./transactions/coordinator.ts";
import { whyUnanswered } from "./unanswered.ts";

/** The fields of `NodeState` (running/node-state.ts) that requests depend on. */
export interface State {
  readonly table: RoutingTable;
  readonly catalogCurrent: boolean;
  readonly floorWait: FloorWait | null;
  readonly closing: boolean;
  readonly waiting: { readonly reason: string } | null;
  readonly unrecoverable: string | null;
  readonly running: {
    readonly context: NodeContext;
    readonly router: Router;
    readonly lifetimes: RecentLifetimes;
    readonly quarantine: Quarantine;
    readonly coordinator: Coordinator;
    refuseUnsupported(operation: Operation): Failure | null;
  } | null;
}

interface SubmitFlags {
  readonly leaderOnly?: boolean;
  /** Internal work, which does not count as a request in flight. */
  readonly isStep?: boolean;
  /** A write has passed `FirstDraws`, a read `ReadOrder`. */
  readonly isAdmitted?: boolean;
  /** A write has passed `WritePacing`, which comes first. */
  readonly isPaced?: boolean;
}

/** Callers that cannot be told apart may pipeline too, so they count as one. */
const ANONYMOUS = {};

/** A connection of HTTP or RESP, or the session of a typed client. */
const writerOf = ({ connection, positions, envelope }: CallOptions): Writer =>
  connection ?? positions ?? (envelope?.kind === "session" ? envelope.token : ANONYMOUS);

/** Infinity unless the caller has set one. */
const fixedTimeoutOf = ({ timeout = Infinity, isExtensible }: CallOptions): Millis =>
  isExtensible === true ? Infinity : timeout;

const namesSeveralKeys = (operation: Operation): boolean =>
  operation.kind === "command" && operation.args.length > 1 && operation.spec.keys(operation.args).length > 1;

/** As many as a failover takes, so that a request outlasts one at any distance. */
const TIMEOUT_ROUND_TRIPS = 6;

export const NO_FLAGS: SubmitFlags = {};

export class Submitter {
  readonly #clock: Clock;
  readonly #state: State;
  readonly #tracer: Tracer | undefined;
  readonly #requestTimeout: Millis;
  /** Shared by callers that keep no positions of their own, such as HTTP clients. */
  readonly #sharedPositions = new SeenPositions(Infinity);
  /** A transaction or a scan of ranges counts once, however many steps it takes. */
  inFlight = 0;
  /** Since the start. */
  readonly counters = { commands: 0, failures: 0, overloaded: 0 };
  readonly deadlines: Deadlines;
  readonly meter: RequestMeter;
  readonly pause: WritePause;

  constructor(clock: Clock, options: NodeOptions, state: State) {
    this.#clock = clock;
    this.#state = state;
    this.#tracer = options.tracer;
    this.#requestTimeout = options.requestTimeout;
    this.meter = new RequestMeter(clock);
    this.pause = new WritePause(clock);
    const progress = new ShardProgress(clock, (group) => {
      const replica = state.running?.context.replicas.get(group);
      return replica?.kind === "ordered" ? replica.backlog : null;
    });
    const timeout = (): Millis => this.defaultTimeout();
    this.deadlines = new Deadlines(clock, (request) => expire(request, state), progress, timeout);
  }

  /** For a request without a timeout of its own. */
  defaultTimeout(): Millis {
    const roundTrip = this.#state.running?.context.roundTrips.farthest ?? 0;
    return this.#requestTimeout + TIMEOUT_ROUND_TRIPS * roundTrip;
  }

  protected answer(failure: Failure, done: ReplyCallback, isMetered = true): void {
    this.counters.failures++;
    if (isMetered) this.meter.failed(failure);
    done(failure, null);
  }

  protected submit(
    group: GroupId,
    operation: Operation,
    write: boolean,
    options: CallOptions,
    done: ReplyCallback,
    { leaderOnly = false, isStep = false, isAdmitted = false, isPaced = isAdmitted }: SubmitFlags = NO_FLAGS,
    now: Millis = this.#clock.now(),
  ): void {
    const counts = !isStep && (operation.kind === "command" || operation.step === undefined);
    const refusal =
      this.#state.running!.refuseUnsupported(operation) ??
      (write && counts ? refuseAsSecondCluster(this.#state.table.catalog, operation) : null);
    if (refusal !== null) {
      this.answer(refusal, done);
      return;
    }
    const { router, lifetimes } = this.#state.running!;
    const timeout = options.timeout ?? this.defaultTimeout();
    const deadline = now + timeout;
    if (
      write &&
      counts &&
      !isPaced &&
      router.pacing.concerns(group, argumentBytes(operation), writerOf(options))
    ) {
      this.#submitPaced(router, group, operation, options, done);
      return;
    }
    if (write && counts && !isAdmitted && router.firstDraws.concerns(operation)) {
      this.#submitAfterDraws(router, group, operation, options, done);
      return;
    }
    const { envelope, consistency = "linearizable" } = options;
    if (consistency === "sequential" && !write && !isAdmitted && options.positions !== undefined) {
      this.#readInOrder(group, operation, options, done, { leaderOnly, isStep, isAdmitted: true });
      return;
    }
    if (counts) this.inFlight++;
    const positions = this.#positionsOf(group, options);
    if (write && options.positions !== undefined && this.#state.table.merges(group))
      options.positions.hasMergingWrites = true;
    const wanted = positions !== null && !write && consistency === "sequential" ? positions.of(group) : 0;
    const atLeast = options.atLeast ?? wanted;
    const isInDoubt = write && counts && this.#state.table.isUnordered(group) && lifetimes.isInDoubt;
    const request = new Request(
      {
        group,
        operation:
          envelope === undefined
            ? operation
            : inEnvelope(operation, isInDoubt ? lifetimes.outlasting(envelope) : envelope),
        write,
        consistency,
        atLeast: consistency === "linearizable" ? atLeast : this.#withArrivals(group, atLeast),
        maxStaleness: options.maxStaleness ?? null,
        quorum: options.quorum ?? null,
        ack: isLasting(operation)
          ? lastingAck(this.#state.table.keyspaceOfGroup(group), options.ack)
          : (options.ack ?? null),
        deadline,
      },
      !write && counts && namesSeveralKeys(operation) ? this.#retryInLog(router, options) : router.retry,
      this.#onSettled,
    );
    request.caller = { done, counts, positions, group, wanted };
    request.leaderOnly = leaderOnly;
    request.isDirect = options.isDirect === true;
    request.isExtensible = counts && (options.isExtensible ?? options.timeout === undefined);
    request.keepsOrder =
      wanted > 0 ||
      options.keepsOrder === true ||
      (consistency === "sequential" && options.positions !== undefined);
    // Steps and clients' sessions have retries of their own, and must not wait in line with other writes.
    if (write && counts && envelope === undefined && !opensSession(operation))
      request.isNumbered = this.#state.table.takesNumberedWrites(group);
    if (this.#tracer !== undefined && options.traceparent !== undefined)
      this.trace(request, options.traceparent);
    this.deadlines.watch(request, timeout);
    // Transactions that have begun must be able to end.
    if (write && this.pause.holds(group) && stepOf(operation) === undefined)
      this.#submitLater(router, request);
    else if (isInDoubt) this.#submitOnceAdmitted(router, lifetimes, request);
    else router.submit(request);
  }

  /** Transactions may take turns in holding some of a read's keys. At the log it stands in line with them. */
  #retryInLog(router: Router, { traceparent }: CallOptions): RetryPolicy {
    return (read, error, leader) => {
      if (error !== "contended" || leader === null) return router.retry(read, error, leader);
      const now = this.#clock.now();
      const limit = read.isExtensible
        ? { traceparent }
        : { traceparent, timeout: Math.max(1, read.deadline - now) };
      const transaction = { kind: "transaction", calls: callsOf(read.operation), watched: [] } as const;
      read.heldKey = null;
      read.advance(now);
      this.submit(read.group, transaction, true, limit, (reply, seen) =>
        read.succeed(reply instanceof Failure ? reply : (reply as readonly Reply[])[0]!, seen ?? 0),
      );
      return true;
    };
  }

  /** One listener for all requests, so that `submit` allocates no closure. */
  readonly #onSettled: RequestListener = (reply, failure, seen, request) => {
    const { done, counts, positions, group, wanted } = request.caller!;
    request.caller = null;
    if (counts) this.inFlight--;
    if (failure === null) this.deadlines.answered(request);
    else this.deadlines.failed(request, failure.error);
    if (counts && reply instanceof Failure) this.meter.failed(reply);
    if (typeof seen === "number") positions?.note(group, seen, wanted);
    if (failure === null) done(reply, seen);
    else this.answer(failureReply(failure.error, failure.detail), done, counts);
  };

  forget(gone: Gone): void {
    this.#sharedPositions.forget(gone);
  }

  /** Null: the caller keeps track of what it has seen. */
  #positionsOf(group: GroupId, { atLeast, positions }: CallOptions): SeenPositions | null {
    if (atLeast !== undefined) return null;
    return positions?.admits(group) === true ? positions : this.#sharedPositions;
  }

  /** Not even a stale read may miss the keys that have come from `default`, or from another shard. */
  #withArrivals(group: GroupId, atLeast: Seen): Seen {
    const { table } = this.#state;
    const { takenOver, shard = 0 } = table.group(group) ?? {};
    const moved = table.hasRanges ? table.keyspaceOfGroup(group)?.layout?.arrivals[shard] : 0;
    return typeof atLeast === "number" ? Math.max(atLeast, takenOver?.index ?? 0, moved ?? 0) : atLeast;
  }

  #submitPaced(
    router: Router,
    group: GroupId,
    write: Operation,
    options: CallOptions,
    done: ReplyCallback,
  ): void {
    const resume = this.#hold(options, "It waited behind large writes.");
    const submit = (answered: () => void): void => {
      const end: ReplyCallback = (reply, seen) => {
        answered();
        done(reply, seen);
      };
      resume(end, (left) => this.submit(group, write, true, left, end, { isPaced: true }));
    };
    const timeout = fixedTimeoutOf(options);
    router.pacing.admit(group, { bytes: argumentBytes(write), writer: writerOf(options), timeout, submit });
  }

  #submitAfterDraws(
    router: Router,
    group: GroupId,
    write: Operation,
    options: CallOptions,
    done: ReplyCallback,
  ): void {
    this.afterDraws(
      router,
      write,
      () => group,
      options,
      done,
      (left) => this.submit(group, write, true, left, done, { isAdmitted: true }),
    );
  }

  protected afterDraws(
    router: Router,
    write: Operation,
    groupOf: GroupOfCall,
    options: CallOptions,
    done: ReplyCallback,
    submit: (left: CallOptions) => void,
  ): void {
    const resume = this.#hold(options, "A large collection was being counted for a random draw.");
    router.firstDraws.admit(write, groupOf, options.connection ?? options.positions, () =>
      resume(done, submit),
    );
  }

  /** Counts a write as in flight while it waits. The result submits it with the time that is left, or fails it. */
  #hold(
    options: CallOptions,
    why: string,
  ): (done: ReplyCallback, submit: (left: CallOptions) => void) => void {
    const began = this.#clock.now();
    this.inFlight++;
    return (done, submit) => {
      this.inFlight--;
      // A write must not begin after a deadline that its caller has set.
      const isFixed = fixedTimeoutOf(options) < Infinity;
      const left = isFixed
        ? { ...options, timeout: options.timeout! - (this.#clock.now() - began) }
        : options;
      if (this.#state.closing || this.#state.running === null) this.answer(failureReply("closing"), done);
      else if (isFixed && left.timeout! <= 0) this.answer(failureReply("overloaded", why), done);
      else submit(left);
    };
  }

  #readInOrder(
    group: GroupId,
    read: Operation,
    options: CallOptions,
    done: ReplyCallback,
    flags: SubmitFlags,
  ): void {
    options.positions!.readsOf(group).add((answer) => {
      if (this.#state.closing || this.#state.running === null) this.answer(failureReply("closing"), answer);
      else this.submit(group, read, false, options, answer, flags);
    }, done);
  }

  #submitLater(router: Router, request: Request): void {
    request.hindrance = "A backup paused writes until the deadline.";
    this.pause.wait(() => {
      request.hindrance = null;
      if (!request.settled) router.submit(request);
    });
  }

  #submitOnceAdmitted(router: Router, lifetimes: RecentLifetimes, request: Request): void {
    lifetimes.admit(request.operation, () => request.settled || router.submit(request));
  }

  trace(request: Request, traceparent: string): void {
    request.trace = this.#tracer?.follow(request, traceparent, this.#state.table) ?? null;
  }

  /**
   * A write that the node itself needs (expiry), at this replica only and without another attempt elsewhere.
   */
  internalWrite(
    replica: Exclude<Replica, { readonly kind: "per-key" }>,
    wanted: Pick<RequestSpec, "group" | "operation" | "quorum">,
    done: (reply: Reply | null) => void,
  ): void {
    const { closing, running } = this.#state;
    if (closing || running?.context.isBelowFloor() === true || this.pause.holds(wanted.group)) {
      done(null);
      return;
    }
    const timeout = this.defaultTimeout();
    const deadline = this.#clock.now() + timeout;
    const request = new Request({ ...wanted, write: true, deadline }, null, (reply, failure) =>
      done(failure === null ? reply : null),
    );
    this.deadlines.watch(request, timeout);
    replica.propose(request);
  }
}

function expire(request: Request, { closing, running }: State): void {
  request.exposed ||= request.isBatched;
  if (request.heldKey !== null && !request.exposed) {
    // The node that forwarded it may have more time (`refuseHeld`).
    request.giveUp("contended", heldSentence(request.heldKey), running?.router.leaderOf(request.group));
    return;
  }
  if (request.behind && !request.exposed) return request.giveUp("behind");
  const cause =
    closing || running === null ? ERRORS.closing.sentence : whyUnanswered(running.context, request);
  if (request.exposed) request.giveUp("timeout", `${ERRORS.timeout.sentence} ${cause}`);
  else request.giveUp("no-leader", cause);
}
