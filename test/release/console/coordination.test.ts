/** The pages from locks to users, as a visitor uses them. What they did is checked over the Redis protocol or HTTP. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { Locator, Page } from "playwright-core";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { WebSocket } from "ws";
import { attemptId } from "../../../src/data/engine/log/transaction-steps.ts";
import { connect, replicated, served, servedContext, table } from "../../../src/entries/client.ts";
import { gateway } from "../../../src/entries/gateway.ts";
import { connectPage } from "../../../src/entries/page.ts";
import { Requests } from "../../../src/node/requests/requests.ts";
import { commandCall } from "../../../src/server/http/data/calls.ts";
import { anyArguments } from "../../../src/sim/workloads/objects/any-arguments.ts";
import { extent } from "../../extent.ts";
import { WAIT_LIMIT_MS } from "../../timeout.ts";
import { accessibilityProblems, unlock, useBrowser } from "./browser.testkit.ts";
import { type ServedNode, serveNode } from "./node.testkit.ts";

const HOUR_MS = 3_600_000;
const MARKUP = "<img src=x onerror=alert(1)>";

const open = useBrowser();
let node: ServedNode;
let page: Page;

beforeAll(async () => {
  node = await serveNode();
  await http("admin", { type: "keyspace-create", spec: { name: "shop", shards: 1 } });
});
afterAll(() => node.close());

async function http<Answer>(path: string, body?: object): Promise<Answer> {
  const post = {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
  };
  const response = await fetch(`${node.url}/v1/${path}`, body && post);
  if (!response.ok) throw new Error(await response.text());
  return (await response.json()) as Answer;
}

async function visit(place: string, { url } = node): Promise<void> {
  page = await open(`${url}/#/${place}`);
  await unlock(page);
}

const see = (text: string | RegExp): Promise<void> => page.getByText(text).first().waitFor();
const follow = (name: string): Promise<void> => page.getByRole("link", { name, exact: true }).click();
const fill = (label: string, text: string): Promise<void> =>
  page.getByLabel(label, { exact: true }).fill(text);
const press = (name: string, within: Page | Locator = page): Promise<void> =>
  within.getByRole("button", { name, exact: true }).click();
const row = (table: string, hasText: string): Locator =>
  page.getByRole("table", { name: table }).getByRole("row").filter({ hasText });

/** Presses a button, fills in its dialog, agrees, and waits until the dialog has closed. */
async function act(
  action: string,
  fields: Record<string, string> = {},
  within: Page | Locator = page,
): Promise<void> {
  await press(action, within);
  for (const [label, text] of Object.entries(fields)) await fill(label, text);
  await page.getByRole("dialog").locator("[type=submit]").click();
  await page.getByRole("dialog").first().waitFor({ state: "detached" });
}

async function expectAccessible(): Promise<void> {
  if (extent({ gate: true, soak: false })) return;
  expect(await accessibilityProblems(page)).toEqual([]);
}

test("a setting is changed for the cluster, and reset", async () => {
  await visit("settings");
  const setting = row("Settings", "placement.replaceAfter");
  await act("Change", { "New value": "2h" }, setting);
  expect(node.server.node.catalog.settings()).toEqual({ "placement.replaceAfter": 2 * HOUR_MS });
  await expectAccessible();
  await press("Reset", setting);
  await setting.getByText("5min").waitFor();
});

test("locks are paged over keyspaces, and breaking one spares a later holder", async () => {
  const key = Buffer.from("shop:\xff/..", "latin1");
  await node.redis.pipeline(
    ...Array.from({ length: 26 }, (_, i) => ["LOCK.ACQUIRE", `job-${i}`, "w", HOUR_MS]),
  );
  const first = (await node.redis.call("LOCK.ACQUIRE", key, MARKUP, HOUR_MS)) as number;
  await visit("locks");
  await expect.poll(() => row("Locks", "job-").count()).toBe(25);
  await press("Next");
  await see(MARKUP);
  await expectAccessible();
  await follow("\\xff/..");
  await press("Break");
  await see(`Take the lock from ${MARKUP}?`);
  await node.redis.pipeline(["LOCK.RELEASE", key, first], ["LOCK.ACQUIRE", key, "successor", HOUR_MS]);
  await press("Break lock");
  await act("Break", {}, row("Holders", "successor"));
  await see("This lock is free");
  expect(await node.redis.call("EXISTS", key)).toBe(0);
});

