import { readFileSync } from "node:fs";
import type { Locator, Page, Route } from "playwright-core";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import type { Reply } from "../../../src/core/reply.ts";
import { callIn } from "../../../src/data/engine/database-call.ts";
import { feignSibling } from "../../../src/server/http/data/browsing/sibling.testkit.ts";
import { commandCall } from "../../../src/server/http/data/calls.ts";
import { soakTest } from "../../soak.testkit.ts";
import { accessibilityProblems, unlock, useBrowser } from "./browser.testkit.ts";
import { type ServedNode, serveNode } from "./node.testkit.ts";

const open = useBrowser();
let node: ServedNode;

const MARKUP = '<img src="x" onerror="document.title=1">';

const run = (...words: Parameters<typeof commandCall>): Promise<Reply> =>
  new Promise((done) => node.server.node.execute(callIn(0, commandCall(...words)), {}, done));

beforeAll(async () => {
  node = await serveNode();
  await run("mset", Array.from({ length: 120 }, (_, i) => [`user:${100 + i}`, "x"]).flat());
});
afterAll(() => node.close());

const press = (scope: Page | Locator, name: string) =>
  scope.getByRole("button", { name, exact: true }).click();
const field = (scope: Page | Locator, name: string) => scope.getByRole("textbox", { name, exact: true });
const sees = (page: Page, text: string) => page.getByText(text, { exact: true }).first().waitFor();
const found = (page: Page, name: string) => page.getByLabel("Found keys").getByText(name, { exact: true });

async function choose(page: Page, name: string): Promise<void> {
  await found(page, name).click();
  await page.getByRole("heading", { name, exact: true }).waitFor();
}

async function search(page: Page, text: string): Promise<void> {
  await page.getByLabel("Prefix or pattern").fill(text);
  await page.keyboard.press("Enter");
}

async function submit(
  page: Page,
  action: string,
  values: Readonly<Record<string, string>> = {},
): Promise<void> {
  const dialog = page.getByRole("dialog");
  for (const [name, value] of Object.entries(values)) await field(dialog, name).fill(value);
  await press(dialog, action);
  await dialog.getByRole("button", { name: action, exact: true }).waitFor({ state: "detached" });
}

test("editing a key keeps its expiry, and does not silently overwrite a concurrent change", async () => {
  await run("set", "user:210", '{"id":12345678901234567890,"name":"Ada"}', "EX", 86_400);
  const page = await open(`${node.url}/#/data?view=list`);
  await page.getByRole("link", { name: "user: 120" }).waitFor();
  await search(page, "user:*");
  await sees(page, "All keys");
  await press(page, "Next");
  await choose(page, "user:210");
  await page.getByLabel("Value as JSON").getByText("12345678901234567890").waitFor();
  await press(page, "Contents of line 1");
  await sees(page, "2 fields");
  await press(page, "Edit");
  const formatted = await field(page, "Value").inputValue();
  expect(formatted).toBe('{\n  "id": 12345678901234567890,\n  "name": "Ada"\n}');
  const group = node.server.node.groupOfKey(Buffer.from("user:210"), 0);
  expect(await page.getByRole("link", { name: "default/" }).getAttribute("href")).toBe(
    `#/cluster?group=${group}`,
  );
  await field(page, "Value").fill(formatted.replace("Ada", "Bob"));
  await run("set", "user:210", "theirs", "KEEPTTL");
  await press(page, "Save");
  await submit(page, "Allow writes");
  await sees(page, "It has been changed since you read it.");
  expect(await accessibilityProblems(page)).toEqual([]);
  await press(page, "Let mine replace it");
  await press(page, "Save");
  await expect
    .poll(() => node.redis.call("GET", "user:210"))
    .toBe('{"id":12345678901234567890,"name":"Bob"}');
  expect(await run("ttl", "user:210")).toBeGreaterThan(0);
  await press(page, "Expiry");
  await submit(page, "Save", { "Time to live": "" });
  expect(await run("ttl", "user:210")).toBe(-1);
});

test("any bytes are a key or a value, and markup stays text", async () => {
  const page = await open(`${node.url}/#/data?view=list`, { dark: true });
  await unlock(page);
  await press(page, "Follow");
  await sees(page, "live");
  const binary = Buffer.from([0x41, 0xff]);
  await run(
    "mset",
    "",
    "of (empty)",
    "..",
    "of ..",
    "a/b?#%",
    "of a/b?#%",
    MARKUP,
    `of ${MARKUP}`,
    binary,
    binary,
  );
  await run("hset", `${MARKUP}:h`, MARKUP, MARKUP);
  for (const name of ["(empty)", "..", "a/b?#%", MARKUP]) {
    await choose(page, name);
    expect(await field(page, "Value").inputValue()).toBe(`of ${name}`);
  }
  await choose(page, `${MARKUP}:h`);
  for (const name of ["Elements", "Changes"])
    await page.getByRole("table", { name }).getByText(MARKUP).first().waitFor();
  expect(await page.locator("main img").count()).toBe(0);
  await choose(page, "A\\xff");
  expect(await page.getByLabel("Value in hex").textContent()).toMatch(/^000000 +41 ff +A\.$/);
  await press(page, "Edit");
  expect(await field(page, "Value").inputValue()).toBe("41 ff");
  await field(page, "Value").fill("00 FE");
  await press(page, "Save");
  await expect.poll(async () => [...((await run("get", binary)) as Uint8Array)]).toEqual([0, 0xfe]);
  const [download] = await Promise.all([page.waitForEvent("download"), press(page, "Download")]);
  expect([...readFileSync(await download.path())]).toEqual([0, 0xfe]);
  await choose(page, "(empty)");
  await page
    .locator("input[type=file]")
    .setInputFiles({ name: "a.bin", mimeType: "application/octet-stream", buffer: binary });
  await submit(page, "Replace");
  await page.getByLabel("Value in hex").getByText("41 ff").waitFor();
  await choose(page, "..");
  await press(page, "Delete");
  await submit(page, "Delete");
  await expect.poll(() => run("exists", "..")).toBe(0);
});

