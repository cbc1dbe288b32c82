/** What a keyspace does at its size limit. The names are those of Redis' `maxmemory-policy`. */

/** The positions are stored in the meta of shards. The order is that of Redis' error text. */
export const EVICTION_POLICIES = [
  "volatile-lru",
  "volatile-lfu",
  "volatile-random",
  "volatile-ttl",
  "allkeys-lru",
  "allkeys-lfu",
  "allkeys-random",
  "noeviction",
] as const;

export type EvictionPolicy = (typeof EVICTION_POLICIES)[number];

/** The cluster version from which keyspaces can have a size limit. */
export const EVICTION_VERSION = 5;

export const evictionPolicyNamed = (name: string): EvictionPolicy | undefined =>
  EVICTION_POLICIES.find((policy) => policy === name);

/** Whether only keys with a time to live are evicted. */
export const isVolatile = (policy: EvictionPolicy): boolean => policy.startsWith("volatile");

export const isByFrequency = (policy: EvictionPolicy): boolean => policy.endsWith("lfu");

/** Whether the policy has to know which keys are read. */
export const isByUse = (policy: EvictionPolicy): boolean => policy.endsWith("lru") || isByFrequency(policy);
