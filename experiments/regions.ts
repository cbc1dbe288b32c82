/** Measures the gain from setting a client's zone, with two regions. */
import { linePlots } from "../src/cli/tools/bench/plot/line-plot.ts";
import type { ReachOptions } from "../src/client/machine/reach.ts";
import type { Millis } from "../src/core/replication/machine.ts";
import type { Replication } from "../src/core/replication/replications.ts";
import { type Access, ClientTrial, keysOf, type TrialClient } from "./client-trial.ts";
import type { Rendered, Say } from "./experiment.ts";
import { sample } from "./statistics.ts";
import { table } from "./table.ts";

const ONE_WAY_MS = 40;
const NEAR_MS = 0.35;
const CLIENTS = 6;
const KEYS = 32;
const DOWN_AT_S = 2;
const BACK_AT_S = 8;
const END_S = 12;

const CALLS: readonly (readonly [Replication, Access])[] = [
  ["raft", "sequential"],
  ["raft", "stale"],
  ["chain", "linearizable"],
  ["gossip", "stale"],
  ["gossip", "write"],
  ["raft", "linearizable"],
  ["raft", "write"],
];

const WAYS: readonly (readonly [string, ReachOptions])[] = [
  ["`zone: null`", { zone: null }],
  ['`zone: "west"`', { zone: "west" }],
  ["the same, through its proxy", { zone: "west", mesh: "proxy" }],
];

const zoneOf = (host: string): string => (Number(host.slice(1)) <= 3 ? "east" : "west");

/** n1 to n3 in the east; n4, n5, the proxy n6 and all clients in the west. */
export class Regions extends ClientTrial {
  /** Messages between clients and the nodes of the west vanish. */
  westIsSilent = false;

  constructor() {
    super(
      {
        seed: 1,
        nodes: 6,
        siteOf: (host) => ({ zone: zoneOf(host), ...(host === "n6" && { mesh: "proxy" }) }),
        placement: { leadersFollowWrites: false },
        raft: { lease: true },
      },
      (["raft", "chain", "gossip"] as const).map((name) => ({ name, replication: name, shards: 8 })),
    );
    const { hosts, network } = this.cluster;
    for (const { name: from } of hosts)
      for (const { name: to } of hosts)
        if (zoneOf(from) !== zoneOf(to)) network.setDelay(from, to, { min: ONE_WAY_MS, max: ONE_WAY_MS });
  }

  client(options: ReachOptions): TrialClient {
    return this.connect(options, (host) =>
      zoneOf(host) === "east" ? ONE_WAY_MS : this.westIsSilent ? 1e9 : NEAR_MS,
    );
  }

  /** The mean latency once the client has connected. */
  mean(client: TrialClient, keyspace: Replication, access: Access): Millis {
    const keys = keysOf(keyspace, KEYS);
    this.time(client, access, keys);
    return sample(this.time(client, access, keys)).mean;
  }

  /**
   * Issues sequential reads one at a time while the west goes silent and returns. Gives each read's start, in
   * seconds, and its latency.
   */
  outage(): readonly (readonly [number, Millis])[] {
    const { scheduler } = this.cluster;
    const client = this.client({ zone: "west" });
    const start = scheduler.now();
    const reads: [number, Millis][] = [];
    for (let at = 0; at < END_S; at = (scheduler.now() - start) / 1000) {
      this.westIsSilent = at >= DOWN_AT_S && at < BACK_AT_S;
      reads.push([at, this.time(client, "sequential", ["raft:0"])[0]!]);
      this.pass(100);
    }
    return reads;
  }
}

export function measure(say: Say) {
  const regions = new Regions();
  const ways = WAYS.map(([, way]) => Array.from({ length: CLIENTS }, () => regions.client(way)));
  const calls = CALLS.map(([keyspace, access]) => {
    const name = `${keyspace}: ${access === "write" ? access : `${access} read`}`;
    say(name);
    const means = ways.map(
      (clients) => sample(clients.map((client) => regions.mean(client, keyspace, access))).mean,
    );
    return { name, means };
  });
  return { calls, reads: regions.outage() };
}

export function render({ calls, reads }: ReturnType<typeof measure>): Rendered {
  const rows = calls.map(({ name, means }) => [name, ...means.map((mean) => mean.toFixed(1))]);
  const slow = reads
    .filter(([, time]) => time > 4 * ONE_WAY_MS)
    .map(([, time]) => `${(time / 1000).toFixed(1)} s`);
  const back = reads.find(([at, time]) => at >= BACK_AT_S && time < ONE_WAY_MS)![0] - BACK_AT_S;
  const title = "Sequential reads while the client's zone is down";
  const plot = linePlots(title, [
    {
      title,
      x: { label: "seconds", from: 0, to: END_S, ticks: [0, DOWN_AT_S, BACK_AT_S, END_S] },
      y: {
        label: "latency (ms)",
        from: 0.1,
        to: 10_000,
        ticks: [0.1, 1, 10, 100, 1000, 10_000],
        logarithmic: true,
      },
      lines: [{ name: "zone: west", points: reads }],
    },
  ]);
  const page = `# Two regions, ${2 * ONE_WAY_MS} ms apart

This experiment measures how much latency a client saves by naming
[its zone](../docs/operating/regions.md#the-closest-node). \`npm run experiments regions\` regenerates this page.

Complete nodes and typed clients run in virtual time. The east has three nodes. The west has two nodes, a
proxy and the clients. A round trip takes ${2 * ONE_WAY_MS} ms between the regions and ${2 * NEAR_MS} ms
within a region. Each keyspace has eight shards with three replicas each, and every shard has a replica in
both regions. Leaders stay spread over both regions, because \`placement.leadersFollowWrites\` is off.
\`raft.lease\` is on, so linearizable reads need no confirmation by a majority.

The table gives the mean latency in milliseconds, for ${CLIENTS} clients with ${KEYS} keys each.

${table(["call", ...WAYS.map(([name]) => name)], rows)}

The zone does not help the last two calls, because they need the leader, wherever it is.

Nothing is written while the reads are measured. With concurrent writes, a chain asks its tail about a key
that has an unfinished write. A sequential read also waits until its replica has the client's own writes.

## When the zone is down

From second ${DOWN_AT_S} to second ${BACK_AT_S}, the nodes in the west do not answer the client, but keep
their connections open.

![${title}](regions.svg)

Of ${reads.length} reads, ${slow.length} waited for the west (${slow.join(", ")}). Later reads went straight
to the east. The client returned to its own zone ${back.toFixed(1)} s after the outage ended.
`;
  return { page, plot };
}
