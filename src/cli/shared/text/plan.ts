/** Plans on a terminal: what moves and why, what each node ends up with, and what is still missing then. */
import type { KeyspaceInfo, Resharding } from "../../../api/keyspaces.ts";
import type { Move, MoveReason, PlacementStatus, Plan, PlannedMove, Shortfall } from "../../../api/plan.ts";
import { SLOTS } from "../../../core/placement/hash-slot.ts";
import { plural } from "../../../core/text/plural.ts";
import { alike, sentence } from "../../../node/report/phrases.ts";
import { warningLine } from "./output.ts";
import { printable } from "./printable.ts";
import type { Style } from "./style.ts";
import { right, table } from "./table.ts";

const MAX_ROWS = 30;
const MAX_RUNS = 4;

const REASONS: Readonly<Record<MoveReason, string>> = {
  repair: "its node is lost",
  drain: "its node is leaving",
  replicas: "to have the replicas wanted",
  region: "the keyspace's regions ask for it",
  survival: "too many share a zone or region",
  space: "its node is nearly full",
  balance: "to even out the nodes",
};

function moveText({ role, from, to }: Move): string {
  const what = role === "reader" ? "read replica" : "replica";
  if (from === null) return `add a ${what} at ${to}`;
  return to === null ? `drop the ${what} at ${from}` : `move the ${what} from ${from} to ${to}`;
}

/** Moves that differ only in their shard are told once. */
const sameMoves = <Each extends Move>(moves: readonly Each[]) =>
  alike(moves, ({ group: _group, shard: _shard, ...rest }) => JSON.stringify(rest));

/** Such as `0-3, 7`. */
function shardsText(moves: readonly Move[]): string {
  const runs: { first: number; last: number }[] = [];
  for (const shard of moves.map((move) => move.shard).sort((a, b) => a - b)) {
    const run = runs.at(-1);
    if (run?.last === shard - 1) run.last = shard;
    else runs.push({ first: shard, last: shard });
  }
  const shown = runs
    .slice(0, MAX_RUNS)
    .map(({ first, last }) => (first === last ? first : `${first}-${last}`));
  return shown.join(", ") + (runs.length > MAX_RUNS ? `, … (${moves.length} in all)` : "");
}

export const shortfallLine = ({ text, advice }: Pick<Shortfall, "text" | "advice">): string =>
  warningLine(printable(`${sentence(text)} ${advice}`));

export function planText(plan: Plan, style: Style): string {
  const keys = plan.resharding === undefined ? "" : `${reshardingText(plan.resharding)}\n`;
  return keys + replicasText(plan, style);
}

function reshardingText({ from, to, moved, total, unit }: Resharding): string {
  const share = unit === "slot" ? `, about ${Math.round((100 * (total - moved)) / SLOTS)}% of the keys` : "";
  return `From ${from} to ${plural(to, "shard")}: ${plural(total - moved, unit)} to move${share}.`;
}

function replicasText({ moves, nodes }: Plan, style: Style): string {
  if (moves.length === 0) return "No replica would move.\n";
  const rows = sameMoves(moves).map((same) => [
    same[0].keyspace,
    shardsText(same),
    moveText(same[0]),
    REASONS[same[0].reason],
  ]);
  const changed = nodes.filter(({ before, after }) => before !== after);
  const shares = (nodes.length > MAX_ROWS ? changed : nodes).map(({ node, weight, before, after }) => [
    style.bold(node),
    String(weight),
    String(before),
    String(after),
  ]);
  const more = (all: readonly unknown[], noun: string): string =>
    all.length > MAX_ROWS ? `${style.dim(`… and ${plural(all.length - MAX_ROWS, `more ${noun}`)}`)}\n` : "";
  return [
    `${plural(moves.length, "change")} of replicas:\n`,
    table(["KEYSPACE", "SHARDS", "CHANGE", "WHY"], rows.slice(0, MAX_ROWS), style) + more(rows, "line"),
    table(["NODE", right("WEIGHT"), right("REPLICAS NOW"), right("THEN")], shares.slice(0, MAX_ROWS), style) +
      more(shares, "node"),
  ].join("\n");
}

/** The part of the cluster's plan that concerns one keyspace. */
export function planOf({ keyspaces, moving, next, shortfalls }: PlacementStatus, name: string) {
  const isOwn = ({ keyspace }: { readonly keyspace: string }): boolean => keyspace === name;
  const progress = keyspaces.find(isOwn);
  if (progress === undefined) return undefined;
  return {
    ...progress,
    moving: moving.filter(isOwn),
    next: next.filter(isOwn),
    shortfalls: shortfalls.filter(isOwn),
  };
}

type Fact = readonly [label: string, text: string];

/** What a keyspace asks for, what it has, and what is planned. Only the first line of a topic has a label. */
export function placementLines(info: KeyspaceInfo, placement: PlacementStatus | undefined): Fact[] {
  const plan = placement && planOf(placement, info.name);
  if (plan === undefined) return [];
  const { wanted, copies, unsettled, changesQuorums, moving, next, shortfalls } = plan;
  const told = (same: readonly [Move, ...Move[]]): string =>
    `${same.length === 1 ? "shard" : "shards"} ${shardsText(same)}: ${moveText(same[0])}`;
  const unlisted = unsettled - new Set([...moving, ...next].map(({ group }) => group)).size;
  const steps = [
    ...(info.resharding === undefined ? [] : [reshardingText(info.resharding)]),
    ...sameMoves(moving).map((same) => `Now, ${told(same)}.`),
    ...sameMoves<PlannedMove>(next).map((same) => `Next, ${told(same)} (${REASONS[same[0].reason]}).`),
    ...(changesQuorums
      ? ["Requests still need the former quorums too. The promises below hold once that has ended."]
      : unlisted > 0
        ? [`Moves of ${plural(unlisted, "more shard")} wait for their turn.`]
        : []),
  ];
  const most = info.shardList.reduce((count, { replicas }) => Math.max(count, replicas.length), 0);
  const has =
    copies < wanted
      ? `It wants ${wanted} of each shard, and some have ${copies}. The promises below are for those.`
      : most > wanted
        ? `It wants ${wanted} of each shard, and some still have ${most}. The promises below are for ${wanted}.`
        : `Each shard has the ${wanted} that it wants.`;
  const labelled = (label: string, texts: readonly string[]): Fact[] =>
    texts.map((text, at) => [at === 0 ? label : "", text]);
  return [
    ["copies", has],
    ...labelled("regions", localitySentences(info)),
    ...labelled("plan", steps.length > 0 ? steps : ["No replica has to move."]),
    ...labelled(
      "unmet",
      shortfalls.map(({ text, advice }) => `${sentence(text)} ${advice}`),
    ),
  ];
}

function localitySentences({ survives, leaderRegion, regions, readReplicas = {} }: KeyspaceInfo): string[] {
  const readers = Object.entries(readReplicas).map(([region, count]) => `${count} in ${region}`);
  return [
    ...(survives === undefined || survives === "node"
      ? []
      : [`It asks to survive the loss of a ${survives}.`]),
    ...(regions === undefined ? [] : [`Its data stays in ${regions.join(", ")}.`]),
    ...(leaderRegion === undefined ? [] : [`Its leaders belong in ${leaderRegion}.`]),
    ...(readers.length === 0 ? [] : [`Read replicas of each shard: ${readers.join(", ")}.`]),
  ];
}
