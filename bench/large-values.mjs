/**
 * What large values cost: how often each byte of them is written to the disk, how much processor time they take, how
 * many get through, and what small writes beside them feel.
 *
 *   npm run build && node bench/large-values.mjs [--sizes 10,100,1024] [--mib 300] [--nodes 1,3] [--seconds 10] [--port 8500] [--only disk,cpu,load,beside] [--rate 12] [--prof FOLDER]
 *
 * Bytes are what /proc/PID/io has once nothing more is written, on one node; values are random, keys too: each is
 * written twice on average. Processor time is that of all nodes, with their background work, for 100 MiB of values;
 * the sizes take turns, as a machine's speed varies. `beside`: large values come at `--rate` MB/s, and small writes
 * at a fixed rate, timed from when each was due. That takes turns with the disk alone: the same values are appended
 * and synced to a file for each node, and small writes to another. `KVORUM_DIST` names the `dist` folder of another
 * build.
 *
 *   node bench/large-values.mjs --only documents,restarts --sizes 1 --nodes 3 [--writes 350000] [--rounds 3]
 *     [--repetitive] BUILD BUILD …
 *
 * `documents` compares builds on JSON under keys that would hold 1 GiB. `--writes` counts values of 1 KiB; as many
 * come first, pipelined, to warm up. The builds take turns, and each turn includes the compactions that it leaves
 * behind. A BUILD is a `dist` folder, with any options of its nodes: "dist --limits-memory-bytes 512MiB".
 * `--repetitive` writes JSON that compresses far better. `restarts` gives one node `--writes` keys, and in each round
 * kills it, starts it, and reads a fifth as many at random, which its cache no longer has.
 *
 * `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { randomFillSync } from "node:crypto";
import { readFileSync } from "node:fs";
import { open, rm } from "node:fs/promises";
import { connect } from "node:net";
import { join, resolve as absolute } from "node:path";
import { Cluster, profileFlags, sleep } from "./lib/cluster.mjs";
import { readFlags } from "./lib/flags.mjs";
import { generate } from "./lib/generator.mjs";
import { present } from "./lib/present.mjs";
import { unlessSmoke } from "./lib/smoke.mjs";
import { median } from "./lib/statistics.mjs";
import { mib, table, whole } from "./lib/table.mjs";

/**
 * @import { BenchNode } from "./lib/cluster.mjs"
 * @import { Load } from "./lib/generator.mjs"
 * @import { Cell } from "./lib/table.mjs"
 */

const flags = readFlags({
  sizes: "10,100,1024",
  mib: 300,
  nodes: "1,3",
  seconds: 10,
  port: 8500,
  only: "disk,cpu,load,beside",
  rate: 12,
  prof: undefined,
  writes: 350_000,
  rounds: 3,
  repetitive: false,
  positionals: [],
});
const KIB = 1024;
const MIB = 1024 * KIB;
const CLIENTS = 8;
/** So long without a byte: the background work has ended. */
const QUIET_MS = unlessSmoke(6000, 100);
const SMALL_PAUSE_MS = 3;
const SMALL_PER_SECOND = 100;
const RETRY_MS = 20;
const STORED_BYTES = unlessSmoke(100 * MIB, MIB);
const ROUNDS = unlessSmoke(4, 1);
/** What was applied is flushed by then. */
const FLUSHED_MS = unlessSmoke(2500, 0);
const wanted = flags.only.split(",");

/** Random, so that it cannot be packed. Each value is another part of it. */
const noise = randomFillSync(Buffer.alloc(8 * MIB));

let refused = 0;

/** One connection with one request under way. */
class Client {
  /** @type {(chunk: Buffer) => void} */
  answer = () => undefined;

  /** @param {number} port */
  constructor(port) {
    this.socket = connect({ port, host: "127.0.0.1", noDelay: true });
    this.socket.on("data", (/** @type {Buffer} */ reply) => this.answer(reply));
  }

  /** @type {(key: string, value: string | Buffer) => Promise<void>} */
  async set(key, value) {
    for (;;) {
      const reply = await this.#ask(key, value);
      if (reply.startsWith("+")) return;
      // None is a failure of the measurement: the disk does not keep up.
      if (!/^-(OVERLOADED|TIMEOUT|CLUSTERDOWN)/.test(reply)) throw new Error(reply);
      refused++;
      await sleep(RETRY_MS);
    }
  }

