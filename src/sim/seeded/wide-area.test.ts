/** Whole clusters whose round trips change while leaders are cut off, paused and restarted. */
import { test } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import { drawSchedule, type Strike } from "../faults/schedule.ts";
import { SimulatedRandom } from "../simulated-random.ts";
import { check, raftOptions } from "./seeded.testkit.ts";

const DURATION_MS = 20_000;
const SLOW_EVERY_MS = 7000;

/** Slow periods that outlast their measurement, so that leases grow and shrink amid the other faults. */
function scheduleOf(seed: number): readonly Strike[] {
  const random = new SimulatedRandom(seed).fork("wide area");
  const faults = [
    "isolate",
    "one-way",
    "pause",
    "crash",
    "power-off",
    "move-leaders",
    "clock-drift",
  ] as const;
  const strikes = [...drawSchedule(random, { faults, interval: 1500, duration: DURATION_MS })];
  for (let at = 0; at < DURATION_MS; at += SLOW_EVERY_MS) {
    const [lasts, amount] = [random.between(4000, SLOW_EVERY_MS), random.between(60, 300)];
    strikes.push({ at, fault: "slow", target: 0, lasts, amount });
  }
  return strikes.sort((a, b) => a.at - b.at);
}

const cases = (["raft", "primary", "chain", "active"] as const).flatMap((replication, at) =>
  seeds(extent({ gate: 1, soak: 4 }), 10 * at + 1).map((seed) => ({ replication, seed })),
);

test.each(cases)(
  "$replication stays linearizable while round trips change: seed $seed",
  ({ replication, seed }) => {
    const cluster = { network: { delayMin: 15, delayMax: 20 } };
    check(
      raftOptions(seed, {
        replication,
        mix: "calm",
        duration: DURATION_MS,
        schedule: scheduleOf(seed),
        cluster,
      }),
    );
  },
);
