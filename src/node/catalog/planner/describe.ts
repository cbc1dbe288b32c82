/** Describes plans and their progress for operators. */
import type { KeyspaceSpec } from "../../../api/keyspaces.ts";
import type {
  KeyspaceProgress,
  Move,
  NodeShare,
  PlacementStatus,
  Plan,
  PlannedMove,
  Shortfall,
} from "../../../api/plan.ts";
import { type GroupId, SYSTEM_GROUP } from "../../../core/ids.ts";
import { isExternal, isMerging } from "../../../core/replication/replications.ts";
import { plural } from "../../../core/text/plural.ts";
import { isOrphaned } from "../quorums.ts";
import { isShadow } from "../shadow.ts";
import { type Catalog, type CatalogGroup, SYSTEM_KEYSPACE } from "../state.ts";
import { changesOf, isStuck, type Swap, swapsBetween, urgencyOf } from "./changes.ts";
import { type Hosts, hostsAmong, hostsOf } from "./hosts.ts";
import { askForSamePlan, type Holders, holdersOf, plan, type Targets } from "./planner.ts";
import { roomShortfalls } from "./room-shortfalls.ts";
import { shortfallsOf } from "./shortfalls.ts";

const MAX_LISTED_MOVES = 100;
const NOBODY: Holders = { replicas: [], readers: [] };

/** All that would move if the catalog `before` became `after`. */
export function describePlan(before: Catalog, after: Catalog): Plan {
  const hosts = hostsOf(after);
  const targets = plan(after);
  const stuck = stuckGroups(after, hosts);
  const present = new Map(before.groups.map((group) => [group.id, holdersOf(group)]));
  const system = changesOf(
    { replicas: before.systemVoters, readers: [] },
    { replicas: after.systemVoters, readers: [], reason: "survival" },
    hosts,
  ).map((change) => ({ ...moveOf(SYSTEM, change.role, change), reason: change.reason }));
  return {
    moves: [...system, ...plannedMoves(after, targets, stuck, hosts, ({ id }) => present.get(id) ?? NOBODY)],
    shortfalls: allShortfalls(after, targets, stuck, hosts),
    nodes: sharesOf(before, after, targets, hosts),
  };
}

/** Describes the progress for one catalog after another, and plans anew only if what matters has changed. */
export class PlacementReport {
  #last: { readonly catalog: Catalog; readonly targets: Targets; readonly status: PlacementStatus } | null =
    null;
  #nodes = "";

