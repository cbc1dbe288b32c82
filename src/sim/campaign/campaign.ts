/** A campaign runs many simulations, one per seed. This file derives the options from a seed and runs it. */
import { NODES_WITH_READERS } from "../actors/reader-changer.ts";
import { NODES_OF_MESH } from "../world/meshes.ts";
import type { Strike } from "../faults/schedule.ts";
import type { CrashMoment } from "../simulated-host.ts";
import { MIX_NAMES, mixOf } from "../faults/mixes.ts";
import type { SimulationOptions, SimulationResult } from "../simulate.ts";
import { trySimulationWithApplication } from "../simulate-application.ts";
import { SimulatedRandom } from "../simulated-random.ts";
import { drawIngredients } from "../swarm/ingredients.ts";
import type { Pair } from "../swarm/pairs.ts";
import { workloadsFor } from "../workloads/workloads.ts";

/** The options that a user has given; the others are drawn from the seed. */
export type Chosen = Partial<Omit<SimulationOptions, "seed" | "cluster">>;

/** Derives the simulation options from a seed; options in `chosen` take precedence. */
export function optionsOfSeed(seed: number, chosen: Chosen): SimulationOptions {
  const random = new SimulatedRandom(seed).fork("campaign");
  const drawn = {
    workload: random.pick(workloadsFor(chosen.replication ?? "raft")),
    // One more mix to draw from would change what every known seed means.
    mix: random.pick(MIX_NAMES.filter((name) => name !== "slow-node")),
    nodes: random.pick([3, 3, 3, 4, 5]),
    clients: random.integer(2, 8),
    duration: random.pick([5000, 10_000, 20_000]),
    replication: "raft" as const,
    shards: random.pick([1, 2, 8]),
  };
  const { duration = drawn.duration } = mixOf(chosen.mix ?? drawn.mix);
  const nodes = chosen.mesh ? NODES_OF_MESH[chosen.mesh] : chosen.readers ? NODES_WITH_READERS : drawn.nodes;
  return { seed, ...drawn, duration, nodes, ...chosen };
}

/** These change neither the members nor the clocks, on which a swarm's operator and its leases rely. */
export const SWARM_MIXES = [
  "calm",
  "crashes",
  "blackouts",
  "partitions",
  "lossy",
  "disks",
  "starved",
] as const;

/** Like `optionsOfSeed`, for a swarm. */
export function swarmOfSeed(seed: number, chosen: Chosen): SimulationOptions {
  const random = new SimulatedRandom(seed).fork("swarm");
  const { swarm = drawIngredients(random.fork("ingredients")) } = chosen;
  const drawn = {
    mix: random.pick([...SWARM_MIXES, "crashes", "partitions"] as const),
    // A pinned keyspace has three nodes at home.
    nodes: Math.max(random.pick([3, 3, 4]), swarm.includes("pins") ? 4 : 0),
    duration: random.pick([5000, 10_000]),
    shards: random.integer(1, 2),
  };
  const { duration = drawn.duration } = mixOf(chosen.mix ?? drawn.mix);
  return { seed, workload: "idle", replication: "raft", clients: 2, ...drawn, duration, ...chosen, swarm };
}

/**
 * Gives half of all runs the real peer transport, unless their link is chosen already. The draw includes more
 * than the seed, because tests use the same few seeds for many runs.
 */
export function withDrawnLink(options: SimulationOptions): SimulationOptions {
  const { seed, workload, mix, replication } = options;
  const random = new SimulatedRandom(seed).fork(`link ${workload} ${mix} ${replication}`);
  return { realLink: random.chance(0.5), ...options };
}

/** A schedule in which one machine loses power at the n-th such crash point and restarts shortly after. */
export function crashSchedule(moment: CrashMoment, n: number): readonly Strike[] {
  return [{ at: 0, fault: `crash-at-${moment}`, target: 0, lasts: 300, amount: n }];
}

/** Options for a sweep over every crash point. Runs are short unless chosen otherwise. */
export function optionsOfMoment(
  seed: number,
  moment: CrashMoment,
  n: number,
  chosen: Chosen,
): SimulationOptions {
  const short = {
    workload: "registers",
    mix: "calm",
    nodes: 3,
    clients: 3,
    duration: 1200,
    shards: 1,
  } as const;
  return optionsOfSeed(seed, { ...short, ...chosen, schedule: crashSchedule(moment, n) });
}

/** Whether the run reached the n-th crash point. If not, it would not reach a later one either. */
export const momentCame = (report: Report): boolean => report.strikes > 1;

/** The fraction of runs that are repeated to check that they produce the same history. */
const REPEATED = 1 / 20;

export interface Report {
  readonly options: SimulationOptions;
  readonly problems: readonly string[];
  readonly pairs?: readonly Pair[];
  readonly repeated: boolean;
  readonly acknowledged: number;
  readonly strikes: number;
  readonly events: number;
  readonly virtualMilliseconds: number;
}

/** Runs a seed. A fraction of the seeds runs twice, to check determinism. */
export async function runSeed(
  options: SimulationOptions,
  run = trySimulationWithApplication,
): Promise<{ report: Report; result: SimulationResult }> {
  const result = await run(options);
  const repeated = new SimulatedRandom(options.seed).fork("repeat").chance(REPEATED);
  const again = repeated ? await run(options) : result;
  const problems = [...result.problems];
  if (again.hash !== result.hash)
    problems.push(`not deterministic: one seed gave the event hashes ${result.hash} and ${again.hash}`);
  const times = repeated ? 2 : 1;
  const report = {
    options,
    problems,
    ...(result.pairs && { pairs: result.pairs }),
    repeated,
    acknowledged: result.acknowledged,
    strikes: result.strikes.length,
    events: result.schedulerEvents * times,
    virtualMilliseconds: result.virtualMilliseconds * times,
  };
  return { report, result };
}
