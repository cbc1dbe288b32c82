/**
 * Gateways on three nodes, with pages on real WebSockets. A run fails if a call is lost or done twice.
 *
 *   node bench/gateway.mjs [--only idle,rooms,field,rights,kills,deploys] [--peers colyseus,rivet]
 *     [--visitors 10000] [--rooms 100x10@50,1x1000@4] [--seconds 20] [--kind served] [--port 24600]
 *     [--rounds 5] [--viewers 1000] [--against DIST] [--profile FOLDER]
 *
 *   idle    the memory of a gateway with --visitors in rooms of 10, and their return to another after kill -9
 *   rooms   the time from a call until the last visitor of its room has seen it, and the server's processor time
 *   field   the bytes and the gateway's processor time for one changed field of a 1 MiB view
 *   rights  the updates that --viewers of one busy served object get while `allow` reads another object. With
 *           --against, servers of that `dist` folder take turns with those of this build
 *   kills   the longest such time around kill -9 of a gateway, an owner and the leading node
 *   deploys the longest such time while the oldest of three servers, each gateway and owner, leaves 100 visitors
 *
 * 100x10@50 are 100 rooms of 10 visitors, with 50 calls a second in all. The default rates leave two cores mostly
 * idle: on a busy machine, the times are those of its queues. In `rooms`, one process is gateway and
 * owner, as the peers' servers are; RivetKit's includes its engine. Neither peer replicates. `--smoke`
 * only shows that the program works: see lib/smoke.mjs.
 */
import { readdirSync, readFileSync } from "node:fs";
import { fileURLToPath, pathToFileURL } from "node:url";
import { atExit, temporaryFolder } from "./lib/cleanup.mjs";
import { Cluster, profileFlags, sleep, ticks } from "./lib/cluster.mjs";
import { chosenNames, readFlags } from "./lib/flags.mjs";
import { versionOf } from "./lib/gateway/peers.mjs";
import { untilQuiet, watchUtilization } from "./lib/machine.mjs";
import { now, Remote } from "./lib/objects/remote.mjs";
import { unlessSmoke } from "./lib/smoke.mjs";
import { median } from "./lib/statistics.mjs";
import { markdown, spread, whole } from "./lib/table.mjs";

/**
 * @import { NodeStatus } from "../dist/api/status.js"
 * @import { Orders as ServerOrders } from "./lib/gateway/server.mjs"
 * @import { Orders as VisitorOrders } from "./lib/gateway/visitors.mjs"
 * @typedef {{ "server.mjs": ServerOrders, "visitors.mjs": VisitorOrders }} Programs
 */

const flags = readFlags({
  only: "idle,rooms,field,rights,kills,deploys",
  peers: undefined,
  visitors: 10_000,
  rooms: "100x10@50,1x1000@4",
  seconds: 20,
  rounds: 5,
  viewers: 1000,
  against: undefined,
  kind: "served",
  port: 24600,
  profile: undefined,
});
/** @type {Record<string, () => Promise<void>>} */
const PARTS = { idle, rooms, field, rights, kills, deploys };
/** @type {Record<string, { product: "colyseus" | "rivet", name: string, atOnce?: boolean }>} */
const PEERS = {
  colyseus: { product: "colyseus", name: "@colyseus/core" },
  "colyseus-at-once": { product: "colyseus", name: "@colyseus/core", atOnce: true },
  rivet: { product: "rivet", name: "rivetkit" },
};
/** V8 compiles what runs often, so the warm-up has a multiple of the rate. */
const WARM_UP_FACTOR = 4;
const chosen = chosenNames(Object.keys(PARTS), flags.only);
const peers =
  flags.peers === undefined ? [] : chosenNames(Object.keys(PEERS), flags.peers).filter(isInstalled);
const [FIRST_PORT, SECOND_PORT, PEER_PORT] = [30, 31, 35].map((offset) => flags.port + offset);
const cluster = new Cluster({ nodes: 3, port: flags.port });

