/**
 * The pause of a migration beside that of a leader's move, on three nodes with one shard. A Redis connection at each
 * node increments a key, one write at a time; the pause is the longest that any write took. Medians over the rounds,
 * each of which goes through all ordered pairs. Last, the keyspace migrates to gossip: there the longest write may be
 * one during the copy.
 *
 *   npm run build && node bench/migration.mjs [--rounds 3] [--keys 50000] [--port 24900]
 *
 * `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { Redis } from "ioredis";
import { Cluster, sleep } from "./lib/cluster.mjs";
import { readFlags, replicationOf } from "./lib/flags.mjs";
import { present } from "./lib/present.mjs";
import { unlessSmoke } from "./lib/smoke.mjs";
import { spread, table } from "./lib/table.mjs";

/** @import { Replication } from "../dist/core/replication/replications.js" */

const flags = readFlags({ rounds: 3, keys: 50000, port: 24900 });
const TOUR = "primary chain active raft chain primary active chain raft active primary raft"
  .split(" ")
  .map(replicationOf);

const cluster = new Cluster({ nodes: 3, port: flags.port });
await cluster.start();
const { nodes } = await cluster.status();
const connections = cluster.ports.map((port) => new Redis(port, "127.0.0.1"));
const counts = connections.map(() => 0);
/** @type {Map<string, (number | void)[][]>} */
const samples = new Map();

/** @type {(name: string, action: () => Promise<number | void>) => Promise<void>} */
async function measure(name, action) {
  const over = new AbortController();
  let longest = 0;
  /** @type {(redis: Redis, at: number) => Promise<void>} */
  const write = async (redis, at) => {
    while (!over.signal.aborted) {
      const began = performance.now();
      if ((await redis.incr(`m:count${at}`)) !== ++counts[at])
        throw new Error(`${name}: a write is lost or repeated`);
      longest = Math.max(longest, performance.now() - began);
    }
  };
  const act = async () => {
    await sleep(50);
    const began = performance.now();
    const reported = await action();
    const whole = performance.now() - began;
    await sleep(50);
    over.abort();
    return [reported, whole];
  };
  const [figures] = await Promise.all([act(), ...connections.map(write)]);
  samples.set(name, [...(samples.get(name) ?? []), [longest, ...figures]]);
}

async function moveLeader() {
  const [{ group, leader }] = (await cluster.keyspace("m")).shardList;
  await cluster.admin({
    type: "transfer-leader",
    group,
    to: present(nodes.find(({ id }) => id !== leader)).name,
  });
}

/** @param {Replication} replication */
async function migrate(replication) {
  await cluster.admin({ type: "migration-start", name: "m", to: { replication } });
  for (; ; await sleep(50)) {
    const { migration } = await cluster.keyspace("m");
    if (migration?.phase === "failed") throw new Error(migration.reason);
    if (migration?.to.replication === replication && migration.pause) return migration.pause.ms;
  }
}

try {
  await cluster.createKeyspace({ name: "m", shards: 1 });
  for (let at = 0; at < flags.keys; at += 1000)
    await connections[0].mset(
      Array.from({ length: 1000 }, (_, i) => [`m:${at + i}`, "x".repeat(100)]).flat(),
    );
  await sleep(unlessSmoke(2500, 0));
  for (let round = 0; round < flags.rounds; round++)
    for (const [at, to] of TOUR.entries()) {
      await measure(`${TOUR.at(at - 1)}: the leader moves`, moveLeader);
      await measure(`${TOUR.at(at - 1)} to ${to}`, () => migrate(to));
    }
  await measure("raft to gossip", () => migrate("gossip"));
} finally {
  /** @type {(rows: (number | void)[][], at: number) => string} */
  const cell = (rows, at) =>
    rows[0][at] === undefined
      ? ""
      : spread(
          rows.map((row) => Number(row[at])),
          Math.round,
        );
  const rows = [...samples].map(([name, all]) => [name, ...[0, 1, 2].map((at) => cell(all, at))]);
  rows.sort(([a], [b]) => a.localeCompare(b));
  console.log(table(["", "longest write, ms", "reported pause, ms", "in all, ms"], rows));
  for (const redis of connections) redis.disconnect();
  await cluster.stop();
}
