/**
 * Compresses with a table of up to 255 frequent byte strings, the *symbols*, after FSST (Boncz, Neumann and Leis,
 * VLDB 2020). Each symbol becomes a code of one byte, and any other byte is escaped.
 *
 * So a short value is read without its neighbours, and yet does not repeat what it shares with them, such as the names
 * of fields. `node:zlib` has dictionaries too, but one call of it costs more than all the work for a value of 1 KiB.
 */
import { uninitialized } from "../../../../api/socket/platform.ts";
import { binaryBytes, binaryString } from "../../../../core/bytes.ts";

export const MAX_COMPRESSED_VALUE_BYTES = 0xffff;
/** The code before a byte that stands for itself. In an index, it means that there is no symbol. */
const ESCAPE = 255;
const MAX_SYMBOL_BYTES = 32;
/** Symbols are compared and copied as words of 32 bits. */
const WORDS = MAX_SYMBOL_BYTES / 4;
const HASH_BITS = 12;

/** Each round of training can double the length of a symbol. */
const TRAINING_ROUNDS = 10;
const MIN_OCCURRENCES = 4;
/** A value may begin with so many bytes that do not compress, such as an id. */
const SLACK_BYTES = 96;

/** The value that is being compressed or decompressed. Its last symbol may reach beyond its end. */
const plain = new Uint8Array(MAX_COMPRESSED_VALUE_BYTES + MAX_SYMBOL_BYTES);
const plainView = new DataView(plain.buffer);
const coded = new Uint8Array(2 * MAX_COMPRESSED_VALUE_BYTES);

/** Of the first three bytes of a word. */
const hashOf = (word: number): number => Math.imul(word & 0xffffff, 0x9e3779b1) >>> (32 - HASH_BITS);

/** Finds the longest symbol that a text begins with. */
interface Index {
  /** Symbols of one or two bytes, by the next two bytes. */
  readonly short: Uint8Array;
  /** Chains of the longer ones, by `hashOf`, from the longest down. */
  readonly first: Uint8Array;
  readonly next: Uint8Array;
  /** The bits of each word that belong to its symbol. */
  readonly masks: Int32Array;
}

export class SymbolTable {
  /** Binary strings, by their codes, from the shortest up. */
  readonly symbols: readonly string[];
  readonly #words = new Int32Array(256 * WORDS);
  readonly #lengths = new Uint8Array(256).fill(1);
  /** A table that only decompresses needs none. */
  #index: Index | null = null;

  constructor(symbols: readonly string[]) {
    this.symbols = symbols;
    for (const [code, symbol] of symbols.entries()) {
      this.#lengths[code] = symbol.length;
      for (let i = 0; i < symbol.length; i++)
        this.#words[code * WORDS + (i >> 2)]! |= symbol.charCodeAt(i) << (8 * (i & 3));
    }
  }

  /** `bytes` have been verified. */
  static decode(bytes: Uint8Array): SymbolTable {
    const symbols: string[] = [];
    for (let at = 0; at < bytes.length; at += 1 + bytes[at]!)
      symbols.push(binaryString(bytes.subarray(at + 1, at + 1 + bytes[at]!)));
    return new SymbolTable(symbols);
  }

  /** `(length:u8 symbol)*` */
  encode(): Uint8Array {
    return binaryBytes(this.symbols.map((symbol) => String.fromCharCode(symbol.length) + symbol).join(""));
  }

