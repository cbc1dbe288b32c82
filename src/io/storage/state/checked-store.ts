/**
 * A store wrapper that ends each value with a CRC-32 of its key and itself, and verifies it on every read. LevelDB
 * verifies no block that it reads, and a compaction would give wrong bytes a new block checksum.
 *
 * A store starts without checksums, so that older versions can open it. `convert` adds them in key order while the
 * store is in use, and each step stores the boundary that it has reached:
 *
 *     with checksums │ the step being written: either │ without
 *                 `below`                         `pending`
 */
import { crc32OfPart } from "../../../api/socket/platform.ts";
import { binaryString, hexOf, sameBytes } from "../../../core/bytes.ts";
import { readU32, writeU32 } from "../../../core/encoding/big-endian.ts";
import { Slabs } from "../../../core/encoding/slabs.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { DiskError } from "../../../core/world.ts";
import type {
  Clock,
  Done,
  Store,
  StoreEntry,
  StoreOperation,
  StorePage,
  StoreRange,
  StoreSnapshot,
} from "../../../core/world.ts";
import { OperationQueue } from "../disk/operation-queue.ts";
import { CHECKED_KEY, RECORD_PREFIX_LENGTH, successor } from "./keys.ts";

const CHECKSUM_BYTES = 4;
const PAGE = { limit: 1024, limitBytes: 512 * 1024 };
const PAUSE_MS: Millis = 25;
/** No key sorts before it. */
const START = Uint8Array.of(0);

interface Boundary {
  readonly below: Uint8Array;
  readonly pending: Uint8Array;
}

const NONE: Boundary = { below: START, pending: START };
const ALL: Boundary = { below: CHECKED_KEY, pending: CHECKED_KEY };

const isBefore = (key: Uint8Array, other: Uint8Array): boolean => binaryString(key) < binaryString(other);

const boundaryAt = (below: Uint8Array): Boundary =>
  sameBytes(below, CHECKED_KEY) ? ALL : { below, pending: below };

const isChecked = (key: Uint8Array, boundary: Boundary): boolean =>
  boundary === ALL || (boundary !== NONE && isBefore(key, boundary.below));

const checksumOf = (key: Uint8Array, value: Uint8Array, length: number): number =>
  crc32OfPart(value, 0, length, crc32OfPart(key, 0, key.length, 0));

const slabs = new Slabs(64 * 1024);

export function withChecksum(key: Uint8Array, value: Uint8Array): Uint8Array {
  const stored = slabs.take(value.length + CHECKSUM_BYTES);
  stored.set(value);
  writeU32(stored, value.length, checksumOf(key, stored, value.length));
  return stored;
}

/** Null if the value does not end with its checksum. */
export function withoutChecksum(key: Uint8Array, stored: Uint8Array): Uint8Array | null {
  const length = stored.length - CHECKSUM_BYTES;
  return length >= 0 && readU32(stored, length) === checksumOf(key, stored, length)
    ? stored.subarray(0, length)
    : null;
}

/** Null if the record is damaged. */
function valueOf(key: Uint8Array, stored: Uint8Array, boundary: Boundary): Uint8Array | null {
  if (isChecked(key, boundary)) return withoutChecksum(key, stored);
  return isBefore(key, boundary.pending) ? (withoutChecksum(key, stored) ?? stored) : stored;
}

/**
 * A put whose value gets its checksum only as the store takes it. Copies that waited for the rest of their write
 * would reach V8's old generation.
 */
class CheckedPut {
  readonly type = "put";
  readonly #entry: StoreEntry;
  readonly #boundary: Boundary;

  constructor(entry: StoreEntry, boundary: Boundary) {
    this.#entry = entry;
    this.#boundary = boundary;
  }

  get key(): Uint8Array {
    return this.#entry.key;
  }

  get value(): Uint8Array {
    const { key, value } = this.#entry;
    return isChecked(key, this.#boundary) ? withChecksum(key, value) : value;
  }
}

class CheckedSnapshot implements StoreSnapshot {
  readonly inner: StoreSnapshot;
  readonly boundary: Boundary;

  constructor(inner: StoreSnapshot, boundary: Boundary) {
    this.inner = inner;
    this.boundary = boundary;
  }

  release(): void {
    this.inner.release();
  }
}

export class CheckedStore implements Store {
  readonly #store: Store;
  readonly #clock: Clock;
  /** A step of the conversion reads and rewrites records, so nothing else may change them meanwhile. */
  readonly #changes = new OperationQueue();
  #boundary = NONE;
  #clears = 0;
  #isConverting = false;
  #isClosed = false;
  #damage: DiskError | null = null;
  #onDamaged: (error: DiskError) => void = () => undefined;

  /** Throws `DiskError`. */
  constructor(store: Store, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
    const below = this.#get(CHECKED_KEY, ALL);
    if (below !== undefined) this.#boundary = boundaryAt(below);
  }

