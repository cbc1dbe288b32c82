/**
 * A served object with a large table against one with 100 rows, on three nodes. This process is caller, server and
 * gateway.
 *
 *   node bench/tables.mjs [--only waiting,add,wake,cpu,index,migrate,reshard,erase] [--peers] [--rows 1000000]
 *     [--calls 300] [--rounds 5] [--port 24400]
 *
 *   waiting   the time of --calls calls at once that set, delete or change a row, against as many that add one
 *   add       the time of a call that adds a row of 150 bytes, and of reading the last 50; with --peers, also in workerd
 *   wake      the time until the first view of the last 50 rows of a sleeping object, and the heap that it takes
 *   cpu       the nodes' processor time for a call that adds a row with one index, and for one that changes a field
 *   index     the longest wait of calls of 16 other objects, and of its own, while the large one builds an index
 *   migrate   the same while its rows are migrated, and how long a writing call waits for an index that does not change
 *   reshard   the same while it moves to another shard
 *   erase     the same while it is erased, until the nodes' stores have given back four fifths of its space
 */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { servedKey } from "../dist/api/objects/served.js";
import { shardOfKey } from "../dist/core/placement/layout.js";
import { connect, map, served, table as tableOf } from "../dist/entries/client.js";
import { gateway, paged } from "../dist/entries/gateway.js";
import { Cluster, sleep } from "./lib/cluster.mjs";
import { chosenNames, readFlags } from "./lib/flags.mjs";
import { startWorkerd } from "./lib/objects/peers.mjs";
import { median } from "./lib/statistics.mjs";
import { mib, table, times, whole } from "./lib/table.mjs";
import { measureWaitingCalls } from "./lib/waiting-calls.mjs";

const flags = readFlags({
  only: "waiting,add,wake,cpu,index,migrate,reshard,erase",
  peers: false,
  rows: 1_000_000,
  calls: 300,
  rounds: 5,
  port: 24400,
});
const TEXT = "x".repeat(120);
const SMALL_ROWS = 100;
const ROWS_PER_FILL = 1_000;
const OTHERS = Array.from({ length: 16 }, (_, at) => `other ${at}`);
/** Its slot is in the half that a second shard takes over. */
const LARGE = "large";

/**
 * @typedef {{ author: string, text: string, time: number }} Message
 * @typedef {{ post(count?: number): Promise<unknown>, latest(): Promise<unknown> }} AnyChannel
 */

/** @type {import("../dist/entries/client.js").TableOptions<Message>} */
let declaration = { by: ["author"] };

class Channel {
  topic = "";
  /** @type {import("../dist/entries/client.js").Table<Message>} */
  messages = tableOf(declaration);

  post(count = 1) {
    for (let at = 0; at < count; at++)
      this.messages.add({
        author: `user ${Math.floor(100 * Math.random())}`,
        text: TEXT,
        time: Math.random(),
      });
  }
  rename() {
    this.topic = String(Math.random());
  }
  async search() {
    this.topic = String((await this.messages.by("author", "user 1").last(1)).length);
  }
  latest() {
    return this.messages.last(50);
  }
  /**
   * @param {unknown} _visitor
   * @param {import("../dist/entries/client.js").TablePage} page
   */
  history(_visitor, page) {
    return this.messages.last(50, page);
  }
}

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc");
const cluster = new Cluster({ nodes: 3, port: flags.port });
await cluster.start();
const connected = (version = 1) =>
  connect(cluster.url, {
    keyspaces: {
      channels: served(Channel, {
        shards: 1,
        version,
        migrations: version > 1 ? { 2: null } : {},
        readOnly: ["latest"],
      }),
    },
    ensure: true,
  });
let db = await connected();
let server = await db.channels.serve();
/** @param {string} name */
const channel = (name) => db.channels.get(name, { timeout: 600_000 }).call;
/** @param {number} milliseconds */
const ms = (milliseconds) => milliseconds.toFixed(2);

/** @param {() => Promise<unknown>} work */
async function timeOf(work) {
  const from = performance.now();
  await work();
  return performance.now() - from;
}

/**
 * The median result of each work. They take turns, so that the machine's changes affect them alike.
 *
 * @param {number} count
 * @param {(() => Promise<number>)[]} works
 */
