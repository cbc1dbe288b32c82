/**
 * Leases that run out while no server is heard from (SPEC.md, D9). The cluster may have been down, so they
 * become dormant: their ownerships stay until a look-up needs them, and the servers can resume them.
 */
import type { Registration } from "../../../api/types/directory/calls.ts";
import { MAX_SERVERS } from "../../../api/types/directory/limits.ts";
import { type DirectoryState, NEVER } from "./directory.ts";
import type { Server } from "./records.ts";
import { SINCE } from "../../../core/versions.ts";

/** Called for leases that were just ended because they had run out. */
export function keepDormant(directory: DirectoryState, lapsed: readonly number[]): void {
  const { root, now, context } = directory;
  if (context.clusterVersion < SINCE.resumedLeases) return;
  // Servers renew at least twice within a lease.
  if (directory.up().some(({ expiry, ttl }) => expiry - now > ttl / 2)) return;
  // A server is recognized by its instance.
  const kept = new Set(lapsed.filter((lease) => directory.servers.get(lease).instance !== ""));
  if (kept.size === 0) return;
  root.ended = root.ended.filter((lease) => !kept.has(lease));
  const leases = [...(root.dormant?.leases ?? []), ...kept];
  root.ended.push(...leases.splice(0, leases.length - MAX_SERVERS));
  root.dormant = { leases, until: NEVER };
}

/** Gives up on the dormant leases once other servers have been up for as long as they would last. */
export function reviewDormant(directory: DirectoryState): void {
  const { root, now, servers } = directory;
  const { dormant } = root;
  if (dormant === undefined) return;
  if (dormant.until <= now) {
    root.ended.push(...dormant.leases);
    delete root.dormant;
  } else if (dormant.until === NEVER && directory.up().length > 0)
    dormant.until = now + Math.max(...dormant.leases.map((lease) => servers.get(lease).ttl));
}

/**
 * Before a server joins with RESUME. If it has outlived a dormant lease, the others probably have too. So all
 * of them run once more, and the first server that is back does not get their keys.
 */
export function resume(directory: DirectoryState, { name, instance }: Registration): void {
  const { root, now, servers } = directory;
  const isOwn = (server: Server): boolean =>
    instance !== "" && server.instance === instance && server.name === name;
  const dormant = root.dormant?.leases.map((lease) => servers.get(lease)) ?? [];
  if (dormant.some(isOwn)) revive(directory, dormant);
  const own = directory.named(name);
  if (own === undefined || !isOwn(own)) return;
  delete own.isRevived;
  own.expiry = Math.max(own.expiry, now + own.ttl);
}

function revive(directory: DirectoryState, dormant: readonly Server[]): void {
  const { root, now } = directory;
  const instances = new Map(directory.members().map(({ name, instance }) => [name, instance]));
  // The newest lease of a name has replaced the others.
  for (const server of dormant.toSorted((a, b) => b.lease - a.lease)) {
    const successor = instances.get(server.name);
    // Each server needs room for its next lease too.
    if ((successor ?? server.instance) !== server.instance || root.leases.length >= MAX_SERVERS - 1) {
      root.ended.push(server.lease);
      continue;
    }
    if (successor !== undefined) server.status = "replaced";
    instances.set(server.name, server.instance);
    delete server.ended;
    server.isRevived = true;
    server.expiry = now + server.ttl;
    server.progressAt = now;
    root.leases.push(server.lease);
  }
  delete root.dormant;
  root.leases.sort((a, b) => a - b);
  root.due = now;
  directory.noteServers();
}

/** The later lease of the same process, to which it hands back the keys of this one. */
export function successorOf(
  directory: DirectoryState,
  { status, name, instance }: Server,
): number | undefined {
  if (status !== "replaced" || instance === "" || directory.context.clusterVersion < SINCE.resumedLeases)
    return undefined;
  const successor = directory.named(name);
  return successor?.instance === instance ? successor.lease : undefined;
}
