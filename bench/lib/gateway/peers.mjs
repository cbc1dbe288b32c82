/** Where `scripts/install-peers.sh` puts Colyseus and RivetKit. */
import { existsSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { homedir } from "node:os";
import { join } from "node:path";

const PEERS = process.env["KVORUM_PEERS"] ?? join(homedir(), ".cache/kvorum/peers");

export const requirePeer = createRequire(join(PEERS, "package.json"));

/**
 * Null if the package is not installed.
 * @type {(name: string) => string | null}
 */
export function versionOf(name) {
  const file = join(PEERS, "node_modules", name, "package.json");
  return existsSync(file) ? JSON.parse(readFileSync(file, "utf8")).version : null;
}
