/** The console does what was confirmed, once, while other clients write and replies get lost; and it says what is so. */
import type { Locator, Page, Route } from "playwright-core";
import { afterAll, beforeAll, expect, test } from "vitest";
import { unlock, useBrowser } from "./browser.testkit.ts";
import { type ServedNode, serveNode } from "./node.testkit.ts";

const open = useBrowser();
let node: ServedNode;
let page: Page;

async function post<Answer>(path: string, body: object): Promise<Answer> {
  const headers = { "content-type": "application/json" };
  const response = await fetch(`${node.url}/v1/${path}`, {
    method: "POST",
    headers,
    body: JSON.stringify(body),
  });
  if (!response.ok) throw new Error(await response.text());
  return (response.status === 204 ? null : await response.json()) as Answer;
}

beforeAll(async () => {
  node = await serveNode();
  for (const spec of [{ name: "shop" }, { name: "likes", replication: "gossip" }])
    await post("admin", { type: "keyspace-create", spec: { ...spec, shards: 1 } });
});
afterAll(() => node.close());

async function visit(place: string): Promise<void> {
  page = await open(`${node.url}/#/${place}`);
  await unlock(page);
}

const redis = (line: string): Promise<unknown> => node.redis.call(...line.split(" "));
const go = (place: string): Promise<string> => page.evaluate((hash) => (location.hash = hash), `#/${place}`);
const see = (text: string | RegExp): Promise<void> => page.getByText(text).first().waitFor();
const dialog = (): Locator => page.getByRole("dialog").last();
const press = (name: string, within: Page | Locator = page): Promise<void> =>
  within.getByRole("button", { name, exact: true }).click();
const box = (name: string): Locator => page.getByRole("textbox", { name, exact: true });
const listed = (name: string): Locator => page.getByLabel("Found keys").getByText(name, { exact: true });
const closed = (): Promise<void> => page.getByRole("dialog").first().waitFor({ state: "detached" });

/** Presses a button whose request reaches the node, but whose reply does not reach the page. */
async function loseReply(name: string, within: Page | Locator = page): Promise<void> {
  await page.route(/\/(edit|delete-named)\b/, (route) => route.fetch().then(() => route.abort()), {
    times: 1,
  });
  await press(name, within);
  await see("may or may not have been made");
}

test("a deletion spares the keys that were written after its count, and a long search follows it", async () => {
  await redis("MSET tmp:a x tmp:b x tmp:c x");
  await visit("data?q=tmp:&view=list");
  await press("Delete matching…");
  await see("3 keys match");
  await redis("MSET tmp:a2 x tmp:d x tmp:e x");
  await redis("DEL tmp:c");
  await press("Delete 3 keys");
  await see("2 keys deleted");
  await see("1 key was gone already.");
  expect(((await redis("KEYS tmp:*")) as string[]).toSorted()).toEqual(["tmp:a2", "tmp:d", "tmp:e"]);
  await press("Close");

  // An empty first step makes the scans long, as many other keys would.
  await page.route(/\/(search|prefixes)\?(?!.*cursor=)/, (route) =>
    route.fulfill({ json: { keys: /prefixes/.test(route.request().url()) ? 0 : [], groups: [], cursor } }),
  );
  const { cursor } = (await (await fetch(`${node.url}/v1/keyspaces/default/search?limit=1`)).json()) as {
    cursor: string;
  };
  await go("data?q=tmp:%3F&view=list");
  await listed("tmp:d").click();
  await see(/^2 keys$/);
  await press("Delete");
  await press("Delete", dialog());
  await listed("tmp:d").waitFor({ state: "detached" });
  await see(/^1 key$/);

  // The row is told that the key is about to expire, and the key then goes.
  const keys = [{ key: "brief", type: "string", size: 1, ttl: 1 }];
  await page.route(/\/search\?/, (route) => route.fulfill({ json: { keys, cursor: null } }));
  await go("data?q=brief&view=list");
  await listed("expired").waitFor();
});

