/**
 * The cluster versions from which stored data follows a rule (docs/internals/formats.md). A log entry or a catalog
 * command is applied under the version that it was written with, so a released row never changes.
 *
 * Code that sends or proposes may assume `OLDEST_PEER_VERSION`, unless it runs before a cluster has reached that
 * (node/catalog/floor.ts). It compares the cluster version with every later row.
 */
export const SINCE = {
  // Release 0.2.
  /** Every write of a field records it in the hash's header. */
  hashOrder: 4,
  /** `active`, `paxos`, `etcd`, placement by range, and further rules for conflicts. */
  keyspaceChoices: 4,
  /** A node's `mesh` counts. */
  mesh: 4,
  quarantine: 4,
  /** The scripts of the oldest entries know all commands up to this version. */
  scripts: 4,
  /** An intent that states no version has this one. */
  transactions: 4,
  /** A write does not replace a sibling that its client has not seen. */
  unseenSiblings: 4,
  wholeMergingRanges: 4,

  // Release 0.3.
  /** `.xadd-after`. */
  appendAfter: 5,
  /** `QUEUE.NEXT` and `QUEUE.ACKALL`. */
  combinedAcks: 5,
  /** Limits of cost apply to log entries. Reads outside the log are always limited. */
  costs: 5,
  /** The catalog has keyspaces for the databases other than 0, such as `_db1`. */
  databases: 5,
  /** Keyspaces can have a size limit. */
  eviction: 5,
  /** `.expiring`. */
  expiringCounts: 5,
  fieldExpiry: 5,
  gossipOptions: 5,
  /** Before, views shrink to a single member. */
  minInSync: 5,
  /** Command numbers go on above those of an earlier history. */
  newHistories: 5,
  /** A shard pops for its waiters. */
  offers: 5,
  /** Replicas are a target, and the planner moves them. */
  planner: 5,
  /** Prefixes are handed over in the log. */
  prefixes: 5,
  /** The tokens of sessions have a random part. */
  randomTokens: 5,
  /** The options and the behaviour of Redis 7.2 to 8. */
  redis8: 5,
  resharding: 5,
  /** A shard's time can be set back after a clock has leapt. */
  rewinding: 5,
  /** Scripts have a wider scope and higher limits. */
  scriptNeeds: 5,
  /** Transactions that conflict take turns. */
  turns: 5,
  /** Transactions that cover whole shards. */
  wholeShards: 5,

  // Release 0.4.
  /** `.advance`. */
  advance: 6,
  /** A blocked consumer gets the errors of a new one, as since Redis 7.2. */
  blockedStreamErrors: 6,
  /** A restore closes its keys, and can replace them. */
  closedRestores: 6,
  containedLeaps: 6,
  /** A declaration's `formerly` reaches the catalog. */
  formerProtocols: 6,
  grownRanges: 6,
  /** `.hcommit`. */
  hashCommit: 6,
  /** Size limits treat the keys of objects apart. */
  keptObjects: 6,
  /** The versions of several keys in one command. */
  keyVersions: 6,
  /** What a removal has seen does not return with a concurrent write. */
  lastingRemovals: 6,
  /** `.xadd-linked`. */
  linkedAppends: 6,
  /** The shards of a keyspace lend each other parts of its limit. */
  loans: 6,
  /** `.making-room`. */
  makingRoom: 6,
  pendingPromotions: 6,
  popPipelines: 6,
  /** A blocking pop that nobody competes with is not charged for the steps of a wait queue. */
  popsWithoutLine: 6,
  /** `.postpone`. */
  postponing: 6,
  /** The state store may have checksums. */
  recordChecksums: 6,
  /** The catalog has `removed`. */
  removedNodes: 6,
  /** A job that is replaced while active gets no further attempt. */
  replacedJobs: 6,
  /** `.expire` drops replies that may hold values, without a further write. */
  replyExpiry: 6,
  /** The servers of a directory can resume their keys after an outage. */
  resumedLeases: 6,
  /** `default` counts on above a dropped keyspace. */
  safeDrops: 6,
  /** The catalog has `sizes`. */
  sizes: 6,
  /** A record of the index by slot may list many keys. */
  slotPacks: 6,
  /** A reply that may be the only copy of its data is stored whatever its size. */
  takenData: 6,
  /** Merging keyspaces delete in pieces. */
  trim: 6,
  /** Only their lifetimes bound the numbers of sessions and idempotency keys. */
  uncountedSessions: 6,
  /** Before, `active` without `answer` means `first`. */
  uniformDefault: 6,

  // Release 0.5.
  /** The cluster chooses the number of shards, and transactions can hold whole shards whose slots are at rest. */
  autoSplit: 7,
  /** A shard remembers the keys whose elements it has just handed to waiting pops. */
  deliveries: 7,
  /** Short replies lie in the record of their session. */
  inlineReplies: 7,
  /** `.hrange`, by which served objects read their tables. */
  tables: 7,

  // Release 0.6.
  /** A keyspace of keys has one shard and no key groups, unless its owner names a number or `auto`. */
  splitsOnRequest: 8,
  /** In merging shards a new expiry keeps the dot of its write, and tombstones wait for all replicas. */
  stableTombstones: 8,
  /** `KEEP` and `LOST` of `DIRECTORY.RELEASE`. */
  keptStates: 8,
  /** The catalog marks nodes that do not answer. */
  downNodes: 8,
  /** A shard that resharding adds begins on the nodes of the shard that it takes keys from. */
  splitsInPlace: 8,
  /** Scripts list and count the keys of a shard whose slots have moved. */
  reshardedScans: 8,

  // Release 1.0.
  /** Of the former replicas of a group, the catalog lists only its founders. */
  departedFounders: 9,
  /** Directories have fencing tokens for command numbers above 2^40. */
  denseSerials: 9,
  /** `.acquire` and `.hload`, by which servers wake objects in one round trip. */
  waking: 9,
  /** Receipts and cursors of queues may name jobs from number 2^48 on. */
  longJobNumbers: 9,

  // Release 1.1.
  /** Commands in the log report a miscounted collection as damaged. */
  damagedCollections: 10,
  /** A restore can close keys by patterns, brings deleted objects back, and renews the tokens of directories. */
  matchedRestores: 10,

  // Release 1.2.
  /** A command in the log that meets a damaged collection is refused, and changes nothing. */
  refusedDamage: 11,
  /** A short script leaves no trace in the costs of its log entry, apart from its reply. */
  shortScripts: 11,

  // Release 1.3.
  /** Session tokens derive from the log time instead of the command number. */
  timedTokens: 12,

  // Release 2.0.
  /** QUEUE.NEXT may ask for no job. */
  nextWithoutJobs: 13,
  /** Dead jobs and parents hold their groups, replacements and scheduled runs wait, and attempts note their start. */
  heldGroups: 13,
  /** A script cannot list keys that may lie outside its shard, and no command in the log tells an idle time. */
  wholeAnswers: 13,
  /** `CLIENT LIST`, `KILL` and `UNBLOCK` ask all nodes. */
  allClients: 13,
  /** Replicas refuse an ambiguous cron expression or zone. Nodes refuse it before the log at any version. */
  unambiguousSchedules: 13,
  /** The same for a job's time in seconds. */
  timesInMilliseconds: 13,
  /** A script may hold only so much memory at one time. */
  heldMemory: 13,
  /** `RESTORE` reads both widths of a listpack's sizes, and `DUMP` writes none that a server would misread. */
  listpackWidths: 13,
  /** In merging shards an increment records the lifetime that it saw, and expires with it. */
  counterLifetimes: 13,
  /** One node orders the messages of all channels, and a shard's replicas pass on what its log publishes. */
  sequencedChannels: 13,
  /** The catalog closes the keys that a comparison has found damaged, and the scope of a script lists them. */
  closedDamage: 13,
  /** `quarantine-forget`. */
  forgottenCases: 13,
  /** The catalog tells whether a user has ever been deleted. */
  deletedUsers: 13,
  /** A restore that replaces a whole keyspace forgets the idempotency keys of the writes that it undoes. */
  undoneWrites: 13,
  /** A node that opens closed keys has the lists across objects checked. */
  checkedLists: 13,
  /** Large values are stored in slots. */
  valueSlots: 13,
  /** A new small hash keeps its fields in its header. */
  packedHashes: 13,
  /** `.bucket` and `.implicit`, by which busy servers own objects that have no entry in the directory. */
  buckets: 13,
} as const;
