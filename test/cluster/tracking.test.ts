/** Client-side caching over three processes: read at one node, written through another. */
import { createClient } from "redis";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { TestClient, type Wire } from "../../src/server/resp/client.testkit.ts";
import { TestCluster, until } from "./cluster.testkit.ts";

let cluster: TestCluster;
let writer: TestClient;
const clients: TestClient[] = [];

beforeAll(async () => {
  cluster = await TestCluster.create(3);
  cluster.start();
  await cluster.untilReady();
  await cluster.nodes[0]!.admin({
    type: "keyspace-create",
    spec: { name: "likes", shards: 1, replication: "quorum" },
  });
  await cluster.untilReady();
  writer = await TestClient.connect(`127.0.0.1:${cluster.nodes[0]!.ports.resp}`);
});
afterEach(() => Promise.all(clients.splice(0).map((client) => client.close())));
afterAll(() => cluster.end());

async function after(...lines: readonly string[]): Promise<TestClient> {
  const client = await TestClient.connect(`127.0.0.1:${cluster.nodes[1]!.ports.resp}`);
  clients.push(client);
  for (const line of lines) await client.call(...line.split(" "));
  return client;
}

const tracking = (options: string, ...lines: readonly string[]): Promise<TestClient> =>
  after("HELLO 3", `CLIENT TRACKING ON ${options}`.trim(), ...lines);
const invalidation = (key: string): Wire => ({ push: ["invalidate", [key]] });

/** An election, as on a slow machine, rightly invalidates everything. */
const EXACT = { retry: 2 };

test.each([
  ["", ["GET b"]],
  ["", ["HSCAN b 0"]],
  ["", ["EVAL_RO return(redis.call('get',KEYS[1])) 1 b"]],
  ["OPTIN", ["CLIENT CACHING YES", "GET b", "GET a"]],
  ["OPTIN", ["CLIENT CACHING YES", "MULTI", "PING", "GET b", "EXEC", "GET a"]],
  ["OPTOUT", ["CLIENT CACHING NO", "GET a", "GET b"]],
  ["BCAST PREFIX b", []],
  ["BCAST NOLOOP PREFIX b", ["SET by-myself 1"]],
  ["NOLOOP", ["MGET b c", "SET c 1"]],
])("%s %j hears of b alone", EXACT, async (options, lines) => {
  const client = await tracking(options, ...lines);
  await writer.pipeline(["SET", "a", 1], ["SET", "b", 1]);
  expect(await client.read()).toEqual(invalidation("b"));
});

test("a blocked client hears of a key once, and of FLUSHALL", EXACT, async () => {
  const client = await tracking("", "GET d");
  client.write("BLPOP nothing 0\r\n");
  await writer.pipeline(["SET", "d", 1], ["SET", "d", 2]);
  expect(await client.read()).toEqual(invalidation("d"));
  await writer.call("FLUSHALL");
  expect(await client.read()).toEqual({ push: ["invalidate", null] });
});

test("a key that cannot be watched is invalidated right behind its reply", EXACT, async () => {
  const client = await tracking("");
  expect([await client.call("GET", "likes:a"), await client.read()]).toEqual([null, invalidation("likes:a")]);
});

test("a subscriber in RESP2 hears for another client", EXACT, async () => {
  const listener = await after();
  const [id] = await listener.pipeline(["CLIENT", "ID"], ["SUBSCRIBE", "__redis__:invalidate"]);
  await after(`CLIENT TRACKING ON REDIRECT ${id as number}`, "GET e");
  await writer.call("SET", "e", 1);
  expect(await listener.read()).toEqual(["message", "__redis__:invalidate", ["e"]]);
});

test("node-redis' cache keeps nothing stale: with racing writes, its own, and a killed leader", async () => {
  const leader = await cluster.busiestLeader();
  const [here, there] = cluster.nodes.filter((node) => node !== leader);
  const url = `redis://127.0.0.1:${here!.ports.resp}`;
  const redis = await createClient({ url, RESP: 3, clientSideCache: { maxEntries: 10_000 } }).connect();
  const other = await TestClient.connect(`127.0.0.1:${there!.ports.resp}`);
  clients.push(other);
  try {
    for (let round = 0; round < 40; round++) {
      if (round === 20) await leader.signal("SIGKILL");
      await until(async () => (await other.call("SET", "n", "first")) === "+OK", "a leader");
      // A write may fail while leaders change; only an acknowledged one has to be seen.
      await until(
        async () => (await Promise.all([other.call("SET", "n", round), redis.get("n")]))[0] === "+OK",
        "the racing write",
      );
      await until(async () => (await redis.get("n")) === `${round}`, "the new value, which is acknowledged");
      await redis.set("n", "own");
      expect([await redis.get("n"), await redis.get("n")]).toEqual(["own", "own"]);
    }
    expect(redis.clientSideCache!.stats().hitCount).toBeGreaterThan(0);
  } finally {
    redis.destroy();
  }
});
