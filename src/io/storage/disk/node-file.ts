/** An open file of the real disk. */
import * as fs from "node:fs";
import { performance } from "node:perf_hooks";
import { nextTick } from "node:process";
import { lengthOf } from "../../../core/encoding/pieces.ts";
import { DiskError } from "../../../core/world.ts";
import type { Done } from "../../../core/world.ts";
import { HAS_DIRECT_WRITES } from "../../world/platform/files.ts";
import { diskError, syncError, syncOrFullError } from "./disk-errors.ts";
import type { DurableFile } from "./durable-file.ts";
import { OperationQueue } from "./operation-queue.ts";
import { OWN_BYTES, WholeBlocks } from "./whole-blocks.ts";
import { WritePace } from "./write-pace.ts";

/**
 * With O_DSYNC the kernel syncs within the write: one trip through libuv's thread pool and the event loop
 * instead of two (measured by bench/micro/log.mjs). Only on Linux: on macOS the flag does not flush the
 * drive's cache, fdatasync does.
 */
const SYNCS_WITHIN_WRITE = HAS_DIRECT_WRITES;

/** Also bypasses the page cache, which saves the kernel 10 to 20% of its work. */
const DIRECT = fs.constants.O_DSYNC | fs.constants.O_DIRECT;

/** Above this many buffers libuv splits a write, and would go on at a wrong position after a short part. */
export const MAX_BUFFERS = 512;

type Classify = (path: string, cause: NodeJS.ErrnoException) => DiskError;
type Written = (cause: NodeJS.ErrnoException | null, count: number) => void;

export class NodeFile implements DurableFile {
  readonly #path: string;
  readonly #descriptor: number;
  readonly #queue = new OperationQueue();
  /** Separate pacing for synced writes and for writes that only reach the page cache. */
  readonly #syncedPace: WritePace;
  readonly #pace = new WritePace();
  /** Descriptors for durable writes, by their flags. */
  readonly #others = new Map<number, number>();
  /** Null: all writes go through the page cache. */
  #blocks: WholeBlocks | null;
  #isCacheClean = true;
  #closed = false;

  /**
   * Takes over `descriptor`, open for reading and writing. For a new file, `zeros` is its zero-filled length.
   * All files of a disk share `syncedPace`.
   */
  constructor(path: string, descriptor: number, syncedPace: WritePace, zeros = 0) {
    this.#syncedPace = syncedPace;
    this.#blocks = SYNCS_WITHIN_WRITE && zeros > 0 ? new WholeBlocks(zeros) : null;
    this.#path = path;
    this.#descriptor = descriptor;
  }

