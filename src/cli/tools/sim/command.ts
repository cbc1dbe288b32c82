/** `kvorum sim`: runs simulated clusters under faults, seed after seed, until a check fails or time is up. */
import { availableParallelism } from "node:os";
import { type Command, Option } from "commander";
import { MESHES } from "../../../core/replication/mesh.ts";
import {
  ACKS,
  isExternal,
  isReplication,
  promisesOf,
  REPLICATIONS,
} from "../../../core/replication/replications.ts";
import { plural } from "../../../core/text/plural.ts";
import { READER_MODES } from "../../../sim/actors/reader-changer.ts";
import {
  type Chosen,
  crashSchedule,
  momentCame,
  optionsOfMoment,
  optionsOfSeed,
  type Report,
  runSeed,
  SWARM_MIXES,
  swarmOfSeed,
  withDrawnLink,
} from "../../../sim/campaign/campaign.ts";
import { KNOBS } from "../../../sim/faults/knobs.ts";
import { isMixName, MIX_NAMES, MIXES } from "../../../sim/faults/mixes.ts";
import { FAULT_NAMES, FAULTS } from "../../../sim/faults/table.ts";
import type { SimulationOptions } from "../../../sim/simulate.ts";
import { CRASH_MOMENTS, type CrashMoment } from "../../../sim/simulated-host.ts";
import { ACTIONS, FEATURES, INGREDIENTS } from "../../../sim/swarm/ingredients.ts";
import { PairCounts } from "../../../sim/swarm/pairs.ts";
import { APPLICATION_NAMES, APPLICATIONS, isApplicationName } from "../../../sim/workloads/objects/names.ts";
import { isWorkloadName, WORKLOAD_NAMES, WORKLOADS } from "../../../sim/workloads/workloads.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, EXIT, oneOf, usage } from "../../shared/failure.ts";
import { addHelp } from "../../shared/help.ts";
import { defined } from "../../shared/input/defined.ts";
import {
  answerOption,
  frontEndChoice,
  type FrontEndFlags,
  ORDER_OPTION,
} from "../../shared/input/front-end-flags.ts";
import type { Style } from "../../shared/text/style.ts";
import { table } from "../../shared/text/table.ts";
import { explainFailure } from "./explain.ts";
import { crashOf, faultsOf, momentOf, numberOf, rangeOf, refuseMisfit, strikesOf, wholeOf } from "./flags.ts";
import { SimulationPool } from "./pool.ts";
import { runSimulation } from "./run.ts";

interface SimFlags extends FrontEndFlags {
  readonly seed?: string;
  readonly seeds?: string;
  readonly minutes?: string;
  readonly workload?: string;
  readonly swarm?: string | true;
  readonly mix?: string;
  readonly faults?: string;
  readonly nodes?: string;
  readonly clients?: string;
  readonly seconds?: string;
  readonly strikes?: string;
  readonly replication: string;
  readonly ack?: string;
  readonly callAck?: string;
  readonly mesh?: string;
  readonly link?: string;
  readonly r?: string;
  readonly w?: string;
  readonly sloppy?: true;
  readonly placement?: string;
  readonly countFrom?: string;
  readonly reshard?: true;
  readonly migrate?: string;
  readonly readers?: string;
  readonly shards?: string;
  readonly crashAt?: string;
  readonly every?: string;
  readonly jobs?: string;
  readonly shrink: boolean;
  readonly json?: true;
  readonly list?: true;
}

const DEFAULT_MINUTES = 2;

