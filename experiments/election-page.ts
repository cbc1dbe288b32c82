/** Renders the election experiment's page as Markdown: tables of measurements and the text around them. */
import type { ElectionRuns } from "./election-runs.ts";
import type { ElectionSetting, Published } from "./election-settings.ts";
import { sample, shareUpTo } from "./statistics.ts";
import { labelledTable } from "./table.ts";

export interface MeasuredSetting {
  readonly setting: ElectionSetting;
  readonly runs: ElectionRuns;
}

/** The time limit for variants on the local network, some of which never elect a leader. */
export const VARIANT_LIMIT_MS = 3000;

/** Milliseconds, by the columns of the table. Null: the variant says nothing about that setting. */
export interface MeasuredVariant {
  readonly name: string;
  readonly lan: readonly (number | null)[];
  readonly wideArea: readonly (number | null)[];
}

export function electionPage(
  seed: string,
  settings: readonly MeasuredSetting[],
  variants: readonly MeasuredVariant[],
): string {
  const narrow = settings.find(({ setting }) => setting.name === "150-155 ms")!.runs;
  const percent = (limit: number) => `${Math.round(100 * shareUpTo(sample(narrow.quantiles), limit))}%`;
  return `# How long a group is without a leader

This experiment repeats the election experiment of the Raft paper (Ongaro and Ousterhout 2014, section 9.3,
figure 16) and the wide-area simulation of Ongaro's thesis (section 9.4), with \`src/protocols/raft\` on a virtual
clock.

\`\`\`sh
npm run experiments elections     # writes this page and its plot
\`\`\`

All randomness comes from the seed \`${seed}\`.

A setting such as "150-155 ms" is the range of election timeouts, on a local network.

${comparison(settings)}

"Near enough" means within 5% for means and medians, and within 15% for tails. "Worst" is the longest time in
a batch of 1,000 trials. If a setting has several batches, the table gives the median of their longest times.

![Cumulative plots of the time without a leader](elections.svg)

## What is measured

On the local network, five servers have logs of different lengths, so that two followers cannot be elected. A
heartbeat starts all election timers together, the worst case for split votes. The leader then crashes within its
heartbeat interval, which is half the minimum timeout. **The time runs from the crash until the other three
survivors have the new leader's first message**, as in the thesis.

In the wide area all logs are equal, a message takes 30 to 40 ms, and the disk no time. The time runs from the
start of the timers until a candidate has a majority.

Pre-vote is off, because the paper's Raft does not have it. All other options have Kvorum's defaults.

## All settings

${everything(settings)}

Without randomness, at "150-150 ms", no leader is ever elected.

## The one fitted parameter: 3 ms per message

The paper says that a broadcast took about 15 ms, but not how that time is divided. Split votes depend only on how
long a candidate's request takes, so the experiment has one fixed time for a message, including the disk. 3 ms
reproduces the published median for 150-155 ms, and agrees with the thesis' plot of those trials:

${labelledTable(
  ["150-155 ms", "thesis' figure", "measured"],
  [
    ["fastest trial", "85 ms", milliseconds(narrow.best)],
    ["over after the first timeouts (by 200 ms)", "29%", percent(200)],
    ["over after the second (by 350 ms)", "64%", percent(350)],
  ],
)}

## How the assumptions affect the results

Each row changes one assumption, and each cell comes from 1,000 trials. Trials on the local network end
after at most ${VARIANT_LIMIT_MS} ms.

${variation(variants)}

- **Pre-vote** adds a round trip. On the local network it saves more, because a server whose log is too short
  starts no term. Without it, **unequal logs** slow an election by a quarter to a third in the wide area.
- **Variation in message delay** decides the result for 150-151 ms. Delays of 2 to 4 ms reproduce the thesis'
  plot there, but also elect leaders at 150-150 ms, which the paper did not observe.
- **A literal 15 ms** contradicts the paper's other numbers, however it is divided.
- **A candidate's own vote** is durable before Kvorum requests others. Overlapping the two would save a sync, and
  split votes at ranges far narrower than the default of 300 to 600 ms.
- **Timers** are exact here. Kvorum's hosts set none below a millisecond, which blurs such narrow ranges.
- **A candidate that all others have refused** waits a full timeout in Kvorum, and keeps its running one in the
  paper. This adds 6 ms to some split votes.

## Differences from the published results

The worst of 1,000 trials depends on chance, and its ranges over five batches include both published numbers.
The published "99.9% within 3 s" is an upper bound, rounded to a second.
`;
}

function comparison(settings: readonly MeasuredSetting[]): string {
  const rows = settings.flatMap(({ setting, runs }) =>
    setting.published.map((published) => {
      const measured = runs[published.statistic];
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
    const [least, most] = runs.worstRange;
    const shown = (value: number) => (value >= setting.options.limit ? "> " : "") + milliseconds(value);
    return [
      nameOf(setting),
      runs.trials,
      shown(runs.mean),
      shown(runs.median),
      shown(runs["99%"]),
      shown(runs.worst) + (least === most ? "" : ` (${shown(least)} to ${shown(most)})`),
    ];
  });
  return labelledTable(["setting", "trials", "mean", "median", "99%", "worst of 1,000 (range)"], rows);
}

function variation(variants: readonly MeasuredVariant[]): string {
  const cell = (time: number | null) => (time === null ? "" : milliseconds(time));
  const local = (time: number | null) =>
    time !== null && time >= VARIANT_LIMIT_MS ? `> ${VARIANT_LIMIT_MS} ms` : cell(time);
  const rows = variants.map(({ name, lan, wideArea }) => [name, ...lan.map(local), ...wideArea.map(cell)]);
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
