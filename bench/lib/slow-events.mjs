/** The events of `failover.mjs --slow`. Each gets a new cluster, since a node remembers that it has been slow. */
import { Redis } from "ioredis";
import { Cluster, sleep } from "./cluster.mjs";
import { chosenNames } from "./flags.mjs";
import { PEERS, requirePeers, versionOf } from "./peers.mjs";
import { present } from "./present.mjs";
import { Processes } from "./processes.mjs";
import { unlessSmoke } from "./smoke.mjs";
import { figure, markdown } from "./table.mjs";

/**
 * @import { ChildProcess } from "node:child_process"
 * @import { Replication } from "../../dist/core/replication/replications.js"
 * @typedef {() => Promise<unknown>} Write
 * @typedef {object} Store
 * @property {ChildProcess[]} processes
 * @property {() => Promise<boolean>} lead Whether `LEADER` leads everything. If not, asks for that.
 * @property {(node: number) => Write[]} writesAt One for each of the store's columns.
 * @property {() => Promise<void>} stop
 * @typedef {(store: Store) => Promise<string[]>} Event
 */

const NODES = [0, 1, 2];
const [LEADER, FOLLOWER] = NODES;
const PACE_MS = 50;
const GRACE_MS = unlessSmoke(6000, 200);
const MEASURED_MS = unlessSmoke(4000, 500);
const WARM_UP_WRITES = unlessSmoke(100, 1);
const LIMIT_MS = 30_000;

/** @type {(what: string, holds: () => Promise<boolean>) => Promise<void>} */
async function until(what, holds) {
  let cause;
  for (const end = performance.now() + LIMIT_MS; performance.now() < end; await sleep(100))
    if (await holds().catch((error) => void (cause = error))) return;
  throw new Error(`waited in vain for ${what}`, { cause });
}

/** @type {(port: number, protocols: Replication[]) => Promise<Store>} */
async function startKvorum(port, protocols) {
  const nodeFlags = ["--import", new URL("slow-log.mjs", import.meta.url).href];
  const cluster = new Cluster({ nodes: NODES.length, port, nodeFlags, ipc: true });
  await cluster.start();
  for (const name of protocols)
    await cluster.createKeyspace({ name, replication: name, shards: 1, replicas: 3 });
  await cluster.untilAllReady();
  /** @type {Redis[]} */
  const clients = [];
  return {
    processes: cluster.nodes.map((node) => present(node.process)),
    async lead() {
      const { name, replicas } = await cluster.status(cluster.nodes[LEADER]);
      const others = replicas.filter(({ role }) => role !== "leader" && role !== "holder");
      for (const { group } of others) await cluster.admin({ type: "transfer-leader", group, to: name });
      return others.length === 0;
    },
    writesAt: (node) =>
      protocols.map((name) => {
        // On a shared connection, one protocol's replies would wait for another's.
        const client = new Redis(cluster.ports[node], "127.0.0.1", { retryStrategy: () => null });
        clients.push(client);
        return () => client.set(`${name}:${node}`, "x");
      }),
    async stop() {
      for (const client of clients) client.disconnect();
      await Promise.all(cluster.nodes.map((node) => cluster.stopNode(node, "SIGKILL")));
      await cluster.stop();
    },
  };
}

/** @type {(port: number) => Store} */
function startEtcd(port) {
  const processes = new Processes();
  processes.start((directory) => PEERS["etcd"].commands(directory, port));
  /** @type {(node: number, path: string, body?: object) => Promise<{ leader: string, header: { member_id: string } }>} */
  const post = async (node, path, body = {}) => {
    const url = `http://127.0.0.1:${PEERS["etcd"].clientPorts(port)[node]}/v3/${path}`;
    const response = await fetch(url, { method: "POST", body: JSON.stringify(body) });
    const text = await response.text();
    if (!response.ok) throw new Error(`etcd: ${text}`);
    return JSON.parse(text);
  };
  return {
    processes: processes.children,
    async lead() {
      const statuses = await Promise.all(NODES.map((node) => post(node, "maintenance/status")));
      const at = statuses.findIndex(({ leader, header }) => leader === header.member_id);
      const targetID = statuses[LEADER].header.member_id;
      if (at > LEADER) await post(at, "maintenance/transfer-leadership", { targetID });
      return at === LEADER;
    },
    writesAt: (node) => [() => post(node, "kv/put", { key: btoa(String(node)), value: btoa("x") })],
    stop() {
      for (const child of processes.children) child.kill("SIGKILL");
      return processes.stop();
    },
  };
}

/**
 * Writes through all nodes but the victim until `during` ends, and gives it each column's times of acknowledgements.
 * A writer skips its turns while it has `maxOpen` writes open.
 * @type {(store: Store, victim: number, maxOpen: number, during: (acks: number[][]) => Promise<string[]>) =>
 *   Promise<string[]>}
 */
