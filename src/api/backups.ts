/** What `kvorum backup` tells a cluster, and what the cluster then knows of its backups. */

/** In place of a keyspace's name. */
export const WHOLE_CLUSTER = "*";

export interface ReachedMoment {
  /** None: the whole cluster. */
  readonly keyspaces: readonly string[];
  /** By the cluster's clock. */
  readonly time: number;
}

export interface FinishedBackup extends ReachedMoment {
  readonly tested: boolean;
  readonly follows: boolean;
  /** Milliseconds until the next backup; null: the command does not repeat. */
  readonly interval: number | null;
}

export interface FollowedMoment extends ReachedMoment {
  /** Milliseconds from one moment to the next. Absent: the longest. */
  readonly resolution?: number | undefined;
}

export interface FailedBackup extends Pick<ReachedMoment, "keyspaces"> {
  /** A failure of `following` ends with the next complete moment, one of a `backup` only with the next backup. */
  readonly of: "backup" | "following";
  readonly reason: string;
  /** Empty if there is none. */
  readonly advice: string;
}

/** The node that the command has told gives the time, so that all nodes order it alike among the backups. */
export interface DatedFailure extends FailedBackup {
  readonly time: number;
}

/** A failure that no success has followed. */
export interface BackupFailure extends Pick<FailedBackup, "reason" | "advice"> {
  /** `*`: the whole cluster. */
  readonly keyspace: string;
  readonly ageMilliseconds: number;
}

export const MAX_FAILURE_LENGTH = 1000;
/** Nodes drop changes that nobody fetches for two minutes. */
export const MAX_RESOLUTION_MS = 60_000;
export const DEFAULT_RESOLUTION_MS = 1000;

export interface BackupStatus {
  /** `*`: the whole cluster. */
  readonly keyspace: string;
  /** Since the moment that the last good backup holds. */
  readonly ageMilliseconds: number;
  /** The age beyond which the next backup is overdue. */
  readonly maxAgeMilliseconds: number;
  /** It has passed a test restore. */
  readonly tested: boolean;
  /** Since the latest moment that can be restored; null without `--follow`. */
  readonly lagMilliseconds: number | null;
  /** The lag beyond which following counts as stopped. Absent without `--follow`. */
  readonly maxLagMilliseconds?: number;
}

/** One line for a person. */
export function describeBackup(
  backup: Omit<BackupStatus, "maxLagMilliseconds">,
  duration: (milliseconds: number) => string,
): string {
  const { keyspace, ageMilliseconds: age, lagMilliseconds: lag } = backup;
  return [
    `Last backup${keyspace === WHOLE_CLUSTER ? "" : ` of ${keyspace}`}: ${duration(age)} ago`,
    backup.tested ? ", tested" : "",
    age > backup.maxAgeMilliseconds ? "; the next is overdue" : "",
    lag === null ? "" : `; changes are kept up to ${duration(lag)} ago`,
  ].join("");
}
