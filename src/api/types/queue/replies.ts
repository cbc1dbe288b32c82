/** Decodes the replies of queue commands, which must not be failures. Times are milliseconds since 1970. */
import { binaryString } from "../../../core/bytes.ts";
import type { MapReply, Reply, Status } from "../../../core/reply.ts";
import { type ChildState, JOB_STATES, type JobState, type Total, TOTALS } from "./limits.ts";

const decoder = /* @__PURE__ */ new TextDecoder("utf-8", { ignoreBOM: true });

function text(reply: Reply | undefined): string {
  const bytes = reply as Uint8Array;
  // For a few letters the decoder costs several times as much.
  return bytes.every((byte) => byte < 0x80) ? binaryString(bytes) : decoder.decode(bytes);
}

const textOrNull = (reply: Reply = null): string | null => (reply === null ? null : text(reply));
const items = (reply: Reply): readonly Reply[] => reply as readonly Reply[];

/** `added-at` becomes `addedAt`. */
const fieldsOf = (reply: Reply): Readonly<Record<string, Reply>> =>
  Object.fromEntries(
    (reply as MapReply).pairs.map(([name, value]) => [
      text(name).replace(/-(.)/g, (_, letter: string) => letter.toUpperCase()),
      value,
    ]),
  );

export interface Enqueued {
  readonly id: string;
  /** `duplicate`: the id exists, and nothing changed. `replaced`: the job with this id got the new data. */
  readonly outcome: "added" | "duplicate" | "replaced";
}

export function enqueuedOf(reply: Reply): Enqueued[] {
  const flat = items(reply);
  const all: Enqueued[] = [];
  for (let at = 0; at < flat.length; at += 2)
    all.push({ id: text(flat[at]), outcome: (flat[at + 1] as Status).text as Enqueued["outcome"] });
  return all;
}

export interface TakenJob {
  readonly id: string;
  /** `token-number`: the token grows with each lease of a job, and `@number` is an id of the job. */
  readonly receipt: string;
  readonly data: Uint8Array;
  /** From 1 to `attempts`. */
  readonly attempt: number;
  readonly attempts: number;
  readonly idempotencyKey: string;
  readonly group: string | null;
  readonly addedAt: number;
}

export interface Taken {
  readonly jobs: readonly TakenJob[];
  /** Milliseconds until another take has something to do; null: not before the queue changes. */
  readonly dueIn: number | null;
}

export function takenOf(reply: Reply): Taken {
  const [jobs, dueIn] = reply as readonly [readonly (readonly Reply[])[], number];
  return {
    jobs: jobs.map((job) => ({
      id: text(job[0]),
      receipt: binaryString(job[1] as Uint8Array),
      data: job[2] as Uint8Array,
      attempt: job[3] as number,
      attempts: job[4] as number,
      idempotencyKey: binaryString(job[5] as Uint8Array),
      group: textOrNull(job[6]),
      addedAt: job[7] as number,
    })),
    dueIn: dueIn < 0 ? null : dueIn,
  };
}

export interface JobInfo<Data = Uint8Array, Result = Uint8Array, Progress = Uint8Array> {
  readonly id: string;
  readonly state: JobState;
  /** Null once it is completed. */
  readonly data: Data | null;
  readonly result: Result | null;
  /** The error of the last attempt that failed. */
  readonly error: string | null;
  readonly progress: Progress | null;
  /** Attempts that were started, and that it may have. */
  readonly attempt: number;
  readonly attempts: number;
  readonly priority: number;
  readonly group: string | null;
  /** It is dead, and its group waits until it is retried, replaced or removed. */
  readonly holdsGroup: boolean;
  /** The job that waits for it. */
  readonly parent: string | null;
  readonly children: number;
  readonly pendingChildren: number;
  readonly addedAt: number;
  readonly dueAt: number;
  /** When its latest attempt began. */
  readonly startedAt: number | null;
  readonly leaseEndsAt: number | null;
  readonly finishedAt: number | null;
  readonly idempotencyKey: string;
}

