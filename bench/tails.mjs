/**
 * The latency of writes while one of three replicas is slow: active replication beside Raft, in one cluster.
 * experiments/tails.ts has it in virtual time.
 *
 *   npm run build && node bench/tails.mjs [--seconds 1.5] [--rate 500] [--port 8760]
 *
 * Writes leave at a steady rate, whether or not earlier ones are answered. A stall is SIGSTOP for 50 ms, a tenth of
 * the time; a slow disk takes 20 ms longer for a sync. Clients are at the leader (the sequencer), except where that
 * stalls. For a p99.9 that is more than the maximum, give --seconds 10.
 *
 * `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { Redis } from "ioredis";
import { ANSWERS, ORDERINGS } from "../dist/core/replication/replications.js";
import { Cluster, sleep, stallNodes } from "./lib/cluster.mjs";
import { readFlags } from "./lib/flags.mjs";
import { present } from "./lib/present.mjs";
import { unlessSmoke } from "./lib/smoke.mjs";
import { table } from "./lib/table.mjs";

/** @import { BenchNode } from "./lib/cluster.mjs" */

/**
 * @typedef {"leader" | "other"} Role
 * @typedef {{ begin?: (nodes: BenchNode[]) => () => void, at?: Role, client?: Role }} Trouble
 */

const KEYSPACES = [
  { name: "raft" },
  ...ORDERINGS.flatMap((order) =>
    ANSWERS.map((answer) => ({
      name: `${answer}-${order}`,
      replication: /** @type {const} */ ("active"),
      answer,
      order,
    })),
  ),
];
/** @type {Record<string, Trouble>} */
const TROUBLES = {
  "all is well": {},
  "another replica stalls": { begin: stall, at: "other" },
  "the leader stalls (client elsewhere)": { begin: stall, at: "leader", client: "other" },
  "another replica has a slow disk": { begin: slowDisk, at: "other" },
  "the leader has a slow disk": { begin: slowDisk, at: "leader" },
};
const STALL_MS = 50;
const SLOW_SYNC_MS = 20;
/** More than writes can be under way during a stall: a connection's answers come in order. */
const CONNECTIONS = 64;
const VALUE = "x".repeat(100);

const flags = readFlags({ seconds: 1.5, rate: 500, port: 8760 });
const cluster = new Cluster({
  nodes: 3,
  port: flags.port,
  flags: ["--placement-leaders-follow-writes=false"],
  nodeFlags: ["--conditions=development", `--import=${new URL("lib/slow-disk.mjs", import.meta.url)}`],
  ipc: true,
});
await cluster.start();
for (const spec of KEYSPACES) await cluster.createKeyspace({ ...spec, shards: 1 });
const clients = new Map(
  cluster.nodes.map((node) => [
    node,
    Array.from({ length: CONNECTIONS }, () => new Redis(node.resp, "127.0.0.1")),
  ]),
);
await sleep(1000);
for (const { name } of KEYSPACES)
  await Promise.all(cluster.nodes.map((node) => write(node, name, unlessSmoke(1.5, 0.01))));

const rows = [];
for (const [title, trouble] of Object.entries(TROUBLES)) {
  const row = [title];
  for (const { name } of KEYSPACES) row.push(await measure(name, trouble));
  rows.push(row);
}
console.log(table(["ms: p50 / p99 / p99.9", ...KEYSPACES.map(({ name }) => name)], rows));
for (const client of [...clients.values()].flat()) client.disconnect();
await cluster.stop();

/** @type {(keyspace: string, trouble: Trouble) => Promise<string>} */
async function measure(keyspace, { begin, at, client = "leader" }) {
  const byRole = await rolesOf(keyspace);
  // Wakes the shard, and the leases.
  await write(byRole[client][0], keyspace, unlessSmoke(0.1, 0.01));
  const end = begin?.(byRole[present(at)]);
  const latencies = await write(byRole[client][0], keyspace, flags.seconds);
  end?.();
  return [0.5, 0.99, 0.999]
    .map((share) => latencies[Math.ceil(share * latencies.length) - 1].toFixed(1))
    .join(" / ");
}

/** @param {string} name */
async function rolesOf(name) {
  for (let attempt = 0; attempt < 100; attempt++) {
    for (const node of cluster.nodes) {
      const { replicas } = await cluster.status(node);
      if (replicas.some(({ keyspace, role }) => keyspace === name && role === "leader"))
        return { leader: [node], other: cluster.nodes.filter((other) => other !== node) };
    }
    await sleep(100);
  }
  throw new Error(`${name} has no leader`);
}

/**
 * Latencies in milliseconds, ascending.
 * @type {(node: BenchNode, keyspace: string, seconds: number) => Promise<number[]>}
 */
async function write(node, keyspace, seconds) {
  const rate = flags.rate;
  const start = performance.now();
  const answers = [];
  for (let i = 0; i < seconds * rate; i++) {
    const early = start + (1000 * i) / rate - performance.now();
    if (early > 0) await sleep(early);
    const client = present(clients.get(node))[i % CONNECTIONS];
    const sent = performance.now();
    answers.push(client.set(`${keyspace}:${i % 1000}`, VALUE).then(() => performance.now() - sent));
  }
  return (await Promise.all(answers)).sort((a, b) => a - b);
}

/** @param {BenchNode[]} nodes */
function stall(nodes) {
  return stallNodes(nodes, STALL_MS, () => 18 * STALL_MS * Math.random());
}

/** @param {BenchNode[]} nodes */
function slowDisk([node]) {
  present(node.process).send({ syncDelay: SLOW_SYNC_MS });
  return () => present(node.process).send({ syncDelay: 0 });
}
