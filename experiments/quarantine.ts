/** Measures how many of 30 nodes a query of death takes down. */
import { type Line, linePlots } from "../src/cli/tools/bench/plot/line-plot.ts";
import { MESHES } from "../src/core/replication/mesh.ts";
import type { Rendered, Say } from "./experiment.ts";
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

export function measure(say: Say) {
  const tolls = STRAINS.map((strain) => {
    say(strain.name);
    return SETUPS.map((setup) => runOutbreak({ nodes: NODES, ...strain, ...setup }));
  });
  return { tolls };
}

export function render({ tolls }: ReturnType<typeof measure>): Rendered {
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

This experiment counts the nodes that one harmful request, a *query of death*, brings down with and without
[quarantine](../docs/operating/quarantine.md). \`npm run experiments quarantine\` regenerates this page.

## What is measured

A simulated cluster of ${NODES} nodes holds a Raft keyspace with three replicas per shard. One typed client
sends one harmful request, and retries it for ${OUTBREAK_SECONDS} s. A dead node is restarted after
${RESTART_SECONDS} s. The client connects in one of three ways:

- With \`full\`, it connects to any node.
- With \`subset\`, it connects to ${SUBSET_SIZE} of the nodes.
- With \`proxy\`, it connects to ${SUBSET_SIZE} of the ${NODES / PROXY_EVERY} nodes that are proxies and hold
  no data.

The column "killer" says where and how the request fails. A *check* fails while the node that the client asked
validates the arguments. A *read* or a *write* fails on the replica that runs it. The read is a stale read, so
any replica accepts it.

The experiment uses one seed, and the cluster has no other load. Computation takes no virtual time, so an
endless loop ends its node at once. Without quarantine, that models a supervisor that kills a hung process.

## Results

Each cell gives the number of nodes that died, and the total number of deaths in parentheses. A restarted node
can die again.

${table(["killer", ...SETUPS.map(({ title }) => title)], rows)}

In ${refused} of the ${rows.length * MESHES.length} runs with quarantine, the cluster afterwards refused the
request as \`quarantined\`.

![Victims over time](quarantine.svg)

- **The mesh limits the damage of a request that kills the node that first receives it.** With proxies, the
  nodes that die hold no data.
- **No mesh protects the replicas.** Any node forwards the request to them. Without quarantine, they die again
  after each restart.
- **A process that aborts cannot warn the others.** If a node forwarded the request, that node sees the first
  crash, and the request is stopped after two victims. Otherwise the request keeps killing nodes until the
  victims restart and report the notes that they wrote to disk.
`;
}
