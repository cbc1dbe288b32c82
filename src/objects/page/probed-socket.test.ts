import { afterEach, expect, test, vi } from "vitest";
import { connectPage } from "./connect.ts";

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

/** A page in Firefox. Its gateway never sends a welcome, so it connects again every few seconds. */
function openPage(isUp: boolean, passesHttp: boolean) {
  const line = { isUp, passesHttp, failed: 0, opened: 0 };
  class FakeSocket extends EventTarget {
    constructor() {
      super();
      line[line.isUp ? "opened" : "failed"]++;
      const event = new Event(line.isUp ? "open" : "close");
      setTimeout(() => this.dispatchEvent(event), 10);
    }
    send(): void {}
    close(): void {}
  }
  vi.useFakeTimers();
  vi.stubGlobal("navigator", { userAgent: "Gecko/20100101 Firefox/140.0" });
  vi.stubGlobal("WebSocket", FakeSocket);
  vi.stubGlobal("fetch", () =>
    line.passesHttp
      ? Promise.resolve({ status: line.isUp ? 405 : 502 })
      : Promise.reject(new TypeError("blocked")),
  );
  const page = connectPage("http://app.test/kvorum", { random: { next: () => 0.99 } });
  page.subscribe(() => undefined);
  return { line, page };
}

test.each([
  { wasUp: true, passesHttp: true, maxFailed: 2, backInMs: 4100 },
  { wasUp: false, passesHttp: true, maxFailed: 6, backInMs: 4100 },
  { wasUp: true, passesHttp: false, maxFailed: Infinity, backInMs: 4100 },
  { wasUp: false, passesHttp: false, maxFailed: 6, backInMs: 75_000 },
])(
  "Firefox reconnects after an outage of two minutes: %o",
  async ({ wasUp, passesHttp, maxFailed, backInMs }) => {
    const { line, page } = openPage(wasUp, passesHttp);
    await vi.advanceTimersByTimeAsync(100);
    line.isUp = false;
    await vi.advanceTimersByTimeAsync(120_000);
    Object.assign(line, { isUp: true, opened: 0 });
    await vi.advanceTimersByTimeAsync(backInMs);
    page.close();
    expect(line.failed).toBeLessThanOrEqual(maxFailed);
    expect(line.opened).toBeGreaterThan(0);
  },
);

test("Firefox reconnects although a proxy has begun to refuse its probes, and then no longer waits for them", async () => {
  const { line, page } = openPage(true, true);
  await vi.advanceTimersByTimeAsync(100);
  for (const backInMs of [75_000, 4100]) {
    Object.assign(line, { isUp: false, passesHttp: false });
    await vi.advanceTimersByTimeAsync(20_000);
    Object.assign(line, { isUp: true, opened: 0 });
    await vi.advanceTimersByTimeAsync(backInMs);
    expect(line.opened).toBeGreaterThan(0);
  }
  page.close();
});
