/** An actor is a stateful simulated client, for work that takes more than one request and reply. */
import type { Ack } from "../../core/replication/machine.ts";
import type { HistoryEvent, HistoryKey, HistoryValue, Outcome } from "../history/event.ts";
import type { SimulatedCluster } from "../simulated-cluster.ts";
import type { SimulatedRandom } from "../simulated-random.ts";

export interface ActorContext {
  readonly cluster: SimulatedCluster;
  /** The actor's private random stream. */
  readonly random: SimulatedRandom;
  /** The acknowledgement level of each write; null: the keyspace's default. */
  readonly ack: Ack | null;
  /** Returns a number that is unique within the run. */
  unique(): number;
  /**
   * Begins an operation of the history, and returns the function that ends it. One that is never ended has an
   * unknown outcome.
   */
  invoke(
    f: string,
    key: HistoryKey,
    value: HistoryValue,
    session?: string,
  ): (outcome: Outcome, result?: HistoryValue, more?: Pick<HistoryEvent, "error" | "version">) => void;
}

export interface Actor {
  /**
   * Does one unit of work, such as taking, using and releasing a lock. It must finish once all faults have
   * healed.
   */
  act(done: () => void): void;
  /** Stops the faults that the actor injects itself. */
  heal?(): void;
}
