/**
 * Takes a group's snapshots for peers that are too far behind for the log, and receives one when this node
 * is.
 */
import { sameBytes } from "../../../core/bytes.ts";
import type { GroupId, NodeId } from "../../../core/ids.ts";
import type { SnapshotChunk, SnapshotId } from "../../../core/replication/machine.ts";
import { DiskError, type Clock, type Done } from "../../../core/world.ts";
import type { SnapshotHandle } from "../../../io/storage/state/snapshot-export.ts";
import type { StateStore } from "../../../io/storage/state/state-store.ts";

export interface LoadedPiece {
  readonly snapshot: SnapshotId;
  readonly chunk: SnapshotChunk;
}

/**
 * The result of storing a received piece: the cursor of the next one, or null once the snapshot is installed.
 */
export interface StoredPiece {
  readonly next: Uint8Array | null;
  readonly installed: boolean;
}

/** A piece that is being read, or was. `take` answers as soon as it is there. */
interface Reading {
  readonly cursor: Uint8Array;
  take(done: Done<LoadedPiece>): void;
}

/** A snapshot that one peer is still reading is shared with others if it is at most this many entries old. */
const SHARE_FOR_ENTRIES = 10_000;

export class PeerSnapshots {
  readonly #group: GroupId;
  readonly #state: StateStore;
  readonly #clock: Clock;
  readonly #chunkBytes: number;
  readonly #appliedIndex: () => number;
  readonly #readers = new Map<NodeId, SnapshotHandle>();
  /** The next piece of each peer, which is read while the peer stores the one before. */
  readonly #ahead = new Map<NodeId, Reading>();
  /** For each peer, the request whose snapshot is being taken, which waits for a flush. */
  readonly #awaited = new Map<NodeId, Done<LoadedPiece>>();
  #newest: SnapshotHandle | null = null;

  constructor(
    group: GroupId,
    state: StateStore,
    clock: Clock,
    chunkBytes: number,
    appliedIndex: () => number,
  ) {
    this.#group = group;
    this.#state = state;
    this.#clock = clock;
    this.#chunkBytes = chunkBytes;
    this.#appliedIndex = appliedIndex;
  }

  /**
   * Loads the piece at `cursor` of `snapshot`, or the first piece of a new one. `missing`: that snapshot is
   * no longer held.
   */
  load(peer: NodeId, snapshot: SnapshotId | null, cursor: Uint8Array, done: Done<LoadedPiece>): void {
    if (snapshot !== null) {
      const handle = this.#readers.get(peer);
      if (handle?.id === snapshot.id) this.#send(peer, handle, cursor, done);
      else done(new DiskError("missing", "state", `snapshot ${snapshot.id} is no longer held`));
      return;
    }
    const shared = this.#newest;
    if (shared !== null && this.#appliedIndex() - shared.index < SHARE_FOR_ENTRIES) {
      this.#assign(peer, shared);
      this.#send(peer, shared, cursor, done);
      return;
    }
    this.#awaited.set(peer, done);
    this.#state.exportSnapshot(this.#group, (error, handle) => {
      // The transfer has ended meanwhile. Nothing would release its snapshot, which keeps replaced data on the disk.
      if (this.#awaited.get(peer) !== done) return handle?.release();
      this.#awaited.delete(peer);
      if (error !== null || handle === undefined) {
        done(error);
        return;
      }
      this.#assign(peer, handle);
      this.#send(peer, handle, cursor, done);
    });
  }

  release(peer: NodeId): void {
    const handle = this.#readers.get(peer);
    this.#awaited.delete(peer);
    this.#readers.delete(peer);
    this.#ahead.delete(peer);
    if (handle === undefined || [...this.#readers.values()].includes(handle)) return;
    if (this.#newest === handle) this.#newest = null;
    handle.release();
  }

  releaseAll(): void {
    this.#awaited.clear();
    for (const peer of this.#readers.keys()) this.release(peer);
  }

  store(snapshot: SnapshotId, chunk: SnapshotChunk, done: Done<StoredPiece>): void {
    this.#state.importChunk(this.#group, snapshot, chunk, (error, result) => {
      if (error !== null || result === undefined) {
        done(error);
        return;
      }
      // Records newer than the snapshot include it: they were committed, and so were applied from the same
      // history.
      done(null, { next: result.next, installed: result.installed || result.refused === "stale" });
    });
  }

  #assign(peer: NodeId, handle: SnapshotHandle): void {
    if (this.#readers.get(peer) !== handle) this.release(peer);
    this.#readers.set(peer, handle);
    this.#newest = handle;
  }

  #send(peer: NodeId, handle: SnapshotHandle, cursor: Uint8Array, done: Done<LoadedPiece>): void {
    const ahead = this.#ahead.get(peer);
    this.#ahead.delete(peer);
    const reading =
      ahead !== undefined && sameBytes(ahead.cursor, cursor) ? ahead : this.#begin(handle, cursor);
    reading.take((error, piece) => {
      const next = piece?.chunk.next ?? null;
      if (next !== null && this.#readers.get(peer) === handle)
        this.#ahead.set(peer, this.#begin(handle, next));
      done(error, piece);
    });
  }

  #begin(handle: SnapshotHandle, cursor: Uint8Array): Reading {
    let waiting: Done<LoadedPiece> | null = null;
    const reading: Reading = { cursor, take: (done) => void (waiting = done) };
    this.#read(handle, cursor, (error, piece) => {
      reading.take = (done) => this.#clock.defer(() => done(error, piece));
      waiting?.(error, piece);
    });
    return reading;
  }

  #read(handle: SnapshotHandle, cursor: Uint8Array, done: Done<LoadedPiece>): void {
    handle.read(cursor, this.#chunkBytes, (error, piece) => {
      if (error !== null || piece === undefined) {
        done(error);
        return;
      }
      const snapshot: SnapshotId = { id: handle.id, index: handle.index };
      done(null, { snapshot, chunk: { cursor, data: piece.data, next: piece.next } });
    });
  }
}
