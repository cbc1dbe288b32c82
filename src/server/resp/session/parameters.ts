/**
 * The parameters of CONFIG. Some reflect this node, and some of those can be changed. Parameters with no
 * meaning here are accepted and echoed if ignoring them is harmless, and otherwise rejected with the reason.
 */
import type { SettingChange } from "../../../api/settings.ts";
import { DATABASES } from "../../../core/keys/databases.ts";
import { EVICTION_POLICIES, evictionPolicyNamed } from "../../../core/keys/eviction.ts";
import { canonicalFlags, UNKNOWN_CLASS } from "../../options/notification-flags.ts";
import type { RespOptions } from "../../options/resp-limits.ts";
import type { Session } from "../session.ts";
import { type SizeLimit, sizeLimitOf } from "./size-limit.ts";

export interface Parameter {
  get(session: Session, database?: number): string;
  /** Returns null if the value is accepted, so that `apply` can set it; otherwise the reason. */
  check(value: string, session: Session): string | null;
  apply(value: string, session: Session): void;
  /** Set for a parameter that the catalog stores: the change that an accepted value asks for. */
  limit?(value: string): Partial<SizeLimit>;
  /** Set for a setting of the cluster. `apply` is then only for a node that cannot change the catalog. */
  setting?(value: string): SettingChange;
}

const UNLIMITED = Number.MAX_SAFE_INTEGER;
const MIB = 1024 * 1024;
const UNITS: Readonly<Record<string, number>> = {
  "": 1,
  b: 1,
  k: 1000,
  kb: 1024,
  m: 1e6,
  mb: MIB,
  g: 1e9,
  gb: 1024 * MIB,
};

/** Redis reads `10k` and `1gb` where it wants bytes. */
function parseBytes(value: string): number | undefined {
  const [, digits, unit] = /^(\d{1,15})([a-z]{0,2})$/i.exec(value) ?? [];
  const factor = UNITS[unit?.toLowerCase() ?? "none"];
  return digits === undefined || factor === undefined ? undefined : Number(digits) * factor;
}

const parseWhole = (value: string): number | undefined =>
  /^-?\d{1,16}$/.test(value) ? Number(value) : undefined;

function number(
  [least, most]: readonly [number, number],
  read: (session: Session) => number,
  write: (session: Session, value: number) => void,
  parse = parseWhole,
): Parameter {
  return {
    get: (session) => String(read(session)),
    check(value) {
      const parsed = parse(value);
      if (parsed === undefined) {
        return parse === parseBytes
          ? "argument must be a memory value"
          : "argument couldn't be parsed into an integer";
      }
      return parsed < least || parsed > most
        ? `argument must be between ${least} and ${most === UNLIMITED ? "9223372036854775807" : most} inclusive`
        : null;
    },
    apply: (value, session) => write(session, parse(value)!),
  };
}

type Changeable = "maxConnections" | "maxBulkBytes" | "maxCommandBytes" | "idleTimeout" | "keepAlive";

/** `unit` converts between the option's unit and that of Redis. */
const option = (
  name: Changeable,
  range: readonly [number, number],
  unit = 1,
  parse = parseWhole,
): Parameter =>
  number(
    range,
    ({ server }) => Math.round(server.options[name] / unit),
    ({ server }, value) => {
      const options: Pick<RespOptions, Changeable> = server.options;
      options[name] = value * unit;
    },
    parse,
  );

/** A read-only parameter. Setting it to its current value is a no-op. */
function fixed(
  value: string | ((session: Session) => string),
  why = "can't set immutable config",
): Parameter {
  const get = typeof value === "string" ? () => value : value;
  return {
    get,
    check: (wanted, session) => (wanted.toLowerCase() === get(session).toLowerCase() ? null : why),
    apply: () => undefined,
  };
}

const DURABLE = "every acknowledged write is on the disks of a majority";
const USERS = "create users with: kvorum user add";

