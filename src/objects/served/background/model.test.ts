/**
 * Random orders under drains, kills and rollbacks, in virtual time, against a model that knows only what
 * docs/guides/streams.md and docs/reference/objects.md promise of background work, timers, messages and erasures.
 */
import { expect, test } from "vitest";
import { extent, seeds } from "../../../../test/extent.ts";
import { type ObjectServer, served, type ServedKeyspace, servedContext } from "../../../entries/client.ts";
import { simulate, type SimulatedProcess } from "../../../entries/testing.ts";

const sleep = (delay: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delay));
const below = (limit: number): number => Math.floor(Math.random() * limit);

interface Order {
  readonly id: number;
  readonly duration: number;
  readonly isDeclined: boolean;
  /** Its ending throws until the restaurant is mended. */
  readonly isBroken: boolean;
}

/** It is not idempotent: each request counts. */
class Provider {
  charges: { id: number; attempt: number }[] = [];
  refunds: number[] = [];
  deposits: { id: number; amount: number }[] = [];

  charge(id: number, attempt: number): void {
    this.charges.push({ id, attempt });
  }
  refund(id: number): void {
    this.refunds.push(id);
  }
  deposit(id: number, amount: number): void {
    this.deposits.push({ id, amount });
  }
  read(): Pick<Provider, "charges" | "refunds" | "deposits"> {
    return { charges: this.charges, refunds: this.refunds, deposits: this.deposits };
  }
}

const here = () => servedContext<{ providers: ServedKeyspace<Provider> }>();

class Restaurant {
  receipts: number[] = [];
  endings: { id: number; outcome: string }[] = [];
  isMended = false;

  pay(order: Order): string {
    return here().start("_charge", order);
  }
  /** Trusts `cancel`: if it finds the work, the ending refunds. */
  cancel(id: number, work: string): boolean {
    const { cancel, send, db } = here();
    if (cancel(work)) return true;
    send(db.providers, "bank").refund(id);
    return false;
  }
  /** Makes calls queue up. The work of a call that throws must never run. */
  async dawdle(order: Order | null): Promise<void> {
    if (order !== null) this.pay(order);
    await sleep(15);
    if (order !== null) throw new Error("taken back");
  }
  mend(): void {
    this.isMended = true;
  }
  read(): Pick<Restaurant, "receipts" | "endings"> {
    return { receipts: this.receipts, endings: this.endings };
  }
  async *_charge({ id, duration, isDeclined }: Order): AsyncGenerator<void> {
    const { db, attempt } = here();
    yield sleep(duration);
    await here().repeatable(() => db.providers.get("bank").call.charge(id, attempt));
    if (isDeclined) throw new Error("declined");
    this.receipts.push(id);
  }
  async _onCharged({ id, isBroken }: Order): Promise<void> {
    const { ended, send, db } = here();
    if (id % 3 === 0) await sleep(5);
    this.endings.push({ id, outcome: ended!.outcome });
    if (ended!.outcome === "cancelled") send(db.providers, "bank").refund(id);
    if (isBroken && !this.isMended) throw new Error("broken");
  }
}

/** A deposit is held while its work runs. The table is offered until a timer withdraws it. */
class Table {
  held = 0;
  isOffered = false;

  hold(id: number, offeredFor: number): number {
    const { db, send, start, timers, now } = here();
    [this.held, this.isOffered] = [id + 1, true];
    send(db.providers, "bank").deposit(id, this.held);
    start("_wait", id);
    timers.set("_withdraw", { at: now + offeredFor });
    return now + offeredFor;
  }
  accept(): boolean {
    return this.isOffered;
  }
  leave(): void {
    here().erase();
  }
  async *_wait(id: number): AsyncGenerator<void> {
    yield sleep(id % 2 === 0 ? MAX_DURATION_MS : 2 * MAX_DURATION_MS);
  }
  _withdraw(): void {
    this.isOffered = false;
  }
  _onWaited(id: number): void {
    here().send(here().db.providers, "bank").deposit(id, -this.held);
  }
}

/** What the customer of an order knows. */
interface Known extends Order {
  /** Its ending may fail, or wait for a release. */
  readonly mayWait: boolean;
  /** What `cancel` has returned, if it was called. */
  readonly wasStopped: boolean | null;
}

type Books = ReturnType<Restaurant["read"]> & ReturnType<Provider["read"]>;

/** The model: what the books say of an order in the end. */
function check(order: Known, books: Books, mayBeInterrupted: boolean): void {
  const { id, isDeclined, wasStopped } = order;
  const attempts = books.charges.filter((each) => each.id === id).map(({ attempt }) => attempt);
  const outcome = wasStopped ? "cancelled" : isDeclined ? "threw" : "returned";
  const receipts = books.receipts.filter((each) => each === id).length;
  const about = JSON.stringify(order);
  expect(
    books.endings.filter((each) => each.id === id),
    `the endings of ${about}`,
  ).toEqual([{ id, outcome }]);
  expect(
    books.refunds.filter((each) => each === id),
    `the refunds of ${about}`,
  ).toHaveLength(wasStopped === null ? 0 : 1);
  expect(wasStopped ? [0, 1] : [isDeclined ? 0 : 1], `the receipts of ${about}`).toContain(receipts);
  expect(attempts, `the charges of ${about}`).toEqual(
    mayBeInterrupted ? [...new Set(attempts)] : attempts.length > 0 ? [1] : [],
  );
  expect(wasStopped || attempts.length > 0, `whether ${about} was charged`).toBe(true);
}

