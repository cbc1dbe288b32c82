/** A simulated operator that keeps changing a keyspace's number of shards, also before it has arrived. */
import type { KeyspaceInfo } from "../../api/keyspaces.ts";
import type { SimulatedCluster } from "../simulated-cluster.ts";
import type { SimulatedRandom } from "../simulated-random.ts";

const MAX_SHARDS = 5;
const MAX_REST_MS = 1200;

export class Resharder {
  readonly #cluster: SimulatedCluster;
  readonly #name: string;
  readonly #random: SimulatedRandom;
  #isStopped = false;

  constructor(cluster: SimulatedCluster, keyspace: string) {
    this.#cluster = cluster;
    this.#name = keyspace;
    this.#random = cluster.random.fork("resharder");
  }

  /** The keyspace with the newest layout known to any node. */
  get keyspace(): KeyspaceInfo | undefined {
    return this.#cluster.hosts
      .flatMap(({ node }) => node?.keyspaces().find(({ name }) => name === this.#name) ?? [])
      .sort((a, b) => (b.layout?.step ?? 0) - (a.layout?.step ?? 0))[0];
  }

  start(): void {
    this.#cluster.scheduler.after(this.#random.between(0, MAX_REST_MS), () => {
      if (this.#isStopped) return;
      const { node, clock } = this.#random.pick(this.#cluster.hosts);
      const shards = this.#random.integer(1, MAX_SHARDS);
      clock?.deliver(() =>
        node?.admin({ type: "keyspace-alter", name: this.#name, limits: {}, shards }, () => undefined),
      );
      this.start();
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Waits until the last number is reached. Returns problems if that takes too long. */
  settle(limit: number): string[] {
    const { scheduler } = this.#cluster;
    const deadline = scheduler.now() + limit;
    while (this.keyspace?.resharding !== undefined && scheduler.now() < deadline)
      scheduler.run(scheduler.now() + 100);
    const { resharding, layout } = this.keyspace ?? {};
    return resharding === undefined
      ? []
      : [`resharding is stuck after everything had healed: ${JSON.stringify(layout)}`];
  }
}
