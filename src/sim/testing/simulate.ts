/** Runs a user's test with one seed after the other. */
import type { Keyspaces } from "../../client/connect.ts";
import { KvorumError } from "../../core/errors.ts";
import { withVirtualGlobals } from "../application/globals.ts";
import { describeFailure } from "./report.ts";
import { runWithSeed } from "./seeded-run.ts";
import { settingsOf } from "./settings.ts";
import { SimulationError } from "./simulation-error.ts";
import type { SimulateOptions, Simulation } from "./types.ts";

/**
 * Runs `test` against a simulated cluster in virtual time, once for each seed, under faults that are drawn
 * from the seed. Nodes and clients are the real code. Timers, `Date` and `Math.random` are virtual within the
 * test, so one seed always gives the same run.
 *
 * Rejects with a `SimulationError` at the first seed with which the test or one of its processes throws, an
 * invariant does not hold, or the test hangs; and with `bad-request` for wrong options.
 */
export async function simulate<const K extends Keyspaces = Record<never, never>>(
  options: SimulateOptions<K>,
  test: (simulation: Simulation<K>) => unknown,
): Promise<void> {
  if (typeof options !== "object" || options === null || typeof test !== "function")
    throw new KvorumError("bad-request", "simulate takes an object of options, and the test as a function.");
  const settings = settingsOf(options);
  await withVirtualGlobals(async () => {
    for (let seed = settings.firstSeed; seed <= settings.lastSeed; seed++) {
      const outcome = await runWithSeed(settings, seed, test);
      const { failure, duration, faults, fingerprint } = outcome;
      if (failure === null) {
        options.onRun?.({ seed, duration, faults, fingerprint });
        continue;
      }
      // A seed is only worth printing if it repeats the failure.
      const again = settings.isReplay ? outcome : await runWithSeed(settings, seed, test);
      const repeats = again.fingerprint === fingerprint && again.failure?.what === failure.what;
      throw new SimulationError(describeFailure(outcome, failure, repeats), seed, failure.cause);
    }
  });
}
