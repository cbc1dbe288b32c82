/** How much of the disk a data directory takes. */
import { lstat, readdir } from "node:fs/promises";
import { join } from "node:path";
import type { Logger } from "../../core/world.ts";
import { isHeldByOthers } from "../../io/world/platform/files.ts";
import { volumeOf } from "../../io/world/platform/volume.ts";

const MIN_PAUSE_MS = 20_000;
/** So that walking takes the same small share of a core in a directory of any size. */
const PAUSE_PER_FILE_MS = 100;
/** After so many files, a walk waits until the node has started, which it would slow down. */
const FILES_DURING_START = 500;
const BLOCK_BYTES = 512;
/** Holds the directories of the machine's other nodes. */
const OTHER_NODES = "processes";
/** Holds hard links to LevelDB's tables while it is reopened, which would count twice. */
const CHECKPOINT = "checkpoint";
/** Files come and go during a walk, and a volume's `lost+found` is not ours. */
const EXPECTED: ReadonlySet<unknown> = new Set(["ENOENT", "EACCES"]);

/** Null while unknown. */
interface DiskUsage {
  bytes(): number | null;
  volumeBytes(): number | null;
  onStarted(): void;
  stop(): void;
}

export function watchDiskUsage(directory: string, log: Logger): DiskUsage {
  let bytes: number | null = null;
  let volumeBytes: number | null = null;
  let files = 0;
  let timer: NodeJS.Timeout | undefined;
  let isStopped = false;
  let onStarted!: () => void;
  const started = new Promise<void>((resolve) => (onStarted = resolve));

  async function sizeWithin(folder: string): Promise<number> {
    let sum = 0;
    for (const name of await readdir(folder)) {
      if (isStopped || name === OTHER_NODES || name === CHECKPOINT) continue;
      if (++files === FILES_DURING_START) await started;
      try {
        const stats = await lstat(join(folder, name));
        sum += stats.isDirectory() ? await sizeWithin(join(folder, name)) : stats.blocks * BLOCK_BYTES;
      } catch (error) {
        if (!EXPECTED.has((error as NodeJS.ErrnoException).code) && !isHeldByOthers(error)) throw error;
      }
    }
    return sum;
  }

  async function look(): Promise<void> {
    files = 0;
    try {
      volumeBytes = (await volumeOf(directory)).totalBytes;
      bytes = await sizeWithin(directory);
    } catch (error) {
      if (bytes !== null) log.warn({ problem: String(error) }, "the data directory cannot be measured");
      bytes = null;
    }
    const pause = Math.max(MIN_PAUSE_MS, files * PAUSE_PER_FILE_MS);
    if (!isStopped) timer = setTimeout(() => void look(), pause).unref();
  }

  void look();
  return {
    bytes: () => bytes,
    volumeBytes: () => volumeBytes,
    onStarted,
    stop() {
      isStopped = true;
      clearTimeout(timer);
    },
  };
}
