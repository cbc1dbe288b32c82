/**
 * The hit rate of a cache under each eviction policy, beside that of Redis with as many keys held. Both get the same
 * requests: read a key, and write it if it is missing. Popularity follows Zipf's law, and keys that are similarly
 * popular share a prefix. Needs a build, and `redis-server` or the program that REDIS_SERVER names.
 *
 *   node bench/eviction.mjs [--held 20000] [--requests 300000] [--shards 1] [--nodes 1] [--only lru] [--tags]
 *                           [--seconds 10] [--port 24100]
 *
 * The first half of the requests warms the cache. `--tags` puts each prefix into one shard. Redis tells uses apart
 * only by the second, so its run is stretched to `--seconds`.
 */
import { spawn } from "node:child_process";
import { Zipf } from "../dist/cli/tools/bench/generator/keys.js";
import { EVICTION_POLICIES } from "../dist/core/keys/eviction.js";
import { SeededRandom } from "../dist/data/engine/state/random.js";
import { Redis } from "ioredis";
import { atExit, temporaryFolder } from "./lib/cleanup.mjs";
import { Cluster, sleep } from "./lib/cluster.mjs";
import { chosenNames, readFlags } from "./lib/flags.mjs";
import { present } from "./lib/present.mjs";
import { whole } from "./lib/table.mjs";

const flags = readFlags({
  held: 20_000,
  requests: 300_000,
  shards: 1,
  nodes: 1,
  only: "-",
  tags: false,
  seconds: 10,
  port: 24100,
});
const HOST = "127.0.0.1";
const PREFIXES = ["home", "user", "cart", "page", "item", "view"];
const VALUE = "v".repeat(100);
/** What a key with its value and expiry counts for in Kvorum. */
const KEY_BYTES = 169;
const BATCH = 500;

/** @param {number} rank */
function nameOf(rank) {
  const prefix = PREFIXES[Math.min(PREFIXES.length - 1, Math.floor(Math.log2(1 + (2 * rank) / flags.held)))];
  return `${flags.tags ? `{${prefix}}` : `/${prefix}/`}${String(rank).padStart(14, "0")}`;
}

/** @type {(client: Redis, keys: string[]) => Promise<void>} */
async function write(client, keys) {
  const replies = await client.pipeline(keys.map((key) => ["set", key, VALUE, "EX", 3600])).exec();
  for (const [error] of present(replies)) if (error !== null) throw error;
}

/**
 * `afterBatch` gets the share of the requests that are done.
 * @param {Redis} client
 * @param {(done: number) => Promise<void>} [afterBatch]
 */
async function run(client, afterBatch) {
  const random = new SeededRandom();
  random.reseed(1, 1);
  const ranks = new Zipf(10 * flags.held, 0.9, random);
  const sums = { batches: 0, misses: 0, held: 0 };
  for (let sent = 0; sent < flags.requests; sent += BATCH) {
    const keys = Array.from({ length: BATCH }, () => nameOf(ranks.next()));
    const values = await client.mget(keys);
    const missing = keys.filter((_, at) => values[at] === null);
    await write(client, missing);
    await afterBatch?.(sent / flags.requests);
    if (sent < flags.requests / 2) continue;
    sums.batches++;
    sums.misses += missing.length;
    sums.held += await client.dbsize();
  }
  return { rate: 100 * (1 - sums.misses / sums.batches / BATCH), held: sums.held / sums.batches };
}

/** @type {(client: Redis, policy: string, bytes: number) => Promise<void>} */
async function reset(client, policy, bytes) {
  await client.flushall();
  await client.config("SET", "maxmemory-policy", policy);
  await client.config("SET", "maxmemory", bytes);
}

/**
 * Redis' limit includes its buffers and tables, so it is adjusted after each batch to hold so many keys.
 * @type {(client: Redis, policy: string, held: number) => ReturnType<typeof run>}
 */
async function runRedis(client, policy, held) {
  await reset(client, policy, 0);
  const began = performance.now();
  return run(client, async (done) => {
    const surplus = (await client.dbsize()) - held;
    const used = Number(/used_memory:(\d+)/.exec(await client.info("memory"))?.[1]);
    const limit = Math.round(used - surplus * KEY_BYTES);
    if (surplus > 0)
      await client.pipeline().config("SET", "maxmemory", limit).config("SET", "maxmemory", 0).exec();
    const early = began + done * flags.seconds * 1000 - performance.now();
    if (early > 0) await sleep(early);
  });
}

/** @param {number} port */
async function startRedis(port) {
  const args = ["--bind", HOST, "--port", port, "--save", "", "--dir", temporaryFolder("kvorum-bench-")];
  const server = spawn(process.env["REDIS_SERVER"] ?? "redis-server", args.map(String));
  atExit(() => server.kill());
  await new Promise((resolve, reject) => {
    server.stdout.on("data", (text) => text.includes("Ready to accept") && resolve(null));
    server
      .on("error", reject)
      .on("exit", () => reject(new Error(`redis-server cannot serve at port ${port}`)));
  });
  return server;
}

const cluster = new Cluster({
  nodes: flags.nodes,
  port: flags.port,
  flags: [`--default-shards=${flags.shards}`],
});
await cluster.start();
const redisPort = flags.port + 9;
const server = await startRedis(redisPort);
const [kvorum, redis] = [cluster.ports[0], redisPort].map((port) => new Redis(port, HOST));
/** @param {string[]} row */
const printRow = ([name, ...cells]) =>
  console.log(name.padEnd(16) + cells.map((cell) => cell.padStart(13)).join(""));
printRow(["policy", "Kvorum hits", "keys", "Redis hits", "keys"]);
for (const policy of chosenNames(EVICTION_POLICIES, flags.only)) {
  await reset(kvorum, policy, flags.held * KEY_BYTES);
  const ours = await run(kvorum);
  const theirs = await runRedis(redis, policy, ours.held);
  printRow([policy, ...[ours, theirs].flatMap(({ rate, held }) => [`${rate.toFixed(1)}%`, whole(held)])]);
}
for (const client of [kvorum, redis]) client.disconnect();
server.kill();
await cluster.stop();
