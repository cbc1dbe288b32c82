/**
 * What a cluster of three costs while nobody asks it, and how soon all of its shards have leaders.
 *
 *   npm run build && node bench/idle.mjs [--shards 1,100,1000] [--seconds 30] [--port 17600] [--load]
 *
 * For each number of shards: a new cluster, a keyspace that brings it to that number, a pause until all shards sleep,
 * then the processor time of each node over `seconds`, in percent of one core, beside an idle `redis-server` over the
 * same seconds (if it is installed). Then one node is killed with -9 and started again. `--load`: the same while 64
 * connections write to all shards.
 *
 * `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { spawn } from "node:child_process";
import { atExit } from "./lib/cleanup.mjs";
import { Cluster, sleep, ticks } from "./lib/cluster.mjs";
import { readFlags } from "./lib/flags.mjs";
import { startLoad } from "./lib/generator.mjs";
import { locate } from "./lib/peers.mjs";
import { unlessSmoke } from "./lib/smoke.mjs";

/**
 * @import { NodeStatus } from "../dist/api/status.js"
 * @import { BenchNode } from "./lib/cluster.mjs"
 */

const flags = readFlags({ shards: "1,100,1000", seconds: 30, port: 17600, load: false });
const { seconds, port } = flags;
/** Of the keyspace that every cluster has. */
const DEFAULT_SHARDS = 1;
const ELECTIONS_TIMEOUT_MS = 300_000;
/** Which node is killed. */
const LOST = 1;

const redis = startRedis();
for (const shards of flags.shards.split(",").map(Number)) await measure(shards);
redis?.kill();

function startRedis() {
  if (locate("redis-server") === undefined) {
    console.log("redis-server is not installed: there is nothing to compare with");
    return null;
  }
  const flags = ["--port", `${port + 90}`, "--bind", "127.0.0.1", "--save", ""];
  const server = spawn("redis-server", flags, { stdio: "ignore" });
  atExit(() => server.kill());
  return server;
}

/** @param {number} shards */
async function measure(shards) {
  const cluster = new Cluster({ nodes: 3, port });
  await cluster.start();
  const from = performance.now();
  if (shards > DEFAULT_SHARDS) {
    await cluster.createKeyspace({ name: "many", shards: shards - DEFAULT_SHARDS });
  }
  const created = performance.now() - from;
  const led = await untilLed(cluster.nodes, shards);
  console.log(`${shards} shards: created in ${shown(created)}, all led ${shown(led)} later`);
  console.log(`${shards} shards: all asleep ${shown(await cluster.untilAsleep())} later`);
  console.log(`${shards} shards, idle: ${await idle(cluster)}`);
  await lose(cluster, shards, "idle");
  if (flags.load) {
    const prefix = shards > DEFAULT_SHARDS ? "many:" : "";
    const stopLoad = await startLoad({
      // Not the node that is killed: the generator ends with a connection of its own.
      ports: cluster.ports.filter((_, i) => i !== LOST),
      kind: "write",
      clients: 64,
      valueBytes: 100,
      keys: 100_000,
      prefix,
      tolerant: true,
    });
    await sleep(unlessSmoke(10_000, 200));
    console.log(`${shards} shards under load: ${await countLed(cluster.nodes)} are led`);
    await lose(cluster, shards, "under load");
    const { ops, perSecond, p50, p99 } = await stopLoad();
    console.log(`${shards} shards: ${ops} writes, ${perSecond}/s, p50 ${p50} µs, p99 ${p99} µs`);
  }
  await cluster.stop();
}

/**
 * In percent of one core.
 * @param {Cluster} cluster
 */
async function idle(cluster) {
  const used = () => [
    ...cluster.nodes.map((node) => cluster.cpu(node).all),
    ...(redis === null ? [] : [ticks(`/proc/${redis.pid}/stat`)]),
  ];
  const before = used();
  await sleep(seconds * 1000);
  const percents = used().map((micros, i) => `${((micros - before[i]) / (seconds * 10_000)).toFixed(2)}%`);
  return `${percents.slice(0, 3).join(", ")} of a core; redis-server ${percents[3] ?? "-"}`;
}

/**
 * Kills one node, and brings it back.
 * @type {(cluster: Cluster, shards: number, when: string) => Promise<void>}
 */
async function lose(cluster, shards, when) {
  const lost = cluster.nodes[LOST];
  await cluster.stopNode(lost, "SIGKILL");
  const elected = await untilLed(
    cluster.nodes.filter((node) => node !== lost),
    shards,
  );
  cluster.startNode(lost);
  const ready = await cluster.untilReady(lost);
  console.log(
    `${shards} shards, a node killed ${when}: all led after ${shown(elected)}; it was ready again in ${shown(ready)}`,
  );
}

/**
 * Shards that one of the nodes leads, the system group not counted.
 * @param {BenchNode[]} nodes
 */
async function countLed(nodes) {
  const led = new Set();
  for (const node of nodes) {
    const url = `http://127.0.0.1:${node.http}/v1/status`;
    const { replicas } = /** @type {NodeStatus} */ (await (await fetch(url)).json());
    for (const { group, role } of replicas) if (group !== 0 && role === "leader") led.add(group);
  }
  return led.size;
}

/**
 * Milliseconds.
 * @type {(nodes: BenchNode[], shards: number) => Promise<number>}
 */
async function untilLed(nodes, shards) {
  const from = performance.now();
  for (;;) {
    const led = await countLed(nodes);
    if (led === shards) return performance.now() - from;
    if (performance.now() - from > ELECTIONS_TIMEOUT_MS)
      throw new Error(`only ${led} of ${shards} shards are led`);
    await sleep(100);
  }
}

/** @param {number} milliseconds */
function shown(milliseconds) {
  return milliseconds < 10_000 ? `${Math.round(milliseconds)} ms` : `${(milliseconds / 1000).toFixed(1)} s`;
}
