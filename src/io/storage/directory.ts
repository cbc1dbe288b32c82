/**
 * Restricts a data directory to one process, using `folder-lock.ts`. The file `lock` in the directory only
 * names the holder, for the error message.
 */
import { readFile, mkdir, rm, writeFile } from "node:fs/promises";
import { hostname } from "node:os";
import { join } from "node:path";
import { DiskError } from "../../core/world.ts";
import { isOpenElsewhere } from "./old-data/store-in-use.ts";
import { tryLockFolder } from "../world/platform/folder-lock.ts";
import { diskError } from "./disk/disk-errors.ts";
import { restrictDirectory, PRIVATE_FILE, PRIVATE_FOLDER } from "./private.ts";

export interface DirectoryLock {
  release(): Promise<void>;
}

/**
 * Creates the directory if need be, and closes it to other users. Rejects with `DiskError`: `locked`, naming
 * the process that has it, or `io`.
 */
export async function lockDirectory(path: string): Promise<DirectoryLock> {
  const note = join(path, "lock");
  try {
    await mkdir(path, { recursive: true, mode: PRIVATE_FOLDER });
    const held = await holdDirectory(path);
    try {
      await writeNote(note);
      await restrictDirectory(path);
    } catch (error) {
      await held.release();
      throw error;
    }
    return { release: () => release(held, note) };
  } catch (error) {
    throw error instanceof DiskError ? error : diskError(path, error as NodeJS.ErrnoException);
  }
}

/** Tolerates a full volume: a node must be able to start there in order to delete data. */
async function writeNote(note: string): Promise<void> {
  try {
    await writeFile(note, JSON.stringify({ pid: process.pid, host: hostname() }), { mode: PRIVATE_FILE });
  } catch (error) {
    if (diskError(note, error as NodeJS.ErrnoException).kind !== "full") throw error;
  }
}

/** Takes the lock without changing anything in the directory. */
export async function holdDirectory(path: string): Promise<DirectoryLock> {
  const lock = await tryLockFolder(path);
  // The lock may not detect an older node that runs in another container or on another Node.js version.
  if (lock !== null && !(await isOpenElsewhere(join(path, "state")))) return lock;
  await lock?.release();
  throw new DiskError("locked", path, await describeHolder(join(path, "lock")));
}

/** Removes the note first: once the lock is released, the note may belong to another process. */
async function release(held: DirectoryLock, note: string): Promise<void> {
  await rm(note, { force: true });
  await held.release();
}

async function describeHolder(note: string): Promise<string> {
  let holder = "another process";
  try {
    const { pid, host } = JSON.parse(await readFile(note, "utf8")) as { pid: unknown; host: unknown };
    if (typeof pid === "number") holder = `process ${pid}${host === hostname() ? "" : ` on ${String(host)}`}`;
  } catch {
    // The holder has not written its note yet, or has just taken it away: it stays unnamed.
    holder = "another process";
  }
  return `the data directory is in use by ${holder}. Stop it first, or choose another directory.`;
}
