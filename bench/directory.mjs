/**
 * `node bench/directory.mjs [--keys 100000] [--servers 10] [--nodes 3]`: what a directory's look-ups, moves and
 * failovers cost. The nodes are processes; the service's servers are clients in this one, which call each other
 * without a network.
 */
import { connect, counter } from "../dist/entries/client.js";
import { Cluster, sleep } from "./lib/cluster.mjs";
import { readFlags } from "./lib/flags.mjs";
import { present } from "./lib/present.mjs";
import { table } from "./lib/table.mjs";

/**
 * @import { Cell } from "./lib/table.mjs"
 * @import { Ownership, Serving } from "../dist/entries/client.js"
 * @typedef {{ visits: number, text: string }} Session
 */

const flags = readFlags({ keys: 100_000, servers: 10, nodes: 3, port: 17610 });

const cluster = new Cluster(flags);
const keys = Array.from({ length: flags.keys }, (_, i) => `room:${i}`);
/** @type {{ close(): void }[]} */
const clients = [];
/** @type {Map<string, { sessions: Map<string, Session>, serving: Serving }>} */
const servers = new Map();
/** @type {Cell[][]} */
const rows = [];

async function client() {
  const db = await connect(`kvorum://127.0.0.1:${flags.port}`, {
    keyspaces: { counts: counter() },
    ensure: true,
  });
  clients.push(db);
  return db;
}

/** @type {(url: string, weight: number) => Promise<void>} */
async function serve(url, weight) {
  /** @type {Map<string, Session>} */
  const sessions = new Map();
  const handlers = {
    /** @type {(key: string, state?: Session) => void} */
    acquired: (key, state) => sessions.set(key, state ?? { visits: 0, text: "x".repeat(200) }),
    /** @param {string} key */
    released(key) {
      const session = sessions.get(key);
      sessions.delete(key);
      return session;
    },
  };
  servers.set(url, {
    sessions,
    serving: await (await client()).directory("rooms").serve({ url, weight }, handlers),
  });
}

/**
 * `run` answers how many it did.
 * @type {(what: string, run: () => number | Promise<number>, note?: () => string | Promise<string>) => Promise<void>}
 */
async function measure(what, run, note = () => "") {
  const [began, cpu] = [performance.now(), cluster.cpuOfAll().all];
  const count = await run();
  const took = performance.now() - began;
  const used = cluster.cpuOfAll().all - cpu;
  console.error(`${what}: ${took.toFixed(0)} ms`);
  rows.push([
    what,
    count,
    took.toFixed(0),
    Math.round((1000 * count) / took),
    (used / 1e6).toFixed(1),
    await note(),
  ]);
}

async function untilAllServed() {
  while ([...servers.values()].reduce((sum, { sessions }) => sum + sessions.size, 0) < keys.length)
    await sleep(5);
}

try {
  await cluster.start();
  for (let i = 0; i < flags.servers; i++) await serve(`s${i}`, 1 + (i % 2));
  const db = await client();
  const rooms = db.directory("rooms");
  /** @param {typeof rooms} directory */
  const lookUpAll = async (directory) => {
    for (let at = 0; at < keys.length; at += 2048)
      await Promise.all(keys.slice(at, at + 2048).map((key) => directory.lookup(key)));
    return keys.length;
  };
  /** @type {(key: string, request: (session: Session, ownership: Ownership) => unknown) => Promise<unknown>} */
  const atOwner = (key, request) =>
    rooms.route(key, ({ url }) => {
      const { serving, sessions } = present(servers.get(url));
      return serving.handle(key, (ownership) => request(present(sessions.get(key)), ownership));
    });
  const evenness = async () => {
    const all = await rooms.servers();
    const perWeight = keys.length / all.reduce((sum, { weight }) => sum + weight, 0);
    return `${(100 * Math.max(...all.map((one) => Math.abs(one.keys / one.weight / perWeight - 1)))).toFixed(1)}% off even at most`;
  };

  await measure("first look-ups, until served", () => lookUpAll(rooms).finally(untilAllServed), evenness);
  const other = await client();
  await measure("look-ups of another client", () => lookUpAll(other.directory("rooms")));
  await measure("cached look-ups", () => keys.filter((key) => rooms.cached(key) !== undefined).length);
  await measure("moves, one at a time", async () => {
    for (const key of keys.slice(0, 50)) await rooms.move(key).then(() => atOwner(key, () => undefined));
    return 50;
  });
  await measure("fenced writes, 64 at a time", async () => {
    /** @param {string} key */
    const write = async (key) => {
      for (let i = 0; i < 50; i++)
        await atOwner(key, (_, { fence }) => db.counts.increment(key, 1, { fence }));
    };
    return 50 * (await Promise.all(keys.slice(0, 64).map(write))).length;
  });
  await serve("new", 1);
  await measure("rebalancing to a new server", () => rooms.rebalance({ budget: keys.length }), evenness);

  const drained = present(servers.get("s1")).serving;
  const own = drained.keys();
  const load = { on: true, longest: 0 };
  const visitors = own
    .filter((_, i) => i % Math.ceil(own.length / 200) === 0)
    .map(async (key) => {
      for (let expected = 1; load.on; expected++) {
        const began = performance.now();
        if ((await atOwner(key, (session) => ++session.visits)) !== expected)
          throw new Error(`${key} lost its session`);
        load.longest = Math.max(load.longest, performance.now() - began);
        await sleep(20);
      }
    });
  await measure(
    "drain under load",
    () =>
      drained
        .drain()
        .then(untilAllServed)
        .then(() => own.length),
    async () => {
      load.on = false;
      await Promise.all(visitors);
      return `longest wait ${load.longest.toFixed(0)} ms`;
    },
  );
  await measure("takeover after a lease has ended", async () => {
    const { serving } = present(servers.get("s0"));
    const { length } = serving.keys();
    await serving.close().then(untilAllServed);
    return length;
  });
  console.log(table(["", "count", "ms", "per second", "CPU of nodes, s", ""], rows));
} finally {
  for (const db of clients) db.close();
  await cluster.stop();
}
