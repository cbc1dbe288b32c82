/** One attempt at a job: from being taken until it has an outcome and its handler, if any, has ended. */
import type { Call } from "../../api/types/call.ts";
import * as queueCalls from "../../api/types/queue/calls.ts";
import type { Ack, FailOptions } from "../../api/types/queue/calls.ts";
import type { Child, TakenJob } from "../../api/types/queue/replies.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { TimerHandle } from "../../core/world.ts";
import type { RealAbortSignal } from "../calls/abort-signal.ts";
import type { Batcher } from "../calls/batcher.ts";
import { checkOptions } from "../calls/check-options.ts";
import { isDiskFull, ROOM_RETRY_MS } from "../machine/outcome.ts";
import type { CommitSender } from "../transactions/attempt.ts";
import {
  isConflict,
  transact,
  TRANSACTION_OPTIONS,
  type TransactionBody,
  type TransactionOptions,
} from "../transactions/transact.ts";
import { isTransient } from "../watch/waiting.ts";
import type { JobCommits } from "./commits.ts";
import { errorText } from "./error-text.ts";
import { type Job, type JobHandler, type JobOutcome, PROGRESS } from "./job.ts";
import type { Leased, JobLeases } from "./leases.ts";
import { FAIL_OPTIONS, RELEASE_OPTIONS } from "./option-names.ts";
import type { Declared, RemoteQueue } from "./remote.ts";

/** A larger result is sent alone, so that a full batch of acknowledgements fits into a request. */
const MAX_BATCHED_RESULT_BYTES = 4096;

/** The consumer, as its attempts see it. */
export interface Worker<Data, Result, Tx> {
  readonly remote: RemoteQueue;
  readonly declared: Declared<never, Data, Result>;
  readonly leases: JobLeases;
  readonly acks: Batcher<Ack, boolean>;
  readonly commits: JobCommits;
  write<R>(call: Call<R>): Promise<R>;
  report(error: unknown, job: Job<Data, Result, Tx>): void;
  /** Resolves when there is room for another handler. */
  started(attempt: JobAttempt<Data, Result, Tx>): Promise<void>;
  /** The attempt's work is done, so the next job can be requested together with its acknowledgement. */
  vacated(attempt: JobAttempt<Data, Result, Tx>): void;
  ended(attempt: JobAttempt<Data, Result, Tx>): void;
}

export class JobAttempt<Data, Result, Tx> implements Job<Data, Result, Tx>, Leased {
  readonly id: string;
  readonly receipt: string;
  readonly attempt: number;
  readonly attempts: number;
  readonly idempotencyKey: string;
  readonly group: string | null;
  readonly addedAt: number;
  readonly #worker: Worker<Data, Result, Tx>;
  readonly #bytes: Uint8Array;
  #data: Data | undefined;
  readonly #controller = new AbortController();
  readonly #outcome = Promise.withResolvers<JobOutcome>();
  #hasOutcome = false;
  #handler: "none" | "running" | "ended" = "none";
  /** The latest try to settle the job, and the number of tries in flight. */
  #settlement: Promise<unknown> | null = null;
  #settling = 0;
  #release: Promise<void> | null = null;
  #loss: KvorumError | null = null;
  #limit: TimerHandle | null = null;

  constructor(worker: Worker<Data, Result, Tx>, taken: TakenJob) {
    this.#worker = worker;
    this.#bytes = taken.data;
    this.id = taken.id;
    this.receipt = taken.receipt;
    this.attempt = taken.attempt;
    this.attempts = taken.attempts;
    this.idempotencyKey = taken.idempotencyKey;
    this.group = taken.group;
    this.addedAt = taken.addedAt;
  }

