/**
 * An operator who keeps changing the replicas and shards of the clients' keyspace while faults strike, also
 * before the last change is complete.
 */
import { majorityOf } from "../../../core/replication/in-sync.ts";
import { promisesOf, type Replication } from "../../../core/replication/replications.ts";
import { retry, sleepUnlessAborted } from "../../../io/world/retry.ts";
import { DEFAULT_REPLICAS } from "../../../node/catalog/state.ts";
import { SimulatedRandom } from "../../../sim/simulated-random.ts";
import { codeOf, messageOf } from "../../shared/failure.ts";
import { hostOf } from "../../shared/launch/layout.ts";
import { administer } from "../../shared/remote/http-client.ts";
import type { ChaosCluster } from "./cluster.ts";

export const CHAOS_CHANGES = ["replicas", "shards"] as const;

export type ChaosChange = (typeof CHAOS_CHANGES)[number];

interface OperatorSettings {
  readonly seed: number;
  readonly cluster: ChaosCluster;
  readonly keyspace: string;
  readonly replication: Replication;
  readonly changes: readonly ChaosChange[];
  readonly tell: (what: string, node: string, text: string) => void;
  readonly onProblem: (sentence: string) => void;
}

const REST_MS = { from: 1000, to: 6000 };
const MAX_REPLICAS = 5;
const MAX_SHARDS = 8;
/** No fault explains these refusals. */
const WRONG_REFUSALS = ["bad-request", "contradiction", "upgrade-pending"];

export class ChaosOperator {
  /** How many changes of each kind were accepted. */
  readonly changed = new Map<ChaosChange, number>();
  readonly #settings: OperatorSettings;
  readonly #random: SimulatedRandom;
  readonly #stop = new AbortController();
  #loop: Promise<void> = Promise.resolve();
  #request: Promise<void> = Promise.resolve();
  /** The last accepted numbers; none after a request that failed, which may have taken effect. */
  readonly #present = new Map<ChaosChange, number>([["replicas", DEFAULT_REPLICAS]]);
  #isPaused = false;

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

  /** Asks for no further change until `resume`. Those that were accepted go on. */
  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
  }

  /** Pauses, and asks for enough replicas to lose a disk. Returns null once it may be lost, or else why not. */
  async prepareWipe(): Promise<string | null> {
    const { cluster, keyspace, changes } = this.#settings;
    if (!changes.includes("replicas")) return null;
    this.pause();
    await this.#request;
    if ((this.#present.get("replicas") ?? 0) < DEFAULT_REPLICAS)
      await this.#alter("replicas", DEFAULT_REPLICAS);
    // Counting voters is not enough: a removal that was planned earlier may still take effect, and a shard
    // that loses one of two disks has no majority.
    const isSafe = (await cluster.statuses()).every((status) => {
      const progress = status?.placement?.keyspaces.find((each) => each.keyspace === keyspace);
      return progress?.unsettled === 0 && Math.min(progress.wanted, progress.copies) >= DEFAULT_REPLICAS;
    });
    return isSafe ? null : `the keyspace has not settled with ${DEFAULT_REPLICAS} replicas or more`;
  }

  /** Waits until no data moves any more and returns null, or returns what was still moving at the end. */
  async untilSettled(limitMs: number, signal?: AbortSignal): Promise<string | null> {
    const { cluster, keyspace, changes } = this.#settings;
    if (changes.length === 0) return null;
    const moves = async (): Promise<string[]> =>
      (await cluster.statuses()).flatMap((status) => {
        if (status === null) return [];
        const { moving = [], waiting = 0 } = status.placement ?? {};
        if (moving.length + waiting > 0)
          return `${moving.length + waiting} replicas have not finished moving`;
        const { resharding } = status.keyspaces.find(({ name }) => name === keyspace) ?? {};
        return resharding === undefined
          ? []
          : `resharding stands at ${resharding.moved} of ${resharding.total}`;
      });
    const [open = null] = await retry(moves, ({ length }) => length === 0, { timeoutMs: limitMs, signal });
    if (open !== null) signal?.throwIfAborted();
    return open;
  }

  async #run(): Promise<void> {
    const { cluster, changes } = this.#settings;
    const { signal } = this.#stop;
    const most = { replicas: Math.min(MAX_REPLICAS, cluster.nodes.length), shards: MAX_SHARDS };
    for (let turn = 0; ;) {
      await sleepUnlessAborted(this.#random.between(REST_MS.from, REST_MS.to), signal);
      if (signal.aborted) return;
      if (this.#isPaused) continue;
      const change = changes[turn++ % changes.length]!;
      const counts = Array.from({ length: most[change] }, (_, at) => at + 1);
      const count = this.#random.pick(counts.filter((each) => each !== this.#present.get(change)));
      await (this.#request = this.#alter(change, count));
    }
  }

  async #alter(change: ChaosChange, count: number): Promise<void> {
    const { cluster, keyspace, replication, tell, onProblem } = this.#settings;
    const statuses = await cluster.statuses();
    const ready = cluster.nodes.filter((_, at) => statuses[at]?.ready === true);
    if (ready.length === 0) return;
    const node = this.#random.pick(ready);
    // R and W have to fit the new number of replicas.
    const hasQuorum = change === "replicas" && promisesOf(replication).needs === "quorum";
    const quorum = hasQuorum && { quorum: { r: majorityOf(count), w: majorityOf(count) } };
    const request = {
      type: "keyspace-alter",
      name: keyspace,
      limits: {},
      [change]: count,
      ...quorum,
    } as const;
    this.#present.delete(change);
    try {
      await administer(`http://${hostOf(node)}:${node.http}`, request);
    } catch (error) {
      const text = `${change} to ${count}: ${messageOf(error)}`;
      if (WRONG_REFUSALS.includes(codeOf(error) ?? "")) onProblem(text);
      else tell("alter", node.name, text);
      return;
    }
    this.#present.set(change, count);
    this.changed.set(change, (this.changed.get(change) ?? 0) + 1);
    tell("alter", node.name, `${change} to ${count}`);
  }
}
