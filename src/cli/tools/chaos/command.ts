/**
 * `kvorum chaos`: injects faults into a real cluster on this machine, and checks what its clients observed.
 *
 * Only a minority of nodes is affected at a time, except in a blackout or the loss of a region. With five nodes,
 * that can be two of a shard's three replicas. A directory is wiped only when all replicas are complete.
 *
 * During a `long-cut`, every shard must take a write at some node within 15 s. While a region is lost, so must
 * every shard of a keyspace that survives a region. Within 60 s after healing, every node must be ready, all
 * voters caught up and all moves complete. Every key is then read through every node, each within 5 s.
 */
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { Command } from "commander";
import {
  isMerging,
  promisesOf,
  type Replication,
  REPLICATIONS,
} from "../../../core/replication/replications.ts";
import { plural } from "../../../core/text/plural.ts";
import { DEFAULT_REPLICAS } from "../../../node/catalog/state.ts";
import {
  isWorkloadName,
  WORKLOAD_NAMES,
  type WorkloadName,
  WORKLOADS,
  workloadsFor,
} from "../../../sim/workloads/workloads.ts";
import { isEmpty } from "../../run/dev/directory.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, EXIT, messageOf, oneOf, usage } from "../../shared/failure.ts";
import { addHelp } from "../../shared/help.ts";
import { defined } from "../../shared/input/defined.ts";
import {
  answerOption,
  frontEndChoice,
  type FrontEndFlags,
  ORDER_OPTION,
} from "../../shared/input/front-end-flags.ts";
import { DEFAULT_DELAY_MS, DELAY_OPTION, delayOf, regionsOf } from "../../shared/launch/regions.ts";
import { table } from "../../shared/text/table.ts";
import { numberOf, refuseMisfit, wholeOf } from "../sim/flags.ts";
import {
  CHAOS_FAULT_NAMES,
  CHAOS_FAULTS,
  type ChaosFault,
  isChaosFault,
  type Need,
  needsOf,
} from "./faults.ts";
import { acknowledgesOneDisk } from "./merging.ts";
import { whyNoNamespaces, whyNoNetem } from "./network.ts";
import { CHAOS_CHANGES, type ChaosChange } from "./operator.ts";
import { type ChaosOptions, type ChaosResult, runChaos } from "./run.ts";
import { unscheduledFaults } from "./schedule.ts";
import { summaryOf } from "./summary.ts";
import { whyNoVolumes } from "./volumes.ts";

interface ChaosFlags extends FrontEndFlags {
  readonly nodes?: string;
  readonly seconds?: string;
  readonly seed?: string;
  readonly workload?: string;
  readonly replication: string;
  readonly faults: string;
  readonly changes: string;
  readonly regions?: string;
  readonly delay?: string;
  readonly clients?: string;
  readonly directory?: string;
  readonly out?: string;
  readonly keep?: true;
  readonly list?: true;
}

const DEFAULTS = { nodes: 3, seconds: 90, clients: 8 };
const MAX_NODES = 9;
/** With fewer, one region would hold the majority. */
const MIN_REGIONS = 3;

export function defineChaos(chaos: Command, context: CliContext): void {
  chaos
    .option(
      "--nodes <count>",
      `processes, 3 to ${MAX_NODES} (default: ${DEFAULTS.nodes}, or one for each region)`,
    )
    .option(
      "--seconds <seconds>",
      `time under faults; those that do not fit are left out (default: ${DEFAULTS.seconds})`,
    )
    .option("--seed <number>", "repeats the plan of faults (default: a random one)")
    .option(
      "--workload <name>",
      "what clients do (default: registers, or merging-sets for gossip and quorum)",
    )
    .option("--replication <protocol>", `of the keyspace that they use: ${REPLICATIONS.join(", ")}`, "raft")
    .option(...answerOption("uniform"))
    .option(...ORDER_OPTION)
    .option("--faults <names>", `of ${CHAOS_FAULT_NAMES.join(",")}; or all, or none`, "all")
    .option(
      "--changes <names>",
      `what an operator changes meanwhile: ${CHAOS_CHANGES.join(",")}; or all, or none`,
      "none",
    )
    .option("--regions <names>", "deal the nodes to three or more regions in turn, such as eu,us,asia")
    .option(...DELAY_OPTION)
    .option("--clients <count>", `clients (default: ${DEFAULTS.clients})`)
    .option("--directory <path>", "for data, logs and the history; stays (default: a temporary one)")
    .option("--out <file>", "where the history goes (default: into the directory)")
    .option("--keep", "keep the temporary directory even if nothing is violated")
    .option("--list", "show every fault and workload")
    .action(async (flags: ChaosFlags) => {
      if (flags.list === true) context.stdout.write(listing(context));
      else await run(flags, context);
    });
  addHelp(
    chaos,
    [
      ["kvorum chaos", "every fault that this machine allows"],
      ["kvorum chaos --faults kill,pause --workload counters", ""],
      ["kvorum chaos --replication gossip", "replicas converge, and no deleted element returns"],
      ["kvorum chaos --changes all", "replicas and shards change meanwhile"],
      ["kvorum chaos --regions eu,us,asia --nodes 6", "whole regions are lost too"],
      ["kvorum chaos --nodes 5 --seconds 600 --out h.jsonl", "longer, and the history kept"],
      ["kvorum check h.jsonl --model register", "check that history again"],
    ],
    "Exit codes: 0 everything holds, 1 something is violated or failed, 2 wrong options, 3 nothing could be decided.",
  );
}