export function defineSim(sim: Command, context: CliContext): void {
  sim
    .option("--seed <number>", "one seed, with a detailed report")
    .option("--seeds <from-to>", "these seeds")
    .option(
      "--minutes <minutes>",
      `run for this long, starting at a random seed (default ${DEFAULT_MINUTES})`,
    )
    .option("--workload <name>", "what clients do (default: drawn from the seed)")
    .option(
      "--swarm [names]",
      "features and operators' actions together, such as locks,drop (default: drawn from the seed)",
    )
    .option("--mix <name>", "which faults are injected (default: drawn from the seed)")
    .option("--faults <names>", "only these faults, such as wipe,crash, otherwise as in the mix")
    .option("--nodes <count>", "machines at the start (default: drawn from the seed)")
    .option("--clients <count>", "clients (default: drawn from the seed)")
    .option("--seconds <seconds>", "virtual time under faults (default: drawn from the seed)")
    .option("--crash-at <moment:n>", `one crash, at the n-th ${CRASH_MOMENTS.join(", ")} of a machine`)
    .option(
      "--every <moment>",
      `a crash at every ${CRASH_MOMENTS.join(", ")} of one machine in a short run, in turn`,
    )
    .option("--strikes <numbers>", "only these faults of the schedule, by number, such as 3,7; or none")
    .option(
      "--replication <protocol>",
      `of the keyspace that clients use: ${REPLICATIONS.join(", ")}`,
      "raft",
    )
    .option("--r <count>", "with quorum: replicas that a read asks (default: a majority)")
    .option(
      "--w <count>",
      "with quorum: replicas that store a write before it is acknowledged (default: a majority)",
    )
    .option("--ack <who>", "with primary: majority, all, or primary, which may lose acknowledged writes")
    .option("--call-ack <who>", "with primary: what each write of a client asks for itself")
    .option(...answerOption("uniform"))
    .option(...ORDER_OPTION)
    .option("--sloppy", "with quorum: other nodes stand in for replicas that cannot be reached")
    .option("--placement <rule>", "range: its ranges split, merge and move all the time")
    .option("--count-from <number>", "its versions and fencing tokens begin at this number")
    .option("--reshard", "its number of shards changes all the time")
    .option(
      "--migrate <protocols>",
      "it migrates all the time, among its own protocol and these, such as chain,active",
    )
    .option("--readers <mode>", "fixed or changing: two of five nodes are distant, and hold read replicas")
    .option("--shards <count>", "of that keyspace (default: drawn from the seed)")
    .option("--mesh <mesh>", "full, subset or proxy: how nodes and typed clients connect, in three zones")
    // For the commands that replay a failure, and for work on the transport: src/sim/README.md.
    .addOption(new Option("--link <link>").hideHelp())
    .option("--jobs <count>", "simulations side by side (default: one for each core)")
    .option("--no-shrink", "do not look for a shorter reproduction of a failure")
    .option("--json", "print one JSON object for each seed")
    .option("--list", "show every workload, mix, fault and knob")
    .action(async (flags: SimFlags) => {
      if (flags.list === true) context.stdout.write(listing(context.style));
      else await run(flags, context);
    });
  addHelp(sim, [
    ["kvorum sim", `${DEFAULT_MINUTES} minutes of Raft, with random workloads and faults`],
    ["kvorum sim --seed 7", "one history, drawn if it is wrong"],
    ["kvorum sim --mix disks --seeds 1-100", "a hundred histories with broken disks"],
    ["kvorum sim --swarm --seeds 1-50", "features against operators' actions, and which pairs have met"],
    ["kvorum sim --workload counters --minutes 30", "a soak"],
    ["kvorum sim --every boundary --seed 1", "a crash at each beginning and end of a write or sync, in turn"],
  ]);
}

