/**
 * Compresses values before LevelDB gets them. LevelDB compresses a value again in each compaction, at a cost that goes
 * with the bytes that it is given.
 *
 * The symbol tables are trained on samples of what is written. Each is stored with the first write that can use it, and
 * is never changed or deleted, since only a scan could tell that no record needs it.
 */
import { binaryString } from "../../../../core/bytes.ts";
import { DiskError, type Random, type StoreEntry, type StoreOperation } from "../../../../core/world.ts";
import { symbolTableKey, symbolTableNumberOf } from "../keys.ts";
import { type Compressed, COMPRESSED_HEADER_BYTES, FIRST_TABLE } from "./reference.ts";
import { MAX_COMPRESSED_VALUE_BYTES, SymbolTable, trainTable } from "./symbol-table.ts";

/** Smaller values gain too little for the work. */
const MIN_VALUE_BYTES = 512;
/** A value that keeps more of its size is stored as it is. */
const MAX_RATIO = 0.7;
/** A store goes on with the last one. Each usually takes under 2 KiB. */
export const MAX_TABLES = 1024;
/** Tables are numbered in random steps, so that a new one is not mistaken for one that damage has hidden. */
const MAX_STEP = 2 ** 20;

/** A sample has a piece of so many values. Half of them train a table, and the others test it. */
const SAMPLE_PIECES = 64;
const PIECE_BYTES = 1024;
/** A sample is drawn from so many times the smallest value's bytes at first, and then from twice as many each time. */
const FIRST_PERIOD = 512;
const MAX_PERIOD_BYTES = 64 * 1024 * 1024;
/** A new table must save this share. */
const MIN_IMPROVEMENT = 0.1;

interface NumberedTable {
  readonly number: number;
  readonly symbols: SymbolTable;
}

/** The result is valid until the next use of a table. Null if the value does not shrink enough. */
function codesOf(table: SymbolTable | undefined, value: Uint8Array): Uint8Array | null {
  const codes = table?.compress(value, MAX_RATIO) ?? null;
  return codes !== null && COMPRESSED_HEADER_BYTES + codes.length <= MAX_RATIO * value.length ? codes : null;
}

export class Compressor {
  /** Stores the newest table. It must be part of every write until one has succeeded. */
  unstored: StoreOperation | null = null;
  readonly #random: Random;
  readonly #minBytes: number;
  /** By number. Each is decoded when it is first needed. */
  readonly #tables: Map<number, Uint8Array | SymbolTable>;
  #newest: NumberedTable | null = null;
  #sample: [key: string, piece: Uint8Array][] = [];
  #periodBytes: number;
  #bytesUntilPiece = 0;

  /** `tables` are the stored ones, in key order. Only a simulation has a `fileBytes` small enough to matter. */
  constructor(tables: readonly StoreEntry[], fileBytes: number, random: Random) {
    this.#random = random;
    this.#minBytes = Math.min(MIN_VALUE_BYTES, fileBytes / 8);
    this.#periodBytes = FIRST_PERIOD * this.#minBytes;
    this.#tables = new Map(tables.map(({ key, value }) => [symbolTableNumberOf(key), value]));
    const last = tables.at(-1);
    if (last !== undefined)
      this.#newest = { number: symbolTableNumberOf(last.key), symbols: SymbolTable.decode(last.value) };
  }

  takes({ length }: Uint8Array): boolean {
    return length >= this.#minBytes && length <= MAX_COMPRESSED_VALUE_BYTES;
  }

  /** For a value that it `takes`. The result is valid until the next call; null: store the value as it is. */
  compress(key: Uint8Array, value: Uint8Array): Compressed | null {
    this.#bytesUntilPiece -= value.length;
    if (this.#bytesUntilPiece <= 0 && !this.isTrainingDue) this.#addPiece(key, value);
    const codes = codesOf(this.#newest?.symbols, value);
    return codes === null ? null : { table: this.#newest!.number, length: value.length, codes };
  }

  /** Throws `DiskError`. */
  decompress({ table: number, length, codes }: Compressed): Uint8Array {
    let table = this.#tables.get(number);
    if (table === undefined) throw new DiskError("corrupt", "state", `symbol table ${number} is missing`);
    if (!(table instanceof SymbolTable)) this.#tables.set(number, (table = SymbolTable.decode(table)));
    return table.decompress(codes, length);
  }

  get isTrainingDue(): boolean {
    return this.#sample.length === SAMPLE_PIECES && this.#tables.size < MAX_TABLES;
  }

  /** Goes on with a new table if that is clearly better. Run its steps between two writes. */
  *train(): Generator<void, void> {
    // One piece for each key, so that a value does not seem common because it is written often.
    const sample = [...new Map(this.#sample).values()];
    this.#sample = [];
    this.#periodBytes = Math.min(2 * this.#periodBytes, MAX_PERIOD_BYTES);
    const symbols = yield* trainTable(sample.filter((_, i) => i % 2 === 0));
    const bytesWith = (table: SymbolTable | undefined): number =>
      sample.reduce(
        (sum, piece, i) => (i % 2 === 0 ? sum : sum + (codesOf(table, piece) ?? piece).length),
        0,
      );
    if (bytesWith(symbols) >= (1 - MIN_IMPROVEMENT) * bytesWith(this.#newest?.symbols)) return;
    const number = (this.#newest?.number ?? FIRST_TABLE) + 1 + Math.floor(this.#random.next() * MAX_STEP);
    const value = symbols.encode();
    this.#newest = { number, symbols };
    this.#tables.set(number, value);
    this.unstored = { type: "put", key: symbolTableKey(number), value };
  }

  #addPiece(key: Uint8Array, value: Uint8Array): void {
    if (this.#tables.size >= MAX_TABLES) return;
    // Random steps, so that no pattern in the writes hides a kind of value.
    this.#bytesUntilPiece = (2 * this.#random.next() * this.#periodBytes) / SAMPLE_PIECES;
    const from = Math.floor(this.#random.next() * Math.max(0, value.length - PIECE_BYTES));
    this.#sample.push([binaryString(key), new Uint8Array(value.subarray(from, from + PIECE_BYTES))]);
  }
}
