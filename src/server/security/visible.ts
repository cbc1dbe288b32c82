/**
 * What somebody is told of the cluster: of keyspaces, only those that `Access.sees`. Nodes, versions and totals are for everybody who has
 * logged in: clients find their way by them.
 */
import type { ChannelsInfo, KeyspaceInfo, NodeStatus } from "../../node/api.ts";
import type { Access } from "./access.ts";
import type { QuarantineInfo } from "../../node/quarantine/describe.ts";

export const visibleKeyspaces = (
  keyspaces: readonly KeyspaceInfo[],
  access: Access,
): readonly KeyspaceInfo[] => keyspaces.filter(({ name }) => access.sees(name));

export function visibleStatus(status: NodeStatus, access: Access): NodeStatus {
  return {
    ...status,
    ...(status.quarantine && { quarantine: visibleQuarantine(status.quarantine, access) }),
    ...(status.handovers && { handovers: status.handovers.filter(({ keyspace }) => access.sees(keyspace)) }),
    keyspaces: visibleKeyspaces(status.keyspaces, access),
    replicas: status.replicas.filter(({ keyspace }) => access.sees(keyspace)),
  };
}

/** Requests name keys and paths, and a fingerprint would confirm a guessed one: they are for those who may read everywhere. */
function visibleQuarantine({ cases, held }: QuarantineInfo, access: Access): QuarantineInfo {
  return {
    cases: access.everywhere("read") ? cases : [],
    held: held.filter(({ keyspace }) => access.sees(keyspace)),
  };
}

/** The messages that are held back are for those who may listen: who may read everywhere. */
export function visibleChannels(channels: ChannelsInfo, access: Access): ChannelsInfo {
  if (access.everywhere("read")) return channels;
  return { ...channels, groups: channels.groups.map((group) => ({ ...group, detail: null })) };
}
