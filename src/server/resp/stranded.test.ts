/** Which Redis clients a node lets go while it is cut off. */
import { expect, onTestFinished, test } from "vitest";
import { setImmediate as nextTurn } from "node:timers/promises";
import { nodeId } from "../../core/ids.ts";
import { failureReply } from "../../data/engine/failures.ts";
import { startServer } from "./client.testkit.ts";
import { FakeNode } from "./fake-node.testkit.ts";

test("a partitioned node closes connections whose commands fail, and keeps the others", async () => {
  const node = new FakeNode({ shards: 1 });
  const running = await startServer({ node });
  onTestFinished(() => running.close());
  const sweep = (times: number): void => {
    for (let i = 0; i < times; i++) running.server.shared.stranded.sweep();
  };
  const [failed, served, idle] = [await running.connect(), await running.connect(), await running.connect()];
  node.failure = failureReply("no-leader");
  // With a majority, another node would do no better.
  expect(await idle.call("GET", "a")).toMatch(/^-CLUSTERDOWN/);
  sweep(20);

  node.others = [2, 3].map((id) => ({ ...node.nodes()[0]!, id: nodeId(id), up: false }));
  sweep(1);
  for (const client of [failed, served]) expect(await client.call("GET", "a")).toMatch(/^-CLUSTERDOWN/);
  node.failure = null;
  expect([await served.call("SET", "other:a", "1"), await failed.call("PING")]).toEqual(["+OK", "+PONG"]);
  sweep(20);
  await failed.closed;
  expect([await served.call("PING"), await idle.call("PING")]).toEqual(["+PONG", "+PONG"]);
});

test("a subscriber being disconnected gets replies to all started writes, even if it sends on", async () => {
  const node = new FakeNode({ shards: 1 });
  const running = await startServer({ node, options: { maxPipelinedCommands: 4 } });
  onTestFinished(() => running.close());
  const client = await running.connect();
  await client.pipeline(["HELLO", "3"], ["SUBSCRIBE", "news"]);
  node.held = [];
  client.write("INCR a\r\n".repeat(5));
  await expect.poll(() => node.calls, { interval: 1 }).toBeGreaterThan(0);
  client.socket.pause();
  let error: Error | undefined;
  client.socket.on("error", (reset) => (error = reset));
  for (const { subscriber } of running.server.clients.values()) subscriber.onInterrupted("total");
  node.release();
  // A socket that was closed for reading would answer these with a reset, and the client would drop its replies.
  for (let turn = 0; turn < 50; turn++) {
    if (client.socket.writable) client.write("INCR a\r\n");
    await nextTurn();
  }
  client.socket.resume();
  expect([await client.closed, error]).toEqual([[1, 2, 3, 4, 5], undefined]);
  expect(await (await running.connect()).call("GET", "a")).toBe("5");
});

test("commands not yet started are refused at once when their client is being disconnected", async () => {
  const node = new FakeNode({ shards: 1 });
  const running = await startServer({ node });
  onTestFinished(() => running.close());
  const client = await running.connect();
  node.held = [];
  client.write("INCR a\r\nDBSIZE\r\n".repeat(400));
  await expect.poll(() => running.server.stats.commands, { interval: 1 }).toBe(800);
  for (const connection of running.server.clients.values()) connection.dismiss("cut off");
  node.release();
  expect(await client.closed).toEqual([
    1,
    ...Array.from({ length: 799 }, () => expect.stringMatching(/^-CLUSTERDOWN/)),
  ]);
  expect(node.calls).toBe(1);
});

test("a client whose messages cannot be published gets its earlier replies, no error, and is disconnected", async () => {
  const node = new FakeNode({ shards: 1 });
  const running = await startServer({ node });
  onTestFinished(() => running.close());
  node.channels.publish = (_channel, _message, done) => void setImmediate(done, failureReply("timeout"));
  node.channels.join = (_channel, done) => void setImmediate(done, failureReply("unreachable"));
  for (const refused of ["PUBLISH a 1\r\nPUBLISH a 2", "SUBSCRIBE a"]) {
    const client = await running.connect();
    let received = "";
    client.socket.on("data", (chunk) => (received += String(chunk)));
    client.write(`SET before 1\r\n${refused}\r\nSET after 1\r\n`);
    await client.closed;
    expect(received).toBe("+OK\r\n");
  }
  expect(await (await running.connect()).call("GET", "after")).toBeNull();
});
