/**
 * The commands of the catalog, applied by every replica of the system group in the same order. Each is a pure
 * function of the catalog: it returns the next one, or a refusal that changes nothing.
 */
import { unreachable } from "../../core/assert.ts";
import type { ErrorCode } from "../../core/errors.ts";
import { type GroupId, type NodeId, groupId, nodeId } from "../../core/ids.ts";
import { firstAcceptors } from "../../core/per-key.ts";
import { IN_SYNC_VERSION } from "../../core/in-sync.ts";
import { isExternal, promisesOf } from "../../core/replications.ts";
import type { KeyspaceDeclaration } from "../../api/keyspaces.ts";
import { type AcceptorsMoved, withMoveEnded, withMovesBegun } from "./acceptors.ts";
import { type ChannelCommand, changeChannels, withMembersOnly } from "./channels.ts";
import { ackOf, checkLimits, keptMinInSync, keyspaceSpec, summaryOf, withMinInSync } from "./keyspace.ts";
import {
  followsNodes,
  placer,
  withRecoveredReplicas,
  rehashed,
  respread,
  substituteFor,
  systemVoters,
  currentLoads,
} from "./placement.ts";
import {
  type Catalog,
  type CatalogGroup,
  type CatalogKeyspace,
  type CatalogNode,
  clusterVersion,
  committedVersion,
  DEFAULT_KEYSPACE,
  type NodeAddresses,
  storingNodes,
  withoutProxies,
  keyspaceNamed,
} from "./state.ts";
import { changeView, firstView, preservedAck, type ViewCommand, viewAnew } from "./views.ts";
import { deleteUser, setUser } from "./users.ts";
import type { UserDelete, UserSet } from "../../api/users.ts";
import { changeQuarantineState, EMPTY_QUARANTINE, type QuarantineCommand } from "../quarantine/state.ts";
import {
  beginHandover,
  blockingHandover,
  type HandoverStep,
  ordersHandovers,
  stepHandover,
} from "./handovers.ts";
import type { Promotion, AdminRequest } from "../../api/admin.ts";
import { awaitedVersion } from "./version-checks.ts";
import { changeLayout, isRangeCommand, type RangeCommand } from "./ranges.ts";
import { changeMigration, type MigrationCommand, blockingMigration } from "./migration.ts";
import { type NumberReport, withNewHistories, withReport } from "./numbers.ts";
import { promote, withQuorums } from "./in-sync.ts";
import { isShadow, shadowOf } from "./shadow.ts";
import { plural } from "../../core/plural.ts";
import {
  type Outcome,
  badRequest,
  contradiction,
  changePending,
  noKeyspace,
  noNode,
  refuse,
} from "./refusal.ts";

export type CatalogCommand =
  /** The first entry: the founding members. Proposed by the first leader. */
  | { readonly type: "cluster-found"; readonly nodes: readonly CatalogNode[] }
  | {
      readonly type: "node-join";
      readonly name: string;
      readonly instance: string;
      readonly addresses: NodeAddresses;
    }
  | { readonly type: "node-update"; readonly node: NodeId; readonly addresses: NodeAddresses }
  | { readonly type: "node-remove"; readonly name: string }
  /** Proposed by the system group's leader once a leaving node holds nothing any more. */
  | { readonly type: "node-forget"; readonly node: NodeId }
  | Extract<AdminRequest, { readonly type: `keyspace-${string}` }>
  | HandoverStep
  | UserSet
  | UserDelete
  | ChannelCommand
  | QuarantineCommand
  | ViewCommand
  | Promotion
  | AcceptorsMoved
  | RangeCommand
  | MigrationCommand
  | NumberReport
  /** Proposed by a group's leader: its configuration now has exactly these voters and no learners. */
  | { readonly type: "group-settled"; readonly group: GroupId; readonly replicas: readonly NodeId[] }
  /** Proposed by a replica of a merging shard once it has caught up, or has handed off all its data. */
  | {
      readonly type: "group-held";
      readonly group: GroupId;
      readonly node: NodeId;
      readonly held: boolean;
    };

/**
 * `handover`: the version of the catalog that has the hand-over which the command has begun, or has to wait
 * for.
 */
export type CatalogResult =
  | { readonly ok: true; readonly detail: string; readonly node?: NodeId; readonly handover?: number }
  | { readonly ok: false; readonly code: ErrorCode; readonly message: string; readonly handover?: number };

export interface CatalogChange {
  readonly catalog: Catalog;
  readonly result: CatalogResult;
}