test("a write whose reply is lost is done once, or the console asks", async () => {
  await visit("data");
  await press("New key");
  await box("Name").fill("todo");
  await page.getByLabel("Type", { exact: true }).selectOption("list");
  await box("Value").fill("a");
  await loseReply("Create");
  await press("Create");
  await closed();
  await press("Add element");
  await box("Value").fill("a");
  await loseReply("Save");
  await press("Save");
  await closed();
  expect(await redis("LRANGE todo 0 -1")).toEqual(["a", "a"]);

  await redis("SET hits 0");
  await go("data?key=hits");
  await loseReply("Increment by");
  for (const total of ["1", "2"]) {
    await Promise.all([page.waitForResponse(/\/edit\b/), press("Increment by")]);
    expect(await redis("GET hits")).toBe(total);
  }

  await redis("INCR likes:post");
  await go("data?keyspace=likes&key=post");
  await page.getByText("may or may not").waitFor({ state: "detached" });
  await loseReply("Increment by");
  await press("Increment by");
  await see("Send it again?");
  await press("Cancel");
  expect(await redis("GET likes:post")).toBe("2");
});

test("a deletion that is continued after a lost reply or a failure spares the keys written anew", async () => {
  await redis("MSET user:1 old user:2 old user:3 old");
  await visit("data?q=user:&view=list");
  await press("Delete matching…");
  await loseReply("Delete 3 keys");
  await see("3 more keys may be deleted too.");
  await redis("SET user:1 new");

  const error = { code: "no-leader", message: "It has failed halfway.", hint: "", definite: true };
  const json = { deleted: 2, handled: 1, kept: [], error };
  await page.route(/delete-named/, (route) => route.fetch().then(() => route.fulfill({ json })), {
    times: 1,
  });
  await press("Continue deleting");
  await see(error.message);
  await redis("SET user:3 new");
  await press("Continue deleting");
  await see(/^3 keys deleted/);
  expect(await page.getByText("may or may not").count()).toBe(0);
  expect(await redis("MGET user:1 user:2 user:3")).toEqual(["new", null, "new"]);
});

test("an edit with a condition is not repeated unasked, since the old value may be back", async () => {
  await redis("SET mode old");
  await visit("data?key=mode");
  await box("Value").fill("mine");
  // The page must not see its own write, or it would offer nothing to repeat.
  const putBack = async (route: Route): Promise<void> => {
    await route.fetch();
    await redis("SET mode old");
    await route.abort();
  };
  await page.route(/\/edit\b/, putBack, { times: 1 });
  await press("Save");
  await see("may or may not have been made");
  await press("Save");
  await see("Send it again?");
  expect(await redis("GET mode")).toBe("old");
});

test("an edit follows its element when the list shifts, and never hits an equal one", async () => {
  await redis("RPUSH line a b c x x x");
  await visit("data?key=line");
  await press("Edit 1");
  await box("Value").fill("mine");
  await redis("LPOP line");
  await press("Save");
  await press("Edit it at index 0");
  await press("Save");
  await closed();
  await page.getByRole("table", { name: "Elements" }).getByText("mine").waitFor();
  await press("Edit 2");
  await box("Value").fill("first x");
  await redis("LPOP line");
  await press("Save");
  await see("this edit cannot be saved");
  expect(await redis("LRANGE line 0 -1")).toEqual(["c", "x", "x", "x"]);
});

test("a draft goes only after a question, and a new name may begin with its keyspace", async () => {
  await redis("MSET shop:c old shop:d other");
  await visit("data?keyspace=shop&key=c");
  await box("Value").fill("draft");
  await listed("d").click();
  await press("Keep editing");
  expect([await box("Value").inputValue(), page.url()]).toEqual(["draft", expect.stringMatching(/key=c$/)]);
  await page.getByRole("link", { name: "Locks" }).click();
  await press("Discard", dialog());
  await page.getByRole("heading", { name: "Locks" }).waitFor();

  await go("data?keyspace=shop&key=c");
  await press("Rename");
  await box("New name").fill("shop:c2");
  await page.keyboard.press("Escape");
  await press("Keep editing");
  await press("Rename", dialog());
  await page.getByRole("heading", { name: "c2", exact: true }).waitFor();
  expect(await redis("GET shop:c2")).toBe("old");

  await box("Value").fill("draft");
  await redis("DEL shop:c2");
  await press("Save");
  await page.getByText("No such key", { exact: true }).waitFor();
  expect(await box("Value").inputValue()).toBe("draft");
});

