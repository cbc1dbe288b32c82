/** Health findings and advice for shards with views that lack replicas. */
import { plural } from "../../core/text/plural.ts";
import type { Outage } from "./availability.ts";
import type { ClusterView, ShardView } from "./cluster-view.ts";
import { alike, listOf, shardsIn } from "./phrases.ts";
import type { ProblemCode } from "./problem-codes.ts";

export interface Finding {
  readonly code: ProblemCode;
  readonly text: string;
  readonly advice: string;
}

/** For shards of one keyspace. `missing`: nodes that should have a replica, and do not answer. */
export function tooFewAdvice(
  [{ keyspace, inSync }]: readonly [ShardView, ...ShardView[]],
  missing: readonly string[],
): string {
  const remedy =
    missing.length > 0
      ? `Bring back ${listOf(missing)}`
      : "Wait for replicas that are catching up, and check the network and the disks of the others";
  return (
    `${remedy}: a shard needs ${plural(inSync!.minimum, "replica")} in sync. ` +
    `To go on with fewer, at the risk of losing ` +
    `writes with a single disk, run \`kvorum keyspace alter ${keyspace} --min-in-sync 1\`.`
  );
}

/** Nodes that have the latest writes of one of these shards, and are still reading their data directory. */
export const startingHolders = ({ nodes }: ClusterView, shards: readonly ShardView[]): readonly string[] =>
  nodes
    .filter(({ info, status }) => status?.id === info.id && status.obstacle?.problem === "starting")
    .map(({ info }) => info.name)
    .filter((name) => shards.some(({ inSync }) => inSync!.replicas.includes(name)));

/** For shards of one keyspace whose last established views have too few members left. */
export function noCurrentAdvice(
  view: ClusterView,
  shards: readonly ShardView[],
  works: (shard: ShardView, node: string) => boolean,
): string {
  const starting = startingHolders(view, shards);
  if (starting.length > 0) return `Wait for ${listOf(starting)} to finish starting.`;
  const absent = new Set(
    shards.flatMap((shard) => shard.inSync!.replicas.filter((node) => !works(shard, node))),
  );
  // A node that has come back without its data has another id, and the former one has no name any more.
  const named = [...absent].filter((node) => view.nodes.some(({ info }) => info.name === node));
  const first =
    named.length > 0
      ? `No failover will end this. Bring back ${listOf(named)} with the data. If that is impossible,`
      : "No failover will end this: their data is gone.";
  return (
    `${first} \`kvorum keyspace promote ${shards[0]!.keyspace}\` says what may be lost, and with --yes goes on ` +
    "from the best replica that is left."
  );
}

/** Shards that are served, but with less than their keyspace could have. */
export function* reducedViews(
  { shards }: ClusterView,
  outages: ReadonlyMap<number, Outage>,
): Iterable<Finding> {
  const served = shards.filter(({ group, inSync }) => inSync !== undefined && !outages.has(group));
  const few = served.filter(({ inSync }) => inSync!.replicas.length < inSync!.majority);
  for (const same of alike(
    few,
    ({ keyspace, inSync }) => `${keyspace} ${inSync!.replicas.toSorted().join()}`,
  ))
    yield {
      code: "below-majority",
      text: `${shardsIn(same)}: writes are stored by ${listOf(same[0].inSync!.replicas)} only, fewer than a majority of the replicas`,
      advice: `Bring the others back before a disk fails. \`kvorum keyspace alter ${same[0].keyspace} --min-in-sync majority\` refuses such writes.`,
    };
  const barred = served.flatMap((shard) =>
    shard.inSync!.barred.filter((node) => !shard.standby?.includes(node)).map((node) => ({ ...shard, node })),
  );
  for (const same of alike(barred, ({ keyspace, node }) => `${keyspace} ${node}`)) {
    const [{ node }] = same;
    const others = [...new Set(same.flatMap(({ inSync }) => inSync!.replicas))].sort();
    yield {
      code: "replica-left-out",
      text: `${shardsIn(same)}: ${node} is left out, as it cannot replicate with all of ${listOf(others)}`,
      advice: `Check the network between them, and the disk of ${node}. It is taken in again by itself.`,
    };
  }
}
