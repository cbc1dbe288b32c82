/** Reads pages of records, and replaces their references and compressed values by the values. */
import type { Millis } from "../../../../core/replication/machine.ts";
import { DiskError } from "../../../../core/world.ts";
import type { Clock, Done, Store, StoreEntry, StorePage, StoreRange } from "../../../../core/world.ts";
import { successor } from "../keys.ts";
import type { SymbolTables } from "./old-data/symbol-tables.ts";
import { type Compressed, isWhole, type Reference, type References } from "./reference.ts";
import type { ValueFolder } from "./value-folder.ts";

/** Decompressing and reading parts of files take so long in a turn. The thread pool costs more than such a read. */
const TURN_MS: Millis = 2;

/** So many times the records that are expected to fit are asked for, since a short page costs another trip. */
const SURPLUS = 1.2;

interface Source {
  readonly store: Store;
  readonly clock: Clock;
  readonly folder: ValueFolder;
  readonly references: References;
  readonly tables: SymbolTables;
  /** Why reading must end, if it must. */
  refusal(): DiskError | null;
  /** Reports a damaged file. A backup or a comparison only passes its error on, which starts no repair. */
  fail(error: DiskError): void;
}

interface Wanted {
  /** The record's place in the page. */
  readonly at: number;
  readonly reference: Reference;
}

interface WantedCompressed {
  readonly at: number;
  readonly compressed: Compressed;
}

/** Groups the values that one read can fetch. A value keeps the whole read in memory, so gaps are kept small. */
function intoReads(wanted: Wanted[]): Wanted[][] {
  const reads: Wanted[][] = [];
  let last: Reference | null = null;
  for (const each of wanted.sort(
    ({ reference: a }, { reference: b }) => a.file - b.file || a.offset - b.offset,
  )) {
    const { file, offset, length } = each.reference;
    if (last?.file === file && offset - (last.offset + last.length) <= length) reads.at(-1)!.push(each);
    else reads.push([each]);
    last = each.reference;
  }
  return reads;
}

export class PageReader {
  readonly #source: Source;
  /** In the last page that its values filled. The store sees fewer bytes, and would return far too many. */
  #recordsPerByte: number | null = null;

  constructor(source: Source) {
    this.#source = source;
  }

  read(range: StoreRange, done: Done<StorePage>): void {
    const { store, references } = this.#source;
    if (range.valueless === true) return store.range(range, done);
    // A page that turns out too short is continued, which shows the same state only in a snapshot.
    const perByte = range.snapshot === undefined || range.reverse === true ? null : this.#recordsPerByte;
    const expected = perByte === null ? Infinity : perByte * range.limitBytes;
    const limit = Math.min(range.limit, Math.ceil(SURPLUS * expected) + 1);
    store.range(limit < range.limit ? { ...range, limit } : range, (error, page) => {
      if (error !== null) return done(error);
      const { entries, more } = page!;
      const wanted: Wanted[] = [];
      const toDecompress: WantedCompressed[] = [];
      let at = 0;
      let bytes = 0;
      for (; at < entries.length && bytes <= range.limitBytes; at++) {
        const { key, value } = entries[at]!;
        const reference = references.decode(value);
        if (reference !== null) wanted.push({ at, reference });
        const compressed = references.decodeCompressed(value);
        if (compressed !== null) toDecompress.push({ at, compressed });
        bytes += key.length + (reference ?? compressed ?? value).length;
      }
      const isShort = more && limit < range.limit && bytes <= range.limitBytes;
      const isPlain = wanted.length === 0 && toDecompress.length === 0;
      if (isPlain && !isShort) return done(null, page!);
      const isCut = at < entries.length;
      if (isCut || isShort) this.#recordsPerByte = isPlain ? null : at / bytes;
      const filled = entries.slice(0, at);
      readValues(this.#source, wanted, toDecompress, filled, (failure) => {
        if (failure !== null) {
          done(failure);
          if (failure.kind === "corrupt") this.#source.fail(failure);
        } else if (isShort) this.#continue(range, filled, bytes, done);
        else done(null, { entries: filled, more: more || isCut });
      });
    });
  }

  /** Adds the rest of a page to its `first` entries, which have so many `bytes`. */
  #continue(range: StoreRange, first: readonly StoreEntry[], bytes: number, done: Done<StorePage>): void {
    const from = successor(first.at(-1)!.key);
    const rest = { ...range, from, limit: range.limit - first.length, limitBytes: range.limitBytes - bytes };
    this.read(rest, (error, page) => {
      if (error !== null) done(error);
      else done(null, { entries: first.concat(page!.entries), more: page!.more });
    });
  }
}

function readValues(
  source: Source,
  wanted: Wanted[],
  toDecompress: WantedCompressed[],
  entries: StoreEntry[],
  done: Done,
): void {
  const { clock, folder, tables } = source;
  const fill = (read: readonly Wanted[], values: readonly Uint8Array[]): void =>
    read.forEach(({ at }, i) => (entries[at] = { key: entries[at]!.key, value: values[i]! }));
  const reads = intoReads(wanted);
  let next = 0;
  const go = (): void => {
    const refused = source.refusal();
    if (refused !== null) return done(refused);
    const until = clock.now() + TURN_MS;
    while (toDecompress.length > 0) {
      const { at, compressed } = toDecompress.pop()!;
      try {
        entries[at] = { key: entries[at]!.key, value: tables.decompress(compressed) };
      } catch (error) {
        if (!(error instanceof DiskError)) throw error;
        return done(error);
      }
      if (clock.now() > until) return clock.defer(go);
    }
    while (next < reads.length) {
      const read = reads[next++]!;
      const parts = read.map(({ reference }) => reference);
      if (isWhole(parts[0]!)) {
        return folder.read(parts[0]!, (error, value) => {
          if (error !== null) return done(error);
          fill(read, [value!]);
          go();
        });
      }
      try {
        fill(read, folder.readTogether(parts));
      } catch (error) {
        if (!(error instanceof DiskError)) throw error;
        return done(error);
      }
      if (clock.now() > until) return clock.defer(go);
    }
    done(null);
  };
  go();
}
