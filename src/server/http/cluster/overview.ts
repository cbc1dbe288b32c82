/** The cluster overview, filtered to what a user may see. */
import type { NodeStatus } from "../../../api/status.ts";
import { type Outage, outagesOf } from "../../../node/report/availability.ts";
import {
  assembleView,
  needsLeader,
  type NodeView,
  type ReplicaView,
} from "../../../node/report/cluster-view.ts";
import { latestBackups } from "../../../node/report/backups.ts";
import { type Behind, withBehind } from "../../../node/report/caught-up.ts";
import { changesOf } from "../../../node/report/changes.ts";
import { diagnose, LAGGING_ENTRIES } from "../../../node/report/diagnosis.ts";
import { alike, SYSTEM_KEYSPACE } from "../../../node/report/phrases.ts";
import { missingCopies } from "../../../node/report/redundancy.ts";
import type { ClusterEvent } from "../../../node/report/timeline.ts";
import type { Access } from "../../security/access.ts";
import { visibleStatus } from "../../security/visible.ts";
import type { Overview } from "./schemas.ts";

const KEEPS_LEADER: ReadonlySet<Outage> = new Set(["held-write", "too-few-in-sync"]);

export interface Reports {
  readonly own: NodeStatus;
  readonly nodes: readonly NodeView[];
  readonly behind?: Behind;
}

export function overviewOf({ own, nodes, behind }: Reports, access: Access): Overview {
  // Whether a keyspace can be served may depend on the system group, so that counts for everybody.
  const visible = (status: NodeStatus): NodeStatus => ({
    ...visibleStatus(status, access),
    replicas: status.replicas.filter(({ keyspace }) => keyspace === SYSTEM_KEYSPACE || access.sees(keyspace)),
  });
  const seen = assembleView(
    { url: "", status: visible(own) },
    nodes.map((node) => ({ ...node, status: node.status && visible(node.status) })),
  );
  const view = withBehind(seen, behind);
  const outages = outagesOf(view);
  const missing = missingCopies(view);
  const placements = new Map(own.keyspaces.map(({ name, placement }) => [name, placement]));
  const shown = view.shards.filter(({ keyspace }) => access.sees(keyspace));
  return {
    ...diagnose(view),
    seenFrom: own.name,
    ...(own.upgrade && { upgrade: own.upgrade }),
    nodes: nodes.map(nodeOf),
    ...(own.backups && {
      backups: latestBackups(view.nodes.flatMap(({ status }) => (status?.ready ? status : []))),
    }),
    changes: changesOf(visible(own)),
    keyspaces: alike(shown, ({ keyspace }) => keyspace).map((shards) => ({
      name: shards[0].keyspace,
      replication: shards[0].replication,
      placement: placements.get(shards[0].keyspace) ?? null,
      hasLeaders: needsLeader(shards[0]),
      shards: shards.map(({ shard, group, retired, leader, term, commitIndex, equal, replicas, closed }) => ({
        shard,
        group,
        ...(retired && { retired }),
        health:
          outages.has(group) || closed?.count === "all"
            ? "unavailable"
            : missing.has(group) || closed !== undefined || replicas.some(isImpaired)
              ? "degraded"
              : "healthy",
        missing: missing.get(group) ?? 0,
        // A quiesced leader does not know that it has lost its majority.
        leader: outages.has(group) && !KEEPS_LEADER.has(outages.get(group)!) ? null : leader,
        term,
        commitIndex,
        equal,
        // A new leader counts its whole log against a replica that it has never heard from.
        replicas: replicas.map((replica) => ({
          node: replica.node,
          role: replica.role,
          lag: replica.role === "unreachable" ? null : replica.lag,
          current: !isImpaired(replica),
        })),
      })),
    })),
  };
}

const isImpaired = ({ role, lag, failed }: ReplicaView): boolean =>
  failed !== null || role === "unreachable" || role === "catching up" || (lag ?? 0) >= LAGGING_ENTRIES;

function nodeOf({ info, status, problem }: NodeView): Overview["nodes"][number] {
  const { name, membership, zone = null, region = null, weight = 1, resp, http, peer } = info;
  const { leaving = false, lost = false, maintenance = false } = info;
  const known = { name, membership, zone, region, weight, leaving, lost, maintenance, resp, http, peer };
  if (status === null) return { ...known, state: problem === null ? "silent" : "unreachable", report: null };
  const { ready, version, uptimeMilliseconds, loopLagMilliseconds, storage } = status;
  const report = { version, uptimeMilliseconds, loopLagMilliseconds, logBytes: storage.logBytes };
  return { ...known, state: ready ? "ready" : "not ready", report };
}

export const visibleEvents = (events: readonly ClusterEvent[], access: Access): ClusterEvent[] =>
  events.filter(({ kind, keyspace }) =>
    kind === "quarantine" ? access.everywhere("read") : keyspace === null || access.sees(keyspace),
  );
