/** Kvorum and BullMQ behind one face, for `bench/queues.mjs`. Both remember completed jobs for five minutes, as Kvorum does by default. */
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { connect, counter, queue } from "../../dist/client/index.js";
import { Cluster, sleep } from "./cluster.mjs";
import { Processes } from "./processes.mjs";

const BULLMQ = "6.9.0";
const HOST = "127.0.0.1";

function fail(error) {
  throw error;
}

export async function startKvorum(nodes, port, nodeFlags) {
  const cluster = new Cluster({ nodes, port, nodeFlags });
  await cluster.start();
  const url = `kvorum://${cluster.ports.map((at) => `${HOST}:${at}`).join(",")}`;
  const options = {
    keyspaces: { jobs: queue(), effects: counter({ shards: 4 }) },
    ensure: true,
    timeout: 60_000,
  };
  const [producer, worker] = [await connect(url, options), await connect(url, options)];
  return {
    title: `Kvorum, ${nodes} node${nodes === 1 ? "" : "s"}`,
    commits: true,
    cpu: () => cluster.cpuOfAll().all,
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
              await job.run((data) => handler(data, job));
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
      await cluster.stop();
    },
  };
}

/** No dependency of the project: installed at the first use. It finds the project's ioredis. */
function loadBullmq() {
  const folder = fileURLToPath(new URL(`../../node_modules/.cache/bullmq-${BULLMQ}`, import.meta.url));
  if (!existsSync(join(folder, "node_modules/bullmq")))
    execFileSync("npm", [
      "install",
      "--prefix",
      folder,
      "--ignore-scripts",
      "--no-audit",
      `bullmq@${BULLMQ}`,
    ]);
  return createRequire(join(folder, "package.json"))("bullmq");
}

export async function startBullmq(port) {
  const { Queue, Worker } = loadBullmq();
  const version = /v=(\S+)/.exec(execFileSync("redis-server", ["--version"], { encoding: "utf8" }))[1];
  const redis = new Processes();
  const durable = ["--save", "", "--appendonly", "yes", "--appendfsync", "always"];
  redis.start(() => [["redis-server", "--bind", HOST, "--port", String(port), ...durable]]);
  for (let tries = 0; !redis.output().includes("Ready to accept"); tries++) {
    if (tries === 200) throw new Error(`Redis does not start: ${redis.output()}`);
    await sleep(50);
  }
  const connection = { host: HOST, port };
  const queues = [];
  return {
    title: `BullMQ ${BULLMQ}, Redis ${version}`,
    commits: false,
    cpu: () => redis.cpu(),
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
          worker.on("completed", completed).on("error", fail);
          return () => worker.close();
        },
      };
    },
    async stop() {
      await Promise.all(queues.map((jobs) => jobs.close()));
      await redis.stop();
    },
  };
}