function accept(
  catalog: Catalog,
  changes: Partial<Catalog>,
  detail: string,
  extra: { node?: NodeId } = {},
): CatalogChange {
  const groups = changes.groups === undefined ? catalog.groups : withMovesBegun(changes.groups);
  const changed = withMembersOnly({ ...catalog, ...changes, groups, version: catalog.version + 1 });
  return {
    catalog: withNewHistories(catalog, withQuorums(catalog, changed)),
    result: { ok: true, detail, ...extra },
  };
}

const conclude = (catalog: Catalog, outcome: Outcome): CatalogChange =>
  "code" in outcome ? refuse(catalog, outcome) : accept(catalog, outcome.changes, outcome.detail);

const IMMEDIATE_CHANGES = { create: createKeyspace, drop: dropKeyspace };

export function applyCatalogCommand(catalog: Catalog, command: CatalogCommand): CatalogChange {
  if (isRangeCommand(command)) return changeRanges(catalog, command);
  const conflict =
    blockingMigration(disturbedBy(catalog, command)) ??
    (command.type === "migration-start" ? blockingHandover(catalog, command.name) : null);
  if (conflict !== null) return refuse(catalog, changePending(conflict));
  switch (command.type) {
    case "cluster-found":
      return foundCluster(catalog, command.nodes);
    case "node-join":
      return joinNode(catalog, command.name, command.instance, command.addresses);
    case "node-update":
      return updateNode(catalog, command.node, command.addresses);
    case "node-remove":
      return removeNode(catalog, command.name);
    case "node-forget":
      return forgetNode(catalog, command.node);
    case "keyspace-create":
      return ordersHandovers(catalog)
        ? beginHandover(catalog, command, IMMEDIATE_CHANGES)
        : createKeyspace(catalog, command.spec);
    case "keyspace-take-over":
      return beginHandover(catalog, command, IMMEDIATE_CHANGES);
    case "handover-step":
      return stepHandover(catalog, command, IMMEDIATE_CHANGES);
    case "keyspace-alter":
      return alterKeyspace(catalog, command);
    case "keyspace-drop":
      return ordersHandovers(catalog)
        ? beginHandover(catalog, command, IMMEDIATE_CHANGES)
        : dropKeyspace(catalog, command.name);
    case "keyspace-spread":
      return spreadKeyspace(catalog, command.name);
    case "migration-start":
    case "migration-cancel":
    case "migration-report":
      return conclude(catalog, changeMigration(catalog, command));
    case "user-set":
      return conclude(catalog, setUser(catalog, command));
    case "user-delete":
      return conclude(catalog, deleteUser(catalog, command.name));
    case "quarantine-accuse":
    case "quarantine-acquit":
    case "quarantine-refute":
    case "quarantine-pledge":
    case "quarantine-applied":
    case "quarantine-release":
    case "quarantine-skip":
      return changeQuarantine(catalog, command);
    case "channel-join":
    case "channel-leave":
      return accept(
        catalog,
        { channels: changeChannels(catalog.channels, command) },
        "the channels' members",
      );
    case "views-next":
    case "views-halted":
    case "view-established":
    case "view-join":
      return accept(catalog, { groups: changeViews(catalog, command) }, "the views of groups");
    case "shard-promote":
      return conclude(catalog, promote(catalog, command));
    case "acceptors-moved":
      return accept(catalog, { groups: withMoveEnded(catalog.groups, command) }, "the acceptors of a group");
    case "group-counted":
      return accept(catalog, { groups: withReport(catalog.groups, command) }, "the numbers of a group");
    case "group-settled":
      return settleGroup(catalog, command.group, () => command.replicas);
    case "group-held": {
      const { group, node, held } = command;
      return settleGroup(catalog, group, (settled) => [
        ...settled.filter((other) => other !== node),
        ...(held ? [node] : []),
      ]);
    }
    default:
      return unreachable(command);
  }
}

/** The keyspaces that must not be migrating. */
function disturbedBy({ keyspaces }: Catalog, command: CatalogCommand): readonly CatalogKeyspace[] {
  if (command.type === "node-remove") return keyspaces;
  const disturbs =
    command.type === "keyspace-drop" ||
    command.type === "keyspace-take-over" ||
    command.type === "keyspace-spread" ||
    (command.type === "keyspace-alter" &&
      ((command.ack ?? command.minInSync) !== undefined || isShadow(command.name)));
  return disturbs ? keyspaces.filter(({ name }) => [name, shadowOf(name)].includes(command.name)) : [];
}

