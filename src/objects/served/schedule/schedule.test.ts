/** Messages, timers and the time of a second run, on a whole node in virtual time. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { servedKey } from "../../../api/objects/served.ts";
import {
  bytes,
  type Database,
  map,
  replicated,
  type SendOptions,
  served,
  servedContext,
  type TimerInfo,
  type TimerOptions,
} from "../../../entries/client.ts";
import { simulate, type SimulatedProcess, type Simulation } from "../../../entries/testing.ts";
import { ChannelInbox } from "../messaging/inbox.ts";
import { ObjectStore } from "../owner/store.ts";
import { DueIndex } from "./due-index.ts";

const seen = { errors: [] as string[], times: [] as number[] };

class Till {
  log: unknown[] = [];
  isMended = false;

  mend(): void {
    this.isMended = true;
  }
  take(value: number): void {
    this.log.push(value);
    if (value < 0 && !this.isMended) throw new Error("negative");
  }
  read(): unknown[] {
    return this.log;
  }
  forward(): void {
    servedContext();
  }
}

class Coin {
  cents = 1;
}

class NewTill extends Till {
  added(value: number): void {
    this.take(value);
  }
}

class Shop extends Till {
  pay(to: "tills" | "copies", values: number[], options: SendOptions = {}): void {
    const { db, send } = servedContext<Database<Keyspaces>>();
    for (const value of values) send(db[to], "t", options).take(value);
  }
  payAndCount(values: number[]): number {
    this.pay("tills", values);
    return servedContext().undelivered;
  }
  payAndErase(values: number[]): void {
    this.pay("tills", values, { onRefused: "_refund" });
    servedContext().erase();
  }
  useAdded(value: number, options: SendOptions = {}): void {
    const { db, send } = servedContext();
    send(db.tills, "t", options).added(value);
  }
  _refund(value: number): void {
    this.log.push([value, servedContext().refusal!.error.message]);
  }
  settle(how: "resend" | "discard"): unknown[] {
    const { refused } = servedContext();
    for (const message of refused) message[how]();
    return refused.map(({ name, method, args, error }) => [name, method, args, error.message]);
  }
  payCoin(): void {
    const { db, send } = servedContext();
    send(db.copies, "t", { onRefused: "_refund" }).take(new Coin());
  }
  async *resendSlowly(): AsyncGenerator<void> {
    const [message] = servedContext().refused;
    await new Promise((resolve) => setTimeout(resolve, 500));
    yield message!.resend();
  }
  set(name: string, options: TimerOptions): TimerInfo | undefined {
    const { timers } = servedContext();
    timers.set(name, options);
    return timers.get(name);
  }
  timers(): TimerInfo[] {
    return servedContext().timers.list();
  }
  hoard(): void {
    this.log.push("x".repeat(200_000));
  }
  _tick(): void {
    const { now, timers } = servedContext();
    if (seen.times.push(now) === 3) timers.cancel("_tick");
  }
  async wait(): Promise<void> {
    seen.times.push(servedContext().now);
    await new Promise((resolve) => setTimeout(resolve, 500));
  }
}

const ONE = { shards: 1, replicas: 1 };
const keyspaces = {
  shops: served(Shop, ONE),
  tills: served<Till>(ONE),
  copies: replicated(Till, { ...ONE, classes: { Coin } }),
};
type Keyspaces = typeof keyspaces;

interface Scene extends Simulation<Keyspaces> {
  readonly shop: ReturnType<Database<Keyspaces>["shops"]["get"]>["call"];
  readonly server: SimulatedProcess<unknown>;
  serveTills(Class?: typeof Till): Promise<{ drain(): Promise<unknown> }>;
  /** The fields of the schedule in an object's hash, and whether that expires. */
  stored(keyspace: "shops" | "tills", name: string): Promise<[fields: string, expires: boolean]>;
}

const play = (story: (scene: Scene) => Promise<void>) => () =>
  simulate({ keyspaces, nodes: 1, seed: 1, faults: [], timeLimit: 3_600_000 }, async (sim) => {
    Object.assign(seen, { errors: [], times: [] });
    const options = {
      idle: 200,
      ttl: 1000,
      onError: (error: unknown) => void seen.errors.push(String(error)),
    };
    const server = sim.spawn("shops", (db) => db.shops.serve(options));
    await server.ready();
    const raw = await sim.connect({
      keyspaces: { shops: map({ codec: bytes() }), tills: map({ codec: bytes() }) },
    });
    await story({
      ...sim,
      server,
      shop: sim.db.shops.get("s").call,
      serveTills: async (Class = Till) =>
        (await sim.connect({ keyspaces: { tills: served(Class, ONE) } })).tills.serve(),
      async stored(keyspace, name) {
        const fields = [...(await raw[keyspace].getAll(servedKey(name))).keys()];
        const letters = fields.flatMap((field) => /^[tqxcin]/.exec(field) ?? []);
        return [letters.sort().join(""), Number.isFinite(await raw[keyspace].expiresIn(servedKey(name)))];
      },
    });
  });

