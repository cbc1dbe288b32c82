/** Decides when a copy writes a snapshot, and writes it (SPEC.md, S1 to S4). */
import { precedes } from "../../../api/types/stream/linked.ts";
import type { Millis } from "../../../core/machine.ts";
import { encodeEntry, NO_REPORT } from "../../../api/objects/entry.ts";
import { diverged } from "./errors.ts";
import { replay, type Site } from "./loading.ts";
import type { Replica } from "./replica.ts";

export const DEFAULT_SNAPSHOT_EVERY = 1000;
const LARGE_BACKLOG_BYTES = 1024 * 1024;
/** A state up to this size is worth a snapshot whenever calls pause. */
export const SMALL_STATE_BYTES = 64 * 1024;
const IDLE_MS = 2000;

/**
 * How far the backlog has come towards a snapshot, which is due at 1. A large state waits for a backlog in
 * proportion, so that snapshots cost a constant share of the calls.
 */
export function urgency<T extends object>({ backlog, state }: Replica<T>, snapshotEvery: number): number {
  const { calls, entries, bytes } = backlog;
  const byCount = Math.max(calls, entries) / snapshotEvery;
  const bySize = state.size <= SMALL_STATE_BYTES ? Infinity : (4 * bytes) / state.size;
  return Math.max(Math.min(byCount, bySize), bytes / Math.max(LARGE_BACKLOG_BYTES, state.size));
}

/** How long calls must pause before their last caller writes a snapshot. */
export const idleDelay = (stateBytes: number): Millis =>
  IDLE_MS * Math.max(1, stateBytes / SMALL_STATE_BYTES);

interface Writing {
  /** The entry with which the snapshot ends. */
  readonly until: string;
  /** Runs last before the write. Returns a recent entry of the same log, or null to give up. */
  readonly confirm: () => Promise<string | null>;
}

/**
 * Writes what a new copy would compute, by running the calls again from the stored snapshot. Throws
 * `diverged` if `live` got another result, and `conflict` if the object has changed under it.
 */
export async function writeSnapshot<T extends object>(
  site: Site<T>,
  live: Replica<T>,
  { until, confirm }: Writing,
): Promise<void> {
  const { store } = site;
  const replaced = await store.replaced();
  if (replaced.summary !== null && !precedes(replaced.summary.entry, until)) return;
  const again = await replay(site, { until });
  if (again.id !== until) return;
  const after = await confirm();
  if (after === null) return;
  const differing = live.digests.differenceFrom(again.digests);
  if (differing !== null) throw diverged(store.name, differing, "a second run of the same calls");
  await store.replace(replaced, again.snapshot(), after, markerOf(site, again));
}

/** Makes this program's result of all calls so far the state of the object. */
export async function overrule<T extends object>(site: Site<T>): Promise<void> {
  const { store } = site;
  const replaced = await store.replaced();
  const replica = await replay(site, { overrules: true });
  if (replica.version > 0)
    await store.replace(replaced, replica.snapshot(), replica.id, markerOf(site, replica));
}

function markerOf<T extends object>({ writer }: Site<T>, { version, digests }: Replica<T>): Uint8Array {
  const { first, digests: list } = digests.report();
  // Without a digest, the report still says with which call the snapshot ends.
  const report = list.length > 0 ? { first, digests: list } : { ...NO_REPORT, first: digests.calls + 1 };
  return encodeEntry({ kind: "snapshot", version, writer, sequence: 0, report, calls: [] });
}
