/**
 * Kvorum and other stores side by side: three processes of each on this machine, under the same closed loop of one load generator.
 *
 *   npm run build && node bench/peers.mjs [--quick] [--only kvorum,kvorum-all,kvorum-fresh,quorum,gossip,etcd,redis,nats,zookeeper]
 *                                         [--loads single,many,more,pipelined,reads,documents]
 *                                         [--rounds 3] [--seconds 10] [--keys 1000] [--after MINUTES]
 *                                         [--generators 1] [--port 8050] [--json]
 *
 * Values of 100 bytes. All stores run all the time and are loaded in turns, in another order in each round, so
 * that what else the machine does strikes all of them; figures are medians of the rounds, ratios (behind a figure) are to Kvorum's in
 * the same round: above 1.00x is more than Kvorum's, be it operations a second or microseconds. `kvorum` is asked through one node, as
 * a plain Redis client does; `kvorum-all` (only when asked for) through all three; `quorum` and `gossip` are keyspaces of Kvorum
 * that merge. scripts/install-peers.sh installs the others; what is missing is skipped.
 *
 * The load `documents` writes 1 KiB of text like JSON under keys drawn from a million, most of them new. Its rounds
 * come after those of all other loads, and each turn waits until the store before it has ended its background work.
 *
 * With `--after`, `kvorum` is first under the other loads for so many minutes, and says on the way what it takes of memory and disk.
 * `kvorum-fresh` is a second cluster without that past.
 *
 * What a store promises stands in the table at the end. The clients are closed loops: with RESP each has a connection, with the
 * other protocols they share 8, as their libraries do. `CPU` is what the kernel counted for the three server processes
 * together, for each operation. The generator is written in JavaScript and takes its share of the machine: `generator busy` is how much of
 * its thread's time it worked, `its CPU` what an operation cost it. Near 100% it is what is measured; then take two.
 *
 * `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { availableParallelism, cpus } from "node:os";
import process from "node:process";
import { messageOf } from "../dist/cli/shared/failure.js";
import { Cluster, sleep } from "./lib/cluster.mjs";
import { chosenNames, readFlags, say } from "./lib/flags.mjs";
import { generate, measureLoad, warmUpLoad } from "./lib/generator.mjs";
import { untilQuiet } from "./lib/machine.mjs";
import { locate, PEERS } from "./lib/peers.mjs";
import { present } from "./lib/present.mjs";
import { Processes } from "./lib/processes.mjs";
import { median } from "./lib/statistics.mjs";
import { mib, spread, table, times, whole } from "./lib/table.mjs";
import { ROUND_SECONDS } from "./lib/warm-up.mjs";

/**
 * @import { Replication } from "../dist/core/replication/replications.js"
 * @import { Load } from "./lib/generator.mjs"
 * @import { Peer } from "./lib/peers.mjs"
 * @typedef {object} Store
 * @property {Partial<Load>} load
 * @property {number[]} ports
 * @property {() => Promise<void> | void} start
 * @property {() => number} cpu
 * @property {() => Promise<void>} stop
 * @property {() => string} why
 * @property {() => { memory: number, log: number, all: number }} [footprint]
 * @property {() => Promise<number> | number} ledElsewhere
 * @typedef {{ store: Store, shape: Omit<Load, "clients"> }} Running
 * @typedef {Record<string, Omit<Load, "ports" | "keys"> & { title: string, keys?: number }>} Loads
 * @typedef {Record<string, Record<string, Record<string, number>>>} Round Figures by store, load and measure.
 */

const flags = readFlags({
  quick: false,
  only: "kvorum,quorum,gossip,etcd,redis,nats,zookeeper",
  loads: "",
  rounds: undefined,
  seconds: undefined,
  keys: 1000,
  after: 0,
  generators: 1,
  port: 8050,
  json: false,
});
const ROUNDS = Number(flags.rounds ?? (flags.quick ? 1 : 3));
const SECONDS = Number(flags.seconds ?? (flags.quick ? 1.5 : ROUND_SECONDS));
const WARM_SECONDS = 0.5;
const GENERATORS = flags.generators;
const PORT = flags.port;
const PORTS_PER_STORE = 30;
const KEYS = flags.keys;
const VALUE = "x".repeat(100);
const READY_SECONDS = 60;
/** The slowest store fills at least so many keys a second. */
const FILL_RATE = 2000;
/** Of each load, again and again, with `--after`. */
const AGEING_SECONDS = 60;

