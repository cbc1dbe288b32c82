/**
 * Transactions beside plain writes: the typed client in this process, three nodes, a raft keyspace of 16 shards. A transfer changes two of
 * 16,000 counters. Messages (between nodes), log entries and CPU (all nodes + client) are per operation; figures are medians of the rounds.
 *
 *   npm run build && node bench/transactions.mjs [--callers 1,64] [--only 100%,hot] [--rounds 3] [--seconds 2] [--port 24300] [--profile FOLDER]
 */
import { once } from "node:events";
import { parseArgs } from "node:util";
import { connect, counter } from "../dist/client/index.js";
import { hashSlot, shardOfSlot } from "../dist/core/placement/hash-slot.js";
import { Cluster, sleep } from "./lib/cluster.mjs";
import { Histogram, summaryOf } from "./lib/histogram.mjs";
import { median } from "./lib/micro.mjs";
import { table } from "./lib/table.mjs";

const { values: options } = parseArgs({
  options: {
    callers: { type: "string", default: "1,64" },
    only: { type: "string", default: "" },
    rounds: { type: "string", default: "3" },
    seconds: { type: "string", default: "2" },
    port: { type: "string", default: "24300" },
    profile: { type: "string" },
  },
});
const CALLERS = options.callers.split(",").map(Number);
const SHARDS = 16;
/** What follows the answer, finishing and forgetting, belongs to the cost. */
const AFTERMATH_MS = 150;

const byShard = Array.from({ length: SHARDS }, () => []);
for (let i = 0; i < 1000 * SHARDS; i++)
  byShard[shardOfSlot(hashSlot(Buffer.from(`accounts:${i}`)), SHARDS)].push(String(i));
const below = (count) => Math.floor(Math.random() * count);
const accountIn = (shard) => byShard[shard][below(byShard[shard].length)];
const accountOutside = (shard) => accountIn((shard + 1 + below(SHARDS - 1)) % SHARDS);

/** `share` of all pairs lie in two shards. */
function pair(share) {
  const shard = below(SHARDS);
  return [accountIn(shard), Math.random() < share ? accountOutside(shard) : accountIn(shard)];
}

const transfer = ([from, to]) =>
  db.transaction(({ accounts }) => {
    accounts.decrement(from);
    accounts.increment(to);
  });

const readAndTransfer = ([from, to]) =>
  db.transaction(async ({ accounts }) => {
    const [payer, payee] = await Promise.all([accounts.get(from), accounts.get(to)]);
    accounts.set(from, payer - 1);
    accounts.set(to, payee + 1);
  });

const LOADS = {
  "plain increment": () => db.accounts.increment(accountIn(below(SHARDS))),
  "transfer, 0% over two shards": () => transfer(pair(0)),
  "transfer, 10%": () => transfer(pair(0.1)),
  "transfer, 100%": () => transfer(pair(1)),
  "reading first, 100%": () => readAndTransfer(pair(1)),
  "hot key in the decider": () => transfer([accountOutside(SHARDS - 1), byShard[SHARDS - 1][0]]),
  "hot key in a participant": () => transfer([accountOutside(0), byShard[0][0]]),
};
const names = Object.keys(LOADS).filter((name) =>
  options.only.split(",").some((part) => name.includes(part)),
);
if (names.length === 0) {
  console.error(`--only takes parts of these names: ${Object.keys(LOADS).join("; ")}`);
  process.exit(2);
}

async function costsSoFar() {
  let messages = 0;
  for (const node of cluster.nodes) {
    node.process.send("frames");
    messages += (await once(node.process, "message"))[0];
  }
  const statuses = await Promise.all(cluster.nodes.map((node) => cluster.status(node)));
  const leaders = statuses.flatMap(({ replicas }) => replicas).filter(({ role }) => role === "leader");
  const { user, system } = process.cpuUsage();
  return {
    messages,
    "log entries": leaders.reduce((sum, { lastIndex }) => sum + lastIndex, 0),
    "nodes' CPU µs": cluster.cpuOfAll().all,
    "client's CPU µs": user + system,
  };
}

async function measure(call, callers) {
  const before = await costsSoFar();
  const latencies = new Histogram();
  const began = performance.now();
  let done = 0;
  const loop = async () => {
    for (let at = began; at < began + 1000 * Number(options.seconds); at = performance.now()) {
      await call();
      latencies.record(1000 * (performance.now() - at));
      done++;
    }
  };
  await Promise.all(Array.from({ length: callers }, loop));
  const { p50, p99 } = summaryOf([latencies.export()]);
  const result = { "a second": (1000 * done) / (performance.now() - began), "p50 µs": p50, "p99 µs": p99 };
  await sleep(AFTERMATH_MS);
  for (const [cost, total] of Object.entries(await costsSoFar()))
    result[cost] = (total - before[cost]) / done;
  return result;
}

const figure = (value) => (value < 30 ? value.toFixed(2) : Math.round(value).toLocaleString("en"));

const nodeFlags = ["--import", new URL("lib/frame-meter.mjs", import.meta.url).href];
if (options.profile !== undefined) nodeFlags.push("--cpu-prof", `--cpu-prof-dir=${options.profile}`);
const cluster = new Cluster({ nodes: 3, port: Number(options.port), nodeFlags, ipc: true });
await cluster.start();
const url = `kvorum://${cluster.ports.map((port) => `127.0.0.1:${port}`).join(",")}`;
const db = await connect(url, { keyspaces: { accounts: counter({ shards: SHARDS }) }, ensure: true });
for (const name of names) await measure(LOADS[name], Math.max(...CALLERS));
for (const callers of CALLERS) {
  const results = names.map(() => []);
  for (let round = 0; round < Number(options.rounds); round++)
    for (const [i, name] of names.entries()) results[i].push(await measure(LOADS[name], callers));
  const columns = Object.keys(results[0][0]);
  const rows = results.map((rounds, i) => [
    names[i],
    ...columns.map((column) => figure(median(rounds.map((round) => round[column])))),
  ]);
  console.log(`${table([`${callers} at a time`, ...columns], rows)}\n`);
}
await db.close();
await cluster.stop();
