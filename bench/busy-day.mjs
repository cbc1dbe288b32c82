/**
 * What a visitor notices while servers with an object for each user are at their busiest. Kvorum has three nodes.
 *
 *   node bench/busy-day.mjs [--only large,loop,timers,messages,flood] [--users 30000] [--servers 2] [--heap 259]
 *     [--awaits 0] [--loaded] [--port 24600]
 *
 *   large      two thirds as many users, of 5 KB each, have a timer that is due at the same moment
 *   loop       64 callers call each of those once
 *   timers     users of 500 bytes have such a timer
 *   messages   each of their timers also sends a message to one object
 *   flood      for 20 s, one client sends three times as many calls as the servers can run
 *
 * `--heap` is each server's, in MiB; the default is that of a container with 512 MiB. `--awaits` makes each timer wait
 * so many milliseconds. Timers meet new servers, unless `--loaded` is given. A server that dies is replaced.
 * KVORUM_DIST=OTHER/dist measures another build. `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { fork } from "node:child_process";
import { once } from "node:events";
import { ALARMS_KEY } from "../dist/api/objects/served.js";
import { connect, sortedSet } from "../dist/entries/client.js";
import { atExit } from "./lib/cleanup.mjs";
import { Cluster, sleep } from "./lib/cluster.mjs";
import { chosenNames, readFlags } from "./lib/flags.mjs";
import { openAccounts } from "./lib/objects/accounts.mjs";
import { forEachBelow, randomBelow, repeatFor } from "./lib/objects/load.mjs";
import { unlessSmoke } from "./lib/smoke.mjs";
import { table, whole } from "./lib/table.mjs";

/** @typedef {{ bytes: number, count: number, fillSeconds?: number, closings: number }} Users */

const flags = readFlags({
  only: "",
  users: 30_000,
  servers: 2,
  heap: 259,
  awaits: 0,
  loaded: false,
  port: 24600,
});
const CALLERS = 64;
const VISIT_EVERY_MS = 50;
const FLOOD_MS = unlessSmoke(20_000, 100);
/** So that a build which does not bound its memory gets as far as the event. */
const SETUP_HEAP_MIB = 8192;
const MAX_EVENT_MS = 1_800_000;
const CHECKED_USERS = unlessSmoke(1000, 10);

/** @type {Users} */
const large = { bytes: 5000, count: Math.ceil((2 * flags.users) / 3), closings: 0 };
/** @type {Users} */
const small = { bytes: 500, count: flags.users, closings: 0 };
/** @type {Set<import("node:child_process").ChildProcess>} */
const servers = new Set();
const troubles = { deaths: 0, fenced: 0, failed: 0 };
const countFailure = () => void troubles.failed++;

/** @param {number} heap */
async function addServer(heap) {
  const program = new URL("lib/objects/accounts-server.mjs", import.meta.url);
  const server = fork(program, [cluster.url], { execArgv: [`--max-old-space-size=${heap}`] });
  atExit(() => server.kill("SIGKILL"));
  servers.add(server);
  server.on("message", (news) => news === "fenced" && troubles.fenced++);
  server.once("exit", (code) => {
    if (!servers.delete(server)) return;
    if (code !== null) throw new Error("A server has failed. Its lines above say why.");
    troubles.deaths++;
    void addServer(heap);
  });
  await once(server, "message");
}

async function stopServers() {
  const stopping = [...servers];
  servers.clear();
  for (const server of stopping) server.disconnect();
  await Promise.all(stopping.map((server) => once(server, "exit")));
}

/** @param {number} heap */
async function replaceServers(heap) {
  await stopServers();
  await forEachBelow(flags.servers, flags.servers, () => addServer(heap));
}

/** @param {Users} users */
const account = ({ bytes, count }, id = randomBelow(count), client = db) =>
  client.accounts.get(`${bytes}/${id}`).call;

/**
 * Creates the users once, and returns the seconds that this took.
 * @param {Users} users
 */
async function create(users) {
  if (users.fillSeconds !== undefined) return users.fillSeconds;
  await replaceServers(SETUP_HEAP_MIB);
  const { seconds } = await forEachBelow(users.count, CALLERS, (id) => account(users, id).fill(users.bytes));
  return (users.fillSeconds = seconds);
}

/**
 * Returns the cells of the event's row.
 * @type {(users: Users, event: () => Promise<unknown>) => Promise<(string | number)[]>}
 */
