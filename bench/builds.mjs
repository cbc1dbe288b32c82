/**
 * Two or more builds of Kvorum against each other. A cluster of each runs all the time and idles while another one is
 * measured, in slices of a second or two that take turns: what else the machine does strikes all of them alike, so
 * that differences of a few percent show.
 *
 *   npm run build && node bench/builds.mjs DIST DIST … [--rounds 15] [--seconds 1.5] [--port 8300] [--only pipeline,reads]
 *                                          [--replication quorum] [--shards 100,1000] [--warm 0] [--spread] [--stall 50]
 *
 * DIST is the `dist` folder of a checkout. Figures are medians; ratios, to the first build in the same round, as well.
 *
 *   --nodes         of each cluster (3)
 *   --keys          that are filled, and then overwritten at random (1000)
 *   --replication   of a keyspace made for it, instead of `default`
 *   --shards        of that keyspace (1); each has 20 keys at least. With several numbers, as in 100,1000, there is a cluster for each
 *   --warm          seconds of writes before the usual warm-up (0); leaderships of hundreds of shards need minutes to follow them
 *   --spread        connections go to all three nodes instead of one
 *   --follower      leaders stay where they are, and connections go to a node that does not lead the first shard
 *   --rate          requests a second, instead of a closed loop
 *   --large         so many values of 8 KiB are written each second beside the load, which forces flushes
 *   --stall         about once a second one of the nodes that are not asked stands still for so many milliseconds
 *
 * `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { resolve } from "node:path";
import { Cluster, sleep, stallNodes } from "./lib/cluster.mjs";
import { chosenNames, readFlags, replicationOf } from "./lib/flags.mjs";
import { generate, measureLoad, startLoad, warmUpLoad } from "./lib/generator.mjs";
import { present } from "./lib/present.mjs";
import { unlessSmoke } from "./lib/smoke.mjs";
import { comparisonTable } from "./lib/table.mjs";

/**
 * @import { Load, LoadResult } from "./lib/generator.mjs"
 * @import { Rounds } from "./lib/table.mjs"
 */

/**
 * @typedef {{ name: string, cluster: Cluster, shape: Omit<Load, "clients">, results: Record<string, Rounds> }} Build
 */

const flags = readFlags({
  rounds: 15,
  seconds: 1.5,
  port: 8300,
  nodes: 3,
  keys: 1000,
  only: "",
  replication: undefined,
  shards: undefined,
  warm: 0,
  spread: false,
  follower: false,
  stall: 0,
  rate: 0,
  large: 0,
  positionals: [],
});
if (flags.positionals.length === 0) {
  console.error("Name the dist folders to compare: node bench/builds.mjs OLD/dist NEW/dist");
  process.exit(2);
}
/** @type {Record<string, Omit<Load, "ports" | "keys">>} */
const ALL_LOADS = {
  "1 connection": { clients: 1 },
  "64 connections, plain": { clients: 64 },
  "256 connections": { clients: 256 },
  "64 connections, 16 in a pipeline": { clients: 64, pipeline: 16 },
  "reads, 64 connections": { clients: 64, kind: "read" },
  "reads, 16 in a pipeline": { clients: 64, kind: "read", pipeline: 16 },
  "reads, 1 connection": { clients: 1, kind: "read" },
  "reads beside writes, 64 connections": { clients: 64, kind: "read", beside: 16 },
};
const LOADS = chosenNames(Object.keys(ALL_LOADS), flags.only);
const SHARDS = (flags.shards ?? "1").split(",").map(Number);
const SHAPE = { keys: Math.max(flags.keys, 20 * Math.max(...SHARDS)), value: "x".repeat(100) };
const LARGE = { clients: 1, rate: flags.large, valueBytes: 8192, keys: 20_000, prefix: "L" };
const KEYSPACE = "measured";
const MEASURES = { "writes/s": "perSecond", "p50 µs": "p50", "p99 µs": "p99", "CPU µs/op": "cpu" };

/** @type {Build[]} */
const builds = [];
const setups = flags.positionals.flatMap((dist) => SHARDS.map((shards) => ({ dist, shards })));
for (const [i, { dist, shards }] of setups.entries()) {
  const serveFlags = flags.follower ? ["--placement-leaders-follow-writes", "false"] : [];
  const cluster = new Cluster({
    nodes: flags.nodes,
    port: flags.port + 50 * i,
    flags: serveFlags,
    dist: resolve(dist),
  });
  await cluster.start();
  /** @type {Build["shape"]} */
  const shape = { ...SHAPE, ports: flags.spread ? cluster.ports : cluster.ports.slice(0, 1) };
  if (flags.replication !== undefined || flags.shards !== undefined) {
    await cluster.createKeyspace({
      name: KEYSPACE,
      replication: replicationOf(flags.replication ?? "raft"),
      shards,
    });
    await sleep(unlessSmoke(1000 + 5 * shards, 0));
    shape.prefix = `${KEYSPACE}:`;
  }
  await generate({ ...shape, kind: "fill", clients: 8, pipeline: 100, seconds: Infinity, setUp: true });
  if (flags.follower)
    shape.ports = [await portOfFollower(cluster, shape.prefix === undefined ? "default" : KEYSPACE)];
  for (let warm = 0; warm < flags.warm; warm += 3)
    await generate({ ...shape, kind: "write", clients: 64, seconds: 3 });
  for (const load of LOADS) await warmUpLoad(`${dist}, ${load}`, { ...shape, ...ALL_LOADS[load] });
  builds.push({
    name: SHARDS.length > 1 ? `${dist}, ${shards} shards` : dist,
    cluster,
    shape,
    results: Object.fromEntries(LOADS.map((load) => [load, []])),
  });
}

/** @type {(cluster: Cluster, name: string) => Promise<number>} */
async function portOfFollower(cluster, name) {
  // An idle shard's leadership takes two seconds to reach its preferred node.
  await sleep(unlessSmoke(3000, 0));
  const { keyspaces, nodes } = await cluster.status();
  const { leader } = present(keyspaces.find((keyspace) => keyspace.name === name)).shardList[0];
  const follower = present(nodes.find(({ id }) => id !== leader));
  return present(cluster.nodes.find((node) => node.name === follower.name)).resp;
}

/**
 * One slice of a load.
 * @type {(build: Build, how: (typeof ALL_LOADS)[string]) => Promise<LoadResult>}
 */
async function measure({ cluster, shape }, how) {
  /** @type {Load} */
  const load = { ...shape, kind: "write", seconds: flags.seconds, warmSeconds: 0.3, ...how };
  if (flags.rate > 0) load.rate = flags.rate;
  const endLarge = flags.large > 0 ? await startLoad({ ...LARGE, ports: shape.ports }) : undefined;
  const pause = () => 1000 * (0.5 + Math.random());
  const endStalls = flags.stall > 0 ? stallNodes(cluster.nodes.slice(1), flags.stall, pause) : undefined;
  return measureLoad(() => cluster.cpuOfAll().all, load)
    .finally(endStalls)
    .finally(endLarge);
}

for (let round = 0; round < flags.rounds; round++) {
  for (const load of LOADS) {
    for (let i = 0; i < builds.length; i++) {
      const build = builds[(i + round) % builds.length];
      build.results[load].push(await measure(build, ALL_LOADS[load]));
    }
  }
}
for (const { cluster } of builds) await cluster.stop();

for (const load of LOADS) {
  /** @type {[string, Rounds][]} */
  const contenders = builds.map(({ name, results }) => [name, results[load]]);
  console.log(comparisonTable(load, MEASURES, contenders));
}
