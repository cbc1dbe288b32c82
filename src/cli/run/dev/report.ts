/** Formats the output of `kvorum dev`. */
import { plural } from "../../../core/text/plural.ts";
import { formatDuration } from "../../../core/text/quantities.ts";
import { FOLLOW_FILE } from "../../../io/world/platform/files.ts";
import { leadership, type ClusterView } from "../../../node/report/cluster-view.ts";
import { HOST, type NodeLayout } from "../../shared/launch/layout.ts";
import type { ExitInfo } from "../../shared/launch/node-process.ts";
import type { Style } from "../../shared/text/style.ts";
import { right, table } from "../../shared/text/table.ts";
import type { DevEvent, DevNodeView } from "./cluster.ts";
import { DEFAULT_BASE_PORT, DEFAULT_DIRECTORY } from "./directory.ts";

export interface Summary {
  readonly version: string;
  readonly directory: string;
  readonly nodes: readonly DevNodeView[];
  readonly view: ClusterView | null;
  readonly tookMs: number;
  readonly consolePort: number;
  /** One way, between two regions. */
  readonly delayMs: number;
}

/** The page that a start ends with. */
export function summaryText(summary: Summary, style: Style): string {
  const { nodes, view } = summary;
  const ready = nodes.filter(({ isReady }) => isReady);
  const count =
    ready.length === nodes.length
      ? `${plural(nodes.length, "node")} ready`
      : `${ready.length} of ${nodes.length} nodes ready`;
  const paint = ready.length === nodes.length ? style.green : style.yellow;
  const head = `${style.bold(`kvorum ${summary.version}`)}  ${paint(count)} ${style.dim(`after ${formatDuration(summary.tookMs)}, data in ${summary.directory}`)}`;
  const ports = ready.map(({ node }) => node.resp);
  const first = ports[0] ?? nodes[0]!.node.resp;
  const writer = ports[1] ?? first;
  const reader = ports[2] ?? first;
  // Lines that work when they are pasted, also where ports and directory are not the default ones.
  const url = nodes[0]!.node.resp === DEFAULT_BASE_PORT ? "" : ` --url ${HOST}:${nodes[0]!.node.http}`;
  const dir = summary.directory === DEFAULT_DIRECTORY ? "" : ` --dir ${summary.directory}`;
  const { region } = nodes[0]!.node;
  const cut = `npx kvorum dev cut ${region}${dir}   ${style.dim("then")}   npx kvorum dev heal ${region}${dir}`;
  const regions = ["regions", `${cut}   ${style.dim(`(${summary.delayMs} ms apart, one way)`)}`] as const;
  const hints = [
    ["console", style.bold(`http://${HOST}:${nodes[0]!.node.http}/`)],
    ["talk", style.bold(`redis-cli -p ${first}`)],
    ["any node", `redis-cli -p ${writer} set a 1 && redis-cli -p ${reader} get a`],
    ["watch", `npx kvorum status --watch${url}`],
    ["break", `npx kvorum dev kill 2${dir}   ${style.dim("then")}   npx kvorum dev restart 2${dir}`],
    ...(region === undefined ? [] : [regions]),
    ["by click", `http://${HOST}:${summary.consolePort}/#/break`],
    ["logs", `${FOLLOW_FILE} ${nodes[0]!.node.logFile}`],
    ["stop", `Ctrl-C ${style.dim("(data stays; --fresh starts over)")}`],
  ] as const;
  const lines = hints.map(([name, text]) => `  ${style.dim(name.padEnd(9))} ${text}\n`).join("");
  return `\n${indent(`${head}\n\n${nodesTable(nodes, view, style)}`)}\n${lines}\n`;
}

