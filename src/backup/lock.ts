/** One writer to a directory of backups at a time: pruning would remove the chunks of a backup that has no manifest yet. */
import { readFile, rm, stat, utimes, writeFile } from "node:fs/promises";
import { hostname } from "node:os";
import { join } from "node:path";
import { BackupError, hasCode } from "./errors.ts";

const TOUCH_MS = 10_000;
const ABANDONED_MS = 120_000;

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return !hasCode(error, "ESRCH");
  }
}

async function acquire(file: string): Promise<void> {
  try {
    await writeFile(file, `${process.pid} on ${hostname()}`, { flag: "wx", mode: 0o600 });
  } catch (error) {
    if (!hasCode(error, "EEXIST")) throw error;
    const owner = await readFile(file, "utf8");
    // Empty: its owner has not written it yet, or died before that.
    if (!/^(\d+ on .*)?$/.test(owner))
      throw new BackupError(`${file} is not the lock of a backup`, "Give backups a directory of their own.");
    const isDead = owner.endsWith(` on ${hostname()}`) && !isRunning(Number.parseInt(owner, 10));
    if (!isDead && Date.now() - (await stat(file)).mtimeMs < ABANDONED_MS)
      throw new BackupError(
        `process ${owner} holds ${file}`,
        "Wait for it to end. A dead process loses the lock within two minutes.",
      );
    await rm(file, { force: true });
    await acquire(file);
  }
}

export async function withLock<T>(directory: string, work: () => Promise<T>): Promise<T> {
  const file = join(directory, "lock");
  await acquire(file);
  const failures: unknown[] = [];
  const touch = (): void =>
    void utimes(file, new Date(), new Date()).catch((error: unknown) => failures.push(error));
  const timer = setInterval(touch, TOUCH_MS);
  try {
    const result = await work();
    if (failures.length > 0) throw failures[0];
    return result;
  } finally {
    clearInterval(timer);
    await rm(file, { force: true });
  }
}
