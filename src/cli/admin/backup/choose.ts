/** Selects a backup from a directory, and the point in time after it to restore. */
import type { RestoreRun } from "../../../node/catalog/state.ts";
import { BackupError, unlessMissing } from "../../../server/backup/errors.ts";
import { inheritanceOf, lineageOf } from "../../../server/backup/repository/successors.ts";
import { type Manifest, stampOf, timeText } from "../../../server/backup/repository/manifest.ts";
import type { Outlines } from "../../../server/backup/repository/outlines.ts";
import { type Pin, PIN_LIFETIME_MS } from "../../../server/backup/repository/pins.ts";
import type { Repository } from "../../../server/backup/repository/repository.ts";
import { CliError } from "../../shared/failure.ts";
import { timeOf } from "./times.ts";

const LIST = "`kvorum backup list` shows the backups.";
const MAX_CHOICES = 3;

export interface Point {
  readonly manifest: Manifest;
  /** The time of the backup, or a point in its log. */
  readonly time: number;
  /** Milliseconds by which `time` precedes the requested time. */
  readonly shortfall: number;
  /** No changes were being recorded at the requested time. */
  readonly isInGap: boolean;
}

/**
 * The point of an unfinished restore, which its command continues although "10m ago" has moved on and newer backups
 * may exist. Once its pin has expired, the same command is more likely to mean another restore.
 */
export async function pointOfRun(repository: Repository, run: RestoreRun | undefined): Promise<Point | null> {
  if (run === undefined || Date.now() - run.startedAt > PIN_LIFETIME_MS) return null;
  if (!(await repository.ids()).includes(run.backup)) return null;
  return { manifest: await repository.manifest(run.backup), time: run.time, shortfall: 0, isInGap: false };
}

/** A backup, and the last moment of it that may be chosen. */
interface Candidate {
  readonly manifest: Manifest;
  readonly outlines: Outlines;
  /** The last moment up to the limit, and the last of those that has the keyspaces. */
  readonly last: number;
  /** Whether the log goes on from `last` at its usual pace. */
  readonly goesOn: boolean;
  readonly time: number;
}

/** If no keyspaces are given, a backup of the whole cluster is preferred. `limit`: null for the backup itself. */
async function newestWith(
  repository: Repository,
  ids: readonly string[],
  keyspaces: readonly string[],
  limit: number | null,
): Promise<Candidate | undefined> {
  const candidateOf = async (manifest: Manifest): Promise<Candidate | undefined> => {
    const log = limit === null ? null : repository.changes(manifest);
    const { moment: last, goesOn } = (await log?.seek(limit!)) ?? { moment: manifest.time, goesOn: false };
    const outlines = await repository.outlines(manifest, last);
    const time = await outlines.lastWith(keyspaces, last);
    return time === null ? undefined : { manifest, outlines, last, goesOn, time };
  };
  let partial: Manifest | undefined;
  for (const id of ids.toReversed()) {
    const manifest = await repository.manifest(id);
    const isListed = keyspaces.every((name) => manifest.keyspaces.some(({ spec }) => spec.name === name));
    if (!manifest.whole && keyspaces.length === 0) partial ??= manifest;
    else if (isListed || (manifest.whole && manifest.hasOutlines === true)) {
      const candidate = await candidateOf(manifest);
      if (candidate !== undefined) return candidate;
    }
  }
  return partial && candidateOf(partial);
}

/**
 * The last moment up to `at` that has the keyspaces. Damage to later manifests does not matter. `isNeeded`: whether
 * keys of a keyspace will be restored.
 */
