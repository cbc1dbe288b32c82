/**
 * Renders `kvorum status`: problems, nodes, keyspaces. Items that do not fit the screen are counted, not
 * listed.
 */
import { describeBackup } from "../../../api/backups.ts";
import { isUnderWay } from "../../../core/replication/migration.ts";
import { plural } from "../../../core/text/plural.ts";
import { formatBytes, formatDuration } from "../../../core/text/quantities.ts";
import { FAR_MS } from "../../../node/network/peers/round-trips.ts";
import { latestBackups } from "../../../node/report/backups.ts";
import { changesOf } from "../../../node/report/changes.ts";
import {
  type ClusterView,
  leadership,
  needsLeader,
  type NodeView,
} from "../../../node/report/cluster-view.ts";
import { diagnose } from "../../../node/report/diagnosis.ts";
import { summaryOfLayout } from "../../../node/report/explain-ranges.ts";
import { alike } from "../../../node/report/phrases.ts";
import { isSingleNode } from "../../../node/report/redundancy.ts";
import { upgradeText } from "../../../node/report/upgrade.ts";
import { memberState } from "./member-state.ts";
import { migrationText } from "./migration.ts";
import { printable } from "./printable.ts";
import { quarantineText } from "./quarantine.ts";
import {
  healthText,
  keyspaceTable,
  type RatedShard,
  rateShards,
  shardCountText,
  shardTable,
  worstFirst,
} from "./shards.ts";
import { departureText, siteColumns } from "./sites.ts";
import { type Style } from "./style.ts";
import { right, table, titleOf } from "./table.ts";
import { width } from "./width.ts";
import { wrap } from "./wrap.ts";

export interface Screen {
  /** Infinity: nothing is left out. */
  readonly rows: number;
  readonly columns: number;
  /** Whether to list shards however many there are: all, or those of this keyspace. */
  readonly shards: boolean | string;
}

/** A part of the page, of which the first items matter most. */
interface Section {
  readonly items: number;
  /** Its lines with only so many of the items. */
  lines(shown: number): readonly string[];
}

/** Columns of the nodes that a narrow terminal does without, in this order. */
const DISPENSABLE = ["LOOP LAG", "PEERS", "LOG", "MEMBER", "REPLICAS", "UP", "HTTP", "WEIGHT", "ZONE"];

/** More problems of a kind than this, besides the first, are only counted. */
const MAX_LISTED_ALIKE = 2;

const linesOf = (text: string): string[] => (text === "" ? [] : text.trimEnd().split("\n"));

export function statusText(view: ClusterView, style: Style, screen: Screen): string {
  const shards = rateShards(view);
  const head = headLines(view, shards, style);
  const section = <T>(items: readonly T[], noun: string, text: (some: readonly T[]) => string): Section => ({
    items: items.length,
    lines: (shown) => [
      ...linesOf(text(items.slice(0, shown))),
      ...(shown < items.length
        ? [style.dim(`… and ${plural(items.length - shown, `more ${noun}`)} (--all)`)]
        : []),
    ],
  });
  const isWell = ({ status }: NodeView): boolean => status !== null && status.ready && status.storage.healthy;
  const nodes = view.nodes.toSorted(
    (a, b) =>
      Number(isWell(a)) - Number(isWell(b)) || (a.info.region ?? "").localeCompare(b.info.region ?? ""),
  );
  const cases = view.quarantine.cases.filter(({ state }) => state === "quarantined");
  const upper = [
    section(problemsOf(view, style, screen), "problem", (some) => some.join("\n")),
    section(cases, "request", (some) => quarantineText({ held: [], cases: some }, style)),
    section(nodes, "node", (some) => nodeTable(view, some, style, screen.columns)),
    section(noteLines(view), "note", (some) => some.join("\n")),
  ];
  const room = screen.rows - heightOf(head, screen.columns);
  const page = (parts: readonly (readonly string[])[]): string =>
    [head, ...parts].map((lines) => `${lines.join("\n")}\n`).join("\n");

  if (screen.shards !== false) {
    const wanted = shards.filter(({ keyspace }) => screen.shards === true || keyspace === screen.shards);
    return page([
      ...fit(upper, room, screen.columns),
      ...(wanted.length > 0 ? [linesOf(shardTable(wanted, style))] : []),
    ]);
  }
  const ranked = worstFirst(shards);
  const byKeyspace = section(
    alike(ranked, ({ keyspace }) => keyspace),
    "keyspace",
    (some) => keyspaceTable(some, view.placement, style),
  );
  const troubled = ranked.filter(({ health }) => health !== "healthy");
  // Troubled shards are listed one by one only where all of them fit.
  const oneByOne = [...upper, section(troubled, "shard", (some) => shardTable(some, style))];
  const isDetailed =
    troubled.length > 0 &&
    troubled.length < room &&
    totalHeight(fit(oneByOne, Infinity, screen.columns), screen.columns) <= room;
  return page(fit(isDetailed ? oneByOne : [...upper, byKeyspace], room, screen.columns));
}

