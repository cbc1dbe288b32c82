/**
 * Pins protect backups that are being read from pruning. A pin is an empty file `ID.NAME.pin` in the backup
 * directory, so it is visible to other machines and can be created on a full disk. It expires a day after it
 * was last touched: it must outlive its process, so that an interrupted restore can be resumed.
 */
import { readdir, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { unlessMissing } from "../errors.ts";

export const PIN_LIFETIME_MS = 86_400_000;
const RENEW_MS = 60_000;
const PIN_FILE = /^(\d{8}T\d{9}Z-\w+)\.[\w-]+\.pin$/;

export interface Pin {
  /** False: the directory cannot be written, as on a read-only mount. That must not prevent reading. */
  readonly isHeld: boolean;
  /** Leaves it in place until it expires. */
  leave(): Promise<void>;
  remove(): Promise<void>;
}

/** Takes over a pin of the same id and name. */
export async function pinBackup(directory: string, id: string, name: string): Promise<Pin> {
  const file = join(directory, `${id}.${name}.pin`);
  // Truncating sets the time, by the clock of the file's server.
  const touch = (): Promise<boolean> =>
    writeFile(file, "", { mode: 0o600 }).then(
      () => true,
      () => false,
    );
  let touched = touch();
  const isHeld = await touched;
  const timer = setInterval(() => (touched = touch()), RENEW_MS).unref();
  const leave = async (): Promise<void> => {
    clearInterval(timer);
    await touched;
  };
  return {
    isHeld,
    leave,
    async remove() {
      await leave();
      if (isHeld || (await touched)) await rm(file, { force: true });
    },
  };
}

/** The file of a pin for each id that has one. Removes those that have expired. */
export async function pinnedBackups(directory: string): Promise<Map<string, string>> {
  const pinned = new Map<string, string>();
  for (const name of await readdir(directory)) {
    const id = PIN_FILE.exec(name)?.[1];
    const file = join(directory, name);
    const stats = id === undefined ? null : await unlessMissing(stat(file));
    if (stats === null) continue;
    if (Date.now() - stats.mtimeMs < PIN_LIFETIME_MS) pinned.set(id!, file);
    else await rm(file, { force: true });
  }
  return pinned;
}
