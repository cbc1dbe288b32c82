/**
 * Removes the symbol tables of releases 1.2.0 to 1.4.0, which hold fragments of values that may be deleted by now:
 *
 *     write each compressed value anew, as it is -> empty the tables -> compact their range -> delete them
 *
 * Those releases can read the store after each step, and may compress further values. So no position is stored: a start
 * that finds a table, even an empty one, reads all records again.
 */
import { binaryString } from "../../../../../core/bytes.ts";
import { DiskError } from "../../../../../core/world.ts";
import type { Clock, Done, Store, StoreOperation } from "../../../../../core/world.ts";
import type { Operation } from "../../../disk/operation-queue.ts";
import { type Demand, Pacer } from "../../../pacer.ts";
import { RECORDS_RANGE, successor, SYMBOL_TABLES_RANGE } from "../../keys.ts";
import type { References } from "../reference.ts";
import type { SymbolTables } from "./symbol-tables.ts";

/** Bounds both what a step reads and what it writes, apart from its last value. */
const STEP_BYTES = 256 * 1024;

export interface RemovalHost {
  readonly store: Store;
  readonly clock: Clock;
  readonly references: References;
  readonly tables: SymbolTables;
  /** Runs between two writes. */
  exclusively(operation: Operation): void;
  /** The ranges that are being cleared: their starts by their ends. */
  readonly clearing: ReadonlyMap<string, string>;
  isStopped(): boolean;
  fail(error: DiskError): void;
}

export class TableRemoval {
  readonly #host: RemovalHost;
  readonly #steps: Pacer;
  /** Null once no record needs a table. */
  #next: Uint8Array | null = RECORDS_RANGE.from;
  #isBusy = false;
  #isOver = false;

  constructor(host: RemovalHost, demand: Readonly<Demand>) {
    this.#host = host;
    this.#steps = new Pacer(host.clock, demand);
  }

  /** Goes on in the background while `hasRoom` holds. Returns whether the tables are gone. */
  resume(hasRoom: () => boolean): boolean {
    const host = this.#host;
    if (this.#isBusy || this.#isOver || !hasRoom()) return this.#isOver;
    this.#isBusy = true;
    this.#steps.run((finish, records) => {
      const ended: Done = (error) => {
        this.#isBusy = false;
        finish();
        // After a shortage, the next call tries again.
        if (error === null) this.resume(hasRoom);
        else if (error.kind !== "full" && error.kind !== "descriptors" && !host.isStopped()) host.fail(error);
      };
      const from = this.#next;
      if (from === null) this.#erase(ended);
      else this.#betweenWrites((done) => this.#expand(from, records, done), ended);
    });
    return false;
  }

  #betweenWrites(work: (done: Done) => void, done: Done): void {
    if (this.#host.isStopped()) return;
    this.#host.exclusively((next) =>
      work((error) => {
        next();
        done(error);
      }),
    );
  }

  #expand(from: Uint8Array, limit: number, done: Done): void {
    const { store, references, tables } = this.#host;
    // Clearing runs beside this step, so a put could bring back a record that it has just deleted.
    const clearing = [...this.#host.clearing];
    store.range({ from, to: RECORDS_RANGE.to, limit, limitBytes: STEP_BYTES }, (readError, page) => {
      if (readError !== null) return done(readError);
      const { entries, more } = page!;
      const operations: StoreOperation[] = [];
      let at = 0;
      try {
        for (let bytes = 0; at < entries.length && bytes < STEP_BYTES; at++) {
          const { key, value } = entries[at]!;
          const compressed = references.decodeCompressed(value);
          if (compressed === null) continue;
          const id = binaryString(key);
          operations.push(
            clearing.some(([end, start]) => start <= id && id < end)
              ? { type: "delete", key }
              : { type: "put", key, value: tables.decompress(compressed) },
          );
          bytes += compressed.length;
        }
      } catch (error) {
        if (!(error instanceof DiskError)) throw error;
        return done(error);
      }
      const advance: Done = (error) => {
        if (error === null) this.#next = more || at < entries.length ? successor(entries[at - 1]!.key) : null;
        done(error);
      };
      if (operations.length === 0) advance(null);
      else store.write(operations, advance);
    });
  }

  /** Few writes reach the range of the tables, so LevelDB might never rewrite their file by itself. */
  #erase(done: Done): void {
    const { store, tables } = this.#host;
    const write = (operationOf: (key: Uint8Array) => StoreOperation, then: () => void): void =>
      this.#betweenWrites(
        (written) => store.write(tables.keys.map(operationOf), written),
        (error) => (error === null ? then() : done(error)),
      );
    const deleteAll = (): void =>
      write(
        (key) => ({ type: "delete", key }),
        () => {
          this.#isOver = true;
          done(null);
        },
      );
    write(
      (key) => ({ type: "put", key, value: new Uint8Array(0) }),
      () => {
        const { from, to } = SYMBOL_TABLES_RANGE;
        if (store.compact === undefined) deleteAll();
        else store.compact(from, to, (error) => (error === null ? deleteAll() : done(error)));
      },
    );
  }
}
