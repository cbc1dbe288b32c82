/** What a newcomer types, from the first line to Ctrl-C. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Client } from "pg";
import type { Locator } from "playwright-core";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { MAX_BYTES } from "../../../examples/editor/protocol.ts";
import type { ServerState } from "../../../examples/editor/site.ts";
import { Link } from "../../../examples/likes/link.ts";
import type { Books } from "../../../examples/shop/books.ts";
import { Postgres } from "../../../examples/shop/postgres.ts";
import { TestCluster, until } from "../../cluster/cluster.testkit.ts";
import { lacksPostgres } from "../../features/postgres/stores.testkit.ts";
import { lacks } from "../../requirements.ts";
import { WAIT_LIMIT_MS } from "../../timeout.ts";
import { launchChromium, watch } from "../console/chromium.testkit.ts";
import { ask } from "./browser.testkit.ts";
import { startExample } from "./example.testkit.ts";
import { Typist } from "./typist.testkit.ts";

const directory = mkdtempSync(join(tmpdir(), "kvorum-example-"));

afterAll(() => rmSync(directory, { recursive: true, force: true }));

const example = (args: readonly string[], url = "") => startExample(args, join(directory, "data"), url);

const enter = (input: Locator, text: string) => input.fill(text).then(() => input.press("Enter"));

test.skipIf(lacks("chromium"))(
  "the chat shows messages live, and loses nothing that users type",
  async () => {
    const run = example(["chat"]);
    onTestFinished(async () => {
      run.child.kill("SIGTERM");
      await until(async () => run.code !== undefined, "the chat to end");
      expect(run.code).toBe(0);
      expect(run.output).toContain("stopped; the data stays");
    });
    const address = () => /the chat: (http:\S+)/.exec(run.output)?.[1];
    await until(async () => address() !== undefined || run.code !== undefined, "the chat's address");
    expect(run.output).toContain("3 nodes ready");
    const browser = await launchChromium();
    onTestFinished(() => browser.close());
    const [ada, bob] = [await browser.newPage(), await browser.newPage()];
    const faults = [ada, bob].map(watch);
    for (const [name, tab] of Object.entries({ ada, bob })) {
      tab.setDefaultTimeout(WAIT_LIMIT_MS);
      await tab.goto(address()!);
      await enter(tab.getByPlaceholder("Your name"), name);
      for (const channel of ["news", name]) {
        await enter(tab.getByPlaceholder("Join a channel"), channel);
        await tab.getByRole("heading", { name: `#${channel}` }).waitFor();
      }
    }
    const markup = `<img src=x onerror="alert(1)"><script>alert(2)</script>`;
    await ada.getByRole("link", { name: "#news" }).click();
    await ada.getByRole("heading", { name: "#news" }).waitFor();
    await enter(ada.getByLabel("Message"), markup);
    await bob.getByRole("link", { name: "#news (1)" }).click();
    expect(await bob.getByRole("article").textContent()).toBe(`ada ${markup}`);
    await bob.getByLabel("Message").fill("What is that?");
    await bob.getByRole("button", { name: "Ask" }).click();
    await ada.getByText("your question has 3.").waitFor();

    // José is on a phone, behind a link that can be cut.
    let isCut = false;
    const link = await Link.open(() => isCut);
    onTestFinished(() => link.close());
    const { host, port } = link.route({ host: "127.0.0.1", port: Number(new URL(address()!).port) });
    const phone = await browser.newPage({ viewport: { width: 360, height: 640 } });
    faults.push(watch(phone));
    phone.setDefaultTimeout(WAIT_LIMIT_MS);
    await phone.goto(`http://${host}:${port}/?name=no%20spaces`);
    await phone.getByText(/^A name has/).waitFor();
    await enter(phone.getByPlaceholder("Your name"), "Jose\u0301");
    await phone.getByText("Join a channel, such as").waitFor();
    await enter(phone.getByPlaceholder("Join a channel"), "#café");
    const box = phone.getByLabel("Message");
    expect((await box.boundingBox())!.width).toBeGreaterThan(160);

    // Nothing that he types is lost or doubled, however fast he is.
    const lines = Array.from({ length: 10 }, (_, at) => `line ${at}`);
    const shown = async () => (await phone.getByRole("article").allTextContents()).reverse();
    await box.pressSequentially(`${lines.join("\n")}\nonce`);
    await phone.getByRole("button", { name: "Send" }).dblclick();
    const sent = [...lines, "once"].map((text) => `José ${text}`);
    await expect.poll(shown).toEqual(sent);

    isCut = true;
    link.update();
    await phone.getByText("Offline.").waitFor();
    await enter(box, "later");
    await expect.poll(shown).toEqual([...sent, "José later Sending…"]);
    // These wait behind it, and the second is refused, since only members may post.
    await phone.getByRole("button", { name: "Leave" }).click();
    await enter(box, "too late");
    isCut = false;
    link.update();
    await phone.getByRole("alert").getByText("too late").waitFor();
    await enter(phone.getByPlaceholder("Join a channel"), "café");
    await expect.poll(shown).toEqual([...sent, "José later"]);

    ada.once("dialog", (dialog) => void dialog.accept());
    await ada.getByRole("button", { name: "Delete me" }).click();
    await ada.getByText("This account is deleted.").waitFor();
    await bob.getByText(markup).waitFor({ state: "detached" });
    expect(faults.flat()).toEqual([]);
  },
);

test.skipIf(lacksPostgres() || lacks("chromium"))(
  "the shop's books balance after every kind of kill, and show a double charge",
  async () => {
    const postgres = await Postgres.create();
    onTestFinished(() => postgres.close());
    const run = example(["shop", "--postgres", postgres.url]);
    const address = () => /the shop: (http:\S+)/.exec(run.output)?.[1];
    const books = async () => (await ask("GET", `${address()}/api/books`)).body as unknown as Books;
    const order = (body: object, key: string) => ask("POST", `${address()}/api/orders`, body, key);
    const sql = new Client(postgres.url);
    await sql.connect();
    onTestFinished(() => sql.end());
    const schemas = async () =>
      (await sql.query<{ nspname: string }>("SELECT nspname FROM pg_namespace WHERE nspname ~ 'shop'")).rows;
    try {
      await until(async () => address() !== undefined || run.code !== undefined, "the shop's address");
      expect(run.output).toContain("the shop: ");
      // There are three clocks. Each order is sent twice, as by a browser that got no answer.
      for (const kill of ["relay", "payment", "stock", "mail"])
        expect(await order({ item: "clock", kill }, kill)).toEqual(
          await order({ item: "clock", kill }, kill),
        );
      expect((await order({ item: "pony" }, "pony")).status).toBe(400);
      await expect.poll(async () => (await books()).verdict, { interval: 250 }).toBe("balanced");
      const { orders, lines } = await books();
      expect(orders.map(({ stock }) => stock)).toEqual(["sold out", "shipped", "shipped", "shipped"]);
      expect(orders.map(({ story }) => story.filter(({ isKill }) => isKill).length)).toEqual([1, 1, 1, 1]);
      expect(lines.map(({ found }) => found)).toEqual([4, 360, 3, 4]);

      await sql.query(`INSERT INTO ${(await schemas())[0]!.nspname}.ledger VALUES (1, 120)`);
      await expect.poll(async () => (await books()).verdict).toBe("wrong");

      // A double click is one order, and so is an order that is repeated after its answer was lost.
      const browser = await launchChromium();
      onTestFinished(() => browser.close());
      const page = await browser.newPage();
      page.setDefaultTimeout(WAIT_LIMIT_MS);
      await page.goto(address()!);
      await page.getByText("The books do not balance").waitFor();
      await page.route("**/api/orders", (route) => route.fetch().then(() => route.abort()), { times: 1 });
      const button = page.getByRole("button", { name: "Order", exact: true });
      await button.click();
      await page.getByText("The order was not confirmed").waitFor();
      let sent = 0;
      page.on("request", (request) => void (request.method() === "POST" && sent++));
      await Promise.all([page.waitForResponse("**/api/orders"), button.dblclick()]);
      expect([sent, (await books()).orders.length]).toEqual([1, 5]);
    } finally {
      run.child.kill("SIGTERM");
      await until(async () => run.code !== undefined, "the shop to end");
    }
    expect([run.code, await schemas()]).toEqual([0, []]);
  },
);

