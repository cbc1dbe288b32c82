import { expect, test } from "vitest";
import { VirtualClock } from "../../../io/world/clocks.testkit.ts";
import type { ChannelListener } from "../../api.ts";
import type { ChannelDelivery, Outlet } from "./delivery.ts";
import { FanOut } from "./fan-out.ts";
import { MISSED } from "./guarantees.ts";
import { Subscriptions } from "./subscriptions.ts";

const MIB = 1 << 20;
const NEWS = Buffer.from("news");
const ONE_MIB = new Uint8Array(MIB);

/** Reads at a steady rate in simulated time. */
class Reader implements ChannelListener, Outlet {
  readonly outlet = this;
  readonly congestedAt = 2 * MIB;
  readonly isShared = true;
  awaitsTurn = false;
  bytesPerSecond: number;
  unsentBytes = 0;
  takenBytes = 0;
  mostUnsent = 0;
  readonly heard: (number | string)[] = [];

  constructor(bytesPerSecond: number) {
    this.bytesPerSecond = bytesPerSecond;
  }

  onMessage(_channel: Uint8Array, message: Uint8Array): void {
    this.heard.push(message.length);
    this.unsentBytes += message.length;
    this.mostUnsent = Math.max(this.mostUnsent, this.unsentBytes);
  }

  onInterrupted(kind: string): void {
    this.heard.push(kind);
  }

  read(milliseconds: number): void {
    const bytes = Math.min(this.unsentBytes, (this.bytesPerSecond * milliseconds) / 1000);
    this.unsentBytes -= bytes;
    this.takenBytes += bytes;
  }
}

function scene() {
  const clock = new VirtualClock();
  const subscriptions = new Subscriptions();
  const fanOut = new FanOut(clock, subscriptions);
  const readers: Reader[] = [];
  const listen = (bytesPerSecond: number, count = 1): Reader => {
    for (let i = 0; i < count; i++)
      subscriptions.subscribe(NEWS, readers[readers.push(new Reader(bytesPerSecond)) - 1]!);
    return readers.at(-1)!;
  };
  const pass = (milliseconds: number): void => {
    for (const reader of readers) reader.read(milliseconds);
    clock.run(milliseconds);
  };
  /** Returns the milliseconds until `after` calls back. */
  const burst = (count: number, message = ONE_MIB): number => {
    const from = clock.now();
    const ends: number[] = [];
    for (let i = 0; i < count; i++) fanOut.add(NEWS, message);
    fanOut.after(() => ends.push(clock.now()));
    while (ends.length === 0) pass(5);
    return ends[0]! - from;
  };
  return { clock, subscriptions, fanOut, listen, pass, burst };
}

test("a message for few subscribers is delivered in the same turn, however many came before", () => {
  const { clock, fanOut, listen } = scene();
  const reader = listen(0);
  for (let sent = 1; sent <= 10_000; sent++) {
    fanOut.add(NEWS, new Uint8Array(0));
    expect(reader.heard.length).toBe(sent);
    clock.run(0);
  }
  expect(fanOut.backlog).toBe(0);
});

test("a burst takes several turns, and callbacks keep their place in it", () => {
  const { clock, fanOut, listen } = scene();
  const last = listen(0, 1000);
  const seen: number[] = [];
  for (let i = 1; i <= 1000; i++) {
    fanOut.add(NEWS, new Uint8Array(i % 7));
    if (i % 500 === 0) fanOut.after(() => seen.push(last.heard.length));
  }
  expect(last.heard.length).toBeLessThan(500);
  expect(fanOut.backlog).toBeGreaterThan(0);
  clock.drain();
  expect([seen, fanOut.backlog]).toEqual([[500, 1000], 0]);
  expect(last.heard).toEqual(Array.from({ length: 1000 }, (_, i) => (i + 1) % 7));
});

test("a waiting message goes neither to who has left nor to who came after it", () => {
  const { subscriptions, fanOut, listen, burst } = scene();
  listen(0);
  const leaving = listen(0);
  for (let i = 0; i < 6; i++) fanOut.add(NEWS, ONE_MIB);
  subscriptions.unsubscribe(NEWS, leaving);
  const late = listen(0);
  const lateByPattern = new Reader(0);
  subscriptions.subscribePattern(Buffer.from("n*"), lateByPattern);
  burst(1, new Uint8Array(1));
  expect([leaving.heard, late.heard, lateByPattern.heard]).toEqual([[MIB, MIB, MIB], [1], [1]]);
});

