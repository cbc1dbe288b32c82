/** Names, describes and runs the scenarios in which planted bugs are caught. */
import { runSimulation } from "../../../src/cli/tools/sim/run.ts";
import { ProofFuzz } from "../../../src/data/types/ledger/fuzz.testkit.ts";
import { CollectorFuzz } from "../../../src/io/storage/state/values/old-data/old-files.testkit.ts";
import { SlotFuzz } from "../../../src/io/storage/state/values/slots.testkit.ts";
import { FuzzCluster as ActiveFuzz } from "../../../src/protocols/active/fuzz.testkit.ts";
import { FuzzCluster as ChainFuzz } from "../../../src/protocols/chain/fuzz.testkit.ts";
import { PaxosFuzz } from "../../../src/protocols/paxos/fuzz.testkit.ts";
import { FuzzCluster as PrimaryFuzz } from "../../../src/protocols/primary/fuzz.testkit.ts";
import { farApart } from "../../../src/protocols/raft/fuzz-mix.testkit.ts";
import { FuzzCluster as RaftFuzz } from "../../../src/protocols/raft/fuzz.testkit.ts";
import { withVirtualGlobals } from "../../../src/sim/application/globals.ts";
import { swarmOfSeed } from "../../../src/sim/campaign/campaign.ts";
import type { MixName } from "../../../src/sim/faults/mixes.ts";
import { drawSchedule, type Strike } from "../../../src/sim/faults/schedule.ts";
import { type SimulationOptions, simulate } from "../../../src/sim/simulate.ts";
import { SimulatedRandom } from "../../../src/sim/simulated-random.ts";
import { DAMAGE_STORIES, type DamageStory, tryDamageStory } from "../../../src/sim/stories/damage.testkit.ts";
import {
  KEYSPACE_STORIES,
  type KeyspaceStory,
  tryKeyspaceStory,
} from "../../../src/sim/stories/keyspaces.testkit.ts";
import { type MembershipTrial, TRIALS, tryMembership } from "../../../src/sim/stories/membership.testkit.ts";
import {
  MERGING_STORIES,
  type MergingStory,
  tryMergingStory,
} from "../../../src/sim/stories/merging.testkit.ts";
import {
  PLACEMENT_STORIES,
  type PlacementStory,
  tryPlacementStory,
} from "../../../src/sim/stories/placement.testkit.ts";
import {
  RESHARDING_STORIES,
  type ReshardingStory,
  tryReshardingStory,
} from "../../../src/sim/stories/resharding.testkit.ts";
import { BRIEF, BRIEF_SHARE, fullOf } from "./brief.ts";
import { CHANNEL_SCENARIOS } from "./channel-scenarios.ts";
import { OVERLAP, type Scenario, SCENARIOS } from "./cluster-scenarios.ts";
import { runIdleOutage } from "./idle-outage.ts";
import { COMPUTED_SCENARIOS } from "./computed-scenarios.ts";
import { BUCKET_SCENARIOS } from "./bucket-scenarios.ts";
import { OWNER_SCENARIOS } from "./owner-scenarios.ts";
import { PAGE_SCENARIOS } from "./page-scenarios.ts";
import { runPipelineOrder, runPipelines } from "./pipelines.ts";
import type { SafeguardName } from "./safeguards.ts";
import { runTwoLeaders, type TwoLeaders } from "./two-leaders.ts";

/** What the world is like stands in the scenarios. */
const MIX: MixName = "calm";

const FOLLOWING = {
  swarm: ["following", "create", "reshard"],
  mix: "crashes",
  nodes: 3,
  duration: 5000,
} as const;

const JOINING = {
  swarm: ["locks", "join", "drop", "reshard"],
  mix: "calm",
  nodes: 3,
  shards: 2,
  duration: 7000,
} as const;

const QUICK_LINKS = { delayMin: 0.5, delayMax: 8 };
const LEASES = { ...OVERLAP, lease: true };

