/** Bursts and large messages on their way to Redis clients. */
import { expect, onTestFinished, test } from "vitest";
import { MISSED } from "../../node/network/channels/guarantees.ts";
import type { RespOptions } from "../options/resp-limits.ts";
import { encodeCommand, startServer, type TestClient } from "./client.testkit.ts";
import { FakeNode } from "./fake-node.testkit.ts";

const MIB = 1 << 20;

async function scene(options: Partial<RespOptions> = {}) {
  const node = new FakeNode();
  const running = await startServer({ node, options });
  onTestFinished(() => running.close());
  const subscriber = async (...commands: string[][]): Promise<TestClient> => {
    const client = await running.connect();
    for (const command of commands) await client.call(...command);
    return client;
  };
  const tell = (channel: string, message: string | Uint8Array): void =>
    node.channels.tellHere(
      Buffer.from(channel),
      typeof message === "string" ? Buffer.from(message) : message,
    );
  return { node, server: running.server, subscriber, tell };
}

/** Counts instead of parsing. Resolves with the bytes that came, once they are enough or the connection closes. */
function bytesAt({ socket }: TestClient, expected: number): Promise<number> {
  let count = 0;
  return new Promise((done) =>
    socket
      .removeAllListeners("data")
      .on("data", ({ length }) => (count += length) >= expected && done(count))
      .on("close", () => done(count)),
  );
}

test("subscribers of different channels, forms and versions each get their own part of a burst", async () => {
  const { server, subscriber, tell } = await scene();
  const both = await subscriber(["SUBSCRIBE", "a"], ["SUBSCRIBE", "b"]);
  const onlyA = await subscriber(["SUBSCRIBE", "a"]);
  const twice = await subscriber(["HELLO", "3"], ["SUBSCRIBE", "a"], ["PSUBSCRIBE", "[a]"]);
  const all = Array.from({ length: 3000 }, (_, i) => [
    i % 5 === 0 ? "b" : "a",
    String(i).padEnd(i % 400 === 1 ? 20_000 : i % 90, "."),
  ]);
  for (const [channel, message] of all) tell(channel!, message!);
  const ofA = all.filter(([channel]) => channel === "a");
  expect(await both.readMany(all.length)).toEqual(all.map((it) => ["message", ...it]));
  expect(await onlyA.readMany(ofA.length)).toEqual(ofA.map((it) => ["message", ...it]));
  expect(await twice.readMany(2 * ofA.length)).toEqual(
    ofA.flatMap((it) => [{ push: ["message", ...it] }, { push: ["pmessage", "[a]", ...it] }]),
  );
  await expect.poll(() => server.stats.bufferedBytes).toBe(0);
});

test.each([
  { count: 50, size: 100 * 1024, messages: 30, maxBufferedBytes: 4 * MIB },
  { count: 2, size: 16 * MIB, messages: 4, maxBufferedBytes: 64 * MIB },
])("$count readers get $messages messages of $size bytes within small limits", async (load) => {
  const { maxBufferedBytes, count, size, messages } = load;
  const { subscriber, tell } = await scene({ maxSubscriberBytes: MIB, maxBufferedBytes });
  const readers = await Promise.all(Array.from({ length: count }, () => subscriber(["SUBSCRIBE", "a"])));
  const message = new Uint8Array(size);
  const expected = messages * encodeCommand(["message", "a", message]).length;
  const received = Promise.all(readers.map((reader) => bytesAt(reader, expected)));
  for (let i = 0; i < messages; i++) tell("a", message);
  expect(await received).toEqual(readers.map(() => expected));
});

test("subscribers that do not read hold one copy up to their limit, and the others get everything", async () => {
  const { server, subscriber, tell } = await scene({ maxSubscriberBytes: 8 * MIB });
  for (let i = 0; i < 10; i++) (await subscriber(["SUBSCRIBE", "a"])).socket.pause();
  const reader = await subscriber(["SUBSCRIBE", "a"]);
  const message = new Uint8Array(4000);
  const expected = 8000 * encodeCommand(["message", "a", message]).length;
  const received = bytesAt(reader, expected);
  let most = 0;
  reader.socket.on("data", () => (most = Math.max(most, server.stats.bufferedBytes)));
  for (let i = 0; i < 8000; i++) tell("a", message);
  expect(await received).toBe(expected);
  expect(server.stats.slowSubscribersClosed).toBe(10);
  expect(most).toBeLessThan(24 * MIB);
  await expect.poll(() => server.stats.bufferedBytes).toBe(0);
});

test("no message follows the confirmation of an UNSUBSCRIBE that takes several turns", async () => {
  const { node, subscriber, tell } = await scene();
  const client = await subscriber();
  const names = Array.from({ length: 2500 }, (_, i) => `room:${i}`);
  client.write(encodeCommand(["SUBSCRIBE", ...names]));
  await client.readMany(names.length);
  client.write("UNSUBSCRIBE\r\nPING\r\n");
  while (node.channels.describe().channels === names.length) await new Promise(setImmediate);
  expect(node.channels.describe().channels).toBeGreaterThan(0);
  tell("room:2499", "late");
  expect((await client.readMany(names.length + 1)).at(-1)).toBe("+PONG");
});

test("a subscriber gets the messages before a gap, and then loses its connection", async () => {
  const { node, subscriber, tell } = await scene();
  const client = await subscriber(["SUBSCRIBE", "a"]);
  tell("a", "before");
  node.channels.interruptHere("", MISSED);
  tell("a", "after");
  expect(await client.closed).toEqual([["message", "a", "before"]]);
});
