/** The catalog's commands that create, change and drop a keyspace in one step. */
import type { AlterRequest } from "../../api/admin.ts";
import type { KeyspaceDeclaration, KeyspaceSpec } from "../../api/keyspaces.ts";
import { type GroupId, groupId, type NodeId } from "../../core/ids.ts";
import { isUnderWay } from "../../core/replication/migration.ts";
import { firstAcceptors } from "../../core/replication/per-key.ts";
import { isExternal, promisesOf, REPLICATIONS } from "../../core/replication/replications.ts";
import { plural } from "../../core/text/plural.ts";
import { SINCE } from "../../core/versions.ts";
import * as unplanned from "./old-data/placement.ts";
import { optionAwaitingVersion } from "./old-data/awaited-version.ts";
import { withGossip } from "./gossip.ts";
import {
  ackOf,
  checkLimits,
  checkSizeLimit,
  keptMinInSync,
  keyspaceSpec,
  summaryOf,
  withMinInSync,
  withReplicas,
} from "./keyspace.ts";
import { checkReplicas, localityOf, maxReplicas, mentionsLocality, withLocality } from "./locality.ts";
import { isByHash } from "./planner/hashing.ts";
import { type Holders, placeNew } from "./planner/planner.ts";
import { planSystemVoters } from "./planner/system-voters.ts";
import { changeLayout, type RangeCommand } from "./ranges.ts";
import { badRequest, contradiction, noKeyspace, type Outcome, type Refusal } from "./refusal.ts";
import { closedBesides } from "./restoring.ts";
import { withFirstShards, withLayout } from "./splitting.ts";
import {
  type Catalog,
  type CatalogGroup,
  type CatalogKeyspace,
  type CatalogNode,
  clusterVersion,
  DEFAULT_KEYSPACE,
  isPlanned,
  keyspaceNamed,
  storingNodes,
  SYSTEM_KEYSPACE,
} from "./state.ts";
import { firstView, preservedAck, viewAnew } from "./views.ts";

export function addKeyspace(catalog: Catalog, wanted: KeyspaceDeclaration): Outcome {
  if (catalog.keyspaces.some((keyspace) => keyspace.name === wanted.name))
    return { code: "exists", message: `The keyspace "${wanted.name}" exists already.` };
  const nodes = storingNodes(catalog);
  const spec = isPlanned(catalog)
    ? plannedSpec(catalog, wanted)
    : keyspaceSpec(wanted, nodes.length, clusterVersion(catalog));
  if ("code" in spec) return spec;
  const awaited = optionAwaitingVersion(catalog, spec);
  if (awaited !== null) return { code: "upgrade-pending", message: `${awaited} needs all nodes upgraded.` };
  const groups = newGroups(catalog, spec, 0);
  const keyspace: CatalogKeyspace = {
    ...spec,
    ...formerProtocols(catalog, wanted),
    groups: groups.map((group) => group.id),
  };
  const copies = groups[0]!.replicas.length;
  const note =
    copies < spec.replicas ? missingNodesNote(copies) : copies > zoneCount(nodes) ? FEWER_ZONES_NOTE : "";
  return {
    changes: {
      nextGroup: catalog.nextGroup + groups.length,
      groups: [...catalog.groups, ...groups],
      keyspaces: [...catalog.keyspaces, keyspace],
    },
    detail: `keyspace ${spec.name}: ${summaryOf(spec)}${note}`,
  };
}

/** A restored keyspace keeps them, so that programs which declare one of them still start. */
function formerProtocols(
  catalog: Catalog,
  { formerly }: KeyspaceDeclaration,
): Pick<KeyspaceSpec, "formerly"> {
  if (!Array.isArray(formerly) || clusterVersion(catalog) < SINCE.formerProtocols) return {};
  return { formerly: REPLICATIONS.filter((name) => formerly.includes(name)) };
}

/** Its number of replicas is a target, which the nodes need not reach yet. */
function plannedSpec(catalog: Catalog, wanted: KeyspaceDeclaration): KeyspaceSpec | Refusal {
  const most = maxReplicas(catalog);
  const tooMany = wanted.replicas !== undefined && wanted.replicas > most;
  const spec =
    (tooMany ? checkReplicas(catalog, wanted.replicas) : null) ??
    keyspaceSpec(wanted, most, clusterVersion(catalog));
  const placed = "code" in spec ? spec : withLocality(catalog, spec, localityOf(wanted), null);
  return "code" in placed ? placed : withFirstShards(catalog, placed, wanted);
}

