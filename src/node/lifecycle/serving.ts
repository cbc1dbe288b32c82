/**
 * Connects requests and watches, which exist before the storage is open and outlive it, to whatever runs at
 * the moment.
 */
import type { ErrorCode } from "../../core/errors.ts";
import type { GroupId } from "../../core/ids.ts";
import type { World } from "../../core/world.ts";
import type { History } from "../../data/engine/history.ts";
import { committedVersion, DEFAULT_KEYSPACE } from "../catalog/state.ts";
import { requiredVersionOf, refuseUnsupported } from "../catalog/upgrade.ts";
import type { NodeState } from "./node-state.ts";
import type { NodeOptions } from "../options.ts";
import type { PrefixRouting } from "../prefixes/routing.ts";
import type { Requests, RequestsHost } from "../requests/requests.ts";
import { Watches } from "../requests/watches.ts";
import { ShardApplier } from "../shard-applier.ts";

export function requestsHost(
  world: World,
  options: NodeOptions,
  state: Readonly<NodeState>,
  lost: () => string | null,
  prefixes: PrefixRouting,
): RequestsHost {
  const ownVersion = committedVersion(options.addresses);
  return {
    clock: world.clock,
    requestTimeout: options.requestTimeout,
    maxInFlight: options.limits.maxInFlight,
    tracer: options.tracer,
    refuseUnsupported: (operation, shards) => {
      const { catalog, clusterVersion } = state.table;
      const requirement =
        clusterVersion >= ownVersion ? null : requiredVersionOf(operation, shards, clusterVersion);
      if (requirement === null) return state.running!.administration.announced.refuse(operation);
      return refuseUnsupported(catalog, requirement, state.running!.context.versionOf);
    },
    retryPart: (...part) => prefixes.retryPart(...part),
    quarantine: () => state.running?.quarantine,
    random: () => world.random.next(),
    change: (command, done) => state.running!.administration.change(command, done),
    commit: (commit, done) => state.running!.coordinator.commit(commit, done),
    table: () => state.table,
    catalogCurrent: () => state.catalogCurrent,
    closing: () => state.closing,
    waitingFor: () => state.waiting?.reason ?? "nothing",
    router: () => state.running?.router ?? null,
    lost,
  };
}

export function createWatches(
  world: World,
  options: NodeOptions,
  state: Readonly<NodeState>,
  requests: Requests,
): Watches {
  return new Watches({
    clock: world.clock,
    limit: options.limits.maxWatches,
    refuses: () => refusesWatches(state),
    exists: (group) => !state.catalogCurrent || state.table.group(group) !== undefined,
    isReplaced: (group) => state.table.successorOf(group) !== undefined,
    handedOver: (group, prefix) => handedOver(state, group, prefix),
    history: (group) => historyOf(state, group),
    cutOff: (group) =>
      (state.table.isExternal(group)
        ? state.running?.external.cutOff()
        : state.running?.replicas.ordered(group)?.cutOff) ?? null,
    ask: (group, after, prefix, done) => requests.askForChanges(group, after, prefix, done),
    askPresent: (group, done) => requests.askForPresent(group, done),
  });
}

function refusesWatches(
  state: Readonly<NodeState>,
): { readonly error: ErrorCode; readonly detail: string } | null {
  if (state.closing) return { error: "closing", detail: "" };
  if (state.running !== null && state.catalogCurrent) return null;
  return { error: "no-leader", detail: `The node is starting: waiting for ${state.waiting?.reason}.` };
}

/** The keys with this prefix have left `default`, by this node's catalog or by its replica's log. */
function handedOver(
  { table, running }: Readonly<NodeState>,
  group: GroupId,
  prefix: string,
): { readonly error: ErrorCode; readonly detail: string } | null {
  const name = prefix.slice(0, Math.max(0, prefix.indexOf(":")));
  if (name === "" || name === DEFAULT_KEYSPACE || table.group(group)?.keyspace !== DEFAULT_KEYSPACE)
    return null;
  if (table.keyspace(name) !== undefined)
    return {
      error: "contradiction",
      detail: `These keys belong to the keyspace "${name}": watch them there.`,
    };
  const applier = running?.replicas.ordered(group)?.applier;
  const state = applier instanceof ShardApplier ? applier.prefixes?.states.get(name) : undefined;
  return state === undefined || state === "frozen"
    ? null
    : { error: "no-leader", detail: `This node has yet to learn what has become of the prefix "${name}:".` };
}

/** Null where there is no replica that has a state, works and keeps up: then another node is asked. */
function historyOf(state: Readonly<NodeState>, group: GroupId): History | null {
  if (state.table.isExternal(group)) return state.running?.external.history(group) ?? null;
  const replica = state.running?.replicas.get(group);
  if (replica?.kind !== "ordered" || replica.failure !== null || replica.appliedIndex === 0) return null;
  return replica.getsChanges && replica.applier instanceof ShardApplier ? replica.applier.history : null;
}
