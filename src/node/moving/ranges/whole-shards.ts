/** Names the shards of a keyspace for commands that hold all of them (src/data/shard/transactions/whole-shards.ts). */
import type { KeyspaceSpec } from "../../../api/keyspaces.ts";
import { binaryBytes } from "../../../core/bytes.ts";
import { databaseAt } from "../../../core/keys/databases.ts";
import { hasStep, shardOfKey } from "../../../core/placement/layout.ts";
import type { DatabaseCall } from "../../../data/engine/database-call.ts";
import { ANY_PREFIXES } from "../../../data/engine/state/prefixes.ts";
import { holdsWholeShard } from "../../../data/engine/transactions/holds.ts";
import type { RoutingTable } from "../../catalog/routing-table.ts";
import { DEFAULT_KEYSPACE } from "../../catalog/state.ts";

export const isMoving = ({ layout }: KeyspaceSpec): boolean => layout !== undefined && hasStep(layout);

/**
 * Two arguments for each shard: a key that is routed to it, and what is expected of it. While keys move, one shard
 * stands for all, until `forPresentShards` names them.
 */
export function argumentsForShards(
  keyspace: KeyspaceSpec,
  expected = ANY_PREFIXES + (keyspace.layout?.step ?? ""),
): Uint8Array[] {
  const { name, shards } = keyspace;
  const found = new Map<number, Uint8Array>();
  for (let number = 0; found.size < (isMoving(keyspace) ? 1 : shards); number++) {
    const key = binaryBytes(name === DEFAULT_KEYSPACE ? String(number) : `${name}:${number}`);
    found.set(shardOfKey(keyspace, key), key);
  }
  return [...found.values()].flatMap((key) => [key, binaryBytes(expected)]);
}

/** A flush advances the step of a layout and keeps its shards, which would refuse the earlier step for ever. */
const restsWith = (keyspace: KeyspaceSpec, shards: number): boolean =>
  keyspace.name !== DEFAULT_KEYSPACE &&
  keyspace.layout?.bySlot === true &&
  !isMoving(keyspace) &&
  keyspace.shards === shards;

/** The call with the shards that the cluster has split since it was made. Null: it has to wait for a split. */
export function forPresentShards(table: RoutingTable, call: DatabaseCall): DatabaseCall | null {
  if (!holdsWholeShard(call)) return call;
  const placed = call.args.map((arg, at) => ({ arg, database: databaseAt(call.database, at), at }));
  const byKeyspace = Map.groupBy(placed, ({ at, database }) =>
    table.keyspaceOfKey(call.args[at - (at % 2)]!, database),
  );
  if ([...byKeyspace.keys()].some((keyspace) => keyspace?.hasKeyGroups !== undefined && isMoving(keyspace)))
    return null;
  const present = [...byKeyspace].flatMap(([keyspace, given]) =>
    keyspace !== undefined && (keyspace.hasKeyGroups !== undefined || restsWith(keyspace, given.length / 2))
      ? argumentsForShards(keyspace).map((arg) => ({ arg, database: 0 }))
      : given,
  );
  return {
    spec: call.spec,
    args: present.map(({ arg }) => arg),
    database: present.map(({ database }) => database),
  };
}
