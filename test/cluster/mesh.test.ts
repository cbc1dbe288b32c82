/** docs/operating/regions.md on real processes. */
import { readFileSync } from "node:fs";
import { Redis } from "ioredis";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { connect, counter, type ReachOptions } from "../../src/entries/client.ts";
import { extent } from "../extent.ts";
import { WAIT_LIMIT_MS } from "../timeout.ts";
import { TestCluster, until } from "./cluster.testkit.ts";

/** It takes five voters and a ring beside them until anything is relayed. */
const NODES = extent({ gate: 4, soak: 14 });
const keyspaces = { hits: counter() };
let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.create(NODES);
  cluster.nodes.forEach((node, at) => {
    node.args = [...node.args, `--mesh=${at === 0 ? "proxy" : "subset"}`, `--zone=z${at % 3}`];
  });
  cluster.start();
  await cluster.untilReady();
});

afterAll(() => cluster.end());

async function open(options: ReachOptions, url = cluster.url) {
  const db = await connect(url, {
    keyspaces,
    ensure: true,
    // Up to fourteen processes share the cores, so elections and the detection of a kill can take seconds.
    timeout: WAIT_LIMIT_MS,
    openTimeout: WAIT_LIMIT_MS,
    ...options,
  });
  onTestFinished(() => db.close());
  return db;
}

const sum = async (metric: string): Promise<number> =>
  (await Promise.all(cluster.nodes.map((node) => node.metric(metric)))).reduce((a, b) => a + b);

async function clientConnections(): Promise<number> {
  let count = 0;
  for (const { ports } of cluster.nodes) {
    const redis = new Redis(ports.resp, "127.0.0.1");
    count += Number(/connected_clients:(\d+)/.exec(await redis.info("clients"))![1]) - 1;
    await redis.quit();
  }
  return count;
}

test.each([
  [{ mesh: "ring" }, "mesh is one of full, subset, proxy"],
  [{ subsetSize: 0 }, "subsetSize"],
  [{ clientIndex: Number.NaN }, "clientIndex"],
  [{ zone: 1 }, "zone"],
])("%o is refused", (options, message) => expect(open(options as ReachOptions)).rejects.toThrow(message));

test("a client that knows only the proxy creates its keyspace there, and is told its zone", async () => {
  const db = await open({}, `kvorum://127.0.0.1:${cluster.nodes[0]!.ports.resp}`);
  expect(db.status().zone).toBe("z0");
  expect(await db.hits.increment("first")).toBe(1);
});

test("increments through a subset and a proxy count once while a node is killed", async () => {
  expect(readFileSync(new URL("../../docs/operating/regions.md", import.meta.url), "utf8")).toContain(
    'mesh: "subset", subsetSize: 2, clientIndex: 7',
  );
  const clients = [
    await open({ mesh: "subset", subsetSize: 2, clientIndex: 7 }),
    await open({ mesh: "proxy" }),
  ];
  const keys = Array.from({ length: 40 }, (_, at) => `k${at}`);
  const round = () => Promise.all(clients.flatMap((db) => keys.map((key) => db.hits.increment(key, 1))));
  await round();
  await until(async () => (await clientConnections()) <= 3, "connections to seeds to be closed");
  if (NODES > 4) {
    await until(async () => (await sum("mesh_links")) < NODES * (NODES - 1), "nodes to hang up");
    await until(async () => (await sum("mesh_relayed_total")) > 0, "a message to be relayed");
  }
  const proxy = (await cluster.nodes[0]!.status())!;
  expect([proxy.replicas.length, clients[1]!.status().subset]).toEqual([1, [proxy.id]]);
  const victim = proxy.nodes.find(({ id }) => id === clients[0]!.status().subset![0])!;
  await Promise.all([round(), cluster.nodes.find(({ name }) => name === victim.name)!.signal("SIGKILL")]);
  await round();
  for (let clientIndex = 0; clientIndex < NODES; clientIndex++) {
    const db = await open({ mesh: "subset", clientIndex });
    expect(await Promise.all(keys.map((key) => db.hits.get(key)))).toEqual(keys.map(() => 6));
  }
});
