/** `kvorum node remove`. */
import type { Command } from "commander";
import type { NodeInfo, NodeStatus } from "../../../api/status.ts";
import type { NodeId } from "../../../core/ids.ts";
import { plural } from "../../../core/text/plural.ts";
import { alike, listOf, sentence } from "../../../node/report/phrases.ts";
import { storesData } from "../../../node/report/redundancy.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, usage, messageOf } from "../../shared/failure.ts";
import { canAsk, isConfirmed } from "../../shared/input/confirmation.ts";
import { addHelp, command, URL_OPTION } from "../../shared/help.ts";
import { durationOf } from "../../shared/input/duration-flag.ts";
import { poll } from "../../shared/progress/poll.ts";
import { withProgress } from "../../shared/progress/progress.ts";
import { reachCurrent } from "../../shared/remote/current-catalog.ts";
import { administer, fetchPlan, type Reached, reachNode } from "../../shared/remote/http-client.ts";
import { okLine, warningLine } from "../../shared/text/output.ts";
import { printable } from "../../shared/text/printable.ts";
import { DRY_RUN_OPTION, showPlan } from "../keyspace/dry-run.ts";
import { urlsBeside } from "./waiting.ts";

interface RemoveFlags {
  readonly url?: string;
  readonly timeout?: string;
  readonly wait: boolean;
  readonly yes?: true;
  readonly dryRun?: true;
}

export function addRemove(node: Command, context: CliContext): void {
  const remove = command(node, "remove <name>")
    .description(
      "Remove a node from the cluster: move its replicas to other nodes, and wait until it may be stopped.",
    )
    .option("--timeout <duration>", "fail unless the node may be stopped by then")
    .option("--no-wait", "only start the removal")
    .option("--yes", "even if keyspaces are left with fewer replicas than they want")
    .option(...DRY_RUN_OPTION)
    .option(...URL_OPTION)
    .action((name: string, flags: RemoveFlags) => removeNode(name, flags, context));
  addHelp(remove, [
    ["kvorum node remove n1 --dry-run", "what would move, and what would be missing"],
    ["kvorum node remove n1", ""],
    ["kvorum node remove n1 && systemctl disable --now kvorum", "in a script"],
  ]);
}

async function removeNode(name: string, flags: RemoveFlags, context: CliContext): Promise<void> {
  const { stdout, style } = context;
  const timeout = durationOf("--timeout", flags.timeout, 0) ?? Infinity;
  const reached = await reachCurrent(flags.url, context);
  const { url, status } = reached;
  const node = status.nodes.find((info) => info.name === name);
  // No other name is suggested: someone who repeats the command would be led to remove a second node.
  if (node === undefined)
    throw usage(
      `the cluster has no node named ${name}`,
      `If it was being removed, it has left. The nodes: ${listOf(status.nodes.map((info) => info.name))}.`,
    );
  const { id } = node;
  const request = { type: "node-remove", node: name } as const;
  if (flags.dryRun === true) return showPlan(context, reached, request);
  if (node.leaving !== true) await confirmLosses(context, reached, node, flags.yes === true);
  stdout.write(okLine(style, await administer(url, request)));
  if (!flags.wait) return;
  // The node itself may never hear that it is out.
  const urls = status.id === id ? [...urlsBeside(status, name), url] : [url, ...urlsBeside(status, name)];
  const blocker = await withProgress(context, async (progress) => {
    let total = 0;
    const look = async (): Promise<string | null> => {
      const seen = (await reachNode(urls)).status;
      const left = groupsOf(seen, id);
      total = Math.max(total, left);
      const why = whyMember(seen, id, left) ?? whyUnreplaced(status, seen, id);
      const task =
        why !== null && (left === 0 || !isListed(seen, id))
          ? `removing ${name} (${why})`
          : `removing ${name}`;
      progress.update(task, { done: total - left, total, unit: "group" });
      return why;
    };
    const failed = (error: unknown): string => {
      progress.update(`removing ${name} (${messageOf(error)})`);
      return messageOf(error);
    };
    return poll(() => look().catch(failed), timeout);
  });
  if (blocker === null) {
    stdout.write(okLine(style, `${name} has left the cluster: it may be stopped, and its directory deleted`));
    return;
  }
  throw new CliError(
    `do not stop ${name} yet: ${blocker}`,
    "The removal goes on. Repeat this command to wait for it, or follow it with `kvorum status --wait`.",
  );
}

const isListed = ({ nodes }: NodeStatus, id: NodeId): boolean => nodes.some((info) => info.id === id);

