/** All files of slots. Only one of the operations that change a file may run at a time. */
import { crc32 } from "../../../../api/socket/platform.ts";
import { invariant } from "../../../../core/assert.ts";
import { lengthOf } from "../../../../core/encoding/pieces.ts";
import { DiskError } from "../../../../core/world.ts";
import type { Clock, Done, FileWrite, WrittenPart } from "../../../../core/world.ts";
import type { SlotReference } from "./reference.ts";
import { slotBytesOf, SlotFile } from "./slot-file.ts";
import { FOLDER, slotFileName, type ValueDisk, type ValueFolder } from "./value-folder.ts";

/** Bytes checksummed per turn: about 0.5 ms. */
const PIECE_BYTES = 1024 * 1024;
/** A step of a sweep goes over so many bytes of a file. */
const SWEEP_BYTES = 2 * 1024 * 1024;
const ZEROS = new Uint8Array(64 * 1024);

/** A sweep's position: above the numbers of old files, by slot size and then by slot. */
export const FIRST_SLOT_POSITION = 2 ** 52;
const positionOf = ({ slotBytes }: SlotFile): number =>
  FIRST_SLOT_POSITION + Math.round(16 * Math.log2(slotBytes)) * 2 ** 32;

/** The new content of a slot, which zeros fill up. */
interface Filling {
  readonly file: SlotFile;
  readonly slot: number;
  readonly value: Uint8Array;
}

export class SlotFiles {
  /** By the size of their slots. */
  readonly files = new Map<number, SlotFile>();
  readonly #disk: ValueDisk;
  readonly #folder: ValueFolder;
  readonly #clock: Clock;

  constructor(disk: ValueDisk, folder: ValueFolder, clock: Clock) {
    this.#disk = disk;
    this.#folder = folder;
    this.#clock = clock;
  }

  /** Measures the files of slots among these. A crash may have left a part of a last slot. */
  open(names: readonly string[], done: Done): void {
    const [name, ...others] = names.filter(
      (each) => each === slotFileName(slotBytesOf(Number.parseInt(each))),
    );
    if (name === undefined) return done(null);
    const slotBytes = Number.parseInt(name);
    this.#folder.withFile<number>(
      name,
      (file, measured) => file.size(measured),
      (error, bytes) => {
        if (error !== null) return done(error);
        this.files.set(slotBytes, new SlotFile(slotBytes, Math.ceil(bytes! / slotBytes)));
        this.open(others, done);
      },
    );
  }

  fileOf({ length }: { readonly length: number }): SlotFile {
    const slotBytes = slotBytesOf(length);
    let file = this.files.get(slotBytes);
    if (file === undefined) this.files.set(slotBytes, (file = new SlotFile(slotBytes, 0)));
    return file;
  }

  /** The size of the slots that `count` counts in each file. */
  bytesOf(count: (file: SlotFile) => number): number {
    let bytes = 0;
    for (const file of this.files.values()) bytes += count(file) * file.slotBytes;
    return bytes;
  }

  /** Gives each value a slot, which is durable when done. After a failure the slots are free again. */
  write(values: readonly Uint8Array[], serial: number, done: Done<SlotReference[]>): void {
    const references: SlotReference[] = [];
    const fillings: Filling[] = [];
    const go = (): void => {
      for (let left = PIECE_BYTES; left > 0 && fillings.length < values.length;) {
        const value = values[fillings.length]!;
        const file = this.fileOf(value);
        const slot = file.take();
        fillings.push({ file, slot, value });
        references.push({ serial, length: value.length, checksum: crc32(value), slot });
        left -= value.length;
      }
      if (fillings.length < values.length) return this.#clock.defer(go);
      this.#store(fillings, (error) => {
        for (const { file, slot } of fillings) file.written(slot);
        if (error === null) return done(null, references);
        for (const { file, slot } of fillings) file.release(slot);
        done(error);
      });
    };
    go();
  }

  /** Cuts off the free slots at the end of a file. */
  trim(file: SlotFile, done: Done): void {
    const { end, slotBytes } = file;
    this.#folder.withFile(
      slotFileName(slotBytes),
      (opened, cut) =>
        opened.truncate(end * slotBytes, (error) => (error === null ? opened.sync(cut) : cut(error))),
      (error) => {
        // The write that should have created the file may have failed.
        const failure = end === 0 && error?.kind === "corrupt" ? null : error;
        if (failure === null) file.cutTo(end);
        done(failure);
      },
    );
  }

  /**
   * Erases the free slots just below a position. Answers with the position that it has reached, or with null while a
   * reader holds one of these slots.
   */
  sweep(below: number, done: Done<number | null>): void {
    const [file] = [...this.files.values()]
      .filter((each) => each.count > 0 && positionOf(each) < below)
      .sort((a, b) => b.slotBytes - a.slotBytes);
    if (file === undefined) return done(null, FIRST_SLOT_POSITION);
    const fillings: Filling[] = [];
    let slot = Math.min(file.count, below - positionOf(file));
    while (slot > 0 && fillings.length * file.slotBytes < SWEEP_BYTES) {
      if (file.isListed(--slot)) continue;
      if (!file.isFree(slot)) return done(null, null);
      fillings.push({ file, slot, value: ZEROS.subarray(0, 0) });
    }
    const reached = positionOf(file) + slot;
    if (fillings.length === 0) return done(null, reached);
    this.#store(fillings, (error) => (error === null ? done(null, reached) : done(error)));
  }

  #store(fillings: Filling[], done: Done): void {
    const writes = new Map<SlotFile, WrittenPart[]>();
    for (const { file, slot, value } of fillings.sort((a, b) => a.slot - b.slot)) {
      const { slotBytes } = file;
      const bytes = value.length > 0 ? [value] : [];
      for (let left = slotBytes - value.length; left > 0; left -= ZEROS.length)
        bytes.push(ZEROS.subarray(0, left));
      invariant(lengthOf(bytes) === slotBytes, "VS7: a write fills its slot");
      if (!writes.has(file)) writes.set(file, []);
      writes.get(file)!.push({ offset: slot * slotBytes, bytes });
    }
    const files = [...writes].map(([file, parts]): FileWrite => ({
      name: slotFileName(file.slotBytes),
      parts,
    }));
    this.#disk.write(FOLDER, files, (error) =>
      done(error?.kind === "missing" ? new DiskError("corrupt", FOLDER, "the folder is missing") : error),
    );
  }
}