function foundCluster(catalog: Catalog, nodes: readonly CatalogNode[]): CatalogChange {
  if (catalog.version > 0) return accept(catalog, {}, "the cluster is founded already");
  return accept(
    catalog,
    {
      nodes,
      nextNode: Math.max(0, ...nodes.map((node) => node.id)) + 1,
      systemVoters: systemVoters(withoutProxies({ ...catalog, nodes }), []),
    },
    `founded with ${nodes.map((node) => node.name).join(", ")}`,
  );
}

/**
 * A node without an identity asks for one. The same instance gets the same answer again (the first may have
 * been lost). A known name with another instance has lost its data: it gets a new id and takes the old one's
 * place everywhere.
 */
function joinNode(catalog: Catalog, name: string, instance: string, addresses: NodeAddresses): CatalogChange {
  const same = catalog.nodes.find((node) => node.instance === instance);
  if (same !== undefined) {
    return accept(catalog, {}, `${name} is node ${same.id} already`, { node: same.id });
  }
  if (committedVersion(addresses) < clusterVersion(catalog)) {
    return refuse(
      catalog,
      contradiction(`${name} runs an older version of Kvorum than the cluster: upgrade it.`),
    );
  }
  const id = nodeId(catalog.nextNode);
  const joined: CatalogNode = { ...addresses, id, name, instance, leaving: false };
  const old = catalog.nodes.find((node) => node.name === name);
  if (old === undefined) {
    const nodes = [...catalog.nodes, joined];
    return accept(
      catalog,
      {
        nextNode: id + 1,
        nodes,
        groups: rehashed({ ...catalog, nodes }, withRecoveredReplicas(catalog, joined)),
        systemVoters: systemVoters(withoutProxies({ ...catalog, nodes }), catalog.systemVoters),
      },
      `${name} joins as node ${id}`,
      { node: id },
    );
  }
  const swap = (nodes: readonly NodeId[]): NodeId[] => nodes.map((node) => (node === old.id ? id : node));
  return accept(
    catalog,
    {
      nextNode: id + 1,
      nodes: [...catalog.nodes.filter((node) => node.id !== old.id), joined],
      groups: catalog.groups.map((group) =>
        group.replicas.includes(old.id)
          ? { ...group, replicas: swap(group.replicas), departed: [...group.departed, old.id] }
          : group,
      ),
      systemVoters: swap(catalog.systemVoters),
    },
    `${name} comes back without its data as node ${id}, in the place of node ${old.id}`,
    { node: id },
  );
}

function updateNode(catalog: Catalog, id: NodeId, addresses: NodeAddresses): CatalogChange {
  if (!catalog.nodes.some((node) => node.id === id)) {
    return refuse(catalog, badRequest(`Node ${id} is not a member of this cluster.`));
  }
  const nodes = catalog.nodes.map((node) => {
    if (node.id !== id) return node;
    const { zone: _zone, cluster: _cluster, ...rest } = node;
    return { ...rest, ...addresses };
  });
  return accept(catalog, { nodes }, `the addresses of node ${id} are updated`, { node: id });
}

function removeNode(catalog: Catalog, name: string): CatalogChange {
  const leaving = catalog.nodes.find((node) => node.name === name);
  if (leaving === undefined) {
    return refuse(catalog, noNode(name));
  }
  if (leaving.leaving) return accept(catalog, {}, `${name} is leaving already`);
  const staying = storingNodes(catalog).filter((node) => node.id !== leaving.id);
  if (staying.length === 0) {
    return refuse(catalog, contradiction(`"${name}" is the last node: removing it would delete the data.`));
  }
  const loads = currentLoads(catalog, staying);
  const nodes = catalog.nodes.map((node) => (node.id === leaving.id ? { ...node, leaving: true } : node));
  const groups = rehashed({ ...catalog, nodes }, catalog.groups).map((group) => {
    if (!group.replicas.includes(leaving.id)) return group;
    const next = substituteFor(staying, loads, group.replicas, leaving.id);
    const load = loads.find((candidate) => candidate.node === next);
    if (load !== undefined) load.replicas++;
    const replicas =
      next === null
        ? group.replicas.filter((node) => node !== leaving.id)
        : group.replicas.map((node) => (node === leaving.id ? next : node));
    return { ...group, replicas, departed: [...group.departed, leaving.id] };
  });
  return accept(
    catalog,
    {
      groups,
      nodes,
      systemVoters: systemVoters(staying, catalog.systemVoters),
    },
    `${name} is leaving: its replicas move to other nodes`,
  );
}

