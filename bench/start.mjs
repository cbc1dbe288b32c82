/**
 * How soon a single node with default options serves after `kill -9`, with 1,000 keys and with much data. Values are
 * 1 KiB of random bytes, which stay in LevelDB's tables. A start ends with the first answer to a read. The node is then
 * killed again after a second of writes.
 *
 *   npm run build && node bench/start.mjs [DIST …] [--mib 5120] [--rounds 7] [--port 8400] [--keep FOLDER]
 *                                         [--value-bytes 1024]
 *
 * `--keep`: the data stays in this folder, and later runs use it again. Builds take turns on the same data.
 */
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { Redis } from "ioredis";
import { temporaryFolder } from "./lib/cleanup.mjs";
import { Cluster, sleep } from "./lib/cluster.mjs";
import { readFlags } from "./lib/flags.mjs";
import { inTurns } from "./lib/rounds.mjs";
import { unlessSmoke } from "./lib/smoke.mjs";
import { comparisonTable, mib, whole } from "./lib/table.mjs";

/** @typedef {{ dist: string, keys: number }} Store */

const flags = readFlags({
  mib: 5120,
  rounds: 7,
  port: 8400,
  keep: undefined,
  "value-bytes": 1024,
  positionals: [],
});
const VALUE_BYTES = flags["value-bytes"];
const BATCH = Math.ceil(2 ** 20 / VALUE_BYTES);
const SIZES = [1000, Math.ceil((flags.mib * 2 ** 20) / VALUE_BYTES)];
const OWN_DIST = fileURLToPath(new URL("../dist", import.meta.url));
const dists = flags.positionals.length > 0 ? flags.positionals.map((dist) => resolve(dist)) : [OWN_DIST];
const folder = flags.keep ?? temporaryFolder("kvorum-bench-");

/** @param {number} i */
const keyOf = (i) => `key:${String(i).padStart(9, "0")}`;

/** @param {Store} store */
async function start({ dist, keys }) {
  const cluster = new Cluster({ nodes: 1, port: flags.port, dist });
  const node = { ...cluster.nodes[0], dataDir: join(folder, `${keys}x${VALUE_BYTES}`) };
  cluster.nodes[0] = node;
  const began = performance.now();
  await cluster.start();
  return { cluster, node, began, redis: new Redis(node.resp, "127.0.0.1") };
}

/** @type {(redis: Redis, from: number, to: number) => Promise<void>} */
async function write(redis, from, to) {
  const values = randomBytes((to - from) * VALUE_BYTES);
  const pipeline = redis.pipeline();
  for (let i = 0; i < to - from; i++)
    pipeline.set(keyOf(from + i), values.subarray(i * VALUE_BYTES, (i + 1) * VALUE_BYTES));
  for (const [error] of (await pipeline.exec()) ?? []) if (error !== null) throw error;
}

/** @param {Store} store */
async function fill(store) {
  const marker = join(folder, `${store.keys}x${VALUE_BYTES}.filled`);
  if (existsSync(marker)) return;
  const { cluster, node, redis, began } = await start(store);
  for (let from = 0; from < store.keys; from += BATCH)
    await write(redis, from, Math.min(from + BATCH, store.keys));
  const took = whole((performance.now() - began) / 1000);
  console.error(`${whole(store.keys)} keys take ${mib(cluster.disk(node).state)} MiB, after ${took} s`);
  redis.disconnect();
  await cluster.stopNode(node);
  writeFileSync(marker, "");
}

/** @param {Store} store */
async function measure(store) {
  const { cluster, node, redis, began } = await start(store);
  const value = await redis.getBuffer(keyOf(Math.floor(Math.random() * store.keys)));
  const figures = { ms: performance.now() - began, cpu: cluster.cpu(node).all / 1000 };
  if (value?.length !== VALUE_BYTES) throw new Error("a key is missing");
  for (let step = 0; step < unlessSmoke(10, 1); step++) {
    const key = Math.floor(Math.random() * (store.keys - 10));
    await Promise.all([write(redis, key, key + 10), sleep(100)]);
  }
  redis.disconnect();
  await cluster.stopNode(node, "SIGKILL");
  return figures;
}

mkdirSync(folder, { recursive: true });
for (const keys of SIZES) await fill({ dist: dists[0], keys });
// So that the first measured start also follows a kill.
for (const keys of SIZES) await measure({ dist: dists[0], keys });
const stores = dists.flatMap((dist) => SIZES.map((keys) => ({ dist, keys })));
const results = await inTurns(flags.rounds, stores, measure);
for (const [at, dist] of dists.entries()) {
  /** @type {Parameters<typeof comparisonTable>[2]} */
  const rows = SIZES.map((keys, i) => [`${whole(keys)} keys`, results[at * SIZES.length + i]]);
  console.log(comparisonTable(dist, { "ms until it serves": "ms", "CPU ms": "cpu" }, rows));
}
