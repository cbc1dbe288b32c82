/** Publishers and subscribers through every interface, while nodes, links and their own processes fail. */
import { expect, test } from "vitest";
import { extent, seeds } from "../../../../test/extent.ts";
import { type Chosen, optionsOfSeed, withDrawnLink } from "../../../sim/campaign/campaign.ts";
import { describeReplay } from "../../../sim/campaign/replay.ts";
import { runSimulation } from "./run.ts";

/** Resolves to the hash of the history. */
async function check(seed: number, chosen: Chosen): Promise<string> {
  const size = { clients: 3, shards: 2, duration: extent({ gate: 4000, soak: 10_000 }) };
  const options = withDrawnLink(
    optionsOfSeed(seed, { application: "subscribers", workload: "idle", ...size, ...chosen }),
  );
  const { problems, acknowledged, hash } = await runSimulation(options);
  expect(problems, `${describeReplay(options)}`).toEqual([]);
  expect(acknowledged).toBeGreaterThan(50);
  return hash;
}

test("without faults nobody is told, and the seed repeats the history", async () => {
  const calm = { mix: "calm", nodes: 3, duration: 1500 } as const;
  expect(await check(1, calm)).toBe(await check(1, calm));
});

const VARIANTS: readonly Chosen[] = [
  { mix: "crashes", nodes: 3 },
  { mix: "partitions", nodes: 5 },
  { mix: "everything" },
  { mix: "lossy" },
  { mix: "membership" },
  { mix: "blackouts" },
  { mix: "crashes", replication: "primary" },
  { mix: "partitions", mesh: "proxy" },
  { mix: "scaling" },
  { mix: "regions" },
];

test.each(seeds(extent({ gate: 3, soak: 3 * VARIANTS.length })))(
  "seed %i: each subscriber hears every message in order, or is told",
  async (seed) => void (await check(seed, VARIANTS[(seed - 1) % VARIANTS.length]!)),
);
