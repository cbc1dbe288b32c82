/**
 * How long backup and restore take, what a second run stores, what following costs, and how long a writer waits
 * meanwhile.
 *
 *   npm run build && node bench/backup.mjs [--keys 100000] [--nodes 3] [--shards 8] [--hashes]
 *                                          [--seconds 5] [--port 23710]
 */
import { execFile, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { join } from "node:path";
import { promisify } from "node:util";
import { Redis } from "ioredis";
import { atExit } from "./lib/cleanup.mjs";
import { Cluster, MAIN, sleep } from "./lib/cluster.mjs";
import { readFlags } from "./lib/flags.mjs";

const flags = readFlags({ keys: 100_000, nodes: 3, shards: 8, seconds: 5, port: 23710, hashes: false });
const PORT = flags.port;
const SECONDS = flags.seconds;
const BATCH = 1000;

const cluster = new Cluster({
  nodes: flags.nodes,
  port: PORT,
  flags: [`--default-shards=${flags.shards}`],
});
await cluster.start();
const redis = new Redis(PORT, "127.0.0.1");
try {
  const directory = join(cluster.directory, "backups");
  await fill("key", flags.keys);
  await measure("first backup", "backup", directory);
  await fill("later", flags.keys / 100);
  await measure("after 1% more keys", "backup", directory);
  await measure("restore", "restore", directory, "--as", "copy");
  await write("warming up");
  await write("writes");
  const follower = spawn(
    process.execPath,
    [
      MAIN,
      "backup",
      `${directory}-followed`,
      "--keyspace",
      "default",
      "--follow",
      "--url",
      `127.0.0.1:${PORT}`,
    ],
    { stdio: ["ignore", "pipe", "inherit"] },
  );
  atExit(() => follower.kill("SIGKILL"));
  const exit = once(follower, "exit");
  await Promise.race([once(follower.stdout, "data"), exit]);
  await write("writes while followed").finally(() => follower.kill());
  await exit;
  await measure(
    "rebuilding the last moment",
    "restore",
    `${directory}-followed`,
    "--as",
    "moment",
    "--dry-run",
  );
} finally {
  redis.disconnect();
  await cluster.stop();
}

/**
 * Values of 100 bytes that compress to half.
 * @type {(prefix: string, count: number) => Promise<void>}
 */
async function fill(prefix, count) {
  for (let first = 0; first < count; first += BATCH) {
    const text = randomBytes(50 * BATCH).toString("hex");
    const pairs = Array.from({ length: BATCH }, (_, i) => [
      `${prefix}:{${first}}:${i}`,
      text.slice(100 * i, 100 * i + 100),
    ]);
    if (flags.hashes) await Promise.all(pairs.map(([key, value]) => redis.hset(key, "a", value, "b", 1)));
    else await redis.mset(pairs.flat());
  }
}

/**
 * Fifty writers for `--seconds`.
 * @param {string} title
 */
async function write(title) {
  /** @type {number[]} */
  const times = [];
  const end = performance.now() + 1000 * SECONDS;
  const writer = async () => {
    for (let sent = performance.now(); sent < end; sent = performance.now()) {
      await redis.set(`hot:${Math.floor(Math.random() * 100_000)}`, String(sent).padEnd(100));
      times.push(performance.now() - sent);
    }
  };
  await Promise.all(Array.from({ length: 50 }, writer));
  times.sort((a, b) => a - b);
  /** @param {number} share */
  const at = (share) => times[Math.floor(share * (times.length - 1))].toFixed(1);
  console.log(
    `${title}: ${Math.round(times.length / SECONDS)}/s, p50 ${at(0.5)} ms, p99 ${at(0.99)} ms, slowest ${at(1)} ms\n`,
  );
}

/** @type {(title: string, ...args: string[]) => Promise<void>} */
async function measure(title, ...args) {
  const start = performance.now();
  const run = promisify(execFile)(process.execPath, [MAIN, ...args, "--url", `127.0.0.1:${PORT}`]);
  atExit(() => run.child.kill("SIGKILL"));
  let longest = 0;
  while ((await Promise.race([run, sleep(5)])) === undefined) {
    const sent = performance.now();
    await redis.incr("writer");
    longest = Math.max(longest, performance.now() - sent);
  }
  const { stdout, stderr } = await run;
  console.log(
    `${title}: ${((performance.now() - start) / 1000).toFixed(1)} s, slowest write ${longest.toFixed(0)} ms\n${stderr}${stdout}`,
  );
}
