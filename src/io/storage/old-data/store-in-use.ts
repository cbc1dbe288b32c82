/** Finds out whether another process has a LevelDB open, without changing it. */
import { existsSync } from "node:fs";
import { mkdtemp, rm, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { ClassicLevel } from "classic-level";

/**
 * LevelDB holds a lock of fcntl(2) on its file `LOCK`, for which Node has no call. So LevelDB is asked to
 * open an empty folder whose `LOCK` is a link to that file: it tries the lock before it finds that there is
 * no store.
 *
 * This process must not have the store open: closing any descriptor of a file gives up the process's locks on
 * it. False also where no link can be made, as without a temporary folder, or on Windows.
 */
export async function isOpenElsewhere(store: string): Promise<boolean> {
  const lock = resolve(store, "LOCK");
  if (!existsSync(lock)) return false;
  let probe: string | null = null;
  try {
    probe = await mkdtemp(join(tmpdir(), "kvorum-probe-"));
    await symlink(lock, join(probe, "LOCK"));
    await new ClassicLevel(probe, { createIfMissing: false }).open();
    return false;
  } catch (error) {
    return (error as { cause?: { code?: unknown } }).cause?.code === "LEVEL_LOCKED";
  } finally {
    if (probe !== null) await rm(probe, { recursive: true, force: true });
  }
}