describe("messages", () => {
  test(
    "all arrive once after their sender was restored from a backup and reloaded",
    play(async ({ db, connect, shop, server, serveTills, sleep }) => {
      const till = db.tills.get("t").call;
      const { shops } = await connect({ keyspaces: { shops: map({ codec: bytes() }) } });
      await shop.pay("tills", [1]);
      const backup = Object.fromEntries(await shops.getAll(servedKey("s")));
      await shop.pay("tills", [2, 3]);
      const tills = await serveTills();
      while ((await till.read()).length < 3) await sleep(50);
      server.kill();
      await tills.drain();
      await shops.clear(servedKey("s"));
      await shops.setMany(servedKey("s"), backup);
      server.restore();
      await shop.pay("tills", [4]);
      server.kill();
      server.restore();
      await shop.pay("tills", [5]);
      await serveTills();
      await sleep(6000);
      expect(await till.read()).toEqual([1, 2, 3, 4, 5]);
    }),
  );

  test(
    "arrive after their sender is erased and its server killed, and their records are then removed",
    play(async ({ db, shop, server, serveTills, sleep, stored }) => {
      await shop.payAndErase([1, 2, 3]);
      expect(await stored("shops", "s")).toEqual(["cqqq", false]);
      server.kill();
      await serveTills();
      server.restore();
      await sleep(6000);
      expect(await db.tills.get("t").call.read()).toEqual([1, 2, 3]);
      expect(await stored("shops", "s")).toEqual(["", true]);
      expect(await stored("tills", "t")).toEqual(["i", false]);
    }),
  );

  describe.each(["tills", "copies"] as const)("that a receiver in %s refuses", (to) => {
    const tillOf = async ({ db }: Scene) =>
      (to === "tills" ? db.tills.get("t") : await db.copies.open("t")).call;
    const logOf = async (scene: Scene): Promise<unknown[]> => (await tillOf(scene)).read();

    test(
      "run onRefused, and let the later ones pass",
      play(async (scene) => {
        const { shop, serveTills, sleep } = scene;
        await serveTills();
        await shop.pay(to, [1, -2, -3, 4], { onRefused: "_refund" });
        await sleep(900);
        expect(await logOf(scene)).toEqual([1, 4]);
        expect(await shop.read()).toEqual([-2, -3].map((value) => [value, "negative"]));
        expect(seen.errors).toEqual([]);
      }),
    );

    test(
      "hold up the later ones until they are discarded or run, also those that were on their way",
      play(async (scene) => {
        const { shop, serveTills, sleep } = scene;
        await serveTills();
        await shop.pay(to, [1, -2, 3, -4, 5]);
        await sleep(20_000);
        await shop.pay(to, [6], { onRefused: "_refund" });
        expect(seen.errors).toEqual([
          expect.stringContaining(`take() from "s" to "t" of "${to}" was refused`),
        ]);
        for (const how of ["resend", "discard"] as const) {
          expect(await logOf(scene)).toEqual([1]);
          expect(await shop.settle(how)).toEqual([["t", "take", [-2], "negative"]]);
          await sleep(500);
        }
        await sleep(20_000);
        expect(await logOf(scene)).toEqual([1, 3]);
        await (await tillOf(scene)).mend();
        expect(await shop.settle("resend")).toEqual([["t", "take", [-4], "negative"]]);
        await sleep(500);
        expect(await logOf(scene)).toEqual([1, 3, -4, 5, 6]);
        expect(await shop.settle("discard")).toEqual([]);
      }),
    );

    test(
      "are repeated ever less often, and their sender sleeps in between",
      play(async (scene) => {
        const { shop, server, serveTills, sleep, stored } = scene;
        await serveTills();
        await shop.pay(to, [-1, 2]);
        await sleep(170_000);
        await (await tillOf(scene)).mend();
        const loads = vi.spyOn(ObjectStore.prototype, "load");
        onTestFinished(() => loads.mockRestore());
        server.kill();
        server.restore();
        await sleep(70_000);
        expect(loads.mock.calls.length).toBe(0);
        // The receiver keeps nothing for the held channel.
        expect((await stored("tills", "t"))[0]).toBe(to === "tills" ? "i" : "");
        expect(seen.errors).toHaveLength(1);
        await sleep(30_000);
        expect(await logOf(scene)).toEqual([-1, 2]);
        await sleep(60_000);
        expect((await stored("shops", "s"))[0]).toBe("");
      }),
    );
  });

  test(
    "that are held up leave room for those to other receivers",
    play(async ({ db, shop, serveTills, sleep }) => {
      await serveTills();
      await shop.pay("tills", Array<number>(10_000).fill(-1));
      await sleep(500);
      await expect(shop.pay("tills", [1])).rejects.toThrow(
        'to "t" wait behind one that was refused: negative',
      );
      await shop.pay("copies", [2]);
      await sleep(300);
      expect(await (await db.copies.open("t")).call.read()).toEqual([2]);
    }),
  );

  test(
    "that a receiver of 1.4.0 has let others overtake are set aside, and none runs twice",
    play(async ({ db, shop, serveTills, sleep }) => {
      const verdictOn = Reflect.get(ChannelInbox.prototype, "verdictOn");
      const old = vi.spyOn(ChannelInbox.prototype, "verdictOn");
      onTestFinished(() => old.mockRestore());
      old.mockImplementation(function (this: ChannelInbox, delivery, floor) {
        const verdict = verdictOn.call(this, { ...delivery, mayPass: true }, floor);
        return verdict?.kind === "refused" ? { kind: "refused", error: verdict.error } : verdict;
      });
      await serveTills();
      await shop.pay("tills", [-1, 2, -3]);
      await sleep(500);
      await shop.pay("tills", [4]);
      await sleep(5000);
      expect(await db.tills.get("t").call.read()).toEqual([2]);
      await db.tills.get("t").call.mend();
      await sleep(60_000);
      expect(await db.tills.get("t").call.read()).toEqual([2, -3, 4]);
      expect(await shop.settle("resend")).toEqual([["t", "take", [-1], "negative"]]);
      await sleep(500);
      expect(await db.tills.get("t").call.read()).toEqual([2, -3, 4, -1]);
    }),
  );

  test(
    "for a missing method come back to onRefused, and otherwise wait in order for a deploy",
    play(async ({ db, shop, serveTills, sleep }) => {
      const old = await serveTills();
      await Promise.all([
        shop.useAdded(1, { onRefused: "_refund" }),
        shop.useAdded(2),
        shop.pay("tills", [3]),
      ]);
      await sleep(500);
      expect(await shop.read()).toEqual([[1, expect.stringContaining('no method "added"')]]);
      expect(seen.errors[0]).toContain("waits, and is repeated");
      await serveTills(NewTill);
      await old.drain();
      await sleep(3000);
      expect(await db.tills.get("t").call.read()).toEqual([2, 3]);
    }),
  );

  test(
    "reach a replicated object that was deleted while their channel was open",
    play(async ({ db, shop, sleep }) => {
      await shop.pay("copies", [1]);
      await sleep(300);
      await db.copies.delete("t");
      await shop.pay("copies", [2]);
      await sleep(3000);
      expect((await db.copies.open("t")).state.log).toEqual([2]);
    }),
  );

  test(
    "are not sent if onRefused could never run, nor resent by a stream after they were discarded",
    play(async ({ shop, sleep }) => {
      await shop.pay("copies", [-1]);
      await sleep(500);
      void sleep(200).then(() => shop.settle("discard"));
      await expect(shop.resendSlowly()[Symbol.asyncIterator]().next()).rejects.toThrow("already resent");
      await expect(shop.payCoin()).rejects.toThrow("classes lacks Coin");
      await expect(shop.pay("tills", [1], { onRefused: "resendSlowly" })).rejects.toThrow("streams");
    }),
  );

  test(
    "count as undelivered from when they are sent until they have run",
    play(async ({ shop, serveTills, sleep }) => {
      expect(await shop.payAndCount([1, 2])).toBe(2);
      expect(await shop.payAndCount([-3])).toBe(3);
      await serveTills();
      await sleep(30_000);
      // The refused one is kept.
      expect(await shop.payAndCount([])).toBe(1);
    }),
  );

  test(
    "cannot be sent beyond 10,000 waiting ones, or from a replicated method",
    play(async ({ db, shop, stored }) => {
      await expect(shop.pay("tills", Array<number>(10_001).fill(1))).rejects.toMatchObject({
        code: "overloaded",
      });
      expect(await stored("shops", "s")).toEqual(["", true]);
      await expect((await db.copies.open("t")).call.forward()).rejects.toThrow("do that in a served class");
    }),
  );
});

