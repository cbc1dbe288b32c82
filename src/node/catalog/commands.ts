/**
 * The commands of the catalog, applied by every replica of the system group in the same order. Each is a pure
 * function of the catalog: it returns the next one, or a refusal that changes nothing.
 */
import type { KeyspaceDeclaration } from "../../api/keyspaces.ts";
import { unreachable } from "../../core/assert.ts";
import type { GroupId, NodeId } from "../../core/ids.ts";
import { isDatabase } from "../../core/keys/databases.ts";
import { type Acceptors, aimedAt, moved } from "../../core/replication/per-key.ts";
import { SINCE } from "../../core/versions.ts";
import { changeQuarantineState, EMPTY_QUARANTINE, type QuarantineCommand } from "./quarantine/state.ts";
import { recordBackup } from "./backups.ts";
import { changeChannels } from "./channels.ts";
import type { CatalogCommand, AcceptorsMoved } from "./command-types.ts";
import { recordDamage, refuseMovingDamage, withoutHealedDamage } from "./damaged-keys.ts";
import { refuseForDatabase } from "./databases.ts";
import {
  beginHandover,
  blockingHandover,
  type KeyspaceChanges,
  ordersHandovers,
  stepHandover,
} from "./handovers.ts";
import { promote, withQuorums } from "./in-sync.ts";
import {
  addKeyspace,
  alterKeyspace,
  changeRanges,
  dropKeyspace,
  movesReplicas,
  spreadKeyspace,
} from "./keyspace-commands.ts";
import { blockingMigration, changeMigration } from "./migration.ts";
import { forgetNode, foundCluster, joinNode, removeNode, updateNode } from "./node-commands.ts";
import { withNewHistories, withReport } from "./numbers.ts";
import {
  markDown,
  markFull,
  markLost,
  placeGroups,
  settleReader,
  withoutLostHolders,
} from "./placement-commands.ts";
import { withHolderReady, withHoldersMoved } from "./quorums.ts";
import { isRangeCommand } from "./ranges.ts";
import { badRequest, type CatalogChange, changePending, type Outcome, refuse } from "./refusal.ts";
import { blockingResharding, withResharding } from "./resharding.ts";
import { changeRestoring, refuseWhileRestoring } from "./restoring.ts";
import { changeSetting, markMaintenance } from "./settings.ts";
import { withoutUnaskedKeyGroups } from "./splitting.ts";
import { isShadow, shadowOf } from "./shadow.ts";
import {
  type Catalog,
  clusterVersion,
  type CatalogGroup,
  type CatalogKeyspace,
  isPlanned,
  sameNodes,
  withMembersOnly,
} from "./state.ts";
import { deleteUser, setUser } from "./users.ts";
import { changeView, preservedAck, type ViewCommand } from "./views.ts";

/** Makes the next catalog of an outcome, with all that follows from its changes. */
function conclude(catalog: Catalog, outcome: Outcome): CatalogChange {
  if ("code" in outcome) return refuse(catalog, outcome);
  const { changes, ...answer } = outcome;
  const groups = changes.groups === undefined ? catalog.groups : withMovesBegun(changes.groups);
  const changed = withMembersOnly({ ...catalog, ...changes, groups, version: catalog.version + 1 });
  const placed = withQuorums(
    catalog,
    withoutLostHolders(withHoldersMoved(catalog, withoutUnaskedKeyGroups(changed))),
  );
  return {
    catalog: withNewHistories(catalog, withOnlyFoundersDeparted(withoutHealedDamage(placed))),
    result: { ok: true, ...answer },
  };
}

/** Bounds `departed`, which would grow with each replaced node, and is only asked about founders. */
function withOnlyFoundersDeparted(catalog: Catalog): Catalog {
  if (clusterVersion(catalog) < SINCE.departedFounders) return catalog;
  const groups = catalog.groups.map((group) => {
    const departed = group.founders.filter((node) => group.departed.includes(node));
    return departed.length === group.departed.length ? group : { ...group, departed };
  });
  return groups.every((group, at) => group === catalog.groups[at]) ? catalog : { ...catalog, groups };
}

