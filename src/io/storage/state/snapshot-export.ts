/** Exports a group's state while it keeps changing, by reading a store snapshot in chunks. */
import type { LoadedRange, RangeRequest } from "../../../core/records.ts";
import type { LogIndex } from "../../../core/replication/machine.ts";
import { DiskError } from "../../../core/world.ts";
import type {
  Clock,
  Done,
  Store,
  StoreEntry,
  StorePage,
  StoreRange,
  StoreSnapshot,
} from "../../../core/world.ts";
import type { Pacer } from "../pacer.ts";
import type { GroupState } from "./group-state.ts";
import {
  generationRange,
  idOf,
  RECORD_PREFIX_LENGTH,
  recordKey,
  spaceOf,
  spaceRange,
  successor,
} from "./keys.ts";
import { ChunkWriter } from "./snapshot-chunk.ts";

/** Records that a scan reads at once, and takes over in one turn of the event loop: some 1.5 ms. */
const SCAN_PAGE = 256;
/** A chunk is usually one page: on a busy node each page waits for several turns, and then rests as long. */
const CHUNK_PAGE = 4096;
/** The byte limit of a scan's page, unless a single record is larger. */
const SCAN_BYTES = 256 * 1024;

export interface ExportedChunk {
  readonly data: Uint8Array;
  /** Where the following piece starts; null after the last one. */
  readonly next: Uint8Array | null;
}

/** The state after `index`, for any number of readers at once. Holds disk space until it is released. */
export interface SnapshotHandle {
  /** Never given to two snapshots, also not by two nodes or after a restart. */
  readonly id: string;
  readonly index: LogIndex;
  readonly meta: Uint8Array;
  /**
   * The piece at `cursor` (empty: the first), self-checking, of at least one record and not much over
   * `limitBytes` unless one record is. The same cursor always gives the same records. A cursor that this
   * snapshot did not hand out, or a released snapshot, is an `io` error. Never calls back before it returns.
   */
  read(cursor: Uint8Array, limitBytes: number, done: Done<ExportedChunk>): void;
  /**
   * Visits every record once, a page at a time. `share`, in (0, 1], is the fraction of time that the scan may
   * use. Holds the snapshot until `done`.
   */
  scan(share: number, visit: VisitRecord, done: Done): void;
  /** Records of one space that is in use. */
  range(request: SpaceRange, done: Done<LoadedRange>): void;
  release(): void;
}

type SpaceRange = Required<Pick<RangeRequest, "space" | "from" | "limit" | "bytes">>;

export type VisitRecord = (space: string, id: string, value: Uint8Array) => void;

/** Takes records until it has as much as was asked for. */
interface Sink {
  readonly length: number;
  add(space: string, id: string, value: Uint8Array): void;
}

/** Must be made when the store is exactly at the group's `durableIndex`. */
export class StoreSnapshotHandle implements SnapshotHandle {
  readonly id: string;
  readonly index: LogIndex;
  readonly meta: Uint8Array;
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #snapshot: StoreSnapshot;
  /**
   * One page at a time for all snapshots of the node: a new node asks for those of all its groups at once.
   */
  readonly #pages: Pacer;
  readonly #prefix: Uint8Array;
  readonly #end: Uint8Array;
  /** Dropped spaces whose records await purging. Spaces dropped after this snapshot are still part of it. */
  readonly #dropped: ReadonlySet<string>;
  #reading = 0;
  #released = false;
  /** Why the snapshot was taken away from its readers. */
  #revoked: DiskError | null = null;
  readonly #onEnded: () => void;
  /** Whether it serves a comparison, rather than a copy of the data. */
  isScanned = false;

  constructor(store: Store, clock: Clock, state: GroupState, id: string, pages: Pacer, onEnded: () => void) {
    this.#onEnded = onEnded;
    this.id = id;
    this.index = state.durableIndex;
    this.meta = state.durableMeta;
    this.#store = store;
    this.#clock = clock;
    this.#pages = pages;
    this.#snapshot = store.snapshot();
    this.#prefix = state.prefix;
    this.#end = generationRange(state.group, state.generation).to;
    this.#dropped = new Set(state.listed);
  }

