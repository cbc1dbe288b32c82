/**
 * The writer lock of a backup directory.
 *
 * On one machine, the OS lock on `chunks` decides; it is released when its process exits. Other machines
 * see only the file `lock`, which its owner keeps touching. It contains "PID on HOST",
 * followed by " [MACHINE]" if the owner also holds the OS lock: a process on that machine that acquires the
 * OS lock knows that the owner has died.
 */
import { type FileHandle, open, readFile, rm, stat } from "node:fs/promises";
import { hostname } from "node:os";
import { join } from "node:path";
import { tryLockFolder } from "../../../io/world/platform/folder-lock.ts";
import { isAnotherProcess, machineId } from "../../../io/world/platform/process-ids.ts";
import { hasCode, unlessMissing } from "../errors.ts";
import {
  ABANDONED_MS,
  heldBy,
  LOCK,
  lockContent,
  lockLost,
  ownerOf,
  RENEW_MS,
  WAIT_ADVICE,
} from "./lock-owner.ts";
import type { LockedWork } from "./storage.ts";

/** `machine`: this one, if the system's lock is held for all of it. */
async function removeIfAbandoned(file: string, machine: string | null): Promise<void> {
  const [content, { mtimeMs }] = await Promise.all([readFile(file, "utf8"), stat(file)]);
  const { pid, host, detail } = ownerOf(content, file);
  const isDead = detail === machine || (host === hostname() && !isAnotherProcess(pid));
  if (!isDead && Date.now() - mtimeMs < ABANDONED_MS) throw heldBy(content, file, WAIT_ADVICE);
  await rm(file);
}

async function acquire(file: string, machine: string | null, attempts = 3): Promise<FileHandle> {
  try {
    return await open(file, "wx", 0o600);
  } catch (error) {
    if (!hasCode(error, "EEXIST") || attempts === 1) throw error;
    await unlessMissing(removeIfAbandoned(file, machine));
    return acquire(file, machine, attempts - 1);
  }
}

/** A process that was suspended may have lost the lock to another machine. `confirm` throws then. */
export async function withFolderLock<T>(directory: string, work: LockedWork<T>): Promise<T> {
  const file = join(directory, LOCK);
  // Do not lock the directory itself: a cron job may wrap the command in `flock DIRECTORY`.
  const lock = await tryLockFolder(join(directory, "chunks"));
  if (lock === null)
    throw heldBy(
      (await unlessMissing(readFile(file, "utf8"))) ?? "",
      file,
      "Wait for it to end, or stop it.",
    );
  try {
    return await withLockFile(file, lock.isMachineWide ? await machineId() : null, work);
  } finally {
    await lock.release();
  }
}

async function withLockFile<T>(file: string, machine: string | null, work: LockedWork<T>): Promise<T> {
  const handle = await acquire(file, machine);
  // While it is open, no other file gets its inode.
  const isHeld = async (): Promise<boolean> =>
    (await unlessMissing(stat(file)))?.ino === (await handle.stat()).ino;
  // If this keeps failing, the lock may be taken over, which `confirm` notices.
  const touch = (): void => void handle.utimes(new Date(), new Date()).catch(() => undefined);
  const timer = setInterval(touch, RENEW_MS);
  try {
    await handle.writeFile(lockContent(machine)).catch((error: unknown) => {
      // Pruning has to work on a full disk.
      if (!hasCode(error, "ENOSPC") && !hasCode(error, "EDQUOT")) throw error;
    });
    return await work(async () => {
      if (!(await isHeld())) throw lockLost(file);
    });
  } finally {
    clearInterval(timer);
    if (await isHeld().finally(() => handle.close())) await rm(file, { force: true });
  }
}
