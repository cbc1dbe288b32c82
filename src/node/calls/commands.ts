/**
 * Turns a command into requests: validates it, finds the shards of its keys, and splits a multi-shard command
 * if the replies of its parts can be merged.
 */
import { envelopeProblem } from "../../api/envelope.ts";
import { KvorumError } from "../../core/errors.ts";
import type { GroupId } from "../../core/ids.ts";
import { databaseAt } from "../../core/keys/databases.ts";
import type { Ack } from "../../core/replication/machine.ts";
import { ACKS, isMerging, promisesOf } from "../../core/replication/replications.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import { MAX_OPERATION_BYTES } from "../../core/sizes.ts";
import { plural } from "../../core/text/plural.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import {
  type DatabaseCall,
  databaseKeysOf,
  databaseOfCall,
  type DatabaseWatch,
} from "../../data/engine/database-call.ts";
import { failureReply } from "../../data/engine/failures.ts";
import { slotOfEnvelope, unslotted } from "../../data/engine/sessions/slotted-keys.ts";
import { NOT_HERE } from "../../data/engine/state/ownership.ts";
import { refusalOf } from "../../data/merging/index.ts";
import { SEVERAL_KEYS } from "../../data/shard/per-key/refusals.ts";
import { type CallOptions } from "../api.ts";
import type { RoutingTable } from "../catalog/routing-table.ts";
import type { CatalogKeyspace } from "../catalog/state.ts";
import { areTogether, runsApart } from "./key-groups.ts";

/** One shard's part of a command, and where its keys stood among all keys. */
export interface Part {
  readonly group: GroupId;
  readonly call: DatabaseCall;
  readonly positions: readonly number[];
}

/** An envelope is for writes, and well formed. */
export function refuseEnvelope(access: "read" | "write", { envelope }: CallOptions): Failure | null {
  if (envelope === undefined) return null;
  if (access === "read")
    return failureReply("bad-request", "A read needs no session and no idempotency key.");
  const problem = envelopeProblem(unslotted(envelope));
  return problem === null ? null : failureReply("bad-request", problem);
}

export const SESSION_ACROSS_SHARDS = failureReply(
  "cross-shard",
  "A session belongs to one shard, and the keys of this command lie in several: send a command for each.",
);

const NO_TRANSACTIONS = failureReply(
  "contradiction",
  "Transactions need one order for all commands, which keyspaces that merge do not have: use a raft keyspace.",
);

/** Only writes wait for replicas, and only some protocols let them choose for which. */
function refuseAck(
  keyspace: CatalogKeyspace | undefined,
  access: "read" | "write",
  { ack }: CallOptions,
): Failure | null {
  if (ack === undefined || keyspace === undefined) return null;
  const { name, replication } = keyspace;
  if (promisesOf(replication).acks !== true)
    return failureReply(
      "contradiction",
      `'${name}' is a ${replication} keyspace: what its writes wait for cannot be chosen. Leave ack out.`,
    );
  if (access === "read") return failureReply("bad-request", "A read waits for no replica: leave ack out.");
  return ACKS.includes(ack) ? null : failureReply("bad-request", `ack is one of ${ACKS.join(", ")}.`);
}

/**
 * The acknowledgement level for a write that must survive the loss of its primary. Session and lock tokens
 * are command numbers, which would be issued again; and other shards rely on a transaction's steps.
 */
export function lastingAck(keyspace: CatalogKeyspace | undefined, asked: Ack | undefined): Ack | null {
  if (keyspace?.answer !== undefined) return "majority";
  if (keyspace?.ack === undefined) return null;
  // The leader has to know, to refuse it in a view without a majority. It adds what else the write needs.
  if (asked === "majority") return asked;
  return keyspace.ack === "majority" && asked !== "all" ? "majority" : "all";
}

/** Refuses a command, or call options, that contradict the guarantees of its keyspaces. */
export function refuseContradiction(
  table: RoutingTable,
  parts: readonly { readonly group: GroupId; readonly call: CommandCall }[],
  options: CallOptions,
): Failure | null {
  const { quorum } = options;
  for (const { group, call } of parts) {
    const keyspace = table.keyspaceOfGroup(group);
    if (keyspace === undefined) continue;
    const { replicas, replication } = keyspace;
    if (quorum !== undefined) {
      if (keyspace.quorum === null) return contradicts(keyspace, "only quorum keyspaces know R and W.");
      if (!Number.isInteger(quorum) || quorum < 1 || quorum > replicas)
        return contradicts(
          keyspace,
          `R and W are whole numbers from 1 to its ${plural(replicas, "replica")}, not ${quorum}.`,
        );
    }
    const unacknowledged = refuseAck(keyspace, call.spec.access, options);
    if (unacknowledged !== null) return unacknowledged;
    // Any other refusal by such a keyspace comes from its replica.
    if (parts.length > 1 && table.isPerKey(group)) return SEVERAL_KEYS;
    const refusal = isMerging(replication) ? refuseMerging(keyspace, call, options) : null;
    if (refusal !== null) return refusal;
  }
  return null;
}

