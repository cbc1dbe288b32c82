/**
 * The records of all groups of a node, in one store. Applied commands change memory only (`records.ts`); the
 * store follows in the background (`flusher.ts`) and always holds every group as of some applied entry, so
 * that recovery replays the log from exactly there. Which keys mean what: `keys.ts`.
 */
import { invariant } from "../../../core/assert.ts";
import { CodecError, hexOf } from "../../../core/bytes.ts";
import { groupId } from "../../../core/ids.ts";
import type { GroupId } from "../../../core/ids.ts";
import type { LogIndex, Millis, SnapshotChunk, SnapshotId } from "../../../core/replication/machine.ts";
import { DiskError } from "../../../core/world.ts";
import type { Clock, Done, Random, Store, StoreEntry } from "../../../core/world.ts";
import type { Latency } from "../latency.ts";
import { Pacer } from "../pacer.ts";
import type { Demand } from "../pacer.ts";
import { CheckedStore } from "./checked-store.ts";
import { decodeApplied, decodeCopied, decodeGenerations, decodeImport, encodeCopied } from "./control.ts";
import { encodeFormat, FIRST_FORMAT_VERSION } from "./control.ts";
import { failWaiters, Flusher } from "./flusher.ts";
import { EMPTY, GroupState } from "./group-state.ts";
import * as keys from "./keys.ts";
import { Purger } from "./purger.ts";
import { RecordCache } from "./record-cache.ts";
import { RecordIndex } from "./record-index.ts";
import { ShardRecords } from "./records.ts";
import { ReservedStore } from "./reserved-store.ts";
import { StoreSnapshotHandle } from "./snapshot-export.ts";
import type { SnapshotHandle } from "./snapshot-export.ts";
import { SnapshotImport } from "./snapshot-import.ts";
import type { ImportResult } from "./snapshot-import.ts";
import { TimedStore } from "./timed-store.ts";
import type { FiledStore, Volume } from "./values/filed-store.ts";
import { openFiledStore } from "./values/open-filed-store.ts";
import type { ValueDisk } from "./values/value-folder.ts";

const MAX_DESTROYED = 1024;

export interface StateLimits {
  /** A flush starts when unflushed changes take this many bytes, */
  readonly flushBytes: number;
  /** or when an applied entry has waited this long. */
  readonly flushAge: Millis;
  /** Beyond this, `overloaded` is true and the host takes no more writes. */
  readonly overlayBytes: number;
  /** Records of the store that are also kept in memory, for all groups together. */
  readonly cacheBytes: number;
  /**
   * Memory limit of the record index. An entry takes 12 bytes, and the tables are 3/8 to 6/8 full. It also bounds
   * how many smaller values get slots (`LISTED_BYTES`).
   */
  readonly indexBytes: number;
  /**
   * Changes of several groups share a write up to this size. It is synced, and syncs of the log wait for
   * that.
   */
  readonly batchBytes: number;
  /** Left free on the volume when it is known how much is (`free`): for compaction, and for deleting. */
  readonly reserveBytes: number;
  /** A loaded range ends once it exceeds this. */
  readonly loadBytes: number;
  /** Values from this size on are stored in slots, and some from 1/32 of it. At least 64 bytes. */
  readonly fileBytes: number;
}

const MiB = 1024 * 1024;
/**
 * The usual backlog, in multiples of `flushBytes`: one layer being flushed and one filling, with room for
 * bursts.
 */
const USUAL_FLUSHES = 4;

export const STATE_LIMITS: StateLimits = {
  flushBytes: 8 * MiB,
  flushAge: 2000,
  overlayBytes: 256 * MiB,
  cacheBytes: 256 * MiB,
  indexBytes: 256 * MiB,
  batchBytes: MiB,
  reserveBytes: 64 * MiB,
  loadBytes: 8 * MiB,
  fileBytes: 64 * 1024,
};

