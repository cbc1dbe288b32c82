/** Moves snapshot pieces between the disk and the protocol machine, which directs the transfer. */
import { InvariantError } from "../../../core/assert.ts";
import type { NodeId } from "../../../core/ids.ts";
import type { Input, LogIndex, SnapshotChunk, SnapshotId } from "../../../core/replication/machine.ts";
import type { OrderedVocabulary } from "../../../core/replication/ordered.ts";
import type { OrderedBase } from "./ordered-base.ts";
import type { PeerSnapshots } from "./peer-snapshots.ts";

/** How soon a received piece of a snapshot is stored again when the disk was full. */
const STORE_RETRY_MS = 500;

/** As in `NodeLimits`. */
export interface LogSizes {
  readonly compactForcedAtBytes: number;
  readonly logRetainBytes: number;
}

/** How large a group's log may grow while a peer gets a snapshot, and the entries after it. */
export const catchUpBytesOf = (sizes: LogSizes): number =>
  Math.min(4 * sizes.compactForcedAtBytes, (3 * sizes.logRetainBytes) / 4);

/** The replica's state, which a received snapshot replaces. */
interface State {
  /** A half applied entry or a read needs the state as it is. */
  isInUse(): boolean;
  onInstalled(): void;
}

export class SnapshotTransfers {
  readonly #replica: OrderedBase;
  readonly #snapshots: PeerSnapshots;
  readonly #state: State;
  /** The snapshots that peers are getting, or are catching up from. */
  readonly #sent = new Map<NodeId, { readonly index: LogIndex; isFinished: boolean }>();
  #storeLater: (() => void) | null = null;

  constructor(replica: OrderedBase, snapshots: PeerSnapshots, state: State) {
    this.#replica = replica;
    this.#snapshots = snapshots;
    this.#state = state;
  }

  load(peer: NodeId, snapshot: SnapshotId | null, cursor: Uint8Array): void {
    const { group, host } = this.#replica;
    this.#snapshots.load(peer, snapshot, cursor, (error, piece) => {
      if (error !== null || piece === undefined) {
        const problem = error?.message ?? "no piece";
        host.logger.warn({ group, peer, problem }, "could not read a snapshot, retrying");
        this.#step({ type: "snapshot-failed", peer });
      } else {
        if (snapshot === null) this.#sent.set(peer, { index: piece.snapshot.index, isFinished: false });
        host.snapshotPace.admit(piece.chunk.data.length, () => {
          if (!this.#replica.isStopped) this.#step({ type: "snapshot-chunk", peer, ...piece });
        });
      }
    });
  }

  release(peer: NodeId): void {
    const sent = this.#sent.get(peer);
    if (sent !== undefined) sent.isFinished = true;
    this.#snapshots.release(peer);
  }

  /** Compacting beyond this entry would make a peer's snapshot useless, and it would need another. */
  neededFrom(): LogIndex {
    const { machine } = this.#replica;
    let needed = Infinity;
    for (const [peer, { index }] of this.#sent) {
      const lag = machine.peersLag().get(peer) ?? machine.readersLag().get(peer) ?? Infinity;
      const reached = Math.max(index, machine.lastIndex - lag);
      if (reached < machine.logStart) this.#sent.delete(peer);
      else needed = Math.min(needed, reached);
    }
    return needed;
  }

  /** Call when the log has its usual size: peers that have their snapshot are then like any other. */
  forgetFinished(): void {
    for (const [peer, { isFinished }] of this.#sent) if (isFinished) this.#sent.delete(peer);
  }

  store(snapshot: SnapshotId, chunk: SnapshotChunk): void {
    if (this.#state.isInUse()) {
      this.#storeLater = () => this.store(snapshot, chunk);
      return;
    }
    const { group, host, appliedIndex } = this.#replica;
    const retry = (): void =>
      void host.clock.setTimer(STORE_RETRY_MS, () => {
        if (!this.#replica.isStopped) this.store(snapshot, chunk);
      });
    // A replica that only lags may use the reserve, since its shard may need it to delete.
    if (appliedIndex === 0 && !host.hasRoomFor(group, [host.self])) {
      retry();
      return;
    }
    this.#snapshots.store(snapshot, chunk, (error, stored) => {
      if (this.#replica.isStopped) return;
      if (error?.kind === "full") {
        retry();
      } else if (error?.kind === "corrupt") {
        // The sender's fault, not this disk's, or a piece of an earlier transfer came between.
        host.logger.warn({ group, problem: error.message }, "dropped a snapshot chunk");
        this.#step({ type: "snapshot-stored", snapshot, next: null, installed: false });
      } else if (error !== null || stored === undefined) {
        this.#replica.fail(error ?? new InvariantError("a stored piece without a result"));
      } else {
        if (stored.installed) this.#state.onInstalled();
        this.#step({ type: "snapshot-stored", snapshot, ...stored });
      }
    });
  }

  /** Stores what was waiting for the state, if that is free now. */
  storeWhatWaited(): void {
    const storeLater = this.#storeLater;
    this.#storeLater = null;
    storeLater?.();
  }

  stop(): void {
    this.#snapshots.releaseAll();
  }

  /** Disk callbacks come outside of any turn, so one is scheduled for the effects. */
  #step(input: Input<OrderedVocabulary>): void {
    this.#replica.step(input);
    this.#replica.schedule();
  }
}
