/**
 * All that a bug report may contain. Text passes only if it is one of a fixed set of words, since messages can
 * quote keys, and the name of a keyspace is a prefix of its keys. Nodes and shards appear by their ids.
 */
import { type BackupFailure, type BackupStatus, WHOLE_CLUSTER } from "../../../../api/backups.ts";
import { MOVE_REASONS, SHORTFALL_PROBLEMS } from "../../../../api/plan.ts";
import type { SettingInfo } from "../../../../api/settings.ts";
import type { NodeStatus } from "../../../../api/status.ts";
import { UPGRADE_STATES, type UpgradeStatus } from "../../../../api/upgrade.ts";
import {
  ACKS,
  ALL_REPLICATIONS,
  ANSWERS,
  CONFLICTS,
  ORDERINGS,
} from "../../../../core/replication/replications.ts";
import type { Problem } from "../../../../node/report/diagnosis.ts";
import { EVENT_KINDS, EVENT_TONES } from "../../../../node/report/journal.ts";
import type { ClusterEvent } from "../../../../node/report/timeline.ts";
import { SETTING_NAMES } from "../../../../node/settings.ts";
import { METRIC_HELP } from "../../../../server/http/metrics/metric-help.ts";
import type { DirectoryReport } from "../directory-checks.ts";

/** Returns what may be shown of a value; undefined if nothing. */
type Filter = (value: unknown) => unknown;

const number: Filter = (value) => (typeof value === "number" || value === null ? value : undefined);
const flag: Filter = (value) => (typeof value === "boolean" ? value : undefined);
const isSet: Filter = (value) => (value === undefined || value === null ? undefined : true);
const count: Filter = (value) => (Array.isArray(value) ? value.length : undefined);
const version: Filter = (value) => /^\d+\.\d+\.\d+/.exec(String(value))?.[0];
const word =
  (...words: readonly string[]): Filter =>
  (value) =>
    typeof value === "string" ? (words.includes(value) ? value : "other") : undefined;
const list =
  (each: Filter): Filter =>
  (value) =>
    Array.isArray(value) ? value.map(each) : undefined;
const fields =
  <T = Record<string, unknown>>(filters: { readonly [Name in keyof T]?: Filter }): Filter =>
  (value) =>
    typeof value === "object" && value !== null
      ? Object.fromEntries(
          Object.entries(filters as Record<string, Filter>).map(([name, filter]) => [
            name,
            filter(Reflect.get(value, name)),
          ]),
        )
      : undefined;
const numbers = (...names: readonly string[]): Record<string, Filter> =>
  Object.fromEntries(names.map((name) => [name, number]));

const ids = list(number);
const replication = word(...ALL_REPLICATIONS);
const move = fields({
  group: number,
  role: word("voter", "reader"),
  from: isSet,
  to: isSet,
  reason: word(...MOVE_REASONS),
});

const keyspace = fields<NodeStatus["keyspaces"][number]>({
  ...numbers("replicas", "shards", "minInSync"),
  replication,
  ack: word(...ACKS),
  answer: word(...ANSWERS),
  order: word(...ORDERINGS),
  quorum: fields({ ...numbers("r", "w"), conflicts: word(...CONFLICTS) }),
  layout: isSet,
  migration: isSet,
  resharding: isSet,
  shardList: list(
    fields({
      ...numbers("group", "shard", "leader"),
      replicas: ids,
      readers: ids,
      retired: flag,
      orphaned: flag,
      inSync: fields({ minimum: number, replicas: ids, barred: ids }),
    }),
  ),
});

const replica = fields<NodeStatus["replicas"][number]>({
  ...numbers("group", "term", "leader", "lastIndex", "lastTerm", "commitIndex", "appliedIndex"),
  role: word(
    "leader",
    "follower",
    "candidate",
    "pre-candidate",
    "learner",
    "reader",
    "outsider",
    "holder",
    "catching up",
    "stand-in",
    "failed",
  ),
  voters: ids,
  outgoing: ids,
  learners: ids,
  failed: isSet,
});

const backup = fields<BackupStatus>({
  ...numbers("ageMilliseconds", "maxAgeMilliseconds", "lagMilliseconds", "maxLagMilliseconds"),
  keyspace: word(WHOLE_CLUSTER),
  tested: flag,
});

const backupFailure = fields<BackupFailure>({
  ...numbers("ageMilliseconds"),
  keyspace: word(WHOLE_CLUSTER),
  reason: isSet,
  advice: isSet,
});

