/** Measures the cost of competing proposers in CASPaxos, and of a node's failure. */
import { linePlots } from "../src/cli/tools/bench/plot/line-plot.ts";
import { type Contention, runContentionTrial } from "./contention-trial.ts";
import type { Rendered, Say } from "./experiment.ts";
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

export function measure(say: Say) {
  const runs = WAYS.flatMap(({ name, ...way }) => {
    say(name);
    return CLIENTS.map((clients) => {
      const { perSecond, latency, conflictsEach, leastShare, failed } = runContentionTrial(
        { ...way, clients },
        DURATION_MS,
        1,
      );
      const [median, p99] = [quantile(latency, 0.5), quantile(latency, 0.99)];
      return { name, clients, perSecond, median, p99, conflictsEach, leastShare, failed };
    });
  });
  say("failures");
  const failures = (["paxos", "raft"] as const).map((replication) => ({
    replication,
    kill: gapOf(replication, "kill"),
    pause: gapOf(replication, "pause"),
  }));
  return { runs, failures };
}

export function render({ runs, failures }: ReturnType<typeof measure>): Rendered {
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
    runs.map(({ name, clients, perSecond, median, p99, conflictsEach, leastShare, failed }) => [
      name,
      clients,
      perSecond.toLocaleString("en-US"),
      median.toFixed(1),
      p99.toFixed(1),
      conflictsEach.toFixed(2),
      percent(leastShare, 0),
      failed,
    ]),
  );
  const gaps = table(
    ["", "killed: its connections close", "frozen: it falls silent"],
    failures.map(({ replication, kill, pause }) => [
      replication,
      ...[kill, pause].map(({ median, worst }) => `${median.toFixed(0)} (${worst.toFixed(0)})`),
    ]),
  );
  const plot = linePlots("Increments against clients", [
    {
      title: "Increments of all clients together",
      x: { label: "clients at each node", from: 0, to: 16, ticks: [0, 4, 8, 12, 16] },
      y: { label: "thousand a second", from: 0, to: 25, ticks: [0, 5, 10, 15, 20, 25] },
      lines: WAYS.map(({ name }) => ({
        name,
        points: runs
          .filter((run) => run.name === name)
          .map(({ clients, perSecond }) => [clients, perSecond / 1000] as const),
      })),
    },
  ]);
  return { page: page(costs, gaps), plot };
}

function gapOf(replication: Contention["replication"], fault: "kill" | "pause") {
  const setting = { replication, fault, proposers: 3, clients: 1, keys: 1 };
  const gaps = sample(
    Array.from({ length: KILLS }, (_, i) => runContentionTrial(setting, DURATION_MS, i + 1).gap),
  );
  return { median: quantile(gaps, 0.5), worst: quantile(gaps, 1) };
}

const page = (costs: string, gaps: string): string => `# What contention costs without a leader

In a [\`paxos\` keyspace](../docs/concepts/choosing-a-protocol.md#paxos-registers) every replica can propose a change, and proposers of
the same key invalidate each other's ballots. This experiment measures what that contention costs, and
compares it with Raft. \`npm run experiments contention\` regenerates this page.

Three complete nodes run in virtual time. Each client sends its next \`INCR\` as soon as the previous one is
answered. A message takes 0.4 to 0.6 ms, and so does a sync. Computation takes no time, so the figures show
waiting rather than capacity. Each run lasts ${DURATION_MS / 1000} virtual second, and checks that every
increment was counted once.

![Increments against clients](contention.svg)

Each row names the protocol, the number of nodes that have clients, and the number of keys. "Lost phases each"
is the number of Paxos phases lost to a rival, per increment. "Least share" is the share of the node that made
the fewest increments.

${costs}

- **A single proposer needs one round trip for a change.** Rival proposers need two and take turns, so
  together they achieve less than one alone.
- **Commands that wait for the same key share a round.** More clients therefore bring more increments without
  more conflicts.
- **No node starves**, as the column "least share" shows.
- **A hot key is faster under a leader**, or when all its writers use one node.

## When a node fails

One node fails while clients increment one hot key through the other two. With \`raft\`, the node that fails
is the leader. A new increment arrives at each node every 10 ms, whether or not earlier ones have been
answered.

The table gives the longest time without an acknowledged increment, in milliseconds. Each cell has the median
of ${KILLS} runs, and the worst run in parentheses. [Performance](../docs/reference/performance.md) has
measurements of real processes.

${gaps}
`;