/** `kvorum dev status`. */
export function nodesTable(nodes: readonly DevNodeView[], view: ClusterView | null, style: Style): string {
  const hasRegions = nodes.some(({ node }) => node.region !== undefined);
  const columns = [
    "NODE",
    ...(hasRegions ? ["REGION"] : []),
    "REDIS",
    "HTTP",
    "PEERS",
    right("PID"),
    "STATE",
    "LEADS",
  ];
  const rows = nodes.map((entry) => [
    style.bold(entry.node.name),
    ...(hasRegions ? [entry.node.region!] : []),
    `${HOST}:${entry.node.resp}`,
    `http://${HOST}:${entry.node.http}`,
    `${HOST}:${entry.node.peer}`,
    entry.pid === null ? "-" : String(entry.pid),
    stateText(entry, style) +
      (entry.cutLinks ? style.yellow(`, no link to ${entry.cutLinks.join(" ")}`) : ""),
    view === null ? "-" : leadsText(view, entry.node, style),
  ]);
  return table(columns, rows, style);
}

function stateText(entry: DevNodeView, style: Style): string {
  switch (entry.state) {
    case "running":
      if (entry.isCut) return style.yellow("cut off");
      return entry.isReady ? style.green("ready") : style.yellow("starting");
    case "paused":
      return style.yellow(`paused ${formatDuration(entry.ageMs)}`);
    case "stopped":
      return style.dim(`stopped ${formatDuration(entry.ageMs)}`);
    case "died":
      return style.red(`${exitText(entry.exit)} ${formatDuration(entry.ageMs)} ago`);
  }
}

function exitText(exit: ExitInfo | null): string {
  if (exit === null || (exit.code === null && exit.signal === null)) return "could not be started";
  if (exit.signal === "SIGKILL") return exit.expected ? "killed" : "killed (SIGKILL)";
  return exit.signal === null ? `ended with code ${exit.code}` : `ended by ${exit.signal}`;
}

function leadsText(view: ClusterView, node: NodeLayout, style: Style): string {
  const { shards, system } = leadership(view, node.name);
  if (shards === 0 && !system) return style.dim("nothing");
  const parts = [...(shards === 0 ? [] : [plural(shards, "shard")]), ...(system ? ["the system group"] : [])];
  return parts.join(" + ");
}

/** One line, sometimes two. */
export function eventText(event: DevEvent, style: Style): string {
  switch (event.type) {
    case "died": {
      const words = event.lastWords.map((line) => `          ${style.dim(line)}\n`).join("");
      const back = `bring it back: npx kvorum dev restart ${event.node.number}`;
      return `${style.red(`${event.node.name} ${exitText(event.exit)}`)}; ${back}\n${words}`;
    }
    case "killed":
      return `${style.red(`${event.node.name} killed`)}\n`;
    case "stopped":
      return `${event.node.name} stopped\n`;
    case "started":
      return `${event.node.name} started ${style.dim(`(pid ${event.pid ?? "?"})`)}\n`;
    case "ready":
      return `${style.green(`${event.node.name} ready`)} ${style.dim(`after ${formatDuration(event.afterMs)}`)}\n`;
    case "paused":
      return `${style.yellow(`${event.node.name} paused`)}\n`;
    case "resumed":
      return `${event.node.name} goes on\n`;
    case "cut":
      return `${style.yellow(`${event.node.name} cut off`)}\n`;
    case "healed":
      return `${event.node.name} connected again\n`;
    case "link":
      return `${event.isCut ? style.yellow(`link ${event.name} cut`) : `link ${event.name} works again`}\n`;
    case "removed":
      return `${event.node.name} was removed from the cluster and is stopped; its files stay in ${event.node.dataDir}\n`;
    case "led": {
      const leaders = event.view.nodes
        .map(({ info }) => ({ name: info.name, ...leadership(event.view, info.name) }))
        .filter(({ shards, system }) => shards > 0 || system)
        .map(({ name, shards, system }) => `${name} ${shards}${system ? "+system" : ""}`);
      return `all shards have a leader ${style.dim(`(within ${formatDuration(event.afterMs)}: ${leaders.join(", ")})`)}\n`;
    }
    case "leaderless":
      return `${style.red(`${plural(event.groups, "group")} without a leader`)} for ${formatDuration(event.afterMs)}: a majority of the nodes has to run\n`;
  }
}

export function timestamp(now: Date): string {
  return now.toTimeString().slice(0, 8);
}

function indent(text: string): string {
  return text.replaceAll(/^(?=.)/gm, "  ");
}
