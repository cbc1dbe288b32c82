/**
 * Kvorum's queue and BullMQ, in turns. Producer and worker are this process, with a connection each. Jobs have 100
 * bytes, and handlers do nothing. For each job that is completed, another is added, so that `--depth` jobs remain.
 *
 *   node bench/queues.mjs [--only bullmq,bullmq-wait,bullmq3,3] [--rounds 3] [--seconds 5] [--concurrency 64] [--depth 200]
 *     [--commit] [--baseline DIST] [--port 24100] [--profile FOLDER]
 *
 * `bullmq` runs on one Redis with `appendfsync always`, and `bullmq-wait` on one that also has two replicas, with `WAIT 1`
 * for each batch of completed jobs. `bullmq3` runs on three nodes of Kvorum, and `3` is Kvorum's queue on three nodes.
 * With `--commit`, Kvorum's handlers call `job.commit` with a write to another shard.
 * `--baseline` first runs each part of Kvorum on the nodes of another build, and compares their CPU too.
 * `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { resolve as resolvePath } from "node:path";
import { profileFlags } from "./lib/cluster.mjs";
import { readFlags } from "./lib/flags.mjs";
import { startBullmq, startKvorum } from "./lib/job-queues.mjs";
import { inTurns } from "./lib/rounds.mjs";
import { figure, markdown, ratioOf, spreadOf } from "./lib/table.mjs";
import { ROUND_SECONDS, warmUp } from "./lib/warm-up.mjs";

/** @import { JobStore, Jobs, Handler } from "./lib/job-queues.mjs" */

const flags = readFlags({
  only: "bullmq,bullmq-wait,bullmq3,3",
  rounds: 3,
  seconds: ROUND_SECONDS,
  concurrency: 64,
  depth: 200,
  commit: false,
  baseline: undefined,
  port: 24100,
  profile: undefined,
});
const DATA = { text: "x".repeat(89) };
const BATCH = 1000;

/** @type {Handler} */
const handler = (_data, commit) => (flags.commit ? commit?.() : undefined);

/** @param {JobStore & { jobs: Jobs }} store */
async function work({ jobs, cpu }, seconds = flags.seconds) {
  let [began, before] = [Infinity, 0];
  /** @type {Promise<unknown>[]} */
  const added = [];
  /** @type {() => Promise<unknown>} */
  const stop = await new Promise((resolve) => {
    const stopWorker = jobs.work(flags.concurrency, handler, () => {
      added.push(jobs.add(DATA));
      // A worker first connects and fetches a job for each slot, which does not count.
      if (added.length === flags.concurrency) [began, before] = [performance.now(), cpu()];
      else if (performance.now() > began + 1000 * seconds) resolve(stopWorker);
    });
  });
  const count = added.length - flags.concurrency;
  const result = {
    rate: (1000 * count) / (performance.now() - began),
    cpu: (cpu() - before) / count,
  };
  await stop();
  await Promise.all(added);
  return result;
}

const stores = [];
let port = flags.port;
for (const part of flags.only.split(",")) {
  if (!/^(bullmq([1-9]|-wait)?|[1-9])$/.test(part))
    throw new Error(
      `--only takes bullmq, bullmq-wait, bullmq1 to bullmq9 and numbers of nodes, not "${part}".`,
    );
  const nodes = Number(part.replace(/bullmq(-wait)?/, ""));
  const start = part.startsWith("bullmq") ? startBullmq : startKvorum;
  const builds = flags.baseline && nodes > 0 ? [{ dist: resolvePath(flags.baseline) }, {}] : [{}];
  for (const build of builds) {
    const started = await start(nodes, port, {
      ...build,
      waits: part === "bullmq-wait",
      nodeFlags: profileFlags(flags.profile),
    });
    port += 10 * Math.max(1, nodes);
    const store = { ...started, jobs: started.open("jobs") };
    for (let left = flags.depth; left > 0; left -= BATCH)
      await store.jobs.addMany(Array.from({ length: Math.min(left, BATCH) }, () => DATA));
    await warmUp(store.title, async (seconds) => (await work(store, seconds)).rate);
    stores.push(store);
  }
}
const results = await inTurns(flags.rounds, stores, work);
const rows = stores.map(({ title }, i) => [
  title,
  spreadOf(results[i], "rate", figure),
  i === 0 ? "" : ratioOf(results[i], results[0], "rate"),
  spreadOf(results[i], "cpu", figure) +
    (flags.baseline && i > 0 ? `, ${ratioOf(results[i], results[0], "cpu")}` : ""),
]);
console.log(markdown(["queue", "jobs/s", "relative to the first row", "CPU per job, µs"], rows));
for (const store of stores) await store.stop();
