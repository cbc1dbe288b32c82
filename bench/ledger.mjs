/**
 * Appends beside plain SETs of the same size, in turns on one shard; then the typed client and the command line on the ledger that has grown.
 *
 *   npm run build && node bench/ledger.mjs [--nodes 3] [--bytes 100] [--rounds 3] [--seconds 1] [--port 24700]
 *
 * Figures are medians; ratios are to SET in the same round. CPU is that of all nodes together.
 */
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { parseArgs, promisify } from "node:util";
import { connect, ledger, text } from "../dist/client/index.js";
import { Cluster } from "./lib/cluster.mjs";
import { generate } from "./lib/generator.mjs";
import { median } from "./lib/micro.mjs";
import { table, times } from "./lib/table.mjs";

const DEFAULTS = { nodes: "3", bytes: "100", rounds: "3", seconds: "1", port: "24700" };
const options = Object.fromEntries(
  Object.entries(DEFAULTS).map(([name, value]) => [name, { type: "string", default: value }]),
);
const { nodes, bytes, rounds, seconds, port } = Object.fromEntries(
  Object.entries(parseArgs({ options }).values).map(([name, value]) => [name, Number(value)]),
);

const MAIN = fileURLToPath(new URL("../dist/cli/main.js", import.meta.url));
const CLIENTS = 64;
/** Each append stores a new record, so the SETs go to many keys too. */
const WRITES = {
  "SET, 100,000 keys": { write: "set", keys: 100_000 },
  "LEDGER.APPEND, one ledger": { write: "ledger", keys: 1 },
  "LEDGER.APPEND, 1,000 ledgers": { write: "ledgers", keys: 1000, prefix: "l" },
};
const value = "x".repeat(bytes);
const whole = (number) => Math.round(number).toLocaleString("en-US");

const cluster = new Cluster({ nodes, port, flags: ["--default-shards=1"] });
await cluster.start();
try {
  for (const pipeline of [1, 16]) await compare(pipeline);
  await verifying();
} finally {
  await cluster.stop();
}

async function measure(how) {
  let before = 0;
  const onStart = () => void (before = cluster.cpuOfAll().all);
  const load = {
    protocol: "resp",
    kind: "write",
    ports: cluster.ports,
    clients: CLIENTS,
    value,
    seconds,
    warmSeconds: 0.3,
  };
  const result = await generate({ ...load, ...how, onStart });
  return { ...result, cpu: (cluster.cpuOfAll().all - before) / result.ops };
}

async function compare(pipeline) {
  const results = Object.keys(WRITES).map(() => []);
  for (let round = 0; round < rounds; round++)
    for (const [i, how] of Object.values(WRITES).entries())
      results[i].push(await measure({ ...how, pipeline }));
  const rows = Object.keys(WRITES).map((name, i) => [
    name,
    times(median(results[i].map(({ perSecond }, round) => perSecond / results[0][round].perSecond))),
    ...["perSecond", "p50", "p99", "cpu"].map((field) =>
      whole(median(results[i].map((result) => result[field]))),
    ),
  ]);
  console.log(
    `${table([`${CLIENTS} connections, pipelines of ${pipeline}`, "of SET", "a second", "p50 µs", "p99 µs", "CPU µs"], rows)}\n`,
  );
}

async function verifying() {
  const url = `kvorum://127.0.0.1:${cluster.ports[0]}`;
  const db = await connect(url, { keyspaces: { default: ledger({ codec: text() }) } });
  const { size } = await db.default.head("ledger");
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
