/** Scripts over three processes, with ioredis. */
import { readFileSync } from "node:fs";
import type { Redis } from "ioredis";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { KeyspaceDeclaration } from "../../src/api/keyspaces.ts";
import { TestClient } from "../../src/server/resp/client.testkit.ts";
import { TestCluster } from "./cluster.testkit.ts";

let cluster: TestCluster;
const clients: Redis[] = [];

async function at(node: number): Promise<Redis> {
  const client = await cluster.nodes[node]!.connected();
  clients.push(client);
  return client;
}

async function create(spec: KeyspaceDeclaration): Promise<void> {
  expect(await cluster.nodes[0]!.admin({ type: "keyspace-create", spec })).toMatchObject({ ok: true });
  await cluster.untilWhole();
}

beforeAll(async () => {
  // Every replica runs a script to its limit of instructions, which repays optimising.
  cluster = await TestCluster.create(3, { shards: 4, optimised: true });
  cluster.start();
  await cluster.untilReady();
  await create({ name: "app", shards: 2 });
  await create({ name: "likes", shards: 1, replication: "quorum" });
});

afterAll(() => {
  for (const client of clients) client.disconnect();
  return cluster.end();
});

const APPEND = "return redis.call('append', KEYS[1] .. 'log', ARGV[1])";
const library = (result: number): string =>
  `#!lua name=lib\nredis.register_function('f', function() return ${result} end)`;

test("the manual's example", async () => {
  const script = /```lua\n(.*?)```/s.exec(
    readFileSync(new URL("../../docs/guides/scripts.md", import.meta.url), "utf8"),
  )![1]!;
  const client = await at(0);
  expect(await Promise.all([1, 2, 3].map(() => client.eval(script, 1, "visits:ada", 2, 600)))).toEqual([
    1, 1, 0,
  ]);
});

test("a pipeline keeps its order while a shard fetches the code", async () => {
  const sha = (await (await at(0)).script("LOAD", APPEND)) as string;
  const client = await at(1);
  const replies = await Promise.all([
    client.evalsha(sha, 1, "app:{a}", "1"),
    client.append("app:{a}log", "2"),
    client.get("app:{a}log"),
    client.evalsha(sha, 1, "app:{a}", "3"),
    client.get("app:{a}log"),
  ]);
  expect(replies).toEqual([1, 2, "12", 3, "123"]);
  await client.script("FLUSH");
  await expect(client.evalsha(sha, 1, "app:{a}", "4")).rejects.toThrow(/^NOSCRIPT/);
});

test("a shard that is created later runs a library in its present version", async () => {
  const [admin, client] = [await at(0), await at(2)];
  await admin.function("LOAD", library(1));
  await create({ name: "later", shards: 1 });
  expect(await client.fcall("f", 1, "later:k")).toBe(1);
  await admin.function("LOAD", "REPLACE", library(2));
  expect(await client.multi().fcall("f", 1, "later:k").exec()).toEqual([[null, 2]]);
  await admin.function("DELETE", "lib");
  await expect(client.fcall("f", 1, "later:k")).rejects.toThrow("Function not found");
});

test("a script whose keys are not in one ordered shard is refused with the reason", async () => {
  const client = await at(0);
  await expect(client.eval("", 2, "app:{a}", "app:{b}")).rejects.toThrow(/^CROSSSLOT/);
  await expect(client.multi().eval("", 1, "app:{a}").incr("n").exec()).rejects.toThrow(/^CROSSSLOT/);
  await expect(client.eval("redis.call('get', 'app:{b}')", 1, "app:{a}")).rejects.toThrow("another shard");
  await expect(client.eval("redis.call('get', 'app:{b}')", 0)).rejects.toThrow("keyspace 'default'");
  await expect(client.eval("", 1, "likes:1")).rejects.toThrow("needs one order");
});

test("messages and keyspace notifications come once, and not from a script that was stopped", async () => {
  const [client, listener] = [await at(0), await at(1)];
  const heard: string[] = [];
  listener.on("message", (_channel, message) => heard.push(message));
  await listener.config("SET", "notify-keyspace-events", "E$");
  await listener.subscribe("news", "__keyevent@0__:set");
  const script =
    "redis.call('publish', 'news', ARGV[1]) redis.call('set', KEYS[1] .. ARGV[1], 1) local s = ARGV[2] while s do s = s .. s end";
  await client.eval(script, 1, "{k}", "a");
  await expect(client.eval(script, 1, "{k}", "b", "for ever")).rejects.toThrow(/^SCRIPTLIMIT/);
  await client.multi().eval(script, 1, "{k}", "c").exec();
  await expect.poll(() => heard.toSorted()).toEqual(["a", "c", "{k}a", "{k}c"]);
});

test("the first PUBLISH at a node counts the listeners of other nodes", async () => {
  const [client, listener] = [await at(2), await at(1)];
  await listener.subscribe("first");
  await client.eval("return redis.call('info', 'server')", 0);
  expect(await client.eval("return redis.call('publish', 'first', 'm')", 0)).toBe(1);
});

test("a script's write wakes a client that is blocked at another node", async () => {
  const [client, waiter, observer] = [await at(0), await at(1), await at(1)];
  const popped = waiter.blpop("{q}jobs", 0);
  await expect.poll(() => observer.info("clients")).toContain("blocked_clients:1");
  await client.eval("redis.call('rpush', KEYS[1] .. 'jobs', 'job')", 1, "{q}");
  expect(await popped).toEqual(["{q}jobs", "job"]);
});

test("CLIENT LIST, UNBLOCK and KILL reach the clients of other nodes, and what cannot is refused", async () => {
  const [admin, waiter] = [
    await at(0),
    await TestClient.connect(`127.0.0.1:${cluster.nodes[1]!.ports.resp}`),
  ];
  const id = (await waiter.call("CLIENT", "ID")) as number;
  const popped = waiter.call("BLPOP", "nothing", 0);
  await expect.poll(() => admin.client("LIST")).toMatch(new RegExp(`^id=${id} .* flags=b `, "m"));
  expect(await admin.client("UNBLOCK", id, "ERROR")).toBe(1);
  expect(await popped).toMatch(/^-UNBLOCKED/);
  await expect(admin.call("CLIENT", "TRACKING", "ON", "REDIRECT", id)).rejects.toThrow("at this node");
  expect(await admin.client("KILL", "ID", id)).toBe(1);
  await waiter.closed;
  await expect(admin.client("PAUSE", 10)).rejects.toThrow("one node");
  await expect(admin.object("IDLETIME", "fresh")).rejects.toThrow("one node");
});

test("scripts and functions are known after all nodes were killed", async () => {
  const before = await at(0);
  const sha = (await before.script("LOAD", APPEND)) as string;
  await before.function("LOAD", library(3));
  await cluster.killAndRestart(cluster.nodes);
  const after = await at(1);
  expect([await after.evalsha(sha, 1, "{k}", "x"), await after.fcall("f", 0)]).toEqual([1, 3]);
});
