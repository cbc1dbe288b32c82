/** Runs a solution seed after seed, and tells a failure with the shortest history found that shows one. */
import { antiEntropy } from "../judges/anti-entropy.ts";
import { broadcast } from "../judges/broadcast.ts";
import { chain } from "../judges/chain.ts";
import { counter } from "../judges/counter.ts";
import { election } from "../judges/election.ts";
import { lease } from "../judges/lease.ts";
import { paxos } from "../judges/paxos.ts";
import { primaryBackup } from "../judges/primary-backup.ts";
import { raftLog } from "../judges/raft-log.ts";
import { register } from "../judges/register.ts";
import { set } from "../judges/set.ts";
import { stateMachine } from "../judges/state-machine.ts";
import { twoPhaseCommit } from "../judges/two-phase-commit.ts";
import { Cluster, type Exercise } from "./cluster.ts";
import { drawPlan } from "./draw.ts";
import { LimitError } from "./limits.ts";
import type { Item, Plan } from "./plan.ts";
import { builtInProperties, type Program } from "./program.ts";
import { shrink } from "./shrink.ts";
import { type Line, Violation } from "./timeline.ts";

const EXERCISES: Readonly<Record<string, Exercise>> = {
  counter,
  "primary-backup": primaryBackup,
  election,
  "raft-log": raftLog,
  paxos,
  chain,
  "anti-entropy": antiEntropy,
  set,
  register,
  "two-phase-commit": twoPhaseCommit,
  lease,
  broadcast,
  "state-machine": stateMachine,
};

export const NAMES: readonly string[] = Object.keys(EXERCISES);

interface Options {
  /** By default, those of all runs of the exercise. */
  readonly seeds?: readonly number[] | undefined;
  /** Shows every message and timer. */
  readonly messages?: boolean | undefined;
}

interface Run {
  readonly plan: Plan;
  readonly lines: readonly Line[];
  readonly violation: Violation | null;
}

const MAX_LINES = 80;
/** So many failing runs are shrunk, and the shortest is told. */
const MAX_FAILURES = 8;
/** Shrinking a run ends when its attempts have cost this much. */
const MAX_SHRINKING = 300_000;

const seedsOf = (name: string): number[] =>
  Array.from({ length: EXERCISES[name]!.runs }, (_, index) => index + 1);

export function* failuresOf(
  name: string,
  program: Program,
  seeds: readonly number[] = seedsOf(name),
): Generator<Run, undefined> {
  for (const seed of seeds) {
    const result = run(name, program, drawPlan(EXERCISES[name]!, seed));
    if (result.violation !== null) yield result;
  }
}

/** A basic mistake also fails the plans that target subtler ones, so only the first rank that fails can name it. */
function* mostBasicFailuresOf(
  name: string,
  program: Program,
  seeds: readonly number[],
): Generator<Run, undefined> {
  const ranks = seeds.map((seed) => {
    const { target, scenario } = drawPlan(EXERCISES[name]!, seed);
    return target?.rank ?? scenario ?? Infinity;
  });
  for (const rank of [...new Set(ranks)].sort((a, b) => a - b)) {
    const failures = failuresOf(
      name,
      program,
      seeds.filter((_, at) => ranks[at] === rank),
    );
    const first = failures.next().value;
    if (first === undefined) continue;
    yield first;
    return yield* failures;
  }
  return undefined;
}

export function verdictOn(
  name: string,
  program: Program,
  options: Options = {},
): { ok: boolean; text: string } {
  const { seeds = seedsOf(name), messages = false } = options;
  const failures: Run[] = [];
  const builtIn = new Set(builtInProperties());
  for (const failure of mostBasicFailuresOf(name, program, seeds))
    if (failures.push(shrunk(name, program, failure)) === MAX_FAILURES || costOf(failure) > MAX_SHRINKING)
      break;
  const shared = builtInProperties().find((property) => !builtIn.has(property));
  if (shared !== undefined) return { ok: false, text: `Not yet: the nodes share a variable, ${shared}.` };
  if (failures.length === 0) return { ok: true, text: acceptance(EXERCISES[name]!, seeds) };
  const { plan, lines, violation } = failures.reduce((a, b) => (lengthOf(b) < lengthOf(a) ? b : a));
  const { message, explanation } = violation!;
  const size = plan.nodes.length === 1 ? "one node" : `${plan.nodes.length} nodes`;
  const text = [
    `Not yet: ${message}.`,
    "",
    `The shortest history found, from seed ${plan.seed}, on ${size}:`,
    ...(messages ? lines.map(format) : abridge(lines)),
    ...(explanation.length > 0 ? ["", ...explanation] : []),
    "",
    `To see every message: npm run exercise ${name} -- --seed ${plan.seed} --messages`,
  ];
  return { ok: false, text: text.join("\n") };
}

