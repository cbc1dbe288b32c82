/** Runs a user's test with one seed after the other. */
import { inspect } from "node:util";
import type { Keyspaces } from "../../client/connect.ts";
import { KvorumError } from "../../core/errors.ts";
import type { ApplicationFailure } from "../application/application.ts";
import { withVirtualGlobals } from "../application/globals.ts";
import { type Outcome, runWithSeed } from "./seeded-run.ts";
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

const MAX_FAULTS_SHOWN = 10;

/**
 * Describes a failed run to the author of the test.
 *
 * `repeats` is false if a second run with the seed went differently.
 */
function describeFailure(outcome: Outcome, failure: ApplicationFailure, repeats: boolean): string {
  const { seed, pending } = outcome;
  const { what, cause, at } = failure;
  const when = `seed ${seed}, after ${(at / 1000).toFixed(3)} s of virtual time`;
  const because = cause === undefined ? "." : `: ${messageOf(cause)}`;
  return [
    [`${what} (${when})${because}`],
    pending === null ? [] : [...pending, ...ADVICE_ON_HANGING],
    describeFaults(outcome.faults),
    repeats
      ? [`To repeat this run, set KVORUM_SEED=${seed}, or give simulate the option { seed: ${seed} }.`]
      : NOT_REPEATABLE,
  ]
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.join("\n"))
    .join("\n\n");
}

const ADVICE_ON_HANGING = [
  "A promise never settles if its process was killed, and virtual time does not wait for files or sockets.",
  "If the test only needs longer, raise timeLimit. To let minutes or days pass, use fastForward.",
];

const NOT_REPEATABLE = [
  "A second run with this seed went differently. The test depends on something outside the simulation,",
  "such as a file, a socket, or a variable that an earlier run has changed.",
];

/** Not by `instanceof`, since a test runner's errors may be of another realm. */
function messageOf(cause: unknown): string {
  const message = (cause as Partial<Error> | null)?.message;
  return typeof message === "string" ? message : inspect(cause);
}

function describeFaults(faults: readonly string[]): readonly string[] {
  if (faults.length === 0) return [];
  const shown = faults.slice(-MAX_FAULTS_SHOWN);
  const title =
    shown.length < faults.length ? `The last ${shown.length} of ${faults.length} faults:` : "Faults:";
  return [title, ...shown.map((fault) => `  ${fault}`)];
}
