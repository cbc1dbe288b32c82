/**
 * Three nodes with default options, each in a region of its own: what a request costs, and how long the loss of a
 * region does.
 *
 *   node bench/wide-area.mjs [--delay 40,150] [--replication raft,paxos,…] [--seconds 10] [--rounds 2]
 *     [--signals SIGKILL,SIGSTOP]
 *
 * `--delay` is one way, in milliseconds. Nodes reach each other through relays at 127.0.0.2, which needs Linux. A
 * client at each node increments a key of its own in each keyspace, and reads it. Then the leader of the system
 * group, which is made the leader of all keyspaces first, is killed (SIGKILL) or falls silent (SIGSTOP). The figure
 * is the time until a write that begins then is acknowledged, at each of the other nodes.
 */
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { Redis } from "ioredis";
import { promisesOf } from "../dist/core/replication/replications.js";
import { Cluster, sleep } from "./lib/cluster.mjs";
import { readFlags, replicationOf } from "./lib/flags.mjs";
import { present } from "./lib/present.mjs";
import { unlessSmoke } from "./lib/smoke.mjs";
import { figure, markdown, spread } from "./lib/table.mjs";

/**
 * @import { KeyspaceInfo } from "../dist/api/keyspaces.js"
 * @import { BenchNode } from "./lib/cluster.mjs"
 */

const flags = readFlags({
  delay: "150",
  replication: "raft,primary,chain,active,paxos",
  seconds: 10,
  rounds: 2,
  signals: "SIGKILL,SIGSTOP",
  port: 17520,
});
const PROTOCOLS = flags.replication.split(",").map(replicationOf);
const SIGNALS = /** @type {NodeJS.Signals[]} */ (flags.signals.split(","));
const RELAY_HOST = "127.0.0.2";
const MAX_TRANSFERS = 3;
const PAUSE_MS = 50;
const MAX_WAIT_MS = 30_000;

/**
 * @param {number} port
 * @param {number} delay
 */
async function startRelay(port, delay) {
  const relay = createServer({ noDelay: true }, (near) => {
    const far = connect(port, "127.0.0.1").setNoDelay();
    for (const [from, to] of [
      [near, far],
      [far, near],
    ]) {
      from.on("data", (bytes) => setTimeout(() => to.write(bytes), delay));
      // A node that is lost breaks its connections, and `close` passes that on.
      from.on("error", () => undefined).on("close", () => setTimeout(() => to.destroy(), delay));
    }
  });
  await once(relay.listen(port, RELAY_HOST), "listening");
  return relay;
}

/** @param {() => Promise<unknown>} call */
async function timed(call) {
  const began = performance.now();
  await call();
  return performance.now() - began;
}

/** The client of one keyspace at one node. */
class Client {
  /** @type {number[]} */
  writes = [];
  /** @type {number[]} */
  reads = [];
  acknowledged = 0;
  errors = 0;

  /**
   * @param {BenchNode} node
   * @param {string} keyspace
   */
  constructor(node, keyspace) {
    this.node = node;
    this.keyspace = keyspace;
    this.key = `${keyspace}:${node.name}`;
    this.redis = new Redis(node.resp, "127.0.0.1", { retryStrategy: () => null, maxRetriesPerRequest: 0 });
    this.redis.on("error", () => undefined);
  }

  async increment() {
    await this.redis.incr(this.key);
    this.acknowledged++;
  }

  /** @param {() => boolean} goesOn */
  async work(goesOn) {
    while (goesOn()) {
      try {
        this.writes.push(await timed(() => this.increment()));
        this.reads.push(await timed(() => this.redis.get(this.key)));
      } catch {
        this.errors++;
      }
      await sleep(PAUSE_MS);
    }
  }
}

/**
 * By keyspace, and `system`: the replica that leads it, with its node.
 * @param {Cluster} cluster
 */
async function leadersOf(cluster) {
  const leading = (await cluster.statuses()).flatMap(({ replicas }, at) =>
    replicas
      .filter(({ role }) => role === "leader")
      .map((replica) => ({ ...replica, node: cluster.nodes[at] })),
  );
  return new Map(leading.map((replica) => [replica.group === 0 ? "system" : replica.keyspace, replica]));
}

/**
 * Runs `during` while clients work at all nodes, and returns the clients.
 * @type {(cluster: Cluster, during: (clients: Client[]) => Promise<unknown>) => Promise<Client[]>}
 */
async function underLoad(cluster, during) {
  const clients = PROTOCOLS.flatMap((keyspace) => cluster.nodes.map((node) => new Client(node, keyspace)));
  const run = { on: true };
  const working = clients.map((client) => client.work(() => run.on));
  await during(clients);
  run.on = false;
  await Promise.all(working);
  for (const { redis } of clients) redis.disconnect();
  return clients;
}

/**
 * By keyspace: the times until the other nodes acknowledge a write.
 * @param {Cluster} cluster
 * @param {NodeJS.Signals} signal
 * @param {Client[]} clients
 */
