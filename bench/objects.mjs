/**
 * Replicated and served objects on three nodes, beside plain writes of the same processes in the same run.
 * Every copy, server and caller is a process of its own. A run fails if a call is lost or done twice.
 *
 *   node bench/objects.mjs [--only rate,seen,open,passive,failover] [--peers] [--rounds 1] [--seconds 5]
 *     [--callers 64] [--history 20000] [--objects 10000] [--servers 2] [--suspect MS] [--shards 1]
 *     [--port 24300] [--profile FOLDER]
 *
 *   rate       calls of one replicated object from its three copies; with --peers, also in PySyncObj
 *   seen       the time from a call until another copy has applied it
 *   open       the time that a new process takes to open an object with --history calls behind it
 *   passive    calls of --objects served objects; with --peers, also of Durable Objects in workerd
 *   failover   the time from kill -9 of an owner until its objects answer again; --suspect sets suspectAfter
 *   loads      only by itself: 1,000 replicated objects, 1,000 served ones, reads of those, and the same in 8
 *              shards. Here one process is caller and server, as in a small application
 *   memory     only by itself: the memory of one server that holds --objects live objects
 *   heap       only by itself: fails unless --objects objects, each called once and then unloaded, leave the server's
 *              heap as it was
 *
 * `--callers 64,1024` measures the rates with each of these numbers of closed loops. `--profile` writes
 * processor profiles of the nodes, copies, servers and callers. `--smoke` only shows that the program works:
 * see lib/smoke.mjs.
 */
import { fileURLToPath } from "node:url";
import { Cluster, profileFlags, sleep } from "./lib/cluster.mjs";
import { chosenNames, readFlags } from "./lib/flags.mjs";
import { checkTotals, randomBelow } from "./lib/objects/load.mjs";
import { findPySyncObj, startWorkerd } from "./lib/objects/peers.mjs";
import { now, Remote } from "./lib/objects/remote.mjs";
import { present } from "./lib/present.mjs";
import { unlessSmoke } from "./lib/smoke.mjs";
import { median } from "./lib/statistics.mjs";
import { markdown, mib, milliseconds, ratioOf, spread, spreadOf, table, whole } from "./lib/table.mjs";
import { ROUND_SECONDS, warmUp } from "./lib/warm-up.mjs";

/** @import { Rounds } from "./lib/table.mjs" */

/**
 * @template {string} Order
 * @typedef {object} Parts
 * @property {{ ask(order: NoInfer<Order>, ...args: number[]): Run, cpu(): number }[]} clients
 * @property {Order} order
 * @property {number} [keys]
 * @property {() => number} [store]
 * @property {{ cpu(): number }[]} [servers]
 * @property {number} [settleMs]
 */

/**
 * @import { Orders as ApplicationOrders } from "./lib/objects/application-process.mjs"
 * @import { Orders } from "./lib/objects/kvorum-process.mjs"
 * @import { Run } from "./lib/objects/load.mjs"
 * @typedef {Remote<Orders>} Client
 * @typedef {{ servers: Client[], caller: Client }} Service
 * @typedef {{ name: string, run(seconds: number, callers: number, isWarmUp?: boolean): ReturnType<typeof turn> }} Contender
 */

