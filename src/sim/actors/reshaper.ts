/**
 * A simulated operator that keeps splitting, merging and moving a keyspace's ranges, at the keys that clients
 * use.
 */
import { binaryString } from "../../core/bytes.ts";
import type { Layout } from "../../core/placement/layout.ts";
import { unitOf } from "../../core/placement/spans.ts";
import { keysOf } from "../../node/requests/transactions/rounds.ts";
import type { PlannedOperation } from "../operations/workload.ts";
import { KeyspaceOperator } from "./keyspace-operator.ts";

/** Limits low enough that the balancer acts too, and that a few keys span several slices. */
export const SMALL_RANGES = { maxRangeBytes: 2048, maxRangeLoad: 50 } as const;

const REMEMBERED_KEYS = 64;

export class Reshaper extends KeyspaceOperator {
  readonly #keys = [""];

  /** The newest layout known to any node. */
  get layout(): Layout | undefined {
    return this.known.flatMap(({ layout }) => layout ?? []).sort((a, b) => b.step - a.step)[0];
  }

  note({ calls }: PlannedOperation): void {
    for (const key of calls.flatMap(keysOf))
      if (this.#keys.push(unitOf(binaryString(key)).slice(this.name.length + 1)) > REMEMBERED_KEYS)
        this.#keys.shift();
  }

  /** Most requests are rejected because another range is moving. */
  protected act(): void {
    const { name, random } = this;
    const host = random.pick(this.cluster.hosts);
    const type = random.pick(["range-split", "range-merge", "range-move"] as const);
    const key = random.pick(this.#keys);
    const shard = Math.floor(random.next() * (this.layout?.arrivals.length ?? 1));
    this.ask({ type, name, key, shard }, host);
  }

  /** Waits for the current step to end. Returns problems if it does not end in time. */
  settle(limit: number): string[] {
    const step = this.layout?.step;
    if (this.runUntil(() => this.layout?.move === null || this.layout?.step !== step, limit)) return [];
    return [`a move is stuck after everything had healed: ${JSON.stringify(this.layout?.move)}`];
  }
}
