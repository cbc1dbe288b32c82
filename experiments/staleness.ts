/** Measures the staleness of quorum reads with our estimator, beside the table of Bailis et al. 2012. */
import { linePlots, type Line } from "../src/cli/tools/bench/plot/line-plot.ts";
import type { Millis } from "../src/core/replication/machine.ts";
import { estimateStaleness, type Legs, type StalenessEstimate } from "../src/protocols/quorum/staleness.ts";
import { SimulatedRandom } from "../src/sim/simulated-random.ts";
import type { Rendered, Say } from "./experiment.ts";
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

/** `scale` reduces the number of trials, for tests. */
export function measure(say: Say, scale = 1) {
  const rows = STALENESS_ROWS.map((row) => {
    say(`staleness of ${row.fit}, ${nameOf(row)}`);
    const estimate = estimateRow(row, Math.max(1000, Math.round(TRIALS * scale)));
    return {
      row,
      read: estimate.readLatency(SHARE),
      write: estimate.writeLatency(SHARE),
      swept: sweptTime(row, estimate),
      consistent: estimate.consistentFrom(SHARE),
      atOnce: estimate.consistent(0),
      after10Ms: estimate.consistent(10),
      curve: row.fit === "LNKD-DISK" ? PLOT_TIMES.map((time) => estimate.consistent(time)) : [],
    };
  });
  return { rows };
}

type Measured = ReturnType<typeof measure>["rows"][number];

export function render({ rows }: ReturnType<typeof measure>): Rendered {
  return {
    page: page(rows),
    plot: plot(rows.filter(({ curve }) => curve.length > 0).map(lineOf)),
  };
}

const nameOf = ({ r, w }: StalenessRow): string => `R=${r} W=${w}`;

function tableRow({ row, read, write, swept, consistent, atOnce, after10Ms }: Measured): readonly string[] {
  const digits = row.fit === "LNKD-SSD" ? 2 : row.fit === "YMMR" ? 0 : 1;
  const latencies = isNear(row.read, read, 0.1) && isNear(row.write, write, 0.1);
  const yes = (near: boolean) => (near ? "yes" : "no");
  return [
    `${row.fit} ${nameOf(row)}`,
    `${row.read} / ${read.toFixed(2)}`,
    `${row.write} / ${write.toFixed(2)}`,
    `${row.consistent} / ${swept.median.toFixed(digits)}`,
    `${swept.least.toFixed(digits)} to ${swept.most.toFixed(digits)}`,
    yes(latencies && isNear(row.consistent, swept.median, 0.15)),
    consistent.toFixed(digits),
    yes(isNear(row.consistent, consistent, 0.15)),
    percent(atOnce),
    percent(after10Ms),
  ];
}

const PLOT_FROM = 0.1;
const PLOT_TO = 200;
const PLOT_TIMES = Array.from({ length: 100 }, (_, at) => PLOT_FROM * (PLOT_TO / PLOT_FROM) ** (at / 99));

/** Of the reads, how many in a hundred see the write; at 99.9%: one in a thousand does not. */
function lineOf({ row, curve }: Measured): Line {
  const points = PLOT_TIMES.map((time, at) => [time, Math.max(STALE_LEAST, 1 - curve[at]!)] as const);
  const published: (readonly [number, number])[] = [];
  if (row.consistent > 0) published.push([row.consistent, 1 - SHARE]);
  // The text of the section beside the table; 43.9% at once has no place on a logarithmic axis.
  if (row.r === 1 && row.w === 1) published.push([10, 1 - 0.925]);
  return { name: nameOf(row), points, published, bare: true };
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

function page(rows: readonly Measured[]): string {
  return `# How stale a quorum's reads are

This experiment checks Kvorum's estimate (\`src/protocols/quorum/staleness.ts\`) of how long a \`quorum\` read
can miss a write. It compares the estimate with the figures of Bailis, Venkataraman, Franklin, Hellerstein and
Stoica, "Probabilistically Bounded Staleness for Practical Partial Quorums" (PVLDB 5(8), 2012).
\`npm run experiments staleness\` regenerates this page.

## What is measured

A key has N=3 replicas. Each trial draws new delays for one write and one read in the paper's WARS model. The
read starts a time t after W acknowledgements, and is fresh if the write had reached one of its first R responders.
There are no failures, read repair, hints or anti-entropy.

The delays come from the distributions that the paper fits to three systems: LinkedIn with disks (LNKD-DISK),
LinkedIn with SSDs (LNKD-SSD), and Yammer (YMMR). The paper's WAN rows are not repeated, because their delays
differ from replica to replica, which Kvorum's estimate does not model. Each row has
${TRIALS.toLocaleString("en")} trials, and all randomness comes from the seed \`${SEED}\`.

The published numbers are checked against the paper's source (github.com/pbailis/pbs-vldb-historical-paper-material).

## Results

![Probability of consistency against t](staleness.svg)

All times are in milliseconds, and a cell with a slash gives the published value and then the measured one.
"Read" and "write" are latencies at the 99.9th percentile. The time t is how long after a write's
acknowledgement 99.9% of reads see the write. The table gives t as the paper's search procedure (the *sweep*,
described below) finds it, and directly from the trials ("t itself"). The last two columns give the share of
reads that see the write at once and after 10 ms.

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
  rows.map(tableRow),
)}

"Near enough" means that the latencies are within 10% of the published ones, and the sweep's median t is
within 15%.

## Why the published times are shorter

The paper's own distributions imply a longer t than it publishes: ${rows[0]!.consistent.toFixed(1)} ms instead of
45.5 for LNKD-DISK with R=W=1.
Its simulator (\`nrw_solver/src/Simulator.java\`) finds t by a **sweep**, which raises t in small steps, draws
50,000 trials at each, and stops at the first with fewer than 50 stale reads. Every step is another chance to stop
by luck, so the sweep tends to stop early.

This experiment calculates the distribution of the sweep's result from its own trials (\`staleness-sweep.ts\`), with
the steps that the published digits imply. Only for YMMR with R=2 W=1 does the published time lie outside the middle
90% of the sweeps, and only slightly.
`;
}
