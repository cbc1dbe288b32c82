/** `kvorum queue`: ls, peek, retry, remove, drain, pause, resume. */
import type { Command } from "commander";
import { JOB_STATES, type JobState, MAX_JOBS_PER_COMMAND } from "../../../api/types/queue/limits.ts";
import { plural } from "../../../core/text/plural.ts";
import { formatDuration } from "../../../core/text/quantities.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, oneOf, usage } from "../../shared/failure.ts";
import { type ReportFlags, subcommands } from "../../shared/help.ts";
import { count } from "../../shared/input/count.ts";
import { reachCurrent } from "../../shared/remote/current-catalog.ts";
import { orderedKeyspaces } from "../../shared/remote/data.ts";
import { jsonText, okLine } from "../../shared/text/output.ts";
import { oneLine } from "../../shared/text/printable.ts";
import { requireKeyspace } from "../keyspace/names.ts";
import { findQueue, type Found, listQueues, type QueueAdmin } from "./remote.ts";
import { jobsText, jobText, queuesText } from "./text.ts";

interface Flags extends ReportFlags {
  readonly state?: readonly JobState[];
  readonly limit?: string;
  readonly all?: true;
  readonly yes?: true;
}

const NOT_STARTED: readonly JobState[] = ["waiting", "delayed", "blocked"];
const NOT_COMPLETED = JOB_STATES.filter((state) => state !== "completed");
const PEEKED = 10;
const MAX_PEEKED = 10_000;

const NAMES =
  "A queue is named by its key, such as jobs:eu. The name of a keyspace, jobs, is short for jobs:default.";

export function defineQueue(queue: Command, context: CliContext): void {
  const examples = [
    ["kvorum queue ls", "all queues, with their jobs by state"],
    ["kvorum queue peek jobs --state dead", "dead letters and their errors"],
    ["kvorum queue peek jobs order-17", "all of one job"],
    ["kvorum queue retry jobs order-17", ""],
    ["kvorum queue retry jobs --all", ""],
    ["kvorum queue remove jobs order-17", "give up a dead letter, and let its group go on"],
    ["kvorum queue drain jobs --state dead --yes", "delete the dead letters"],
    ["kvorum queue pause jobs", ""],
    ["kvorum queue resume jobs", ""],
  ] as const;
  const add = subcommands(queue, examples, NAMES);
  add(
    "ls [keyspace]",
    "List queues, their jobs by state, and how long the oldest have been waiting and running.",
  )
    .alias("list")
    .action((keyspace: string | undefined, flags: Flags) => list(keyspace, flags, context));
  add("peek <queue> [id]", "Show the first jobs in each state, or one job, without taking any.")
    .option("--state <states>", `some of ${JOB_STATES.join(",")} (default: all but completed)`, addStates)
    .option("--limit <number>", `jobs of each state (default: ${PEEKED})`)
    .action((name: string, id: string | undefined, flags: Flags) =>
      id === undefined ? peek(name, flags, context) : peekAt(name, id, flags, context),
    );
  add("retry <queue> [ids...]", "Start dead letters over, with all their attempts.")
    .option("--all", "all dead letters")
    .action((name: string, ids: string[], flags: Flags) => retry(name, [...new Set(ids)], flags, context));
  add("remove <queue> <id>", "Delete one job, whatever its state. This cannot be undone.").action(
    (name: string, id: string, flags: Flags) => remove(name, id, flags, context),
  );
  add("drain <queue>", "Delete jobs without running them. This cannot be undone.")
    .option(
      "--state <states>",
      `some of ${JOB_STATES.join(",")} (default: ${NOT_STARTED.join(",")})`,
      addStates,
    )
    .option("--yes", "really do it")
    .action((name: string, flags: Flags) => drain(name, flags, context));
  add("pause <queue>", "Stop handing out jobs. Active ones go on, and new ones are accepted.").action(
    (name: string, flags: Flags) => setPaused(name, true, flags, context),
  );
  add("resume <queue>", "Hand out jobs again.").action((name: string, flags: Flags) =>
    setPaused(name, false, flags, context),
  );
}

function addStates(text: string, earlier: readonly JobState[] = []): readonly JobState[] {
  return [...new Set([...earlier, ...text.split(",").map((word) => oneOf("--state", JOB_STATES, word)!)])];
}

const find = async (name: string, { url }: Flags, { env, stderr }: CliContext): Promise<Found> =>
  findQueue(await reachCurrent(url, { env, stderr }), name);

function report(
  { name }: QueueAdmin,
  outcome: object,
  text: string,
  { json }: Flags,
  { stdout, style }: CliContext,
): void {
  stdout.write(json ? jsonText({ name, ...outcome }) : okLine(style, `${oneLine(name)}: ${text}`));
}

/** A keyspace that cannot be read does not hide the others. */
async function list(
  keyspace: string | undefined,
  flags: Flags,
  { env, stderr, stdout, style }: CliContext,
): Promise<void> {
  const reached = await reachCurrent(flags.url, { env, stderr }, keyspace);
  if (keyspace !== undefined) requireKeyspace(keyspace, reached.status.keyspaces);
  const failures = new Map<string, CliError>();
  const lists = orderedKeyspaces(reached)
    .filter((name) => name === (keyspace ?? name))
    .map((name) =>
      listQueues(reached.url, name).catch((error: unknown) => {
        if (!(error instanceof CliError)) throw error;
        failures.set(name, error);
        return [];
      }),
    );
  const queues = (await Promise.all(lists)).flat().sort((a, b) => (a.name < b.name ? -1 : 1));
  const [failure] = failures.values();
  if (flags.json) stdout.write(jsonText(queues));
  else if (queues.length > 0) stdout.write(queuesText(queues, style));
  else if (failure === undefined)
    stdout.write("No queues. The first job creates one: kvorum exec queue.add mail hello\n");
  if (failure !== undefined)
    throw new CliError(
      `the queues of ${[...failures.keys()].join(", ")} are not listed: ${failure.message}`,
      failure.advice,
      failure.exitCode,
      failure,
    );
}

