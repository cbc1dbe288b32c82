/** The code of docs/guides/served-classes.md and its sequels, on a real node and behind a real proxy. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { simulate } from "kvorum/testing";
import { transformWithOxc } from "vite";
import { expect, onTestFinished, test } from "vitest";
import { WebSocket, WebSocketServer } from "ws";
import { z } from "zod";
import { fakeProcess } from "../../../src/cli/shared/context.testkit.ts";
import {
  connect,
  context,
  counter,
  type Keyspaces,
  type ObjectSocket,
  PublicError,
  queue,
  served,
  servedContext,
} from "../../../src/entries/client.ts";
import { ACCESS } from "../../../src/objects/classes/access.ts";
import { createTestEnvironment } from "../../../src/entries/index.ts";
import { PASSWORD, served as realNode } from "../queues/served.testkit.ts";

const page = [
  "guides/served-classes.md",
  "guides/streams.md",
  "guides/timers-and-messages.md",
  "reference/objects.md",
]
  .map((path) => readFileSync(new URL(`../../../docs/${path}`, import.meta.url), "utf8"))
  .join("");
const blocks = (language: string): string[] =>
  [...page.matchAll(new RegExp(`^\`\`\`${language}\\n([^]*?)^\`\`\``, "gm"))].map(([, block]) => block!);

const isFile = (block: string): boolean => block.startsWith("// server/");

const node = realNode("served");

async function open<const K extends Keyspaces>(keyspaces: K) {
  const options = { keyspaces: keyspaces as never, ensure: true, user: "root", password: PASSWORD };
  const db = await connect<K>(`kvorum://${node.addresses().resp}`, options);
  onTestFinished(() => db.close());
  return db;
}

test("every TypeScript block of the guide is in this file, or in the test of the order", () => {
  const plain = (code: string): string => code.replace(/\s+/g, " ");
  const files = [import.meta.url, "./undoing-guide.test.ts"].map((file) => new URL(file, import.meta.url));
  const here = plain(files.map((file) => readFileSync(file, "utf8")).join(""));
  expect(blocks("ts").length).toBeGreaterThan(4);
  expect(blocks("ts").filter((block) => !isFile(block) && !here.includes(plain(block)))).toEqual([]);
});

test("the tutorial's class prints what the page says, and takes a repeated post once", async () => {
  const tutorial = readFileSync(new URL("../../../docs/start/tutorial.md", import.meta.url), "utf8");
  const [comments] = /^\/\/ server\/comments[^]*?(?=^```)/m.exec(tutorial)!;
  const programs = blocks("ts")
    .filter(isFile)
    .map((file) => `{ ${file} }`);
  const source = [comments, ...programs].join("\n").replace(/^import .*|^export /gm, "");
  const { code: program } = await transformWithOxc(source, "programs.ts");
  const printed: unknown[] = [];
  const globals = {
    connect: (_url: string, { keyspaces }: { keyspaces: Keyspaces }) => open(keyspaces),
    context,
    served,
    PublicError,
    z,
    RELEASE: "1",
    console: { log: (line: unknown) => printed.push(line) },
    process: { once: () => undefined },
  };
  await new Function(...Object.keys(globals), `return (async () => {${program}})()`)(
    ...Object.values(globals),
  );
  expect(`${printed.join("\n")}\n`).toBe(`serving\n${blocks("text")[0]}`);

  const db = await open({ comments: served<{ post(text: string): number }>() });
  await db.comments.delete("lunch");
  for (const requestId of ["1", "1"])
    await db.comments.get("lunch", { idempotencyKey: requestId }).call.post("Vote now!");
  expect(await db.comments.get("lunch").call.post("Closed")).toBe(2);
});

test("an offer and a till, on an embedded node", async () => {
  class Offer {
    deadline = 0;

    open(openFor: number): void {
      this.deadline = context().now + openFor;
      servedContext().timers.set("_close", { at: this.deadline });
    }

    accept(): boolean {
      if (context().now >= this.deadline) return false;
      this._close();
      return true;
    }

    _close(): void {
      this.deadline = 0;
    }
  }

  class Till {
    today = "";
    cents = 0;

    sell(cents: number): void {
      this._setDay();
      this.cents += cents;
    }

    total(): number {
      return this.cents;
    }

    _setDay(): void {
      const { now, timers } = servedContext();
      const day = new Date(now).toISOString().slice(0, 10);
      if (day > this.today) [this.today, this.cents] = [day, 0];
      timers.set("_setDay", { cron: "0 0 * * *", timeZone: "UTC" });
    }
  }

  const db = await open({ offers: served(Offer), tills: served(Till, { computed: ["total"] }) });
  await Promise.all([db.offers.serve(), db.tills.serve()]);
  const [offer, till] = [db.offers.get("ride").call, db.tills.get("bar").call];
  await offer.open(3_600_000);
  expect([await offer.accept(), await offer.accept(), await till.total()]).toEqual([true, false, 0]);
});

test("jobs, writes, timers and versions, on an embedded node", async () => {
  class Order {
    paid = false;

    pay(amount: number): void {
      if (this.paid) throw new Error("already paid");
      this.paid = true;
      const { db, name, writes } = servedContext();
      writes(db).revenue.increment("total", amount);
      writes(db).receipts.enqueue({ order: name, amount });
    }
  }
  class Cart {
    items: string[] = [];

    add(item: string, keepFor: number): number {
      servedContext().timers.set("_expire", { after: keepFor });
      return this.items.push(item);
    }

    _expire(): void {
      servedContext().erase();
    }
  }
  class Old {
    balance = 0;
    deposit(amount: number): void {
      this.balance += amount;
    }
  }
  class Account {
    cents = 0;
    read(): number {
      return this.cents;
    }
  }
  const environment = await createTestEnvironment();
  onTestFinished(() => environment.close());
  const one = { shards: 1 };
  const db = await environment.connect({
    keyspaces: {
      orders: served(Order, one),
      carts: served(Cart, one),
      accounts: served(Old, one),
      revenue: counter(one),
      receipts: queue<{ order: string; amount: number }>(one),
    },
  });
  const [old] = await Promise.all([db.accounts.serve(), db.orders.serve(), db.carts.serve()]);
  await db.orders.get("17").call.pay(5);
  await expect(db.orders.get("17").call.pay(5)).rejects.toThrow("already paid");
  expect([await db.revenue.get("total"), (await db.receipts.stats()).waiting]).toEqual([5, 1]);

  const { call } = db.carts.get("ada");
  expect([await call.add("lamp", 600_000), await call.add("bulb", 0)]).toEqual([1, 2]);
  await expect.poll(() => call.add("shade", 0), { interval: 200 }).toBe(1);

  await db.accounts.get("ada").call.deposit(3);
  const accounts = served(Account, {
    version: 2,
    migrations: { 2: (old: { balance: number }) => ({ cents: old.balance * 100 }) },
  });
  const newer = await environment.connect({ keyspaces: { accounts } });
  await newer.accounts.serve();
  await old.drain();
  expect(await newer.accounts.get("ada").call.read()).toBe(300);
});

test("a transfer arrives at the other account", async () => {
  class Account {
    balance = 0;

    deposit(amount: number): number {
      return (this.balance += amount);
    }

    transfer(to: string, amount: number): void {
      if (!(amount > 0 && amount <= this.balance)) throw new Error("invalid amount");
      this.balance -= amount;
      const { db, send } = servedContext();
      send(db.accounts, to, { onRefused: "deposit" }).deposit(amount);
    }
  }
  const db = await open({ accounts: served(Account) });
  await db.accounts.serve();
  const [eve, max] = [db.accounts.get("eve").call, db.accounts.get("max").call];
  await eve.deposit(10);
  await eve.transfer("max", 3);
  await expect.poll(() => Promise.all([eve.deposit(0), max.deposit(0)])).toEqual([7, 3]);
});

test.each([
  ["drain", false, 1],
  ["drain", true, 1],
  ["kill", false, 2],
  ["kill", true, 1],
] as const)(
  "an assistant answers one of two questions through a %s, and charges once (stopped: %s)",
  async (fault, stops, attempts) => {
    let requests = 0;
    async function* askModel(question: string, _signal: AbortSignal): AsyncGenerator<string> {
      requests++;
      for (let at = 0; at < 20; at++)
        yield await new Promise<string>((done) => setTimeout(done, 100, question));
    }
    class Assistant {
      messages: string[] = [];
      draft = "";

      ask(question: string): void {
        if (servedContext().background.length > 0) throw new PublicError("Wait for the answer, or stop it.");
        this.messages.push(question);
        servedContext().start("_answer", question);
      }

      stop(): boolean {
        return servedContext().cancel("_answer"); // or the id that start returned
      }

      async *_answer(question: string): AsyncGenerator<void> {
        this.draft = ""; // it may be beginning again
        for await (const token of askModel(question, servedContext().signal)) {
          this.draft += token;
          yield;
        }
      }

      _onAnswered(): void {
        const { db, name, send, ended } = servedContext();
        if (ended?.outcome === "unknown") return; // older code has finished it, during a rollback
        if (ended?.outcome !== "threw") send(db.accounts, name).charge(this.draft.length);
        this.messages.push(this.draft);
        this.draft = "";
      }
    }

    const assistants = served(Assistant, { endings: { _answer: "_onAnswered" } });
    class Account {
      charges: number[] = [];
      charge(amount: number): void {
        this.charges.push(amount);
      }
      read(): number[] {
        return this.charges;
      }
    }
    const keyspaces = { assistants, accounts: served(Account) };
    await simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async ({ db, run, spawn, sleep, until }) => {
      await db.accounts.serve();
      const first = spawn("first", (own) => own.assistants.serve());
      const server = await first.ready();
      const refusals = await Promise.all(
        ["a", "b"].map((question) =>
          run(question, (own) => own.assistants.get("ada").call.ask(question).catch(String)),
        ),
      );
      expect(refusals.filter(Boolean)).toEqual([expect.stringContaining("Wait for the answer")]);
      await spawn("second", (own) => own.assistants.serve()).ready();
      const follower = db.assistants[ACCESS]().follow("ada", () => undefined);
      const shown = (): Partial<Assistant> => ({ ...(follower.state as object | null) });
      await until("the draft has grown", () => (shown().draft ?? "").length >= 5);
      const left = fault === "kill" ? first.kill() : server.drain();
      if (stops) await db.assistants.get("ada").call.stop();
      await Promise.all([left, sleep(5000)]);
      const charges = await db.accounts.get("ada").call.read();
      const question = refusals[0] === undefined ? "a" : "b";
      expect(shown()).toEqual({
        messages: [question, question.repeat(charges[0]!)],
        draft: "",
      });
      expect([charges.length, charges[0]! < 20, requests]).toEqual([1, stops, attempts]);
      follower.close();
    });
  },
);

test("an answer streams, and a payment with a key counts once", async () => {
  async function* askModel(_question: string, _signal: AbortSignal): AsyncGenerator<string> {
    yield* ["Be", "cause"];
  }
  class Chat {
    messages: string[] = [];

    async *answer(question: string): AsyncGenerator<string> {
      this.messages.push(question);
      let text = "";
      for await (const token of askModel(question, servedContext().signal)) {
        text += token;
        yield token;
      }
      this.messages.push(text);
    }
  }
  class Account {
    balance = 0;
    deposit(amount: number): number {
      return (this.balance += amount);
    }
  }
  const environment = await createTestEnvironment();
  onTestFinished(() => environment.close());
  const db = await environment.connect({ keyspaces: { chats: served(Chat), accounts: served(Account) } });
  await Promise.all([db.chats.serve(), db.accounts.serve()]);
  const shown: string[] = [];
  const show = (token: string): number => shown.push(token);
  for await (const token of db.chats.get("help").call.answer("Why?")) show(token);
  expect(shown).toEqual(["Be", "cause"]);
  for (const paymentId of ["1", "1", "2"])
    await db.accounts.get("ada", { idempotencyKey: paymentId }).call.deposit(100);
  expect(await db.accounts.get("ada").call.deposit(0)).toBe(200);
});

test("WebSockets follow their room through the proxy", async () => {
  class Room {
    history: string[] = [];

    onConnect(socket: ObjectSocket): void {
      socket.send(JSON.stringify(this.history));
    }

    onMessage(_socket: ObjectSocket, message: string): void {
      this.history.push(message);
      servedContext().broadcast(message);
    }

    onClose(): void {
      servedContext().broadcast("somebody has left");
    }
  }
  async function start() {
    const db = await open({ rooms: served(Room, { shards: 1 }) });
    const http = createServer((_request, response) => response.end()).listen(0, "127.0.0.1");
    onTestFinished(() => void http.close());
    await once(http, "listening");
    const { port } = http.address() as AddressInfo;
    const server = await db.rooms.serve({ url: `http://127.0.0.1:${port}` });
    http.on("upgrade", server.upgrades(new WebSocketServer({ noServer: true })));
    return server;
  }
  const first = await start();
  const proxy = fakeProcess({
    env: { KVORUM_URL: node.addresses().http!, KVORUM_USER: "root", KVORUM_PASSWORD: PASSWORD },
  });
  const exit = proxy.run(
    ...blocks("sh")
      .find((block) => block.startsWith("kvorum proxy"))!
      .trim()
      .split(" ")
      .slice(1),
    "--listen",
    "0",
  );
  const [, url] = await proxy.printed(/on http(:\/\/[\d.:]+\d)/);
  const join = (): { socket: WebSocket; got: unknown[] } => {
    const got: unknown[] = [];
    const socket = new WebSocket(`ws${url}/rooms/l%C3%B6bby`);
    socket.on("message", (data) => got.push(String(data))).on("close", (code) => got.push(code));
    return { socket, got };
  };
  const [ada, bob] = [join(), join()];
  await expect.poll(() => [ada.got, bob.got]).toEqual([["[]"], ["[]"]]);
  bob.socket.send("hello");
  bob.socket.close();
  await expect.poll(() => ada.got).toEqual(["[]", "hello", "somebody has left"]);
  expect(first.objects()).toEqual(["löbby"]);

  await start();
  await first.drain();
  await expect.poll(() => ada.got.at(-1)).toBe(1012);
  const again = join();
  await expect.poll(() => again.got).toEqual(['["hello"]']);
  proxy.signal("SIGTERM");
  expect(await exit).toBe(0);
});

test("a timer runs its method every minute until it is cancelled", async () => {
  class Meter {
    minutes = 0;

    start(): void {
      servedContext().timers.set("_tick", { every: 60_000 }); // or { cron: "* * * * *" }
    }

    stop(): number {
      servedContext().timers.cancel("_tick");
      return this.minutes;
    }

    _tick(): void {
      this.minutes++;
    }
  }
  const keyspaces = { meters: served(Meter, { shards: 1 }) };
  await simulate({ keyspaces, nodes: 1, seeds: 1, faults: [] }, async ({ db, sleep }) => {
    await db.meters.serve();
    const { call } = db.meters.get("taxi");
    await call.start();
    await sleep(125_000);
    expect(await call.stop()).toBe(2);
    await sleep(60_000);
    expect(await call.stop()).toBe(2);
  });
});

test("a watchdog's check learns when it was due, on an embedded node", async () => {
  class Device {
    missed = 0;

    heartbeat(): void {
      this.missed = 0;
      servedContext().timers.set("_check", { after: 40_000 });
    }

    _check(): void {
      const { db, name, now, dueAt, timers, writes } = servedContext();
      this.missed = now - dueAt! > 5000 ? 0 : this.missed + 1;
      if (this.missed < 2) timers.set("_check", { after: 40_000 });
      else writes(db).alarms.enqueue({ device: name });
    }
  }

  class Hasty extends Device {
    checkSoon(): void {
      this.missed = 1;
      servedContext().timers.set("_check", { after: 0 });
    }
    missedChecks(): number {
      return this.missed;
    }
  }
  const db = await open({ devices: served(Hasty, { shards: 1 }), alarms: queue({ shards: 1 }) });
  await db.devices.serve();
  const { call } = db.devices.get("pump");
  // On a busy machine, a check can be late and start the count again.
  await expect
    .poll(async () => {
      if ((await call.missedChecks()) === 0) await call.checkSoon();
      return (await db.alarms.stats()).waiting;
    })
    .toBe(1);
});

test("a repeating timer refills the quota again and again", async () => {
  class Quota {
    left = 0;

    open(every: number): void {
      servedContext().timers.set("_refill", { every });
    }

    close(): void {
      servedContext().timers.cancel("_refill");
    }

    take(): boolean {
      if (this.left === 0) return false;
      this.left--;
      return true;
    }

    _refill(): void {
      this.left = 1;
    }
  }
  const db = await open({ quotas: served(Quota, { shards: 1 }) });
  const server = await db.quotas.serve();
  const { call } = db.quotas.get("ada");
  expect(await call.take()).toBe(false);
  await call.open(50);
  for (let refill = 0; refill < 2; refill++) await expect.poll(() => call.take()).toBe(true);
  await call.close();
  await server.drain();
});
