/**
 * Two or more builds of Kvorum against each other. A cluster of each runs all the time and idles while another one is measured, in slices of
 * a second or two that take turns: what else the machine does strikes all of them alike, so that differences of a few percent show.
 *
 *   npm run build && node bench/builds.mjs DIST DIST … [--rounds 15] [--seconds 1.5] [--port 8300] [--only pipeline,reads]
 *                                          [--replication quorum] [--shards 100,1000] [--warm 9] [--spread] [--stall 50]
 *
 * DIST is the `dist` folder of a checkout. Figures are medians; ratios, to the first build in the same round, as well.
 *
 *   --replication   of a keyspace made for it, instead of `default`
 *   --shards        of that keyspace (1); each has 20 keys at least. With several numbers, as in 100,1000, there is a cluster for each
 *   --warm          seconds of writes before the first round (9); leaderships of hundreds of shards need minutes to follow them
 *   --spread        connections go to all three nodes instead of one
 *   --follower      leaders stay where they are, and connections go to a node that does not lead the first shard
 *   --stall         about once a second one of the nodes that are not asked stands still for so many milliseconds
 *
 * `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { parseArgs } from "node:util";
import { resolve } from "node:path";
import { sleep } from "./lib/cluster.mjs";
import { generate } from "./lib/generator.mjs";
import { median } from "./lib/micro.mjs";
import { unlessSmoke } from "./lib/smoke.mjs";
import { table, times } from "./lib/table.mjs";

const { values: flags, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    rounds: { type: "string", default: "15" },
    seconds: { type: "string", default: "1.5" },
    port: { type: "string", default: "8300" },
    only: { type: "string" },
    replication: { type: "string" },
    shards: { type: "string" },
    warm: { type: "string", default: "9" },
    spread: { type: "boolean", default: false },
    follower: { type: "boolean", default: false },
    stall: { type: "string" },
  },
});
if (positionals.length === 0) {
  console.error("Name the dist folders to compare: node bench/builds.mjs OLD/dist NEW/dist");
  process.exit(2);
}
const ALL_LOADS = {
  "1 connection": { clients: 1 },
  "64 connections": { clients: 64 },
  "256 connections": { clients: 256 },
  "64 connections, 16 in a pipeline": { clients: 64, pipeline: 16 },
  "reads, 64 connections": { clients: 64, kind: "read" },
  "reads beside writes, 64 connections": { clients: 64, kind: "read", beside: 16 },
};
const wanted = flags.only?.split(",");
const LOADS = Object.fromEntries(
  Object.entries(ALL_LOADS).filter(([load]) => wanted?.some((part) => load.includes(part)) ?? true),
);
if (Object.keys(LOADS).length === 0) {
  console.error(`--only takes parts of these names: ${Object.keys(ALL_LOADS).join("; ")}`);
  process.exit(2);
}
const SHARDS = (flags.shards ?? "1").split(",").map(Number);
const SHAPE = { protocol: "resp", keys: Math.max(1000, 20 * Math.max(...SHARDS)), value: "x".repeat(100) };
const KEYSPACE = "measured";
const MEASURES = { "writes/s": "perSecond", "p50 µs": "p50", "p99 µs": "p99", "CPU µs/op": "cpu" };

const builds = [];
const setups = positionals.flatMap((dist) => SHARDS.map((shards) => ({ dist, shards })));
for (const [i, { dist, shards }] of setups.entries()) {
  process.env["KVORUM_DIST"] = resolve(dist);
  // Each import reads the variable anew.
  const { Cluster } = await import(`./lib/cluster.mjs?${i}`);
  const serveFlags = flags.follower ? ["--placement-leaders-follow-writes", "false"] : [];
  const cluster = new Cluster({ nodes: 3, port: Number(flags.port) + 50 * i, flags: serveFlags });
  await cluster.start();
  const shape = { ...SHAPE, ports: flags.spread ? cluster.ports : cluster.ports.slice(0, 1) };
  if (flags.replication !== undefined || flags.shards !== undefined) {
    const spec = { name: KEYSPACE, replication: flags.replication ?? "raft", shards };
    await cluster.admin({ type: "keyspace-create", spec });
    await sleep(unlessSmoke(1000 + 5 * shards, 0));
    shape.prefix = `${KEYSPACE}:`;
  }
  await generate({ ...shape, kind: "fill", clients: 8, pipeline: 16, setUp: true });
  if (flags.follower)
    shape.ports = [await portOfFollower(cluster, shape.prefix === undefined ? "default" : KEYSPACE)];
  for (let warm = 0; warm < Number(flags.warm); warm += 3)
    await generate({ ...shape, kind: "write", clients: 64, pipeline: 1, seconds: 3 });
  builds.push({
    name: SHARDS.length > 1 ? `${dist}, ${shards} shards` : dist,
    cluster,
    shape,
    results: Object.fromEntries(Object.keys(LOADS).map((load) => [load, []])),
  });
}

async function portOfFollower(cluster, name) {
  // An idle shard's leadership takes two seconds to reach its preferred node.
  await sleep(unlessSmoke(3000, 0));
  const { keyspaces, nodes } = await cluster.status(cluster.nodes[0]);
  const { leader } = keyspaces.find((keyspace) => keyspace.name === name).shardList[0];
  const follower = nodes.find(({ id }) => id !== leader);
  return cluster.nodes.find((node) => node.name === follower.name).resp;
}

/** Lets nodes of the cluster stand still now and then, until the returned function is called. */
function stall({ nodes }, milliseconds) {
  let timer;
  const next = () => {
    timer = setTimeout(
      () => {
        const { process: victim } = nodes[1 + Math.floor(Math.random() * (nodes.length - 1))];
        victim.kill("SIGSTOP");
        timer = setTimeout(() => {
          victim.kill("SIGCONT");
          next();
        }, milliseconds);
        stop = () => victim.kill("SIGCONT");
      },
      1000 * (0.5 + Math.random()),
    );
  };
  let stop = () => undefined;
  next();
  return () => {
    clearTimeout(timer);
    stop();
  };
}

