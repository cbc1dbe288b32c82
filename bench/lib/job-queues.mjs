/**
 * Kvorum and BullMQ behind one interface, for `bench/queues.mjs`. Both remember completed jobs for five minutes, as
 * Kvorum does by default.
 */
import { createRequire } from "node:module";
import { join } from "node:path";
import { Redis } from "ioredis";
import { connect, counter, queue } from "../../dist/entries/client.js";
import { ensureInstalled, ROOT } from "../../scripts/ensure.mjs";
import { Cluster, sleep } from "./cluster.mjs";
import { PEERS, versionOf } from "./peers.mjs";
import { Processes } from "./processes.mjs";

/**
 * @typedef {{ title: string, port: number, cpu(): number, replicated?(): Promise<unknown>, stop(): Promise<void> }} Server
 * @typedef {Record<string, string | number>} Data
 * @typedef {(data: Data, commit?: () => Promise<unknown>) => unknown} Handler `commit` completes the job with an
 *   increment.
 * @typedef {object} Jobs
 * @property {(data: Data) => Promise<unknown>} add
 * @property {(all: Data[]) => Promise<unknown>} addMany
 * @property {(concurrency: number, handler: Handler, completed: () => void) => () => Promise<unknown>} work Returns
 *   what stops it.
 * @typedef {Omit<Server, "port"> & { open(name: string): Jobs }} JobStore
 */

/**
 * What the benchmarks use of BullMQ, whose own types are installed only with it.
 * @typedef {object} BullQueue
 * @property {(name: string, data: Data) => Promise<unknown>} add
 * @property {(jobs: { name: string, data: Data }[]) => Promise<{ remove(): Promise<void> }[]>} addBulk
 * @property {() => Promise<void>} close
 * @typedef {import("node:events").EventEmitter & { close(): Promise<void> }} BullWorker
 * @typedef {object} Bullmq
 * @property {new (name: string, options: object) => BullQueue} Queue
 * @property {new (name: string, handler: (job: { data: Data }) => Promise<unknown>, options: object) => BullWorker}
 *   Worker
 */

/** @typedef {{ nodeFlags: string[], dist?: string, waits?: boolean }} Build */

const HOST = "127.0.0.1";

/** @param {unknown} error */
function fail(error) {
  throw error;
}

/** @type {(nodes: number, port: number, build: Build) => Promise<Server & { url: string }>} */
async function startNodes(nodes, port, build) {
  const cluster = new Cluster({ nodes, port, ...build });
  await cluster.start();
  return {
    title: `Kvorum, ${nodes} node${nodes === 1 ? "" : "s"}${build.dist === undefined ? "" : ", baseline"}`,
    url: cluster.url,
    port: (await cluster.leader()).resp,
    cpu: () => cluster.cpuOfAll().all,
    stop: () => cluster.stop(),
  };
}

/** @type {(nodes: number, port: number, build: Build) => Promise<JobStore>} */
export async function startKvorum(nodes, port, build) {
  const { title, url, cpu, stop } = await startNodes(nodes, port, build);
  const options = {
    keyspaces: { jobs: queue(), effects: counter({ shards: 4 }) },
    ensure: true,
    timeout: 60_000,
  };
  const [producer, worker] = [await connect(url, options), await connect(url, options)];
  return {
    title: `the queue of ${title}`,
    cpu,
    open(name) {
      const jobs = producer.jobs.named(name);
      return {
        add: (data) => jobs.enqueue(data),
        addMany: (all) => jobs.enqueueMany(all.map((data) => ({ data }))),
        work(concurrency, handler, completed) {
          const consumer = worker.jobs.named(name).consume({ concurrency, onError: fail });
          const loop = async () => {
            for await (const job of consumer) {
              void job.outcome.then(completed);
              const commit = () => job.commit((tx) => tx.effects.increment(job.id));
              await job.run((data) => handler(/** @type {Data} */ (data), commit));
            }
          };
          const ended = loop();
          return () => Promise.all([consumer.stop(), ended]);
        },
      };
    },
    async stop() {
      producer.close();
      worker.close();
      await stop();
    },
  };
}

/** @type {(port: number) => Promise<Server>} */
export async function startRedis(port) {
  const redis = new Processes();
  const durable = ["--save", "", "--appendonly", "yes", "--appendfsync", "always"];
  redis.start(() => [["redis-server", "--bind", HOST, "--port", String(port), ...durable]]);
  for (let tries = 0; !redis.output().includes("Ready to accept"); tries++) {
    if (tries === 200) throw new Error(`Redis does not start: ${redis.output()}`);
    await sleep(50);
  }
  return { title: `Redis ${versionOf("redis")}`, port, cpu: () => redis.cpu(), stop: () => redis.stop() };
}

/**
 * Redis with two replicas. `replicated` resolves once a replica has all earlier writes. Its callers share a `WAIT`.
 * @type {(port: number) => Promise<Server>}
 */
async function startReplicatedRedis(port) {
  const servers = new Processes();
  servers.start((directory) => PEERS.redis.commands(directory, port));
  // The client reconnects until the primary listens.
  const redis = new Redis(port, HOST).on("error", () => undefined);
  /** `WAIT` covers the connection's own last write, and thereby all before it. */
  const wait = (replicas = 1) => Promise.all([redis.incr("barrier"), redis.wait(replicas, 0)]);
  await wait(2);
  /** @type {Promise<unknown>} */
  let last = Promise.resolve();
  /** @type {Promise<unknown> | null} */
  let next = null;
  return {
    title: `Redis ${versionOf("redis")}, two replicas and \`WAIT 1\``,
    port,
    cpu: () => servers.cpu(),
    replicated: () =>
      (next ??= last = last.then(() => {
        next = null;
        return wait();
      })),
    async stop() {
      await redis.quit();
      await servers.stop();
    },
  };
}

/** A `require` for the packages of test/redis/ecosystem, which are installed if they are missing. */
export function ecosystemPackages() {
  const root = join(ROOT, "test/redis/ecosystem");
  ensureInstalled({ root, say: console.error });
  return createRequire(join(root, "package.json"));
}

/**
 * On `nodes` nodes of Kvorum, or with 0 on Redis. With `waits`, that has replicas, and a job counts once one of them has it.
 * @type {(nodes: number, port: number, build: Build) => Promise<JobStore>}
 */
export async function startBullmq(nodes, port, build) {
  const require = ecosystemPackages();
  /** @type {Bullmq} */
  const { Queue, Worker } = require("bullmq");
  const startPeer = build.waits ? startReplicatedRedis : startRedis;
  /** @type {Server} */
  const server = await (nodes === 0 ? startPeer(port) : startNodes(nodes, port, build));
  const { replicated } = server;
  const connection = { host: HOST, port: server.port };
  /** @type {BullQueue[]} */
  const queues = [];
  return {
    title: `BullMQ ${require("bullmq/package.json").version} on ${server.title}`,
    cpu: server.cpu,
    open(name) {
      const jobs = new Queue(name, { connection });
      queues.push(jobs);
      return {
        add: (data) => jobs.add("job", data),
        addMany: (all) => jobs.addBulk(all.map((data) => ({ name: "job", data }))),
        work(concurrency, handler, completed) {
          const worker = new Worker(name, async ({ data }) => handler(data), {
            connection,
            concurrency,
            removeOnComplete: { age: 300 },
          });
          worker
            .on("completed", replicated ? () => replicated().then(completed) : completed)
            .on("error", fail);
          return () => worker.close().then(replicated);
        },
      };
    },
    async stop() {
      await Promise.all(queues.map((jobs) => jobs.close()));
      await server.stop();
    },
  };
}
