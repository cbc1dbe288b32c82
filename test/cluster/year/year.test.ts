/** What a process stores and does follows its live data and its load, and never its age. */
import { expect, onTestFinished, test } from "vitest";
import { freeNodePorts } from "../../../src/cli/shared/launch/free-ports.ts";
import { extent } from "../../extent.ts";
import { missing } from "../../requirements.ts";
import { grown } from "./counts.testkit.ts";
import { Deployment } from "./deployment.testkit.ts";
import { type Calendar, liveHalfYear } from "./year.testkit.ts";

const CALENDAR = extent<Calendar>({
  gate: { leaps: 2, backups: 4, deploys: 54, replacedNodes: 1, certificates: 1, rounds: 8 },
  soak: { leaps: 12, backups: 365, deploys: 1000, replacedNodes: 50, certificates: 4, rounds: 240 },
});

/** The whole year starts fifty nodes and a thousand servers, one after the other. Each of its steps has the usual limit. */
const timeout = 3_600_000;

// The counts of descriptors and written bytes come from /proc.
test.skipIf(missing("Linux", process.platform !== "linux"))(
  "nothing grows in the second half of a year",
  { timeout },
  async () => {
    const deployment = new Deployment(await freeNodePorts(4));
    onTestFinished(() => deployment.end());
    await deployment.start();

    const first = await liveHalfYear(deployment, CALENDAR, 0);
    const second = await liveHalfYear(deployment, CALENDAR, 1);

    expect.soft(grown(first.counts, second.counts, CALENDAR.rounds)).toEqual([]);
    expect
      .soft([...first.failedDrills, ...second.failedDrills], "restores that skip too few fencing tokens")
      .toEqual([]);
    expect(await deployment.ask("users", "votes", "lunch"), "one call of each release").toBe(
      CALENDAR.deploys,
    );
    await expect
      .poll(() => deployment.ask("users", "votes", "late"), { message: "the timer of an early release" })
      .toBe(1);
  },
);