  /**
   * `standby`: the nodes that views leave out only for being slow. Their replicas count as copies, and those of the
   * nodes that are `down` do not.
   */
  of(catalog: Catalog, standby: readonly number[] = [], down: readonly number[] = []): PlacementStatus {
    const last = this.#last;
    const nodes = `${standby.join()} ${down.join()}`;
    if (last?.catalog === catalog && this.#nodes === nodes) return last.status;
    this.#nodes = nodes;
    const targets = last !== null && isPlacedAlike(last.catalog, catalog) ? last.targets : plan(catalog);
    this.#last = { catalog, targets, status: describeProgress(catalog, targets, standby, down) };
    return this.#last.status;
  }
}

const isPlacedAlike = (a: Catalog, b: Catalog): boolean =>
  askForSamePlan(a, b) &&
  // A move that ends makes room at its source.
  (!a.sizes || a.groups.every(({ settled }, at) => settled === b.groups[at]!.settled)) &&
  a.groups.every(
    (group, at) => group.replicas === b.groups[at]!.replicas && group.readers === b.groups[at]!.readers,
  );

function describeProgress(
  catalog: Catalog,
  targets: Targets,
  standby: readonly number[],
  down: readonly number[],
): PlacementStatus {
  const hosts = hostsOf(catalog);
  const stuck = stuckGroups(catalog, hosts);
  const groups = new Map(catalog.groups.map((group) => [group.id, group]));
  const moving = catalog.groups.flatMap((group) => (stuck.has(group.id) ? [] : movesUnderWay(group, hosts)));
  const waiting = plannedMoves(catalog, targets, stuck, hosts, holdersOf);
  const joint = new Set(
    catalog.groups.flatMap(({ id, quorums }) => (quorums?.next && !stuck.has(id) ? id : [])),
  );
  const unsettled = new Set([...joint, ...[...moving, ...waiting].map(({ group }) => group)]);
  const keyspaces = storedKeyspaces(catalog).map((keyspace): KeyspaceProgress => {
    const { name, replicas: wanted, groups: ids } = keyspace;
    const copies = ids.map((id) => {
      const { settled = [], view } = groups.get(id) ?? {};
      const slow = view?.barred?.filter((node) => standby.includes(node) && !settled.includes(node)) ?? [];
      return hostsAmong(hosts, [...settled, ...slow]).filter((host) => !host.lost && !down.includes(host.id))
        .length;
    });
    return {
      keyspace: name,
      wanted,
      copies: Math.min(...copies),
      underReplicated: copies.filter((count) => count < wanted).length,
      unsettled: ids.filter((id) => unsettled.has(id)).length,
      ...(ids.some((id) => joint.has(id)) && { changesQuorums: true }),
      shards: ids.length,
    };
  });
  return {
    moving,
    waiting: waiting.length,
    next: waiting.slice(0, MAX_LISTED_MOVES),
    systemVoters: hostsAmong(hosts, catalog.systemVoters).map(({ name }) => name),
    keyspaces,
    shortfalls: allShortfalls(catalog, targets, stuck, hosts),
    nodes: sharesOf(catalog, catalog, targets, hosts),
  };
}

function movesUnderWay(group: CatalogGroup, hosts: Hosts): Move[] {
  const { replicas, settled, newReaders, view } = group;
  // A view leaves out a member that is down, or cut off. It catches up when it is back, but nothing moves.
  const isAbsent = ({ from, to }: Swap): boolean =>
    from === null && view !== undefined && settled.length < (view.replicas ?? 0) && to !== null;
  return [
    ...swapsBetween(settled, replicas, hosts)
      .filter((swap) => !isAbsent(swap))
      .map((swap) => moveOf(group, "voter", swap)),
    ...hostsAmong(hosts, newReaders).map((to) => moveOf(group, "reader", { from: null, to })),
  ];
}

function plannedMoves(
  { groups }: Catalog,
  targets: Targets,
  stuck: ReadonlySet<GroupId>,
  hosts: Hosts,
  presentOf: (group: CatalogGroup) => Holders,
): PlannedMove[] {
  const moves = groups.flatMap((group) => {
    const present = presentOf(group);
    const target = targets.get(group.id);
    if (stuck.has(group.id) || (target === undefined && present.replicas === group.replicas)) return [];
    return changesOf(present, target ?? { ...holdersOf(group), reason: "replicas" }, hosts).map((change) =>
      Object.assign(moveOf(group, change.role, change), { reason: change.reason }),
    );
  });
  return moves.sort((a, b) => urgencyOf(a) - urgencyOf(b));
}

type Named = Pick<CatalogGroup, "id" | "keyspace" | "shard">;

const SYSTEM: Named = { id: SYSTEM_GROUP, keyspace: SYSTEM_KEYSPACE, shard: 0 };

const moveOf = ({ id, keyspace, shard }: Named, role: Move["role"], { from, to }: Swap): Move => ({
  group: id,
  keyspace,
  shard,
  role,
  from: from?.name ?? null,
  to: to?.name ?? null,
});

const storedKeyspaces = ({ keyspaces }: Catalog): Catalog["keyspaces"] =>
  keyspaces.filter(({ name, replication }) => !isShadow(name) && !isExternal(replication));

function stuckGroups(catalog: Catalog, hosts: Hosts): ReadonlySet<GroupId> {
  // A node that has returned without its data is not lost, and yet its copies are.
  if (!catalog.nodes.some(({ lost }) => lost)) return orphanedGroups(catalog, hosts);
  const specs = new Map<string, KeyspaceSpec>(storedKeyspaces(catalog).map((spec) => [spec.name, spec]));
  const stuck = catalog.groups.filter((group) => {
    const spec = specs.get(group.keyspace);
    return spec !== undefined && isStuck(group, spec.replication, hosts, ({ lost }) => lost);
  });
  return new Set(stuck.map(({ id }) => id));
}

function orphanedGroups(catalog: Catalog, hosts: Hosts): ReadonlySet<GroupId> {
  const merging = new Set(
    storedKeyspaces(catalog).flatMap(({ replication, groups }) => (isMerging(replication) ? groups : [])),
  );
  const orphaned = catalog.groups.filter(
    (group) => merging.has(group.id) && isOrphaned(group, (node) => hosts.get(node)?.lost === false),
  );
  return new Set(orphaned.map(({ id }) => id));
}

function allShortfalls(
  catalog: Catalog,
  targets: Targets,
  stuck: ReadonlySet<GroupId>,
  hosts: Hosts,
): Shortfall[] {
  const orphaned = orphanedGroups(catalog, hosts);
  const ofRoom = roomShortfalls(catalog, storedKeyspaces(catalog), targets, hosts);
  return storedKeyspaces(catalog).flatMap((keyspace) => {
    const found = [
      ...shortfallsOf(keyspace, hosts),
      ...ofRoom.filter((each) => each.keyspace === keyspace.name),
    ];
    const shards = keyspace.groups.filter((id) => stuck.has(id)).length;
    if (shards === 0) return found;
    const text = `"${keyspace.name}" has lost too many replicas of ${plural(shards, "shard")} to replace them.`;
    const lastResort = keyspace.groups.some((id) => orphaned.has(id))
      ? `\`kvorum keyspace promote ${keyspace.name}\` says what is lost, and with --yes goes on without it`
      : isMerging(keyspace.replication)
        ? "remove them with `kvorum node remove`"
        : "`kvorum doctor` says how to go on";
    const advice = `Start the lost nodes again. If their data is gone, ${lastResort}.`;
    return [{ keyspace: keyspace.name, problem: "stuck", shards, text, advice }, ...found];
  });
}

function sharesOf(before: Catalog, after: Catalog, targets: Targets, hosts: Hosts): NodeShare[] {
  const count = (all: readonly Holders[]): Int32Array => {
    const counts = new Int32Array(hosts.size);
    for (const { replicas, readers } of all)
      for (const { index } of hostsAmong(hosts, [...replicas, ...readers])) counts[index]!++;
    return counts;
  };
  const now = count(before.groups.map(holdersOf));
  const then = count(after.groups.map((group) => targets.get(group.id) ?? holdersOf(group)));
  return [...hosts.values()].map(({ name, weight, index }) => ({
    node: name,
    weight,
    before: now[index]!,
    after: then[index]!,
  }));
}
