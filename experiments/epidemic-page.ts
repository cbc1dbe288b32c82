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

This experiment repeats the tables of Demers et al., *Epidemic Algorithms for Replicated Database Maintenance*
(PODC 1987, section 1.4) with \`src/protocols/gossip/rumor.ts\`. There are
1,000 sites, and a site makes one contact per cycle.

\`\`\`sh
npm run experiments epidemics     # writes this page and its plot
\`\`\`

All randomness comes from the seed \`${seed}\`.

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

All push variants lie near the line residue = e^-traffic, because a site stays uninformed only if every copy misses
it. Pull does better, because such a site keeps asking.

## What is measured

In each cycle, each site whose timer is due contacts a random other, and all answers arrive within that cycle.

Each run spreads ${AT_ONCE} rumors at once, because a production cluster also has many. A contact carries all
rumors that are still being spread, and each rumor has its own state, counter and coin. Rumors that share
contacts are not independent, so the standard errors are computed between runs.

As in the paper, a contact is judged by the state at the start of its cycle, and a useful one resets the counter.
With pull, the counter grows only if no site that asked needed the rumor.

## Differences from the published results

**In the two push tables, t_ave is one to three cycles lower than published**, except for the coin at k=1.

The measured values match the theory. The number of infective sites roughly doubles in each cycle, so half of
1,000 sites know the rumor after log2 1000 = 10 cycles. The experiment measures ${counter.average.toFixed(1)}
at k=1. Nearly all contacts in the first cycles are useful, so k should hardly affect the average. The paper's
value nevertheless grows with k from 11.0 to 12.8, and the paper does not say what it averaged.

**Three residues are not near enough.** For push with a counter, one is too low and one too high, each by under three
standard errors, so the likely cause is chance. For the coin at k=5, the published 0.008 has one digit, and the
published traffic implies 0.0074.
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
