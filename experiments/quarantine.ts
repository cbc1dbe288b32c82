/**
 * Generates docs/experiments/quarantine.md and its plot: how many of 30 nodes a query of death takes down.
 */
import { MESHES } from "../src/core/mesh.ts";
import { type Line, linePlots } from "../src/cli/bench/plot/line-plot.ts";
import {
  OUTBREAK_SECONDS,
  PROXY_EVERY,
  RESTART_SECONDS,
  runOutbreak,
  type Strain,
  SUBSET_SIZE,
  type Toll,
} from "./quarantine-trial.ts";
import { table } from "./table.ts";

const NODES = 30;

const STRAINS: readonly (Strain & { readonly name: string })[] = [
  { name: "check loops", command: "set", stage: "check", kill: "loop" },
  { name: "read exhausts memory", command: "get", stage: "run", kill: "exhaust" },
  { name: "write throws", command: "set", stage: "run", kill: "throw" },
  { name: "read aborts", command: "get", stage: "run", kill: "abort" },
  { name: "check aborts", command: "set", stage: "check", kill: "abort" },
];

const SETUPS = [false, true].flatMap((quarantine) =>
  MESHES.map((mesh) => ({ mesh, quarantine, title: quarantine ? `${mesh}, quarantine` : mesh })),
);

/** `say` receives progress messages. */
export function measureQuarantine(say: (line: string) => void): {
  readonly page: string;
  readonly plot: string;
} {
  const tolls = STRAINS.map((strain) => {
    say(strain.name);
    return SETUPS.map((setup) => runOutbreak({ nodes: NODES, ...strain, ...setup }));
  });
  const rows = tolls.map((row, at) => [
    STRAINS[at]!.name,
    ...row.map(({ victims, deaths }) => `${victims.length} (${deaths})`),
  ]);
  return {
    page: page(rows, tolls.flat().filter(({ isRefused }) => isRefused).length),
    plot: plot(tolls[0]!),
  };
}

function plot(tolls: readonly Toll[]): string {
  const lines = tolls.slice(0, MESHES.length + 1).map(({ victims }, at): Line => {
    const steps = victims.flatMap(
      (second, before) =>
        [
          [second, before],
          [second, before + 1],
        ] as const,
    );
    return { name: SETUPS[at]!.title, points: [...steps, [OUTBREAK_SECONDS, victims.length]], bare: true };
  });
  return linePlots("Victims of a query of death", [
    {
      title: "A request whose check loops for ever",
      x: {
        label: "seconds since it was first sent",
        from: 0,
        to: OUTBREAK_SECONDS,
        ticks: [0, 5, 10, 15, 20],
      },
      y: { label: "nodes that have died", from: 0, to: NODES, ticks: [0, 10, 20, 30] },
      lines,
    },
  ]);
}

function page(rows: readonly (readonly string[])[], refused: number): string {
  return `# How far a query of death gets

<!-- Written by \`npm run experiments quarantine\`. The text is in experiments/quarantine.ts. -->

This experiment counts the nodes that one harmful request, the *killer*, brings down.
${NODES} simulated nodes hold a Raft keyspace with three replicas a shard. One typed client makes one call with a planted killer, and retries it for ${OUTBREAK_SECONDS} s. A dead node is restarted after ${RESTART_SECONDS} s.
The client connects to any node (\`full\`), to ${SUBSET_SIZE} of them (\`subset\`), or to ${SUBSET_SIZE} of the ${NODES / PROXY_EVERY} that are proxies and hold no data (\`proxy\`). [Quarantine](../operating/quarantine.md) is off or on.

The killer strikes in the *check* of its arguments, at the node that the client asks, or where it runs as a *read* (stale, so any replica takes it) or a *write*.

Nodes that died, and in parentheses all deaths:

${table(["killer", ...SETUPS.map(({ title }) => title)], rows)}

Afterwards the request was answered \`quarantined\` in ${refused} of the ${rows.length * MESHES.length} runs with quarantine.

![Victims over time](quarantine.svg)

- **The mesh bounds a killer that strikes where it comes in.** With proxies its victims hold no data.
- **No mesh protects replicas.** A request is forwarded to them from anywhere, and without quarantine they die again after each restart.
- **A process that aborts cannot warn the others.** The request stops at two victims if a node had forwarded it, because that node has seen the first crash. Otherwise it goes on until victims restart and report their notes.

One seed, and no other load. Computing takes no virtual time, so a loop ends its node at once; without quarantine that stands for a supervisor that kills a hung process.
\`npm run experiments quarantine\` regenerates this page.
`;
}
