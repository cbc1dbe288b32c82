import { expect } from "vitest";
import { describeReplay } from "./replay.ts";
import { type SimulationOptions, simulate } from "./simulate.ts";

/**
 * The history is right, and has enough in it to mean something. Faults can leave little time for operations that need all shards at once:
 * then a longer one has to be right as well, in which clients outlast their wait for a node that died.
 */
export function check(given: SimulationOptions, fewest = 20): void {
  let acknowledged = judged(given);
  if (acknowledged <= fewest) acknowledged = judged({ ...given, duration: 6 * given.duration });
  expect(acknowledged).toBeGreaterThan(fewest);
}

function judged(given: SimulationOptions): number {
  const { ok, problems, acknowledged } = simulate(given);
  expect(ok ? "" : [...problems, describeReplay(given)].join("\n")).toBe("");
  return acknowledged;
}
