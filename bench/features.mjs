/**
 * Each feature through each interface, on small and large inputs, in two builds that take turns. Each build has three
 * nodes, and its own client in this process, which is also the server of objects. `CPU` is that of the nodes and this process.
 *
 *   node bench/features.mjs OLD/dist NEW/dist [--only map,HTTP] [--rounds 3] [--seconds 1] [--callers 32] [--port 24700]
 *     [--profile FOLDER]
 *
 * `--profile` keeps the profiles of the second build's nodes. `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { Redis } from "ioredis";
import { Cluster, profileFlags } from "./lib/cluster.mjs";
import { chosenNames, readFlags } from "./lib/flags.mjs";
import { forEachBelow, randomBelow, repeatFor, TEXT } from "./lib/objects/load.mjs";
import { inTurns } from "./lib/rounds.mjs";
import { unlessSmoke } from "./lib/smoke.mjs";
import { figure, markdown, ratioOf, spreadOf } from "./lib/table.mjs";

/**
 * @typedef {Awaited<ReturnType<typeof start>>} Build
 * @typedef {(build: Build) => Promise<unknown>} Step
 * @typedef {{ step: Step, fill?: (build: Build, key: string) => Promise<unknown> }} Load
 */

const flags = readFlags({
  only: "",
  rounds: 3,
  seconds: 1,
  callers: 32,
  port: 24700,
  profile: undefined,
  positionals: [],
});
if (flags.positionals.length !== 2) {
  console.error("Name two dist folders: node bench/features.mjs OLD/dist NEW/dist");
  process.exit(2);
}
/** Too few for a figure to publish, but enough to show where a profile is due. */
const WARM_UP_TURNS = 2;
const KEYS = unlessSmoke(500, 4);
const ROWS = Array.from({ length: 200 }, (_, id) => ({
  id,
  name: `customer ${id}`,
  total: randomBelow(1e6),
}));
const DOCUMENT = JSON.stringify(ROWS);
const FIELDS = Object.fromEntries(ROWS.slice(0, 10).map(({ id, name }) => [`f${id}`, name]));
const SCRIPT = "return redis.call('INCRBY', KEYS[1], #ARGV[1])";
const key = () => `k${randomBelow(KEYS)}`;

class Ledger {
  total = 0;
  /** @type {typeof ROWS} */
  rows = [];

  add() {
    return ++this.total;
  }

  /** @param {typeof ROWS} rows */
  replace(rows) {
    this.rows = rows.map((row) => ({ ...row, total: this.add() }));
  }

  read() {
    return this.total;
  }
}

/** @type {(dist: string, index: number) => ReturnType<typeof connectTo>} */
async function start(dist, index) {
  const nodeFlags = index === 1 ? profileFlags(flags.profile) : [];
  const cluster = new Cluster({ nodes: 3, port: flags.port + 50 * index, dist: resolve(dist), nodeFlags });
  await cluster.start();
  return connectTo(cluster, await import(pathToFileURL(resolve(dist, "entries/client.js")).href));
}

/**
 * @param {Cluster} cluster
 * @param {typeof import("../dist/entries/client.js")} kvorum
 */
async function connectTo(cluster, kvorum) {
  const keyspaces = {
    keys: kvorum.register(),
    counters: kvorum.counter({ shards: 2 }),
    merging: kvorum.counter({ replication: "gossip", shards: 2 }),
    quorum: kvorum.register({ replication: "quorum", shards: 2 }),
    maps: kvorum.map(),
    lists: kvorum.list(),
    boards: kvorum.sortedSet(),
    events: kvorum.stream(),
    locks: kvorum.lock(),
    audit: kvorum.ledger(),
    copies: kvorum.replicated(Ledger),
    objects: kvorum.served(Ledger, { readOnly: ["read"] }),
  };
  const open = () => kvorum.connect(cluster.url, { keyspaces, ensure: true, timeout: 60_000 });
  const [serving, db] = [await open(), await open()];
  const server = await serving.objects.serve();
  const copy = await db.copies.open("one");
  const leader = await cluster.leader();
  // Connections keep their commands in order, so each caller would otherwise wait for the others.
  const connections = Array.from({ length: flags.callers }, () => new Redis(leader.resp, "127.0.0.1"));
  let turn = 0;
  return {
    cluster,
    db,
    copy,
    redis: () => connections[turn++ % connections.length],
    /** @type {(name: string, request?: RequestInit) => Promise<string>} */
    async http(name, request) {
      const url = `http://127.0.0.1:${leader.http}/v1/keyspaces/default/keys/${name}`;
      const response = await fetch(url, request);
      if (!response.ok) throw new Error(`${url} answers ${response.status}`);
      return response.text();
    },
    async stop() {
      await server.close();
      for (const client of [db, serving]) client.close();
      for (const connection of connections) connection.disconnect();
      await cluster.stop();
    },
  };
}

