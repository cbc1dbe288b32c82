/** Measures connections, hops and failure detection time by cluster size. */
import { linePlots } from "../src/cli/tools/bench/plot/line-plot.ts";
import { type NodeId, nodeId } from "../src/core/ids.ts";
import { subsetOrder } from "../src/core/placement/subsets.ts";
import { type Mesh, MESHES } from "../src/core/replication/mesh.ts";
import { SimulatedRandom } from "../src/sim/simulated-random.ts";
import { ClientTrial, keysOf } from "./client-trial.ts";
import type { Rendered, Say } from "./experiment.ts";
import { MeshTrial } from "./mesh-trial.ts";
import { quantile, type Sample, sample } from "./statistics.ts";
import { percent, table } from "./table.ts";

const SIZES = [10, 100, 1000];
/** Beyond this, whole nodes and all connections of a full mesh are too much for one process. */
const MAX_WHOLE_NODES = 100;
const BETWEEN_NODES = ["full", "subset"] as const;
const MESSAGES = 300;
const CLIENTS = 10;
const CLIENTS_PER_SERVER = 10;
const SUBSET_SIZE = 3;

const meanAndMost = (of: Sample) => ({ mean: of.mean, most: quantile(of, 1) });

export function measure(say: Say, sizes = SIZES) {
  const between = sizes.flatMap((nodes) =>
    BETWEEN_NODES.map((mesh) => {
      say(`between ${nodes} nodes: ${mesh}`);
      return betweenNodes(nodes, mesh);
    }),
  );
  const clients = sizes
    .filter((nodes) => nodes <= MAX_WHOLE_NODES)
    .flatMap((nodes) =>
      MESHES.map((mesh) => {
        say(`clients of ${nodes} nodes: ${mesh}`);
        return withClients(nodes, mesh);
      }),
    );
  return { between, clients, subsets: sizes.map(subsets) };
}

export function render(results: ReturnType<typeof measure>): Rendered {
  const title = "Connections of a node";
  const plot = linePlots(title, [
    {
      title,
      x: { label: "nodes", from: 10, to: 1000, ticks: SIZES, logarithmic: true },
      y: {
        label: "nodes it is connected to (mean)",
        from: 1,
        to: 1000,
        ticks: [1, ...SIZES],
        logarithmic: true,
      },
      lines: BETWEEN_NODES.map((name) => ({
        name,
        points: results.between
          .filter(({ mesh }) => mesh === name)
          .map(({ nodes, links }) => [nodes, links.mean] as const),
      })),
    },
  ]);
  return { page: page(results), plot };
}

function betweenNodes(nodes: number, mesh: Mesh) {
  const victims = [nodeId(nodes), nodeId(nodes - 1)] as const;
  const swim = mesh === "subset" || nodes <= MAX_WHOLE_NODES;
  const trial = new MeshTrial({ nodes, mesh, seed: 1, swim, ...(swim ? {} : { sample: victims }) });
  const { processes, random, scheduler, catalog } = trial;
  const all = [...processes.keys()];
  const counted = swim ? all.filter((node) => !catalog.systemVoters.includes(node)) : victims;
  const links = sample(counted.map((node) => processes.get(node)!.transport.linkCount));
  const hops = Array.from({ length: MESSAGES }, () => {
    const from = random.pick(counted);
    return trial.trace(from, random.pick(all.filter((node) => node !== from))).length;
  });
  const start = scheduler.now();
  trial.kill(victims[0]);
  trial.kill(victims[1], true);
  const survivors = [...processes.values()];
  trial.until(() => survivors.every(({ transport }) => !victims.some((node) => transport.isUp(node))), 100);
  const noticed = victims.map((node) => trial.downs.findLast(({ peer }) => peer === node)!.time - start);
  // No connection is silent any more, and checking them all for silence is most of the work.
  trial.network.setFaults({ silenceCloses: false });
  if (swim) trial.until(() => survivors.every(({ members }) => members!.stateOf(victims[1]) === "dead"), 100);
  return {
    nodes,
    mesh,
    links: meanAndMost(links),
    hops: meanAndMost(sample(hops)),
    killMs: noticed[0]!,
    powerMs: noticed[1]!,
    deadMs: swim ? scheduler.now() - start : null,
  };
}

function withClients(nodes: number, mesh: Mesh) {
  const proxies = mesh === "proxy" ? Math.max(SUBSET_SIZE, nodes / 10) : 0;
  const trial = new ClientTrial(
    {
      seed: 1,
      nodes,
      siteOf: (host) => (mesh === "subset" || Number(host.slice(1)) <= proxies ? { mesh } : {}),
    },
    [{ name: "k", shards: nodes, placement: "ring" }],
  );
  const keys = keysOf("k", 3 * nodes);
  const clients = Array.from({ length: CLIENTS }, (_, clientIndex) => trial.connect({ mesh, clientIndex }));
  const round = (): Sample => sample(clients.flatMap((client) => trial.time(client, "write", keys)));
  const forwarded = (): number => sample(trial.metric("requests_forwarded_total")).mean * nodes;
  // The first round finds the leaders.
  round();
  const before = forwarded();
  const times = round();
  return {
    nodes,
    mesh,
    proxies,
    clientLinks: meanAndMost(sample(clients.map(({ transport }) => transport.connected.length))),
    nodeLinks: quantile(sample(trial.metric("mesh_links")), 0.5),
    forwarded: (forwarded() - before) / times.sorted.length,
    writeMs: times.mean,
  };
}

