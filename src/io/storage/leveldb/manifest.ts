/**
 * LevelDB's list of its files: `CURRENT` names a `MANIFEST-000004`, whose records are changes to the list.
 */
import { open, readFile, rename, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { CodecError } from "../../../core/bytes.ts";
import { PRIVATE_FILE } from "../private.ts";
import type { FileDamage } from "./errors.ts";
import { LevelReader } from "./reader.ts";
import { BLOCK_BYTES, fileOfRecord, readRecords } from "./records.ts";

/** Parsed in one turn of the event loop, unless a single record is longer. */
const PIECE_BYTES = 8 * BLOCK_BYTES;
/** Far more than the list of a terabyte of tables takes. */
const MAX_RECORD_BYTES = 256 * 1024 * 1024;
/** While it opens, LevelDB keeps every table that its manifest ever named in memory. */
const MAX_OPENED_BYTES = 8 * 1024 * 1024;

interface Table {
  readonly size: number;
  /** The field that added it. */
  field: Uint8Array;
}

const TAG = {
  comparator: 1,
  logNumber: 2,
  nextFile: 3,
  lastSequence: 4,
  compactPointer: 5,
  deletedFile: 6,
  newFile: 7,
  previousLog: 9,
} as const;

/** The sum of a manifest's changes. Its memory follows the live tables, however long the file is. */
export class Manifest {
  /** The file's name; empty until it is read. */
  name = "";
  /** The live tables, by number. */
  readonly tables = new Map<number, Table>();
  /** Logs from this one on hold what is in no table yet; 0 in a new store. */
  firstLog = 0;
  /** Writes are numbered; those after this one are in logs only. */
  lastSequence = 0;
  /** Where the file breaks off, as a crash may leave it. */
  torn: FileDamage | null = null;
  readonly #folder: string;
  /** The latest field of each tag that describes the whole store. */
  readonly #fields = new Map<number, Uint8Array>();
  /** The end of the last whole record, and of the file. */
  #position = 0;
  #size = 0;

  constructor(folder: string) {
    this.#folder = folder;
  }

  get isEmpty(): boolean {
    return this.#position === 0;
  }

  get isBloated(): boolean {
    return this.#size > MAX_OPENED_BYTES;
  }

  /** Reads the changes that were added since the last call. Rejects with `ENOENT` if a file is missing. */
  async read(): Promise<FileDamage | null> {
    this.name ||= (await readFile(join(this.#folder, "CURRENT"), "latin1")).replace(/\n$/, "");
    if (fileNumber(this.name, "manifest") === null) return this.misnamed();
    const file = await open(join(this.#folder, this.name));
    try {
      for (let length = PIECE_BYTES; ;) {
        const from = this.#position % BLOCK_BYTES;
        const start = this.#position - from;
        const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(length), 0, length, start);
        const { records, end, torn, isDamaged } = readRecords(buffer.subarray(0, bytesRead), from);
        for (const record of records) this.#apply(record);
        this.#copyFieldsOutOf(buffer);
        this.#position = start + end;
        this.#size = start + bytesRead;
        this.torn = torn === null ? null : { file: this.name, offset: start + torn.offset, why: torn.why };
        if (bytesRead < length) return isDamaged ? this.torn : null;
        length = records.length > 0 ? PIECE_BYTES : 2 * length;
        if (length > MAX_RECORD_BYTES) return this.torn;
      }
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      return { file: this.name, offset: this.#position, why: error.message };
    } finally {
      await file.close();
    }
  }

  misnamed(): FileDamage {
    return { file: "CURRENT", offset: 0, why: `names ${JSON.stringify(this.name)}, which is not there` };
  }

  tablesAmong(names: readonly string[]): string[] {
    return names.filter((name) => this.tables.has(fileNumber(name, "table") ?? -1));
  }

  /** The first key of a random table of at least `minBytes`, if there is one. */
  drawKey(minBytes: number): Uint8Array | null {
    const tables = [...this.tables.values()].filter(({ size }) => size >= minBytes);
    if (tables.length === 0) return null;
    const reader = new LevelReader(tables[Math.floor(Math.random() * tables.length)]!.field);
    // The tag, the level, the number and the size precede the key, and its sequence number follows it.
    for (let i = 0; i < 4; i++) reader.varint();
    return reader.take(reader.varint() - 8);
  }

  /** A file that the store needs and that is not among `names`, or null. */
  missingFrom(names: readonly string[]): string | null {
    const padded = (number: number): string => String(number).padStart(6, "0");
    const present = new Set(names.map((name) => fileNumber(name, "table")));
    for (const number of this.tables.keys()) if (!present.has(number)) return `${padded(number)}.ldb`;
    const log = `${padded(this.firstLog)}.log`;
    return this.firstLog === 0 || names.includes(log) ? null : log;
  }

  /** A manifest of the same store, without its history. */
  condensed(): Buffer {
    const tables = Array.from(this.tables.values(), ({ field }) => field);
    return fileOfRecord(Buffer.concat([...this.#fields.values(), ...tables]));
  }

  /**
   * Replaces the file atomically with its condensed form. Its writer must have closed the store; whoever opens
   * it later begins another manifest.
   */
  async condense(): Promise<void> {
    const path = join(this.#folder, this.name);
    if ((await stat(path)).size !== this.#size) throw new Error(`${this.name} changed while it was read`);
    // LevelDB removes a file of this name, should a crash leave it.
    const temporary = join(this.#folder, "000000.dbtmp");
    await writeFile(temporary, this.condensed(), { mode: PRIVATE_FILE, flush: true });
    await rename(temporary, path);
  }

  /** Otherwise each live table would keep a piece of the file in memory. */
  #copyFieldsOutOf({ buffer }: Buffer): void {
    for (const table of this.tables.values())
      if (table.field.buffer === buffer) table.field = new Uint8Array(table.field);
  }

  /** A change lists its deletions first, so a table that only moves to another level stays. */
  #apply(change: Uint8Array): void {
    const reader = new LevelReader(change);
    while (reader.remaining > 0) {
      const start = reader.position;
      const tag = reader.varint();
      switch (tag) {
        case TAG.comparator:
          reader.skipSlice();
          break;
        case TAG.logNumber:
          this.firstLog = reader.varint();
          break;
        case TAG.lastSequence:
          this.lastSequence = reader.varint();
          break;
        case TAG.nextFile:
        case TAG.previousLog:
          reader.varint();
          break;
        case TAG.compactPointer:
          // Only a hint of where a level's next compaction begins.
          reader.varint();
          reader.skipSlice();
          continue;
        case TAG.deletedFile:
          reader.varint();
          this.tables.delete(reader.varint());
          continue;
        case TAG.newFile: {
          reader.varint();
          const number = reader.varint();
          const size = reader.varint();
          reader.skipSlice();
          reader.skipSlice();
          this.tables.set(number, { size, field: change.subarray(start, reader.position) });
          continue;
        }
        default:
          throw new CodecError(`an unknown tag ${tag}`);
      }
      this.#fields.set(tag, change.subarray(start, reader.position));
    }
  }
}

/** The number in a file's name, or null for another kind of file. */
export function fileNumber(name: string, kind: "table" | "log" | "manifest"): number | null {
  const pattern = { table: /^(\d+)\.(?:ldb|sst)$/, log: /^(\d+)\.log$/, manifest: /^MANIFEST-(\d+)$/ }[kind];
  const match = pattern.exec(name);
  return match === null ? null : Number(match[1]);
}
