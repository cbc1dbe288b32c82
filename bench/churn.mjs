/**
 * Whether memory stays flat while clients come and go. Each round opens and closes connections of every kind, and uses
 * names that never come again: a session, locks, a watch, scripts, channels, tracked keys. Half of the clients leave
 * without cleaning up. At intervals every node collects its garbage and reports what is left. Needs a build.
 *
 *   node bench/churn.mjs [--minutes 60] [--rate 2] [--samples 12] [--nodes 3] [--port 24100] [--snapshots FOLDER]
 *
 * `--rate` is rounds a second. `--snapshots` writes the heap of the first node at each sample, for Chrome's DevTools.
 * Bounded tables fill first: sessions for 15 minutes, compiled scripts and the watch history for some 2,000 rounds.
 */
import { once } from "node:events";
import { get } from "node:http";
import { join } from "node:path";
import { Redis } from "ioredis";
import { connect, counter, lock } from "../dist/entries/client.js";
import { Cluster, sleep } from "./lib/cluster.mjs";
import { readFlags } from "./lib/flags.mjs";
import { present } from "./lib/present.mjs";

/**
 * @import { BenchNode } from "./lib/cluster.mjs"
 * @import { Cell } from "./lib/table.mjs"
 */

const flags = readFlags({ minutes: 60, rate: 2, samples: 12, nodes: 3, port: 24100, snapshots: undefined });
const HOST = "127.0.0.1";
const SAMPLES = flags.samples;
const SAMPLE_MS = (flags.minutes * 60_000) / SAMPLES;
const ROUND_MS = 1000 / flags.rate;
const SCRIPTS_PER_ROUND = 4;
const LEASE_MS = 2000;
// Clients wait for as long as a node takes to write a heap snapshot.
const TIMEOUT_MS = 60_000;
const KEYSPACES = { locks: lock({ shards: 1 }), visits: counter({ shards: 1 }) };

/** @type {(port: number, round: number, isTidy: boolean) => Promise<void>} */
async function typedClient(port, round, isTidy) {
  const db = await connect(`kvorum://${HOST}:${port}`, { keyspaces: KEYSPACES, timeout: TIMEOUT_MS });
  const key = `round-${round}`;
  const held = await db.locks.acquire(key, { ttl: LEASE_MS });
  await db.visits.increment(key);
  await db.visits.delete(key);
  if (isTidy) await held.release();
  db.close();
}

/** @type {(port: number, round: number, isTidy: boolean) => Promise<void>} */
async function redisClient(port, round, isTidy) {
  const redis = new Redis(port, HOST, { enableReadyCheck: false, retryStrategy: null });
  const key = `round-${round}`;
  const pipeline = redis.pipeline().call("CLIENT", "SETNAME", key).call("CLIENT", "TRACKING", "ON");
  for (let script = 0; script < SCRIPTS_PER_ROUND; script++) {
    pipeline.eval(`return redis.call('SET', KEYS[1], '${round}.${script}', 'PX', ${LEASE_MS})`, 1, key);
  }
  pipeline.call("GET", key).call("LOCK.ACQUIRE", `lock-${round}`, key, LEASE_MS);
  pipeline.call("PUBLISH", key, "news").call("WATCH", key);
  for (const [error] of present(await pipeline.exec())) if (error !== null) throw error;
  await Promise.all([redis.subscribe(key), redis.psubscribe(`${key}*`)]);
  if (isTidy) await redis.quit();
  else redis.disconnect();
}

/**
 * Leaves as soon as the watch has begun.
 * @type {(port: number, round: number, isTidy: boolean) => Promise<void>}
 */
async function httpWatcher(port, round) {
  const path = `/v1/keyspaces/visits/watch?prefix=round-${round}`;
  const [response] = await once(get({ host: HOST, port: port + 1, path, agent: false }), "response");
  if (response.statusCode !== 200) throw new Error(`${path} answers ${response.statusCode}`);
  response.destroy();
}

/** @type {(node: BenchNode, snapshot?: string) => Promise<NodeJS.MemoryUsage>} */
async function measure(node, snapshot) {
  present(node.process).send({ snapshot });
  return (await once(present(node.process), "message"))[0];
}

/** @param {number} bytes */
const megabytes = (bytes) => (bytes / 1e6).toFixed(1);
/** @param {Cell[]} cells */
const printRow = (cells) => console.log(cells.map((cell, i) => `${cell}`.padStart(i < 2 ? 8 : 22)).join(""));

const cluster = new Cluster({
  nodes: flags.nodes,
  port: flags.port,
  // At their default sizes, the log in memory and the record cache would take hours to fill, and hide a slow leak.
  flags: ["--storage-compact-at-bytes=128KiB", "--limits-record-cache-bytes=2MiB"],
  nodeFlags: ["--expose-gc", `--import=${new URL("lib/heap-meter.mjs", import.meta.url)}`],
  ipc: true,
});
await cluster.start();
(await connect(`kvorum://${HOST}:${cluster.ports[0]}`, { keyspaces: KEYSPACES, ensure: true })).close();

printRow(["minute", "rounds", "heap, MB", "buffers, MB", "resident, MB"]);
const began = performance.now();
let rounds = 0;
for (let sample = 1; sample <= SAMPLES; sample++) {
  const end = performance.now() + SAMPLE_MS;
  do {
    const pause = ROUND_MS >= 1 ? sleep(ROUND_MS) : null;
    const port = cluster.ports[rounds % cluster.ports.length];
    const clients = [typedClient, redisClient, httpWatcher];
    await Promise.all([pause, ...clients.map((client) => client(port, rounds, rounds % 2 === 0))]);
    rounds++;
  } while (performance.now() < end);
  const snapshot = flags.snapshots && join(flags.snapshots, `${sample}.heapsnapshot`);
  /** @type {NodeJS.MemoryUsage[]} */
  const all = [];
  for (const [i, node] of cluster.nodes.entries())
    all.push(await measure(node, i === 0 ? snapshot : undefined));
  /** @param {keyof NodeJS.MemoryUsage} name */
  const ofAll = (name) => all.map((memory) => megabytes(memory[name])).join(" / ");
  const minute = ((performance.now() - began) / 60_000).toFixed(1);
  printRow([minute, rounds, ofAll("heapUsed"), ofAll("arrayBuffers"), ofAll("rss")]);
}
await cluster.stop();
