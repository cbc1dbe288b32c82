/** The part of `/metrics` that is about directories. */
import { Counter, Gauge, type Registry } from "prom-client";
import { SERVER_STATUSES, type Total, TOTALS } from "../../api/types/directory/limits.ts";
import type { DirectoryInfo } from "../../api/types/directory/replies.ts";
import type { Access } from "../security/access.ts";
import { labelOf } from "./queue-metrics.ts";
import { type Survey, SURVEY_LIMITS } from "./survey.ts";

const TOTAL_HELP: Readonly<Record<Total, string>> = {
  assigned: "Keys that got their first owner.",
  moved: "Keys that their owner handed over.",
  orphaned: "Keys whose owner's lease ended without a handover. Drain servers before they stop.",
  forgotten: "Keys that were dropped from the directory.",
  expired: "Leases that ran out: servers die, stall, or do not reach the cluster.",
  shunned: "Times that a server was shunned because clients could not reach it.",
};

const COUNTS = [
  ["keys", "Keys in the directory. A directory is reported by the leader of its shard."],
  ["moving", "Keys that a move or a rebalancing has yet to bring to their next owner."],
  ["parked", "States that wait for a server to come up."],
] as const;

const OF_SERVERS = [
  ["keys", "Keys that the server owns."],
  ["load", "The load that the server has reported."],
  ["weight", "The weight of the server."],
  ["suspicion", "The weight of the reports of clients that cannot reach the server."],
] as const;

/** Registers them, and returns the function that sets them to what a caller may see. */
export function directoryMetrics(
  registry: Registry,
): (survey: Survey<DirectoryInfo>, access: Access) => void {
  const described = (name: string, help: string, ...labels: readonly string[]) => ({
    name: `kvorum_directory_${name}`,
    help,
    labelNames: ["keyspace", ...labels],
    registers: [registry],
  });
  const counts = COUNTS.map(([name, help]) => new Gauge(described(name, help, "directory")));
  const ofServers = OF_SERVERS.map(
    ([name, help]) => new Gauge(described(`server_${name}`, help, "directory", "server")),
  );
  const totals = TOTALS.map(
    (total) => new Counter(described(`${total}_total`, TOTAL_HELP[total], "directory")),
  );
  const statuses = new Gauge(
    described(
      "servers",
      "Servers in each status. With none up, new keys get no owner.",
      "directory",
      "status",
    ),
  );
  const incomplete = new Gauge(
    described(
      "metrics_incomplete",
      `1 if directories of the keyspace may be missing here: the node leads more than ${SURVEY_LIMITS.keys}, or a shard did not answer in time.`,
    ),
  );
  return (survey, access) => {
    for (const metric of [...counts, ...ofServers, ...totals, statuses, incomplete]) metric.reset();
    for (const keyspace of survey.incomplete) if (access.sees(keyspace)) incomplete.set({ keyspace }, 1);
    for (const { keyspace, key, stats } of survey.keys.filter((one) => access.sees(one.keyspace))) {
      const labels = { keyspace, directory: labelOf(key) };
      COUNTS.forEach(([name], i) => counts[i]!.set(labels, stats[name]));
      TOTALS.forEach((total, i) => totals[i]!.inc(labels, stats.totals[total]));
      for (const status of SERVER_STATUSES)
        statuses.set(
          { ...labels, status },
          stats.servers.filter((server) => server.status === status).length,
        );
      // A successor comes after the server that it replaces, and overwrites its figures.
      for (const server of stats.servers) {
        const own = { ...labels, server: labelOf(Buffer.from(server.name)) };
        OF_SERVERS.forEach(([name], i) => ofServers[i]!.set(own, server[name]));
      }
    }
  };
}
