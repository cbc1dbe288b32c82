import { expect, test } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import { FuzzCluster } from "./fuzz.testkit.ts";

const HISTORIES = extent({ gate: 25, soak: 400 });

test(`${HISTORIES} histories with faults keep every invariant and recover`, () => {
  const sum = new Map<string, number>();
  for (const seed of seeds(HISTORIES)) {
    for (const [what, times] of Object.entries(new FuzzCluster(seed).run().counts))
      sum.set(what, (sum.get(what) ?? 0) + times);
  }
  // What never happens cannot be wrong: every kind of event must have taken place.
  // A lost answer takes two faults within one sync, and has a history of its own below.
  sum.delete("lost");
  expect([...sum].filter(([, times]) => times < HISTORIES / 50)).toEqual([]);
});

test("a history in which a first answer is lost keeps them too", () => {
  expect(new FuzzCluster(168).run().counts.lost).toBeGreaterThan(0);
});

test("one seed replays one history", () => {
  const once = new FuzzCluster(7).run();
  expect(new FuzzCluster(7).run()).toEqual(once);
  expect(new FuzzCluster(8).run().hash).not.toBe(once.hash);
});
