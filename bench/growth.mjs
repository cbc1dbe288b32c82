/**
 * A cluster that starts with one shard, and grows and shrinks while a typed client writes to random keys.
 *
 *   npm run build && node bench/growth.mjs [--keys 1000000] [--steps nodes=3,shards=8,nodes=5,nodes=3,shards=2]
 *     [--nodes 1] [--replication raft] [--callers 16] [--seconds 3] [--port 25300]
 *
 * A step lasts from the command, or the start of the new nodes, until nothing moves any more. The usual rate is the
 * lower one of the `--seconds` before and after it. "moved" and "least" count copies of the keyspace: 1.00 is every
 * key once. At the end every key is read back. The exit code is 1 if a write was lost or a call failed.
 */
import { Redis } from "ioredis";
import { shardOfKey } from "../dist/core/placement/layout.js";
import { connect, KvorumError, register } from "../dist/entries/client.js";
import { Cluster, sleep } from "./lib/cluster.mjs";
import { readFlags, replicationOf } from "./lib/flags.mjs";
import { present } from "./lib/present.mjs";
import { mib, table, times, whole } from "./lib/table.mjs";

/**
 * @import { KeyspaceInfo } from "../dist/api/keyspaces.js"
 * @import { NodeStatus } from "../dist/api/status.js"
 * @import { Cell } from "./lib/table.mjs"
 */

const flags = readFlags({
  keys: 1_000_000,
  steps: "nodes=3,shards=8,nodes=5,nodes=3,shards=2",
  nodes: 1,
  replication: "raft",
  callers: 16,
  seconds: 3,
  port: 25300,
});
const NAME = "grown";
const BATCH = 1000;
const FILLERS = 3;
const POLL_MS = 100;
const STEP_LIMIT_MS = 1_800_000;
/** How many keys are followed from shard to shard. */
const SAMPLE = Math.min(flags.keys, 100_000);
const STEPS = flags.steps.split(",").map((step) => {
  const [, what, count] = /^(nodes|shards)=([1-9]\d*)$/.exec(step) ?? [];
  if (what === undefined) throw new Error(`--steps: "${step}" is neither nodes=N nor shards=N`);
  return { what, count: Number(count) };
});
if (flags.keys < flags.callers) throw new Error("--keys: each caller needs a key of its own");

/**
 * 100 bytes as JSON.
 * @param {number} version
 */
const valueOf = (version) => String(version).padStart(98, "0");
/** @param {number} key */
const storedKey = (key) => `${NAME}:${key}`;
/** @param {number} first */
const keysFrom = (first) => Array.from({ length: Math.min(BATCH, flags.keys - first) }, (_, i) => first + i);

/** Each caller has keys of its own, so the last acknowledged version of every key is known. */
class Load {
  /**
   * By error code.
   * @type {Map<string, number>}
   */
  errors = new Map();
  #acknowledged = new Uint32Array(flags.keys);
  /**
   * The keys of failed writes, each with the versions that it may have as well.
   * @type {Map<number, number[]>}
   */
  #unsure = new Map();
  #version = 0;
  #window = { writes: 0, errors: 0, longest: 0 };
  #isRunning = true;
  #callers;

  /** @param {typeof db.grown} keyspace */
  constructor(keyspace) {
    this.#callers = Array.from({ length: flags.callers }, (_, caller) => this.#write(keyspace, caller));
  }

