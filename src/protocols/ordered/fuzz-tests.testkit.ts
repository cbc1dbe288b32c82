/** The tests that the fuzzer of every ordered protocol must pass. */
import { expect, test } from "vitest";
import { seeds } from "../../../test/extent.ts";
import type { FuzzReport } from "./fuzz-world.testkit.ts";

/** Each of the `events` must happen at least `least` times in all histories together. */
export function testFuzzer<Event extends string>(
  run: (seed: number) => FuzzReport<Record<NoInfer<Event>, number>>,
  {
    histories,
    least,
    events,
  }: { readonly histories: number; readonly least: number; readonly events: readonly Event[] },
): void {
  test(`${histories} histories with faults keep every invariant and recover`, () => {
    const reports = Array.from(seeds(histories), (seed) => run(seed));
    const total = (event: Event): number => reports.reduce((sum, { counts }) => sum + counts[event], 0);
    // The invariants say nothing about an event that never happens.
    expect(events.filter((event) => total(event) < least)).toEqual([]);
  });

  test("one seed replays one history", () => {
    const once = run(7);
    expect(run(7)).toEqual(once);
    expect(run(8).hash).not.toBe(once.hash);
  });
}
