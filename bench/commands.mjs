/**
 * Processor time for each command, summed over three nodes, beside three Redis with `appendfsync always` and `WAIT 1`
 * after each pipeline of writes. Four connections keep 64 commands each under way. The rows are in
 * `lib/command-rows.mjs`. Needs a build and `redis-server`.
 *
 *   node bench/commands.mjs [--only REGEX] [--seconds 2] [--nodes 3] [--no-redis] [--port 24300] [--profile FOLDER]
 *
 * `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { Redis } from "ioredis";
import { Cluster, profileFlags, sleep } from "./lib/cluster.mjs";
import { ROWS } from "./lib/command-rows.mjs";
import { readFlags } from "./lib/flags.mjs";
import { PEERS } from "./lib/peers.mjs";
import { present } from "./lib/present.mjs";
import { Processes } from "./lib/processes.mjs";
import { IS_SMOKE, unlessSmoke } from "./lib/smoke.mjs";
import { table, times } from "./lib/table.mjs";

/**
 * @import { ReplicaStatus } from "../dist/api/status.js"
 * @import { Row } from "./lib/command-rows.mjs"
 */

/**
 * @typedef {{ servers: Cluster | Processes, clients: Redis[], cpu(): number, flushes?: boolean, waits?: boolean }}
 *   Store
 */

const flags = readFlags({ only: "", seconds: 2, nodes: 3, redis: true, port: 24300, profile: undefined });
const PORT = flags.port;
const NODES = flags.nodes;
const DURATION_MS = 1000 * flags.seconds;
const CONNECTIONS = 4;
const DEPTH = 64;
/** Commands after which V8 has compiled their path. */
const WARM_UP = unlessSmoke(50_000, 0);
/** Kvorum writes to its store up to two seconds later, and that belongs to a write's cost. */
const FLUSH_MS = 2100;

/** @param {number} port */
const connect = (port) => Array.from({ length: CONNECTIONS }, () => new Redis(port, "127.0.0.1"));

/** @type {(what: string, holds: () => boolean | Promise<boolean>) => Promise<void>} */
async function until(what, holds) {
  for (let tries = 0; !(await holds()); tries++) {
    if (tries === 600) throw new Error(`waited in vain until ${what}`);
    await sleep(50);
  }
}

async function startKvorum() {
  const nodeFlags = profileFlags(flags.profile);
  const cluster = new Cluster({ nodes: NODES, port: PORT, nodeFlags, flags: ["--default-shards=1"] });
  await cluster.start();
  // Both stores are asked at their leader.
  let port = 0;
  /** @param {ReplicaStatus} replica */
  const leads = ({ keyspace, role }) => keyspace === "default" && role === "leader";
  await until("the shard has a leader", async () => {
    for (const node of cluster.nodes) if ((await cluster.status(node)).replicas.some(leads)) port = node.resp;
    return port !== 0;
  });
  return { servers: cluster, clients: connect(port), cpu: () => cluster.cpuOfAll().all, flushes: true };
}

async function startRedis() {
  const servers = new Processes();
  servers.start((directory) => PEERS.redis.commands(directory, PORT + 50).slice(0, NODES));
  await until("Redis starts", () => servers.output().split("Server initialized").length > NODES);
  const clients = connect(PORT + 50);
  await until(
    "its replicas follow",
    async () => (await clients[0].info()).split("state=online").length === NODES,
  );
  return { servers, clients, cpu: () => servers.cpu(), waits: NODES > 1 };
}

/**
 * Answers how many commands were done.
 * @type {(store: Store, row: Row, duration: number, atLeast?: number) => Promise<number>}
 */
async function drive({ clients, waits }, { command, writes }, duration, atLeast = 0) {
  const end = performance.now() + duration;
  let sent = 0;
  /** @param {Redis} client */
  const loop = async (client) => {
    while (performance.now() < end || sent < atLeast) {
      const pipeline = client.pipeline();
      for (let i = 0; i < DEPTH; i++) {
        const [name, ...args] = command(sent++);
        pipeline.call(String(name), args);
      }
      if (writes && waits) pipeline.wait(1, 0);
      for (const [error] of present(await pipeline.exec())) if (error !== null) throw error;
    }
  };
  await Promise.all(clients.map(loop));
  return sent;
}

/**
 * Until flushes and compactions are over.
 * @param {Store} store
 */
async function settle(store) {
  if (!store.flushes || IS_SMOKE) return;
  await sleep(FLUSH_MS);
  await until("the nodes are idle", async () => {
    const before = store.cpu();
    await sleep(200);
    return store.cpu() - before <= 20_000;
  });
}

/**
 * Microseconds for each row.
 * @type {(store: Store, rows: Row[]) => Promise<number[]>}
 */
async function measure(store, rows) {
  const costs = [];
  /** @type {Set<Row["prepare"]>} */
  const prepared = new Set([undefined]);
  for (const row of rows) {
    const prepares = !prepared.has(row.prepare);
    if (prepares)
      for (const [name, ...args] of present(row.prepare)()) await store.clients[0].call(String(name), args);
    prepared.add(row.prepare);
    await drive(store, row, 0, store.flushes ? WARM_UP : 0);
    if (prepares || row.writes) await settle(store);
    const before = store.cpu();
    const count = await drive(store, row, DURATION_MS, 1);
    if (row.writes) await settle(store);
    costs.push((store.cpu() - before) / count);
  }
  for (const client of store.clients) client.disconnect();
  await store.servers.stop();
  return costs;
}

const rows = ROWS.filter(({ title }) => new RegExp(flags.only, "i").test(title));
const ours = await measure(await startKvorum(), rows);
const theirs = flags.redis ? await measure(await startRedis(), rows) : [];
/** @type {(cost: number, other?: number) => string} */
const ratio = (cost, other) => (other === undefined ? "" : times(cost / other));
console.log(
  table(
    ["µs of CPU", "Kvorum", "Redis", "of Redis", "of the small one"],
    rows.map(({ title, small }, i) => [
      title,
      ours[i].toFixed(1),
      theirs[i]?.toFixed(1) ?? "",
      ratio(ours[i], theirs[i]),
      ratio(ours[i], ours[rows.findIndex((row) => row.title === small)]),
    ]),
  ),
);
