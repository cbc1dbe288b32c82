/** The year's users, and a fixed set of keys that are overwritten in turn. Remembers what the cluster must hold. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { Redis } from "ioredis";
import { tasks } from "../year/probe.testkit.mjs";
import { CHURN, db } from "../year/users.testkit.mjs";

const KEYS = 5000;
const VALUE_BYTES = 2048;
/** Enough to fill a node's log and its caches in the first half hour. */
const KEYS_PER_ROUND = 100;

// A write that was sent again could overtake a later one.
const options = { autoResendUnfulfilledCommands: false, commandTimeout: 30_000, enableAutoPipelining: true };
const redis = new Redis(process.argv[2].split(",")[0], options);
const valueOf = (write) =>
  createHash("shake256", { outputLength: VALUE_BYTES }).update(String(write)).digest();
/** For each key, the writes that it may hold: the last acknowledged one, and those that failed since. */
const possible = Array.from({ length: KEYS }, () => []);
let writes = 0;

async function overwrite() {
  const write = writes++;
  const key = write % KEYS;
  possible[key].push(write);
  await redis.set(`steady:${key}`, valueOf(write));
  possible[key] = possible[key].filter((other) => other >= write);
}

async function assertKey(key) {
  const value = await redis.getBuffer(`steady:${key}`);
  assert(
    possible[key].some((write) => value?.equals(valueOf(write))),
    `steady:${key} has a wrong value`,
  );
}

CHURN.overwrite = () => Promise.all(Array.from({ length: KEYS_PER_ROUND }, overwrite));
delete CHURN.proxy;

tasks.fill = async () => {
  for (let round = 0; round < KEYS / KEYS_PER_ROUND; round++) await CHURN.overwrite();
};

/** Throws unless every key holds its last write. Returns the counts that the load has raised. */
tasks.check = async () => {
  await Promise.all(Array.from(possible.keys(), assertKey));
  const board = await db.boards.open("all");
  return {
    client: await db.hits.get("all"),
    counter: await db.hits.get("keyed"),
    "page polling": await board.call.vote(0),
    deploy: await tasks.votes("lunch"),
  };
};
