/** Shards on a terminal: one by one, or summed up by keyspace. */
import type { KeyspaceSpec, SplitReason } from "../../../api/keyspaces.ts";
import type { PlacementStatus } from "../../../api/plan.ts";
import { isExternal } from "../../../core/replication/replications.ts";
import { outagesOf } from "../../../node/report/availability.ts";
import { type ClusterView, needsLeader, type ShardView } from "../../../node/report/cluster-view.ts";
import { cutOffSideOf } from "../../../node/report/cut-off.ts";
import { LAGGING_ENTRIES } from "../../../node/report/diagnosis.ts";
import { alike, listOf } from "../../../node/report/phrases.ts";
import { missingCopies } from "../../../node/report/redundancy.ts";
import type { Style } from "./style.ts";
import { right, table } from "./table.ts";

const SPLIT_REASONS: Readonly<Record<SplitReason, string>> = {
  nodes: "to use all nodes",
  size: "because a shard had grown large",
  load: "because a leader was busy",
  migration: "for a migration",
};

export function shardCountText({ shards, autoSplit, splitFor, blockerSlot }: KeyspaceSpec): string {
  if (blockerSlot !== undefined)
    return `${shards}, not split automatically: hash slot ${blockerSlot} has so much data under one {tag} that its writes would wait for seconds (keyspace alter --shards splits all the same)`;
  if (splitFor !== undefined) return `${shards}, split automatically ${SPLIT_REASONS[splitFor]}`;
  return autoSplit === true ? `${shards}, split automatically when that helps` : String(shards);
}

/** The worst first. */
const HEALTHS = ["unavailable", "degraded", "healthy"] as const;

export interface RatedShard extends ShardView {
  readonly health: (typeof HEALTHS)[number];
}

const isImpaired = ({ role, failed, lag }: ShardView["replicas"][number]): boolean =>
  failed !== null || role === "unreachable" || role === "catching up" || (lag ?? 0) >= LAGGING_ENTRIES;

/** In the catalog's order. */
export function rateShards(view: ClusterView): RatedShard[] {
  const outages = outagesOf(view);
  const side = cutOffSideOf(view);
  const cutOff = new Set(side.shards);
  const missing = missingCopies(view);
  return view.shards.map((shard) => {
    const { group, replication, replicas, inSync, closed } = shard;
    const isShort = inSync !== undefined && inSync.replicas.length < inSync.majority;
    const isDegraded =
      isShort ||
      closed !== undefined ||
      missing.has(group) ||
      (!isExternal(replication) &&
        replicas.some((replica) => isImpaired(replica) || side.nodes.includes(replica.node)));
    const isDown = outages.has(group) || cutOff.has(shard) || closed?.count === "all";
    return { ...shard, health: isDown ? "unavailable" : isDegraded ? "degraded" : "healthy" };
  });
}

export const worstFirst = (shards: readonly RatedShard[]): RatedShard[] =>
  HEALTHS.flatMap((wanted) => shards.filter(({ health }) => health === wanted));

/** `2 unavailable, 6 healthy`, or one word that holds for all. */
export function healthText(shards: readonly RatedShard[], style: Style): string {
  const paint = { unavailable: style.red, degraded: style.yellow, healthy: style.green };
  return alike(worstFirst(shards), ({ health }) => health)
    .map(({ 0: { health }, length }) =>
      paint[health](length === shards.length ? health : `${length} ${health}`),
    )
    .join(", ");
}