export function jobOf(reply: Reply): JobInfo {
  const fields = fieldsOf(reply);
  return {
    ...fields,
    id: text(fields["id"]),
    state: text(fields["state"]),
    error: textOrNull(fields["error"]),
    group: textOrNull(fields["group"]),
    holdsGroup: fields["holdsGroup"] === 1,
    parent: textOrNull(fields["parent"]),
    startedAt: fields["startedAt"] ?? null,
    idempotencyKey: text(fields["idempotencyKey"]),
  } as JobInfo;
}

export interface Child<Result = Uint8Array> {
  readonly id: string;
  /** Only an optional child is `dead` here; its parent goes on waiting for any other. */
  readonly state: ChildState;
  readonly result: Result | null;
  readonly error: string | null;
}

export function childOf(reply: Reply): Child {
  const { id, state, result, error } = fieldsOf(reply);
  return { id: text(id), state: text(state), result, error: textOrNull(error) } as Child;
}

export interface JobPage<T> {
  readonly jobs: readonly T[];
  /** For the next page; null after the last. */
  readonly cursor: string | null;
}

export const pageOf =
  <T>(itemOf: (reply: Reply) => T) =>
  (reply: Reply): JobPage<T> => ({
    cursor: textOrNull(items(reply)[0]),
    jobs: items(items(reply)[1]!).map(itemOf),
  });

/** At most `max` jobs start within any `per` milliseconds. */
export interface Rate {
  readonly max: number;
  readonly per: number;
}

export interface QueueStats extends Readonly<Record<JobState, number>> {
  /** Milliseconds for which the oldest waiting job has been due; 0 without one. */
  readonly oldestAge: number;
  /** The job whose attempt has run longest, and for how many milliseconds. A handler that hangs shows here. */
  readonly oldestActiveId: string | null;
  readonly oldestActiveAge: number;
  /** Groups that wait behind a dead letter. */
  readonly heldGroups: number;
  readonly paused: boolean;
  readonly concurrency: number | null;
  readonly rate: Rate | null;
  readonly schedules: number;
  /** Since the queue was created. `started`, `failed` and `expired` (the lease ran out) count attempts. */
  readonly totals: Readonly<Record<Total, number>>;
}

export function statsOf(reply: Reply): QueueStats {
  const fields = fieldsOf(reply);
  const number = (name: string): number => Number(fields[name] ?? 0);
  const counts = <Name extends string>(names: readonly Name[], of = number): Record<Name, number> =>
    Object.fromEntries(names.map((name) => [name, of(name)])) as Record<Name, number>;
  return {
    ...counts([...JOB_STATES, "oldestAge", "oldestActiveAge", "heldGroups", "schedules"]),
    oldestActiveId: textOrNull(fields["oldestActiveId"]),
    paused: number("paused") === 1,
    concurrency: number("concurrency") || null,
    rate: number("rate") === 0 ? null : { max: number("rate"), per: number("per") },
    totals: counts(TOTALS, (name) => number(`total${name[0]!.toUpperCase()}${name.slice(1)}`)),
  };
}

export interface ScheduleInfo {
  readonly name: string;
  readonly cron: string | null;
  readonly timeZone: string | null;
  readonly every: number | null;
  readonly nextAt: number;
}

export const schedulesOf = (reply: Reply): ScheduleInfo[] =>
  items(reply)
    .map(fieldsOf)
    .map(({ name, cron, tz, every, nextAt }) => ({
      name: text(name),
      cron: textOrNull(cron),
      timeZone: textOrNull(tz),
      every: every as number | null,
      nextAt: nextAt as number,
    }));

/** The result of a command that does a bounded part of a task. */
export interface Round {
  readonly done: number;
  readonly left: number;
}

export const roundOf = (reply: Reply): Round => ({
  done: items(reply)[0] as number,
  left: items(reply)[1] as number,
});
export const stateOf = (reply: Reply): JobState => (reply as Status).text as JobState;
export const statesOf = (reply: Reply): (JobState | null)[] =>
  items(reply).map((each) => (each === null ? null : stateOf(each)));
export const flagsOf = (reply: Reply): boolean[] => items(reply).map((each) => each === 1);
