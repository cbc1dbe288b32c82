/** Tracks with which holders a merging replica has exchanged data since a restart or a broken link. */
import type { NodeId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { MergingMachine } from "../../../core/replication/merging.ts";

/** A holder that never answers must not keep the replica from its exchanges with the others. */
const MAX_FAILED_EXCHANGES = 3;

type Exchanges = Pick<MergingMachine<unknown, unknown, string>, "exchanges" | "counts">;

export class SyncedHolders {
  readonly #machine: Exchanges;
  /** The other holders when the replica was opened, and those that have reconnected. New ones fetch their copies themselves. */
  #unmet: readonly NodeId[];
  /** The exchanges that had failed when a holder last reconnected. */
  #failedBefore = 0;
  readonly #connectedAt = new Map<NodeId, Millis>();

  constructor(machine: Exchanges, others: readonly NodeId[]) {
    this.#machine = machine;
    this.#unmet = others;
  }

  /** The holders with which an exchange has begun and ended since they were last connected. */
  get all(): readonly NodeId[] {
    return [...this.#machine.exchanges]
      .filter(([node, { began }]) => began >= (this.#connectedAt.get(node) ?? -Infinity))
      .map(([node]) => node);
  }

  onReachable(peer: NodeId, now: Millis): void {
    // Only a completed exchange can be outdated, since a broken link ends one that is under way.
    if (!this.#machine.exchanges.has(peer)) return;
    this.#connectedAt.set(peer, now);
    this.#failedBefore = this.#machine.counts.exchangesFailed;
    if (!this.#unmet.includes(peer)) this.#unmet = [...this.#unmet, peer];
  }

  onHolders(holders: readonly NodeId[]): void {
    for (const node of this.#connectedAt.keys()) if (!holders.includes(node)) this.#connectedAt.delete(node);
    this.#unmet = this.#unmet.filter((node) => holders.includes(node));
  }

  /**
   * A holder with which to exchange ahead of schedule. Under load, anti-entropy runs rarely and picks holders at
   * random, so a node could take a minute to be ready after a restart or an outage.
   */
  nextToMeet(isUp: (node: NodeId) => boolean): NodeId | undefined {
    if (this.#unmet.length === 0) return undefined;
    const [{ counts }, met] = [this.#machine, this.all];
    const mayTry = counts.exchangesFailed - this.#failedBefore < MAX_FAILED_EXCHANGES;
    this.#unmet = this.#unmet.filter((node) => mayTry && !met.includes(node));
    const reachable = this.#unmet.filter(isUp);
    return reachable[counts.exchangesFailed % reachable.length];
  }
}