test("a queue is paused and resumed, and its jobs are retried, added and removed", async () => {
  const queue = "keyspaces/shop/queues/mail";
  await http(`${queue}/bulk`, { jobs: ["a/ä", "b", "c"].map((id) => ({ id, data: MARKUP, attempts: 1 })) });
  const { jobs } = await http<{ jobs: { receipt: string }[] }>(`${queue}/take`, { count: 3, lease: "1h" });
  for (const { receipt } of jobs) await http(`${queue}/fail`, { receipt, error: "mailbox full" });
  await visit("queues?prefix=ma");
  await follow("mail");
  await page.getByRole("heading", { name: "shop:mail" }).waitFor();
  await page.getByRole("tab", { name: "dead 3" }).click();
  await see("mailbox full");
  await expectAccessible();
  await follow("a/ä");
  await press("Retry");
  await expect.poll(() => http(queue)).toMatchObject({ waiting: 1, dead: 2 });
  await follow("b");
  await act("Remove");
  await act("Retry dead jobs");
  await act("Add job", { Data: "{}", Delay: "2 H" });
  await act("Pause");
  await expect.poll(() => http(queue)).toMatchObject({ waiting: 2, dead: 0, delayed: 1, paused: true });
  await press("Resume");
  await expect.poll(() => http(queue)).toMatchObject({ paused: false });
  await http("keyspaces/shop/queues/default/jobs", { data: "{}" });
  await page.evaluate(() => (location.hash = "#/queues?keyspace=shop&key=default"));
  await page.getByRole("heading", { name: "shop", exact: true }).waitFor();
});

test("a ledger is appended to and verified, and the browser notices a forged entry or head", async () => {
  const ledger = "keyspaces/default/ledgers/audit";
  await http(`${ledger}/append`, { data: ["x".repeat(600_000), "y".repeat(600_000), "ada paid 5"] });
  const { root } = await http<{ root: string }>(ledger);
  await visit("ledgers");
  await follow("audit");
  await act("Append", { Data: MARKUP });
  await row("Entries", MARKUP).waitFor();
  expect(await http(`${ledger}/entries/3`)).toMatchObject({ data: MARKUP });
  await press("Recompute all hashes");
  await see("4 entries: all hashes fit");
  await expectAccessible();
  for (const [size, verdict] of [
    [3, "extends yours"],
    [2, "does not extend"],
  ] as const) {
    await fill("Earlier head", `${size}:${root}`);
    await press("Compare");
    await see(verdict);
  }
  await follow("3");
  await see("The proof holds");
  await press("Close");
  const forged = { ...(await http<object>(`${ledger}/entries/2`)), data: "ada paid 500" };
  await page.route(/entries\/2/, (route) => route.fulfill({ json: forged }));
  await follow("2");
  await see("The proof does not hold");
});

test("a key of a service is moved, and a server drained and resumed", async () => {
  const service = "keyspaces/default/directories/chat";
  const join = (name: string) =>
    http(`${service}/join`, { url: `http://${name}`, name, ttl: "1h", handover: "1h" });
  await join("alpha");
  await http(`${service}/lookup`, { keys: ["room-1", "room-2"] });
  await join("beta");
  await visit("services");
  await follow("chat");
  await act("Move", {}, row("Keys", "room-1"));
  await row("Keys", "room-1").getByText("moving").waitFor();
  await expectAccessible();
  await act("Drain", {}, row("Servers", "alpha"));
  await expect
    .poll(() => http(service))
    .toMatchObject({ servers: [{ status: "draining" }, { status: "up" }] });
  await press("Resume");
  await expect.poll(() => http(service)).toMatchObject({ servers: [{ status: "up" }, { status: "up" }] });
});

