/**
 * Generates docs/experiments/staleness.md and its plot: the table of Bailis et al. 2012, from our estimator.
 */
import type { Millis } from "../src/core/machine.ts";
import { estimateStaleness, type Legs, type StalenessEstimate } from "../src/protocols/quorum/staleness.ts";
import { SimulatedRandom } from "../src/sim/simulated-random.ts";
import { linePlots, type Line } from "../src/cli/bench/plot/line-plot.ts";
import { sweepTimes } from "./staleness-sweep.ts";
import { percent, table } from "./table.ts";

const SEED = "staleness";
const TRIALS = 1_000_000;
const SHARE = 0.999;
/**
 * One batch of the paper's sweep. Of 50,000 reads 49 may be stale: its floating point puts 50 on the wrong
 * side of .999.
 */
const LOT = { trials: 50_000, fewer: 50 };

type Fit = "LNKD-DISK" | "LNKD-SSD" | "YMMR";

interface StalenessRow {
  readonly fit: Fit;
  readonly r: number;
  readonly w: number;
  /** Milliseconds, at 99.9%. */
  readonly read: Millis;
  readonly write: Millis;
  readonly consistent: Millis;
}

/** The paper's table of t-visibility, N=3. Its rows of 0 have R + W > N but for one. */
export const STALENESS_ROWS: readonly StalenessRow[] = [
  { fit: "LNKD-DISK", r: 1, w: 1, read: 0.66, write: 10.99, consistent: 45.5 },
  { fit: "LNKD-DISK", r: 1, w: 2, read: 0.65, write: 20.97, consistent: 43.3 },
  { fit: "LNKD-DISK", r: 2, w: 1, read: 1.63, write: 10.9, consistent: 13.6 },
  { fit: "LNKD-DISK", r: 2, w: 2, read: 1.64, write: 20.96, consistent: 0 },
  { fit: "LNKD-SSD", r: 1, w: 1, read: 0.66, write: 0.66, consistent: 1.85 },
  { fit: "LNKD-SSD", r: 1, w: 2, read: 0.66, write: 1.63, consistent: 1.79 },
  { fit: "LNKD-SSD", r: 2, w: 1, read: 1.63, write: 0.65, consistent: 0 },
  { fit: "YMMR", r: 1, w: 1, read: 5.58, write: 10.83, consistent: 1364 },
  { fit: "YMMR", r: 1, w: 2, read: 5.61, write: 427.12, consistent: 1352 },
  { fit: "YMMR", r: 2, w: 1, read: 32.6, write: 10.73, consistent: 202 },
];

/** The steps of the paper's sweeps, as its numbers show: milliseconds. */
const STEPS: Readonly<Record<Fit, Millis>> = { "LNKD-DISK": 0.1, "LNKD-SSD": 0.01, YMMR: 1 };

/** The paper's table of fits: a slow disk under the writes, no disk in the other legs. */
function legsOf(fit: Fit, random: SimulatedRandom): Legs {
  const ssd = mixture(random, 0.9122, pareto(0.235, 10), exponential(1.66));
  const legs = (write: () => Millis, other: () => Millis): Legs => ({
    write,
    acknowledgement: other,
    read: other,
    response: other,
  });
  switch (fit) {
    case "LNKD-DISK":
      return legs(mixture(random, 0.38, pareto(1.05, 1.51), exponential(0.183)), ssd);
    case "LNKD-SSD":
      return legs(ssd, ssd);
    case "YMMR":
      return legs(
        mixture(random, 0.939, pareto(3, 3.35), exponential(0.0028)),
        mixture(random, 0.982, pareto(1.5, 3.8), exponential(0.0217)),
      );
  }
}

/** An inverse distribution function: takes a uniform number in (0, 1]. */
type Inverse = (uniform: number) => Millis;
const pareto =
  (smallest: Millis, shape: number): Inverse =>
  (uniform) =>
    smallest / uniform ** (1 / shape);
const exponential =
  (rate: number): Inverse =>
  (uniform) =>
    -Math.log(uniform) / rate;

function mixture(random: SimulatedRandom, share: number, first: Inverse, second: Inverse): () => Millis {
  return () => (random.chance(share) ? first : second)(1 - random.next());
}

export function estimateRow({ fit, r, w }: StalenessRow, trials: number): StalenessEstimate {
  const legs = legsOf(fit, new SimulatedRandom(`${SEED}/${fit}/${r}/${w}`));
  return estimateStaleness(legs, { n: 3, r, w }, trials);
}

