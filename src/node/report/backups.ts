/** Judges backups, for `kvorum doctor`, `kvorum status`, the console and the metrics. */
import {
  type BackupFailure,
  type BackupStatus,
  MAX_RESOLUTION_MS,
  WHOLE_CLUSTER,
} from "../../api/backups.ts";
import type { KeyspaceInfo } from "../../api/keyspaces.ts";
import type { NodeStatus } from "../../api/status.ts";
import { isExternal } from "../../core/replication/replications.ts";
import { MIN_GRACE_MS } from "../catalog/backups.ts";
import type { Finding } from "./in-sync.ts";
import { alike, listOf, roughly } from "./phrases.ts";

export type BackupReport = Pick<
  NodeStatus,
  "backups" | "backupFailures" | "keyspaces" | "development" | "upgrade"
>;

/** Null: it keeps to its schedule. The alerts compare the same figures, which the metrics export. */
function faultOf(backup: BackupStatus): "lagging" | "overdue" | null {
  const { lagMilliseconds: lag, maxLagMilliseconds: maxLag = MAX_RESOLUTION_MS + MIN_GRACE_MS } = backup;
  if (lag !== null && lag > maxLag) return "lagging";
  return backup.ageMilliseconds > backup.maxAgeMilliseconds ? "overdue" : null;
}

/** Not the data of etcd, nor a cache, any key of which may be evicted. */
const needsBackup = ({ replication, limits }: KeyspaceInfo): boolean =>
  !isExternal(replication) && !(Boolean(limits.maxBytes) && limits.eviction?.startsWith("allkeys") === true);

/** The keyspaces that lack a backup while others have one. */
export function leftOut({ backups = [], keyspaces }: BackupReport): string[] {
  const covered = new Set(backups.map(({ keyspace }) => keyspace));
  if (covered.size === 0 || covered.has(WHOLE_CLUSTER)) return [];
  return keyspaces.flatMap((each) => (needsBackup(each) && !covered.has(each.name) ? each.name : []));
}

/** For each keyspace, the report with the latest news: a node that has restarted or is cut off has missed some. */
export const latestBackups = (reports: readonly BackupReport[]): BackupStatus[] =>
  alike(
    reports.flatMap(({ backups = [] }) => backups),
    ({ keyspace }) => keyspace,
  ).map((same) => same.reduce((a, b) => (atRisk(b) < atRisk(a) ? b : a)));

/** Those of all nodes, since one that is cut off has missed some. */
const latestFailures = (reports: readonly BackupReport[]): BackupFailure[] =>
  alike(
    reports.flatMap(({ backupFailures = [] }) => backupFailures),
    ({ keyspace }) => keyspace,
  ).map((same) => same.reduce((a, b) => (b.ageMilliseconds < a.ageMilliseconds ? b : a)));

/** The milliseconds of writes that a restore would lack. */
const atRisk = ({ ageMilliseconds, lagMilliseconds }: BackupStatus): number =>
  Math.min(ageMilliseconds, lagMilliseconds ?? Infinity);

/**
 * Backups that have stopped are `warnings`. Having none is only among the `notes`, which leave the health as it
 * is, since the operator may copy the data by other means.
 */
export function judgeBackups(reports: readonly BackupReport[]): Record<"warnings" | "notes", Finding[]> {
  const report = reports.find(({ backups }) => backups !== undefined);
  if (report === undefined || reports.every(({ development }) => development))
    return { warnings: [], notes: [] };
  const backups = latestBackups(reports);
  const lacking = backups.length === 0 ? [WHOLE_CLUSTER] : leftOut({ keyspaces: report.keyspaces, backups });
  const note: Finding = {
    code: "no-backup",
    text: `No backup of ${listOf(lacking.map(titleOf))} has been recorded.`,
    advice:
      "Replicas do not protect against a mistaken deletion. Keep `kvorum backup PLACE --follow --keep 48` running.",
  };
  const warnings = [...latestFailures(reports).map(failureWarning), ...backups.flatMap(delayWarnings)];
  return { warnings, notes: lacking.length === 0 ? [] : [note] };
}

const failureWarning = ({ keyspace, ageMilliseconds, reason, advice }: BackupFailure): Finding => ({
  code: "backup-failing",
  text: `The backup of ${titleOf(keyspace)} failed ${roughly(ageMilliseconds)} ago: ${reason}`,
  advice: `${advice || "Remove the cause."} If \`kvorum backup\` has exited, start it again.`,
});

function delayWarnings(backup: BackupStatus): Finding[] {
  const fault = faultOf(backup);
  if (fault === null) return [];
  const title = titleOf(backup.keyspace);
  const text = {
    lagging: `The backup that follows ${title} has stopped or fallen behind: the last ${roughly(atRisk(backup))} cannot be restored`,
    overdue: `The backup of ${title} is overdue: the last is ${roughly(backup.ageMilliseconds)} old`,
  }[fault];
  const advice =
    "Read the standard error of `kvorum backup`, which names the cause. If it has exited or hangs, start it again.";
  return [{ code: `backup-${fault}`, text, advice }];
}

const titleOf = (keyspace: string): string => (keyspace === WHOLE_CLUSTER ? "the cluster" : keyspace);
