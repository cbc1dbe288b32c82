/**
 * Recovers the log after a shutdown or a crash.
 *
 * Only one write is in flight at a time, and the next begins after the previous sync. So a crash can damage
 * only the last batch, which was not acknowledged. Hence the rule: batches are numbered without gaps, and the
 * log ends where the next number is missing. An intact batch header beyond that point proves that the missing
 * batch was once durable: acknowledged data is corrupt, and the log refuses to open. An end mark proves the
 * same for the last batch; the segment sizes and the newest segment in use (`reached.ts`) prove it for
 * truncated data.
 */
import { areEqual } from "../../../api/socket/platform.ts";
import { DiskError } from "../../../core/world.ts";
import type { Disk, DiskFile, Done } from "../../../core/world.ts";
import {
  SEGMENT_HEADER_BYTES,
  checksumSeed,
  decodeRecords,
  decodeSegmentHeader,
  encodeSegmentHeader,
  findHeader,
  nameOf,
  readBatch,
  segmentName,
  segmentNumber,
} from "./format.ts";
import type { BatchHeader, LogRecord } from "./format.ts";
import { readReached } from "./reached.ts";
import { segmentPath } from "./segment.ts";
import type { OpenSegment, SegmentInfo } from "./segment.ts";

export interface RecoveredLog {
  /** Full segments, oldest first. */
  readonly closed: readonly SegmentInfo[];
  /** The segment to continue writing in. Null if the log has no batch. */
  readonly tail: OpenSegment | null;
  /** For a new segment when there is no tail. */
  readonly nextNumber: number;
  readonly nextSequence: number;
  /** The newest segment that is known to be in use: see `reached.ts`. */
  readonly reached: number;
  /** A write that a crash had interrupted was cut off. */
  readonly wasTorn?: boolean;
}

export type VisitInSegment = (record: LogRecord, segment: number) => void;

/** Visits all records in order and leaves the log so that the next batch can be written. */
export function recoverLog(
  disk: Disk,
  folder: string,
  instance: string,
  visit: VisitInSegment,
  done: Done<RecoveredLog>,
): void {
  disk.list(folder, (error, names) => {
    if (error !== null) {
      done(error);
      return;
    }
    const numbers = names!.map(segmentNumber).filter((number) => number !== null);
    numbers.sort((a, b) => a - b);
    const gap = numbers.findIndex((number, i) => i > 0 && number !== numbers[i - 1]! + 1);
    if (gap > 0) {
      const lost = segmentName(numbers[gap - 1]! + 1);
      const detail = `segment ${lost} is missing: ${segmentName(numbers[gap]!)} follows`;
      done(new DiskError("corrupt", segmentPath(folder, numbers[gap - 1]! + 1), detail));
      return;
    }
    readReached(disk, folder, (noteError, reached) => {
      if (noteError !== null) done(noteError);
      else new Recovery(disk, folder, instance, numbers, reached!, visit, done).start();
    });
  });
}

/** The end of the readable part of a segment. */
interface Stop {
  readonly segment: number;
  readonly offset: number;
  /** Null when there was nothing but free space. */
  readonly why: string | null;
}

interface LastBatch {
  readonly segment: number;
  readonly offset: number;
  /** Without the padding at its end where the file ends before it. */
  readonly bytes: Uint8Array;
  readonly end: number;
  /** Leftovers of a torn write lie between `end` and here. */
  readonly garbageEnd: number;
}

class Recovery {
  readonly #disk: Disk;
  readonly #folder: string;
  readonly #instance: string;
  readonly #seed: number;
  readonly #numbers: readonly number[];
  readonly #reached: number;
  readonly #visit: VisitInSegment;
  readonly #done: Done<RecoveredLog>;
  readonly #read: SegmentInfo[] = [];
  /** The newest segment whose header does not say how large the file is. */
  #unsized = 0;
  #expected: number | null = null;
  #last: LastBatch | null = null;
  #stop: Stop | null = null;

  constructor(
    disk: Disk,
    folder: string,
    instance: string,
    numbers: readonly number[],
    reached: number,
    visit: VisitInSegment,
    done: Done<RecoveredLog>,
  ) {
    this.#disk = disk;
    this.#folder = folder;
    this.#instance = instance;
    this.#seed = checksumSeed(instance);
    this.#numbers = numbers;
    this.#reached = reached;
    this.#visit = visit;
    this.#done = done;
  }

