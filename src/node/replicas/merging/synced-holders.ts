/** Tracks with which holders a merging replica has exchanged data since a restart or a broken link. */
import type { NodeId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { MergingMachine } from "../../../core/replication/merging.ts";

/** A holder that never answers must not keep the replica from its exchanges with the others. */
const MAX_FAILED_EXCHANGES = 3;

type Exchanges = Pick<MergingMachine<unknown, unknown, string>, "exchanges" | "counts">;

export class SyncedHolders {
  readonly #machine: Exchanges;
  /** The other holders when the replica was opened. Later ones fetch their copies themselves. */
  #unmet: readonly NodeId[];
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
    if (this.#machine.exchanges.has(peer)) this.#connectedAt.set(peer, now);
  }

  onHolders(holders: readonly NodeId[]): void {
    for (const node of this.#connectedAt.keys()) if (!holders.includes(node)) this.#connectedAt.delete(node);
    this.#unmet = this.#unmet.filter((node) => holders.includes(node));
  }

  /**
   * A holder with which to exchange ahead of schedule. Under load, anti-entropy runs rarely and picks holders at
   * random, so each step of a rolling restart could take a minute.
   */
  nextToMeet(isUp: (node: NodeId) => boolean): NodeId | undefined {
    if (this.#unmet.length === 0) return undefined;
    const { exchanges, counts } = this.#machine;
    const mayTry = counts.exchangesFailed < MAX_FAILED_EXCHANGES;
    this.#unmet = this.#unmet.filter((node) => mayTry && !exchanges.has(node));
    const reachable = this.#unmet.filter(isUp);
    return reachable[counts.exchangesFailed % reachable.length];
  }
}
