/** `kvorum node restart` and `kvorum node ok-to-stop`. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Command } from "commander";
import type { NodeInfo, NodeStatus } from "../../../api/status.ts";
import { SYSTEM_GROUP } from "../../../core/ids.ts";
import { formatDuration } from "../../../core/text/quantities.ts";
import { observeProgress } from "../../../node/report/caught-up.ts";
import type { ClusterView } from "../../../node/report/cluster-view.ts";
import { whyBehind, whyNeeded } from "../../../node/report/maintenance.ts";
import type { NodeRun } from "../../../server/http/admin/restart.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, codeOf, EXIT, messageOf, usage } from "../../shared/failure.ts";
import { addHelp, command, URL_OPTION } from "../../shared/help.ts";
import { durationOf } from "../../shared/input/duration-flag.ts";
import { clusterView } from "../../shared/remote/cluster-status.ts";
import { reachCurrent } from "../../shared/remote/current-catalog.ts";
import { change, listUsers, lookUp, reachNode, urlOfHost } from "../../shared/remote/http-client.ts";
import { okLine } from "../../shared/text/output.ts";
import { requireNode } from "./names.ts";
import { urlsBeside, waitFor } from "./waiting.ts";

const PATH = "/v1/restart";

interface Flags {
  readonly url?: string;
  readonly timeout: string;
  readonly rolling?: true;
  readonly force?: true;
}

interface Job {
  readonly url: string;
  readonly status: NodeStatus;
  readonly timeoutMs: number;
  readonly force: boolean;
  readonly context: CliContext;
}

export function addRestart(node: Command, context: CliContext): void {
  const restart = command(node, "restart [name]")
    .description("Restart a node once the cluster can spare it, and wait until it has caught up.")
    .option("--rolling", "all nodes, one at a time")
    .option("--force", "even if some data cannot be served meanwhile")
    .option("--timeout <duration>", "longest wait before and after each restart", "10min")
    .option(...URL_OPTION)
    .action(async (name: string | undefined, flags: Flags) => {
      if ((name === undefined) === (flags.rolling === undefined))
        throw usage("give either a node's name or --rolling", "For example: kvorum node restart n1");
      const job = await prepare(flags, context);
      const nodes = name === undefined ? leaderLast(job.status) : [requireNode(job.status, name)];
      // Check all nodes first, so that a problem stops the restart before it begins rather than halfway.
      for (const info of nodes) {
        await requireRestartable(info);
        if (!job.force) await blockerOf(info.name, job);
      }
      for (const info of nodes) await restartNode(info, job);
    });
  addHelp(restart, [
    ["kvorum node restart n2", "it reads its configuration again"],
    ["kvorum node restart --rolling", "after a new version was installed on all machines"],
  ]);

  const okToStop = command(node, "ok-to-stop <name>")
    .description("Wait until all data can be served without a node. Exit code 4: it cannot.")
    .option("--timeout <duration>", "longest wait; 0: only look", "10min")
    .option(...URL_OPTION)
    .action(async (name: string, flags: Flags) => {
      const job = await prepare(flags, context);
      requireNode(job.status, name);
      await untilStoppable(name, job, () => blockerOf(name, job));
      context.stdout.write(okLine(context.style, `the cluster can spare ${name}`));
    });
  addHelp(okToStop, [["kvorum node ok-to-stop n2 && systemctl reboot", ""]]);
}

async function prepare(flags: Flags, context: CliContext): Promise<Job> {
  const timeoutMs = durationOf("--timeout", flags.timeout, 0)!;
  const { url, status } = await reachCurrent(flags.url, context);
  // This call requires an administrator. Other users may not see every keyspace that needs the node.
  await listUsers(url);
  if (status.nodes.length === 0)
    throw new CliError(`${status.name} belongs to no cluster yet`, "See `kvorum status`.", EXIT.unavailable);
  return { url, status, timeoutMs, force: flags.force === true, context };
}

/** Orders the system group's leader last, so that its leadership changes only once. */
function leaderLast({ nodes, replicas }: NodeStatus): readonly NodeInfo[] {
  const leader = replicas.find(({ group }) => group === SYSTEM_GROUP)?.leader;
  return [...nodes].sort((a, b) => Number(a.id === leader) - Number(b.id === leader));
}

const runOf = ({ http }: NodeInfo): Promise<NodeRun> => lookUp(urlOfHost(http), PATH);

async function requireRestartable(info: NodeInfo): Promise<void> {
  const refusal = (why: string): CliError =>
    new CliError(
      `${info.name} cannot be told to restart: ${why}`,
      `Nothing was restarted. Restart it on its machine, after \`kvorum node ok-to-stop ${info.name}\`.`,
    );
  if (info.http === "") throw refusal("it has no HTTP port");
  await runOf(info).catch((error: unknown) => {
    throw refusal(messageOf(error));
  });
}

const observe = (urls: readonly string[]): Promise<ClusterView> =>
  observeProgress(() => clusterView(urls), sleep);

/** Returns null if the cluster can do without the node. Throws if it never will. */
async function blockerOf(name: string, { url, status }: Job): Promise<string | null> {
  const view = await observe([url, ...urlsBeside(status, name)]).catch(messageOf);
  if (typeof view === "string") return view;
  const need = whyNeeded(view, name);
  if (need?.isLasting !== true) return need?.reason ?? null;
  throw new CliError(
    need.reason,
    "To accept the outage, use `kvorum node restart` with --force.",
    EXIT.unavailable,
  );
}

async function untilStoppable(name: string, job: Job, attempt: () => Promise<string | null>): Promise<void> {
  const blocker = await waitFor(`the cluster to spare ${name}`, attempt, job.timeoutMs, job.context);
  if (blocker !== null)
    throw new CliError(
      `the cluster cannot spare ${name}: ${blocker}`,
      "See `kvorum status`.",
      EXIT.unavailable,
    );
}

async function restartNode(info: NodeInfo, job: Job): Promise<void> {
  const { name } = info;
  const { force, context } = job;
  let ended = "";
  await untilStoppable(name, job, async () => {
    const blocker = force ? null : await blockerOf(name, job);
    if (blocker !== null) return blocker;
    try {
      ended = (await change(urlOfHost(info.http), PATH, { node: name, force }, "kvorum status")).run;
      return null;
    } catch (error) {
      // The node has the last word.
      if (codeOf(error) === "node-needed") return messageOf(error);
      throw error;
    }
  });
  const start = performance.now();
  const blocker = await waitFor(
    `${name} to come back`,
    () => whyAway(name, ended, job),
    job.timeoutMs,
    context,
  );
  if (blocker !== null) throw new CliError(`${name} is not back: ${blocker}`, HALTED, EXIT.unreachable);
  context.stdout.write(
    okLine(context.style, `${name} restarted and caught up in ${formatDuration(performance.now() - start)}`),
  );
}

const HALTED = "See its log. No further node was restarted.";

async function whyAway(name: string, ended: string, { url, status }: Job): Promise<string | null> {
  const urls = [...urlsBeside(status, name), url];
  let present: NodeRun;
  try {
    // Its new configuration may have another address.
    present = await runOf(requireNode((await reachNode(urls)).status, name));
  } catch (error) {
    return messageOf(error);
  }
  if (present.run === ended) return "it is stopping";
  if (present.failure !== null)
    throw new CliError(`${name} runs with its former code and options: ${present.failure}`, HALTED);
  return observe(urls).then((view) => whyBehind(view, name), messageOf);
}
