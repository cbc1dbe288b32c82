/** Maps operating system errors to the kinds of `DiskError`. */
import { DiskError } from "../../../core/world.ts";
import { lacksDescriptors } from "../descriptors.ts";

const FULL_CODES: ReadonlySet<string> = new Set(["ENOSPC", "EDQUOT", "EFBIG"]);

/** "Disk quota exceeded" has no name in libuv, only its number: Linux 122, macOS and BSD 69. */
const QUOTA_NUMBERS: ReadonlySet<number> = new Set([-122, -69]);

const hasNoSpace = (cause: NodeJS.ErrnoException): boolean =>
  FULL_CODES.has(cause.code ?? "") || QUOTA_NUMBERS.has(cause.errno ?? 0);

/** Classifies the error of any operation except a sync. */
export function diskError(path: string, cause: NodeJS.ErrnoException): DiskError {
  if (hasNoSpace(cause)) return new DiskError("full", path, cause.message);
  if (lacksDescriptors(cause)) return new DiskError("descriptors", path, cause.message);
  if (cause.code === "ENOENT") return new DiskError("missing", path, cause.message);
  return new DiskError("io", path, cause.message);
}

/** A failed sync is always fatal: the kernel may have dropped the dirty pages. */
export function syncError(path: string, cause: NodeJS.ErrnoException): DiskError {
  return new DiskError("sync", path, `sync failed: ${cause.message}`);
}

/**
 * For a combined write and sync, or a sync whose file is discarded on failure: lack of space is not fatal
 * there.
 */
export function syncOrFullError(path: string, cause: NodeJS.ErrnoException): DiskError {
  return hasNoSpace(cause) ? diskError(path, cause) : syncError(path, cause);
}
