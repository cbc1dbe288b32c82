/** `kvorum node`: the members of a cluster. */
import { Argument, type Command } from "commander";
import type { NodeInfo, NodeStatus } from "../../../api/status.ts";
import { SYSTEM_GROUP } from "../../../core/ids.ts";
import { plural } from "../../../core/text/plural.ts";
import type { ClusterView } from "../../../node/report/cluster-view.ts";
import { machineOf } from "../../../node/cluster/safeguards.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, messageOf, usage } from "../../shared/failure.ts";
import { addHelp, command, type ReportFlags, URL_OPTION, type UrlFlag } from "../../shared/help.ts";
import { clusterView } from "../../shared/remote/cluster-status.ts";
import { reachCurrent } from "../../shared/remote/current-catalog.ts";
import { administer, nodeUrls, notJoined } from "../../shared/remote/http-client.ts";
import { jsonText, okLine } from "../../shared/text/output.ts";
import { departureText, siteColumns } from "../../shared/text/sites.ts";
import { type Column, right, table } from "../../shared/text/table.ts";
import { requireNode } from "./names.ts";
import { addRemove } from "./remove.ts";
import { addRestart } from "./restart.ts";

export function defineNode(node: Command, context: CliContext): void {
  addHelp(node, [
    ["kvorum node list", ""],
    ["kvorum node add n4", "prints what to start on the new machine"],
    ["kvorum node remove n1", "moves its replicas to other nodes"],
    ["kvorum node restart --rolling", "one node at a time"],
    ["kvorum node transfer-leader all --to n2", ""],
  ]);
  addList(node, context);
  addAdd(node, context);
  addRemove(node, context);
  addRestart(node, context);
  addMaintenance(node, context);
  addTransfer(node, context);
}

function addList(node: Command, context: CliContext): void {
  const list = command(node, "list")
    .description("List the nodes of the cluster.")
    .option(...URL_OPTION)
    .option("--json", "print JSON")
    .action(async (flags: ReportFlags) => {
      const { status } = await reachCurrent(flags.url, context);
      if (flags.json === true) context.stdout.write(jsonText(status.nodes));
      else context.stdout.write(listText(status, context));
    });
  addHelp(list, [["kvorum node list --json", ""]]);
}

function listText(status: NodeStatus, context: CliContext): string {
  const { style } = context;
  const hasClusterPorts = status.nodes.some(({ cluster }) => cluster !== undefined);
  const sites = siteColumns(status.nodes);
  const hasMeshes = status.nodes.some(({ zone, mesh }) => (zone ?? mesh) !== undefined);
  const columns: readonly Column[] = [
    "NODE",
    right("ID"),
    "STATE",
    "REDIS",
    "HTTP",
    "PEERS",
    ...(hasClusterPorts ? ["CLUSTER CLIENTS"] : []),
    ...sites.columns,
    ...(hasMeshes ? ["MESH"] : []),
  ];
  const rows = status.nodes.map((info) => [
    style.bold(info.name),
    String(info.id),
    (info.up ? style.green("up") : style.red("down")) + departureText(info, style),
    info.resp,
    info.http,
    info.peer,
    ...(hasClusterPorts ? [info.cluster ?? "-"] : []),
    ...sites.cells(info),
    ...(hasMeshes ? [info.mesh ?? "full"] : []),
  ]);
  return table(columns, rows, style);
}

function addTransfer(node: Command, context: CliContext): void {
  const transfer = command(node, "transfer-leader <group>")
    .description("Make a node lead a group: a number from `kvorum status --shards`, system, or all.")
    .requiredOption("--to <node>", "the node that shall lead")
    .option(...URL_OPTION)
    .action(async (group: string, flags: UrlFlag & { to: string }) => {
      const view = await clusterView(nodeUrls(flags.url, context.env));
      const groups = groupsToMove(view, group, flags.to);
      if (groups.length === 0) {
        context.stdout.write(
          `${flags.to} leads ${group === "all" ? "every group it has a replica of" : `group ${group}`} already\n`,
        );
        return;
      }
      await moveLeaders(view.askedUrl, groups, flags.to, context);
    });
  addHelp(transfer, [
    ["kvorum node transfer-leader 3 --to n2", "group 3"],
    ["kvorum node transfer-leader system --to n1", "the group that holds the catalog"],
    ["kvorum node transfer-leader all --to n2", "every group that n2 has a replica of"],
  ]);
}

function groupsToMove(
  view: ClusterView,
  group: string,
  to: string,
): readonly ClusterView["shards"][number][] {
  requireNode({ nodes: view.nodes.map(({ info }) => info) }, to);
  if (group === "all") {
    return view.shards.filter(
      (shard) =>
        shard.leader !== to &&
        shard.replicas.some((replica) => replica.node === to && replica.role !== "learner"),
    );
  }
  const number = group === "system" ? SYSTEM_GROUP : Number(group);
  const shard = view.shards.find((candidate) => candidate.group === number);
  if (shard === undefined) {
    throw usage(
      `there is no group ${group}`,
      "Use a number of the GROUP column of `kvorum status --shards`, system, or all.",
    );
  }
  if (!shard.replicas.some((replica) => replica.node === to)) {
    const holders = shard.replicas.map((replica) => replica.node).join(", ");
    throw usage(`${to} has no replica of group ${group}`, `Choose one of ${holders}.`);
  }
  return shard.leader === to ? [] : [shard];
}

