/** A thread that runs simulations for `kvorum sim`, one message each. */
import { parentPort } from "node:worker_threads";
import { runSeed } from "../../../sim/campaign/campaign.ts";
import type { SimulationOptions } from "../../../sim/simulate.ts";
import { runSimulation } from "./run.ts";

parentPort?.on("message", (options: SimulationOptions) => {
  void runSeed(options, runSimulation).then(({ report }) => parentPort?.postMessage(report));
});
