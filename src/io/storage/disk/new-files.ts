/** Durable creation of files and directory entries on the real disk. */
import * as fs from "node:fs";
import { dirname } from "node:path";
import { DiskError } from "../../../core/world.ts";
import type { Done } from "../../../core/world.ts";
import { HAS_DIRECT_WRITES, SYNCS_FOLDERS } from "../../world/platform/files.ts";
import { PRIVATE_FILE } from "../private.ts";
import { diskError, syncError, syncOrFullError } from "./disk-errors.ts";
import { alignedBytes } from "./whole-blocks.ts";

/** Returns the next part to write and sync at a position; empty at the end. */
type PartFrom = (position: number) => Uint8Array;

/**
 * A new file is synced in parts of this size, like the state. The log's syncs queue behind earlier I/O, so
 * they wait for one part instead of a whole segment. With smaller parts, a segment is not ready in time when
 * values are large.
 */
const PART_BYTES = 1024 * 1024;

let zeros: Uint8Array | null = null;

/**
 * Writes with direct I/O as far as the file system allows, and reports the bytes written. The rest is left to
 * ordinary writes, which report any error.
 */
function fillDirectly(full: string, partFrom: PartFrom, done: (filled: number) => void): void {
  if (!HAS_DIRECT_WRITES) {
    done(0);
    return;
  }
  const flags = fs.constants.O_WRONLY | fs.constants.O_DSYNC | fs.constants.O_DIRECT;
  fs.open(full, flags, (openCause, descriptor) => {
    const fill = (position: number): void => {
      const part = partFrom(position);
      const end = (): void => fs.close(descriptor, () => done(position));
      if (part.length === 0) end();
      else {
        fs.write(descriptor, part, 0, part.length, position, (cause, written) => {
          if (cause === null && written === part.length) fill(position + written);
          else end();
        });
      }
    };
    if (openCause === null) fill(0);
    else done(0);
  });
}

/**
 * Creates `full` exclusively, fills it with zeros and syncs it, but not its name; leaves nothing behind when it fails.
 * The zeros are never read, so they bypass the page cache.
 */
export function createZeros(full: string, length: number, done: Done<number>): void {
  const slice = (zeros ??= alignedBytes(PART_BYTES));
  const partFrom: PartFrom = (position) => slice.subarray(0, length - position);
  fs.open(full, "wx+", PRIVATE_FILE, (openCause, descriptor) => {
    if (openCause !== null) {
      done(diskError(full, openCause));
      return;
    }
    const fail = (error: DiskError): void => closeAndRemove(full, descriptor, error, done);
    const fill = (position: number): void => {
      const part = partFrom(position);
      if (part.length === 0) {
        fs.fsync(descriptor, (cause) => {
          if (cause === null) done(null, descriptor);
          else fail(syncOrFullError(full, cause));
        });
        return;
      }
      fs.write(descriptor, part, 0, part.length, position, (cause, written) => {
        if (cause !== null) fail(diskError(full, cause));
        else if (position + written === length) fill(position + written);
        else {
          fs.fdatasync(descriptor, (syncCause) => {
            if (syncCause === null) fill(position + written);
            else fail(syncOrFullError(full, syncCause));
          });
        }
      });
    };
    fillDirectly(full, partFrom, fill);
  });
}

/** Cleans up after a file could not be created. */
export function closeAndRemove(
  full: string,
  descriptor: number,
  error: DiskError,
  done: (error: DiskError) => void,
): void {
  fs.close(descriptor, () => {
    fs.unlink(full, (cause) => {
      // The first error is the cause; a failure to remove the file is reported with it.
      if (cause === null) done(error);
      else done(new DiskError(error.kind, full, `${error.message}; and not removed: ${cause.message}`));
    });
  });
}

/** Writes a whole file and syncs it. */
export function writeWhole(full: string, bytes: Uint8Array, done: Done): void {
  fs.open(full, "w", PRIVATE_FILE, (openCause, descriptor) => {
    if (openCause !== null) {
      done(diskError(full, openCause));
      return;
    }
    const close = (first: DiskError | null): void => {
      fs.close(descriptor, (cause) => done(first ?? (cause ? diskError(full, cause) : null)));
    };
    fs.writeFile(descriptor, bytes, (writeCause) => {
      if (writeCause !== null) {
        close(diskError(full, writeCause));
        return;
      }
      fs.fsync(descriptor, (cause) => close(cause === null ? null : syncOrFullError(full, cause)));
    });
  });
}

/** Syncs `folder` and what is above it, up to and including `last`. */
export function syncFolders(folder: string, last: string, done: Done): void {
  syncFolder(folder, (error) => {
    if (error !== null || folder === last || dirname(folder) === folder) done(error);
    else syncFolders(dirname(folder), last, done);
  });
}

/** Makes the entries of a folder durable. A failed sync is told apart from a failed open. */
export function syncFolder(folder: string, done: Done): void {
  if (!SYNCS_FOLDERS) {
    setImmediate(() => done(null));
    return;
  }
  fs.open(folder, "r", (openCause, descriptor) => {
    if (openCause !== null) {
      done(diskError(folder, openCause));
      return;
    }
    fs.fsync(descriptor, (syncCause) => {
      fs.close(descriptor, (closeCause) => {
        if (syncCause !== null) done(syncError(folder, syncCause));
        else done(closeCause ? diskError(folder, closeCause) : null);
      });
    });
  });
}