export async function choosePoint(
  repository: Repository,
  keyspaces: readonly string[],
  at: string | undefined,
  isNeeded = (name: string): boolean => keyspaces.length === 0 || keyspaces.includes(name),
): Promise<Point> {
  // If the user names a time or an id, order the backups by date.
  const ids = at === undefined ? await repository.idsInSureOrder() : (await repository.ids()).sort();
  const isId = at !== undefined && ids.includes(at);
  const limit = at === undefined || isId ? null : timeOf(at, Date.now());
  const candidates = isId ? [at] : ids.filter((id) => limit === null || id.split("-")[0]! <= stampOf(limit));
  if (candidates.length === 0) {
    const oldest = await repository.manifest(ids[0]!);
    throw new CliError(
      `nothing is kept from ${timeText(limit!)}: the oldest backup is of ${timeText(oldest.time)}`,
      LIST,
    );
  }
  const found = await newestWith(repository, candidates, keyspaces, isId ? null : (limit ?? Infinity));
  if (found === undefined) {
    const none = isId ? `${at} lacks` : `no backup ${limit === null ? "" : `up to ${timeText(limit)} `}has`;
    throw new CliError(`${none} "${keyspaces.join('" and "')}"`, LIST);
  }
  const { manifest, outlines, last } = found;
  if (
    (limit ?? last) > last &&
    candidates.length === ids.length &&
    last === (await repository.momentUpTo(manifest, Infinity))
  )
    throw new CliError(
      `changes are kept up to ${timeText(last)}, not ${timeText(limit!)}`,
      "Leave out --at to use that moment. `kvorum backup --follow` keeps the changes between backups.",
    );
  // An earlier moment may be from before one of the keyspaces was created.
  const best = await outlines.bestFor(isNeeded, found.time);
  const time = (await outlines.lastWith(keyspaces, best)) === best ? best : found.time;
  const shortfall = (limit ?? time) - time;
  return { manifest, time, shortfall, isInGap: shortfall > 0 && (time < last || !found.goesOn) };
}

/**
 * After a total loss, a schedule that still runs backs up the empty replacement within seconds. Returns the last
 * moments with these keyspaces of the clusters before `newest`, latest first, unless it has got the needed ones.
 */
export async function endsOfEarlierClusters(
  repository: Repository,
  newest: Manifest,
  keyspaces: readonly string[],
  isNeeded: (name: string) => boolean,
): Promise<number[]> {
  const isInherited = await inheritanceOf(repository.storage, newest);
  const ends: number[] = [];
  const idsOf = await repository.idsByCluster();
  const began = idsOf.get(newest.cluster)?.toSorted()[0] ?? newest.id;
  for (const [cluster, ids] of idsOf) {
    // One that was first backed up later ran beside it.
    if (lineageOf(newest).includes(cluster) || ids.every((id) => id > began)) continue;
    try {
      const found = await newestWith(repository, ids, keyspaces, Infinity);
      if (found === undefined || found.time >= newest.time) continue;
      const needed = await found.outlines.at(found.time, isNeeded);
      if (![...needed.keys()].every(isInherited)) ends.push(found.time);
    } catch (error) {
      // Damage to another backup must not prevent a restore.
      if (!(error instanceof BackupError)) throw error;
    }
  }
  return ends.sort((a, b) => b - a);
}

/**
 * A time cannot choose between clusters that ran side by side, such as production and its copy for staging. Throws if
 * the backup is not the target's own, and its cluster has such a neighbour in this place.
 */
export async function refuseNeighbours(
  repository: Repository,
  chosen: Manifest,
  target: string,
): Promise<void> {
  if (chosen.cluster === target) return;
  const idsOf = await repository.idsByCluster();
  // Ids begin with their time.
  const own = (idsOf.get(chosen.cluster) ?? [chosen.id]).toSorted();
  for (const [cluster, unsorted] of idsOf) {
    const ids = unsorted.toSorted();
    const hasEnded = cluster !== target && ids.at(-1)! < own[0]!;
    if (lineageOf(chosen).includes(cluster) || hasEnded || ids[0]! > own.at(-1)!) continue;
    throw new CliError(
      "this place has backups of two clusters that ran side by side, so it is unclear which is meant; nothing was restored",
      `Add --at ${chosen.id} for cluster ${chosen.cluster}, or --at ${ids.at(-1)!} for ` +
        `${cluster === target ? "this cluster's own" : `cluster ${cluster}`}. Give each cluster a place of its own.`,
    );
  }
}

/** Chooses anew if the backup is pruned before it is pinned. */
export async function choosePinned(
  repository: Repository,
  choose: () => Promise<Point>,
  pinName?: string,
): Promise<{ readonly point: Point; readonly pin: Pin }> {
  for (let attempt = 1; attempt <= MAX_CHOICES; attempt++) {
    const point = await unlessMissing(choose());
    const pin = point === null ? null : await repository.pin(point.manifest.id, pinName);
    if (point !== null && pin !== null) return { point, pin };
  }
  throw new CliError("the backup was removed while it was being chosen", LIST);
}