async function whileWriting(store, victim, maxOpen, during) {
  await until("the leaderships", store.lead);
  const writes = NODES.filter((node) => node !== victim).map(store.writesAt);
  for (let i = 0; i < WARM_UP_WRITES; i++) await Promise.all(writes.flat().map((write) => write()));
  const acks = writes[0].map(() => /** @type {number[]} */ ([]));
  const run = { on: true };
  const writers = writes.flat().map(async (write, at) => {
    let open = 0;
    for (let due = performance.now(); run.on; await sleep(Math.max(0, due - performance.now()))) {
      due += PACE_MS;
      if (open >= maxOpen) continue;
      open++;
      void write()
        .then(() => acks[at % acks.length].push(performance.now()))
        // A failed write shows as a missing acknowledgement.
        .catch(() => undefined)
        .finally(() => open--);
    }
  });
  await until("the leaderships", store.lead);
  const cells = await during(acks);
  run.on = false;
  await Promise.all(writers);
  return cells;
}

/** @type {(child: ChildProcess, stopped: number, running: number, lasts?: number) => Promise<void>} */
async function stall(child, stopped, running, lasts = GRACE_MS + MEASURED_MS) {
  for (const end = performance.now() + lasts; performance.now() < end; await sleep(running)) {
    child.kill("SIGSTOP");
    await sleep(stopped);
    child.kill("SIGCONT");
  }
}

/** @type {(victim: number, slowDown: (child: ChildProcess) => unknown) => Event} */
const shareServed = (victim, slowDown) => (store) =>
  whileWriting(store, victim, 1, async (acks) => {
    const from = performance.now() + GRACE_MS;
    await Promise.all([slowDown(store.processes[victim]), sleep(GRACE_MS + MEASURED_MS)]);
    const turns = ((NODES.length - 1) * MEASURED_MS) / PACE_MS;
    return acks.map((times) => {
      const served = times.filter((time) => time >= from && time < from + MEASURED_MS).length;
      return `${Math.min(100, Math.round((100 * served) / turns))}%`;
    });
  });

/**
 * These writers do not wait for answers, or a write that is lost with the leader would count for its whole timeout.
 * @type {(signal: NodeJS.Signals) => Event}
 */
const pauseAfterStall = (signal) => (store) =>
  whileWriting(store, LEADER, Infinity, async (acks) => {
    await stall(store.processes[FOLLOWER], 150, 300, GRACE_MS / 2);
    await stall(store.processes[FOLLOWER], 800, 1300, 800);
    await until("the leaderships", store.lead);
    const leader = store.processes[LEADER];
    const from = performance.now();
    leader.kill(signal);
    await until("the leader's exit", async () => (leader.exitCode ?? leader.signalCode) !== null);
    const end = performance.now() + MEASURED_MS / 2;
    await until("writes", async () => acks.every((times) => present(times.at(-1)) > end));
    return acks.map((times) => `${figure(longestPause(times, from))} ms`);
  });

/**
 * Milliseconds. Answers that were on their way at the kill still come, so the first one says nothing.
 * @type {(times: number[], from: number) => number}
 */
export function longestPause(times, from) {
  const after = times.filter((time) => time > from);
  return Math.round(Math.max(...after.map((time, i) => time - (i === 0 ? from : after[i - 1]))));
}

/** @type {Record<string, Event>} */
const EVENTS = {
  "the leader has a tenth of its CPU": shareServed(LEADER, (child) => stall(child, 90, 10)),
  "a follower has a tenth of its CPU": shareServed(FOLLOWER, (child) => stall(child, 90, 10)),
  "the leader stalls for 450 ms in 500": shareServed(LEADER, (child) => stall(child, 450, 50)),
  "a follower stalls for 450 ms in 500": shareServed(FOLLOWER, (child) => stall(child, 450, 50)),
  "the leader's disk takes 100 ms": shareServed(LEADER, (child) => child.send({ logDelay: 100 })),
  "a follower's disk takes 100 ms": shareServed(FOLLOWER, (child) => child.send({ logDelay: 100 })),
  "`kill -9` of the leader after a follower's stall": pauseAfterStall("SIGKILL"),
  "SIGTERM to the leader after a follower's stall": pauseAfterStall("SIGTERM"),
};

/** @type {(protocols: Replication[], flags: { port: number, only: string }) => Promise<string>} */
export async function slowEventsTable(protocols, { port, only }) {
  requirePeers(["etcd"]);
  const rows = [];
  for (const name of chosenNames(Object.keys(EVENTS), only)) {
    const measure = (/** @type {Store} */ store) => EVENTS[name](store).finally(store.stop);
    const own = await measure(await startKvorum(port, protocols));
    // The delay of the disk is injected into Node.js.
    const etcd = name.includes("disk") ? [""] : await measure(startEtcd(port + 40));
    rows.push([name, ...own, ...etcd]);
    console.error(`${name}: ${[...own, ...etcd].join(" ")}`);
  }
  return markdown(["event", ...protocols.map((name) => `\`${name}\``), `etcd ${versionOf("etcd")}`], rows);
}
