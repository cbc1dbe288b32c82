/** Reads pages of records, and replaces their references and compressed values by the values. */
import type { Millis } from "../../../../core/replication/machine.ts";
import { DiskError } from "../../../../core/world.ts";
import type { Clock, Done, Store, StoreEntry, StorePage, StoreRange } from "../../../../core/world.ts";
import { successor } from "../keys.ts";
import type { SymbolTables } from "./old-data/symbol-tables.ts";
import type { Compressed, Reference, References } from "./reference.ts";
import { type Place, placeOf, type ValueFolder } from "./value-folder.ts";

/** Decompressing and reading parts of files take so long in a turn. The thread pool costs more than such a read. */
const TURN_MS: Millis = 2;
/** A value from this size on is read in the thread pool. Smaller ones are read together, up to `MAX_READ_BYTES`. */
const POOLED_BYTES = 64 * 1024;
const MAX_READ_BYTES = 1024 * 1024;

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

interface Wanted extends Place {
  /** Its index among the references. */
  readonly at: number;
}

interface WantedCompressed {
  readonly at: number;
  readonly compressed: Compressed;
}

/** Groups the values that one read can fetch. A value keeps the whole read in memory, so gaps are kept small. */
function intoReads(references: readonly Reference[]): Wanted[][] {
  const wanted = references.map((reference, at): Wanted => Object.assign(placeOf(reference), { at }));
  const reads: Wanted[][] = [];
  for (const inFile of Map.groupBy(wanted, ({ name }) => name).values()) {
    let read: Wanted[] = [];
    for (const each of inFile.sort((a, b) => a.offset - b.offset)) {
      const last = read.at(-1);
      const joins =
        last !== undefined &&
        Math.max(last.length, each.length) < POOLED_BYTES &&
        each.offset - (last.offset + last.length) <= each.length &&
        each.offset - read[0]!.offset < MAX_READ_BYTES;
      if (joins) read.push(each);
      else reads.push((read = [each]));
    }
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
      const wanted: Reference[] = [];
      const wantedAt: number[] = [];
      const toDecompress: WantedCompressed[] = [];
      let at = 0;
      let bytes = 0;
      for (; at < entries.length && bytes <= range.limitBytes; at++) {
        const { key, value } = entries[at]!;
        const reference = references.decode(value);
        if (reference !== null) {
          wanted.push(reference);
          wantedAt.push(at);
        }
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
      const read: Done<Uint8Array[]> = (failure, values) => {
        values?.forEach((value, i) => (filled[wantedAt[i]!] = { key: filled[wantedAt[i]!]!.key, value }));
        if (failure !== null) {
          done(failure);
          if (failure.kind === "corrupt") this.#source.fail(failure);
        } else if (isShort) this.#continue(range, filled, bytes, done);
        else done(null, { entries: filled, more: more || isCut });
      };
      decompress(this.#source, toDecompress, filled, (failure) =>
        failure === null ? this.readValues(wanted, read) : read(failure),
      );
    });
  }

  /** The values of these references. The caller keeps their slots from being reused meanwhile. */
  readValues(references: readonly Reference[], done: Done<Uint8Array[]>): void {
    const { clock, folder } = this.#source;
    const values = Array.from<Uint8Array>({ length: references.length });
    const reads = intoReads(references);
    let next = 0;
    const go = (): void => {
      const refused = this.#source.refusal();
      if (refused !== null) return done(refused);
      const until = clock.now() + TURN_MS;
      while (next < reads.length) {
        const read = reads[next++]!;
        const first = read[0]!;
        if (first.length >= POOLED_BYTES) {
          return folder.read(first, (error, value) => {
            if (error !== null) return done(error);
            values[first.at] = value!;
            go();
          });
        }
        try {
          folder.readNow(read).forEach((value, i) => (values[read[i]!.at] = value));
        } catch (error) {
          if (!(error instanceof DiskError)) throw error;
          return done(error);
        }
        if (clock.now() > until) return clock.defer(go);
      }
      done(null, values);
    };
    go();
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

function decompress(source: Source, wanted: WantedCompressed[], entries: StoreEntry[], done: Done): void {
  const { clock, tables } = source;
  const until = clock.now() + TURN_MS;
  while (wanted.length > 0) {
    const { at, compressed } = wanted.pop()!;
    try {
      entries[at] = { key: entries[at]!.key, value: tables.decompress(compressed) };
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      return done(error);
    }
    if (clock.now() > until) return clock.defer(() => decompress(source, wanted, entries, done));
  }
  done(null);
}
