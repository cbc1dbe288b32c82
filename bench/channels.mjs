/**
 * Publish/subscribe on three nodes, beside Redis with two replicas and beside other builds. One connection publishes
 * at the first node (Redis: at the primary), and the subscribers listen at the third (Redis: at a replica).
 *
 *   node bench/channels.mjs [BUILD …] [--only REGEX] [--seconds 1.5] [--rounds 3] [--no-redis] [--port 24500] [--profile FOLDER]
 *
 * A BUILD is another `dist` folder. A rate counts the messages that subscribers have received, each subscriber
 * apart, until the last one has arrived. `lost` are those that were acknowledged and never arrived. A pipelined
 * publisher keeps a window of messages that are not yet received by all, since Redis disconnects subscribers who lag.
 *
 * `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { once } from "node:events";
import { connect } from "node:net";
import { resolve } from "node:path";
import { Redis } from "ioredis";
import { Cluster, profileFlags, sleep } from "./lib/cluster.mjs";
import { readFlags } from "./lib/flags.mjs";
import { PEERS, requirePeers } from "./lib/peers.mjs";
import { Processes } from "./lib/processes.mjs";
import { unlessSmoke } from "./lib/smoke.mjs";
import { figure, ratioOf, spreadOf, table, whole } from "./lib/table.mjs";

/**
 * @import { Rounds } from "./lib/table.mjs"
 * @typedef {{ name: string, from: number, at: number, cpu(): number, stop(): Promise<unknown> }} Store
 * @typedef {{ title: string, subscribers: number, bytes: number, window: number }} Load
 */

const flags = readFlags({
  only: "",
  seconds: 1.5,
  rounds: 3,
  redis: true,
  port: 24500,
  profile: undefined,
  positionals: [],
});
const WARM_UP_SECONDS = unlessSmoke(1.5, 0.05);
/** So long without a byte: the missing messages will not come. */
const LOST_MS = 5000;

/** @type {Load[]} */
const LOADS = [
  { size: "100 B", bytes: 100, window: 2000 },
  { size: "100 KiB", bytes: 100 * 1024, window: 16 },
].flatMap(({ size, bytes, window }) => [
  { title: `${size}, one at a time, 1 subscriber`, subscribers: 1, bytes, window: 1 },
  { title: `${size}, pipelined, 1 subscriber`, subscribers: 1, bytes, window },
  { title: `${size}, pipelined, 100 subscribers`, subscribers: 100, bytes, window },
  { title: `${size}, pipelined, 1,000 subscribers`, subscribers: 1000, bytes, window },
]);

/** @type {(name: string, port: number, dist?: string) => Promise<Store>} */
async function startKvorum(name, port, dist) {
  const build = dist === undefined ? { nodeFlags: profileFlags(flags.profile) } : { dist: resolve(dist) };
  const cluster = new Cluster({ nodes: 3, port, ...build });
  await cluster.start();
  const [from, , at] = cluster.ports;
  return { name, from, at, cpu: () => cluster.cpuOfAll().all, stop: () => cluster.stop() };
}

/** @type {(port: number) => Promise<Store>} */
async function startRedis(port) {
  requirePeers(["redis"]);
  const servers = new Processes();
  servers.start((directory) => PEERS.redis.commands(directory, port));
  /** @type {(holds: () => boolean | Promise<boolean>) => Promise<void>} */
  const until = async (holds) => {
    for (let tries = 0; !(await holds()); tries++, await sleep(50))
      if (tries === 600) throw new Error(`Redis does not start:\n${servers.output()}`);
  };
  await until(() => servers.output().split("Server initialized").length > 3);
  const client = new Redis(port, "127.0.0.1");
  await until(async () => (await client.info()).split("state=online").length === 3);
  client.disconnect();
  return { name: "Redis", from: port, at: port + 2, cpu: () => servers.cpu(), stop: () => servers.stop() };
}

/** @param {string[]} words */
const encode = (...words) =>
  Buffer.from(`*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`);

/** All subscribers read into it, and only count. */
const SCRATCH = Buffer.alloc(1 << 20);

