/**
 * One request of the typed client, in the form in which nodes forward requests to each other. It carries what
 * RESP commands cannot: the shard it is meant for, its deadline, the consistency of a read, the envelope of a
 * session.
 */
import type { ShardRequest } from "../../api/request.ts";
import type { CatalogState } from "../../api/transport.ts";
import type { GroupId, NodeId } from "../../core/ids.ts";
import { SEEN_ELSEWHERE } from "../../core/replication/seen.ts";
import { Failure } from "../../core/reply.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import { callIn } from "../../data/engine/database-call.ts";
import { failureReply, wrongArity } from "../../data/engine/failures.ts";
import { callsOf, type Operation } from "../../data/engine/log/batch.ts";
import { callOfWrongArity } from "../../data/shard/batch-codec.ts";
import { isAllOrNothing } from "../../data/shard/transactions/perform.ts";
import type { CallOptions, KvorumNode, ReplyCallback } from "../api.ts";

export type ClientRequest = ShardRequest<Operation>;

/** Caps the timeout that a client may request. */
const MAX_TIMEOUT_MS = 600_000;

/**
 * Calls back exactly once, possibly before returning. The endpoint must have checked authorization.
 * `isDirect`: as in `CallOptions`.
 */
export function runClientRequest(
  node: KvorumNode,
  request: ClientRequest,
  done: ReplyCallback,
  isDirect = true,
): void {
  const { group, operation, timeout, consistency, atLeast, maxStaleness, quorum, ack } = request;
  const refusal = refuseArity(request) ?? refuse(node, request);
  if (refusal !== null) {
    refuseUnlessBehind(node, request, refusal, done);
    return;
  }
  const { envelope } = operation;
  const options: { -readonly [Name in keyof CallOptions]: CallOptions[Name] } = {
    consistency,
    atLeast,
    decider: group,
    isDirect,
    traceparent: request.traceparent,
    timeout: Math.min(timeout, MAX_TIMEOUT_MS),
  };
  if (envelope !== undefined) options.envelope = envelope;
  if (maxStaleness !== null) options.maxStaleness = maxStaleness;
  if (quorum !== null) options.quorum = quorum;
  if (ack !== null) options.ack = ack;
  if (operation.kind === "transaction") {
    const { mode } = operation;
    const calls = operation.calls.map((call) => callIn(0, call));
    const watched = operation.watched.map(({ key, version }) => ({ key, version, database: 0 }));
    node.transaction(calls, watched, { ...options, ...(mode && { mode }) }, done);
  } else if (firstKey(operation) === undefined) executeOn(node, group, operation, options, done);
  else node.execute(callIn(0, operation), options, done);
}

/** A client may have heard of a keyspace's first resharding before this node. */
function executeOn(
  node: KvorumNode,
  group: GroupId,
  call: CommandCall,
  options: CallOptions,
  done: ReplyCallback,
): void {
  if (call.spec.name !== ".range-revisions") return node.executeOn(group, call, options, done);
  return node.executeOn(group, call, options, (reply, seen) => {
    if (!(reply instanceof Failure) || reply.code !== "contradiction") done(reply, seen);
    else
      node.catalog.catchUp((behind) =>
        behind === null ? node.executeOn(group, call, options, done) : done(behind, null),
      );
  });
}

/** A stale catalog takes the keys of a new keyspace for those of `default`, and refuses them for wrong reasons. */
export function refuseUnlessBehind(
  node: KvorumNode,
  request: ClientRequest,
  refusal: Failure,
  done: ReplyCallback,
): void {
  const missing = missingGroup(node, [request.group, ...(request.otherGroups ?? [])]);
  if (missing === undefined || refusal.code === "no-leader") done(refusal, null);
  else node.catalog.confirmMissing(missing, (behind) => done(behind ?? refusal, null));
}

const missingGroup = (node: KvorumNode, groups: readonly GroupId[]): GroupId | undefined =>
  groups.find((group) => node.catalog.lacks(group));

