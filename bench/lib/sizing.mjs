/**
 * What a write costs the busiest node of a cluster. Shards have three replicas, and writes go straight to their
 * leaders.
 */
import { Failure } from "../../dist/core/reply.js";
import { PEER_VERSION } from "../../dist/core/world.js";
import { callIn } from "../../dist/data/engine/database-call.js";
import { internalCallOf } from "../../dist/data/shard/internal-call.js";
import { connect, register } from "../../dist/entries/client.js";
import { DEFAULT_NODE_LIMITS } from "../../dist/node/options.js";
import { SimulatedCluster } from "../../dist/sim/simulated-cluster.js";
import { Cluster } from "./cluster.mjs";
import { present } from "./present.mjs";
import { unlessSmoke } from "./smoke.mjs";
import { warmUp } from "./warm-up.mjs";

const NAME = "sized";
/** 100 bytes as JSON. */
const VALUE = "v".repeat(98);
/** Divides evenly among 3, 6 and 9 nodes. */
const SHARDS = unlessSmoke(18, 2);
const CALLERS = 256;
const KEYS = 10_000;
/** Every node has to compile its own code. */
const SIMULATED = { shardsPerNode: 2, writesPerNode: 200, milliseconds: 1000, settling: 5000, limit: 60_000 };

/** @param {number[]} numbers */
const sum = (numbers) => numbers.reduce((all, each) => all + each, 0);

/**
 * For each round: writes a second, and microseconds of CPU for each write, of the busiest node and of all.
 * @param {Record<"nodes" | "port" | "seconds" | "rounds", number>} options
 */
export async function measureNodes({ nodes, port, seconds, rounds }) {
  const cluster = new Cluster({ nodes, port });
  await cluster.start();
  await cluster.createKeyspace({ name: NAME, shards: SHARDS });
  const db = await connect(cluster.url, { keyspaces: { [NAME]: register() } });
  /** @param {number} time */
  const writeFor = async (time) => {
    const before = cluster.nodes.map((node) => cluster.cpu(node).all);
    const began = performance.now();
    let writes = 0;
    const call = async () => {
      do await db[NAME].set(String(writes++ % KEYS), VALUE);
      while (performance.now() < began + 1000 * time);
    };
    await Promise.all(Array.from({ length: CALLERS }, call));
    const cpu = cluster.nodes.map((node, i) => (cluster.cpu(node).all - before[i]) / writes);
    return {
      perSecond: (1000 * writes) / (performance.now() - began),
      busiest: Math.max(...cpu),
      all: sum(cpu),
    };
  };
  await warmUp(`${nodes} nodes`, async (time) => (await writeFor(time)).perSecond);
  const results = [];
  while (results.length < rounds) results.push(await writeFor(seconds));
  await db.close();
  await cluster.stop();
  return results;
}

/** @param {number} nodes */
function simulatedCluster(nodes) {
  const cluster = new SimulatedCluster({
    seed: 1,
    nodes: 3,
    defaultShards: 1,
    peerVersion: PEER_VERSION,
    limits: DEFAULT_NODE_LIMITS,
  });
  const { scheduler, hosts } = cluster;
  const untilReady = () => {
    if (!cluster.untilReady(SIMULATED.limit))
      throw new Error(`${hosts.length} simulated nodes are not ready`);
  };
  cluster.start();
  untilReady();
  while (hosts.length < nodes) cluster.addHost(undefined, [hosts[0].name]).start();
  untilReady();
  const spec = { name: NAME, shards: nodes * SIMULATED.shardsPerNode };
  present(hosts[0].node).admin({ type: "keyspace-create", spec }, (result) => {
    if (!result.ok) throw new Error(JSON.stringify(result));
  });
  scheduler.run(scheduler.now() + SIMULATED.settling);
  return cluster;
}

/**
 * Messages and bytes that a node sends or receives for each write, periodic ones included. The load grows with the
 * nodes.
 * @param {number} nodes
 */
export function countSimulated(nodes) {
  const { scheduler, hosts, network } = simulatedCluster(nodes);
  const leaders = new Map(
    hosts.flatMap(({ node }) =>
      present(node)
        .status()
        .replicas.flatMap(({ group, role }) => (role === "leader" ? [[group, node]] : [])),
    ),
  );
  const traffic = new Map(hosts.map(({ name }) => [name, { messages: 0, bytes: 0 }]));
  network.observe = (event) => {
    if (event.type !== "delivered") return;
    const { from, to, frames } = event;
    for (const each of [traffic.get(from), traffic.get(to)].map(present)) {
      each.messages += frames.length;
      each.bytes += sum(frames.map(({ length }) => length));
    }
  };
  const writes = nodes * SIMULATED.writesPerNode;
  let answered = 0;
  for (let i = 0; i < writes; i++) {
    const call = callIn(0, internalCallOf("set", [`${NAME}:${i}`, JSON.stringify(VALUE)]));
    scheduler.after((i * SIMULATED.milliseconds) / writes, () =>
      present(leaders.get(present(present(hosts[0].node).groupOfKey(call.args[0], 0)))).execute(
        call,
        {},
        (reply) => {
          if (reply instanceof Failure) throw new Error(reply.message);
          answered++;
        },
      ),
    );
  }
  if (!scheduler.runUntil(() => answered === writes, scheduler.now() + SIMULATED.limit))
    throw new Error("some simulated writes have no answer");
  /** @param {"messages" | "bytes"} what */
  const each = (what) => [...traffic.values()].map((counts) => counts[what] / writes);
  return {
    messages: Math.max(...each("messages")),
    bytes: Math.max(...each("bytes")),
    // Both of its ends have counted a message.
    allMessages: sum(each("messages")) / 2,
  };
}
