/**
 * Queues beside BullMQ on one Redis with `appendfsync always`, in one run. Producer and worker are this process, with
 * a connection each; jobs have 100 bytes, handlers do nothing, and a job counts when its acknowledgement is
 * confirmed. Needs a build, `redis-server`, and npm once. `bullmq3` is BullMQ on three nodes of Kvorum, connected to
 * the first.
 *
 *   node bench/queues.mjs [--only bullmq,bullmq3,1,3,depth] [--seconds 2] [--depth 1000000] [--port 24100] [--profile FOLDER]
 *
 * `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { profileFlags, sleep } from "./lib/cluster.mjs";
import { readFlags } from "./lib/flags.mjs";
import { startBullmq, startKvorum } from "./lib/job-queues.mjs";
import { present } from "./lib/present.mjs";
import { unlessSmoke } from "./lib/smoke.mjs";
import { table } from "./lib/table.mjs";

/** @import { JobStore, Jobs, Handler } from "./lib/job-queues.mjs" */

const flags = readFlags({
  only: "bullmq,bullmq3,1,3,depth",
  seconds: 2,
  depth: 1_000_000,
  port: 24100,
  profile: undefined,
});
const DURATION_MS = flags.seconds * 1000;
const PORT = flags.port;
const NODE_FLAGS = profileFlags(flags.profile);
/** V8 compiles BullMQ's scripts and the commands that they call for several thousand jobs. */
const WARM_UP_MS = unlessSmoke(40_000, DURATION_MS);
const WARM_UP_SAMPLES = unlessSmoke(2000, 1);
const SAMPLES = unlessSmoke(500, 10);
const MAX_JOBS = unlessSmoke(Infinity, 1000);
const DATA = { text: "x".repeat(89) };
const THOUSAND = Array.from({ length: 1000 }, () => DATA);

const nothing = () => undefined;
/** @type {Handler} */
const commit = (_data, commitJob) => present(commitJob)();

/**
 * `run` answers how many jobs it has dealt with.
 * @type {(store: JobStore, run: () => Promise<number>) => Promise<string>}
 */
async function measured(store, run) {
  const [began, servers, own] = [performance.now(), store.cpu(), process.cpuUsage()];
  const jobs = await run();
  const rate = Math.round((1000 * jobs) / (performance.now() - began)).toLocaleString("en");
  const { user, system } = process.cpuUsage(own);
  return `${rate} (${Math.round((store.cpu() - servers) / jobs)} + ${Math.round((user + system) / jobs)})`;
}

/**
 * How often `callers` loops get through `call`.
 * @type {(callers: number, call: () => Promise<unknown>) => Promise<number>}
 */
async function repeated(callers, call) {
  const end = performance.now() + DURATION_MS;
  let calls = 0;
  const loop = async () => {
    for (; performance.now() < end; calls++) await call();
  };
  await Promise.all(Array.from({ length: callers }, loop));
  return calls;
}

/** @type {(jobs: Jobs, count: number) => Promise<void>} */
async function fill(jobs, count) {
  for (let added = 0; added < count; added += 1000) await jobs.addMany(THOUSAND);
}

/**
 * Until `count` jobs are completed or the time is over.
 * @param {JobStore} store
 * @param {string} name
 * @param {{ count: number, concurrency: number, handler?: Handler, duration?: number }} options
 */
async function worked(
  store,
  name,
  { count: wanted, concurrency, handler = nothing, duration = DURATION_MS },
) {
  const count = Math.min(wanted, MAX_JOBS);
  const jobs = store.open(name);
  await fill(jobs, count);
  /** @type {(() => Promise<unknown>) | undefined} */
  let stop;
  const figure = await measured(store, () => {
    let completed = 0;
    const end = performance.now() + duration;
    return new Promise((resolve) => {
      stop = jobs.work(concurrency, handler, () => {
        if (++completed === count || performance.now() > end) resolve(completed);
      });
    });
  });
  await stop?.();
  return figure;
}

/**
 * From the call of enqueue to the start of the handler, at a worker that is idle.
 * @param {JobStore} store
 */
