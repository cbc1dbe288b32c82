/**
 * A queue consumer: takes jobs while its loop asks for them and fewer than `concurrency` are running.
 *
 * ```
 *       stop(), signal, break, a permanent error          all jobs settled, or the grace is over
 * open ─────────────────────────────────────────▶ stopping ──────────────────────────────────────▶ stopped
 * ```
 *
 * A worker without a job stops immediately, even during an outage. If its request for jobs may have reached a
 * node, it waits one second for the reply. Jobs that arrive later are returned to the queue as long as the client
 * is open.
 */
import type { Call } from "../../api/types/call.ts";
import * as queueCalls from "../../api/types/queue/calls.ts";
import { DEFAULT_LEASE_MS, MAX_LEASE_MS, MAX_JOBS_PER_COMMAND } from "../../api/types/queue/limits.ts";
import type { Taken } from "../../api/types/queue/replies.ts";
import { KvorumError } from "../../core/errors.ts";
import type { NotYet } from "../../core/keys/key-waits.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { type AbortSignalLike, KEEPS_OUTCOME, onAbort } from "../calls/abort-signal.ts";
import { Batcher } from "../calls/batcher.ts";
import type { OptionNames } from "../calls/check-options.ts";
import { BOUNDS } from "../calls/options.ts";
import type { ClientDriver } from "../driver.ts";
import { closedError } from "../errors.ts";
import { logError, notify } from "../user-code.ts";
import { isTransient, STOP_WAIT_MS, waitFor } from "../watch/waiting.ts";
import { JobAttempt, type Worker } from "./attempt.ts";
import { JobCommits } from "./commits.ts";
import type { Job } from "./job.ts";
import { JobLeases } from "./leases.ts";
import type { Declared, RemoteQueue } from "./remote.ts";

export interface ConsumeOptions<Data = unknown, Result = unknown, Tx = unknown> {
  /** The maximum number of concurrent jobs, up to 10 000. Default 1. */
  readonly concurrency?: number;
  /**
   * The lease on each job in milliseconds, renewed while the worker lives; when it expires, the job goes to
   * another worker. 100 to a day. Default 30 000.
   */
  readonly lease?: Millis;
  /**
   * Milliseconds that an attempt may take from when the loop gets its job, up to a day. Then its signal
   * aborts, it fails with `timeout`, and the next job takes its place. Default: no limit.
   */
  readonly timeLimit?: Millis;
  /** Stops the consumer, as `stop` does. */
  readonly signal?: AbortSignalLike;
  /**
   * Milliseconds that handlers get to finish after a stop; then their signals abort and their jobs are
   * released. Up to a day. Default 30 000.
   */
  readonly grace?: Millis;
  /**
   * Receives errors of handlers, lost leases, and (without a job) the first error of each outage. If it
   * throws, the consumer stops and the loop rethrows. Default: `console.error`.
   */
  readonly onError?: (error: unknown, job: Job<Data, Result, Tx> | undefined) => void;
}

export const CONSUME_OPTIONS: OptionNames<ConsumeOptions> = {
  concurrency: "concurrent parallel",
  lease: "ttl lockDuration visibilityTimeout",
  signal: BOUNDS.signal,
  timeLimit: "",
  grace: "gracePeriod",
  onError: "",
};

const MAX_CONCURRENCY = 10_000;
const MIN_LEASE_MS = 100;
const DEFAULT_GRACE_MS = 30_000;
/**
 * The timeout of takes and acknowledgements. It outlasts a failover, because an unknown outcome costs the
 * jobs an attempt.
 */
const REQUEST_TIMEOUT_MS = 30_000;
/** The time to release jobs after the grace period. Any that remain return when their leases expire. */
const RELEASE_TIMEOUT_MS = 2000;
const WRITING = { delivery: "exactly-once", timeout: REQUEST_TIMEOUT_MS } as const;

function checked(name: string, value: number, least: number, most: number): number {
  if (Number.isInteger(value) && value >= least && value <= most) return value;
  throw new KvorumError("bad-request", `${name} must be a whole number from ${least} to ${most}.`);
}

export class Consumer<Data, Result = unknown, Tx = unknown> implements AsyncIterable<Job<Data, Result, Tx>> {
  readonly #driver: ClientDriver;
  readonly #worker: Worker<Data, Result, Tx>;
  readonly #concurrency: number;
  readonly #lease: Millis;
  readonly #grace: Millis;
  readonly #timeLimit: Millis | undefined;
  readonly #onError: ConsumeOptions<Data, Result, Tx>["onError"];
  /**
   * In order: attempts that have not ended, those that count against the concurrency, and those started by
   * `run`.
   */
  readonly #open = new Set<JobAttempt<Data, Result, Tx>>();
  readonly #working = new Set<JobAttempt<Data, Result, Tx>>();
  readonly #running = new Set<JobAttempt<Data, Result, Tx>>();
  /** Taken, and not yet given to the loop. */
  readonly #ready: JobAttempt<Data, Result, Tx>[] = [];
  /** Set while the loop waits for a job or for room. */
  #change: PromiseWithResolvers<void> | null = null;
  #isTaking = false;
  #isCutOff = false;
  readonly #stopping = new AbortController();
  #stopped: Promise<void> | null = null;
  #isOver = false;
  #failure: { readonly error: unknown } | null = null;
  readonly #unlisten: () => void;