test("the key tree opens a stream with its times, and matching keys are deleted after preview", async () => {
  await run("mset", Array.from({ length: 1100 }, (_, i) => [`app:tmp:${i}`, "x"]).flat());
  await run("ledger.append", `app:tmp:${MARKUP}`, "first");
  await run("xadd", "app:log", "1700000000123-0", "f", "v");
  const locked = await fetch(`${node.url}/v1/keyspaces/default/delete-matching`, {
    method: "POST",
    headers: { "content-type": "application/json", "kvorum-console": "none" },
    body: JSON.stringify({ match: "*" }),
  });
  expect(await locked.json()).toMatchObject({ error: { code: "console-read-only" } });
  const page = await open(`${node.url}/#/data`);
  await page.getByRole("button", { name: "app: 1,102 keys" }).press("ArrowRight");
  await page.getByRole("button", { name: "tmp: 1,101 keys" }).waitFor();
  await found(page, "log").click();
  await page.locator('time[datetime="2023-11-14T22:13:20.123Z"]').waitFor();
  expect(await accessibilityProblems(page)).toEqual([]);

  await page.getByRole("link", { name: "Filter by app:", exact: true }).click();
  await sees(page, "1,102 keys");
  // Not searched for: what is typed counts all the same.
  await page.getByLabel("Prefix or pattern").fill("app:tmp:");
  await press(page, "Delete matching…");
  const dialog = page.getByRole("dialog");
  await sees(page, "1,101 keys match");
  await dialog.getByText("app:tmp:0", { exact: true }).waitFor();
  expect(await dialog.getByRole("button", { name: "Delete 1,101 keys" }).isDisabled()).toBe(true);
  await field(dialog, 'Type "default" to confirm').fill("default");
  // The first step is held back until Stop has been pressed.
  const held = new Promise<Route>((resolve) => void page.route(/delete-named/, resolve, { times: 1 }));
  await press(page, "Delete 1,101 keys");
  await press(page, "Allow writes");
  const step = await held;
  await press(dialog, "Stop");
  await step.continue();
  await sees(page, "Deletion stopped");
  await sees(page, "1,000 of 1,101 keys deleted");
  await press(page, "Continue deleting");
  await sees(page, "1,100 keys deleted");
  await sees(page, "1 protected key kept");
  expect(await page.locator("[role=dialog] img").count()).toBe(0);
  await press(page, "Close");
  await sees(page, "2 keys");
  expect(await run("exists", "app:log")).toBe(1);
});

test("deleting a folder that is named like its keyspace leaves the keys beside it", async () => {
  const administer = async (command: object): Promise<void> => {
    const headers = { "content-type": "application/json" };
    const answer = await fetch(`${node.url}/v1/admin`, {
      method: "POST",
      headers,
      body: JSON.stringify(command),
    });
    expect(answer.status).toBe(200);
  };
  await administer({ type: "keyspace-create", spec: { name: "shop", shards: 1, replicas: 1 } });
  onTestFinished(() => administer({ type: "keyspace-drop", name: "shop" }));
  await run("mset", "shop:shop:1", "x", "shop:cart:1", "x");
  const page = await open(`${node.url}/#/data?keyspace=shop`);
  await page.getByRole("link", { name: "Filter by shop:", exact: true }).click();
  await sees(page, "All keys");
  await press(page, "Delete matching…");
  await press(page, "Delete 1 key");
  await press(page, "Allow writes");
  await sees(page, "1 key deleted");
  expect([await run("exists", "shop:shop:1"), await run("exists", "shop:cart:1")]).toEqual([0, 1]);
});

