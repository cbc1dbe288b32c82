/** `kvorum status`: nodes, shards, leaders and lag. */
import type { Command } from "commander";
import { clusterView } from "../cluster-status.ts";
import { diagnose } from "../../node/report/diagnosis.ts";
import { isExternal } from "../../core/replications.ts";
import {
  leadership,
  needsLeader,
  type ClusterView,
  type NodeView,
  type ShardView,
} from "../../node/report/cluster-view.ts";
import type { CliContext } from "../context.ts";
import { ambiguity, parseDuration } from "../../server/notation.ts";
import { CliError, EXIT, usage } from "../failure.ts";
import { nodeUrls } from "../http-client.ts";
import { addHelp, URL_OPTION } from "../help.ts";
import { memberState } from "../text/member-state.ts";
import { printable } from "../text/printable.ts";
import { table } from "../text/table.ts";
import type { Style } from "../text/style.ts";
import { bytes, duration, plural } from "../text/units.ts";
import { quarantineText } from "../text/quarantine.ts";
import { summaryOfLayout } from "../../node/report/explain-ranges.ts";
import { isUnderWay } from "../../core/migration.ts";
import { migrationText } from "../text/migration.ts";

interface StatusFlags {
  readonly url?: string;
  readonly json?: true;
  readonly watch?: string | true;
}

export function defineStatus(status: Command, context: CliContext): void {
  status
    .option(...URL_OPTION)
    .option("--json", "print JSON")
    .option("--watch [seconds]", "show it again every second, or every so many seconds, until Ctrl-C")
    .action(async (flags: StatusFlags) => {
      const urls = nodeUrls(flags.url, context.env);
      if (flags.watch !== undefined) {
        await watch(urls, flags, context);
        return;
      }
      const view = await clusterView(urls);
      show(view, flags, context);
      const problem = diagnose(view).problems.find(({ severity }) => severity === "critical");
      if (problem === undefined) return;
      throw new CliError(
        `the cluster cannot serve all of its data. ${printable(problem.text)}`,
        printable(problem.advice),
        EXIT.unavailable,
      );
    });
  addHelp(
    status,
    [
      ["kvorum status", "the cluster of `kvorum dev`"],
      ["kvorum status --url http://10.0.0.5:7411", "any other cluster, asked through one of its nodes"],
      ["kvorum status --json | jq '.nodes[].status.ready'", "for scripts"],
      ["kvorum status --watch 2", "look on while nodes come and go"],
      ["until kvorum status; do sleep 1; done", "wait until the cluster serves"],
    ],
    "Exit codes, also with --json: 0 everything can be served, also while a minority of the nodes is missing; 4 something cannot; 3 no node answered.",
  );
}

function show(view: ClusterView, flags: StatusFlags, context: CliContext): void {
  const text = flags.json === true ? `${JSON.stringify(view, null, 2)}\n` : statusText(view, context.style);
  context.stdout.write(text);
}

async function watch(urls: readonly string[], flags: StatusFlags, context: CliContext): Promise<void> {
  const every = flags.watch === true ? "1" : flags.watch!;
  const interval = parseDuration(every, "s");
  if (interval === null || interval < 100 || interval > 3_600_000) {
    throw usage(
      `--watch: ${ambiguity(every) ?? `"${every}" is not a number of seconds from 0.1 to 3600`}`,
      "Try --watch 2.",
    );
  }
  let stop: () => void = () => undefined;
  const stopped = new Promise<"stopped">((resolve) => (stop = () => resolve("stopped")));
  const release = context.onSignal(() => stop());
  try {
    for (;;) {
      const text = await clusterView(urls).then(
        (view) => (flags.json === true ? `${JSON.stringify(view)}\n` : statusText(view, context.style)),
        (error: unknown) => {
          // While one looks on, a cluster may well be gone for a moment.
          if (error instanceof CliError && flags.json !== true)
            return `${context.style.red(error.message)}\n`;
          throw error;
        },
      );
      const redraw = context.stdout.isTTY && flags.json !== true;
      context.stdout.write(redraw ? inPlace(text, context.stdout.rows) : text);
      const wait = new Promise<"again">((resolve) => setTimeout(resolve, interval, "again"));
      if ((await Promise.race([stopped, wait])) === "stopped") return;
    }
  } finally {
    release();
  }
}