test("served and replicated objects are listed, with their state and calls shown as text", async () => {
  class Board {
    notes = new Map<string, string>();

    pin(author: string, text: string): void {
      this.notes.set(author, text);
    }
  }
  const keyspaces = { boards: replicated(Board, { shards: 1 }), desks: served(Board, { shards: 1 }) };
  const db = await connect(`kvorum://${node.server.addresses.resp}`, { keyspaces, ensure: true });
  onTestFinished(() => db.close());
  const server = await db.desks.serve({ name: "alpha", ttl: 10_000 });
  await db.desks.get("front").call.pin("bob", MARKUP);
  await (await db.boards.open(MARKUP)).call.pin("ada", MARKUP);
  await visit("objects");
  const owner = `alpha (${server.name.split(".").at(-1)!.slice(0, 4)})`;
  await row("Objects", "front").getByText(owner, { exact: true }).waitFor();
  await expectAccessible();
  await follow(MARKUP);
  await row("Recent calls", `pin("ada","${MARKUP}")`).waitFor();
  await expectAccessible();
  await page.goBack();
  await follow("front");
  await page.getByRole("group", { name: "State as JSON" }).getByText(MARKUP).waitFor();
  await follow(owner);
  await row("Keys", "front").getByText(owner).waitFor();
});

test("a served object is called, and shows its visitors, recent calls, work and timers, also without an owner", async () => {
  class Oven {
    loaves = 0;

    bake(name: string, loaves: number): string {
      servedContext().timers.set(name, { after: HOUR_MS, method: "finish" });
      servedContext().start("_heat", name);
      return `${(this.loaves += loaves)} loaves`;
    }

    async *_heat(_name: string): AsyncGenerator<void> {
      yield void (await once(servedContext().signal, "abort"));
    }

    finish(): void {
      this.loaves = 0;
    }

    view(): number {
      return this.loaves;
    }
  }
  const keyspaces = { ovens: served(Oven, { shards: 1, schemas: anyArguments("bake") }) };
  const db = await connect(`kvorum://${node.server.addresses.resp}`, { keyspaces, ensure: true });
  const server = await db.ovens.serve({ ttl: 10_000 });
  const site = createServer().listen(0, "127.0.0.1");
  await once(site, "listening");
  const app = gateway(db, {
    authenticate: () => ({ id: MARKUP }),
    objects: { ovens: { expose: ["bake"], allow: () => true, view: "view" } },
  }).attach(site);
  vi.stubGlobal("WebSocket", WebSocket);
  const visitor = connectPage<typeof app>(`http://127.0.0.1:${(site.address() as AddressInfo).port}/kvorum`);
  onTestFinished(async () => {
    visitor.close();
    vi.unstubAllGlobals();
    await app.close();
    site.close().closeAllConnections();
    db.close();
  });
  const oven = visitor.ovens.get("left");
  oven.subscribe(() => undefined);
  await oven.call.bake("rye", 2);
  await visit("objects?keyspace=ovens&key=left");
  await row("Visitors", MARKUP).waitFor();
  await row("Recent calls", MARKUP).getByText("bake").waitFor();
  await act("Call method", { Method: "bake", Arguments: '"wheat", 3' });
  await see('"5 loaves"');
  await row("Timers", "wheat").getByText("finish").waitFor();
  await row("Background work", '_heat("rye")').waitFor();
  await expectAccessible();
  await app.close();
  await server.drain();
  expect(await http("keyspaces/ovens/objects/left/activity")).toMatchObject({
    timers: [{ name: "rye", method: "finish" }, { name: "wheat" }],
    work: [{ call: '_heat("rye")', attempts: 1 }, { call: '_heat("wheat")' }],
    recentCalls: [],
    problem: null,
  });
});

