/** Cluster-aware clients: they go to the leaders, and follow them. */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { runInThisContext } from "node:vm";
import { Cluster, Redis } from "ioredis";
import { createCluster } from "redis";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { connect, counter } from "../../src/entries/client.ts";
import { extent } from "../extent.ts";
import { lacks } from "../requirements.ts";
import { sleep, TestCluster, type TestNode, until } from "./cluster.testkit.ts";

const KEYS = Array.from({ length: 30 }, (_, i) => `k${i}`);
/** Before a kill, and after it. */
const INCREMENTS = extent({ gate: 300, soak: 1000 });

let cluster: TestCluster;
let nodes: readonly TestNode[];
const endings: (() => void)[] = [];

beforeAll(async () => {
  cluster = await TestCluster.create(3, { clusterPorts: true });
  cluster.start();
  await cluster.untilReady();
  nodes = cluster.nodes;
  const created = await nodes[0]!.admin({
    type: "keyspace-create",
    spec: { name: "users", replication: "raft", shards: 4 },
  });
  expect(created).toMatchObject({ ok: true });
  await cluster.untilWhole();
});

afterEach(() => {
  for (const end of endings.splice(0)) end();
});

afterAll(() => cluster.end());

/** Of all nodes that run: how many requests they have passed on to others. */
async function forwarded(): Promise<number> {
  const counts = nodes
    .filter((node) => node.isRunning)
    .map((node) => node.metric("requests_forwarded_total"));
  return (await Promise.all(counts)).reduce((sum, count) => sum + count, 0);
}

/** How often the clients of these ports were redirected. */
async function redirects(port: "resp" | "cluster"): Promise<number> {
  let sum = 0;
  for (const { isRunning, ports } of nodes) {
    if (!isRunning) continue;
    const client = new Redis(ports[port], "127.0.0.1");
    sum += Number(/^redirects:(\d+)/m.exec(await client.info("stats"))![1]);
    client.disconnect();
  }
  return sum;
}

/** Gives every shard of the default keyspace to the next node. */
async function moveLeaders(): Promise<void> {
  const status = (await nodes[0]!.status())!;
  for (const { group, leader } of status.keyspaces.find(({ name }) => name === "default")!.shardList) {
    const at = status.nodes.findIndex(({ id }) => id === leader);
    const to = status.nodes[(at + 1) % status.nodes.length]!.name;
    expect(await nodes[0]!.admin({ type: "transfer-leader", group, to })).toMatchObject({ ok: true });
  }
}

interface Client {
  incr(key: string): Promise<unknown>;
}

const incrementAll = (client: Client, keys: readonly string[]): Promise<unknown[]> =>
  Promise.all(keys.map((key) => client.incr(key)));

/** Until a round needs no redirect: the client has the right map, and leaders stay where they are for a moment. */
const settles = (client: Client, keys = KEYS): Promise<void> =>
  until(async () => {
    const before = await redirects("cluster");
    await incrementAll(client, keys);
    return (await redirects("cluster")) === before;
  }, "a round without a redirect");

function ioredis(): Promise<Client> {
  const client = new Cluster([{ host: "127.0.0.1", port: nodes[0]!.ports.cluster }]);
  client.on("error", () => undefined);
  endings.push(() => client.disconnect());
  return Promise.resolve(client);
}

async function nodeRedis(): Promise<Client> {
  // By itself it tries a node that is gone for five seconds before it asks the others. It asks once, and goes on with
  // what it is told then.
  const client = createCluster({
    RESP: 3,
    // All of them: with a single one it finds nobody any more once that one is gone.
    rootNodes: nodes.map(({ ports }) => ({ url: `redis://127.0.0.1:${ports.cluster}` })),
    topologyRefreshOnReconnectionAttemptStrategy: 2000,
  });
  client.on("error", () => undefined);
  await client.connect();
  endings.push(() => client.destroy());
  return client;
}

