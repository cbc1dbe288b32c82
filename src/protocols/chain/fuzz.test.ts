import { expect, test } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import { testFuzzer } from "../ordered/fuzz-tests.testkit.ts";
import { mixOf } from "./fuzz-mix.testkit.ts";
import { FuzzCluster } from "./fuzz.testkit.ts";

const HISTORIES = extent({ gate: 25, soak: 5000 });

testFuzzer((seed) => new FuzzCluster(seed).run(), {
  histories: HISTORIES,
  least: HISTORIES / 50,
  events: ["acknowledged", "reads", "readsElsewhere", "installs", "joined", "truncated"],
});

test("round trips that change keep every invariant", () => {
  for (const seed of seeds(extent({ gate: 3, soak: 500 }))) {
    const { counts } = new FuzzCluster(seed, { ...mixOf(seed), longestRoundTrip: 60 }).run();
    expect(counts.acknowledged, `seed ${seed}`).toBeGreaterThan(0);
  }
});