let locks = 0;
/** @type {Record<string, Load>} */
const LOADS = {
  "set a key": { step: ({ db }) => db.keys.set(key(), TEXT) },
  "get a key": { fill: ({ db }, name) => db.keys.set(name, TEXT), step: ({ db }) => db.keys.get(key()) },
  "set a key of 10 KB": { step: ({ db }) => db.keys.set(`large ${key()}`, ROWS) },
  "get a key of 10 KB": {
    fill: ({ db }, name) => db.keys.set(`large ${name}`, ROWS),
    step: ({ db }) => db.keys.get(`large ${key()}`),
  },
  "increment a merging counter": { step: ({ db }) => db.merging.increment(key()) },
  "set a key by quorum": { step: ({ db }) => db.quorum.set(key(), TEXT) },
  "set a field of a small map": { step: ({ db }) => db.maps.set(key(), `f${randomBelow(20)}`, 1) },
  "set a field of a large map": { step: ({ db }) => db.maps.set("large", `f${randomBelow(1e5)}`, TEXT) },
  "push and pop": { step: ({ db }) => db.lists.push("line", TEXT).then(() => db.lists.pop("line")) },
  "raise a score": { step: ({ db }) => db.boards.increment("all", `m${randomBelow(1e5)}`, 1) },
  "append to a stream": { step: ({ db }) => db.events.append("all", TEXT, { keep: 10_000 }) },
  "append to a ledger": { step: ({ db }) => db.audit.append("all", TEXT) },
  "take and release a lock": { step: async ({ db }) => (await db.locks.acquire(`l${locks++}`)).release() },
  "a transaction across shards": {
    step: ({ db }) =>
      db.transaction((tx) => {
        tx.counters.increment(key());
        tx.keys.set(key(), TEXT);
      }),
  },
  "call a replicated object": { step: ({ copy }) => copy.call.add() },
  "call a served object": { step: ({ db }) => db.objects.get(key()).call.add() },
  "read a served object": { step: ({ db }) => db.objects.get(key()).call.read() },
  "give a served object 10 KB": {
    step: ({ db }) => db.objects.get(`o${randomBelow(50)}`).call.replace(ROWS),
  },
  "Redis: SET": { step: ({ redis }) => redis().set(key(), TEXT) },
  "Redis: SET of 10 KB": { step: ({ redis }) => redis().set(`large-${key()}`, DOCUMENT) },
  "Redis: GET of 10 KB": {
    fill: ({ redis }, name) => redis().set(`large-${name}`, DOCUMENT),
    step: ({ redis }) => redis().get(`large-${key()}`),
  },
  "Redis: HSET of 10 fields": { step: ({ redis }) => redis().hset(`hash-${key()}`, FIELDS) },
  "Redis: HGETALL": {
    fill: ({ redis }, name) => redis().hset(`hash-${name}`, FIELDS),
    step: ({ redis }) => redis().hgetall(`hash-${key()}`),
  },
  "Redis: MULTI": { step: ({ redis }) => redis().multi().incr(`n-${key()}`).set(key(), TEXT).exec() },
  "Redis: EVAL": { step: ({ redis }) => redis().eval(SCRIPT, 1, `n-${key()}`, TEXT) },
  "HTTP: PUT": { step: ({ http }) => http(key(), { method: "PUT", body: TEXT }) },
  "HTTP: GET of 10 KB": {
    fill: ({ redis }, name) => redis().set(`large-${name}`, DOCUMENT),
    step: ({ http }) => http(`large-${key()}`),
  },
};

/** @type {(build: Build, step: Step) => Promise<{ rate: number, cpu: number }>} */
async function measure(build, step) {
  const cpu = () => build.cluster.cpuOfAll().all + process.cpuUsage().user + process.cpuUsage().system;
  const before = cpu();
  const { calls, seconds } = await repeatFor(flags.seconds, flags.callers, () => step(build));
  return { rate: calls / seconds, cpu: (cpu() - before) / calls };
}

const builds = [await start(flags.positionals[0], 0), await start(flags.positionals[1], 1)];
const rows = [];
for (const name of chosenNames(Object.keys(LOADS), flags.only)) {
  const { fill, step } = LOADS[name];
  for (const build of builds) {
    if (fill !== undefined) await forEachBelow(KEYS, flags.callers, (i) => fill(build, `k${i}`));
    await repeatFor(WARM_UP_TURNS * flags.seconds, flags.callers, () => step(build));
  }
  const [old, now] = await inTurns(flags.rounds, builds, (build) => measure(build, step));
  rows.push([name, ratioOf(now, old, "rate"), ratioOf(now, old, "cpu"), spreadOf(now, "cpu", figure)]);
  console.error(rows.at(-1)?.join(", "));
}
console.log(markdown(["load", "rate, relative to the first build", "CPU, relative", "CPU, µs"], rows));
for (const build of builds) await build.stop();
