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
import { KEY_SUFFIX_BYTES } from "./table.ts";

/** Parsed in one turn of the event loop, unless a single record is longer. */
const PIECE_BYTES = 8 * BLOCK_BYTES;
/** Far more than the list of a terabyte of tables takes. */
const MAX_RECORD_BYTES = 256 * 1024 * 1024;
/** While it opens, LevelDB keeps every table that its manifest ever named in memory. */
const MAX_OPENED_BYTES = 8 * 1024 * 1024;

const LEVELS = 7;
/** LevelDB removes a file of this name, should a crash leave it. */
export const TEMPORARY_FILE = "000000.dbtmp";

interface Table {
  readonly number: number;
  readonly level: number;
  /** Its first and last key, as binary strings. */
  readonly first: string;
  readonly last: string;
  readonly size: number;
  /** The field that added it. */
  field: Uint8Array;
}

/** The tables of level 0 may overlap. */
const shareKey = (one: Table | undefined, next: Table): boolean =>
  next.level > 0 && one?.level === next.level && one.last === next.first;

const compare = (a: string, b: string): number => Number(a > b) - Number(a < b);

const readKey = (reader: LevelReader): string =>
  reader.take(reader.varint()).subarray(0, -KEY_SUFFIX_BYTES).toString("latin1");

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
  /** Some key has lain in two tables of a level since the store was opened (see `reads.ts`). */
  hasEverSplit = false;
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

  /** The logs that hold what is in no table yet, from the oldest to the newest. */
  logsAmong(names: readonly string[]): string[] {
    return names
      .filter((name) => (fileNumber(name, "log") ?? -1) >= this.firstLog)
      .sort((a, b) => fileNumber(a, "log")! - fileNumber(b, "log")!);
  }

  /** The tables of each level, in the order of their keys. */
  levels(): Table[][] {
    const sorted = [...this.tables.values()].sort(
      (a, b) => compare(a.first, b.first) || compare(a.last, b.last),
    );
    return Array.from({ length: LEVELS }, (_, level) => sorted.filter((table) => table.level === level));
  }

  /** The keys that now lie in two tables of a level. */
  splitKeys(): Set<string> {
    const tables = this.levels().flat();
    return new Set(tables.filter((table, at) => shareKey(tables[at - 1], table)).map(({ first }) => first));
  }

  /** The first key of a random table of at least `minBytes`, if there is one. */
  drawKey(minBytes: number): Uint8Array | null {
    const tables = [...this.tables.values()].filter(({ size }) => size >= minBytes);
    if (tables.length === 0) return null;
    return Buffer.from(tables[Math.floor(Math.random() * tables.length)]!.first, "latin1");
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
    const temporary = join(this.#folder, TEMPORARY_FILE);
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
    let previous: Table | undefined;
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
          const [level, number, size] = [reader.varint(), reader.varint(), reader.varint()];
          const [first, last] = [readKey(reader), readKey(reader)];
          const table = { number, level, first, last, size, field: change.subarray(start, reader.position) };
          this.tables.set(number, table);
          // LevelDB lists the new tables of a level in the order of their keys.
          this.hasEverSplit ||= shareKey(previous, table);
          previous = table;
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