export interface StateStoreOptions {
  readonly store: Store;
  /** Where files with large values are, beside the store. */
  readonly disk: ValueDisk;
  readonly clock: Clock;
  readonly random: Random;
  readonly limits?: Partial<StateLimits>;
  /**
   * Spaces whose records are asked for their first bytes (`RecordReader.firstByte`) alone. None, if left out.
   * They are looked up one by one, so their smaller values may get slots.
   */
  readonly isIndexed?: (space: string) => boolean;
  /** Free bytes on the store's volume. Without it a full disk shows only when a write fails. */
  readonly free?: (done: Done<number>) => void;
  /**
   * The store reflects the group's log up to `index`: the log before it is not needed for recovery any more.
   */
  readonly onFlushed: (group: GroupId, index: LogIndex) => void;
  /** The store failed for good: nothing is flushed any more. Called once. */
  readonly onFailed: (error: DiskError) => void;
}

export interface StateStats {
  readonly overlayBytes: number;
  readonly cacheBytes: number;
  readonly flushes: number;
  readonly flushedRecords: number;
  readonly purgePending: number;
  readonly purged: number;
}

interface FreeSpace {
  readonly bytes: number;
  readonly isShort: boolean;
  readonly refusesWrites: boolean;
}

interface Group {
  readonly state: GroupState;
  readonly records: ShardRecords;
  readonly imports: SnapshotImport;
}

const SCAN_PAGE = 1024;
/** What a value in a slot counts against `indexBytes`. */
const LISTED_BYTES = 64;

/** The share of a nearly full volume's free space that may go while a snapshot is open. */
const SNAPSHOT_SHARE = 1 / 4;
const SNAPSHOT_GIVEN_UP =
  "a node has given up its snapshot, because the old data that it keeps was filling the disk. " +
  "Enlarge the volume, or try again when less is written";

/** The time limit of the final flush on shutdown. The log has everything that is left. */
const LAST_FLUSH_MS: Millis = 1000;

/** A sector that the drive cannot read is an `io` error. */
const mayBeDamage = ({ kind }: DiskError): boolean => kind === "corrupt" || kind === "io";

export class StateStore {
  readonly #store: TimedStore;
  readonly #filed: FiledStore;
  readonly #reserved: ReservedStore | null;
  readonly #checked: CheckedStore;
  readonly #probing = new Set<"writes" | "scans">();
  readonly #clock: Clock;
  readonly #options: StateStoreOptions;
  readonly #limits: StateLimits;
  readonly #cache: RecordCache;
  readonly #index: RecordIndex;
  readonly #flusher: Flusher;
  #closing = false;
  #loads = 0;
  /** Closes the store once nothing is loaded from it any more. */
  #afterLoads: (() => void) | null = null;
  readonly #purger: Purger;
  /** Counts foreground reads and writes, to which background work yields. */
  readonly #demand: Demand;
  readonly #groups = new Map<GroupId, Group>();
  /** Paces the reading of snapshots. */
  readonly #pages: Pacer;
  /** The groups that were destroyed last, to check that their numbers are not used again. */
  readonly #destroyed = new Set<GroupId>();
  /** Makes the ids of this process' snapshots unlike all others. */
  readonly #snapshotPrefix: string;
  #snapshots = 0;
  /** The open snapshots, each with the free space when it was taken. */
  readonly #exports = new Map<StoreSnapshotHandle, FreeSpace>();
  #free: FreeSpace = { bytes: Infinity, isShort: false, refusesWrites: false };
  #failed: DiskError | null = null;

