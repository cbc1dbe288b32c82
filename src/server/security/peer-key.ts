/**
 * The secret that closes the peer ports of one machine's nodes, if they have users and no TLS. The first node that
 * knows of users writes it. The others use it as soon as they find the file, so they need not have heard of the users.
 */
import { randomBytes } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Logger } from "../../core/world.ts";
import { PRIVATE_FILE } from "../../io/storage/private.ts";

const PEER_KEY_FILE = "peer.key";
const KEY_BYTES = 32;

/** Returns a function that gives the key, or null while the port may stay open. */
export function peerKey(folder: string, hasUsers: () => boolean, log: Logger): () => Uint8Array | null {
  const path = join(folder, PEER_KEY_FILE);
  let hasWarned = false;
  return () => {
    const exists = existsSync(path);
    if (!exists && !hasUsers()) return null;
    const fresh = randomBytes(KEY_BYTES);
    try {
      // Read each time, since two nodes may write at once. A crash or a full disk can leave the file short.
      const stored = exists ? readFileSync(path) : null;
      if (stored?.length === KEY_BYTES) return stored;
      writeFileSync(path, fresh, { mode: PRIVATE_FILE });
    } catch (error) {
      // Nobody else has the fresh key, so the port stays closed.
      if (!hasWarned) log.warn({ error }, `${path} is unusable, so no other node can connect`);
      hasWarned = true;
    }
    return fresh;
  };
}