describe.each([
  ["ioredis", ioredis],
  ["node-redis", nodeRedis],
] as const)("%s", (_name, open) => {
  test("goes to the leaders at once, and follows them when they change; nothing is forwarded", async () => {
    const client = await open();
    await settles(client);
    const before = [await forwarded(), await redirects("cluster")] as const;
    await moveLeaders();
    await incrementAll(client, KEYS);
    await settles(client);
    expect(await redirects("cluster")).toBeGreaterThan(before[1]);
    // What was under way at a leader while it gave up its place is passed on. Of a plain client's, most would be.
    expect((await forwarded()) - before[0]).toBeLessThan(KEYS.length / 4);
  });

  test("keys of other keyspaces are served too, and do not disturb its slot map", async () => {
    const client = await open();
    const others = KEYS.map((key) => `users:${key}`);
    await expect(settles(client, [...others, ...KEYS, ...others, ...KEYS])).resolves.toBeUndefined();
  });
});

test("commands sent to every node and summed count each key of all keyspaces once", async () => {
  const spec = { name: "notes", replication: "gossip", shards: 3 } as const;
  expect(await nodes[0]!.admin({ type: "keyspace-create", spec })).toMatchObject({ ok: true });
  const plain = new Redis(nodes[0]!.ports.resp, "127.0.0.1");
  const io = (await ioredis()) as Cluster;
  const node = (await nodeRedis()) as ReturnType<typeof createCluster>;
  const names = KEYS.flatMap((key) => [`all-${key}`, `users:all-${key}`, `notes:all-${key}`]);
  await Promise.all(names.map((name) => io.set(name, 1)));
  // The state of a gossip keyspace is read at any replica: all have to have heard of it.
  const total = async (): Promise<number> => {
    const counts = await Promise.all(io.nodes("master").map((master) => master.dbsize()));
    return counts.reduce((sum, count) => sum + count, 0);
  };
  await until(async () => (await total()) === (await plain.dbsize()), "the same number of keys");
  expect(await node.dbSize()).toBe(await plain.dbsize());

  const scanned = async (): Promise<readonly string[]> => {
    const found: string[] = [];
    for (const master of node.masters) {
      const client = await node.nodeClient(master);
      for await (const page of client.scanIterator({ MATCH: "*all-*", COUNT: 5 })) found.push(...page);
    }
    return found.toSorted();
  };
  // Where a leader moves meanwhile, its keys are found at both nodes.
  await expect.poll(scanned).toEqual(names.toSorted());
  plain.disconnect();
});

test("scans that are under way lose no key when all leaders change", async () => {
  const client = (await ioredis()) as Cluster;
  const names = KEYS.map((key) => `moving-${key}`);
  await Promise.all(names.map((name) => client.set(name, 1)));
  const scans = client.nodes("master").map((master) => ({ master, cursor: "0", found: [] as string[] }));
  const step = async (scan: (typeof scans)[number]): Promise<void> => {
    const [cursor, page] = await scan.master.scan(scan.cursor, "MATCH", "moving-*", "COUNT", 5);
    scan.cursor = cursor;
    scan.found.push(...page);
  };
  await Promise.all(scans.map(step));
  await moveLeaders();
  for (const scan of scans) while (scan.cursor !== "0") await step(scan);
  expect([...new Set(scans.flatMap(({ found }) => found))].sort()).toEqual(names.toSorted());
});

test("plain clients are forwarded, never redirected", async () => {
  const client = new Redis(nodes[0]!.ports.resp, "127.0.0.1");
  endings.push(() => client.disconnect());
  const before = await forwarded();
  await incrementAll(client, KEYS);
  await moveLeaders();
  await incrementAll(client, KEYS);
  expect(await forwarded()).toBeGreaterThan(before);
  expect(await redirects("resp")).toBe(0);
});

test("the typed client goes to the leaders too, and follows them after one request", async () => {
  const url = `kvorum://127.0.0.1:${nodes[0]!.ports.resp}`;
  const db = await connect(url, { keyspaces: { hits: counter({ shards: 4 }) }, ensure: true });
  endings.push(() => db.close());
  const hit = async (): Promise<number> => {
    const before = await forwarded();
    for (const key of KEYS.slice(0, 12)) {
      await db.hits.increment(key);
      await db.hits.get(key);
    }
    return (await forwarded()) - before;
  };
  await hit();
  expect(await hit()).toBe(0);
  const status = (await nodes[0]!.status())!;
  const { shardList } = status.keyspaces.find(({ name }) => name === "hits")!;
  for (const { group, leader } of shardList) {
    const to = status.nodes.find(({ id }) => id !== leader)!.name;
    expect(await nodes[0]!.admin({ type: "transfer-leader", group, to })).toMatchObject({ ok: true });
  }
  // The first that comes to each shard's former leader, and brings the news back.
  expect(await hit()).toBeLessThanOrEqual(shardList.length);
});