/** @type {Loads} */
const SMALL_LOADS = {
  single: { title: "1 connection, writes", kind: "write", clients: 1, pipeline: 1 },
  many: { title: "64 connections, writes", kind: "write", clients: 64, pipeline: 1 },
  more: { title: "256 connections, writes", kind: "write", clients: 256, pipeline: 1 },
  // Redis at its best: without WAIT.
  pipelined: {
    title: "64 connections, 16 writes at once on each",
    kind: "write",
    clients: 64,
    pipeline: 16,
    wait: 0,
  },
  reads: { title: "64 connections, reads", kind: "read", clients: 64, pipeline: 1 },
};
/** @type {Loads} */
const GROWING_LOADS = {
  documents: {
    title: "64 connections, writes of 1 KiB under a million keys",
    kind: "upsert",
    clients: 64,
    pipeline: 1,
    keys: 1_000_000,
    valueBytes: 1024,
    json: true,
  },
};
const ALL_LOADS = { ...SMALL_LOADS, ...GROWING_LOADS };
const LOADS = Object.fromEntries(
  chosenNames(Object.keys(ALL_LOADS), flags.loads).map((key) => [key, ALL_LOADS[key]]),
);
const MEASURES = ["perSecond", "p50", "p99", "cpu", "busy", "ownCpu"];

/**
 * Three nodes of this build, of which so many are asked. `replication`: of a keyspace that is used instead of
 * `default`.
 * @type {(asked: number, port: number, replication?: Replication) => Store}
 */
function kvorum(asked, port, replication) {
  const cluster = new Cluster({ nodes: 3, port });
  return {
    load: { prefix: replication === undefined ? "" : `${replication}:` },
    ports: cluster.ports.slice(0, asked),
    async start() {
      await cluster.start();
      if (replication === undefined) return;
      await cluster.createKeyspace({
        name: replication,
        replication,
        ...(replication !== "raft" && { shards: 1 }),
      });
    },
    cpu: () => cluster.cpuOfAll().all,
    stop: () => cluster.stop(),
    why: () => "",
    footprint: () => ({ memory: cluster.memory(cluster.nodes[0]).own, ...cluster.disk(cluster.nodes[0]) }),
    async ledElsewhere() {
      const states = await cluster.statuses(cluster.nodes.slice(asked));
      const replicas = states.flatMap((state) => state.replicas);
      return replicas.filter(({ keyspace, role }) => keyspace === "default" && role === "leader").length;
    },
  };
}

/** @type {(name: string, port: number) => Store} */
function other(name, port) {
  const { load, clientPorts, commands } = PEERS[name];
  const processes = new Processes();
  return {
    load,
    ports: clientPorts(port),
    start: () =>
      processes.start((directory) =>
        commands(directory, port).map(([program, ...args]) => [present(locate(program)), ...args]),
      ),
    cpu: () => processes.cpu(),
    stop: () => processes.stop(),
    why: () => processes.output(),
    ledElsewhere: () => 0,
  };
}

const KVORUM = {
  promise: "linearizable; fsync on a majority before the answer",
  reads: "linearizable",
  missing: () => null,
};
/** @type {Record<string, Pick<Peer, "title" | "promise" | "reads" | "missing"> & { open(port: number): Store }>} */
const CANDIDATES = {
  kvorum: { ...KVORUM, title: "Kvorum", open: (port) => kvorum(1, port) },
  "kvorum-all": { ...KVORUM, title: "Kvorum, all nodes", open: (port) => kvorum(3, port) },
  "kvorum-fresh": { ...KVORUM, title: "Kvorum, fresh", open: (port) => kvorum(1, port) },
  quorum: {
    ...KVORUM,
    title: "Kvorum, quorum",
    promise: "fsync on two of three before the answer; concurrent writes are merged",
    reads: "of two of three",
    open: (port) => kvorum(1, port, "quorum"),
  },
  gossip: {
    ...KVORUM,
    title: "Kvorum, gossip",
    promise: "fsync on the asked node before the answer; concurrent writes are merged",
    reads: "of the asked node, may be stale",
    open: (port) => kvorum(1, port, "gossip"),
  },
  ...Object.fromEntries(
    Object.entries(PEERS).map(([name, peer]) => [name, { ...peer, open: (port) => other(name, port) }]),
  ),
};

/** @param {string} name */
function versionOf(name) {
  /** @param {string} text */
  const number = (text) => /\d+\.\d+(\.\d+)?/.exec(text)?.[0] ?? "?";
  if (PEERS[name] === undefined) {
    return JSON.parse(readFileSync(new URL("../package.json", import.meta.url), "utf8")).version;
  }
  if (name === "zookeeper") {
    return number(readdirSync("/usr/share/java").find((file) => /^zookeeper-\d/.test(file)) ?? "");
  }
  const [program, ...args] = present(PEERS[name].version);
  return number(execFileSync(present(locate(program)), args, { encoding: "utf8" }));
}

