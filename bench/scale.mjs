/**
 * What grows with the number of keys, and what must not: the cost of a write, memory, the log, the time of a restart;
 * and how long writes take while the node has work of its own.
 *
 *   npm run build && node bench/scale.mjs [--nodes 1|3] [--keys 10000,100000,1000000] [--ten-million]
 *                                         [--seconds 5] [--port 7900] [--serve=FLAGS] [--prof FOLDER] [--json]
 *                                         [--no-background | --rate 1000 --large-rate 1500 --megabytes 200]
 *
 * For each number of keys (values of 100 bytes): loads up to it, waits until the nodes are idle, then 64 connections
 * overwrite keys drawn from all of them. Ratios are to a second cluster that keeps the first number of keys and is
 * measured in turn with the first, so that what else the machine does strikes both. CPU is what the kernel counted
 * for the node processes (/proc/PID/stat), so a busy machine hardly changes it: `loop` is the event loop's thread
 * alone, the rest is threads that write, compact and collect garbage.
 *
 * `--serve` gives the nodes options, such as --limits-record-cache-bytes=1GiB.
 *
 * Then, with all keys there, writes come at a fixed rate (`--rate`: a half of what the machine can do, or the figures
 * are of queues) (timed from when each was due) while nothing else happens, while large values force flushes,
 * compactions and log checkpoints, while a keyspace of 200,000 keys is dropped and purged, and (three nodes) while a
 * node that lost its directory receives snapshots.
 *
 * `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { rmSync } from "node:fs";
import { Cluster, profileFlags, sleep } from "./lib/cluster.mjs";
import { readFlags, say } from "./lib/flags.mjs";
import { generate, startLoad } from "./lib/generator.mjs";
import { present } from "./lib/present.mjs";
import { unlessSmoke } from "./lib/smoke.mjs";
import { mib, ratioOf, spreadOf, table, times, whole } from "./lib/table.mjs";

/**
 * @import { ReplicaStatus } from "../dist/api/status.js"
 * @import { BenchNode } from "./lib/cluster.mjs"
 * @import { Load, LoadResult } from "./lib/generator.mjs"
 * @import { Rounds } from "./lib/table.mjs"
 */

const flags = readFlags({
  nodes: 3,
  keys: "10000,100000,1000000",
  "ten-million": false,
  seconds: 5,
  port: 7900,
  rate: 1000,
  "large-rate": 1500,
  megabytes: 200,
  background: true,
  serve: "",
  prof: undefined,
  json: false,
});

const SIZES = flags.keys.split(",").map(Number);
if (flags["ten-million"]) SIZES.push(10_000_000);
const SECONDS = flags.seconds;
const RATE = flags.rate;
const CONNECTIONS = 64;
const VALUE_BYTES = 100;
const WRITING = { valueBytes: VALUE_BYTES, seconds: Infinity };
/** @type {Omit<Load, "ports" | "keys">} */
const LOADING = { ...WRITING, kind: "fill", clients: 8, pipeline: 100 };

const nodeFlags = profileFlags(flags.prof);
const nodes = flags.nodes;
const serving = flags.serve.split(" ").filter(Boolean);
const cluster = new Cluster({ nodes, port: flags.port, flags: serving, nodeFlags });
/** Has as many keys as the first step, always: what the machine does meanwhile, it does to both. */
const reference = new Cluster({ nodes, port: flags.port + 50, flags: serving });
const first = cluster.nodes[0];
const SETTLE_SLICE_MS = unlessSmoke(400, 20);
const WARM_SECONDS = unlessSmoke(3, 0.1);
const DROPPED_KEYS = unlessSmoke(200_000, 1000);
const ROUNDS = unlessSmoke(3, 1);

/** Until the nodes do nothing of their own any more, or a minute has passed. Gives the seconds. */
async function settle(of = cluster) {
  const from = performance.now();
  let quiet = 0;
  while (quiet < 3 && performance.now() - from < unlessSmoke(60_000, 1)) {
    const before = of.cpuOfAll().all;
    await sleep(SETTLE_SLICE_MS);
    const busy = (of.cpuOfAll().all - before) / (1000 * SETTLE_SLICE_MS) / nodes;
    quiet = busy < 0.1 && (await of.metric(of.nodes[0], "kvorum_overlay_bytes")) < 4096 ? quiet + 1 : 0;
  }
  return (performance.now() - from) / 1000;
}

/**
 * The load, and what it cost the nodes for each request.
 * @param {Omit<Load, "ports">} options
 */
