/** Writes parts of files on the real disk, and makes them durable. */
import * as fs from "node:fs";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import { promisify } from "node:util";
import type { Millis } from "../../../core/replication/machine.ts";
import { DiskError } from "../../../core/world.ts";
import type { FileWrite, WrittenPart } from "../../../core/world.ts";
import { PRIVATE_FILE } from "../private.ts";
import { diskError, syncOrFullError } from "./disk-errors.ts";
import { MAX_BUFFERS, withoutFirst, writeOnce } from "./node-file.ts";
import type { WritePace } from "./write-pace.ts";

/** The log's syncs queue behind earlier I/O, so a file is synced whenever it has got so many bytes. */
const SYNC_BYTES = 2 * 1024 * 1024;
/** One less than libuv has threads, so that the log finds a free one. */
const FILES_AT_ONCE = 3;
/** Shorter runs are written on the event loop, for so long in a turn. The thread pool costs more than such a write. */
const POOLED_BYTES = 64 * 1024;
const TURN_MS: Millis = 2;

const [open, writev, sync, close] = [
  promisify(fs.open),
  promisify(writeOnce),
  promisify(fs.fdatasync),
  promisify(fs.close),
];

/** What one system call writes. */
interface Run {
  readonly offset: number;
  readonly bytes: Uint8Array[];
  end: number;
}

/** Joins neighbouring parts, and yields the runs between two syncs. */
function* runsOf(parts: readonly WrittenPart[]): Generator<Run[]> {
  let runs: Run[] = [];
  let left = SYNC_BYTES;
  for (const part of parts) {
    let { offset } = part;
    for (let rest of part.bytes) {
      while (rest.length > 0) {
        const piece = rest.subarray(0, left);
        let run = runs.at(-1);
        if (run?.end !== offset || run.bytes.length === MAX_BUFFERS)
          runs.push((run = { offset, bytes: [], end: offset }));
        run.bytes.push(piece);
        run.end = offset += piece.length;
        rest = rest.subarray(piece.length);
        left -= piece.length;
        if (left > 0) continue;
        yield runs;
        [runs, left] = [[], SYNC_BYTES];
      }
    }
  }
  if (runs.length > 0) yield runs;
}

/** The kernel may take less than all, for instance the last bytes that a disk has room for. */
async function writeRun(
  descriptor: number,
  { offset, bytes, end }: Run,
  pace: WritePace,
  until: Millis,
): Promise<void> {
  for (let [at, rest]: [number, readonly Uint8Array[]] = [offset, bytes]; rest.length > 0;) {
    const mayBlock = end - at < POOLED_BYTES && performance.now() < until;
    const bytesWritten = await writev(pace, descriptor, rest, at, mayBlock ? 0 : Infinity);
    if (bytesWritten === 0) throw new Error(`wrote 0 bytes at ${at}`);
    at += bytesWritten;
    rest = withoutFirst(rest, bytesWritten);
  }
}

/** Rejects only after all have ended, so that no write is under way when its caller goes on. */
async function all(operations: readonly Promise<void>[]): Promise<void> {
  await Promise.allSettled(operations);
  await Promise.all(operations);
}

async function writeFile(full: string, parts: readonly WrittenPart[], pace: WritePace): Promise<void> {
  const descriptor = await open(full, fs.constants.O_WRONLY | fs.constants.O_CREAT, PRIVATE_FILE);
  try {
    for (const runs of runsOf(parts)) {
      const until = performance.now() + TURN_MS;
      await all(runs.map((run) => writeRun(descriptor, run, pace, until)));
      await sync(descriptor).catch((cause: NodeJS.ErrnoException) => {
        throw syncOrFullError(full, cause);
      });
    }
  } finally {
    await close(descriptor);
  }
}

/** Writes several files concurrently, as each mostly waits for the disk. Syncs no name. Resolves with the error. */
export async function writeFiles(
  folder: string,
  files: readonly FileWrite[],
  pace: WritePace,
): Promise<DiskError | null> {
  const left = [...files];
  let failure: DiskError | null = null;
  const lane = async (): Promise<void> => {
    for (let file = left.pop(); file !== undefined; file = left.pop()) {
      const full = join(folder, file.name);
      await writeFile(full, file.parts, pace).catch((cause: NodeJS.ErrnoException) => {
        left.length = 0;
        // A lack of space must not hide a worse error.
        if (failure === null || failure.kind === "full")
          failure = cause instanceof DiskError ? cause : diskError(full, cause);
      });
    }
  };
  await Promise.all(Array.from({ length: FILES_AT_ONCE }, lane));
  return failure;
}
