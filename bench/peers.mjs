/**
 * Kvorum and other stores side by side: three processes of each, which take turns under one load generator.
 *
 *   node bench/peers.mjs [--only redis,etcd,zookeeper,nats] [--loads writes,single,reads,pipelined,documents]
 *     [--rounds 3] [--seconds 5] [--port 8050] [--document-kib 1]
 *
 * docs/reference/performance.md describes the loads and what each store guarantees. scripts/install-peers.sh installs
 * the stores. `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { messageOf } from "../dist/cli/shared/failure.js";
import { Cluster, sleep } from "./lib/cluster.mjs";
import { chosenNames, readFlags } from "./lib/flags.mjs";
import { generate, measureLoad } from "./lib/generator.mjs";
import { locate, PEERS, requirePeers, versionOf } from "./lib/peers.mjs";
import { present } from "./lib/present.mjs";
import { Processes } from "./lib/processes.mjs";
import { inTurns } from "./lib/rounds.mjs";
import { figure, markdown, milliseconds, ratioOf, spreadOf } from "./lib/table.mjs";
import { ROUND_SECONDS, warmUp } from "./lib/warm-up.mjs";

/**
 * @import { Load } from "./lib/generator.mjs"
 * @import { Rounds } from "./lib/table.mjs"
 * @typedef {{ title: string, warmUpSeconds?: number, load(): Promise<Load>, cpu(): number, stop(): Promise<void> }} Store
 */

const flags = readFlags({
  only: "redis,etcd,zookeeper,nats",
  loads: "",
  rounds: 3,
  seconds: ROUND_SECONDS,
  port: 8050,
  "document-kib": 1,
});
const PORTS_PER_STORE = 30;
const START_TIMEOUT_MS = 90_000;
const ELECTION_MS = 10_000;
const SHAPE = { keys: 1000, value: "x".repeat(100), clients: 64, seconds: flags.seconds };
/** @type {Partial<Load>} */
const FILL = { kind: "fill", clients: 8, pipeline: 16, setUp: true, seconds: 0 };

/**
 * The rows of each load. `documents` comes last, because it leaves the stores large.
 * @type {Record<string, () => Promise<string[][]>>}
 */
const LOADS = {
  async writes() {
    const results = await compare("writes", {});
    return [
      ...rateRows("writes/s", results),
      row("p99 of a write, ms", results, "p99", milliseconds),
      row("CPU per write, µs", results, "cpu"),
    ];
  },
  async single() {
    const results = await measure({ clients: 1, seconds: flags.seconds / 4 });
    return [row("p50 of a lone client's write, ms", results, "p50", milliseconds)];
  },
  reads: async () => rateRows("reads/s", await compare("reads", { kind: "read" })),
  async pipelined() {
    // The clients of the other stores share connections, and so always pipeline.
    const among = stores.filter((_, i) => i === 0 || names[i - 1] === "redis");
    const partial = rateRows("pipelined writes/s", await compare("pipelined", { pipeline: 16 }, among));
    return partial.map(([title, ...cells]) => [
      title,
      ...stores.map((store) => cells[among.indexOf(store)] ?? ""),
    ]);
  },
  async documents() {
    const kib = flags["document-kib"];
    // The turns are longer, so that they include compactions.
    const load = {
      keys: Math.ceil(1e6 / kib),
      valueBytes: kib * 1024,
      json: true,
      seconds: 2 * flags.seconds,
    };
    return rateRows(`writes/s of ${kib} KiB`, await compare("documents", { ...load, kind: "upsert" }));
  },
};

/** @type {(title: string, results: Rounds[], field: string, format?: typeof figure) => string[]} */
const row = (title, results, field, format = figure) => [
  title,
  ...results.map((rounds) => spreadOf(rounds, field, format)),
];

/** @type {(title: string, results: Rounds[]) => string[][]} */
const rateRows = (title, results) => [
  row(title, results, "perSecond"),
  ["*Kvorum reaches*", "", ...results.slice(1).map((rounds) => ratioOf(results[0], rounds, "perSecond"))],
];

/** @type {(name: string, load: Partial<Load>, among?: Store[]) => Promise<Rounds[]>} */
async function compare(name, load, among = stores) {
  for (const store of among)
    await warmUp(
      `${store.title}, ${name}`,
      async (seconds) => (await turn(store, { ...load, seconds })).perSecond,
      store.warmUpSeconds,
    );
  return measure(load, among);
}

/** @param {Partial<Load>} load */
const measure = (load, among = stores) =>
  inTurns(flags.rounds, among, (store) => turn(store, { ...load, warmSeconds: 0.3 }));

/**
 * Another store may repeat a failed turn once, since saturated cores can cost it its leader. Kvorum may not.
 * @type {(store: Store, load: Partial<Load>) => ReturnType<typeof measureLoad>}
 */
async function turn(store, load) {
  const run = async () => measureLoad(store.cpu, { ...(await store.load()), ...load });
  try {
    return await run();
  } catch (error) {
    if (store === stores[0]) throw error;
    console.error(`${store.title} repeats a turn: ${messageOf(error)}`);
    await sleep(ELECTION_MS);
    return run();
  }
}

/** @returns {Promise<Store>} */
async function startKvorum() {
  const cluster = new Cluster({ nodes: 3, port: flags.port });
  await cluster.start();
  const load = async () => ({ ...SHAPE, ports: [(await cluster.leader()).resp] });
  await generate({ ...(await load()), ...FILL });
  return { title: "Kvorum", load, cpu: () => cluster.cpuOfAll().all, stop: () => cluster.stop() };
}

/** @type {(name: string, port: number) => Promise<Store>} */
async function startPeer(name, port) {
  const peer = PEERS[name];
  const processes = new Processes();
  processes.start((directory) =>
    peer.commands(directory, port).map(([program, ...args]) => [present(locate(program)), ...args]),
  );
  const load = { ...SHAPE, ...peer.load, ports: peer.clientPorts(port) };
  const title = `${peer.title} ${versionOf(name)}`;
  // Writes fail until the processes have formed a cluster.
  for (const end = performance.now() + START_TIMEOUT_MS; ; await sleep(1000))
    try {
      await generate({ ...load, ...FILL });
      return {
        title,
        warmUpSeconds: peer.warmUpSeconds ?? 0,
        load: async () => load,
        cpu: () => processes.cpu(),
        stop: () => processes.stop(),
      };
    } catch (error) {
      if (performance.now() > end)
        throw new Error(`${title}: ${messageOf(error)}\n${processes.output()}`, { cause: error });
    }
}

const names = flags.only.split(",").flatMap((part) => chosenNames(Object.keys(PEERS), part));
const loads = chosenNames(Object.keys(LOADS), flags.loads);
requirePeers(names);
const stores = [await startKvorum()];
for (const name of names) stores.push(await startPeer(name, flags.port + PORTS_PER_STORE * stores.length));
const rows = [];
try {
  for (const load of loads) rows.push(...(await LOADS[load]()));
} finally {
  console.log(markdown(["load", ...stores.map(({ title }) => title)], rows));
  await Promise.all(stores.map((store) => store.stop()));
}
