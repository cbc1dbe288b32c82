/**
 * Filters cluster information to the keyspaces that `Access.sees`. Nodes, versions and totals are visible to
 * every logged-in user, since clients route by them.
 */
import type { ChannelsInfo } from "../../node/api.ts";
import { type BackupFailure, WHOLE_CLUSTER } from "../../api/backups.ts";
import type { NodeStatus } from "../../api/status.ts";
import type { KeyspaceInfo } from "../../api/keyspaces.ts";
import type { PlacementStatus, Plan } from "../../api/plan.ts";
import type { Access } from "./access.ts";
import type { QuarantineInfo } from "../../api/quarantine.ts";

export const visibleKeyspaces = (
  keyspaces: readonly KeyspaceInfo[],
  access: Access,
): readonly KeyspaceInfo[] => keyspaces.filter(({ name }) => access.sees(name));

export function visibleStatus(status: NodeStatus, access: Access): NodeStatus {
  return {
    ...status,
    ...(status.quarantine && { quarantine: visibleQuarantine(status.quarantine, access) }),
    ...(status.closedKeys && {
      closedKeys: visibleAmong(status.closedKeys, access).map((closed) =>
        access.in(closed.keyspace, "read") ? closed : { ...closed, names: [] },
      ),
    }),
    ...(status.restoring && { restoring: status.restoring.filter((name) => access.sees(name)) }),
    ...(status.restoringPatterns && {
      restoringPatterns: status.restoringPatterns.filter(({ keyspace }) => access.in(keyspace, "read")),
    }),
    ...(status.backups && { backups: visibleScopes(status.backups, access) }),
    ...(status.backupFailures && { backupFailures: visibleFailures(status.backupFailures, access) }),
    ...(status.handovers && { handovers: status.handovers.filter(({ keyspace }) => access.sees(keyspace)) }),
    ...(status.stoppedCopies && { stoppedCopies: visibleAmong(status.stoppedCopies, access) }),
    ...(status.shardAdvice && { shardAdvice: visibleAmong(status.shardAdvice, access) }),
    ...(status.recentCommands && { recentCommands: visibleAmong(status.recentCommands, access) }),
    ...(status.waitingWork && {
      waitingWork: status.waitingWork.filter(({ keyspace }) => access.in(keyspace, "read")),
    }),
    ...(status.incompleteLists && {
      incompleteLists: status.incompleteLists.filter(({ keyspace }) => access.in(keyspace, "read")),
    }),
    ...(status.waitingWorkUnknown && {
      waitingWorkUnknown: status.waitingWorkUnknown.filter((keyspace) => access.in(keyspace, "read")),
    }),
    ...(status.placement && { placement: visiblePlacement(status.placement, access) }),
    keyspaces: visibleKeyspaces(status.keyspaces, access),
    replicas: status.replicas.filter(({ keyspace }) => access.sees(keyspace)),
  };
}

const visibleScopes = <Item extends { readonly keyspace: string }>(
  items: readonly Item[],
  access: Access,
): Item[] => items.filter(({ keyspace }) => keyspace === WHOLE_CLUSTER || access.sees(keyspace));

/** A failure may name paths, buckets and any keyspace. */
const visibleFailures = (failures: readonly BackupFailure[], access: Access): BackupFailure[] =>
  visibleScopes(failures, access).map((failure) =>
    access.everywhere("read") ? failure : { ...failure, reason: "an administrator can see why", advice: "" },
  );

const visibleAmong = <Item extends { readonly keyspace: string }>(
  items: readonly Item[],
  access: Access,
): Item[] => items.filter(({ keyspace }) => access.sees(keyspace));

const visiblePlacement = (placement: PlacementStatus, access: Access): PlacementStatus => ({
  ...placement,
  moving: visibleAmong(placement.moving, access),
  next: visibleAmong(placement.next, access),
  keyspaces: visibleAmong(placement.keyspaces, access),
  shortfalls: visibleAmong(placement.shortfalls, access),
});

export const visiblePlan = (plan: Plan, access: Access): Plan => ({
  ...plan,
  moves: visibleAmong(plan.moves, access),
  shortfalls: visibleAmong(plan.shortfalls, access),
});

/**
 * Requests contain keys and paths, and a fingerprint would confirm a guess, so both need read access to all
 * keyspaces.
 */
function visibleQuarantine({ cases, held }: QuarantineInfo, access: Access): QuarantineInfo {
  return {
    cases: access.everywhere("read") ? cases : [],
    held: held.filter(({ keyspace }) => access.sees(keyspace)),
  };
}

/**
 * Held-back messages are visible only to users who may subscribe, which needs read access to all keyspaces.
 */
export function visibleChannels(channels: ChannelsInfo, access: Access): ChannelsInfo {
  if (access.everywhere("read")) return channels;
  return { ...channels, groups: channels.groups.map((group) => ({ ...group, detail: null })) };
}
