/** What real clients make of invalidations that come at the worst moment. */
import { createClient } from "redis";
import { expect, onTestFinished, test, vi } from "vitest";
import { cutOffDetail } from "../../../core/reasons.ts";
import { nodeId } from "../../../core/ids.ts";
import { memoryLog, startServer } from "../client.testkit.ts";
import { FakeNode } from "../fake-node.testkit.ts";
import type { RespOptions } from "../../options/resp-limits.ts";
import { Shared } from "../shared.ts";
import { ChangedKeys } from "./feed.ts";

async function served(options: Partial<RespOptions> = {}) {
  const node = new FakeNode();
  const shared = new Shared(node, memoryLog().log, options);
  const running = await startServer({ node, shared });
  onTestFinished(() => running.close());
  const table = shared.tracking;
  return {
    node,
    running,
    async untilWatched(): Promise<void> {
      await expect.poll(() => table.covers(Buffer.from("k"), 0)).toBe(true);
    },
    changeLeader(): void {
      node.leaders.set(node.groupOf("k"), nodeId(2));
      table.follow();
    },
  };
}

test("node-redis does not keep the reply of a read during which the leader changed", async () => {
  const { node, running, untilWatched, changeLeader } = await served();
  const url = `redis://${running.address}`;
  const redis = await createClient({ url, RESP: 3, clientSideCache: {} }).connect();
  onTestFinished(() => redis.destroy());
  await redis.set("k", "old");
  await untilWatched();
  node.held = [];
  const read = redis.get("k");
  await expect.poll(() => node.held).toHaveLength(1);
  changeLeader();
  node.release();
  expect(await read).toBe("old");
  await redis.set("k", "new");
  expect(await redis.get("k")).toBe("new");
});

test.each([
  [100, 100],
  [1000, 1],
])("a leader change keeps a client with %i tracked keys connected: %i messages", async (count, messages) => {
  const { running, untilWatched, changeLeader } = await served({ maxSubscriberBytes: 64 * 1024 });
  const [listener, reader] = await Promise.all([running.connect(), running.connect()]);
  onTestFinished(async () => void (await Promise.all([listener.close(), reader.close()])));
  const [id] = await listener.pipeline(["CLIENT", "ID"], ["SUBSCRIBE", "__redis__:invalidate"]);
  await reader.call("CLIENT", "TRACKING", "ON", "REDIRECT", id as number);
  await untilWatched();
  const keys = Array.from({ length: count }, (_, i) => `key-${i}`);
  await reader.pipeline(...keys.map((key) => ["GET", key]));
  changeLeader();
  expect(await reader.call("PING")).toBe("+PONG");
  const payloads = messages === 1 ? [null] : keys.map((key) => [key]);
  for (const payload of payloads)
    expect(await listener.read()).toEqual(["message", "__redis__:invalidate", payload]);
  expect(await listener.call("PING")).toEqual(["pong", ""]);
});

test("changes that exceed the shard's history invalidate what was read", async () => {
  const { running, untilWatched } = await served();
  const [reader, writer] = await Promise.all([running.connect(), running.connect()]);
  await reader.pipeline(["HELLO", 3], ["CLIENT", "TRACKING", "ON"]);
  await untilWatched();
  await reader.call("GET", "{k}0");
  await writer.call("MSET", ...Array.from({ length: 10_001 }, (_, i) => [`{k}${i}`, 1]).flat());
  expect(JSON.stringify(await reader.read())).toContain('["invalidate",["{k}0"]]');
});

test("a node cut off from a shard invalidates once, and tracks its keys again when it is back", async () => {
  const node = new FakeNode({ shards: 1 });
  const watch = vi.spyOn(node, "watch");
  const anyMayHaveChanged = vi.fn();
  const feed = new ChangedKeys(node, {
    changed: () => undefined,
    flushed: () => undefined,
    anyMayHaveChanged,
  });
  onTestFinished(() => feed.close());
  const key = Buffer.from("k");
  await expect.poll(() => feed.covers(key, 0)).toBe(true);
  anyMayHaveChanged.mockClear();
  for (let attempts = 0; attempts < 3; attempts++) {
    const [, , listener] = watch.mock.calls.findLast(([group]) => group === node.groupOf("k"))!;
    listener.onEnd("no-leader", cutOffDetail("it knows no leader of the shard"), 0);
    feed.follow();
  }
  expect([feed.covers(key, 0), anyMayHaveChanged.mock.calls.length]).toEqual([false, 1]);
  await expect.poll(() => feed.covers(key, 0)).toBe(true);
});