test("the editor keeps every letter and chat line once, through a kill, a drain and a cut", async () => {
  const cluster = await TestCluster.create(1);
  onTestFinished(() => cluster.end());
  cluster.start();
  await cluster.untilReady();
  const run = example(["editor"], cluster.url);
  onTestFinished(async () => {
    run.child.kill("SIGTERM");
    await until(async () => run.code !== undefined, "the editor to end");
  });
  const address = () => /the editor: (http:\S+)/.exec(run.output)?.[1];
  await until(async () => address() !== undefined || run.code !== undefined, "the editor's address");
  expect(run.output).toContain("the editor: ");
  expect(await (await fetch(`${address()}/bundle.js`)).text()).toContain("All changes saved");
  const servers = (await ask("GET", `${address()}/api/servers`)).body as unknown as ServerState[];
  const urls = servers.map(({ url }) => url);
  const typists = urls.map((_, i) => new Typist([...urls.slice(i), ...urls.slice(0, i)]));
  const { provider, cut } = typists[0]!;
  const route = async () => {
    await until(async () => provider.route !== null, "a connection");
    return provider.route!;
  };
  const endOwner = async (action: string) => {
    const name = (await route()).owner;
    expect((await ask("POST", `${address()}/api/servers`, { name, action })).status).toBe(200);
  };
  // Together, more updates than a document has before it is compacted.
  const progress = () => Promise.all(typists.map((typist) => typist.saves(20)));

  for (const typist of typists) typist.start();
  await progress();
  for (const action of ["kill", "drain"]) {
    const { token } = await route();
    await endOwner(action);
    await progress();
    expect((await route()).token).toBeGreaterThan(token);
  }
  const { via, owner } = await route();
  cut.add(via).add(servers.find(({ name }) => name === owner)!.url);
  await progress();
  expect(cut).not.toContain((await route()).via);
  for (const typist of typists) typist.stop();

  const written = {
    letters: typists.flatMap(({ letters }) => letters).sort(),
    lines: typists.flatMap(({ lines }) => lines).sort(),
  };
  await expect.poll(() => typists.map((typist) => typist.sorted())).toEqual(typists.map(() => written));

  // Too much is refused, and leaves no trace.
  const paster = new Typist(urls);
  paster.text.insert(0, "x".repeat(MAX_BYTES - 100));
  await expect.poll(() => paster.provider.refusal).toContain("4 MiB");

  // With the typists and the owner gone, only Kvorum has the document.
  await endOwner("drain");
  for (const typist of typists) typist.provider.close();
  const reader = new Typist(urls);
  await expect.poll(() => reader.provider.route).not.toBeNull();
  for (const { doc } of typists) expect(reader.doc.toJSON()).toEqual(doc.toJSON());
});