  constructor(
    remote: RemoteQueue,
    declared: Declared<never, Data, Result>,
    options: ConsumeOptions<Data, Result, Tx>,
  ) {
    const {
      concurrency = 1,
      lease = DEFAULT_LEASE_MS,
      grace = DEFAULT_GRACE_MS,
      timeLimit,
      signal,
    } = options;
    const { driver } = remote.caller;
    this.#driver = driver;
    this.#concurrency = checked("concurrency", concurrency, 1, MAX_CONCURRENCY);
    this.#lease = checked("lease", lease, MIN_LEASE_MS, MAX_LEASE_MS);
    this.#grace = checked("grace", grace, 0, MAX_LEASE_MS);
    this.#timeLimit = timeLimit === undefined ? undefined : checked("timeLimit", timeLimit, 1, MAX_LEASE_MS);
    this.#onError = options.onError;
    const write = <R>(call: Call<R>): Promise<R> => remote.write(call, WRITING);
    this.#worker = {
      remote,
      declared,
      write,
      leases: new JobLeases(remote, lease),
      acks: new Batcher(driver, MAX_JOBS_PER_COMMAND, (acks) => write(queueCalls.ackMany(acks))),
      commits: new JobCommits(remote),
      report: (error, job) => this.#report(error, job),
      started: async (attempt) => {
        this.#running.add(attempt);
        while (this.#running.size >= concurrency && !this.#isOver) await this.#changed();
      },
      vacated: (attempt) => {
        this.#working.delete(attempt);
        this.#takeSoon();
      },
      ended: (attempt) => {
        this.#open.delete(attempt);
        this.#working.delete(attempt);
        this.#running.delete(attempt);
        this.#wake();
      },
    };
    const stop = (): void => void this.stop();
    const stopOnClose = driver.onClose(() => this.#onClose());
    const unlisten = onAbort(signal, stop);
    this.#unlisten = () => {
      stopOnClose();
      unlisten();
    };
    if (signal?.aborted === true || driver.closed) stop();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  /**
   * Waits through outages. Throws permanent errors, such as `forbidden`, once the running handlers have
   * ended.
   */
  async next(): Promise<IteratorResult<Job<Data, Result, Tx>, undefined>> {
    while (this.#stopped === null) {
      const attempt = this.#ready.shift();
      if (attempt === undefined) await this.#changed();
      else if (!attempt.hasOutcome) {
        if (this.#timeLimit !== undefined) attempt.limitTo(this.#timeLimit);
        return { done: false, value: attempt };
      }
    }
    return this.#end();
  }

  /**
   * Called when the loop is left. A job that it dropped loses an attempt, since it may have caused the throw.
   */
  return(): Promise<IteratorReturnResult<undefined>> {
    void this.stop();
    for (const attempt of this.#open)
      if (attempt.isUnattended)
        this.#reportFailureOf(
          attempt,
          attempt.fail("The worker's loop ended without settling the job.", { delay: 0 }),
        );
    return this.#end();
  }

  /**
   * Stops taking jobs, releases those not yet started, and waits up to `grace` for the others. Then the loop
   * ends.
   */
  stop(): Promise<void> {
    return (this.#stopped ??= this.#stop());
  }

  async #stop(): Promise<void> {
    const { clock } = this.#driver;
    this.#stopping.abort();
    this.#giveBack(this.#ready.splice(0));
    let isLate = false;
    let timer = clock.setTimer(this.#grace, () => {
      isLate = true;
      this.#abandon(
        new KvorumError("aborted", `The consumer has stopped, and its grace of ${this.#grace} ms is over.`),
      );
      this.#giveBack([...this.#open]);
      timer = clock.setTimer(RELEASE_TIMEOUT_MS, () => this.#giveUp());
      this.#wake();
    });
    // A take that may have reached the queue continues after this, and releases the jobs that it returns.
    let awaitsTake = true;
    const takeTimer = clock.setTimer(STOP_WAIT_MS, () => {
      awaitsTake = false;
      this.#wake();
    });
    const isBusy = (): boolean =>
      (this.#isTaking && awaitsTake) ||
      (isLate ? [...this.#open].some(({ isSettling }) => isSettling) : this.#open.size > 0);
    while (isBusy() && !this.#isOver) await this.#changed();
    timer.cancel();
    takeTimer.cancel();
    this.#worker.leases.close();
    this.#unlisten();
    this.#giveUp();
  }

  #onClose(): void {
    this.#ready.length = 0;
    this.#abandon(closedError());
    this.#giveUp();
    void this.stop();
  }

  #abandon(why: KvorumError): void {
    for (const attempt of this.#open) {
      attempt.liftLimit();
      attempt.abort(why);
    }
  }

  #giveUp(): void {
    this.#isOver = true;
    for (const attempt of this.#open)
      if (attempt.isUnattended) attempt.lose(attempt.signal.reason as KvorumError);
    this.#wake();
  }

  async #end(): Promise<IteratorReturnResult<undefined>> {
    await this.#stopped;
    if (this.#failure !== null) throw this.#failure.error;
    return { done: true, value: undefined };
  }

  #giveBack(attempts: readonly JobAttempt<Data, Result, Tx>[]): void {
    for (const attempt of attempts)
      if (!attempt.hasOutcome && !attempt.isSettling) this.#reportFailureOf(attempt, attempt.release());
  }

  /** For a settlement that the application does not await. */
  #reportFailureOf(attempt: JobAttempt<Data, Result, Tx>, settlement: Promise<void>): void {
    void settlement.catch((error: unknown) => this.#report(error, attempt)).then(() => this.#wake());
  }

  #changed(): Promise<void> {
    this.#change ??= Promise.withResolvers();
    this.#takeSoon();
    return this.#change.promise;
  }

  #wake(): void {
    this.#change?.resolve();
    this.#change = null;
  }

