/**
 * How long a shard takes no writes after a node was killed with -9, or stopped in an orderly way, and whether
 * anything acknowledged is lost.
 *
 *   node bench/failover.mjs [kills=5] [secondsBetween=12] [--replication raft,paxos,…] [--signal SIGTERM] [--shards 3]
 *     [--pause 50]
 *   node bench/failover.mjs --slow [--only CPU,disk,…] [--replication raft,paxos,…]
 *
 * Each protocol gets a keyspace, and each of its shards a writer, which writes through all nodes in turn. Every
 * `secondsBetween` the node that leads most shards gets the signal, and is started again. For each shard: the longest
 * time without an acknowledged write from then on. Writers wait `--pause` ms between writes, and with 0 they
 * saturate the cores.
 *
 * `--slow` instead measures what one slow node costs the clients of the other two, in Kvorum and in etcd.
 */
import { Redis } from "ioredis";
import { hashSlot, shardOfSlot } from "../dist/core/placement/hash-slot.js";
import { promisesOf } from "../dist/core/replication/replications.js";
import { Cluster, sleep } from "./lib/cluster.mjs";
import { readFlags, replicationOf } from "./lib/flags.mjs";
import { longestPause, slowEventsTable } from "./lib/slow-events.mjs";
import { figure, markdown, spread } from "./lib/table.mjs";

/**
 * @typedef {{ replication: string, keyspace: string, shard: number } & Record<"acks" | "led" | "followed", number[]>}
 *   Shard
 */

const flags = readFlags({
  replication: "raft,primary,chain,active,paxos",
  signal: "SIGKILL",
  shards: 3,
  pause: 50,
  slow: false,
  only: "",
  port: 17420,
  positionals: [],
});
const KILLS = Number(flags.positionals[0] ?? 5);
const HALF_MS = (Number(flags.positionals[1] ?? 12) * 1000) / 2;
const SHARDS = flags.shards;
const MAX_PAUSE_MS = 60_000;

/**
 * A tag whose keys lie in the shard.
 * @param {number} shard
 */
function tagOf(shard) {
  for (let i = 0; ; i++) {
    if (shardOfSlot(hashSlot(Buffer.from(`t${i}`)), SHARDS) === shard) return `t${i}`;
  }
}

/** @type {[key: string, value: string][]} */
const acknowledged = [];
const run = { on: true };

/** @param {Shard} shard */
async function write({ keyspace, shard, acks }) {
  const tag = tagOf(shard);
  const clients = cluster.ports.map((port) => {
    const client = new Redis(port, "127.0.0.1", {
      maxRetriesPerRequest: 0,
      enableOfflineQueue: false,
      retryStrategy: () => 20,
    });
    client.on("error", () => undefined);
    return client;
  });
  for (let n = 0; run.on; n++) {
    const client = clients[(n + shard) % clients.length];
    if (client.status !== "ready") {
      await sleep(1);
      continue;
    }
    const key = `${keyspace}:{${tag}}:${n}`;
    try {
      await client.set(key, n);
      acknowledged.push([key, String(n)]);
      acks.push(performance.now());
      if (flags.pause > 0) await sleep(flags.pause);
    } catch {
      // Lost with the node or indefinite: not acknowledged, so nothing is promised about it.
      await sleep(1);
    }
  }
  for (const client of clients) client.disconnect();
}

/** A pause can be measured only once it is over, which may be later than the next start is due. */
async function untilAllAcknowledge() {
  const from = performance.now();
  while (!shards.every(({ acks }) => (acks.at(-1) ?? 0) > from)) {
    if (performance.now() - from > MAX_PAUSE_MS) throw new Error("a shard takes no writes any more");
    await sleep(10);
  }
}

/** The shards that each node leads. It waits out elections, which would otherwise count as pauses of other shards. */
async function ledShards() {
  const needed = shards.filter(({ replication }) => promisesOf(replicationOf(replication)).leader);
  for (const from = performance.now(); performance.now() - from < MAX_PAUSE_MS; await sleep(50)) {
    const leads = (await cluster.statuses()).map(({ replicas }) =>
      shards.filter(({ keyspace, shard }) =>
        replicas.some((each) => each.role === "leader" && each.keyspace === keyspace && each.shard === shard),
      ),
    );
    if (needed.every((shard) => leads.flat().includes(shard))) return leads;
  }
  throw new Error("a shard has no leader");
}

/** @param {number[]} pauses */
const describe = (pauses) => (pauses.length === 0 ? "" : spread(pauses, figure));

const protocols = flags.replication.split(",").map(replicationOf);
if (flags.slow) {
  console.log(await slowEventsTable(protocols, flags));
  process.exit(0);
}

const cluster = new Cluster({ nodes: 3, port: flags.port });
await cluster.start();
for (const replication of protocols) {
  await cluster.createKeyspace({ name: `by-${replication}`, replication, shards: SHARDS, replicas: 3 });
}
await cluster.untilAllReady();
/** @type {Shard[]} */
const shards = protocols.flatMap((replication) =>
  Array.from({ length: SHARDS }, (_, shard) => ({
    replication,
    keyspace: `by-${replication}`,
    shard,
    acks: [],
    led: [],
    followed: [],
  })),
);
const writers = shards.map(write);
for (let kill = 1; kill <= KILLS; kill++) {
  await sleep(HALF_MS);
  await cluster.untilAllReady();
  const leads = await ledShards();
  const most = leads.reduce(
    (best, led, i) => (led.length > leads[best].length ? i : best),
    kill % leads.length,
  );
  const node = cluster.nodes[most];
  const at = performance.now();
  const stopped = cluster.stopNode(node, /** @type {NodeJS.Signals} */ (flags.signal));
  await sleep(HALF_MS);
  await stopped;
  await untilAllAcknowledge();
  for (const shard of shards)
    (leads[most].includes(shard) ? shard.led : shard.followed).push(longestPause(shard.acks, at));
  const pauses = leads[most].map(({ keyspace, shard, led }) => `${keyspace}/${shard} ${led.at(-1)}`);
  const cost =
    pauses.length === 0 ? "it led nothing" : `no writes of what it led for ${pauses.join(", ")} ms`;
  console.log(`${flags.signal} ${kill}: ${node.name}; ${cost}`);
  cluster.startNode(node);
}
await cluster.untilAllReady();
run.on = false;
await Promise.all(writers);

const reader = new Redis(cluster.ports[0], "127.0.0.1");
let lost = 0;
for (let at = 0; at < acknowledged.length; at += 500) {
  const part = acknowledged.slice(at, at + 500);
  const found = await Promise.all(part.map(([key]) => reader.get(key)));
  lost += part.filter(([, value], i) => found[i] !== value).length;
}
reader.disconnect();
console.log(`${acknowledged.length} writes acknowledged, ${lost} lost`);
const rows = protocols.map((protocol) => {
  const own = shards.filter(({ replication }) => replication === protocol);
  return [
    `\`${protocol}\``,
    describe(own.flatMap(({ led }) => led)),
    describe(own.flatMap(({ followed }) => followed)),
  ];
});
console.log(markdown(["pause, ms", "shards that the node led", "other shards"], rows));
await cluster.stop();
process.exitCode = lost > 0 ? 1 : 0;