/**
 * All keys written; tried until it works, as a cluster needs its time to come up.
 * @type {(shape: Running["shape"], store: Store) => Promise<void>}
 */
async function fill(shape, store) {
  const end = performance.now() + READY_SECONDS * 1000;
  for (;;) {
    try {
      await generate({
        ...shape,
        kind: "fill",
        clients: 8,
        pipeline: 16,
        setUp: true,
        seconds: KEYS / FILL_RATE,
      });
      return;
    } catch (error) {
      if (performance.now() > end) throw new Error(`${messageOf(error)}\n${store.why()}`, { cause: error });
      await sleep(200);
    }
  }
}

/** @type {(name: string, running: Running, load: Loads[string]) => Promise<void>} */
async function warm(name, { shape, store }, { title, ...load }) {
  await warmUpLoad(`${CANDIDATES[name].title}, ${title}`, { ...shape, ...load, generators: GENERATORS });
  const elsewhere = await store.ledElsewhere();
  if (elsewhere > 0) say(`  ${elsewhere} shards are still led by nodes that are not asked`);
}

/**
 * @param {Running} running
 * @param {Omit<Load, "ports" | "keys">} load
 */
async function measured({ shape, store }, load, seconds = SECONDS) {
  const timing = { seconds, warmSeconds: WARM_SECONDS, generators: GENERATORS };
  const { ops, perSecond, p50, p99, cpu, busy, ownCpu } = await measureLoad(store.cpu, {
    ...shape,
    ...load,
    ...timing,
  });
  return { ops, perSecond, p50, p99, cpu, busy, ownCpu };
}

/**
 * A store that runs, has all keys and is warm.
 * @param {string} name
 */
async function prepare(name) {
  const store = CANDIDATES[name].open(PORT + PORTS_PER_STORE * names.indexOf(name));
  const shape = { ...store.load, ports: store.ports, keys: KEYS, value: VALUE };
  try {
    await store.start();
    await fill(shape, store);
    await warm(name, { shape, store }, SMALL_LOADS.many);
    return { store, shape };
  } catch (error) {
    await store.stop();
    throw error;
  }
}

/** @type {(running: Running, minutes: number) => Promise<void>} */
async function age(running, minutes) {
  const from = performance.now();
  const loads = Object.values(SMALL_LOADS);
  for (let i = 0; i * AGEING_SECONDS < minutes * 60; i++) {
    const { title, ...load } = loads[i % loads.length];
    const { perSecond, p50, p99, cpu } = await measured(running, load, AGEING_SECONDS);
    const { memory, log, all } = present(running.store.footprint)();
    say(
      `  minute ${whole((performance.now() - from) / 60_000)}, ${title}: ${whole(perSecond)}/s, p50 ${whole(p50)} µs, p99 ${whole(p99)} µs, ` +
        `CPU ${whole(cpu)} µs; memory ${mib(memory)} MiB, log ${mib(log)} MiB, state ${mib(all - log)} MiB`,
    );
  }
}

/** @param {number} share */
const percent = (share) => `${Math.round(share * 100)}%`;

const names = flags.only.split(",").filter((name) => {
  if (CANDIDATES[name] === undefined) throw new Error(`there is no ${name}`);
  const packages = CANDIDATES[name].missing();
  if (packages === null) return true;
  console.error(
    `!!! ${CANDIDATES[name].title} is SKIPPED: not installed. Debian has it in ${packages}: scripts/install-peers.sh`,
  );
  return false;
});
say(
  `${availableParallelism()} processors (${cpus()[0].model}), Node ${process.version}; ${ROUNDS} round${ROUNDS === 1 ? "" : "s"}, ${SECONDS} s a load, ${whole(KEYS)} keys, ${GENERATORS} generator${GENERATORS === 1 ? "" : "s"}`,
);

/**
 * By name; one that has failed is not among them.
 * @type {Map<string, Running>}
 */
const stores = new Map();

/**
 * What the others do still counts.
 * @type {(name: string, work: () => Promise<void>) => Promise<void>}
 */
async function unlessItFails(name, work) {
  try {
    await work();
  } catch (error) {
    process.exitCode = 1;
    console.error(`!!! ${CANDIDATES[name].title} FAILED: ${messageOf(error)}`);
    await stores.get(name)?.store.stop();
    stores.delete(name);
  }
}

