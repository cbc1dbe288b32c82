/**
 * Transactions beside plain writes: the typed client in this process, three nodes, a raft keyspace of 16 shards. A
 * transfer changes two of 16,000 counters. Messages (between nodes), log entries and CPU (all nodes + client) are per
 * operation; figures are medians of the rounds.
 *
 *   npm run build && node bench/transactions.mjs [--callers 1,64] [--only 100%,hot] [--rounds 3] [--seconds 5]
 *     [--port 24300] [--profile FOLDER]
 */
import { once } from "node:events";
import { hashSlot, shardOfSlot } from "../dist/core/placement/hash-slot.js";
import { connect, counter } from "../dist/entries/client.js";
import { Cluster, profileFlags, sleep } from "./lib/cluster.mjs";
import { chosenNames, readFlags } from "./lib/flags.mjs";
import { Histogram, summaryOf } from "./lib/histogram.mjs";
import { present } from "./lib/present.mjs";
import { spreadOf, table } from "./lib/table.mjs";
import { ROUND_SECONDS, warmUp } from "./lib/warm-up.mjs";

/** @import { Rounds } from "./lib/table.mjs" */

const flags = readFlags({
  callers: "1,64",
  only: "",
  rounds: 3,
  seconds: ROUND_SECONDS,
  port: 24300,
  profile: undefined,
});
const CALLERS = flags.callers.split(",").map(Number);
const SHARDS = 16;
/** What follows the answer, finishing and forgetting, belongs to the cost. */
const AFTERMATH_MS = 150;

/** @type {string[][]} */
const byShard = Array.from({ length: SHARDS }, () => []);
for (let i = 0; i < 1000 * SHARDS; i++)
  byShard[shardOfSlot(hashSlot(Buffer.from(`accounts:${i}`)), SHARDS)].push(String(i));
/** @param {number} count */
const below = (count) => Math.floor(Math.random() * count);
/** @param {number} shard */
const accountIn = (shard) => byShard[shard][below(byShard[shard].length)];
/** @param {number} shard */
const accountOutside = (shard) => accountIn((shard + 1 + below(SHARDS - 1)) % SHARDS);

/**
 * `share` of all pairs lie in two shards.
 * @param {number} share
 */
function pair(share) {
  const shard = below(SHARDS);
  return [accountIn(shard), Math.random() < share ? accountOutside(shard) : accountIn(shard)];
}

/** @param {string[]} pair */
const transfer = ([from, to]) =>
  db.transaction(({ accounts }) => {
    accounts.decrement(from);
    accounts.increment(to);
  });

/** @param {string[]} pair */
const readAndTransfer = ([from, to]) =>
  db.transaction(async ({ accounts }) => {
    const [payer, payee] = await Promise.all([accounts.get(from), accounts.get(to)]);
    accounts.set(from, payer - 1);
    accounts.set(to, payee + 1);
  });

/** @type {Record<string, () => Promise<unknown>>} */
const LOADS = {
  "plain increment": () => db.accounts.increment(accountIn(below(SHARDS))),
  "transfer, 0% over two shards": () => transfer(pair(0)),
  "transfer, 10%": () => transfer(pair(0.1)),
  "transfer, 100%": () => transfer(pair(1)),
  "reading first, 100%": () => readAndTransfer(pair(1)),
  "hot key in the decider": () => transfer([accountOutside(SHARDS - 1), byShard[SHARDS - 1][0]]),
  "hot key in a participant": () => transfer([accountOutside(0), byShard[0][0]]),
};
const names = chosenNames(Object.keys(LOADS), flags.only);

/** @returns {Promise<Record<string, number>>} */
async function costsSoFar() {
  let messages = 0;
  for (const node of cluster.nodes) {
    present(node.process).send("frames");
    messages += (await once(present(node.process), "message"))[0];
  }
  const statuses = await cluster.statuses();
  const leaders = statuses.flatMap(({ replicas }) => replicas).filter(({ role }) => role === "leader");
  const { user, system } = process.cpuUsage();
  return {
    messages,
    "log entries": leaders.reduce((sum, { lastIndex }) => sum + lastIndex, 0),
    "nodes' CPU µs": cluster.cpuOfAll().all,
    "client's CPU µs": user + system,
  };
}

/**
 * @param {() => Promise<unknown>} call
 * @param {number} callers
 */
async function measure(call, callers, seconds = flags.seconds) {
  const before = await costsSoFar();
  const latencies = new Histogram();
  const began = performance.now();
  let done = 0;
  const loop = async () => {
    for (let at = began; at < began + 1000 * seconds; at = performance.now()) {
      await call();
      latencies.record(1000 * (performance.now() - at));
      done++;
    }
  };
  await Promise.all(Array.from({ length: callers }, loop));
  const { p50, p99 } = summaryOf([latencies.export()]);
  /** @type {Record<string, number>} */
  const result = { "a second": (1000 * done) / (performance.now() - began), "p50 µs": p50, "p99 µs": p99 };
  await sleep(AFTERMATH_MS);
  for (const [cost, total] of Object.entries(await costsSoFar()))
    result[cost] = (total - before[cost]) / done;
  return result;
}

/** @param {number} value */
const figure = (value) => (value < 30 ? value.toFixed(2) : Math.round(value).toLocaleString("en"));

const nodeFlags = [
  "--conditions=development",
  "--import",
  new URL("lib/frame-meter.mjs", import.meta.url).href,
  ...profileFlags(flags.profile),
];
const cluster = new Cluster({ nodes: 3, port: flags.port, nodeFlags, ipc: true });
await cluster.start();
const db = await connect(cluster.url, { keyspaces: { accounts: counter({ shards: SHARDS }) }, ensure: true });
for (const name of names)
  await warmUp(
    name,
    async (seconds) => (await measure(LOADS[name], Math.max(...CALLERS), seconds))["a second"],
  );
for (const callers of CALLERS) {
  /** @type {Rounds[]} */
  const results = names.map(() => []);
  for (let round = 0; round < flags.rounds; round++)
    for (const [i, name] of names.entries()) results[i].push(await measure(LOADS[name], callers));
  const columns = Object.keys(results[0][0]);
  const rows = results.map((rounds, i) => [
    names[i],
    ...columns.map((column) => spreadOf(rounds, column, figure)),
  ]);
  console.log(`${table([`${callers} at a time`, ...columns], rows)}\n`);
}
await db.close();
await cluster.stop();