const flags = readFlags({
  only: "rate,seen,open,passive,failover",
  peers: false,
  rounds: 1,
  seconds: ROUND_SECONDS,
  callers: "64",
  history: 20_000,
  objects: 10_000,
  servers: 2,
  suspect: undefined,
  shards: 1,
  port: 24300,
  profile: undefined,
});
const PROCESS = fileURLToPath(new URL("lib/objects/kvorum-process.mjs", import.meta.url));
const APPLICATION = fileURLToPath(new URL("lib/objects/application-process.mjs", import.meta.url));
const APPLICATION_OBJECTS = unlessSmoke(1000, 20);
/** Copies put off their snapshots, which belong to the cost of the calls. */
const UPKEEP_MS = unlessSmoke(5000, 0);
/** By then a server has compacted the objects that have no work. */
const COMPACTION_MS = unlessSmoke(3000, 0);
const PEER_PORT = flags.port + 40;
const SAMPLES = unlessSmoke(Math.ceil(200 * flags.seconds), 10);
/** So many objects come and go before the heap is first measured, since compiled code is part of it. */
const FIRST_OBJECTS = unlessSmoke(10_000, 20);
/** Code and buffers vary by a few MiB. With a million objects, this is less than one pointer for each. */
const HEAP_ALLOWANCE_BYTES = 4 * 2 ** 20;
/** The objects that are called during a failover. */
const PROBES = Math.min(100, flags.objects);
const FAILOVER_TIMEOUT_US = 60e6;

/** @type {Record<string, () => Promise<void>>} */
const ROWS = { rate, seen, open, passive, failover, loads, memory, heap };
const chosen = chosenNames(Object.keys(ROWS), flags.only);
const cluster = new Cluster({ nodes: 3, port: flags.port, nodeFlags: profileFlags(flags.profile) });

/** @param {number[]} numbers */
const sum = (numbers) => numbers.reduce((a, b) => a + b, 0);
/** @param {number} microseconds */
const ms = (microseconds, digits = 0) => (microseconds / 1000).toFixed(digits);
/**
 * @template {keyof Orders} Name
 * @param {Client[]} remotes
 * @param {[Name, ...Parameters<Orders[Name]>]} order
 */
const askAll = (remotes, ...order) => Promise.all(remotes.map((remote) => remote.ask(...order)));
/** @param {{ stop(): Promise<unknown> }[]} remotes */
const stopAll = (remotes) => Promise.all(remotes.map((remote) => remote.stop()));

/** @type {(count: number) => Promise<Client[]>} */
async function startClients(count) {
  const clients = Array.from(
    { length: count },
    () => new Remote(process.execPath, [...profileFlags(flags.profile), "--expose-gc", PROCESS]),
  );
  await askAll(clients, "connect", cluster.url, flags.shards);
  return clients;
}

/** @param {string} name */
async function startCopies(name, count = 3) {
  const copies = await startClients(count);
  await askAll(copies, "open", name);
  return copies;
}

/** @type {(count: number) => Promise<Client[]>} */
async function startServers(count) {
  const servers = await startClients(count);
  await askAll(servers, "serve", flags.suspect === undefined ? {} : { suspectAfter: Number(flags.suspect) });
  return servers;
}

/**
 * Compares each copy with what was acknowledged to all. Returns the number of calls.
 * @param {Client[]} copies
 */
async function checkCopies(copies) {
  const each = await askAll(copies, "acknowledged");
  const all = { calls: sum(each.map(({ calls }) => calls)), sum: sum(each.map((one) => one.sum)) };
  for (const totals of await askAll(copies, "totals")) checkTotals("a copy", totals, all);
  return all.calls;
}

/**
 * One turn of a contender: its `clients` share the callers, and each gets the `order`. `store` and `servers`
 * are the other processes whose time it takes, until `settleMs` after the last call.
 * @template {string} Order
 * @param {Parts<Order>} parts
 * @param {number} seconds
 * @param {number} callers
 */
async function turn({ clients, order, keys, store, servers = [], settleMs = 0 }, seconds, callers) {
  const cpu = () => [store?.() ?? 0, ...[servers, clients].map((all) => sum(all.map((one) => one.cpu())))];
  const before = cpu();
  /** @param {number} i */
  const share = (i) => Math.floor((callers + i) / clients.length);
  const results = await Promise.all(
    clients.map((client, i) => client.ask(order, seconds, share(i), ...(keys === undefined ? [] : [keys]))),
  );
  if (settleMs > 0) await sleep(settleMs);
  const calls = sum(results.map((result) => result.calls));
  const [ofStore, ofServers, ofClients] = cpu().map((used, i) => (used - before[i]) / calls);
  return {
    rate: calls / Math.max(...results.map((result) => result.seconds)),
    ofStore,
    ofServers,
    ofClients,
  };
}

