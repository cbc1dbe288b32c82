/**
 * The revision of a keyspace watch: one revision per shard, as a string that the application stores to
 * resume. The format is `first group | revision of shard 0 | revision of shard 1 | …`, each in base 36; the
 * group distinguishes a keyspace from a dropped one of the same name. The cluster's tag follows after a dot,
 * except for etcd, and in revisions that early releases have stored.
 */
import type { ShardInfo } from "../../api/keyspaces.ts";
import type { Topology } from "../../api/transport.ts";
import { KvorumError } from "../../core/errors.ts";
import { isExternal } from "../../core/replication/replications.ts";

const SEPARATOR = "-";
const TAG = /\.([0-9a-z]{1,7})$/;

export function encodeRevision(
  shards: readonly ShardInfo[],
  positions: readonly number[],
  cluster?: number,
): string {
  const text = [shards[0]!.group, ...positions].map((number) => number.toString(36)).join(SEPARATOR);
  return cluster === undefined ? text : `${text}.${cluster.toString(36)}`;
}

/** A keyspace in etcd has no tag, since its revisions are valid in every cluster that uses that etcd. */
export function clusterTagFor(topology: Topology | null, shards: readonly ShardInfo[]): number | undefined {
  const keyspace = topology?.keyspaces.find(({ shardList }) => shardList[0]?.group === shards[0]?.group);
  return keyspace !== undefined && isExternal(keyspace.replication) ? undefined : topology?.cluster;
}

/** Also false if the revision or the cluster has no tag. */
export function isOfAnotherCluster(revision: string, cluster: number | undefined): boolean {
  const tag = revision.includes(SEPARATOR) ? TAG.exec(revision)?.[1] : undefined;
  return tag !== undefined && cluster !== undefined && tag !== cluster.toString(36);
}

/** Whether the revision is of this keyspace, with more shards than the client has heard of. */
export function hasMoreShards(shards: readonly ShardInfo[], revision: string): boolean {
  const [group, ...positions] = revision.replace(TAG, "").split(SEPARATOR);
  return group === shards[0]!.group.toString(36) && positions.length > shards.length;
}

/**
 * Throws a definite `bad-request` if the text is not a revision of these shards. One from before the
 * keyspace grew from `homes` shards lacks the later ones, which are watched from their beginning.
 */
export function decodeRevision(
  shards: readonly ShardInfo[],
  revision: string,
  homes = shards.length,
): readonly number[] {
  const parts = revision.replace(TAG, "").split(SEPARATOR);
  const numbers = parts.map((part) =>
    /^[0-9a-z]{1,11}$/.test(part) ? Number.parseInt(part, 36) : Number.NaN,
  );
  const [group, ...positions] = numbers;
  if (
    group !== shards[0]!.group ||
    positions.length < homes ||
    positions.length > shards.length ||
    !positions.every(Number.isSafeInteger)
  )
    throw new KvorumError("bad-request", `"${revision}" is not a revision of this keyspace.`);
  return shards.map((_, i) => positions[i] ?? 0);
}
