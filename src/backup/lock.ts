/** One writer to a directory of backups at a time: pruning would remove the chunks of a backup that has no manifest yet. */
import { type FileHandle, open, readFile, rm, stat } from "node:fs/promises";
import { hostname } from "node:os";
import { join } from "node:path";
import { BackupError, hasCode, unlessMissing } from "./errors.ts";

const TOUCH_MS = 10_000;
const ABANDONED_MS = 120_000;

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return !hasCode(error, "ESRCH");
  }
}

async function removeIfAbandoned(file: string): Promise<void> {
  const [owner, { mtimeMs }] = await Promise.all([readFile(file, "utf8"), stat(file)]);
  // Empty: its owner has not written it yet, or could not.
  if (!/^(\d+ on .*)?$/.test(owner))
    throw new BackupError(`${file} is not the lock of a backup`, "Give backups a directory of their own.");
  const isDead = owner.endsWith(` on ${hostname()}`) && !isRunning(Number.parseInt(owner, 10));
  if (!isDead && Date.now() - mtimeMs < ABANDONED_MS)
    throw new BackupError(
      `${owner === "" ? "another process" : `process ${owner}`} holds ${file}`,
      "Wait for it to end. A dead process loses the lock within two minutes.",
    );
  await rm(file);
}

async function acquire(file: string, attempts = 3): Promise<FileHandle> {
  try {
    return await open(file, "wx", 0o600);
  } catch (error) {
    if (!hasCode(error, "EEXIST") || attempts === 1) throw error;
    await unlessMissing(removeIfAbandoned(file));
    return acquire(file, attempts - 1);
  }
}

/** A process that was suspended may have lost the lock. `confirm` throws then. */
export async function withLock<T>(
  directory: string,
  work: (confirm: () => Promise<void>) => Promise<T>,
): Promise<T> {
  const file = join(directory, "lock");
  const handle = await acquire(file);
  // While it is open, no other file gets its inode.
  const isHeld = async (): Promise<boolean> =>
    (await unlessMissing(stat(file)))?.ino === (await handle.stat()).ino;
  // If this keeps failing, the lock may be taken over, which `confirm` notices.
  const touch = (): void => void handle.utimes(new Date(), new Date()).catch(() => undefined);
  const timer = setInterval(touch, TOUCH_MS);
  try {
    await handle.writeFile(`${process.pid} on ${hostname()}`).catch((error: unknown) => {
      // Pruning has to work on a full disk.
      if (!hasCode(error, "ENOSPC") && !hasCode(error, "EDQUOT")) throw error;
    });
    return await work(async () => {
      if (!(await isHeld()))
        throw new BackupError(
          `${file} was removed or taken over by another process`,
          "Let one process write to a directory at a time.",
        );
    });
  } finally {
    clearInterval(timer);
    if (await isHeld().finally(() => handle.close())) await rm(file, { force: true });
  }
}