/** Of a text, only whether it is empty. */
const settingValue: Filter = (value) => word("")(value) ?? flag(value) ?? number(value);

export const allowedStatus = fields<NodeStatus>({
  ...numbers(
    "isolations",
    "uptimeMilliseconds",
    "loopLagMilliseconds",
    "cpuThrottledRatio",
    "recentRestarts",
    "memoryLimitBytes",
    "leaseMissingMilliseconds",
    "catalogVersion",
  ),
  version,
  ready: flag,
  removed: flag,
  slow: fields({ cause: word("disk", "process") }),
  obstacle: fields({
    problem: word(
      "starting",
      "upgrade-pending",
      "stopping",
      "damaged",
      "disk-failed",
      "disk-full",
      "disk-slow",
      "second-cluster",
      "no-leader",
      "no-users",
    ),
    milliseconds: number,
  }),
  nodes: list(
    fields({
      ...numbers("id", "via", "weight"),
      up: flag,
      membership: word("alive", "suspect", "dead", "left"),
      leaving: flag,
      lost: flag,
      maintenance: flag,
    }),
  ),
  keyspaces: list(keyspace),
  replicas: list(replica),
  storage: fields({
    ...numbers("logBytes", "overlayBytes"),
    healthy: flag,
    problem: isSet,
    healing: isSet,
    slow: fields({ part: word("log", "store"), milliseconds: number }),
  }),
  clock: fields(numbers("skewMilliseconds", "logAheadMilliseconds")),
  certificateMilliseconds: fields(numbers("cert", "ca", "lifetime")),
  disk: fields(numbers("freeBytes", "usedBytes", "growthBytesPerDay")),
  numbersUsed: fields({ of: word("commands", "shards", "nodes"), ratio: number }),
  roundTrips: list(fields(numbers("node", "milliseconds"))),
  claimedBy: isSet,
  loneFounder: flag,
  livePredecessor: isSet,
  quarantine: fields({ cases: count }),
  stalled: list(fields({ ...numbers("group", "milliseconds"), access: word("read", "write") })),
  external: fields({ problem: isSet }),
  upgrade: fields<UpgradeStatus>({
    ...numbers("clusterVersion", "nodeVersion"),
    state: word(...UPGRADE_STATES),
    waitsFor: count,
    committed: count,
  }),
  backups: list(backup),
  backupFailures: list(backupFailure),
  development: flag,
  settings: list(
    fields<SettingInfo>({ name: word(...SETTING_NAMES), cluster: settingValue, node: settingValue }),
  ),
  handovers: count,
  stoppedCopies: count,
  shardAdvice: count,
  waitingWork: count,
  incompleteLists: count,
  waitingWorkUnknown: count,
  recentCommands: count,
  closedKeys: count,
  restoring: count,
  restoringPatterns: count,
  placement: fields({
    moving: list(move),
    waiting: number,
    next: list(move),
    shortfalls: list(fields({ problem: word(...SHORTFALL_PROBLEMS), shards: number })),
  }),
});

export const allowedEvents = list(
  fields<ClusterEvent>({
    at: number,
    kind: word(...EVENT_KINDS),
    tone: word(...EVENT_TONES),
    shards: number,
  }),
);

/** The codes are this program's own, not a node's. */
export const allowedFindings = (problems: readonly Problem[]): object[] =>
  problems.map(({ code, severity }) => ({ code, severity }));

const holdings = fields<NonNullable<DirectoryReport["holds"]>>({
  ...numbers("node", "format", "users"),
  members: count,
  shards: list(
    fields({ ...numbers("shard", "replicas", "keys", "lastWrite", "tail"), replication, skipped: count }),
  ),
});

export const allowedDirectory = ({ holds, problems }: DirectoryReport): object => ({
  holds: holdings(holds),
  findings: allowedFindings(problems),
});

const metrics = fields(
  numbers(
    ...Object.keys(METRIC_HELP),
    "process_cpu_seconds_total",
    "process_resident_memory_bytes",
    "process_open_fds",
    "process_max_fds",
    "nodejs_heap_size_used_bytes",
    "nodejs_external_memory_bytes",
  ),
);

/** Samples with labels never pass: those name queues, ledgers and users. */
export const allowedMetrics = (page: string): unknown =>
  metrics(
    Object.fromEntries(
      [...page.matchAll(/^kvorum_(\w+) (\S+)$/gm)].map(([, name, value]) => [name, Number(value)]),
    ),
  );