function forgetNode(catalog: Catalog, id: NodeId): CatalogChange {
  const node = catalog.nodes.find((candidate) => candidate.id === id);
  if (node === undefined) return accept(catalog, {}, `node ${id} is forgotten already`);
  if (!node.leaving || holdsAnything(catalog, id)) {
    return refuse(catalog, contradiction(`Node ${id} still holds replicas.`));
  }
  return accept(
    catalog,
    { nodes: catalog.nodes.filter((candidate) => candidate.id !== id) },
    `${node.name} has left`,
  );
}

/** True while some shard has a replica of this node, or may still have one. */
export function holdsAnything(catalog: Catalog, id: NodeId): boolean {
  return catalog.groups.some((group) => group.replicas.includes(id) || group.settled.includes(id));
}

export function createKeyspace(catalog: Catalog, wanted: KeyspaceDeclaration): CatalogChange {
  if (catalog.keyspaces.some((keyspace) => keyspace.name === wanted.name)) {
    return refuse(catalog, { code: "exists", message: `The keyspace "${wanted.name}" exists already.` });
  }
  const nodes = storingNodes(catalog);
  const spec = keyspaceSpec(wanted, nodes.length, clusterVersion(catalog));
  if ("code" in spec) return refuse(catalog, spec);
  // An older leader logs the command unchecked and refuses it when applying, so every replica must too.
  const awaited = awaitedVersion(catalog, spec);
  if (awaited !== null)
    return refuse(catalog, { code: "upgrade-pending", message: `${awaited.what} needs all nodes upgraded.` });
  const { name, replicas, shards, placement } = spec;

  const loads = currentLoads(catalog, nodes);
  const place = placer(placement, nodes, loads, replicas);
  const groups: CatalogGroup[] = [];
  for (let shard = 0; shard < shards; shard++) {
    const id = groupId(catalog.nextGroup + shard);
    const placed = isExternal(spec.replication) ? [] : place(id);
    groups.push({
      id,
      keyspace: name,
      shard,
      founders: placed,
      departed: [],
      replicas: placed,
      settled: placed,
      ...(promisesOf(spec.replication).perKey === true ? { acceptors: firstAcceptors(placed) } : {}),
      ...(promisesOf(spec.replication).views === true ? { view: firstView(placed, preservedAck(spec)) } : {}),
    });
  }
  const keyspace: CatalogKeyspace = { ...spec, groups: groups.map((group) => group.id) };
  return accept(
    catalog,
    {
      nextGroup: catalog.nextGroup + shards,
      groups: [...catalog.groups, ...groups],
      keyspaces: [...catalog.keyspaces, keyspace],
    },
    `keyspace ${name}: ${summaryOf(spec)}${replicas > zoneCount(nodes) ? FEWER_ZONES_NOTE : ""}`,
  );
}

const FEWER_ZONES_NOTE =
  "; there are fewer zones than replicas, so some replicas of a shard are lost together with a zone";

/** Unbounded if no node declares a zone. */
function zoneCount(nodes: readonly CatalogNode[]): number {
  const named = nodes.some(({ zone }) => zone !== undefined);
  return named ? new Set(nodes.map(({ zone }) => zone)).size : Number.POSITIVE_INFINITY;
}

function alterKeyspace(
  catalog: Catalog,
  command: Extract<CatalogCommand, { readonly type: "keyspace-alter" }>,
): CatalogChange {
  const { name, limits: changes, ack: wanted, minInSync } = command;
  const keyspace = keyspaceNamed(catalog, name);
  if (keyspace === undefined) return refuse(catalog, noKeyspace(name));
  const limits = { ...keyspace.limits, ...changes };
  const problem = checkLimits(limits, keyspace);
  if (problem !== null) return refuse(catalog, badRequest(problem));
  const ack = wanted === undefined ? keyspace.ack : ackOf(wanted, keyspace.replication);
  if (typeof ack === "object") return refuse(catalog, ack);
  const changed = { ...keyspace, limits, ...(ack === undefined ? {} : { ack }) };
  const choosesAnew =
    clusterVersion(catalog) >= IN_SYNC_VERSION && (minInSync !== undefined || ack !== keyspace.ack);
  const altered = choosesAnew ? withMinInSync(changed, minInSync ?? keptMinInSync(keyspace)) : changed;
  if ("code" in altered) return refuse(catalog, altered);
  const keyspaces = catalog.keyspaces.map((other) => (other.name === name ? altered : other));
  const groups = catalog.groups.map((group) =>
    group.view === undefined || group.keyspace !== name || ack === keyspace.ack
      ? group
      : { ...group, view: viewAnew(group.view) },
  );
  return accept(catalog, { keyspaces, groups }, `${name} is changed`);
}

