/** Renders the election experiment's page as Markdown: tables of measurements and the text around them. */
import { statisticOf, type ElectionRuns } from "./election-runs.ts";
import type { ElectionSetting, Published } from "./election-settings.ts";
import { quantile, shareUpTo } from "./statistics.ts";
import { labelledTable } from "./table.ts";

export interface MeasuredSetting {
  readonly setting: ElectionSetting;
  readonly runs: ElectionRuns;
}

/** The time limit for variants on the local network, some of which never elect a leader. */
export const VARIANT_LIMIT_MS = 3000;

/** Null: the variant says nothing about that setting. */
export interface MeasuredVariant {
  readonly name: string;
  readonly narrowest: ElectionRuns | null;
  readonly narrow: ElectionRuns | null;
  readonly broad: ElectionRuns | null;
  readonly short: ElectionRuns | null;
  readonly oneFailed: ElectionRuns | null;
  readonly twoFailed: ElectionRuns | null;
}

export function electionPage(
  seed: string,
  settings: readonly MeasuredSetting[],
  variants: readonly MeasuredVariant[],
): string {
  const narrow = settings.find(({ setting }) => setting.name === "150-155 ms")!.runs.downtime;
  const percent = (limit: number) => `${Math.round(100 * shareUpTo(narrow, limit))}%`;
  return `# How long a group is without a leader

<!-- Written by \`npm run experiments\`. The text is in experiments/election-page.ts. -->

This page repeats the election experiment of the Raft paper (Ongaro and Ousterhout 2014, section 9.3, figure 16; Ongaro's thesis, section 9.4)
with Kvorum's Raft (\`src/protocols/raft\`, as it runs in production) on the simulator's virtual clock, beside the numbers that were
published. The thesis' simulated wide area is repeated too.

\`\`\`sh
npm run experiments elections     # one to six minutes; writes this page and its plot
\`\`\`

Time is virtual and all randomness comes from the seed \`${seed}\`: every digit below is the same on every machine, however slow.

${comparison(settings)}

Near enough: 5% for means and medians, 15% for tails. "Worst" is the longest of each 1,000 trials, and of several thousands the middle one.

![Cumulative plots of the time without a leader](elections.svg)

## What is measured

Five servers. One leads; its log has three entries more, of which each reaches one follower less, so that the four followers' logs differ in
length. What a majority has is committed: two of the four cannot be elected. Then the leader sends a heartbeat which arrives
everywhere at the same moment, so that all election timers start together, the worst case for split votes, and it crashes at a random
moment of its heartbeat interval, which is half of the minimum of the election timeout. **The clock runs from the crash until the
last of the other three has received the new leader's first message**, as in the thesis. Clients have not noticed anything by then.
A leader that is deposed before all have heard it does not count.

The wide area is measured as the thesis' simulator did: all logs equal, the clock starts when all election timers do, and it stops when
a candidate has a majority of the votes. Its latencies are published (30 to 40 ms, one way) and its disk takes no time.

Pre-vote is off here, as the paper's Raft has none. Everything else is our default.

## All settings

${everything(settings)}

"150-150 ms" is what the paper calls the absence of randomness: nobody is ever elected, and the trials were given up.

## The one number that had to be found: 3 ms

The paper says that a broadcast, a round trip and a disk write together, took about 15 ms; it does not say how these
divide, how much they vary, or which of the writes of an election wait for one another. What decides how often votes split is only the time from a
candidate's timeout until the others have its request. We take a fixed time for a message and its handling, disk included, and choose
it such that one published number comes out: the median of 287 ms for 150-155 ms. That gives 3 ms. Everything else in the tables follows, without
any further choice.

It also agrees with what can be read from the thesis' own figure of the 150-155 ms trials, whose steps are rounds of timeouts:

${labelledTable(
  ["150-155 ms", "thesis' figure", "measured"],
  [
    ["fastest trial", "85 ms", milliseconds(quantile(narrow, 0))],
    ["over after the first timeouts (by 200 ms)", "29%", percent(200)],
    ["over after the second (by 350 ms)", "64%", percent(350)],
  ],
)}

The fastest trial alone rules out 15 ms for each request and answer: the leader crashes 75 ms at most after its heartbeat, timeouts are 150 ms at least, and
10 ms are left for request, vote and the first message of the new leader.

## What each assumption is worth

One thing changed at a time, ${"1,000"} trials each; trials of the local network are given up after ${VARIANT_LIMIT_MS} ms here.

${variation(variants)}

- **Check-quorum** concerns leaders that lost their followers. Here the leader is dead: the same trials, to the digit.
- **Pre-vote** costs a round trip in every election: two messages, 70 ms in the wide area. In the local network it gains more than it
  costs, because servers whose log is too short are told so before they begin a term and split the votes of those who could win.
- **Logs**: servers that cannot be elected still begin terms. The thesis (9.5) found that this hardly matters in the wide area. Here it costs a
  quarter, and the reason is a difference in what is compared: its text judges the shapes of the curves, ours are means, and the first to
  time out cannot be elected in two of four cases.
- **How much messages vary** decides the narrowest range: 150-151 ms. When nothing varies, only the timeouts can break a tie, and one
  millisecond does that badly. The thesis' figure has 40% of these trials over after about a second, which a spread of 2 to 4 ms gives as well; the
  same spread would also elect leaders at 150-150 ms within seconds, which the paper did not see. So no one spread explains both; we
  keep none.
- **15 ms taken literally** contradicts the paper's other numbers, however it is divided: all of it in the network, or a sync before each request
  and answer, and 12-24 ms could not have had a mean of 35 ms, nor 150-155 ms a median of 287 ms.
- **The vote before the request**: our candidates make their own vote durable before they ask (SPEC.md, O1); the thesis (9.3) mentions
  that the two can overlap. With a slow disk that is worth a sync per election, and many split votes at narrow ranges. With our defaults, 300 to
  600 ms, a sync is small beside the range: the last line shows what 5 ms cost in the wide area.
- **Timers**: our hosts never set one shorter than a millisecond (rule H6 of \`src/core/machine.ts\`). Ranges of a few milliseconds are
  blurred by that, and 150-151 ms has no randomness left at all. Here timers are exact to a microsecond; our default range is 300 ms wide.
- **After a vote is lost** for certain, all other servers having refused, our candidates go back to being followers and wait a full timeout from
  that moment, where the paper's go on with the timeout they have. That adds two messages' time, 6 ms in 150, to some of the split votes.

## Deviations that remain

- *150-200 ms, worst; 12-24 ms, worst*: the longest of 1,000 trials is a matter of luck. The ranges in the second table, of five times 1,000 trials,
  include both published numbers.
- *Wide area, two failed*: three servers are left, and all three must agree, so every tie costs another timeout of about 0.4 s. The means agree
  within 5%. "99.9% within 3 s" is a bound and rounded to a second; the measured value is below it, by less than one such timeout.
`;
}