async function moveLeaders(
  url: string,
  groups: readonly ClusterView["shards"][number][],
  to: string,
  context: CliContext,
): Promise<void> {
  const failures: string[] = [];
  for (const shard of groups) {
    const name = shard.group === SYSTEM_GROUP ? "system group" : `${shard.keyspace}/${shard.shard}`;
    try {
      const detail = await administer(url, {
        type: "transfer-leader",
        group: shard.group as typeof SYSTEM_GROUP,
        to,
      });
      context.stdout.write(okLine(context.style, `${name}: ${detail}`));
    } catch (error) {
      if (groups.length === 1) throw error;
      failures.push(`${name}: ${messageOf(error)}`);
      context.stdout.write(`${context.style.red("no")}  ${failures.at(-1)!}\n`);
    }
  }
  if (failures.length > 0) {
    throw new CliError(
      `${plural(failures.length, "group")} of ${groups.length} did not move`,
      "Try again once `kvorum status --shards` shows no lag.",
    );
  }
}

/** `kvorum node maintenance`: marks a node before planned work. */
function addMaintenance(node: Command, context: CliContext): void {
  const maintenance = command(node, "maintenance <name>")
    .description("Mark a node, so that it hands its leaderships over and is not replaced while it is down.")
    .addArgument(new Argument("<state>").choices(["on", "off"]))
    .option(...URL_OPTION)
    .action(async (name: string, state: "on" | "off", flags: UrlFlag) => {
      const { url, status } = await reachCurrent(flags.url, context);
      requireNode(status, name);
      const detail = await administer(url, { type: "node-maintenance", node: name, on: state === "on" });
      context.stdout.write(okLine(context.style, detail));
    });
  addHelp(maintenance, [
    ["kvorum node maintenance n2 on", "before ok-to-stop"],
    ["kvorum node maintenance n2 off", "once it is back"],
  ]);
}

const NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;
const LOOPBACK = /^(127\.|localhost:|\[?::1\]?:)/;

/** `kvorum node add`: prints the steps, since a node joins by itself. */
function addAdd(node: Command, context: CliContext): void {
  const add = command(node, "add <name>")
    .description("Print the command that starts a new node. Nodes add themselves: they join when they start.")
    .option(...URL_OPTION)
    .action(async (name: string, flags: UrlFlag) => {
      if (!NAME.test(name))
        throw usage(
          `"${name}" is not a node's name`,
          "Give only a name, such as n4: letters, digits, dots, dashes and underscores.",
        );
      const { url, status } = await reachCurrent(flags.url, context);
      if (status.nodes.length === 0)
        throw new CliError(notJoined(status).message, "Name a member with --url.");
      const namesake = status.nodes.find((info) => info.name === name);
      if (namesake !== undefined) throw nameTaken(namesake, status.nodes);
      context.stdout.write(addText(name, status, url.startsWith("https:"), context));
    });
  addHelp(add, [["kvorum node add n4", ""]]);
}

const joinFlag = (nodes: readonly NodeInfo[]): string => `--join ${nodes.map(({ peer }) => peer).join(",")}`;

function nameTaken({ name, up, leaving }: NodeInfo, nodes: readonly NodeInfo[]): CliError {
  const taken = `the cluster has a node named ${name} already`;
  if (leaving === true)
    return new CliError(
      `${taken}, which is leaving`,
      `Choose another name, or wait with: kvorum node remove ${name}`,
    );
  if (up) return new CliError(taken, `Choose another name, or remove it first: kvorum node remove ${name}`);
  const join = joinFlag(nodes.filter((other) => other.name !== name));
  return new CliError(
    `${taken}, which is down`,
    `To replace it, start ${name} with an empty data directory and its former options, but ${join} in place of --initial.`,
  );
}

function addText(
  name: string,
  { nodes, cluster }: NodeStatus,
  isEncrypted: boolean,
  { style }: CliContext,
): string {
  const isLocal = nodes.every(({ peer }) => LOOPBACK.test(peer));
  const start = [
    `kvorum serve --name ${name} --data-dir ${name}-data ${joinFlag(nodes)}`,
    isLocal ? nextPorts(nodes) : "--host HOST",
    ...(isEncrypted
      ? [`--tls-cert ${name}/node.crt --tls-key ${name}/node.key --tls-ca ${name}/ca.crt`]
      : []),
    ...(isEncrypted || isLocal ? [] : ["--insecure"]),
  ].join(" ");
  const step = (what: string, line: string): string => `${what}\n\n  ${style.bold(line)}\n`;
  const certificate = step(
    `Where the cluster's authority is kept, issue a certificate. Then copy kvorum-certs/${name} to where the node starts:`,
    `kvorum certs issue ${name}=${isLocal ? "localhost" : "HOST"}`,
  );
  const machine = machineOf(nodes[0]!.name);
  const identity = step(
    `${machine} admits other machines only if it knows its cluster's id. Unless it has this option, restart it with:`,
    `--cluster-id ${cluster!}`,
  );
  return [
    ...(nodes.every((info) => machineOf(info.name) === machine) ? [identity] : []),
    ...(isEncrypted ? [certificate] : []),
    step(
      isLocal
        ? "Start the node on the machine of the others, which listen only on loopback:"
        : "Start the node on its machine, whose address is HOST:",
      start,
    ),
    step(
      "It joins by itself. Wait until it has its share of the data:",
      `kvorum status --wait --node ${name}`,
    ),
    ...(isLocal
      ? []
      : ["On another node's machine, it needs its own --resp-port, --http-port and --peer-port."]),
    "Say where it is and how large with --region, --zone and --weight.\n",
  ].join("\n");
}

/** Ten above those in use, as `kvorum dev` counts. */
function nextPorts(nodes: readonly NodeInfo[]): string {
  const used = nodes.flatMap(({ resp, http, peer, cluster = "" }) => [resp, http, peer, cluster]);
  const highest = Math.max(...used.map((address) => Number(address.split(":").at(-1))));
  const base = highest - (highest % 10) + 10;
  return `--resp-port ${base} --http-port ${base + 1} --peer-port ${base + 2}`;
}
