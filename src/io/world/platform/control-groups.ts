/**
 * The limits of this process's Linux control group, such as a container's. A limit on a group above it, such as a
 * slice of systemd, binds the process too, but Node.js reads only the innermost group.
 */
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path/posix";

export type ReadFile = (path: string) => string;

export function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    // Other systems have no such files, and a container sees only some of them.
    return "";
  }
}

/** The folders of the process's group and of those above it. */
export function groupFolders(controller: "cpu" | "memory", read: ReadFile): string[] {
  const groups = read("/proc/self/cgroup");
  const version1 = new RegExp(`^\\d+:((?:\\w+,)*${controller}(?:,\\w+)*):(.*)$`, "m").exec(groups);
  const [, mount, path] = version1 ?? /^0:():(.*)$/m.exec(groups) ?? [];
  let folder = `/sys/fs/cgroup/${mount}`;
  return path?.split("/").map((name) => (folder = join(folder, name))) ?? [];
}

/** Without a limit, a file is missing, or says `max` or -1. */
const smallest = (limits: readonly number[]): number => Math.min(...limits.filter((limit) => limit > 0));

const MEMORY_FILES = ["memory.max", "memory.high", "memory.limit_in_bytes", "memory.soft_limit_in_bytes"];

/** In bytes. Infinite, or beyond any machine's memory, if there is none. */
export function memoryLimit(read: ReadFile = readOrEmpty): number {
  const limits = groupFolders("memory", read).flatMap((folder) => [
    ...MEMORY_FILES.map((name) => read(join(folder, name))),
    // In version 1, this covers the groups that a container cannot see.
    /^hierarchical_memory_limit (\d+)$/m.exec(read(join(folder, "memory.stat")))?.[1],
  ]);
  return smallest(limits.map(Number));
}

/** In cores, and infinite if there is none. */
export function cpuLimit(read: ReadFile = readOrEmpty): number {
  const limits = groupFolders("cpu", read).flatMap((folder) => [
    read(join(folder, "cpu.max")).split(" "),
    ["cpu.cfs_quota_us", "cpu.cfs_period_us"].map((name) => read(join(folder, name))),
  ]);
  return smallest(limits.map(([quota, period]) => Number(quota) / Number(period)));
}

export const usableCores = (): number => Math.min(availableParallelism(), Math.ceil(cpuLimit()));
