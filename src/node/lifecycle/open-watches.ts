/** Connects the watches, which outlive the open storage, to the replicas that run at the moment. */
import type { WatchRefusal } from "../../api/watch.ts";
import type { GroupId } from "../../core/ids.ts";
import { isDatabase } from "../../core/keys/databases.ts";
import { hasGrownRanges } from "../../core/placement/layout.ts";
import type { World } from "../../core/world.ts";
import type { History } from "../../data/engine/state/history.ts";
import type { CatalogReader } from "../api.ts";
import { floorRefusal } from "../catalog/floor.ts";
import { DEFAULT_KEYSPACE } from "../catalog/state.ts";
import type { NodeOptions } from "../options.ts";
import { shardStateOf } from "../replicas/shard-applier.ts";
import type { Requests } from "../requests/requests.ts";
import { Watches } from "../requests/watches.ts";
import type { NodeState } from "../running/node-state.ts";

export function openWatches(
  world: World,
  options: NodeOptions,
  state: Readonly<NodeState>,
  requests: Requests,
  catalog: CatalogReader,
): Watches {
  return new Watches({
    clock: world.clock,
    limit: options.limits.maxWatches,
    backlogBytes: options.limits.watchTotalBytes,
    refuses: () => refusesWatches(state),
    exists: (group) => !state.catalogCurrent || state.table.group(group) !== undefined,
    confirmMissing: (group, done) => catalog.confirmMissing(group, done),
    isReplaced: (group) => state.table.successorOf(group) !== undefined,
    handedOver: (group, prefix) => handedOver(state, group, prefix),
    isClosed: (group, prefix) => state.table.closed?.wholeOf(group, prefix) !== undefined,
    reshardedTo: (group) => reshardedTo(state, group),
    history: (group, mayBeNew = false) => historyOf(state, group, mayBeNew),
    cutOff: (group) =>
      (state.table.isExternal(group)
        ? state.running?.external.cutOff()
        : state.running?.replicas.ordered(group)?.cutOff) ?? null,
    ask: (...asked) => requests.askForChanges(...asked),
    askPresent: (group, done) => requests.askForPresent(group, done),
  });
}

function reshardedTo({ table, running }: Readonly<NodeState>, group: GroupId): number {
  const keyspace = table.hasRanges ? table.keyspaceOfGroup(group) : undefined;
  // Watchers of ranges follow keys from shard to shard anyway, and can only lack added ones.
  if (keyspace !== undefined && (keyspace.layout?.bySlot === true || hasGrownRanges(keyspace)))
    return keyspace.groups.length;
  // The replica here may know of the first resharding before the catalog does.
  return shardStateOf(running?.replicas.get(group))?.isResharded === true ? 1 : 0;
}

function refusesWatches(state: Readonly<NodeState>): WatchRefusal | null {
  if (state.closing) return { error: "closing", detail: "" };
  // Watchers resume after no-leader, however long the upgrade takes.
  if (state.floorWait !== null) return { error: "no-leader", detail: floorRefusal(state.floorWait)[1] };
  if (state.running !== null && state.catalogCurrent) return null;
  return { error: "no-leader", detail: `The node is starting: waiting for ${state.waiting?.reason}.` };
}

/** The keys with this prefix have left `default`, by this node's catalog or by its replica's log. */
function handedOver(
  { table, running }: Readonly<NodeState>,
  group: GroupId,
  prefix: string,
): WatchRefusal | null {
  const name = prefix.slice(0, Math.max(0, prefix.indexOf(":")));
  if (name === "" || name === DEFAULT_KEYSPACE || table.group(group)?.keyspace !== DEFAULT_KEYSPACE)
    return null;
  if (table.keyspace(name) !== undefined && !isDatabase(name))
    return {
      error: "contradiction",
      detail: `These keys belong to the keyspace "${name}": watch them there.`,
    };
  const state = shardStateOf(running?.replicas.get(group))?.prefixes?.states.get(name);
  return state === undefined || state === "frozen"
    ? null
    : { error: "no-leader", detail: `This node has yet to learn what has become of the prefix "${name}:".` };
}

/** Null unless a working replica here has state and keeps up. The watch then polls another node. */
function historyOf(state: Readonly<NodeState>, group: GroupId, mayBeNew: boolean): History | null {
  if (state.table.isExternal(group)) return state.running?.external.history(group) ?? null;
  const replica = state.running?.replicas.get(group);
  if (replica?.kind !== "ordered" || replica.failure !== null) return null;
  if (replica.appliedIndex === 0 && !mayBeNew) return null;
  return replica.getsChanges ? (shardStateOf(replica)?.history ?? null) : null;
}
