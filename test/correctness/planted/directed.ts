/** What the directed scenarios of objects share. They inject their own faults, in a cluster that has none. */
import type { SimulationOptions } from "../../../src/sim/simulate.ts";

export interface Directed {
  readonly meaning: string;
  /** Resolves to what is wrong with the history, in sentences. Needs the virtual globals. */
  run(seed: number): Promise<readonly string[]>;
}

export const calmOptions = (seed: number): SimulationOptions => ({
  seed,
  nodes: 3,
  workload: "idle",
  mix: "calm",
  replication: "raft",
  shards: 1,
  clients: 1,
  duration: 3000,
});