/** Of one shard that has two leaders for a moment, in two-leaders.ts. */
const TWO_LEADERS = {
  "cut-off-leader": {
    meaning: "the leader is cut off while others elect another",
    trouble: "isolate",
    cluster: { network: QUICK_LINKS, raft: LEASES },
  },
  "cut-off-leader-without-lease": {
    meaning: "the leader is cut off while others elect another; there are no leases",
    trouble: "isolate",
    cluster: { network: QUICK_LINKS, raft: OVERLAP },
  },
  "cut-off-leader-far-away": {
    meaning: "links as slow as half a lease; the leader is cut off",
    trouble: "isolate",
    cluster: { network: { delayMin: 50, delayMax: 65 }, raft: LEASES, node: { fixedTimes: true } },
  },
  "cut-off-primary": {
    meaning: "the primary is cut off while the controller appoints another",
    trouble: "isolate",
    cluster: {
      network: QUICK_LINKS,
      raft: { lease: true },
      node: { defaultKeyspace: { replication: "primary" } },
    },
  },
  "paused-leader": {
    meaning: "the leader stands still and is cut off while others elect another",
    trouble: "pause",
    cluster: { network: QUICK_LINKS, raft: LEASES, requestTimeout: 2000 },
  },
  "frozen-leader": {
    meaning: "the leader stands still with its clocks while others elect another",
    trouble: "freeze",
    cluster: { network: QUICK_LINKS, requestTimeout: 2000 },
  },
  "frozen-primary": {
    meaning: "the primary stands still with its clocks while the controller appoints another",
    trouble: "freeze",
    cluster: {
      network: QUICK_LINKS,
      requestTimeout: 2000,
      node: { defaultKeyspace: { replication: "primary" } },
    },
  },
} as const satisfies Record<string, TwoLeaders & { readonly meaning: string }>;

type TwoLeadersName = keyof typeof TWO_LEADERS;

const isTwoLeaders = (name: ScenarioName): name is TwoLeadersName => Object.hasOwn(TWO_LEADERS, name);

const DIRECTED = {
  ...OWNER_SCENARIOS,
  ...BUCKET_SCENARIOS,
  ...PAGE_SCENARIOS,
  ...COMPUTED_SCENARIOS,
  ...CHANNEL_SCENARIOS,
};

const isDirected = (name: ScenarioName): name is keyof typeof DIRECTED => Object.hasOwn(DIRECTED, name);

/** `raft`, `primary`, `chain`, `active`: the fuzzer of the protocol. */
export type ScenarioName =
  | keyof typeof SCENARIOS
  | `brief: ${keyof typeof SCENARIOS}`
  | TwoLeadersName
  | keyof typeof DIRECTED
  | `story: ${StoryName}`
  | "following"
  | "joining"
  | "idle-outage"
  | "members"
  | "pipelines"
  | "pipeline-order"
  | keyof typeof FUZZERS;

const FUZZERS = {
  proofs: ProofFuzz,
  collector: CollectorFuzz,
  slots: SlotFuzz,
  raft: RaftFuzz,
  "raft-far-apart": class extends RaftFuzz {
    constructor(seed: number) {
      super(seed, farApart(seed));
    }
  },
  primary: PrimaryFuzz,
  chain: ChainFuzz,
  active: ActiveFuzz,
  paxos: PaxosFuzz,
};

const isFuzzer = (name: ScenarioName): name is keyof typeof FUZZERS => Object.hasOwn(FUZZERS, name);

const STORY = "story: ";

const STORIES = {
  ...MERGING_STORIES,
  ...DAMAGE_STORIES,
  ...RESHARDING_STORIES,
  ...PLACEMENT_STORIES,
  ...KEYSPACE_STORIES,
};

type StoryName = keyof typeof STORIES;

const storyOf = (name: ScenarioName): StoryName | null =>
  name.startsWith(STORY) ? (name.slice(STORY.length) as StoryName) : null;

function tryStory(story: StoryName, seed: number): readonly string[] {
  if (story in DAMAGE_STORIES) return tryDamageStory(story as DamageStory, seed);
  if (story in KEYSPACE_STORIES) return tryKeyspaceStory(story as KeyspaceStory, seed);
  if (story in PLACEMENT_STORIES) return tryPlacementStory(story as PlacementStory, seed);
  if (story in RESHARDING_STORIES) return tryReshardingStory(story as ReshardingStory, seed);
  return tryMergingStory(story as MergingStory, seed);
}

/** The cheaper form of a scenario, if it has one. */
export function briefOf(name: ScenarioName): ScenarioName | null {
  return Object.hasOwn(SCENARIOS, name) ? (`${BRIEF}${name}` as ScenarioName) : null;
}

function scenarioOf(name: ScenarioName): Scenario {
  const full: Scenario = SCENARIOS[fullOf(name) as keyof typeof SCENARIOS];
  return name === fullOf(name) ? full : { ...full, duration: full.duration * BRIEF_SHARE };
}