async function measured(options, of = cluster) {
  const before = of.cpuOfAll();
  const result = await generate({ ports: [of.nodes[0].resp], ...WRITING, ...options });
  const after = of.cpuOfAll();
  const cpu = (after.all - before.all) / result.ops;
  return { ...result, cpu, loop: (after.loop - before.loop) / result.ops };
}

/** @type {(from: number, to: number, of?: Cluster) => Promise<LoadResult>} */
const addKeys = (from, to, of = cluster) => generate({ ports: of.ports, ...LOADING, from, keys: to });

const MEASURES = ["cpu", "loop", "perSecond", "p50", "p99"];

/**
 * The same load on the reference and on the cluster, in turn.
 * @param {number} size
 * @param {Omit<Load, "ports" | "keys">} options
 */
async function compared(size, options) {
  /** @type {Rounds[]} */
  const [references, rounds] = [[], []];
  const load = { ...options, seconds: SECONDS / ROUNDS };
  for (let i = 0; i < ROUNDS; i++) {
    references.push(await measured({ ...load, keys: SIZES[0] }, reference));
    rounds.push(await measured({ ...load, keys: size }));
  }
  return { rounds, references };
}

/**
 * Until the leaderships have come to the node that is asked, or half a minute has passed.
 * @type {(size: number, of: Cluster) => Promise<void>}
 */
async function warm(size, of) {
  for (let rounds = 0; rounds < unlessSmoke(10, 1); rounds++) {
    await measured({ clients: CONNECTIONS, seconds: WARM_SECONDS, keys: size }, of);
    const { replicas } = await of.status(of.nodes[0]);
    const here = replicas.filter(({ keyspace }) => keyspace === "default");
    if (here.every(({ role }) => role === "leader")) return;
  }
  say("(some shards are led by other nodes than the one that is asked)");
}

/**
 * @param {number} from
 * @param {number} size
 */
async function step(from, size) {
  const loaded = await addKeys(from, size);
  // The compiler of the runtime has to see the path before anything is worth measuring.
  await Promise.all([warm(SIZES[0], reference), warm(size, cluster)]);
  const settled = await settle();
  const write = await compared(size, { clients: CONNECTIONS });
  await settle();
  const single = await compared(size, { clients: 1 });
  const read = await compared(size, { clients: CONNECTIONS, reads: 1 });
  await settle();
  const memory = cluster.memory(first);
  const heap = await cluster.metric(first, "kvorum_nodejs_heap_size_used_bytes");
  const disk = cluster.disk(first);
  await Promise.all(cluster.nodes.map((node) => cluster.stopNode(node, "SIGKILL")));
  for (const node of cluster.nodes) cluster.startNode(node);
  const restarts = await cluster.untilAllReady();
  // Every key is still there, and the node answers for it.
  await measured({ keys: size, clients: 4, requests: 1000, reads: 1 });
  return {
    size,
    loaded,
    settled,
    write,
    single,
    read,
    memory,
    heap,
    disk,
    restart: Math.max(...restarts) / 1000,
  };
}

/**
 * Writes at a fixed rate, for a while or while `work` goes on.
 * @type {(name: string, size: number, work: () => Promise<void>) => Promise<LoadResult & { name: string }>}
 */
async function under(name, size, work) {
  const stop = await startLoad({ ports: [first.resp], ...WRITING, clients: 16, rate: RATE, keys: size });
  await work();
  const result = { name, ...(await stop()) };
  say(`${name}: ${result.seconds.toFixed(1)} s, p99 ${us(result.p99)} us`);
  return result;
}

/** @param {number} size */
async function background(size) {
  // After the restart everything is cold.
  await measured({ keys: size, clients: CONNECTIONS, seconds: WARM_SECONDS });
  await settle();
  /** @type {(LoadResult & { name: string, alone: LoadResult })[]} */
  const results = [];
  /** @type {(name: string, work: () => Promise<void>) => Promise<void>} */
  const next = async (name, work) => {
    await settle();
    const alone = await under("nothing else", size, () => sleep(SECONDS * 1000));
    results.push({ ...(await under(name, size, work)), alone });
  };
  const large = { ...WRITING, clients: 1, valueBytes: 8192, keys: 20_000, prefix: "L" };
  const megabytes = flags.megabytes;
  await next(`${megabytes} MB of large values, flushed and compacted`, async () => {
    const rate = flags["large-rate"];
    await generate({ ports: [first.resp], ...large, rate, requests: megabytes * 128 });
    await settleUnderLoad();
  });
  await cluster.createKeyspace({ name: "gone" });
  await sleep(1000);
  await generate({ ports: [first.resp], ...LOADING, keys: DROPPED_KEYS, prefix: "gone:" });
  await next(`a keyspace of ${whole(DROPPED_KEYS)} keys is dropped`, async () => {
    await cluster.admin({ type: "keyspace-drop", name: "gone" });
    await settleUnderLoad();
  });
  // A cluster of one keeps its shards to itself.
  if (nodes >= 3) {
    await cluster.stopNode(cluster.nodes[2], "SIGKILL");
    await next("a new node receives snapshots", replaceNode);
  }
  return results;
}