async function run(flags: ChaosFlags, context: CliContext): Promise<void> {
  const replication = REPLICATIONS.find((protocol) => protocol === flags.replication);
  if (replication === undefined)
    throw usage(
      `--replication: there is no "${flags.replication}".`,
      `Choose one of ${REPLICATIONS.join(", ")}.`,
    );
  const { regions, delayMs } = wideAreaOf(flags);
  const least = regions?.length ?? DEFAULTS.nodes;
  const nodes = wholeOf("--nodes", flags.nodes, least, MAX_NODES) ?? least;
  const changes = wantedChanges(flags.changes, replication);
  const isFullyReplicated = nodes === DEFAULT_REPLICAS && changes.length === 0;
  const workload = wantedWorkload(flags.workload, replication, isFullyReplicated);
  const seconds =
    numberOf("--seconds", flags.seconds, { least: 1, most: 86_400, whole: false }) ?? DEFAULTS.seconds;
  const clients = wholeOf("--clients", flags.clients, 1, 1000) ?? DEFAULTS.clients;
  const seed = wholeOf("--seed", flags.seed, 0, Number.MAX_SAFE_INTEGER) ?? Math.floor(Math.random() * 1e9);
  const { faults, leftOut } = possibleFaults(flags, replication);
  const unscheduled = unscheduledFaults(seed, { faults, nodes, duration: seconds * 1000 });
  const planned = faults.filter((fault) => !unscheduled.faults.includes(fault));
  const { directory, isTemporary } = directoryFor(flags.directory);

  const { stdout, style } = context;
  const where = regions === undefined ? "" : ` in ${regions.length} regions ${delayMs} ms apart`;
  stdout.write(
    `${plural(nodes, "node")}${where}, ${replication}, ${workload}, ${plural(clients, "client")}, ` +
      `${seconds} s under ${planned.join(", ") || "no faults"}; ` +
      `seed ${seed}\n${style.dim(`data in ${directory}`)}\n`,
  );
  for (const line of leftOut) stdout.write(`${style.dim(`left out: ${line}`)}\n`);
  if (unscheduled.faults.length > 0)
    stdout.write(
      `left out: ${unscheduled.faults.join(", ")}, for lack of time; ` +
        `--seconds ${unscheduled.secondsForAll} --seed ${seed} has room for all\n`,
    );
  const width = Math.max(2, ...(regions ?? []).map(({ length }) => length));
  const interruption = new AbortController();
  const release = context.onSignal((signal) => interruption.abort(signal));
  let result: ChaosResult | null = null;
  try {
    const options: ChaosOptions = {
      seed,
      nodes,
      seconds,
      workload,
      replication,
      ...frontEndChoice(flags),
      faults,
      changes,
      ...defined({ regions, delayMs }),
      clients,
      directory,
      ...(flags.out === undefined ? {} : { out: resolve(flags.out) }),
      self: context.self,
      env: context.env,
      signal: interruption.signal,
      tell(at, what, node, text) {
        const time = `${(at / 1000).toFixed(1)} s`;
        stdout.write(`${style.dim(time.padStart(8))}  ${what.padEnd(11)}  ${node.padEnd(width)}  ${text}\n`);
      },
    };
    result = await runChaos(options);
  } catch (error) {
    if (!interruption.signal.aborted)
      throw new CliError(
        messageOf(error),
        `The logs of the nodes: ${join(directory, "logs")}`,
        EXIT.failed,
        error,
      );
    const why = String(interruption.signal.reason);
    throw new CliError(`Ended by ${why} before anything could be judged.`, "All nodes were stopped.");
  } finally {
    release();
    const isOver = result?.exitCode === 0 || interruption.signal.aborted;
    if (isTemporary && isOver && flags.keep !== true) rmSync(directory, { recursive: true, force: true });
  }
  const kept = !isTemporary || flags.keep === true || result.exitCode !== 0;
  stdout.write(summaryOf(result, { faults, changes }, style));
  if (kept || flags.out !== undefined) stdout.write(`history     ${result.history}\n`);
  if (kept) stdout.write(`logs        ${join(directory, "logs")}\n`);
  if (result.exitCode !== 0) {
    const advice = `The history and the logs of the nodes are kept; the same plan of faults: --seed ${seed}`;
    const what = result.exitCode === 1 ? "Something is violated." : "It could not be decided.";
    throw new CliError(what, advice, result.exitCode);
  }
}