  /**
   * Of a key that has a value of so many bytes.
   * @type {(key: string, bytes: number) => Promise<void>}
   */
  get(key, bytes) {
    const head = `$${bytes}\r\n`;
    let received = 0;
    return new Promise((resolve, reject) => {
      this.answer = (chunk) => {
        if (received === 0 && chunk.toString("latin1", 0, head.length) !== head)
          reject(new Error(chunk.toString("latin1", 0, 200)));
        received += chunk.length;
        if (received === head.length + bytes + 2) resolve();
      };
      this.socket.write(`*2\r\n$3\r\nGET\r\n$${key.length}\r\n${key}\r\n`);
    });
  }

  /** @type {(key: string, value: string | Buffer) => Promise<string>} */
  async #ask(key, value) {
    const reply = await new Promise((answer) => {
      this.answer = answer;
      this.socket.write(`*3\r\n$3\r\nSET\r\n$${key.length}\r\n${key}\r\n$${value.length}\r\n`);
      this.socket.write(value);
      this.socket.write("\r\n");
    });
    return reply.toString();
  }

  close() {
    this.socket.destroy();
  }
}

/** @param {number} bytes */
const randomValue = (bytes) => {
  const at = Math.floor(Math.random() * (noise.length - bytes));
  return noise.subarray(at, at + bytes);
};

/**
 * Has all clients ask until `isOver` says so. Returns how often.
 * @type {(port: number, isOver: (count: number) => boolean, ask: (client: Client, nth: number) => Promise<void>) =>
 *   Promise<number>}
 */
async function repeat(port, isOver, ask) {
  let count = 0;
  const loops = Array.from({ length: CLIENTS }, async () => {
    const client = new Client(port);
    while (!isOver(count)) await ask(client, count++);
    client.close();
  });
  await Promise.all(loops);
  return count;
}

/** @param {number} keys */
const anyOf = (keys) => Math.floor(Math.random() * keys);

/**
 * Sets random ones of `keys` keys.
 * @type {(port: number, keys: number, bytes: number, isOver: (count: number) => boolean) => Promise<number>}
 */
const setValues = (port, keys, bytes, isOver) =>
  repeat(port, isOver, (client) => client.set(`key ${anyOf(keys)}`, randomValue(bytes)));

/**
 * Milliseconds of processor time for a MiB that is set, and for one that is read: a pair for each size.
 * @param {Cluster} cluster
 */
async function cpuPerMib(cluster) {
  const port = cluster.nodes[0].resp;
  const kinds = sizes.map((bytes) => {
    const keys = Math.ceil(STORED_BYTES / bytes);
    /** @param {Client} client */
    const set = (client, key = anyOf(keys)) => client.set(`${bytes} ${key}`, randomValue(bytes));
    /** @param {Client} client */
    const get = (client) => client.get(`${bytes} ${anyOf(keys)}`, bytes);
    return { bytes, keys, set, get, sums: [set, get].map(() => ({ us: 0, bytes: 0 })) };
  });
  for (const { keys, set } of kinds) await repeat(port, (count) => count >= keys, set);
  await sleep(FLUSHED_MS);
  for (let round = 0; round < ROUNDS; round++) {
    for (const { bytes, set, get, sums } of kinds) {
      for (const [i, ask] of [set, get].entries()) {
        const before = cluster.cpuOfAll().all;
        const until = performance.now() + (flags.seconds * 1000) / ROUNDS;
        const count = await repeat(
          port,
          () => performance.now() >= until,
          (client) => ask(client),
        );
        if (ask === set) await sleep(FLUSHED_MS);
        sums[i].us += cluster.cpuOfAll().all - before;
        sums[i].bytes += count * bytes;
      }
    }
  }
  return kinds.map(({ sums }) => sums.map(({ us, bytes }) => (us / 1000 / (bytes / MIB)).toFixed(2)));
}

/** @param {BenchNode} node */
function written(node) {
  const { pid } = present(node.process);
  return Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, "utf8"))?.[1]);
}

/** @param {BenchNode} node */
async function writtenInTheEnd(node) {
  let before = written(node);
  for (let since = performance.now(); performance.now() - since < QUIET_MS; await sleep(500)) {
    const now = written(node);
    // An idle node notes something now and then.
    if (now - before > 64 * KIB) since = performance.now();
    before = now;
  }
  return before;
}

/** @type {<T>(nodes: number, run: (cluster: Cluster) => Promise<T>) => Promise<T>} */
async function withCluster(nodes, run) {
  const cluster = new Cluster({ nodes, port: flags.port, nodeFlags: profileFlags(flags.prof) });
  await cluster.start();
  try {
    return await run(cluster);
  } finally {
    await cluster.stop();
  }
}