/** @param {number} microseconds */
const ms = (microseconds) => `${(microseconds / 1000).toFixed(microseconds < 10_000 ? 2 : 0)} ms`;

/** @param {string} peer */
function isInstalled(peer) {
  if (versionOf(PEERS[peer].name) !== null) return true;
  console.error(`${peer} is skipped: it needs ./scripts/install-peers.sh.`);
  return false;
}

/** @type {<File extends keyof Programs>(file: File, nodeFlags?: string[]) => Remote<Programs[File]>} */
function launch(file, nodeFlags = []) {
  const path = fileURLToPath(new URL(`lib/gateway/${file}`, import.meta.url));
  return new Remote(process.execPath, [...nodeFlags, path]);
}

/** @param {Omit<Parameters<ServerOrders["kvorum"]>[0], "url" | "kind"> & { kind?: string }} options */
async function startServer(options) {
  const server = launch("server.mjs", profileFlags(flags.profile));
  await server.ask("kvorum", { url: cluster.url, kind: flags.kind, ...options });
  return server;
}

/**
 * @type {(product: string, port: number, prefix: string, count: number, size: number) =>
 *   Promise<Remote<VisitorOrders>>}
 */
async function startVisitors(product, port, prefix, count, size) {
  const visitors = launch("visitors.mjs");
  await visitors.ask("route", port);
  await visitors.ask("join", product, prefix, count, size);
  return visitors;
}

/** @param {{ stop(): Promise<unknown> }[]} remotes */
async function stop(...remotes) {
  for (const remote of remotes) await remote.stop();
}

/** An owner and two gateways. */
const startServers = () =>
  Promise.all([{ serves: true }, { port: FIRST_PORT }, { port: SECOND_PORT }].map(startServer));

async function idle() {
  const [owner, first, second] = await startServers();
  const count = Math.ceil(flags.visitors / 10);
  const visitors = await startVisitors("kvorum", FIRST_PORT, "idle", count, 10);
  const [began, cpu] = [now(), first.cpu()];
  await sleep(unlessSmoke(5_000, 50));
  const load = (100 * (first.cpu() - cpu)) / (now() - began);
  const memory = cluster.memory({ process: first }).resident / 2 ** 20;
  console.log(`${whole(10 * count)} idle visitors: ${whole(memory)} MiB, ${whole(load)}% of a core`);
  await visitors.ask("route", SECOND_PORT);
  const killedAt = now();
  await first.kill();
  await visitors.ask("untilAllAreBack");
  console.log(`all have their view at another gateway ${ms(now() - killedAt)} after kill -9`);
  await stop(visitors, second, owner);
}

async function rooms() {
  const server = await startServer({ serves: true, port: FIRST_PORT });
  const writes = [];
  while (writes.length < unlessSmoke(200, 3)) writes.push(await server.ask("write"));
  console.log(`one plain write: median ${ms(median(writes))}`);
  await measureRooms("kvorum", "kvorum", FIRST_PORT, [server.pid]);
  await server.stop();
  for (const peer of peers) {
    const { product, name, atOnce } = PEERS[peer];
    const other = launch("server.mjs");
    // Rivet's engine outlives its parent.
    const killChildren = () => childrenOf(other.pid).forEach((pid) => process.kill(pid, "SIGKILL"));
    const forget = atExit(killChildren);
    if (product === "colyseus") await other.ask(product, { port: PEER_PORT, atOnce });
    else await other.ask(product, { port: PEER_PORT, folder: temporaryFolder("kvorum-peer-") });
    await measureRooms(`${peer} ${versionOf(name)}`, product, PEER_PORT, [
      other.pid,
      ...childrenOf(other.pid),
    ]);
    killChildren();
    forget();
    await other.kill();
  }
}

/** @param {number} parent */
function childrenOf(parent) {
  /** @param {number} pid */
  const parentOf = (pid) => {
    try {
      return Number(/PPid:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]);
    } catch {
      // It has ended meanwhile.
      return null;
    }
  };
  return readdirSync("/proc")
    .map(Number)
    .filter((pid) => pid > 0 && parentOf(pid) === parent);
}

