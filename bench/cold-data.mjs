/**
 * Range reads and backups of more data than the caches hold, in two or more builds that take turns.
 *
 *   npm run build && node bench/cold-data.mjs DIST DIST … [--keys 100000] [--rounds 7] [--seconds 2] [--port 8300]
 *                                             [--only backup] [--writes 500]
 *
 * `--writes`: so many values of 1 KiB are written each second beside the load. Long reads take another path once
 * the store has changed (src/io/storage/leveldb/reads.ts).
 */
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { resolve } from "node:path";
import { Redis } from "ioredis";
import { Cluster } from "./lib/cluster.mjs";
import { chosenNames, readFlags } from "./lib/flags.mjs";
import { startLoad } from "./lib/generator.mjs";
import { comparisonTable } from "./lib/table.mjs";
import { warmUp } from "./lib/warm-up.mjs";

/** @typedef {{ dist: string, cluster: Cluster, redis: Redis }} Build */

const flags = readFlags({
  keys: 100_000,
  rounds: 7,
  seconds: 2,
  port: 8300,
  only: "",
  writes: 500,
  positionals: [],
});
const BATCH = 500;
const text = (bytes = 100) => randomBytes(bytes / 2).toString("hex");
const anyKey = () => Math.floor(Math.random() * flags.keys);

/** @type {(read: (redis: Redis) => Promise<unknown>) => (build: Build) => Promise<number>} */
const reads =
  (read) =>
  async ({ redis }) => {
    const end = performance.now() + 1000 * flags.seconds;
    let count = 0;
    const reader = async () => {
      for (; performance.now() < end; count++) await read(redis);
    };
    await Promise.all(Array.from({ length: 16 }, reader));
    return count;
  };

/** @type {(keyspace: string) => (build: Build) => Promise<number>} */
const backup =
  (keyspace) =>
  async ({ cluster }) => {
    const args = [
      cluster.main,
      "backup",
      "-",
      "--keyspace",
      keyspace,
      "--url",
      `127.0.0.1:${cluster.ports[0]}`,
    ];
    const [code] = await once(spawn(process.execPath, args, { stdio: "ignore" }), "exit");
    if (code !== 0) throw new Error(`the backup of ${keyspace} ended with ${code}`);
    return flags.keys;
  };

/** @type {Record<string, (build: Build) => Promise<number>>} */
const LOADS = {
  "reads of small hashes": reads((redis) => redis.hgetall(`hashes:${anyKey()}`)),
  "reads of parts of a list": reads((redis, from = anyKey()) => redis.lrange("list:all", from, from + 50)),
  "backup of strings": backup("strings"),
  "backup of small hashes": backup("hashes"),
  "backup of a list": backup("list"),
};

/** @type {Build[]} */
const builds = [];
for (const [i, dist] of flags.positionals.entries()) {
  const small = ["--limits-record-cache-bytes", "4MiB"];
  const cluster = new Cluster({ nodes: 1, port: flags.port + 50 * i, flags: small, dist: resolve(dist) });
  await cluster.start();
  for (const name of ["strings", "hashes", "list"]) await cluster.createKeyspace({ name, shards: 1 });
  const redis = new Redis(cluster.ports[0], "127.0.0.1", { enableAutoPipelining: true });
  for (let from = 0; from < flags.keys; from += BATCH) {
    const writes = Array.from({ length: BATCH }, (_, at) => [
      redis.mset([..."abcde"].flatMap((suffix) => [`strings:${from + at}${suffix}`, text()])),
      redis.hset(`hashes:${from + at}`, ...[..."abcde"].flatMap((field) => [field, text()])),
      redis.rpush("list:all", text(1000)),
    ]);
    await Promise.all(writes.flat());
  }
  builds.push({ dist, cluster, redis });
}

/** @type {(build: Build, load: string) => Promise<{ perSecond: number, cpu: number }>} */
async function measure(build, load) {
  const { cluster } = build;
  const writes = { ports: cluster.ports, clients: 4, rate: flags.writes, valueBytes: 1024, keys: 20_000 };
  const endWrites = flags.writes > 0 ? await startLoad(writes) : undefined;
  const [began, before] = [performance.now(), cluster.cpuOfAll().all];
  const count = await LOADS[load](build);
  const [took, cpu] = [performance.now() - began, cluster.cpuOfAll().all - before];
  await endWrites?.();
  return { perSecond: (1000 * count) / took, cpu: cpu / count };
}

for (const load of chosenNames(Object.keys(LOADS), flags.only)) {
  /** @type {[string, { perSecond: number, cpu: number }[]][]} */
  const results = builds.map(({ dist }) => [dist, []]);
  for (const build of builds)
    await warmUp(`${build.dist}, ${load}`, async () => (await measure(build, load)).perSecond);
  for (let turn = 0; turn < flags.rounds * builds.length; turn++) {
    const at = (turn + Math.floor(turn / builds.length)) % builds.length;
    results[at][1].push(await measure(builds[at], load));
  }
  console.log(comparisonTable(load, { "per second": "perSecond", "CPU µs each": "cpu" }, results));
}
for (const { cluster, redis } of builds) {
  redis.disconnect();
  await cluster.stop();
}
