/**
 * The size of a volume, and its free space.
 *
 * Linux counts blocks in units of `frsize`, while `bsize` is the best size of a transfer. Most file systems
 * make them equal, but the shared folders of Docker Desktop have 4 KiB and 1 MiB. Bun tells only `bsize`,
 * so there the program `stat` is asked wherever the two may differ.
 */
import { execFile } from "node:child_process";
import type { StatsFs } from "node:fs";
import { statfs } from "node:fs/promises";
import { IS_LINUX } from "./system.ts";

export interface Volume {
  readonly totalBytes: number;
  /** What a process without privileges may still write. */
  readonly freeBytes: number;
}

/** The type of every file system in user space, and of virtiofs. */
const FUSE = 0x65735546;
const USUAL_BLOCK_BYTES = 4096;

/**
 * Caches the answers of `stat` by path and file system type, since a node checks its free space repeatedly.
 */
const knownBlockBytes = new Map<string, number>();

/** Measures the volume that holds `path`. Rejects with the system's error. */
export async function volumeOf(path: string): Promise<Volume> {
  const stats = await statfs(path);
  const blockBytes = await blockBytesOf(path, stats);
  return { totalBytes: stats.blocks * blockBytes, freeBytes: stats.bavail * blockBytes };
}

async function blockBytesOf(path: string, stats: StatsFs): Promise<number> {
  const { type, bsize, frsize = 0 } = stats;
  if (frsize > 0) return frsize;
  if (!IS_LINUX || (type !== FUSE && bsize <= USUAL_BLOCK_BYTES)) return bsize;
  const key = `${type} ${bsize} ${path}`;
  // Without `stat`: ZFS and NFS really count in their large blocks, and FUSE seldom does.
  const likely = type === FUSE ? Math.min(bsize, USUAL_BLOCK_BYTES) : bsize;
  const blockBytes = knownBlockBytes.get(key) ?? (await askStat(path).catch(() => likely));
  knownBlockBytes.set(key, blockBytes);
  return blockBytes;
}

/** GNU's and BusyBox's take the same options. */
function askStat(path: string): Promise<number> {
  return new Promise((resolve, reject) => {
    execFile("stat", ["-f", "-c", "%S", "--", path], (error, output) => {
      if (error === null && Number(output) > 0) resolve(Number(output));
      else reject(error ?? new Error(`stat printed "${output}"`));
    });
  });
}
