/** The calls of queues. Durations are milliseconds. */
import { KvorumError } from "../../../core/errors.ts";
import { call, type Optional, whole, withOptions, type Word } from "../call.ts";
import { arrayOf, isOne, nothing, orNull } from "../replies.ts";
import type { JobState } from "./limits.ts";
import {
  childOf,
  enqueuedOf,
  flagsOf,
  jobOf,
  pageOf,
  type Rate,
  roundOf,
  schedulesOf,
  stateOf,
  statesOf,
  statsOf,
  takenOf,
} from "./replies.ts";
import { offsetsOf } from "./zones.ts";

/** The key, within its keyspace, of the queue that a typed client has under the keyspace's name. */
export const DEFAULT_QUEUE = "default";

export interface JobSettings {
  /** From -100 to 100; higher ones start first. Default 0. */
  readonly priority?: number | undefined;
  /** The jobs of a group run one at a time, in the order in which they were added. A dead one holds up the rest. */
  readonly group?: string | undefined;
  /** After so many attempts that failed or lost their lease, the job is a dead letter. Default 10. */
  readonly attempts?: number | undefined;
  /**
   * Milliseconds before the second attempt; doubled for each further one, plus up to 25% of jitter. Default
   * 1000.
   */
  readonly backoff?: number | undefined;
  /** Where the doubling ends. Default: an hour. */
  readonly maxBackoff?: number | undefined;
  /** Milliseconds for which the id and the result are remembered after completion. Default: five minutes. */
  readonly keep?: number | undefined;
}

export interface JobOptions<Data> extends JobSettings {
  /** Deduplicates: while the queue knows a job with this id, another one is not added. 1 to 256 bytes. */
  readonly id?: string | undefined;
  /**
   * If the job with this id has never started, it gets the new data, and the new time if one is given.
   * Otherwise a new job takes over the id.
   */
  readonly replace?: boolean | undefined;
  /** Milliseconds before it may start. */
  readonly delay?: number | undefined;
  /** When it may start, by the cluster's clock: a date, or milliseconds since 1970. */
  readonly at?: Date | number | undefined;
  /** Added with it, to the same queue. It starts when they are completed. */
  readonly children?: readonly NewJob<Data>[] | undefined;
  /** The id of an unfinished job that gets this one as another child. */
  readonly parent?: string | undefined;
  /** For a child job: if it dies, its parent runs without it. */
  readonly optional?: boolean | undefined;
}

export interface NewJob<Data = Uint8Array> extends JobOptions<Data> {
  readonly data: Data;
}

export type ScheduleOptions = JobSettings &
  (
    | {
        /** `[second] minute hour day month weekday`, or `@daily` and the like. */
        readonly cron: string;
        /** Such as `Europe/Berlin`. Default: UTC. */
        readonly timeZone?: string | undefined;
        readonly every?: never;
      }
    | { readonly every: number; readonly cron?: never; readonly timeZone?: never }
  );

export interface FailOptions {
  /** Milliseconds until the next attempt, in place of the backoff. */
  readonly delay?: number | undefined;
  /** No further attempt. */
  readonly dead?: boolean | undefined;
}

/** Over all workers. Null lifts a limit; one that is left out stays. */
export interface QueueLimits {
  readonly concurrency?: number | null | undefined;
  readonly rate?: Rate | null | undefined;
}

export interface Ack {
  readonly receipt: string;
  readonly result?: Uint8Array | undefined;
}

const withSettings = (
  words: Word[],
  { priority, group, attempts, backoff, maxBackoff, keep }: JobSettings,
): Word[] =>
  withOptions(words, {
    priority,
    group,
    attempts,
    backoff: whole(backoff),
    maxBackoff: whole(maxBackoff),
    keep: whole(keep),
  });

function withJobs(words: Word[], jobs: readonly NewJob[]): Word[] {
  for (const job of jobs) {
    const { id, replace, delay, at, parent, optional, children } = job;
    if (words.length > 0) words.push("job");
    words.push(job.data);
    withOptions(words, {
      id,
      replace,
      delay: whole(delay),
      at: whole(at?.valueOf()),
      parent,
      optional,
      children: children?.length,
    });
    withSettings(words, job);
    if (children !== undefined) withJobs(words, children);
  }
  return words;
}