/** Empty groups for the keyspace's shards from number `first` on, with the catalog's next ids. */
export function newGroups(
  catalog: Catalog,
  spec: KeyspaceSpec,
  first: number,
  beside?: readonly (readonly NodeId[])[],
): readonly CatalogGroup[] {
  const ids = Array.from({ length: Math.max(0, spec.shards - first) }, (_, at) =>
    groupId(catalog.nextGroup + at),
  );
  const { perKey, views } = promisesOf(spec.replication);
  return placesOf(catalog, spec, ids, beside).map(({ replicas, readers }, at) => ({
    id: ids[at]!,
    keyspace: spec.name,
    shard: first + at,
    founders: replicas,
    departed: [],
    replicas,
    settled: replicas,
    ...(readers.length > 0 && { readers }),
    ...(perKey && { acceptors: firstAcceptors(replicas) }),
    ...(views && { view: firstView(replicas, preservedAck(spec)) }),
  }));
}

function placesOf(
  catalog: Catalog,
  spec: KeyspaceSpec,
  ids: readonly GroupId[],
  beside?: readonly (readonly NodeId[])[],
): readonly Holders[] {
  if (isExternal(spec.replication)) return ids.map(() => ({ replicas: [], readers: [] }));
  return isPlanned(catalog) ? placeNew(catalog, spec, ids, beside) : unplanned.placeNew(catalog, spec, ids);
}

const missingNodesNote = (copies: number): string =>
  `; each shard has ${plural(copies, "replica")} until more nodes join`;

const FEWER_ZONES_NOTE =
  "; there are fewer zones than replicas, so some replicas of a shard are lost together with a zone";

/** Unbounded if no node declares a zone. */
function zoneCount(nodes: readonly CatalogNode[]): number {
  const named = nodes.some(({ zone }) => zone !== undefined);
  return named
    ? new Set(nodes.map(({ region, zone }) => `${region}/${zone}`)).size
    : Number.POSITIVE_INFINITY;
}

export function alterKeyspace(catalog: Catalog, command: AlterRequest): Outcome {
  const { name, limits: changes, ack: wanted, minInSync } = command;
  if (name === SYSTEM_KEYSPACE && isPlanned(catalog)) return alterSystemGroup(catalog, command);
  const found = keyspaceNamed(catalog, name);
  if (found === undefined) return noKeyspace(name);
  // Releases from before the planner ignored these fields.
  const isPlacing = isPlanned(catalog) && movesReplicas(command);
  const keyspace = isPlacing ? withPlacement(catalog, found, command) : found;
  if ("code" in keyspace) return keyspace;
  const limits = { ...keyspace.limits, ...changes };
  // A migration under way must not end in a protocol that cannot keep the limit.
  const { migration } = keyspace;
  const future = { ...keyspace, ...(isUnderWay(migration) && { replication: migration!.to.replication }) };
  const problem = checkLimits(limits, keyspace) ?? checkSizeLimit(limits, future);
  if (problem !== null) return badRequest(problem);
  const ack = wanted === undefined ? keyspace.ack : ackOf(wanted, keyspace.replication);
  if (typeof ack === "object") return ack;
  const changed = withGossip(
    { ...keyspace, limits, ...(ack === undefined ? {} : { ack }) },
    command.gossip,
    clusterVersion(catalog),
  );
  if ("code" in changed) return changed;
  const choosesAnew =
    clusterVersion(catalog) >= SINCE.minInSync &&
    (minInSync !== undefined || ack !== keyspace.ack || (isPlacing && keptMinInSync(keyspace) !== undefined));
  const altered = choosesAnew ? withMinInSync(changed, minInSync ?? keptMinInSync(keyspace)) : changed;
  if ("code" in altered) return altered;
  const keyspaces = catalog.keyspaces.map((other) => (other.name === name ? altered : other));
  const groups = catalog.groups.map((group) =>
    group.view === undefined || group.keyspace !== name || ack === keyspace.ack
      ? group
      : { ...group, view: viewAnew(group.view) },
  );
  const quorums = isPlacing && altered.quorum !== null ? `: ${summaryOf(altered)}` : "";
  return { changes: { keyspaces, groups }, detail: `${name} is changed${quorums}` };
}

