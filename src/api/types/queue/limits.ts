/**
 * Limits, defaults and state names of queues. They are part of the log format: replicas with different ones
 * would reply differently.
 */

export const JOB_STATES = ["waiting", "delayed", "blocked", "active", "completed", "dead"] as const;
export type JobState = (typeof JOB_STATES)[number];

export const isFinished = (state: JobState): boolean => state === "completed" || state === "dead";

/** What a parent knows of a child. */
export const CHILD_STATES = ["pending", "completed", "dead", "removed"] as const;
export type ChildState = (typeof CHILD_STATES)[number];

/** What has happened to the jobs of a queue since it was created. `failed` and `expired` count attempts. */
export const TOTALS = ["added", "started", "completed", "failed", "expired", "dead"] as const;
export type Total = (typeof TOTALS)[number];

export const DEFAULT_LEASE_MS = 30_000;
export const DEFAULT_ATTEMPTS = 10;
export const DEFAULT_BACKOFF_MS = 1000;
export const DEFAULT_MAX_BACKOFF_MS = 3_600_000;
export const DEFAULT_KEEP_MS = 300_000;

/** Priorities go from minus this to this. */
export const TOP_PRIORITY = 100;
/** Ten years: the limit for delays, backoffs, retention and periods. */
export const MAX_DURATION_MS = 3650 * 86_400_000;
export const MAX_LEASE_MS = 86_400_000;
/** The year 2200, which leaves room for the priority in a rank. */
export const LATEST_TIME = 7_258_118_400_000;
/** A time from 1970 to 1973 is Unix seconds by mistake. 0 means "at once". */
export const isInSeconds = (time: number): boolean => time > 0 && time <= 1e11;
/** Upper bound for attempts and for a queue's configured limits. */
export const MAX_COUNT = 1_000_000;

/** Size limit of ids, group names and schedule names. */
export const MAX_NAME_BYTES = 256;
/** Size limit of a job's progress and error, which are rewritten with its state. */
export const MAX_NOTE_BYTES = 2048;
/** Jobs that one command adds, and children of one job. */
export const MAX_ADDED_JOBS = 10_000;
/** Jobs that any other command deals with. */
export const MAX_JOBS_PER_COMMAND = 1000;
export const MAX_SCHEDULES = 1000;
