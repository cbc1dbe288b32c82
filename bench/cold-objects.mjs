/**
 * With an object for each user, most calls meet one that is new or unloaded. This compares such calls with what a team
 * would do instead. Kvorum has three nodes, and this process is caller and server. Each result is checked.
 *
 *   node bench/cold-objects.mjs [--only loaded,plain,key,cold,postgres] [--rounds 3] [--seconds 5] [--callers 64]
 *     [--rate 100] [--port 24500] [--profile FOLDER]
 *
 *   loaded     a call of one of 1,000 objects in memory
 *   plain      a write of a key
 *   key        a read of a key, and then a write, without protection from other writers
 *   cold       a call of a new object, and one of an object that was unloaded
 *   postgres   a SELECT of a row, and then an UPDATE if it is unchanged, both prepared, with a synchronous standby
 *
 * `CPU` is that of the store and of this process, and includes the unloading. `p50` is that of a lone caller. The loads
 * share their processes, so only the first one's time to full speed is that of a new cluster.
 * With `--rate`, so many calls begin each second, which then share no batches, and `CPU` includes the idle work.
 * `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { connect, register, served } from "../dist/entries/client.js";
import { Cluster, profileFlags } from "./lib/cluster.mjs";
import { chosenNames, readFlags } from "./lib/flags.mjs";
import { forEachBelow, randomBelow, repeatAt, repeatFor, TEXT, untilUnloaded } from "./lib/objects/load.mjs";
import { startPostgres } from "./lib/postgres.mjs";
import { inTurns } from "./lib/rounds.mjs";
import { IS_SMOKE, unlessSmoke } from "./lib/smoke.mjs";
import { median } from "./lib/statistics.mjs";
import { figure, markdown, milliseconds, ratioOf, spreadOf } from "./lib/table.mjs";
import { ROUND_SECONDS, warmUp } from "./lib/warm-up.mjs";

/**
 * @typedef {object} Load
 * @property {string} name
 * @property {() => Promise<unknown>} call
 * @property {() => Promise<number>} [cpu] That of its store, unless that is Kvorum.
 * @property {() => number} [maxCalls] The calls that one turn can make without meeting a loaded object.
 * @typedef {(id: number) => Promise<number>} Increment Returns the new total.
 */

const flags = readFlags({
  only: "",
  rounds: 3,
  seconds: ROUND_SECONDS,
  callers: 64,
  rate: 0,
  port: 24500,
  profile: undefined,
});
const KEYS = Math.max(flags.callers, 10_000);
const LOADED_OBJECTS = Math.max(flags.callers, 1000);
const LONE_CALLS = unlessSmoke(100, 3);
const IDLE_MS = unlessSmoke(1000, 100);

class Counter {
  total = 0;

  increment() {
    return ++this.total;
  }
}

/** Counters of one kind, which are incremented in a circle, each by one caller at a time. */
class Counters {
  /** @type {number[]} */
  totals;
  #increment;
  #next = 0;
  #busy = new Set();

  /**
   * @param {number} count
   * @param {Increment} increment
   */
  constructor(count, increment) {
    this.totals = Array.from({ length: count }, () => 0);
    this.#increment = increment;
  }

  callNew = () => this.#call(this.totals.push(0) - 1);

  callNext = () => {
    do this.#next = (this.#next + 1) % this.totals.length;
    while (this.#busy.has(this.#next));
    return this.#call(this.#next);
  };

  /** @param {number} id */
  async #call(id) {
    this.#busy.add(id);
    const total = await this.#increment(id);
    if (total !== ++this.totals[id])
      throw new Error(`Counter ${id} has ${total} after ${this.totals[id]} calls.`);
    this.#busy.delete(id);
  }
}

/** @type {(() => Promise<unknown>)[]} */
const peerStops = [];

