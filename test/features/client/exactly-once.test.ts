/**
 * Exactly once, on real processes: the typed client behind proxies that hold up, swallow and cut, while leaders are
 * killed with -9. `npm run exactly-once -- 100000` does more of it and says how long it took.
 */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { extent } from "../../extent.ts";
import { type IncrementReport, RoughCluster, sum } from "./increments.testkit.ts";

const asked = Number(process.env["EXACTLY_ONCE_INCREMENTS"] ?? 0);
const INCREMENTS = asked || extent({ gate: 2_000, soak: 10_000 });
const KILLS = Math.ceil(INCREMENTS / 4_000);
const REPEATED_INCREMENTS = Math.min(INCREMENTS, 2_000);
/** A run of a size that was asked for may take any time. */
const OPTIONS = asked > 0 ? { timeout: 0 } : {};

let cluster: RoughCluster;
beforeAll(async () => {
  cluster = await RoughCluster.start(1, asked > 0 || extent({ gate: false, soak: true }));
});
afterAll(() => cluster.end());

function tell(what: string, { values, seconds, kills, cuts, swallowed }: IncrementReport): void {
  if (asked === 0) return;
  console.log(
    `${what}: ${sum(values)} counted in ${seconds.toFixed(1)} s, ${kills} leaders killed, ${cuts} connections cut, ` +
      `${swallowed} of them after replies had been swallowed`,
  );
}

describe("increments through faulty proxies while leaders are killed", () => {
  test("exactly-once: the total equals the calls, and each has a distinct reply", OPTIONS, async () => {
    const options = {
      name: "exact",
      delivery: "exactly-once",
      increments: INCREMENTS,
      kills: KILLS,
    } as const;
    const report = await cluster.increment(options);
    tell(`${INCREMENTS} increments, exactly-once`, report);
    expect(report.errors).toEqual([]);
    expect(sum(report.values)).toBe(INCREMENTS);
    for (const [key, answers] of report.answers) {
      const each = Array.from({ length: report.values.get(key)! }, (_, i) => i + 1);
      expect([...answers].sort((a, b) => a - b)).toEqual(each);
    }
    expect(report.cuts).toBeGreaterThan(KILLS);
  });

  test("at-least-once: the total is too high, and no call is reported as failed", OPTIONS, async () => {
    const increments = REPEATED_INCREMENTS;
    const options = { name: "repeated", delivery: "at-least-once", increments, kills: 1 } as const;
    const report = await cluster.increment(options);
    tell(`${increments} increments, at-least-once`, report);
    expect(report.errors).toEqual([]);
    expect(sum(report.values)).toBeGreaterThan(increments);
  });
});
