/** Listing, deleting and upgrading served objects, in virtual time. */
import { expect, test } from "vitest";
import { served, servedContext } from "../../entries/client.ts";
import { simulate } from "../../entries/testing.ts";
import { play } from "./room.testkit.ts";

async function sorted(names: AsyncIterable<string>): Promise<string[]> {
  const all: string[] = [];
  for await (const name of names) all.push(name);
  return all.sort();
}

class Account {
  balance = 0;

  add(amount: number): number {
    return (this.balance += amount);
  }
  addLater(): void {
    servedContext().timers.set("add", { after: 1000, args: [1] });
  }
}

const setup = { keyspaces: { accounts: served(Account, { shards: 2 }) }, nodes: 1, seed: 1, faults: [] };

test(
  "list and exists know the objects that calls have changed, without a server",
  play(async ({ db: { rooms }, serve }) => {
    const server = await serve();
    const names = ["a}", "a", "é*", ...Array.from({ length: 130 }, (_, at) => `n${at}`)].sort();
    await Promise.all([...names, "deleted"].map((name) => rooms.get(name).call.say("hi")));
    await rooms.get("read").call.texts();
    await expect(rooms.get("threw", { idempotencyKey: "}" }).call.say("rude")).rejects.toThrow("not here");
    await rooms.delete("deleted");
    server.kill();
    expect(await sorted(rooms.list())).toEqual(names);
    expect(await sorted(rooms.list({ prefix: "a}" }))).toEqual(["a}"]);
    expect(await rooms.exists("é*")).toBe(true);
    for (const name of ["read", "threw", "deleted"]) expect(await rooms.exists(name)).toBe(false);
  }),
);

test("delete runs once and in turn with calls when the owner dies, and cancels timers", () =>
  simulate(setup, async ({ db: { accounts }, spawn, sleep }) => {
    const first = spawn("first", (db) => db.accounts.serve());
    const { call } = accounts.get("ada");
    await call.add(5);
    await spawn("second", (db) => db.accounts.serve()).ready();
    const replies = [call.add(1), accounts.delete("ada"), accounts.delete("ada"), call.add(2)];
    await replies[0];
    first.kill();
    expect(await Promise.all(replies)).toEqual([6, true, false, 2]);
    await call.addLater();
    expect(await accounts.delete("ada")).toBe(true);
    await sleep(2000);
    expect(await accounts.exists("ada")).toBe(false);
  }));

test("upgrade migrates objects on a newer server, and reports those that stay behind", () =>
  simulate(setup, async ({ db, connect }) => {
    await db.accounts.serve();
    for (const amount of [1, 2, 3, 13]) await db.accounts.get(`o${amount}`).call.add(amount);
    await db.accounts.delete("o3");
    const migrate = ({ balance }: Account): Partial<Account> => {
      if (balance === 13) throw new Error("unlucky");
      return { balance: balance * 100 };
    };
    const { accounts } = await connect({
      keyspaces: { accounts: served(Account, { shards: 2, version: 2, migrations: { 2: migrate } }) },
    });
    const early = await accounts.upgrade();
    expect(early).toMatchObject({ upgraded: 0, current: 0 });
    expect(early.failed[0]).toMatchObject({ error: { code: "outdated" } });
    await accounts.serve({ onError: () => undefined });
    const failed = [{ name: "o13", error: { message: expect.stringContaining("unlucky") } }];
    expect(await accounts.upgrade()).toMatchObject({ upgraded: 2, current: 0, failed });
    expect(await accounts.upgrade()).toMatchObject({ upgraded: 0, current: 2, failed });
    expect(await accounts.get("o2").call.add(0)).toBe(200);
    expect(await accounts.exists("o3")).toBe(false);
  }));

test("delete removes an object whose migration throws, with its timers", () =>
  simulate(setup, async ({ db, connect, sleep }) => {
    const old = await db.accounts.serve();
    await db.accounts.get("ada").call.add(13);
    await db.accounts.get("ada").call.addLater();
    await old.close();
    const migrate = ({ balance }: Account): never => {
      throw new Error(`${balance} is unlucky`);
    };
    const { accounts } = await connect({
      keyspaces: { accounts: served(Account, { shards: 2, version: 2, migrations: { 2: migrate } }) },
    });
    const first = await accounts.serve({ onError: () => undefined });
    await expect(accounts.get("ada").call.add(1)).rejects.toThrow("13 is unlucky");
    expect(await accounts.delete("ada")).toBe(true);
    await first.close();
    await accounts.serve();
    await sleep(2000);
    expect(await accounts.exists("ada")).toBe(false);
    expect(await accounts.get("ada").call.add(1)).toBe(1);
  }));
