/**
 * Appends beside plain SETs of the same size, in turns on one shard; then the typed client and the command line on
 * the ledger that has grown.
 *
 *   npm run build && node bench/ledger.mjs [--nodes 3] [--bytes 100] [--rounds 3] [--seconds 10] [--port 24700]
 *
 * Figures are medians; ratios are to SET in the same round. CPU is that of all nodes together.
 */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { connect, ledger, text } from "../dist/entries/client.js";
import { Cluster, MAIN } from "./lib/cluster.mjs";
import { readFlags } from "./lib/flags.mjs";
import { measureLoad } from "./lib/generator.mjs";
import { ratioOf, spreadOf, table, whole } from "./lib/table.mjs";
import { ROUND_SECONDS, warmUp } from "./lib/warm-up.mjs";

/**
 * @import { Load } from "./lib/generator.mjs"
 * @import { Rounds } from "./lib/table.mjs"
 */

const { nodes, bytes, rounds, seconds, port } = readFlags({
  nodes: 3,
  bytes: 100,
  rounds: 3,
  seconds: ROUND_SECONDS,
  port: 24700,
});

const CLIENTS = 64;
/**
 * Each append stores a new record, so the SETs go to many keys too.
 * @type {Record<string, Omit<Load, "ports" | "clients">>}
 */
const WRITES = {
  "SET, 100,000 keys": { write: "set", keys: 100_000 },
  "LEDGER.APPEND, one ledger": { write: "ledger", keys: 1 },
  "LEDGER.APPEND, 1,000 ledgers": { write: "ledgers", keys: 1000, prefix: "l" },
};
const value = "x".repeat(bytes);

const cluster = new Cluster({ nodes, port, flags: ["--default-shards=1"] });
await cluster.start();
try {
  for (const pipeline of [1, 16]) await compare(pipeline);
  await verifying();
} finally {
  await cluster.stop();
}

/** @param {(typeof WRITES)[string]} how */
function measure(how) {
  const load = { ports: cluster.ports, clients: CLIENTS, value, seconds, warmSeconds: 0.3 };
  return measureLoad(() => cluster.cpuOfAll().all, { ...load, ...how });
}

/** @param {number} pipeline */
async function compare(pipeline) {
  for (const [name, how] of Object.entries(WRITES))
    await warmUp(name, async (slice) => (await measure({ ...how, pipeline, seconds: slice })).perSecond);
  /** @type {Rounds[]} */
  const results = Object.keys(WRITES).map(() => []);
  for (let round = 0; round < rounds; round++)
    for (const [i, how] of Object.values(WRITES).entries())
      results[i].push(await measure({ ...how, pipeline }));
  const rows = Object.keys(WRITES).map((name, i) => [
    name,
    ratioOf(results[i], results[0], "perSecond"),
    ...["perSecond", "p50", "p99", "cpu"].map((field) => spreadOf(results[i], field)),
  ]);
  console.log(
    `${table([`${CLIENTS} connections, pipelines of ${pipeline}`, "of SET", "a second", "p50 µs", "p99 µs", "CPU µs"], rows)}\n`,
  );
}

async function verifying() {
  const url = `kvorum://127.0.0.1:${cluster.ports[0]}`;
  const db = await connect(url, { keyspaces: { default: ledger({ codec: text() }) } });
  const { size } = await db.default.head("ledger");
  /** @param {() => Promise<unknown>} call */
  const repeated = (call) => async () => {
    const end = performance.now() + 1000 * seconds;
    let count = 0;
    await Promise.all(
      Array.from({ length: CLIENTS }, async () => {
        for (; performance.now() < end; count++) await call();
      }),
    );
    return count;
  };
  const works = {
    "kvorum ledger verify": () =>
      promisify(execFile)(process.execPath, [MAIN, "ledger", "verify", "ledger", "--url", url]).then(
        () => size,
      ),
    "client: verify": async () => (await db.default.verify("ledger")).size,
    "client: get, with its proof": repeated(() => db.default.get("ledger", Math.floor(Math.random() * size))),
    "client: append, with its receipt": repeated(() => db.default.append("ledger", value)),
  };
  const rows = [];
  for (const [name, work] of Object.entries(works)) {
    const start = performance.now();
    rows.push([name, whole((1000 * (await work())) / (performance.now() - start))]);
  }
  db.close();
  console.log(table([`a ledger of ${whole(size)} entries`, "entries a second"], rows));
}