async function peek(name: string, flags: Flags, context: CliContext): Promise<void> {
  const { stdout, style } = context;
  const limit = count("--limit", flags.limit) ?? PEEKED;
  if (limit > MAX_PEEKED)
    throw usage(`--limit: at most ${MAX_PEEKED}`, "The HTTP API and QUEUE.LIST page through any number.");
  const states = flags.state ?? NOT_COMPLETED;
  const { queue, stats } = await find(name, flags, context);
  const lists = await Promise.all(states.map((state) => queue.jobs(state, limit)));
  if (flags.json) return stdout.write(jsonText(lists.flat()));
  const sections = states.flatMap((state, i) => {
    const jobs = lists[i]!;
    if (jobs.length === 0) return [];
    const more =
      jobs.length === limit && stats[state] > limit ? ` of ${stats[state].toLocaleString("en-US")}` : "";
    return `${style.bold(state)}: ${jobs.length}${more}\n${jobsText(jobs, state, stdout.columns, style)}`;
  });
  if (sections.length === 0)
    sections.push(
      `${oneLine(queue.name)} has no ${new Intl.ListFormat("en-GB", { type: "disjunction" }).format(states)} jobs.\n`,
    );
  if (stats.heldGroups > 0)
    sections.push(
      `${style.red(`Dead letters hold ${plural(stats.heldGroups, "group")}: retry or remove them.`)}\n`,
    );
  if (stats.oldestActiveId)
    sections.push(
      `${oneLine(stats.oldestActiveId)} has been running longest: ${formatDuration(stats.oldestActiveAge)}.\n`,
    );
  if (stats.paused) sections.push(`${style.yellow("The queue is paused.")}\n`);
  stdout.write(sections.join("\n"));
}

async function peekAt(name: string, id: string, flags: Flags, context: CliContext): Promise<void> {
  if (flags.state !== undefined || flags.limit !== undefined)
    throw usage("--state and --limit are not for a single job", "Leave them out, or the id.");
  const job = await (await find(name, flags, context)).queue.job(id);
  context.stdout.write(flags.json ? jsonText(job) : jobText(job, context.style));
}

async function retry(name: string, ids: readonly string[], flags: Flags, context: CliContext): Promise<void> {
  if (flags.all && ids.length > 0) throw usage("--all and ids exclude each other", "Leave out one of them.");
  if (ids.length > MAX_JOBS_PER_COMMAND)
    throw usage(
      `at most ${MAX_JOBS_PER_COMMAND} ids at a time`,
      `Use --all, or xargs -n ${MAX_JOBS_PER_COMMAND}.`,
    );
  const { queue, stats } = await find(name, flags, context);
  if (!flags.all && ids.length === 0)
    throw usage(
      `${queue.name} has ${plural(stats.dead, "dead letter")}, and none is named`,
      "Add their ids, or --all.",
    );
  const { done, left } = flags.all ? await queue.inRounds("retry", {}) : await queue.post("retry", { ids });
  if (done < ids.length)
    throw new CliError(
      `retried ${done} of ${plural(ids.length, "job")}: only dead letters of ${queue.name} can be retried`,
      "`kvorum queue peek` with --state dead lists them.",
    );
  report(
    queue,
    { retried: done, left },
    `retried ${plural(done, "dead letter")}, ${left} left`,
    flags,
    context,
  );
}

async function remove(name: string, id: string, flags: Flags, context: CliContext): Promise<void> {
  const { queue } = await find(name, flags, context);
  const { holdsGroup } = await queue.job(id);
  await queue.remove(id);
  report(
    queue,
    { removed: id },
    `removed ${oneLine(id)}${holdsGroup ? "; its group goes on" : ""}`,
    flags,
    context,
  );
}

async function drain(name: string, flags: Flags, context: CliContext): Promise<void> {
  const states = flags.state ?? NOT_STARTED;
  const { queue, stats } = await find(name, flags, context);
  if (!flags.yes) {
    const total = states.reduce((sum, state) => sum + stats[state], 0);
    const each = states.map((state) => `${stats[state]} ${state}`).join(", ");
    const follow =
      stats.blocked > 0 && !states.includes("blocked") && states.some((state) => NOT_STARTED.includes(state));
    const releases = stats.heldGroups > 0 && states.includes("dead") && !states.includes("blocked");
    throw usage(
      `this would delete ${plural(total, "job")} of ${queue.name} (${each})${follow ? `, and up to ${stats.blocked} blocked ones as they move up` : ""}, for good`,
      `${releases ? `${plural(stats.heldGroups, "held group")} would go on without them. ` : ""}If that is meant, add --yes.`,
    );
  }
  const { done, left } = await queue.inRounds("drain", { states });
  report(
    queue,
    { deleted: done, left },
    `deleted ${plural(done, "job")}${left === 0 ? "" : `; ${left} more came meanwhile`}`,
    flags,
    context,
  );
}

async function setPaused(name: string, paused: boolean, flags: Flags, context: CliContext): Promise<void> {
  const { queue } = await find(name, flags, context);
  const { changed } = await queue.post(paused ? "pause" : "resume");
  const [news, noNews] = paused ? ["paused", "was paused already"] : ["resumed", "was not paused"];
  report(queue, { paused, changed }, changed ? news : noNews, flags, context);
}
