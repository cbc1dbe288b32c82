/** What only a real browser shows of a page: its six connections to a host, the closing of a tab, and its storage. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { Browser, BrowserContext, Page } from "playwright-core";
import { afterAll, describe, expect, onTestFinished, test } from "vitest";
import { served } from "../../../src/entries/client.ts";
import { createTestEnvironment } from "../../../src/entries/embedded/test-environment.ts";
import { gateway } from "../../../src/entries/gateway.ts";
import { launchChromium, watch } from "../../release/console/chromium.testkit.ts";
import { lacks } from "../../requirements.ts";
import { WAIT_LIMIT_MS } from "../../timeout.ts";

class Tally {
  total = 0;

  add(): number {
    return ++this.total;
  }
  read(): number {
    return this.total;
  }
}

const { clientSize } = (await import(new URL("../../../scripts/client-size.mjs", import.meta.url).href)) as {
  clientSize(source: string): Promise<{ readonly code: string }>;
};
const { code } = await clientSize(`export * from "./page.ts";`);
const HTML = `<!doctype html><link rel="icon" href="data:,"><button>A gesture</button><script type="module">
  import { connectPage, keepCalls } from "/page.js";
  const [transport, name, keeps] = location.pathname.slice(1).split("/");
  window.restored = [];
  const persist = keeps && keepCalls({ views: true, onRestored: ({ result }) => restored.push(result) });
  window.tally = connectPage("/kvorum", { transport, persist, visitor: () => name === "viewed" ? "ada" : null }).tallies.get(name);
  tally.subscribe(() => {});
</script>`;

const environment = await createTestEnvironment();
const db = await environment.connect({ keyspaces: { tallies: served(Tally, { shards: 1 }) } });
await db.tallies.serve();
const server = createServer(({ url }, response) => {
  const isScript = url === "/page.js";
  response
    .writeHead(200, { "content-type": isScript ? "text/javascript" : "text/html" })
    .end(isScript ? code : HTML);
});
const app = gateway(db, {
  authenticate: () => ({ id: "ada" }),
  objects: { tallies: { expose: ["add"], allow: () => true, view: ({ total }) => total } },
}).attach(server);
await once(server.listen(0, "127.0.0.1"), "listening");

let browser: Promise<Browser> | undefined;
afterAll(async () => {
  await (await browser)?.close();
  await app.close();
  server.close().closeAllConnections();
  await environment.close();
});

async function newProfile(): Promise<BrowserContext> {
  const profile = await (await (browser ??= launchChromium())).newContext();
  profile.setDefaultTimeout(WAIT_LIMIT_MS);
  onTestFinished(() => profile.close());
  return profile;
}

async function openTab(profile: BrowserContext, path: string): Promise<Page> {
  const tab = await profile.newPage();
  const faults = watch(tab);
  onTestFinished(() => void expect(faults).toEqual([]));
  await tab.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}/${path}`);
  await tab.evaluate("tally.read()");
  return tab;
}

describe.skipIf(lacks("chromium"))("in Chromium", () => {
  test("eight tabs over HTTP/1.1 all call and follow, without using up the site's connections", async () => {
    const profile = await newProfile();
    const tabs: Page[] = [];
    while (tabs.length < 8) tabs.push(await openTab(profile, "http/tabs"));
    for (const [at, tab] of tabs.entries()) expect(await tab.evaluate("tally.call.add()")).toBe(at + 1);
    for (const tab of tabs) await expect.poll(() => tab.evaluate("tally.view")).toBe(8);
    expect(await tabs[0]!.evaluate("fetch('/other').then(({ status }) => status)")).toBe(200);
    const heldLocks = (): Promise<number> =>
      tabs[0]!.evaluate("navigator.locks.query().then(({ held }) => held.length)");
    await expect.poll(heldLocks).toBe(2);
    for (const tab of tabs.splice(1)) await tab.close();
    await expect.poll(heldLocks).toBe(1);
  });

  test("calls made offline take effect once and in order, after their tab has crashed or is reloaded", async () => {
    const profile = await newProfile();
    const [crashing, other] = [await profile.newPage(), await openTab(profile, "websocket/kept/keeps")];
    await crashing.goto(other.url());
    await crashing.evaluate("tally.read()");
    const callOffline = async (tab: Page): Promise<void> => {
      const dead = "window.WebSocket = class { addEventListener() {} close() {} }";
      await tab.evaluate(
        `${dead}; dispatchEvent(new Event("offline")); tally.call.add(); tally.call.add(); 0`,
      );
      const asks = `!dispatchEvent(new Event("beforeunload", { cancelable: true }))`;
      await expect.poll(() => tab.evaluate(asks)).toBe(false);
    };
    await callOffline(crashing);
    const tools = await profile.newCDPSession(crashing);
    await Promise.all([crashing.waitForEvent("crash"), void tools.send("Page.crash").catch(() => undefined)]);
    await expect.poll(() => other.evaluate("Promise.all(restored)")).toEqual([1, 2]);

    // Its connection to IndexedDB ends without an event, as in Safari.
    await other.evaluate(`{
      const { transaction } = IDBDatabase.prototype;
      IDBDatabase.prototype.transaction = function (...args) {
        IDBDatabase.prototype.transaction = transaction;
        this.close();
        return this.transaction(...args);
      };
    } 0`);
    await callOffline(other);
    await other.reload();
    expect(await other.evaluate("tally.call.add()")).toBe(5);
    expect(await other.evaluate("Promise.all(restored)")).toEqual([3, 4]);
  });

  test("a page that is loaded without a connection shows the last view, with the calls that wait", async () => {
    const profile = await newProfile();
    const tab = await openTab(profile, "websocket/viewed/keeps");
    await tab.evaluate("tally.call.add()");
    const dead = "window.WebSocket = class { addEventListener() {} close() {} }";
    const goOffline = `dispatchEvent(new Event("offline"))`;
    await tab.evaluate(`${dead}; ${goOffline}; tally.optimistic((total) => total + 1).add(); 0`);
    const other = await profile.newPage();
    await other.addInitScript(dead);
    // Nothing tells when the first tab has stored its view.
    const load = async (): Promise<unknown> => {
      await other.goto(tab.url());
      await other.evaluate(
        `${goOffline}; new Promise((done) => tally.subscribe(done) && setTimeout(done, 1000))`,
      );
      return other.evaluate("[tally.view, tally.status]");
    };
    await expect.poll(load).toEqual([2, "offline"]);
  });

  test.each(["websocket", "http"])(
    "over %s, a call made during unload arrives, and the browser asks before it leaves a page with unsent calls",
    async (transport) => {
      const profile = await newProfile();
      for (const calls of [1, 500]) {
        const name = `${transport}-${calls}`;
        const tab = await openTab(profile, `${transport}/${name}`);
        let hasAsked = false;
        tab.on("dialog", (dialog) => ((hasAsked = true), dialog.accept()));
        await tab.click("button");
        // As on a slow line, only a request that outlives the page gets through.
        await tab.evaluate(`{
          const send = fetch;
          window.fetch = (url, init) => (init.keepalive ? send(url, init) : new Promise(() => {}));
        } 0`);
        const leave = `for (let n = 0; n < ${calls}; n++) tally.call.add().catch(() => {}); location = "/websocket/next"; 0`;
        await Promise.all([tab.waitForURL("**/next"), tab.evaluate(leave)]);
        expect(hasAsked).toBe(calls > 1);
        await expect.poll(() => db.tallies.get(name).call.read()).toBeGreaterThan(0);
      }
    },
  );
});
