/** The exports of `kvorum-client` on all platforms: everything except `connect`. */
export type {
  KeyspaceOptions,
  MergingOptions,
  EtcdOptions,
  OrderedOptions,
  PerKeyOptions,
} from "../client/schema/keyspace-options.ts";
export { ERRORS, type ErrorCode, KvorumError } from "../core/errors.ts";
export type { Siblings } from "../client/keyspaces/sibling-register.ts";
export type {
  CallDefaults,
  ConditionalWriteOptions,
  MergingReadOptions,
  MergingWriteOptions,
  ReadOptions,
  WriteOptions,
  Fence,
} from "../client/calls/options.ts";
export {
  type ClientOptions,
  type Database,
  type KeyspaceOf,
  type Keyspaces,
  openClient,
  type Transaction,
} from "../client/connect.ts";
export { BatchError, CompactedError, InvalidValueError, type ValueIssue } from "../client/errors.ts";
export {
  directories,
  type Directory,
  type ReportOptions,
  type RouteOptions,
} from "../client/directory/directory.ts";
export { NotMineError } from "../client/directory/errors.ts";
export type { ReleaseReason } from "../client/directory/holdings.ts";
export type { HotKeys, ServingStatus } from "../client/directory/member.ts";
export type { Ownership, ServeHandlers, ServeOptions } from "../client/directory/service.ts";
export type { Serving } from "../client/directory/serving.ts";
export type { DirectorySettings, ServerStatus } from "../api/types/directory/limits.ts";
export type {
  DirectoryInfo,
  DirectoryServer,
  Owner,
  Placement,
  ServerInfo,
} from "../api/types/directory/replies.ts";
export type { ClientRuntime } from "../client/driver.ts";
export type { Operation } from "../client/calls/operation.ts";
export type { BatchOptions, BatchResults } from "../client/keyspaces/batch.ts";
export type { CounterKeyspace, CounterOperations } from "../client/keyspaces/counter.ts";
export type { ElementOptions } from "../client/keyspaces/elements.ts";
export type { MapKeyspace, MapOperations } from "../client/keyspaces/map.ts";
export type {
  MergingCounterKeyspace,
  MergingMapKeyspace,
  MergingRegisterKeyspace,
  MergingScanOptions,
  MergingSetKeyspace,
} from "../client/keyspaces/merging.ts";
export type { PerKeyCounterKeyspace, PerKeyRegisterKeyspace } from "../client/keyspaces/per-key.ts";
export type {
  Entry,
  Expiry,
  RegisterKeyspace,
  RegisterOperations,
  Swap,
} from "../client/keyspaces/register.ts";
export type { EntryPage, KeyPage, PageOptions, ScanOptions } from "../client/keyspaces/scan.ts";
export type { SetKeyspace, SetOperations } from "../client/keyspaces/set.ts";
export type { UpdateOptions, Updater } from "../client/keyspaces/update.ts";
export type { Channel } from "../client/channels/channel.ts";
export {
  channel,
  type ChannelOf,
  type ChannelOptions,
  type ChannelOrder,
} from "../client/channels/declare.ts";
export type { ChannelEvent, SubscribeOptions, Subscription } from "../client/channels/subscription.ts";
export { election, ephemeral, lock } from "../client/locks/declare.ts";
export type { ElectionKeyspace, Leader, Leadership } from "../client/locks/election-keyspace.ts";
export type {
  EphemeralChange,
  EphemeralKeyspace,
  EphemeralOptions,
} from "../client/locks/ephemeral-keyspace.ts";
export type { LeaseOptions } from "../client/locks/leases.ts";
export type { Lock } from "../client/locks/lock.ts";
export type { AcquireOptions, LockKeyspace, LockState } from "../client/locks/lock-keyspace.ts";
export { LockedError } from "../client/locks/locked-error.ts";
export type { ReachOptions } from "../client/machine/reach.ts";
export type { ClientStatus, MachineOptions } from "../client/machine/machine.ts";
export type { Delivery } from "../client/machine/outcome.ts";
export { bigint, bytes, type Codec, json, text } from "../client/schema/codec.ts";
export { counter, map, register, set } from "../client/keyspaces/declare.ts";
export type {
  BigintCounter,
  Counter,
  MapOf,
  MergingBigintCounter,
  MergingCounter,
  MergingMapOf,
  MergingRegister,
  MergingSetOf,
  Opened,
  PerKeyBigintCounter,
  PerKeyCounter,
  PerKeyRegister,
  Register,
  SetOf,
} from "../client/schema/keyspaces.ts";
export { richJson } from "../client/schema/rich-json.ts";
export type { StandardSchema } from "../client/schema/standard-schema.ts";
export { max, min, type MonotonicKeyspace, type MonotonicOptions } from "../client/keyspaces/monotonic.ts";
export { ledger, type LedgerOf, type LedgerOptions } from "../client/ledger/declare.ts";
export type {
  ConsistencyProof,
  LedgerEntry,
  LedgerKeyspace,
  LedgerRange,
} from "../client/ledger/keyspace.ts";
export type { LedgerCondition, LedgerOperations } from "../client/ledger/operations.ts";
export { type Receipt, verifyReceipt } from "../client/ledger/receipts.ts";
export { TamperedError } from "../client/ledger/tampered-error.ts";
export type { HeadStore } from "../client/ledger/trusted-heads.ts";
export { type LedgerHead, verifyConsistency } from "../api/types/ledger/verify.ts";
export { list, type ListOf } from "../client/lists/declare.ts";
export type { ListKeyspace, MoveOptions, PopOptions } from "../client/lists/keyspace.ts";
export type { ListEnd, ListOperations, ListRange } from "../client/lists/operations.ts";
export { sortedSet, type SortedSetOf } from "../client/sorted-sets/declare.ts";
export type { MergingSortedSetKeyspace } from "../client/sorted-sets/merging.ts";
export type { SortedSetKeyspace } from "../client/sorted-sets/keyspace.ts";
export type {
  ScoreCondition,
  Scored,
  ScoreOrder,
  ScoreQuery,
  ScoreRange,
  SortedSetOperations,
  TextQuery,
  TextRange,
  Weighting,
} from "../client/sorted-sets/operations.ts";
export type { Area, Nearby } from "../client/sorted-sets/places.ts";
export type { Place } from "../api/types/sorted-set/calls.ts";
export type { Combination } from "../api/types/set/combining.ts";
export { stream, type StreamOf } from "../client/streams/declare.ts";
export type { FollowOptions, StreamKeyspace, StreamStart, StreamTake } from "../client/streams/keyspace.ts";
export type {
  AppendOptions,
  Claimed,
  GroupMember,
  Retention,
  StreamClaim,
  StreamEntry,
  StreamOperations,
  StreamQuery,
  StreamRange,
} from "../client/streams/operations.ts";
export type { PendingEntry, StreamGroup } from "../api/types/stream/replies.ts";
export type { TransactionOptions } from "../client/transactions/transact.ts";
export type * from "../api/transport.ts";
export type { Change, Watch, WatchOptions } from "../client/watch/watch.ts";
export type {
  FailOptions,
  JobOptions,
  JobSettings,
  NewJob,
  QueueLimits,
  ScheduleOptions,
} from "../api/types/queue/calls.ts";
export type { JobState } from "../api/types/queue/limits.ts";
export type {
  Child,
  Enqueued,
  JobInfo,
  JobPage,
  QueueStats,
  ScheduleInfo,
} from "../api/types/queue/replies.ts";
export type { ConsumeOptions, Consumer } from "../client/queues/consumer.ts";
export { queue, type QueueOf, type QueueOptions } from "../client/queues/declare.ts";
export type { QueueInTransaction } from "../client/queues/enqueue.ts";
export type { Job, JobHandler, JobOutcome } from "../client/queues/job.ts";
export type { ListOptions, QueueKeyspace, ResultOptions } from "../client/queues/keyspace.ts";
export { context } from "../objects/classes/context.ts";
export type { CallContext, Identity } from "../objects/state/calls/call-context.ts";
export type { ClassOptions } from "../objects/classes/definition.ts";
export { MethodError } from "../objects/state/errors.ts";
export { plainCopy } from "../objects/classes/plain-copy.ts";
export { PublicError } from "../objects/classes/public-error.ts";
export {
  type ListTable,
  table,
  type Table,
  type TableEntry,
  type TableOptions,
  type TableRange,
  type TableRows,
} from "../objects/classes/table.ts";
export type { TablePage } from "../objects/classes/page.ts";
export type { Calls, DeepReadonly, Listed, ObjectClass, StateOf } from "../objects/classes/types.ts";
export type { Copy } from "../objects/replicated/copy.ts";
export { replicated, type ReplicatedOf, type ReplicatedOptions } from "../objects/replicated/declare.ts";
export type { OpenOptions, ReplicatedKeyspace } from "../objects/replicated/keyspace.ts";
export { served, type ServedOf, type ServedOptions } from "../objects/served/declare.ts";
export type { ServedCallOptions, ServedKeyspace, ServedObject } from "../objects/served/keyspace.ts";
export { ObjectError } from "../objects/served/base/object-error.ts";
export type { ObjectServerOptions } from "../objects/served/options.ts";
export { type Messages, type ServedContext, servedContext } from "../objects/served/context.ts";
export type { BackgroundWork } from "../objects/served/schedule/work-draft.ts";
export type { ListEntry } from "../objects/classes/listed.ts";
export type { EndedWork } from "../objects/served/timers/table.ts";
export type { MessageRefusal, RefusedMessage, SendOptions } from "../objects/served/messaging/draft.ts";
export type { TimerInfo, TimerOptions, Timers } from "../objects/served/timers/draft.ts";
export type { TracedCall, TracedEnd } from "../objects/classes/telemetry/trace.ts";
export type { UpgradeReport } from "../objects/classes/upgrade.ts";
export type { ObjectServer } from "../objects/served/server.ts";
export type { WebSocketLike } from "../objects/served/owner/socket-connection.ts";
export type { ObjectSocket } from "../objects/served/base/socket.ts";
export type { LiveStatus } from "../client/watch/status.ts";
