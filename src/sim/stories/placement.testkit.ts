/** Stories of the planner that need a certain order, for any seed (src/node/catalog/planner/SPEC.md). */
import type { CatalogGroup } from "../../node/catalog/state.ts";
import { ToleranceChecker } from "../oracle/tolerance.ts";
import type { SimulatedHost } from "../simulated-host.ts";
import { Story } from "../stories.testkit.ts";

export type PlacementStory = keyof typeof PLACEMENT_STORIES;

export const PLACEMENT_STORIES = {
  "only-copy-moves": {
    meaning: "the only copy of a shard is drained to a node that crashes meanwhile",
    tell: tellOnlyCopy,
  },
  "repair-beside-full-disk": {
    meaning: "a lost replica is replaced while one of two spare nodes has a full disk",
    tell: tellFullDisk,
  },
  "shrinking-beside-dead-node": {
    meaning: "two shards are to become one, which has lost a replica",
    tell: tellShrinking,
  },
} as const satisfies Record<string, { readonly meaning: string; tell(seed: number): readonly string[] }>;

/** What went wrong, in sentences. */
export const tryPlacementStory = (name: PlacementStory, seed: number): readonly string[] =>
  PLACEMENT_STORIES[name].tell(seed).map((problem) => `story: ${name}: ${problem}`);

const idOf = ({ node }: SimulatedHost): number => node!.running!.context.self;

const groupAt = ({ node }: SimulatedHost): CatalogGroup => node!.running!.context.table().catalog.groups[0]!;

const holdersIn = (story: Story): SimulatedHost[] =>
  story.cluster.hosts.filter((host) => groupAt(host).replicas.some((id) => id === idOf(host)));

/** P2. */
function tellOnlyCopy(seed: number): readonly string[] {
  const story = new Story({
    seed,
    defaultShards: 1,
    node: { defaultKeyspace: { replicas: 1 } },
  });
  const source = holdersIn(story)[0]!;
  story.do(source.name, "set k v");
  story.admin(source.name, { type: "node-remove", node: source.name });
  story.until("the move", () => groupAt(source).replicas[0] !== idOf(source));
  const destination = story.cluster.hosts.find((host) => idOf(host) === groupAt(source).replicas[0])!;
  destination.crash();
  story.pass(1500);
  destination.start();
  story.pass(2500);
  const found = story.do(destination.name, "get k");
  return found === "v" ? [] : [`the key is ${String(found)} after its only copy has moved`];
}

/** P8. */
function tellFullDisk(seed: number): readonly string[] {
  const story = new Story({
    seed,
    nodes: 5,
    defaultShards: 1,
    placement: { replaceAfter: 1000 },
  });
  const holders = holdersIn(story);
  // Among equals the planner takes the first.
  const [full, roomy] = story.othersThan(...holders) as [SimulatedHost, SimulatedHost];
  full.disk.setCapacity(full.disk.used() + 1024 * 1024);
  story.pass(2100);
  holders[2]!.crash();
  const { scheduler } = story.cluster;
  const isRepaired = (): boolean => groupAt(roomy).settled.some((id) => id === idOf(roomy));
  return scheduler.runUntil(isRepaired, scheduler.now() + 20_000) ? [] : [`${roomy.name} has got no copy`];
}

/** P12. */
function tellShrinking(seed: number): readonly string[] {
  const story = new Story({ seed, nodes: 6, defaultShards: 2 });
  const checker = new ToleranceChecker(story.cluster, () => false);
  checker.start();
  const [asked, , victim] = holdersIn(story);
  victim!.crash("process");
  story.pass(3000);
  story.admin(asked!.name, { type: "keyspace-alter", name: "default", limits: {}, shards: 1 });
  story.pass(2000);
  return checker.problems;
}
