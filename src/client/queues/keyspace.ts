/** The public API of a queue. See docs/guides/queues.md. */
import type { Call } from "../../api/types/call.ts";
import type { JobOptions, NewJob, QueueLimits, ScheduleOptions } from "../../api/types/queue/calls.ts";
import { isFinished, type JobState, MAX_JOBS_PER_COMMAND } from "../../api/types/queue/limits.ts";
import type {
  Enqueued,
  JobInfo,
  JobPage,
  QueueStats,
  Round,
  ScheduleInfo,
} from "../../api/types/queue/replies.ts";
import { ERRORS, KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { AbortSignalLike } from "../calls/abort-signal.ts";
import { Batcher } from "../calls/batcher.ts";
import { checkOptions, type OptionNames } from "../calls/check-options.ts";
import {
  BOUNDS,
  type Bounds,
  READ_OPTIONS,
  type ReadOptions,
  WRITE_OPTIONS,
  type WriteOptions,
} from "../calls/options.ts";
import { type Transactional, type TransactionScope, WITHIN } from "../transactions/scope.ts";
import { waitFor } from "../watch/waiting.ts";
import { CONSUME_OPTIONS, type ConsumeOptions, Consumer } from "./consumer.ts";
import { enqueue, nameInQueue, optionalNameInQueue, type QueueInTransaction, within } from "./enqueue.ts";
import { PROGRESS } from "./job.ts";
import { checkJobOptions, JOB_OPTIONS, QUEUE_LIMITS, SCHEDULE_OPTIONS } from "./option-names.ts";
import { type Declared, INLET, type Inlet, RemoteQueue } from "./remote.ts";
import * as queueCalls from "../../api/types/queue/calls.ts";

export interface ResultOptions {
  /** Milliseconds. Default: for ever. */
  readonly timeout?: Millis;
  readonly signal?: AbortSignalLike;
}

export type ListOptions = ReadOptions & {
  readonly cursor?: string | null;
  /** At most 1000. Default 100. */
  readonly count?: number;
};

const LIST_OPTIONS: OptionNames<Omit<ListOptions, keyof ReadOptions>> = {
  cursor: "",
  count: "limit pageSize",
};

const jobId = (id: string): string => nameInQueue(id, "A job's id");
const scheduleName = (name: string): string => nameInQueue(name, "A schedule's name");

const NEWEST = { consistency: "linearizable" } as const;

/** `Tx` is what `job.commit` gives to its function. */
export class QueueKeyspace<In, Out = In, Result = unknown, Tx = unknown> implements Transactional<
  QueueInTransaction<In>
> {
  readonly #remote: RemoteQueue;
  readonly #declared: Declared<In, Out, Result>;
  /** Every change of the queue wakes all callers of `result`, so their reads are batched. */
  readonly #states: Batcher<string, JobState | null>;

  constructor(remote: RemoteQueue, declared: Declared<In, Out, Result>) {
    this.#remote = remote;
    this.#declared = declared;
    this.#states = new Batcher(remote.caller.driver, MAX_JOBS_PER_COMMAND, (ids) =>
      remote.read(queueCalls.states(ids), NEWEST),
    );
  }

  /** The name of the queue's keyspace. */
  get name(): string {
    return this.#remote.names.keyspace;
  }

  /**
   * Returns another queue of the keyspace, with the same types; the main one is named `default`. A queue is
   * created by its first write.
   */
  named(name: string): QueueKeyspace<In, Out, Result, Tx> {
    return new QueueKeyspace(new RemoteQueue(this.#remote.caller, this.#remote.names, name), this.#declared);
  }

  [WITHIN](scope: TransactionScope): QueueInTransaction<In> {
    return within(scope, this.#remote, this.#declared);
  }

  [INLET](): Inlet<In> {
    const { values, defaults } = this.#declared;
    return { remote: this.#remote, encode: values.encode, defaults };
  }

  /** Adds a job. */
  async enqueue(data: In, options?: JobOptions<In> & WriteOptions): Promise<Enqueued> {
    checkOptions(options, JOB_OPTIONS, WRITE_OPTIONS);
    checkJobOptions(options?.children ?? []);
    return (await enqueue(this.#remote, this.#declared, [{ ...options, data }], options))[0]!;
  }

  /**
   * Enqueues any number of jobs in order, in writes of up to 1000. If a later write fails, the error is
   * `unknown` and says how many were enqueued. In a transaction it is all or none.
   */
  async enqueueMany(jobs: readonly NewJob<In>[], options?: WriteOptions): Promise<Enqueued[]> {
    checkOptions(options, WRITE_OPTIONS);
    checkJobOptions(jobs);
    return enqueue(this.#remote, this.#declared, jobs, options);
  }

  /**
   * Returns a consumer for `for await`. Each job is leased until settled. Throws `bad-request` for options
   * out of range.
   */
  consume(options: ConsumeOptions<Out, Result, Tx> = {}): Consumer<Out, Result, Tx> {
    checkOptions(options, CONSUME_OPTIONS);
    return new Consumer(this.#remote, this.#declared, options);
  }

  /** Returns the job, or undefined if the queue does not have it (any more). */
  async get(id: string, options?: ReadOptions): Promise<JobInfo<Out, Result, unknown> | undefined> {
    checkOptions(options, READ_OPTIONS);
    const job = await this.#remote.read(queueCalls.job(jobId(id)), options);
    return job === null ? undefined : this.#decoded(job);
  }

  /**
   * Waits for the job's result. Throws `job-dead` with its last error, `unknown-job`, `timeout` or `aborted`.
   */
  async result(id: string, options: ResultOptions = {}): Promise<Result> {
    checkOptions(options, BOUNDS);
    const { timeout, signal } = options;
    id = jobId(id);
    const remote = this.#remote;
    const isOpen = (state: JobState | null): boolean => state !== null && !isFinished(state);
    // An invalid id must not fail the batched read of the others.
    let isKnown = false;
    const job = await waitFor(
      remote.caller.driver,
      { key: remote.key, line: `result ${id}`, timeout, signal, onlyReads: true },
      async () => {
        if (isKnown && isOpen(await this.#states.ask(id))) return { retryAfter: null };
        const value = await remote.read(queueCalls.job(id), NEWEST);
        isKnown = true;
        return isOpen(value?.state ?? null) ? { retryAfter: null } : { value };
      },
    );
    const named = `The job ${JSON.stringify(id)}`;
    if (job === undefined)
      throw new KvorumError(
        "timeout",
        `${named} was not finished within ${timeout} ms.`,
        "The job goes on: wait again.",
      );
    if (job === null)
      throw new KvorumError("unknown-job", `${named} was never added, was removed, or is no longer kept.`);
    if (job.state === "dead")
      // The job's error may be an error reply, whose hint is not about the job.
      throw new KvorumError(
        "job-dead",
        `${named} is dead: ${job.error ?? "it failed"}`,
        ERRORS["job-dead"].hint,
      );
    return job.result === null ? (undefined as Result) : this.#declared.results.decode(job.result);
  }

  /** A page of the jobs in a state; waiting ones in the order in which they will start. */
  async list(state: JobState, options?: ListOptions): Promise<JobPage<JobInfo<Out, Result, unknown>>> {
    checkOptions(options, LIST_OPTIONS, READ_OPTIONS);
    const { jobs, cursor } = await this.#remote.read(queueCalls.list(state, options), options);
    return { jobs: jobs.map((job) => this.#decoded(job)), cursor };
  }

  /** Returns the queue's counts, totals and limits. */
  async stats(options?: ReadOptions): Promise<QueueStats> {
    checkOptions(options, READ_OPTIONS);
    return this.#remote.read(queueCalls.stats(), options);
  }

  /** Requeues a dead letter with all its attempts. Returns false if the job is not a dead letter. */
  async retry(id: string, options?: WriteOptions): Promise<boolean> {
    checkOptions(options, WRITE_OPTIONS);
    return (await this.#remote.writeOnce(queueCalls.retry([jobId(id)]), options)).done === 1;
  }

  /** Requeues all dead letters, a thousand at a time. Returns their number. */
  retryAll(options?: Bounds): Promise<number> {
    return this.#inRounds(queueCalls.retry(), options);
  }

  /** Removes a job; a worker that runs it loses its lease. Returns whether it existed. */
  async remove(id: string, options?: WriteOptions): Promise<boolean> {
    checkOptions(options, WRITE_OPTIONS);
    return (await this.#remote.writeOnce(queueCalls.remove([jobId(id)]), options)) === 1;
  }

  /**
   * Removes the jobs in these states, a thousand at a time, and returns their number. Default: waiting,
   * delayed and blocked.
   */
  async drain(states?: readonly JobState[], options?: Bounds): Promise<number> {
    return states?.length === 0 ? 0 : this.#inRounds(queueCalls.drain(states), options);
  }

  /** Pauses the queue for all workers; active jobs continue. Returns false if it was already paused. */
  async pause(options?: WriteOptions): Promise<boolean> {
    checkOptions(options, WRITE_OPTIONS);
    return this.#remote.writeOnce(queueCalls.pause(), options);
  }

  /** Hands out jobs again after `pause`. */
  async resume(options?: WriteOptions): Promise<boolean> {
    checkOptions(options, WRITE_OPTIONS);
    return this.#remote.writeOnce(queueCalls.resume(), options);
  }

  /** Sets limits, which are stored with the queue and apply across all workers. */
  async limit(limits: QueueLimits, options?: WriteOptions): Promise<void> {
    checkOptions(limits, QUEUE_LIMITS);
    checkOptions(options, WRITE_OPTIONS);
    return this.#remote.writeOnce(queueCalls.limit(limits), options);
  }

  /**
   * Creates or replaces the named schedule, and returns its next run time. Declaring the same times again
   * changes no run.
   */
  async schedule(name: string, data: In, options: ScheduleOptions & WriteOptions): Promise<number> {
    checkOptions(options, SCHEDULE_OPTIONS, WRITE_OPTIONS);
    const { values, defaults } = this.#declared;
    const settings = { ...defaults, ...options };
    const group = optionalNameInQueue(settings.group, "A group");
    return this.#remote.writeOnce(
      queueCalls.schedule(scheduleName(name), await values.encode(data), { ...settings, group }, Date.now()),
      options,
    );
  }

  /** Removes a schedule, but not the jobs that it added. Returns whether it existed. */
  async unschedule(name: string, options?: WriteOptions): Promise<boolean> {
    checkOptions(options, WRITE_OPTIONS);
    return this.#remote.writeOnce(queueCalls.unschedule(scheduleName(name)), options);
  }

  /** Lists the schedules. */
  async schedules(options?: ReadOptions): Promise<ScheduleInfo[]> {
    checkOptions(options, READ_OPTIONS);
    return this.#remote.read(queueCalls.schedules(), options);
  }

  /** Stops after as many jobs as there were at the start, even if more keep arriving. */
  async #inRounds(call: Call<Round>, options: Bounds | undefined): Promise<number> {
    checkOptions(options, WRITE_OPTIONS);
    let done = 0;
    for (let goal = Infinity; done < goal;) {
      const round = await this.#remote.writeOnce(call, options);
      done += round.done;
      goal = Math.min(goal, done + round.left);
    }
    return done;
  }

  #decoded(job: JobInfo): JobInfo<Out, Result, unknown> {
    const { values, results } = this.#declared;
    return {
      ...job,
      data: job.data && values.decode(job.data),
      result: job.result && results.decode(job.result),
      progress: job.progress && PROGRESS.decode(job.progress),
    };
  }
}
