/** The lifecycle of a server's lease. */
import type { Registration } from "../../../api/types/directory/calls.ts";
import { BATCH, MAX_SERVERS, type ServerStatus } from "../../../api/types/directory/limits.ts";
import { binaryBytes } from "../../../core/bytes.ts";
import { rendezvousSeed } from "../../../core/placement/rendezvous.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { Failure } from "../../../core/reply.ts";
import { shown } from "../../engine/arguments/argument-reader.ts";
import { present } from "../../engine/keys/damage.ts";
import { refuse } from "../../engine/refusal.ts";
import { reviewBuckets } from "./buckets.ts";
import { type DirectoryState, NEVER } from "./directory.ts";
import { dropState } from "./ownership.ts";
import type { Server } from "./records.ts";

const fenced = (lease: number): never =>
  refuse(new Failure(`FENCED Lease ${lease} has ended: drop its keys and join again.`, "fenced"));

export const holderOf = (directory: DirectoryState, lease: number): Server =>
  directory.leased(lease) ?? fenced(lease);

export const serverNamed = (directory: DirectoryState, name: string): Server =>
  directory.named(name) ??
  refuse(new Failure(`UNKNOWNSERVER The directory has no server named ${shown(name)}.`, "unknown-server"));

export function setStatus(directory: DirectoryState, server: Server, status: ServerStatus): void {
  if (server.status === status || server.status === "replaced") return;
  if (server.status === "up") server.progressAt = directory.now;
  if (status === "up") server.reports = [];
  server.status = status;
  server.latest = directory.nextSerial();
  directory.noteServers();
  reviewBuckets(directory);
  if (status === "draining") keepSomeUp(directory);
}

/** Ends all shunning if no server is up: one that some clients reach is better than none. */
function keepSomeUp(directory: DirectoryState): void {
  if (directory.up().length > 0) return;
  for (const server of directory.members())
    if (server.status === "shunned") setStatus(directory, server, "up");
}

/** `lost`: the lease that this instance has given up on. */
export function join(directory: DirectoryState, registration: Registration, lost: number): Server {
  directory.create();
  const { root, now } = directory;
  const { name, instance, ttl } = registration;
  const old = directory.named(name);
  if (instance !== "" && old?.instance === instance && old.lease !== lost && old.isRevived !== true)
    return old;
  if (root.leases.length >= MAX_SERVERS)
    refuse(new Failure(`ERR A directory has at most ${MAX_SERVERS} servers.`, "too-large"));
  // The old process may still be at work, so its lease runs on.
  if (old !== undefined) setStatus(directory, old, "replaced");
  const lease = directory.nextSerial();
  root.leases.push(lease);
  root.due = Math.min(root.due, now + ttl);
  directory.noteServers();
  const server = directory.servers.add(lease, {
    ...registration,
    lease,
    seed: rendezvousSeed(binaryBytes(name)),
    status: "up",
    expiry: now + ttl,
    progressAt: 0,
    shunnedUntil: 0,
    latest: 0,
    seen: 0,
    keys: 0,
    load: 0,
    hot: [],
    reports: [],
  });
  reviewBuckets(directory);
  return server;
}

/** Since when the server has kept a key that it should have released. */
function owesSince(directory: DirectoryState, { lease, status, keys, progressAt }: Server): Millis {
  const [oldest] = directory.recalls.list(lease, 0, 1);
  const recalled = oldest === undefined ? NEVER : present(directory.ownerships.get(oldest.token).recall).at;
  return Math.min(recalled, status !== "up" && keys > 0 ? progressAt : NEVER);
}

/**
 * Renews a lease, unless the server is overdue in releasing a key: its renewals would stall the move for
 * ever. A granted lease is never shortened.
 */
export function renew(directory: DirectoryState, server: Server): void {
  if (server.isRevived === true) fenced(server.lease);
  const from = Math.min(directory.now, owesSince(directory, server) + server.handover);
  server.expiry = Math.max(server.expiry, from + server.ttl);
}

/**
 * Confirms the server's orders up to `cursor`. Any not cleared here are cleared by a later renewal, or with
 * their ownership.
 */
export function confirm(directory: DirectoryState, server: Server, cursor: number): void {
  if (cursor > server.latest) refuse(`${cursor} is not a cursor of this lease`);
  server.seen = Math.max(server.seen, cursor);
  for (const { serial, token } of directory.orders.list(server.lease, 0, 4 * BATCH)) {
    if (serial > server.seen) break;
    directory.orders.delete(server.lease, serial);
    dropState(directory, directory.ownerships.get(token));
  }
}

export function endLeases(directory: DirectoryState, servers: readonly Server[]): void {
  const { root } = directory;
  const leases = new Set(servers.map(({ lease }) => lease));
  root.leases = root.leases.filter((lease) => !leases.has(lease));
  root.ended.push(...leases);
  directory.noteServers();
  reviewBuckets(directory);
  keepSomeUp(directory);
  // After an outage of all servers, the first one back must not inherit every key.
  for (const server of servers) server.ended = directory.up().length > 0 ? "reassign" : "forget";
}