/** @type {(title: string, product: string, port: number, pids: number[]) => Promise<void>} */
async function measureRooms(title, product, port, pids) {
  const cpu = () => pids.reduce((sum, pid) => sum + ticks(`/proc/${pid}/stat`), 0);
  for (const shape of flags.rooms.split(",")) {
    const [count, size, rate] = shape.split(/[x@]/).map(Number);
    if (!(count * size * rate > 0)) throw new Error(`--rooms takes shapes like 100x10@50, not ${shape}.`);
    const visitors = await startVisitors(product, port, shape, count, size);
    await visitors.ask("play", flags.seconds, (WARM_UP_FACTOR * rate) / count);
    await untilQuiet();
    const [server, nodes, began, utilization] = [cpu(), cluster.cpuOfAll().all, now(), watchUtilization()];
    const times = (await visitors.ask("play", flags.seconds, rate / count)).sort((a, b) => a - b);
    const load = `${whole((1e6 * times.length) / (now() - began))} calls/s, machine ${whole(100 * utilization())}% busy`;
    const seen = `median ${ms(median(times))}, 99% ${ms(times[Math.floor(0.99 * times.length)])}`;
    const ofNodes =
      product === "kvorum" ? `, nodes ${ms((cluster.cpuOfAll().all - nodes) / times.length)}` : "";
    console.log(
      `${shape} ${title}: ${seen}; CPU a call: server ${ms((cpu() - server) / times.length)}${ofNodes}; ${load}`,
    );
    await visitors.stop();
  }
}

async function field() {
  const [owner, gateway] = await Promise.all([{ serves: true }, { port: FIRST_PORT }].map(startServer));
  const visitors = await startVisitors("kvorum", FIRST_PORT, "field", 1, 1);
  const size = await visitors.ask("fill", unlessSmoke(10_000, 100));
  const votes = unlessSmoke(100, 2);
  await visitors.ask("vote", votes);
  const cpu = gateway.cpu();
  const bytes = await visitors.ask("vote", votes);
  const cost = `frames of at most ${bytes} bytes with the result, ${ms((gateway.cpu() - cpu) / votes)} of CPU`;
  console.log(`one field of a view of ${whole(size)} bytes: ${cost}`);
  await stop(visitors, gateway, owner);
}

async function rights() {
  const builds = [...(flags.against === undefined ? [] : [flags.against]), undefined];
  /** @type {Awaited<ReturnType<typeof measureRights>>[][]} */
  const results = builds.map(() => []);
  for (let round = 0; round < flags.rounds; round++)
    for (const at of round % 2 === 0 ? builds.keys() : [...builds.keys()].reverse())
      results[at].push(await measureRights(builds[at]));
  const rows = results.map((rounds, at) => [
    builds[at] ?? "this build",
    spread(rounds.map(({ rate }) => rate)),
    spread(rounds.map(({ rate }, round) => (100 * rate) / results[0][round].rate)),
    spread(rounds.map(({ cpu }) => cpu)),
    spread(rounds.map(({ calls }) => calls)),
    spread(rounds.map(({ questions }) => questions)),
  ]);
  const titles = ["updates/s", "% of the first", "gateway's CPU an update, µs", "changes/s", "allow/s"];
  console.log(markdown(["build", ...titles], rows));
}

/** @param {string | undefined} dist */
async function measureRights(dist) {
  const options = { kind: "served", asksTeam: true, ...(dist && { build: pathToFileURL(`${dist}/`).href }) };
  const owner = await startServer({ ...options, serves: true });
  const gateway = await startServer({ ...options, port: FIRST_PORT });
  const viewers = launch("visitors.mjs");
  await viewers.ask("route", FIRST_PORT);
  await viewers.ask("watch", flags.viewers);
  await owner.ask("keepBusy", flags.seconds / 2);
  const count = async () => [
    await viewers.ask("updates"),
    await gateway.ask("questions"),
    gateway.cpu(),
    now(),
  ];
  const before = await count();
  const calls = await owner.ask("keepBusy", flags.seconds);
  const [updates, questions, cpu, time] = (await count()).map((value, at) => value - before[at]);
  await stop(viewers, gateway);
  await owner.ask("drain");
  await owner.stop();
  const seconds = time / 1e6;
  return {
    rate: updates / seconds,
    cpu: cpu / updates,
    calls: calls / seconds,
    questions: questions / seconds,
  };
}

