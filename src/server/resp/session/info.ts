/** INFO: Redis' sections with this node's real numbers where they exist, and one of our own. */
import type { OrderedCommand, ServerContext, Session } from "../session.ts";
import { bulk, textOf } from "../values.ts";
import { describeDatabases } from "./info-keyspace.ts";
import { systemMemory } from "../../../io/world/process-memory.ts";
import { askSize, type Occupancy, sizeLimitOf } from "./size-limit.ts";
import { describeSystem } from "../../../io/world/platform/system.ts";
import { REDIS_VERSION } from "./version.ts";

type Fields = readonly (readonly [string, string | number])[];

const SECTIONS: Readonly<
  Record<string, (server: ServerContext, session: Session, keyspace: Occupancy) => Fields>
> = {
  server: serverSection,
  clients: clientsSection,
  memory: memorySection,
  persistence: persistenceSection,
  stats: statsSection,
  replication: replicationSection,
  cpu: cpuSection,
  commandstats: commandSection,
  errorstats: ({ shared }) =>
    Array.from(shared.monitoring.errors, ([word, count]) => [`errorstat_${word}`, `count=${count}`]),
  latencystats: latencySection,
  cluster: (_server, { cluster }) => [["cluster_enabled", cluster === null ? 0 : 1]],
  kvorum: kvorumSection,
};

const KEYSPACE = "keyspace";
const ALL = new Set(["all", "everything"]);
/** As in Redis, only told to those who ask for them, or for everything. */
const ON_DEMAND = new Set(["commandstats", "latencystats"]);
const PERCENTILES = [50, 99, 99.9];

export const INFO: OrderedCommand = {
  kind: "ordered",
  name: "info",
  syntax: "[section ...]",
  besideCommit: true,
  arity: -1,
  group: "server",
  since: "1.0.0",
  summary: "Reports this node's state and counters",
  flags: ["loading", "stale"],
  run(session, args, done, database) {
    const { server } = session;
    const wanted = new Set(args.map((arg) => textOf(arg).toLowerCase()));
    const everything = [...wanted].some((name) => ALL.has(name));
    const usual = everything || wanted.size === 0 || wanted.has("default");
    const isWanted = (name: string): boolean =>
      wanted.has(name) || (ON_DEMAND.has(name) ? everything : usual);
    const report = (keyspace: Occupancy): void => {
      const texts = Object.entries(SECTIONS)
        .filter(([name]) => isWanted(name))
        .map(([name, fields]) => section(name, fields(server, session, keyspace)));
      const finish = (): void => done(bulk(texts.join("\r\n")));
      if (!isWanted(KEYSPACE)) {
        finish();
        return;
      }
      describeDatabases(session, (fields) => {
        texts.push(section(KEYSPACE, fields));
        finish();
      });
    };
    if (isWanted("memory")) askSize(session, database, report);
    else report({ ...sizeLimitOf(session, database), size: null });
  },
};

/** The sections that scripts get, as binary strings. Counting keys would have to wait for other shards. */
export function sectionsForScripts(
  session: Session,
  database: number,
): (readonly [name: string, text: string])[] {
  const keyspace: Occupancy = { ...sizeLimitOf(session, database), size: null };
  return Object.entries(SECTIONS)
    .filter(([name]) => !ON_DEMAND.has(name))
    .map(([name, fields]) => [name, textOf(bulk(section(name, fields(session.server, session, keyspace))))]);
}

function section(name: string, fields: Fields): string {
  const title = name === "cpu" ? "CPU" : name[0]!.toUpperCase() + name.slice(1);
  return `# ${title}\r\n${fields.map(([field, value]) => `${field}:${value}\r\n`).join("")}`;
}

