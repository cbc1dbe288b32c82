/** An object with a trigger and messages is exported, edited and imported, in the simulator. */
import { expect, test } from "vitest";
import { extent, seeds } from "../../../../../test/extent.ts";
import { type Database, served, servedContext, table } from "../../../../entries/client.ts";
import { simulateTransfers } from "./simulated.testkit.ts";

class Account {
  owner = "ada";
  total = 0;
  orders = table<{ cents: number }>({ by: ["cents"], onChange: "_onOrder" });

  _onOrder(key: string, order?: { cents: number }, old?: { cents: number }): void {
    const { db, send } = servedContext<Database<typeof keyspaces>>();
    if (order && order.cents < 0) throw new Error("negative amount");
    this.total += (order?.cents ?? 0) - (old?.cents ?? 0);
    send(db.audits, "all").record(`${Number(key)}: ${old?.cents ?? "none"} to ${order?.cents ?? "none"}`);
  }
  order(...amounts: number[]) {
    for (const cents of amounts) this.orders.add({ cents });
  }
  cancel(key: string) {
    this.orders.delete(key);
  }
  async read() {
    const orders = await this.orders.sortedBy("cents").first(99);
    return [this.owner, this.total, orders.map(({ value }) => value.cents)];
  }
}

class Audit {
  records: string[] = [];
  record(text: string): void {
    this.records.push(text);
  }
  read(): string[] {
    return this.records;
  }
}

const keyspaces = { accounts: served(Account, { shards: 1 }), audits: served(Audit, { shards: 1 }) };
const quietly = { onError: () => undefined };
const calm = { keyspaces, seed: 1, nodes: 1, faults: [] };

/** Changes a field and the first order, removes the second, and adds one. */
const edited = (text: string): string =>
  text
    .replace('"ada"', '"Ada"')
    .replace('"cents":10', '"cents":11')
    .replace(/.*"cents":20.*\n/, "") +
  JSON.stringify({ keyspace: "accounts", object: "a", table: "orders", value: { cents: 5 } });

test.each(seeds(extent({ gate: 3, soak: 40 })))(
  "under faults, the trigger gets each edit once, and each message runs once: seed %i",
  (seed) =>
    simulateTransfers({ keyspaces, seed }, async ({ db, spawn, sleep, until, heal, exported, imported }) => {
      const [account, audit] = [db.accounts.get("a").call, db.audits.get("all").call];
      for (const name of ["one", "two"]) spawn(name, (own) => own.accounts.serve(quietly));
      // The first messages are delivered before the export, between the commands, or after the import.
      const deliverAt = (step: number) =>
        seed % 3 === step && spawn("audits", (own) => own.audits.serve(quietly));
      await sleep(10_000 * Math.random());
      deliverAt(0);
      await account.order(10, 20, 30);
      const text = await exported("accounts:a");
      deliverAt(1);
      await sleep(1_000 * Math.random());
      expect(await imported(edited(text))).toMatch(/^ok 1 object/);
      expect(await imported(edited(text))).toMatch(/^ok 0 objects.*imported already/s);
      deliverAt(2);
      await heal();
      await until("the edits arrive without a call", async () => (await audit.read()).length >= 6);
      expect(await account.read()).toEqual(["Ada", 46, [5, 11, 30]]);
      await sleep(5_000);
      expect((await audit.read()).join()).toBe(
        "1: none to 10,2: none to 20,3: none to 30,1: 10 to 11,2: 20 to none,4: none to 5",
      );
    }),
);

