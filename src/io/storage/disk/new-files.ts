/** Durable creation of files and directory entries on the real disk. */
import * as fs from "node:fs";
import { dirname, join } from "node:path";
import { type Bytes, Pieces } from "../../../core/encoding/pieces.ts";
import { DiskError } from "../../../core/world.ts";
import type { Done, NewFile } from "../../../core/world.ts";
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
/** One less than libuv has threads, so that the log finds a free one. */
const FILES_AT_ONCE = 3;

let zeros: Uint8Array | null = null;
/** Unused buffers in which pieces are joined. New ones for each file would cause full garbage collections. */
const spareBuffers: Uint8Array[] = [];

function partOf(bytes: Bytes, position: number, buffer: Uint8Array): Uint8Array {
  if (!(bytes instanceof Pieces)) return bytes.subarray(position, position + PART_BYTES);
  let at = -position;
  for (const piece of bytes.parts) {
    const end = at + piece.length;
    if (at >= 0 && end <= PART_BYTES) buffer.set(piece, at);
    else if (end > 0) buffer.set(piece.subarray(Math.max(0, -at), PART_BYTES - at), Math.max(0, at));
    if (end >= PART_BYTES) return buffer;
    at = end;
  }
  return buffer.subarray(0, at);
}

/** Like `createFilled`, with zeros. They are never read, so they bypass the page cache. */
export function createZeros(full: string, length: number, done: Done<number>): void {
  const slice = (zeros ??= alignedBytes(PART_BYTES));
  const zerosFrom = (position: number): Uint8Array => slice.subarray(0, length - position);
  createFilled(full, length, zerosFrom, done, (then) => fillDirectly(full, zerosFrom, then));
}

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
 * Creates `full` exclusively and syncs it, but not its name; leaves nothing behind when it fails. `begin`:
 * writes the first bytes in its own way, and tells how many.
 */
function createFilled(
  full: string,
  length: number,
  partFrom: PartFrom,
  done: Done<number>,
  begin = (then: (filled: number) => void): void => then(0),
): void {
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
    begin(fill);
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

/**
 * Writes several files concurrently, as each mostly waits for the disk, then syncs all their names together.
 */
export function writeFiles(folder: string, files: readonly NewFile[], done: Done): void {
  const made: string[] = [];
  let next = 0;
  let lanes = FILES_AT_ONCE;
  let failure: DiskError | null = null;
  const removeMade = (): void => {
    const full = made.pop();
    if (full === undefined) {
      done(failure);
      return;
    }
    fs.unlink(full, (cause) => {
      if (cause !== null) {
        const { kind, message } = failure!;
        failure = new DiskError(kind, full, `${message}; and not removed: ${cause.message}`);
      }
      removeMade();
    });
  };
  const fail = (error: DiskError): void => {
    failure ??= error;
  };
  const ended = (): void => {
    if (failure !== null) {
      removeMade();
      return;
    }
    syncFolder(folder, (error) => {
      if (error === null) done(null);
      else {
        fail(error);
        removeMade();
      }
    });
  };
  const writeNext = (): void => {
    const file = failure === null ? files[next++] : undefined;
    if (file === undefined) {
      if (--lanes === 0) ended();
      return;
    }
    const full = join(folder, file.name);
    const buffer = spareBuffers.pop() ?? Buffer.allocUnsafeSlow(PART_BYTES);
    const partFrom: PartFrom = (position) => partOf(file.bytes, position, buffer);
    createFilled(full, file.bytes.length, partFrom, (error, descriptor) => {
      spareBuffers.push(buffer);
      if (error !== null) {
        fail(error);
        writeNext();
        return;
      }
      made.push(full);
      fs.close(descriptor!, (cause) => {
        if (cause) fail(diskError(full, cause));
        writeNext();
      });
    });
  };
  for (let i = 0; i < FILES_AT_ONCE; i++) writeNext();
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
