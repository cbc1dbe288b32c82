/** Reads parts of files synchronously. The files stay open, since opening costs more than such a read. */
import * as fs from "node:fs";
import { performance } from "node:perf_hooks";
import type { Millis } from "../../../core/replication/machine.ts";
import type { FilePart } from "../../../core/world.ts";
import { systemMemory } from "../../world/process-memory.ts";
import { lacksDescriptors } from "../descriptors.ts";

/** A quicker read came from the page cache. */
const MIN_DISK_MS: Millis = 0.03;
/** A prefetch reads the part of this size in which a read has begun. */
const PREFETCH_BYTES = 2 * 1024 * 1024;
/** Longer reads use the disk well enough by themselves. */
const SHORT_READ_BYTES = 64 * 1024;
/** Half of libuv's threads. With one, the disk idles until the next turn. */
const MAX_PREFETCHES = 2;

interface OpenFile {
  readonly descriptor: number;
  /** Its size when it was opened, or the end of a later read. */
  bytes: number;
  isClosed: boolean;
  /** Its last read may have gone to the disk, or the process was only interrupted. */
  wasSlow: boolean;
}

/** Counts the reads of all threads, so it says something about one read only if it is taken just around that. */
const blocksRead = (): number => process.resourceUsage().fsRead;

export class OpenFiles {
  readonly #resolve: (path: string) => string;
  readonly #limit: number;
  readonly #memoryBytes = systemMemory();
  /** By path, in the order of opening. */
  readonly #files = new Map<string, OpenFile>();
  #bytes = 0;
  readonly #prefetching = new Set<OpenFile>();
  #scratch: Uint8Array | null = null;

  constructor(resolve: (path: string) => string, limit: number) {
    this.#resolve = resolve;
    this.#limit = limit;
  }

  /** Returns fewer bytes only at the end of the file. Throws the system's errors. */
  read(path: string, { offset, length }: FilePart): Uint8Array {
    const file = this.#files.get(path) ?? this.#open(path);
    const bytes = Buffer.allocUnsafeSlow(length);
    // Counting costs as much as a cached read, so it begins only after a slow one.
    const blocks = file.wasSlow ? blocksRead() : null;
    const began = performance.now();
    for (let at = 0; at < length;) {
      const count = fs.readSync(file.descriptor, bytes, at, length - at, offset + at);
      if (count === 0) return bytes.subarray(0, at);
      at += count;
    }
    const growth = Math.max(0, offset + length - file.bytes);
    file.bytes += growth;
    this.#bytes += growth;
    file.wasSlow = length < SHORT_READ_BYTES && performance.now() - began > MIN_DISK_MS;
    if (file.wasSlow && blocks !== null && blocksRead() !== blocks) this.#prefetch(file, offset);
    return bytes;
  }

  /** Call it before a file is removed: an open one keeps its space. */
  close(path: string): void {
    const file = this.#files.get(path);
    if (file === undefined) return;
    this.#files.delete(path);
    this.#bytes -= file.bytes;
    file.isClosed = true;
    if (!this.#prefetching.has(file)) fs.closeSync(file.descriptor);
  }

  closeAll(): void {
    for (const path of this.#files.keys()) this.close(path);
  }

  #open(path: string, limit = this.#limit): OpenFile {
    if (this.#files.size >= limit) this.close(this.#files.keys().next().value!);
    const full = this.#resolve(path);
    let file: OpenFile;
    try {
      file = {
        bytes: fs.statSync(full).size,
        descriptor: fs.openSync(full, "r"),
        isClosed: false,
        wasSlow: false,
      };
    } catch (error) {
      if (!lacksDescriptors(error) || this.#files.size === 0) throw error;
      return this.#open(path, this.#files.size);
    }
    this.#files.set(path, file);
    this.#bytes += file.bytes;
    return file;
  }

  /**
   * After a read that went to the disk, loads its surroundings into the page cache in the background, so that other
   * values do not block the event loop one by one. Files that do not all fit would only evict each other.
   */
  #prefetch(file: OpenFile, offset: number): void {
    if (this.#prefetching.size >= MAX_PREFETCHES || this.#prefetching.has(file)) return;
    if (this.#files.size >= this.#limit || this.#bytes > this.#memoryBytes / 4) return;
    this.#prefetching.add(file);
    this.#scratch ??= Buffer.allocUnsafeSlow(PREFETCH_BYTES);
    // An error is reported by the read or the scrubber that needs those bytes.
    fs.read(file.descriptor, this.#scratch, 0, PREFETCH_BYTES, offset - (offset % PREFETCH_BYTES), () => {
      this.#prefetching.delete(file);
      if (file.isClosed) fs.closeSync(file.descriptor);
    });
  }
}
