/** Weighs clients' reports of unreachable servers. */
import type { DirectoryState } from "./directory.ts";
import type { Report, Server } from "./records.ts";
import { setStatus } from "./servers.ts";

/** Reports kept per server; the oldest are dropped. */
const MAX_REPORTS = 32;

const recent = ({ now, root }: DirectoryState, { reports }: Server): Report[] =>
  reports.filter(({ at }) => at + root.settings.shunFor > now);

/**
 * The weight of the reports against each server. A client that blames n servers counts 1/n against each,
 * since the fault is probably its own. Clients in one zone share a network, so all but the heaviest count
 * half.
 */
export function suspicions(directory: DirectoryState): (server: Server) => number {
  const blamed = new Map<string, number>();
  for (const server of directory.up())
    for (const { reporter } of recent(directory, server))
      blamed.set(reporter, (blamed.get(reporter) ?? 0) + 1);
  return (server) => {
    const weightiest = new Map<string, number>();
    let sum = 0;
    for (const { reporter, zone } of recent(directory, server)) {
      const weight = 1 / (blamed.get(reporter) ?? 1);
      weightiest.set(zone, Math.max(weight, weightiest.get(zone) ?? 0));
      sum += weight;
    }
    for (const weight of weightiest.values()) sum += weight;
    return sum / 2;
  };
}

export function withdraw(directory: DirectoryState, server: Server, reporter: string): void {
  server.reports = recent(directory, server).filter((other) => other.reporter !== reporter);
}

export function report(directory: DirectoryState, server: Server, reporter: string, zone: string): void {
  const { root, now } = directory;
  const { shunAt, shunFor } = root.settings;
  withdraw(directory, server, reporter);
  server.reports = [...server.reports, { reporter, zone: zone.toLowerCase(), at: now }].slice(-MAX_REPORTS);
  if (server.status !== "up" || shunAt === 0 || suspicions(directory)(server) < shunAt) return;
  // Whatever clients say, at least half of the servers stay.
  const shunned = directory.members().filter(({ status }) => status === "shunned").length;
  if (shunned + 1 > directory.up().length - 1) return;
  setStatus(directory, server, "shunned");
  server.shunnedUntil = now + shunFor;
  root.due = Math.min(root.due, server.shunnedUntil);
  root.totals.shunned++;
}
