/** A simulated client with a life of its own, for what is more than one request and its answer. */
import type { Ack } from "../core/machine.ts";
import type { HistoryEvent, HistoryKey, HistoryValue, Outcome } from "./history/event.ts";
import type { SimulatedCluster } from "./simulated-cluster.ts";
import type { SimulatedRandom } from "./simulated-random.ts";

export interface Stage {
  readonly cluster: SimulatedCluster;
  /** The actor's own. */
  readonly random: SimulatedRandom;
  /** What each write waits for; null: what the keyspace says. */
  readonly ack: Ack | null;
  /** A number that nobody else gets. */
  unique(): number;
  /** Begins an operation of the history, and returns the function that ends it. One that is never ended has an unknown outcome. */
  invoke(
    f: string,
    key: HistoryKey,
    value: HistoryValue,
    session?: string,
  ): (outcome: Outcome, result?: HistoryValue, more?: Pick<HistoryEvent, "error" | "version">) => void;
}

export interface Actor {
  /** One piece of work, such as taking, using and releasing a lock. Once everything has healed, it has to end. */
  act(done: () => void): void;
  /** No more faults of its own. */
  heal(): void;
}