  start(): void {
    this.#readFrom(0);
  }

  #readFrom(index: number): void {
    const number = this.#numbers[index];
    if (number === undefined) {
      const end = this.#last?.segment ?? 0;
      if (end < this.#reached) this.#done(this.#missing(end + 1));
      else this.#removeUnused();
      return;
    }
    this.#disk.readAll(this.#path(number), (error, bytes) => {
      const problem = error ?? this.#readSegment(number, bytes!, index === this.#numbers.length - 1);
      if (problem !== null) this.#done(problem);
      else this.#readFrom(index + 1);
    });
  }

  #readSegment(number: number, bytes: Uint8Array, newest: boolean): DiskError | null {
    this.#read.push({ number, bytes: bytes.length });
    const refusal = this.#checkHeader(number, bytes, newest);
    if (refusal !== null) return refusal;
    if (this.#stop !== null && this.#expected === null) {
      // The oldest segment had no batch. The log never leaves a segment empty, so nothing may follow.
      const header = findHeader(bytes, SEGMENT_HEADER_BYTES, this.#seed);
      return header === null ? null : this.#lost(this.#stop, number, header);
    }

    let offset = SEGMENT_HEADER_BYTES;
    let reading = readBatch(bytes, number, offset, this.#expected, this.#seed);
    while (reading.type === "batch") {
      const records = decodeRecords(reading.payload, reading.records);
      if (records === null) return this.#corrupt(number, offset, "the records do not fit into their batch");
      for (const record of records) this.#visit(record, number);
      this.#expected = reading.sequence + 1;
      const end = offset + reading.bytes;
      this.#last = { segment: number, offset, bytes: bytes.subarray(offset, end), end, garbageEnd: end };
      offset = end;
      reading = readBatch(bytes, number, offset, this.#expected, this.#seed);
    }

    // Only a batch that begins a segment may be larger than its file.
    if (reading.type === "cut" && offset > SEGMENT_HEADER_BYTES) return this.#cut(number, bytes.length);
    const why =
      reading.type === "invalid"
        ? reading.why
        : reading.type === "cut"
          ? "the batch runs over the end of the file"
          : null;
    const belongsHere = reading.type === "end" || reading.type === "cut";
    const torn = belongsHere || (reading.type === "invalid" && reading.torn);
    const stop: Stop = { segment: number, offset, why };
    const began = offset > SEGMENT_HEADER_BYTES;
    // If the log does not continue in this segment, the gap may be at the end of the previous one.
    if (began || this.#stop === null || (this.#stop.why === null && why !== null)) this.#stop = stop;
    const beyond = findHeader(bytes, torn ? offset + 1 : offset, this.#seed);
    if (beyond !== null) return this.#lost(this.#stop, number, beyond);
    if (began) this.#last = { ...this.#last!, garbageEnd: Math.max(offset, endOfContent(bytes, offset)) };
    return null;
  }

  /**
   * Only of the newest segment may the header be incomplete: it was being made when the node stopped. The
   * header is written last, so then nothing but zeros is there, or the file has its full size.
   */
  #checkHeader(number: number, bytes: Uint8Array, newest: boolean): DiskError | null {
    const header = decodeSegmentHeader(bytes);
    const path = this.#path(number);
    if (header.type === "newer") {
      const detail = `written by a newer Kvorum (log format ${header.version}; this version knows 1). Start that version, or move the data directory away.`;
      return new DiskError("foreign", path, detail);
    }
    if (header.type === "damaged") {
      const used =
        findHeader(bytes, 0, this.#seed) !== null ||
        (bytes.length < SEGMENT_HEADER_BYTES && bytes.some((byte) => byte !== 0));
      return newest && !used ? null : this.#corrupt(number, 0, "the segment's header is damaged");
    }
    if (header.instance !== this.#instance) {
      const detail = `belongs to another data directory (its instance is ${header.instance}, this one's ${this.#instance}). Segments cannot be moved between directories.`;
      return new DiskError("foreign", path, detail);
    }
    if (header.number !== number) {
      return this.#corrupt(number, 0, `the file is segment ${segmentName(header.number)}, renamed`);
    }
    const stray = findHeader(bytes.subarray(0, SEGMENT_HEADER_BYTES), 0, this.#seed);
    if (stray !== null) {
      return this.#corrupt(
        number,
        0,
        `${nameOf(stray)} lies in the segment's header: the disk wrote it to a wrong place`,
      );
    }
    if (header.bytes === null) this.#unsized = number;
    else if (bytes.length < header.bytes) return this.#cut(number, bytes.length, header.bytes);
    return null;
  }

  #cut(number: number, bytes: number, made?: number): DiskError {
    const before = made === undefined ? "in the middle of a batch" : `and was ${made} bytes long`;
    return this.#corrupt(number, bytes, `the file has been cut short: it ends here, ${before}`);
  }

  #missing(number: number): DiskError {
    const isThere = this.#numbers.includes(number);
    const why = `${isThere ? "there is no batch in it" : "the file is missing"}, though one had been acknowledged`;
    return this.#corrupt(number, 0, why);
  }

  #lost(stop: Stop, segment: number, proof: BatchHeader): DiskError {
    const why = stop.why ?? "a batch is missing";
    return this.#corrupt(
      stop.segment,
      stop.offset,
      `${why}; ${nameOf(proof)} in segment ${segmentName(segment)} is intact, so what is damaged here had been acknowledged`,
    );
  }

  #corrupt(number: number, offset: number, why: string): DiskError {
    const detail = `segment ${segmentName(number)} offset ${offset}: ${why}`;
    return new DiskError("corrupt", this.#path(number), detail);
  }

  /**
   * Segments after the last batch were prepared and never used. The newest goes first, so that no gap can
   * appear.
   */
  #removeUnused(): void {
    const newest = this.#read.at(-1);
    if (newest === undefined || newest.number === this.#last?.segment) {
      this.#openTail();
      return;
    }
    this.#disk.remove(this.#path(newest.number), (error) => {
      if (error !== null) {
        this.#done(error);
        return;
      }
      this.#read.pop();
      this.#removeUnused();
    });
  }

  #openTail(): void {
    const last = this.#last;
    if (last === null) {
      const nextNumber = (this.#numbers.at(-1) ?? 0) + 1;
      this.#done(null, { closed: [], tail: null, nextNumber, nextSequence: 1, reached: this.#reached });
      return;
    }
    this.#disk.open(this.#path(last.segment), (error, file) => {
      if (error !== null) this.#done(error);
      else this.#mendTail(last, file!);
    });
  }

  /**
   * The last batch may have been read from the page cache only: its sync may have failed, or the process was
   * killed before it. After a failed sync the pages count as clean, so another sync would write nothing. The
   * batch is therefore rewritten, and the bytes after it are zeroed, since only zeros may follow the next
   * batch.
   */
  #mendTail(last: LastBatch, file: DiskFile): void {
    const zeros = new Uint8Array(last.garbageEnd - last.offset - last.bytes.length);
    const { number, bytes } = this.#read.at(-1)!;
    const isSized = this.#unsized !== number;
    const header = encodeSegmentHeader(number, this.#instance, bytes);
    const write: Done = (error) => {
      if (error !== null) this.#done(error);
      else file.write([last.bytes, zeros], last.offset, sync);
    };
    const sync: Done = (writeError) => {
      if (writeError !== null) {
        this.#done(writeError);
        return;
      }
      file.sync((error) => {
        if (error !== null) {
          this.#done(error);
          return;
        }
        const tail = { number, bytes: Math.max(bytes, last.end), file, position: last.end };
        this.#done(null, {
          closed: this.#read.slice(0, -1),
          tail,
          nextNumber: number + 1,
          nextSequence: this.#expected!,
          wasTorn: typeof this.#stop?.why === "string",
          reached: this.#reached,
        });
      });
    };
    if (isSized) write(null);
    else file.write([header], 0, write);
  }

  #path(number: number): string {
    return segmentPath(this.#folder, number);
  }
}

const BLOCK = new Uint8Array(1 << 16);

/** The position after the last byte that is not zero, `from` if there is none. */
function endOfContent(bytes: Uint8Array, from: number): number {
  let end = bytes.length;
  while (end > from) {
    const start = Math.max(from, end - BLOCK.length);
    if (!areEqual(bytes.subarray(start, end), BLOCK.subarray(0, end - start))) break;
    end = start;
  }
  while (end > from && bytes[end - 1] === 0) end--;
  return end;
}
