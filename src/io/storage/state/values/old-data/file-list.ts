/**
 * The value files of releases up to 1.4.0. The list of values has an entry for each shared file, and one for each
 * *sample*: a record whose value stands for a part of a shared file, or for all of a file of its own.
 *
 * Samples estimate how much of a shared file is in use. They only choose what is collected, and never decide whether a
 * value is kept.
 */
import { isRecordKey } from "../../keys.ts";
import type { FileReference } from "../reference.ts";

export const oldFileName = (file: number): string => `${String(file).padStart(6, "0")}.value`;

export const isWhole = ({ offset }: FileReference): boolean => offset === 0;

export class FileList {
  /** The numbers of all files, and their size. */
  readonly files = new Set<number>();
  bytes = 0;
  /** The size of all shared files, and the estimate of how much of it is in use. */
  sharedBytes = 0;
  usedBytes = 0;
  /** By number. */
  readonly #shared = new Map<number, FileReference>();
  readonly #usedByFile = new Map<number, number>();

  /** Adds or removes an entry. */
  count(key: Uint8Array, reference: FileReference, sign: 1 | -1): void {
    const { serial: file } = reference;
    const bytes = sign * reference.weight;
    if (!isWhole(reference)) {
      this.usedBytes += bytes;
      const used = (this.#usedByFile.get(file) ?? 0) + bytes;
      if (used === 0) this.#usedByFile.delete(file);
      else this.#usedByFile.set(file, used);
      return;
    }
    this.bytes += bytes;
    if (sign > 0) this.files.add(file);
    else this.files.delete(file);
    if (isRecordKey(key)) return;
    this.sharedBytes += bytes;
    if (sign > 0) this.#shared.set(file, reference);
    else this.#shared.delete(file);
  }

  /** Compares the list with the names in the folder. Returns the files that only one of them has, or only a sample. */
  compare(names: readonly string[]): { readonly missing: number[]; readonly leftOver: number[] } {
    const found = new Set(
      names.filter((name) => /^\d{6,}\.value$/.test(name)).map((name) => Number.parseInt(name)),
    );
    const isLost = (file: number): boolean => !this.files.has(file) || !found.has(file);
    return {
      missing: [...this.files, ...this.#usedByFile.keys()].filter(isLost),
      leftOver: [...found].filter((file) => !this.files.has(file)),
    };
  }

  /** Up to `count` shared files after the number `after`, of which the least is in use, and less than `below`. */
  emptiest(count: number, below: number, after: number): FileReference[] {
    let found: FileReference[] = [];
    let bound = below;
    for (const file of this.#shared.values()) {
      if (file.serial <= after || this.#shareOf(file) >= bound) continue;
      found = [...found, file].sort((a, b) => this.#shareOf(a) - this.#shareOf(b)).slice(0, count);
      if (found.length === count) bound = this.#shareOf(found.at(-1)!);
    }
    return found;
  }

  /** The shared file with the highest number below `below`. */
  lastShared(below: number): FileReference | null {
    let last = 0;
    for (const file of this.#shared.keys()) if (file < below) last = Math.max(last, file);
    return this.#shared.get(last) ?? null;
  }

  /** The share of a shared file that is in use. */
  #shareOf({ serial, length }: FileReference): number {
    return (this.#usedByFile.get(serial) ?? 0) / length;
  }
}
