/** Publish/subscribe as clients see it. What happens between nodes: src/node/network/channels. */
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import type { Grant } from "../../api/users.ts";
import { channelsAlone } from "../../node/network/channels/alone.testkit.ts";
import { makeUser, quickPasswords } from "../security/security.testkit.ts";
import { Security } from "../security/security.ts";
import {
  encodeCommand,
  memoryLog,
  startServer,
  type RunningServer,
  type TestClient,
} from "./client.testkit.ts";
import { FakeNode } from "./fake-node.testkit.ts";

let node: FakeNode;
let running: RunningServer;
let client: TestClient;
let other: TestClient;

beforeEach(async () => {
  node = new FakeNode();
  running = await startServer({ node });
  client = await running.connect();
  other = await running.connect();
});

afterEach(() => running.close());

describe("a client with many subscriptions", () => {
  const names = Array.from({ length: 2500 }, (_, i) => `room:${i}`);

  test("gets a reply for each subscribe and unsubscribe, and is cleaned up on disconnect", async () => {
    client.write(encodeCommand(["SUBSCRIBE", ...names]));
    const begun = await client.readMany(names.length);
    expect(begun.at(-1)).toEqual(["subscribe", "room:2499", 2500]);
    expect(await other.call("PUBLISH", "room:2400", "x")).toBe(1);
    expect(await client.read()).toEqual(["message", "room:2400", "x"]);
    client.write(encodeCommand(["UNSUBSCRIBE"]));
    const ended = await client.readMany(names.length);
    expect(ended.at(-1)).toEqual(["unsubscribe", "room:2499", 0]);
    expect(node.channels.describe().channels).toBe(0);

    client.write(encodeCommand(["SUBSCRIBE", ...names]));
    await client.readMany(names.length);
    await client.close();
    while (node.channels.describe().channels > 0) await other.call("PING");
  });

  test("is refused more than its limit, and keeps what it has", async () => {
    const narrow = await startServer({ node, options: { maxSubscriptions: 3 } });
    const greedy = await narrow.connect();
    await greedy.call("HELLO", 3);
    greedy.write("SUBSCRIBE a b\r\n");
    await greedy.readMany(2);
    const refusal = "-ERR a client can have 3 subscriptions at most";
    expect(await greedy.call("SUBSCRIBE", "c", "d")).toBe(refusal);
    expect(await greedy.call("PSUBSCRIBE", "c*", "d*")).toBe(refusal);
    expect(await greedy.call("PSUBSCRIBE", "c*")).toEqual({ push: ["psubscribe", "c*", 3] });
    await narrow.close();
  });
});

