/**
 * A data directory holds everything that is stored, and the verifiers of passwords: it is closed to all users but its own. What Kvorum makes
 * is made so, whatever the umask; what was there is closed when the directory is opened.
 */
import { chmod, readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { HAS_FILE_MODES } from "../world/platform/files.ts";

export const PRIVATE_FOLDER = 0o700;
export const PRIVATE_FILE = 0o600;

const OURS = /^(identity\.json|fenced\.json|lock|log|state|damaged|processes)(\.tmp)?$/;
/** What file systems put into the root of a volume. */
const OF_THE_VOLUME = "lost+found";

/** A directory in which there is anything else is not ours alone: it stays as it is, and only what is Kvorum's in it is closed. */
export async function closeToOthers(directory: string): Promise<void> {
  const names = await readdir(directory);
  if (names.every((name) => OURS.test(name) || name === OF_THE_VOLUME)) await close(directory);
  for (const name of names) if (OURS.test(name)) await closeAll(join(directory, name));
}

/** With all that is in it. */
export async function closeAll(path: string): Promise<void> {
  try {
    if (!(await close(path))) return;
    for (const name of await readdir(path)) await closeAll(join(path, name));
  } catch (error) {
    // LevelDB removes files as it goes.
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  }
}

/** A folder, with the files that are in it, but nothing that is in its folders. */
export async function closeFolder(path: string): Promise<void> {
  await close(path);
  for (const entry of await readdir(path, { withFileTypes: true }))
    if (!entry.isDirectory()) await closeAll(join(path, entry.name));
}

/** Whether it is a folder. */
async function close(path: string): Promise<boolean> {
  const found = await stat(path);
  const isFolder = found.isDirectory();
  if (!HAS_FILE_MODES || (found.mode & 0o077) === 0) return isFolder;
  try {
    await chmod(path, isFolder ? PRIVATE_FOLDER : PRIVATE_FILE);
  } catch (error) {
    // A volume may belong to another user, who decides who else may enter; or have no such rights at all.
    if (!["EPERM", "ENOTSUP", "EROFS"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
  }
  return isFolder;
}