export const createKeyspace = (catalog: Catalog, declared: KeyspaceDeclaration): CatalogChange =>
  conclude(catalog, addKeyspace(catalog, declared));

/** The catalog with the shards that the command adds. By itself, a creation only begins the hand-over of a prefix. */
export const withShardsOf = (catalog: Catalog, command: CatalogCommand): Catalog =>
  (command.type === "keyspace-create"
    ? createKeyspace(catalog, command.spec)
    : applyCatalogCommand(catalog, command)
  ).catalog;

const IMMEDIATE_CHANGES: KeyspaceChanges = {
  create: createKeyspace,
  drop: (catalog, name) => conclude(catalog, dropKeyspace(catalog, name)),
};

export function applyCatalogCommand(catalog: Catalog, command: CatalogCommand): CatalogChange {
  const conflict =
    blockingMigration(disturbedBy(catalog, command)) ??
    blockingResharding(catalog, command) ??
    (command.type === "migration-start" ? blockingHandover(catalog, command.name) : null);
  const decided =
    conflict === null
      ? (refuseForDatabase(catalog, command) ??
        refuseWhileRestoring(catalog, command) ??
        refuseMovingDamage(catalog, command) ??
        decide(catalog, command))
      : changePending(conflict);
  return "result" in decided ? decided : conclude(catalog, decided);
}

/** Hand-overs and repeated quarantine reports count versions in their own way, so they return a catalog. */
function decide(catalog: Catalog, command: CatalogCommand): Outcome | CatalogChange {
  if (isRangeCommand(command)) return changeRanges(catalog, command);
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
      return ordersHandovers(catalog) && !isDatabase(command.spec.name)
        ? beginHandover(catalog, command, IMMEDIATE_CHANGES)
        : addKeyspace(catalog, command.spec);
    case "keyspace-take-over":
      return beginHandover(catalog, command, IMMEDIATE_CHANGES);
    case "handover-step":
      return stepHandover(catalog, command, IMMEDIATE_CHANGES);
    case "keyspace-alter":
      return withNextVersion(catalog, withResharding(catalog, command, alterKeyspace(catalog, command)));
    case "keyspace-drop":
      return ordersHandovers(catalog)
        ? beginHandover(catalog, command, IMMEDIATE_CHANGES)
        : dropKeyspace(catalog, command.name);
    case "keyspace-spread":
      return spreadKeyspace(catalog, command.name);
    case "migration-start":
    case "migration-cancel":
    case "migration-report":
      return changeMigration(catalog, command);
    case "cluster-yield":
      return {
        changes: { yieldsTo: command.to, isChosen: command.isChosen },
        detail: "whether the cluster takes writes",
      };
    case "restore-close":
    case "restore-open":
      return changeRestoring(catalog, command);
    case "damage-found":
    case "damage-repaired":
      return recordDamage(catalog, command);
    case "user-set":
      return setUser(catalog, command);
    case "user-delete":
      return deleteUser(catalog, command.name);
    case "quarantine-accuse":
    case "quarantine-acquit":
    case "quarantine-refute":
    case "quarantine-pledge":
    case "quarantine-applied":
    case "quarantine-release":
    case "quarantine-skip":
    case "quarantine-forget":
      return changeQuarantine(catalog, command);
    case "backup-finished":
    case "backup-failed":
      return recordBackup(catalog, command);
    case "channel-join":
    case "channel-leave":
      return {
        changes: { channels: changeChannels(catalog.channels, command) },
        detail: "the channels' members",
      };
    case "views-next":
    case "views-halted":
    case "views-outdated":
    case "view-established":
    case "view-join":
      return { changes: { groups: changeViews(catalog, command) }, detail: "the views of groups" };
    case "shard-promote":
      return promote(catalog, command);
    case "acceptors-moved":
      return {
        changes: { groups: withMoveEnded(catalog.groups, command) },
        detail: "the acceptors of a group",
      };
    case "holder-ready":
      return {
        changes: { groups: withHolderReady(catalog.groups, command) },
        detail: "the holders of a group",
      };
    case "group-counted":
      return { changes: { groups: withReport(catalog.groups, command) }, detail: "the numbers of a group" };
    case "groups-place":
      return placeGroups(catalog, command.steps);
    case "nodes-down":
      return markDown(catalog, command.nodes);
    case "node-lost":
      return markLost(catalog, command.node, command.lost);
    case "node-full":
      return markFull(catalog, command.node, command.full);
    case "sizes-record":
      return { changes: { sizes: command.sizes }, detail: "the sizes of shards and nodes" };
    case "node-maintenance":
      return markMaintenance(catalog, command);
    case "setting-change":
      return changeSetting(catalog, command);
    case "reader-ready":
      return settleReader(catalog, command.group, command.node);
    case "group-settled": {
      // A late report could leave out a node that votes by now, which would then delete its replica.
      const isLate = ({ replicas }: CatalogGroup): boolean =>
        isPlanned(catalog) && !sameNodes(replicas, command.replicas);
      return settleGroup(catalog, command.group, (group) =>
        isLate(group) ? group.settled : command.replicas,
      );
    }
    case "group-held": {
      const { group, node, held } = command;
      return settleGroup(catalog, group, ({ settled }) => [
        ...settled.filter((other) => other !== node),
        ...(held ? [node] : []),
      ]);
    }
    default:
      return unreachable(command);
  }
}

