/** The year's load and deploys. Every name is used once, and what was stored under it is deleted or expires. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { Redis } from "ioredis";
import { gateway } from "kvorum/gateway";
import { connectPage } from "kvorum/page";
import { WebSocket } from "ws";
import { allow, authenticate, keyspaces, open, pollsOf, release, timeout } from "./keyspaces.testkit.mjs";
import { tasks } from "./probe.testkit.mjs";

globalThis.WebSocket ??= WebSocket;
/** Each argument may list several addresses, of which every use picks one. */
const [redisUrl, site, proxy] = process.argv.slice(2).map((list) => {
  const urls = list.split(",");
  let uses = 0;
  return () => urls[uses++ % urls.length];
});
/** It sets a timer for the end of the year, and `db` calls with it until then. The very first is never pruned. */
const EARLY_RELEASE = "deploy-6";
export const db = await open({ ...keyspaces, ...pollsOf(EARLY_RELEASE) });
const visit = (token, options) => connectPage(`${site()}/kvorum`, { token, release, timeout, ...options });
const resident = visit("resident").rooms.get("lobby", "latest");
resident.subscribe(() => undefined);

async function browse(name, options) {
  const page = visit(name, options);
  const room = page.rooms.get("lobby", "latest");
  room.subscribe(() => undefined);
  try {
    await Promise.all([room.read(), room.call.post(name), page.boards.get("all").call.vote(1)]);
    for await (const word of room.call.greet()) assert.equal(word, "hello");
  } finally {
    page.close();
  }
}

export const CHURN = {
  async redis(name) {
    const redis = new Redis(redisUrl(), { connectionName: name });
    try {
      // The store frees a collection of this size by its range, and not record by record.
      await redis.hset(name, Array.from({ length: 100 }, (_, field) => [field, name]).flat());
      await redis.set(`${name}-large`, randomBytes(8192), "PX", 100);
      await Promise.all([redis.watch(name), redis.pexpire(name, 100)]);
      await redis.subscribe(name);
    } finally {
      redis.disconnect();
    }
  },
  async client(name) {
    const client = await open(keyspaces);
    try {
      await Promise.all([client.hits.increment("all"), client.rooms.get("lobby").call.post(name)]);
    } finally {
      await client.close();
    }
  },
  async copy(name) {
    const copy = await db.boards.open(name);
    await copy.call.vote(1).finally(() => copy.close());
    await db.boards.delete(name);
  },
  async gossip(name) {
    await db.seen.set(name, 1);
    await db.seen.delete(name);
    await db.seen.set(`${name}-brief`, 1, { expiresIn: 100 });
  },
  page: browse,
  polling: (name) => browse(name, { transport: "http" }),
  resident: (name) => resident.call.post(name),
  proxy: async (name) => assert.equal(await (await fetch(`${proxy()}/${name}`)).text(), "well"),
  job: (name) => db.jobs.enqueue({ name }, { id: name, group: name, keep: 100 }),
  lock: async (name) => (await db.locks.acquire(name)).release(),
  object: (name) => db.carts.get(name, { idempotencyKey: name }).call.add(name),
  counter: (name) => db.hits.increment("keyed", 1, { idempotencyKey: name }),
};

let names = 0;
tasks.kinds = () => Object.keys(CHURN);
tasks.churn = async (kind) => void (await CHURN[kind](`${kind}-${++names}`));

let deploys = 0;
let running = null;

tasks.deploy = async (timerDelayMs) => {
  const name = `deploy-${++deploys}`;
  const client = await open(pollsOf(name));
  const server = await client.polls.serve();
  const app = gateway(client, {
    authenticate,
    release: name,
    objects: { polls: { allow, expose: ["vote"] } },
  });
  await app.as({ id: name }).polls.get("lunch").call.vote(1);
  if (name === EARLY_RELEASE) await db.polls.get("late").call.voteLater(timerDelayMs);
  const former = running;
  running = { client, server, app };
  await former?.app.drain();
  await former?.server.drain();
  await former?.client.close();
};
tasks.votes = (poll) => db.polls.get(poll).call.vote(0);
console.log("started");
