/** Each alert, run by promtool on series in which it must fire, and on similar ones in which it must never. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { lacks } from "../../requirements.ts";
import { copyOfFiles, found, promtool, RULES } from "./files.testkit.ts";

/** A number stays; a text is in promtool's notation, with a value each minute. `quiet` defaults to `firing`. */
type Series = readonly [name: string, firing: number | string, quiet?: number | string];

const QUEUE = 'keyspace="jobs",queue="jobs:a"';
const SHARD = 'keyspace="a",shard="0"';

const CASES: readonly (readonly [alert: string, ...Series[]])[] = [
  ["NotScraped", ["up", "1 stale", 0]],
  ["NodeDown", ["up", 0, "1 0 0 1+0x30"]],
  [
    "NodeRestarting",
    ["kvorum_process_start_time_seconds", "1+0x4 stale 2+0x3 3+0x4 4+0x4 5+0x9", "1 stale 2 3 4+0x30"],
  ],
  ["MajorityDown", ["up", 0], ['up{instance="n2"}', 0, 1], ['up{instance="n3"}', 1]],
  ["NodeNotReady", ["kvorum_ready", 0, "0 0 0 1+0x30"]],
  ["PeersUnreachable", ["kvorum_nodes", 3], ["kvorum_nodes_up", 2], ['up{instance="n2"}', 1, 0]],
  [
    "ShardWithoutLeader",
    [`kvorum_replica_has_leader{${SHARD}}`, 0],
    [`kvorum_replica_has_leader{${SHARD},instance="n2"}`, 0, "1 0 1+0x30"],
  ],
  ["TooFewInSync", ["kvorum_shards_below_min_in_sync", 1, "0 1 0+0x30"]],
  ["BelowMajority", ["kvorum_shards_below_majority", 1, "0 1 0+0x30"]],
  ["UnderReplicated", ["kvorum_nodes", 2, 1], ['kvorum_shards_under_replicated{keyspace="a"}', 8]],
  [
    "UnderReplicated",
    ["kvorum_nodes", 3],
    ['kvorum_shards_under_replicated{keyspace="a"}', 1, "8+0x9 0+0x30"],
  ],
  ["SingleCopy", ['kvorum_shards_with_shortfall{keyspace="a",problem="single-copy"}', 8, 0]],
  [
    "PlacementUnmet",
    ['kvorum_shards_with_shortfall{keyspace="a",problem="survives"}', 8, 0],
    ['kvorum_shards_with_shortfall{keyspace="a",problem="replicas"}', 8],
  ],
  ["ShardHeld", ["kvorum_quarantine_held_writes", 1, "0 1 0+0x30"]],
  [
    "LeadersUnstable",
    ["kvorum_replicas", 10],
    ["kvorum_leader_changes_total", "0+10x30", "0 40 80 120+0x30"],
  ],
  ["ReplicaBehind", [`kvorum_replica_lag_entries{${SHARD},peer="n2"}`, 2000, "9000+0x5 20+0x30"]],
  [
    "MixedVersions",
    ['kvorum_build_info{version="1"}', 1, "1+0x60"],
    ['kvorum_build_info{version="2",instance="n2"}', 1],
  ],
  [
    "CertificateExpiring",
    ['kvorum_certificate_expiry_timestamp_seconds{file="ca"}', 20 * 86_400, 22 * 86_400],
  ],
  [
    "CertificateExpiring",
    ['kvorum_certificate_expiry_timestamp_seconds{file="cert"}', 86_400],
    ['kvorum_certificate_renewal_due{file="cert"}', 1, 0],
  ],
  ["NumbersRunningOut", ["kvorum_numbers_used_ratio", 0.8, 0.7]],
  [
    "BackupOverdue",
    ['kvorum_backup_age_seconds{keyspace="*"}', 8000, 7000],
    ['kvorum_backup_max_age_seconds{keyspace="*"}', 7800],
  ],
  [
    "BackupLagging",
    ['kvorum_backup_follow_lag_seconds{keyspace="*"}', 400],
    ['kvorum_backup_follow_lag_seconds{keyspace="*",instance="n2"}', 400, 2],
    ['kvorum_backup_max_follow_lag_seconds{keyspace="*"}', 31],
  ],
  [
    "BackupLagging",
    ['kvorum_backup_follow_lag_seconds{keyspace="*"}', 40, 30],
    ['kvorum_backup_max_follow_lag_seconds{keyspace="*"}', 31],
  ],
  ["BackupFailing", ['kvorum_backup_failing{keyspace="*"}', 1, 0]],
  ["BackupLeavesOut", ['kvorum_backup_left_out{keyspace="a"}', 1, 0]],
  ["StorageUnhealthy", ["kvorum_storage_healthy", 0, 1]],
  ["DiskSlow", ["kvorum_disk_slow", 1, "1 0+0x30"]],
  ["NodeGivesWay", ["kvorum_gives_way_for_disk", 1, "1 0+0x30"]],
  ["NodeGivesWay", ["kvorum_gives_way_for_process", 1, "1 0+0x30"]],
  [
    "NodeGivesWay",
    ["kvorum_gives_way_for_disk", "1 1 0 0 ".repeat(7).trim(), "0+0x9 1 1 1 1 0+0x30"],
    ["kvorum_gives_way_for_process", "0 0 1 0 ".repeat(7).trim(), 0],
  ],
  ["ShardStalled", ["kvorum_shards_stalled", 1, "1 0+0x30"]],
  ["ReplicaFailed", ["kvorum_replicas_failed", 1, 0]],
  ["EtcdFailing", ["kvorum_etcd_failing", 1, "1 0+0x30"]],
  ["DiskLow", ["kvorum_disk_size_bytes", 100], ["kvorum_disk_free_bytes", 24, 26]],
  ["DiskFillingUp", ["kvorum_disk_size_bytes", 1000], ["kvorum_disk_free_bytes", "390-2x30", "390-1x30"]],
  ["DiskFillingUp", ["kvorum_disk_size_bytes", 1000, 500], ["kvorum_disk_free_bytes", "390-2x30"]],
  ["WritesLost", ["kvorum_uptime_seconds", 9000], ["kvorum_writes_lost_total", "2 3+0x30", 2]],
  ["WritesLost", ["kvorum_uptime_seconds", "0+60x30"], ["kvorum_writes_lost_total", 2, 0]],
  [
    "RequestsFailing",
    ['kvorum_requests_total{access="read"}', "0+1000x30"],
    ['kvorum_request_errors_total{code="locked"}', "0+500x30"],
    ['kvorum_request_errors_total{code="timeout"}', "0+20x30", "0 400+5x30"],
  ],
  [
    "RequestsSlow",
    ['kvorum_request_duration_seconds_bucket{access="read",le="0.5"}', "0+950x30", "0+995x30"],
    ['kvorum_request_duration_seconds_bucket{access="read",le="1"}', "0+1000x30"],
    ['kvorum_request_duration_seconds_bucket{access="read",le="+Inf"}', "0+1000x30"],
  ],
  ["Overloaded", ['kvorum_request_errors_total{code="overloaded"}', "0+1x30", "0 500+0x30"]],
  ["EventLoopLate", ["kvorum_loop_lag_seconds", 0.2, "2 2 0.05+0x30"]],
  [
    "CpuThrottled",
    ["kvorum_cpu_throttled_ratio", "0.9 0 ".repeat(15).trim(), "1 1 1 0.1+0x9 1 1 1 0.1+0x30"],
  ],
  ["ClockSkew", ["kvorum_clock_skew_seconds", 30, 0.2]],
  ["ClockSkew", ["kvorum_clock_skew_seconds", -30, "-30 0+0x30"]],
  ["LogTimeAhead", ["kvorum_log_time_ahead_seconds", 3600, "3600 0+0x30"]],
  ["FileDescriptorsLow", ["kvorum_process_max_fds", 100], ["kvorum_process_open_fds", 81, 79]],
  ["RequestQuarantined", ["kvorum_quarantined_requests", 1, 0]],
  ["ObjectWorkWaits", ['kvorum_waiting_oldest_age_seconds{keyspace="a"}', "0+60x30", "0+60x4 0+0x30"]],
  ["ListIncomplete", ['kvorum_waiting_lists{keyspace="a"}', 1, "1+0x20 0+0x30"]],
  ["QueueStalled", [`kvorum_queue_oldest_age_seconds{${QUEUE}}`, 1000, 800]],
  [
    "QueueStalled",
    [`kvorum_queue_oldest_age_seconds{${QUEUE}}`, 1000],
    [`kvorum_queue_paused{${QUEUE}}`, 0, 1],
  ],
  [
    "DeadLetters",
    [`kvorum_queue_jobs{${QUEUE},state="dead"}`, 1, 0],
    [`kvorum_queue_jobs{${QUEUE},state="waiting"}`, 5],
  ],
  ["GroupHeld", [`kvorum_queue_held_groups{${QUEUE}}`, 1, "0 1 0+0x30"]],
  ["JobHangs", [`kvorum_queue_oldest_active_age_seconds{${QUEUE}}`, "0+60x30", "0+60x15 0+60x15"]],
  ["OutboxStalled", ['kvorum_outbox_lag_seconds{table="a",queue="jobs:a"}', "0+60x30", 200]],
  ["OutboxRefusesRows", ['kvorum_outbox_refused_rows{table="a",queue="jobs:a"}', 1, 0]],
];

