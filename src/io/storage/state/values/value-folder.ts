/**
 * The files that hold large values: one as raw bytes, or several (`shared-file.ts`).
 * Length and checksum are in the record, and are verified on every read.
 */
import { crc32 } from "../../../../api/socket/platform.ts";
import { DiskError } from "../../../../core/world.ts";
import type { Clock, Disk, Done, FilePart, NewFile, Random, StoreEntry } from "../../../../core/world.ts";
import { isWhole, type Reference } from "./reference.ts";
import { encodeShared } from "./shared-file.ts";

export type ValueDisk = Pick<Disk, "write" | "readAll" | "readNow" | "list" | "discard">;

/**
 * Inside LevelDB's folder, so that moving or copying the store includes them. LevelDB ignores unknown files.
 */
const FOLDER = "state/values";

/** Bytes checksummed per turn: about 0.5 ms. */
const PIECE_BYTES = 1024 * 1024;

const nameOf = (file: number): string => `${String(file).padStart(6, "0")}.value`;
export const pathInStore = (file: number): string => `values/${nameOf(file)}`;
const pathOf = (file: number): string => `${FOLDER}/${nameOf(file)}`;

export interface WrittenFiles {
  readonly files: number[];
  /** Those with several values, each as a whole. */
  readonly shared: Reference[];
  readonly references: Map<StoreEntry, Reference>;
}

export class ValueFolder {
  readonly #disk: ValueDisk;
  readonly #clock: Clock;
  readonly #random: Random;
  #last = 0;

  constructor(disk: ValueDisk, clock: Clock, random: Random) {
    this.#random = random;
    this.#disk = disk;
    this.#clock = clock;
  }

  /** The numbers of all files. New ones get higher numbers than these, and than `used`. */
  list(used: Iterable<number>, done: Done<readonly number[]>): void {
    this.#disk.list(FOLDER, (error, names = []) => {
      if (error !== null) {
        done(error);
        return;
      }
      const files = names.flatMap((name) => {
        const number = /^(\d{6,})\.value$/.exec(name)?.[1];
        return number === undefined ? [] : [Number(number)];
      });
      for (const some of [files, used]) for (const file of some) this.#last = Math.max(this.#last, file);
      done(null, files);
    });
  }

  /** One file for each of `contents`, durable when done; where that fails, none is left. */
  write(contents: Iterator<StoreEntry[], void>, sampleBytes: number, done: Done<WrittenFiles>): void {
    const made: WrittenFiles = { files: [], shared: [], references: new Map() };
    const files: NewFile[] = [];
    let next = contents.next();
    if (next.done === true) return done(null, made);
    const go = (): void => {
      for (let left = PIECE_BYTES; left > 0 && next.done !== true; next = contents.next()) {
        const entries = next.value;
        const file = ++this.#last;
        const shared = entries.length > 1 ? encodeShared(file, entries, sampleBytes, this.#random) : null;
        const bytes = shared?.bytes ?? entries[0]!.value;
        const checksum = shared?.checksum ?? crc32(entries[0]!.value);
        const whole = { file, length: bytes.length, checksum, offset: 0, weight: bytes.length };
        entries.forEach((entry, i) => made.references.set(entry, shared?.references[i] ?? whole));
        if (shared !== null) made.shared.push(whole);
        made.files.push(file);
        files.push({ name: nameOf(file), bytes });
        left -= bytes.length;
      }
      if (next.done !== true) {
        this.#clock.defer(go);
        return;
      }
      this.#disk.write(FOLDER, files, (error) => {
        if (error === null) done(null, made);
        else if (error.kind === "missing") done(new DiskError("corrupt", FOLDER, "the folder is missing"));
        else done(error);
      });
    };
    go();
  }

  /** Reads a whole file. */
  read(reference: Reference, done: Done<Uint8Array>): void {
    this.#disk.readAll(pathOf(reference.file), (error, value) => {
      const damage = error === null ? damageOf(reference, value!) : asDamage(error);
      if (damage === null) done(null, value!);
      else done(damage);
    });
  }

  /** Throws `DiskError`. */
  readNow(reference: Reference): Uint8Array {
    return verified(reference, this.#readNow(reference.file, isWhole(reference) ? undefined : reference));
  }

  /** Values of one shared file, in the order of their offsets, by a single read. Throws `DiskError`. */
  readTogether(parts: readonly Reference[]): Uint8Array[] {
    const { file, offset } = parts[0]!;
    const last = parts.at(-1)!;
    const bytes = this.#readNow(file, { offset, length: last.offset + last.length - offset });
    return parts.map((part) =>
      verified(part, bytes.subarray(part.offset - offset, part.offset - offset + part.length)),
    );
  }

  #readNow(file: number, part: FilePart | undefined): Uint8Array {
    try {
      return this.#disk.readNow(pathOf(file), part);
    } catch (error) {
      throw error instanceof DiskError ? asDamage(error) : error;
    }
  }

  /** Need not be durable: a file that is not on the list goes at the next start. */
  remove(file: number, done: Done): void {
    this.#disk.discard(pathOf(file), done);
  }
}

function verified(reference: Reference, value: Uint8Array): Uint8Array {
  const damage = damageOf(reference, value);
  if (damage !== null) throw damage;
  return value;
}

function damageOf({ file, offset, length, checksum }: Reference, value: Uint8Array): DiskError | null {
  const why =
    value.length !== length
      ? `the file has ${value.length} bytes where it had ${length}`
      : crc32(value) === checksum
        ? null
        : "checksum mismatch";
  return why === null ? null : new DiskError("corrupt", pathOf(file), `offset ${offset}: ${why}`);
}

/** A missing file is corruption, because a record refers to it. */
const asDamage = (error: DiskError): DiskError =>
  error.kind === "missing"
    ? new DiskError("corrupt", error.path, "the file is missing, though a record refers to it")
    : error;
