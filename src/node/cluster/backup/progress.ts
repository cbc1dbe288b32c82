/**
 * How far backups have come. Moments, and failures to follow, are repeated every few seconds, so each node keeps the
 * latest in memory. So it does with a failed backup, for when the catalog cannot record it.
 *
 * A node that has restarted counts the lag from the last backup until it hears of a moment. A stopped schedule is
 * forgotten at the first backup after twice its interval and 10 minutes. A selection of keyspaces is no longer
 * reported once it is a week overdue while other backups go on.
 */
import {
  type BackupFailure,
  type BackupStatus,
  type DatedFailure,
  type FollowedMoment,
  MAX_RESOLUTION_MS,
  WHOLE_CLUSTER,
} from "../../../api/backups.ts";
import {
  backupRecords,
  maxAgeOf,
  MIN_GRACE_MS,
  scopeExists,
  scopesOf,
  UNSCHEDULED_MAX_AGE_MS,
} from "../../catalog/backups.ts";
import type { BackupRecord, Catalog } from "../../catalog/state.ts";
import type { Inquiries } from "../../network/peers/inquiries.ts";

export const REACHED_TOPIC = "backup-reached";
export const FAILED_TOPIC = "backup-failed";

/** Nothing else ends the alert about a backup that the operator no longer wants. */
const GIVEN_UP_MS = 7 * 86_400_000;

export class BackupProgress {
  readonly #catalog: () => Catalog;
  readonly #wall: () => number;
  /** The latest of each keyspace, or of `*`. */
  readonly #moments = new Map<string, FollowedMoment>();
  readonly #failures = {
    backup: new Map<string, DatedFailure>(),
    following: new Map<string, DatedFailure>(),
  };

  constructor(inquiries: Inquiries, catalog: () => Catalog, wall: () => number) {
    this.#catalog = catalog;
    this.#wall = wall;
    inquiries.serve<DatedFailure>(FAILED_TOPIC, (failure) => this.#hear(this.#failures[failure.of], failure));
    inquiries.serve<FollowedMoment>(REACHED_TOPIC, (moment) => this.#hear(this.#moments, moment));
  }

  describe(): { backups: BackupStatus[]; backupFailures: BackupFailure[] } {
    const all = backupRecords(this.#catalog());
    const newest = Math.max(...all.map(({ time }) => time));
    const records = all.filter(
      (record) => newest - (this.#reached(record) ?? record.time) <= maxAgeOf(record) + GIVEN_UP_MS,
    );
    const { backup, following } = this.#failures;
    const recorded = this.#catalog().failedBackups ?? [];
    const latest = new Map([...recorded, ...backup].sort(([, a], [, b]) => a.time - b.time));
    const backupFailures = [...latest, ...following]
      .filter(([keyspace, failure]) => this.#stands(keyspace, failure, records))
      .map(([keyspace, { reason, advice, time }]) => ({
        keyspace,
        reason,
        advice,
        ageMilliseconds: this.#since(time),
      }));
    return { backups: records.map((record) => this.#statusOf(record)), backupFailures };
  }

  #statusOf(record: BackupRecord): BackupStatus {
    const { keyspace, time, tested } = record;
    const moment = this.#moments.get(keyspace);
    const reached = this.#reached(record);
    const resolution = moment === undefined ? 0 : (moment.resolution ?? MAX_RESOLUTION_MS);
    return {
      keyspace,
      ageMilliseconds: this.#since(time),
      maxAgeMilliseconds: maxAgeOf(record),
      tested,
      lagMilliseconds: reached === null ? null : this.#since(reached),
      ...(reached !== null && { maxLagMilliseconds: resolution + MIN_GRACE_MS }),
    };
  }

  /**
   * Whether no success has followed a failure. One of keyspaces that have no backup of their own also ends with a
   * backup of the cluster, or after a day, since it may have been the only attempt.
   */
  #stands(scope: string, { of, time }: DatedFailure, records: readonly BackupRecord[]): boolean {
    if (!scopeExists(this.#catalog(), scope)) return false;
    const own = records.find(({ keyspace }) => keyspace === scope);
    if (own !== undefined) return time >= Math.max(own.time, (of === "following" && this.#reached(own)) || 0);
    const whole = records.find(({ keyspace }) => keyspace === WHOLE_CLUSTER);
    return time >= (whole?.time ?? 0) && this.#since(time) <= UNSCHEDULED_MAX_AGE_MS;
  }

  /** The latest moment that can be restored; null without `--follow`. */
  #reached({ keyspace, schedule }: BackupRecord): number | null {
    return schedule?.follows === true
      ? Math.max(schedule.time, this.#moments.get(keyspace)?.time ?? 0)
      : null;
  }

  #since(time: number): number {
    return Math.max(0, Math.round(this.#wall() - time));
  }

  #hear<News extends FollowedMoment>(latest: Map<string, News>, news: News): void {
    for (const scope of scopesOf(news.keyspaces)) latest.set(scope, news);
    for (const scope of latest.keys()) if (!scopeExists(this.#catalog(), scope)) latest.delete(scope);
  }
}
