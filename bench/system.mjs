/**
 * A whole cluster under load, one dimension at a time: nodes, connections, size of values, shards, share of reads.
 * Every point is measured right after the default point (3 nodes, 64 connections, 100 bytes, 8 shards, writes only),
 * and what is printed beside it is the ratio of the two: figures drift with the machine, ratios much less.
 *
 *   npm run build && node bench/system.mjs [--quick] [--only nodes,connections,value,shards,reads] [--seconds 5]
 *                                          [--rounds 2] [--port 7900] [--json]
 *
 * A small closed-loop client in a process of its own asks one node, as a plain Redis client does. CPU is what the
 * kernel counted for all nodes together (/proc/PID/stat), for each operation.
 *
 * `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { availableParallelism } from "node:os";
import { Cluster, sleep } from "./lib/cluster.mjs";
import { readFlags, say } from "./lib/flags.mjs";
import { generate } from "./lib/generator.mjs";
import { present } from "./lib/present.mjs";
import { unlessSmoke } from "./lib/smoke.mjs";
import { ratioOf, spreadOf, table } from "./lib/table.mjs";
import { ROUND_SECONDS, warmUp } from "./lib/warm-up.mjs";

/** @import { Rounds } from "./lib/table.mjs" */

/** @typedef {typeof DEFAULT} Point */

const flags = readFlags({
  quick: false,
  only: undefined,
  seconds: undefined,
  rounds: undefined,
  port: 7900,
  json: false,
});
const SECONDS = Number(flags.seconds ?? (flags.quick ? 1.5 : ROUND_SECONDS));
const ROUNDS = Number(flags.rounds ?? (flags.quick ? 1 : 2));
const KEYS = unlessSmoke(1000, 20);

const DEFAULT = { nodes: 3, connections: 64, value: 100, shards: 8, reads: 0 };
const ALL_SWEEPS = flags.quick
  ? { nodes: [1, 5], connections: [1, 256], value: [16, 65_536], shards: [1, 64], reads: [0.5, 1] }
  : {
      nodes: [1, 5],
      connections: [1, 4, 16, 256],
      // With larger values, 64 connections outrun the disk and are refused. large-values.mjs measures those.
      value: [16, 1024, 16_384, 131_072],
      shards: [1, 2, 32, 64],
      reads: [0.5, 0.9, 1],
    };
/** @type {Record<string, number[]>} */
const SWEEPS = unlessSmoke(ALL_SWEEPS, {
  nodes: [1],
  connections: [1],
  value: [16],
  shards: [1],
  reads: [0.5],
});

/** @type {Map<number, Cluster>} */
const clusters = new Map();

/**
 * Clusters live until another number of nodes is asked for: more processes than needed would only take memory.
 * @param {number} nodes
 */
async function clusterOf(nodes) {
  const running = clusters.get(nodes);
  if (running !== undefined) return running;
  const cluster = new Cluster({ nodes, port: flags.port + (nodes === DEFAULT.nodes ? 0 : 50) });
  clusters.set(nodes, cluster);
  await cluster.start();
  return cluster;
}

/**
 * The keyspace with so many shards, on all nodes of the cluster; what it is named in front of keys.
 * @type {(cluster: Cluster, point: Point) => Promise<string>}
 */
async function keyspace(cluster, { nodes, shards }) {
  const name = `s${shards}`;
  if (!(await cluster.status()).keyspaces.some((each) => each.name === name)) {
    await cluster.createKeyspace({ name, shards, replicas: Math.min(nodes, 5) });
    await untilLed(cluster, name, shards);
  }
  return `${name}:`;
}

/** @type {(cluster: Cluster, name: string, shards: number) => Promise<void>} */
async function untilLed(cluster, name, shards) {
  for (;;) {
    const states = await cluster.statuses();
    const led = states.flatMap((state) => state.replicas);
    if (led.filter((each) => each.keyspace === name && each.role === "leader").length === shards) return;
    await sleep(50);
  }
}

/**
 * Shards that nobody asks keep nodes busy nevertheless.
 * @param {Point} point
 */
async function forget({ nodes, shards }) {
  const cluster = present(clusters.get(nodes));
  if (nodes !== DEFAULT.nodes) {
    await cluster.stop();
    clusters.delete(nodes);
  } else if (shards !== DEFAULT.shards) {
    await cluster.admin({ type: "keyspace-drop", name: `s${shards}` });
  }
}

/** @param {Point} point */
async function once(point, seconds = SECONDS) {
  const cluster = await clusterOf(point.nodes);
  const prefix = await keyspace(cluster, point);
  // Fewer keys where they are large: the disk should hold them, and the cache does not matter here.
  const keys = point.value > 16_384 ? 64 : KEYS;
  const { connections, value, reads } = point;
  const shape = { ports: [cluster.ports[0]], valueBytes: value, keys, prefix };
  if (reads > 0) await generate({ ...shape, kind: "fill", clients: 16, seconds: Infinity });
  const before = cluster.cpuOfAll();
  const result = await generate({ ...shape, kind: "write", clients: connections, seconds, reads });
  const after = cluster.cpuOfAll();
  return { ...result, cpu: (after.all - before.all) / result.ops };
}

const MEASURES = ["perSecond", "p50", "p99", "cpu"];

/**
 * The point and the default, in turn.
 * @param {Point} point
 */
async function compared(point) {
  // Both have to be compiled and connected before they count.
  for (const each of [DEFAULT, point])
    await warmUp(JSON.stringify(each), async (seconds) => (await once(each, seconds)).perSecond);
  /** @type {Rounds[]} */
  const [bases, rounds] = [[], []];
  for (let i = 0; i < ROUNDS; i++) {
    bases.push(await once(DEFAULT));
    rounds.push(await once(point));
  }
  return { rounds, bases };
}

/** @type {Record<string, (n: number) => string>} */
const show = { value: (n) => (n < 1024 ? `${n} B` : `${n / 1024} KiB`), reads: (n) => `${n * 100}%` };

const results = [];
const wanted = flags.only?.split(",") ?? Object.keys(SWEEPS);
say(
  `${availableParallelism()} processors; default: 3 nodes, 64 connections, 100 B, 8 shards, no reads; ${SECONDS} s each`,
);
for (const dimension of wanted) {
  const rows = [];
  for (const value of SWEEPS[dimension]) {
    const point = { ...DEFAULT, [dimension]: value };
    const { rounds, bases } = await compared(point);
    await forget(point);
    results.push({ dimension, value, rounds, bases });
    rows.push([
      `${dimension === "value" ? "value size" : dimension} ${(show[dimension] ?? String)(value)}`,
      ...MEASURES.flatMap((name) => [spreadOf(rounds, name), ratioOf(rounds, bases, name)]),
      spreadOf(bases, "perSecond"),
    ]);
  }
  say(`\n${table(["", "ops/s", "", "p50 us", "", "p99 us", "", "CPU us/op", "", "default ops/s"], rows)}`);
}
for (const cluster of clusters.values()) await cluster.stop();
if (flags.json)
  console.log(JSON.stringify({ default: DEFAULT, seconds: SECONDS, rounds: ROUNDS, results }, null, 2));
