/** Converts the application's jobs to the commands that enqueue them. */
import { KvorumError } from "../../core/errors.ts";
import type { JobOptions, NewJob } from "../../api/types/queue/calls.ts";
import { MAX_JOBS_PER_COMMAND } from "../../api/types/queue/limits.ts";
import type { Enqueued } from "../../api/types/queue/replies.ts";
import { nameText, optionalNameText } from "../calls/name-text.ts";
import type { WriteOptions } from "../calls/options.ts";
import type { TransactionScope } from "../transactions/scope.ts";
import { type Declared, RemoteQueue } from "./remote.ts";
import { checkJobOptions, JOB_OPTIONS } from "./option-names.ts";
import { checkOptions } from "../calls/check-options.ts";
import * as queueCalls from "../../api/types/queue/calls.ts";
import { currentRerun } from "../calls/rerun.ts";

type Encoding<In> = Pick<Declared<In, unknown, never>, "values" | "defaults">;

/** Limits of one command: on its data, and on its reply, which a session has to remember. */
const PART_BYTES = 4 * 1024 * 1024;
const PART_REPLY_BYTES = 60 * 1024;
const REPLY_BYTES_PER_JOB = 32;

/** Returns a promise only for an asynchronous schema, so that jobs are sent in call order. */
function encoded<In>(
  { values, defaults }: Encoding<In>,
  jobs: readonly NewJob<In>[],
): NewJob[] | Promise<NewJob[]> {
  const pending: Promise<unknown>[] = [];
  const encode = (job: NewJob<In>): NewJob => {
    const data = values.encode(job.data);
    if (data instanceof Promise) {
      const filled = data.then((bytes) => (made.data = bytes));
      // Another job may throw before anybody waits for this one.
      filled.catch(() => undefined);
      pending.push(filled);
    }
    // Copy field by field: a spread with additions gives each object its own shape, which slows later
    // accesses.
    const made = {
      data: data as Uint8Array,
      children: job.children?.map(encode),
      id: optionalNameInQueue(job.id, "A job's id"),
      replace: job.replace,
      delay: job.delay,
      at: job.at,
      parent: optionalNameInQueue(job.parent, "A job's parent"),
      optional: job.optional,
      priority: job.priority ?? defaults?.priority,
      group: optionalNameInQueue(job.group ?? defaults?.group, "A group"),
      attempts: job.attempts ?? defaults?.attempts,
      backoff: job.backoff ?? defaults?.backoff,
      maxBackoff: job.maxBackoff ?? defaults?.maxBackoff,
      keep: job.keep ?? defaults?.keep,
    } satisfies Required<NewJob>;
    return made;
  };
  const all = jobs.map(encode);
  return pending.length === 0 ? all : Promise.all(pending).then(() => all);
}

/** Sums over a job and its descendants. */
const total = <T>(job: NewJob<T>, of: (job: NewJob<T>) => number): number =>
  (job.children ?? []).reduce((sum, child) => sum + total(child, of), of(job));

/** Splits jobs into commands, keeping each job with its children. */
function partsOf<T>(jobs: readonly NewJob<T>[], bytesOf: (job: NewJob<T>) => number): NewJob<T>[][] {
  const parts: NewJob<T>[][] = [];
  let room = { jobs: 0, bytes: 0, reply: 0 };
  const fits = (job: NewJob<T>): boolean => {
    room.jobs -= total(job, () => 1);
    room.bytes -= total(job, bytesOf);
    room.reply -= REPLY_BYTES_PER_JOB + 3 * String(job.id ?? "").length;
    return Math.min(room.jobs, room.bytes, room.reply) >= 0;
  };
  for (const job of jobs) {
    if (fits(job)) {
      parts.at(-1)!.push(job);
    } else {
      parts.push([job]);
      room = { jobs: MAX_JOBS_PER_COMMAND, bytes: PART_BYTES, reply: PART_REPLY_BYTES };
      fits(job);
    }
  }
  return parts;
}

export async function enqueue<In>(
  remote: RemoteQueue,
  encoding: Encoding<In>,
  jobs: readonly NewJob<In>[],
  options?: WriteOptions,
): Promise<Enqueued[]> {
  const rerun = currentRerun();
  const all = encoded(encoding, jobs);
  const parts = partsOf(all instanceof Promise ? await all : all, ({ data }) => data.length);
  if (parts.length > 1 && options?.idempotencyKey !== undefined)
    throw new KvorumError(
      "contradiction",
      "So many jobs take several writes, and an idempotency key stands for one. Give the jobs ids.",
    );
  const done: Enqueued[] = [];
  try {
    for (const part of parts) done.push(...(await remote.writeOnce(queueCalls.add(part), options, rerun)));
  } catch (error) {
    if (done.length === 0 || !(error instanceof KvorumError)) throw error;
    // A definite error would say that nothing was done.
    throw new KvorumError(
      "unknown",
      `The first ${done.length} of ${jobs.length} jobs were enqueued. Then: ${error.message}`,
    );
  }
  return done;
}

/** A queue inside a transaction. Jobs are added at the commit; set an `id` to find one again. */
export interface QueueInTransaction<In> {
  enqueue(data: In, options?: JobOptions<In>): void;
  enqueueMany(jobs: readonly NewJob<In>[]): void;
  /** Another queue of the keyspace. */
  named(name: string): QueueInTransaction<In>;
}

export function within<In>(
  scope: TransactionScope,
  remote: RemoteQueue,
  encoding: Encoding<In>,
): QueueInTransaction<In> {
  const enqueueMany = (jobs: readonly NewJob<In>[]): void => {
    checkJobOptions(jobs);
    for (const part of partsOf(jobs, () => 0)) {
      const all = encoded(encoding, part);
      scope.write(
        remote.operation(
          "queue.add",
          all instanceof Promise ? all.then(queueCalls.add) : queueCalls.add(all),
        ),
      );
    }
  };
  return {
    enqueue(data, options) {
      checkOptions(options, JOB_OPTIONS);
      enqueueMany([{ ...options, data }]);
    },
    enqueueMany,
    named: (name) => within(scope, new RemoteQueue(remote.caller, remote.names, name), encoding),
  };
}

/** Bytes are sent as they are, since a call takes them wherever it takes text. */
const isBytes = (name: unknown): boolean => name instanceof Uint8Array;

export const nameInQueue = (name: string, what: string): string =>
  isBytes(name) ? name : nameText(name, what);

/** The names within a queue: of jobs, groups and schedules. */
export const optionalNameInQueue = (name: string | undefined, what: string): string | undefined =>
  isBytes(name) ? name : optionalNameText(name, what);
