import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { defaultOptions } from "../../options/table.ts";
import { startServer } from "../../start-server.ts";
import { memoryLog, TestClient } from "../client.testkit.ts";

const directory = mkdtempSync(join(tmpdir(), "kvorum-size-"));
let server: Awaited<ReturnType<typeof startServer>>;
let client: TestClient;

const connect = (): Promise<TestClient> => TestClient.connect(server.addresses.resp!);
const call = (text: string): Promise<unknown> => client.call(...text.split(" "));

async function info(): Promise<Record<string, string>> {
  return Object.fromEntries(
    String(await call("INFO"))
      .split("\r\n")
      .map((line) => line.split(":")),
  );
}

beforeAll(async () => {
  const options = defaultOptions({ respPort: 0, httpPort: 0, peerPort: 0, dataDir: directory });
  server = await startServer(options, memoryLog().log, "test");
  await new Promise<void>((resolve) => server.node.whenReady(resolve));
  client = await connect();
});

afterAll(async () => {
  await server.close();
  rmSync(directory, { recursive: true });
});

beforeEach(async () => {
  for (const text of ["CONFIG SET maxmemory 0 maxmemory-policy noeviction", "FLUSHALL", "CONFIG RESETSTAT"])
    expect(await call(text)).toBe("+OK");
});

test("CONFIG sets the limit of the keyspace, in the order of a pipeline", async () => {
  const texts = [
    "CONFIG SET maxmemory-policy ALLKEYS-LRU",
    "CONFIG SET maxmemory 1gb",
    "CONFIG GET maxmemory",
  ];
  expect(await Promise.all(texts.map(call))).toEqual(["+OK", "+OK", ["maxmemory", "1073741824"]]);
  expect(server.node.keyspaces()[0]!.limits).toMatchObject({ maxBytes: 2 ** 30, eviction: "allkeys-lru" });
  expect(await call("CONFIG SET maxmemory 1 maxmemory-policy lru")).toMatch(
    /one of the following: volatile-lru, /,
  );
  expect(await call("CONFIG SET maxmemory lots")).toMatch(/must be a memory value$/);
  await call("SET a 1");
  expect(await info()).toMatchObject({
    used_memory: "43",
    maxmemory_human: "1.00G",
    maxmemory_policy: "allkeys-lru",
  });
});

test("each database has a limit of its own", async () => {
  const texts = [
    "SELECT 1",
    "CONFIG SET maxmemory 1",
    "SET a 1",
    "CONFIG GET maxmemory",
    "SELECT 0",
    "CONFIG GET maxmemory",
  ];
  const replies = await Promise.all(texts.map(call));
  expect([replies[1], replies[3], replies[5]]).toEqual(["+OK", ["maxmemory", "1"], ["maxmemory", "0"]]);
});

test("a new database does not inherit the limit of database 0", async () => {
  await call("CONFIG SET maxmemory 1 maxmemory-policy allkeys-lru");
  const texts = ["SELECT 2", "SET session 1", "CONFIG GET maxmemory maxmemory-policy", "SELECT 0"];
  const replies = await Promise.all(texts.map(call));
  expect(replies[2]).toEqual(["maxmemory", "0", "maxmemory-policy", "noeviction"]);
});

test("a full keyspace answers as Redis does", async () => {
  await call("SET a 1");
  await call("CONFIG SET maxmemory 1");
  const oom = "OOM command not allowed when used memory > 'maxmemory'.";
  expect(await call("SET b 1")).toBe(`-${oom}`);
  const replies = await Promise.all(["MULTI", "DEL a", "SET b 1", "EXEC"].map(call));
  expect(replies.at(-1)).toBe(`-EXECABORT Transaction discarded because of: ${oom}`);
  expect([await call("DEL a"), await call("SET a 1"), await call("FLUSHALL")]).toEqual([1, "+OK", "+OK"]);
  await call("SET a 1");
  expect((await Promise.all(["MULTI", "FLUSHDB", "EXEC"].map(call))).at(-1)).toEqual(["+OK"]);
});

test("an eviction is notified, invalidates clients' caches, and is counted", async () => {
  await call("CONFIG SET notify-keyspace-events Ee");
  const [subscriber, tracker] = [await connect(), await connect()];
  await subscriber.call("SUBSCRIBE", "__keyevent@0__:evicted");
  const listener = await connect();
  const id = String(await listener.call("CLIENT", "ID"));
  await listener.call("SUBSCRIBE", "__redis__:invalidate");
  await call("SET a 1");
  await tracker.call("CLIENT", "TRACKING", "ON", "BCAST", "REDIRECT", id);
  await tracker.call("GET", "a");
  await call("CONFIG SET maxmemory 1 maxmemory-policy allkeys-lfu");
  expect(await subscriber.read()).toEqual(["message", "__keyevent@0__:evicted", "a"]);
  expect(await listener.read()).toEqual(["message", "__redis__:invalidate", ["a"]]);
  expect(await info()).toMatchObject({ evicted_keys: "1", used_memory: "0", used_memory_peak: "43" });
});

test("INFO has what dashboards read", async () => {
  for (const text of ["HSET h f 1", "HGET h other", "HGETALL h", "MGET a b", "SET a 1 PX 1"])
    await call(text);
  await client.call("EVAL", "return redis.call('get', 'c')", 0);
  await expect.poll(async () => (await info())["expired_keys"]).toBe("1");
  const fields = await info();
  expect(fields).toMatchObject({
    keyspace_hits: "2",
    keyspace_misses: "3",
    evicted_keys: "0",
    maxmemory: "0",
  });
  expect(Number(fields["used_memory_peak"])).toBeGreaterThanOrEqual(Number(fields["used_memory"]));
  expect(Number(fields["total_system_memory"])).toBeGreaterThan(Number(fields["used_memory"]));
  expect(fields["used_memory_peak_human"]).toMatch(/^\d+\.\d\d[MG]$/);
  await call("WATCH h");
  expect([await call("INFO cpu"), await info()]).toMatchObject([
    expect.stringMatching(/^# CPU/),
    { watching_clients: "1" },
  ]);
  await call("UNWATCH");
});

test("INFO counts the keys with a time to live in each database", async () => {
  for (const text of ["SET a 1", "SET b 1 EX 10000", "SET c 1 EX 30000", "SELECT 1", "SET d 1", "SELECT 0"])
    await call(text);
  const { db0, db1 } = await info();
  expect(db0).toMatch(/^keys=3,expires=2,avg_ttl=(199\d{5}|20000000)$/);
  expect(db1).toBe("keys=1,expires=0,avg_ttl=0");
});
