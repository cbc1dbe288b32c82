/**
 * How far restores have made tokens skip. A restored cluster may be lost before it has a backup of its own, and then
 * only this record shows the next restore where to begin. Each skip is an empty file `TIME-FLOOR-CLUSTER.tokens` beside the
 * backups, so it can be written on a full disk, and by several restores at once. Pruning leaves them all.
 */
import type { Storage } from "../storage/storage.ts";
import { type Count, stampOf, timeOfId } from "./manifest.ts";

export interface Skip extends Count {
  /** It was made in the cluster that is restored into now. */
  readonly isOwn?: boolean;
}

const SKIP_FILE = /^\d{8}T\d{9}Z-(\d+)-(\w+)\.tokens$/;

export async function recordSkip(
  storage: Storage,
  cluster: string,
  { time, commandNumber }: Count,
): Promise<void> {
  const file = `${stampOf(time)}-${commandNumber}-${cluster}.tokens`;
  await storage.touch(file);
  await storage.sync([file]);
}

export async function recordedSkips(storage: Storage, cluster: string): Promise<Skip[]> {
  return (await storage.entries("", SKIP_FILE)).map(({ name }) => {
    const [, floor, of] = SKIP_FILE.exec(name)!;
    return { time: timeOfId(name), commandNumber: Number(floor), isOwn: of === cluster };
  });
}
