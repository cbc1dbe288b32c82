/** Explains the placement of a shard's leader in a sentence or two. */
import type { KeyspaceInfo } from "../../api/keyspaces.ts";
import type { LeadershipInfo } from "../../api/status.ts";
import type { NodeId } from "../../core/ids.ts";
import { formatDuration } from "../../core/text/quantities.ts";

/** One shard of a keyspace, and its leader as far as it could be asked. */
export interface ExplainedLeader {
  readonly shard: number;
  readonly group: number;
  /** By name; null: nobody leads, as far as is known here. */
  readonly leader: string | null;
  readonly text: string;
  /** The leader's own account; null if it could not be asked. */
  readonly leadership: LeadershipInfo | null;
}

/** `leaderships`: of the keyspace's shards, those that could be asked. */
export function explainLeaders(
  { shardList }: KeyspaceInfo,
  leaderships: readonly LeadershipInfo[],
  nameOf: (node: NodeId) => string,
): readonly ExplainedLeader[] {
  return shardList.map(({ shard, group, leader: known }) => {
    const leadership = leaderships.find((candidate) => candidate.group === group) ?? null;
    const leader = leadership?.leader ?? known;
    return {
      shard,
      group,
      leader: leader === null ? null : nameOf(leader),
      text: leadership === null ? unasked(leader) : leaderText(leadership, nameOf),
      leadership,
    };
  });
}

const unasked = (leader: NodeId | null): string =>
  leader === null ? "No leader is known." : "The leader did not answer when asked for the reason.";

function leaderText(info: LeadershipInfo, nameOf: (node: NodeId) => string): string {
  const off = info.follows ? "" : " placement.leadersFollowWrites is off.";
  const { restsForMilliseconds: rests } = info;
  const rest =
    info.follows && rests > 0 && info.reason !== "lingering"
      ? `, and can move in ${formatDuration(rests)} at the earliest`
      : "";
  // These reasons are about another node.
  const who = info.reason === "busy" || info.reason === "unfit" ? nameOf(info.leader) : "It";
  return `${reasonText(info, nameOf)}${off} ${who} has led for ${formatDuration(info.leadsForMilliseconds)}${rest}.`;
}

function reasonText(info: LeadershipInfo, nameOf: (node: NodeId) => string): string {
  const { leader, wanted, ideal, reason, origins, costs, preferred } = info;
  const through = `${origins
    .slice(0, 3)
    .map(({ node, share }) => `${percent(share)} through ${nameOf(node)}`)
    .join(", ")} (of ${perSecond(info.rate)})`;
  switch (reason) {
    case "requests":
      return `The requests come ${through}: the leadership ${moves(info)} to ${nameOf(wanted)}.`;
    case "together":
      return `The requests come ${through}: the leadership ${moves(info)} to ${nameOf(wanted)}, which leads most shards of the keyspace, so that they share messages and syncs.`;
    case "spread":
      return `The requests come ${through}, but ${nameOf(leader)} has no time to spare: the leadership ${moves(info)} to ${nameOf(wanted)}.`;
    case "near":
      return origins[0]?.node === leader
        ? `The requests come ${through}: most of them come through this node.`
        : `The requests come ${through}: no other replica is clearly closer to them.`;
    case "preferred": {
      const few = info.follows ? `Few requests (${perSecond(info.rate)})` : "Requests are not considered";
      const why = costs.length === 0 ? few : `The requests come ${through}`;
      if (wanted !== leader)
        return `${why}: the leadership ${moves(info)} to ${nameOf(wanted)}, which is preferred.`;
      return preferred === null ? `${why}, and no node is preferred.` : `${why}: the preferred node leads.`;
    }
    case "lingering":
      return `Few requests now (${perSecond(info.rate)}), but there were more until recently: the leadership stays for ${formatDuration(info.restsForMilliseconds)}, then moves to ${nameOf(ideal)}.`;
    case "busy":
      return `${nameOf(ideal)} should lead${costs.length === 0 ? "" : `, as the requests come ${through}`}, but is much busier than the others.`;
    case "unfit":
      return `${nameOf(ideal)} should lead${costs.length === 0 ? ", as it is preferred" : `, as the requests come ${through}`}, but cannot at the moment: it is down, behind or not a voter.`;
  }
}

const moves = ({ movesInMilliseconds }: LeadershipInfo): string =>
  `moves in ${formatDuration(movesInMilliseconds ?? 0)}`;

const percent = (share: number): string => `${Math.round(share * 100)}%`;

const perSecond = (rate: number): string => `${rate < 10 ? rate.toFixed(1) : Math.round(rate)} a second`;
