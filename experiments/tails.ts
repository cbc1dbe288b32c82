/**
 * Generates docs/experiments/tails.md and its plot: write latency with one slow replica, under active
 * replication and under Raft.
 */
import { linePlots } from "../src/cli/bench/plot/line-plot.ts";
import { quantile, type Sample } from "./statistics.ts";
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

interface Measured {
  readonly title: string;
  readonly runs: readonly { readonly name: string; readonly latencies: Sample }[];
}

/** `say` receives progress messages. */
export function measureTails(say: (line: string) => void): { readonly page: string; readonly plot: string } {
  const measured = Object.entries(TROUBLES).map(([title, trouble]): Measured => {
    say(title);
    const runs = Object.entries(PROTOCOLS).map(([name, protocol]) => ({
      name,
      latencies: runTailTrial(protocol, trouble, WRITES),
    }));
    return { title, runs };
  });
  return {
    page: page(measured),
    plot: plot(measured.filter(({ title }) => TROUBLES[title]!.kind === "stalls")),
  };
}

function plot(measured: readonly Measured[]): string {
  const nines = Array.from({ length: 55 }, (_, at) => 0.3 + at / 20);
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
      lines: runs.map(({ name, latencies }) => ({
        name,
        bare: true,
        points: nines.map((x) => [x, quantile(latencies, 1 - 10 ** -x)] as const),
      })),
    })),
  );
}

function page(measured: readonly Measured[]): string {
  const cell = (latencies: Sample): string =>
    [0.5, 0.99, 0.999].map((share) => quantile(latencies, share).toFixed(1)).join(" / ");
  const rows = measured.map(({ title, runs }) => [title, ...runs.map(({ latencies }) => cell(latencies))]);
  const { writeEvery, stall, meanBetweenStalls, slowSync, sync, oneWay } = SETTINGS;
  return `# Tail latency with one slow replica

<!-- Written by \`npm run experiments tails\`. The text is in experiments/tails.ts. -->

This experiment compares the latency of writes under \`raft\` and \`active\` while one replica is slow.
\`npm run experiments tails\` regenerates this page. \`node bench/tails.mjs\` measures the same on real processes.

Milliseconds for a write, p50 / p99 / p99.9, with \`raft\` and with each \`--answer\` and \`--order\` of [active replication](../concepts/active-replication.md). The *leader* of an active shard is the first member of its view, which is the sequencer if there is one.
The client is at the leader's node, unless the row says otherwise.

${table(["", ...Object.keys(PROTOCOLS)], rows)}

![Latency of writes while one replica stalls](tails.svg)

- **Another replica stalls.** Active replication has sent the write to all, and takes what comes first. Raft [defers a follower](../internals/requests.md#deferred-followers), and has to turn to it first.
- **The leader stalls.** A sequencer holds up every write, just as Raft's leader does. Agreed priorities need only a majority, whichever it is.
- **The leader has a slow disk.** Raft's leader answers what it has applied, and applies what it has on disk. A sequencer orders in memory, and another replica's answer comes first.
- **The client's own node stalls.** No protocol helps. With agreed priorities, its open requests hold up those of other front ends too.

Three whole nodes run in the simulator, with one shard whose leader stays where it is. ${WRITES} writes come ${writeEvery} ms apart, whether or not earlier ones are answered. A message takes ${oneWay.delayMin} to ${oneWay.delayMax} ms, a sync ${sync.min} to ${sync.max} ms, and
${slowSync} ms on the slow disk. A stall stops a whole process for ${stall} ms, after a random time of ${meanBetweenStalls} ms on average. Processors take no time here, which favours active replication: it sends more messages.
`;
}