function comparison(settings: readonly MeasuredSetting[]): string {
  const rows = settings.flatMap(({ setting, runs }) =>
    setting.published.map((published) => {
      const measured = statisticOf(runs, published.statistic);
      const bound = published.atLeast === true;
      return [
        nameOf(setting),
        published.statistic,
        `${bound ? "> " : ""}${published.value} ms`,
        `${measured >= setting.options.limit ? "> " : ""}${milliseconds(measured)}`,
        bound ? "" : (measured / published.value).toFixed(2),
        isMet(published, measured) ? "yes" : "**no**",
      ];
    }),
  );
  return labelledTable(["setting", "statistic", "published", "measured", "ratio", "near enough"], rows);
}

export function isMet({ value, tolerance, atLeast }: Published, measured: number): boolean {
  return atLeast === true ? measured > value : Math.abs(measured / value - 1) <= tolerance;
}

function everything(settings: readonly MeasuredSetting[]): string {
  const rows = settings.map(({ setting, runs }) => {
    const { downtime, worst } = runs;
    const shown = (value: number) => (value >= setting.options.limit ? "> " : "") + milliseconds(value);
    return [
      nameOf(setting),
      String(downtime.sorted.length),
      shown(downtime.mean),
      shown(quantile(downtime, 0.5)),
      shown(quantile(downtime, 0.99)),
      worst.sorted.length === 1
        ? shown(worst.mean)
        : `${shown(quantile(worst, 0.5))} (${shown(quantile(worst, 0))} to ${shown(quantile(worst, 1))})`,
    ];
  });
  return labelledTable(["setting", "trials", "mean", "median", "99%", "worst of 1,000 (range)"], rows);
}

function variation(variants: readonly MeasuredVariant[]): string {
  const cell = (runs: ElectionRuns | null, statistic: Published["statistic"]) =>
    runs === null ? "" : milliseconds(statisticOf(runs, statistic));
  const local = (runs: ElectionRuns | null, statistic: Published["statistic"]) =>
    runs !== null && statisticOf(runs, statistic) >= VARIANT_LIMIT_MS
      ? `> ${VARIANT_LIMIT_MS} ms`
      : cell(runs, statistic);
  const rows = variants.map(({ name, narrowest, narrow, broad, short, oneFailed, twoFailed }) => [
    name,
    local(narrowest, "median"),
    local(narrow, "median"),
    local(broad, "99%"),
    local(short, "mean"),
    cell(oneFailed, "mean"),
    cell(twoFailed, "mean"),
  ]);
  return labelledTable(
    [
      "what is changed",
      "150-151: median",
      "150-155: median",
      "150-200: 99%",
      "12-24: mean",
      "1 failed: mean",
      "2 failed: mean",
    ],
    rows,
  );
}

function nameOf({ figure, name }: ElectionSetting): string {
  return figure === "wide-area" ? `wide area, ${name}` : name;
}

function milliseconds(value: number): string {
  return `${value < 100 ? value.toFixed(1) : Math.round(value)} ms`;
}
