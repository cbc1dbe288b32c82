/**
 * Generates docs/experiments/contention.md and its plot: the cost of competing proposers in CASPaxos, and how
 * little a node failure costs.
 */
import { linePlots } from "../src/cli/bench/plot/line-plot.ts";
import { type Contention, runContentionTrial } from "./contention-trial.ts";
import { quantile, sample } from "./statistics.ts";
import { percent, table } from "./table.ts";

const DURATION_MS = 1000;
const KILLS = 9;
const CLIENTS = [1, 4, 16];

const WAYS = [
  { name: "paxos, 1 node, 1 key", replication: "paxos", proposers: 1, keys: 1 },
  { name: "paxos, 2 nodes, 1 key", replication: "paxos", proposers: 2, keys: 1 },
  { name: "paxos, 3 nodes, 1 key", replication: "paxos", proposers: 3, keys: 1 },
  { name: "paxos, 3 nodes, 1,000 keys", replication: "paxos", proposers: 3, keys: 1000 },
  { name: "raft, 3 nodes, 1 key", replication: "raft", proposers: 3, keys: 1 },
] as const;

/** `say` receives progress messages. */
export function measureContention(say: (line: string) => void): {
  readonly page: string;
  readonly plot: string;
} {
  const measured = WAYS.map(({ name, ...way }) => {
    say(name);
    const runs = CLIENTS.map((clients) => ({
      clients,
      ...runContentionTrial({ ...way, clients }, DURATION_MS, 1),
    }));
    return { name, runs };
  });
  const costs = table(
    [
      "",
      "clients a node",
      "increments a second",
      "median ms",
      "p99 ms",
      "lost phases each",
      "least share",
      "failed",
    ],
    measured.flatMap(({ name, runs }) =>
      runs.map(({ clients, perSecond, latency, conflictsEach, leastShare, failed }) => [
        name,
        clients,
        perSecond.toLocaleString("en-US"),
        ...[0.5, 0.99].map((share) => quantile(latency, share).toFixed(1)),
        conflictsEach.toFixed(2),
        percent(leastShare, 0),
        failed,
      ]),
    ),
  );
  say("failures");
  const gaps = table(
    ["", "killed: its connections close", "frozen: it falls silent"],
    (["paxos", "raft"] as const).map((replication) => [
      replication,
      ...(["kill", "pause"] as const).map((fault) =>
        gapOf({ replication, fault, proposers: 3, clients: 1, keys: 1 }),
      ),
    ]),
  );
  const plot = linePlots("Increments against clients", [
    {
      title: "Increments of all clients together",
      x: { label: "clients at each node", from: 0, to: 16, ticks: [0, 4, 8, 12, 16] },
      y: { label: "thousand a second", from: 0, to: 25, ticks: [0, 5, 10, 15, 20, 25] },
      lines: measured.map(({ name, runs }) => ({
        name,
        points: runs.map(({ clients, perSecond }) => [clients, perSecond / 1000] as const),
      })),
    },
  ]);
  return { page: page(costs, gaps), plot };
}

function gapOf(setting: Contention): string {
  const gaps = sample(
    Array.from({ length: KILLS }, (_, i) => runContentionTrial(setting, DURATION_MS, i + 1).gap),
  );
  return `${quantile(gaps, 0.5).toFixed(0)} (${quantile(gaps, 1).toFixed(0)})`;
}

const page = (costs: string, gaps: string): string => `# What contention costs without a leader

<!-- Written by \`npm run experiments contention\`. The text is in experiments/contention.ts. -->

In a [\`paxos\` keyspace](../concepts/paxos-registers.md) every replica proposes, and proposers of one key invalidate each other's ballots.
This experiment measures what that costs, and \`npm run experiments contention\` repeats it. Three whole nodes run in
virtual time, and each client sends its next \`INCR\` when it has the last answer. A message takes 0.4 to 0.6 ms, and so does a sync. Processors take no
time, so the figures show waiting, not capacity. Each run lasts ${DURATION_MS / 1000} virtual second, and checks that every increment has counted once.

![Increments against clients](contention.svg)

${costs}

- **One proposer** needs one round trip for a change. Rivals need two, and take turns: together they do less than one alone.
- **Commands that wait for a key share a round**, so more clients bring more increments without more conflicts.
- **Nobody starves.** "Least share" is that of the node that made the fewest increments.
- **A hot key is faster under a leader**, or when all its writers use one node.

## When a node fails

The longest time without an acknowledged increment of one hot key through the other two nodes, in milliseconds: the median of ${KILLS} runs, and the worst.
With \`raft\` the leader fails. A new increment arrives at each node every 10 ms, whatever became of the earlier ones. [performance.md](../reference/performance.md) has real processes.

${gaps}
`;
