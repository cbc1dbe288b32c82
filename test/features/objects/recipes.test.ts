/** Lists the recipes that have timers, messages or background work, and runs the short ones straight from their pages. */
import { readdirSync, readFileSync } from "node:fs";
import { context, counter, queue, served, servedContext, table } from "kvorum-client";
import { simulate } from "kvorum/testing";
import { transformWithOxc } from "vite";
import { expect, test } from "vitest";
import { simulateOperations } from "./operations.testkit.ts";
import { CALLERS, simulateTakeovers, TURNS } from "./takeovers.testkit.ts";

const ROOT = new URL("../../../", import.meta.url);
const read = (path: string): string => readFileSync(new URL(path, ROOT), "utf8");
const blocksOf = (path: string): string[] =>
  path.endsWith(".md") ? (read(path).match(/(?<=^```[jt]sx?\n)[^]*?(?=^```)/gm) ?? []) : [read(path)];

test("no recipe is added without a test of two callers, a drain and a kill", () => {
  const found = ["docs/guides", "docs/start", "examples", "starter"]
    .flatMap((folder) =>
      readdirSync(new URL(folder, ROOT), { recursive: true, encoding: "utf8" }).map(
        (file) => `${folder}/${file.replaceAll("\\", "/")}`,
      ),
    )
    .filter((path) => /\.(md|ts)$/.test(path) && !path.includes("node_modules"))
    .flatMap((path) =>
      blocksOf(path)
        .filter(
          (code) =>
            code.includes("servedContext") && /\b(timers\.set\(|setAlarm\(|send\(db|start\(")/.test(code),
        )
        .map((code) => `${path} ${(/class ([A-Z]\w+)/.exec(code) ?? /(\w+)\(/.exec(code))![1]}`),
    );
  expect(found.sort()).toEqual([
    "docs/guides/payments.md Show", // payments-guide.test.ts
    "docs/guides/payments.md Wallet", // payments-guide.test.ts
    "docs/guides/streams.md Assistant", // served-guide.test.ts
    "docs/guides/streams.md Order", // undoing-guide.test.ts
    "docs/guides/tables.md Channel", // tables-guide.test.ts
    "docs/guides/tables.md copyAgain", // tables-guide.test.ts
    "docs/guides/testing.md Seat",
    "docs/guides/timers-and-messages.md Account",
    "docs/guides/timers-and-messages.md Cart",
    "docs/guides/timers-and-messages.md Device",
    "docs/guides/timers-and-messages.md Offer",
    "docs/guides/timers-and-messages.md Till",
    "examples/cards/table.ts Table", // test/release/examples
    "examples/chat/chat.ts Channel", // test/release/examples
  ]);
});

/** The value of the expression that `pattern` finds in a guide. */
async function valueIn<T>(guide: string, pattern: RegExp): Promise<T> {
  const [source] = pattern.exec(read(`docs/guides/${guide}.md`))!;
  const { code } = await transformWithOxc(`const value = ${source};`, "recipe.ts");
  return new Function("context", "servedContext", "table", `${code} return value;`)(
    context,
    servedContext,
    table,
  ) as T;
}

const classIn = <T>(guide: string, name: string): Promise<new () => T> =>
  valueIn(guide, new RegExp(`^class ${name} [^]*?^}`, "m"));

const TIMERS = "timers-and-messages";
const one = { shards: 1 };
const MINUTE = 60_000;

test("a cart keeps each item once, and deletes itself only when nothing has been added for a while", async () => {
  const Cart = await classIn<{ add(item: string, keepFor: number): number }>(TIMERS, "Cart");
  await simulateTakeovers({ carts: served(Cart, one) }, async ({ db, inTakeovers, fastForward }) => {
    await db.carts.get("forgotten").call.add("lamp", 10 * MINUTE);
    const counts = await inTakeovers((own, caller) => own.carts.get("busy").call.add(caller, 10 * MINUTE));
    expect(counts.sort((a, b) => a - b)).toEqual(counts.map((_, at) => at + 1));
    for (const more of [1, 2]) {
      await fastForward(6 * MINUTE);
      expect(await db.carts.get("busy").call.add("bulb", 10 * MINUTE)).toBe(2 * TURNS + more);
    }
    const names: string[] = [];
    for await (const name of db.carts.list()) names.push(name);
    expect(names).toEqual(["busy"]);
  });
});

const watchdog = async () => ({
  devices: served(await classIn<{ heartbeat(): void }>(TIMERS, "Device"), one),
  alarms: queue<{ device: string }>(one),
});

test("a watchdog reports a silent device once, and none that beats", async () =>
  simulateTakeovers(await watchdog(), async ({ db, inTakeovers, sleep }) => {
    await inTakeovers((own, caller) => own.devices.get(caller).call.heartbeat());
    for (let beat = 0; beat < 6; beat++) {
      await db.devices.get("ada").call.heartbeat();
      await sleep(30_000);
    }
    expect((await db.alarms.list("waiting")).jobs.map(({ data }) => data)).toEqual([{ device: "bob" }]);
  }));

test.each([
  ["an outage of 25 s", 25_000],
  ["an outage of 75 s", 75_000],
  ["a restore", 0],
])("a watchdog raises no false alarm after %s", async (_, outageMs) => {
  const keyspaces = await watchdog();
  const options = { keyspaces, nodes: 1, seed: 1, faults: [], timeLimit: 400_000 };
  await simulateOperations(options, async ({ db, spawn, sleep, backUp }) => {
    const serve = (name: string) => spawn(name, (own) => own.devices.serve({ onError: () => {} }));
    const first = serve("first");
    await first.ready();
    let [isUp, isFlakyBack, second] = [true, false, 0];
    /** Six devices each beat every 30 s, one after the other. A heartbeat during the outage is lost. */
    async function live(ms: number): Promise<void> {
      for (const end = Date.now() + ms; Date.now() < end; second += 5) {
        if (isUp) await db.devices.get(`${second % 30}`).call.heartbeat();
        if (isUp && isFlakyBack) await db.devices.get("flaky").call.heartbeat();
        await sleep(5000);
      }
    }
    // Two more miss their first check. One comes back in time, but the outage or the restore loses its heartbeats.
    for (const name of ["dead", "flaky"]) await db.devices.get(name).call.heartbeat();
    await live(45_000);
    isFlakyBack = true;
    if (outageMs === 0) {
      const restore = await backUp();
      await live(120_000);
      await restore({ keyspace: ["devices"] });
    } else {
      first.kill();
      isUp = false;
      await live(outageMs);
      await serve("second").ready();
      isUp = true;
    }
    await live(100_000);
    // The restored watchdog of the dead device reports it a second time.
    const { jobs } = await db.alarms.list("waiting");
    expect(jobs.map(({ data }) => data?.device)).toEqual(outageMs === 0 ? ["dead", "dead"] : ["dead"]);
  });
});

type Offer = { deadline: number; open(openFor: number): void; accept(): boolean };

test("an offer is accepted by one caller", async () => {
  const Offer = await classIn<Offer>(TIMERS, "Offer");
  await simulateTakeovers({ offers: served(Offer, one) }, async ({ db, inTakeovers }) => {
    await db.offers.get("ride").call.open(10 * MINUTE);
    const accepted = await inTakeovers((own) => own.offers.get("ride").call.accept());
    expect(accepted.filter(Boolean)).toHaveLength(1);
  });
});

test("an offer refuses a late call that has passed its timer", async () => {
  class Busy extends (await classIn<Offer>(TIMERS, "Offer")) {
    route(): Promise<void> {
      return new Promise((resolve) => void setTimeout(resolve, 50));
    }
    setSlowTimers(): void {
      for (let at = 0; at < 100; at++) servedContext().timers.set(`${at}`, { after: 500, method: "route" });
    }
    tryLate(): { hasTimerRun: boolean; isAccepted: boolean } {
      return { hasTimerRun: this.deadline === 0, isAccepted: this.accept() };
    }
  }
  const keyspaces = { offers: served(Busy, one) };
  await simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async ({ db, connect, sleep }) => {
    await db.offers.serve();
    const [{ call }, other] = [db.offers.get("ride"), (await connect()).offers.get("ride").call];
    await call.open(1000);
    await call.setSlowTimers();
    await sleep(3000);
    expect(await other.tryLate()).toEqual({ hasTimerRun: false, isAccepted: false });
  });
});

test("a till's computed total counts each sale once, and begins anew at each midnight", async () => {
  const Till = await classIn<{ sell(cents: number): void; total(): number }>(TIMERS, "Till");
  const tills = served(Till, { ...one, readOnly: ["total"], computed: ["total"] });
  const DAY = 24 * 60 * MINUTE;
  await simulateTakeovers({ tills }, async ({ db, inTakeovers, fastForward, sleep }) => {
    const { call } = db.tills.get("bar");
    await fastForward(DAY - (Date.now() % DAY) + MINUTE);
    await inTakeovers((own) => own.tills.get("bar").call.sell(100));
    for (const total of [200 * TURNS, 7]) {
      await fastForward(DAY - (Date.now() % DAY) - MINUTE);
      expect(await call.total()).toBe(total);
      await sleep(MINUTE + 15_000);
      expect(await call.total()).toBe(0);
      await call.sell(7);
    }
  });
});

test("a seat is held by one buyer, for ten minutes", async () => {
  const Seat = await classIn<{ hold(buyer: string): boolean }>("testing", "Seat");
  await simulateTakeovers({ seats: served(Seat, one) }, async ({ db, inTakeovers, fastForward }) => {
    const held = await inTakeovers((own, buyer, turn) => own.seats.get(`A${turn}`).call.hold(buyer));
    expect(held.filter(Boolean)).toHaveLength(TURNS);
    for (const isFree of [false, true]) {
      await fastForward(6 * MINUTE);
      for (let turn = 0; turn < TURNS; turn++)
        expect(await db.seats.get(`A${turn}`).call.hold("eve")).toBe(isFree);
    }
  });
});

test("each transfer arrives once, or is paid back once", async () => {
  const Account = await classIn<{
    deposit(amount: number): number;
    transfer(to: string, amount: number): void;
  }>(TIMERS, "Account");
  class Closable extends Account {
    override deposit(amount: number): number {
      if (context().name === "closed") throw new Error("closed");
      return super.deposit(amount);
    }
  }
  await simulateTakeovers({ accounts: served(Closable, one) }, async ({ db, inTakeovers, sleep }) => {
    const deposit = (amount: number) =>
      Promise.all(CALLERS.map((name) => db.accounts.get(name).call.deposit(amount)));
    await deposit(10_000);
    await inTakeovers((own, caller) => {
      const { call } = own.accounts.get(caller);
      return Promise.all([
        caller === "ada" ? call.transfer("bob", 11) : call.transfer("ada", 1),
        call.transfer("closed", 500),
      ]);
    });
    await sleep(15_000);
    expect(await deposit(0)).toEqual([10_000 - 10 * TURNS, 10_000 + 10 * TURNS]);
  });
});

test("an order that two callers pay is counted once, and has one receipt", async () => {
  const Order = await classIn<{ pay(amount: number): void }>(TIMERS, "Order");
  const keyspaces = { orders: served(Order, one), revenue: counter(one), receipts: queue(one) };
  await simulateTakeovers(keyspaces, async ({ db, inTakeovers }) => {
    const errors = await inTakeovers((own, _, turn) => own.orders.get(`${turn}`).call.pay(5).catch(String));
    expect(errors.filter(Boolean)).toEqual(Array(TURNS).fill("Error: already paid"));
    expect([await db.revenue.get("total"), (await db.receipts.stats()).waiting]).toEqual([5 * TURNS, TURNS]);
  });
});

test("the id of the guides can be passed to another object by a method that runs again", async () => {
  const newId = await valueIn<() => string>("tables", /(?<=const newId = ).*(?=;)/);
  expect(read("docs/guides/payments.md")).toContain(/`.*`/.exec(String(newId))![0]);
  const made: string[] = [];
  class Shop {
    ids: string[] = [];

    note(id: string): number {
      return this.ids.push(id);
    }
    async order(): Promise<unknown> {
      const id = newId();
      const count: unknown = await servedContext().db.shops.get("books").call.note(id);
      // The first run is killed here.
      if (made.push(id) === 1) await new Promise(() => {});
      return count;
    }
  }
  const keyspaces = { shops: served(Shop, one) };
  await simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async ({ db, spawn, until }) => {
    made.length = 0;
    const first = spawn("first", (own) => own.shops.serve());
    const ordered = db.shops.get("front").call.order();
    await until("the other object has the id", () => made.length === 1);
    first.kill();
    await db.shops.serve();
    expect([await ordered, made]).toEqual([1, [made[0], made[0]]]);
  });
});