test("an object names the senders of its recent calls, and finds the messages that wait for it", async () => {
  class Desk {
    isOpen = false;

    open(): void {
      this.isOpen = true;
    }
    order(): void {
      const { db, send } = servedContext();
      send(db.tills, "till[1]").pay();
    }
    pay(): void {
      throw new Error("No change.");
    }
  }
  const keyspaces = { guests: served(Desk, { shards: 1 }), tills: served(Desk, { shards: 1 }) };
  const db = await connect(`kvorum://${node.server.addresses.resp}`, { keyspaces, ensure: true });
  onTestFinished(() => db.close());
  for (const objects of [db.guests, db.tills]) await objects.serve({ ttl: 10_000, onError: () => undefined });
  await db.tills.get("till[1]").call.open();
  await db.guests.get("ada").call.order();
  await expect
    .poll(() => http("keyspaces/guests/waiting-work"))
    .toMatchObject({ objects: [{ name: "ada" }] });
  await visit("objects?keyspace=tills&key=till[1]");
  await page.getByRole("link", { name: "guests:ada" }).first().waitFor();
  await press("Search all senders");
  await row("Messages that wait for it", "ada").getByText("No change.").waitFor();
  await expectAccessible();
});

test("a table is paged and searched, a call names a visitor, and migrations are checked", async () => {
  class Forum {
    posts = table<{ author: string; text: string }>({ by: ["author"] });

    post(text: string, times = 1): void {
      const author = servedContext().caller?.id ?? "nobody";
      for (let at = 0; at < times; at++) this.posts.add({ author, text });
    }
  }
  const keyspaces = { forums: served(Forum, { shards: 1, version: 2 }) };
  const db = await connect(`kvorum://${node.server.addresses.resp}`, { keyspaces, ensure: true });
  onTestFinished(() => db.close());
  await db.forums.serve({ ttl: 10_000 });
  await db.forums.get("news").call.post(`${"long ".repeat(30)}${MARKUP}`, 60);
  await visit("objects?keyspace=forums&key=news");
  const keys = async () => (await row("Rows of posts", "Show").allTextContents()).map(parseFloat);
  await expect.poll(keys).toContain(60);
  await press("Next");
  await expect.poll(keys).toContain(35);
  await press("Previous");
  await expect.poll(keys).toContain(36);
  await fill("To key", "000000000002");
  await expect.poll(keys).toEqual([2, 1]);
  await page.getByLabel("Order").selectOption("ascending");
  await expect.poll(keys).toEqual([1, 2]);
  await fill("Key", "000000000002");
  await expect.poll(keys).toEqual([2]);
  await press("Show");
  await page.getByRole("dialog").getByText(MARKUP).waitFor();
  await press("Close");
  await act("Call method", { Method: "post", Arguments: '"hello"', "As visitor": "ada" });
  await page.getByLabel("Index").selectOption("author");
  await fill("Value", "ada");
  await expect.poll(keys).toEqual([61]);
  await press("Check all objects");
  await see("migrations up to version 2 can go");
  await expectAccessible();
});

test("a pattern subscription receives messages from a Redis client and from the console", async () => {
  await visit("channels");
  await see("Nobody is listening");
  await fill("Channel or pattern", "news:*");
  await press("Listen");
  await see("Listening from here on.");
  expect(await node.redis.call("PUBLISH", "news:a", MARKUP)).toBe(1);
  await see(MARKUP);
  await fill("Channel", "news:b");
  await fill("Message", "hello");
  await press("Publish");
  await row("Messages", "news:b").getByText("hello").waitFor();
  await expectAccessible();
  await press("Stop");
  await expect.poll(() => http("channels/subscriptions")).toMatchObject({ subscriptions: [] });
});

