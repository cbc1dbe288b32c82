/** The code of docs/guides/testing.md. */
import { readFileSync } from "node:fs";
import { context, counter, replicated, served, servedContext } from "kvorum-client";
import { gateway } from "kvorum-client/gateway";
import { simulate } from "kvorum/testing";
import { z } from "zod";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { extent } from "../../extent.ts";

const PAGE = readFileSync(new URL("../../../docs/guides/testing.md", import.meta.url), "utf8");

beforeEach(() => void vi.stubEnv("KVORUM_SEEDS", extent({ gate: "2", soak: "20" })));
afterEach(() => void vi.unstubAllEnvs());

test("every code block of the guide is in this file", () => {
  const plain = (code: string): string => code.replace(/\s+/g, " ");
  const here = plain(readFileSync(new URL(import.meta.url), "utf8"));
  const blocks = [...PAGE.matchAll(/^```ts\n([^]*?)^```/gm)].map(([, block]) => plain(block!));
  expect(blocks).toHaveLength(5);
  expect(blocks.filter((block) => !here.includes(block))).toEqual([]);
});

class Auction {
  bids: { user: string; amount: number }[] = [];
  raise(user: string, by: number) {
    const amount = (this.bids.at(-1)?.amount ?? 0) + by;
    this.bids.push({ user, amount });
    return amount;
  }
}

test("no accepted bid is lost", { timeout: 60_000 }, async () => {
  const keyspaces = { auctions: replicated(Auction) };
  await simulate({ keyspaces }, async ({ db, run, always }) => {
    const lamp = await db.auctions.open("lamp");
    always("bids rise", () =>
      lamp.state.bids.every((bid, i, all) => i === 0 || bid.amount > all[i - 1]!.amount),
    );

    const bidders = ["ada", "bob", "eve"].map((user) =>
      run(user, async (db) => {
        const copy = await db.auctions.open("lamp");
        return { user, amount: await copy.call.raise(user, 5) };
      }),
    );
    const accepted = await Promise.all(bidders);

    await lamp.sync();
    for (const bid of accepted) expect(lamp.state.bids).toContainEqual(bid);
  });
});

class Account {
  balance = 100;
  withdraw(amount: number) {
    if (amount > this.balance) return false;
    this.balance -= amount;
    return true;
  }
  read() {
    return this.balance;
  }
}

test("an account is never overdrawn", { timeout: 60_000 }, async () => {
  await simulate({ keyspaces: { accounts: served(Account) } }, async ({ db, spawn, always }) => {
    const serve = (name: string) => spawn(name, (db) => db.accounts.serve({ onError: () => {} }));
    const [first] = [serve("first"), serve("second")];
    const ada = db.accounts.get("ada");
    always("the balance is not negative", async () => (await ada.call.read()) >= 0);

    await ada.call.withdraw(30);
    first.kill();
    const granted = await Promise.all([30, 30, 30].map((amount) => ada.call.withdraw(amount)));

    expect(granted).toEqual([true, true, false]);
    expect(await ada.call.read()).toBe(10);
  });
});

class Table {
  hands = new Map<string, string[]>();
  take(card: string) {
    const { id } = context().caller!;
    this.hands.set(id, [...(this.hands.get(id) ?? []), card]);
  }
  hand({ id }: { id: string }) {
    return { mine: this.hands.get(id) ?? [], players: this.hands.size };
  }
}

test("a hand stays hidden", { timeout: 60_000 }, async () => {
  const tables = served(Table, { schemas: { take: z.tuple([z.string()]) } });
  await simulate({ keyspaces: { tables } }, async ({ spawn, visit, always, until }) => {
    const servers = ["first", "second"].map((name) =>
      spawn(name, async (db) => {
        await db.tables.serve({ onError: () => {} });
        return gateway(db, {
          authenticate: ({ token }) => ({ id: token }),
          objects: { tables: { expose: ["take"], views: { hand: true }, allow: () => true } },
        });
      }),
    );
    const ada = visit("ada", servers, { token: "ada" });
    const bob = visit("bob", servers, { token: "bob" });
    always("bob gets no card of ada's", () => !bob.frames.some((frame) => frame.includes("queen")));

    const [hers, his] = [ada.page.tables.get("friday", "hand"), bob.page.tables.get("friday", "hand")];
    his.subscribe(() => {});
    ada.disconnect();
    const taken = hers.call.take("queen");
    ada.restore();
    await taken;

    expect((await hers.read()).mine).toEqual(["queen"]);
    await until("bob sees her at the table", () => his.view?.players === 1);
  });
});

class Seat {
  holder: string | null = null;
  hold(buyer: string) {
    if (this.holder !== null) return false;
    this.holder = buyer;
    servedContext().timers.set("_release", { after: 10 * 60_000 });
    return true;
  }
  _release() {
    this.holder = null;
  }
}

test("a hold ends after ten minutes", { timeout: 60_000 }, async () => {
  const keyspaces = { seats: served(Seat) };
  await simulate({ keyspaces, faults: [], nodes: 1, seeds: 1 }, async ({ db, fastForward }) => {
    await db.seats.serve({ onError: () => {} });
    const seat = db.seats.get("A1");
    await seat.call.hold("ada");

    await fastForward(9 * 60_000);
    expect(await seat.call.hold("bob")).toBe(false);
    await fastForward(2 * 60_000);
    expect(await seat.call.hold("bob")).toBe(true);
  });
});

async function countVisits(): Promise<void> {
  await simulate({ keyspaces: { hits: counter() } }, async ({ db, run }) => {
    await run("counter", async ({ hits }) => {
      while ((await hits.get("done")) < 20) {
        await hits.increment("visits");
        await hits.increment("done");
      }
    });
    expect(await db.hits.get("visits")).toBe(20);
  });
}

test("the deliberately buggy process fails its simulation", async () => {
  vi.stubEnv("KVORUM_SEEDS", "50");
  await expect(countVisits()).rejects.toThrow(/^The test threw \(seed \d+, [^]* kill for [^]* KVORUM_SEED=/);
});
