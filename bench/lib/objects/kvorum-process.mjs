/** A client of Kvorum in a process of its own. Its orders make it a copy, a server or a caller. */
import { monitorEventLoopDelay } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, register, replicated, served } from "../../../dist/entries/client.js";
import { present } from "../present.mjs";
import {
  Acknowledged,
  callerOfMany,
  forEachBelow,
  randomBelow,
  repeatFor,
  TEXT,
  untilUnloaded,
} from "./load.mjs";
import { now, takeOrders } from "./remote.mjs";

/**
 * @import { Database } from "../../../dist/entries/client.js"
 * @import { Run } from "./load.mjs"
 * @typedef {typeof orders} Orders
 * @typedef {Database<ReturnType<typeof keyspacesOf>>} Db
 * @typedef {{ object: number, owner: number | null, since: number }} Probe
 */

/** Between calls whose latency is measured, so that each meets an idle cluster. */
const PAUSE_MS = 2;
const PROBE_PAUSE_MS = 30;

class Tally {
  calls = 0;
  sum = 0;
  text = "";

  /** @type {(amount: number, text: string) => void} */
  add(amount, text) {
    this.calls++;
    this.sum += amount;
    this.text = text;
  }
}

class ServedTally extends Tally {
  /**
   * Returns the owner's process.
   * @override
   * @type {(amount: number, text: string) => number}
   */
  add(amount, text) {
    super.add(amount, text);
    return process.pid;
  }

  totals() {
    return { calls: this.calls, sum: this.sum };
  }
}

/** @param {number} shards */
const keyspacesOf = (shards) => ({
  plain: register({ shards }),
  active: replicated(Tally, { shards }),
  passive: served(ServedTally, { shards }),
});

/** @type {Db} */
let db;
/** @type {Awaited<ReturnType<Db["active"]["open"]>>} */
let copy;
/** @type {Awaited<ReturnType<Db["passive"]["serve"]>>} */
let server;
/** @type {{ stop: AbortController, probes: Probe[], ended: Promise<unknown> }} */
let probing;
const pauses = monitorEventLoopDelay();
const acknowledged = new Acknowledged();
/** @type {number[]} */
const delays = [];

/** @param {unknown} error */
const onError = (error) => console.error(`a server: ${String(error)}`);
/** @param {number} keys */
const write = (keys) => db.plain.set(`key:${randomBelow(keys)}`, TEXT);
const callCopy = (text = TEXT) => acknowledged.add((amount) => copy.call.add(amount, text));
const many = callerOfMany({
  add: (i, amount) => db.passive.get(`object:${i}`).call.add(amount, TEXT),
  totals: (i) => db.passive.get(`object:${i}`).call.totals(),
});

/** @type {(count: number, call: (began: number) => Promise<unknown>) => Promise<number[]>} */
async function oneAtATime(count, call) {
  const latencies = [];
  while (latencies.length < count) {
    const began = now();
    await call(began);
    latencies.push(now() - began);
    await sleep(PAUSE_MS);
  }
  return latencies;
}

/**
 * Keeps calling an object, and notes in `probe` who owns it and since when.
 * @type {(probe: Probe, signal: AbortSignal) => Promise<void>}
 */
async function follow(probe, signal) {
  await sleep(Math.random() * PROBE_PAUSE_MS);
  while (!signal.aborted) {
    const owner = await many.call(probe.object);
    if (owner !== probe.owner) Object.assign(probe, { owner, since: now() });
    await sleep(PROBE_PAUSE_MS);
  }
}

function retainedBytes() {
  present(globalThis.gc)();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

const orders = {
  /** @type {(url: string, shards: number) => Promise<void>} */
  async connect(url, shards) {
    db = await connect(url, { keyspaces: keyspacesOf(shards), ensure: true, timeout: 60_000 });
  },
  /** @type {(seconds: number, callers: number, keys: number) => Run} */
  write: (seconds, callers, keys) => repeatFor(seconds, callers, () => write(keys)),
  /** @param {number} count */
  timeWrites: (count) => oneAtATime(count, () => write(1)),

  /** @param {string} name */
  async open(name) {
    const began = now();
    copy = await db.active.open(name);
    return { microseconds: now() - began, calls: copy.state.calls, sum: copy.state.sum };
  },
  /** @type {(seconds: number, callers: number) => Run} */
  callCopy: (seconds, callers) => repeatFor(seconds, callers, callCopy),
  /** @type {(count: number, callers: number) => Run} */
  fill: (count, callers) => forEachBelow(count, callers, () => callCopy()),
  // The text of these calls is the time at which they were made.
  /** @param {number} count */
  timeCalls: (count) => oneAtATime(count, (began) => callCopy(String(began).padEnd(TEXT.length))),
  listen() {
    let seen = copy.state.calls;
    copy.subscribe(() => {
      if (copy.state.calls > seen) delays.push(now() - Number(copy.state.text));
      seen = copy.state.calls;
    });
  },
  delays: () => delays.splice(0),
  acknowledged: () => acknowledged,
  async totals() {
    await copy.sync();
    return { calls: copy.state.calls, sum: copy.state.sum };
  },

  /** @param {Parameters<Db["passive"]["serve"]>[0]} options */
  serve: async (options) => void (server = await db.passive.serve({ ...options, onError })),
  watchMemory() {
    const bytes = retainedBytes();
    pauses.enable();
    return bytes;
  },
  /** In one turn, since a forced collection of gigabytes may outlast the lease. */
  async measureAndClose() {
    const held = { pauseMs: pauses.max / 1e6, objects: server.objects().length, bytes: retainedBytes() };
    const began = now();
    await server.close();
    return { ...held, closeUs: now() - began, peakKiB: process.resourceUsage().maxRSS };
  },
  /** @param {number} settleMs */
  async bytesWhenUnloaded(settleMs) {
    await untilUnloaded(server);
    await sleep(settleMs);
    // Buffers are freed only after the collection that has found them unused.
    retainedBytes();
    await sleep(100);
    return retainedBytes();
  },
  /** @type {(count: number, first?: number) => Run} */
  createEach: (count, first = 0) => forEachBelow(count, 512, (i) => many.call(first + i)),
  ...many,
  /**
   * The probes are spread over the objects, since a directory reassigns the oldest keys first.
   * @type {(count: number, objects: number) => void}
   */
  startProbes(count, objects) {
    const stop = new AbortController();
    const probes = Array.from({ length: count }, (_, i) => ({
      object: Math.floor((i * objects) / count),
      owner: null,
      since: 0,
    }));
    probing = { stop, probes, ended: Promise.all(probes.map((probe) => follow(probe, stop.signal))) };
  },
  probes: () => probing.probes,
  async stopProbes() {
    probing.stop.abort();
    await probing.ended;
  },
};
await takeOrders(orders).then(() => db.close());
process.exit();
