/**
 * Object servers of 1.4.0 beside today's, in the simulator: deploys and rollbacks by drains and kills, under drawn faults.
 * Both builds keep the promises of 1.4.0. Today's also keeps the stronger ones, whichever build has stored the object.
 */
import { expect, onTestFinished, test, vi } from "vitest";
import type { Database } from "../../../src/client/connect.ts";
import { LeaseBucket } from "../../../src/client/directory/bucket.ts";
import type { ObjectServer, ServedKeyspace } from "../../../src/entries/client.ts";
import { simulate, type SimulatedProcess, type Simulation } from "../../../src/entries/testing.ts";
import { below, ON_PURPOSE, pick, sleep } from "../../../src/sim/workloads/objects/journal.ts";
import { WITHOUT_ENTRIES } from "../../../src/sim/workloads/objects/limits.ts";
import { hasRelease, RELEASE_IN_HISTORY, RELEASES } from "../../cluster/released.testkit.ts";
import { extent, seeds } from "../../extent.ts";
import { missing } from "../../requirements.ts";
import { type Build, released, simulatedClientOf, TODAY } from "./builds.testkit.ts";

const SHOPS = ["a", "b", "c"];
/** A passing failure of an ending, a message or a call lasts up to this long. */
const FAILS_MS = 1_500;
/** A call's stamp is late by up to a round trip, which faults slow down. */
const STAMP_ERROR_MS = 700;
const SETTLES_MS = 60_000;

/** What the test sees of the methods as they run, also of runs that never commit. */
class Seen {
  readonly problems: string[] = [];
  hasOldServers = false;
  /** The messages that were refused while a server of 1.4.0 was up. Only these may be overtaken. */
  readonly overtakable = new Set<number>();
  /** Those whose last run was refused. A sender of 1.4.0 that takes over may still get that refusal. */
  readonly refused = new Set<number>();
  /** The offers whose timer has begun. */
  readonly expired = new Set<string>();
  /** Each run of a payment by 1.4.0, which repeats its write and keeps its error. */
  readonly oldPayments: number[] = [];
}

function failUntil(time: number): void {
  if (Date.now() < time) throw new Error(ON_PURPOSE);
}

