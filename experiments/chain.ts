/** Measures a chain's read throughput against the share of writes. */
import { linePlots, type Line } from "../src/cli/tools/bench/plot/line-plot.ts";
import { SimulatedRandom } from "../src/sim/simulated-random.ts";
import { type ChainReads, type ChainThroughput, runChainTrial } from "./chain-trial.ts";
import type { Rendered, Say } from "./experiment.ts";
import { percent, table } from "./table.ts";

const DURATION_MS = 2000;
const SHARES = [0, 0.01, 0.02, 0.05, 0.1, 0.2, 0.3, 0.4, 0.5];
const LENGTHS = [3, 5, 7];

type Way = Pick<ChainReads, "readers" | "object">;

const WAYS: readonly (Way & { readonly name: string })[] = [
  { name: "the tail reads", readers: "tail", object: "same" },
  { name: "all read what is written", readers: "all", object: "same" },
  { name: "all read other keys", readers: "all", object: "other" },
];

/** `scale` shortens the runs, for tests. */
export function measure(say: Say, scale = 1) {
  const chains = WAYS.flatMap((way) =>
    LENGTHS.map((members) => {
      say(`a chain of ${members}: ${way.name}`);
      return { ...way, members, reads: SHARES.map((writes) => run(way, members, writes, scale).reads) };
    }),
  );
  return { chains };
}

export function render({ chains }: ReturnType<typeof measure>): Rendered {
  const rows = chains.map(({ name, members, reads }) => [
    `${members} members, ${name}`,
    ...reads.map(thousands),
  ]);
  const lines = chains
    .filter(({ members, readers }) => members !== 5 && (members === 3 || readers === "all"))
    .map(({ name, members, reads }): Line => ({
      name: `${members}: ${name}`,
      points: reads.map((count, at) => [100 * SHARES[at]!, count / 1000]),
    }));
  return { page: page(rows), plot: plot(lines) };
}

function run(way: Way, members: number, writes: number, scale: number): ChainThroughput {
  const { readers, object } = way;
  const random = new SimulatedRandom(`chain/${members}/${readers}/${object}/${writes}`);
  return runChainTrial({ members, writes, readers, object }, DURATION_MS * scale, random);
}

const thousands = (count: number): string => (count / 1000).toFixed(1);

function plot(lines: readonly Line[]): string {
  return linePlots("Reads of a chain against the share of writes", [
    {
      title: "Linearizable reads of all members together",
      x: { label: "writes among all requests (%)", from: 0, to: 50, ticks: [0, 10, 20, 30, 40, 50] },
      y: { label: "thousand reads a second", from: 0, to: 150, ticks: [0, 25, 50, 75, 100, 125, 150] },
      lines,
    },
  ]);
}

function page(rows: readonly (readonly string[])[]): string {
  return `# What reads a chain answers

This experiment measures how the read throughput of a \`chain\` shard depends on the chain's length and on the
share of writes. \`npm run experiments chain\` regenerates this page.

In chain replication (van Renesse and Schneider, OSDI 2004), the tail answers all reads. Terrace and Freedman
("Object Storage on CRAQ", USENIX ATC 2009) let every member answer, and ask the tail only during a write to the
key. Their abstract says that reads then grow linearly with the chain. Their figures were not available.

## What is measured

Kvorum's implementation (\`src/protocols/chain\`) runs in both modes, on members whose processors are the
bottleneck. When all members answer, clients read either the keys that are being written or other keys.

A read takes 0.05 ms of processor time, and so does a write at each member. Any other message takes 0.01 ms.
The network delay is 0.1 ms, and a sync also takes 0.1 ms. There are 256 clients per member, and each always
has one request in flight. Each request is a write with the given probability. A run lasts
${DURATION_MS / 1000} virtual seconds.

## Results

![Reads of a chain against the share of writes](chain.svg)

The table gives the linearizable reads of the whole chain, in thousands per second. Each column is a share of
writes among all requests.

${table(["", ...SHARES.map((share) => percent(share, 0))], rows)}

- **Without writes**, throughput is multiplied by the number of members, as the paper says.
- **A read of a key that is being written** needs a query to the tail. Reads that arrive during one query share
  the next, so even with many writes the chain answers more reads than its tail alone.
- **A read of another key** needs no message. With many writes the head becomes the bottleneck.
`;
}
