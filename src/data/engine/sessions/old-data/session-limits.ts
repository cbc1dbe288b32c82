/** Before version 6, a shard limits the numbers of its sessions and idempotency keys. */
import { SINCE } from "../../../../core/versions.ts";
import type { ShardContext, ShardState } from "../../state/shard-state.ts";

/** Opening another evicts the one that would expire first. */
const MAX_SESSIONS = 10_000;
/** Further ones are refused until some have expired. */
const MAX_IDEMPOTENCY_KEYS = 100_000;

export const hasTooManySessions = ({ shard, clusterVersion }: ShardContext): boolean =>
  clusterVersion < SINCE.uncountedSessions && shard.sessions >= MAX_SESSIONS;

export const hasTooManyKeys = (shard: ShardState, clusterVersion: number): boolean =>
  clusterVersion < SINCE.uncountedSessions && shard.idempotencyKeys >= MAX_IDEMPOTENCY_KEYS;
