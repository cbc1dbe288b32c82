/**
 * Which keys count as together. In a keyspace that the cluster may split, that goes by key groups and not by
 * shards, so that nothing stops working at a split (src/data/shard/ranges/SPEC.md).
 */
import type { GroupId } from "../../core/ids.ts";
import type { DatabaseKey } from "../../core/keys/databases.ts";
import { keyGroupOf } from "../../core/placement/hash-slot.ts";
import type { CommandSpec } from "../../data/engine/contract.ts";
import { type DatabaseCall, databaseKeysOf } from "../../data/engine/database-call.ts";
import type { RoutingTable } from "../catalog/routing-table.ts";

const COPYING: ReadonlySet<string> = new Set(["rename", "renamenx", "copy", "zrangestore"]);

/** Whether these keys are of one key group, or else in one shard. */
export function areTogether(table: RoutingTable, keys: readonly DatabaseKey[]): boolean {
  if (keys.length < 2) return true;
  const placeOf = ({ key, database }: DatabaseKey): string | GroupId => {
    const keyspace = table.keyspaceOfKey(key, database)!;
    return keyspace.hasKeyGroups ? `${keyspace.name} ${keyGroupOf(key)}` : table.groupOfKey(keyspace, key);
  };
  const first = placeOf(keys[0]!);
  return keys.every((each) => placeOf(each) === first);
}

/** Across shards the command carries whole values from one to another, and so has lower limits. */
export const carriesValues = ({ name, cost, apart }: CommandSpec): boolean =>
  apart !== undefined && (cost.work === "operands" || COPYING.has(name));

/** Whether the command runs as if across shards, with the limits of that, wherever its keys are now. */
export const runsApart = (table: RoutingTable, call: DatabaseCall): boolean =>
  carriesValues(call.spec) && !areTogether(table, databaseKeysOf(call));
