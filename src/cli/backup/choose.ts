/** Selects a backup from a directory, and the point in time after it to restore. */
import type { Supervision } from "../../server/backup/attempts.ts";
import { unlessMissing } from "../../server/backup/errors.ts";
import { type Manifest, stampOf, timeText } from "../../server/backup/repository/manifest.ts";
import type { Pin } from "../../server/backup/repository/pins.ts";
import { Repository } from "../../server/backup/repository/repository.ts";
import { CliError } from "../failure.ts";
import { timeOf } from "./times.ts";

const LIST = "`kvorum backup list` shows the backups.";
const MAX_CHOICES = 3;

export interface Point {
  readonly manifest: Manifest;
  /** The time of the backup, or a point in its log. */
  readonly time: number;
  /** Milliseconds by which `time` precedes the requested time. */
  readonly shortfall: number;
}

/** If no keyspaces are given, a backup of the whole cluster is preferred. */
async function newestWith(
  repository: Repository,
  ids: readonly string[],
  keyspaces: readonly string[],
): Promise<Manifest | undefined> {
  let partial: Manifest | undefined;
  for (const id of ids.toReversed()) {
    const manifest = await repository.manifest(id);
    if (!keyspaces.every((name) => manifest.keyspaces.some(({ spec }) => spec.name === name))) continue;
    if (manifest.whole || keyspaces.length > 0) return manifest;
    partial ??= manifest;
  }
  return partial;
}

/** The last backup up to `at` that has the keyspaces. Damage to later manifests does not matter. */
export async function choosePoint(
  repository: Repository,
  keyspaces: readonly string[],
  at: string | undefined,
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
  const manifest = await newestWith(repository, candidates, keyspaces);
  if (manifest === undefined) {
    const none = isId ? `${at} lacks` : `no backup ${limit === null ? "" : `up to ${timeText(limit)} `}has`;
    throw new CliError(`${none} "${keyspaces.join('" and "')}"`, LIST);
  }
  const time = isId ? manifest.time : await repository.momentUpTo(manifest, limit ?? Infinity);
  const shortfall = (limit ?? time) - time;
  if (
    shortfall > 0 &&
    candidates.length === ids.length &&
    time === (await repository.momentUpTo(manifest, Infinity))
  )
    throw new CliError(
      `changes are kept up to ${timeText(time)}, not ${timeText(limit!)}`,
      "Leave out --at to use that moment. `kvorum backup --follow` keeps the changes between backups.",
    );
  return { manifest, time, shortfall };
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

/** Provides the point in time as a temporary backup of its own. */
export async function withPoint<T>(
  repository: Repository,
  { manifest, time }: Pick<Point, "manifest" | "time">,
  supervision: Supervision,
  use: (repository: Repository, manifest: Manifest) => Promise<T>,
): Promise<T> {
  if (time === manifest.time) return use(repository, manifest);
  const { replay } = await import("../../server/backup/replay.ts");
  return Repository.temporary(async (scratch) =>
    use(scratch, await replay(repository, manifest, time, scratch, supervision)),
  );
}