export const movesReplicas = (request: AlterRequest): boolean =>
  (request.replicas ?? request.quorum) !== undefined || mentionsLocality(request);

function withPlacement(
  catalog: Catalog,
  keyspace: CatalogKeyspace,
  request: AlterRequest,
): CatalogKeyspace | Refusal {
  const { name, replication } = keyspace;
  const { replicas = keyspace.replicas } = request;
  if (isExternal(replication))
    return contradiction(`"${name}" is stored in ${replication}: it has no replicas to place.`);
  const refusal = request.replicas === undefined ? null : checkReplicas(catalog, replicas);
  const first = replicas !== keyspace.replicas && {
    firstReplicas: keyspace.firstReplicas ?? keyspace.replicas,
  };
  const resized = refusal ?? withReplicas({ ...keyspace, ...first }, replicas, request.quorum);
  if ("code" in resized) return resized;
  return withLocality(catalog, withFirstQuorum(resized, keyspace), request, keyspace);
}

function withFirstQuorum(after: CatalogKeyspace, { quorum }: CatalogKeyspace): CatalogKeyspace {
  const isSame = quorum === null || (quorum.r === after.quorum?.r && quorum.w === after.quorum.w);
  return isSame ? after : { firstQuorum: quorum, ...after };
}

function alterSystemGroup(catalog: Catalog, request: AlterRequest): Outcome {
  const { replicas, limits, ack, minInSync, shards, gossip, quorum } = request;
  const asksMore =
    Object.keys(limits).length > 0 || (ack ?? minInSync ?? shards ?? gossip ?? quorum) !== undefined;
  if (replicas === undefined || asksMore || mentionsLocality(request))
    return contradiction("Of the system group, only the number of replicas can be changed.");
  const refusal = checkReplicas(catalog, replicas);
  if (refusal !== null) return refusal;
  const systemVoters = planSystemVoters({ ...catalog, systemReplicas: replicas });
  return {
    changes: { systemReplicas: replicas, systemVoters },
    detail: `the system group wants ${plural(replicas, "voter")}, and gets ${systemVoters.length}`,
  };
}

export function dropKeyspace(catalog: Catalog, name: string): Outcome {
  if (name === DEFAULT_KEYSPACE) {
    return contradiction(
      `"${DEFAULT_KEYSPACE}" cannot be dropped: keys without a keyspace live there. FLUSHALL empties it.`,
    );
  }
  const dropped = keyspaceNamed(catalog, name);
  if (dropped === undefined) return noKeyspace(name);
  return {
    changes: {
      keyspaces: catalog.keyspaces.filter((keyspace) => keyspace.name !== name),
      groups: catalog.groups.filter((group) => group.keyspace !== name),
      ...(catalog.restoring && {
        restoring: closedBesides(catalog.restoring, [{ keyspace: name, prefix: "" }]),
      }),
    },
    detail: isExternal(dropped.replication)
      ? `keyspace ${name} is dropped; its data stays in ${dropped.replication}`
      : `keyspace ${name} is dropped, with its data`,
  };
}

export function spreadKeyspace(catalog: Catalog, name: string): Outcome {
  const keyspace = keyspaceNamed(catalog, name);
  if (keyspace === undefined) return noKeyspace(name);
  if (isExternal(keyspace.replication))
    return contradiction(`"${name}" is stored in ${keyspace.replication}: it has no replicas to move.`);
  if (isByHash(keyspace.placement)) {
    return contradiction(
      `The shards of "${name}" are placed by ${keyspace.placement}: they follow the nodes by themselves.`,
    );
  }
  if (!isPlanned(catalog)) return unplanned.spreadKeyspace(catalog, keyspace);
  return { changes: {}, detail: `keyspace ${name} is spread over the nodes automatically (kvorum status)` };
}

export function changeRanges(catalog: Catalog, command: RangeCommand): Outcome {
  const keyspace = keyspaceNamed(catalog, command.name);
  const change = changeLayout(keyspace, command);
  if ("code" in change) return change;
  const keyspaces = catalog.keyspaces.map((other) =>
    other === keyspace ? withLayout(other, change.layout) : other,
  );
  return { changes: { keyspaces }, detail: change.detail };
}