const contradicts = ({ name, replication }: CatalogKeyspace, what: string): Failure =>
  failureReply("contradiction", `'${name}' is a ${replication} keyspace: ${what}`);

function refuseMerging(keyspace: CatalogKeyspace, call: CommandCall, options: CallOptions): Failure | null {
  if (options.envelope !== undefined)
    return contradicts(
      keyspace,
      "its replicas agree on no order, so nothing can be done exactly once there.",
    );
  if (options.consistency === "linearizable")
    return contradicts(keyspace, "its reads are not linearizable; ask without a consistency, or use raft.");
  return refusalOf(call);
}

/** Fast path: the group of a single-key command that cannot be refused; null if it needs the full check. */
export function groupOfOneKey(table: RoutingTable, call: DatabaseCall, options: CallOptions): GroupId | null {
  if (options.quorum !== undefined || options.ack !== undefined) return null;
  const keys = call.spec.keys(call.args);
  if (keys.length !== 1) return null;
  const key = call.args[keys[0]!]!;
  const keyspace = table.keyspaceOfKey(key, databaseOfCall(call));
  if (keyspace === undefined) return null;
  if (isMerging(keyspace.replication) && refuseMerging(keyspace, call, options) !== null) return null;
  return refuseTooLarge(keyspace, call, keys) === null ? table.groupOfKey(keyspace, key) : null;
}

/**
 * The parts of a command, one per shard; or the refusal. Null: it has to be one step, and so takes a
 * transaction.
 */
export function splitByShard(table: RoutingTable, call: DatabaseCall): readonly Part[] | Failure | null {
  const keys = call.spec.keys(call.args);
  if (keys.length === 0) return failureReply("bad-request", `'${call.spec.name}' names no key.`);
  const first = call.args[keys[0]!]!;
  const keyspace = table.keyspaceOfKey(first, databaseOfCall(call));
  if (keyspace === undefined) return NO_KEYSPACES;
  const tooLarge = refuseTooLarge(keyspace, call, keys);
  if (tooLarge !== null) return tooLarge;
  const group = table.groupOfKey(keyspace, first);
  if (keys.length === 1) return [{ group, call, positions: [0] }];

  const groups = keys.map((at) => table.groupOf(call.args[at]!, databaseAt(call.database, at)));
  if (groups.every((other) => other === group) && !runsApart(table, call))
    return [{ group, call, positions: keys.map((_, i) => i) }];
  if (call.spec.acrossShards === undefined) return null;
  const isAtomic = call.spec.access === "write" && groups.every((each) => table.takesNumberedWrites(each));
  return isAtomic ? null : partsByShard(call, (key, database) => table.groupOf(key, database));
}

/** For a command whose arguments are all keys. */
export function partsByShard(call: DatabaseCall, groupOf: RoutingTable["groupOf"]): readonly Part[] {
  const { spec, args } = call;
  const database = databaseOfCall(call);
  const byGroup = Map.groupBy([...args.keys()], (at) => groupOf(args[at]!, database));
  return [...byGroup].map(([group, positions]) => ({
    group,
    call: { spec, args: positions.map((at) => args[at]!), database },
    positions,
  }));
}

function refuseTooLarge(
  keyspace: CatalogKeyspace,
  { spec, args }: CommandCall,
  keys: readonly number[],
): Failure | null {
  const { maxKeyBytes, maxValueBytes } = keyspace.limits;
  for (const position of keys) {
    const { length } = args[position]!;
    if (length > maxKeyBytes) {
      return failureReply(
        "too-large",
        `A key has ${length} bytes; '${keyspace.name}' allows ${maxKeyBytes}.`,
        "Choose a shorter key.",
      );
    }
  }
  let total = 0;
  for (const { length } of args) {
    total += length;
    // A message is not stored, and has the limit of channels.
    if (length > maxValueBytes && spec.name !== ".publish") {
      return failureReply(
        "too-large",
        `A value has ${length} bytes; '${keyspace.name}' allows ${maxValueBytes}.`,
        `Split it, or raise the limit: kvorum keyspace alter ${keyspace.name} --max-value-bytes SIZE.`,
      );
    }
  }
  return total > MAX_OPERATION_BYTES ? tooMuch(total) : null;
}

const tooMuch = (bytes: number): Failure =>
  failureReply(
    "too-large",
    `The arguments have ${bytes} bytes together; ${MAX_OPERATION_BYTES} is the most.`,
    "Send them in several commands.",
  );

/**
 * Puts the replies of all parts together, as the command would have answered in one shard. The first error
 * wins.
 */
