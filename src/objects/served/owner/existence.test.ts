/** The option `createdBy` (../SPEC.md, "Existence"), and the messages that pass a hold (../schedule/SPEC.md, SM6). */
import { expect, test } from "vitest";
import { z } from "zod";
import { textOf } from "../../../api/objects/messages.ts";
import { servedKey } from "../../../api/objects/served.ts";
import { type Waiting, WAITING_PREFIX } from "../../../api/objects/waiting.ts";
import { bytes, map, served, servedContext } from "../../../entries/client.ts";
import { gateway } from "../../../entries/gateway.ts";
import { simulate, type Simulation } from "../../../entries/testing.ts";

class Wallet {
  cents = 0;
  log: string[] = [];

  open(cents: number): void {
    if (cents < 0) throw new Error("no debts");
    if (servedContext().isNew) this.cents = cents;
  }
  add(cents: number): number {
    this.log.push(`add ${cents}`);
    return (this.cents += cents);
  }
  balance(): { cents: number } {
    return { cents: this.cents };
  }
  entries(): string[] {
    return this.log;
  }
  async *drip(): AsyncGenerator<number> {
    yield ++this.cents;
  }
  close(remindsAfter?: number): void {
    const { erase, timers } = servedContext();
    erase();
    if (remindsAfter !== undefined) timers.set("balance", { after: remindsAfter });
  }
  /** Sends each call as a message. */
  tell(to: string, calls: [method: "open" | "add", cents: number][], onRefused?: string): void {
    const { db, send } = servedContext();
    for (const [method, cents] of calls) send(db.wallets, to, onRefused ? { onRefused } : {})[method](cents);
  }
  payAndClose(to: string): void {
    this.tell(to, [["add", 5]], "add");
    this.close();
  }
}

const cents = z.tuple([z.number()]);
const keyspaces = {
  wallets: served(Wallet, {
    shards: 1,
    createdBy: ["open"],
    readOnly: ["balance", "entries"],
    schemas: { open: cents, add: cents },
  }),
};
/** The compiler's `lib` lacks it. It calls `return` after a failure, and again for as long as that rejects. */
const { fromAsync } = Array as unknown as {
  fromAsync(this: void, items: AsyncIterable<number>): Promise<number[]>;
};
const ABSENT = { code: "no-object", definite: true };

async function sceneOf(sim: Simulation<typeof keyspaces>) {
  const hashes = await sim.connect({ keyspaces: { wallets: map({ codec: bytes() }) } });
  const server = sim.spawn("server", async (db) => {
    await db.wallets.serve({ idle: 1000, onError: () => undefined });
    return gateway(db, {
      authenticate: () => ({ id: "ada" }),
      objects: { wallets: { expose: ["open", "add"], views: { balance: true }, allow: () => true } },
    });
  });
  await server.ready();
  return {
    sim,
    server,
    wallets: sim.db.wallets,
    wallet: (name: string) => sim.db.wallets.get(name).call,
    async notes(name: string): Promise<string[]> {
      const fields = [...(await hashes.wallets.getAll(servedKey(name)))];
      const notes = fields.flatMap(([field, value]) =>
        field.startsWith(WAITING_PREFIX) ? (JSON.parse(textOf(value)) as Waiting) : [],
      );
      return notes.map(({ what, cause }) => `${cause}: ${what}`).sort();
    },
    hash: (name: string) => hashes.wallets.getAll(servedKey(name)),
  };
}

const play = (story: (scene: Awaited<ReturnType<typeof sceneOf>>) => Promise<void>): Promise<void> =>
  simulate({ keyspaces, nodes: 1, seed: 1, faults: [], timeLimit: 600_000 }, async (sim) =>
    story(await sceneOf(sim)),
  );

test("calls, reads and streams of an absent object fail and create nothing, and no key keeps that", () =>
  play(async ({ wallets, wallet }) => {
    const keyed = wallets.get("w", { idempotencyKey: "top-up" }).call;
    await expect(keyed.add(5)).rejects.toMatchObject(ABSENT);
    await expect(wallet("w").balance()).rejects.toThrow(
      '"w" of "wallets" does not exist. Only open() creates it.',
    );
    await expect(fromAsync(wallet("w").drip())).rejects.toMatchObject({ code: "no-object" });
    await expect(wallet("w").open(-1)).rejects.toThrow("no debts");
    expect([await wallets.exists("w"), await wallets.delete("w")]).toEqual([false, false]);
    await wallet("w").open(0);
    expect(await keyed.add(5)).toBe(5);
  }));

