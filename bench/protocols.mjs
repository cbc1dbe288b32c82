/**
 * The replication protocols beside each other: a keyspace of each in one cluster, which are loaded in turns.
 *
 *   npm run build && node bench/protocols.mjs [--nodes 3] [--rounds 7] [--seconds 1.5] [--port 8700] [--only raft,chain] [--json]
 *
 * `--nodes 1,3,5`: clusters of these sizes, with a replica on each node. Connections go to all nodes in turn. Figures are medians; ratios are to the
 * first protocol in the same round. CPU is that of all nodes together.
 *
 * `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { parseArgs } from "node:util";
import { Cluster, sleep } from "./lib/cluster.mjs";
import { generate } from "./lib/generator.mjs";
import { median } from "./lib/micro.mjs";
import { IS_SMOKE } from "./lib/smoke.mjs";
import { table, times } from "./lib/table.mjs";

const KEYSPACES = {
  raft: { replication: "raft" },
  "primary, ack majority": { replication: "primary", ack: "majority" },
  "primary, ack all": { replication: "primary", ack: "all" },
  "primary, ack primary": { replication: "primary", ack: "primary" },
  chain: { replication: "chain" },
  "active, answer first": { replication: "active" },
  "active, answer uniform": { replication: "active", answer: "uniform" },
  "active, order agreed": { replication: "active", order: "agreed" },
  paxos: { replication: "paxos" },
};
const ALL_LOADS = {
  writes: { kind: "write" },
  "writes, 1 connection": { kind: "write", clients: 1 },
  reads: { kind: "read" },
  "reads beside writes": { kind: "read", beside: 8 },
};
const LOADS = IS_SMOKE ? Object.fromEntries(Object.entries(ALL_LOADS).slice(-1)) : ALL_LOADS;
const MEASURES = { "a second": "perSecond", "p50 µs": "p50", "p99 µs": "p99", "CPU µs": "cpu" };

const { values: flags } = parseArgs({
  options: {
    nodes: { type: "string", default: "3" },
    rounds: { type: "string", default: "7" },
    seconds: { type: "string", default: "1.5" },
    port: { type: "string", default: "8700" },
    only: { type: "string" },
    json: { type: "boolean", default: false },
  },
});
const wanted = flags.only?.split(",");
const names = Object.keys(KEYSPACES).filter(
  (name) => wanted?.some((part) => name.includes(part.trim())) ?? true,
);
if (names.length === 0) {
  console.error(`--only takes parts of these names: ${Object.keys(KEYSPACES).join("; ")}`);
  process.exit(2);
}

const all = [];
for (const nodes of flags.nodes.split(",").map(Number)) {
  const results = await measureCluster(nodes);
  all.push({ nodes, results });
  if (!flags.json) print(nodes, results);
}
if (flags.json) console.log(JSON.stringify(all, null, 2));

/** By load, then by protocol: one result a round. */
async function measureCluster(nodes) {
  const cluster = new Cluster({ nodes, port: Number(flags.port) });
  await cluster.start();
  const shapes = new Map();
  for (const [i, name] of names.entries()) {
    const keyspace = `p${i}`;
    const spec = { name: keyspace, ...KEYSPACES[name], shards: 1, replicas: nodes };
    await cluster.admin({ type: "keyspace-create", spec });
    const shape = { protocol: "resp", keys: 1000, value: "x".repeat(100), prefix: `${keyspace}:` };
    shapes.set(name, { ...shape, ports: cluster.ports });
  }
  await sleep(1000);
  for (const shape of shapes.values()) {
    await generate({ ...shape, kind: "fill", clients: 8, pipeline: 16, setUp: true });
    if (!IS_SMOKE) await generate({ ...shape, kind: "write", clients: 64, pipeline: 1, seconds: 2 });
  }
  const results = Object.fromEntries(
    Object.keys(LOADS).map((load) => [load, Object.fromEntries(names.map((name) => [name, []]))]),
  );
  for (let round = 0; round < Number(flags.rounds); round++) {
    for (const [load, how] of Object.entries(LOADS)) {
      for (let i = 0; i < names.length; i++) {
        const name = names[(i + round) % names.length];
        results[load][name].push(await measure(cluster, shapes.get(name), how));
      }
    }
  }
  await cluster.stop();
  return results;
}

/** `beside`: so many more connections write meanwhile. */
async function measure(cluster, shape, { beside = 0, ...how }) {
  let before = 0;
  const onStart = () => {
    before = cluster.cpuOfAll().all;
  };
  const load = { ...shape, pipeline: 1, clients: 64, seconds: Number(flags.seconds), warmSeconds: 0.3 };
  const [result] = await Promise.all([
    generate({ ...load, ...how, onStart }),
    beside > 0 ? generate({ ...load, kind: "write", clients: beside }) : null,
  ]);
  return { ...result, cpu: (cluster.cpuOfAll().all - before) / result.ops };
}

function print(nodes, results) {
  for (const [load, byName] of Object.entries(results)) {
    const reference = byName[names[0]];
    const rows = names.map((name) => [
      name,
      ...Object.values(MEASURES).flatMap((measure) => [
        Math.round(median(byName[name].map((result) => result[measure]))).toLocaleString("en-US"),
        name === names[0]
          ? ""
          : times(median(byName[name].map((result, round) => result[measure] / reference[round][measure]))),
      ]),
    ]);
    const head = [`${nodes} nodes: ${load}`, ...Object.keys(MEASURES).flatMap((title) => [title, ""])];
    console.log(`${table(head, rows)}\n`);
  }
}