/** @type {(port: number, channel: string, onBytes: (count: number) => void) => Promise<import("node:net").Socket>} */
function subscribe(port, channel, onBytes) {
  return new Promise((done, fail) => {
    let isConfirmed = false;
    /** @param {number} count */
    const callback = (count) => {
      if (isConfirmed) onBytes(count);
      else if (SCRATCH.toString("latin1", 0, count).includes("subscribe")) done(socket);
      else fail(new Error(SCRATCH.toString("latin1", 0, count)));
      return (isConfirmed = true);
    };
    const socket = connect({ port, host: "127.0.0.1", onread: { buffer: SCRATCH, callback } });
    socket.on("error", fail).write(encode("SUBSCRIBE", channel));
  });
}

let channels = 0;

/** @type {(store: Store, load: Load, seconds: number) => Promise<Rounds[number]>} */
async function measure(store, { subscribers, bytes, window }, seconds) {
  const channel = `news:${channels++}`;
  const command = encode("PUBLISH", channel, "x".repeat(bytes));
  const messageBytes = encode("message", channel, "x".repeat(bytes)).length;
  const batch = Buffer.concat(Array.from({ length: Math.ceil(window / 4) }, () => command));
  const batchSize = batch.length / command.length;
  const counts = { sent: 0, answered: 0, refused: 0, receivedBytes: 0 };
  const received = () => counts.receivedBytes / messageBytes;
  let [lastAt, endAt] = [0, 0];
  const publisher = connect({ port: store.from, host: "127.0.0.1", noDelay: true });
  await once(publisher, "connect");
  const advance = () => {
    lastAt = performance.now();
    const done = Math.min(counts.answered, received() / subscribers + counts.refused);
    if (lastAt >= endAt) return;
    for (; counts.sent + batchSize - done <= window; counts.sent += batchSize) publisher.write(batch);
  };
  let isLineStart = true;
  publisher.on("data", (chunk) => {
    for (const byte of chunk) {
      if (isLineStart && byte !== 0x3a) counts.refused++;
      isLineStart = byte === 0x0a;
      if (isLineStart) counts.answered++;
    }
    advance();
  });
  /** @param {number} count */
  const onBytes = (count) => {
    counts.receivedBytes += count;
    advance();
  };
  const sockets = await Promise.all(
    Array.from({ length: subscribers }, () => subscribe(store.at, channel, onBytes)),
  );
  const [cpu, startAt] = [store.cpu(), performance.now()];
  endAt = startAt + 1000 * seconds;
  advance();
  const missing = () => (counts.sent - counts.refused) * subscribers - received();
  const isOver = () => performance.now() > endAt && counts.answered === counts.sent && missing() <= 0;
  while (!isOver() && performance.now() - lastAt < LOST_MS) await sleep(20);
  const result = {
    rate: (1000 * received()) / (lastAt - startAt),
    cpu: (store.cpu() - cpu) / received(),
    lost: missing(),
    refused: counts.refused,
  };
  for (const socket of [publisher, ...sockets]) socket.destroy();
  return result;
}

const stores = flags.redis ? [await startRedis(flags.port + 50)] : [];
for (const [i, dist] of flags.positionals.entries())
  stores.push(await startKvorum(dist, flags.port + 100 + 50 * i, dist));
stores.push(await startKvorum("Kvorum", flags.port));
const references = stores.slice(0, -1);

for (const load of LOADS.filter(({ title }) => new RegExp(flags.only).test(title))) {
  for (const store of stores) await measure(store, load, WARM_UP_SECONDS);
  /** @type {Rounds[]} */
  const results = stores.map(() => []);
  for (let round = 0; round < flags.rounds; round++)
    for (const turn of stores.keys()) {
      const at = (round + turn) % stores.length;
      results[at].push(await measure(stores[at], load, flags.seconds));
    }
  const rows = results.map((rounds, i) => [
    stores[i].name,
    spreadOf(rounds, "rate"),
    ...references.map((_, other) => (other < i ? ratioOf(rounds, results[other], "rate") : "")),
    spreadOf(rounds, "cpu", figure),
    ...["lost", "refused"].map((field) => whole(rounds.reduce((sum, round) => sum + round[field], 0))),
  ]);
  const ratios = references.map(({ name }) => `to ${name}`);
  console.log(`${table([load.title, "received/s", ...ratios, "CPU µs each", "lost", "refused"], rows)}\n`);
}
for (const store of stores) await store.stop();
