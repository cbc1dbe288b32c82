import { expect, test } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import { FuzzCluster } from "./fuzz.testkit.ts";

const HISTORIES = extent({ gate: 25, soak: 5000 });

test(`${HISTORIES} histories with faults keep every invariant and recover`, () => {
  const sum = { acknowledged: 0, reads: 0, readsElsewhere: 0, installs: 0, joined: 0, truncated: 0 };
  for (const seed of seeds(HISTORIES)) {
    const report = new FuzzCluster(seed).run();
    for (const key of Object.keys(sum) as (keyof typeof sum)[]) sum[key] += report[key];
  }
  // What never happens cannot be wrong: every kind of event must have taken place.
  expect(Object.entries(sum).filter(([, times]) => times < HISTORIES / 50)).toEqual([]);
});

test("one seed replays one history", () => {
  const [a, b] = [new FuzzCluster(7).run(), new FuzzCluster(7).run()];
  expect(a).toEqual(b);
  expect(new FuzzCluster(8).run().hash).not.toBe(a.hash);
});
