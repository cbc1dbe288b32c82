/**
 * An operator who keeps changing the replicas and shards of the clients' keyspace while faults strike, also
 * before the last change is complete.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { DEFAULT_REPLICAS } from "../../node/catalog/state.ts";
import { SimulatedRandom } from "../../sim/simulated-random.ts";
import { codeOf, messageOf } from "../failure.ts";
import { hostOf } from "../launch/layout.ts";
import { administer } from "../remote/http-client.ts";
import type { ChaosCluster } from "./cluster.ts";

export const CHAOS_CHANGES = ["replicas", "shards"] as const;

export type ChaosChange = (typeof CHAOS_CHANGES)[number];

interface OperatorSettings {
  readonly seed: number;
  readonly cluster: ChaosCluster;
  readonly keyspace: string;
  readonly changes: readonly ChaosChange[];
  readonly tell: (what: string, node: string, text: string) => void;
  readonly onProblem: (sentence: string) => void;
}

const REST_MS = { from: 1000, to: 6000 };
const MAX_REPLICAS = 5;
const MAX_SHARDS = 8;
const POLL_MS = 100;
/** No fault explains these refusals. */
const WRONG_REFUSALS = ["bad-request", "contradiction", "upgrade-pending"];

export class ChaosOperator {
  /** How many changes of each kind were accepted. */
  readonly changed = new Map<ChaosChange, number>();
  readonly #settings: OperatorSettings;
  readonly #random: SimulatedRandom;
  readonly #stop = new AbortController();
  #loop: Promise<void> = Promise.resolve();
  #request: Promise<unknown> = Promise.resolve();
  /** The last accepted numbers; none after a request that failed, which may have taken effect. */
  readonly #present = new Map<ChaosChange, number>([["replicas", DEFAULT_REPLICAS]]);
  #holdsReplicas = false;

  constructor(settings: OperatorSettings) {
    this.#settings = settings;
    this.#random = new SimulatedRandom(settings.seed).fork("operator");
  }

  start(): void {
    if (this.#settings.changes.length > 0) this.#loop = this.#run();
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#loop;
  }

  /**
   * Asks for enough replicas to lose a disk, and leaves their number alone until `releaseReplicas`. False: the
   * request failed. The copies may still be under way.
   */
  async holdReplicas(): Promise<boolean> {
    this.#holdsReplicas = true;
    await this.#request;
    return (
      (this.#present.get("replicas") ?? 0) >= DEFAULT_REPLICAS || this.#alter("replicas", DEFAULT_REPLICAS)
    );
  }

  releaseReplicas(): void {
    this.#holdsReplicas = false;
  }

  /** Waits until no data moves any more and returns null, or returns what was still moving at the end. */
  async untilSettled(limitMs: number, signal?: AbortSignal): Promise<string | null> {
    const { cluster, keyspace, changes } = this.#settings;
    if (changes.length === 0) return null;
    for (const deadline = performance.now() + limitMs; ; await sleep(POLL_MS)) {
      const open = (await cluster.statuses()).flatMap((status) => {
        if (status === null) return [];
        const { moving = [], waiting = 0 } = status.placement ?? {};
        if (moving.length + waiting > 0)
          return `${moving.length + waiting} replicas have not finished moving`;
        const { resharding } = status.keyspaces.find(({ name }) => name === keyspace) ?? {};
        return resharding === undefined
          ? []
          : `resharding stands at ${resharding.moved} of ${resharding.total}`;
      });
      if (open.length === 0 || performance.now() > deadline) return open[0] ?? null;
      signal?.throwIfAborted();
    }
  }

  async #run(): Promise<void> {
    const { cluster, changes } = this.#settings;
    const { signal } = this.#stop;
    const most = { replicas: Math.min(MAX_REPLICAS, cluster.nodes.length), shards: MAX_SHARDS };
    for (let turn = 0; ; turn++) {
      // It rejects only when the operator is stopped.
      await sleep(this.#random.between(REST_MS.from, REST_MS.to), undefined, { signal }).catch(
        () => undefined,
      );
      if (signal.aborted) return;
      const change = changes[turn % changes.length]!;
      if (change === "replicas" && this.#holdsReplicas) continue;
      const counts = Array.from({ length: most[change] }, (_, at) => at + 1);
      const count = this.#random.pick(counts.filter((each) => each !== this.#present.get(change)));
      await (this.#request = this.#alter(change, count));
    }
  }

  async #alter(change: ChaosChange, count: number): Promise<boolean> {
    const { cluster, keyspace, tell, onProblem } = this.#settings;
    const statuses = await cluster.statuses();
    const ready = cluster.nodes.filter((_, at) => statuses[at]?.ready === true);
    if (ready.length === 0) return false;
    const node = this.#random.pick(ready);
    const request = { type: "keyspace-alter", name: keyspace, limits: {}, [change]: count } as const;
    this.#present.delete(change);
    try {
      await administer(`http://${hostOf(node)}:${node.http}`, request);
    } catch (error) {
      const text = `${change} to ${count}: ${messageOf(error)}`;
      if (WRONG_REFUSALS.includes(codeOf(error) ?? "")) onProblem(text);
      else tell("alter", node.name, text);
      return false;
    }
    this.#present.set(change, count);
    this.changed.set(change, (this.changed.get(change) ?? 0) + 1);
    tell("alter", node.name, `${change} to ${count}`);
    return true;
  }
}