  get data(): Data {
    return (this.#data ??= this.#worker.declared.values.decode(this.#bytes));
  }

  get signal(): RealAbortSignal {
    return this.#controller.signal;
  }

  get outcome(): Promise<JobOutcome> {
    return this.#outcome.promise;
  }

  get hasOutcome(): boolean {
    return this.#hasOutcome;
  }

  get isSettling(): boolean {
    return this.#settling > 0;
  }

  /** Whether nothing in progress would give the attempt an outcome. */
  get isUnattended(): boolean {
    return !this.#hasOutcome && this.#handler !== "running" && !this.isSettling;
  }

  run(handler: JobHandler<Data, Result>): Promise<void> {
    if (this.#handler !== "none" || (this.#settlement !== null && this.#loss === null))
      return Promise.reject(new KvorumError("bad-request", "This job has been run or settled already."));
    this.#worker.leases.check(this);
    if (this.#loss !== null) return Promise.resolve();
    this.#handler = "running";
    const room = this.#worker.started(this);
    void this.#run(handler);
    return room;
  }

  async #run(handler: JobHandler<Data, Result>): Promise<void> {
    const worker = this.#worker;
    let conclude: () => Promise<unknown>;
    let lacksRoom = false;
    try {
      const result = await handler(this.data, this.signal);
      // A failed commit fails the job, even if the handler caught the error or did not await it.
      if (this.#settlement !== null && !this.#hasOutcome) await this.#settlement;
      // A handler that was told to stop may have returned with half of its work done.
      if (this.#loss !== null && !this.#hasOutcome) throw this.#loss;
      conclude = () => this.#complete(result);
    } catch (error) {
      if (this.#handler === "running") worker.report(error, this);
      conclude = () => this.fail(error);
      lacksRoom = isDiskFull(error);
    }
    // It was abandoned at its time limit.
    if (this.#handler !== "running") return;
    this.liftLimit();
    worker.vacated(this);
    try {
      if (!this.#hasOutcome && (this.#loss === null || lacksRoom)) await conclude();
    } catch (error) {
      worker.report(error, this);
    }
    // A stopping consumer may be giving it back, and reports what comes of that.
    if (this.isSettling) await Promise.allSettled([this.#settlement]);
    this.#handler = "ended";
    this.#end("lost");
  }

  /** The work is done, and must not be repeated because its result cannot be stored. */
  async #complete(result: Result | void): Promise<void> {
    let bytes: Uint8Array | undefined;
    try {
      if (result !== undefined) bytes = await this.#encode(result);
    } catch (error) {
      this.#worker.report(error, this);
    }
    await this.#settle(this.#acknowledge(bytes));
  }

  ack(result?: Result): Promise<void> {
    return this.#settle(this.#encode(result).then((bytes) => this.#acknowledge(bytes)));
  }

  async #acknowledge(result: Uint8Array | undefined): Promise<JobOutcome> {
    const ack = { receipt: this.receipt, result };
    if (result !== undefined && result.length > MAX_BATCHED_RESULT_BYTES)
      await this.#worker.write(queueCalls.ack(ack));
    else if (!(await this.#worker.acks.ask(ack)))
      throw new KvorumError("fenced", "The job's lease had ended before it was acknowledged.");
    return "completed";
  }

  async #encode(result: Result | void): Promise<Uint8Array | undefined> {
    if (result === undefined) return undefined;
    const bytes = await this.#worker.declared.results.encode(result);
    const { maxValueBytes } = this.#worker.remote;
    if (bytes.length <= maxValueBytes) return bytes;
    throw new KvorumError(
      "too-large",
      `The job's result has ${bytes.length} bytes, and the keyspace takes ${maxValueBytes}.`,
    );
  }

  async commit<R extends Result | void>(
    body: (tx: Tx) => R | Promise<R>,
    options: TransactionOptions = {},
  ): Promise<R> {
    checkOptions(options, TRANSACTION_OPTIONS);
    const { remote } = this.#worker;
    const acknowledging: TransactionBody<Tx, R> = async (tx, scope) => {
      // The shard of the first queue command decides the transaction, so its keys are not locked. The result
      // is filled in once known.
      const ack = Promise.withResolvers<Call<void>>();
      scope.write(remote.operation("queue.ack", ack.promise));
      const result = await body(tx);
      ack.resolve(queueCalls.ack({ receipt: this.receipt, result: await this.#encode(result) }));
      return result;
    };
    const committed = this.#commit(acknowledging, options);
    await this.#settle(committed.then(() => "completed"));
    return committed;
  }

  /** Waits for room on a full disk, for as long as the job is this worker's. That counts towards no time limit. */
  async #commit<R>(body: TransactionBody<Tx, R>, options: TransactionOptions): Promise<R> {
    const { remote, commits } = this.#worker;
    let waits = 0;
    const withRoom = async <T>(write: () => Promise<T>, mayRestart: boolean): Promise<T> => {
      for (;;) {
        const before = waits;
        try {
          return await write();
        } catch (error) {
          // A transaction that has waited has no time left to resolve a conflict.
          const restarts = mayRestart && waits > before && isConflict(error);
          if (this.#loss !== null || !(restarts || isDiskFull(error))) throw error;
        }
        waits++;
        this.liftLimit();
        await remote.caller.driver.sleep(ROOM_RETRY_MS);
      }
    };
    const bounds = { ...options, failsIfFull: true };
    const send: CommitSender = (_caller, commit) => withRoom(() => commits.send(commit), false);
    return withRoom(() => transact(remote.caller, body, bounds, null, send), true);
  }

  async fail(reason: unknown, options?: FailOptions): Promise<void> {
    checkOptions(options, FAIL_OPTIONS);
    // A full disk is not the job's fault, but a single attempt is there to prevent a second run.
    if (isDiskFull(reason) && !options && this.attempts > 1) return this.release({ delay: ROOM_RETRY_MS });
    const failed = this.#worker.write(queueCalls.fail(this.receipt, errorText(reason), options));
    return this.#settle(failed.then((state) => (state === "dead" ? "dead" : "failed")));
  }

  async release(options: { readonly delay?: Millis } = {}): Promise<void> {
    checkOptions(options, RELEASE_OPTIONS);
    const { delay } = options;
    const send = (): Promise<void> =>
      this.#settle(this.#worker.write(queueCalls.release(this.receipt, delay)).then(() => "released"));
    // A stopping consumer may be releasing the job already, and would fence a second request.
    const earlier = this.isSettling && delay === undefined ? this.#release : null;
    return (this.#release = earlier?.catch(send) ?? send());
  }

  async progress(value: unknown): Promise<void> {
    await this.#worker.write(queueCalls.progress(this.receipt, await PROGRESS.encode(value)));
  }

  async children(): Promise<Child<Result>[]> {
    const { remote, declared } = this.#worker;
    // Its id may have passed to a job that replaces it.
    const id = `@${this.receipt.split("-")[1]}`;
    const all: Child<Result>[] = [];
    for (let cursor: string | null | undefined; cursor !== null;) {
      const page = await remote.read(queueCalls.children(id, cursor), { consistency: "linearizable" });
      for (const child of page.jobs)
        all.push({ ...child, result: child.result && declared.results.decode(child.result) });
      cursor = page.cursor;
    }
    return all;
  }

  limitTo(duration: Millis): void {
    const { clock } = this.#worker.remote.caller.driver;
    this.#limit = clock.setTimer(duration, () => void this.#timeOut(duration));
  }

  liftLimit(): void {
    this.#limit?.cancel();
  }

  /** A handler cannot be killed, so it is abandoned. Once the attempt has failed, its commits are fenced. */
  async #timeOut(duration: Millis): Promise<void> {
    const why = new KvorumError(
      "timeout",
      `The job exceeded its time limit of ${duration} ms.`,
      "Find out what its handler waits for, or raise timeLimit.",
    );
    const holdsLease = !this.#hasOutcome && this.#loss === null;
    if (this.#handler === "running") this.#handler = "ended";
    this.abort(why);
    this.#worker.report(why, this);
    if (holdsLease) await this.fail(why).catch((error: unknown) => this.#worker.report(error, this));
    this.#end("lost");
  }

  /** Tells the handler to stop. */
  abort(why: KvorumError): void {
    this.#loss ??= why;
    this.#controller.abort(why);
  }

  lose(why: KvorumError): void {
    this.abort(why);
    if (!this.isUnattended) return;
    this.#end("lost");
    this.#worker.report(why, this);
  }

  /**
   * After an error this worker must still settle the job, unless the next renewal shows that the lease is
   * gone.
   */
  #settle(sent: Promise<JobOutcome>): Promise<void> {
    this.#settling++;
    const settlement = sent.then(
      (outcome) => {
        this.#settling--;
        return this.#end(outcome);
      },
      (error: unknown) => {
        this.#settling--;
        // A worker that could not reach the queue must not keep the job by renewing once it reconnects.
        if (this.isUnattended && (this.#loss !== null || isTransient(error))) this.#end("lost");
        throw error;
      },
    );
    this.#settlement = settlement;
    return settlement;
  }

  /** Only the first call sets the outcome. */
  #end(outcome: JobOutcome): void {
    this.#hasOutcome = true;
    this.#outcome.resolve(outcome);
    this.#worker.leases.drop(this);
    if (this.#handler === "running") return;
    this.liftLimit();
    this.#worker.ended(this);
  }
}
