/** Replaces a replica's state by a snapshot of another one. Its log and its votes stay as they are (SPEC.md). */
import { binaryBytes, binaryString } from "../../../../core/bytes.ts";
import { type NodeId, writeId } from "../../../../core/ids.ts";
import type { Millis, SnapshotId } from "../../../../core/replication/machine.ts";
import type { OrderedBase } from "../ordered-base.ts";
import type { PeerSnapshots } from "../peer-snapshots.ts";
import type { ReplacedState } from "../snapshot-transfers.ts";
import { type Fetch, type FetchedPiece, send } from "./messages.ts";

const FIRST_PIECE_RETRY_MS = 100;
const RETRY_MS = 2000;
/** A snapshot that nobody has asked for in this time is released. */
const IDLE_MS = 30_000;

/** The side that has the right state. */
export class CopySource {
  readonly #replica: OrderedBase;
  readonly #snapshots: PeerSnapshots;
  /** When each peer last got a piece; infinity while one is being read. */
  readonly #servedAt = new Map<NodeId, Millis>();

  constructor(replica: OrderedBase, snapshots: PeerSnapshots) {
    this.#replica = replica;
    this.#snapshots = snapshots;
  }

  onFetch(peer: NodeId, { after, snapshot, cursor }: Fetch): void {
    const replica = this.#replica;
    if (replica.appliedIndex <= after || this.#servedAt.get(peer) === Infinity) return;
    this.#servedAt.set(peer, Infinity);
    this.#snapshots.load(peer, snapshot, binaryBytes(cursor), (_error, piece) => {
      if (piece === undefined || piece.snapshot.index <= after) {
        this.#release(peer);
        return send(replica, peer, { type: "gone" });
      }
      const { data, next } = piece.chunk;
      replica.host.snapshotPace.admit(data.length, () => {
        if (replica.isStopped) return;
        if (next === null) this.#release(peer);
        else this.#servedAt.set(peer, replica.host.clock.now());
        const place = { snapshot: piece.snapshot, cursor, next: next && binaryString(next) };
        send(replica, peer, { type: "piece", ...place }, data);
        replica.schedule();
      });
    });
  }

  sweep(): void {
    for (const [peer, at] of this.#servedAt)
      if (this.#replica.host.clock.now() - at > IDLE_MS) this.#release(peer);
  }

  #release(peer: NodeId): void {
    this.#servedAt.delete(peer);
    this.#snapshots.release(peer);
  }
}

/** The side that is replaced. */
export class StateCopy {
  readonly source: NodeId;
  readonly #replica: OrderedBase;
  readonly #snapshots: PeerSnapshots;
  readonly #state: ReplacedState;
  #snapshot: SnapshotId | null = null;
  #cursor = "";
  #retryAt: Millis = 0;
  /** The last piece, until it may be installed. */
  #last: (() => void) | null = null;
  /** A piece is on its way to the disk. */
  isStoring = false;

  constructor(replica: OrderedBase, snapshots: PeerSnapshots, state: ReplacedState, source: NodeId) {
    this.#replica = replica;
    this.#snapshots = snapshots;
    this.#state = state;
    this.source = source;
  }

  /** Call periodically. */
  advance(): void {
    if (this.isStoring) return;
    if (this.#last !== null) this.#install(this.#last);
    else if (this.#replica.host.clock.now() >= this.#retryAt) this.#fetch();
  }

  /** Starts over after a pause. */
  restart(): void {
    this.#snapshot = null;
    this.#cursor = "";
    this.#last = null;
    this.#retryAt = this.#replica.host.clock.now() + RETRY_MS;
  }

  onPiece({ snapshot, cursor, next }: FetchedPiece, data: Uint8Array): void {
    const isExpected = cursor === this.#cursor && snapshot.id === (this.#snapshot ?? snapshot).id;
    if (!isExpected || this.isStoring || this.#last !== null) return;
    this.#snapshot = snapshot;
    const chunk = {
      cursor: binaryBytes(cursor),
      data: Uint8Array.from(data),
      next: next === null ? null : binaryBytes(next),
    };
    const store = (): void =>
      this.#snapshots.store(snapshot, chunk, (error, stored) => {
        this.isStoring = false;
        if (this.#replica.isStopped) return;
        if (stored?.installed === true) this.#state.onInstalled();
        else if (error !== null || !stored?.next || this.#snapshot !== snapshot) this.restart();
        else {
          this.#cursor = binaryString(stored.next);
          this.#fetch();
        }
        this.#replica.onProgress();
      });
    if (next === null) this.#last = store;
    else {
      this.isStoring = true;
      store();
    }
  }

  /** A state must not be ahead of the log on its disk, nor be there before the note that it is a copy. */
  #install(store: () => void): void {
    const { machine, host, group } = this.#replica;
    const snapshot = this.#snapshot!;
    if (machine.commitIndex < snapshot.index || this.#state.isInUse()) return;
    this.#last = null;
    this.isStoring = true;
    const onPersisted = (): void => {
      if (this.#replica.isStopped) return;
      this.#snapshots.noteCopy(snapshot, (error) => {
        if (error === null && !this.#replica.isStopped) return store();
        this.isStoring = false;
        this.restart();
      });
    };
    host.persister.add({ group, onPersisted }, writeId(0), []);
    this.#replica.schedule();
  }

  #fetch(): void {
    const { host, appliedIndex: after } = this.#replica;
    this.#retryAt = host.clock.now() + (this.#snapshot !== null ? RETRY_MS : FIRST_PIECE_RETRY_MS);
    send(this.#replica, this.source, {
      type: "fetch",
      after,
      snapshot: this.#snapshot,
      cursor: this.#cursor,
    });
  }
}