const FAULTS = ["drain", "kill", "rollback", "short drain"] as const;
const MAX_DURATION_MS = 3_000;
/** What a client knows of the cluster's time is late by up to a round trip. */
const CLOCK_ERROR_MS = 50;
const TABLES = 12;
const DRAIN_TIMEOUT_MS = 20_000;

/** Each eight seeds have every fault, on one server and on several. */
const CASES = seeds(extent({ gate: 8, soak: 160 })).map((seed) => ({
  seed,
  fault: FAULTS[(seed - 1) % 4]!,
  count: (seed - 1) % 8 < 4 ? 1 : 2 + (seed % 2),
}));

test.each(CASES)("seed $seed: $fault, with $count up", ({ seed, fault, count }) => {
  const keyspacesOf = (release: string) => ({
    providers: served(Provider, { shards: 1 }),
    tables: served(Table, { shards: 1, endings: { _wait: "_onWaited" } }),
    restaurants: served(Restaurant, {
      shards: 1,
      release,
      endings: { _charge: "_onCharged" },
    }),
  });
  return simulate({ keyspaces: keyspacesOf("1"), nodes: 1, seed, faults: [] }, async ({ db, spawn }) => {
    const { call } = db.restaurants.get("corner");
    const read = async (): Promise<Books> => ({
      ...(await call.read()),
      ...(await db.providers.get("bank").call.read()),
    });
    const up: SimulatedProcess<ObjectServer[]>[] = [];
    let started = 0;

    async function start(release: string): Promise<void> {
      const terms = { onError: () => undefined };
      const keyspaces = keyspacesOf(release);
      up.push(
        spawn(
          `server ${++started}`,
          (own) =>
            Promise.all([own.restaurants.serve(terms), own.tables.serve(terms), own.providers.serve(terms)]),
          { keyspaces },
        ),
      );
      await up.at(-1)!.ready();
    }
    /** Replaces each process in turn. Without a timeout, it is killed. */
    async function replaceAll(release: string, timeout?: number): Promise<void> {
      for (const old of up.splice(0)) {
        const began = Date.now();
        if (timeout !== undefined) await Promise.all(old.value!.map((server) => server.drain({ timeout })));
        expect(Date.now() - began, "the length of a drain").toBeLessThan(DRAIN_TIMEOUT_MS / 2);
        old.kill();
        await sleep(below(1000));
        await start(release);
      }
    }
    let mayBeRolledBack = fault === "rollback";
    async function strike(): Promise<void> {
      await sleep(500 + below(2000));
      await replaceAll(
        "1",
        { drain: DRAIN_TIMEOUT_MS, kill: undefined, rollback: below(1000), "short drain": below(1000) }[
          fault
        ],
      );
      mayBeRolledBack = false;
    }
    async function customer(id: number): Promise<Known> {
      const order = {
        id,
        duration: below(MAX_DURATION_MS),
        isDeclined: below(8) === 0,
        isBroken: below(12) === 0,
      };
      await sleep(below(id % 4 === 0 ? 6000 : 500));
      const mayWait = order.isBroken || mayBeRolledBack;
      const work = await call.pay(order);
      if (below(2) === 0) return { ...order, mayWait, wasStopped: null };
      // Most cancellations queue up just as the work ends.
      await sleep(below(4) === 0 ? below(MAX_DURATION_MS) : order.duration + below(30));
      const [, , wasStopped] = await Promise.all([
        expect(call.dawdle({ ...order, id: -1 })).rejects.toThrow("taken back"),
        call.dawdle(null),
        call.cancel(id, work),
      ]);
      return { ...order, mayWait, wasStopped };
    }
    /** Asks for a table around its deadline, and then erases it. */
    async function guest(id: number): Promise<void> {
      const table = db.tables.get(`${id}`).call;
      await sleep(below(2000));
      const deadline = await table.hold(id, below(2000));
      await sleep(below(2500));
      const lateBy = Date.now() - deadline;
      const isAccepted = await table.accept();
      const allowed = Math.abs(lateBy) > CLOCK_ERROR_MS ? [lateBy < 0] : [true, false];
      expect(allowed, `an offer after ${lateBy} ms`).toContain(isAccepted);
      await sleep(below(2000));
      await (id % 4 < 2 ? table.leave() : db.tables.delete(`${id}`));
    }
    /** Gives the orders half a minute to agree with the model. */
    async function settle(orders: readonly Known[]): Promise<void> {
      for (const deadline = Date.now() + 30_000; ; await sleep(1000)) {
        const books = await read();
        expect([...books.charges, ...books.endings].filter(({ id }) => id < 0)).toEqual([]);
        try {
          for (let id = 0; id < TABLES; id++)
            expect(books.deposits.filter((each) => each.id === id).map(({ amount }) => amount)).toEqual([
              id + 1,
              -id - 1,
            ]);
          return orders.forEach((order) => check(order, books, fault !== "drain"));
        } catch (error) {
          if (Date.now() > deadline) throw error;
        }
      }
    }

    while (up.length < count) await start("1");
    if (fault === "rollback") await replaceAll("2", 0);
    // One of an object's hundred places is left to the work that is taken back.
    const customers = Array.from({ length: seed % 2 === 1 ? 99 : 10 + below(90) }, (_, id) => customer(id));
    const [orders] = await Promise.all([
      Promise.all(customers),
      strike(),
      ...Array.from({ length: TABLES }, (_, id) => guest(id)),
    ]);
    await settle(orders.filter(({ mayWait }) => !mayWait));
    await call.mend();
    if (fault === "rollback") await replaceAll("2", 0);
    await settle(orders);
    // Nothing more may arrive.
    await sleep(MAX_DURATION_MS);
    await settle(orders);
  });
});
