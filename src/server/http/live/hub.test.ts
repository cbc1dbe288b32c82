import { Writable } from "node:stream";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { memoryLog } from "../../resp/client.testkit.ts";
import { Access, FULL_ACCESS } from "../../security/access.ts";
import { TopicHub, topic, Viewer } from "./hub.ts";

beforeEach(() => void vi.useFakeTimers({ now: 0 }));
afterEach(() => void vi.useRealTimers());

const pass = (seconds: number): Promise<unknown> => vi.advanceTimersByTimeAsync(1000 * seconds);

const feedOf = (read: () => unknown): TopicHub =>
  new TopicHub(
    "t",
    topic({ every: 1000, read, visible: (value, access) => (access.sees("secret") ? value : "hidden") }),
    memoryLog().log,
  );

class Reader extends Writable {
  readonly seen: unknown[] = [];
  readonly viewer: Viewer;
  access: Access | null = FULL_ACCESS;

  constructor(feed: TopicHub) {
    super({ highWaterMark: 16 });
    this.viewer = new Viewer(this, [feed], () => this.access);
  }

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    for (const [, data] of String(chunk).matchAll(/^data: (.*)$/gm)) this.seen.push(JSON.parse(data!));
    done();
  }
}

test("a topic is read once for all viewers, sent when it changes, and not read without any", async () => {
  let reads = 0;
  const feed = feedOf(() => Math.min(++reads, 3));
  await pass(5);
  const first = new Reader(feed);
  await pass(1);
  const second = new Reader(feed);
  await pass(3);
  expect([reads, first.seen, second.seen]).toEqual([5, [1, 2, 3], [2, 3]]);
  // Two heartbeats and the feed's own. Without a turn in between, in which other files of this process may set timers
  // too.
  const timers = vi.getTimerCount();
  first.emit("close");
  second.viewer.end("closing");
  expect(timers - vi.getTimerCount()).toBe(3);
  await pass(5);
  expect(reads).toBe(5);
});

test("a viewer that does not read has nothing queued, and then gets the newest", async () => {
  let reads = 0;
  const reader = new Reader(feedOf(() => ++reads));
  await pass(0);
  reader.cork();
  await pass(99);
  reader.uncork();
  await pass(0);
  expect(reader.seen).toEqual([1, 2, 100]);
});

test("each viewer sees what its roles allow at that moment", async () => {
  const feed = feedOf(() => "all");
  const [root, ada] = [new Reader(feed), new Reader(feed)];
  for (const access of [FULL_ACCESS, new Access("ada", []), null]) {
    ada.access = access;
    await pass(1);
  }
  expect(root.seen).toEqual(["all"]);
  expect(ada.seen).toMatchObject(["all", "hidden", { code: "unauthenticated" }]);
  expect(ada.writableEnded).toBe(true);
});

test("a topic that fails says so, and recovers", async () => {
  let reads = 0;
  const reader = new Reader(feedOf(() => (++reads === 2 ? Promise.reject(new Error("broken")) : "well")));
  await pass(3);
  expect(reader.seen).toMatchObject(["well", { topic: "t" }, "well"]);
});
