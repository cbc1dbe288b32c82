/**
 * The work over all keys of a store of JSON documents: backups, copies to new nodes, a comparison and a restore. A client
 * writes meanwhile.
 *
 *   node bench/bulk.mjs [--keys 1000000] [--bytes 1000] [--port 23710]
 *
 * `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { Redis } from "ioredis";
import { atExit, temporaryFolder } from "./lib/cleanup.mjs";
import { Cluster, MAIN, sleep } from "./lib/cluster.mjs";
import { readFlags } from "./lib/flags.mjs";
import { generate } from "./lib/generator.mjs";
import { untilQuiet } from "./lib/machine.mjs";
import { figure, markdown, whole } from "./lib/table.mjs";

const flags = readFlags({ keys: 1_000_000, bytes: 1000, port: 23710 });
const WRITE_PAUSE_MS = 50;
const backups = temporaryFolder("kvorum-backups-");
/** @type {string[][]} */
const rows = [];

/** @type {(keys: number) => Promise<unknown>} */
const write = (keys) =>
  generate({
    ports: [flags.port],
    kind: "fill",
    clients: 8,
    pipeline: 32,
    valueBytes: flags.bytes,
    json: true,
    keys,
    seconds: Infinity,
  });

/** @type {(...args: string[]) => Promise<string>} */
async function kvorum(...args) {
  const run = promisify(execFile)(process.execPath, [MAIN, ...args, "--url", `127.0.0.1:${flags.port}`]);
  atExit(() => run.child.kill("SIGKILL"));
  return (await run).stdout;
}

/**
 * Adds a row. `work` may answer with the bytes that it has stored.
 * @type {(title: string, cluster: Cluster, work: () => Promise<unknown>) => Promise<void>}
 */
async function measure(title, cluster, work) {
  const redis = new Redis(flags.port, "127.0.0.1");
  await untilQuiet();
  const [start, cpu] = [performance.now(), cluster.cpuOfAll().all];
  const ended = work().then((stored) => ({ stored, seconds: (performance.now() - start) / 1000 }));
  const waits = [];
  do {
    const sent = performance.now();
    await redis.incr("writer:count");
    waits.push(performance.now() - sent);
  } while ((await Promise.race([ended, sleep(WRITE_PAUSE_MS)])) === undefined);
  redis.disconnect();
  const { stored, seconds } = await ended;
  rows.push([
    title,
    figure(seconds),
    figure((flags.keys * flags.bytes) / 2 ** 20 / seconds),
    figure((cluster.cpuOfAll().all - cpu) / flags.keys),
    figure(waits.sort((a, b) => a - b)[Math.floor(0.99 * waits.length)]),
    typeof stored === "number" ? figure(stored / 2 ** 20) : "",
  ]);
}

/**
 * Starts only the first node. The writer has a keyspace of its own, since a restore closes the others.
 * @type {(nodes: number) => Promise<Cluster>}
 */
async function found(nodes) {
  const cluster = new Cluster({ nodes, port: flags.port });
  cluster.startNode(cluster.nodes[0], null);
  await cluster.untilReady(cluster.nodes[0]);
  if (nodes > 1) {
    // A lone founder admits others only once it has the cluster's id.
    cluster.flags = [`--cluster-id=${(await cluster.status()).cluster}`];
    await cluster.stopNode(cluster.nodes[0]);
    cluster.startNode(cluster.nodes[0], null);
    await cluster.untilReady(cluster.nodes[0]);
  }
  await cluster.createKeyspace({ name: "writer", shards: 1 });
  return cluster;
}

const backUp = async () =>
  JSON.parse(await kvorum("backup", join(backups, "all"), "--keyspace", "default", "--json")).addedBytes;

const source = await found(3);
const [founder, ...joiners] = source.nodes;
await write(flags.keys);
await measure("first backup", source, backUp);
await write(Math.ceil(flags.keys / 100));
await measure("next backup", source, backUp);
await measure("two nodes join", source, async () => {
  for (const node of joiners) source.startNode(node, { join: [founder] });
  await source.untilAllReady();
  await kvorum("status", "--wait");
});
await measure("`verify` of three replicas", source, () => kvorum("verify"));
await source.stop();

const target = await found(1);
await measure("restore into one node", target, () => kvorum("restore", join(backups, "all")));
await target.stop();

const header = ["seconds", "MiB of values/s", "CPU µs/key", "p99 of writes, ms", "MiB stored"];
console.log(markdown([`${whole(flags.keys)} keys`, ...header], rows));
