/**
 * What grows with the number of keys. A cluster with more keys than its caches hold takes turns with one that has
 * 1,000, while 64 connections to the leader overwrite or read random keys. Values are 100 random characters.
 *
 *   node bench/scale.mjs [--keys 3000000] [--nodes 3] [--rounds 3] [--seconds 5] [--port 7900] [--serve=FLAGS]
 *     [--profile FOLDER]
 *
 * `--serve` gives the nodes options, such as --limits-record-cache-bytes=1GiB.
 * `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { Cluster, profileFlags } from "./lib/cluster.mjs";
import { readFlags } from "./lib/flags.mjs";
import { generate, measureLoad, warmUpLoad } from "./lib/generator.mjs";
import { untilQuiet } from "./lib/machine.mjs";
import { inTurns } from "./lib/rounds.mjs";
import { figure, markdown, mib, ratioOf, spread, whole } from "./lib/table.mjs";
import { ROUND_SECONDS } from "./lib/warm-up.mjs";

/** @typedef {{ cluster: Cluster, keys: number }} Store */

const flags = readFlags({
  keys: 3_000_000,
  nodes: 3,
  rounds: 3,
  seconds: ROUND_SECONDS,
  port: 7900,
  serve: "",
  profile: undefined,
});

/** @param {Store} store */
const loadOf = async ({ cluster, keys }) => ({
  ports: [(await cluster.leader()).resp],
  keys,
  valueBytes: 100,
  clients: 64,
});

/** @type {(keys: number, port: number, nodeFlags?: string[]) => Promise<Store>} */
async function start(keys, port, nodeFlags = []) {
  const cluster = new Cluster({
    nodes: flags.nodes,
    port,
    nodeFlags,
    flags: flags.serve.split(" ").filter(Boolean),
  });
  await cluster.start();
  const load = await loadOf({ cluster, keys });
  const { seconds } = await generate({ ...load, kind: "fill", clients: 8, pipeline: 100, seconds: Infinity });
  console.error(`${whole(keys)} keys are written after ${whole(seconds)} s`);
  return { cluster, keys };
}

/** @type {(kind: "write" | "read", seconds: number) => Promise<string[][]>} */
async function compare(kind, seconds) {
  for (const store of stores) {
    await untilQuiet();
    await warmUpLoad(`${whole(store.keys)} keys, ${kind}s`, { ...(await loadOf(store)), kind });
  }
  const [small, large] = await inTurns(flags.rounds, stores, async (store) =>
    measureLoad(() => store.cluster.cpuOfAll().all, {
      ...(await loadOf(store)),
      kind,
      seconds,
      warmSeconds: 0.3,
    }),
  );
  return [
    [`${kind}s/s`, "1x", ratioOf(large, small, "perSecond")],
    [`CPU per ${kind}`, "1x", ratioOf(large, small, "cpu")],
  ];
}

/** @type {(title: string, bytes: (cluster: Cluster, node: Cluster["nodes"][number]) => number) => string[]} */
const sizeRow = (title, bytes) => [
  `${title}, MiB`,
  ...stores.map(({ cluster }) =>
    spread(
      cluster.nodes.map((node) => bytes(cluster, node)),
      mib,
    ),
  ),
];

/** @param {Store} store */
async function restart(store) {
  const { cluster } = store;
  await Promise.all(cluster.nodes.map((node) => cluster.stopNode(node, "SIGKILL")));
  for (const node of cluster.nodes) cluster.startNode(node);
  const times = await cluster.untilAllReady();
  // A read of a key that is lost fails the benchmark.
  await generate({ ...(await loadOf(store)), kind: "read", requests: 1000, seconds: Infinity });
  await cluster.stop();
  return spread(times, (time) => figure(time / 1000));
}

const stores = [
  await start(1000, flags.port),
  await start(flags.keys, flags.port + 10 * flags.nodes, profileFlags(flags.profile)),
];
const rows = [
  // Turns of writes are longer, so that they include compactions.
  ...(await compare("write", 2 * flags.seconds)),
  ...(await compare("read", flags.seconds)),
  sizeRow("memory of a node", (cluster, node) => cluster.memory(node).own),
  sizeRow("its data on disk", (cluster, node) => cluster.disk(node).state),
  sizeRow("its log on disk", (cluster, node) => cluster.disk(node).log),
  ["restart after `kill -9` of all nodes, s", await restart(stores[0]), await restart(stores[1])],
];
console.log(markdown(["measure", ...stores.map(({ keys }) => `${whole(keys)} keys`)], rows));