/** The time that the paper's sweep finds: its median, and between what 90% of all sweeps lie. */
export function sweptTime({ fit }: StalenessRow, estimate: StalenessEstimate) {
  const sweep = { step: STEPS[fit], ...LOT };
  const [least, median, most] = sweepTimes(estimate, sweep, [0.05, 0.5, 0.95]);
  return { least: least!, median: median!, most: most! };
}

/** Latencies within 10%, times within 15%; what is 0 must be 0. */
export function isNear(published: number, measured: number, tolerance: number): boolean {
  return Math.abs(measured - published) <= tolerance * published;
}

/** `scale` reduces the number of trials, for tests. `say` receives progress messages. */
export function measureStaleness(
  say: (line: string) => void,
  scale = 1,
): { readonly page: string; readonly plot: string } {
  const lines: Line[] = [];
  const rows = STALENESS_ROWS.map((row) => {
    const name = `R=${row.r} W=${row.w}`;
    say(`staleness of ${row.fit}, ${name}`);
    const estimate = estimateRow(row, Math.max(1000, Math.round(TRIALS * scale)));
    if (row.fit === "LNKD-DISK") lines.push(lineOf(name, row, estimate));
    return tableRow(name, row, estimate);
  });
  return { page: page(rows), plot: plot(lines) };
}

function tableRow(name: string, row: StalenessRow, estimate: StalenessEstimate): readonly string[] {
  const [read, write] = [estimate.readLatency(SHARE), estimate.writeLatency(SHARE)];
  const swept = sweptTime(row, estimate);
  const digits = row.fit === "LNKD-SSD" ? 2 : row.fit === "YMMR" ? 0 : 1;
  const latencies = isNear(row.read, read, 0.1) && isNear(row.write, write, 0.1);
  const yes = (near: boolean) => (near ? "yes" : "no");
  return [
    `${row.fit} ${name}`,
    `${row.read} / ${read.toFixed(2)}`,
    `${row.write} / ${write.toFixed(2)}`,
    `${row.consistent} / ${swept.median.toFixed(digits)}`,
    `${swept.least.toFixed(digits)} to ${swept.most.toFixed(digits)}`,
    yes(latencies && isNear(row.consistent, swept.median, 0.15)),
    estimate.consistentFrom(SHARE).toFixed(digits),
    yes(isNear(row.consistent, estimate.consistentFrom(SHARE), 0.15)),
    percent(estimate.consistent(0)),
    percent(estimate.consistent(10)),
  ];
}

const PLOT_FROM = 0.1;
const PLOT_TO = 200;

/** Of the reads, how many in a hundred see the write; at 99.9%: one in a thousand does not. */
function lineOf(name: string, row: StalenessRow, estimate: StalenessEstimate): Line {
  const stale = (after: Millis) => Math.max(STALE_LEAST, 1 - estimate.consistent(after));
  const times = Array.from({ length: 100 }, (_, at) => PLOT_FROM * (PLOT_TO / PLOT_FROM) ** (at / 99));
  const published: (readonly [number, number])[] = [];
  if (row.consistent > 0) published.push([row.consistent, 1 - SHARE]);
  // The text of the section beside the table; 43.9% at once has no place on a logarithmic axis.
  if (row.r === 1 && row.w === 1) published.push([10, 1 - 0.925]);
  return { name, points: times.map((time) => [time, stale(time)] as const), published, bare: true };
}

const STALE_LEAST = 1e-4;

function plot(lines: readonly Line[]): string {
  return linePlots("Probability of consistency against the time after a write", [
    {
      title: "LinkedIn's disks, N=3: reads that see a write",
      x: {
        label: "time from the acknowledgement to the read, t (ms, logarithmic)",
        from: PLOT_FROM,
        to: PLOT_TO,
        ticks: [0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 50, 100, 200],
        logarithmic: true,
      },
      y: {
        label: "consistent reads (nines)",
        from: 1,
        to: STALE_LEAST,
        ticks: [
          [1, "0%"],
          [0.5, "50%"],
          [0.1, "90%"],
          [0.01, "99%"],
          [0.001, "99.9%"],
          [STALE_LEAST, "≥ 99.99%"],
        ],
        logarithmic: true,
      },
      lines,
    },
  ]);
}

