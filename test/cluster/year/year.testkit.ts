/** The calendar of the year: what happens between two leaps of the clocks, and when everything is counted. */
import type { Counts } from "./counts.testkit.ts";
import type { Deployment } from "./deployment.testkit.ts";

const YEAR_MS = 365 * 86_400_000;
/** Deploys mostly wait, and those that overlap also prune at the same time. */
const DEPLOYS_AT_ONCE = 3;

/** How often each routine runs in the whole year. Each leap of the clocks is followed by a restore drill. */
export interface Calendar {
  readonly leaps: number;
  readonly backups: number;
  readonly deploys: number;
  readonly replacedNodes: number;
  readonly certificates: number;
  /** Of each kind of load. */
  readonly rounds: number;
}

interface HalfYear {
  readonly counts: Counts;
  readonly failedDrills: readonly string[];
}

export async function liveHalfYear(
  deployment: Deployment,
  calendar: Calendar,
  half: 0 | 1,
): Promise<HalfYear> {
  const { leaps } = calendar;
  const kinds = await deployment.ask<string[]>("users", "kinds");
  let writtenBefore = 0;
  const failedDrills: string[] = [];
  for (let period = (half * leaps) / 2; period < ((half + 1) * leaps) / 2; period++) {
    /** Runs this period's share of a routine. */
    const repeat = async (
      routine: keyof Calendar,
      run: () => Promise<unknown>,
      atOnce = 1,
    ): Promise<void> => {
      const before = (index: number): number => Math.ceil((calendar[routine] * index) / leaps);
      let left = before(period + 1) - before(period);
      const work = async (): Promise<void> => {
        while (left-- > 0) await run();
      };
      await Promise.all(Array.from({ length: atOnce }, work));
    };
    await repeat("certificates", () => deployment.issueCertificates());
    // Under load, a replacement takes several times as long.
    await repeat("replacedNodes", () => deployment.replaceNode());
    writtenBefore = await deployment.ask<number>("n1", "written");
    await deployment.leap(Math.round(YEAR_MS / leaps));
    // A command gives a node three seconds to greet it, which the load's burst can exceed on a busy machine.
    if (!(await deployment.restoreDrill(`drill-${period}`))) failedDrills.push(`drill-${period}`);
    await repeat("backups", () => deployment.backUp());
    await Promise.all([
      repeat(
        "deploys",
        () => deployment.ask("users", "deploy", Math.round(YEAR_MS * (1 - 1.5 / leaps))),
        DEPLOYS_AT_ONCE,
      ),
      ...kinds.map((kind) => repeat("rounds", () => deployment.ask("users", "churn", kind))),
    ]);
  }
  // Only the last period counts, since a new node also writes its reserve of disk space.
  const written = (await deployment.ask<number>("n1", "written")) - writtenBefore;
  const counts = {
    ...(await deployment.count()),
    "n1 bytes written for each round": Math.round((leaps * written) / calendar.rounds),
  };
  return { counts, failedDrills };
}