  /**
   * Small writes are synchronous, as they only reach the page cache; otherwise the log's next batch would
   * wait for the thread pool.
   */
  write(bytes: readonly Uint8Array[], position: number, done: Done): void {
    this.#run(done, (finish) => {
      this.#blocks?.note(bytes, position);
      this.#isCacheClean = false;
      this.#write(this.#pace, this.#descriptor, bytes, position, diskError, finish);
    });
  }

  writeDurable(bytes: readonly Uint8Array[], position: number, done: Done): void {
    this.#run(done, (finish) => {
      if (SYNCS_WITHIN_WRITE) {
        const blocks = this.#blocks;
        this.#writeDurable(bytes, position, (error) => {
          blocks?.release();
          finish(error);
        });
        return;
      }
      this.#write(this.#pace, this.#descriptor, bytes, position, diskError, (error) => {
        if (error !== null) finish(error);
        else this.#sync(finish);
      });
    });
  }

  sync(done: Done): void {
    this.#run(done, (finish) => this.#sync(finish));
  }

  read(position: number, length: number, done: Done<Uint8Array>): void {
    this.#run(done, (finish) => {
      const target = new Uint8Array(length);
      const more = (filled: number): void => {
        fs.read(this.#descriptor, target, filled, length - filled, position + filled, (cause, count) => {
          if (cause !== null) finish(diskError(this.#path, cause));
          else if (count === 0 || filled + count === length) finish(null, target.subarray(0, filled + count));
          else more(filled + count);
        });
      };
      more(0);
    });
  }

  size(done: Done<number>): void {
    this.#run(done, (finish) => {
      fs.fstat(this.#descriptor, (cause, stats) => {
        if (cause !== null) finish(diskError(this.#path, cause));
        else finish(null, stats.size);
      });
    });
  }

  truncate(length: number, done: Done): void {
    this.#run(done, (finish) => {
      this.#blocks = null;
      fs.ftruncate(this.#descriptor, length, (cause) => {
        finish(cause === null ? null : diskError(this.#path, cause));
      });
    });
  }

  close(done: Done): void {
    this.#run(done, (finish) => {
      this.#closed = true;
      const open = [this.#descriptor, ...this.#others.values()];
      const closeNext = (first: Error | null): void => {
        const descriptor = open.pop();
        if (descriptor === undefined) finish(first && diskError(this.#path, first));
        else fs.close(descriptor, (cause) => closeNext(first ?? cause));
      };
      closeNext(null);
    });
  }

  #run<T>(done: Done<T>, operation: (finish: Done<T>) => void): void {
    this.#queue.run((next) => {
      const finish: Done<T> = (error, value) => {
        // The file's content is unknown after a failed write.
        if (error !== null) this.#blocks = null;
        next();
        if (error === null) done(null, value as T);
        else done(error);
      };
      if (this.#closed) {
        setImmediate(() => finish(new DiskError("io", this.#path, "the file is closed")));
        return;
      }
      operation(finish);
    });
  }

  #sync(finish: Done): void {
    fs.fdatasync(this.#descriptor, (cause) => {
      finish(cause === null ? null : syncError(this.#path, cause));
    });
  }

  #writeDurable(bytes: readonly Uint8Array[], position: number, finish: Done): void {
    const blocks = this.#blocks?.around(bytes, position);
    const wasCacheClean = this.#isCacheClean;
    this.#blocks?.note(bytes, position);
    this.#isCacheClean = true;
    if (!blocks) {
      this.#writeThroughCache(bytes, position, finish);
      return;
    }
    // After a write into the page cache, a direct write would have to wait for that page. Whole blocks are
    // written because the cache would read the rest of a partial one.
    if (!wasCacheClean && blocks.bytes.length <= OWN_BYTES) {
      this.#writeThroughCache([blocks.bytes], blocks.position, finish);
      return;
    }
    this.#withDescriptor(DIRECT, (openCause, descriptor) => {
      const written: Written = (cause, count) => {
        if (cause === null && count === blocks.bytes.length) finish(null);
        else if (openCause === null && cause !== null && cause.code !== "EINVAL")
          finish(syncOrFullError(this.#path, cause));
        else {
          // The file system has no direct writes, wants larger blocks, or took only a part.
          this.#blocks = null;
          this.#writeThroughCache(bytes, position, finish);
        }
      };
      if (openCause !== null) written(openCause, 0);
      else writeOnce(this.#syncedPace, descriptor, [blocks.bytes], blocks.position, lengthOf(bytes), written);
    });
  }

  #writeThroughCache(bytes: readonly Uint8Array[], position: number, finish: Done): void {
    this.#withDescriptor(fs.constants.O_DSYNC, (cause, descriptor) => {
      if (cause !== null) finish(diskError(this.#path, cause));
      else this.#write(this.#syncedPace, descriptor, bytes, position, syncOrFullError, finish);
    });
  }

  /** The kernel may take less than all, for instance the last bytes that a disk has room for. */
  #write(
    pace: WritePace,
    descriptor: number,
    bytes: readonly Uint8Array[],
    position: number,
    classify: Classify,
    finish: Done,
  ): void {
    const buffers = bytes.length > MAX_BUFFERS ? [Buffer.concat(bytes)] : bytes;
    writeOnce(pace, descriptor, buffers, position, lengthOf(buffers), (cause, count) => {
      if (cause !== null) {
        finish(classify(this.#path, cause));
        return;
      }
      const rest = withoutFirst(buffers, count);
      if (rest.length === 0) finish(null);
      else if (count === 0) finish(new DiskError("io", this.#path, `wrote 0 bytes at ${position}`));
      else this.#write(pace, descriptor, rest, position + count, classify, finish);
    });
  }

  #withDescriptor(
    flags: number,
    done: (cause: NodeJS.ErrnoException | null, descriptor: number) => void,
  ): void {
    const known = this.#others.get(flags);
    if (known !== undefined) {
      done(null, known);
      return;
    }
    fs.open(this.#path, fs.constants.O_RDWR | flags, (cause, descriptor) => {
      if (cause === null) this.#others.set(flags, descriptor);
      done(cause, descriptor);
    });
  }
}

/**
 * One pwritev, synchronous or in the thread pool (see write-pace.ts). A synchronous write calls back in the
 * next tick of the same turn.
 */
export function writeOnce(
  pace: WritePace,
  descriptor: number,
  buffers: readonly Uint8Array[],
  position: number,
  newBytes: number,
  written: Written,
): void {
  const started = performance.now();
  if (!pace.inPlace(newBytes, started)) {
    fs.writev(descriptor, buffers, position, (cause, count) => {
      pace.notePooled(performance.now() - started);
      written(cause, count);
    });
    return;
  }
  let cause: NodeJS.ErrnoException | null = null;
  let count = 0;
  try {
    count = fs.writevSync(descriptor, buffers, position);
  } catch (error) {
    cause = error as NodeJS.ErrnoException;
  }
  const now = performance.now();
  pace.note(now - started, now);
  nextTick(written, cause, count);
}

/** What is left of `buffers` after their first `count` bytes. */
export function withoutFirst(buffers: readonly Uint8Array[], count: number): readonly Uint8Array[] {
  let skip = count;
  for (const [i, buffer] of buffers.entries()) {
    if (skip < buffer.length) return [buffer.subarray(skip), ...buffers.slice(i + 1)];
    skip -= buffer.length;
  }
  return [];
}