function serverSection(server: ServerContext, { cluster }: Session): Fields {
  const status = server.node.status();
  const uptime = Math.floor(status.uptimeMilliseconds / 1000);
  return [
    ["redis_version", REDIS_VERSION],
    ["redis_mode", cluster === null ? "standalone" : "cluster"],
    ["os", describeSystem()],
    ["arch_bits", 64],
    ["process_id", process.pid],
    ["run_id", (status.cluster ?? "").padEnd(40, "0")],
    ["tcp_port", server.port],
    ["server_time_usec", Date.now() * 1000],
    ["uptime_in_seconds", uptime],
    ["uptime_in_days", Math.floor(uptime / 86_400)],
    ["executable", process.execPath],
    ["config_file", ""],
    ["kvorum_version", status.version],
    ["node_version", process.version],
  ];
}

function clientsSection({ clients, stats, options, shared }: ServerContext): Fields {
  const all = [...clients.values()];
  return [
    ["connected_clients", stats.connections],
    ["cluster_connections", 0],
    ["maxclients", options.maxConnections],
    ["blocked_clients", all.filter(({ isBlocked }) => isBlocked).length],
    ["tracking_clients", all.filter(({ tracker }) => tracker !== null).length],
    ["pubsub_clients", all.filter(({ subscriber }) => subscriber.count > 0).length],
    ["watching_clients", all.filter(({ watching }) => watching > 0).length],
    ["client_buffered_bytes", stats.bufferedBytes],
    ["slow_clients_closed", stats.slowClientsClosed],
    ["idle_clients_closed", stats.idleClientsClosed],
    ["scan_cursors", shared.cursors.size],
  ];
}

/** Dashboards divide `used_memory` by `maxmemory`, so under a limit it is the size that the limit counts. */
function memorySection(server: ServerContext, _session: Session, keyspace: Occupancy): Fields {
  const memory = server.shared.usage.sampleMemory();
  const { used, peak } = keyspace.size ?? memory;
  const { maxBytes, eviction } = keyspace;
  const inBytes = (name: string, bytes: number): Fields => [
    [name, bytes],
    [`${name}_human`, human(bytes)],
  ];
  return [
    ...inBytes("used_memory", used),
    ...inBytes("used_memory_rss", memory.rss),
    ...inBytes("used_memory_peak", peak),
    ["used_memory_peak_perc", `${(peak === 0 ? 100 : (100 * used) / peak).toFixed(2)}%`],
    ...inBytes("total_system_memory", systemMemory()),
    ...inBytes("maxmemory", maxBytes),
    ["maxmemory_policy", eviction],
    ["mem_fragmentation_ratio", (memory.rss / memory.used).toFixed(2)],
    ["mem_fragmentation_bytes", memory.rss - memory.used],
    ["mem_clients_normal", server.stats.bufferedBytes],
    ["heap_bytes", memory.used],
    ["overlay_bytes", server.node.status().storage.overlayBytes],
  ];
}

function human(bytes: number): string {
  let value = bytes;
  for (const unit of ["B", "K", "M"]) {
    if (value < 1024) return `${value.toFixed(unit === "B" ? 0 : 2)}${unit}`;
    value /= 1024;
  }
  return `${value.toFixed(2)}G`;
}

function persistenceSection(server: ServerContext): Fields {
  const { obstacle, storage } = server.node.status();
  const starting = obstacle?.problem === "starting";
  return [
    // Clients wait and ask again while this says 1.
    ["loading", starting ? 1 : 0],
    ...(starting ? ([["loading_eta_seconds", 1]] as const) : []),
    ["async_loading", 0],
    ["rdb_changes_since_last_save", 0],
    ["rdb_bgsave_in_progress", 0],
    // As LASTSAVE: every acknowledged write is durable.
    ["rdb_last_save_time", Math.floor(Date.now() / 1000)],
    ["rdb_last_bgsave_status", "ok"],
    ["aof_enabled", 1],
    ["aof_rewrite_in_progress", 0],
    ["aof_last_write_status", storage.healthy ? "ok" : "err"],
    ["aof_current_size", storage.logBytes],
  ];
}

