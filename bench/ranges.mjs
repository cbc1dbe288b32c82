/**
 * Range placement on three nodes, with the typed client in this process and values of 100 bytes: single keys beside a
 * keyspace that is placed by hash, scans, and a move of all keys while 16 callers write to random ones.
 *
 *   npm run build && node bench/ranges.mjs [--keys 100000] [--seconds 10] [--port 24700]
 */
import { Redis } from "ioredis";
import { connect, register } from "../dist/entries/client.js";
import { Cluster, sleep } from "./lib/cluster.mjs";
import { readFlags } from "./lib/flags.mjs";
import { present } from "./lib/present.mjs";
import { table } from "./lib/table.mjs";
import { repeatFor } from "./lib/objects/load.mjs";
import { ROUND_SECONDS, warmUp } from "./lib/warm-up.mjs";

const flags = readFlags({ keys: 100_000, seconds: ROUND_SECONDS, port: 24700 });
const KEYS = flags.keys;
const VALUE = "x".repeat(98);
/** @param {number} i */
const keyOf = (i) => String(i).padStart(9, "0");
const anyKey = () => keyOf(Math.floor(Math.random() * KEYS));
/** @type {(count: number, began: number) => string} */
const perSecond = (count, began) =>
  Math.round((1000 * count) / (performance.now() - began)).toLocaleString("en");
/** @type {string[][]} */
const rows = [];

/**
 * `call` may answer how many keys it has read.
 * @type {(name: string, callers: number, call: () => Promise<unknown>, lasting?: Promise<void>) => Promise<void>}
 */
async function measure(name, callers, call, lasting = sleep(1000 * flags.seconds)) {
  const over = new AbortController();
  /** @type {number[]} */
  const times = [];
  const began = performance.now();
  let keys = 0;
  const loop = async () => {
    while (!over.signal.aborted) {
      const at = performance.now();
      const result = await call();
      keys += typeof result === "number" ? result : 1;
      times.push(performance.now() - at);
    }
  };
  await Promise.all([lasting.finally(() => over.abort()), ...Array.from({ length: callers }, loop)]);
  times.sort((a, b) => a - b);
  rows.push([
    name,
    String(callers),
    perSecond(keys, began),
    ...[0.5, 0.99, 1].map((share) => times[Math.ceil(share * times.length) - 1].toFixed(1)),
  ]);
}

async function move() {
  const began = performance.now();
  await cluster.admin({ type: "range-move", name: "ranged", key: "", shard: 1 });
  while (present((await cluster.keyspace("ranged")).layout).totals.moves === 0) await sleep(100);
  rows.push(["the move", "", perSecond(KEYS, began), "", "", ""]);
}

const cluster = new Cluster({ nodes: 3, port: flags.port });
await cluster.start();
const limits = { maxRangeBytes: 2 ** 40, maxRangeLoad: 1e9 };
const db = await connect(cluster.url, {
  keyspaces: { ranged: register({ placement: "range", shards: 2, limits }), hashed: register({ shards: 1 }) },
  ensure: true,
});
const redis = new Redis(cluster.ports[0], "127.0.0.1");
for (const name of ["hashed", "ranged"])
  for (let at = 0; at < KEYS; at += 1000)
    await redis.mset(
      Array.from({ length: 1000 }, (_, i) => [`${name}:${keyOf(at + i)}`, JSON.stringify(VALUE)]).flat(),
    );
redis.disconnect();

const write = () => db.ranged.set(anyKey(), VALUE);
await warmUp("set and get", async (slice) => {
  const { calls, seconds } = await repeatFor(slice, 64, () => write().then(() => db.hashed.get(anyKey())));
  return calls / seconds;
});
for (const name of /** @type {const} */ (["hashed", "ranged"])) {
  await measure(`get, ${name}`, 64, () => db[name].get(anyKey()));
  await measure(`set, ${name}`, 64, () => db[name].set(anyKey(), VALUE));
}
/** @param {Parameters<typeof db.ranged.entryPage>[0]} bounds */
const scan = async (bounds) => (await db.ranged.entryPage(bounds)).entries.length;
for (const pageSize of [10, 1000]) {
  await measure(`scan of ${pageSize}`, 1, () => scan({ from: anyKey(), pageSize }));
  await measure(`scan of ${pageSize}, backwards`, 1, () => scan({ to: anyKey(), reverse: true, pageSize }));
}
await measure("set before the move", 16, write);
await measure("set during the move", 16, write, move());
console.log(table(["", "callers", "keys a second", "p50 ms", "p99 ms", "longest ms"], rows));
await db.close();
await cluster.stop();
