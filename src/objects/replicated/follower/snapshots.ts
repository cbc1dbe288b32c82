/** Decides when a copy writes a snapshot, and writes it. */
import { encodeEntry, NO_REPORT } from "../../../api/objects/entry.ts";
import type { Kept, LogSpan } from "../../../api/objects/replicated.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { replay, type Replayed, replayFrom } from "../replica/loading.ts";
import type { Replica } from "../replica/replica.ts";
import { noticeOf, type CopySetup } from "../replica/setup.ts";
import { isFull, type Keeping, type Replaced, type Snapshot } from "../storage/store.ts";

export const DEFAULT_SNAPSHOT_EVERY = 1000;
const LARGE_BACKLOG_BYTES = 1024 * 1024;
/** A state up to this size is worth a snapshot when its copy is closed. */
export const SMALL_STATE_BYTES = 64 * 1024;
const IDLE_MS = 2000;
const MAX_IDLE_MS = 3_600_000;
const ENTRIES_PER_IDLE_SNAPSHOT = 500;
const MAX_IDLE_SNAPSHOTS = 16;
const NO_LOG: LogSpan = { calls: 0, entries: 0, bytes: 0 };
/** Where a repair may begin, oldest first, each with the kept snapshots that come after it. */
const ORIGINS = [
  ["beginning", ["older", "newer"]],
  ["older", ["newer"]],
  ["newer", []],
] as const;

/**
 * How far the backlog has come towards a snapshot, which is due at 1. A large state waits for a backlog in
 * proportion, so that snapshots cost a constant share of the calls.
 */
export function urgency(
  { backlog, size }: { readonly backlog: LogSpan; readonly size: number },
  snapshotEvery: number,
): number {
  const { calls, entries, bytes } = backlog;
  const byCount = Math.max(calls, entries) / snapshotEvery;
  const bySize = size <= SMALL_STATE_BYTES ? Infinity : (4 * bytes) / size;
  return Math.max(Math.min(byCount, bySize), bytes / Math.max(LARGE_BACKLOG_BYTES, size));
}

/** How long calls must pause before their last caller writes a snapshot. Each pause counts for less. */
export const idleDelay = (stateBytes: number, pauses: number): Millis =>
  Math.min(MAX_IDLE_MS, IDLE_MS * Math.max(1, stateBytes / SMALL_STATE_BYTES) * 8 ** pauses);

/**
 * Snapshots in pauses only keep what operators see fresh. A client's objects share a budget for them, which
 * their calls refill.
 */
export class IdleBudget {
  #snapshots = MAX_IDLE_SNAPSHOTS;

  earn(): void {
    this.#snapshots = Math.min(MAX_IDLE_SNAPSHOTS, this.#snapshots + 1 / ENTRIES_PER_IDLE_SNAPSHOT);
  }

  spend(): boolean {
    if (this.#snapshots < 1) return false;
    this.#snapshots--;
    return true;
  }
}

interface Writing {
  readonly replaced: Replaced;
  readonly snapshotEvery: number;
  /** Keeps nothing for repairs. */
  readonly isCompact: boolean;
}

/** The kept snapshots advance once the log since the newer one is as long as a backlog that is due. */
function keepingOf<T extends object>(
  { summary }: Replaced,
  { backlog, size }: Replica<T>,
  snapshotEvery: number,
): Keeping {
  const { calls, entries, bytes } = backlog;
  const before = summary?.sinceKept ?? NO_LOG;
  const sinceKept = {
    calls: before.calls + calls,
    entries: before.entries + entries,
    bytes: before.bytes + bytes,
  };
  return urgency({ backlog: sinceKept, size }, snapshotEvery) < 1
    ? { kind: "stay", sinceKept, discarded: [] }
    : { kind: "advance", sinceKept: { calls, entries, bytes } };
}

/** Throws `conflict` if the object has changed under it. */
export async function writeSnapshot<T extends object>(
  setup: CopySetup<T>,
  replica: Replica<T>,
  snapshot: Snapshot,
  { replaced, snapshotEvery, isCompact }: Writing,
): Promise<void> {
  const write = (keeping: Keeping): Promise<void> =>
    setup.store.replace(replaced, snapshot, replica.id, markerOf(setup, snapshot), keeping);
  try {
    if (!isCompact) return await write(keepingOf(replaced, replica, snapshotEvery));
  } catch (error) {
    if (!isFull(error)) throw error;
  }
  await write({ kind: "compact", sinceKept: NO_LOG });
}

/**
 * Makes this program's result of all calls that are still in the log the state of the object. Returns the
 * number of the first call that it ran.
 */
export async function overrule<T extends object>(setup: CopySetup<T>): Promise<number> {
  const { store } = setup;
  const replaced = await store.replaced();
  const { sinceKept = NO_LOG } = replaced.summary ?? {};
  // This run refuses a damaged object, such as one whose log does not belong to its snapshot.
  const current = await replay(setup, null);
  // Snapshots after the origin may be wrong, and a later repair must not begin with one.
  const write = async ({ replica, origin }: Replayed<T>, discarded: readonly Kept[]): Promise<number> => {
    const keeping = { kind: "stay", sinceKept, discarded } as const;
    const snapshot = replica.snapshot();
    if (snapshot !== null)
      await store.replace(replaced, snapshot, replica.id, markerOf(setup, snapshot), keeping);
    return (origin?.calls ?? 0) + 1;
  };
  for (const [origin, later] of ORIGINS) {
    const rerun = await replayFrom(setup, origin);
    if (rerun !== null) return write(rerun, later);
  }
  return write(current, []);
}

function markerOf<T extends object>(setup: CopySetup<T>, { version, calls, digest }: Snapshot): Uint8Array {
  const report = digest === undefined ? NO_REPORT : { first: calls, digests: [digest] };
  return encodeEntry(noticeOf(setup, "snapshot", version, report));
}
