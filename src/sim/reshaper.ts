/** An operator who never rests: splits, merges and moves the ranges of a keyspace, at the keys that clients use. */
import type { RangeRequest } from "../node/catalog/ranges.ts";
import type { Layout } from "../core/placement/layout.ts";
import { unitOf } from "../core/placement/spans.ts";
import type { SimulatedCluster } from "./simulated-cluster.ts";
import type { SimulatedRandom } from "./simulated-random.ts";
import { binaryString } from "../core/bytes.ts";
import { keysOf } from "../node/transactions/rounds.ts";
import type { PlannedOperation } from "./workloads/workload.ts";

/** So low that the balancer has work too, and a few keys are several slices. */
export const SMALL_RANGES = { maxRangeBytes: 2048, maxRangeLoad: 50 } as const;

const REMEMBERED_KEYS = 64;

export class Reshaper {
  readonly #cluster: SimulatedCluster;
  readonly #name: string;
  readonly #random: SimulatedRandom;
  readonly #keys = [""];
  #isStopped = false;

  constructor(cluster: SimulatedCluster, keyspace: string) {
    this.#cluster = cluster;
    this.#name = keyspace;
    this.#random = cluster.random.fork("reshaper");
  }

  /** The newest one that a node has. */
  get layout(): Layout | undefined {
    return this.#cluster.hosts
      .flatMap(({ node }) => node?.keyspaces().find(({ name }) => name === this.#name)?.layout ?? [])
      .sort((a, b) => b.step - a.step)[0];
  }

  note({ calls }: PlannedOperation): void {
    for (const key of calls.flatMap(keysOf))
      if (this.#keys.push(unitOf(binaryString(key)).slice(this.#name.length + 1)) > REMEMBERED_KEYS)
        this.#keys.shift();
  }

  start(longestPauseMs: number): void {
    this.#cluster.scheduler.after(this.#random.between(0, longestPauseMs), () => {
      if (this.#isStopped) return;
      const { node, clock } = this.#random.pick(this.#cluster.hosts);
      const request: RangeRequest = {
        type: this.#random.pick(["range-split", "range-merge", "range-move"] as const),
        name: this.#name,
        key: this.#random.pick(this.#keys),
        shard: Math.floor(this.#random.next() * (this.layout?.arrivals.length ?? 1)),
      };
      // Most are refused, as another range is moving.
      clock?.deliver(() => node?.admin(request, () => undefined));
      this.start(longestPauseMs);
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Answers what is wrong if the step that is under way does not end in time. */
  settle(limit: number): string[] {
    const { scheduler } = this.#cluster;
    const step = this.layout?.step;
    for (
      const deadline = scheduler.now() + limit;
      scheduler.now() < deadline;
      scheduler.run(scheduler.now() + 100)
    )
      if (this.layout?.move === null || this.layout?.step !== step) return [];
    return [`a move is stuck after everything had healed: ${JSON.stringify(this.layout?.move)}`];
  }
}
