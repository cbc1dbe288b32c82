import { PassThrough } from "node:stream";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { UserLimits } from "../../api/users.ts";
import { UserQuota } from "./quotas.ts";
import type { Throttle } from "./throttle.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] }));
afterEach(() => void vi.useRealTimers());

function quotaWith(limits: UserLimits): UserQuota {
  const quota = new UserQuota();
  quota.configure(limits);
  return quota;
}

/** A connection with a pipeline of 10,000 requests, each of which is answered after a millisecond. */
function flood(throttle: Throttle, bytes = 0, replyBytes = 0): { ran: number } {
  const client = { ran: 0 };
  const run = (): void => {
    if (replyBytes > 0) setTimeout(() => throttle.onSent(replyBytes), 1);
    if (++client.ran < 10_000) throttle.wait(bytes, run);
  };
  throttle.wait(bytes, run);
  return client;
}

test("connections share the rate equally, and a newcomer does not overtake them", () => {
  const { throttle } = quotaWith({ requestsPerSecond: 1000 });
  const clients = [flood(throttle), flood(throttle)];
  expect(throttle.admits(0)).toBe(false);
  vi.advanceTimersByTime(2000);
  for (const { ran } of clients) expect(ran).toBeCloseTo(1022, -1);
});

test("an idle user saves up only a short burst", () => {
  const { throttle } = quotaWith({ requestsPerSecond: 1000 });
  vi.advanceTimersByTime(60_000);
  expect(Array.from({ length: 1000 }).filter(() => throttle.admits(0))).toHaveLength(51);
});

test("requests larger than a second's bytes get through at the rate", () => {
  const client = flood(quotaWith({ bytesPerSecond: 1000 }).throttle, 2000);
  vi.advanceTimersByTime(9000);
  expect(client.ran).toBe(5);
});

test("after one large reply, a pipeline of large reads runs at the rate of bytes", () => {
  const { throttle } = quotaWith({ bytesPerSecond: 1000 });
  throttle.onSent(1000);
  const client = flood(throttle, 0, 1000);
  vi.advanceTimersByTime(5500);
  expect(client.ran).toBe(5);
});

test("lifting the limits releases what waits, except what was cancelled", () => {
  const { throttle } = quotaWith({ requestsPerSecond: 1 });
  const [kept, cancelled] = [vi.fn<() => void>(), vi.fn<() => void>()];
  throttle.charge(5, 0);
  for (const run of [cancelled, kept]) throttle.wait(0, run);
  throttle.cancel(cancelled);
  throttle.configure({});
  vi.advanceTimersByTime(20);
  expect([kept.mock.calls.length, cancelled.mock.calls.length, throttle.isActive]).toEqual([1, 0, false]);
});

test("a connection over the limit takes the place of one that closes, or is refused after a second", async () => {
  const quota = quotaWith({ connections: 1 });
  const sockets = [new PassThrough(), new PassThrough(), new PassThrough()];
  const outcomes = Promise.all(sockets.map((socket) => quota.connect(socket)));
  vi.advanceTimersByTime(999);
  sockets[0]!.emit("close");
  vi.advanceTimersByTime(21);
  expect(await outcomes).toEqual([true, true, false]);
  expect(quota.usage).toMatchObject({ connections: 1, refused: 1 });
});

test("events of watches over the rate delay each request by at most ten seconds", () => {
  const { throttle } = quotaWith({ bytesPerSecond: 1000 });
  const client = flood(throttle);
  for (let second = 0; second < 35; second++) {
    throttle.onSent(3000);
    vi.advanceTimersByTime(1000);
  }
  expect(client.ran).toBe(3);
});

test("channel messages delay no request, and count as a flood 10 s ahead of the rate", () => {
  const { throttle } = quotaWith({ bytesPerSecond: 1000 });
  throttle.onPushed(9000);
  expect(throttle.isFlooded).toBe(false);
  throttle.onPushed(900_000);
  expect([throttle.isFlooded, throttle.admits(10)]).toEqual([true, true]);
  vi.advanceTimersByTime(10_001);
  expect(throttle.isFlooded).toBe(false);
});
