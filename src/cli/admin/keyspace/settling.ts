/** Waits until replicas and keys have moved, and shows the progress. The moves go on if this process exits. */
import { isDeepStrictEqual } from "node:util";
import type { NodeStatus } from "../../../api/status.ts";
import type { Amount } from "../../../core/amount.ts";
import { SYSTEM_GROUP } from "../../../core/ids.ts";
import { plural } from "../../../core/text/plural.ts";
import { changesOf } from "../../../node/report/changes.ts";
import { listOf } from "../../../node/report/phrases.ts";
import { shortfallsOf, storesData } from "../../../node/report/redundancy.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, messageOf } from "../../shared/failure.ts";
import { poll } from "../../shared/progress/poll.ts";
import { withProgress } from "../../shared/progress/progress.ts";
import { type Reached, reachNode, urlOfHost } from "../../shared/remote/http-client.ts";
import { okLine, warningLine } from "../../shared/text/output.ts";
import { shortfallLine } from "../../shared/text/plan.ts";

interface Work {
  readonly task: string;
  readonly amount?: Amount;
  /** For work that may never end by itself. */
  readonly advice?: string;
}

interface Wait {
  readonly timeoutMs: number;
  /** The version of the catalog that has the change. A node that is behind it would report nothing to do. */
  readonly catalogVersion: number;
}

/** Until nothing moves or waits to move in the whole cluster, and the node `awaited` is up. */
export async function untilClusterSettled(
  context: CliContext,
  reached: Reached,
  timeoutMs: number,
  awaited?: string,
): Promise<void> {
  let total = 0;
  await settle(context, reached, { timeoutMs, catalogVersion: 0 }, (status) => {
    if (!status.ready)
      return {
        task: `waiting for ${status.name} to be ready${status.obstacle ? `: ${status.obstacle.reason}` : ""}`,
        advice: "`kvorum doctor` says what to do.",
      };
    const member = status.nodes.find(({ name }) => name === awaited);
    if (awaited !== undefined && member === undefined)
      return {
        task: `waiting for ${awaited} to join`,
        advice:
          `If ${awaited} runs, its output says what it waits for. If it says that it is ready, it is in another cluster: ` +
          `start it with an empty directory, as \`kvorum node add ${awaited}\` shows.`,
      };
    if (member?.up === false) return { task: `waiting for ${awaited} to come up` };
    const left = (status.placement?.moving.length ?? 0) + (status.placement?.waiting ?? 0);
    total = Math.max(total, left);
    if (left > 0) return { task: "moving replicas", amount: { done: total - left, total, unit: "move" } };
    const [change] = changesOf(status);
    if (change !== undefined) return { task: `${change.keyspace}: ${change.text}`, amount: change };
    return workOfVoters(status);
  });
}

export async function untilVotersSettled(context: CliContext, reached: Reached, wait: Wait): Promise<void> {
  await settle(context, reached, wait, workOfVoters);
}

function workOfVoters({ placement, replicas, nodes }: NodeStatus): Work | null {
  const system = replicas.find(({ group }) => group === SYSTEM_GROUP);
  if (placement === undefined || system === undefined) return null;
  const voters = system.voters.map((voter) => nodes.find(({ id }) => id === voter)?.name);
  const isDone =
    system.outgoing === undefined && isDeepStrictEqual(new Set(voters), new Set(placement.systemVoters));
  return isDone ? null : { task: "changing the voters of the system group" };
}

interface Asked {
  readonly shards?: number | "auto" | undefined;
  readonly replicas?: number | undefined;
}