/** @type {Record<string, () => Promise<Load[]> | Load[]>} */
const LOADS = {
  loaded() {
    const counters = new Counters(LOADED_OBJECTS, (id) => db.loaded.get(`user:${id}`).call.increment());
    return [{ name: "call a loaded object", call: counters.callNext }];
  },
  plain: () => [{ name: "write a key", call: () => db.plain.set(`text:${randomBelow(KEYS)}`, TEXT) }],
  key() {
    const counters = new Counters(KEYS, async (id) => {
      const total = Number((await db.plain.get(`user:${id}`)) ?? 0) + 1;
      await db.plain.set(`user:${id}`, total);
      return total;
    });
    return [{ name: "read and write a key", call: counters.callNext }];
  },
  async cold() {
    const counters = new Counters(0, (id) => db.cold.get(`user:${id}`).call.increment());
    await forEachBelow(flags.callers, flags.callers, counters.callNew);
    return [
      { name: "call a new object", call: counters.callNew },
      { name: "call an unloaded object", call: counters.callNext, maxCalls: () => counters.totals.length },
    ];
  },
  async postgres() {
    const postgres = await startPostgres(flags.port + 40, flags.callers);
    if (postgres === null) return [];
    const { pool, version, cpu, stop } = postgres;
    peerStops.push(stop);
    await pool.query("CREATE TABLE counters (id integer PRIMARY KEY, total integer NOT NULL)");
    await pool.query(`INSERT INTO counters SELECT generate_series(0, ${KEYS - 1}), 0`);
    const select = "SELECT total FROM counters WHERE id = $1";
    const update = "UPDATE counters SET total = $3 WHERE id = $1 AND total = $2 RETURNING total";
    const counters = new Counters(KEYS, async (id) => {
      const [{ total }] = (await pool.query({ name: "select", text: select, values: [id] })).rows;
      return (await pool.query({ name: "update", text: update, values: [id, total, total + 1] })).rows[0]
        .total;
    });
    return [{ name: `read and update a row in PostgreSQL ${version}`, call: counters.callNext, cpu }];
  },
};

/** @param {Load} load */
async function cpuOf({ cpu }) {
  const { user, system } = process.cpuUsage();
  return user + system + (cpu === undefined ? cluster.cpuOfAll().all : await cpu());
}

/** @param {Load} load */
async function atFullSpeed(load) {
  const before = await cpuOf(load);
  const { calls, seconds } = await repeatFor(flags.seconds, flags.callers, load.call);
  if (!IS_SMOKE && calls > (load.maxCalls?.() ?? Infinity))
    throw new Error("A turn has used up the unloaded objects. Choose fewer --seconds.");
  await untilUnloaded(coldServer);
  return { rate: calls / seconds, cpu: ((await cpuOf(load)) - before) / calls };
}

/**
 * Measures once objects unload as fast as they wake. A wait for the last ones would add its idle work.
 * @param {Load} load
 */
async function atRate(load) {
  await repeatAt(flags.rate, (3 * IDLE_MS) / 1000, load.call);
  const before = await cpuOf(load);
  const { calls, seconds } = await repeatAt(flags.rate, flags.seconds, load.call);
  return { rate: calls / seconds, cpu: ((await cpuOf(load)) - before) / calls };
}

/** @param {Load} load */
async function measure(load) {
  await untilUnloaded(coldServer);
  const { rate, cpu } = await (flags.rate > 0 ? atRate(load) : atFullSpeed(load));
  const latencies = [];
  while (latencies.length < LONE_CALLS) {
    const began = performance.now();
    await load.call();
    latencies.push(1000 * (performance.now() - began));
  }
  return { rate, cpu, p50: median(latencies) };
}

const chosen = chosenNames(Object.keys(LOADS), flags.only);
const cluster = new Cluster({ nodes: 3, port: flags.port, nodeFlags: profileFlags(flags.profile) });
await cluster.start();
const keyspaces = { plain: register(), loaded: served(Counter), cold: served(Counter) };
const open = () => connect(cluster.url, { keyspaces, ensure: true, timeout: 60_000 });
// Two clients, so that calls travel through a node, as they do between processes.
const [serving, db] = [await open(), await open()];
const loadedServer = await serving.loaded.serve({ idle: 3_600_000 });
const coldServer = await serving.cold.serve({ idle: IDLE_MS });

/** @type {Load[]} */
const loads = [];
for (const name of chosen)
  for (const load of await LOADS[name]()) {
    loads.push(load);
    await untilUnloaded(coldServer);
    await warmUp(load.name, async (slice) => {
      const { calls, seconds } = await repeatFor(slice, flags.callers, load.call);
      return calls / seconds;
    });
  }
const results = await inTurns(flags.rounds, loads, measure);
const last = results[results.length - 1];
const rows = results.map((rounds, i) => [
  loads[i].name,
  spreadOf(rounds, "rate", figure),
  rounds === last ? "" : ratioOf(rounds, last, "rate"),
  spreadOf(rounds, "cpu", figure),
  spreadOf(rounds, "p50", milliseconds),
]);
const header = ["operation", "per second", "relative to the last row", "CPU, µs", "p50 of a lone caller, ms"];
console.log(markdown(header, rows));
await Promise.all([loadedServer.close(), coldServer.close(), ...peerStops.map((stop) => stop())]);
for (const client of [db, serving]) client.close();
await cluster.stop();
