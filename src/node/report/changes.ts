/** The changes of keyspaces that are under way, with their progress, for the command line and the console. */
import type { KeyspaceInfo } from "../../api/keyspaces.ts";
import type { Move, PlacementStatus } from "../../api/plan.ts";
import type { NodeStatus } from "../../api/status.ts";
import { plural } from "../../core/plural.ts";
import { alike, listOf } from "./phrases.ts";

export interface Change {
  readonly keyspace: string;
  /** `replicas`: copies are made, moved or dropped. `shards`: keys move between its shards. */
  readonly kind: "replicas" | "shards";
  /** What happens now, such as `copying to n2 and n3`. */
  readonly text: string;
  readonly done: number;
  readonly total: number;
  readonly unit: string;
}

/** Reshardings first, since they report in finer steps. */
export function changesOf({ placement, keyspaces }: Pick<NodeStatus, "placement" | "keyspaces">): Change[] {
  return [...keyspaces.flatMap(changeOfShards), ...changesOfReplicas(placement)];
}

function changeOfShards({ name, resharding }: KeyspaceInfo): Change[] {
  if (resharding === undefined) return [];
  const { from, to, moved, total, unit } = resharding;
  const text = `going from ${from} to ${plural(to, "shard")}`;
  return [{ keyspace: name, kind: "shards", text, done: moved, total, unit }];
}

function changesOfReplicas(placement: PlacementStatus | undefined): Change[] {
  if (placement === undefined) return [];
  const moving = new Map(
    alike(placement.moving, ({ keyspace }) => keyspace).map((moves) => [moves[0].keyspace, moves]),
  );
  return placement.keyspaces
    .filter(({ unsettled }) => unsettled > 0)
    .map(({ keyspace, unsettled, shards }) => ({
      keyspace,
      kind: "replicas",
      text: movesText(moving.get(keyspace) ?? []),
      done: shards - unsettled,
      total: shards,
      unit: "shard",
    }));
}

function movesText(moves: readonly Move[]): string {
  const nodesOf = (end: "from" | "to"): string[] =>
    [...new Set(moves.flatMap((move) => move[end] ?? []))].sort();
  const [from, to] = [nodesOf("from"), nodesOf("to")];
  if (from.length > 0 && to.length > 0) return `moving replicas from ${listOf(from)} to ${listOf(to)}`;
  if (to.length > 0) return `copying to ${listOf(to)}`;
  return from.length > 0 ? `dropping replicas at ${listOf(from)}` : "replicas wait for their turn to move";
}