const heightOf = (lines: readonly string[], columns: number): number =>
  lines.reduce((sum, line) => sum + Math.max(Math.ceil(width(line) / columns), 1), 0);

/** With the empty line above each part. */
const totalHeight = (parts: readonly (readonly string[])[], columns: number): number =>
  parts.reduce((sum, lines) => sum + 1 + heightOf(lines, columns), 0);

/** Each section shows one item at least. They take turns at the rest of the room, the first section first. */
function fit(all: readonly Section[], room: number, columns: number): (readonly string[])[] {
  const sections = all.filter(({ items }) => items > 0);
  if (room === Infinity) return sections.map((section) => section.lines(section.items));
  const shown = sections.map(() => 1);
  const parts = sections.map((section) => section.lines(1));
  for (let hasGrown = true; hasGrown;) {
    hasGrown = false;
    for (const [at, section] of sections.entries()) {
      if (shown[at] === section.items) continue;
      const longer = section.lines(shown[at]! + 1);
      if (totalHeight(parts.with(at, longer), columns) > room) continue;
      parts[at] = longer;
      shown[at]!++;
      hasGrown = true;
    }
  }
  return parts;
}

function headLines(view: ClusterView, all: readonly RatedShard[], style: Style): string[] {
  const ready = view.nodes.filter(({ status }) => status?.ready === true).length;
  const paint =
    ready === view.nodes.length ? style.green : ready * 2 > view.nodes.length ? style.yellow : style.red;
  const leaderless = all.filter((shard) => shard.leader === null && needsLeader(shard)).length;
  const first = [
    `cluster ${style.bold(view.cluster?.slice(0, 8) ?? "(none yet)")}`,
    paint(`${ready} of ${view.nodes.length} nodes ready`),
    style.dim(`kvorum ${view.version}`),
    ...(leaderless === 0 ? [] : [style.red(`${plural(leaderless, "group")} without a leader`)]),
  ].join("  ");
  const shards = all.filter(({ group }) => group !== 0);
  if (shards.length === 0) return [first];
  const keyspaces = plural(new Set(shards.map(({ keyspace }) => keyspace)).size, "keyspace");
  return [
    first,
    `${keyspaces}, ${plural(shards.length, "shard")}: ${healthText(shards, style)}  ` +
      style.dim("(--shards lists them)"),
  ];
}

/** Critical ones first. A lost node causes the same problem in every keyspace, which is told once. */
function problemsOf(view: ClusterView, style: Style, { rows, columns }: Screen): string[] {
  const problems = diagnose(view).problems.toSorted(
    (a, b) => Number(b.severity === "critical") - Number(a.severity === "critical"),
  );
  const groups = alike(problems, ({ code, severity, text, advice }) =>
    [code, severity, advice, rows === Infinity ? text : ""].join(),
  );
  return groups.map(([{ severity, text, advice }, ...others]) => {
    const paint = severity === "critical" ? style.red : style.yellow;
    const told =
      others.length > MAX_LISTED_ALIKE
        ? [`${text} And ${others.length} more like it (--all).`]
        : [text, ...others.map((other) => other.text)];
    return [
      ...told.flatMap((each) => wrap(printable(each), columns)).map((line) => paint(line)),
      ...wrap(printable(advice), columns - 2).map((line) => style.dim(`  ${line}`)),
    ].join("\n");
  });
}

