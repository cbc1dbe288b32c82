import { expect, test } from "vitest";
import { extent } from "../test/extent.ts";
import { SimulatedRandom } from "../src/sim/simulated-random.ts";
import { measure, render } from "./chain.ts";
import { type ChainReads, runChainTrial } from "./chain-trial.ts";

const reads = (options: ChainReads): number => runChainTrial(options, 100, new SimulatedRandom("test")).reads;

test("without writes a chain answers as many reads as it has members, and its tail alone as many as one", () => {
  const one = reads({ members: 1, writes: 0, readers: "all", object: "same" });
  for (const members of [3, 5]) {
    const [all, tail] = (["all", "tail"] as const).map((readers) =>
      reads({ members, writes: 0, readers, object: "same" }),
    );
    expect(all! / one).toBeCloseTo(members, 1);
    expect(tail! / one).toBeCloseTo(1, 1);
  }
});

test("with writes, reads of other keys go on as before, and those of what is written ask the tail", () => {
  const readers = "all";
  const [same, other] = (["same", "other"] as const).map((object) =>
    reads({ members: 3, writes: 0.02, readers, object }),
  );
  expect(other!).toBeGreaterThan(same! * 1.05);
  expect(same!).toBeGreaterThan(reads({ members: 3, writes: 0.02, readers: "tail", object: "same" }));
});

test("a seed decides everything", () => {
  const options = { members: 3, writes: 0.1, readers: "all", object: "same" } as const;
  expect(reads(options)).toBe(reads(options));
});

test("the page has a row for each way and length", () => {
  const { page, plot } = render(measure(() => undefined, extent({ gate: 0.001, soak: 0.01 })));
  expect(page.match(/^\| \d members, /gm)).toHaveLength(9);
  expect(plot).toContain("all read other keys");
});