export function missingSafeguardOf(name: ScenarioName): SafeguardName | null {
  return Object.hasOwn(SCENARIOS, fullOf(name)) ? (scenarioOf(name).without ?? null) : null;
}

export function describeScenario(name: ScenarioName): string {
  if (isDirected(name)) return DIRECTED[name].meaning;
  if (name === "following")
    return "a swarm in which a backup follows a creation and reshardings, under crashes";
  if (name === "joining") return "a swarm in which nodes join and die, beside creations and reshardings";
  if (name === "proofs") return "the fuzzer of a ledger's proofs, against the definitions of RFC 6962";
  if (name === "slots") return "the fuzzer of large values in slots, against a map";
  if (name === "collector") return "the fuzzer of old value files and their collector, against a map";
  if (isFuzzer(name)) return "the fuzzer of the protocol alone, with the invariants of its specification";
  if (name === "idle-outage") return "a shard without clients whose replicas are cut off from each other";
  if (name === "members")
    return "five nodes without clients, while one dies, a link is cut one way, and one stands still";
  if (name === "pipeline-order") return "connections whose pipelines over two shards must fit into one order";
  if (name === "pipelines")
    return "clients that pipeline through the RESP endpoint of simulated nodes, on uneven links";
  const story = storyOf(name);
  if (story !== null) return STORIES[story].meaning;
  return isTwoLeaders(name) ? TWO_LEADERS[name].meaning : scenarioOf(name).meaning;
}

/** Runs one history. What is wrong with it, in sentences. */
export async function runScenario(name: ScenarioName, seed: number): Promise<readonly string[]> {
  if (isFuzzer(name)) return runFuzzer(name, seed);
  if (isDirected(name)) return withVirtualGlobals(() => DIRECTED[name].run(seed));
  if (name === "following") return (await runSimulation(swarmOfSeed(seed, FOLLOWING))).problems;
  if (name === "joining") return (await runSimulation(swarmOfSeed(seed, JOINING))).problems;
  if (name === "idle-outage") return runIdleOutage(seed);
  if (name === "members") return runMembers(seed);
  if (name === "pipeline-order") return runPipelineOrder(seed);
  if (name === "pipelines") return runPipelines(seed);
  if (isTwoLeaders(name)) return runTwoLeaders(TWO_LEADERS[name], seed);
  const story = storyOf(name);
  if (story !== null) return tryStory(story, seed);
  const scenario = scenarioOf(name);
  const {
    nodes,
    workload,
    clients,
    shards,
    duration,
    cluster,
    quorum,
    ack,
    callAck,
    replication = "raft",
  } = scenario;
  const options: SimulationOptions = {
    seed,
    nodes,
    workload,
    mix: MIX,
    replication,
    ...(quorum === undefined ? {} : { quorum }),
    ...(ack === undefined ? {} : { ack }),
    ...(callAck === undefined ? {} : { callAck }),
    ...(scenario.migrate && { migrate: scenario.migrate }),
    ...(scenario.reshard && { reshard: true }),
    ...(scenario.readers && { readers: scenario.readers }),
    ...(scenario.placement && { placement: scenario.placement }),
    shards,
    clients,
    duration,
    schedule: scheduleOf(scenario, seed),
    ...(cluster === undefined ? {} : { cluster: withFixedTimes(cluster) }),
  };
  const { application } = scenario;
  if (application === undefined) return simulate(options).problems;
  return (await runSimulation({ ...options, application })).problems;
}

/** Slow links are there to open races, which timeouts that grow with them would make rare. */
function withFixedTimes(cluster: NonNullable<Scenario["cluster"]>): NonNullable<Scenario["cluster"]> {
  return cluster.network === undefined
    ? cluster
    : { ...cluster, node: { ...cluster.node, fixedTimes: true } };
}

function scheduleOf({ lasts, ...options }: Scenario, seed: number): readonly Strike[] {
  const drawn = drawSchedule(new SimulatedRandom(seed).fork("planted"), options);
  return drawn.map((strike) => ({ ...strike, lasts: strike.lasts * lasts }));
}

function runMembers(seed: number): readonly string[] {
  return (Object.keys(TRIALS) as MembershipTrial[]).flatMap((name) => tryMembership(name, seed));
}

function runFuzzer(name: keyof typeof FUZZERS, seed: number): readonly string[] {
  try {
    new FUZZERS[name](seed).run();
    return [];
  } catch (error) {
    return [`the fuzzer: ${error instanceof Error ? error.message.split("\n")[0]! : String(error)}`];
  }
}