async function observe(users, event) {
  Object.assign(troubles, { deaths: 0, fenced: 0, failed: 0 });
  const visit = async () => {
    const sentAt = performance.now();
    await account(users, undefined, visitor).logIn().catch(countFailure);
    return performance.now() - sentAt;
  };
  const [began, cpuBefore, visits] = [performance.now(), cluster.cpuOfAll().all, [visit()]];
  const visiting = setInterval(() => visits.push(visit()), VISIT_EVERY_MS);
  await event();
  clearInterval(visiting);
  const seconds = [(performance.now() - began) / 1e3, (cluster.cpuOfAll().all - cpuBefore) / 1e6];
  const latencies = (await Promise.all(visits)).toSorted((a, b) => a - b);
  return [
    ...seconds.map((each) => each.toFixed(1)),
    ...[0.5, 0.99].map((share) => whole(latencies[Math.floor(share * latencies.length)])),
    ...Object.values(troubles),
  ];
}

/** @type {(users: Users, sends: boolean) => ReturnType<typeof observe>} */
async function closeDay(users, sends) {
  const lead = 1500 * (await create(users)) + unlessSmoke(10_000, 0);
  await replaceServers(flags.loaded ? flags.heap : SETUP_HEAP_MIB);
  const day = Math.ceil(Date.now() + lead);
  await forEachBelow(users.count, CALLERS, (id) =>
    account(users, id).plan({ day, sends, awaits: flags.awaits }),
  );
  if (!flags.loaded) await replaceServers(flags.heap);
  if (Date.now() > day) console.log("Some timers were due before the measurement began.");
  else await sleep(day - Date.now());
  const cells = await observe(users, async () => {
    // The index is empty once all timers have committed, and all their messages are confirmed.
    for (; (await index.accounts.size(ALARMS_KEY)) > 0; await sleep(100))
      if (Date.now() > day + MAX_EVENT_MS) throw new Error("The servers do not finish the timers.");
  });
  users.closings++;
  await forEachBelow(CHECKED_USERS, CALLERS, async () => {
    if ((await account(users).countClosings()) !== users.closings)
      throw new Error("A timer was lost or repeated.");
  });
  if (sends && (await db.reports.get(String(day)).call.count()) !== users.count)
    throw new Error("A message was lost or repeated.");
  return cells;
}

/** @param {Users} users */
const callEach = (users) =>
  forEachBelow(users.count, CALLERS, (id) => account(users, id).logIn().catch(countFailure));

/** @type {Record<string, () => ReturnType<typeof observe>>} */
const EVENTS = {
  large: () => closeDay(large, false),
  async loop() {
    await create(large);
    await replaceServers(flags.heap);
    return observe(large, () => callEach(large));
  },
  timers: () => closeDay(small, false),
  messages: () => closeDay(small, true),
  async flood() {
    await create(small);
    await replaceServers(flags.heap);
    await callEach(small);
    const capacity = await repeatFor(unlessSmoke(5, 0.1), CALLERS, () => account(small).logIn());
    const callsPerMs = (3 * capacity.calls) / capacity.seconds / 1000;
    return observe(small, async () => {
      const calls = [];
      for (const end = performance.now() + FLOOD_MS; performance.now() < end; await sleep(1)) {
        const owed = callsPerMs * (performance.now() + FLOOD_MS - end) - calls.length;
        // In slices, since the visitor shares this event loop.
        for (let left = Math.min(owed, 1000); left > 0; left--)
          calls.push(account(small).logIn().catch(countFailure));
      }
      await Promise.all(calls);
    });
  },
};

const chosen = chosenNames(Object.keys(EVENTS), flags.only);
const cluster = new Cluster({ nodes: 3, port: flags.port });
await cluster.start();
const [db, visitor] = [await openAccounts(cluster.url), await openAccounts(cluster.url)];
const index = await connect(cluster.url, { keyspaces: { accounts: sortedSet() }, timeout: 60_000 });
const rows = [];
for (const name of chosen) rows.push([name, ...(await EVENTS[name]())]);
console.log(
  table(
    ["event", "seconds", "nodes' CPU s", "visitor p50 ms", "p99 ms", "deaths", "lost leases", "failed calls"],
    rows,
  ),
);
await stopServers();
for (const client of [db, visitor, index]) client.close();
await cluster.stop();
