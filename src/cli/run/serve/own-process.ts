/** Process-wide settings for a process that only runs a node. `createNode` leaves these to its host. */
import { largeChunkCompiled } from "../../../data/lua/index.ts";
import { keepReturningFreeMemory } from "../../../io/world/free-memory.ts";
import { isMemoryTight, keepGarbageRoom } from "../../../io/world/garbage-room.ts";
import { IS_BUN } from "../../../io/world/platform/system.ts";
import { tuneV8 } from "../../../io/world/v8-tuning.ts";
import { memoryShare } from "../../../server/options/memory.ts";
import type { ServerOptions } from "../../../server/options/table.ts";

export async function inDedicatedProcess<T>(options: ServerOptions, start: () => Promise<T>): Promise<T> {
  // Also for what libraries write into the data directory.
  process.umask(0o077);
  if (IS_BUN) return start();
  const maxRoomBytes = memoryShare(options, 8);
  keepGarbageRoom(undefined, undefined, maxRoomBytes);
  if (isMemoryTight(maxRoomBytes)) keepReturningFreeMemory();
  const started = await start();
  // Only now: what runs once, such as building the routes, would not repay its optimising.
  tuneV8("commands");
  void largeChunkCompiled.then(() => tuneV8("scripts"));
  return started;
}
