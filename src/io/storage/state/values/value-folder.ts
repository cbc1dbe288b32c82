/** Reads values from their files. Length and checksum are in the reference, and are verified on every read. */
import { crc32 } from "../../../../api/socket/platform.ts";
import { DiskError } from "../../../../core/world.ts";
import type { Disk, DiskFile, Done, FilePart } from "../../../../core/world.ts";
import { oldFileName } from "./old-data/file-list.ts";
import { isSlot, type Reference } from "./reference.ts";
import { slotBytesOf } from "./slot-file.ts";

export type ValueDisk = Pick<Disk, "write" | "open" | "readNow" | "list" | "discard">;

/**
 * Inside LevelDB's folder, so that moving or copying the store includes them. LevelDB ignores unknown files.
 */
export const FOLDER = "state/values";

export const slotFileName = (slotBytes: number): string => `${slotBytes}.slots`;

/** Where a value is. */
export interface Place extends FilePart {
  readonly name: string;
  readonly checksum: number;
}

export function placeOf(reference: Reference): Place {
  const { length, checksum } = reference;
  if (!isSlot(reference))
    return { name: oldFileName(reference.serial), offset: reference.offset, length, checksum };
  const slotBytes = slotBytesOf(length);
  return { name: slotFileName(slotBytes), offset: reference.slot * slotBytes, length, checksum };
}

export class ValueFolder {
  readonly #disk: ValueDisk;

  constructor(disk: ValueDisk) {
    this.#disk = disk;
  }

  read(place: Place, done: Done<Uint8Array>): void {
    this.withFile<Uint8Array>(
      place.name,
      (file, read) => file.read(place.offset, place.length, read),
      (error, value) => {
        const damage = error ?? damageOf(place, value!);
        if (damage === null) done(null, value!);
        else done(damage);
      },
    );
  }

  /** Values of one file, in the order of their offsets, by a single read. Throws `DiskError`. */
  readNow(places: readonly Place[]): Uint8Array[] {
    const { name, offset } = places[0]!;
    const last = places.at(-1)!;
    let bytes: Uint8Array;
    try {
      bytes = this.#disk.readNow(`${FOLDER}/${name}`, { offset, length: last.offset + last.length - offset });
    } catch (error) {
      throw error instanceof DiskError ? asDamage(error) : error;
    }
    return places.map((place) => {
      const value = bytes.subarray(place.offset - offset, place.offset - offset + place.length);
      const damage = damageOf(place, value);
      if (damage !== null) throw damage;
      return value;
    });
  }

  /** Opens a file for one operation, since the node has no descriptors to keep all of them open. */
  withFile<T = void>(name: string, use: (file: DiskFile, done: Done<T>) => void, done: Done<T>): void {
    this.#disk.open(`${FOLDER}/${name}`, (openError, file) => {
      if (openError !== null) return done(asDamage(openError));
      use(file!, (error, result) =>
        file!.close((closeError) => {
          const failure = error ?? closeError;
          if (failure === null) done(null, result as T);
          else done(failure);
        }),
      );
    });
  }
}

export const damageAt = ({ name, offset }: Place, why: string): DiskError =>
  new DiskError("corrupt", `${FOLDER}/${name}`, `offset ${offset}: ${why}`);

function damageOf(place: Place, value: Uint8Array): DiskError | null {
  if (value.length !== place.length)
    return damageAt(place, `the file has ${value.length} bytes where it had ${place.length}`);
  return crc32(value) === place.checksum ? null : damageAt(place, "checksum mismatch");
}

export const MISSING = "the file is missing, though a record refers to it";

const asDamage = (error: DiskError): DiskError =>
  error.kind === "missing" ? new DiskError("corrupt", error.path, MISSING) : error;