function chosenFrom(flags: SimFlags): Chosen {
  const { mix } = flags;
  const application =
    flags.workload !== undefined && isApplicationName(flags.workload) ? flags.workload : undefined;
  const workload = application === undefined ? flags.workload : "idle";
  if (workload !== undefined && !isWorkloadName(workload))
    throw usage(
      `There is no workload "${workload}".`,
      `There are: ${[...WORKLOAD_NAMES, ...APPLICATION_NAMES].join(", ")}.`,
    );
  if (mix !== undefined && !isMixName(mix))
    throw usage(`There is no mix "${mix}".`, `There are: ${MIX_NAMES.join(", ")}.`);
  const nodes = wholeOf("--nodes", flags.nodes, 1, 32);
  const clients = wholeOf("--clients", flags.clients, 1, 100);
  const seconds = numberOf("--seconds", flags.seconds, { least: 0.1, most: 3600, whole: false });
  const shards = wholeOf("--shards", flags.shards, 1, 64);
  const r = wholeOf("--r", flags.r, 1, 9);
  const w = wholeOf("--w", flags.w, 1, 9);
  const quorum = defined({ r, w, sloppy: flags.sloppy });
  const keep = strikesOf(flags.strikes);
  const faults = faultsOf(flags.faults);
  const crash = crashOf(flags.crashAt);
  const ack = oneOf("--ack", ACKS, flags.ack);
  const ordered = REPLICATIONS.filter((name) => promisesOf(name).ordered);
  const migrate = flags.migrate?.split(",").map((name) => oneOf("--migrate", ordered, name)!);
  const placement = oneOf("--placement", ["range"] as const, flags.placement);
  const callAck = oneOf("--call-ack", ACKS, flags.callAck);
  const mesh = oneOf("--mesh", MESHES, flags.mesh);
  const readers = oneOf("--readers", READER_MODES, flags.readers);
  const link = oneOf("--link", ["real", "model"], flags.link);
  if (mesh === "proxy" && nodes !== undefined && nodes < 4)
    throw usage("--mesh proxy needs at least 4 nodes.", "Every fourth node is a proxy.");
  if (!isReplication(flags.replication))
    throw usage(`There is no replication "${flags.replication}".`, `There are: ${REPLICATIONS.join(", ")}.`);
  if (isExternal(flags.replication))
    throw usage(
      `${flags.replication} cannot be simulated: it is another program.`,
      `Choose one of ${REPLICATIONS.join(", ")}.`,
    );
  if (flags.reshard === true && !promisesOf(flags.replication).ordered)
    throw usage(`${flags.replication} cannot be resharded.`, `Choose one of ${ordered.join(", ")}.`);
  const countFrom = wholeOf("--count-from", flags.countFrom, 1, 2 ** 50);
  if (countFrom !== undefined && !promisesOf(flags.replication).ordered)
    throw usage("--count-from needs a protocol with one log.", `Choose one of ${ordered.join(", ")}.`);
  if (readers !== undefined && (!promisesOf(flags.replication).ordered || mesh !== undefined))
    throw usage(
      "--readers needs a protocol with one log, and no --mesh.",
      `Choose one of ${ordered.join(", ")}.`,
    );
  if (application !== undefined && !promisesOf(flags.replication).ordered)
    throw usage(
      `Objects need a protocol with a log, which ${flags.replication} is not.`,
      `Choose one of ${ordered.join(", ")}.`,
    );
  if (workload !== undefined) refuseMisfit(workload, flags.replication);
  return {
    replication: flags.replication,
    ...defined({ ack }),
    ...frontEndChoice(flags),
    ...defined({ callAck, countFrom, reshard: flags.reshard }),
    ...(Object.keys(quorum).length === 0 ? {} : { quorum }),
    ...defined({ mesh, migrate, readers, placement, shards, workload, application, mix, nodes, clients }),
    ...(link === undefined ? {} : { realLink: link === "real" }),
    ...(seconds === undefined ? {} : { duration: seconds * 1000 }),
    ...defined({ keep, faults }),
    ...(crash === undefined ? {} : { schedule: crashSchedule(crash.moment, crash.n), mix: "calm" }),
  };
}

/** A swarm makes its own keyspaces and changes. */
const NOT_WITH_SWARM = [
  "workload",
  "every",
  "ack",
  "callAck",
  "answer",
  "order",
  "r",
  "w",
  "sloppy",
  "mesh",
  "placement",
  "reshard",
  "countFrom",
  "migrate",
  "readers",
] as const;

/** Returns the function that gives a seed its options. */
function drawingOf(flags: SimFlags, chosen: Chosen): (seed: number) => SimulationOptions {
  if (flags.swarm === undefined) return (seed) => withDrawnLink(optionsOfSeed(seed, chosen));
  if (flags.replication !== "raft" || NOT_WITH_SWARM.some((flag) => flags[flag] !== undefined))
    throw usage(
      "--swarm chooses its own workloads, protocols and changes.",
      "Name its features and actions instead, such as --swarm locks,migrate.",
    );
  oneOf("--mix with --swarm", SWARM_MIXES, flags.mix);
  const swarm =
    flags.swarm === true
      ? undefined
      : flags.swarm.split(",").map((name) => oneOf("--swarm", INGREDIENTS, name)!);
  if (swarm?.some((name) => name in FEATURES) === false)
    throw usage("--swarm needs a feature.", `There are: ${Object.keys(FEATURES).join(", ")}.`);
  if ((chosen.nodes ?? Infinity) < (swarm?.includes("pins") === false ? 3 : 4))
    throw usage("--swarm needs 3 nodes, and 4 if it may have pins.", "Leave --nodes out.");
  return (seed) => withDrawnLink(swarmOfSeed(seed, { ...chosen, ...defined({ swarm }) }));
}

