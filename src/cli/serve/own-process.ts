/** Process-wide settings for a process that only runs a node. `createNode` leaves these to its host. */
import type { ServerOptions } from "../../server/options/table.ts";
import { memoryShare } from "../../server/options/memory.ts";
import { optimiseEarly } from "../../io/world/early-optimising.ts";
import { keepGarbageRoom } from "../../io/world/garbage-room.ts";
import { IS_BUN } from "../../io/world/platform/system.ts";

export function dedicateProcess(options: ServerOptions): void {
  // Also for what libraries write into the data directory.
  process.umask(0o077);
  if (IS_BUN) return;
  optimiseEarly();
  keepGarbageRoom(undefined, undefined, memoryShare(options, 8));
}