const sizes = flags.sizes
  .split(",")
  .filter(Boolean)
  .map((kib) => Number(kib) * KIB);
/** @type {Cell[][]} */
const rows = [];
for (const bytes of wanted.includes("disk") ? sizes : []) {
  const total = Math.ceil((flags.mib * MIB) / bytes);
  await withCluster(1, async ({ nodes: [node] }) => {
    const before = await writtenInTheEnd(node);
    const count = await setValues(node.resp, Math.ceil(total / 2), bytes, (done) => done >= total);
    const after = await writtenInTheEnd(node);
    const set = count * bytes;
    rows.push([`${bytes / KIB} KiB`, mib(set), mib(after - before), ((after - before) / set).toFixed(2)]);
  });
}
if (rows.length > 0) console.log(table(["values of", "MiB set", "MiB written", "times"], rows));

const nodeCounts = flags.nodes.split(",").map(Number);
const costs = [];
for (const nodes of wanted.includes("cpu") && sizes.length > 0 ? nodeCounts : []) {
  const pairs = await withCluster(nodes, cpuPerMib);
  for (const [i, pair] of pairs.entries()) costs.push([nodes, `${sizes[i] / KIB} KiB`, ...pair]);
}
if (costs.length > 0) console.log(`\n${table(["nodes", "values of", "CPU ms/MiB: SET", "GET"], costs)}`);

/** @type {Cell[][]} */
const loads = [];
for (const nodes of wanted.includes("load") ? nodeCounts : []) {
  await withCluster(nodes, async (cluster) => {
    const port = cluster.nodes[0].resp;
    const until = performance.now() + flags.seconds * 1000;
    const isOver = () => performance.now() >= until;
    /** @type {number[]} */
    const times = [];
    refused = 0;
    const small = (async () => {
      const client = new Client(port);
      while (!isOver()) {
        const from = performance.now();
        await client.set(`small ${times.length % 1000}`, "x".repeat(100));
        times.push(performance.now() - from);
        await sleep(SMALL_PAUSE_MS);
      }
      client.close();
    })();
    const count = await setValues(port, 100, MIB, isOver);
    await small;
    times.sort((a, b) => a - b);
    /** @param {number} share */
    const at = (share) => `${times[Math.floor(times.length * share)].toFixed(1)} ms`;
    loads.push([nodes, (count / flags.seconds).toFixed(0), at(0.5), at(0.99), refused]);
  });
}
if (loads.length > 0)
  console.log(
    `\n${table(["nodes", "MiB/s of 1 MiB values", "small writes: p50", "p99", "refused or late"], loads)}`,
  );

/**
 * Calls `write` so often a second, with one call under way in each lane. Returns the times from due to done.
 * @template Lane
 * @param {number} perSecond
 * @param {Lane[]} lanes
 * @param {number} seconds
 * @param {(lane: Lane) => Promise<unknown>} write
 */
async function atRate(perSecond, lanes, seconds, write) {
  const from = performance.now();
  /** @type {number[]} */
  const times = [];
  let next = 0;
  /** @param {Lane} lane */
  const run = async (lane) => {
    while (next < perSecond * seconds) {
      const due = from + (1000 * next++) / perSecond;
      if (due > performance.now()) await sleep(due - performance.now());
      await write(lane);
      times.push(performance.now() - due);
    }
  };
  await Promise.all(lanes.map(run));
  return times;
}

const SMALL = Buffer.alloc(100, "x");

/**
 * The times of small writes to the large values' shard and to another keyspace. `bytes` 0: no large values.
 * @type {(cluster: Cluster, bytes: number, seconds: number) => Promise<{ same: number[], other: number[] }>}
 */
async function besideInCluster(cluster, bytes, seconds) {
  /** @type {Client[]} */
  const clients = [];
  /** @param {number} count */
  const lanes = (count) =>
    Array.from({ length: count }, () => clients[clients.push(new Client(cluster.nodes[0].resp)) - 1]);
  /** @param {string} prefix */
  const small = (prefix) =>
    atRate(SMALL_PER_SECOND, lanes(2 * CLIENTS), seconds, (client) =>
      client.set(`${prefix}${anyOf(1000)}`, SMALL),
    );
  const [same, other] = await Promise.all([
    small("small "),
    small("other:"),
    atRate(bytes && (flags.rate * 1e6) / bytes, lanes(CLIENTS), seconds, (client) =>
      client.set(`key ${anyOf(STORED_BYTES / bytes)}`, randomValue(bytes)),
    ),
  ]);
  for (const client of clients) client.close();
  return { same, other };
}