async function loseLeader(cluster, signal, clients) {
  const victim = present((await leadersOf(cluster)).get("system")).node;
  // The cluster may move a leadership back to its preferred node meanwhile.
  for (let attempt = 0; attempt < MAX_TRANSFERS; attempt++) {
    const leaders = await leadersOf(cluster);
    const elsewhere = PROTOCOLS.flatMap((keyspace) => leaders.get(keyspace) ?? []).filter(
      ({ node }) => node !== victim,
    );
    if (attempt > 0 && elsewhere.length === 0) break;
    await Promise.all(
      elsewhere.map(({ group }) => cluster.admin({ type: "transfer-leader", group, to: victim.name })),
    );
    // Long enough for the new leaders to serve.
    await sleep(1000);
  }
  const probes = clients
    .filter(({ node }) => node !== victim)
    .map(({ node, keyspace }) => new Client(node, keyspace));
  await Promise.all(probes.map(({ redis }) => redis.ping()));
  present(victim.process).kill(signal);
  const times = await Promise.all(probes.map((probe) => timed(() => probe.increment())));
  await cluster.stopNode(victim, "SIGKILL");
  for (const { redis } of probes) redis.disconnect();
  /** @param {string} keyspace */
  const of = (keyspace) => times.filter((_, at) => probes[at].keyspace === keyspace);
  return { victim, probes, times: new Map(PROTOCOLS.map((keyspace) => [keyspace, of(keyspace)])) };
}

/** @param {Cluster} cluster */
async function untilInSync(cluster) {
  /** @param {KeyspaceInfo} keyspace */
  const isWhole = ({ shardList }) => shardList.every(({ inSync }) => (inSync?.replicas.length ?? 3) === 3);
  for (const from = performance.now(); !(await cluster.status()).keyspaces.every(isWhole); await sleep(100))
    if (performance.now() - from > MAX_WAIT_MS) throw new Error("a replica does not return to its view");
  await sleep(unlessSmoke(3000, 0));
}

/**
 * The acknowledged increments that the keys do not show.
 * @type {(cluster: Cluster, clients: Client[]) => Promise<number>}
 */
async function countLost(cluster, clients) {
  const reader = new Redis(cluster.ports[0], "127.0.0.1");
  const owed = new Map();
  for (const { key, acknowledged } of clients) owed.set(key, (owed.get(key) ?? 0) + acknowledged);
  const missing = await Promise.all(
    [...owed].map(async ([key, count]) => count - Number(await reader.get(key))),
  );
  reader.disconnect();
  return missing.reduce((sum, count) => sum + Math.max(0, count), 0);
}

/** @param {number} delay */
async function measure(delay) {
  const options = ["--advertise-host", RELAY_HOST, "--raft-lease", "true"];
  const cluster = new Cluster({ nodes: 3, port: flags.port, flags: options });
  cluster.nodes = cluster.nodes.map((node) => ({ ...node, host: RELAY_HOST }));
  const relays = await Promise.all(cluster.nodes.map(({ peer }) => startRelay(peer, delay)));
  await cluster.start();
  await Promise.all(PROTOCOLS.map((name) => cluster.createKeyspace({ name, replication: name, shards: 1 })));
  await untilInSync(cluster);

  // The first requests warm the nodes, and are not timed.
  const all = await underLoad(cluster, () => sleep(unlessSmoke(5000, 0)));
  const before = await leadersOf(cluster);
  const steady = await underLoad(cluster, () => sleep(flags.seconds * 1000));
  const after = await leadersOf(cluster);
  all.push(...steady);
  /** @type {Awaited<ReturnType<typeof loseLeader>>[]} */
  const losses = [];
  for (const signal of Array.from({ length: flags.rounds }, () => SIGNALS).flat()) {
    all.push(
      ...(await underLoad(cluster, async (clients) =>
        losses.push(await loseLeader(cluster, signal, clients)),
      )),
    );
    all.push(...present(losses.at(-1)).probes);
    cluster.startNode(present(losses.at(-1)).victim);
    await cluster.untilAllReady();
    await untilInSync(cluster);
  }
  const lost = await countLost(cluster, all);

  const rows = PROTOCOLS.map((keyspace) => {
    const own = steady.filter((client) => client.keyspace === keyspace);
    const leader = promisesOf(keyspace).leader ? present(after.get(keyspace)).node : cluster.nodes[0];
    const [near, far] = [
      own.find(({ node }) => node === leader),
      own.find(({ node }) => node !== leader),
    ].map(present);
    if (before.get(keyspace)?.term !== after.get(keyspace)?.term)
      console.error(`${keyspace}: the leader changed without a fault`);
    if (own.some(({ errors }) => errors > 0)) console.error(`${keyspace}: requests failed without a fault`);
    const pauses = losses.flatMap(({ times }) => present(times.get(keyspace)));
    return [
      `\`${keyspace}\``,
      ...[near.writes, near.reads, far.writes, far.reads, pauses].map((times) => spread(times, figure)),
    ];
  });
  const header = [
    "write at the leader",
    "read at the leader",
    "write elsewhere",
    "read elsewhere",
    "failover",
  ];
  console.log(markdown([`ms, with round trips of ${2 * delay} ms`, ...header], rows));
  console.log(`${lost} acknowledged writes lost\n`);
  if (lost > 0) process.exitCode = 1;
  await cluster.stop();
  for (const relay of relays) relay.close();
}

for (const delay of flags.delay.split(",")) await measure(Number(delay));