/**
 * Loads the contenders in turn, so that a slow minute of the machine strikes all. The first is the reference.
 * @type {(title: string, contenders: Contender[]) => Promise<void>}
 */
async function compare(title, contenders) {
  for (const callers of flags.callers.split(",").map(Number)) {
    for (const { name, run } of contenders)
      await warmUp(name, async (seconds) => (await run(seconds, callers, true)).rate);
    /** @type {Rounds[]} */
    const rounds = contenders.map(() => []);
    for (let round = 0; round < flags.rounds; round++)
      for (const place of contenders.keys()) {
        const i = (place + round) % contenders.length;
        rounds[i].push(await contenders[i].run(flags.seconds, callers));
      }
    const rows = contenders.map(({ name }, i) => [
      name,
      ...["rate", "ofStore"].flatMap((field) => [
        spreadOf(rounds[i], field),
        ratioOf(rounds[i], rounds[0], field),
      ]),
      ...["ofServers", "ofClients"].map((field) => spreadOf(rounds[i], field)),
    ]);
    const header = [
      `${title}, ${callers} callers`,
      "per second",
      "",
      "CPU µs: nodes",
      "",
      "servers",
      "callers",
    ];
    console.log(`\n${table(header, rows)}`);
  }
}

function cpuOfNodes() {
  return cluster.cpuOfAll().all;
}

/** @type {(clients: Parts<"write">["clients"], keys: number) => Contender} */
function plainWrites(clients, keys) {
  return contenderOf("plain writes", { clients, order: "write", keys, store: cpuOfNodes });
}

/** @type {<Order extends string>(name: string, parts: Parts<Order>) => Contender} */
function contenderOf(name, parts) {
  return {
    name,
    run: (seconds, callers, isWarmUp) => turn(isWarmUp ? { ...parts, settleMs: 0 } : parts, seconds, callers),
  };
}

/** PySyncObj polls while it is idle, which would slow the others down, so it runs only during its turns. */
function pySyncObj() {
  const peer = findPySyncObj(PEER_PORT);
  if (peer === null) return [];
  /** @type {Contender["run"]} */
  const run = async (seconds, callers) => {
    const clients = await peer.start();
    const result = await turn({ clients, order: "callCopy" }, seconds, callers);
    await checkCopies(clients);
    await stopAll(clients);
    return result;
  };
  return [{ name: peer.title, run }];
}

async function rate() {
  const copies = await startCopies("rate");
  await compare("one object, three copies", [
    plainWrites(copies, 1000),
    contenderOf("replicated calls", { clients: copies, order: "callCopy", store: cpuOfNodes }),
    ...(flags.peers ? pySyncObj() : []),
  ]);
  console.log(`each of ${whole(await checkCopies(copies))} calls was done once on every copy`);
  await stopAll(copies);
}

async function seen() {
  const copies = await startCopies("seen");
  const [caller, listener] = copies;
  for (const { name, run } of [
    plainWrites([caller], 1),
    contenderOf("calls", { clients: [caller], order: "callCopy" }),
  ])
    await warmUp(name, async (seconds) => (await run(seconds, 4)).rate);
  await listener.ask("totals");
  await listener.ask("listen");
  /** @type {Rounds[]} */
  const rounds = [];
  while (rounds.length < flags.rounds) {
    const write = await caller.ask("timeWrites", SAMPLES);
    const call = await caller.ask("timeCalls", SAMPLES);
    await listener.ask("totals");
    rounds.push([write, call, await listener.ask("delays")].map((all) => ({ p50: median(all) })));
  }
  /** @param {number} i */
  const ofRow = (i) => rounds.map((round) => round[i]);
  const rows = ["a plain write", "a call returns", "another copy has applied it"].map((name, i) => [
    name,
    spreadOf(ofRow(i), "p50", (p50) => ms(p50, 2)),
    ratioOf(ofRow(i), ofRow(0), "p50"),
  ]);
  console.log(`\n${table(["one at a time", "p50, ms", ""], rows)}`);
  await checkCopies(copies);
  await stopAll(copies);
}