test("a transaction whose coordinator hangs is listed with its keys, and settling frees them", async () => {
  // Takes the coordinator's place: it prepares a part, and never decides.
  const spy = vi.spyOn(Requests.prototype, "executeOn");
  await http("keyspaces/shop/transactions");
  const { shards } = spy.mock.contexts[0] as Requests;
  spy.mockRestore();
  const [group, decider] = ["shop:tea", "k"].map((key) => node.server.node.groupOfKey(Buffer.from(key), 0)!);
  const id = attemptId((Date.now() - 5_000) * 1000, node.server.node.leaderOf(group!)!, 1);
  const later = { reads: ["shop:price"], writes: [] };
  const step = { type: "prepare", id, waits: false, decider: decider!, timeoutMs: HOUR_MS, later } as const;
  const part = { kind: "transaction", watched: [], calls: [commandCall("incr", "shop:tea")], step } as const;
  await new Promise((done) => shards.send(group!, part, shards.clock.now() + WAIT_LIMIT_MS, undefined, done));
  await visit("transactions");
  await follow(id);
  await see("shop:tea write");
  await see("shop:price read");
  await expectAccessible();
  await act("Settle");
  await expect.poll(() => node.server.node.metrics().gauges["transactions_prepared"]).toBe(0);
  await see("This transaction holds no keys here");
  expect(await node.redis.call("INCR", "shop:tea")).toBe(1);
});

test("a quarantined request is released, and a held write skipped", async () => {
  const fingerprint = "ab".repeat(10);
  const incidents = [{ victim: "alpha", event: "1", at: Date.now(), harm: "stall", evidence: "proof" }];
  const accusation = {
    fingerprint,
    service: "chat",
    request: MARKUP,
    incidents,
    until: Date.now() + HOUR_MS,
  };
  await http("admin", { type: "quarantine-accuse", accusation });
  await visit("quarantine");
  await follow(MARKUP);
  await see("It was seen to do it");
  await expectAccessible();
  await act("Release");
  await expect.poll(() => http("quarantine")).toMatchObject({ cases: [] });
  // To hold a write for real, the node would have to die of it.
  const held = [{ fingerprint, group: 1, keyspace: "default", shard: 0, index: 9, awaited: [] }];
  await page.route("**/v1/quarantine", (route) => route.fulfill({ json: { cases: [], held } }));
  await page.reload();
  const [sent] = await Promise.all([page.waitForRequest("**/v1/admin"), act("Skip")]);
  expect(sent.postDataJSON()).toEqual({ type: "quarantine-skip", fingerprint });
});

test("the first user logs in, and adds, changes and removes another", async () => {
  const own = await serveNode();
  onTestFinished(own.close);
  const twice = (password: string) => ({ "New password": password, "Repeat it": password });
  await visit("users", own);
  await act("Add user", { Name: "root", ...twice("root's secret") });
  await page.locator("[autocomplete=username]").fill("root");
  await page.locator("[autocomplete=current-password]").fill("root's secret");
  await press("Log in");
  await unlock(page);
  await press("Add user");
  for (const [label, text] of Object.entries({ Name: "root", ...twice("ada's secret") }))
    await fill(label, text);
  await press("Add user", page.getByRole("dialog"));
  await see("There is a user root already.");
  await expectAccessible();
  await fill("Name", "ada");
  await press("Add user", page.getByRole("dialog"));
  await follow("ada");
  await act("Change roles", { "Keyspace 1": "Shop-*" });
  expect(own.server.node.users()[1]).toMatchObject({ grants: [{ role: "read", keyspace: "shop-*" }] });
  await act("Change limits", { Connections: "5" });
  expect(own.server.node.users()[1]!.limits).toEqual({ connections: 5 });
  await see("0 open, 0 waiting, 0 refused");
  await act("Change password", twice("a new secret"));
  expect(await own.redis.call("AUTH", "ada", "a new secret")).toBe("+OK");
  await act("Remove");
  await row("Users", "root").waitFor();
  expect(own.server.node.users().map(({ name }) => name)).toEqual(["root"]);
});