function run(name: string, program: Program, plan: Plan): Run {
  const exercise = EXERCISES[name]!;
  const cluster = new Cluster(program, plan, exercise);
  const { lines } = cluster.timeline;
  try {
    exercise.judge(cluster);
    return { plan, lines, violation: null };
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    cluster.timeline.showCause();
    // An error of the program itself has nothing to do with the situation.
    const explanation =
      error.cause === undefined ? [...cluster.hint, ...error.explanation] : error.explanation;
    return { plan, lines, violation: new Violation(error.message, explanation, { cause: error.cause }) };
  }
}

/** In lines. Each request can also copy a state that has all earlier ones. A limit is too slow to reach again. */
const costOf = ({ lines, plan, violation }: Run): number =>
  violation?.cause instanceof LimitError ? Infinity : lines.length + plan.items.length ** 2 / 8;

const lengthOf = ({ lines }: Run): number => lines.filter(({ isDetail }) => !isDetail).length;

function shrunk(name: string, program: Program, failure: Run): Run {
  let shortest = failure;
  let spent = costOf(failure);
  // Fewer faults can make a longer history. The first pass goes through those, and the second tidies its best find.
  for (const mayGrow of [true, false])
    shrink(shortest.plan, (plan) => {
      if (spent > MAX_SHRINKING) return false;
      const result = run(name, program, plan);
      spent += costOf(result);
      if (result.violation === null) return false;
      if (lengthOf(result) <= lengthOf(shortest)) shortest = result;
      return mayGrow || shortest === result;
    });
  return shortest;
}

const FAULTS: Readonly<Record<Exclude<Item["kind"], "request">, string>> = {
  lose: "lost messages",
  delay: "late messages",
  hold: "late messages",
  exchange: "messages out of order",
  duplicate: "duplicates",
  replay: "duplicates",
  partition: "partitions",
  turn: "partitions",
  crash: "crashes",
  failover: "leaders cut off",
  change: "changes of the view",
  jump: "clocks that jump",
};

/** Names only what the plans of these seeds have. */
function acceptance(exercise: Exercise, seeds: readonly number[]): string {
  const items = seeds.flatMap((seed) => drawPlan(exercise, seed).items);
  const faults = Object.entries(FAULTS).filter(([kind]) => items.some((item) => item.kind === kind));
  const longest = items.reduce(
    (max, item) => ("lasts" in item && item.lasts < Infinity ? Math.max(max, item.lasts) : max),
    0,
  );
  const tried = [...new Set(faults.map(([, words]) => words))].join(", ");
  return [
    seeds.length < exercise.runs
      ? `No mistake in ${seeds.length} of the ${exercise.runs} runs that a verdict needs.`
      : `Right in ${seeds.length} runs: ${exercise.promise}.`,
    ...(tried === "" ? [] : [`Tried, for up to ${Math.round(longest / 100) / 10} s: ${tried}.`]),
    "That is evidence, and no proof.",
  ].join("\n");
}

const format = ({ time, text }: Line): string => `${String(time).padStart(7)} ms  ${text()}`;

/** Leaves out what went as it should, what repeats an earlier line, and the middle of a long history but its faults. */
function abridge(all: readonly Line[]): string[] {
  const seen = new Set<string>();
  const isRepeated = (text: string): boolean => {
    // After a restart, the same message can have another effect.
    if (text.endsWith("starts again")) seen.clear();
    const message = text.replace(/\d+ ms/, "");
    return text.includes("→") && seen.size === seen.add(message).size;
  };
  const lines = all.filter(({ text, isDetail, isCause }) => !isDetail && (!isRepeated(text()) || isCause));
  const isShown = (at: number): boolean =>
    at < MAX_LINES / 2 || at >= lines.length - MAX_LINES / 2 || lines[at]!.isFault === true;
  let omitted = 0;
  return lines.flatMap((line, at) => {
    omitted = isShown(at) ? 0 : omitted + 1;
    if (omitted === 0)
      return [format(line).replace(line.isCause ? /^(.{199}).{2,}$/ : /^(.{119}).{2,}$/, "$1…")];
    return isShown(at + 1) ? [`            … ${omitted} more …`] : [];
  });
}