function keyspacesOf(build: Build, seen: Seen) {
  const isToday = build === TODAY;
  const here = () =>
    build.servedContext<{
      books: ServedKeyspace<Book>;
      debits: { increment(key: string): Promise<number> };
    }>();

  class Book {
    lines: number[] = [];

    note(id: number, from: number): void {
      if (Date.now() < from && seen.hasOldServers) seen.overtakable.add(id);
      seen.refused.add(id);
      failUntil(from);
      seen.refused.delete(id);
      this.lines.push(id);
    }
    read(): number[] {
      return this.lines;
    }
  }

  class Shop {
    orders: number[] = [];
    cancelled: number[] = [];
    rung: number[] = [];
    cooked: number[] = [];
    endings = new Map<number, string[]>();
    /** How the last attempt at each delivery has gone. */
    deliveries = new Map<number, "begun" | "done" | "kept" | "dropped">();
    lastWork = "";
    endingsFailUntil = 0;

    order(id: number): void {
      const { db, name, now, send, start, timers } = here();
      const replaced = id % 2 === 0 ? this._cancelLast() : null;
      this.lastWork = start("_cook", id, replaced);
      start("_deliver", id);
      timers.set(`${id}`, { at: now - 500 + below(3_000), method: "_ring", args: [id] });
      send(db.books, name).note(id, id % 5 === 0 ? Date.now() + below(FAILS_MS) : 0);
      this.orders.push(id);
    }
    _cancelLast(): number | null {
      const last = this.orders.at(-1);
      if (last === undefined) return null;
      if (!here().cancel(this.lastWork)) {
        if (isToday && !this.endings.has(last)) seen.problems.push(`cancel has missed the work ${last}`);
        return null;
      }
      this.cancelled.push(last);
      if (below(2) === 0) this.endingsFailUntil = Date.now() + below(FAILS_MS);
      return last;
    }
    async *_cook(id: number, replaced: number | null): AsyncGenerator<void> {
      if (replaced !== null && !this.endings.has(replaced))
        seen.problems.push(`the work ${id} has begun before the ending of ${replaced}`);
      yield await sleep(below(1_000));
      this.cooked.push(id);
    }
    async _onCooked(id: number): Promise<void> {
      if (id % 3 === 0) await sleep(below(50));
      failUntil(this.endingsFailUntil);
      this.endings.set(id, [...(this.endings.get(id) ?? []), here().ended!.outcome]);
    }
    /** It has no ending. */
    async *_deliver(id: number): AsyncGenerator<void> {
      const before = this.deliveries.get(id) ?? "begun";
      if (before !== "begun" && (isToday || before !== "kept"))
        seen.problems.push(`the delivery ${id} was ${before}, and has begun again`);
      this.deliveries.set(id, "begun");
      yield await sleep(below(1_000));
      const fails = below(3) === 0;
      this.deliveries.set(id, !fails ? "done" : isToday ? "kept" : "dropped");
      if (fails) throw new Error(`${ON_PURPOSE} ${id}`);
    }
    _ring(id: number): void {
      this.rung.push(id);
    }
    resend(): void {
      for (const message of here().refused) message.resend();
    }
    read() {
      const { orders, cancelled, rung, cooked, endings, deliveries } = this;
      const { background, refused, undelivered, timers } = here();
      const overtaken = refused.map(({ args }) => args[0] as number);
      const failed = background.flatMap(({ error }) => error ?? []);
      const open = background.length - failed.length + undelivered - refused.length + timers.list().length;
      return { orders, cancelled, rung, cooked, endings, deliveries, overtaken, failed, open };
    }
  }

  class Offer {
    make(after: number): void {
      here().timers.set("_expire", { after });
    }
    _expire(): void {
      seen.expired.add(here().name);
    }
    accept(lateBy: number): void {
      if (isToday && lateBy > STAMP_ERROR_MS && !seen.expired.has(here().name))
        seen.problems.push(`a call has passed a timer that was due ${lateBy} ms before it`);
    }
    async pay(id: number, from: number): Promise<number> {
      if (!isToday) seen.oldPayments.push(id);
      await here().db.debits.increment(`${id}`);
      await sleep(below(500));
      failUntil(from);
      return id;
    }
  }

  return {
    shops: build.served(Shop, { shards: 1, endings: { _cook: "_onCooked" } }),
    books: build.served(Book, { shards: 1 }),
    offers: build.served(Offer, { shards: 1 }),
    debits: build.counter({ shards: 1 }),
  };
}

type Keyspaces = ReturnType<typeof keyspacesOf>;
type Db = Database<Keyspaces>;
type Spawn = Simulation<Record<never, never>>["spawn"];
type Options = { readonly keyspaces: Keyspaces };

/** Two processes, which each serve all classes. */
class Servers {
  readonly #spawn: Spawn;
  readonly #seen: Seen;
  readonly #up: SimulatedProcess<ObjectServer[]>[] = [];
  #started = 0;

  constructor(spawn: Spawn, seen: Seen) {
    this.#spawn = spawn;
    this.#seen = seen;
  }

  /** One at a time, each beside its successor. With an `outage`, all are killed first, so that stored work comes due. */
  async replace(options: Options, outage: boolean): Promise<void> {
    const former = this.#up.splice(0);
    if (outage) {
      for (const process of former.splice(0)) process.kill();
      await sleep(2_000);
    }
    while (this.#up.length < 2) {
      await this.#start(options);
      await sleep(below(1_500));
      const process = former.shift();
      if (below(2) === 0) await this.#drain(process?.value ?? []);
      process?.kill();
    }
  }

  async #start(options: Options): Promise<void> {
    const terms = { idle: 300 + below(2_000), onError: (error: unknown) => this.#onError(error) };
    // Servers of 1.4.0 ignore it.
    const busy = this.#started % 4 === 3 ? terms : { ...terms, ...WITHOUT_ENTRIES };
    const serve = (db: Db) => Promise.all([db.shops, db.books, db.offers].map((each) => each.serve(busy)));
    this.#up.push(this.#spawn(`server ${++this.#started}`, serve, options));
    await this.#up.at(-1)!.ready();
  }

