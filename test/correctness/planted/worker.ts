/** The process that runs histories, one for each message. It is the entry of the test build. */
import { Worker } from "node:worker_threads";
import { cpuTimeMs } from "./cpu-time.ts";
import type { History, Outcome, Request } from "./history.ts";
import { missingSafeguardOf, runScenario } from "./scenarios.ts";
import { plantedBug } from "./switch.ts";

const watchdog = new Worker(new URL("watchdog.mjs", import.meta.url));
watchdog.unref();

process.on("message", (request: Request) => {
  watchdog.postMessage("a history starts");
  void run(request).then((outcome) => process.send?.(outcome));
});

async function run(request: Request): Promise<Outcome> {
  const startedAtMs = cpuTimeMs();
  plantedBug.active = request.bug;
  plantedBug.without = missingSafeguardOf(request.scenario);
  plantedBug.staleName = null;
  const problems = await problemsOf(request);
  if (plantedBug.staleName !== null) return { type: "stale", error: String(plantedBug.staleName) };
  return { type: "judged", problems, cpuMs: cpuTimeMs() - startedAtMs };
}

async function problemsOf({ scenario, seed }: History): Promise<readonly string[]> {
  try {
    return await runScenario(scenario, seed);
  } catch (error) {
    plantedBug.note(error);
    return [`the simulation broke: ${error instanceof Error ? error.stack : String(error)}`];
  }
}