function statsSection({ node, clients, shared, stats, rates }: ServerContext): Fields {
  const { channels, patterns } = node.channels.describe();
  const prefixes = new Set([...clients.values()].flatMap(({ tracker }) => tracker?.settings.prefixes ?? []));
  return [
    ["total_connections_received", stats.totalConnections],
    ["total_commands_processed", stats.commands],
    ["tracking_total_keys", shared.tracking.keys],
    ["tracking_total_items", shared.tracking.items],
    ["tracking_total_prefixes", prefixes.size],
    ["instantaneous_ops_per_sec", Math.round(rates.commands)],
    ["total_net_input_bytes", stats.bytesIn],
    ["total_net_output_bytes", stats.bytesOut],
    ["instantaneous_input_kbps", (rates.bytesIn / 1024).toFixed(2)],
    ["instantaneous_output_kbps", (rates.bytesOut / 1024).toFixed(2)],
    ["rejected_connections", stats.rejectedConnections],
    ["total_error_replies", stats.errors],
    ["redirects", stats.redirects],
    ["protocol_errors", stats.protocolErrors],
    ...shared.usage.keyCounts(),
    ["evicted_clients", stats.slowClientsClosed],
    ["pubsub_channels", channels],
    ["pubsub_patterns", patterns],
  ];
}

function commandSection({ shared }: ServerContext): Fields {
  return Array.from(shared.monitoring.commands, ([name, { calls, microseconds, rejected, failed }]) => {
    const each = calls === 0 ? 0 : microseconds / calls;
    const times = `usec=${Math.round(microseconds)},usec_per_call=${each.toFixed(2)}`;
    return [`cmdstat_${name}`, `calls=${calls},${times},rejected_calls=${rejected},failed_calls=${failed}`];
  });
}

function latencySection({ shared }: ServerContext): Fields {
  const measured = [...shared.monitoring.commands].filter(([, { latency }]) => latency.total > 0);
  return measured.map(([name, { latency }]) => [
    `latency_percentiles_usec_${name}`,
    PERCENTILES.map((percent) => `p${percent}=${latency.percentile(percent).toFixed(3)}`).join(","),
  ]);
}

/** To Redis clients every node is a master: it takes reads and writes of any key. */
function replicationSection(server: ServerContext): Fields {
  const { cluster, replicas } = server.node.status();
  return [
    ["role", "master"],
    ["connected_slaves", 0],
    ["master_failover_state", "no-failover"],
    ["master_replid", (cluster ?? "").padEnd(40, "0")],
    ["master_repl_offset", replicas.reduce((sum, { appliedIndex }) => sum + appliedIndex, 0)],
  ];
}

function cpuSection(): Fields {
  const { user, system } = process.cpuUsage();
  return [
    ["used_cpu_sys", (system / 1e6).toFixed(6)],
    ["used_cpu_user", (user / 1e6).toFixed(6)],
  ];
}

function kvorumSection(server: ServerContext): Fields {
  const status = server.node.status();
  const { replicas, nodes } = status;
  return [
    ["kvorum_version", status.version],
    ["kvorum_cluster", status.cluster ?? ""],
    ["kvorum_node", status.name],
    ["kvorum_ready", status.ready ? 1 : 0],
    ...(status.waiting === null ? [] : ([["kvorum_waiting_for", status.waiting.reason]] as const)),
    ["kvorum_nodes", nodes.length],
    ["kvorum_nodes_up", nodes.filter(({ up }) => up).length],
    ["kvorum_keyspaces", status.keyspaces.length],
    ["kvorum_replicas", replicas.length],
    ["kvorum_replicas_leading", replicas.filter(({ role }) => role === "leader").length],
    ["kvorum_replicas_failed", replicas.filter(({ failed }) => failed !== null).length],
    ["kvorum_storage", status.storage.problem ?? "ok"],
    ["kvorum_loop_lag_ms", status.loopLagMilliseconds],
  ];
}
