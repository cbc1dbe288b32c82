/** Moves snapshot pieces between the disk and the protocol machine, which directs the transfer. */
import { InvariantError } from "../../../core/assert.ts";
import type { NodeId } from "../../../core/ids.ts";
import type { Input, SnapshotChunk, SnapshotId } from "../../../core/machine.ts";
import type { OrderedVocabulary } from "../../../core/ordered.ts";
import type { PeerSnapshots } from "./peer-snapshots.ts";
import type { OrderedReplica } from "./ordered-replica.ts";

/** How soon a received piece of a snapshot is stored again when the disk was full. */
const STORE_RETRY_MS = 500;

/** The replica's state, which a received snapshot replaces. */
interface State {
  /** A half applied entry or a read needs the state as it is. */
  isInUse(): boolean;
  onInstalled(): void;
}

export class SnapshotTransfers {
  readonly #replica: OrderedReplica;
  readonly #snapshots: PeerSnapshots;
  readonly #state: State;
  #storeLater: (() => void) | null = null;

  constructor(replica: OrderedReplica, snapshots: PeerSnapshots, state: State) {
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
        host.snapshotPace.admit(piece.chunk.data.length, () => {
          if (!this.#replica.isStopped) this.#step({ type: "snapshot-chunk", peer, ...piece });
        });
      }
    });
  }

  release(peer: NodeId): void {
    this.#snapshots.release(peer);
  }

  store(snapshot: SnapshotId, chunk: SnapshotChunk): void {
    if (this.#state.isInUse()) {
      this.#storeLater = () => this.store(snapshot, chunk);
      return;
    }
    const { group, host } = this.#replica;
    this.#snapshots.store(snapshot, chunk, (error, stored) => {
      if (this.#replica.isStopped) return;
      if (error?.kind === "full") {
        host.clock.setTimer(STORE_RETRY_MS, () => this.store(snapshot, chunk));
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