/**
 * The node that the client should ask next time: the leader, or null if none is known. A node without a
 * replica of the shard may know no leader, and then names a replica that has just served a request; otherwise
 * the client would keep using this node.
 */
export const nextToAsk = (node: KvorumNode, group: GroupId): NodeId | null =>
  node.leaderOf(group) ?? node.redirect(group);

/** For a topology. `version` is that of the node's status. */
export const catalogStateOf = (version: number | undefined, isCurrent: boolean): CatalogState | undefined =>
  version === undefined ? undefined : { version, isCurrent };

/**
 * Checked first: with a wrong arity the keys cannot be determined, and no replica could decode the log entry.
 */
export function refuseArity({ operation }: ClientRequest): Failure | null {
  const wrong = callOfWrongArity(operation);
  return wrong === undefined ? null : wrongArity(wrong.spec.name);
}

function refuse(node: KvorumNode, request: ClientRequest): Failure | null {
  const { group, operation, write, otherGroups } = request;
  if (request.atLeast === SEEN_ELSEWHERE)
    return failureReply(
      "contradiction",
      "The keyspace was resharded, which this client cannot follow. Upgrade the library.",
    );
  const calls = callsOf(operation);
  const hidden = calls.find(({ spec }) => !spec.forClients);
  if (hidden !== undefined) return failureReply("bad-request", `'${hidden.spec.name}' is not for clients.`);
  if (operation.kind === "transaction" && operation.step !== undefined)
    return failureReply("bad-request", "Steps of two-phase commit are not for clients.");
  if (operation.serial !== undefined)
    return failureReply("bad-request", "Sessions of nodes are not for clients.");
  const writes = operation.kind === "transaction" || operation.spec.access === "write";
  if (writes !== write)
    return failureReply("bad-request", "The request says of itself wrongly whether it writes.");
  if (operation.kind === "transaction" && calls.some(({ spec }) => spec.name === ".range-scan"))
    return failureReply("bad-request", "A scan cannot be part of a transaction.");
  // A session's token means something in its own shard only: nothing may be done in another one by mistake.
  const keys = operation.kind === "transaction" ? operation.watched.map(({ key }) => key) : [];
  for (const call of calls) {
    const key = firstKey(call);
    if (key !== undefined) keys.push(key);
  }
  const isElsewhere = (key: Uint8Array): boolean =>
    node.groupOfKey(key, 0) !== group && !mayHaveMoved(node, key, group);
  // Of a transaction the group only decides; a batch lies there whole.
  const maySpan = operation.kind === "transaction" && isAllOrNothing(operation);
  // Without a key only the group can be checked; the system group takes no client commands.
  const isWrong =
    keys.length === 0
      ? !node.shards().some((shard) => shard.group === group)
      : maySpan
        ? keys.every(isElsewhere)
        : keys.some(isElsewhere);
  if (!isWrong && (otherGroups === undefined || missingGroup(node, otherGroups) === undefined)) return null;
  // An old catalog misroutes keys of a newer keyspace, and a client that believed it would abandon its
  // session.
  const { obstacle } = node.status();
  return obstacle?.problem === "starting" || obstacle?.problem === "damaged"
    ? failureReply("no-leader", `The node is not ready: ${obstacle.reason}.`)
    : failureReply("wrong-shard");
}

/** Within a keyspace whose keys move any shard will do: the node finds the key. */
function mayHaveMoved(node: KvorumNode, key: Uint8Array, group: GroupId): boolean {
  const keyspace = node.keyspaceSpec(key, 0);
  return (
    keyspace?.layout !== undefined &&
    node.shards().some((shard) => shard.group === group && shard.keyspace === keyspace.name)
  );
}

function firstKey({ spec, args }: CommandCall): Uint8Array | undefined {
  const position = spec.keys(args)[0];
  return position === undefined ? undefined : args[position];
}