test("a queue is found by its listed name, and only the jobs that were counted are retried", async () => {
  const queue = "keyspaces/shop/queues/default";
  const kill = async (...ids: string[]): Promise<void> => {
    await post(`${queue}/bulk`, { jobs: ids.map((id) => ({ id, data: "{}", attempts: 1 })) });
    const { jobs } = await post<{ jobs: { receipt: string }[] }>(`${queue}/take`, { count: 9, lease: "1h" });
    for (const { receipt } of jobs) await post(`${queue}/fail`, { receipt, error: "no" });
  };
  const stats = async (): Promise<unknown> => (await fetch(`${node.url}/v1/${queue}`)).json();
  await kill("first");
  await visit("queues?key64=%%%&prefix=sh");
  await page.getByRole("link", { name: "shop", exact: true }).click();
  await press("Retry dead jobs");
  await see("Retry 1 dead job?");
  await kill("second", "third");
  await press("Retry");
  await see("Retried 1 job.");
  expect(await stats()).toMatchObject({ waiting: 1, dead: 2 });

  await press("Add job");
  await box("Delay").fill("300");
  await press("Add job", dialog());
  await see("300 has no unit");
  await box("Delay").fill("1h 30m");
  await press("Add job", dialog());
  await closed();
  expect(await stats()).toMatchObject({ delayed: 1 });

  await page.getByRole("link", { name: "first" }).click();
  await press("Remove");
  await fetch(`${node.url}/v1/${queue}/jobs/first`, { method: "DELETE" });
  await press("Remove", dialog());
  await see("The job was gone already.");
  await go("queues?key=nowhere");
  await see("No such queue");
});

test("errors are in plain words, and end with their cause or their page", async () => {
  await visit("settings");
  const setting = page.getByRole("row").filter({ hasText: "placement.replaceAfter" });
  await press("Change", setting);
  await box("New value").fill("2h");
  await post("admin", { type: "setting-change", name: "placement.replaceAfter", value: "3h" });
  await press("Change", dialog());
  await see("Changed while you were editing");
  expect(node.server.node.catalog.settings()).toEqual({ "placement.replaceAfter": 3 * 3_600_000 });
  await press("Let mine replace it");
  await setting.getByText("2h").waitFor();

  const error = { code: "no-leader", message: "The node is starting.", hint: "", definite: true };
  await page.route("**/v1/commands", (route) => route.fulfill({ status: 503, json: { error } }), {
    times: 1,
  });
  await go("command");
  await see(error.message);
  await see("Nothing has run yet");

  await go("keyspaces");
  await press("Scale shop");
  await page.getByLabel("Replicas").fill("0");
  await press("Change");
  await see("Replicas must be at least 1.");
  await press("Cancel");
  await go("locks");
  await page.getByRole("alert").waitFor({ state: "detached" });
});

test("a reader is offered no writes, a removed user stays removed, and a logout ends the other tabs", async () => {
  const password = "correct horse";
  const logIn = async (name: string): Promise<void> => {
    await page.getByLabel("User").fill(name);
    await page.getByLabel("Password").fill(password);
    await press("Log in");
  };
  const administer = async (body: object): Promise<void> => {
    const headers = {
      "content-type": "application/json",
      authorization: `Basic ${btoa(`root:${password}`)}`,
    };
    const { status } = await fetch(`${node.url}/v1/admin`, {
      method: "POST",
      headers,
      body: JSON.stringify(body),
    });
    expect(status).toBe(200);
  };
  await redis("SADD tags red");
  for (const [name, role] of Object.entries({ root: "admin", ann: "read", bob: "read" }))
    await administer({ type: "user-put", name, password, grants: [{ keyspace: "*", role }] });
  const first = (page = await open(`${node.url}/#/users`));
  await logIn("root");
  await unlock(page);
  await page.getByRole("link", { name: "bob" }).click();
  await press("Change password");
  for (const label of ["New password", "Repeat it"]) await page.getByLabel(label).fill(password);
  // Lists of users are held back until the click, because a refresh of the page would close the form.
  let release: () => void;
  const released = new Promise<void>((resolve) => (release = resolve));
  await page.route("**/v1/users", (route) => released.then(() => route.continue()));
  await administer({ type: "user-delete", name: "bob" });
  await press("Change password", dialog());
  release!();
  await see("The user bob has been removed.");
  expect(node.server.node.users().map(({ name }) => name)).not.toContain("bob");

  [page] = await Promise.all([
    first.waitForEvent("popup"),
    first.evaluate(() => void window.open("#/data?key=tags", "_blank", "noopener")),
  ]);
  await logIn("ann");
  await press("View red");
  await press("Close");
  await go("command");
  await page.getByRole("combobox", { name: "Command" }).fill("SET a b");
  await press("Run");
  await see("Your user has no role that may write.");
  await press("Log out ann");
  await page.getByLabel("Password").waitFor();
  await page.close();
  await first.reload();
  await first.getByRole("heading", { name: "Log in" }).waitFor();
});