/**
 * One sync takes everything that has come meanwhile, as in a log.
 * @param {string} path
 */
async function bareLog(path) {
  const file = await open(path, "w");
  /** @type {Buffer[]} */
  let waiting = [];
  let last = Promise.resolve();
  const flush = async () => {
    const batch = waiting;
    waiting = [];
    await file.writev(batch);
    await file.datasync();
  };
  return {
    /** @param {Buffer} bytes */
    append: (bytes) => (waiting.push(bytes) > 1 ? last : (last = last.then(flush))),
    remove: () => file.close().then(() => rm(path)),
  };
}

/** @type {(cluster: Cluster, bytes: number, seconds: number) => Promise<number[]>} */
async function besideOnDisk({ nodes, directory }, bytes, seconds) {
  const [small, ...large] = await Promise.all(
    ["small", ...nodes.map(({ name }) => name)].map((name) => bareLog(join(directory, `${name}.bare`))),
  );
  /** @param {number} count */
  const lanes = (count) => Array.from({ length: count });
  const [times] = await Promise.all([
    atRate(SMALL_PER_SECOND, lanes(2 * CLIENTS), seconds, () => small.append(SMALL)),
    atRate((flags.rate * 1e6) / bytes, lanes(CLIENTS), seconds, () =>
      Promise.all(large.map((log) => log.append(randomValue(bytes)))),
    ),
  ]);
  for (const log of [small, ...large]) await log.remove();
  return times;
}

/** @param {number[]} times */
function percentiles(times) {
  times.sort((a, b) => a - b);
  return [0.5, 0.99].map((share) => times[Math.floor(times.length * share)].toFixed(1)).join("; ");
}

/** @type {Cell[][]} */
const waits = [];
for (const nodes of wanted.includes("beside") ? nodeCounts : []) {
  await withCluster(nodes, async (cluster) => {
    await cluster.createKeyspace({ name: "other" });
    const seconds = flags.seconds / 2;
    for (const bytes of sizes) {
      await besideInCluster(cluster, bytes, seconds);
      /** @type {number[][]} */
      const [alone, disk, same, other] = [[], [], [], []];
      for (let round = 0; round < unlessSmoke(2, 1); round++) {
        const beside = await besideInCluster(cluster, bytes, seconds);
        same.push(...beside.same);
        other.push(...beside.other);
        await sleep(FLUSHED_MS);
        alone.push(...(await besideInCluster(cluster, 0, seconds / 2)).same);
        disk.push(...(await besideOnDisk(cluster, bytes, seconds)));
      }
      waits.push([nodes, `${bytes / KIB} KiB`, ...[alone, disk, other, same].map(percentiles)]);
    }
  });
}
const WAITS = [
  "small writes alone: p50; p99, ms",
  "on the bare disk",
  "to another keyspace",
  "to the same shard",
];
if (waits.length > 0) console.log(`\n${table(["nodes", `${flags.rate} MB/s of`, ...WAITS], waits)}`);

/** Nodes that take less CPU in this time have ended their compactions. */
const IDLE = { ms: 500, cpuUs: 120_000 };

/** A cluster under a load of documents, and what that has cost so far. */
class DocumentLoad {
  sums = { writes: 0, seconds: 0, cpu: 0, p99: 0, memory: 0, disk: 0, samples: 0 };

  /**
   * @param {Cluster} cluster
   * @param {number} bytes
   */
  constructor(cluster, bytes) {
    this.cluster = cluster;
    const keys = Math.ceil((1e6 * KIB) / bytes);
    this.shape = { keys, valueBytes: bytes, json: true, repetitive: flags.repetitive, clients: 64 };
  }

  /** @type {(writesOfKib: number, pipeline?: number) => ReturnType<typeof generate>} */
  write(writesOfKib, pipeline = 1) {
    return this.run({ requests: Math.ceil((writesOfKib * KIB) / this.shape.valueBytes), pipeline });
  }

  /** @param {Partial<Load>} load */
  async run(load) {
    const ports = [(await this.cluster.leader()).resp];
    const result = await generate({ ...this.shape, ports, seconds: Infinity, ...load });
    for (let before = 0; this.cluster.cpuOfAll().all - before > IDLE.cpuUs; await sleep(IDLE.ms))
      before = this.cluster.cpuOfAll().all;
    return result;
  }