async function latency(store) {
  const jobs = store.open("latency");
  /** @type {number[]} */
  const times = [];
  /** @type {(value?: unknown) => void} */
  let completed;
  const stop = jobs.work(
    8,
    ({ at }) => void times.push(performance.now() - Number(at)),
    () => completed(),
  );
  await sleep(200);
  while (times.length < WARM_UP_SAMPLES + SAMPLES) {
    await Promise.all([
      new Promise((resolve) => (completed = resolve)),
      jobs.add({ ...DATA, at: performance.now() }),
    ]);
    if (times.length >= WARM_UP_SAMPLES) await sleep(4);
  }
  await stop();
  times.splice(0, WARM_UP_SAMPLES);
  times.sort((a, b) => a - b);
  return [0.5, 0.99].map((share) => times[Math.floor(share * times.length)].toFixed(2)).join(" / ");
}

/** @type {(store: JobStore) => Promise<Record<string, string>>} */
async function compare(store) {
  await worked(store, "warm-up", { count: 20_000, concurrency: 16, duration: WARM_UP_MS });
  if (store.commits) await worked(store, "warm-up", { count: 5000, concurrency: 100, handler: commit });
  const jobs = store.open("added");
  await repeated(100, () => jobs.add(DATA));
  return {
    "": store.title,
    "enqueue to start, p50 / p99 ms": await latency(store),
    "work, concurrency 1": await worked(store, "one", { count: 5000, concurrency: 1 }),
    "work, concurrency 8": await worked(store, "eight", { count: 20_000, concurrency: 8 }),
    "work, concurrency 100": await worked(store, "hundred", { count: 50_000, concurrency: 100 }),
    "work with job.commit, 100": store.commits
      ? await worked(store, "commit", { count: 20_000, concurrency: 100, handler: commit })
      : "",
    "enqueue, 100 callers": await measured(store, () => repeated(100, () => jobs.add(DATA))),
    "enqueue, 1000 a call": await measured(
      store,
      async () => 1000 * (await repeated(1, () => jobs.addMany(THOUSAND))),
    ),
  };
}

/**
 * The queue keeps its length: for every 200 jobs that are completed, 200 are added.
 * @param {number} depth
 */
async function atDepth(depth) {
  const store = await startKvorum(1, PORT, NODE_FLAGS);
  await worked(store, "warm-up", { count: 50_000, concurrency: 100 });
  const jobs = store.open("deep");
  await fill(jobs, depth);
  /** @type {Promise<unknown>[]} */
  const refills = [];
  let completed = 0;
  const stop = jobs.work(100, nothing, () => {
    if (++completed % 200 === 0) refills.push(jobs.addMany(THOUSAND.slice(0, 200)));
  });
  // The store is still merging what the filling wrote.
  await sleep(4 * DURATION_MS);
  const before = completed;
  const figure = await measured(store, async () => {
    // Costs are for each job, so at least one has to be completed.
    for (;;) {
      await sleep(4 * DURATION_MS);
      if (completed > before) return completed - before;
    }
  });
  await stop();
  await Promise.all(refills);
  await store.stop();
  return [depth.toLocaleString("en"), figure];
}

const parts = flags.only.split(",");
/** @type {Record<string, string>[]} */
const columns = [];
for (const part of parts.filter((name) => name !== "depth")) {
  if (!/^(bullmq[1-9]?|[1-9])$/.test(part))
    throw new Error(`--only takes bullmq, bullmq1 to bullmq9, depth and numbers of nodes, not "${part}".`);
  const start = part.startsWith("bullmq") ? startBullmq : startKvorum;
  const store = await start(Number(part.replace("bullmq", "")), PORT, NODE_FLAGS);
  console.error(`Measuring ${store.title} …`);
  columns.push(await compare(store));
  await store.stop();
}
console.log("Jobs per second (microseconds of CPU for each: servers + client)\n");
if (columns.length > 0) {
  const [header, ...rows] = Object.keys(columns[0]).map((name) => [
    name,
    ...columns.map((column) => column[name]),
  ]);
  console.log(`${table(header, rows)}\n`);
}
if (parts.includes("depth"))
  console.log(
    table(["jobs waiting", "enqueued and worked, 1 node"], [await atDepth(1000), await atDepth(flags.depth)]),
  );
