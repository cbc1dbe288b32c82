/** Describes a failed run to the author of the test. */
import { inspect } from "node:util";
import type { ApplicationFailure } from "../application/application.ts";
import type { Outcome } from "./seeded-run.ts";

const MAX_FAULTS_SHOWN = 10;

/** `repeats` is false if a second run with the seed went differently. */
export function describeFailure(outcome: Outcome, failure: ApplicationFailure, repeats: boolean): string {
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
  "If the test only needs longer, raise timeLimit.",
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
