/**
 * Deduplicates forwarded requests, in case the network delivers a frame twice: a repeated `SET` after another
 * client's would restore an old value. Remembers the numbers of each sender's latest requests; anything older
 * than all of them counts as a duplicate.
 */
import type { NodeId } from "../../../core/ids.ts";
import { deleteWhere, type Gone } from "../../../core/gone.ts";

/** The number of requests remembered per sender; frames are never reordered further than this. */
const WINDOW = 16_384;

interface Seen {
  /** The sender's incarnation; its numbers restart with each. */
  readonly epoch: number;
  highest: number;
  readonly ids: Set<number>;
}

export class SeenRequests {
  readonly #peers = new Map<NodeId, Seen>();
  /**
   * Ended incarnations, whose remaining requests are late. One per peer is enough, as a newer one has been
   * seen.
   */
  readonly #ended = new Map<NodeId, number>();

  forget(gone: Gone): void {
    deleteWhere(gone.node, this.#peers, this.#ended);
  }

  /** True the first time. */
  isNew(from: NodeId, epoch: number, id: number): boolean {
    if (this.#ended.get(from) === epoch) return false;
    let seen = this.#peers.get(from);
    if (seen === undefined || seen.epoch !== epoch) {
      if (seen !== undefined) this.#ended.set(from, seen.epoch);
      seen = { epoch, highest: id, ids: new Set() };
      this.#peers.set(from, seen);
    }
    const { ids } = seen;
    if (id <= seen.highest - WINDOW || ids.has(id)) return false;
    ids.add(id);
    seen.highest = Math.max(seen.highest, id);
    if (ids.size > 2 * WINDOW) {
      for (const old of ids) if (old <= seen.highest - WINDOW) ids.delete(old);
    }
    return true;
  }
}
