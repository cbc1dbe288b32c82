/**
 * Lists across objects, as in docs/guides/fleets.md: what a listing costs its calls, how long a row takes to arrive, a
 * page of a list at a tenth of the objects and at all, and the relisting of all objects after a deploy, beside calls.
 * This process is both server and caller, beside three nodes, and "CPU" counts all four. It fails unless each list has
 * exactly its rows. Its heap is the server's memory limit:
 *
 *   npm run build && node --max-old-space-size=256 bench/lists.mjs [--objects 200000] [--lists 20] [--callers 64]
 *     [--rounds 7] [--seconds 5] [--port 24800]
 *
 * `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { getHeapStatistics } from "node:v8";
import { Redis } from "ioredis";
import { ALARMS_KEY } from "../dist/api/objects/served.js";
import { connect, served, table } from "../dist/entries/client.js";
import { Cluster } from "./lib/cluster.mjs";
import { readFlags } from "./lib/flags.mjs";
import { forEachBelow, randomBelow, repeatFor } from "./lib/objects/load.mjs";
import { inTurns } from "./lib/rounds.mjs";
import { unlessSmoke } from "./lib/smoke.mjs";
import { median } from "./lib/statistics.mjs";
import { figure, markdown, mib, ratioOf, spreadOf, whole } from "./lib/table.mjs";
import { ROUND_SECONDS, warmUp } from "./lib/warm-up.mjs";

const flags = readFlags({
  objects: 200_000,
  lists: 20,
  callers: 64,
  rounds: 7,
  seconds: ROUND_SECONDS,
  port: 24800,
});
/** So many objects are called all the time, and stay loaded. */
const BUSY = Math.min(1000, flags.objects);
/** A little more than the default of `idle`. */
const IDLE_MS = 65_000;
/** The loads that leave their rows alone differ by little, so they alternate this often within a round. */
const TURNS = unlessSmoke(10, 1);
const SAMPLES = unlessSmoke(300, 3);

class Charger {
  site = "";
  status = "idle";
  beats = 0;
  watts = 0;

  /** @type {(site: string, status: string) => void} */
  install(site, status) {
    Object.assign(this, { site, status });
  }
  beat() {
    this.beats++;
  }
  measure() {
    this.watts++;
  }
  /** @param {string} status */
  report(status) {
    this.status = status;
  }
  _listing() {
    return { in: this.site, row: { status: this.status, isHot: this.watts > 1e9 } };
  }
}

class NextCharger extends Charger {
  /** @override */
  _listing() {
    return { in: this.site, row: { ...super._listing().row, build: 2 } };
  }
}

class Site {
  /** @type {import("../dist/entries/client.js").ListTable<{ status: string, build?: number }>} */
  chargers = table({ of: "chargers", by: ["status", "build"] });

  /** @param {string} after */
  offline(after) {
    return this.chargers.by("status", "offline").first(50, { after });
  }
  /** @param {string} name */
  row(name) {
    return this.chargers.get(name);
  }
  async counts() {
    return [await this.chargers.count(), await this.chargers.by("build", 2).count()];
  }
}

/** @param {typeof Charger} Class */
const keyspacesOf = (Class) => ({
  chargers: served(Class, { listed: { _listing: "sites.chargers" } }),
  unlisted: served(Class),
  sites: served(Site, { readOnly: ["offline", "row", "counts"] }),
});

/** @param {typeof Charger} Class */
async function deploy(Class) {
  const client = await connect(cluster.url, { keyspaces: keyspacesOf(Class), ensure: true });
  const servers = [await client.chargers.serve(), await client.unlisted.serve(), await client.sites.serve()];
  return async () => {
    for (const server of servers) await server.drain();
    client.close();
  };
}

const cluster = new Cluster({ nodes: 3, port: flags.port });
await cluster.start();
let stop = await deploy(Charger);
const db = await connect(cluster.url, { keyspaces: keyspacesOf(Charger) });
const redis = new Redis(flags.port, "127.0.0.1");

/** @param {number} i */
const nameOf = (i) => String(i).padStart(8, "0");
/** @param {number} i */
const siteOf = (i) => `site ${i % flags.lists}`;
/** @type {(keyspace: typeof db.chargers, i: number) => Promise<void>} */
const install = (keyspace, i) =>
  keyspace.get(nameOf(i)).call.install(siteOf(i), Math.floor(i / flags.lists) % 4 === 0 ? "offline" : "idle");

/** The rows of all lists, and those that the second build has sent. */
async function counts() {
  const totals = [0, 0];
  for (let i = 0; i < flags.lists; i++)
    for (const [at, count] of (await db.sites.get(siteOf(i)).call.counts()).entries()) totals[at] += count;
  return totals;
}

function cpu() {
  const { user, system } = process.cpuUsage();
  return user + system + cluster.cpuOfAll().all;
}

/** @type {(measure: () => Promise<unknown>) => Promise<number[]>} In milliseconds, the shortest first. */
async function timesOf(measure) {
  const times = [];
  for (let i = 0; i < SAMPLES; i++) {
    const began = performance.now();
    await measure();
    times.push(performance.now() - began);
  }
  return times.sort((a, b) => a - b);
}

