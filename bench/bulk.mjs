/**
 * How long backup and restore take, what a second backup stores, and how long a writer waits meanwhile.
 *
 *   node bench/backup.mjs [--keys 100000] [--nodes 3] [--rounds 3] [--port 23710]
 *
 * A round that does not count warms the nodes. `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { Redis } from "ioredis";
import { atExit } from "./lib/cleanup.mjs";
import { Cluster, MAIN, sleep } from "./lib/cluster.mjs";
import { readFlags } from "./lib/flags.mjs";
import { generate } from "./lib/generator.mjs";
import { untilQuiet } from "./lib/machine.mjs";
import { IS_SMOKE } from "./lib/smoke.mjs";
import { figure, markdown, spreadOf, whole } from "./lib/table.mjs";

/** @import { Rounds } from "./lib/table.mjs" */

const flags = readFlags({ keys: 100_000, nodes: 3, rounds: 3, port: 23710 });
const WRITE_PAUSE_MS = 20;

/** @type {(keys: number) => Promise<unknown>} */
const write = (keys) =>
  generate({
    ports: cluster.ports,
    kind: "fill",
    clients: 8,
    pipeline: 100,
    valueBytes: 100,
    keys,
    seconds: Infinity,
  });

/** @param {string[]} args */
async function measure(...args) {
  await untilQuiet();
  const start = performance.now();
  const run = promisify(execFile)(process.execPath, [
    MAIN,
    ...args,
    "--json",
    "--url",
    `127.0.0.1:${flags.port}`,
  ]);
  atExit(() => run.child.kill("SIGKILL"));
  let longest = 0;
  while ((await Promise.race([run, sleep(WRITE_PAUSE_MS)])) === undefined) {
    const sent = performance.now();
    await redis.incr("writer");
    longest = Math.max(longest, performance.now() - sent);
  }
  const { addedBytes = 0 } = JSON.parse((await run).stdout);
  return { seconds: (performance.now() - start) / 1000, longest, stored: addedBytes / 2 ** 20 };
}

/** @param {string} name */
async function round(name) {
  const directory = join(cluster.directory, name);
  const first = await measure("backup", directory);
  await write(Math.ceil(flags.keys / 100));
  const second = await measure("backup", directory);
  const restore = await measure("restore", directory, "--as", name);
  await cluster.admin({ type: "keyspace-drop", name });
  return [first, second, restore];
}

const cluster = new Cluster({ nodes: flags.nodes, port: flags.port });
await cluster.start();
const redis = new Redis(flags.port, "127.0.0.1");
await write(flags.keys);
if (!IS_SMOKE) await round("warm-up");
/** @type {Rounds[]} */
const results = [];
while (results.length < flags.rounds) results.push(await round(`copy-${results.length}`));
const rows = ["first backup", "next backup", "restore"].map((step, i) => {
  const rounds = results.map((steps) => steps[i]);
  const stored = step === "restore" ? "" : spreadOf(rounds, "stored", figure);
  return [step, spreadOf(rounds, "seconds", figure), spreadOf(rounds, "longest"), stored];
});
console.log(markdown([`${whole(flags.keys)} keys`, "seconds", "slowest write, ms", "MiB stored"], rows));
redis.disconnect();
await cluster.stop();
