/**
 * File permissions. A data directory holds all data and the password verifiers, so only its owner may access
 * it. New files are created private whatever the umask; existing ones are restricted when the directory is
 * opened.
 */
import type { Stats } from "node:fs";
import { chmod, readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { HAS_FILE_MODES } from "../world/platform/files.ts";

export const PRIVATE_FOLDER = 0o700;
export const PRIVATE_FILE = 0o600;

const OURS =
  /^(identity\.json|fenced\.json|recovered\.json|peer\.key|lock|log|state|damaged|processes|reset-request|reset-answer)(\.tmp)?$/;
/** What file systems put into the root of a volume. */
const OF_THE_VOLUME = "lost+found";

/**
 * Restricts a data directory to its owner. If it also holds foreign files, only Kvorum's files are
 * restricted.
 */
export async function restrictDirectory(directory: string): Promise<void> {
  const names = await readdir(directory);
  if (names.every((name) => OURS.test(name) || name === OF_THE_VOLUME)) await restrict(directory);
  for (const name of names) if (OURS.test(name)) await restrictAll(join(directory, name));
}

/**
 * Restricts a path recursively. A private folder already protects its files, and is not entered: a store has too many
 * to visit at each start.
 */
export async function restrictAll(path: string): Promise<void> {
  try {
    const found = await stat(path);
    if (isPrivate(found)) return;
    if (found.isDirectory()) for (const name of await readdir(path)) await restrictAll(join(path, name));
    await restrict(path);
  } catch (error) {
    // LevelDB removes files as it goes.
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  }
}

/** Restricts a folder and its chosen files, without descending into subfolders. */
export async function restrictFolder(
  path: string,
  isChosen = (_name: string): boolean => true,
): Promise<void> {
  await restrict(path);
  for (const entry of await readdir(path, { withFileTypes: true }))
    if (!entry.isDirectory() && isChosen(entry.name)) await restrictAll(join(path, entry.name));
}

const isPrivate = ({ mode }: Stats): boolean => !HAS_FILE_MODES || (mode & 0o077) === 0;

async function restrict(path: string): Promise<void> {
  const found = await stat(path);
  if (isPrivate(found)) return;
  try {
    await chmod(path, found.isDirectory() ? PRIVATE_FOLDER : PRIVATE_FILE);
  } catch (error) {
    // The volume may belong to another user, who controls access, or may not support permissions.
    if (!["EPERM", "ENOTSUP", "EROFS"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
  }
}