async function open() {
  const [writer] = await startCopies("open", 1);
  await writer.ask("fill", flags.history, 1024);
  const openings = [];
  while (openings.length < unlessSmoke(3 * flags.rounds, 1)) {
    const [reader] = await startClients(1);
    // Right before the opening, since an idle object gets a snapshot that leaves no call to replay.
    await writer.ask("fill", randomBelow(Math.min(flags.history, 20_000) / 2), 1024);
    const opened = await reader.ask("open", "open");
    checkTotals("a new copy", opened, await writer.ask("acknowledged"));
    openings.push(opened.microseconds);
    await reader.stop();
  }
  console.log(
    `\nopening an object with at least ${whole(flags.history)} calls in a new process: ` +
      `median ${spread(openings, (time) => `${ms(time)} ms`)}`,
  );
  await writer.stop();
}

/**
 * The servers and the caller of both passive rows, with all objects alive.
 * @type {Service | undefined}
 */
let service;
async function startService() {
  const servers = await startServers(flags.servers);
  const [caller] = await startClients(1);
  await startObjects("served objects", caller);
  return { servers, caller };
}

/** @type {(name: string, caller: Parts<"callEach">["clients"][number], count?: number) => Promise<void>} */
async function startObjects(name, caller, count = flags.objects) {
  const { calls, seconds } = await caller.ask("callEach", count, 256);
  console.log(`\nfirst calls of ${whole(calls)} ${name}: ${whole(calls / seconds)} per second`);
}

async function passive() {
  const peer = flags.peers ? await startWorkerd(PEER_PORT, flags.objects) : null;
  if (peer !== null) await startObjects("Durable Objects", peer.caller, peer.objects);
  const { servers, caller } = (service ??= await startService());
  await compare(`${whole(flags.objects)} live objects`, [
    plainWrites([caller], flags.objects),
    contenderOf("served calls", { clients: [caller], order: "callAny", store: cpuOfNodes, servers }),
    ...(peer === null
      ? []
      : [contenderOf(peer.title, { clients: [peer.caller], order: "callAny", servers: [peer.server] })]),
  ]);
  if (peer === null) return;
  await peer.caller.ask("checkEach");
  await stopAll([peer.caller, peer.server]);
}

/**
 * Kills the server that owns most of the probed objects. Returns how long each of them was silent.
 * @param {Service} service
 */
async function killOwner({ servers, caller }) {
  const before = await caller.ask("probes");
  /** @param {Client} server */
  const ownedBy = ({ pid }) => before.filter(({ owner }) => owner === pid);
  const victim = present(servers.sort((a, b) => ownedBy(a).length - ownedBy(b).length).pop());
  const killedAt = now();
  await victim.kill();
  while (now() - killedAt < FAILOVER_TIMEOUT_US) {
    await sleep(100);
    const probes = await caller.ask("probes");
    if (probes.every(({ owner }) => owner !== victim.pid))
      return probes.filter((_, i) => before[i].owner === victim.pid).map(({ since }) => since - killedAt);
  }
  throw new Error("The objects of a killed server have not answered for a minute.");
}

async function failover() {
  if (flags.servers < 2) throw new Error("A failover needs --servers 2 or more.");
  const { servers, caller } = (service ??= await startService());
  await caller.ask("startProbes", PROBES, flags.objects);
  while ((await caller.ask("probes")).some(({ owner }) => owner === null)) await sleep(50);
  const silences = [];
  for (let round = 0; round < flags.rounds; round++) {
    if (round > 0) servers.push(...(await startServers(1)));
    // A random pause, so that kills fall on different moments of the lease.
    await sleep(unlessSmoke(500 + randomBelow(500), 0));
    silences.push(...(await killOwner(service)));
  }
  await caller.ask("stopProbes");
  const row = ["served objects", spread(silences, milliseconds)];
  console.log(`\n${markdown(["after `kill -9` of their server", "pause, ms"], [row])}`);
}