test("a creating method creates its object without changing it, for good, and knows its second run", () =>
  play(async ({ wallets, wallet, sim }) => {
    await wallet("w").open(0);
    await sim.fastForward(3_600_000);
    expect(await wallets.exists("w")).toBe(true);
    await wallet("w").open(100);
    expect(await wallet("w").balance()).toEqual({ cents: 0 });
  }));

test("a deleted object stays deleted: by a call, a timer, an opened stream or a refund", () =>
  play(async ({ wallets, wallet, sim, notes }) => {
    await wallet("w").open(10);
    await expect(wallet("w").close(1000)).rejects.toThrow("would bring the object back");
    expect(await wallet("w").balance()).toEqual({ cents: 10 });
    const [stream] = [wallet("w").drip(), await wallet("w").payAndClose("nobody")];
    await expect(fromAsync(stream)).rejects.toMatchObject({ code: "no-object" });
    await sim.sleep(5000);
    await expect(wallet("w").add(1)).rejects.toMatchObject(ABSENT);
    expect([await wallets.exists("w"), await wallets.exists("nobody")]).toEqual([false, false]);

    const refund = ["refused: The message add() to wallets:nobody was refused, and its onRefused add()"];
    expect(await notes("w")).toEqual(refund);
    await wallet("w").open(0);
    await sim.sleep(60_000);
    expect([await wallet("w").balance(), await notes("w")]).toEqual([{ cents: 0 }, refund]);
  }));

test("a message to an absent object is refused, costs nothing while it is listed, and keeps its place", () =>
  play(async ({ wallet, sim, notes, hash }) => {
    await wallet("from").open(0);
    await wallet("from").tell("back", [["add", 7]], "add");
    await wallet("from").tell("to", [["add", 1]]);
    await sim.sleep(40_000);
    expect(await wallet("from").entries()).toEqual(["add 7"]);
    const before = await hash("from");
    await wallet("to").open(0);
    await sim.sleep(120_000);
    expect(await hash("from")).toEqual(before);
    await wallet("from").tell("to", [["add", 2]]);
    await sim.sleep(5000);
    expect(await wallet("to").entries()).toEqual([]);
    expect(await notes("from")).toEqual(["refused: The message add() to wallets:to (with 1 later one)"]);
  }));

test.each([0, 5000])("a creating message, %i ms later, passes the refused ones, which stay listed", (pause) =>
  play(async ({ wallet, sim, notes }) => {
    await wallet("from").open(0);
    const early = Promise.all([
      wallet("from").tell("to", [["add", 1]]),
      wallet("from").tell("to", [["add", 2]], "add"),
    ]);
    if (pause > 0) await Promise.all([early, sim.sleep(pause)]);
    await wallet("from").tell("to", [
      ["open", 100],
      ["add", 3],
    ]);
    await Promise.all([early, sim.sleep(60_000)]);
    expect([await wallet("to").entries(), await wallet("from").entries()]).toEqual([["add 3"], ["add 2"]]);
    expect(await notes("from")).toEqual(["refused: The message add() to wallets:to"]);
  }),
);

test("a page sees the code, and its view goes from the initial state to the opened object", () =>
  play(async ({ sim, server }) => {
    const view = sim.visit("ada", server).page.wallets.get("w", "balance");
    view.subscribe(() => undefined);
    expect(await view.read()).toEqual({ cents: 0 });
    await expect(view.call.add(1)).rejects.toMatchObject(ABSENT);
    await view.call.open(5);
    await sim.until("the view shows the wallet", () => view.view?.cents === 5);
  }));

test("createdBy names methods that can create", () => {
  expect(() => served(Wallet, { createdBy: [] })).toThrow("at least one method");
  expect(() => served(Wallet, { createdBy: ["drip"] })).toThrow("is a generator");
  expect(() => served(Wallet, { createdBy: ["balance"], readOnly: ["balance"] })).toThrow("readOnly");
  expect(() => served(Wallet, { createdBy: ["opn" as never] })).toThrow("not one of the methods");
});