function wideAreaOf(flags: ChaosFlags): { readonly regions?: readonly string[]; readonly delayMs?: number } {
  const regions = regionsOf(flags.regions);
  const delayMs = delayOf(flags.delay);
  if (regions === undefined && delayMs === undefined) return {};
  if (regions === undefined)
    throw usage("--delay applies between regions.", "Give --regions eu,us,asia too.");
  if (regions.length < MIN_REGIONS || regions.length > MAX_NODES)
    throw usage(
      `--regions takes ${MIN_REGIONS} to ${MAX_NODES} regions, so that a majority outlives any one.`,
      "Try --regions eu,us,asia.",
    );
  return { regions, delayMs: delayMs ?? DEFAULT_DELAY_MS };
}

function wantedWorkload(
  name: string | undefined,
  replication: Replication,
  isFullyReplicated: boolean,
): WorkloadName {
  const workload = name ?? (isMerging(replication) ? "merging-sets" : "registers");
  if (!isWorkloadName(workload))
    throw usage(`There is no workload "${workload}".`, `There are: ${WORKLOAD_NAMES.join(", ")}.`);
  refuseMisfit(workload, replication);
  if (!isMerging(replication)) return workload;
  // Sessions need the typed client, and the checker of registers assumes that every node holds every shard.
  const fitting = workloadsFor(replication).filter(
    (each) => each !== "merging-sessions" && (each !== "merging-registers" || isFullyReplicated),
  );
  if (fitting.includes(workload)) return workload;
  throw usage(
    `The workload "${workload}" cannot be checked on ${replication}${isFullyReplicated ? "" : " with these --nodes and --changes"}.`,
    `Choose one of ${fitting.join(", ")}.`,
  );
}

function wantedChanges(text: string, replication: Replication): readonly ChaosChange[] {
  const possible = CHAOS_CHANGES.filter((change) => change !== "shards" || promisesOf(replication).ordered);
  if (text === "all") return possible;
  if (text === "none") return [];
  const wanted = [...new Set(text.split(",").map((name) => oneOf("--changes", CHAOS_CHANGES, name)!))];
  if (wanted.every((change) => possible.includes(change))) return wanted;
  throw usage(`A ${replication} keyspace cannot change its number of shards.`, "Give --changes replicas.");
}

function wantedFaults(text: string): readonly ChaosFault[] {
  if (text === "all") return CHAOS_FAULT_NAMES;
  if (text === "none") return [];
  const names = text.split(",").map((name) => {
    if (!isChaosFault(name))
      throw usage(
        `There is no fault "${name}".`,
        `There are: ${CHAOS_FAULT_NAMES.join(", ")}; or all, or none.`,
      );
    return name;
  });
  return [...new Set(names)];
}

const WHY_NOT: Readonly<Record<Need, (flags: ChaosFlags) => string | null>> = {
  namespaces: whyNoNamespaces,
  netem: () => whyNoNamespaces() ?? whyNoNetem(),
  volumes: whyNoVolumes,
  regions: ({ regions }) => (regions === undefined ? "--regions is not given" : null),
};

/** An unsupported fault is an error if it was named explicitly. Under `all` it is skipped with a notice. */
function possibleFaults(
  flags: ChaosFlags,
  replication: Replication,
): {
  readonly faults: readonly ChaosFault[];
  readonly leftOut: readonly string[];
} {
  const all = flags.faults === "all";
  const faults: ChaosFault[] = [];
  const leftOut: string[] = [];
  for (const fault of wantedFaults(flags.faults)) {
    const needs = needsOf(fault);
    const why = needs === null ? null : WHY_NOT[needs](flags);
    if (all && fault === "blackout" && flags.answer === "first")
      leftOut.push(`${fault}, as --answer first may lose writes in one`);
    else if (all && fault === "wipe" && acknowledgesOneDisk(replication))
      leftOut.push(`${fault}, as ${replication} may lose writes with one disk`);
    else if (why === null) faults.push(fault);
    else if (all) leftOut.push(`${fault}, as ${why}`);
    else
      throw usage(
        `The fault "${fault}" is not possible here: ${why}.`,
        needs === "regions"
          ? "Give --regions eu,us,asia too."
          : `Without root there are: ${CHAOS_FAULT_NAMES.filter((name) => needsOf(name) === null).join(", ")}.`,
      );
  }
  return { faults, leftOut };
}

function directoryFor(given: string | undefined): {
  readonly directory: string;
  readonly isTemporary: boolean;
} {
  if (given === undefined)
    return { directory: mkdtempSync(join(tmpdir(), "kvorum-chaos-")), isTemporary: true };
  const directory = resolve(given);
  if (existsSync(directory) && !isEmpty(directory))
    throw usage(`${directory} is not empty, so it stays untouched.`, "Name an empty or a new one.");
  return { directory, isTemporary: false };
}

function listing({ style }: CliContext): string {
  const named = (title: string, names: Readonly<Record<string, { readonly meaning: string }>>): string =>
    `${style.bold(title)}\n${table(
      ["name", "meaning"],
      Object.entries(names).map(([name, { meaning }]) => [name, meaning]),
      style,
    )}`;
  return [named("Faults", CHAOS_FAULTS), named("Workloads", WORKLOADS)].join("\n");
}
