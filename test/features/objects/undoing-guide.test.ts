/** The order of docs/guides/streams.md, with a provider whose requests overtake each other. */
import { served, servedContext } from "kvorum-client";
import { simulate } from "kvorum/testing";
import { expect, test } from "vitest";
import { simulateTakeovers, TURNS } from "./takeovers.testkit.ts";

const sleep = (delay: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delay));

/** Charges once for each key. Refunds are counted as they are asked for, so that a second one shows. */
class Provider {
  readonly charged = new Set<string>();
  readonly refunds = new Map<string, number>();
  /** Of the first charge of each order, which goes on when its sender gives up. */
  readonly #firstDelay = 300;
  /** So many further requests fail without effect. */
  failures = 0;
  readonly #asked = new Set<string>();

  async charge(idempotencyKey: string, signal: AbortSignal): Promise<string | null> {
    const key = /^charge-(.*)/.exec(idempotencyKey)![1]!;
    if (this.failures-- > 0) throw new Error("503");
    const delay = this.#asked.has(key) ? 10 : this.#firstDelay;
    this.#asked.add(key);
    await sleep(delay);
    if (key !== "declined") this.charged.add(key);
    signal.throwIfAborted();
    return key === "declined" ? null : `payment of ${key}`;
  }

  async refund(idempotencyKey: string, payment: string, signal: AbortSignal): Promise<void> {
    const key = /^refund-(.*)/.exec(idempotencyKey)![1]!;
    if (this.failures-- > 0) throw new Error("503");
    if (!this.charged.has(key) || payment !== `payment of ${key}`) throw new Error("No such payment");
    this.refunds.set(key, (this.refunds.get(key) ?? 0) + 1);
    await sleep(10);
    signal.throwIfAborted();
  }
}

let provider: Provider;
let areEndingsBroken = false;

class Order {
  status: "new" | "paying" | "paid" | "declined" | "refunding" | "cancelled" = "new";
  payment: string | null = null;

  pay(): void {
    if (this.status !== "new") return;
    this.status = "paying";
    this._next();
  }

  cancel(): void {
    if (this.status === "new") this.status = "cancelled";
    if (this.status !== "paying" && this.status !== "paid") return;
    this.status = "refunding";
    servedContext().cancel("_charge");
    this._next();
  }

  _next(): void {
    const { background, start } = servedContext();
    if (background.length > 0) return;
    if (this.status === "paying") start("_charge");
    if (this.status === "refunding") start("_refund");
  }

  async *_charge(): AsyncGenerator<void> {
    yield; // only for linters, which expect one in a generator
    const { name, signal } = servedContext();
    this.payment = await provider.charge(`charge-${name}`, signal);
    if (this.status === "paying") this.status = this.payment === null ? "declined" : "paid";
  }

  async *_refund(): AsyncGenerator<void> {
    yield;
    const { name, signal } = servedContext();
    const payment = this.payment ?? (await provider.charge(`charge-${name}`, signal));
    if (payment !== null) await provider.refund(`refund-${name}`, payment, signal);
    this.status = "cancelled";
  }

  _onEnded(): void {
    const { ended, timers } = servedContext();
    if (ended?.outcome === "threw" || ended?.outcome === "timed-out") timers.set("_next", { after: 5000 });
    else this._next();
  }
}

const orders = served(Order, { endings: { _charge: "_onEnded", _refund: "_onEnded" } });

class Watched extends Order {
  read(): string {
    return this.status;
  }
  async wait(): Promise<void> {
    await sleep(20);
  }
  override _onEnded(): void {
    if (areEndingsBroken) throw new Error("broken");
    super._onEnded();
  }
}

const keyspaces = {
  orders: served(Watched, { shards: 1, endings: { _charge: "_onEnded", _refund: "_onEnded" } }),
};

test("an order that is not cancelled is charged", () =>
  simulate({ keyspaces: { orders }, nodes: 1, seed: 1, faults: [] }, async ({ db }) => {
    provider = new Provider();
    await db.orders.serve();
    await db.orders.get("one").call.pay();
    await sleep(1000);
    expect([provider.charged, provider.refunds.size]).toEqual([new Set(["one"]), 0]);
  }));

test.each(["nothing", "the provider", "the ending"])(
  "an order is refunded once, whenever it is cancelled, while %s fails",
  async (failing) => {
    provider = new Provider();
    await simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async ({ db, spawn }) => {
      await spawn("server", (own) => own.orders.serve({ onError: () => undefined })).ready();
      provider.failures = failing === "the provider" ? 40 : 0;
      areEndingsBroken = failing === "the ending";
      const delays = Array.from({ length: 20 }, (_, at) => 20 * at);
      async function order(name: string, cancelAfter?: number): Promise<string> {
        const { call } = db.orders.get(name);
        await call.pay();
        if (cancelAfter !== undefined) {
          await sleep(cancelAfter);
          await Promise.all([call.wait(), call.cancel(), call.cancel(), call.pay()]);
        }
        await sleep(2000);
        areEndingsBroken = false;
        await sleep(20_000);
        return call.read();
      }
      expect(
        await Promise.all([order("kept"), order("declined"), ...delays.map((at) => order(`${at}`, at))]),
      ).toEqual(["paid", "declined", ...delays.map(() => "cancelled")]);
      expect(provider.refunds).toEqual(new Map(delays.map((at) => [`${at}`, 1])));
    });
  },
);

test("an order that two callers pay and cancel during takeovers ends refunded", async () => {
  await simulateTakeovers(keyspaces, async ({ db, inTakeovers }) => {
    provider = new Provider();
    await inTakeovers(async (own, _, turn) => {
      const { call } = own.orders.get(`${turn}`);
      await call.pay();
      await sleep(50 * turn);
      await call.cancel();
    });
    await sleep(15_000);
    for (let turn = 0; turn < TURNS; turn++)
      expect(await db.orders.get(`${turn}`).call.read()).toBe("cancelled");
    expect(provider.refunds.size).toBe(TURNS);
  });
});