/** How many groups the node belongs to, by the catalog or by the replicas of the node that was asked. */
function groupsOf(status: NodeStatus, id: NodeId): number {
  const { replicas } = status;
  const keyspaces = isListed(status, id) ? status.keyspaces : [];
  const assigned = keyspaces.flatMap(({ shardList }) =>
    shardList.filter((shard) => shard.replicas.includes(id)),
  );
  const voting = replicas.filter(({ voters, outgoing = [] }) => voters.includes(id) || outgoing.includes(id));
  return new Set([...assigned, ...voting].map(({ group }) => group)).size;
}

/**
 * The catalog drops a node only when it holds nothing, but the system group may still need its vote to finish
 * the change.
 */
function whyMember({ name, ready, nodes }: NodeStatus, id: NodeId, groups: number): string | null {
  if (groups > 0) return `it still belongs to at least ${plural(groups, "group")}`;
  if (nodes.some((info) => info.id === id)) return "its replicas still move";
  return ready ? null : `${name}, which was asked, is not ready`;
}

/** A shard under views lets a member go as soon as enough others are in sync, even if its successor is down. */
function whyUnreplaced(before: NodeStatus, now: NodeStatus, id: NodeId): string | null {
  const shardsOf = ({ keyspaces }: NodeStatus) => keyspaces.flatMap(({ shardList }) => shardList);
  const holders = new Map(shardsOf(before).map(({ group, replicas }) => [group, replicas]));
  const awaited = shardsOf(now).flatMap(({ group, replicas, inSync }) => {
    const former = holders.get(group);
    if (inSync === undefined || former?.includes(id) !== true) return [];
    return replicas.filter((node) => ![...former, ...inSync.replicas, ...inSync.barred].includes(node));
  });
  const names = now.nodes.filter((info) => awaited.includes(info.id)).map(({ name }) => name);
  return names.length === 0 ? null : `the replicas that replace its own are not complete at ${listOf(names)}`;
}

/**
 * Warns of what keyspaces lose when a node is removed, and throws unless that is accepted: by `isSure`, or by the
 * answer in a terminal. A script need not accept it for a node that is down, whose copies are missing already.
 */
async function confirmLosses(
  context: CliContext,
  reached: Reached,
  node: NodeInfo,
  isSure: boolean,
): Promise<void> {
  const { stderr } = context;
  const losses = [...lostReplicas(reached.status, node), ...(await lostGoals(reached, node))];
  if (losses.length === 0) return;
  for (const loss of losses) stderr.write(warningLine(printable(`without ${node.name}: ${sentence(loss)}`)));
  if (isSure || (!canAsk(context) && !node.up)) return;
  if (await isConfirmed(context, `Remove ${node.name} all the same?`)) return;
  throw new CliError(
    `${node.name} was not removed`,
    "Add a node first, as `kvorum node add NAME` shows, or accept this with --yes.",
  );
}

/** Needs no planner, so it also warns before an upgrade is finished. */
function lostReplicas({ nodes, keyspaces }: NodeStatus, node: NodeInfo): string[] {
  const staying = nodes.filter((info) => info.id !== node.id && storesData(info) && info.up);
  const short = keyspaces.flatMap(({ name, replicas, regions, shardList }) => {
    const left = staying.filter(({ region = "" }) => regions?.includes(region) ?? true).length;
    const isHolder = shardList.some((shard) => shard.replicas.includes(node.id));
    // The cluster refuses to give up the last copy, and says why.
    return isHolder && left > 0 && left < replicas ? { name, replicas, left } : [];
  });
  return alike(short, ({ replicas, left }) => `${replicas} ${left}`).map((same) => {
    const [{ replicas, left }] = same;
    const effect =
      left === 1
        ? ", and the data is lost with that node's disk"
        : left === 2
          ? ", and where a majority is needed, neither may fail"
          : "";
    const names = listOf(same.map(({ name }) => name));
    return `${names} will have ${plural(left, "replica")}, fewer than the ${replicas} wanted${effect}`;
  });
}

/** The wishes for zones and regions that are met now, and would not be then. */
async function lostGoals({ url, status: { placement } }: Reached, node: NodeInfo): Promise<string[]> {
  if (placement === undefined) return [];
  const { shortfalls } = await fetchPlan(url, { type: "node-remove", node: node.name });
  return shortfalls
    .filter(({ problem }) => problem !== "replicas")
    .filter(({ text }) => !placement.shortfalls.some((known) => known.text === text))
    .map(({ text }) => text);
}
