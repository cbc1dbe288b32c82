/**
 * Reads the values that releases 1.2.0 to 1.4.0 have compressed. A table has up to 255 byte strings, the *symbols*, as
 * `(length:u8 symbol)*`. In a value, each byte is the number of a symbol, or an escape before a byte of its own.
 */
import { DiskError, type StoreEntry } from "../../../../../core/world.ts";
import { symbolTableNumberOf } from "../../keys.ts";
import type { Compressed } from "../reference.ts";

export const MAX_TABLES = 1024;
const ESCAPE = 255;

function symbolsOf(table: Uint8Array): Uint8Array[] {
  const symbols: Uint8Array[] = [];
  for (let at = 0; at < table.length; at += 1 + table[at]!)
    symbols.push(table.subarray(at + 1, at + 1 + table[at]!));
  return symbols;
}

/** They stay in memory after their removal from the store, since an open snapshot may still need them. */
export class SymbolTables {
  readonly keys: readonly Uint8Array[];
  /** By number. Each is decoded when it is first needed. */
  readonly #tables: Map<number, Uint8Array | Uint8Array[]>;

  constructor(stored: readonly StoreEntry[]) {
    this.keys = stored.map(({ key }) => key);
    this.#tables = new Map(stored.map(({ key, value }) => [symbolTableNumberOf(key), value]));
  }

  /** `codes` have been verified. Throws `DiskError`. */
  decompress({ table: number, length, codes }: Compressed): Uint8Array {
    let symbols = this.#tables.get(number) ?? [];
    if (!Array.isArray(symbols)) this.#tables.set(number, (symbols = symbolsOf(symbols)));
    if (symbols.length === 0) throw new DiskError("corrupt", "state", `symbol table ${number} is missing`);
    const value = new Uint8Array(length);
    for (let i = 0, at = 0; i < codes.length; i++) {
      if (codes[i] === ESCAPE) value[at++] = codes[++i]!;
      else {
        const symbol = symbols[codes[i]!]!;
        for (let k = 0; k < symbol.length; k++) value[at++] = symbol[k]!;
      }
    }
    return value;
  }
}