async function mediansOf(count, works) {
  const all = works.map(() => /** @type {number[]} */ ([]));
  for (let round = 0; round < count; round++)
    for (const [at, work] of works.entries()) all[at].push(await work());
  return all.map(median);
}

/**
 * @param {AnyChannel["post"]} post
 * @param {number} rows
 */
async function fill(post, rows) {
  for (let left = rows; left > 0; left -= ROWS_PER_FILL) await post(Math.min(left, ROWS_PER_FILL));
}

/**
 * @param {string} title
 * @param {(name: string) => AnyChannel} channelOf
 */
async function compare(title, channelOf) {
  const rows = [];
  for (const method of /** @type {const} */ (["post", "latest"])) {
    const works = ["small", LARGE].map((name) => () => timeOf(() => channelOf(name)[method]()));
    const [small, large] = await mediansOf(flags.calls, works);
    rows.push([
      `${title}: ${method === "post" ? "add a row" : "read the last 50"}`,
      ms(small),
      ms(large),
      times(large / small),
    ]);
  }
  return rows;
}

const HEADER = ["median ms", `${SMALL_ROWS} rows`, `${whole(flags.rows)} rows`, "ratio"];

async function add() {
  const rows = await compare("Kvorum", channel);
  const workerd = flags.peers ? await startWorkerd(flags.port + 40, 2) : null;
  if (workerd !== null) {
    /** @type {(name: string, rest: number | string) => string} */
    const url = (name, rest) => `http://127.0.0.1:${flags.port + 40}/channels/${name}/${rest}`;
    /** @type {(name: string) => AnyChannel} */
    const channelOf = (name) => ({
      post: async (count = 1) => (await fetch(url(name, count), { method: "POST", body: TEXT })).json(),
      latest: async () => (await fetch(url(name, ""))).json(),
    });
    await fill(channelOf("small").post, SMALL_ROWS);
    await fill(channelOf(LARGE).post, flags.rows);
    rows.push(...(await compare(workerd.title, channelOf)));
    await Promise.all([workerd.caller.stop(), workerd.server.stop()]);
  }
  console.log(table(HEADER, rows));
}

async function wake() {
  const heap = () => (collectGarbage(), process.memoryUsage().heapUsed);
  let grown = 0;
  /** @param {string} name */
  const waking = (name) => async () => {
    await server.close();
    server = await db.channels.serve();
    const app = gateway(db, {
      authenticate: () => ({ id: "ada" }),
      objects: { channels: { allow: () => true, views: { history: paged() } } },
    });
    const { channels } = app.as({ id: "ada" });
    await channels.get("warm", "history").read();
    const before = heap();
    const time = await timeOf(() => channels.get(name, "history").read());
    if (name === LARGE) grown = Math.max(grown, heap() - before);
    await app.close();
    return time;
  };
  const [small, large] = await mediansOf(2 * flags.rounds, [waking("small"), waking(LARGE)]);
  console.log(table(HEADER, [["wake, and view the last 50", ms(small), ms(large), times(large / small)]]));
  console.log(`The heap of server and gateway grows by at most ${mib(grown)} MiB for the large object.`);
}

async function cpu() {
  /** @param {"rename" | "post"} method */
  const cpuOf = (method) => async () => {
    const before = cluster.cpuOfAll().all;
    await Promise.all(
      OTHERS.map(async (name) => {
        for (let at = 0; at < flags.calls; at++) await channel(name)[method]();
      }),
    );
    return (cluster.cpuOfAll().all - before) / (OTHERS.length * flags.calls);
  };
  const [field, row] = await mediansOf(flags.rounds, [cpuOf("rename"), cpuOf("post")]);
  console.log(
    `CPU of the nodes for a call: ${whole(field)} µs to change a field, ${whole(row)} µs to add a row (${times(row / field)}).`,
  );
}

/**
 * Calls each object every 20 ms until `work` has ended.
 *
 * @param {string} what
 * @param {() => Promise<unknown>} work
 */
