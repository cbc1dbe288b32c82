import { describe, expect, test } from "vitest";
import { CHAOS_FAULTS, CHAOS_FAULT_NAMES, type ChaosFault, strikesAlone } from "./faults.ts";
import {
  BETWEEN_WIPES_MS,
  drawChaosSchedule,
  minorityOf,
  type ChaosStrike,
  unscheduledFaults,
} from "./schedule.ts";

const SEEDS = Array.from({ length: 100 }, (_, seed) => seed);

const draw = (seed: number, nodes = 3, faults: readonly ChaosFault[] = CHAOS_FAULT_NAMES) =>
  drawChaosSchedule(seed, { faults, nodes, duration: 90_000 });

const endOf = ({ at, lasts, fault }: ChaosStrike): number => at + lasts + CHAOS_FAULTS[fault].recovery;

/** The strikes that are at work, recovery included, when this one begins; this one too. */
const togetherWith = (strike: ChaosStrike, schedule: readonly ChaosStrike[]): readonly ChaosStrike[] =>
  schedule.filter((other) => other.at <= strike.at && endOf(other) > strike.at);

describe("a schedule of faults", () => {
  test("is determined by its seed", () => {
    expect(draw(7)).toEqual(draw(7));
    expect(draw(7)).not.toEqual(draw(8));
  });

  test.each([3, 4, 5, 9])("never hurts more than a minority of %i nodes, nor one node twice", (nodes) => {
    for (const seed of SEEDS) {
      const schedule = draw(seed, nodes);
      for (const strike of schedule) {
        const together = togetherWith(strike, schedule);
        expect(together.length).toBeLessThanOrEqual(minorityOf(nodes));
        expect(new Set(together.map(({ node }) => node)).size).toBe(together.length);
      }
    }
  });

  test("has no other fault beside a wipe, a long cut or a blackout, and wipes long after the last time", () => {
    for (const seed of SEEDS) {
      const schedule = draw(seed, 5);
      for (const alone of schedule.filter(({ fault }) => strikesAlone(fault))) {
        const others = schedule.filter((other) => other !== alone);
        expect(others.filter((other) => other.at < endOf(alone) && endOf(other) > alone.at)).toEqual([]);
      }
      const wipes = schedule.filter(({ fault }) => fault === "wipe");
      for (const [i, wipe] of wipes.entries())
        expect(wipe.at - (wipes[i - 1]?.at ?? -Infinity)).toBeGreaterThanOrEqual(BETWEEN_WIPES_MS);
    }
  });

  test("has every fault and every node in it, within its time", () => {
    for (const seed of SEEDS) {
      const schedule = drawChaosSchedule(seed, { faults: CHAOS_FAULT_NAMES, nodes: 3, duration: 120_000 });
      expect(new Set(schedule.map(({ fault }) => fault))).toEqual(new Set(CHAOS_FAULT_NAMES));
      expect(schedule.every(({ at, node }) => at < 120_000 && node >= 1 && node <= 3)).toBe(true);
      expect(schedule.length).toBeGreaterThan(5);
    }
  });

  test.each([1000, 3500, 30_000])(
    "of %i ms names each fault that it lacks, and a duration that has all",
    (duration) => {
      for (const seed of SEEDS.slice(0, 20)) {
        const options = { faults: CHAOS_FAULT_NAMES, nodes: 3 + (seed % 3), duration };
        const within = (ms: number) =>
          new Set(drawChaosSchedule(seed, { ...options, duration: ms }).map(({ fault }) => fault));
        const { faults, secondsForAll } = unscheduledFaults(seed, options);
        expect([...within(duration), ...faults].sort()).toEqual(CHAOS_FAULT_NAMES.toSorted());
        expect(within(secondsForAll * 1000)).toEqual(new Set(CHAOS_FAULT_NAMES));
      }
    },
  );

  test("goes on when the only fault has to wait", () => {
    const times = draw(1, 3, ["wipe"]).map(({ at }) => at);
    expect(times.length).toBe(5);
  });

  test("is empty without faults, and for two nodes, since neither may fail", () => {
    expect(draw(1, 3, [])).toEqual([]);
    expect(draw(1, 2)).toEqual([]);
  });
});