async function run(flags: SimFlags, context: CliContext): Promise<void> {
  const chosen = chosenFrom(flags);
  const optionsOf = drawingOf(flags, chosen);
  const seed = wholeOf("--seed", flags.seed, 0, Number.MAX_SAFE_INTEGER);
  const range = rangeOf(flags.seeds);
  const minutes = numberOf("--minutes", flags.minutes, { least: 0.01, most: 100_000, whole: false });
  const jobs = wholeOf("--jobs", flags.jobs, 1, 256) ?? availableParallelism();
  if ([seed, range, minutes].filter((given) => given !== undefined).length > 1)
    throw usage("--seed, --seeds and --minutes exclude each other.", "Give one of them.");
  if (flags.every !== undefined) {
    await runEvery(momentOf("--every", flags.every), seed ?? 1, jobs, chosen, flags, context);
    return;
  }
  if (seed !== undefined) {
    await runOne(optionsOf(seed), flags, context);
    return;
  }
  const first = range?.from ?? Math.floor(Math.random() * 1e9);
  const last = range?.to ?? Infinity;
  const deadline = range === undefined ? Date.now() + (minutes ?? DEFAULT_MINUTES) * 60_000 : Infinity;
  if (flags.json !== true) context.stdout.write(`seeds from ${first} on, ${jobs} side by side\n`);

  const total = new Totals();
  const failed = await SimulationPool.run(jobs, {
    next: (index) => (first + index <= last && Date.now() < deadline ? optionsOf(first + index) : null),
    done(report) {
      total.add(report);
      if (flags.json === true) context.stdout.write(`${JSON.stringify(report)}\n`);
      else if (total.runs % 20 === 0 || report.problems.length > 0)
        context.stdout.write(`${total.line()}${report.problems.length > 0 ? "  FAILED" : ""}\n`);
      return report.problems.length === 0;
    },
  });
  if (flags.json !== true) context.stdout.write(`${total.line()}\n`);
  if (flags.json !== true && flags.swarm !== undefined)
    context.stdout.write(describePairs(total.pairs, context.style));
  if (total.acknowledged === 0)
    throw new CliError("Nothing was checked: no operation was acknowledged.", "Give it more time or seeds.");
  if (failed !== null) await fail(failed, flags, context);
}

/** One seed with a crash at each such moment in turn, until there are no more. */
async function runEvery(
  moment: CrashMoment,
  seed: number,
  jobs: number,
  chosen: Chosen,
  flags: SimFlags,
  context: CliContext,
): Promise<void> {
  const total = new Totals();
  let moments = 0;
  let isOver = false;
  const failed = await SimulationPool.run(jobs, {
    next: (index) => (isOver ? null : withDrawnLink(optionsOfMoment(seed, moment, index + 1, chosen))),
    done(report) {
      total.add(report);
      if (momentCame(report)) moments++;
      else isOver = true;
      if (flags.json === true) context.stdout.write(`${JSON.stringify(report)}\n`);
      else if (total.runs % 50 === 0) context.stdout.write(`${total.line()}\n`);
      return report.problems.length === 0;
    },
  });
  if (flags.json !== true)
    context.stdout.write(
      `${total.line()}\nseed ${seed}: a crash at each of ${moments} moments (${moment})\n`,
    );
  if (failed !== null) await fail(failed, flags, context);
  if (moments === 0) throw new CliError(`There was no ${moment} to crash at.`, "Give it more --seconds.");
}

