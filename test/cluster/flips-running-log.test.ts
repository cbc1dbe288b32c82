/** A bit flips in the log, or in another file that is not LevelDB's, while the node runs. */
import { expect, test } from "vitest";
import { extent } from "../extent.ts";
import { flipWhileRunning, isOfStore } from "./flips.testkit.ts";

test("a node that is alone answers rightly or not at all, also after its next start", async () => {
  expect(await flipWhileRunning(extent({ gate: 1, soak: 18 }), (file) => !isOfStore(file))).toEqual([]);
});