/** `keyspaces`: the shards of each. */
export function keyspaceTable(
  keyspaces: readonly (readonly RatedShard[])[],
  placement: PlacementStatus | undefined,
  style: Style,
): string {
  const columns = [
    "KEYSPACE",
    "REPLICATION",
    right("SHARDS"),
    ...(placement ? [right("COPIES")] : []),
    "STATE",
  ];
  const rows = keyspaces.map((shards) => {
    const { keyspace, replication, group } = shards[0]!;
    const impaired = shards.flatMap(({ health, replicas }) =>
      health === "healthy" ? [] : replicas.filter(isImpaired),
    );
    const nodes = [...new Set(impaired.map(({ node }) => node))].sort();
    const where = nodes.length === 0 ? "" : ` (${listOf(nodes)})`;
    return [
      group === 0 ? style.dim(keyspace) : keyspace,
      replication,
      String(shards.filter(({ retired }) => !retired).length),
      ...(placement ? [copiesText(placement, shards)] : []),
      healthText(shards, style) + where,
    ];
  });
  return table(columns, rows, style);
}

/** Such as `3`, or `1 of 3` while the keyspace has fewer than it wants. */
function copiesText({ keyspaces }: PlacementStatus, shards: readonly RatedShard[]): string {
  const found = keyspaces.find(({ keyspace }) => keyspace === shards[0]!.keyspace);
  if (found === undefined) return "-";
  const sound = shards.flatMap(({ replicas }) =>
    replicas.some(isImpaired)
      ? replicas.filter((replica) => !isImpaired(replica) && replica.role !== "stand-in").length
      : [],
  );
  const copies = Math.min(found.copies, ...sound);
  return copies < found.wanted ? `${copies} of ${found.wanted}` : String(copies);
}

export function shardTable(shards: readonly ShardView[], style: Style): string {
  const columns = [
    "KEYSPACE",
    right("SHARD"),
    right("GROUP"),
    "LEADER",
    right("TERM"),
    right("COMMIT"),
    "REPLICAS (entries behind)",
  ];
  const rows = shards.map((shard) => [
    shard.group === 0 ? style.dim(shard.keyspace) : shard.keyspace,
    shard.retired ? style.dim(`${shard.shard} retired`) : String(shard.shard),
    String(shard.group),
    shard.leader === null ? (needsLeader(shard) ? style.red("none") : "-") : style.bold(shard.leader),
    shard.term === null ? "-" : String(shard.term),
    shard.commitIndex === null ? "-" : String(shard.commitIndex),
    isExternal(shard.replication)
      ? `in ${shard.replication}`
      : shard.replicas.map((replica) => replicaText(replica, shard.leader, style)).join("  ") +
        (shard.equal === null ? "" : `  ${rootsText(shard.equal, style)}`) +
        inSyncText(shard, style) +
        readersText(shard, style) +
        (shard.closed === undefined ? "" : `  ${style.red("closed keys")}`),
  ]);
  return table(columns, rows, style);
}

function inSyncText({ inSync }: ShardView, style: Style): string {
  if (inSync === undefined) return "";
  if (!inSync.takesWrites) return `  ${style.red("too few in sync")}`;
  return inSync.replicas.length < inSync.majority ? `  ${style.yellow("no majority in sync")}` : "";
}

const readersText = ({ readers }: ShardView, style: Style): string =>
  readers === undefined
    ? ""
    : `  ${style.dim("read replicas:")} ${readers.map((reader) => replicaText(reader, null, style)).join("  ")}`;

export const rootsText = (equal: boolean, style: Style): string =>
  equal ? style.green("equal") : style.yellow("differ");

function replicaText(replica: ShardView["replicas"][number], leader: string | null, style: Style): string {
  if (replica.failed !== null) return style.red(`${replica.node} failed`);
  if (replica.node === leader) return style.green(`${replica.node}*`);
  if (replica.role === "unreachable") return style.red(`${replica.node} ?`);
  if (replica.role === "catching up" || replica.role === "stand-in")
    return `${replica.node} ${style.yellow(replica.role)}`;
  const learner = replica.role === "learner" ? " learner" : "";
  return `${replica.node}${learner}${replica.lag === null ? "" : ` ${lagText(replica.lag, style)}`}`;
}

function lagText(lag: number, style: Style): string {
  return lag === 0 ? style.dim("0") : style.yellow(`-${lag}`);
}