function subsets(count: number) {
  const servers = Array.from({ length: count }, (_, at) => nodeId(at + 1));
  const indexes = Array.from({ length: CLIENTS_PER_SERVER * count }, (_, at) => at);
  const random = new SimulatedRandom(1);
  const subsetOf = (client: number, among = servers): readonly NodeId[] =>
    subsetOrder(among, client).slice(0, SUBSET_SIZE);
  const unevenness = (clients: readonly number[]): number => {
    const loads = servers.map(() => 0);
    for (const client of clients) for (const node of subsetOf(client)) loads[node - 1]!++;
    return Math.max(...loads.map((load) => Math.abs(load / (CLIENTS_PER_SERVER * SUBSET_SIZE) - 1)));
  };
  const changes = sample(
    indexes.slice(0, 1000).map((client) => {
      const before = subsetOf(client);
      const after = subsetOf(client, servers.toSpliced(random.integer(0, count - 1), 1));
      return after.filter((node) => !before.includes(node)).length;
    }),
  );
  return {
    servers: count,
    consecutive: unevenness(indexes),
    random: unevenness(indexes.map(() => random.integer(0, 2 ** 31))),
    changes: meanAndMost(changes),
  };
}

function page(results: ReturnType<typeof measure>): string {
  const both = ({ mean, most }: ReturnType<typeof meanAndMost>) => `${mean.toFixed(1)} (${most})`;
  const seconds = (ms: number | null) => (ms === null ? "not run" : `${(ms / 1000).toFixed(1)} s`);
  const between = results.between.map(({ nodes, mesh, links, hops, killMs, powerMs, deadMs }) => [
    nodes,
    mesh,
    both(links),
    both(hops),
    `${killMs.toFixed(1)} ms`,
    seconds(powerMs),
    seconds(deadMs),
  ]);
  const clients = results.clients.map(
    ({ nodes, mesh, proxies, clientLinks, nodeLinks, forwarded, writeMs }) => [
      nodes,
      proxies > 0 ? `${mesh} (${proxies} of them)` : mesh,
      both(clientLinks),
      nodeLinks,
      percent(forwarded, 0),
      `${writeMs.toFixed(1)} ms`,
    ],
  );
  const evenness = results.subsets.map(({ servers, consecutive, random, changes }) => [
    servers,
    percent(consecutive),
    percent(random),
    both(changes),
  ]);
  return `# Meshes of 10, 100 and 1,000 nodes

This experiment measures how the options in [Meshes](../docs/operating/regions.md#meshes) affect connections,
hops and failure detection. \`npm run experiments mesh\` regenerates this page.

The cluster runs in virtual time, and a message takes 0.2 to 0.5 ms per hop. There are as many shards as
nodes. A ring places the three replicas of each shard. A cell with parentheses gives the mean and then the
maximum.

## Between nodes

**This part does not run complete nodes.** It runs their transport, routing and membership on the simulated
network, with a fixed catalog and without storage or replicas. One node is killed with \`kill -9\`, and
another loses power.

In the full mesh of 1,000 nodes, only the connections of those two nodes are opened, so SWIM cannot run there.
A proxy makes the same connections as a node of a full mesh.

![Connections of a node](mesh.svg)

${table(["nodes", "mesh", "connected to", "hops", "kill -9 noticed", "power failure noticed", "dead by SWIM"], between)}

- **Connected to** is the number of nodes to which a node is connected. The statistic leaves out the five
  voters of the system group, which are connected to all nodes.
- **Hops** are counted for ${MESSAGES} messages between random nodes.
- **Noticed** is the time until the last node stops sending requests to the failed node. In a subset mesh,
  most nodes learn of the failure from the voters.
- **Dead by SWIM** is the time until the last node shows the node without power as dead in \`kvorum members\`.
  Requests do not wait for that.

## Clients

This part runs complete nodes and ${CLIENTS} typed clients. Each client writes three keys per node. In the
rows for \`subset\`, both the clients and the nodes have that option. The table shows the number of
connections, the share of writes that a node forwards, and the mean latency of a write.

${table(["nodes", "mesh", "connections of a client", "of a node (median)", "writes passed on", "mean write"], clients)}

## Subsets

This part measures how evenly the subsetting function alone spreads clients over servers. There are
${CLIENTS_PER_SERVER} clients per server, and each client has a subset of ${SUBSET_SIZE} servers. The
deviation is the largest difference between the number of clients of any server and the mean, as a share of
the mean.

${table(["servers", "deviation, consecutive `clientIndex`", "deviation, random index", "new connections of a client when a server is removed"], evenness)}
`;
}