  get isStuck(): boolean {
    return this.#store.isStuck === true;
  }

  /** Every record has a checksum. */
  get isComplete(): boolean {
    return this.#boundary === ALL;
  }

  onDamaged(listener: (error: DiskError) => void): void {
    this.#onDamaged = listener;
    this.#store.onDamaged?.(listener);
  }

  get(key: Uint8Array): Uint8Array | undefined {
    return this.#get(key, this.#boundary);
  }

  #get(key: Uint8Array, boundary: Boundary): Uint8Array | undefined {
    if (this.#damage !== null) throw this.#damage;
    const stored = this.#store.get(key);
    if (stored === undefined || boundary === NONE) return stored;
    const value = valueOf(key, stored, boundary);
    if (value === null) throw this.#damaged(key);
    return value;
  }

  write(operations: readonly StoreOperation[], done: Done): void {
    this.#changes.run((next) => {
      const checked = operations.map((each) =>
        each.type === "put" ? new CheckedPut(each, this.#boundary) : each,
      );
      this.#store.write(checked, (error) => {
        next();
        done(error);
      });
    });
  }

  range(range: StoreRange, done: Done<StorePage>): void {
    const snapshot = range.snapshot instanceof CheckedSnapshot ? range.snapshot : null;
    const boundary = snapshot?.boundary ?? this.#boundary;
    let inner = snapshot === null ? range : { ...range, snapshot: snapshot.inner };
    if (boundary === NONE || range.unverified === true) {
      this.#store.range(inner, done);
      return;
    }
    // The checksum of a key, such as a member of a set, is in its value.
    if (range.valueless === true)
      inner = { ...inner, valueless: false, limitBytes: Math.min(range.limitBytes, PAGE.limitBytes) };
    this.#store.range(inner, (error, page) => {
      if (error !== null) return done(error);
      const entries: StoreEntry[] = [];
      for (const { key, value: stored } of page!.entries) {
        const value = valueOf(key, stored, boundary);
        if (value === null) return done(this.#damaged(key));
        entries.push({ key, value });
      }
      done(null, { entries, more: page!.more });
    });
  }

  /** Writes do not wait for it, as it may compact. */
  clear(from: Uint8Array, to: Uint8Array, done: Done<Uint8Array | null>): void {
    this.#changes.run((next) => {
      this.#clears++;
      this.#store.clear(from, to, (error, rest) => {
        this.#clears--;
        done(error, rest);
      });
      next();
    });
  }

  reclaim(done: Done): void {
    if (this.#store.reclaim === undefined) this.#clock.defer(() => done(null));
    else this.#store.reclaim(done);
  }

  compact(from: Uint8Array, to: Uint8Array, done: Done): void {
    if (this.#store.compact === undefined) this.#clock.defer(() => done(null));
    else this.#store.compact(from, to, done);
  }

  snapshot(): StoreSnapshot {
    return new CheckedSnapshot(this.#store.snapshot(), this.#boundary);
  }

  close(done: Done): void {
    this.#isClosed = true;
    this.#changes.run((next) => {
      this.#store.close(done);
      next();
    });
  }

  /** Adds the missing checksums in the background while `hasRoom` holds. Call it periodically, to resume. */
  convert(hasRoom: () => boolean): void {
    if (this.#boundary === ALL || this.#isConverting || this.#isClosed || !hasRoom()) return;
    this.#isConverting = true;
    this.#changes.run((next) =>
      this.#convertPage((error) => {
        next();
        if (error?.kind === "full") this.#isConverting = false;
        else if (error !== null) this.#onDamaged(error);
        else if (this.#boundary !== ALL && !this.#isClosed)
          this.#clock.setTimer(PAUSE_MS, () => {
            this.#isConverting = false;
            this.convert(hasRoom);
          });
      }),
    );
  }

  #convertPage(done: Done): void {
    if (this.#clears > 0) return done(null);
    const { below } = this.#boundary;
    this.#store.range({ from: below, to: CHECKED_KEY, ...PAGE }, (readError, page) => {
      if (readError !== null || this.isStuck) return done(readError);
      const { entries, more } = page!;
      const pending = more ? successor(entries.at(-1)!.key) : CHECKED_KEY;
      this.#boundary = { below, pending };
      const puts = [...entries, { key: CHECKED_KEY, value: pending }].map(
        (each) => new CheckedPut(each, ALL),
      );
      this.#store.write(puts, (error) => {
        if (error === null) this.#boundary = boundaryAt(pending);
        done(error);
      });
    });
  }

  #damaged(key: Uint8Array): DiskError {
    if (this.#damage !== null) return this.#damage;
    // The rest of the key is a user's data.
    const prefix = hexOf(key.subarray(0, RECORD_PREFIX_LENGTH));
    const damage = new DiskError("corrupt", "state", `a record under ${prefix} does not match its checksum`);
    this.#damage = damage;
    this.#clock.defer(() => this.#onDamaged(damage));
    return damage;
  }
}