// Kvorum first: the others need not idle beside it while it ages.
for (const name of names.toSorted((a, b) => Number(b === "kvorum") - Number(a === "kvorum"))) {
  say(`starting ${CANDIDATES[name].title}`);
  await unlessItFails(name, async () => {
    stores.set(name, await prepare(name));
    if (name === "kvorum") await age(present(stores.get(name)), flags.after);
  });
}

/** @type {Round[]} */
const rounds = Array.from({ length: ROUNDS }, () => ({}));
for (const loads of [SMALL_LOADS, GROWING_LOADS])
  for (const [round, results] of rounds.entries()) {
    say(
      `round ${round + 1}: ${Object.keys(loads)
        .filter((key) => key in LOADS)
        .join(", ")}`,
    );
    for (const [key, { title: _title, ...load }] of Object.entries(loads)) {
      if (!(key in LOADS)) continue;
      const running = [...stores];
      const at = round % running.length;
      for (const [name, each] of [...running.slice(at), ...running.slice(0, at)]) {
        if (loads === GROWING_LOADS) await untilQuiet();
        await unlessItFails(name, async () => {
          if (round === 0 && key !== "many" && !flags.quick) await warm(name, each, loads[key]);
          results[name] = { ...results[name], [key]: await measured(each, load) };
        });
      }
    }
  }
for (const { store } of stores.values()) await store.stop();

/**
 * Over the rounds: a figure's values and their ratios to Kvorum's, with the median of each, or null.
 * @param {string} name
 * @param {string} load
 * @param {string} measure
 */
function middle(name, load, measure) {
  /** @param {Round} results */
  const of = (results) => results[name][load][measure];
  const own = rounds.filter((each) => each[name]?.[load] !== undefined);
  const both =
    name === "kvorum" ? [] : own.filter(({ kvorum: reference }) => reference?.[load] !== undefined);
  const values = own.map(of);
  const ratios = both.map((each) => of(each) / each.kvorum[load][measure]);
  return { values, ratios, value: median(values), ratio: ratios.length === 0 ? null : median(ratios) };
}

const done = names.filter((name) => rounds.some((results) => results[name] !== undefined));
const results = done.map((name) => ({
  name,
  title: CANDIDATES[name].title,
  version: versionOf(name),
  promise: CANDIDATES[name].promise,
  reads: CANDIDATES[name].reads,
  loads: Object.fromEntries(
    Object.keys(LOADS).map((load) => [
      load,
      Object.fromEntries(MEASURES.map((measure) => [measure, middle(name, load, measure)])),
    ]),
  ),
}));

/** @param {ReturnType<typeof middle>} figure */
const compared = ({ value, ratio }) => [whole(value), ratio === null ? "" : times(ratio)];
/** @param {ReturnType<typeof middle>} figure */
const withRanges = ({ values, ratios }) => [spread(values), ratios.length === 0 ? "" : spread(ratios, times)];
/** @param {{ title: string, version: string }} store */
const titleOf = ({ title, version }) => `${title} (${version})`;

for (const [load, { title }] of Object.entries(LOADS)) {
  const header = [
    title,
    "ops/s",
    "",
    "p50 µs",
    "",
    "p99 µs",
    "",
    "CPU µs/op",
    "",
    "generator busy",
    "its CPU",
  ];
  const rows = results.map((result) => {
    const of = result.loads[load];
    return [
      titleOf(result),
      ...withRanges(of.perSecond),
      ...withRanges(of.p50),
      ...withRanges(of.p99),
      ...withRanges(of.cpu),
      percent(of.busy.value),
      `${of.ownCpu.value.toFixed(1)} µs`,
    ];
  });
  say(`\n${table(header, rows)}`);
}
if (flags.loads === "")
  say(
    `\n${table(
      [
        "all in one",
        "1: p50 µs",
        "",
        "64: ops/s",
        "",
        "256: ops/s",
        "",
        "64 x 16: ops/s",
        "",
        "reads: ops/s",
        "",
        "64, 1 KiB: ops/s",
        "",
      ],
      results.map((result) => [
        titleOf(result),
        ...compared(result.loads.single.p50),
        ...["many", "more", "pipelined", "reads", "documents"].flatMap((load) =>
          compared(result.loads[load].perSecond),
        ),
      ]),
    )}`,
  );
say("\nwhat they promise");
for (const { title, promise, reads } of results) say(`  ${title}: ${promise}. Reads: ${reads}.`);
if (flags.json) {
  console.log(
    JSON.stringify(
      { seconds: SECONDS, rounds: ROUNDS, generators: GENERATORS, loads: LOADS, results, each: rounds },
      null,
      2,
    ),
  );
}
