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

This page repeats the tables of Demers et al., *Epidemic Algorithms for Replicated Database Maintenance* (PODC 1987, section 1.4) with the production
code of Kvorum's rumor mongering (\`src/protocols/gossip/rumor.ts\`), beside the published numbers. 1,000 sites, one contact a cycle.

\`\`\`sh
npm run experiments epidemics     # two to six minutes; writes this page and its plot
\`\`\`

All randomness comes from the seed \`${seed}\`: every digit below is the same on every machine.

- *Residue*: the share of the sites that have never heard the rumor when nobody spreads it any more.
- *Traffic*: copies of the rumor sent, for each site. Questions without an answer and feedback carry no rumor and do not count.
- *t_ave, t_last*: cycles until a site hears it, the mean over the sites that do and the last of them, averaged over the rumors.

${tables.map((table) => `## ${capital(table)}\n\n${comparison(measured.filter(({ setting }) => setting.table === table))}`).join("\n\n")}

"Near enough" is about residue and traffic: 10%, or two standard errors of the residue where so few sites are missed that chance decides (the
± is one). The time of the last site is within 10% everywhere. Push-pull has no table in the paper: it is here because we have it.

![Residue against traffic](epidemics.svg)

Every push comes to lie near residue = e^-traffic (the line): as the paper explains, copies are thrown at random sites, and who is missed
is missed by all of them. It is traffic that buys residue; counters or coins, feedback or not, only say how it is spent. Pull is better than the line:
a site that has not heard goes on asking.

## What is measured

All sites begin a cycle at the same moment. Those whose timer is due contact one other site each, uniformly among all others; what they send
arrives in that cycle, with the answers and the feedback. The new rumor begins at a random site before the first cycle. ${AT_ONCE} rumors
go round at once, since production has many: a contact carries all that are hot, and each has its own state, counter and coin. They share the contacts and
so are not independent of each other; the standard errors are therefore taken between runs.

Two rules are the paper's own, and decide the digits (SPEC.md, R4 and R5):

- **A contact is judged on the state at the start of the cycle.** Two sites that tell the same third one in the same cycle have both been
  useful, and a site that hears of it tells it from the next cycle on.
- **A useful contact sets the counter to 0.** For pull, as the paper's footnote has it: if any of those who asked in one cycle needed the
  rumor, the count starts anew, and if none did, it grows by one.

## Deviations that remain

- *t_ave of the two push tables* is one to three cycles lower than published (higher for the coin at k=1, where 4% of the sites hear anything).
  It is no offset of the clock: t_last agrees with the same clock, and so does t_ave of the pull table. Ours is what theory expects: the
  number of infective sites about doubles in each cycle, so that half of 1,000 know after log2 1000 = 10 cycles, and
  we measure ${counter.average.toFixed(1)} at k=1. In the first cycles nearly all contacts are useful, so k can hardly matter to the
  average; in the paper it grows with k from 11.0 to 12.8. What was averaged there, the paper does not say.
- *Push, feedback, counter, k=3 and k=5*, beyond 10%: we take it for chance. Rumors that go round together share their contacts, so 300 of them are only 12
  samples. Other seeds gave .0108 to .0116 at k=3 and .00125 to .0015 at k=5 (100 to 600 rumors each); e^-traffic, which varies less, is
  .0107 and .00125. More rumors in epidemic-settings.ts would decide it, for some minutes more.
- *Push, blind, coin, k=5*: the published residue, .008, has one digit. For a blind coin, each site that hears it tells it k times on average, so
  traffic is k(1 - residue), 4.96 at k=5, and e^-4.96 is .0070. The published traffic of 4.9 gives .0074, which rounds to .007 as well.
- *Pull, k=3*: a residue of 4 in a million is one site missed in 250 rumors. The number rests on few events, as the published one must have.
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
