/**
 * Divides the test files among the gate, CI and the release check by their times on the reference machine
 * (scripts/test-times.mjs). Until a new file has a time, it counts as quick.
 */
import { readFileSync } from "node:fs";
import { ROOT } from "./imports.ts";
import { kindOf, workersOf } from "./kinds.ts";
import { ALWAYS_IN_CI, ALWAYS_IN_GATE, SAMPLE, SLOW_TESTS } from "./sample.ts";
import { CI_SECONDS, type Seconds } from "./seconds.ts";

const MAX_GATE_FILE_SECONDS = 4;
/** For the files after the gate. Installing, the build, the checks and the gate come on top. */
const CI_BUDGET_SECONDS = 20 * 60;
/** The budget is for this many cores on every machine, so that all run the same files. */
const CI_CORES = 2;

/** A layer, a protocol, or a part of nodes or of objects. */
export const subjectOf = (file: string): string | undefined =>
  /^src\/(?:(?:protocols|node|objects)\/)?[^/]+\//.exec(file)?.[0];

/** The gate has the quick unit tests and the quick files of the sample, and at least one simulation of each subject. */
export function isInGate(file: string, seconds: Seconds = CI_SECONDS): boolean {
  if (ALWAYS_IN_GATE.includes(file)) return true;
  const secondsOf = (each: string): number => seconds[each] ?? 0;
  const isQuick = secondsOf(file) <= MAX_GATE_FILE_SECONDS;
  if (!SAMPLE.includes(file)) return isQuick && kindOf(file) === "unit" && !(file in SLOW_TESTS);
  const ofSubject = SAMPLE.filter((each) => subjectOf(each) === subjectOf(file));
  return isQuick || ofSubject.every((each) => secondsOf(each) >= secondsOf(file));
}

/** The files that CI would run after the gate if it had no budget. */
export const ciCandidates = (files: readonly string[], seconds: Seconds = CI_SECONDS): string[] =>
  files.filter((file) => !isInGate(file, seconds) && !(file in SLOW_TESTS));

/** The longest candidates, which CI leaves to the release check so that the others fit into its budget. */
export function overCiBudget(files: readonly string[], seconds: Seconds = CI_SECONDS): string[] {
  const timed = ciCandidates(files, seconds).map((file) => ({
    file,
    wallSeconds: (seconds[file] ?? 0) / workersOf(kindOf(file), CI_CORES, true),
  }));
  let total = timed.reduce((sum, { wallSeconds }) => sum + wallSeconds, 0);
  const over: string[] = [];
  for (const { file, wallSeconds } of timed.toSorted((a, b) => b.wallSeconds - a.wallSeconds)) {
    if (total <= CI_BUDGET_SECONDS) break;
    if (ALWAYS_IN_CI.includes(file)) continue;
    over.push(file);
    total -= wallSeconds;
  }
  if (over.length > timed.length / 2)
    throw new Error(
      "most files are over CI's budget: record their times on a quiet machine, or shorten ALWAYS_IN_CI",
    );
  return over;
}

const hasReleaseCases = (file: string): boolean =>
  /\breleaseTest\b|\bextent[<(][^;]*\brelease: /.test(readFileSync(ROOT + file, "utf8"));

/** The files of each step that scripts/test.mjs names in `TEST_FILES`. */
export const FILES_OF: Readonly<Record<string, (files: readonly string[]) => string[]>> = {
  gate: (files) => files.filter((file) => isInGate(file)),
  ci: (files) => {
    const over = overCiBudget(files);
    return ciCandidates(files).filter((file) => !over.includes(file));
  },
  "ci-candidates": ciCandidates,
  "shorter-in-ci": (files) => files.filter((file) => !(file in SLOW_TESTS) && hasReleaseCases(file)),
  untimed: (files) => files.filter((file) => !(file in CI_SECONDS)),
  "all-but-gate": (files) => files.filter((file) => !isInGate(file)),
};
