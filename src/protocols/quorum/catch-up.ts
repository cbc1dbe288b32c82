/**
 * While a shard moves, each of its next holders fetches the writes that were acknowledged before the move began
 * (C4 of ../merging/SPEC.md).
 *
 * ```
 *   for each present holder:   ask-epoch ──▶ it has entered the epoch, durably ──▶ a whole exchange with it
 * ```
 */
import type { NodeId } from "../../core/ids.ts";
import type { Host } from "../merging/replica.ts";
import type { QuorumMessage, QuorumTimer } from "./messages.ts";

const RETRY_MS = 50;

/** Begins anti-entropy unless it is under way. `done` is called only if this exchange is whole. */
type Exchange = (peer: NodeId, done: () => void) => void;

export class CatchUp {
  readonly #host: Host<QuorumMessage, QuorumTimer>;
  readonly #exchange: Exchange;
  #epoch = 0;
  /** The present holders that no longer count for requests of earlier epochs. */
  #entered = new Set<NodeId>();
  /** Those of them whose data is here. */
  #fetched = new Set<NodeId>();
  #turn = 0;

  constructor(host: Host<QuorumMessage, QuorumTimer>, exchange: Exchange) {
    this.#host = host;
    this.#exchange = exchange;
  }

  /** The epoch of the move, once this replica has every write that was acknowledged in an earlier one. */
  get doneIn(): number | null {
    const { id, isReady, durableEpoch, quorums } = this.#host;
    const { epoch, present, next } = quorums;
    if (epoch !== this.#epoch || next?.members.includes(id) !== true) return null;
    const isSource = present.members.includes(id) && isReady && durableEpoch >= epoch;
    return this.#fetched.size + Number(isSource) >= Math.max(present.r, present.w) ? epoch : null;
  }

  onMembers(): void {
    const { epoch } = this.#host.quorums;
    if (epoch === this.#epoch) return;
    this.#epoch = epoch;
    this.#entered = new Set();
    this.#fetched = new Set();
    this.onTimer();
  }

  onTimer(): void {
    const host = this.#host;
    if (!this.#isDue) return;
    for (const peer of this.#sources()) if (!this.#entered.has(peer)) host.send(peer, { type: "ask-epoch" });
    this.#fetchNext();
    const delay = RETRY_MS + host.roundTrip;
    host.setTimer("catch-up", delay, delay);
  }

  onEpoch(from: NodeId, epoch: number): void {
    if (epoch < this.#epoch || !this.#isDue) return;
    this.#entered.add(from);
    this.#fetchNext();
  }

  get #isDue(): boolean {
    const { id, quorums } = this.#host;
    return quorums.next?.members.includes(id) === true && this.doneIn === null;
  }

  #sources(): readonly NodeId[] {
    const { members } = this.#host.quorums.present;
    return this.#host.reachableHolders().filter((peer) => members.includes(peer) && !this.#fetched.has(peer));
  }

  #fetchNext(): void {
    const open = this.#sources().filter((peer) => this.#entered.has(peer));
    if (open.length === 0) return;
    const peer = open[this.#turn++ % open.length]!;
    // An exchange that outlasts its epoch counts for that one only.
    const fetched = this.#fetched;
    this.#exchange(peer, () => fetched.add(peer));
  }
}
