/** What can be told of another process by its id. Locks do not rely on this: see `folder-lock.ts`. */
import { readFile, readlink } from "node:fs/promises";
import { hostname } from "node:os";

/**
 * Whether another process has this id; ids may be reused. A process that finds its own id in a file that it
 * did not write had a predecessor in a container, where every run gets the same id.
 */
export function isAnotherProcess(pid: number): boolean {
  if (!(pid > 0) || pid === process.pid) return false;
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}

/**
 * Equal for processes that see each other's locks. On Linux it is the running kernel's, whatever containers
 * are named.
 */
export const machineId = (): Promise<string> =>
  readFile("/proc/sys/kernel/random/boot_id", "utf8").then((id) => id.trim(), hostname);

/** Equal for processes to which an id means the same process. Containers have ids of their own. */
export const processIdScope = async (): Promise<string> =>
  `${await machineId()}/${await readlink("/proc/self/ns/pid").catch(() => "")}`;