/** Redrawn over the page before, without clearing first, which would flicker. What does not fit is left out, and said. */
function inPlace(text: string, rows: number): string {
  const lines = text.trimEnd().split("\n");
  const room = Math.max(rows - 1, 2);
  const hidden = lines.length - room;
  const shown =
    hidden <= 0
      ? lines
      : [...lines.slice(0, room - 1), `… ${plural(hidden + 1, "line")} more: make the window taller`];
  return `\u001b[H${shown.map((line) => `${line}\u001b[K\n`).join("")}\u001b[J`;
}

/** The whole page, as a terminal shows it. */
export function statusText(view: ClusterView, style: Style): string {
  const ready = view.nodes.filter(({ status }) => status?.ready === true).length;
  const count = `${ready} of ${view.nodes.length} nodes ready`;
  const paint =
    ready === view.nodes.length ? style.green : ready * 2 > view.nodes.length ? style.yellow : style.red;
  const head = `cluster ${style.bold(view.cluster?.slice(0, 8) ?? "(none yet)")}  ${paint(count)}  ${style.dim(`kvorum ${view.version}`)}`;
  const leaderless = view.shards.filter((shard) => shard.leader === null && needsLeader(shard)).length;
  const trouble = leaderless === 0 ? "" : `  ${style.red(`${plural(leaderless, "group")} without a leader`)}`;
  const cases = view.quarantine.cases.filter(({ state }) => state === "quarantined");
  const quarantine = quarantineText({ held: [], cases }, style);
  const remarks = diagnose(view).problems.flatMap(({ severity, text, advice }) => [
    (severity === "critical" ? style.red : style.yellow)(printable(text)),
    style.dim(`  ${printable(advice)}`),
  ]);
  return [
    `${head}${trouble}\n`,
    nodeTable(view, style),
    ...(remarks.length === 0 ? [] : [remarks.map((line) => `${line}\n`).join("")]),
    ...(quarantine === "" ? [] : [quarantine]),
    ...(view.shards.length === 0 ? [] : [shardTable(view.shards, style)]),
    ...rangeLines(view),
    ...migrationLines(view),
  ].join("\n");
}

function migrationLines(view: ClusterView): string[] {
  const { keyspaces = [], nodes = [] } = view.nodes.find(({ status }) => status?.ready)?.status ?? {};
  return keyspaces
    .filter(({ migration }) => isUnderWay(migration))
    .map((keyspace) => `${migrationText(keyspace, nodes)}\n`);
}

function rangeLines({ nodes }: ClusterView): string[] {
  const keyspaces = nodes.find(({ status }) => status?.ready === true)?.status?.keyspaces ?? [];
  return keyspaces.flatMap(({ name, layout }) =>
    layout === undefined ? [] : `${name}: ${summaryOfLayout(layout)}\n`,
  );
}

function nodeTable(view: ClusterView, style: Style): string {
  const columns = [
    { title: "NODE" },
    { title: "STATE" },
    { title: "MEMBER" },
    { title: "LEADS", align: "right" },
    { title: "REPLICAS", align: "right" },
    { title: "REDIS" },
    { title: "HTTP" },
    { title: "PEERS" },
    { title: "UP", align: "right" },
    { title: "LOG", align: "right" },
    { title: "LOOP LAG", align: "right" },
  ] as const;
  const rows = view.nodes.map(({ info, status, problem }) => {
    const leads = leadership(view, info.name);
    return [
      style.bold(info.name),
      status === null ? style.red(problem ?? "unreachable") : stateOf({ info, status, problem }, style),
      memberState(info.membership, style),
      `${leads.shards}${leads.system ? "+system" : ""}`,
      status === null ? "-" : String(status.replicas.length),
      info.resp,
      info.http,
      info.peer,
      status === null ? "-" : duration(status.uptimeMilliseconds),
      status === null ? "-" : bytes(status.storage.logBytes),
      status === null ? "-" : `${status.loopLagMilliseconds.toFixed(1)} ms`,
    ];
  });
  return table(columns, rows, style);
}

function stateOf({ status }: NodeView, style: Style): string {
  if (status === null) return style.red("unreachable");
  if (!status.storage.healthy) return style.red("disk problem");
  return status.ready ? style.green("ready") : style.yellow("waiting");
}

function shardTable(shards: readonly ShardView[], style: Style): string {
  const columns = [
    { title: "KEYSPACE" },
    { title: "SHARD", align: "right" },
    { title: "GROUP", align: "right" },
    { title: "LEADER" },
    { title: "TERM", align: "right" },
    { title: "COMMIT", align: "right" },
    { title: "REPLICAS (entries behind)" },
  ] as const;
  const rows = shards.map((shard) => [
    shard.group === 0 ? style.dim(shard.keyspace) : shard.keyspace,
    String(shard.shard),
    String(shard.group),
    shard.leader === null ? (needsLeader(shard) ? style.red("none") : "-") : style.bold(shard.leader),
    shard.term === null ? "-" : String(shard.term),
    shard.commitIndex === null ? "-" : String(shard.commitIndex),
    isExternal(shard.replication)
      ? `in ${shard.replication}`
      : shard.replicas.map((replica) => replicaText(replica, shard.leader, style)).join("  ") +
        (shard.equal === null ? "" : `  ${rootsText(shard.equal, style)}`) +
        inSyncText(shard, style),
  ]);
  return table(columns, rows, style);
}

function inSyncText({ inSync }: ShardView, style: Style): string {
  if (inSync === undefined) return "";
  if (!inSync.takesWrites) return `  ${style.red("too few in sync")}`;
  return inSync.replicas.length < inSync.majority ? `  ${style.yellow("no majority in sync")}` : "";
}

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
