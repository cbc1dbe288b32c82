/**
 * Pins protect backups that are being read from pruning. A pin is an empty file `ID.NAME.pin` beside the
 * backups, so it is visible to other machines and can be created on a full disk. It expires a day after it
 * was last touched: it must outlive its process, so that an interrupted restore can be resumed.
 *
 * A reader without write permission cannot pin. If the backup is then pruned,
 * the restore fails and explains how to continue.
 */
import { unlessUnavailable } from "../errors.ts";
import type { Storage } from "../storage/storage.ts";

export const PIN_LIFETIME_MS = 86_400_000;
const RENEW_MS = 60_000;
const PIN_FILE = /^(\d{8}T\d{9}Z-\w+)\.[\w-]+\.pin$/;

export interface Pin {
  /** False: the storage cannot be written, as on a read-only mount. That must not prevent reading. */
  readonly isHeld: boolean;
  /** Leaves it in place until it expires. */
  leave(): Promise<void>;
  remove(): Promise<void>;
}

/** Takes over a pin of the same id and name. */
export async function pinBackup(storage: Storage, id: string, name: string): Promise<Pin> {
  const file = `${id}.${name}.pin`;
  const touch = (): Promise<boolean> =>
    storage.touch(file).then(
      () => true,
      () => false,
    );
  let touched = touch();
  const isHeld = await touched;
  const timer = setInterval(() => (touched = touched.then(touch)), RENEW_MS).unref();
  const leave = async (): Promise<void> => {
    clearInterval(timer);
    await touched;
  };
  return {
    isHeld,
    leave,
    async remove() {
      await leave();
      // A pin that cannot be removed expires.
      if (isHeld || (await touched)) await unlessUnavailable(storage.remove(file));
    },
  };
}

/** The place of a pin for each id that has one. Removes those that have expired. */
export async function pinnedBackups(storage: Storage): Promise<Map<string, string>> {
  const pinned = new Map<string, string>();
  for (const { name, ageMs } of await storage.entries("", PIN_FILE)) {
    if (ageMs < PIN_LIFETIME_MS) pinned.set(PIN_FILE.exec(name)![1]!, storage.placeOf(name));
    else await storage.remove(name);
  }
  return pinned;
}