describe("timers", () => {
  test(
    "wake their object in the order of their times, and are replaced, retried and erased",
    play(async ({ shop, sleep }) => {
      for (const [name, after, value] of [
        ["a", 900, 1],
        ["b", 1200, 2],
        ["a", 1500, 3],
        ["c", 0, -1],
      ] as const)
        await shop.set(name, { after, method: "take", args: [value] });
      await sleep(2500);
      expect(await shop.timers()).toMatchObject([{ name: "c", failures: 2 }]);
      expect(await shop.read()).toEqual([2, 3]);
      await shop.payAndErase([]);
      expect(await shop.timers()).toEqual([]);
    }),
  );

  test(
    "that repeat keep their pace, and run once for all times that they missed",
    play(async ({ shop, server, sleep }) => {
      const first = (await shop.set("_tick", { every: 1000 }))!;
      expect(await shop.set("_tick", { every: 1000 })).toEqual(first);
      server.kill();
      await sleep(4000);
      server.restore();
      await sleep(5000);
      const periods = seen.times.map((time) => Math.floor((time - first.at) / 1000));
      expect(periods.map((period) => period - periods[0]!)).toEqual([0, 1, 2]);
    }),
  );

  test(
    "are not fetched while none is due",
    play(async ({ shop, sleep }) => {
      await shop.set("_tick", { after: 50_000 });
      await sleep(5000);
      const polls = vi.spyOn(DueIndex.prototype, "due");
      onTestFinished(() => polls.mockRestore());
      await sleep(40_000);
      expect(polls).not.toHaveBeenCalled();
    }),
  );

  test.each([1000, 5000, 100_000])(
    "wake a sleeping object on time after %i ms, although its server was idle",
    (after) =>
      play(async ({ shop, sleep }) => {
        await sleep(5000);
        const { at } = (await shop.set("_tick", { after }))!;
        await sleep(after + 1000);
        expect(seen.times).toHaveLength(1);
        expect(seen.times[0]! - at).toBeLessThan(500);
      })(),
  );

  test(
    "are found by an idle server when their owner dies",
    play(async ({ shop, server, spawn, sleep }) => {
      await spawn("survivor", (db) => db.shops.serve({ idle: 200, ttl: 1000 })).ready();
      await sleep(5000);
      await shop.set("_tick", { after: 2000 });
      await sleep(500);
      server.kill();
      await sleep(3000);
      expect(seen.times).toHaveLength(1);
    }),
  );

  test(
    "keep their index entry if the commit that would remove it meets a changed hash",
    play(async ({ connect, shop, server, sleep }) => {
      const { shops } = await connect({ keyspaces: { shops: map({ codec: bytes() }) } });
      await shop.set("_tick", { after: 100 });
      await shops.setMany(servedKey("s"), Object.fromEntries(await shops.getAll(servedKey("s"))));
      // A load would write the entry again.
      const loads = vi.spyOn(ObjectStore.prototype, "load").mockReturnValueOnce(new Promise(() => undefined));
      onTestFinished(() => loads.mockRestore());
      await sleep(500);
      expect(seen.times).toHaveLength(1);
      server.kill();
      server.restore();
      await sleep(5000);
      expect(seen.times).toHaveLength(2);
    }),
  );

  test(
    "follow a time zone, and refuse times that cannot work",
    play(async ({ shop }) => {
      const { at } = (await shop.set("_tick", { cron: "0 9 * * mon", timeZone: "Asia/Kolkata" }))!;
      expect(new Date(at).toUTCString()).toMatch(/^Mon.* 03:30:00/);
      const mistakes: [TimerOptions, string][] = [
        [{ cron: "61 * * * *" }, '"61" is no minute'],
        [{ cron: "0 12 * * ? *" }, "has a year"],
        [{ cron: "@daily", timeZone: "BST" }, "name a place"],
        [{ cron: "0 0 30 2 *" }, "is never due"],
        [{ cron: "@daily", timeZone: "Mars" }, "is no time zone"],
        [{ after: 1, every: 100 }, "give one of"],
        [{ at: new Date(0), method: "missing" }, 'no method "missing"'],
        [{ at: 1_800_000_000 }, "not seconds"],
        [{ after: NaN }, "after is milliseconds"],
      ];
      for (const [options, problem] of mistakes)
        await expect(shop.set("_tick", options)).rejects.toThrow(problem);
    }),
  );
});

test(
  "a method that runs again after its server was killed gets the same value of now",
  play(async ({ shop, server, sleep, stored }) => {
    const waited = shop.wait();
    await sleep(300);
    server.kill();
    server.restore();
    await waited;
    expect(seen.times).toEqual([seen.times[0], seen.times[0]]);
    expect(await stored("shops", "s")).toEqual(["", true]);
  }),
);

test("in a full keyspace, a timer still fires and can erase its object", () => {
  const shops = served(Shop, { ...ONE, limits: { maxBytes: 2 ** 20 } });
  return simulate({ keyspaces: { shops }, nodes: 1, seed: 1, faults: [] }, async ({ db, sleep, until }) => {
    await db.shops.serve({ idle: 200 });
    const { call } = db.shops.get("s");
    await until("it is full", () =>
      call.hoard().then(
        () => false,
        ({ code }) => code === "too-large",
      ),
    );
    await call.set("payAndErase", { after: 2000, args: [[]] });
    await sleep(3000);
    expect(await call.read()).toEqual([]);
  });
});
