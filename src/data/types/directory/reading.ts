/** Read views of a directory, for servers, clients and operators. */
import { BATCH, BATCH_BYTES } from "../../../api/types/directory/limits.ts";
import type {
  Changes,
  DirectoryInfo,
  DirectoryServer,
  Lease,
  Order,
  Orders,
  Owner,
  Placement,
  PlacementPage,
  Placements,
  ServerInfo,
} from "../../../api/types/directory/replies.ts";
import { binaryString } from "../../../core/bytes.ts";
import { Failure, OK, type Reply } from "../../../core/reply.ts";
import { bucketHolder, implicitKeysOf } from "./buckets.ts";
import type { DirectoryState } from "./directory.ts";
import { stateOf } from "./ownership.ts";
import { moving } from "./rebalance.ts";
import { PARKED, type Server } from "./records.ts";
import { suspicions } from "./reports.ts";
import { dueIn } from "./settle.ts";

export function placement(directory: DirectoryState, key: string): Placement {
  const ownerships = directory.ownershipsOf(key);
  const owners: Owner[] = [];
  for (const { lease, token, owners: count } of ownerships) {
    const server = directory.leased(lease);
    if (server === undefined) continue;
    owners.push({ name: server.name, url: server.url, zone: server.zone, lease, token, shared: count > 1 });
  }
  const holder = ownerships.length === 0 ? bucketHolder(directory, key) : undefined;
  if (holder !== undefined) return { key, owners, moving: false, holder: holder.name };
  return { key, owners, moving: ownerships.some(({ recall }) => recall !== undefined) };
}

export const placements = (directory: DirectoryState, keys: Iterable<string>): Placements => ({
  version: directory.root.version,
  keys: Array.from(keys, (key) => placement(directory, key)),
});

export const leaseOf = ({ now }: DirectoryState, { lease, expiry, latest }: Server): Lease => ({
  lease,
  ttl: expiry - now,
  latest,
});

const listed = ({ name, url, zone, lease, weight, status }: Server): DirectoryServer => ({
  name,
  url,
  zone,
  lease,
  weight,
  status,
});

export function serverInfo(
  directory: DirectoryState,
  server: Server,
  suspicion = suspicions(directory),
): ServerInfo {
  const { keys, load, expiry } = server;
  const implicit = implicitKeysOf(server);
  return {
    ...listed(server),
    keys: keys + implicit,
    ...(implicit > 0 && { implicit }),
    load,
    ttl: expiry - directory.now,
    suspicion: suspicion(server),
  };
}

export function info(directory: DirectoryState): DirectoryInfo {
  const { version, keys, settings, totals } = directory.root;
  const suspicion = suspicions(directory);
  const servers = directory.members().map((server) => serverInfo(directory, server, suspicion));
  return {
    version,
    keys: servers.reduce((sum, { implicit = 0 }) => sum + implicit, keys),
    moving: moving(directory),
    parked: directory.owned.count(PARKED),
    servers,
    settings,
    totals,
  };
}

export function ordersAfter(directory: DirectoryState, server: Server, after: number): Orders {
  const orders: Order[] = [];
  let cursor = server.latest;
  let bytes = 0;
  for (const { serial, token } of directory.orders.list(server.lease, Math.max(after, server.seen), BATCH)) {
    const ownership = directory.ownerships.get(token);
    const action = serial === token ? "acquire" : "release";
    const state = action === "acquire" ? (stateOf(directory, ownership) ?? null) : null;
    orders.push({ action, key: ownership.key, token, owners: ownership.owners, state });
    bytes += state?.length ?? 0;
    if (orders.length < BATCH && bytes < BATCH_BYTES) continue;
    cursor = serial;
    break;
  }
  const { status, bucket } = server;
  return { cursor, status, orders, dueIn: dueIn(directory), ...(bucket && { bucket }) };
}

export function changesAfter(directory: DirectoryState, after: number): Changes {
  const { changes, root } = directory;
  const behind = root.version - after;
  const reset = behind < 0 || behind > changes.size;
  const count = reset ? 0 : Math.min(behind, BATCH);
  const keys = new Set<string>();
  for (let at = changes.at(changes.size - behind), left = count; left > 0; left--, at.move(1))
    keys.add(binaryString(at.value()));
  keys.delete("");
  return {
    cursor: reset ? root.version : after + count,
    reset,
    ...placements(directory, keys),
    servers: reset || root.serversVersion > after ? directory.members().map(listed) : null,
    dueIn: dueIn(directory),
  };
}

/** Server by server, so a shared key comes once for each owner. */
export function keysAfter(
  directory: DirectoryState,
  servers: readonly Server[],
  [lastLease, lastToken]: readonly [number, number],
  count: number,
): PlacementPage {
  const keys: Placement[] = [];
  for (const { lease } of servers) {
    if (lease < lastLease) continue;
    for (const { token } of directory.owned.list(lease, lease === lastLease ? lastToken : 0, count)) {
      keys.push(placement(directory, directory.ownerships.get(token).key));
      if (keys.length === count) return { keys, cursor: `${lease}-${token}` };
    }
  }
  return { keys, cursor: null };
}

/** LOCK.CHECK of a directory. */
export function checkToken(directory: DirectoryState, token: number): Reply {
  const ownership = directory.ownerships.find(token);
  if (ownership === undefined || directory.leased(ownership.lease) === undefined)
    return new Failure(`FENCED Token ${token} owns no key of the directory.`, "fenced");
  if (ownership.owners === 1) return OK;
  return new Failure(`FENCED Token ${token} is of a shared key, whose owners only read.`, "fenced");
}
