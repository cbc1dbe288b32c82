/**
 * An on-sale: many buyers book at one object, as in docs/guides/payments.md. A booking adds a row, sets a timer and
 * enqueues a job. The rows of the output take turns: without the job, with it and `batchWrites`, and with it alone.
 * This process is both server and caller, beside three nodes, and "CPU" counts all four. No worker takes the jobs.
 * The benchmark fails unless each booking has exactly one. On two cores, the rows were about 1,500, 800 and 90 a second.
 *
 *   npm run build && node bench/on-sale.mjs [--callers 64] [--rounds 3] [--seconds 5] [--port 24700]
 *
 * `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { connect, queue, served, servedContext, table } from "../dist/entries/client.js";
import { Cluster } from "./lib/cluster.mjs";
import { readFlags } from "./lib/flags.mjs";
import { repeatFor } from "./lib/objects/load.mjs";
import { inTurns } from "./lib/rounds.mjs";
import { figure, markdown, ratioOf, spreadOf } from "./lib/table.mjs";
import { ROUND_SECONDS, warmUp } from "./lib/warm-up.mjs";

const flags = readFlags({ callers: 64, rounds: 3, seconds: ROUND_SECONDS, port: 24700 });
/** An object has a limited number of timers, so the buyers of a long turn move on to another show. */
const SEATS = 8000;
const HOLD_MS = 3_600_000;

class Show {
  /** @type {import("../dist/entries/client.js").Table<{ seat: number, buyer: string, status: string }>} */
  bookings = table({ by: ["buyer"] });

  /**
   * @param {number} seat
   * @param {boolean} hasJob
   */
  book(seat, hasJob) {
    const { db, timers, writes } = servedContext();
    const id = this.bookings.add({ seat, buyer: `buyer ${seat}`, status: "held" });
    timers.set(`hold ${id}`, { after: HOLD_MS, method: "_expire", args: [id] });
    if (hasJob) writes(db).payments.enqueue(seat);
  }

  _expire() {}
}

const keyspaces = { batched: served(Show, { batchWrites: true }), alone: served(Show), payments: queue() };
const cluster = new Cluster({ nodes: 3, port: flags.port });
await cluster.start();
const [serving, db] = [
  await connect(cluster.url, { keyspaces, ensure: true }),
  await connect(cluster.url, { keyspaces }),
];
const servers = [await serving.batched.serve(), await serving.alone.serve()];

const LOADS = [
  { title: "without a job", shows: db.alone, hasJob: false },
  { title: "with a job and `batchWrites`", shows: db.batched, hasJob: true },
  { title: "with a job", shows: db.alone, hasJob: true },
];
/** The seats, of all shows, whose job has yet to be found. */
const unpaid = new Set();
let nextSeat = 0;

function cpu() {
  const { user, system } = process.cpuUsage();
  return user + system + cluster.cpuOfAll().all;
}

/** @param {(typeof LOADS)[number]} load */
async function sell({ shows, hasJob }, duration = flags.seconds) {
  const [first, before] = [nextSeat, cpu()];
  const { calls, seconds } = await repeatFor(duration, flags.callers, () => {
    const seat = nextSeat++;
    if (hasJob) unpaid.add(seat);
    return shows.get(`show ${seat - ((seat - first) % SEATS)}`).call.book(seat, hasJob);
  });
  return { rate: calls / seconds, cpu: (cpu() - before) / calls };
}

async function checkJobs() {
  /** @type {string | null} */
  let cursor = null;
  do {
    /** @type {Awaited<ReturnType<typeof db.payments.list>>} */
    const page = await db.payments.list("waiting", { cursor, count: 1000 });
    for (const { data } of page.jobs)
      if (!unpaid.delete(data)) throw new Error(`Seat ${JSON.stringify(data)} has a job too many.`);
    cursor = page.cursor;
  } while (cursor !== null);
  if (unpaid.size > 0) throw new Error(`${unpaid.size} bookings have no job.`);
}

for (const load of LOADS) await warmUp(load.title, async (seconds) => (await sell(load, seconds)).rate);
const results = await inTurns(flags.rounds, LOADS, sell);
await checkJobs();
const rows = LOADS.map(({ title }, i) => [
  title,
  spreadOf(results[i], "rate", figure),
  i === 0 ? "" : ratioOf(results[i], results[0], "rate"),
  spreadOf(results[i], "cpu", figure),
]);
console.log(markdown(["booking", "per second", "relative to the first row", "CPU, µs"], rows));
for (const server of servers) await server.close();
for (const client of [serving, db]) client.close();
await cluster.stop();