  /** A fault may kill the process meanwhile, whose drains then never end. */
  async #drain(servers: readonly ObjectServer[]): Promise<void> {
    const drains = servers.map((server) =>
      server.drain({ timeout: below(1_500) }).catch((error: unknown) => this.#onError(error)),
    );
    await Promise.race([Promise.all(drains), sleep(3_000)]);
  }

  /** Faults cause errors of Kvorum. They are told by name, since each build has its own classes. */
  #onError(thrown: unknown): void {
    const error = thrown as Error;
    const { name, message, stack } = error.name === "ObjectError" ? (error.cause as Error) : error;
    if (name !== "KvorumError" && !message.startsWith(ON_PURPOSE)) this.#seen.problems.push(stack!);
  }
}

async function acceptLate(db: Db, id: number): Promise<void> {
  const { call } = db.offers.get(`offer ${id}`);
  const after = below(1_500);
  await call.make(after);
  const delay = below(3_500);
  await sleep(delay);
  await call.accept(delay - after);
}

/** Repeats a call under its key once its error has passed. Returns the check for when only today's servers are left. */
async function pay(db: Db, id: number, seen: Seen): Promise<() => Promise<void>> {
  const { call } = db.offers.get(`payment ${id}`, { idempotencyKey: "once" });
  const from = Date.now() + below(FAILS_MS);
  const attempt = (): Promise<number | string> => call.pay(id, from).catch(({ message }: Error) => message);
  const answers = [await attempt()];
  await sleep(FAILS_MS + below(1_000));
  answers.push(await attempt());
  return async () => {
    answers.push(await attempt());
    const oldRuns = seen.oldPayments.filter((each) => each === id).length;
    const allowed = oldRuns > 0 ? /^(E*R+|E+)$/ : /^E*R+$/;
    const letters = answers.map((answer) => (answer === id ? "R" : answer === ON_PURPOSE ? "E" : answer));
    expect(letters.join(""), `the errors and results of the payment ${id}`).toMatch(allowed);
    const debits = await db.debits.get(`${id}`);
    expect(debits >= 1 && debits <= 1 + oldRuns, `${debits} debits of the payment ${id}`).toBe(true);
  };
}

const sorted = (ids: readonly number[]): number[] => ids.toSorted((a, b) => a - b);

async function checkShop(db: Db, name: string, ordered: readonly number[], seen: Seen): Promise<void> {
  const [shop, book] = [db.shops.get(name).call, db.books.get(name).call];
  const settled = async () => {
    for (const deadline = Date.now() + SETTLES_MS; ; await sleep(1_000)) {
      const state = await shop.read();
      if (state.open === 0 && state.overtaken.every((id) => seen.overtakable.has(id))) return state;
      if (Date.now() > deadline) throw new Error(`${name} has not settled: ${JSON.stringify(state)}`);
    }
  };
  const { orders, cancelled, rung, cooked, endings, deliveries, overtaken, failed } = await settled();
  expect(sorted(orders), "the orders").toEqual(ordered);
  expect(sorted(rung), "the timers").toEqual(ordered);
  expect(endings, "the endings").toEqual(
    new Map(ordered.map((id) => [id, [cancelled.includes(id) ? "cancelled" : "returned"]])),
  );
  expect(sorted(cooked), "the work").toEqual(
    ordered.filter((id) => cooked.includes(id) || !cancelled.includes(id)),
  );
  expect(
    ordered.filter((id) => (deliveries.get(id) ?? "begun") === "begun"),
    "the lost deliveries",
  ).toEqual([]);
  const kept = ordered.filter((id) => deliveries.get(id) === "kept").map((id) => `${ON_PURPOSE} ${id}`);
  expect(failed.toSorted(), "the failed work").toEqual(kept.toSorted());
  expect(await book.read(), "the messages").toEqual(orders.filter((id) => !overtaken.includes(id)));
  await shop.resend();
  await settled();
  expect(sorted(await book.read()), "the messages, with those that were overtaken").toEqual(ordered);
}

