/** Tabs of one browser learn of each other's logins. */
import { expect, onTestFinished, test, vi } from "vitest";
import type { PageOptions } from "./options.ts";
import { LIMITS, outcome, REFUSAL, scene, settle, view } from "./page.testkit.ts";

/** Pages in the tabs of one browser, each with a scripted gateway. Messages between them arrive within `settle`. */
function inBrowser() {
  const channels = new Set<Channel>();
  class Channel extends EventTarget {
    readonly name: string;
    constructor(name: string) {
      super();
      this.name = name;
      channels.add(this);
    }
    postMessage(data: unknown): void {
      for (const other of channels)
        if (other !== this && other.name === this.name)
          queueMicrotask(
            () => channels.has(other) && other.dispatchEvent(new MessageEvent("message", { data })),
          );
    }
    close(): void {
      channels.delete(this);
    }
  }
  vi.stubGlobal("document", {}).stubGlobal("BroadcastChannel", Channel);
  onTestFinished(() => void vi.unstubAllGlobals());
  const tab = (options: PageOptions = {}) => {
    const opened = scene({ clock: undefined as never, ...options });
    opened.list.subscribe(() => undefined);
    onTestFinished(() => opened.page.close());
    return opened;
  };
  return { tab, channels };
}

test.each(["reconnect", "a new page", "a refused page"])(
  "a tab that has logged in with cookies learns of another login by %s, and runs each call as its maker or not at all",
  async (how) => {
    const { tab } = inBrowser();
    const [one, byToken] = [tab(), tab({ token: "t" })];
    await one.welcome("ada");
    await byToken.welcome("eve", LIMITS, true);
    await one.say(view(1, ["secret"]));
    const adas = outcome(one.list.call.add("ada's"));
    const two = tab();
    if (how === "reconnect") two.page.reconnect();
    else if (how === "a new page") await two.welcome("bob");
    else await two.say({ type: "bye", error: { ...REFUSAL, code: "unauthenticated" }, retry: false });
    await settle();
    expect([one.list.view, one.sockets.length, byToken.sockets.length]).toEqual([undefined, 2, 1]);
    void outcome(one.list.call.add("bob's"));
    await one.welcome("bob");
    expect([await adas, one.sent("call")]).toMatchObject([{ code: "unknown" }, [{ args: ["bob's"] }]]);
  },
);

test("a tab that was refused comes back when another logs in", async () => {
  const { tab } = inBrowser();
  const one = tab();
  await one.say({ type: "bye", error: { ...REFUSAL, code: "unauthenticated" }, retry: false });
  await tab().welcome("bob");
  await one.welcome("bob");
  expect([one.page.status, one.sockets.length]).toEqual(["live", 2]);
});

test.each([
  ["ada", 1],
  ["bob", 2],
])("a tab that hears of %s while it logs in as ada makes %i connections", async (other, connections) => {
  const { tab } = inBrowser();
  const one = tab();
  void outcome(one.list.call.add(1));
  await tab().welcome(other);
  await one.welcome("ada");
  expect([one.sockets.length, one.sockets[0]!.frames.join().includes('"call"')]).toEqual([
    connections,
    connections === 1,
  ]);
});

test("tabs that never agree on the visitor do not take turns, and nothing listens after close", async () => {
  const { tab, channels } = inBrowser();
  const [one, two] = [tab(), tab()];
  await one.welcome("guest 1");
  await two.welcome("guest 2");
  await one.welcome("guest 3");
  await two.welcome("guest 4");
  expect([one.sockets.length, two.sockets.length]).toEqual([2, 2]);
  one.page.close();
  await settle();
  expect([two.page.status, channels.size]).toEqual(["live", 1]);
});

test("a page with a clock of its own, as in a simulation or in app.as, is no tab", async () => {
  const { channels } = inBrowser();
  const { list, welcome } = scene();
  list.subscribe(() => undefined);
  await welcome();
  expect(channels.size).toBe(0);
});
