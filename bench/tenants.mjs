/**
 * What one user's flood does to the latency of another, with limits on the first and without.
 *
 *   npm run build && node bench/tenants.mjs [--floods writes,http,…] [--nodes 1] [--seconds 1] [--rounds 3] [--port 8500]
 *     [--connections 50] [--requests 1000] [--bytes 1048576] [--limits on|off]
 *
 * The quiet user alternates SET and GET at the same node, one at a time with a millisecond between them. The flood
 * comes from another process, and is measured once it has run for a moment. Each round starts without a flood.
 *
 * `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { fork } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { atExit } from "./lib/cleanup.mjs";
import { Cluster, sleep } from "./lib/cluster.mjs";
import { readFlags } from "./lib/flags.mjs";
import { present } from "./lib/present.mjs";
import { unlessSmoke } from "./lib/smoke.mjs";
import { median } from "./lib/statistics.mjs";
import { table } from "./lib/table.mjs";

/** @import { Socket } from "node:net" */

const flags = readFlags({
  floods: "writes,connections,large-writes,large-reads,http,typed",
  nodes: 1,
  seconds: 1,
  rounds: 3,
  port: 8500,
  connections: 50,
  requests: 1000,
  bytes: 1 << 20,
  limits: "on",
});
const PASSWORD = "forabenchmark";
const ONSET_MS = unlessSmoke(250, 0);
const WARM_UP_REQUESTS = unlessSmoke(3000, 10);
const LIMITS = {
  connections: flags.connections,
  requestsPerSecond: flags.requests,
  bytesPerSecond: flags.bytes,
};

const cluster = new Cluster({ nodes: flags.nodes, port: flags.port, flags: ["--insecure"] });
const [node] = cluster.nodes;

const authorization = `Basic ${btoa(`root:${PASSWORD}`)}`;

/** @param {object} user */
async function putUser(user) {
  const response = await fetch(`http://127.0.0.1:${node.http}/v1/admin`, {
    method: "POST",
    headers: { "content-type": "application/json", authorization },
    body: JSON.stringify({ type: "user-put", ...user }),
  });
  if (!response.ok) throw new Error(await response.text());
}

/** @type {(socket: Socket, line: string) => Promise<void>} */
async function ask(socket, line) {
  socket.write(`${line}\r\n`);
  const reply = String(await once(socket, "data"));
  if (reply.startsWith("-")) throw new Error(reply);
}

/** @type {(socket: Socket, i: number) => Promise<void>} */
const request = (socket, i) => ask(socket, i % 2 === 0 ? `SET quiet:${i % 100} ${i}` : "GET quiet:0");

/** @param {Socket} socket */
async function latencies(socket) {
  const times = [];
  for (const until = performance.now() + flags.seconds * 1000; performance.now() < until; await sleep(1)) {
    const from = performance.now();
    await request(socket, times.length);
    times.push(performance.now() - from);
  }
  return times;
}

/** @type {(times: number[], share: number) => number} */
const quantile = (times, share) => times.toSorted((a, b) => a - b)[Math.floor(times.length * share)];

await cluster.start();
const flooder = fork(
  new URL("lib/flooder.mjs", import.meta.url),
  [node.resp, node.http, PASSWORD].map(String),
);
atExit(() => flooder.kill());
flooder.on("exit", (code) => code && process.exit(code));
const started = once(flooder, "message");
/** @type {(name: string) => Promise<number[]>} */
const flood = (name) => {
  flooder.send(name);
  return once(flooder, "message");
};

/** What the node handled later would count against the limits of the next flood, whose login could time out. */
async function untilFloodIsOver() {
  // This connection is accepted after all those of the flood.
  await flood("prepare");
  for (; ; await sleep(10)) {
    const metrics = await fetch(`http://127.0.0.1:${node.http}/metrics`, { headers: { authorization } });
    if (!/^kvorum_user_connections\{.*"loud".*\} [1-9]/m.test(await metrics.text())) return;
  }
}

try {
  for (const name of ["quiet", "loud"]) await cluster.createKeyspace({ name, shards: 1 });
  await putUser({ name: "root", password: PASSWORD, grants: [{ keyspace: "*", role: "admin" }] });
  for (const name of ["quiet", "loud"])
    await putUser({ name, password: PASSWORD, grants: [{ keyspace: name, role: "write" }] });
  await started;
  await flood("prepare");
  if (flags.limits === "on") await putUser({ name: "loud", limits: LIMITS });
  const socket = connect({ host: "127.0.0.1", port: node.resp, noDelay: true });
  await ask(socket, `AUTH quiet "${PASSWORD}"`);
  for (let i = 0; i < WARM_UP_REQUESTS; i++) await request(socket, i);
  /** @type {Map<string, { times: number[], answered: number }[]>} */
  const results = new Map(["none", ...flags.floods.split(",")].map((name) => [name, []]));
  for (let round = 0; round < flags.rounds; round++) {
    for (const [name, rounds] of results) {
      await flood(name);
      await sleep(ONSET_MS);
      await flood("count");
      const times = await latencies(socket);
      const [answered] = await flood("count");
      rounds.push({ times, answered });
      await flood("stop");
      if (flags.limits !== "on") continue;
      // Lets the node finish what it has read of this flood, and forgives the debt.
      await putUser({ name: "loud", limits: {} });
      await untilFloodIsOver();
      await putUser({ name: "loud", limits: LIMITS });
    }
  }
  socket.destroy();
  /** @type {(name: string, share: number) => number[]} */
  const of = (name, share) => present(results.get(name)).map(({ times }) => quantile(times, share));
  const rows = [...results].map(([name, rounds]) => [
    name,
    (median(rounds.map(({ answered }) => answered)) / flags.seconds).toFixed(0),
    median(of(name, 0.5)).toFixed(2),
    median(of(name, 0.99)).toFixed(2),
    `${Math.min(...of(name, 0.99)).toFixed(2)}–${Math.max(...of(name, 0.99)).toFixed(2)}`,
    (median(of(name, 0.99)) / median(of("none", 0.99))).toFixed(1),
  ]);
  console.log(
    table(["flood", "its replies/s", "other user: p50 ms", "p99 ms", "range", "times usual"], rows),
  );
} finally {
  flooder.kill();
  await cluster.stop();
}
