/**
 * How far restores have made tokens skip. A restored cluster may be lost before it has a backup of its own, and then
 * only this record shows the next restore where to begin. Each skip is an empty file `TIME-FLOOR.tokens` beside the
 * backups, so it can be written on a full disk, and by several restores at once. Pruning leaves them all.
 */
import type { Storage } from "../storage/storage.ts";
import { type Count, stampOf, timeOfId } from "./manifest.ts";

const SKIP_FILE = /^\d{8}T\d{9}Z-(\d+)\.tokens$/;

export async function recordSkip(storage: Storage, { time, commandNumber }: Count): Promise<void> {
  const file = `${stampOf(time)}-${commandNumber}.tokens`;
  await storage.touch(file);
  await storage.sync([file]);
}

export async function recordedSkips(storage: Storage): Promise<Count[]> {
  return (await storage.entries("", SKIP_FILE)).map(({ name }) => ({
    time: timeOfId(name),
    commandNumber: Number(SKIP_FILE.exec(name)![1]),
  }));
}
