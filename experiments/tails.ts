/** Measures write latency with one slow replica, under active replication and under Raft. */
import { linePlots } from "../src/cli/tools/bench/plot/line-plot.ts";
import type { Rendered, Say } from "./experiment.ts";
import { quantile } from "./statistics.ts";
import { table } from "./table.ts";
import { type Protocol, runTailTrial, SETTINGS, type Trouble } from "./tails-trial.ts";

const WRITES = 5000;

const PROTOCOLS: Readonly<Record<string, Protocol>> = {
  raft: { replication: "raft" },
  "first, sequencer": { replication: "active", answer: "first", order: "sequencer" },
  "uniform, sequencer": { replication: "active", answer: "uniform", order: "sequencer" },
  "first, agreed": { replication: "active", answer: "first", order: "agreed" },
  "uniform, agreed": { replication: "active", answer: "uniform", order: "agreed" },
};

const TROUBLES: Readonly<Record<string, Trouble>> = {
  "all is well": { kind: "none", at: "other", client: "leader" },
  "another replica stalls": { kind: "stalls", at: "other", client: "leader" },
  "the leader stalls (client elsewhere)": { kind: "stalls", at: "leader", client: "other" },
  "another replica has a slow disk": { kind: "slow disk", at: "other", client: "leader" },
  "the leader has a slow disk": { kind: "slow disk", at: "leader", client: "leader" },
};

/** Where the curves have points: 2 stands for the 99th percentile, and 3 for the 99.9th. */
const NINES = Array.from({ length: 55 }, (_, at) => 0.3 + at / 20);

export function measure(say: Say) {
  const runs = Object.entries(TROUBLES).flatMap(([title, trouble]) => {
    say(title);
    return Object.entries(PROTOCOLS).map(([name, protocol]) => {
      const latencies = runTailTrial(protocol, trouble, WRITES);
      const percentiles = [0.5, 0.99, 0.999].map((share) => quantile(latencies, share));
      const curve = trouble.kind === "stalls" ? NINES.map((x) => quantile(latencies, 1 - 10 ** -x)) : [];
      return { title, name, percentiles, curve };
    });
  });
  return { runs };
}

type Measured = ReturnType<typeof measure> & { readonly title: string };

export function render({ runs }: ReturnType<typeof measure>): Rendered {
  const measured = Object.keys(TROUBLES).map((title) => ({
    title,
    runs: runs.filter((run) => run.title === title),
  }));
  return {
    page: page(measured),
    plot: plot(measured.filter(({ title }) => TROUBLES[title]!.kind === "stalls")),
  };
}

function plot(measured: readonly Measured[]): string {
  const ticks = [
    [0.3, "50"],
    [1, "90"],
    [2, "99"],
    [3, "99.9"],
  ] as const;
  return linePlots(
    "Latency of writes while one replica stalls",
    measured.map(({ title, runs }) => ({
      title,
      x: { label: "percentile", from: 0.3, to: 3, ticks },
      y: {
        label: "latency (ms, logarithmic)",
        from: 0.3,
        to: 100,
        ticks: [0.3, 1, 3, 10, 30, 100],
        logarithmic: true,
      },
      lines: runs.map(({ name, curve }) => ({
        name,
        bare: true,
        points: NINES.map((x, at) => [x, curve[at]!] as const),
      })),
    })),
  );
}

function page(measured: readonly Measured[]): string {
  const cell = (latencies: readonly number[]): string => latencies.map((ms) => ms.toFixed(1)).join(" / ");
  const rows = measured.map(({ title, runs }) => [
    title,
    ...runs.map(({ percentiles }) => cell(percentiles)),
  ]);
  const { writeEvery, stall, meanBetweenStalls, slowSync, sync, oneWay } = SETTINGS;
  return `# Tail latency with one slow replica

This experiment compares the latency of writes under \`raft\` and \`active\` while one replica is slow.
\`npm run experiments tails\` regenerates this page.

## What is measured

Three complete nodes run in the simulator, with one shard whose leader does not move. The *leader* of an
active shard is the first member of its view, which is also the sequencer if there is one. The client is at
the leader's node, unless the row says otherwise. It sends ${WRITES} writes, ${writeEvery} ms apart, whether
or not earlier ones have been answered. A node that stays slow would normally
[give way](../docs/operating/disks.md#slow-nodes) within seconds. Here it does not, so that only the protocols are compared.

A message takes ${oneWay.delayMin} to ${oneWay.delayMax} ms. A sync takes ${sync.min} to ${sync.max} ms, or
${slowSync} ms on the slow disk. A stall stops a whole process for ${stall} ms. The time between stalls is
random, and averages ${meanBetweenStalls} ms. Computation takes no time, which favours active replication
because it sends more messages.

## Results

Each cell gives the latency of a write in milliseconds, as p50 / p99 / p99.9. The columns are \`raft\` and
each combination of \`--answer\` and \`--order\` in [active replication](../docs/concepts/choosing-a-protocol.md#active-replication).

${table(["", ...Object.keys(PROTOCOLS)], rows)}

![Latency of writes while one replica stalls](tails.svg)

- **Another replica stalls.** Active replication has already sent the write to all replicas, and uses the
  answers that arrive first. Raft [defers one follower](../docs/course/raft.md#when-is-an-entry-committed), and must
  turn to that follower when the other one stalls.
- **The leader stalls.** A stalled sequencer delays every write, just as Raft's leader does. Agreed priorities
  need only a majority, and any majority will do.
- **The leader has a slow disk.** Raft's leader answers a write after applying it, and applies it only once it
  is on the leader's own disk. A sequencer orders writes in memory, so another replica can answer first.
- **The client's own node stalls.** No protocol helps in this case. With agreed priorities, that node's open
  requests also delay the requests of other front ends.
`;
}
