/** The catalog's commands that create, change and drop a keyspace in one step. */
import { groupId } from "../../core/ids.ts";
import { firstAcceptors } from "../../core/per-key.ts";
import { IN_SYNC_VERSION } from "../../core/in-sync.ts";
import { isExternal, promisesOf } from "../../core/replications.ts";
import type { KeyspaceDeclaration } from "../../api/keyspaces.ts";
import { ackOf, checkLimits, keptMinInSync, keyspaceSpec, summaryOf, withMinInSync } from "./keyspace.ts";
import { followsNodes, placer, respread, currentLoads } from "./placement.ts";
import {
  type Catalog,
  type CatalogGroup,
  type CatalogKeyspace,
  type CatalogNode,
  clusterVersion,
  DEFAULT_KEYSPACE,
  storingNodes,
  keyspaceNamed,
} from "./state.ts";
import { firstView, preservedAck, viewAnew } from "./views.ts";
import type { AdminRequest } from "../../api/admin.ts";
import { awaitedVersion } from "./version-checks.ts";
import { changeLayout, type RangeCommand } from "./ranges.ts";
import { plural } from "../../core/plural.ts";
import { type Outcome, badRequest, contradiction, noKeyspace } from "./refusal.ts";

export function addKeyspace(catalog: Catalog, wanted: KeyspaceDeclaration): Outcome {
  if (catalog.keyspaces.some((keyspace) => keyspace.name === wanted.name))
    return { code: "exists", message: `The keyspace "${wanted.name}" exists already.` };
  const nodes = storingNodes(catalog);
  const spec = keyspaceSpec(wanted, nodes.length, clusterVersion(catalog));
  if ("code" in spec) return spec;
  // An older leader logs the command unchecked and refuses it when applying, so every replica must too.
  const awaited = awaitedVersion(catalog, spec);
  if (awaited !== null)
    return { code: "upgrade-pending", message: `${awaited.what} needs all nodes upgraded.` };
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
  return {
    changes: {
      nextGroup: catalog.nextGroup + shards,
      groups: [...catalog.groups, ...groups],
      keyspaces: [...catalog.keyspaces, keyspace],
    },
    detail: `keyspace ${name}: ${summaryOf(spec)}${replicas > zoneCount(nodes) ? FEWER_ZONES_NOTE : ""}`,
  };
}

const FEWER_ZONES_NOTE =
  "; there are fewer zones than replicas, so some replicas of a shard are lost together with a zone";

/** Unbounded if no node declares a zone. */
function zoneCount(nodes: readonly CatalogNode[]): number {
  const named = nodes.some(({ zone }) => zone !== undefined);
  return named ? new Set(nodes.map(({ zone }) => zone)).size : Number.POSITIVE_INFINITY;
}

export function alterKeyspace(
  catalog: Catalog,
  command: Extract<AdminRequest, { readonly type: "keyspace-alter" }>,
): Outcome {
  const { name, limits: changes, ack: wanted, minInSync } = command;
  const keyspace = keyspaceNamed(catalog, name);
  if (keyspace === undefined) return noKeyspace(name);
  const limits = { ...keyspace.limits, ...changes };
  const problem = checkLimits(limits, keyspace);
  if (problem !== null) return badRequest(problem);
  const ack = wanted === undefined ? keyspace.ack : ackOf(wanted, keyspace.replication);
  if (typeof ack === "object") return ack;
  const changed = { ...keyspace, limits, ...(ack === undefined ? {} : { ack }) };
  const choosesAnew =
    clusterVersion(catalog) >= IN_SYNC_VERSION && (minInSync !== undefined || ack !== keyspace.ack);
  const altered = choosesAnew ? withMinInSync(changed, minInSync ?? keptMinInSync(keyspace)) : changed;
  if ("code" in altered) return altered;
  const keyspaces = catalog.keyspaces.map((other) => (other.name === name ? altered : other));
  const groups = catalog.groups.map((group) =>
    group.view === undefined || group.keyspace !== name || ack === keyspace.ack
      ? group
      : { ...group, view: viewAnew(group.view) },
  );
  return { changes: { keyspaces, groups }, detail: `${name} is changed` };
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
  if (followsNodes(keyspace.placement)) {
    return contradiction(
      `The shards of "${name}" are placed by ${keyspace.placement}: they follow the nodes by themselves.`,
    );
  }
  const groups = respread(catalog, name);
  const changed = groups.filter((group, at) => group !== catalog.groups[at]).length;
  if (changed === 0) return { changes: {}, detail: `keyspace ${name} is spread over the nodes already` };
  return {
    changes: { groups },
    detail: `keyspace ${name}: ${changed} of ${plural(keyspace.shards, "shard")} ${changed === 1 ? "moves" : "move"}`,
  };
}

export function changeRanges(catalog: Catalog, command: RangeCommand): Outcome {
  const keyspace = keyspaceNamed(catalog, command.name);
  const change = changeLayout(keyspace, command);
  if ("code" in change) return change;
  const keyspaces = catalog.keyspaces.map((other) =>
    other === keyspace ? { ...other, layout: change.layout } : other,
  );
  return { changes: { keyspaces }, detail: change.detail };
}