  /**
   * Reads what the store knows about its groups, and goes on with purging. Errors: those of the store;
   * `corrupt` when it holds something unreadable, `foreign` when it was written by a newer version.
   */
  static open(options: StateStoreOptions, done: Done<StateStore>): void {
    const { verification } = options.store;
    const refuse = (error: DiskError): void => {
      if (mayBeDamage(error)) verification?.distrust();
      done(error);
    };
    const { disk, clock, random, isIndexed = () => false } = options;
    let store: CheckedStore;
    try {
      store = new CheckedStore(options.store, clock);
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      clock.defer(() => refuse(error));
      return;
    }
    const { fileBytes: minBytes, indexBytes } = { ...STATE_LIMITS, ...options.limits };
    const maxListed = indexBytes / LISTED_BYTES;
    const demand: Demand = { uses: 0 };
    openFiledStore(
      { store, disk, clock, random, minBytes, maxListed, demand, verification, isReadAlone: isIndexed },
      (openError, filed) => {
        if (openError !== null) {
          refuse(openError);
          return;
        }
        const state = new StateStore(options, filed!, store, demand);
        state.#scan(keys.CONTROL_RANGE.from, [], (error) => {
          if (error === null) {
            filed!.start();
            options.store.startSweeping?.((below, swept) => state.sweepFile(below, swept));
            state.#trustIfChecked();
            done(null, state);
          } else refuse(error);
        });
      },
    );
  }

  private constructor(options: StateStoreOptions, store: FiledStore, checked: CheckedStore, demand: Demand) {
    this.#demand = demand;
    this.#filed = store;
    this.#checked = checked;
    this.#options = options;
    this.#clock = options.clock;
    this.#pages = new Pacer(options.clock, this.#demand);
    this.#limits = { ...STATE_LIMITS, ...options.limits };
    this.#reserved =
      options.free === undefined
        ? null
        : new ReservedStore(store, options.free, this.#limits.reserveBytes, this.#limits.fileBytes);
    this.#store = new TimedStore(this.#reserved ?? store, options.clock);
    this.#cache = new RecordCache(this.#limits.cacheBytes);
    const { isIndexed = () => false } = options;
    this.#index = new RecordIndex(this.#limits.indexBytes, options.random.bytes(16), isIndexed);
    const fail = (error: DiskError): void => this.#fail(error);
    store.onDamaged(fail);
    this.#purger = new Purger({ store: this.#store, clock: options.clock, demand: this.#demand, fail });
    this.#flusher = new Flusher({
      store: this.#store,
      clock: options.clock,
      demand: this.#demand,
      limits: this.#limits,
      index: this.#index,
      cache: this.#cache,
      groups: () => [...this.#groups.values()].map((group) => group.state),
      flushed: (state, sealed) => {
        for (const space of sealed.toPurge) this.#purgeSpace(state, space);
        options.onFlushed(state.group, sealed.index);
      },
      fail,
    });
    this.#snapshotPrefix = hexOf(options.random.bytes(12));
  }

  /** See `CheckedStore.convert`. Versions before `SINCE.recordChecksums` cannot read the store afterwards. */
  addChecksums(hasRoom: () => boolean): void {
    if (this.#failed === null) this.#checked.convert(hasRoom);
    this.#trustIfChecked();
  }

  /** Without the checksums of records, a table that no start verifies could yield a damaged value. */
  #trustIfChecked(): void {
    if (this.#checked.isComplete) this.#options.store.verification?.trust();
  }

  /** See `FiledStore.useSlots`. Versions before `SINCE.valueSlots` cannot read the store afterwards. */
  useSlots(): void {
    this.#filed.useSlots();
  }

  /** See `FiledStore.fitTo`. */
  fitValuesTo(room: Volume["room"]): void {
    const admit: Volume["admit"] = (operations, done) =>
      this.#reserved === null ? done(null) : this.#reserved.admit(operations, true, done);
    if (this.#failed === null) this.#filed.fitTo({ room, admit });
  }

  /** See `FileSweep`. */
  sweepFile(below: number, done: Done<number | null>): void {
    this.#filed.sweepFile(below, done);
  }

  /** See `FiledStore.removeTables`. */
  removeSymbolTables(hasRoom: () => boolean): boolean {
    return this.#filed.removeTables(() => this.#failed === null && hasRoom());
  }

  /** See `FiledStore.collectorBytes`. */
  get collectorBytes(): number {
    return this.#filed.collectorBytes;
  }

  latencyOf(kind: "writes" | "scans"): Latency {
    return this.#store[kind];
  }

  /** Updates that latency with an operation that changes nothing. */
  probe(kind: "writes" | "scans"): void {
    if (this.#closing || this.#failed !== null || this.#probing.has(kind)) return;
    this.#probing.add(kind);
    const key = keys.PROBE_KEY;
    const done = (error: DiskError | null): void => {
      this.#probing.delete(kind);
      if (error !== null && error.kind !== "full" && !this.#closing) this.#fail(error);
    };
    if (kind === "writes") this.#store.write([{ type: "delete", key }], done);
    else this.#store.range({ from: keys.FORMAT_KEY, to: key, limit: 1, limitBytes: 0 }, done);
  }

  /** Groups with anything in the store or opened since, in no particular order. */
  groups(): readonly GroupId[] {
    return [...this.#groups.keys()];
  }

  /**
   * Estimates the bytes that a group's records take on disk. Null: those of all groups, with unfinished copies and
   * deleted records whose space is yet to be reclaimed.
   */
  sizeOf(group: GroupId | null, done: Done<number>): void {
    const { store } = this.#options;
    if (this.#closing || store.sizeOf === undefined)
      return this.#clock.defer(() => done(new DiskError("io", "state", "the store cannot be measured")));
    const { from, to } =
      group === null
        ? keys.RECORDS_RANGE
        : keys.generationRange(group, this.#groups.get(group)?.state.generation ?? 0);
    const inFiles = this.#filed.fileBytes(group === null ? null : from);
    return store.sizeOf(from, to, (error, bytes) =>
      error === null ? done(null, bytes! + inFiles) : done(error),
    );
  }

  /** Up to where the store reflects the group's log; 0 for a group that it does not have. */
  storedIndex(group: GroupId): LogIndex {
    return this.#groups.get(group)?.state.durableIndex ?? 0;
  }

  /**
   * The group's records, as of the last entry that reached the store; empty, at index 0, for a group that is
   * new here.
   */
  openGroup(group: GroupId): ShardRecords {
    return this.#group(group).records;
  }

  /**
   * Deletes a group with everything that belongs to it. Its number is never used again. `done` when the
   * decision is durable; the records go in the background, also after a restart. On a full disk the decision
   * is not durable: ask again.
   */
  destroyGroup(group: GroupId, done: Done): void {
    const found = this.#groups.get(group);
    this.#groups.delete(group);
    this.#destroyed.add(group);
    if (this.#destroyed.size > MAX_DESTROYED) this.#destroyed.delete(this.#destroyed.values().next().value!);
    if (found !== undefined) {
      found.state.destroyed = true;
      this.#flusher.discard(found.state);
      this.#cache.forget(found.state.cache);
      failWaiters(found.state, new DiskError("missing", "state", "the group has been destroyed"));
      found.imports.entryDone();
    }
    this.#store.write([{ type: "put", key: keys.purgeGroupKey(group), value: EMPTY }], (error) => {
      if (error === null) this.#purgeGroup(group);
      else if (error.kind !== "full") this.#fail(error);
      done(error);
    });
  }

  /**
   * Empties a group, as if it had never been here: index 0, no records. For a replica that left and may come
   * back one day. `done` when that is durable; the records go in the background. The host applies nothing to
   * the group meanwhile; an entry that was being applied is forgotten. Errors: `full` (the group is as it
   * was; ask again), the store's failure.
   */
  resetGroup(group: GroupId, done: Done): void {
    const { state, imports } = this.#group(group);
    imports.reset((error) => {
      if (error === null) {
        failWaiters(state, new DiskError("missing", "state", "the group has been deleted here"));
      }
      done(error);
    });
  }

  /**
   * Brings all changes, or those of some groups, to the store: `done` when everything applied before the call
   * is there.
   */
  flush(done: Done, groups?: readonly GroupId[]): void {
    const states = groups?.map((group) => this.#group(group).state);
    this.#flusher.flushAll((error) => this.#clock.defer(() => done(error)), states);
  }

  /**
   * A snapshot of the group's present state (at the end of the entry that is being applied, if one is). The
   * caller releases it. On a full disk it comes when there is space. Errors: `missing` when the group is
   * deleted meanwhile, `io` when the store is closed, or the store's failure.
   */
  exportSnapshot(group: GroupId, done: Done<SnapshotHandle>): void {
    const { state } = this.#group(group);
    this.#flusher.whenFlushed(state, (error) => {
      if (error !== null) {
        this.#clock.defer(() => done(error));
        return;
      }
      const id = `${this.#snapshotPrefix}-${++this.#snapshots}`;
      const handle = new StoreSnapshotHandle(
        this.#store,
        this.#clock,
        state,
        id,
        this.#pages,
        () => void this.#exports.delete(handle),
      );
      this.#exports.set(handle, this.#free);
      this.#clock.defer(() => done(null, handle));
    });
  }

  /** The cursor of the piece that `importChunk` takes next: empty when it has nothing of this snapshot. */
  expectedCursor(group: GroupId, snapshot: SnapshotId): Uint8Array {
    return this.#group(group).imports.expected(snapshot);
  }

  /**
   * Stores one piece of a snapshot beside the group's state; durable when done. The last one replaces the
   * state, at once and as a whole: between giving it here and its answer the host applies nothing to the
   * group, and afterwards it goes on from the records' new `appliedIndex` and `meta`. A piece of another
   * snapshot's start discards what there was of the former one. Errors: `full` (nothing happened; try again),
   * `corrupt` (not a piece of a snapshot), the store's failure.
   */
  importChunk(group: GroupId, snapshot: SnapshotId, chunk: SnapshotChunk, done: Done<ImportResult>): void {
    this.#group(group).imports.receive(snapshot, chunk, done);
  }

  /**
   * The index at which release 1.2.0 gave a damaged replica the state of another one, until a comparison has found
   * all replicas equal; otherwise 0. Meanwhile it may repeat the errors of its source.
   */
  copiedAt(group: GroupId): LogIndex {
    return this.#groups.get(group)?.state.copiedAt ?? 0;
  }

  /** Durable when done. Versions before `SINCE.refusedDamage` cannot read the store afterwards. */
  setCopiedAt(group: GroupId, index: LogIndex, done: Done): void {
    this.#group(group).state.copiedAt = index;
    this.#store.write([{ type: "put", key: keys.copiedKey(group), value: encodeCopied(index) }], (error) => {
      if (error !== null && error.kind !== "full" && !this.#closing) this.#fail(error);
      done(error);
    });
  }

  /** Memory of the changes that are not in the store yet. */
  overlayBytes(): number {
    return this.#flusher.overlayBytes + this.#flusher.flushingBytes;
  }

  /** Total size of the changes flushed since the store was opened, measured like `overlayBytes`. */
  get flushedBytes(): number {
    return this.#flusher.flushedBytes;
  }

  /**
   * The flush backlog beyond the usual: 0 while the store keeps up, 1 at twice the usual, 2 at three times.
   */
  get lag(): number {
    return Math.max(0, this.overlayBytes() / (USUAL_FLUSHES * this.#limits.flushBytes) - 1);
  }

  /** The store does not keep up: take no more writes until it does. */
  get overloaded(): boolean {
    return this.overlayBytes() > this.#limits.overlayBytes;
  }

  /**
   * Call with each measurement of the volume. A snapshot keeps the files that are replaced after it, so it is given
   * up if short space has shrunk since, and at the latest when writes begin to be refused. One that takes no space
   * stays: a full disk can still be backed up.
   */
  noteFreeSpace(free: FreeSpace): void {
    this.#free = free;
    if (!free.isShort && !free.refusesWrites) return;
    for (const [handle, before] of this.#exports)
      if (free.bytes < before.bytes * (free.refusesWrites && !before.refusesWrites ? 1 : 1 - SNAPSHOT_SHARE))
        handle.revoke(new DiskError("full", "state", SNAPSHOT_GIVEN_UP));
  }

  /** Reclaims some of the space of deleted records. Call when space is short. */
  reclaim(): void {
    if (this.#closing || this.#failed !== null || this.#store.reclaim === undefined) return;
    // Beside a snapshot, rewriting tables takes space. That may end a comparison, but not a backup or a transfer.
    if ([...this.#exports.keys()].some(({ isScanned }) => !isScanned)) return;
    this.#loading(1);
    this.#store.reclaim((error) => {
      this.#loading(-1);
      if (error !== null && error.kind !== "full") this.#fail(error);
    });
  }

  /** Why flushing is temporarily blocked, usually a full disk; null if it is not. */
  get problem(): string | null {
    return this.#flusher.problem ?? this.#purger.problem;
  }

  /** Flushing is blocked until the store is reopened. */
  get isStuck(): boolean {
    return this.#store.isStuck === true;
  }

  /** The error that has failed the store permanently, if any. */
  get failed(): DiskError | null {
    return this.#failed;
  }

  stats(): StateStats {
    return {
      overlayBytes: this.overlayBytes(),
      cacheBytes: this.#cache.bytes,
      flushes: this.#flusher.writes,
      flushedRecords: this.#flusher.records,
      purgePending: this.#purger.pending,
      purged: this.#purger.purged,
    };
  }

  /**
   * Flushes what can be flushed within a second, and closes the store. What cannot be (a slow or full disk, a
   * failed store, an entry that is not applied as a whole) is in the log and is applied again after the next
   * start.
   */
  close(done: Done): void {
    this.#closing = true;
    let isFlushed = false;
    const flushed = (): void => {
      if (isFlushed) return;
      isFlushed = true;
      timer.cancel();
      this.#flusher.fail(new DiskError("io", "state", "the store is being closed"));
      this.#purger.stop(() =>
        this.#clock.defer(() => {
          const close = (): void => this.#store.close(done);
          if (this.#loads === 0) close();
          else this.#afterLoads = close;
        }),
      );
    };
    const timer = this.#clock.setTimer(LAST_FLUSH_MS, flushed);
    this.#flusher.beginClosing();
    this.#flusher.flushAll(flushed);
  }

  #loading(by: 1 | -1): void {
    this.#loads += by;
    if (this.#loads > 0) return;
    const close = this.#afterLoads;
    this.#afterLoads = null;
    close?.();
  }

  #group(group: GroupId): Group {
    invariant(!this.#destroyed.has(group), "the number of a destroyed group is not used again");
    const known = this.#groups.get(group);
    if (known !== undefined) return known;
    const added = this.#addGroup(group, 1, 2);
    added.state.beganEmpty = true;
    return added;
  }

  #addGroup(id: GroupId, current: number, next: number): Group {
    const state = new GroupState(id, this.#cache.part(), current, next);
    const fail = (error: DiskError): void => this.#fail(error);
    const imports = new SnapshotImport(state, {
      store: this.#store,
      clock: this.#clock,
      index: this.#index,
      switched: (_, old) => this.#switched(state, old),
      notSwitched: () => this.#flusher.resume(state),
      abandoned: (_, generation) => this.#purgeGeneration(state, generation),
      fail,
    });
    const isClosing = (): boolean => this.#closing;
    const records = new ShardRecords(state, {
      get closing() {
        return isClosing();
      },
      loading: (by) => this.#loading(by),
      loads: () => this.#loads,
      store: this.#store,
      clock: this.#clock,
      demand: this.#demand,
      flusher: this.#flusher,
      index: this.#index,
      loadBytes: this.#limits.loadBytes,
      entryDone: () => {
        this.#flusher.entryDone(state);
        imports.entryDone();
      },
      fail,
    });
    const group = { state, records, imports };
    this.#groups.set(id, group);
    return group;
  }

  #switched(state: GroupState, old: number): void {
    if (state.destroyed) return;
    this.#flusher.discard(state);
    this.#purgeGeneration(state, old);
    this.#flusher.resume(state);
  }

  #purgeSpace(state: GroupState, space: string): void {
    const { group, generation, prefix } = state;
    this.#purger.add({
      ranges: [keys.spaceRange(prefix, space)],
      entry: keys.droppedSpaceKey(group, generation, space),
      small: true,
      done: () => {
        if (state.generation !== generation) return;
        state.forgetDropped(space);
      },
    });
  }

  #purgeGeneration({ group }: GroupState, generation: number): void {
    this.#purger.add({
      ranges: [keys.generationRange(group, generation), keys.droppedSpacesRange(group, generation)],
      entry: keys.oldGenerationKey(group, generation),
      small: false,
      done: () => undefined,
    });
  }

  #purgeGroup(group: GroupId): void {
    this.#purger.add({
      ranges: [keys.groupRecordsRange(group), keys.controlRange(group)],
      entry: keys.purgeGroupKey(group),
      small: false,
      done: () => undefined,
    });
  }

  #fail(error: DiskError): void {
    if (this.#failed !== null) return;
    this.#failed = error;
    if (mayBeDamage(error) && !this.#closing) this.#options.store.verification?.distrust();
    this.#flusher.fail(error);
    this.#purger.stop(() => undefined);
    this.#options.onFailed(error);
  }

  #scan(from: Uint8Array, found: StoreEntry[], done: Done): void {
    const range = { from, to: keys.CONTROL_RANGE.to, limit: SCAN_PAGE, limitBytes: MiB };
    this.#store.range(range, (error, page) => {
      if (error !== null || page === undefined) {
        done(error);
        return;
      }
      for (const entry of page.entries) found.push(entry);
      const last = page.entries.at(-1);
      if (page.more && last !== undefined) this.#scan(keys.successor(last.key), found, done);
      else this.#restore(found, done);
    });
  }

  #restore(found: readonly StoreEntry[], done: Done): void {
    try {
      for (const entry of found) this.#restoreEntry(entry);
    } catch (error) {
      if (error instanceof DiskError) done(error);
      else if (error instanceof CodecError) done(new DiskError("corrupt", "state", error.message));
      else throw error;
      return;
    }
    if (found.length > 0) {
      done(null);
      return;
    }
    // Before anything else is in the store, so that a store without a version is an empty one.
    this.#store.write(
      [{ type: "put", key: keys.FORMAT_KEY, value: encodeFormat(FIRST_FORMAT_VERSION) }],
      done,
    );
  }

  /**
   * Keys come in order: the format, destroyed groups, then group by group; a group's generations come first.
   */
  #restoreEntry({ key, value }: StoreEntry): void {
    const entry = keys.parseControlKey(key);
    if (entry.kind === "format" || entry.kind === "value-mark" || entry.kind === "symbol-table") return;
    const id = groupId(entry.group);
    if (entry.kind === "purge-group") {
      this.#destroyed.add(id);
      this.#purgeGroup(id);
      return;
    }
    if (this.#destroyed.has(id)) return;
    if (entry.kind === "generations") {
      const { current, next } = decodeGenerations(value);
      this.#addGroup(id, current, next);
      return;
    }
    const { state } = this.#groups.get(id) ?? this.#addGroup(id, 1, 2);
    switch (entry.kind) {
      case "applied": {
        const { index, meta } = decodeApplied(value);
        state.appliedIndex = state.durableIndex = index;
        state.meta = state.durableMeta = meta;
        return;
      }
      case "import":
        state.import = decodeImport(value);
        return;
      case "copied":
        state.copiedAt = decodeCopied(value);
        return;
      case "old-generation":
        this.#purgeGeneration(state, entry.generation);
        return;
      case "dropped-space":
        if (entry.generation !== state.generation) return;
        state.dropped.add(entry.space);
        state.listed.add(entry.space);
        this.#purgeSpace(state, entry.space);
    }
  }
}