test("a message is encoded once by name, and once for each pattern", () => {
  const { subscriptions, fanOut } = scene();
  const forms = new Set<object>();
  const encode = (_delivery: ChannelDelivery): object => ({});
  for (let i = 0; i < 3; i++) {
    const listener: ChannelListener = {
      onMessage: (_channel, _message, _pattern, _position, delivery) => forms.add(delivery.encoded(encode)),
      onInterrupted() {},
    };
    subscriptions.subscribe(NEWS, listener);
    subscriptions.subscribePattern(Buffer.from("*"), listener);
  }
  fanOut.add(NEWS, new Uint8Array(1));
  expect(forms.size).toBe(2);
});

test.each([
  { who: "one reader", count: 1, rate: 5 * MIB, size: MIB },
  { who: "a reader of large messages", count: 1, rate: 5 * MIB, size: 16 * MIB },
  { who: "a crowd that shares a machine", count: 200, rate: MIB / 2, size: MIB / 8 },
])("a burst waits for $who", ({ count, rate, size }) => {
  const { listen, burst } = scene();
  const reader = listen(rate, count);
  burst(Math.max(4, (16 * MIB) / size), new Uint8Array(size));
  expect(reader.mostUnsent).toBeLessThanOrEqual(reader.congestedAt + size);
});

test.each([
  { who: "a subscriber that does not read", count: 1, rate: 0 },
  { who: "a thousand of them", count: 1000, rate: 0 },
  { who: "a subscriber that reads a trickle", count: 1, rate: MIB },
  { who: "a hundred of those", count: 100, rate: MIB / 10 },
])("$who cost the others one moment", ({ count, rate }) => {
  const { listen, burst } = scene();
  listen(rate, count);
  const healthy = listen(400 * MIB, 100);
  expect(burst(50)).toBeLessThan(800);
  expect(healthy.mostUnsent).toBeLessThanOrEqual(3 * MIB);
});

test("subscribers that fill up one after another do not get a moment each", () => {
  const { listen, burst } = scene();
  const waits = Array.from({ length: 5 }, () => (listen(0), burst(5)));
  expect(waits[0]).toBeGreaterThan(400);
  expect(Math.max(...waits.slice(1))).toBeLessThan(150);
});

test("a subscriber is waited for again once it has drained", () => {
  const { listen, pass, burst } = scene();
  const reader = listen(0);
  burst(10);
  expect(burst(10)).toBe(0);
  reader.bytesPerSecond = 10 * MIB;
  pass(3000);
  expect(burst(10)).toBeGreaterThan(500);
});

test("neither a stall of the node nor the wait for its writes counts against a subscriber", () => {
  const { clock, subscriptions, listen } = scene();
  const reader = listen(0);
  let stalled = 0;
  const now = (): number => clock.now() + stalled;
  const fanOut = new FanOut(
    { now, wall: now, setTimer: (ms, fire) => clock.setTimer(ms, fire), defer: (task) => clock.defer(task) },
    subscriptions,
  );
  for (let i = 0; i < 10; i++) fanOut.add(NEWS, ONE_MIB);
  clock.run(10);
  stalled = 3000;
  clock.run(10);
  reader.awaitsTurn = true;
  clock.run(3000);
  expect(reader.heard).toHaveLength(3);
});

test("the backlog is bounded if nothing slows its source, and subscribers are told", () => {
  const { fanOut, listen, burst } = scene();
  const reader = listen(0);
  let most = 0;
  for (let i = 0; i < 400; i++) {
    fanOut.add(NEWS, ONE_MIB);
    most = Math.max(most, fanOut.backlog);
  }
  burst(1, new Uint8Array(1));
  expect(most).toBeLessThan(260 * MIB);
  expect(reader.heard.slice(3, 6)).toEqual([MIB, MISSED, MIB]);
  expect(reader.heard.at(-1)).toBe(1);
});