test.skipIf(lacks("chromium"))("the card game hides hands, and keeps a move through kills", async () => {
  const run = example(["cards"]);
  onTestFinished(async () => {
    run.child.kill("SIGTERM");
    await until(async () => run.code !== undefined, "the card table to end");
    expect(run.code).toBe(0);
  });
  const address = () => /the card table: (http:\S+)/.exec(run.output)?.[1];
  await until(async () => address() !== undefined || run.code !== undefined, "the card table's address");
  expect(run.output).toContain("the card table: ");
  const browser = await launchChromium();
  onTestFinished(() => browser.close());
  const tabs = [await browser.newPage(), await browser.newPage()];
  const faults = tabs.map(watch);
  let received = "";
  tabs[1]!.on("websocket", (socket) =>
    socket.on("framereceived", ({ payload }) => (received += String(payload))),
  );
  for (const tab of tabs) {
    tab.setDefaultTimeout(WAIT_LIMIT_MS);
    await tab.goto(address()!);
    await tab.locator(".hand").waitFor();
  }
  const [ada, bob] = [tabs[0]!, tabs[1]!];
  const handOf = (tab: typeof ada): Promise<string[]> =>
    tab.evaluate(`[...document.querySelectorAll(".hand .card")].map((card) => card.ariaLabel)`);
  await ada.getByRole("button", { name: "😎" }).click();
  await bob.locator(".east .reaction").waitFor();
  await bob.locator(".east").getByRole("timer").waitFor();

  // The move waits in the tab until a server and a majority of nodes are back.
  await ada.getByRole("button", { name: "Draw", disabled: false }).waitFor();
  await ada.getByRole("button", { name: "Kill everything" }).click();
  await ada.getByText("Reconnecting…").waitFor();
  // Six, unless a slow machine has let her first turn run out.
  const cards = (await handOf(ada)).length + 1;
  await ada.getByRole("button", { name: "Draw" }).click();
  await ada.getByText("Your move is waiting").waitFor();
  await bob.locator(".east").getByLabel(`Cards: ${cards}`).waitFor();
  await expect.poll(() => handOf(ada)).toHaveLength(cards);
  expect((await handOf(ada)).filter((card) => received.includes(card))).toEqual([]);
  expect((await handOf(bob)).filter((card) => !received.includes(card))).toEqual([]);

  const hand = await handOf(ada);
  await ada.reload();
  await expect.poll(() => handOf(ada)).toEqual(hand);
  await bob.getByRole("button", { name: "Draw" }).click();
  await ada.locator(".news", { hasText: /^Gossip/ }).waitFor();
  expect(faults.flat()).toEqual([]);
});

test("a wrong flag is refused without a stack", async () => {
  const run = example(["likes", "--replication", "paxos"]);
  await until(async () => run.code !== undefined, "the answer");
  expect(run.code).toBe(1);
  expect(run.output).toContain("raft or gossip, not by paxos");
  expect(run.output).not.toMatch(/^ +at /m);
});

test("an unknown example is refused with the list of available ones", async () => {
  const run = example(["blog"]);
  await until(async () => run.code !== undefined, "the answer");
  expect(run.code).toBe(1);
  expect(run.output).toContain("npm run example cards | chat | editor | likes | microblog | shop");
});
