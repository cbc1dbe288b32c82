import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { cutOffDetail } from "../../../core/reasons.ts";
import type { KvorumNode } from "../../../node/api.ts";
import { type Argument, type RunningServer, startServer, type TestClient } from "../client.testkit.ts";
import { FakeNode } from "../fake-node.testkit.ts";

let running: RunningServer;
let client: TestClient;
let listener: TestClient;

beforeEach(async () => {
  running = await startServer({ node: new FakeNode() });
  [client, listener] = [await running.connect(), await running.connect()];
});

afterEach(() => running.close());

/** What the command brings, as "event key". What Redis answers to the same is compared by test/redis/differential. */
async function events(...command: readonly Argument[]): Promise<readonly string[]> {
  await client.call(...command);
  await client.call("SET", "end", 1);
  const heard: string[] = [];
  for (;;) {
    const [, , channel, key] = (await listener.read()) as readonly string[];
    if (key === "end") return heard;
    heard.push(`${channel!.slice("__keyevent@0__:".length)} ${key}`);
  }
}

test.each([
  ["holds at this node", {}, "+OK", "AE"],
  ["accepts the cluster's value", { notifyKeyspaceEvents: "AE" }, "+OK", "AE"],
  ["refuses another value", { notifyKeyspaceEvents: "xK" }, "Not ready", "xK"],
])("CONFIG SET without a majority %s", async (_, settings, reply, flags) => {
  const node: KvorumNode = new FakeNode();
  node.catalog.settings = () => settings;
  node.admin = (_request, done) => done({ ok: false, code: "no-leader", message: "Not ready." });
  const server = await startServer({ node });
  onTestFinished(() => server.close());
  const program = await server.connect();
  expect(await program.call("CONFIG", "SET", "notify-keyspace-events", "EA")).toContain(reply);
  expect(await program.call("CONFIG", "GET", "notify-keyspace-events")).toContain(flags);
});

test("notifications are off by default; the flags enable keyspace and keyevent messages", async () => {
  expect(await client.call("CONFIG", "GET", "notify-keyspace-events")).toEqual([
    "notify-keyspace-events",
    "",
  ]);
  await listener.call("PSUBSCRIBE", "__key*");
  await client.call("SET", "unheard", 1);
  expect(await client.call("CONFIG", "SET", "notify-keyspace-events", "KE$")).toBe("+OK");
  // A watch begins in a later turn.
  await client.call("PING");
  await client.pipeline(["DEL", "unheard"], ["SET", "a", 1]);
  expect(await listener.readMany(2)).toEqual([
    ["pmessage", "__key*", "__keyspace@0__:a", "set"],
    ["pmessage", "__key*", "__keyevent@0__:set", "a"],
  ]);
  expect(await client.call("CONFIG", "SET", "notify-keyspace-events", "")).toBe("+OK");
  expect(running.server.stats.errors).toBe(0);
});

test("expired keys and the changes of a transaction are notified", async () => {
  await client.call("CONFIG", "SET", "notify-keyspace-events", "EA");
  await listener.call("PSUBSCRIBE", "__keyevent@0__:*");
  expect(await events("SET", "a", 1, "PX", 1)).toEqual(["set a", "expire a"]);
  await new Promise((done) => void setTimeout(done, 5));
  expect(await events("SETNX", "a", 1)).toEqual(["expired a", "set a"]);
  await client.pipeline(["MULTI"], ["HSET", "{t}h", "f", 1], ["SADD", "{t}s", 1]);
  expect(await events("EXEC")).toEqual(["hset {t}h", "sadd {t}s"]);
});

test("a transaction notifies each command's change, in order", async () => {
  await client.call("CONFIG", "SET", "notify-keyspace-events", "EA");
  await listener.call("PSUBSCRIBE", "__keyevent@0__:*");
  await client.pipeline(["MULTI"], ["HSET", "{t}h", "f", 1], ["SET", "{t}s", 1], ["EXPIRE", "{t}h", 100]);
  expect(await events("EXEC")).toEqual(["hset {t}h", "set {t}s", "expire {t}h"]);
});

test("setting a TTL again notifies again, even for the same deadline; keeping it does not", async () => {
  await client.call("CONFIG", "SET", "notify-keyspace-events", "EA");
  await listener.call("PSUBSCRIBE", "__keyevent@0__:*");
  const moment = Date.now() + 100_000;
  for (let i = 0; i < 2; i++)
    expect(await events("SET", "a", i, "PXAT", moment)).toEqual(["set a", "expire a"]);
  expect(await events("GETEX", "a", "PXAT", moment)).toEqual(["expire a"]);
  expect(await events("PEXPIREAT", "a", moment)).toEqual(["expire a"]);
  expect(await events("SET", "a", 3, "KEEPTTL")).toEqual(["set a"]);
  expect(await events("GETEX", "a", "PERSIST")).toEqual(["persist a"]);
});

test("flags come back as Redis writes them; classes without events are refused", async () => {
  const set = (flags: string) => client.call("CONFIG", "SET", "notify-keyspace-events", flags);
  for (const [given, kept] of [
    ["KEA", "AKE"],
    ["Kg$x", "g$xK"],
    ["Elshz", "lshzE"],
    ["g$lshzxetdK", "AK"],
  ]) {
    expect(await set(given!)).toBe("+OK");
    expect(await client.call("CONFIG", "GET", "notify-keyspace-events")).toEqual([
      "notify-keyspace-events",
      kept,
    ]);
  }
  expect(await set("KEX")).toMatch(/Invalid event class character\. Use 'Ag\$lshzxeKEtmdn'\.$/);
  expect(await set("KEm")).toMatch(/Kvorum does not support the classes m and n$/);
});

test("a node that is cut off disconnects the subscribers of notifications, and no others", async () => {
  const node = new FakeNode();
  const watch = vi.spyOn(node, "watch");
  const own = await startServer({ node });
  onTestFinished(() => own.close());
  const [byName, byPattern, other] = [await own.connect(), await own.connect(), await own.connect()];
  await other.call("CONFIG", "SET", "notify-keyspace-events", "KEA");
  await byName.call("SUBSCRIBE", "__keyevent@0__:set");
  await byPattern.call("PSUBSCRIBE", "__key*__:user:*");
  await other.call("PSUBSCRIBE", "news*");
  watch.mock.calls[0]![2].onEnd("no-leader", cutOffDetail("it knows no leader of the shard"), 0);
  expect([await byName.closed, await byPattern.closed]).toEqual([[], []]);
  expect(await other.call("PING")).toEqual(["pong", ""]);
});
