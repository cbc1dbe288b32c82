/**
 * The longest turn of a node's event loop for commands with many elements. While it lasts nobody else is served, and
 * from some 0.5 s on a leader may lose its lease.
 *
 *   npm run build && node bench/turns.mjs [--elements 100000] [--nodes 1] [--replication raft] [--only SMEMBERS,…] [--port 17610]
 *
 * Collections are read cold, after they have been flushed to the store, and written by one command. Of several nodes
 * one is asked that does not lead the shard, so that everything is forwarded.
 *
 * `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { once } from "node:events";
import { createConnection } from "node:net";
import { fileURLToPath } from "node:url";
import { Redis } from "ioredis";
import { Cluster, sleep } from "./lib/cluster.mjs";
import { readFlags, replicationOf } from "./lib/flags.mjs";
import { present } from "./lib/present.mjs";
import { unlessSmoke } from "./lib/smoke.mjs";

/** @import { NodeStatus } from "../dist/api/status.js" */

/** @typedef {[name: string, ...args: (string | ((client: Redis, at: number) => Promise<unknown>))[]]} Command */

const flags = readFlags({ elements: 100_000, nodes: 1, replication: "raft", only: undefined, port: 17610 });
const COUNT = flags.elements;
const only = flags.only?.toUpperCase().split(",");
const meter = fileURLToPath(new URL("lib/turn-meter.mjs", import.meta.url));
const cluster = new Cluster({
  nodes: flags.nodes,
  port: flags.port,
  nodeFlags: ["--import", meter],
  ipc: true,
});
await cluster.start();
await cluster.createKeyspace({ name: "k", replication: replicationOf(flags.replication), shards: 1 });

const longest = async () => {
  const answers = cluster.nodes.map((node) => once(present(node.process), "message"));
  for (const node of cluster.nodes) present(node.process).send("longest");
  return (await Promise.all(answers)).map(([milliseconds]) => milliseconds);
};

/** One that does not lead the keyspace's shard, if there is one. */
async function chosen() {
  const states = await cluster.statuses();
  /** @param {NodeStatus} state */
  const leads = (state) => state.replicas.some(({ keyspace, role }) => keyspace === "k" && role === "leader");
  const follower = states.findIndex((state) => !leads(state));
  return Math.max(0, follower);
}

const clients = cluster.ports.map((port) => {
  const client = new Redis(port, { retryStrategy: () => 100, maxRetriesPerRequest: null });
  client.on("error", () => undefined);
  return client;
});

const members = Array.from({ length: COUNT }, (_, i) => `member:${i}`);
const pairs = members.flatMap((member) => [member, "v"]);
const keys = members.map((_, i) => `k:${i}`);
const keyPairs = keys.flatMap((key) => [key, "v"]);

/**
 * As many commands in one write, and nothing but their replies counted: the client takes no time that matters.
 * @type {(at: number, command: (key: string) => string, reply: string) => Promise<unknown>}
 */
async function pipeline(at, command, reply) {
  const socket = createConnection(cluster.ports[at], "127.0.0.1");
  let left = COUNT * reply.length;
  const done = new Promise((resolve, reject) => {
    socket.on("data", (chunk) => (left -= chunk.length) <= 0 && resolve(COUNT));
    socket.on("close", () => reject(new Error("closed")));
  });
  socket.write(keys.map(command).join(""));
  return done.finally(() => socket.destroy());
}

/** @param {string[]} words */
const bulks = (...words) =>
  `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`;

/** @param {Redis} client */
async function transaction(client) {
  const transaction = client.multi();
  for (const key of keys) transaction.set(key, "v");
  return transaction.exec();
}

/** @type {Command[]} */
const COMMANDS = [
  ["SADD", "k:s", ...members],
  ["SADD", "k:r", ...members],
  ["HSET", "k:h", ...pairs],
  ["MSET", ...keyPairs],
  ["SMEMBERS", "k:s"],
  ["SMISMEMBER", "k:s", ...members],
  ["SINTER", "k:s", "k:r"],
  ["SUNION", "k:s", "k:r"],
  ["SDIFF", "k:s", "k:r"],
  ["SINTERCARD", "2", "k:s", "k:r"],
  ["SUNIONSTORE", "k:u", "k:s", "k:r"],
  ["SRANDMEMBER", "k:s", String(COUNT)],
  ["SPOP", "k:u", String(COUNT / 2)],
  ["SSCAN", "k:s", "0", "COUNT", String(COUNT)],
  ["HGETALL", "k:h"],
  ["HKEYS", "k:h"],
  ["HMGET", "k:h", ...members],
  ["HRANDFIELD", "k:h", String(COUNT), "WITHVALUES"],
  ["HSCAN", "k:h", "0", "COUNT", String(COUNT)],
  ["MGET", ...keys],
  ["EXISTS", ...keys],
  ["KEYS", "k:*"],
  ["SCAN", "0", "COUNT", String(COUNT)],
  ["COPY", "k:s", "k:c"],
  ["SREM", "k:r", ...members],
  ["HDEL", "k:h", ...members],
  ["DEL", "k:s"],
  ["DEL", ...keys],
  ["EXEC", transaction],
  ["SET …", (_, at) => pipeline(at, (key) => bulks("SET", key, "v"), "+OK\r\n")],
  ["GET …", (_, at) => pipeline(at, (key) => bulks("GET", key), "$1\r\nv\r\n"), keys[0]],
  ["FLUSHALL"],
];

/** They write what others read. */
const WRITERS = new Set(["SADD", "HSET", "MSET", "SUNIONSTORE"]);
/** @param {Command} command */
const firstKeys = (command) => command.slice(1, 5).filter((word) => String(word).startsWith("k:"));
/** @param {Command} command */
const isChosen = ([name]) => only === undefined || only.includes(name);
/** @param {Command} command */
const isNeeded = (command) =>
  isChosen(command) ||
  (WRITERS.has(command[0]) &&
    COMMANDS.some((other) => isChosen(other) && firstKeys(other).some((key) => command.includes(key))));

const rows = [];
for (const command of COMMANDS.filter(isNeeded)) {
  const [name, ...args] = command;
  // What was written reaches the store, and reading it costs what it costs later.
  await sleep(unlessSmoke(1500, 0));
  const at = await chosen();
  await longest();
  const begun = performance.now();
  const [how] = args;
  const work =
    typeof how === "function" ? how(clients[at], at) : clients[at].call(name, /** @type {string[]} */ (args));
  const reply = await work.catch((error) => error);
  const took = performance.now() - begun;
  const turns = (await longest()).map(Math.round);
  if (!isChosen(command)) continue;
  const [asked] = turns.splice(at, 1);
  rows.push({
    command: name,
    "longest turn (ms)": asked,
    ...(turns.length > 0 ? { "of other nodes": Math.max(...turns) } : {}),
    "whole (ms)": Math.round(took),
    answer: reply instanceof Error ? reply.message.slice(0, 60) : Array.isArray(reply) ? reply.length : reply,
  });
}
console.log(`${COUNT} elements, ${flags.replication}, nodes: ${flags.nodes}`);
console.table(rows);
for (const client of clients) client.disconnect();
await cluster.stop();