const ackWords = ({ receipt, result }: Ack): Word[] =>
  result === undefined ? [receipt] : [receipt, "result", result];

/** Answers for the jobs themselves, not for their children. */
export const add = (jobs: readonly NewJob[]) => call("queue.add", withJobs([], jobs), enqueuedOf);

export const take = ({ count, lease, wait }: Optional<{ count: number; lease: number; wait: number }> = {}) =>
  call("queue.take", withOptions([], { count, lease, block: wait }), takenOf);

export const ack = (ack: Ack) => call("queue.ack", ackWords(ack), nothing);

/** For each, whether its lease held. */
export const ackMany = (acks: readonly Ack[]) => call("queue.mack", acks.flatMap(ackWords), flagsOf);

/** `ackMany`, and then `take`. */
export const next = ({ count, lease }: { count: number; lease: number }, acks: readonly Ack[]) =>
  call("queue.next", [count, lease, ...acks.flatMap(ackWords)], (reply) => {
    const { jobs, dueIn } = takenOf(reply);
    return { jobs, dueIn, held: flagsOf(arrayOf(reply)[2]!) };
  });

/** The job's new state. */
export const fail = (receipt: string, error: string, { delay, dead }: FailOptions = {}) =>
  call(
    "queue.fail",
    withOptions([receipt], { error: new TextEncoder().encode(error), delay: whole(delay), dead }),
    stateOf,
  );

export const release = (receipt: string, delay?: number) =>
  call("queue.release", withOptions([receipt], { delay: whole(delay) }), nothing);

/** For each, whether its lease held. */
export const renew = (lease: number, receipts: readonly string[]) =>
  call("queue.renew", [lease, ...receipts], flagsOf);

export const progress = (receipt: string, progress: Uint8Array) =>
  call("queue.progress", [receipt, progress], nothing);

/** Without ids: the oldest dead letters. */
export const retry = (ids: readonly string[] = []) => call("queue.retry", ids, roundOf);

export const remove = (ids: readonly string[]) => call("queue.remove", ids, Number);

export const drain = (states: readonly JobState[] = []) => call("queue.drain", states, roundOf);

/** Whether that changed anything. */
export const pause = () => call("queue.pause", [], isOne);

export const resume = () => call("queue.resume", [], isOne);

export function limit({ concurrency, rate }: QueueLimits) {
  // To the command 0 means "none", the opposite of what it would mean here.
  if (concurrency === 0 || rate?.max === 0)
    throw new KvorumError("bad-request", "A limit is at least 1. Null lifts it, and pause stops the queue.");
  const words = rate === undefined ? [] : rate === null ? ["rate", 0, 0] : ["rate", rate.max, rate.per];
  return call(
    "queue.limit",
    withOptions(words, { concurrency: concurrency === null ? 0 : concurrency }),
    nothing,
  );
}

export const stats = () => call("queue.stats", [], statsOf);

export const list = (
  state: JobState,
  { cursor, count }: Optional<{ cursor: string | null; count: number }> = {},
) => call("queue.list", withOptions([state], { cursor, count }), pageOf(jobOf));

export const job = (id: string, wait?: number) =>
  call("queue.job", withOptions([id], { block: wait }), orNull(jobOf));

export const states = (ids: readonly string[]) => call("queue.states", ids, statesOf);

export const children = (id: string, cursor?: string | null) =>
  call("queue.children", withOptions([id], { cursor }), pageOf(childOf));

/** Answers its next time. The offsets of its zone are looked up from the year of `now` on. */
export function schedule(name: string, data: Uint8Array, options: ScheduleOptions, now: number) {
  const { cron, every, timeZone: tz } = options;
  const offsets = tz === undefined ? null : offsetsOf(tz, now);
  return call(
    "queue.schedule",
    withSettings(withOptions([name, data], { cron, every: whole(every), tz, offsets }), options),
    Number,
  );
}

export const unschedule = (name: string) => call("queue.unschedule", [name], isOne);

export const schedules = () => call("queue.schedules", [], schedulesOf);
