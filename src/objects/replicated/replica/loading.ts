/** Builds a replica from the stored snapshot and the log. */
import { decodeEffectsEntry, type Effects } from "../../../api/objects/effects.ts";
import { decodeEntry, encodeEntry, type Entry } from "../../../api/objects/entry.ts";
import type { Kept } from "../../../api/objects/replicated.ts";
import type { LinkedEntry } from "../../../api/types/stream/linked.ts";
import { KvorumError } from "../../../core/errors.ts";
import { codeOf, damaged, MissingState, MissingVersion } from "../errors.ts";
import type { LogStore, Snapshot } from "../storage/store.ts";
import { recoverExtras } from "./old-data/receipts.ts";
import { Replica, type ReplicaOwner } from "./replica.ts";
import { noticeOf, requestOf, type CopySetup } from "./setup.ts";

/** Each attempt that fails has met a newer snapshot, or an object that was being replaced. */
const MAX_ATTEMPTS = 20;
const MAX_ATTEMPTS_PER_SNAPSHOT = 3;
/** How long a copy that cannot run the log waits for another one to write a snapshot. */
const HANDOVER_MS = 3000;
const MAX_HANDOVERS = 5;
const POLL_MS = 50;

export interface Replayed<T extends object> {
  readonly replica: Replica<T>;
  /** The snapshot from which it began. */
  readonly origin: Snapshot | null;
}

async function snapshotOf(store: LogStore, kept?: Kept): Promise<Snapshot | null> {
  const snapshot = await store.snapshot(kept);
  if (snapshot === null || snapshot.extras !== null) return snapshot;
  return { ...snapshot, extras: await recoverExtras(store, snapshot.entry) };
}

/** Without an owner it runs the calls as a repair does. */
export async function replay<T extends object>(
  { store, classes }: CopySetup<T>,
  owner: ReplicaOwner | null,
): Promise<Replayed<T>> {
  const tried: (string | undefined)[] = [];
  while (tried.length < MAX_ATTEMPTS) {
    const origin = await snapshotOf(store);
    const replica = new Replica(store.name, classes, origin, owner);
    const isWhole = await (owner === null ? runAgain(store, replica, []) : readOn(store, replica));
    if (isWhole && (!replica.isSuperseded || (await store.summary())?.entry === origin?.entry)) {
      // Any marker that differed belongs to no newer snapshot.
      replica.isSuperseded = replica.isOverwritten = false;
      return { replica, origin };
    }
    tried.push(origin?.entry);
    if (tried.filter((id) => id === origin?.entry).length >= MAX_ATTEMPTS_PER_SNAPSHOT)
      throw damaged(store.name, "its log does not reach back to its snapshot");
  }
  throw new KvorumError("overloaded", `The log of "${store.name}" grows faster than this copy applies it.`);
}

/**
 * Runs the log from an origin before the current snapshot, whatever effects it has stored. Returns null if the
 * origin is gone, or the program lacks the class of a version since then.
 */
export async function replayFrom<T extends object>(
  { store, classes }: CopySetup<T>,
  from: "beginning" | Kept,
): Promise<Replayed<T> | null> {
  const first = from === "beginning" ? await store.firstEntry() : null;
  const origin = from === "beginning" ? null : await snapshotOf(store, from);
  if (first === null && origin === null) return null;
  try {
    const replica = new Replica(store.name, classes, origin, null);
    return (await runAgain(store, replica, first === null ? [] : [first])) ? { replica, origin } : null;
  } catch (error) {
    if (error instanceof MissingVersion) return null;
    throw error;
  }
}

/** Returns false at a gap. */
async function readOn<T extends object>(store: LogStore, replica: Replica<T>): Promise<boolean> {
  for (;;) {
    const page = await store.entriesAfter(replica.id);
    if (page === null) return false;
    for (const entry of page.entries) replica.apply(entry);
    if (page.isLast) return true;
  }
}

/** As `readOn`, after `entries`, for a repair. It reads to the end first, since effects may follow their calls. */
async function runAgain<T extends object>(
  store: LogStore,
  replica: Replica<T>,
  entries: LinkedEntry[],
): Promise<boolean> {
  for (let isLast = false; !isLast;) {
    const page = await store.entriesAfter(entries.at(-1)?.id ?? replica.id);
    if (page === null) return false;
    entries.push(...page.entries);
    isLast = page.isLast;
  }
  // The first effects for a base count, and those for another base are stored only if they did not.
  const counted = new Map<string, Effects>();
  for (const { id, value } of entries) {
    const tried = value && decodeEntry(value)?.effects;
    if (tried) counted.set(id, tried);
    for (const [of, effects] of (value && decodeEffectsEntry(value))?.effects ?? [])
      if (counted.get(of)?.[0] !== effects[0]) counted.set(of, effects);
  }
  for (const entry of entries) replica.rerun(entry, counted.get(entry.id));
  return true;
}

/** Like `replay`, but asks the running copies for a snapshot if this program cannot follow the log. */
export async function load<T extends object>(setup: CopySetup<T>, owner: ReplicaOwner): Promise<Replica<T>> {
  const [own] = setup.classes;
  for (let handovers = 0; ; handovers++) {
    const { replica, origin } = await replay(setup, owner);
    const { obstacle } = replica;
    if (obstacle === null) return replica;
    const needsState = obstacle instanceof MissingVersion || obstacle instanceof MissingState;
    if (!needsState || handovers === MAX_HANDOVERS) throw obstacle;
    // While calls go on, every snapshot is behind at once. An upgrade ends them, and gets a last snapshot.
    if (handovers > 0 && replica.version < own.version) {
      // A migration that throws must fail here, while the old version is still in effect.
      replica.runner.migrated(own);
      await announce(setup, replica, noticeOf(setup, "calls", own.version));
    } else if (!replica.backlog.requested || handovers === 0)
      await announce(setup, replica, requestOf(setup));
    if (!(await isReplaced(setup, origin?.entry))) throw obstacle;
  }
}

async function announce<T extends object>(
  { store }: CopySetup<T>,
  { id }: Replica<T>,
  entry: Entry,
): Promise<void> {
  try {
    await store.append(id, { value: encodeEntry(entry) }, true);
  } catch (error) {
    // The next replay shows what has replaced the object, and a reader may get a snapshot unasked.
    if (codeOf(error) !== "conflict" && codeOf(error) !== "forbidden") throw error;
  }
}

async function isReplaced<T extends object>({ driver, store }: CopySetup<T>, entry: string | undefined) {
  for (const end = driver.clock.now() + HANDOVER_MS; driver.clock.now() < end; await driver.sleep(POLL_MS))
    if ((await store.summary())?.entry !== entry) return true;
  return false;
}