test.skipIf(lacks("redis-cli", "redis-benchmark"))(
  "redis-cli -c follows redirects, redis-benchmark --cluster finds all leaders",
  () => {
    const run = (tool: string, args: readonly string[], input = ""): string => {
      const port = String(nodes[0]!.ports.cluster);
      const { status, stdout } = spawnSync(tool, ["-p", port, ...args], { input, encoding: "utf8" });
      expect(status).toBe(0);
      return stdout;
    };
    const commands = KEYS.map((key) => `set text-${key} x\nget text-${key}\n`).join("");
    expect(run("redis-cli", ["-c"], commands).match(/^x$/gm)).toHaveLength(KEYS.length);
    const report = run("redis-benchmark", ["--cluster", "-n", "100", "-c", "6", "-t", "set,get", "-q"]);
    // On a busy machine leaderships may only just have moved.
    expect(report).toMatch(/Cluster has [23] master nodes/);
    expect(report.match(/requests per second/g)).toHaveLength(2);
  },
);

/** The ioredis client as docs/guides/redis.md recommends it, at our ports. */
function recommended(): Cluster {
  const page = readFileSync(new URL("../../docs/guides/redis.md", import.meta.url), "utf8");
  const [, code] = /```ts\nimport \{ Cluster \} from "ioredis";\n([^]*?\n\}\);)/.exec(page)!;
  const here = nodes.map(({ ports }) => ({ host: "127.0.0.1", port: ports.cluster }));
  const make = runInThisContext(
    `(Cluster, here) => {${code!.replace("new Cluster(nodes", "new Cluster(here")}; return redis; }`,
  ) as (type: typeof Cluster, here: readonly object[]) => Cluster;
  const client = make(Cluster, here);
  client.on("error", () => undefined);
  endings.push(() => client.disconnect());
  return client;
}

test.each([
  ["ioredis as recommended", () => Promise.resolve(recommended())],
  ["node-redis", nodeRedis],
] as const)("%s: no increment counts twice when its leader is killed", async (_name, open) => {
  const client: Client = await open();
  const counts = new Map(KEYS.map((key) => [`exact-${_name}-${key}`, { done: 0, open: 0 }]));
  const load = { runs: true };
  const lanes = Array.from({ length: 20 }, async () => {
    while (load.runs) {
      for (const [key, count] of counts) {
        if (!load.runs) return;
        await client.incr(key).then(
          () => count.done++,
          () => (count.open++, sleep(20)),
        );
      }
    }
  });
  const acknowledged = (): number => [...counts.values()].reduce((sum, { done }) => sum + done, 0);
  const more = async (): Promise<void> => {
    const before = acknowledged();
    await until(() => Promise.resolve(acknowledged() >= before + INCREMENTS), "more increments");
  };
  await more();
  const victim = await cluster.busiestLeader();
  await victim.signal("SIGKILL");
  await more();
  load.runs = false;
  await Promise.all(lanes);
  const reader = new Redis(nodes.find((node) => node.isRunning)!.ports.resp, "127.0.0.1");
  for (const [key, { done, open }] of counts) {
    const value = Number(await reader.get(key));
    expect(value).toBeGreaterThanOrEqual(done);
    expect(value).toBeLessThanOrEqual(done + open);
  }
  reader.disconnect();
  victim.start();
  await cluster.untilWhole();
});

test("clients leave a killed leader, and the other nodes serve its keys", async () => {
  const clients = await Promise.all([ioredis(), nodeRedis()]);
  for (const client of clients) await incrementAll(client, KEYS);
  await (await cluster.busiestLeader()).signal("SIGKILL");
  for (const client of clients) {
    /** Why each of the keys is not served yet. */
    const missing = new Map(KEYS.map((key) => [key, "never asked"]));
    const isServed = async (): Promise<boolean> => {
      await Promise.all(
        [...missing.keys()].map((key) =>
          client.incr(key).then(
            () => missing.delete(key),
            (error: unknown) => missing.set(key, String(error)),
          ),
        ),
      );
      return missing.size === 0;
    };
    await until(isServed, "all keys to be served again").catch(() => undefined);
    expect(Object.fromEntries(missing)).toEqual({});
  }
});
