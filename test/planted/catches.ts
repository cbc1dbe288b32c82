/** What has caught the planted bugs: catches.json, which `npm run planted` writes. */
import { readFileSync } from "node:fs";
import type { PlantedBug } from "./bug.ts";
import { describeScenario, type ScenarioName } from "./scenarios.ts";

/** How a bug was caught. */
export interface Catch {
  readonly scenario: ScenarioName;
  /** The first seed, from 1, that caught it. */
  readonly seed: number;
  /** Who said so, in the words of `checkerOf`. */
  readonly checkers: readonly string[];
}

/** By the bug's name. */
const CATCHES = JSON.parse(readFileSync("test/planted/catches.json", "utf8")) as Readonly<
  Record<string, Catch>
>;

const CHECKERS: readonly (readonly [RegExp, string])[] = [
  [/^story:/, "a story"],
  [/^violated: not strictly serializable/, "strict serializability"],
  [/^violated: not conserved/, "conservation"],
  [/^transactions stay open/, "transactions that stay open"],
  [/^violated: jobs:/, "what becomes of jobs"],
  [/^violated: streams:/, "each entry delivered once"],
  [/^violated: pops:/, "each element popped once"],
  [/^violated: (a scan|\d+ keys were counted)/, "scans that miss nothing"],
  [/^violated: ledgers:/, "one history for each ledger"],
  [/^violated: leases:/, "what leases promise"],
  [/^damage:/, "what becomes of damaged data"],
  [/the nodes show different values/, "convergence"],
  [/were acknowledged before it began/, "reads that see every acknowledged write"],
  [/counted twice|increments of .* are lost/, "growth"],
  [/and is there again|was added to .* and is lost|and nobody has added it/, "elements"],
  [/^membership:/, "what nodes hold of each other"],
  [/^violated: watchers:/, "what watchers were told"],
  [/^violated: owners:/, "one owner for each key"],
  [/is not linearizable/, "linearizability"],
  [/has two leaders in term/, "election safety"],
  [/^violated: logs of group/, "log matching"],
  [/^violated: the leader of term/, "leader completeness"],
  [/applied different entries/, "state-machine safety"],
  [/^the replicas of group/, "equal replicas"],
  [/stopped itself/, "the replica's own invariants"],
  [/^the fuzzer/, "the protocol's invariants"],
  [/^the simulation broke/, "an exception"],
  [/^thrown/, "an exception"],
  [/no answer|not ready|stood still|healed|unanswered|succeed/, "liveness"],
  [/^unknown/, "a checker that cannot decide"],
  [/a session (does not|reads)|of a session|its session/, "session guarantees"],
  [/a state from before a write/, "bounded staleness"],
  [/lost|acknowledged|nobody wrote|last read/, "no lost writes"],
  [/applied \d+ times|was (issued|refused|applied)/, "exactly-once"],
  [/values that (live|expired)/, "expiry"],
  [/token|lock/, "mutual exclusion"],
  [/gauge|bound|limit/, "bounded memory"],
];

/** Which checker speaks in this sentence. */
export function checkerOf(problem: string): string {
  return CHECKERS.find(([pattern]) => pattern.test(problem))?.[1] ?? "another";
}

export const checkersOf = (problems: readonly string[]): readonly string[] => [
  ...new Set(problems.map(checkerOf)),
];

/** For `npm run planted`. */
export function describeCatch({ name, breaks }: PlantedBug, { scenario, seed, checkers }: Catch): string {
  return `${name}: ${breaks}\n  ${scenario}, seed ${seed}: ${checkers.join(", ")}\n  (${describeScenario(scenario)})`;
}

export function recordOf({ name }: PlantedBug): Catch {
  const found = CATCHES[name];
  if (found === undefined) throw new Error(`nobody has caught ${name} yet: npm run planted -- ${name}`);
  return found;
}

/** For each checker, the bug that it caught most easily and with the fewest others: that every one of them can fail. */
export function oneForEachChecker(bugs: readonly PlantedBug[]): readonly PlantedBug[] {
  const effort = (bug: PlantedBug): number => recordOf(bug).checkers.length * 1000 + recordOf(bug).seed;
  const easiest = new Map<string, PlantedBug>();
  for (const bug of bugs.toSorted((a, b) => effort(a) - effort(b))) {
    for (const checker of recordOf(bug).checkers) if (!easiest.has(checker)) easiest.set(checker, bug);
  }
  return [...new Set(easiest.values())];
}