function scraped(series: string): string {
  const [name, labels = ""] = series.split(/[{}]/);
  return `${name}{job="kvorum",cluster="main",${labels.includes("instance=") ? "" : 'instance="n1",'}${labels}}`;
}

function scenario([name, ...inputs]: (typeof CASES)[number], fires: boolean): object {
  const { alert, annotations } = RULES.find((rule) => rule.alert === `Kvorum${name}`)!;
  const minutes = name === "MixedVersions" ? 245 : name === "ListIncomplete" ? 35 : 25;
  const firing = `alertname="${alert}",alertstate="firing"`;
  const mentioned = found(annotations.summary, /\$labels\.(\w+)/g).map((label) => `,${label}!=""`);
  return {
    interval: "1m",
    input_series: inputs.map(([series, bad, good = bad]) => {
      const values = fires ? bad : good;
      return {
        series: scraped(series),
        values: typeof values === "number" ? `${values}+0x${minutes}` : values,
      };
    }),
    promql_expr_test: [
      {
        expr: fires
          ? `count(ALERTS{${firing}${mentioned.join("")}})`
          : `count_over_time(ALERTS{${firing}}[1d])`,
        eval_time: `${minutes}m`,
        exp_samples: fires ? [{ labels: "{}", value: 1 }] : [],
      },
    ],
  };
}

