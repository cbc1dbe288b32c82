/** Moves snapshot pieces between the disk and the protocol machine, which directs the transfer. */
import { InvariantError } from "../../../core/assert.ts";
import type { GroupId, NodeId } from "../../../core/ids.ts";
import type { Input, SnapshotChunk, SnapshotId } from "../../../core/machine.ts";
import type { OrderedVocabulary } from "../../../core/ordered.ts";
import type { Clock, Logger } from "../../../core/world.ts";
import type { PeerSnapshots } from "./peer-snapshots.ts";

/** How soon a received piece of a snapshot is stored again when the disk was full. */
const STORE_RETRY_MS = 500;

export interface SnapshotTransfersHost {
  readonly clock: Clock;
  readonly logger: Logger;
  /** A half applied entry or a read needs the state as it is. */
  isStateInUse(): boolean;
  isStopped(): boolean;
  /** Called when the snapshot has replaced the state. */
  onInstalled(): void;
  /** Steps the machine from outside its own steps. The effects belong to this turn. */
  step(input: Input<OrderedVocabulary>): void;
  fail(error: Error): void;
}

export class SnapshotTransfers {
  readonly #group: GroupId;
  readonly #host: SnapshotTransfersHost;
  readonly #snapshots: PeerSnapshots;
  #storeLater: (() => void) | null = null;

  constructor(group: GroupId, host: SnapshotTransfersHost, snapshots: PeerSnapshots) {
    this.#group = group;
    this.#host = host;
    this.#snapshots = snapshots;
  }

  load(peer: NodeId, snapshot: SnapshotId | null, cursor: Uint8Array): void {
    this.#snapshots.load(peer, snapshot, cursor, (error, piece) => {
      if (error !== null || piece === undefined) {
        const problem = error?.message ?? "no piece";
        this.#host.logger.warn({ group: this.#group, peer, problem }, "could not read a snapshot, retrying");
        this.#host.step({ type: "snapshot-failed", peer });
      } else {
        this.#host.step({ type: "snapshot-chunk", peer, ...piece });
      }
    });
  }

  release(peer: NodeId): void {
    this.#snapshots.release(peer);
  }

  store(snapshot: SnapshotId, chunk: SnapshotChunk): void {
    if (this.#host.isStateInUse()) {
      this.#storeLater = () => this.store(snapshot, chunk);
      return;
    }
    this.#snapshots.store(snapshot, chunk, (error, stored) => {
      if (this.#host.isStopped()) return;
      if (error?.kind === "full") {
        this.#host.clock.setTimer(STORE_RETRY_MS, () => this.store(snapshot, chunk));
      } else if (error?.kind === "corrupt") {
        // The sender's fault, not this disk's, or a piece of an earlier transfer came between.
        this.#host.logger.warn({ group: this.#group, problem: error.message }, "dropped a snapshot chunk");
        this.#host.step({ type: "snapshot-stored", snapshot, next: null, installed: false });
      } else if (error !== null || stored === undefined) {
        this.#host.fail(error ?? new InvariantError("a stored piece without a result"));
      } else {
        if (stored.installed) this.#host.onInstalled();
        this.#host.step({
          type: "snapshot-stored",
          snapshot,
          next: stored.next,
          installed: stored.installed,
        });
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
}