/** One slice of a load; `beside`: so many more connections write meanwhile. */
async function measure({ cluster, shape }, { beside = 0, ...how }) {
  let before = 0;
  const onStart = () => {
    before = cluster.cpuOfAll().all;
  };
  const timing = { seconds: Number(flags.seconds), warmSeconds: 0.3 };
  const load = { ...shape, kind: "write", pipeline: 1, ...timing };
  const goOn = flags.stall === undefined ? () => undefined : stall(cluster, Number(flags.stall));
  const [result] = await Promise.all([
    generate({ ...load, ...how, onStart }),
    beside > 0 ? generate({ ...load, clients: beside }) : null,
  ]);
  goOn();
  return { ...result, cpu: (cluster.cpuOfAll().all - before) / result.ops };
}

for (let round = 0; round < Number(flags.rounds); round++) {
  for (const [load, how] of Object.entries(LOADS)) {
    for (let i = 0; i < builds.length; i++) {
      const build = builds[(i + round) % builds.length];
      build.results[load].push(await measure(build, how));
    }
  }
}
for (const { cluster } of builds) await cluster.stop();

for (const load of Object.keys(LOADS)) {
  const [{ results: reference }] = builds;
  const rows = builds.map(({ name, results }, i) => [
    name,
    ...Object.values(MEASURES).flatMap((measure) => {
      const ratio = median(
        results[load].map((result, round) => result[measure] / reference[load][round][measure]),
      );
      return [
        Math.round(median(results[load].map((result) => result[measure]))).toLocaleString("en-US"),
        i === 0 ? "" : times(ratio),
      ];
    }),
  ]);
  console.log(table([load, ...Object.keys(MEASURES).flatMap((title) => [title, ""])], rows));
}