  /** @type {(keyspace: typeof db.grown, caller: number) => Promise<void>} */
  async #write(keyspace, caller) {
    const own = Math.floor(flags.keys / flags.callers);
    while (this.#isRunning) {
      const key = caller * own + Math.floor(Math.random() * own);
      const version = ++this.#version;
      const began = performance.now();
      try {
        await keyspace.set(String(key), valueOf(version));
        this.#acknowledged[key] = version;
        this.#window.writes++;
      } catch (error) {
        const code = error instanceof KvorumError ? error.code : String(error);
        this.errors.set(code, (this.errors.get(code) ?? 0) + 1);
        this.#unsure.set(key, [...(this.#unsure.get(key) ?? []), version]);
        this.#window.errors++;
        await sleep(10);
      }
      this.#window.longest = Math.max(this.#window.longest, performance.now() - began);
    }
  }

  /**
   * What the callers saw until `work` was done.
   * @param {Promise<unknown>} work
   */
  async during(work) {
    const window = (this.#window = { writes: 0, errors: 0, longest: 0 });
    const began = performance.now();
    await work;
    const seconds = (performance.now() - began) / 1000;
    return { ...window, seconds, rate: window.writes / seconds };
  }

  async stop() {
    this.#isRunning = false;
    await Promise.all(this.#callers);
  }

  /**
   * Whether the key may have this stored value.
   * @type {(key: number, stored: string | null) => boolean}
   */
  allows(key, stored) {
    const versions = [this.#acknowledged[key], ...(this.#unsure.get(key) ?? [])];
    return versions.some((version) => JSON.stringify(valueOf(version)) === stored);
  }
}

// A removed node never returns, so each node that joins has a number of its own.
const joining = STEPS.reduce((sum, { what, count }) => sum + (what === "nodes" ? count : 0), 0);
const cluster = new Cluster({ nodes: flags.nodes + joining, port: flags.port });
const unused = cluster.nodes.splice(flags.nodes);
const [first] = cluster.nodes;
/** @param {NodeStatus} status */
const keyspaceOf = ({ keyspaces }) => present(keyspaces.find(({ name }) => name === NAME));
/** @param {KeyspaceInfo} keyspace */
const replicasOf = ({ shardList }) =>
  shardList.flatMap(({ group, replicas, retired }) =>
    retired ? [] : replicas.map((node) => `${group}@${node}`),
  );

/**
 * Polls until the cluster has these nodes and shards, and is at rest. Returns all replicas that it had meanwhile.
 * @type {(nodes: number, shards: number) => Promise<Set<string>>}
 */
async function untilSettled(nodes, shards) {
  const seen = new Set();
  for (const deadline = performance.now() + STEP_LIMIT_MS; performance.now() < deadline;) {
    const status = await cluster.status();
    const keyspace = keyspaceOf(status);
    for (const replica of replicasOf(keyspace)) seen.add(replica);
    const { moving, waiting } = present(status.placement);
    const hasArrived = status.nodes.length === nodes && keyspace.shards === shards;
    if (hasArrived && keyspace.resharding === undefined && moving.length + waiting === 0) return seen;
    await sleep(POLL_MS);
  }
  throw new Error(`the cluster does not settle with ${nodes} nodes and ${shards} shards`);
}

/**
 * @param {number} count
 * @param {KeyspaceInfo} before
 */
async function changeNodes(count, before) {
  const had = cluster.nodes.length;
  const joined = unused.splice(0, Math.max(0, count - had));
  const leaving = cluster.nodes.slice(count);
  const { nodes: members } = await cluster.status();
  cluster.nodes.push(...joined);
  for (const node of joined) cluster.startNode(node, { join: [first] });
  await Promise.all(joined.map((node) => cluster.untilReady(node)));
  for (const { name } of leaving) await cluster.admin({ type: "node-remove", node: name });
  const seen = await untilSettled(count, before.shards);

  const present = replicasOf(before);
  const wanted = before.shards * Math.min(before.replicas, count);
  const staying = members.filter(({ name }) => !leaving.some((node) => node.name === name));
  const kept = present.filter((replica) => staying.some(({ id }) => replica.endsWith(`@${id}`))).length;
  // What is missing has to be copied, and each new node has to get its share.
  const least = Math.max(wanted - kept, joined.length * Math.floor(wanted / count));
  const moved = [...seen].filter((replica) => !present.includes(replica)).length;
  return { leaving, moved: () => moved / before.shards, least: least / before.shards };
}

/**
 * @param {number} shards
 * @param {KeyspaceInfo} before
 */
async function changeShards(shards, before) {
  await cluster.admin({ type: "keyspace-alter", name: NAME, limits: {}, shards });
  await untilSettled(cluster.nodes.length, shards);
  const after = keyspaceOf(await cluster.status());
  const copies = Math.min(before.replicas, cluster.nodes.length);
  const moved = () => {
    let count = 0;
    for (let key = 0; key < SAMPLE; key++) {
      const bytes = Buffer.from(storedKey(key));
      if (shardOfKey(before, bytes) !== shardOfKey(after, bytes)) count++;
    }
    return (copies * count) / SAMPLE;
  };
  const staying = Math.min(shards, before.shards) / Math.max(shards, before.shards);
  return { leaving: [], moved, least: copies * (1 - staying) };
}

async function snapshotBytes() {
  const each = await Promise.all(
    cluster.nodes.map((node) => cluster.metric(node, "kvorum_snapshot_bytes_total")),
  );
  return each.reduce((sum, bytes) => sum + bytes, 0);
}

/**
 * Returns what makes the row of the table. That is left until the load is over, which it would hold up.
 * @type {(step: (typeof STEPS)[number], load: Load) => Promise<() => Cell[]>}
 */
async function takeStep({ what, count }, load) {
  const before = keyspaceOf(await cluster.status());
  const title = `${what === "nodes" ? cluster.nodes.length : before.shards} to ${count} ${what}`;
  const earlier = await load.during(sleep(1000 * flags.seconds));
  const bytesBefore = await snapshotBytes();
  const change = (what === "nodes" ? changeNodes : changeShards)(count, before);
  const during = await load.during(change);
  const { leaving, moved, least } = await change;
  const bytes = (await snapshotBytes()) - bytesBefore;
  const stopped = Promise.all(leaving.map((node) => cluster.stopNode(node)));
  const later = await load.during(Promise.all([stopped, sleep(1000 * flags.seconds)]));
  cluster.nodes.length -= leaving.length;
  const usual = Math.min(earlier.rate, later.rate);
  console.error(`${title}: ${during.seconds.toFixed(1)} s, ${whole(during.rate)} writes/s`);
  return () => [
    title,
    during.seconds.toFixed(1),
    during.errors + later.errors,
    whole(Math.max(during.longest, later.longest)),
    whole(earlier.longest),
    whole(during.rate),
    whole(usual),
    times(during.rate / usual),
    moved().toFixed(2),
    least.toFixed(2),
    mib(bytes),
  ];
}

await cluster.start();
await cluster.createKeyspace({ name: NAME, shards: 1, replication: replicationOf(flags.replication) });
const redis = new Redis(first.resp, "127.0.0.1");
/** @type {(_: unknown, lane: number) => Promise<void>} */
const fill = async (_, lane) => {
  const value = JSON.stringify(valueOf(0));
  for (let at = lane * BATCH; at < flags.keys; at += FILLERS * BATCH)
    await redis.mset(keysFrom(at).flatMap((key) => [storedKey(key), value]));
};
await Promise.all(Array.from({ length: FILLERS }, fill));
const db = await connect(cluster.url, {
  // The protocol chooses the keyspace's type, and all of them have `set`.
  keyspaces: { [NAME]: register({ replication: /** @type {"raft"} */ (flags.replication) }) },
});
const load = new Load(db[NAME]);
await sleep(1000 * flags.seconds);
const rows = [];
for (const step of STEPS) rows.push(await takeStep(step, load));
await load.stop();

let lost = 0;
for (let at = 0; at < flags.keys; at += BATCH) {
  const stored = await redis.mget(keysFrom(at).map(storedKey));
  lost += stored.filter((value, i) => !load.allows(at + i, value)).length;
}
const header = "|s|errors|longest write, ms|before|writes/s|usual||moved|least|snapshots, MiB".split("|");
console.log(
  table(
    header,
    rows.map((row) => row()),
  ),
);
for (const [code, count] of load.errors) console.log(`${whole(count)} calls failed with ${code}`);
console.log(`${whole(lost)} of ${whole(flags.keys)} keys lost a write`);
process.exitCode = lost > 0 || load.errors.size > 0 ? 1 : 0;
redis.disconnect();
await db.close();
await cluster.stop();
