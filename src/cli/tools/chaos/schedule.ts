/**
 * Draws the fault schedule (which fault, node and time) from the seed before the run. A seed repeats the
 * schedule, but not the processes' behaviour.
 */
import { invariant } from "../../../core/assert.ts";
import { SimulatedRandom } from "../../../sim/simulated-random.ts";
import { CHAOS_FAULTS, type ChaosFault, strikesAlone } from "./faults.ts";

export interface ChaosStrike {
  /** Milliseconds after clients have begun. */
  readonly at: number;
  readonly fault: ChaosFault;
  /** Which node, from 1. */
  readonly node: number;
  /** Milliseconds. */
  readonly lasts: number;
  /** In [0, 1): which kind of partition, how much delay. */
  readonly variant: number;
}

export interface ChaosScheduleOptions {
  readonly faults: readonly ChaosFault[];
  readonly nodes: number;
  /** Milliseconds within which faults strike. */
  readonly duration: number;
}

const FIRST_MS = 1000;
const MIN_BETWEEN_MS = 300;
const MEAN_BETWEEN_MS = 1500;
/** A short run has short faults, so that several have room in it. */
const MAX_FAULT_SHARE = 1 / 10;
/** A node that lost everything has to be whole again before another one loses everything. */
export const BETWEEN_WIPES_MS = 20_000;

/** How many nodes may be hurt at a time, so that a majority works. */
export const minorityOf = (nodes: number): number => Math.floor((nodes - 1) / 2);

interface Hurt {
  readonly node: number;
  readonly until: number;
  readonly fault: ChaosFault;
}

/**
 * Except in a blackout, at most a minority is affected at any time, recovery included. Wipes are at least 20
 * s apart. Every fault occurs once before any occurs twice, as far as time allows.
 */
export function drawChaosSchedule(
  seed: number,
  { faults, nodes, duration }: ChaosScheduleOptions,
): readonly ChaosStrike[] {
  const random = new SimulatedRandom(seed).fork("chaos");
  const strikes: ChaosStrike[] = [];
  let hurt: readonly Hurt[] = [];
  let round: ChaosFault[] = [];
  let lastWipe = -Infinity;
  if (faults.length === 0 || minorityOf(nodes) === 0) return strikes;

  for (let at = FIRST_MS; at < duration;) {
    hurt = hurt.filter(({ until }) => until > at);
    if (hurt.length >= minorityOf(nodes) || hurt.some(({ fault }) => strikesAlone(fault))) {
      at = Math.min(...hurt.map(({ until }) => until));
      continue;
    }
    if (round.length === 0) round = random.shuffle(faults);
    const index = round.findIndex(
      (fault) =>
        (!strikesAlone(fault) || hurt.length === 0) &&
        (fault !== "wipe" || at >= lastWipe + BETWEEN_WIPES_MS),
    );
    if (index < 0) {
      // What is left of this round has to wait. While a wipe waits for its time, other faults go first.
      const others = faults.filter((fault) => fault !== "wipe");
      const wipeAt = round.every((fault) => fault === "wipe") ? lastWipe + BETWEEN_WIPES_MS : at;
      if (others.length > 0 && at < wipeAt) round.push(...random.shuffle(others));
      else at = Math.max(wipeAt, ...hurt.map(({ until }) => until));
      continue;
    }
    const [fault] = round.splice(index, 1) as [ChaosFault];
    const whole = Array.from({ length: nodes }, (_, i) => i + 1).filter(
      (node) => !hurt.some((one) => one.node === node),
    );
    const { lasts: range, recovery } = CHAOS_FAULTS[fault];
    const node = random.pick(whole);
    const longest = Math.max(range.from, Math.min(range.to, duration * MAX_FAULT_SHARE));
    const lasts = random.between(range.from, longest);
    strikes.push({ at, fault, node, lasts, variant: random.next() });
    if (fault === "wipe") lastWipe = at;
    hurt = [...hurt, { node, until: at + lasts + recovery, fault }];
    at += MIN_BETWEEN_MS - Math.log(1 - random.next()) * (MEAN_BETWEEN_MS - MIN_BETWEEN_MS);
  }
  return strikes;
}

/** The faults for which the schedule has no room, and a longer duration, in whole seconds, that has room for all. */
export function unscheduledFaults(
  seed: number,
  options: ChaosScheduleOptions,
): { readonly faults: readonly ChaosFault[]; readonly secondsForAll: number } {
  invariant(minorityOf(options.nodes) > 0, "a node may fail, or no duration would be long enough");
  const missingWithin = (duration: number): readonly ChaosFault[] => {
    const schedule = drawChaosSchedule(seed, { ...options, duration });
    return options.faults.filter((fault) => !schedule.some((strike) => strike.fault === fault));
  };
  let seconds = Math.ceil(options.duration / 1000);
  while (missingWithin(seconds * 1000).length > 0) seconds++;
  return { faults: missingWithin(options.duration), secondsForAll: seconds };
}
