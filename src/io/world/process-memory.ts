/** The memory that this process uses. */
import { totalmem } from "node:os";
import { memoryLimit } from "./platform/control-groups.ts";

/** The machine's memory, or the container's if that is less. */
export const systemMemory = (): number =>
  // Without a limit, Node answers undefined, 0 or 2^64, depending on its version.
  Math.min(totalmem(), process.constrainedMemory() || Infinity, memoryLimit());

let last: NodeJS.MemoryUsage = { rss: 0, heapTotal: 0, heapUsed: 0, external: 0, arrayBuffers: 0 };

/** Never throws: a process that is out of file descriptors gets its last reading. */
export function processMemory(): NodeJS.MemoryUsage {
  try {
    last = process.memoryUsage();
  } catch {
    // On Linux it opens a file in /proc.
  }
  return last;
}