export function mergeReplies(
  call: CommandCall,
  parts: readonly Pick<Part, "positions">[],
  replies: readonly Reply[],
): Reply {
  const failure = replies.find((reply) => reply instanceof Failure);
  if (failure !== undefined) return failure;
  if (call.spec.acrossShards === "sum") {
    return replies.reduce<number>((sum, reply) => sum + Number(reply), 0);
  }
  const merged: Reply[] = [];
  parts.forEach((part, i) => {
    const reply = replies[i];
    if (!Array.isArray(reply))
      throw new KvorumError("internal", `'${call.spec.name}' did not answer an array`);
    part.positions.forEach((position, j) => (merged[position] = (reply as readonly Reply[])[j]!));
  });
  return merged;
}

/** The groups of a transaction in ascending order, or the refusal. */
export function groupsOfTransaction(
  table: RoutingTable,
  calls: readonly DatabaseCall[],
  watched: readonly DatabaseWatch[],
  options: CallOptions,
): readonly GroupId[] | Failure {
  if (table.catalog.keyspaces.length === 0) return NO_KEYSPACES;
  const groups = new Set(watched.map(({ key, database }) => table.groupOf(key, database)));
  let total = 0;
  let hasKeyless = false;
  for (const call of calls) {
    const keys = call.spec.keys(call.args);
    hasKeyless ||= keys.length === 0;
    for (const [keyspace, own] of byKeyspace(table, call, keys)) {
      const tooLarge = refuseTooLarge(keyspace, call, own);
      if (tooLarge !== null) return tooLarge;
      for (const at of own) groups.add(table.groupOfKey(keyspace, call.args[at]!));
    }
    for (const { length } of call.args) total += length;
  }
  if (total > MAX_OPERATION_BYTES) return tooMuch(total);
  if (groups.size === 0)
    return failureReply("bad-request", "A transaction needs at least one command with a key.");
  // An envelope stays with its shard when the keys have moved on.
  if (options.decider !== undefined) groups.add(options.decider);
  const sorted = [...groups].sort((a, b) => a - b);
  if (sorted.some((group) => table.merges(group))) return groups.size > 1 ? MERGING_SHARDS : NO_TRANSACTIONS;
  if (groups.size > 1 && sorted.some((group) => table.isPerKey(group))) return SEVERAL_KEYS;
  if (groups.size > 1 && sorted.some((group) => table.isExternal(group))) {
    if (!sorted.every((group) => table.isExternal(group))) return PARTLY_EXTERNAL;
    // The engine commits all of it in one step.
    const decider = options.decider ?? deciderOf(table, calls, sorted);
    return refuseAck(table.keyspaceOfGroup(decider), "write", options) ?? [decider];
  }
  if (groups.size > 1 && calls.some(({ spec }) => spec.task !== undefined)) {
    // A key group lies in two shards only while it moves.
    const staysBehind = options.envelope !== undefined && slotOfEnvelope(options.envelope) === null;
    const isMoving = !staysBehind && areTogether(table, [...calls.flatMap(databaseKeysOf), ...watched]);
    return isMoving ? NOT_HERE : SCRIPT_ACROSS_SHARDS;
  }
  const needsOneShard = hasKeyless || options.mode === "rehearsal";
  if (needsOneShard && (groups.size > 1 || calls.some((call) => runsApart(table, call))))
    return failureReply("cross-shard");
  const keyspaces = sorted.map((group) => table.keyspaceOfGroup(group)!);
  return (
    refuseAck(keyspaces.find(({ ack }) => ack !== undefined) ?? keyspaces[0], "write", options) ?? sorted
  );
}

function byKeyspace(
  table: RoutingTable,
  { args, database }: DatabaseCall,
  keys: readonly number[],
): Map<CatalogKeyspace, number[]> {
  const positions = Map.groupBy(keys, (at) => table.keyspaceOfKey(args[at]!, databaseAt(database, at))!);
  return positions;
}

/**
 * Picks the deciding shard, the same for every copy of a request because the envelope is remembered there.
 * Queues are preferred: the decider's keys are not held, and a queue's keys are contended.
 */
export function deciderOf(
  table: RoutingTable,
  calls: readonly DatabaseCall[],
  groups: readonly GroupId[],
): GroupId {
  const queue = calls.find(({ spec }) => spec.name.startsWith("queue."));
  return queue === undefined ? groups.at(-1)! : table.groupOf(queue.args[0]!, databaseOfCall(queue));
}

export const SCRIPT_ACROSS_SHARDS = failureReply(
  "cross-shard",
  "Keys in request don't hash to the same slot: a script or a SORT with patterns, or a transaction with one, runs in one shard.",
);

const MERGING_SHARDS = failureReply(
  "cross-shard",
  "Keys in request don't hash to the same slot, and keyspaces that merge have no transactions over several shards.",
);

const PARTLY_EXTERNAL = failureReply(
  "contradiction",
  "A transaction or a fenced write cannot have keys both in etcd and outside: etcd takes no part in a two-phase commit.",
);

export const NO_KEYSPACES = failureReply(
  "no-leader",
  "The cluster has no keyspaces yet: it is still starting.",
);