function page(rows: readonly (readonly string[])[]): string {
  return `# How stale a quorum's reads are

<!-- Written by \`npm run experiments staleness\`. The text is in experiments/staleness.ts. -->

This experiment checks Kvorum's estimate of how long a \`quorum\` read can miss a write against published figures.
\`npm run experiments staleness\` regenerates this page, in one to three minutes on two cores.

The figures are those of Bailis, Venkataraman, Franklin, Hellerstein and Stoica, "Probabilistically Bounded Staleness for Practical Partial Quorums" (PVLDB 5(8), 2012),
repeated with Kvorum's estimate (\`src/protocols/quorum/staleness.ts\`): N=3, the latencies of LinkedIn with disks (LNKD-DISK) and without
(LNKD-SSD) and of Yammer (YMMR), as the paper fits them. ${TRIALS.toLocaleString("en")} trials a row; the seed \`${SEED}\` decides every digit.
The numbers of the table and the fits are checked against the paper's source, which its authors keep public
(github.com/pbailis/pbs-vldb-historical-paper-material, \`writeup/ernst.tex\`); there they are the tables \`lat-stale\` and \`fits\`. Their numbers in print: not verified.

![Probability of consistency against t](staleness.svg)

Published / measured, in milliseconds; latencies at 99.9%, and the time t after a write's acknowledgement from which on 99.9% of the reads see it.

${table(
  [
    "",
    "read",
    "write",
    "t, by the paper's sweep",
    "90% of the sweeps",
    "near enough",
    "t itself",
    "t itself within 15%",
    "consistent at once",
    "after 10 ms",
  ],
  rows,
)}

Near enough: 10% for latencies, 15% for times (the sweep's median). The text beside the published table has, for LNKD-DISK and R=W=1, 43.9% at once and 92.5%
after 10 ms; for LNKD-SSD 97.5% and 100%; for YMMR 89.3% and 93.9%.

## The published times are shorter than their own fits

For LNKD-DISK and R=W=1 the fits themselves give more than 45.5 ms: a replica has not got a write after x ms with the probability
.38 (1.05 / x)^1.51 + .62 exp(-.183 x), which is .001 at x = 54.7; one of the other two has acknowledged it after about 2 ms, so a read of one replica
has to wait some 52 ms. The column "t itself" is that time, straight from the trials.

The authors' simulator (\`nrw_solver/src/Simulator.java\`, with the script \`sim-graphs/graphsmallps.py\`) shows why. The model is ours: N legs of each kind, drawn anew in every
trial; done at the W-th smallest W+A; the first R by R+S; fresh if w_t + R + t >= W; no replica is the coordinator. But t is
found by a **sweep**: for t = 0, one step, two steps … 50,000 trials are drawn anew, and the first t with fewer than 50 stale reads is printed. The steps are
not in that script for every fit; the published digits show .1 ms (disks), .01 ms (SSD) and 1 ms (Yammer). Every step is another chance
to stop by luck, so the answer comes early. Latencies need no sweep (a quantile of 1,000,000 trials), and agree without more.
The two columns of the sweep do not draw it but calculate its distribution from our trials (\`staleness-sweep.ts\`).

What else was tried on LNKD-DISK, once and not by this script, with 400,000 trials: t for R=1 W=1, R=1 W=2 and R=2 W=1 (published 45.5, 43.3, 13.6):

| variant | R=1 W=1 | R=1 W=2 | R=2 W=1 |
| ---: | ---: | ---: | ---: |
| the model | 54.2 | 48.1 | 14.0 |
| done when W replicas have it, not when they have acknowledged | 48.7 | 47.4 | 14.6 |
| the first R requests to arrive, not the first R responses (read latency then 4 times as published) | 52.3 | 49.4 | 14.5 |
| fresh if the write is there when the response is (R+S), not the request | 53.0 | 48.2 | 13.7 |

None gives the published times, and with this many trials t for R=1 W=1 varies by some 2 ms by chance. The sweep does, for all three.

So the bound of 15% holds for every row when t is found as the paper found it. For t itself it holds for all rows but those with a "no" above; LNKD-DISK with R=1 W=1
lies on its edge or beyond it by the luck of the draw, and R=1 W=2 between 8 and 14%.
YMMR with R=2 W=1 is the one row whose published time lies outside of what 90% of the sweeps give, and only just (with other draws: 164 to 203 ms). The
simulator as published draws Yammer's writes with Pareto(3, 3.5) where the paper says 3.35; with that the sweeps give 156 to 192 ms, which is no nearer. The paper's WAN rows are not repeated: their legs differ from replica to replica, which our estimate does not know.

With R + W > N every read shares a replica with every write: nothing to wait for. The model has no failures, no read repair, no hints and no anti-entropy.
`;
}
