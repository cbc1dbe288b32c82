/**
 * Command numbers are handed out as versions, watch positions and fencing tokens, so no number may serve two
 * histories of a shard. The catalog knows roughly how far each shard has counted. When a new history begins,
 * it gives the shard a floor safely above that, to which the shard leaps before its next command
 * (`.new-history`).
 *
 * A new history begins with a view that may lack acknowledged writes, and with a keyspace that takes the name
 * of a dropped one. Both are recognized here by comparing catalogs, whichever command made the change.
 */
import type { GroupId } from "../../core/ids.ts";
import { HISTORY_LEAP } from "../../core/replication/recovery-leap.ts";
import { promisesOf, type ReplicationChoice } from "../../core/replication/replications.ts";
import { SINCE } from "../../core/versions.ts";
import { isShadow } from "./shadow.ts";
import { type Catalog, type CatalogGroup, clusterVersion, type DroppedNumbers } from "./state.ts";
import type { GroupView } from "./views.ts";

/** A quarter of a leap: the rest covers the commands of the time that a report takes. */
const REPORT_STEP = HISTORY_LEAP / 4;
const MAX_DROPPED_NAMES = 100;

/** Proposed by a shard's leader. */
export interface NumberReport {
  readonly type: "group-counted";
  readonly group: GroupId;
  readonly reached: number;
}

/** Null: the catalog knows enough. */
export function dueReport(group: CatalogGroup, commandNumber: number): NumberReport | null {
  const isDue = commandNumber >= (group.numbers?.reached ?? 0) + REPORT_STEP;
  if (!isDue) return null;
  // Rounded, so that reports are equal while one is under way.
  return { type: "group-counted", group: group.id, reached: commandNumber - (commandNumber % 2 ** 16) };
}

export const withReport = (groups: readonly CatalogGroup[], report: NumberReport): readonly CatalogGroup[] =>
  groups.map((group) => {
    const { floor = 0, reached = 0 } = group.numbers ?? {};
    const isNews = group.id === report.group && report.reached > reached;
    return isNews ? { ...group, numbers: { floor, reached: report.reached } } : group;
  });

/** `after`, with a floor for every history that the change from `before` begins. */
export function withNewHistories(before: Catalog, after: Catalog): Catalog {
  if (after.groups === before.groups || clusterVersion(before) < SINCE.newHistories) return after;
  const gone = new Map(before.groups.map((group) => [group.id, group]));
  const keyspaces = new Map(before.keyspaces.map((keyspace) => [keyspace.name, keyspace]));
  const groups = after.groups.map((group) => {
    const old = gone.get(group.id);
    gone.delete(group.id);
    if (old === undefined) return withFloor(group, floorOfName(before.dropped, group.keyspace));
    if (old.view === undefined || group.view === undefined || old.view.epoch === group.view.epoch)
      return group;
    const isNew = mayLackWrites(old.view, group.view, keyspaces.get(old.keyspace)!);
    return isNew ? withFloor(group, nextFloor(old)) : group;
  });
  const dropped = [...gone.values()].filter(({ keyspace }) => !isShadow(keyspace));
  return { ...after, groups, ...(dropped.length > 0 && { dropped: withDropped(before.dropped, dropped) }) };
}

/**
 * `after`, in which `default` and any later keyspace of the name count on above the one that was dropped.
 * `reached`: its last command number, if its shards have told it; otherwise the catalog's estimate counts.
 */
export function withNumbersReturned(
  before: Catalog,
  after: Catalog,
  name: string,
  reached?: number,
): Catalog {
  const floor =
    reached === undefined
      ? floorOfName(after.dropped, name)
      : Math.max(floorOfName(before.dropped, name), reached + 1);
  const { names = [], others = 0 } = after.dropped ?? {};
  return {
    ...after,
    dropped: {
      others,
      names: names.map(([each, known]) => [each, each === name ? Math.max(known, floor) : known]),
    },
    defaultFloor: Math.max(after.defaultFloor ?? 0, floor),
  };
}

const nextFloor = ({ numbers }: CatalogGroup): number => (numbers?.reached ?? 0) + HISTORY_LEAP;

/** Above all numbers that a keyspace of this name has used, also if it has been dropped. */
export const floorAboveKeyspace = ({ groups, dropped }: Catalog, name: string): number =>
  Math.max(floorOfName(dropped, name), ...groups.filter(({ keyspace }) => keyspace === name).map(nextFloor));

export const withFloor = (group: CatalogGroup, floor: number): CatalogGroup =>
  floor === 0 ? group : { ...group, numbers: { floor, reached: floor } };

function mayLackWrites({ basis, enough }: GroupView, next: GroupView, choice: ReplicationChoice): boolean {
  const staying = basis.filter((node) => next.members.includes(node) && next.basis.includes(node));
  // Only an operator makes such a view, to go on from an outdated replica.
  if (staying.length < enough) return true;
  if (choice.answer === "first") return staying.length < basis.length;
  // Whatever the keyspace says, a single write may have asked for the primary's disk alone.
  return promisesOf(choice.replication).acks === true && !staying.includes(basis[0]!);
}

const floorOfName = (dropped: DroppedNumbers | undefined, name: string): number =>
  Math.max(dropped?.others ?? 0, dropped?.names.find(([each]) => each === name)?.[1] ?? 0);

function withDropped(known: DroppedNumbers | undefined, groups: readonly CatalogGroup[]): DroppedNumbers {
  const floors = new Map(known?.names);
  for (const group of groups) {
    const floor = Math.max(nextFloor(group), floors.get(group.keyspace) ?? 0);
    floors.delete(group.keyspace);
    floors.set(group.keyspace, floor);
  }
  const names = [...floors];
  const evicted = names.splice(0, Math.max(0, names.length - MAX_DROPPED_NAMES));
  return { names, others: Math.max(known?.others ?? 0, ...evicted.map(([, floor]) => floor)) };
}
