/** A thread that runs simulations for `kvorum sim`, one message each. */
import { parentPort } from "node:worker_threads";
import { runSeed } from "./campaign.ts";
import { optimiseLightly } from "./light-optimising.ts";
import type { SimulationOptions } from "../simulate.ts";

optimiseLightly();

parentPort?.on("message", (options: SimulationOptions) => {
  void runSeed(options).then(({ report }) => parentPort?.postMessage(report));
});