/** Until the keyspace has all that the nodes can give it. Throws if it has come to rest without what was asked. */
export async function untilKeyspaceSettled(
  context: CliContext,
  reached: Reached,
  name: string,
  wait: Wait,
  asked: Asked = {},
): Promise<void> {
  const last = await settle(context, reached, wait, (status) => {
    if (!status.keyspaces.some((each) => each.name === name))
      throw new CliError(`there is no keyspace ${name} any more`, "List them with: kvorum keyspace list");
    const change = changesOf(status).find((each) => each.keyspace === name);
    return change === undefined ? null : { task: `${name}: ${change.text}`, amount: change };
  });
  const progress = last.placement?.keyspaces.find(({ keyspace }) => keyspace === name);
  const stuck = last.placement?.shortfalls.find((each) => each.keyspace === name && each.problem === "stuck");
  if (stuck !== undefined) throw new CliError(stuck.text, stuck.advice);
  if (progress === undefined) return;
  const { copies, wanted } = progress;
  // The progress counts retired shards too.
  const { shards, shardList } = last.keyspaces.find((each) => each.name === name)!;
  if (typeof asked.shards === "number" && shards !== asked.shards)
    throw new CliError(
      `${name} has ${plural(shards, "shard")} instead of ${asked.shards}: the change was taken back`,
      "`kvorum status` says why, unless somebody has asked for another number.",
    );
  if ((asked.replicas ?? wanted) !== wanted)
    throw new CliError(
      `${name} wants ${plural(wanted, "replica")} instead of ${asked.replicas}`,
      "Somebody has asked for another number meanwhile.",
    );
  const placed = Math.min(wanted, ...shardList.map(({ replicas }) => replicas.length));
  if (asked.replicas !== undefined && copies < placed)
    throw new CliError(
      `a shard of ${name} has only ${copies} of its ${placed} replicas`,
      "It gets the others when their nodes are up: see `kvorum status`.",
    );
  const has =
    copies < wanted ? `${copies} of the ${wanted} replicas that it wants` : plural(copies, "replica");
  context.stdout.write(okLine(context.style, `${name} has ${plural(shards, "shard")}, each with ${has}`));
  writeShortfalls(context, last, name);
}

/** After a change that has succeeded, so a node that does not answer now is no failure. */
export async function warnOfShortfalls(context: CliContext, url: string, name: string): Promise<void> {
  await reachNode([url]).then(
    ({ status }) => writeShortfalls(context, status, name),
    (error: unknown) =>
      context.stderr.write(warningLine(`the replicas of ${name} were not checked: ${messageOf(error)}`)),
  );
}

function writeShortfalls({ stderr }: CliContext, { placement, nodes }: NodeStatus, name: string): void {
  for (const shortfall of shortfallsOf(placement?.shortfalls ?? [], nodes.filter(storesData).length === 1))
    if (shortfall.keyspace === name) stderr.write(shortfallLine(shortfall));
}

const GOES_ON = "The change goes on. Follow it with `kvorum status --wait`.";

const adviceOnDown = (names: readonly string[]): string =>
  `Start ${listOf(names)}, or check the network. If one is gone for good, run \`kvorum node remove NAME\`. ${GOES_ON}`;

/** Asks any node that answers until `workOf` finds nothing left, and returns the status that says so. */
async function settle(
  context: CliContext,
  { url, status }: Reached,
  { timeoutMs, catalogVersion }: Wait,
  workOf: (status: NodeStatus) => Work | null,
): Promise<NodeStatus> {
  const others = status.nodes.filter(({ id, http }) => id !== status.id && http !== "");
  let urls = [url, ...others.map(({ http }) => urlOfHost(http))];
  let last = status;
  let advice = "";
  let newest = catalogVersion;
  const blocker = await withProgress(context, (progress) =>
    poll(async () => {
      const reached = await reachNode(urls).catch(messageOf);
      if (typeof reached === "string") {
        advice = "Start the nodes again: the change then goes on.";
        progress.update(reached);
        return reached;
      }
      last = reached.status;
      // A node that is cut off would show the same catalog for ever, so the next one is asked then.
      const rest = urls.filter((each) => each !== reached.url);
      urls = last.ready ? [reached.url, ...rest] : [...rest, reached.url];
      const { catalogVersion: version = 0 } = last;
      newest = Math.max(newest, version);
      const work: Work | null =
        version < newest ? { task: `waiting for ${last.name} to catch up` } : workOf(last);
      if (work === null) return null;
      const down = last.nodes.filter(({ up }) => !up).map(({ name }) => name);
      const task = down.length === 0 ? work.task : `${work.task} (down: ${listOf(down)})`;
      advice = work.advice ?? (down.length === 0 ? GOES_ON : adviceOnDown(down));
      progress.update(task, work.amount);
      return task;
    }, timeoutMs),
  );
  if (blocker === null) return last;
  throw new CliError(`not done in time: ${blocker}`, advice);
}
