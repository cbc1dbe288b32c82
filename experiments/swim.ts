/** Measures how soon SWIM detects a crash, how often wrongly, and with how many messages. */
import { PLAIN_SWIM } from "../src/protocols/swim/options.ts";
import type { Rendered, Say } from "./experiment.ts";
import { quantile, sample } from "./statistics.ts";
import {
  declarationTimes,
  detectionTimes,
  expectedDetection,
  expectedInGroup,
  falsePositives,
  measureLoad,
} from "./swim-runs.ts";
import type { FalsePositives } from "./swim-runs.ts";
import { swimPlot } from "./swim-plot.ts";
import { labelledTable } from "./table.ts";

const SEED = "swim";
/** Pairs of group size and the fraction of members that survive the crash. */
const DETECTION = [
  [3, 1],
  [10, 1],
  [100, 1],
  [100, 0.9],
  [100, 0.5],
  // Half of them crash in one run: one run is enough.
  [1000, 0.5],
] as const;
const SLOW = [1, 4, 8, 16] as const;
const SLOW_MEMBERS = 64;
const LOADS = [
  [3, 60],
  [10, 60],
  [100, 60],
  [1000, 30],
] as const;

/** `scale` reduces the number of trials, for tests; below 1 the longest measurements are skipped. */
export function measure(say: Say, scale = 1) {
  const trials = (full: number) => Math.max(1, Math.round(full * scale));
  say("time to first detection");
  const detection = DETECTION.filter(([members]) => scale >= 1 || members <= 10).map(([members, healthy]) => {
    const seed = `${SEED}/detection/${members}/${healthy}`;
    const times = detectionTimes(seed, members, healthy, true, trials(500));
    return { members, healthy, periods: times.mean, p99: quantile(times, 0.99) };
  });
  say("false positives");
  const runs = trials(5);
  const slow = SLOW.slice(0, scale >= 1 ? SLOW.length : 1).map((slow) => {
    const sum = (plain: boolean) => {
      const found = Array.from({ length: runs }, (_, run) =>
        falsePositives(`${SEED}/slow/${slow}/${run}`, SLOW_MEMBERS, slow, plain),
      );
      const mean = (of: (one: FalsePositives) => number) => sample(found.map(of)).mean;
      return [mean((one) => one.aboutHealthy), mean((one) => one.victims), mean((one) => one.total)];
    };
    return { slow, plain: sum(true), lifeguard: sum(false) };
  });
  const declared = [true, false].map((plain) => {
    const times = declarationTimes(`${SEED}/declared`, SLOW_MEMBERS, plain, trials(100));
    return { plain, median: quantile(times, 0.5), p99: quantile(times, 0.99) };
  });
  say("load");
  const loads = LOADS.filter(([members]) => scale >= 1 || members <= 10).map(([members, periods]) =>
    measureLoad(`${SEED}/load`, members, periods),
  );
  return { detection, slow, declared, loads };
}

export function render(results: ReturnType<typeof measure>): Rendered {
  return { page: page(results), plot: swimPlot(results.detection, results.loads) };
}

function page(results: ReturnType<typeof measure>): string {
  const detection = results.detection.map(({ members, healthy, periods, p99 }) => {
    const inGroup = expectedInGroup(members, healthy);
    const means = [expectedDetection(healthy), inGroup, periods, periods / inGroup];
    return [members, healthy, ...means.map((mean) => mean.toFixed(2)), p99];
  });
  const slow = results.slow.map(({ slow, plain, lifeguard }) => [
    slow,
    ...[...plain, ...lifeguard].map((mean) => mean.toFixed(1)),
  ]);
  const declared = results.declared.map(({ plain, median, p99 }) => [
    plain ? "SWIM" : "with Lifeguard",
    ...[median, p99].map((time) => `${time.toFixed(1)} s`),
  ]);
  const loads = results.loads.map((load) => [
    load.members,
    load.messages.toFixed(2),
    load.bytes.toFixed(0),
    load.messagesAfterCrash.toFixed(2),
    load.bytesAfterCrash.toFixed(0),
  ]);
  const off = Object.keys(PLAIN_SWIM)
    .map((name) => `\`${name}\``)
    .join(", ");
  return `# How soon a crash is noticed, how often wrongly, and at what cost

This experiment measures the failure detector behind \`kvorum members\`: how soon it detects a crash, how
often it declares a live member dead, and how many messages it sends. \`npm run experiments swim\` regenerates
this page.

\`src/protocols/swim\` runs on a virtual clock, and is compared with the analysis of Das, Gupta and Motivala ("SWIM",
DSN 2002). It runs with and without the Lifeguard extensions (Dadgar, Phillips and Currey, arXiv:1707.00788, 2017).

Messages take 1 ms, and none is lost. The protocol period is one second, and all options have their defaults.
Plain SWIM, labelled "SWIM" in the tables, turns off these options: ${off}. All randomness comes from the seed
\`${SEED}\`.

![Time to first detection, and messages, against the size of the group](swim.svg)

## Time to first detection, in periods

The table shows how many periods pass after a crash until a probe of the crashed member fails, under plain
SWIM. As in the paper's analysis, members begin their periods together and crash between two periods. The
period of the first failed probe counts in full.

The paper derives a mean of \`1/(1 - e^-q)\` periods, where q is the share of healthy members. That is the
limit for large groups. For n members of which c crash at once, the same reasoning gives
\`1/(1 - (1 - 1/(n - 1))^(n - c))\`, shown in the column "for this n". The ratio compares the measured mean
with that column. In the rows with q = 1, a single member crashes, so q is strictly \`(n - 1)/n\`.

${labelledTable(["members", "q", "published limit", "for this n", "measured", "ratio", "measured, 99%"], detection)}

The analysis assumes random targets. Kvorum probes in a randomized round-robin (section 4.3 of the paper), which is
sooner in the smallest groups.

## False positives while members are slow

In a group of ${SLOW_MEMBERS} members, some are slow for two minutes. A slow member sends and receives nothing
for 16.4 s. All its messages then pass within 4 ms, and the pattern repeats. Its clock keeps running, so it
sees all other members fall silent.

This follows the interval experiment of the Lifeguard paper, but with one set of parameters.

The table counts the times that a live member is declared dead, as the mean of 5 runs.

${labelledTable(
  [
    "slow members",
    "SWIM: about healthy members",
    "members concerned",
    "SWIM: all",
    "Lifeguard: about healthy members",
    "members concerned",
    "Lifeguard: all",
  ],
  slow,
)}

- **About healthy members** counts each time that a healthy member is told that another healthy member is
  dead.
- **Members concerned** counts the healthy members that any member, even a slow one, considered dead.
- **All** also includes declarations about the slow members, which look dead for 16 s at a time.

Lifeguard's cost is in the time from a real crash until the first member declares it, without slow members:

${labelledTable(["", "median", "99%"], declared)}

## Load

As the paper predicts, what a member sends per period does not depend on the size of the group. All kinds of
messages count, and a ping and its answer count as two.

${labelledTable(["members", "messages", "bytes", "messages after a crash", "bytes after a crash"], loads)}
`;
}