  read(cursor: Uint8Array, limitBytes: number, done: Done<ExportedChunk>): void {
    const refusal = this.#released
      ? "the snapshot has been released"
      : cursor.length > 0 && cursor.length <= cursor[0]!
        ? "not a cursor of this snapshot"
        : null;
    if (refusal !== null) {
      this.#clock.defer(() => done(new DiskError("io", "state", refusal)));
      return;
    }
    const header = cursor.length === 0 ? { index: this.index, meta: this.meta } : null;
    const writer = new ChunkWriter(header, Math.min(limitBytes + 1024, 1024 * 1024));
    this.#reading++;
    this.#fill(writer, this.#keyAt(cursor), limitBytes, (error, next) => {
      this.#reading--;
      this.#releaseIfUnused();
      if (error !== null) done(error);
      else done(null, { data: writer.finish(), next: next ?? null });
    });
  }

  scan(share: number, visit: VisitRecord, done: Done): void {
    this.isScanned = true;
    this.#reading++;
    const page = (from: Uint8Array): void => {
      const before = this.#clock.now();
      let length = 0;
      const sink: Sink = {
        get length() {
          return length;
        },
        add: (space, id, value) => {
          length = SCAN_BYTES;
          visit(space, id, value);
        },
      };
      this.#fill(sink, from, SCAN_BYTES, (error, next) => {
        if (error === null && next !== null && next !== undefined) {
          const rest = (this.#clock.now() - before) * (1 / share - 1);
          this.#clock.setTimer(rest, () => page(this.#keyAt(next)));
          return;
        }
        this.#reading--;
        this.#releaseIfUnused();
        done(error);
      });
    };
    page(this.#prefix);
  }

  range({ space, from, limit, bytes }: SpaceRange, done: Done<LoadedRange>): void {
    if (this.#released) {
      this.#clock.defer(() => done(new DiskError("io", "state", "the snapshot has been released")));
      return;
    }
    const keys = { from: recordKey(this.#prefix, space, from), to: spaceRange(this.#prefix, space).to };
    this.#reading++;
    this.#range({ ...keys, limit, limitBytes: bytes, snapshot: this.#snapshot }, (error, page) => {
      this.#reading--;
      this.#releaseIfUnused();
      if (error !== null || page === undefined) done(error);
      else
        done(null, {
          entries: page.entries.map(({ key, value }) => ({ id: idOf(key), value })),
          more: page.more,
        });
    });
  }

  release(): void {
    if (this.#released) return;
    this.#released = true;
    this.#releaseIfUnused();
  }

  /** Gives up the snapshot at once. All further reads fail with `error`. */
  revoke(error: DiskError): void {
    this.#revoked = error;
    this.#giveUp();
  }

  #releaseIfUnused(): void {
    if (this.#released && this.#reading === 0) this.#giveUp();
  }

  #giveUp(): void {
    this.#snapshot.release();
    this.#onEnded();
  }

  #range(range: StoreRange, done: Done<StorePage>): void {
    const revoked = this.#revoked;
    if (revoked === null) this.#store.range(range, done);
    else this.#clock.defer(() => done(revoked));
  }

  #keyAt(cursor: Uint8Array): Uint8Array {
    const key = new Uint8Array(RECORD_PREFIX_LENGTH + cursor.length);
    key.set(this.#prefix);
    key.set(cursor, RECORD_PREFIX_LENGTH);
    return key;
  }

  #fill(writer: Sink, from: Uint8Array, limitBytes: number, done: Done<Uint8Array | null>): void {
    const room = Math.max(0, limitBytes - writer.length);
    const limit = writer instanceof ChunkWriter ? CHUNK_PAGE : SCAN_PAGE;
    const range = { from, to: this.#end, limit, limitBytes: room, snapshot: this.#snapshot };
    this.#pages.run((finish) => {
      this.#range(range, (error, page) => {
        finish();
        if (error !== null || page === undefined) {
          done(error);
          return;
        }
        const skipTo = this.#add(writer, page.entries);
        const last = page.entries.at(-1);
        if (skipTo === null && (!page.more || last === undefined)) {
          done(null, null);
          return;
        }
        const next = skipTo ?? successor(last!.key);
        // The store counts whole keys, so a page that it ends for its bytes leaves the chunk a little room.
        const isFull = writer.length >= limitBytes || (skipTo === null && page.entries.length < limit);
        if (isFull) done(null, next.slice(RECORD_PREFIX_LENGTH));
        else this.#fill(writer, next, limitBytes, done);
      });
    });
  }

  /** Returns where a dropped space ends, if it came upon one. */
  #add(writer: Sink, entries: readonly StoreEntry[]): Uint8Array | null {
    for (const { key, value } of entries) {
      const space = spaceOf(key);
      if (this.#dropped.has(space)) return spaceRange(this.#prefix, space).to;
      writer.add(space, idOf(key), value);
    }
    return null;
  }
}
