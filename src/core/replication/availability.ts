/**
 * Durability and availability guarantees: on how many disks an acknowledged write is, and when a shard must
 * serve. These are two columns of the README's table, derived from the rows in replications.ts. The simulator
 * checks every protocol against them during faults.
 */
import type { NodeId } from "../ids.ts";
import { majorityOf, minInSyncOf, promisedDisks } from "./in-sync.ts";
import type { Ack } from "./machine.ts";
import { quorumsOf } from "./quorum-sets.ts";
import { promisesOf, type ReplicationChoice } from "./replications.ts";

export interface ShardSpec {
  /** `replicas`: the number that the keyspace wants, if the shard may have another. */
  readonly choice: ReplicationChoice & { readonly replicas?: number };
  /** The configured replicas, whether up or not. */
  readonly replicas: readonly NodeId[];
  /** Under views: among any `enough` of these members, one has every acknowledged write. */
  readonly lastView?: { readonly basis: readonly NodeId[]; readonly enough: number } | undefined;
}

const wantedBy = ({ choice, replicas }: ShardSpec): Parameters<typeof quorumsOf>[0] => ({
  quorum: choice.quorum,
  replicas: choice.replicas ?? replicas.length,
});

/**
 * The fewest disks that have a write when it is acknowledged, whatever has failed. `ack`: what the write asks
 * for. `count`: how many replicas count, where some are being added or dropped.
 */
export function fewestDisks(shard: ShardSpec, ack?: Ack, count = shard.replicas.length): number {
  const { choice } = shard;
  switch (promisesOf(choice.replication).needs) {
    case "majority":
      return majorityOf(count);
    case "view":
      return promisedDisks(choice, count, ack);
    case "quorum":
      return quorumsOf(wantedBy(shard), count).w;
    case "one":
    case "engine":
      return 1;
  }
}

/** Which nodes work, and which of them reach each other. */
export interface Connectivity {
  readonly up: readonly NodeId[];
  /** In both directions. A node reaches itself. */
  linked(a: NodeId, b: NodeId): boolean;
  /** The node leads the system group, or reaches the node that does. */
  reachesSystemLeader(node: NodeId): boolean;
  /** The node has reached the system leader since its process started, and so knows the keyspaces. */
  knowsCatalog(node: NodeId): boolean;
}

export type Access = "read" | "write";

/**
 * Whether some node has to serve such requests, once these circumstances have lasted for a few seconds. A
 * shard may well serve in worse ones.
 */
export function mustServe(shard: ShardSpec, access: Access, world: Connectivity): boolean {
  const { choice, replicas, lastView } = shard;
  const up = replicas.filter((node) => world.up.includes(node));
  const majority = majorityOf(replicas.length);
  switch (promisesOf(choice.replication).needs) {
    case "majority":
      return hasLinkedSet(up.filter(world.knowsCatalog), majority, world);
    case "view": {
      const fewest = minInSyncOf(choice, replicas.length);
      const leased = up.filter(world.reachesSystemLeader);
      // A majority always includes a replica that has everything. Fewer can only go on from the last view.
      if (fewest >= majority || lastView === undefined) return hasLinkedSet(leased, fewest, world);
      const current = leased.filter((node) => lastView.basis.includes(node));
      return hasLinkedSet(current, Math.max(fewest, lastView.enough), world);
    }
    case "quorum": {
      const { r, w } = quorumsOf(wantedBy(shard), replicas.length);
      const { sloppy } = choice.quorum!;
      return access === "read" ? hasLinkedSet(up, r, world) : hasLinkedSet(sloppy ? world.up : up, w, world);
    }
    case "one":
      return up.length > 0;
    case "engine":
      return false;
  }
}

/** Whether `size` of the nodes all reach each other. */
export function hasLinkedSet(
  nodes: readonly NodeId[],
  size: number,
  links: Pick<Connectivity, "linked">,
): boolean {
  if (size <= 0) return true;
  return nodes.some((first, at) => {
    const rest = nodes.slice(at + 1).filter((other) => links.linked(first, other));
    return rest.length >= size - 1 && hasLinkedSet(rest, size - 1, links);
  });
}