soakTest("every collection is created, edited and emptied, on a phone", async () => {
  const page = await open(`${node.url}/#/data?q=none`, { phone: true });
  await unlock(page);
  const cases = [
    ["hash", { Field: "f", Value: "a" }, { Value: "b" }, "HGETALL hash", ["f", "b"]],
    ["list", { Value: "a" }, { Value: "b" }, "LRANGE list 0 -1", ["b"]],
    ["set", { Member: "a" }, { Member: "b" }, "SMEMBERS set", ["b"]],
    ["zset", { Member: "a", Score: "0.1" }, { Score: "-inf" }, "ZRANGE zset 0 -1 WITHSCORES", ["a", "-inf"]],
    ["stream", { Field: "f", Value: "a" }, null, "XRANGE stream - +", [[expect.any(String), ["f", "a"]]]],
  ] as const;
  for (const [type, first, second, command, expected] of cases) {
    await press(page, "New key");
    await page.getByLabel("Type", { exact: true }).selectOption(type);
    await submit(page, "Create", { Name: type, ...first });
    if (second !== null) {
      await page.getByRole("button", { name: "Edit" }).click();
      await submit(page, "Save", second);
      await sees(page, Object.values(second)[0]!);
    }
    expect(await node.redis.call(...command.split(" "))).toEqual(expected);
    await page.getByRole("button", { name: "Remove" }).click();
    await submit(page, "Remove");
    await sees(page, type === "stream" ? "No elements found" : "No such key");
  }
  expect(await accessibilityProblems(page)).toEqual([]);
});

soakTest("a keyspace is created, its siblings are resolved, and it is dropped", async () => {
  const page = await open(`${node.url}/#/keyspaces`);
  await unlock(page);
  await press(page, "New keyspace");
  await page.getByLabel("Replication").selectOption("gossip");
  await page.getByLabel("Of concurrent writes").selectOption("siblings");
  await submit(page, "Create", { Name: "carts" });
  await run("set", "carts:ada", 2);
  feignSibling(node.server.node, "1");
  await page.getByRole("link", { name: "carts" }).click();
  await choose(page, "ada");
  await sees(page, "2 concurrent values");
  await press(page, "Keep sibling 2");
  await page.getByText("concurrent values").waitFor({ state: "detached" });
  await field(page, "Amount").fill("41");
  await press(page, "Increment by");
  await expect.poll(() => field(page, "Value").inputValue()).toBe("42");
  await page.getByRole("link", { name: "Keyspaces" }).click();
  await press(page, "Drop carts");
  await submit(page, "Drop", { 'Type "carts" to confirm': "carts" });
  await expect.poll(() => node.server.node.keyspaces().length).toBe(1);
});

soakTest("a count is stopped and goes on where it was; a ledger leads to its page", async () => {
  await run("ledger.append", "audit", "first");
  const page = await open(`${node.url}/#/data?key=audit&q=audit&view=list`);
  expect(await page.getByRole("link", { name: "Open the ledger" }).getAttribute("href")).toBe(
    "#/ledgers?keyspace=default&key=audit",
  );
  await sees(page, "1 key");
  let isHeld = true;
  await page.route(/prefixes/, async (route) => {
    const json = { keys: 40_000, groups: [{ prefix: "user:", keys: 40_000 }], cursor: "e" };
    if (!route.request().url().includes("cursor=")) await route.fulfill({ json });
    else if (!isHeld) await route.continue();
  });
  await Promise.all([page.waitForRequest(/prefixes.*cursor=/), search(page, "u")]);
  await Promise.all([page.waitForEvent("requestfailed"), press(page, "Stop counting")]);
  await sees(page, "40,000 keys so far");
  isHeld = false;
  await press(page, "Continue counting");
  await page.getByRole("link", { name: "user: 40,120" }).waitFor();
  await page.route(/prefixes/, (route) => route.fulfill({ json: { keys: 40_000, groups: [], cursor: "e" } }));
  await search(page, "endless");
  await page.getByRole("button", { name: "Continue counting" }).waitFor();
  await sees(page, "80,000 keys so far");
});

test("the command line completes, recalls, asks first and stops", async () => {
  const page = await open(`${node.url}/#/command`);
  const prompt = page.getByRole("combobox", { name: "Command" });
  const enter = async (line: string): Promise<void> => {
    await prompt.fill(line);
    await press(page, "Run");
  };
  await enter(`ECHO '${MARKUP}'`);
  await sees(page, JSON.stringify(MARKUP));
  await prompt.press("ArrowUp");
  expect(await prompt.inputValue()).toBe(`ECHO '${MARKUP}'`);
  await enter("help hget");
  await page.getByRole("log").getByText("HGET key field").waitFor();
  await prompt.fill("hget");
  expect(await accessibilityProblems(page)).toEqual([]);
  for (const [typed, completed] of Object.entries({
    hgeta: "HGETALL ",
    "config g": "CONFIG GET ",
    "set a b kee": "set a b KEEPTTL ",
  })) {
    await prompt.fill(typed);
    await prompt.press("Tab");
    expect(await prompt.inputValue()).toBe(completed);
  }
  await enter("FLUSHALL");
  await submit(page, "Allow writes");
  await submit(page, "Cancel");
  await sees(page, "(not run)");
  await enter("keys user:100");
  await submit(page, "Run");
  await sees(page, '1) "user:100"');
  // Held back here: a command that waits at the node would end by itself.
  await page.route("**/v1/commands", () => undefined);
  await enter("PING");
  await press(page, "Stop");
  await sees(page, "(stopped; a write may have been done)");
});