/** The alert ends by itself after a day. */
const LEFT_OUT_ON_PURPOSE = {
  interval: "5m",
  input_series: [{ series: scraped('kvorum_backup_left_out{keyspace="a"}'), values: "1+0x300" }],
  promql_expr_test: [23, 25].map((hours) => ({
    expr: 'count(ALERTS{alertname="KvorumBackupLeavesOut"})',
    eval_time: `${hours}h`,
    exp_samples: hours < 24 ? [{ labels: "{}", value: 1 }] : [],
  })),
};

test("every alert has a case and advice", () => {
  expect([...new Set(CASES.map(([name]) => `Kvorum${name}`))]).toEqual(RULES.map(({ alert }) => alert));
  for (const { annotations } of RULES) expect(annotations.description).toMatch(/\.$/);
});

test.skipIf(lacks("prometheus", "promtool"))(
  "each alert fires, with the labels that its text names, and stays quiet",
  () => {
    const folder = copyOfFiles();
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const file = join(folder, "tests.yml");
    const tests = CASES.flatMap((each) => [scenario(each, true), scenario(each, false)]);
    tests.push(LEFT_OUT_ON_PURPOSE);
    writeFileSync(file, JSON.stringify({ rule_files: ["kvorum.rules.yml"], tests }));
    expect(promtool(["test", "rules", file])).toBe("");
  },
);
