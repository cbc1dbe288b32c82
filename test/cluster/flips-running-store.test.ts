/** A bit flips in LevelDB's files while their node runs. */
import { expect, test } from "vitest";
import { extent } from "../extent.ts";
import { flipWhileRunning, isOfStore } from "./flips.testkit.ts";

test("a node that is alone answers rightly or not at all, also after its next start", async () => {
  expect(await flipWhileRunning(extent({ gate: 1, soak: 22 }), isOfStore)).toEqual([]);
});