/** An object has an entry in the index of due work until the channel of its last row has closed. */
async function untilChannelsClose() {
  while ((await redis.zcard(`chargers:${ALARMS_KEY}`)) > 0) await sleep(200);
}

/** @type {(from: number, to: number) => Promise<void>} */
async function growTo(from, to) {
  const began = performance.now();
  const elapsed = () => figure((performance.now() - began) / 1000);
  await forEachBelow(to - from, flags.callers, (i) => install(db.chargers, from + i));
  const created = elapsed();
  while ((await counts())[0] < to) await sleep(200);
  const listed = elapsed();
  await untilChannelsClose();
  console.log(
    `${whole(to - from)} objects are created after ${created} s and listed after ${listed} s. Their channels have closed after ${elapsed()} s.`,
  );
  const page = () => db.sites.get(siteOf(randomBelow(to))).call.offline(nameOf(randomBelow(to / 2)));
  await timesOf(page);
  console.log(`A page of 50 rows takes ${figure(median(await timesOf(page)))} ms with ${whole(to)} objects.`);
}

const tenth = Math.ceil(flags.objects / 10);
await growTo(0, tenth);
await growTo(tenth, flags.objects);
// Unloading the new objects would fall on the first turns.
await sleep(unlessSmoke(IDLE_MS, 0));
await forEachBelow(BUSY, flags.callers, (i) => install(db.unlisted, i));

let changes = 0;
/** @param {typeof db.chargers} keyspace */
const anyOf = (keyspace) => keyspace.get(nameOf(randomBelow(BUSY))).call;
const STEADY = [
  { title: "without a listing", call: () => anyOf(db.unlisted).beat() },
  { title: "that leaves its row alone", call: () => anyOf(db.chargers).beat() },
  { title: "that does so, but changes what the listing reads", call: () => anyOf(db.chargers).measure() },
];
const CHANGING = [
  {
    title: "that changes the row of an unloaded object",
    call: () => db.chargers.get(nameOf(++changes % flags.objects)).call.report(`status ${changes}`),
  },
  {
    title: "that changes the row of a loaded object",
    call: () => anyOf(db.chargers).report(`status ${++changes}`),
  },
];

/** @param {(typeof STEADY)[number]} load */
async function run({ call }, duration = flags.seconds) {
  const before = cpu();
  const { calls, seconds } = await repeatFor(duration, flags.callers, call);
  await untilChannelsClose();
  return { rate: calls / seconds, cpu: (cpu() - before) / calls };
}

for (const load of STEADY) await warmUp(load.title, async (seconds) => (await run(load, seconds)).rate);
/** @type {import("./lib/table.mjs").Rounds[]} */
const results = STEADY.map(() => []);
for (let round = 0; round < flags.rounds; round++) {
  const turns = await inTurns(TURNS, STEADY, (load) => run(load, flags.seconds / TURNS));
  for (const [at, each] of turns.entries())
    results[at].push({
      rate: median(each.map(({ rate }) => rate)),
      cpu: median(each.map((turn) => turn.cpu)),
    });
}
// Apart, since changed rows leave work behind that would fall on the turns after them.
results.push(...(await inTurns(Math.min(3, flags.rounds), CHANGING, run)));
const rows = [...STEADY, ...CHANGING].map(({ title }, i) => [
  title,
  spreadOf(results[i], "rate", figure),
  i > 0 && i < STEADY.length ? ratioOf(results[i], results[0], "rate") : "",
  spreadOf(results[i], "cpu", figure),
]);
console.log(markdown(["a call", "per second", "relative to the first row", "CPU, µs"], rows));

const arrivals = await timesOf(async () => {
  const [i, status] = [randomBelow(BUSY), `status ${++changes}`];
  await db.chargers.get(nameOf(i)).call.report(status);
  while ((await db.sites.get(siteOf(i)).call.row(nameOf(i)))?.status !== status);
});
const slow = arrivals[Math.floor(0.99 * SAMPLES)];
console.log(
  `A call's row can be read after ${figure(median(arrivals))} ms, and 99% within ${figure(slow)} ms.`,
);

/** @param {string} title */
async function relist(title) {
  const began = performance.now();
  const seen = { isDone: false, calls: 0, longest: 0, heap: 0 };
  async function call() {
    for (; !seen.isDone; seen.calls++, await sleep(10)) {
      const start = performance.now();
      await anyOf(db.chargers).beat();
      seen.longest = Math.max(seen.longest, performance.now() - start);
      seen.heap = Math.max(seen.heap, getHeapStatistics().used_heap_size);
    }
  }
  await Promise.all([db.chargers.relist().finally(() => (seen.isDone = true)), call(), call()]);
  const limit = getHeapStatistics().heap_size_limit;
  console.log(
    `${title} takes ${figure((performance.now() - began) / 1000)} s, with at most ${mib(seen.heap)} of ${mib(limit)} MiB ` +
      `of heap. The longest of ${whole(seen.calls)} calls meanwhile took ${figure(seen.longest)} ms.`,
  );
}

await relist("Checking lists that are right");
await stop();
stop = await deploy(NextCharger);
await relist("Relisting all objects");
const found = await counts();
if (found.some((count) => count !== flags.objects))
  throw new Error(`The lists have ${found.join(" and ")} rows.`);
await stop();
db.close();
redis.disconnect();
await cluster.stop();