/**
 * With 0 shards, the number is left to the cluster.
 * @type {(kind: "served" | "replicated", shards: number) => Promise<void>}
 */
async function load(kind, shards) {
  /** @type {Remote<ApplicationOrders>} */
  const application = new Remote(process.execPath, [...profileFlags(flags.profile), APPLICATION]);
  await application.ask("start", cluster.url, kind, shards, APPLICATION_OBJECTS);
  await application.ask("callEach", APPLICATION_OBJECTS, 256);
  const parts = { clients: [application], store: cpuOfNodes };
  await compare(`${whole(APPLICATION_OBJECTS)} objects${shards > 1 ? ` in ${shards} shards` : ""}`, [
    plainWrites([application], 10_000),
    contenderOf(`${kind} calls`, { ...parts, order: "callAny", settleMs: kind === "served" ? 0 : UPKEEP_MS }),
    ...(kind === "served" ? [contenderOf("read-only calls", { ...parts, order: "readAny" })] : []),
  ]);
  console.log(`each of ${whole(await application.ask("checkEach"))} ${kind} calls was done once`);
  await application.stop();
}

async function loads() {
  await load("served", 0);
  await load("served", 8);
  await load("replicated", 0);
}

async function memory() {
  const [server, caller] = await startClients(2);
  await server.ask("serve", { idle: 3_600_000 });
  const empty = await server.ask("watchMemory");
  const { seconds } = await caller.ask("createEach", flags.objects);
  await sleep(COMPACTION_MS);
  const { objects, bytes, peakKiB, pauseMs, closeUs } = await server.ask("measureAndClose");
  if (objects !== flags.objects)
    throw new Error(`The server has kept only ${whole(objects)} of its objects.`);
  console.log(
    `\na server with ${whole(objects)} live objects: ${whole((bytes - empty) / objects)} bytes each, ` +
      `${whole(peakKiB / 1024)} MiB resident at most\n` +
      `created ${whole(objects / seconds)} per second, with pauses of up to ${whole(pauseMs)} ms; closed in ${ms(closeUs)} ms`,
  );
  await stopAll([caller, server]);
}

async function heap() {
  const [server, caller] = await startClients(2);
  await server.ask("serve", { idle: unlessSmoke(1000, 100) });
  const atStart = await server.ask("bytesWhenUnloaded", 0);
  await caller.ask("createEach", FIRST_OBJECTS);
  const before = await server.ask("bytesWhenUnloaded", COMPACTION_MS);
  const { seconds } = await caller.ask("createEach", flags.objects, FIRST_OBJECTS);
  const after = await server.ask("bytesWhenUnloaded", COMPACTION_MS);
  console.log(
    `\nthe server's heap and buffers: ${mib(atStart)} MiB at its start, ` +
      `${mib(before)} MiB after ${whole(FIRST_OBJECTS)} objects, ` +
      `${mib(after)} MiB after ${whole(flags.objects)} more\n` +
      `${((after - before) / flags.objects).toFixed(1)} bytes stay for each; ` +
      `${whole(flags.objects / seconds)} were called per second`,
  );
  if (after - before > HEAP_ALLOWANCE_BYTES) throw new Error("Unloaded objects have left memory behind.");
  await stopAll([caller, server]);
}

try {
  await cluster.start();
  for (const name of chosen) await ROWS[name]();
  if (service !== undefined) {
    console.log(`each of ${whole(await service.caller.ask("checkEach"))} served calls was done once`);
    await stopAll([service.caller, ...service.servers]);
  }
} catch (error) {
  // Exiting kills the processes that still wait for orders.
  console.error(error);
  process.exit(1);
}
await cluster.stop();
