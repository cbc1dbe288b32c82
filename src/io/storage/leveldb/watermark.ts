/**
 * The file `VERIFIED` spares a start the tables that an open store has already relied on. It holds a time, the
 * *watermark*: each table whose status last changed before it was verified at a start, or was written by LevelDB under
 * the `TableWatch`, which verifies every later change.
 *
 * The status change time (`ctime`) is compared, because no program can set it: a table that was modified, replaced or
 * copied lies above the watermark, whatever its modification time says.
 *
 * The file is never synced. An older version of it only makes a start verify more, and so does a damaged one.
 */
import { constants, rmSync } from "node:fs";
import { type FileHandle, open, readFile, stat } from "node:fs/promises";
import { uptime } from "node:os";
import { join } from "node:path";
import { decodeChecked, encodeChecked } from "../checked-json.ts";
import { PRIVATE_FILE } from "../private.ts";
import { diskError } from "./errors.ts";
import { nullIfMissing } from "./verify.ts";

export const WATERMARK_FILE = "VERIFIED";
/** Each version has this length, so that it replaces the last one in place, also on a full volume. */
const FILE_BYTES = 256;
/** Covers coarse timestamps, and changes that the system has not reported yet. */
const MARGIN_MS = 1000;
/** After a power failure, a drive may lack what it last claimed to have stored. */
const REBOOT_MARGIN_MS = 60_000;
const MAX_WRITE_MS = 10_000;
/** No scrubber runs in a closed store. After this long, a full check adds little to the downtime. */
const MAX_AGE_MS = 24 * 60 * 60 * 1000;
/** Damage in a skipped table can make LevelDB abort the process, at any time and before anything reports it. */
const MAX_UNCLOSED_RUNS = 2;

/** Times are milliseconds of the wall clock. */
export interface Progress {
  readonly watermark: number;
  /** The number of the table that the scrubber verified last; 0 before its first. */
  readonly scrubbed: number;
  /** How many runs in a row have relied on the watermark, and not closed the store. */
  readonly unclosedRuns: number;
}

/** Null if all files must be verified. */
export async function readProgress(folder: string): Promise<Progress | null> {
  const path = join(folder, WATERMARK_FILE);
  const bytes = await readFile(path).catch(nullIfMissing);
  const reading = bytes === null ? null : decodeChecked(bytes);
  if (reading?.type !== "fields" || !reading.isChecked) return null;
  const { watermark, scrubbed, written, unclosedRuns = 0 } = reading.fields;
  if (typeof unclosedRuns !== "number" || unclosedRuns >= MAX_UNCLOSED_RUNS) return null;
  if (typeof watermark !== "number" || typeof scrubbed !== "number" || typeof written !== "number")
    return null;
  // Otherwise the file is a copy, or the file system has another clock.
  const { ctimeMs } = await stat(path);
  const isOriginal = ctimeMs >= written - MARGIN_MS && ctimeMs <= written + MAX_WRITE_MS;
  const age = Date.now() - written;
  if (!isOriginal || age < 0 || age > MAX_AGE_MS) return null;
  const hasRebooted = age > 1000 * uptime();
  return { watermark: watermark - (hasRebooted ? REBOOT_MARGIN_MS : MARGIN_MS), scrubbed, unclosedRuns };
}

/** Synchronous, because a process that has found damage may be about to exit. */
export function forgetProgress(folder: string): void {
  rmSync(join(folder, WATERMARK_FILE), { force: true });
}

export class WatermarkFile {
  /** Kept open, so that a write in progress cannot bring back a removed file. Null on a full volume. */
  readonly #file: FileHandle | null;
  #lastWrite: Promise<unknown> = Promise.resolve();

  private constructor(file: FileHandle | null) {
    this.#file = file;
  }

  /** `isValid`: false empties the file, which must not become valid again when the clock is corrected. */
  static async open(folder: string, isValid: boolean): Promise<WatermarkFile> {
    const path = join(folder, WATERMARK_FILE);
    const flags = constants.O_WRONLY | constants.O_CREAT | (isValid ? 0 : constants.O_TRUNC);
    return new WatermarkFile(await open(path, flags, PRIVATE_FILE).catch(nullIfFull));
  }

  async write(progress: Progress): Promise<void> {
    const written = this.#lastWrite.then(() => {
      const bytes = Buffer.alloc(FILE_BYTES, " ");
      bytes.set(encodeChecked({ ...progress, written: Date.now() }));
      return this.#file?.write(bytes, 0, FILE_BYTES, 0);
    });
    this.#lastWrite = Promise.allSettled([written]);
    await written.catch(nullIfFull);
  }

  async close(): Promise<void> {
    await this.#lastWrite;
    await this.#file?.close();
  }
}

/** A node must work on a full volume. Its next start then verifies more. */
function nullIfFull(error: unknown): null {
  if (diskError(error, WATERMARK_FILE).kind === "full") return null;
  throw error;
}