test("an edit is refused if a call has changed the rows since the export, even after the check", () =>
  simulateTransfers(calm, async ({ db, exported, imported }) => {
    await db.accounts.serve(quietly);
    const { call } = db.accounts.get("a");
    await call.order(10, 20);
    const text = edited(await exported("accounts:a"));
    expect(await imported(text, {}, () => call.order(1))).toMatch(/^refused.*Export the object again/s);
    expect(await imported(text)).toMatch(/^refused.*Nothing was written.*kvorum restore/s);
    const ofOtherCluster = text.replace(/@\d+"/, '@1"');
    expect(await imported(ofOtherCluster)).toMatch(/^refused.*or remove it.*kvorum restore/s);
    expect(await call.read()).toEqual(["ada", 31, [1, 10, 20]]);
    expect(await imported(edited(await exported("accounts:a")))).toMatch(/^ok/);
    expect(await call.read()).toEqual(["Ada", 17, [1, 5, 11]]);
  }));

test("after an edit for which the trigger fails, the refusal of the next names a remedy that works", () =>
  simulateTransfers(calm, async ({ db, sleep, exported, imported }) => {
    await db.accounts.serve(quietly);
    const { call } = db.accounts.get("a");
    const edit = async (from: string, to: string, added = ""): Promise<string> => {
      const outcome = await imported((await exported("accounts:a")).replace(from, to) + added);
      await sleep(5_000);
      return outcome;
    };
    await call.order(10);
    expect(await edit('"cents":10', '"cents":-1')).toMatch(/^ok/);
    expect(await edit('"cents":-1', '"cents":1')).toMatch(/^refused.*correct the row by a call/s);
    await call.cancel("000000000001");
    await sleep(30_000);
    const row = JSON.stringify({ keyspace: "accounts", object: "a", table: "orders", value: { cents: 3 } });
    expect(await edit('"rows":0', '"rows":1', row)).toMatch(/^ok/);
    expect(await call.read()).toEqual(["ada", 3, [3]]);
  }));

test("a receiver that is replaced does not run a message again whose receipt its sender has lost", () =>
  simulateTransfers(calm, async ({ db, spawn, sleep, exported, imported }) => {
    const sender = spawn("sender", (own) => own.accounts.serve(quietly));
    await Promise.all([sender.ready(), db.audits.serve()]);
    await db.accounts.get("a").call.order(10);
    await sleep(200);
    sender.kill();
    expect(await imported(await exported("*"))).toMatch(/^refused.*one object at a time/s);
    expect(await imported((await exported("audits:all")).replace("none", "nothing"))).toMatch(/^ok/);
    sender.restore();
    await db.accounts.get("a").call.order(20);
    await sleep(5_000);
    expect(await db.audits.get("all").call.read()).toEqual(["1: nothing to 10", "2: none to 20"]);
  }));

test("messages behind a refused one are imported with their hold, and never dropped unasked", async () => {
  let refuses = true;
  class Mailer extends Audit {
    mail(text: string): void {
      const { db, send } = servedContext<Database<typeof own>>();
      super.record(text);
      send(db.mailers, "receiver").record(text);
    }
    override record(text: string): void {
      if (refuses && text === "first") throw new Error("not now");
      super.record(text);
    }
  }
  const own = { mailers: served(Mailer, { shards: 1 }) };
  const options = { ...calm, keyspaces: own };
  let text = "";
  await simulateTransfers(options, async ({ db, sleep, exported, imported }) => {
    await db.mailers.serve(quietly);
    for (const each of ["first", "second"]) await db.mailers.get("sender").call.mail(each);
    await sleep(10_000);
    text = await exported("*:sender");
    expect(await imported(text)).toMatch(/^ok/);
    expect(await exported("*:sender")).toContain('"hold":');
  });
  // With the same seed, it passes for the same cluster after the restore of an earlier backup.
  await simulateTransfers(options, async ({ db, sleep, exported, imported }) => {
    await db.mailers.serve(quietly);
    expect(await imported(text)).toMatch(/^refused.*behind a refused one.*remove "source"/s);
    expect(await imported(text.replace(/,"source":"[^"]*"/, ""))).toMatch(/^ok/);
    expect(await exported("*:sender")).toContain('"hold":');
    refuses = false;
    await sleep(40_000);
    expect(await db.mailers.get("receiver").call.read()).toEqual(["first", "second"]);
  });
});

test("edited rows that no trigger would get are refused", async () => {
  let text = "";
  await simulateTransfers(calm, async ({ db, sleep, exported }) => {
    await Promise.all([db.accounts.serve(), db.audits.serve()]);
    await db.accounts.get("a").call.order(10);
    await sleep(5_000);
    text = (await exported("accounts:a")).replace('"cents":10', '"cents":11');
  });
  await simulateTransfers(calm, async ({ imported }) => {
    expect(await imported(text)).toMatch(/^refused .*would not get the edits of orders/);
    expect(await imported(text, { asWritten: true })).toMatch(/^ok/);
  });
});

test("imported background work has its ending once", () => {
  class Job extends Audit {
    begin(): void {
      servedContext().start("_work");
    }
    async *_work(): AsyncGenerator<void> {
      yield await new Promise<void>((resolve) => setTimeout(resolve, 2_000));
    }
    _onEnded(): void {
      this.record(servedContext().ended!.outcome);
    }
  }
  const jobs = served(Job, { shards: 1, endings: { _work: "_onEnded" } });
  return simulateTransfers({ ...calm, keyspaces: { jobs } }, async ({ db, sleep, exported, imported }) => {
    await db.jobs.serve();
    await db.jobs.get("a").call.begin();
    expect(await imported((await exported("jobs:a")).replace('"a"', '"b"'))).toMatch(/^ok 1 object/);
    await sleep(5_000);
    expect(await db.jobs.get("b").call.read()).toEqual(["returned"]);
  });
});