/** The longest round trip between each two regions, or nodes without one, where it lengthens timeouts. */
function roundTripLines({ nodes }: ClusterView): string[] {
  const placeOf = new Map(nodes.map(({ info }) => [info.id, info.region ?? info.name]));
  const longest = new Map<string, number>();
  for (const { info, status } of nodes) {
    for (const { node, milliseconds } of status?.roundTrips ?? []) {
      if (milliseconds < FAR_MS || !placeOf.has(node)) continue;
      const pair = [placeOf.get(info.id)!, placeOf.get(node)!].sort().join(" to ");
      longest.set(pair, Math.max(milliseconds, longest.get(pair) ?? 0));
    }
  }
  return [...longest.keys()].sort().map((pair) => `round trip ${pair}: ${Math.round(longest.get(pair)!)} ms`);
}

/** Moves and migrations under way, ranges, distances, and what a single node cannot give. */
function noteLines(view: ClusterView): string[] {
  const reports = view.nodes.flatMap(({ status }) => (status?.ready ? status : []));
  const [ready] = reports;
  if (ready === undefined) return [];
  // Only the newest nodes know that an upgrade is under way.
  const [upgrade] = view.nodes
    .flatMap(({ status }) => (status?.ready && status.upgrade) || [])
    .sort((a, b) => b.nodeVersion - a.nodeVersion);
  const { keyspaces, nodes, settings = [] } = ready;
  const set = settings.filter(({ cluster }) => cluster !== null).map(({ name }) => name);
  return [
    ...(upgrade === undefined || upgrade.state === "none"
      ? []
      : [`${upgradeText(upgrade)} See: kvorum upgrade`]),
    ...(isSingleNode(view)
      ? ["One node stores all data, so it has a single copy. To grow: kvorum node add NAME"]
      : []),
    ...changesOf(ready).map(
      ({ keyspace, text, done, total, unit }) =>
        `${keyspace}: ${text} (${done} of ${plural(total, unit)} done)`,
    ),
    ...latestBackups(reports).map((backup) => describeBackup(backup, formatDuration)),
    ...diagnose(view).notes.map(({ text }) => `${printable(text)} See: kvorum doctor`),
    ...keyspaces
      .filter(({ migration }) => isUnderWay(migration))
      .map((keyspace) => migrationText(keyspace, nodes)),
    ...keyspaces.flatMap(({ name, layout }) =>
      layout === undefined || layout.bySlot === true ? [] : `${name}: ${summaryOfLayout(layout)}`,
    ),
    ...keyspaces.flatMap((keyspace) =>
      (keyspace.splitFor ?? keyspace.blockerSlot) === undefined
        ? []
        : `Shards of ${keyspace.name}: ${shardCountText(keyspace)}.`,
    ),
    ...(set.length > 0 ? [`Set for all nodes (kvorum settings): ${set.join(", ")}`] : []),
    ...roundTripLines(view),
  ];
}

function nodeTable(view: ClusterView, nodes: readonly NodeView[], style: Style, room: number): string {
  const sites = siteColumns(view.nodes.map(({ info }) => info));
  const columns = [
    "NODE",
    ...sites.columns,
    "STATE",
    "MEMBER",
    right("LEADS"),
    right("REPLICAS"),
    "REDIS",
    "HTTP",
    "PEERS",
    right("UP"),
    right("LOG"),
    right("LOOP LAG"),
  ];
  const rows = nodes.map(({ info, status, problem }) => {
    const leads = leadership(view, info.name);
    return [
      style.bold(info.name),
      ...sites.cells(info),
      stateOf({ info, status, problem }, style) + departureText(info, style),
      memberState(info.membership, style),
      `${leads.shards}${leads.system ? "+system" : ""}`,
      status === null ? "-" : String(status.replicas.length),
      info.resp,
      info.http,
      info.peer,
      status === null ? "-" : formatDuration(status.uptimeMilliseconds),
      status === null ? "-" : formatBytes(status.storage.logBytes),
      status === null ? "-" : `${status.loopLagMilliseconds.toFixed(1)} ms`,
    ];
  });
  for (let dropped = 0; ; dropped++) {
    const isShown = (_: unknown, at: number): boolean =>
      !DISPENSABLE.slice(0, dropped).includes(titleOf(columns[at]!));
    const text = table(
      columns.filter(isShown),
      rows.map((row) => row.filter(isShown)),
      style,
    );
    if (dropped === DISPENSABLE.length || linesOf(text).every((line) => width(line) <= room)) return text;
  }
}

function stateOf({ status, problem }: NodeView, style: Style): string {
  if (status === null) return style.red(problem ?? "unreachable");
  if (!status.storage.healthy) return style.red("disk problem");
  return status.ready ? style.green("ready") : style.yellow("waiting");
}