/** One seed, in this thread. */
async function runOne(options: SimulationOptions, flags: SimFlags, context: CliContext): Promise<void> {
  const total = new Totals();
  const { report, result } = await runSeed(options, runSimulation);
  total.add(report);
  if (flags.json === true) context.stdout.write(`${JSON.stringify({ ...report, history: result.events })}\n`);
  else {
    const { seed, workload, mix, nodes, clients, duration } = options;
    context.stdout.write(
      [
        `seed ${seed}: ${options.swarm?.join(", ") ?? options.application ?? workload}, mix ${mix}, ${plural(nodes, "node")}, ${plural(clients, "client")}, ` +
          `${duration / 1000} s under faults`,
        ...(result.knobs.length === 0 ? [] : [`knobs: ${result.knobs.join(", ")}`]),
        ...result.strikes.map(({ number, text }) => `  #${number} ${text}`),
        ...(result.actions ?? []).map((action) => `  ${action}`),
        ...(result.pairs === undefined ? [] : [`met: ${result.pairs.join(" ")}`]),
        total.line(),
        `event hash ${result.hash}`,
        "",
      ].join("\n"),
    );
  }
  if (report.problems.length > 0) await fail(report, flags, context);
  if (report.acknowledged === 0)
    throw new CliError("Nothing was checked: no operation was acknowledged.", "Give it more --seconds.");
}

async function fail(report: Report, flags: SimFlags, context: CliContext): Promise<never> {
  if (flags.json !== true) {
    const tell = (line: string): void => context.stdout.write(`${line}\n`);
    await explainFailure(report, {
      shrink: flags.shrink,
      width: context.stdout.isTTY ? context.stdout.columns : 160,
      tell,
    });
  }
  throw new CliError(
    `Seed ${report.options.seed} failed.`,
    "The command above plays it again; src/sim/README.md in the repository says how to read it.",
    EXIT.failed,
  );
}

class Totals {
  readonly pairs = new PairCounts();
  runs = 0;
  acknowledged = 0;
  #repeated = 0;
  #strikes = 0;
  #events = 0;
  #virtual = 0;
  readonly #started = performance.now();

  add(report: Report): void {
    this.runs++;
    this.pairs.add(report.pairs ?? []);
    this.acknowledged += report.acknowledged;
    if (report.repeated) this.#repeated++;
    this.#strikes += report.strikes;
    this.#events += report.events;
    this.#virtual += report.virtualMilliseconds / 1000;
  }

  line(): string {
    const seconds = (performance.now() - this.#started) / 1000;
    const each = (count: number): string => Math.round(count / Math.max(seconds, 0.001)).toLocaleString("en");
    return (
      `${plural(this.runs, "history")} (${this.#repeated} twice), ` +
      `${this.acknowledged.toLocaleString("en")} operations, ` +
      `${plural(this.#strikes, "strike")}; ${each(this.#events)} events/s, ${each(this.#virtual)} simulated s/s`
    );
  }
}

function listing(style: Style): string {
  const section = (title: string, columns: readonly string[], rows: readonly (readonly string[])[]): string =>
    `${style.bold(title)}\n${table(columns, rows, style)}`;
  const named = (title: string, names: Readonly<Record<string, { readonly meaning: string }>>): string =>
    section(
      title,
      ["name", "meaning"],
      Object.entries(names).map(([name, { meaning }]) => [name, meaning]),
    );
  const faults = FAULT_NAMES.map((name) => {
    const { area, lasts, amount, meaning } = FAULTS[name];
    const size = amount.unit === "" ? "" : `${amount.from} to ${amount.to} ${amount.unit}`;
    return [name, area, lasts.to === 0 ? "" : `${lasts.from} to ${lasts.to} ms`, size, meaning];
  });
  return [
    named("Workloads", { ...WORKLOADS, ...APPLICATIONS }),
    named("Features and actions of swarms", { ...FEATURES, ...ACTIONS }),
    named("Mixes of faults", MIXES),
    section("Faults", ["name", "area", "lasts", "amount", "meaning"], faults),
    named("Knobs", KNOBS),
  ].join("\n");
}

/** Shows in how many swarms each pair of features and actions has met. */
function describePairs(counts: PairCounts, style: Style): string {
  const columns = INGREDIENTS.slice(0, -1);
  const rows = INGREDIENTS.slice(1).map((one, row) => [
    one,
    ...columns.map((other, column) => (column > row ? "" : String(counts.of(one, other) || "-"))),
  ]);
  const missing = counts.missing().length;
  const summary = missing === 0 ? "Every pair has met." : `Not met (-): ${plural(missing, "pair")}.`;
  return `\n${table(["met", ...columns.map((name) => name.slice(0, 5))], rows, style)}${summary}\n`;
}
