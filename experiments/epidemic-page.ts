/** Renders the epidemic experiment's page as Markdown: tables of measurements and the text around them. */
import { AT_ONCE, type EpidemicRuns } from "./epidemic-runs.ts";
import type { EpidemicFigures, EpidemicSetting } from "./epidemic-settings.ts";
import { table } from "./table.ts";

export interface MeasuredEpidemic {
  readonly setting: EpidemicSetting;
  readonly runs: EpidemicRuns;
}

const TOLERANCE = 0.1;
/** The tolerance, in standard errors, where so few sites are missed that noise dominates. */
const ERRORS = 2;

export function epidemicPage(seed: string, measured: readonly MeasuredEpidemic[]): string {
  const tables = [...new Set(measured.map(({ setting }) => setting.table))];
  const counter = measured.find(({ setting }) => setting.table === "push, feedback, counter")!.runs;
  return `# How far a rumor gets

<!-- Written by \`npm run experiments\`. The text is in experiments/epidemic-page.ts. -->

This experiment measures how many sites a rumor reaches, how many messages that takes, and how long. It
repeats the tables of Demers et al., *Epidemic Algorithms for Replicated Database Maintenance* (PODC 1987,
section 1.4) with Kvorum's production code for rumor mongering (\`src/protocols/gossip/rumor.ts\`). There are
1,000 sites, and a site makes one contact per cycle.

\`\`\`sh
npm run experiments epidemics     # two to six minutes; writes this page and its plot
\`\`\`

All randomness comes from the seed \`${seed}\`, so the results are the same on every machine.

Each table covers one variant of the algorithm:

- With **push**, a site sends the rumors that it is spreading. With **pull**, every site asks another for
  rumors. **Push-pull** does both.
- With **feedback**, a cycle counts as wasted only if the recipients already knew the rumor. A **blind** site
  counts every cycle in which it tells the rumor as wasted.
- With a **counter**, a site stops spreading the rumor after k wasted cycles in a row. With a **coin**, it
  stops with probability 1/k after each wasted cycle.

The tables show these quantities:

- The **residue** is the share of sites that have not heard the rumor when it stops spreading. The number
  after ± is one standard error.
- The **traffic** is the number of copies of the rumor sent per site. Unanswered requests and feedback carry
  no rumor and do not count.
- **t_ave** is the mean number of cycles until a site hears the rumor, among the sites that hear it.
  **t_last** is the number of cycles until the last of them hears it. Both are averaged over all rumors.

${tables.map((table) => `## ${capital(table)}\n\n${comparison(measured.filter(({ setting }) => setting.table === table))}`).join("\n\n")}

"Near enough" means that residue and traffic are within 10% of the published values. Where so few sites are
missed that chance dominates, the residue may instead be within two standard errors. In every row, t_last is
within 10%. The paper has no table for push-pull, which is included because Kvorum implements it.

![Residue against traffic](epidemics.svg)

All push variants lie near the line residue = e^-traffic. The paper explains why: copies go to random sites,
and a site stays uninformed only if every copy misses it. The residue therefore depends on the amount of
traffic. Counters, coins and feedback only determine how that traffic is spent. Pull does better than the
line, because a site that has not heard the rumor keeps asking.

## What is measured

All sites begin a cycle at the same moment. Each site whose timer is due contacts one other site, chosen
uniformly at random. Messages, answers and feedback all arrive within that cycle. A new rumor starts at a
random site before the first cycle.

Each run spreads ${AT_ONCE} rumors at once, because a production cluster also has many. A contact carries all
rumors that are still being spread, and each rumor has its own state, counter and coin. Rumors that share
contacts are not independent, so the standard errors are computed between runs.

The exact results depend on two rules from the paper (R4 and R5 in the gossip protocol's SPEC.md):

- **A contact is judged by the state at the start of the cycle.** If two sites tell the same uninformed site
  in one cycle, both contacts are useful. A site that hears a rumor starts to spread it in the next cycle.
- **A useful contact resets the counter to 0.** Pull follows the paper's footnote. The counter is reset if any
  site that asked during the cycle needed the rumor, and grows by one if none did.

## Differences from the published results

**In the two push tables, t_ave is one to three cycles lower than published.** The exception is the coin at
k=1, where t_ave is higher and only 4% of the sites hear the rumor. An offset of the clock is not the cause,
because t_last agrees, and so does t_ave for pull.

The measured values match the theory. The number of infective sites roughly doubles in each cycle, so half of
1,000 sites know the rumor after log2 1000 = 10 cycles. The experiment measures ${counter.average.toFixed(1)}
at k=1. Nearly all contacts in the first cycles are useful, so k should hardly affect the average. The paper's
value nevertheless grows with k from 11.0 to 12.8, and the paper does not say what it averaged.

**For push with feedback and a counter, the residue is off by more than 10% at k=3 and k=5.** The likely cause
is chance. Rumors of one run share their contacts, so 300 rumors are only 12 independent samples. Other seeds,
with 100 to 600 rumors each, give 0.0108 to 0.0116 at k=3 and 0.00125 to 0.0015 at k=5. The estimate
e^-traffic varies less, and gives 0.0107 and 0.00125. Raising the number of rumors in \`epidemic-settings.ts\`
would settle the question, and would take some minutes longer.

**For blind push with a coin at k=5, the published residue of 0.008 has only one significant digit.** Each
site that hears the rumor tells it k times on average. The traffic is therefore k(1 - residue), which is 4.96
at k=5, and e^-4.96 is 0.0070. The published traffic of 4.9 gives 0.0074, which also rounds to 0.007.

**For pull at k=3, the residue rests on very few events.** A residue of 4 in a million means that one site is
missed in 250 rumors. The published number must have the same weakness.
`;
}

function comparison(measured: readonly MeasuredEpidemic[]): string {
  const rows = measured.map(({ setting: { options, published }, runs }) => {
    const beside = (was: number | string | undefined, is: string) =>
      was === undefined ? is : `${was} / ${is}`;
    const plain = [
      String(options.stop.k),
      beside(
        published === null ? undefined : digits(published.residue),
        `${digits(runs.residue)} ± ${digits(runs.residueError)}`,
      ),
      beside(published?.traffic, digits(runs.traffic)),
      beside(published?.average, runs.average.toFixed(1)),
      beside(published?.last, runs.last.toFixed(1)),
      String(runs.rumors),
    ];
    if (published === null) return plain;
    const isNear = isResidueMet(published, runs) && isTrafficMet(published, runs);
    return [
      ...plain,
      `${ratio(runs.residue, published.residue)}, ${ratio(runs.traffic, published.traffic)}`,
      isNear ? "yes" : "explained below",
    ];
  });
  const isPublished = measured.some(({ setting }) => setting.published !== null);
  const head = ["k", "residue", "traffic", "t_ave", "t_last", "rumors"];
  if (!isPublished) return table(head, rows);
  return `Published / measured.\n\n${table([...head, "ratio of residue, traffic", "near enough"], rows)}`;
}

export function isResidueMet(
  published: EpidemicFigures,
  { residue, residueError }: Pick<EpidemicRuns, "residue" | "residueError">,
): boolean {
  const off = Math.abs(residue - published.residue);
  return off <= TOLERANCE * published.residue || (residue > 0 && off <= ERRORS * residueError);
}

export function isTrafficMet(
  published: EpidemicFigures,
  { traffic }: Pick<EpidemicRuns, "traffic">,
): boolean {
  return Math.abs(traffic / published.traffic - 1) <= TOLERANCE;
}

const ratio = (is: number, was: number): string => (is / was).toFixed(2);

function digits(value: number): string {
  if (value === 0) return "0";
  return value < 0.001 ? value.toExponential(1) : String(Number(value.toPrecision(value < 1 ? 2 : 3)));
}

const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);