function dropKeyspace(catalog: Catalog, name: string): CatalogChange {
  if (name === DEFAULT_KEYSPACE) {
    return refuse(
      catalog,
      contradiction(
        `"${DEFAULT_KEYSPACE}" cannot be dropped: keys without a keyspace live there. FLUSHALL empties it.`,
      ),
    );
  }
  const dropped = keyspaceNamed(catalog, name);
  if (dropped === undefined) {
    return refuse(catalog, noKeyspace(name));
  }
  return accept(
    catalog,
    {
      keyspaces: catalog.keyspaces.filter((keyspace) => keyspace.name !== name),
      groups: catalog.groups.filter((group) => group.keyspace !== name),
    },
    isExternal(dropped.replication)
      ? `keyspace ${name} is dropped; its data stays in ${dropped.replication}`
      : `keyspace ${name} is dropped, with its data`,
  );
}

function spreadKeyspace(catalog: Catalog, name: string): CatalogChange {
  const keyspace = keyspaceNamed(catalog, name);
  if (keyspace === undefined) return refuse(catalog, noKeyspace(name));
  if (isExternal(keyspace.replication))
    return refuse(
      catalog,
      contradiction(`"${name}" is stored in ${keyspace.replication}: it has no replicas to move.`),
    );
  if (followsNodes(keyspace.placement)) {
    return refuse(
      catalog,
      contradiction(
        `The shards of "${name}" are placed by ${keyspace.placement}: they follow the nodes by themselves.`,
      ),
    );
  }
  const groups = respread(catalog, name);
  const changed = groups.filter((group, at) => group !== catalog.groups[at]).length;
  if (changed === 0) return accept(catalog, {}, `keyspace ${name} is spread over the nodes already`);
  return accept(
    catalog,
    { groups },
    `keyspace ${name}: ${changed} of ${plural(keyspace.shards, "shard")} ${changed === 1 ? "moves" : "move"}`,
  );
}

function changeRanges(catalog: Catalog, command: RangeCommand): CatalogChange {
  const keyspace = keyspaceNamed(catalog, command.name);
  const change = changeLayout(keyspace, command);
  if ("code" in change) return refuse(catalog, change);
  const keyspaces = catalog.keyspaces.map((other) =>
    other === keyspace ? { ...other, layout: change.layout } : other,
  );
  return accept(catalog, { keyspaces }, change.detail);
}

function changeViews({ groups, keyspaces }: Catalog, command: ViewCommand): readonly CatalogGroup[] {
  const acks = new Map(keyspaces.map((keyspace) => [keyspace.name, preservedAck(keyspace)]));
  return groups.map((group) => {
    if (group.view === undefined) return group;
    const view = changeView(group.id, group.view, command, acks.get(group.keyspace));
    if (view === group.view) return group;
    // Until the view is established, a member of the one before may be needed again.
    const former =
      view.minimum === undefined ? [] : view.basis.filter((node) => !view.members.includes(node));
    return { ...group, view, settled: [...view.members, ...former] };
  });
}

/** Every node that receives a report submits it; only the first copy changes the catalog. */
function changeQuarantine(catalog: Catalog, command: QuarantineCommand): CatalogChange {
  const change = changeQuarantineState(catalog, command);
  if ("code" in change) return refuse(catalog, change);
  const { state, detail } = change;
  if (state === (catalog.quarantine ?? EMPTY_QUARANTINE)) return { catalog, result: { ok: true, detail } };
  return accept(catalog, { quarantine: { ...state, version: state.version + 1 } }, detail);
}

function settleGroup(
  catalog: Catalog,
  id: GroupId,
  settle: (before: readonly NodeId[]) => readonly NodeId[],
): CatalogChange {
  const group = catalog.groups.find((candidate) => candidate.id === id);
  if (group === undefined) return refuse(catalog, badRequest(`There is no group ${id}.`));
  const settled = settle(group.settled);
  const groups = catalog.groups.map((other) => (other.id === id ? { ...other, settled } : other));
  return accept(catalog, { groups }, `group ${id} has its replicas on ${settled.join(", ")}`);
}