describe("a subscriber", () => {
  test("gets a confirmation per channel, then messages; PUBLISH returns the receiver count", async () => {
    client.write("SUBSCRIBE news fifo:a\r\n");
    expect(await client.readMany(2)).toEqual([
      ["subscribe", "news", 1],
      ["subscribe", "fifo:a", 2],
    ]);
    expect(
      await other.pipeline(["PUBLISH", "news", "1"], ["PUBLISH", "fifo:a", "2"], ["PUBLISH", "b", "3"]),
    ).toEqual([1, 1, 0]);
    expect(await client.readMany(2)).toEqual([
      ["message", "news", "1"],
      ["message", "fifo:a", "2"],
    ]);
  });

  test("hears a message once for its channel and once for each pattern", async () => {
    client.write("PSUBSCRIBE n* ne?s\r\nSUBSCRIBE news news\r\n");
    await client.readMany(4);
    expect(await other.call("PUBLISH", "news", "x")).toBe(3);
    expect(await client.readMany(3)).toEqual([
      ["message", "news", "x"],
      ["pmessage", "n*", "news", "x"],
      ["pmessage", "ne?s", "news", "x"],
    ]);
  });

  test("cannot stall its node with expensive patterns", async () => {
    const slow = `*${"a".repeat(30_000)}b*`;
    for (const command of [
      ["PSUBSCRIBE"],
      ["PUBSUB", "CHANNELS"],
      ["CONFIG", "GET"],
      ["COMMAND", "LIST", "FILTERBY", "PATTERN"],
    ])
      expect(await client.call(...command, slow)).toMatch(/at most 512 characters between two stars/);
    client.write(`PSUBSCRIBE ${Array.from({ length: 200 }, (_, i) => `*${i}*`).join(" ")}\r\n`);
    await client.readMany(200);
    expect(await other.call("PUBLISH", "a".repeat(50_000), "x")).toMatch(/name has at most \d+ bytes/);
    expect(await other.call("PUBLISH", "a".repeat(1000), "x")).toBe(0);
  });

  test("in RESP2 cannot run other commands until it unsubscribes; PING replies as a message", async () => {
    await client.call("SUBSCRIBE", "a");
    expect(await client.call("GET", "k")).toBe(
      "-ERR Can't execute 'get': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context",
    );
    expect(await client.call("PING")).toEqual(["pong", ""]);
    expect(await client.call("PING", "x")).toEqual(["pong", "x"]);
    expect(await client.call("UNSUBSCRIBE")).toEqual(["unsubscribe", "a", 0]);
    expect(await client.call("UNSUBSCRIBE")).toEqual(["unsubscribe", null, 0]);
    expect(await client.call("GET", "k")).toBeNull();
    expect(await other.call("PUBLISH", "a", "x")).toBe(0);
  });

  test("in RESP3 may run any command, and gets pushes after the pending replies", async () => {
    await client.call("HELLO", 3);
    expect(await client.call("SUBSCRIBE", "a")).toEqual({ push: ["subscribe", "a", 1] });
    const replies = await client.pipeline(["SET", "k", "v"], ["PUBLISH", "a", "x"], ["GET", "k"], ["PING"]);
    expect(replies).toEqual(["+OK", 1, "v", "+PONG"]);
    expect(await client.read()).toEqual({ push: ["message", "a", "x"] });
  });

  test("is unsubscribed by RESET, and by disconnecting", async () => {
    await client.call("SUBSCRIBE", "a");
    expect(await client.call("RESET")).toBe("+RESET");
    expect(await other.call("PUBLISH", "a", "x")).toBe(0);
    await client.call("PSUBSCRIBE", "*");
    expect(await other.call("PUBSUB", "NUMPAT")).toBe(1);
    await client.close();
    await expect.poll(() => other.call("PUBSUB", "NUMPAT")).toBe(0);
  });

  test("gets a delayed SUBSCRIBE reply before later pipelined commands run", async () => {
    await running.close();
    node = new FakeNode();
    node.channels = channelsAlone(30);
    running = await startServer({ node });
    client = await running.connect();
    expect(
      await client.pipeline(["PING"], ["SUBSCRIBE", "a"], ["PING"], ["UNSUBSCRIBE", "a"], ["PING"]),
    ).toEqual(["+PONG", ["subscribe", "a", 1], ["pong", ""], ["unsubscribe", "a", 0], "+PONG"]);
  });

  test("that does not read is disconnected at its limit, and counted", async () => {
    await running.close();
    running = await startServer({ node: (node = new FakeNode()), options: { maxSubscriberBytes: 1 << 20 } });
    client = await running.connect();
    other = await running.connect();
    await client.call("SUBSCRIBE", "a");
    client.socket.pause();
    const message = "x".repeat(512 << 10);
    await expect.poll(() => other.call("PUBLISH", "a", message), { interval: 1 }).toBe(0);
    expect(running.server.stats.slowSubscribersClosed).toBe(1);
    expect(running.lines.at(-1)).toMatchObject({
      fields: {
        reason: expect.stringMatching(/bytes of messages wait for it \(limit maxSubscriberBytes, 1048576\)/),
      },
    });
    client.socket.resume();
  });
});

describe("PUBSUB", () => {
  test("lists the channels that clients of this node subscribe to", async () => {
    await client.pipeline(["SUBSCRIBE", "a"], ["SUBSCRIBE", "b"]);
    await other.call("HELLO", 3);
    await other.pipeline(["SUBSCRIBE", "b"], ["PSUBSCRIBE", "c*"]);
    expect(((await other.call("PUBSUB", "CHANNELS")) as string[]).toSorted()).toEqual(["a", "b"]);
    expect(await other.call("PUBSUB", "CHANNELS", "b*")).toEqual(["b"]);
    expect(await other.call("PUBSUB", "NUMSUB", "a", "b", "c")).toEqual(["a", 1, "b", 2, "c", 0]);
    expect(await other.call("PUBSUB", "NUMPAT")).toBe(1);
    expect(await other.call("CLIENT", "LIST", "TYPE", "pubsub")).toMatch(/sub=2 psub=0[^]*sub=1 psub=1/);
  });
});