  /** Size on disk and memory rise and fall with compactions, so they are sampled throughout. */
  async turn() {
    const { cluster, sums } = this;
    const sample = () => {
      for (const node of cluster.nodes) {
        sums.memory = Math.max(sums.memory, cluster.memory(node).own);
        sums.disk += cluster.disk(node).all;
        sums.samples++;
      }
    };
    const [before, sampling] = [cluster.cpuOfAll().all, setInterval(sample, 1000)];
    const { ops, seconds, p99 } = await this.write(flags.writes / flags.rounds);
    clearInterval(sampling);
    sample();
    const cpu = cluster.cpuOfAll().all - before;
    console.error(`${cluster.main}: ${whole(ops / seconds)} writes/s, ${whole(cpu / ops)} µs`);
    sums.cpu += cpu;
    sums.writes += ops;
    sums.seconds += seconds;
    sums.p99 = Math.max(sums.p99, p99);
  }

  /**
   * Milliseconds until the node serves again, reads a second, and the CPU of each.
   * @param {number} keys
   */
  async restart(keys) {
    const { cluster } = this;
    const [node] = cluster.nodes;
    await cluster.stopNode(node, "SIGKILL");
    cluster.startNode(node);
    const startMs = await cluster.untilReady(node);
    const before = cluster.cpuOfAll().all;
    const { ops, perSecond } = await this.run({ kind: "read", keys, requests: Math.ceil(keys / 5) });
    return [startMs, perSecond, (cluster.cpuOfAll().all - before) / ops];
  }

  cells() {
    const { writes, seconds, cpu, p99, memory, disk, samples } = this.sums;
    return [...[writes / seconds, cpu / writes, p99 / 1000].map(whole), mib(disk / samples), mib(memory)];
  }
}

/** @type {(nodes: number, bytes: number) => DocumentLoad[]} */
const contendersFor = (nodes, bytes) =>
  flags.positionals.map((build, i) => {
    const [dist, ...serve] = build.split(" ");
    const cluster = new Cluster({ nodes, port: flags.port + 50 * i, flags: serve, dist: absolute(dist) });
    return new DocumentLoad(cluster, bytes);
  });

/** @type {(nodes: number, bytes: number) => Promise<Cell[][]>} */
async function compareDocuments(nodes, bytes) {
  const contenders = contendersFor(nodes, bytes);
  for (const contender of contenders) {
    await contender.cluster.start();
    await contender.write(flags.writes, Math.ceil((16 * KIB) / bytes));
  }
  for (let round = 0; round < flags.rounds; round++)
    for (const contender of round % 2 === 0 ? contenders : contenders.toReversed()) await contender.turn();
  for (const { cluster } of contenders) await cluster.stop();
  return contenders.map((each, i) => [flags.positionals[i], nodes, `${bytes / KIB} KiB`, ...each.cells()]);
}

const DOCUMENTS = ["writes/s", "CPU µs", "p99, ms", "a node's mean disk, MiB", "its peak memory, MiB"];
for (const nodes of wanted.includes("documents") ? nodeCounts : [])
  for (const bytes of sizes)
    console.log(table(["build", "nodes", "JSON of", ...DOCUMENTS], await compareDocuments(nodes, bytes)));

/** @type {(bytes: number) => Promise<Cell[][]>} */
async function compareRestarts(bytes) {
  const keys = Math.ceil((flags.writes * KIB) / Math.max(KIB, bytes));
  const contenders = contendersFor(1, bytes);
  for (const contender of contenders) {
    await contender.cluster.start();
    await contender.run({ kind: "fill", keys, pipeline: Math.ceil((4 * KIB) / bytes) });
  }
  /** @type {number[][][]} */
  const results = contenders.map(() => []);
  for (let round = 0; round < flags.rounds; round++)
    for (const [i, contender] of contenders.entries()) results[i].push(await contender.restart(keys));
  for (const { cluster } of contenders) await cluster.stop();
  return results.map((rounds, i) => [
    flags.positionals[i],
    `${bytes / KIB} KiB`,
    ...RESTARTS.map((_, at) => whole(median(rounds.map((round) => round[at])))),
  ]);
}

const RESTARTS = ["start, ms", "cold reads/s", "CPU µs"];
for (const bytes of wanted.includes("restarts") ? sizes : [])
  console.log(table(["build", "JSON of", ...RESTARTS], await compareRestarts(bytes)));