  #takeSoon(): void {
    if (
      this.#isTaking ||
      this.#change === null ||
      this.#working.size >= this.#concurrency ||
      this.#stopping.signal.aborted
    )
      return;
    this.#isTaking = true;
    this.#driver.defer(() => void this.#takeSome());
  }

  async #takeSome(): Promise<void> {
    const { signal } = this.#stopping;
    try {
      await waitFor(this.#driver, { key: this.#worker.remote.key, line: "take", signal }, () =>
        this.#take().catch((error: unknown) => {
          if (isTransient(error) && !this.#isCutOff && !signal.aborted) this.#report(error, undefined);
          this.#isCutOff = true;
          throw error;
        }),
      );
    } catch (error) {
      if (!signal.aborted) this.#fail(error);
    }
    if (signal.aborted) this.#giveBack(this.#ready.splice(0));
    this.#isTaking = false;
    this.#wake();
  }

  async #take(): Promise<{ readonly value: null } | NotYet> {
    const worker = this.#worker;
    const { realClock: clock } = this.#driver;
    const count = Math.min(MAX_JOBS_PER_COMMAND, this.#concurrency - this.#working.size);
    let askedAt = clock.now();
    const taken = await this.#acknowledgeAndTake({ count, lease: this.#lease });
    this.#isCutOff = false;
    let { jobs } = taken;
    if (jobs.length === 0) return { retryAfter: taken.dueIn };
    if (clock.now() - askedAt > this.#lease / 2) {
      // The take spanned a failover or a stall, so the start of its leases is unknown.
      askedAt = clock.now();
      const holds = await Promise.all(jobs.map(({ receipt }) => worker.leases.renew(receipt)));
      jobs = jobs.filter((_job, i) => holds[i]);
    }
    for (const job of jobs) {
      const attempt = new JobAttempt(worker, job);
      if (!this.#isOver) worker.leases.keep(attempt, askedAt);
      this.#open.add(attempt);
      this.#working.add(attempt);
      this.#ready.push(attempt);
    }
    return { value: null };
  }

  /** The acknowledgements come first, as they may unblock the next job of a group. */
  #acknowledgeAndTake(wanted: { count: number; lease: Millis }): Promise<Taken> {
    const { acks, remote, write } = this.#worker;
    if (!acks.isEmpty)
      return new Promise((resolve) =>
        acks.flush((all) => {
          // Stopping does not abort this write, as its acknowledgements have to arrive.
          const taken = write(queueCalls.next(wanted, all));
          resolve(taken);
          return taken.then(({ held }) => held);
        }),
      );
    const options = { ...WRITING, signal: this.#stopping.signal, [KEEPS_OUTCOME]: true };
    return remote.write(queueCalls.take(wanted), options);
  }

  #report(error: unknown, job: Job<Data, Result, Tx> | undefined): void {
    const where =
      job === undefined ? "" : `, job ${JSON.stringify(job.id)}, attempt ${job.attempt} of ${job.attempts}`;
    if (this.#onError === undefined)
      logError("%s", `Queue ${this.#worker.remote.names.keyspace}${where}:`, error);
    else
      notify(
        () => this.#onError!(error, job),
        (thrown) => this.#fail(thrown),
      );
  }

  #fail(error: unknown): void {
    this.#failure ??= { error };
    void this.stop();
  }
}