async function waitsDuring(what, work) {
  const done = new AbortController();
  /** @param {string} name */
  const longestWaitOf = async (name) => {
    let longest = 0;
    for (; !done.signal.aborted; await sleep(20))
      longest = Math.max(longest, await timeOf(() => channel(name).rename()));
    return longest;
  };
  const waits = Promise.all([LARGE, ...OTHERS].map(longestWaitOf));
  let [heap, resident] = [0, 0];
  const sampling = setInterval(() => {
    heap = Math.max(heap, process.memoryUsage().heapUsed);
    resident = Math.max(resident, ...cluster.nodes.map((node) => cluster.memory(node).own));
  }, 100);
  const time = await timeOf(work);
  clearInterval(sampling);
  done.abort();
  const [own, ...others] = await waits;
  const ofOthers = `${whole(median(others))} ms for the median other object, ${whole(Math.max(...others))} ms for the worst`;
  console.log(
    `${what} takes ${(time / 1000).toFixed(1)} s. The longest call: ${ofOthers}, ${whole(own)} ms for the large one.`,
    `At most ${mib(heap)} MiB of heap here, and ${mib(resident)} MiB in a node.`,
  );
}

/** @param {typeof declaration} change */
async function deploy(change) {
  await server.close();
  db.close();
  declaration = { ...declaration, ...change };
  db = await connected(declaration.migrations === undefined ? 1 : 2);
  server = await db.channels.serve();
}

async function upgrade() {
  const { failed } = await db.channels.upgrade();
  if (failed.length > 0) throw failed[0].error;
}

async function index() {
  await deploy({ by: ["author", "time"] });
  await waitsDuring("Building an index", upgrade);
}

async function migrate() {
  await deploy({ migrations: { 2: (old) => ({ ...old, isEdited: false }) } });
  console.log(`A call waits ${whole(await timeOf(() => channel(LARGE).search()))} ms for the dry run.`);
  await waitsDuring("Migrating", upgrade);
}

/** Without the logs, which keep their segments. */
const storedBytes = () => cluster.nodes.reduce((sum, node) => sum + cluster.disk(node).state, 0);

async function reshard() {
  const keyspace = async () => {
    const status = await cluster.status();
    return status.keyspaces.filter(({ name }) => name === "channels")[0];
  };
  await waitsDuring("Resharding", async () => {
    await cluster.admin({ type: "keyspace-alter", name: "channels", limits: {}, shards: 2 });
    do await sleep(200);
    while ((await keyspace()).resharding);
  });
  if (shardOfKey(await keyspace(), Buffer.from(`channels:${servedKey(LARGE)}`)) !== 1)
    throw new Error("The large object has not moved.");
}

async function erase() {
  const hashes = await connect(cluster.url, { keyspaces: { channels: map() } });
  await waitsDuring("Erasing", async () => {
    const [before, from] = [storedBytes(), performance.now()];
    await db.channels.delete(LARGE);
    while ((await hashes.channels.size(servedKey(LARGE))) > SMALL_ROWS) await sleep(200);
    console.log(`The rows are gone after ${whole(performance.now() - from)} ms.`);
    // A small table may never have left the stores' buffers.
    while (storedBytes() > Math.max(before / 5, 8 * 2 ** 20) && performance.now() - from < flags.rows / 4)
      await sleep(200);
    console.log(`The stores have shrunk from ${mib(before)} to ${mib(storedBytes())} MiB.`);
  });
  hashes.close();
}

/** @type {Record<string, () => Promise<void>>} */
const MEASUREMENTS = {
  waiting: () => measureWaitingCalls(cluster.url, flags),
  add,
  wake,
  cpu,
  index,
  migrate,
  reshard,
  erase,
};
const chosen = chosenNames(Object.keys(MEASUREMENTS), flags.only);
// The waiting calls have tables of their own.
if (chosen.some((name) => name !== "waiting")) {
  await fill(channel("small").post, SMALL_ROWS);
  const filling = await timeOf(() => fill(channel(LARGE).post, flags.rows));
  console.log(
    `${whole(flags.rows)} rows were added in ${(filling / 1000).toFixed(1)} s, ${whole(ROWS_PER_FILL)} a call.`,
  );
  await waitsDuring("Idling", () => sleep(flags.calls * 10));
}
for (const name of chosen) await MEASUREMENTS[name]();
await server.close();
db.close();
await cluster.stop();
