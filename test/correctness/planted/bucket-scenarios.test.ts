/** The scenarios of buckets find nothing without a planted bug, on more seeds than the controls run. */
import { expect, test } from "vitest";
import { withVirtualGlobals } from "../../../src/sim/application/globals.ts";
import { extent, seeds } from "../../extent.ts";
import { BUCKET_SCENARIOS } from "./bucket-scenarios.ts";

for (const { meaning, run } of Object.values(BUCKET_SCENARIOS))
  test.each(seeds(extent({ gate: 2, soak: 100 })))(`seed %i: ${meaning}`, async (seed) => {
    expect(await withVirtualGlobals(() => run(seed))).toEqual([]);
  });
