/**
 * Generates docs/experiments/chain.md and its plot: a chain's read throughput against the share of writes.
 */
import { linePlots, type Line } from "../src/cli/bench/plot/line-plot.ts";
import { SimulatedRandom } from "../src/sim/simulated-random.ts";
import { type ChainReads, type ChainThroughput, runChainTrial } from "./chain-trial.ts";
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

/** `scale` shortens the runs, for tests. `say` receives progress messages. */
export function measureChain(
  say: (line: string) => void,
  scale = 1,
): { readonly page: string; readonly plot: string } {
  const measured = WAYS.map((way) => ({
    way,
    lengths: LENGTHS.map((members) => {
      say(`a chain of ${members}: ${way.name}`);
      return { members, runs: SHARES.map((writes) => measure(way, members, writes, scale)) };
    }),
  }));
  const rows = measured.flatMap(({ way, lengths }) =>
    lengths.map(({ members, runs }) => [
      `${members} members, ${way.name}`,
      ...runs.map(({ reads }) => thousands(reads)),
    ]),
  );
  const lines = measured.flatMap(({ way, lengths }) =>
    lengths
      .filter(({ members }) => members !== 5 && (members === 3 || way.readers === "all"))
      .map(({ members, runs }): Line => {
        const points = runs.map(({ reads }, at) => [100 * SHARES[at]!, reads / 1000] as const);
        return { name: `${members}: ${way.name}`, points };
      }),
  );
  return { page: page(rows), plot: plot(lines) };
}

function measure(way: Way, members: number, writes: number, scale: number): ChainThroughput {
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

<!-- Written by \`npm run experiments chain\`. The text is in experiments/chain.ts. -->

This experiment measures how many reads a \`chain\` shard answers, by its length and its share of writes.
\`npm run experiments chain\` regenerates this page, in one to three minutes on two cores.

In chain replication (van Renesse and Schneider, OSDI 2004) the tail answers all reads. Terrace and Freedman ("Object Storage on CRAQ", USENIX ATC 2009) let every
member answer them. A member asks the tail only while it knows of an unfinished write to the key. The paper's abstract says that the throughput of reads then grows linearly with the length of the
chain. Here Kvorum's own implementation (\`src/protocols/chain\`) runs both ways, on members whose processors are the bottleneck. The paper's figures are not compared: they
depend on its machines, and its full text was not available.

![Reads of a chain against the share of writes](chain.svg)

Thousand linearizable reads a second, of all members together, by the share of writes among all requests:

${table(["", ...SHARES.map((share) => percent(share, 0))], rows)}

- **Without writes** the tail alone answers as much as one processor can, however long the chain is; with all members answering, that is multiplied by their number, as published.
- **Reads of what is being written** ask the tail whenever a write is unfinished. Questions are small, and reads that come while one is under way share the next, so even with many writes the
  chain answers more than its tail alone would. But a question waits behind the tail's other work, and the tail has as many readers as any member.
- **Reads of other keys** need no message (\`src/node/replication/log/unapplied-writes.ts\`). They lose only the time that all members spend on writes; with many writes the head, which also orders them, is the limit.

Each read, and each write at each member, takes 0.05 ms of a processor, and any other message 0.01 ms; a message is on its way for 0.1 ms, and a sync takes as long. 256 clients for each member always have a
request under way, a write with the given probability. Each run lasts ${DURATION_MS / 1000} virtual seconds.
`;
}
