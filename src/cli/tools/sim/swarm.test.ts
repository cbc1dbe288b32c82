import { expect, test } from "vitest";
import { soakTest } from "../../../../test/soak.testkit.ts";
import { type Chosen, swarmOfSeed, withDrawnLink } from "../../../sim/campaign/campaign.ts";
import { describeReplay } from "../../../sim/campaign/replay.ts";
import type { SimulationResult } from "../../../sim/simulate.ts";
import type { Ingredient } from "../../../sim/swarm/ingredients.ts";
import { PairCounts } from "../../../sim/swarm/pairs.ts";
import { runSimulation } from "./run.ts";

const DRAWN_SEEDS = 8;
/** Several times what is usually needed, since any change of the code changes every history. */
const MAX_SEEDS = 100;

async function check(seed: number, chosen: Chosen): Promise<SimulationResult> {
  const options = withDrawnLink(swarmOfSeed(seed, chosen));
  const result = await runSimulation(options);
  expect(result.problems, `${describeReplay(options)}`).toEqual([]);
  return result;
}

test("a swarm with a restore and a recovery is correct, and its seed replays it", async () => {
  const chosen = {
    swarm: ["databases", "restore", "recover"],
    mix: "calm",
    nodes: 3,
    shards: 1,
    duration: 9000,
  } as const;
  const { pairs, hash } = await check(1, chosen);
  expect(pairs).toEqual(expect.arrayContaining(["databases+restore", "databases+recover"]));
  expect((await check(1, chosen)).hash).toBe(hash);
});

soakTest("objects and a followed backup stay correct through a held upgrade", async () => {
  const chosen = {
    swarm: ["objects", "following", "upgrade"],
    mix: "crashes",
    nodes: 3,
    duration: 5000,
  } as const;
  const { pairs } = await check(1, chosen);
  expect(pairs).toEqual(expect.arrayContaining(["objects+upgrade", "following+upgrade"]));
});

soakTest(
  "every moment of a followed backup is a state that existed, and the seed replays the run",
  async () => {
    const chosen = {
      swarm: ["following", "create", "reshard", "migrate"],
      mix: "crashes",
      duration: 5000,
    } as const;
    const { pairs, hash } = await check(1, chosen);
    expect(pairs).toContain("following+create");
    expect((await check(1, chosen)).hash).toBe(hash);
  },
);

soakTest("objects and transactions stay correct while their keyspaces split under crashes", async () => {
  const chosen = { swarm: ["objects", "transactions", "split"], mix: "crashes", duration: 10_000 } as const;
  const counts = new PairCounts();
  // A split waits until all replicas are up, and the crashes of some seeds leave it no time.
  for (let seed = 1; seed <= 4; seed++) counts.add((await check(seed, chosen)).pairs!);
  expect(counts.of("objects", "split")).toBeGreaterThan(0);
  expect(counts.of("transactions", "split")).toBeGreaterThan(0);
});

soakTest("every pair of features and actions meets in a correct swarm", async () => {
  const counts = new PairCounts();
  for (let seed = 1; seed <= MAX_SEEDS && counts.missing().length > 0; seed++) {
    // Chance alone takes long to bring the last pairs together. The restored keyspace is created only after a drop.
    const wanted = counts.missing().flatMap((pair) => pair.split("+") as Ingredient[]);
    const swarm = [...new Set<Ingredient>(["databases", "drop", ...wanted])].slice(0, 9);
    counts.add((await check(seed, seed <= DRAWN_SEEDS ? {} : { swarm, duration: 12_000 })).pairs!);
  }
  expect(counts.missing()).toEqual([]);
});
