import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { NDJSON } from "../protocol/http.ts";
import { connectPage } from "./connect.ts";
import type { PageOptions } from "./options.ts";

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

interface Line {
  isUp: boolean;
  passesHttp: boolean;
  upgrades: "passed" | "refused" | "swallowed" | "mute";
}

const DELAY_MS = 10;
const WELCOME = JSON.stringify([
  {
    type: "welcome",
    revision: 1,
    visitor: "ada",
    key: "me",
    time: 0,
    heartbeat: 1e9,
    limits: { frameBytes: 1000, rate: 200 },
  },
]);
const bye = (code: string): string =>
  JSON.stringify([{ type: "bye", error: { code, message: "" }, retry: true }]);

/** A page whose gateway welcomes it, and is then quiet. */
function openPage(given: Partial<Line> = {}, options: PageOptions = {}) {
  const line: Line = { isUp: true, passesHttp: true, upgrades: "passed", ...given };
  const seen = { failed: 0, requests: 0, transport: "" };
  let say: (frame: string) => unknown;
  class FakeSocket extends EventTarget {
    constructor() {
      super();
      const upgrades = line.isUp ? line.upgrades : "refused";
      if (upgrades !== "passed") seen.failed++;
      if (upgrades === "swallowed") return;
      setTimeout(() => this.dispatchEvent(new Event(upgrades === "refused" ? "close" : "open")), DELAY_MS);
    }
    send(frame: string): void {
      const tell = (data: string): unknown =>
        setTimeout(() => this.dispatchEvent(new MessageEvent("message", { data })), DELAY_MS);
      if (line.upgrades === "mute" || frame.includes("pong")) return;
      if (!frame.includes("hello")) return void tell(bye("bad-request"));
      [seen.transport, say] = ["websocket", tell];
      tell(WELCOME);
    }
    close(): void {}
  }
  vi.useFakeTimers();
  vi.stubGlobal("WebSocket", FakeSocket);
  vi.stubGlobal("fetch", async (_url: string, { method, body }: { method: string; body: string }) => {
    seen.requests++;
    if (!line.passesHttp) throw new TypeError("blocked");
    if (!line.isUp || method === "HEAD") return new Response(null, { status: line.isUp ? 405 : 502 });
    const start = (controller: ReadableStreamDefaultController<Uint8Array>): void => {
      const tell = (text: string): void => controller.enqueue(new TextEncoder().encode(`${text}\n`));
      tell('{"home":"here"}');
      if (!body.includes("hello")) return controller.close();
      [seen.transport, say] = ["http", tell];
      tell(WELCOME);
    };
    return new Response(new ReadableStream({ start }), { headers: { "content-type": NDJSON } });
  });
  const page = connectPage("http://app.test/kvorum", { random: { next: () => 0.99 }, ...options });
  page.subscribe(() => undefined);
  onTestFinished(() => page.close());
  return {
    line,
    seen,
    drain: () => say(bye("closing")),
    /** Resolves to the transport over which the page is live then, or to its status. */
    async after(delay: number): Promise<string> {
      await vi.advanceTimersByTimeAsync(delay);
      return page.status === "live" ? seen.transport : page.status;
    },
  };
}

test("where WebSockets work, a page makes no request", async () => {
  const { seen, after } = openPage();
  expect([await after(100), seen.requests]).toEqual(["websocket", 0]);
});

test.each([
  ["refused", 100],
  ["swallowed", 1600],
  ["mute", 10_500],
] as const)(
  "where upgrades are %s, a page is on HTTP in %i ms, and moves at once in a deploy",
  async (upgrades, within) => {
    const { seen, after, drain } = openPage({ upgrades });
    expect(await after(within)).toBe("http");
    drain();
    seen.transport = "";
    expect(await after(100)).toBe("http");
    expect([await after(3_600_000), seen.failed <= 8]).toEqual(["http", true]);
  },
);

test.each(["refused", "swallowed"] as const)(
  "a page leaves WebSockets while they are %s, and returns",
  async (upgrades) => {
    const { line, after, drain } = openPage();
    await after(100);
    line.upgrades = upgrades;
    drain();
    expect(await after(1600)).toBe("http");
    await after(3_600_000);
    line.upgrades = "passed";
    expect(await after(72_000)).toBe("websocket");
  },
);

test("a page that is loaded during an outage does not stay on HTTP", async () => {
  const { line, after } = openPage({ isUp: false });
  await after(10_000);
  line.isUp = true;
  expect([await after(4100), await after(10_000)]).toEqual(["http", "websocket"]);
});

test("a page that is loaded during an outage connects where only WebSockets pass", async () => {
  const { line, after } = openPage({ isUp: false, passesHttp: false });
  await after(10_000);
  line.isUp = true;
  expect(await after(25_000)).toBe("websocket");
});

test.each([
  { passesHttp: true, backInMs: 4100 },
  { passesHttp: false, backInMs: 75_000 },
])("few WebSockets fail in a drain and an outage of two minutes: %o", async ({ passesHttp, backInMs }) => {
  const { line, seen, after, drain } = openPage({ passesHttp });
  await after(100);
  line.isUp = false;
  drain();
  await after(120_000);
  line.isUp = true;
  expect([await after(backInMs), seen.failed]).toEqual(["websocket", 5]);
});

test("the option transport rules the other one out", async () => {
  const { seen, after } = openPage({ upgrades: "refused" }, { transport: "websocket" });
  expect([await after(60_000), seen.requests]).toEqual(["offline", 0]);
});