const KNOWN: Readonly<Record<string, Parameter>> = {
  appendfsync: fixed("always", DURABLE),
  appendonly: fixed("yes", DURABLE),
  bind: fixed(""),
  "client-output-buffer-limit": fixed(
    ({ server: { options } }) =>
      `normal ${options.maxOutputBytes} 0 0 slave 0 0 0 pubsub ${options.maxSubscriberBytes} 0 0`,
    "it is set when a node starts: see kvorum serve --help",
  ),
  "client-query-buffer-limit": option("maxCommandBytes", [MIB, UNLIMITED], 1, parseBytes),
  "cluster-enabled": fixed(({ cluster }) => (cluster === null ? "no" : "yes")),
  daemonize: fixed("no"),
  databases: fixed(String(DATABASES)),
  "io-threads": fixed("1"),
  maxclients: option("maxConnections", [1, 4_294_967_295]),
  maxmemory: {
    get: (session, database = 0) => String(sizeLimitOf(session, database).maxBytes),
    check: (value) => (Number.isSafeInteger(parseBytes(value)) ? null : "argument must be a memory value"),
    apply: () => undefined,
    limit: (value) => ({ maxBytes: parseBytes(value)! }),
  },
  "maxmemory-clients": fixed("0", "clients' buffers are bounded when a node starts: see kvorum serve --help"),
  "maxmemory-policy": {
    get: (session, database = 0) => sizeLimitOf(session, database).eviction,
    check: (value) =>
      evictionPolicyNamed(value.toLowerCase()) === undefined
        ? `argument(s) must be one of the following: ${EVICTION_POLICIES.join(", ")}`
        : null,
    apply: () => undefined,
    limit: (value) => ({ eviction: evictionPolicyNamed(value.toLowerCase())! }),
  },
  "min-replicas-to-write": fixed("0", DURABLE),
  "notify-keyspace-events": {
    get: ({ server }) => server.shared.notifications.flags,
    check(value) {
      const flags = canonicalFlags(value);
      if (flags === null) return UNKNOWN_CLASS;
      return /[mn]/.test(flags) ? "Kvorum does not support the classes m and n" : null;
    },
    apply: (value, { server }) => void (server.shared.notifications.flags = canonicalFlags(value)!),
    setting: (value) => ({
      type: "setting-change",
      name: "notifyKeyspaceEvents",
      value: canonicalFlags(value)!,
    }),
  },
  port: fixed(({ server }) => String(server.port)),
  "proto-max-bulk-len": option("maxBulkBytes", [MIB, UNLIMITED], 1, parseBytes),
  replicaof: fixed(""),
  requirepass: fixed("", USERS),
  save: fixed("", DURABLE),
  slaveof: fixed(""),
  "slowlog-log-slower-than": number(
    [-1, UNLIMITED],
    ({ server }) => server.shared.monitoring.slowlog.threshold,
    ({ server }, value) => (server.shared.monitoring.slowlog.threshold = value),
  ),
  "slowlog-max-len": number(
    [0, 10_000],
    ({ server }) => server.shared.monitoring.slowlog.limit,
    ({ server }, value) => (server.shared.monitoring.slowlog.limit = value),
  ),
  "tcp-keepalive": option("keepAlive", [0, 2_147_483], 1000),
  timeout: option("idleTimeout", [0, 2_147_483], 1000),
  "tracking-table-max-keys": number(
    [0, UNLIMITED],
    ({ server }) => server.shared.tracking.maxKeys,
    ({ server }, value) => (server.shared.tracking.maxKeys = value),
  ),
};

/**
 * Parameters of Redis' storage internals, with Redis' defaults. They have no effect that a client could
 * observe here.
 */
const HARMLESS: Readonly<Record<string, string>> = {
  "active-defrag-cycle-max": "25",
  "active-defrag-cycle-min": "1",
  "active-expire-effort": "1",
  activedefrag: "no",
  activerehashing: "yes",
  "auto-aof-rewrite-min-size": "67108864",
  "auto-aof-rewrite-percentage": "100",
  "busy-reply-threshold": "5000",
  "dynamic-hz": "yes",
  "hash-max-listpack-entries": "512",
  "hash-max-listpack-value": "64",
  "hash-max-ziplist-entries": "512",
  "hash-max-ziplist-value": "64",
  "hll-sparse-max-bytes": "3000",
  hz: "10",
  "latency-monitor-threshold": "0",
  "latency-tracking": "yes",
  "lazyfree-lazy-eviction": "no",
  "lazyfree-lazy-expire": "no",
  "lazyfree-lazy-server-del": "no",
  "lazyfree-lazy-user-del": "yes",
  "lazyfree-lazy-user-flush": "yes",
  "lfu-decay-time": "1",
  "lfu-log-factor": "10",
  "list-compress-depth": "0",
  "list-max-listpack-size": "-2",
  "list-max-ziplist-size": "-2",
  "lua-time-limit": "5000",
  "maxmemory-samples": "5",
  "rdb-save-incremental-fsync": "yes",
  rdbcompression: "yes",
  "repl-backlog-size": "1048576",
  "sanitize-dump-payload": "yes",
  "set-max-intset-entries": "512",
  "stop-writes-on-bgsave-error": "yes",
  "stream-node-max-bytes": "4096",
  "stream-node-max-entries": "100",
  "zset-max-listpack-entries": "128",
  "zset-max-listpack-value": "64",
  "zset-max-ziplist-entries": "128",
  "zset-max-ziplist-value": "64",
};

const harmless = (name: string, value: string): Parameter => ({
  get: ({ server }) => server.shared.accepted.get(name) ?? value,
  check(wanted) {
    if (value === "yes" || value === "no")
      return ["yes", "no"].includes(wanted.toLowerCase()) ? null : "argument must be 'yes' or 'no'";
    return parseBytes(wanted.replace(/^-/, "")) === undefined
      ? "argument couldn't be parsed into an integer"
      : null;
  },
  apply: (wanted, { server }) => void server.shared.accepted.set(name, wanted.toLowerCase()),
});

export const PARAMETERS: ReadonlyMap<string, Parameter> = new Map(
  [
    ...Object.entries(KNOWN),
    ...Object.entries(HARMLESS).map(([name, value]) => [name, harmless(name, value)] as const),
  ].toSorted(([a], [b]) => (a < b ? -1 : 1)),
);
