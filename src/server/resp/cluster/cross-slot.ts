/**
 * CROSSSLOT errors: as with Redis Cluster, cluster-aware clients expect that no atomic operation spans
 * shards.
 */
import type { DatabaseKey } from "../../../core/keys/databases.ts";
import { keyGroupOf } from "../../../core/placement/hash-slot.ts";
import type { Failure } from "../../../core/reply.ts";
import type { Args } from "../../../data/engine/contract.ts";
import { databaseKeysOf } from "../../../data/engine/database-call.ts";
import { failureReply } from "../../../data/engine/failures.ts";
import { type Command, type Session, dataCall } from "../session.ts";
import type { Transaction, WatchedKeys } from "../transaction.ts";

type Client = Pick<Session, "cluster" | "server">;

const CROSS_SLOT = failureReply(
  "cross-shard",
  "Keys in request don't hash to the same slot: only connections that are not redirected take keys of several shards together.",
);

export function crossSlotOfCommand(
  client: Client,
  command: Command,
  args: Args,
  database: number,
): Failure | null {
  if (client.cluster === null || command.kind !== "data" || command.spec.acrossShards !== undefined)
    return null;
  const keys = databaseKeysOf(dataCall(command, args, database));
  if (keys.length < 2) return null;
  const refusal = crossSlot(client, keys);
  // A malformed command gets its own error, wherever its keys are.
  return refusal === null ? null : (command.spec.validate?.(args) ?? refusal);
}

export const crossSlotOfTransaction = (
  client: Client,
  transaction: Transaction,
  watches: WatchedKeys,
): Failure | null => (client.cluster === null ? null : crossSlot(client, transaction.keys(watches)));

function crossSlot({ server: { node } }: Client, keys: readonly DatabaseKey[]): Failure | null {
  const placeOf = ({ key, database }: DatabaseKey): unknown => {
    const keyspace = node.keyspaceSpec(key, database);
    if (keyspace?.hasKeyGroups) return `${keyspace.name} ${keyGroupOf(key)}`;
    // Any other keyspace whose keys move counts as one shard: the client cannot know which of them are together.
    return keyspace?.layout ?? node.groupOfKey(key, database);
  };
  return new Set(keys.map(placeOf)).size > 1 ? CROSS_SLOT : null;
}
