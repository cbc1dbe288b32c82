/** The file descriptors of this process. */
import { readFileSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { LIMITS_DESCRIPTORS } from "../world/platform/files.ts";
import { IS_LINUX } from "../world/platform/system.ts";

const EXHAUSTED: ReadonlySet<unknown> = new Set(["EMFILE", "ENFILE"]);

/**
 * Whether the process or the system had no descriptor left. That says nothing about the file that was to be
 * opened.
 */
export const lacksDescriptors = (error: unknown): boolean =>
  EXHAUSTED.has((error as NodeJS.ErrnoException | null)?.code);

/** How many descriptors the process may have; null where the system has no limit, or does not tell it. */
export function descriptorLimit(): number | null {
  if (!LIMITS_DESCRIPTORS) return null;
  if (IS_LINUX) {
    try {
      return limitIn(readFileSync("/proc/self/limits", "utf8"));
    } catch (error) {
      if (lacksDescriptors(error)) throw error;
      // Without /proc, fall back to the slower process report.
    }
  }
  const { userLimits } = process.report.getReport() as { userLimits?: { open_files?: { soft?: unknown } } };
  const soft = userLimits?.open_files?.soft;
  return typeof soft === "number" ? soft : null;
}

/** How many value files are kept open, out of the `limit` of the process. */
export const valueDescriptors = (limit: number | null): number =>
  Math.min(8192, Math.ceil((limit ?? Infinity) / 16));

/** `limits`: as in Linux' /proc/self/limits. */
export function limitIn(limits: string): number | null {
  const soft = /^Max open files\s+(\d+)/m.exec(limits)?.[1];
  return soft === undefined ? null : Number(soft);
}

/** Rejects unless `count` descriptors are free at this moment. `folder` is any folder that can be read. */
export async function demandDescriptors(folder: string, count: number): Promise<void> {
  if (!LIMITS_DESCRIPTORS) return;
  const handles: FileHandle[] = [];
  try {
    while (handles.length < count) handles.push(await open(folder, "r"));
  } finally {
    await Promise.all(handles.map((handle) => handle.close()));
  }
}