test("a transaction publishes in order, and only if it commits", async () => {
  await other.call("SUBSCRIBE", "a");
  const aborted = await client.pipeline(
    ["WATCH", "k"],
    ["SET", "k", "1"],
    ["MULTI"],
    ["PUBLISH", "a", "no"],
    ["EXEC"],
  );
  expect(Array.isArray(aborted.at(-1))).toBe(false);
  const replies = await client.pipeline(
    ["MULTI"],
    ["PUBLISH", "a", "1"],
    ["INCR", "k"],
    ["PUBLISH", "a", "2"],
    ["EXEC"],
    ["MULTI"],
    ["PUBLISH", "a", "3"],
    ["EXEC"],
  );
  expect([replies[4], replies[7]]).toEqual([[1, 2, 1], [1]]);
  expect(await other.readMany(3)).toEqual(["1", "2", "3"].map((text) => ["message", "a", text]));
});

test("shard channels are separate from channels and patterns, and end with the connection", async () => {
  await client.call("PSUBSCRIBE", "*");
  expect(await client.call("SSUBSCRIBE", "a")).toEqual(["ssubscribe", "a", 1]);
  expect(await other.call("SPUBLISH", "a", "x")).toBe(1);
  expect(await client.read()).toEqual(["smessage", "a", "x"]);
  expect(await other.call("PUBSUB", "SHARDNUMSUB", "a")).toEqual(["a", 1]);
  expect(await client.call("SUNSUBSCRIBE")).toEqual(["sunsubscribe", "a", 0]);
  await client.call("SSUBSCRIBE", "b");
  expect(await other.pipeline(["PUBSUB", "CHANNELS"], ["PUBSUB", "SHARDCHANNELS", "b"])).toEqual([[], ["b"]]);
  await client.close();
  await expect.poll(() => other.call("PUBSUB", "SHARDCHANNELS")).toEqual([]);
});

describe("refusals", () => {
  test("no SUBSCRIBE within a transaction", async () => {
    const [, subscribe] = await client.pipeline(["MULTI"], ["SUBSCRIBE", "a"]);
    expect(subscribe).toMatch(/^-ERR/);
  });

  test("a message that is too large fails its transaction", async () => {
    const large = ["PUBLISH", "x".repeat(70_000), "a"];
    const replies = await client.pipeline(["MULTI"], ["SET", "k", "1"], large, ["EXEC"], ["GET", "k"]);
    expect(replies.slice(2)).toEqual([
      expect.stringMatching(/at most/),
      expect.stringMatching(/^-EXECABORT/),
      null,
    ]);
  });

  test("a channel whose name is longer than a key", async () => {
    expect(await client.call("PUBLISH", "x".repeat(70_000), "a")).toMatch(
      /^-ERR A channel's name has at most/,
    );
    expect(await client.call("PUBLISH", "fifo:a", "x".repeat(70_000))).toBe(0);
  });
});

test("publishing needs write and subscribing needs read, until the role is revoked", async () => {
  const { passwords } = quickPasswords();
  const secret = "correct horse battery";
  const named = (name: string, grants: readonly Grant[]) => makeUser(passwords, name, secret, grants);
  const reader = await named("reader", [{ keyspace: "*", role: "read" }]);
  const writer = await named("writer", [{ keyspace: "*", role: "write" }]);
  const stranger = await named("stranger", [{ keyspace: "other", role: "write" }]);
  node.userList = [reader, writer, stranger];
  const { log } = memoryLog();
  await running.close();
  running = await startServer({ node, security: new Security({ node, log, passwords }) });
  [client, other] = [await running.connect(), await running.connect()];
  await client.call("AUTH", "reader", secret);
  expect(await client.call("PUBSUB", "CHANNELS")).toEqual([]);
  expect(await client.call("SUBSCRIBE", "a")).toEqual(["subscribe", "a", 1]);
  await other.call("AUTH", "stranger", secret);
  expect(await other.call("PUBLISH", "a", "x")).toBe(noCommand("publish"));
  expect(await other.call("PSUBSCRIBE", "*")).toBe(noCommand("psubscribe"));
  expect(await other.call("PUBSUB", "CHANNELS")).toBe(noCommand("pubsub|channels"));
  expect(await other.call("PUBSUB", "NUMSUB", "a")).toBe(noCommand("pubsub|numsub"));
  expect(await other.call("PUBSUB", "NUMPAT")).toBe(noCommand("pubsub|numpat"));
  await other.call("AUTH", "writer", secret);
  expect(await other.call("PUBLISH", "a", "x")).toBe(1);
  expect(await client.read()).toEqual(["message", "a", "x"]);
  node.userList = [{ ...reader, grants: [] }, writer];
  await client.closed;
  expect(running.lines.at(-1)).toMatchObject({ fields: { reason: "its user may not listen any more" } });
});

const noCommand = (name: string): string =>
  `-NOPERM this user has no permissions to run the '${name}' command`;