  /**
   * The result is valid until the next call on any table. Gives up with null as soon as the codes so far are well above
   * `maxRatio` of their bytes.
   */
  compress(value: Uint8Array, maxRatio: number): Uint8Array | null {
    const { short, first, next, masks } = (this.#index ??= this.#buildIndex());
    const words = this.#words;
    const lengths = this.#lengths;
    const end = value.length;
    plain.set(value);
    plain.fill(0, end, end + MAX_SYMBOL_BYTES);
    let size = 0;
    for (let at = 0; at < end;) {
      const word = plainView.getInt32(at, true);
      let code = first[hashOf(word)]!;
      for (; code !== ESCAPE; code = next[code]!) {
        const last = at + lengths[code]!;
        let from = at;
        for (
          let i = code * WORDS;
          from < last && (plainView.getInt32(from, true) & masks[i]!) === words[i];
          i++
        )
          from += 4;
        if (from >= last) break;
      }
      if (code === ESCAPE) code = short[word & 0xffff]!;
      coded[size++] = code;
      if (code === ESCAPE) coded[size++] = word;
      at += lengths[code]!;
      if (size > SLACK_BYTES + at * maxRatio) return null;
    }
    return coded.subarray(0, size);
  }

  /** `codes` have been verified, and `length` is that of the value. */
  decompress(codes: Uint8Array, length: number): Uint8Array {
    const words = this.#words;
    const lengths = this.#lengths;
    const view = plainView;
    for (let i = 0, at = 0; i < codes.length; i++) {
      const code = codes[i]!;
      const size = lengths[code]!;
      // Most symbols fit in two words, and writing too much costs less than a branch.
      view.setInt32(at, code === ESCAPE ? codes[++i]! : words[code * WORDS]!, true);
      view.setInt32(at + 4, words[code * WORDS + 1]!, true);
      for (let k = 8; k < size; k += 4) view.setInt32(at + k, words[code * WORDS + (k >> 2)]!, true);
      at += size;
    }
    const value = uninitialized(length);
    value.set(plain.subarray(0, length));
    return value;
  }

  #buildIndex(): Index {
    const short = new Uint8Array(1 << 16).fill(ESCAPE);
    const first = new Uint8Array(1 << HASH_BITS).fill(ESCAPE);
    const next = new Uint8Array(256);
    const masks = new Int32Array(256 * WORDS);
    for (const [code, { length }] of this.symbols.entries()) {
      const word = this.#words[code * WORDS]!;
      for (let i = 0; i < length; i++) masks[code * WORDS + (i >> 2)]! |= 0xff << (8 * (i & 3));
      if (length === 1) for (let second = 0; second < 256; second++) short[word | (second << 8)] = code;
      else if (length === 2) short[word] = code;
      else {
        next[code] = first[hashOf(word)]!;
        first[hashOf(word)] = code;
      }
    }
    return { short, first, next, masks };
  }
}

/**
 * Finds a table for values like these. Each round compresses them, and keeps the best of the symbols that it has used
 * and of their concatenations. Yields after each value.
 */
export function* trainTable(values: readonly Uint8Array[]): Generator<void, SymbolTable> {
  let table = new SymbolTable([]);
  for (let round = 1; round <= TRAINING_ROUNDS; round++) {
    // A token is a code, or 256 plus an escaped byte. Counted are `token`, and `(previous + 1) * 512 + token`.
    const counts = new Map<number, number>();
    const count = (key: number): unknown => counts.set(key, (counts.get(key) ?? 0) + 1);
    for (const value of values) {
      const codes = table.compress(value, 2)!;
      for (let i = 0, previous = -1; i < codes.length; i++) {
        const token = codes[i] === ESCAPE ? 256 + codes[++i]! : codes[i]!;
        count(token);
        if (previous >= 0 && round < TRAINING_ROUNDS) count((previous + 1) * 512 + token);
        previous = token;
      }
      yield;
    }
    table = new SymbolTable(bestSymbols(table.symbols, counts));
  }
  // A table outlives its values, so it must not keep what only a few of them say.
  const texts = values.map((value) => binaryString(value));
  const isCommon = (symbol: string): boolean =>
    symbol.length <= 2 || texts.filter((text) => text.includes(symbol)).length >= MIN_OCCURRENCES;
  return new SymbolTable(table.symbols.filter(isCommon));
}

function bestSymbols(symbols: readonly string[], counts: ReadonlyMap<number, number>): string[] {
  const textOf = (token: number): string =>
    token < 0 ? "" : token < 256 ? symbols[token]! : String.fromCharCode(token - 256);
  const gains = new Map<string, number>();
  // Long symbols overlap, so a gain that grew with the length would fill the table with variants of one text. A single
  // byte counts more, since escaping doubles it.
  const add = (symbol: string, count: number): unknown =>
    gains.set(
      symbol,
      (gains.get(symbol) ?? 0) + count * (symbol.length === 1 ? 3 : Math.sqrt(Math.sqrt(symbol.length))),
    );
  for (const [key, count] of counts) {
    if (count < MIN_OCCURRENCES) continue;
    const symbol = textOf((key >> 9) - 1) + textOf(key & 511);
    if (symbol.length <= MAX_SYMBOL_BYTES) add(symbol, count);
    if (key < 512 && symbol.length > 1) add(symbol[0]!, count);
  }
  return [...gains]
    .sort(([, a], [, b]) => b - a)
    .slice(0, ESCAPE)
    .map(([symbol]) => symbol)
    .sort((a, b) => a.length - b.length);
}
