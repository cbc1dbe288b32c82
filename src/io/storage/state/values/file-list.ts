/**
 * The store's list of value files, in memory. It has an entry for each shared file, and one for each *sample*: a
 * record whose value stands for a part of a shared file, or for all of a file of its own.
 *
 * Samples estimate how much of a shared file is in use, without a look-up for each write or memory for each value.
 * They only choose what is collected, and never decide whether a value is kept.
 */
import { binaryString } from "../../../../core/bytes.ts";
import { isSharedFileId, RECORD_PREFIX_LENGTH } from "../keys.ts";
import { isWhole, type Reference } from "./reference.ts";

/** The heap that an entry takes beside its key. */
const ENTRY_BYTES = 150;

function add<K>(sums: Map<K, number>, key: K, added: number): void {
  const sum = (sums.get(key) ?? 0) + added;
  if (sum === 0) sums.delete(key);
  else sums.set(key, sum);
}

export class FileList {
  /** All files, by number. */
  readonly files = new Map<number, Reference>();
  /** The size of all shared files, and the estimate of how much of it is in use. */
  sharedBytes = 0;
  usedBytes = 0;
  /** The heap that the list takes: about 3 MiB for each GiB of shared files. */
  memoryBytes = 0;
  /** By the sample's key or by `sharedFileKey`, as binary strings. */
  readonly #entries = new Map<string, Reference>();
  readonly #shared = new Set<Reference>();
  readonly #usedByFile = new Map<number, number>();
  readonly #usedByGeneration = new Map<string, number>();

  get(id: string): Reference | undefined {
    return this.#entries.get(id);
  }

  /** Null removes the entry. */
  set(id: string, reference: Reference | null): void {
    const before = this.#entries.get(id);
    if (before !== undefined) this.#count(id, before, -1);
    if (reference === null) this.#entries.delete(id);
    else {
      this.#entries.set(id, reference);
      this.#count(id, reference, 1);
    }
  }

  /** No sample refers to a file that the list lacks. */
  get isComplete(): boolean {
    return [...this.#usedByFile.keys()].every((file) => this.files.has(file));
  }

  /** The bytes that the generation with this prefix uses; null: the size of all files. */
  bytesOf(prefix: Uint8Array | null): number {
    if (prefix !== null) return this.#usedByGeneration.get(binaryString(prefix)) ?? 0;
    return [...this.#usedByGeneration.values()].reduce(
      (sum, bytes) => sum + bytes,
      this.sharedBytes - this.usedBytes,
    );
  }

  /** The share of a shared file that is in use. */
  shareOf({ file, length }: Reference): number {
    return (this.#usedByFile.get(file) ?? 0) / length;
  }

  /** Up to `count` shared files after the number `after`, of which the least is in use, and less than `below`. */
  emptiest(count: number, below: number, after = 0): Reference[] {
    let found: Reference[] = [];
    let bound = below;
    for (const file of this.#shared) {
      if (file.file <= after || this.shareOf(file) >= bound) continue;
      found = [...found, file].sort((a, b) => this.shareOf(a) - this.shareOf(b)).slice(0, count);
      if (found.length === count) bound = this.shareOf(found.at(-1)!);
    }
    return found;
  }

  /** The shared file with the highest number below `below`. */
  lastShared(below: number): Reference | null {
    let last: Reference | null = null;
    for (const each of this.#shared) if (each.file < below && each.file > (last?.file ?? 0)) last = each;
    return last;
  }

  #count(id: string, reference: Reference, sign: 1 | -1): void {
    this.memoryBytes += sign * (ENTRY_BYTES + id.length);
    const bytes = sign * reference.weight;
    if (!isWhole(reference)) {
      this.usedBytes += bytes;
      add(this.#usedByFile, reference.file, bytes);
    } else if (sign > 0) this.files.set(reference.file, reference);
    else this.files.delete(reference.file);
    if (isSharedFileId(id)) {
      this.sharedBytes += bytes;
      if (sign > 0) this.#shared.add(reference);
      else this.#shared.delete(reference);
    } else add(this.#usedByGeneration, id.slice(0, RECORD_PREFIX_LENGTH), bytes);
  }
}
