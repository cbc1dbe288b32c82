import { Registry } from "prom-client";
import { expect, test } from "vitest";
import type { KeyspaceInfo } from "../../api/keyspaces.ts";
import { nodeId } from "../../core/ids.ts";
import { backupMetrics } from "../../server/http/metrics/backup-metrics.ts";
import { recordsAfter } from "../catalog/backups.ts";
import { type Catalog, type CatalogKeyspace, EMPTY_CATALOG } from "../catalog/state.ts";
import { BackupProgress, FAILED_TOPIC, REACHED_TOPIC } from "../cluster/backup/progress.ts";
import { Inquiries } from "../network/peers/inquiries.ts";
import { type BackupReport, judgeBackups } from "./backups.ts";

const HOUR = 3_600_000;
const KEYSPACES = ["carts", "orders"].map((name) => ({ name, replication: "raft", limits: {} }));
const DAY = 24 * HOUR;

type News = readonly [time: number, topic: string, details?: object];

const FINISHED = "finished";
const ONCE = { tested: false, follows: false, interval: null };

const finished = (time: number, details: object = {}): News => [time, FINISHED, details];
const following = finished(0, { follows: true, interval: HOUR });
const moment = (time: number, resolution = 1000): News => [time, REACHED_TOPIC, { resolution }];
const failure = (time: number, details: object = {}): News => [
  time,
  FAILED_TOPIC,
  { of: "backup", reason: "the disk is full", advice: "", ...details },
];
const trouble = (time: number): News => failure(time, { of: "following" });
const CARTS = { keyspaces: ["carts"] };
const BOTH = { keyspaces: ["carts", "orders"] };

function reportAt(now: number, news: readonly News[]): BackupReport {
  const inquiries = new Inquiries({ self: () => nodeId(1), peers: () => null });
  let catalog: Catalog = { ...EMPTY_CATALOG, keyspaces: KEYSPACES as CatalogKeyspace[] };
  let wall = 0;
  const progress = new BackupProgress(
    inquiries,
    () => catalog,
    () => wall,
  );
  for (const [time, topic, details] of news) {
    wall = time;
    const question = { keyspaces: [], time, ...details };
    if (topic !== FINISHED) inquiries.answer({ topic, question });
    else catalog = { ...catalog, backups: recordsAfter(catalog, { ...ONCE, ...question }) };
  }
  wall = now;
  return { ...progress.describe(), keyspaces: KEYSPACES as KeyspaceInfo[] };
}

const codesOf = (...reports: BackupReport[]): string[] => {
  const { warnings, notes } = judgeBackups(reports);
  return [...warnings.map(({ code }) => code), ...notes.map(({ code }) => `note ${code}`)];
};

test.each<[string, number, News[], string[]]>([
  ["none was ever taken", 0, [], ["note no-backup"]],
  ["one keyspace is left out", 0, [finished(0, { keyspaces: ["carts"] })], ["note no-backup"]],
  ["each keyspace has its own", 0, [finished(0, { keyspaces: ["carts", "orders"] })], []],
  ["following pauses for a failover", 30_000, [following, moment(5000)], []],
  ["following has stopped", 40_000, [following, moment(5000)], ["backup-lagging"]],
  ["following has stopped before its first moment", 40_000, [following], ["backup-lagging"]],
  ["moments are a minute apart", 70_000, [following, moment(0, 60_000)], []],
  ["a short schedule has stopped", 50_000, [finished(0, { interval: 5000 })], ["backup-overdue"]],
  ["a daily run was missed", 27 * HOUR, [finished(0)], ["backup-overdue"]],
  ["an attempt has failed", HOUR, [finished(0, { interval: HOUR }), failure(HOUR)], ["backup-failing"]],
  ["a backup has followed a failure", 9, [finished(0), failure(5), finished(8)], []],
  ["a moment has followed missed changes", 9, [following, trouble(5), moment(8)], []],
  ["changes are missed", 9, [following, moment(4), trouble(5), moment(4)], ["backup-failing"]],
  [
    "only moments have followed a failed test",
    9,
    [following, failure(5), trouble(6), moment(8)],
    ["backup-failing"],
  ],
  ["the first backup has failed", HOUR, [failure(0)], ["backup-failing", "note no-backup"]],
  ["the only attempt failed two days ago", 2 * DAY, [failure(0)], ["note no-backup"]],
  ["failures have lasted for days", 2 * DAY, [finished(0), failure(5)], ["backup-failing", "backup-overdue"]],
  ["a backup of all has followed the failure of one", 9, [failure(5, CARTS), finished(8)], []],
  [
    "a backup of one has followed the failure of all",
    9,
    [finished(0), failure(5), finished(8, CARTS)],
    ["backup-failing"],
  ],
  ["a keyspace that does not exist has failed", 9, [finished(0), failure(5, { keyspaces: ["crats"] })], []],
  [
    "only keyspaces were backed up for days",
    3 * DAY,
    [finished(0), finished(3 * DAY, BOTH)],
    ["backup-overdue"],
  ],
  ["only keyspaces were backed up for over a week", 9 * DAY, [finished(0), finished(9 * DAY, BOTH)], []],
  ["nothing was backed up for over a week", 9 * DAY, [finished(0)], ["backup-overdue"]],
])("backups are judged when %s", (_, now, news, codes) => {
  expect(codesOf(reportAt(now, news))).toEqual(codes);
});

test("a node that missed the latest backup record raises no alarm", () => {
  const informed = reportAt(HOUR, [following, moment(HOUR)]);
  expect(codesOf(reportAt(HOUR, []), reportAt(HOUR, [following]), informed)).toEqual([]);
});

test("a node that has missed a failure does not hide it", () => {
  const { warnings } = judgeBackups([reportAt(8, [finished(0)]), reportAt(9, [finished(0), failure(5)])]);
  expect(warnings).toMatchObject([{ code: "backup-failing", text: expect.stringContaining("disk is full") }]);
});

/** The series that would fire an alert. */
async function alarming(report: BackupReport): Promise<string[]> {
  const registry = new Registry();
  backupMetrics(registry)(report);
  return (
    (await registry.metrics()).match(/(?<=^kvorum_backup_)(age.* \+Inf|(failing|left_out).* 1)$/gm) ?? []
  );
}

test("the metrics tell a keyspace that is left out from a cluster without backups", async () => {
  expect(await alarming(reportAt(9, [failure(5)]))).toEqual([
    'age_seconds{keyspace="*"} +Inf',
    'failing{keyspace="*"} 1',
  ]);
  expect(await alarming(reportAt(9, [finished(0, CARTS)]))).toEqual(['left_out{keyspace="orders"} 1']);
});

test("a cache needs no backup", async () => {
  const limits = { maxBytes: 1000, eviction: "allkeys-lru" };
  const keyspaces = [{ name: "pages", replication: "raft", limits }] as KeyspaceInfo[];
  const report = { ...reportAt(9, [finished(0, CARTS)]), keyspaces };
  expect([codesOf(report), await alarming(report)]).toEqual([[], []]);
});

test("a development cluster gets no backup warnings", async () => {
  for (const news of [[], [following], [failure(0)], [finished(0, CARTS)]]) {
    const report: BackupReport = { ...reportAt(HOUR, news), development: true };
    expect([codesOf(report), await alarming(report)]).toEqual([[], []]);
  }
});

test("one development node does not silence a cluster's backup warnings", () => {
  expect(codesOf({ ...reportAt(0, []), development: true }, reportAt(0, []))).toEqual(["note no-backup"]);
});