async function kills() {
  const [owner, first, second] = await startServers();
  const visitors = await startVisitors("kvorum", FIRST_PORT, "kills", 10, 3);
  await visitors.ask("play", unlessSmoke(1, 0.1), 10);
  const nextOwner = await startServer({ serves: true });
  await visitors.ask("route", SECOND_PORT);
  const leader = await leadingNode();
  /** @type {Record<string, () => Promise<unknown>>} */
  const victims = {
    "a gateway": () => first.kill(),
    ...(flags.kind === "served" && { "an owner": () => owner.kill() }),
    "the leading node": () => cluster.stopNode(leader, "SIGKILL"),
  };
  for (const [victim, kill] of Object.entries(victims)) {
    const [times] = await Promise.all([
      visitors.ask("play", unlessSmoke(3, 0.3), 10),
      sleep(unlessSmoke(500, 100)).then(kill),
    ]);
    console.log(
      `kill -9 of ${victim}: each of ${times.length} calls seen once, within ${ms(Math.max(...times))}`,
    );
  }
  await stop(visitors, second, nextOwner);
  await owner.kill();
  cluster.startNode(leader);
  await cluster.untilReady(leader);
}

async function deploys() {
  /** @param {number} port */
  const start = async (port) => ({ port, remote: await startServer({ serves: true, port }) });
  const servers = [await start(FIRST_PORT), await start(SECOND_PORT)];
  let freePort = SECOND_PORT + 1;
  const visitors = await startVisitors("kvorum", FIRST_PORT, "deploys", unlessSmoke(100, 2), 1);
  await visitors.ask("play", unlessSmoke(5, 0.1), WARM_UP_FACTOR);
  /** @type {{ title: string, leave?: "drain" | "kill", isLate?: boolean, waits: number[] }[]} */
  const events = [
    { title: "no server leaves", waits: [] },
    { title: "a server drains", leave: "drain", waits: [] },
    { title: "it drains, and the balancer still chooses it", leave: "drain", isLate: true, waits: [] },
    { title: "`kill -9`", leave: "kill", waits: [] },
  ];
  for (let round = 0; round < flags.rounds; round++)
    for (const { leave, isLate, waits } of events) {
      if (leave) servers.push(await start(freePort));
      // Its start would otherwise compete for the cores.
      await sleep(unlessSmoke(500, 0));
      await visitors.ask("route", ...servers.slice(isLate ? 0 : -2).map(({ port }) => port));
      const played = visitors.ask("play", unlessSmoke(2, 0.3), 2);
      await sleep(unlessSmoke(500, 50));
      for (const { remote, port } of servers.splice(0, leave ? 1 : 0)) {
        if (leave === "drain") await remote.ask("drain");
        await remote.kill();
        freePort = port;
      }
      waits.push(Math.max(...(await played)) / 1000);
    }
  const rows = events.map(({ title, waits }) => [title, spread(waits)]);
  console.log(markdown(["event", "longest wait of a call, ms"], rows));
  await stop(visitors, ...servers.map(({ remote }) => remote));
}

async function leadingNode() {
  /** @param {NodeStatus} status */
  const leads = ({ replicas }) =>
    replicas.some(({ keyspace, role }) => keyspace === "rooms" && role === "leader");
  return cluster.nodes[(await cluster.statuses()).findIndex(leads)];
}

await cluster.start();
for (const name of chosen) await PARTS[name]();
await cluster.stop();
