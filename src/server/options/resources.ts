/** Options that limit a node's use of memory and disk. */
import { z } from "zod";
import { DEFAULT_NODE_LIMITS } from "../../node/options.ts";
import { DEFAULT_OPTIONS as DEFAULT_RESP_OPTIONS } from "./resp-limits.ts";
import { KIB, MIB, duration, count, byteCount } from "./kinds.ts";

export const limits = z.strictObject({
  requestTimeout: duration(
    5_000,
    10,
    3_600_000,
    "How long a request may take before it fails with `timeout` (indefinite) or `no-leader` (definite). Time in line behind work that advances does not count.",
  ),
  memoryBytes: byteCount(
    0,
    0,
    "Memory of all processes of the node, by which caches and buffers that are not set are sized; 0: the container's limit, if any.",
  ),
  maxConnections: count(
    DEFAULT_RESP_OPTIONS.maxConnections,
    1,
    1_000_000,
    "connections",
    "Simultaneous connections on the RESP port. Further ones get an error and are closed. The limit on file descriptors may lower it.",
  ),
  maxInFlight: count(
    DEFAULT_NODE_LIMITS.maxInFlight,
    1,
    10_000_000,
    "requests",
    "Requests in flight at this node. Further ones are refused with `overloaded`.",
  ),
  maxPipelinedCommands: count(
    DEFAULT_RESP_OPTIONS.maxPipelinedCommands,
    1,
    1_000_000,
    "commands",
    "Unanswered commands of one client at which the node stops reading from it.",
  ),
  maxPipelinedBytes: byteCount(
    DEFAULT_RESP_OPTIONS.maxPipelinedBytes,
    64 * KIB,
    "Unanswered requests and unsent replies of one client at which the node stops reading from it.",
  ),
  maxCommandBytes: byteCount(
    DEFAULT_RESP_OPTIONS.maxCommandBytes,
    64 * KIB,
    "Largest command with all its arguments, and largest transaction queued by MULTI.",
  ),
  maxOutputBytes: byteCount(
    DEFAULT_RESP_OPTIONS.maxOutputBytes,
    64 * KIB,
    "Unsent replies at which a client is disconnected.",
  ),
  maxSubscriberBytes: byteCount(
    DEFAULT_RESP_OPTIONS.maxSubscriberBytes,
    64 * KIB,
    "Unsent messages beyond which a subscriber to channels is disconnected by the next one. One that reads in time does not get there.",
  ),
  maxBufferedBytes: byteCount(
    DEFAULT_RESP_OPTIONS.maxBufferedBytes,
    1 * MIB,
    "Buffers of all clients together. Beyond it, the client with the largest buffer is disconnected. Large uploads and replies wait or are refused sooner.",
  ),
  maxUnsyncedBytes: byteCount(
    DEFAULT_NODE_LIMITS.maxUnsyncedBytes,
    1 * MIB,
    "Log that is not yet durable. Beyond it, writes are refused with `overloaded`.",
  ),
  maxOverlayBytes: byteCount(
    DEFAULT_NODE_LIMITS.maxOverlayBytes,
    1 * MIB,
    "Applied state that has not yet been written to the store. Beyond it, writes are refused with `overloaded`.",
  ),
  recordIndexBytes: byteCount(
    DEFAULT_NODE_LIMITS.recordIndexBytes,
    0,
    "Memory for each of two indexes that speed up writes: of keys (16–32 bytes each), and of value files.",
  ),
  recordCacheBytes: byteCount(
    DEFAULT_NODE_LIMITS.recordCacheBytes,
    0,
    "Memory for records that were read or written lately, taken as it is needed. The default holds 1.3 million keys with values of 100 bytes.",
  ),
  maxShards: count(
    DEFAULT_NODE_LIMITS.maxShards,
    1,
    100_000,
    "shards",
    "Shards of which a node may hold a replica. A keyspace that would exceed it is refused. `kvorum settings` overrides it.",
  ),
  maxWatches: count(
    DEFAULT_NODE_LIMITS.maxWatches,
    1,
    1_000_000,
    "watches",
    "Watched shards, counted once per watcher. Further ones are refused with `overloaded`.",
  ),
  maxSubscriptions: count(
    DEFAULT_NODE_LIMITS.maxSubscriptions,
    1,
    10_000_000,
    "subscriptions",
    "Subscriptions to channels and patterns, of all clients of this node. Further ones are refused with `overloaded`.",
  ),
  watchHistoryBytes: byteCount(
    DEFAULT_NODE_LIMITS.watchHistoryBytes,
    4 * KIB,
    "Memory for the latest changes of one shard, from which a watch can resume.",
  ),
  watchTotalBytes: byteCount(
    DEFAULT_NODE_LIMITS.watchTotalBytes,
    1 * MIB,
    "The same for all shards of the node together: with many shards, each remembers less. Keyspace notifications that wait for their turn may take as much again.",
  ),
  watchHistoryChanges: count(
    DEFAULT_NODE_LIMITS.watchHistoryChanges,
    1,
    10_000_000,
    "changes",
    "Changes of one shard that are remembered at most.",
  ),
  idleTimeout: duration(
    DEFAULT_RESP_OPTIONS.idleTimeout,
    0,
    86_400_000,
    "Idle time after which a Redis client is disconnected; 0: never.",
  ),
});

export const storage = z.strictObject({
  logSegmentBytes: byteCount(
    DEFAULT_NODE_LIMITS.logSegmentBytes,
    1 * MIB,
    "Size of one segment file of the write-ahead log.",
  ),
  logRetainBytes: byteCount(
    DEFAULT_NODE_LIMITS.logRetainBytes,
    4 * MIB,
    "Size of the node's log at which the oldest segments are freed.",
  ),
  compactAtBytes: byteCount(
    DEFAULT_NODE_LIMITS.compactAtBytes,
    64 * KIB,
    "Size of a shard's log at which entries that every replica has are compacted.",
  ),
  compactForcedAtBytes: byteCount(
    DEFAULT_NODE_LIMITS.compactForcedAtBytes,
    64 * KIB,
    "Size of a shard's log at which entries are compacted even if a replica still lacks them; it then gets a snapshot. " +
      "Meanwhile the log may grow up to four times as large, so that one snapshot is enough.",
  ),
  compactAfter: duration(
    DEFAULT_NODE_LIMITS.compactAfter,
    0,
    86_400_000,
    "Age from which new writes displace the entries of a shorter log too, while all nodes are up. 0: only size counts.",
  ),
  snapshotChunkBytes: byteCount(
    DEFAULT_NODE_LIMITS.snapshotChunkBytes,
    4 * KIB,
    "Part of a snapshot that is sent in one message.",
  ),
  valueFileBytes: byteCount(
    DEFAULT_NODE_LIMITS.valueFileBytes,
    4 * KIB,
    "Larger values get uncompressed files; some strings, from 1/32 of it.",
  ),
});
