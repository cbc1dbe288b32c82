/** The bugs that CI plants. */
import type { PlantedBug } from "./bug.ts";
import { type Catch, type Catches, RATED_SEEDS } from "./catches.ts";
import { FUZZER } from "./checkers.ts";

/** Of recorded time. With the controls, the build and a cold start the sample costs several times as much. */
const MAX_SAMPLE_CPU_MS = 1500;

/**
 * The cheapest bugs that each show another checker to work, as many as the budget allows. Only bugs that
 * every rated seed caught qualify, so that a change which moves all histories seldom makes CI search.
 */
export function sampleOf(bugs: readonly PlantedBug[], catches: Catches): readonly PlantedBug[] {
  const reliable = bugs.filter(({ name }) => catches[name]?.hits === RATED_SEEDS);
  const recordOf = ({ name }: PlantedBug): Catch => catches[name]!;
  const covered = new Set<string>();
  const sample: PlantedBug[] = [];
  let cpuMs = 0;
  for (const bug of reliable.toSorted((a, b) => recordOf(a).cpuMs - recordOf(b).cpuMs)) {
    const checkers = distinctCheckers(recordOf(bug));
    if (checkers.every((checker) => covered.has(checker))) continue;
    cpuMs += recordOf(bug).cpuMs;
    if (cpuMs > MAX_SAMPLE_CPU_MS) break;
    for (const checker of checkers) covered.add(checker);
    sample.push(bug);
  }
  return sample;
}

/** The fuzzers report under one name, but each has invariants of its own. */
function distinctCheckers({ scenario, checkers }: Catch): readonly string[] {
  return checkers.map((checker) => (checker === FUZZER ? scenario : checker));
}
