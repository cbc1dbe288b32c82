/** Small backups and keys, for tests of repositories in any storage. */
import { BackupKey } from "./encryption.ts";
import { type Manifest, sha256, stampOf } from "./manifest.ts";
import type { Repository } from "./repository.ts";

export const KEY_TEXT = "0123456789abcdef".repeat(4);
export const KEY = BackupKey.parse(KEY_TEXT)!;

/** Stores one chunk, and returns a manifest for it that is not committed yet. */
export async function stored(repository: Repository, time: number): Promise<Manifest> {
  const chunk = Buffer.from(`of ${time}`);
  await repository.put(sha256(chunk), chunk);
  const moment = { id: `${stampOf(time)}-0`, time, cluster: "c", version: "1", whole: true };
  return { ...moment, pauseMilliseconds: 0, notes: [], users: [], keyspaces: [], code: [sha256(chunk)] };
}
