/**
 * The replication protocols side by side: a keyspace of each in one cluster, with its defaults, loaded in turns.
 *
 *   node bench/protocols.mjs [--replication primary,chain,…] [--nodes 3] [--rounds 3] [--seconds 5] [--port 8700]
 *
 * Each node has a replica, and 64 connections go to all nodes. Figures are ratios to `raft` in the same round.
 * `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { Cluster } from "./lib/cluster.mjs";
import { readFlags, replicationOf } from "./lib/flags.mjs";
import { generate, measureLoad, warmUpLoad } from "./lib/generator.mjs";
import { inTurns } from "./lib/rounds.mjs";
import { markdown, ratioOf } from "./lib/table.mjs";
import { ROUND_SECONDS } from "./lib/warm-up.mjs";

const flags = readFlags({
  replication: "primary,chain,active,paxos,quorum,gossip",
  nodes: 3,
  rounds: 3,
  seconds: ROUND_SECONDS,
  port: 8700,
});
const protocols = [...new Set(["raft", ...flags.replication.split(",")])].map(replicationOf);

/** @param {string} name */
const loadOf = (name) => ({
  ports: cluster.ports,
  prefix: `${name}:`,
  keys: 1000,
  value: "x".repeat(100),
  clients: 64,
  seconds: flags.seconds,
});

/** @param {"write" | "read"} kind */
async function compare(kind) {
  for (const name of protocols) await warmUpLoad(`${name}, ${kind}s`, { ...loadOf(name), kind });
  return inTurns(flags.rounds, protocols, (name) =>
    measureLoad(() => cluster.cpuOfAll().all, { ...loadOf(name), kind, warmSeconds: 0.3 }),
  );
}

const cluster = new Cluster({ nodes: flags.nodes, port: flags.port });
await cluster.start();
for (const name of protocols)
  await cluster.createKeyspace({ name, replication: name, replicas: flags.nodes });
await cluster.untilAllReady();
for (const name of protocols) await generate({ ...loadOf(name), kind: "fill" });
const [writes, reads] = [await compare("write"), await compare("read")];
const rows = protocols.map((name, i) => [
  `\`${name}\``,
  ratioOf(writes[i], writes[0], "perSecond"),
  ratioOf(writes[i], writes[0], "cpu"),
  ratioOf(reads[i], reads[0], "perSecond"),
]);
console.log(markdown(["relative to `raft`", "writes/s", "CPU per write", "reads/s"], rows.slice(1)));
await cluster.stop();