/** Lets whoever waits for the change tell which nodes have applied it. */
const withNextVersion = (catalog: Catalog, outcome: Outcome): Outcome =>
  "code" in outcome || !isPlanned(catalog) ? outcome : { ...outcome, catalogVersion: catalog.version + 1 };

/** The keyspaces that must not be migrating. */
function disturbedBy(catalog: Catalog, command: CatalogCommand): readonly CatalogKeyspace[] {
  const { keyspaces } = catalog;
  if (command.type === "node-remove") return keyspaces;
  const disturbs =
    command.type === "keyspace-drop" ||
    command.type === "keyspace-take-over" ||
    command.type === "keyspace-spread" ||
    (command.type === "keyspace-alter" &&
      ((command.ack ?? command.minInSync) !== undefined ||
        isShadow(command.name) ||
        (isPlanned(catalog) && movesReplicas(command))));
  return disturbs ? keyspaces.filter(({ name }) => [name, shadowOf(name)].includes(command.name)) : [];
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
function changeQuarantine(catalog: Catalog, command: QuarantineCommand): Outcome | CatalogChange {
  const change = changeQuarantineState(catalog, command);
  if ("code" in change) return change;
  const { state, detail } = change;
  if (state === (catalog.quarantine ?? EMPTY_QUARANTINE)) return { catalog, result: { ok: true, detail } };
  return { changes: { quarantine: { ...state, version: state.version + 1 } }, detail };
}

function settleGroup(
  catalog: Catalog,
  id: GroupId,
  settle: (before: CatalogGroup) => readonly NodeId[],
): Outcome {
  const group = catalog.groups.find((candidate) => candidate.id === id);
  if (group === undefined) return badRequest(`There is no group ${id}.`);
  const settled = settle(group);
  const groups = catalog.groups.map((other) => (other.id === id ? { ...other, settled } : other));
  return { changes: { groups }, detail: `group ${id} has its replicas on ${settled.join(", ")}` };
}

// Moves the acceptors of per-key shards towards their placement (protocols/paxos/SPEC.md, M1 to M4).

function changed(group: CatalogGroup, change: (acceptors: Acceptors) => Acceptors): CatalogGroup {
  if (group.acceptors === undefined) return group;
  const acceptors = change(group.acceptors);
  return acceptors === group.acceptors ? group : { ...group, acceptors, settled: acceptors.members };
}

const withMovesBegun = (groups: readonly CatalogGroup[]): readonly CatalogGroup[] =>
  groups.map((group) => changed(group, (acceptors) => aimedAt(acceptors, group.replicas)));

const withMoveEnded = (
  groups: readonly CatalogGroup[],
  { group: id, epoch }: AcceptorsMoved,
): readonly CatalogGroup[] =>
  groups.map((group) => (group.id === id ? changed(group, (acceptors) => moved(acceptors, epoch)) : group));