test.skipIf(missing(RELEASE_IN_HISTORY, !hasRelease())).each(seeds(extent({ gate: 3, soak: 100 })))(
  "seed %i: deploys and rollbacks lose and repeat nothing, and today's servers keep their rules",
  async (seed) => {
    const [build, client] = await Promise.all([
      released(RELEASES["1.4.0"]),
      simulatedClientOf(RELEASES["1.4.0"]),
    ]);
    await simulate({ nodes: 1, seed }, async ({ connect, spawn, always, heal }) => {
      const seen = new Seen();
      const { add } = LeaseBucket.prototype;
      let takenBesideOld = 0;
      const spy = vi.spyOn(LeaseBucket.prototype, "add").mockImplementation(function (
        this: LeaseBucket,
        ...args
      ) {
        if (seen.hasOldServers) takenBesideOld++;
        add.apply(this, args);
      });
      onTestFinished(() => spy.mockRestore());
      const today: Options = { keyspaces: keyspacesOf(TODAY, seen) };
      const old: Options = { keyspaces: keyspacesOf(build, seen), ...client };
      const db = await connect(today);
      always("no method or server has found a problem", () => {
        if (seen.problems.length > 0) throw new Error(seen.problems[0]);
      });
      const clients = [db, await connect(old)];
      const servers = new Servers(spawn, seen);
      const ordered = new Map(SHOPS.map((name) => [name, [] as number[]]));
      const payments: ReturnType<typeof pay>[] = [];
      const deploys = { areDone: false };

      async function deploy(): Promise<void> {
        for (const [at, options] of [old, today, old, today].entries()) {
          seen.hasOldServers = true;
          for (const id of seen.refused) seen.overtakable.add(id);
          await servers.replace(options, at > 0 && (seed + at) % 3 === 0);
          seen.hasOldServers = options === old;
          await sleep(2_000);
        }
        await sleep(2_000);
        deploys.areDone = true;
        await heal();
      }
      async function order(id: number): Promise<void> {
        const name = pick(SHOPS);
        ordered.get(name)!.push(id);
        await pick(clients).shops.get(name).call.order(id);
      }
      async function call(): Promise<void> {
        const calls: Promise<void>[] = [];
        for (let id = 1; !deploys.areDone; id++, await sleep(below(400))) {
          calls.push(order(id));
          if (id % 3 > 0) calls.push(acceptLate(pick(clients), id));
          else payments.push(pay(pick(clients), id, seen));
        }
        await Promise.all(calls);
      }

      await Promise.all([deploy(), call()]);
      expect(seen.oldPayments, "the payments that 1.4.0 has run").not.toEqual([]);
      expect(takenBesideOld, "the objects without an entry beside a server of 1.4.0").toBeGreaterThan(0);
      await Promise.all(payments.map(async (check) => (await check)()));
      for (const [name, ids] of ordered) await checkShop(db, name, ids, seen);
    });
  },
);

test.skipIf(missing(RELEASE_IN_HISTORY, !hasRelease()))(
  "a timer that 1.4.0 has begun gets the same random numbers from today's server",
  async () => {
    const [build, client] = await Promise.all([
      released(RELEASES["1.4.0"]),
      simulatedClientOf(RELEASES["1.4.0"]),
    ]);
    const drawn: string[] = [];
    const lotteriesOf = (own: Build) => ({
      lotteries: own.served(
        class {
          plan(): void {
            own.servedContext().timers.set("_draw", { after: 0 });
          }
          async _draw(): Promise<void> {
            const { now, random } = own.servedContext();
            drawn.push(`${now} ${random()}`);
            await sleep(5_000);
          }
        },
        { shards: 1 },
      ),
    });
    const keyspaces = lotteriesOf(TODAY);
    await simulate({ nodes: 1, seed: 1, faults: [], keyspaces }, async ({ db, spawn, until }) => {
      const old = spawn("old", (own) => own.lotteries.serve(), { keyspaces: lotteriesOf(build), ...client });
      await old.ready();
      await db.lotteries.get("a").call.plan();
      await sleep(1_000);
      old.kill();
      spawn("new", (own) => own.lotteries.serve());
      await until("the timer has run again", () => drawn.length === 2);
      expect(drawn[1]).toBe(drawn[0]);
    });
  },
);
