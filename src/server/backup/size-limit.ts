/** Compares what a restore brings with the size limit of its keyspace. */
import type { KeyspaceLimits } from "../../api/keyspaces.ts";
import { plural } from "../../core/text/plural.ts";
import { sizeOfPiece } from "../../data/engine/keys/backup-pieces.ts";
import { expireAt } from "../../data/engine/records/header.ts";
import { decodeChunk } from "./chunks.ts";
import { BackupError } from "./errors.ts";

/** What the selected keys count for, without those that have expired. */
export async function sizeOfKeys(
  chunks: AsyncIterable<Uint8Array>,
  selects: (key: string) => boolean,
): Promise<number> {
  const now = Date.now();
  let total = 0;
  let ofKey = 0;
  for await (const chunk of chunks)
    for (const piece of decodeChunk(chunk)) {
      ofKey += sizeOfPiece(piece);
      if (piece.header === null) continue;
      if (selects(piece.key) && (expireAt(piece.header) || Infinity) > now) total += ofKey;
      ofKey = 0;
    }
  return total;
}

interface Fit {
  readonly name: string;
  readonly maxBytes: number;
  readonly eviction: KeyspaceLimits["eviction"];
  /** The limit in the backup; 0: none. */
  readonly savedMaxBytes: number;
  readonly bytes: number;
  readonly hasOtherKeys: boolean;
}

/** Throws if a lower limit than the backup's would evict its keys. Returns a note if the limit may be reached. */
export function checkFit({
  name,
  maxBytes,
  eviction = "noeviction",
  savedMaxBytes,
  bytes,
  hasOtherKeys,
}: Fit): string | null {
  const facts = `the keys for ${name} take ${plural(bytes, "byte")}, and it has a size limit of ${plural(maxBytes, "byte")}`;
  const evicts = eviction !== "noeviction";
  if (evicts && bytes > maxBytes && maxBytes < (savedMaxBytes || Infinity))
    throw new BackupError(
      `${facts}; nothing was restored`,
      `Raise it: kvorum keyspace alter ${name} --max-bytes SIZE.`,
    );
  if (bytes <= maxBytes && !hasOtherKeys) return null;
  return `${facts}${hasOtherKeys ? " for these and its own" : ""}; beyond it, ${evicts ? "keys are evicted" : "writes are refused"}`;
}
