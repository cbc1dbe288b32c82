/**
 * The replication protocols beside each other: a keyspace of each in one cluster, which are loaded in turns.
 *
 *   npm run build && node bench/protocols.mjs [--nodes 3] [--rounds 3] [--seconds 10] [--port 8700] [--only raft,chain] [--json]
 *
 * `--nodes 1,3,5`: clusters of these sizes, with a replica on each node. Connections go to all nodes in turn. Figures
 * are medians; ratios are to the first protocol in the same round. CPU is that of all nodes together.
 *
 * `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { Cluster, sleep } from "./lib/cluster.mjs";
import { chosenNames, readFlags } from "./lib/flags.mjs";
import { generate, measureLoad, warmUpLoad } from "./lib/generator.mjs";
import { present } from "./lib/present.mjs";
import { IS_SMOKE } from "./lib/smoke.mjs";
import { comparisonTable } from "./lib/table.mjs";
import { ROUND_SECONDS } from "./lib/warm-up.mjs";

/**
 * @import { KeyspaceDeclaration } from "../dist/api/keyspaces.js"
 * @import { Load } from "./lib/generator.mjs"
 * @import { Rounds } from "./lib/table.mjs"
 */

/** @type {Record<string, Partial<KeyspaceDeclaration>>} */
const KEYSPACES = {
  raft: { replication: "raft" },
  "primary, ack majority": { replication: "primary", ack: "majority" },
  "primary, ack all": { replication: "primary", ack: "all" },
  "primary, ack primary": { replication: "primary", ack: "primary" },
  chain: { replication: "chain" },
  "active, answer first": { replication: "active", answer: "first" },
  "active, answer uniform": { replication: "active", answer: "uniform" },
  "active, order agreed": { replication: "active", answer: "first", order: "agreed" },
  paxos: { replication: "paxos" },
};
/** @type {Record<string, Partial<Load>>} */
const ALL_LOADS = {
  writes: { kind: "write" },
  "writes, 1 connection": { kind: "write", clients: 1 },
  reads: { kind: "read" },
  "reads beside writes": { kind: "read", beside: 8 },
};
const LOADS = IS_SMOKE ? Object.fromEntries(Object.entries(ALL_LOADS).slice(-1)) : ALL_LOADS;
const MEASURES = { "a second": "perSecond", "p50 µs": "p50", "p99 µs": "p99", "CPU µs": "cpu" };

const flags = readFlags({ nodes: "3", rounds: 3, seconds: ROUND_SECONDS, port: 8700, only: "", json: false });
const names = chosenNames(Object.keys(KEYSPACES), flags.only);

const all = [];
for (const nodes of flags.nodes.split(",").map(Number)) {
  const results = await measureCluster(nodes);
  all.push({ nodes, results });
  if (!flags.json) print(nodes, results);
}
if (flags.json) console.log(JSON.stringify(all, null, 2));

/**
 * By load, then by protocol: one result a round.
 * @param {number} nodes
 */
async function measureCluster(nodes) {
  const cluster = new Cluster({ nodes, port: flags.port });
  await cluster.start();
  /** @type {Map<string, Omit<Load, "clients">>} */
  const shapes = new Map();
  for (const [i, name] of names.entries()) {
    const keyspace = `p${i}`;
    await cluster.createKeyspace({ name: keyspace, ...KEYSPACES[name], shards: 1, replicas: nodes });
    const shape = { keys: 1000, value: "x".repeat(100), prefix: `${keyspace}:` };
    shapes.set(name, { ...shape, ports: cluster.ports });
  }
  await sleep(1000);
  for (const shape of shapes.values()) {
    await generate({ ...shape, kind: "fill", clients: 8, pipeline: 16, setUp: true });
  }
  /** @type {Record<string, Record<string, Rounds>>} */
  const results = Object.fromEntries(
    Object.keys(LOADS).map((load) => [load, Object.fromEntries(names.map((name) => [name, []]))]),
  );
  for (let round = 0; round < flags.rounds; round++) {
    for (const [load, how] of Object.entries(LOADS)) {
      for (let i = 0; i < names.length; i++) {
        const name = names[(i + round) % names.length];
        const slice = {
          ...present(shapes.get(name)),
          clients: 64,
          seconds: flags.seconds,
          warmSeconds: 0.3,
          ...how,
        };
        if (round === 0) await warmUpLoad(`${name}, ${load}`, slice);
        results[load][name].push(await measureLoad(() => cluster.cpuOfAll().all, slice));
      }
    }
  }
  await cluster.stop();
  return results;
}

/** @type {(nodes: number, results: Record<string, Record<string, Rounds>>) => void} */
function print(nodes, results) {
  for (const [load, byName] of Object.entries(results))
    console.log(`${comparisonTable(`${nodes} nodes: ${load}`, MEASURES, Object.entries(byName))}\n`);
}
