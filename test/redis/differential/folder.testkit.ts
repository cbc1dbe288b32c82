import { existsSync, statfsSync } from "node:fs";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

const MEMORY = "/dev/shm";
/** A container has only 64 MiB there by default, where a node would refuse writes. */
const MIN_FREE_BYTES = 2 ** 31;

function hasRoom(folder: string): boolean {
  const { bavail, bsize } = statfsSync(folder);
  return bavail * bsize >= MIN_FREE_BYTES;
}

/**
 * A folder for the node, in memory if there is room. A comparison is about replies, and on a disk it would mostly
 * wait for thousands of syncs, one after the other.
 */
export const dataFolder = (): Promise<string> =>
  mkdtemp(join(existsSync(MEMORY) && hasRoom(MEMORY) ? MEMORY : tmpdir(), "kvorum-differential-"));
