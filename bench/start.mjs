/**
 * How soon a single node with default options serves after `kill -9`, with 1,000 keys and with much data. Values are
 * 1 KiB of random bytes, which stay in LevelDB's tables. A start ends with the first answer to a read. The node is then
 * killed again after a second of writes.
 *
 *   npm run build && node bench/start.mjs [--mib 5120] [--rounds 7] [--port 8400] [--keep FOLDER]
 *                                         [--value-bytes 1024] [--serve=FLAGS]
 *
 * `--keep`: the data stays in this folder, and later runs use it again. `--serve` gives the node options.
 * `KVORUM_DIST` names another build.
 */
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Redis } from "ioredis";
import { temporaryFolder } from "./lib/cleanup.mjs";
import { Cluster, sleep } from "./lib/cluster.mjs";
import { readFlags } from "./lib/flags.mjs";
import { inTurns } from "./lib/rounds.mjs";
import { unlessSmoke } from "./lib/smoke.mjs";
import { comparisonTable, mib, whole } from "./lib/table.mjs";

const flags = readFlags({
  mib: 5120,
  rounds: 7,
  port: 8400,
  keep: undefined,
  serve: "",
  "value-bytes": 1024,
});
const VALUE_BYTES = flags["value-bytes"];
const BATCH = Math.ceil(2 ** 20 / VALUE_BYTES);
const SIZES = [1000, Math.ceil((flags.mib * 2 ** 20) / VALUE_BYTES)];
const folder = flags.keep ?? temporaryFolder("kvorum-bench-");

/** @param {number} i */
const keyOf = (i) => `key:${String(i).padStart(9, "0")}`;

/** @param {number} keys */
async function start(keys) {
  const cluster = new Cluster({ nodes: 1, port: flags.port, flags: flags.serve.split(" ").filter(Boolean) });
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

/** @param {number} keys */
async function fill(keys) {
  const marker = join(folder, `${keys}x${VALUE_BYTES}.filled`);
  if (existsSync(marker)) return;
  const { cluster, node, redis, began } = await start(keys);
  for (let from = 0; from < keys; from += BATCH) await write(redis, from, Math.min(from + BATCH, keys));
  const took = whole((performance.now() - began) / 1000);
  console.error(`${whole(keys)} keys take ${mib(cluster.disk(node).state)} MiB, after ${took} s`);
  redis.disconnect();
  await cluster.stopNode(node);
  writeFileSync(marker, "");
}

/** @param {number} keys */
async function measure(keys) {
  const { cluster, node, redis, began } = await start(keys);
  const value = await redis.getBuffer(keyOf(Math.floor(Math.random() * keys)));
  const figures = { ms: performance.now() - began, cpu: cluster.cpu(node).all / 1000 };
  if (value?.length !== VALUE_BYTES) throw new Error("a key is missing");
  for (let step = 0; step < unlessSmoke(10, 1); step++) {
    const key = Math.floor(Math.random() * (keys - 10));
    await Promise.all([write(redis, key, key + 10), sleep(100)]);
  }
  redis.disconnect();
  await cluster.stopNode(node, "SIGKILL");
  return figures;
}

mkdirSync(folder, { recursive: true });
for (const keys of SIZES) await fill(keys);
// So that the first measured start also follows a kill.
for (const keys of SIZES) await measure(keys);
const results = await inTurns(flags.rounds, SIZES, measure);
/** @type {Parameters<typeof comparisonTable>[2]} */
const rows = SIZES.map((keys, i) => [`${whole(keys)} keys`, results[i]]);
console.log(comparisonTable("after kill -9", { "ms until it serves": "ms", "CPU ms": "cpu" }, rows));