/** The rate alone keeps a node busy; what it does of its own is over when that is all. */
async function settleUnderLoad() {
  let least = Infinity;
  for (let same = 0, i = 0; same < 5 && i < unlessSmoke(60, 1); i++) {
    const before = cluster.cpuOfAll().all;
    await sleep(500);
    const used = cluster.cpuOfAll().all - before;
    same = used < least * 1.15 ? same + 1 : 0;
    least = Math.min(least, used);
  }
}

/** The third node's directory is lost: it comes back empty, under its name. */
async function replaceNode() {
  const node = cluster.nodes[2];
  rmSync(node.dataDir, { recursive: true, force: true });
  cluster.startNode(node, { join: [first] });
  await untilCopied(node);
}

/** @param {BenchNode} node */
async function untilCopied(node) {
  await cluster.untilReady(node);
  for (;;) {
    const [here, there] = await Promise.all([cluster.status(first), cluster.status(node)]);
    const wanted = here.replicas.filter(({ keyspace }) => keyspace === "default");
    const copied = there.replicas.filter(({ keyspace }) => keyspace === "default");
    /** @type {(shard: ReplicaStatus) => (other: ReplicaStatus) => boolean} */
    const near = (shard) => (other) =>
      other.shard === shard.shard && shard.appliedIndex - other.appliedIndex < 500;
    if (wanted.length > 0 && wanted.every((shard) => copied.some(near(shard)))) return;
    await sleep(100);
  }
}

/** @param {number} n */
const us = (n) => (n < 10 ? n.toFixed(1) : whole(n));
/** @type {(compared: { rounds: Rounds, references: Rounds }, field: string) => string[]} */
const cells = ({ rounds, references }, field) => [
  spreadOf(rounds, field, us),
  ratioOf(rounds, references, field),
];

const steps = [];
await cluster.start();
await reference.start();
await addKeys(0, SIZES[0], reference);
const empty = cluster.memory(first);
let from = 0;
for (const size of SIZES) {
  steps.push(await step(from, size));
  from = size;
  const { loaded, settled, restart } = present(steps.at(-1));
  say(
    `${whole(size)} keys: ${whole(loaded.perSecond)} loaded a second, idle ${settled.toFixed(1)} s later, restart ${restart.toFixed(2)} s`,
  );
}
const waits = flags.background ? await background(from) : [];
await Promise.all([cluster.stop(), reference.stop()]);

say(`\nWrites over all keys, ${nodes} node(s), ${CONNECTIONS} connections`);
say(`(ratios to a cluster that keeps ${whole(SIZES[0])} keys, measured in turn with it)`);
say(
  table(
    ["keys", "CPU us/write", "", "loop us", "", "writes/s", "", "p50 us", "", "p99 us", "", "1 conn p50", ""],
    steps.map(({ size, write, single }) => [
      whole(size),
      ...MEASURES.flatMap((name) => cells(write, name)),
      ...cells(single, "p50"),
    ]),
  ),
);
say(`\nReads and what the keys take (node ${first.name}; memory before any key: ${mib(empty.own)} MiB)`);
say(
  table(
    [
      "keys",
      "loop us/read",
      "",
      "memory MiB",
      "heap MiB",
      "bytes/key",
      "log MiB",
      "state MiB",
      "bytes/key",
      "restart s",
    ],
    steps.map(({ size, read, memory, heap, disk, restart }) => [
      whole(size),
      ...cells(read, "loop"),
      mib(memory.own),
      mib(heap),
      Math.round((memory.own - empty.own) / size),
      mib(disk.log),
      mib(disk.all - disk.log),
      Math.round((disk.all - disk.log) / size),
      restart.toFixed(2),
    ]),
  ),
);
if (waits.length > 0) {
  say(`\n${RATE} writes a second over ${whole(from)} keys, while ... (ratios to just before)`);
  say(
    table(
      ["", "seconds", "p50 us", "", "p99 us", "", "worst ms"],
      waits.map(({ name, seconds, p50, p99, max, alone }) => [
        name,
        seconds.toFixed(1),
        us(p50),
        times(p50 / alone.p50),
        us(p99),
        times(p99 / alone.p99),
        (max / 1000).toFixed(0),
      ]),
    ),
  );
}
if (flags.json) console.log(JSON.stringify({ nodes, empty, steps, waits }, null, 2));
