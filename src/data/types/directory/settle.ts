/**
 * Time-driven changes of a directory. There are no timers: every write does a bounded part of the work, and
 * reads report when a write is needed.
 */
import { BATCH, BATCH_BYTES, MAX_DURATION_MS } from "../../../api/types/directory/limits.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { type DirectoryState, NEVER } from "./directory.ts";
import { keepDormant, reviewDormant } from "./outages.ts";
import { stateOf, vacate } from "./ownership.ts";
import { advanceTransfers, rebalance } from "./rebalance.ts";
import { PARKED } from "./records.ts";
import { endLeases, setStatus } from "./servers.ts";

function nextDue({ root, servers }: DirectoryState): Millis {
  return root.leases.reduce((due, lease) => {
    const { expiry, status, shunnedUntil } = servers.get(lease);
    return Math.min(due, expiry, status === "shunned" ? shunnedUntil : NEVER);
  }, NEVER);
}

/** Ends the leases and shunnings that are due. Runs before every write. */
export function expire(directory: DirectoryState): void {
  const { root, now } = directory;
  if (root.due > now) return;
  for (const server of directory.members())
    if (server.status === "shunned" && server.shunnedUntil <= now) setStatus(directory, server, "up");
  const lapsed = root.leases.filter((lease) => directory.leased(lease) === undefined);
  if (lapsed.length > 0) {
    endLeases(
      directory,
      lapsed.map((lease) => directory.servers.get(lease)),
    );
    keepDormant(directory, lapsed);
  }
  root.totals.expired += lapsed.length;
  root.due = nextDue(directory);
}

/** A lease whose ownerships can be cleared. */
function orphaned(directory: DirectoryState): number | undefined {
  const { root, owned } = directory;
  return root.ended[0] ?? (owned.count(PARKED) > 0 && directory.up().length > 0 ? PARKED : undefined);
}

/** Clears a bounded number of orphaned keys and continues rebalancing. Runs after every write. */
export function advance(directory: DirectoryState): void {
  const { root, now } = directory;
  reviewDormant(directory);
  for (let steps = BATCH / 2, bytes = 0; steps > 0 && bytes < BATCH_BYTES; steps--) {
    const lease = orphaned(directory);
    if (lease === undefined) break;
    const [first] = directory.owned.list(lease, 0, 1);
    if (first === undefined) directory.servers.delete(directory.servers.get(root.ended.shift()!).lease);
    else {
      const ownership = directory.ownerships.get(first.token);
      bytes += stateOf(directory, ownership)?.length ?? 0;
      vacate(directory, ownership);
    }
  }
  const { rebalanceEvery } = root.settings;
  if (rebalanceEvery > 0 && now >= root.rebalancedAt + rebalanceEvery && root.ended.length === 0)
    rebalance(directory);
  advanceTransfers(directory);
}

/**
 * Milliseconds until a write may have work to do. Uses the reader's clock, because log time stands still
 * without writes.
 */
export function dueIn(directory: DirectoryState): Millis {
  if (orphaned(directory) !== undefined) return 0;
  const clock = Math.floor(directory.context.clock);
  const due = directory.root.due > clock ? directory.root.due : nextDue(directory);
  return Math.max(0, Math.min(MAX_DURATION_MS, due - clock));
}
