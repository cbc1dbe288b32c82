/**
 * The files that hold large values, as raw bytes. Length and checksum are in the record, and are verified on
 * every read.
 */
import { crc32 } from "../../../../api/socket/platform.ts";
import { DiskError } from "../../../../core/world.ts";
import type { Clock, Disk, Done } from "../../../../core/world.ts";
import type { Reference } from "./reference.ts";

export type ValueDisk = Pick<Disk, "write" | "readAll" | "readNow" | "list" | "discard">;

/**
 * Inside LevelDB's folder, so that moving or copying the store includes them. LevelDB ignores unknown files.
 */
const FOLDER = "state/values";

/** Bytes checksummed per turn: about 0.5 ms. */
const PIECE_BYTES = 1024 * 1024;

const nameOf = (file: number): string => `${String(file).padStart(6, "0")}.value`;
const pathOf = (file: number): string => `${FOLDER}/${nameOf(file)}`;

export class ValueFolder {
  readonly #disk: ValueDisk;
  readonly #clock: Clock;
  #last = 0;

  constructor(disk: ValueDisk, clock: Clock) {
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

  /** One file for each, durable when done; where that fails, none is left. */
  write(values: readonly Uint8Array[], done: Done<readonly Reference[]>): void {
    const references: Reference[] = [];
    const go = (): void => {
      for (let left = PIECE_BYTES; left > 0 && references.length < values.length;) {
        const value = values[references.length]!;
        references.push({ file: ++this.#last, length: value.length, checksum: crc32(value) });
        left -= value.length;
      }
      if (references.length < values.length) {
        this.#clock.defer(go);
        return;
      }
      const files = references.map(({ file }, i) => ({ name: nameOf(file), bytes: values[i]! }));
      this.#disk.write(FOLDER, files, (error) => {
        if (error === null) done(null, references);
        else done(error);
      });
    };
    go();
  }

  read(reference: Reference, done: Done<Uint8Array>): void {
    this.#disk.readAll(pathOf(reference.file), (error, value) => {
      const damage = error === null ? damageOf(reference, value!) : asDamage(error);
      if (damage === null) done(null, value!);
      else done(damage);
    });
  }

  /** Throws `DiskError`. */
  readNow(reference: Reference): Uint8Array {
    let value: Uint8Array;
    try {
      value = this.#disk.readNow(pathOf(reference.file));
    } catch (error) {
      throw error instanceof DiskError ? asDamage(error) : error;
    }
    const damage = damageOf(reference, value);
    if (damage !== null) throw damage;
    return value;
  }

  /** Need not be durable: a file that is not on the list goes at the next start. */
  remove(file: number, done: Done): void {
    this.#disk.discard(pathOf(file), done);
  }
}

function damageOf({ file, length, checksum }: Reference, value: Uint8Array): DiskError | null {
  const why =
    value.length !== length
      ? `the file has ${value.length} bytes, and had ${length}`
      : crc32(value) === checksum
        ? null
        : "checksum mismatch";
  return why === null ? null : new DiskError("corrupt", pathOf(file), why);
}

/** A missing file is corruption, because a record refers to it. */
const asDamage = (error: DiskError): DiskError =>
  error.kind === "missing"
    ? new DiskError("corrupt", error.path, "the file is missing, though a record refers to it")
    : error;
