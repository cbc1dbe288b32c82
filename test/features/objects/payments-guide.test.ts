/** The code of docs/guides/payments.md, under faults, deploys and restores, with a provider that fails. */
import { readFileSync } from "node:fs";
import { context, type Database, PublicError, queue, served, servedContext, table } from "kvorum-client";
import { gateway } from "kvorum-client/gateway";
import { simulate } from "kvorum/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { extent } from "../../extent.ts";
import { simulateOperations } from "./operations.testkit.ts";
import { simulateTakeovers, TURNS } from "./takeovers.testkit.ts";

test("every code block of the guide is in this file", () => {
  const read = (path: string): string => readFileSync(new URL(path, import.meta.url), "utf8");
  const blocks = [...read("../../../docs/guides/payments.md").matchAll(/^```ts\n([^]*?)^```/gm)];
  expect(blocks).toHaveLength(7);
  for (const [, block] of blocks) expect(read(import.meta.url)).toContain(block);
});

type Booking = {
  seat: string;
  buyer: string;
  status: "held" | "paid" | "expired" | "refunding" | "refunded";
  url?: string;
};
type Order = { show: string; booking: string };

class Show {
  taken = new Set<string>();
  bookings = table<Booking>({ by: ["buyer"] });

  book(seat: string) {
    const { db, name, timers, writes } = servedContext<Db>();
    if (this.taken.has(seat)) throw new PublicError("This seat is taken.");
    this.taken.add(seat);
    const id = `${context().now}-${context().random().toString(36).slice(2)}`;
    this.bookings.set(id, { seat, buyer: context().caller!.id, status: "held" });
    timers.set(`hold ${id}`, { after: 10 * 60_000, method: "_expire", args: [id] });
    writes(db).payments.enqueue({ action: "checkout", show: name, booking: id });
    return id;
  }

  async setCheckout(id: string, url: string) {
    const booking = await this.bookings.get(id);
    if (booking) booking.url = url;
  }

  async markPaid(id: string) {
    const { db, name, timers, writes } = servedContext<Db>();
    const booking = await this.bookings.get(id);
    if (booking?.status === "paid" || booking?.status === "refunded") return;
    if (booking?.status === "held" || (booking?.status === "expired" && !this.taken.has(booking.seat))) {
      booking.status = "paid";
      this.taken.add(booking.seat);
      timers.cancel(`hold ${id}`);
    } else {
      if (booking) booking.status = "refunding";
      writes(db).payments.enqueue({ action: "refund", show: name, booking: id });
    }
  }

  async markRefunded(id: string) {
    const booking = await this.bookings.get(id);
    if (!booking) return;
    if (booking.status === "held" || booking.status === "paid") this.taken.delete(booking.seat);
    booking.status = "refunded";
    servedContext().timers.cancel(`hold ${id}`);
  }

  async _expire(id: string) {
    const booking = (await this.bookings.get(id))!;
    booking.status = "expired";
    this.taken.delete(booking.seat);
  }

  mine(visitor: { id: string }) {
    return this.bookings.by("buyer", visitor.id).last(20);
  }
}

const keyspaces = {
  shows: served(Show, {
    batchWrites: true,
    schemas: { book: z.tuple([z.string().regex(/^[A-Z]\d\d?$/)]) },
  }),
  payments: queue<Order & { action: "checkout" | "refund" }>(),
};
type Db = Database<typeof keyspaces>;

type Payment = Order & { status: "paid" | "refunded" };

interface Provider {
  /** Returns the address of a page on which the buyer can pay once. */
  checkout(order: Order, idempotencyKey: string): Promise<string>;
  /** Refunds the whole payment. Succeeds too if it is already refunded. */
  refund(order: Order, idempotencyKey: string): Promise<void>;
  /** Returns the payment that a webhook reports, or null if the signature is wrong. */
  verify(body: string, signature: string): Payment | null;
  /** Lists the payments that were made or refunded since then, with their present status. */
  payments(since: Date): AsyncIterable<Payment>;
}

async function runPayments(db: Db, provider: Provider, signal: AbortSignal) {
  for await (const job of db.payments.consume({ concurrency: 20, signal }))
    await job.run(async ({ action, ...order }) => {
      const { call } = db.shows.get(order.show);
      const key = `${action}-${order.booking}`;
      if (action === "checkout") return call.setCheckout(order.booking, await provider.checkout(order, key));
      await provider.refund(order, key);
      await call.markRefunded(order.booking);
    });
}

function record(db: Db, { show, booking, status }: Payment) {
  const { call } = db.shows.get(show);
  return status === "paid" ? call.markPaid(booking) : call.markRefunded(booking);
}

async function onWebhook(db: Db, provider: Provider, body: string, signature: string) {
  const payment = provider.verify(body, signature);
  if (payment === null) return 400;
  await record(db, payment);
  return 200;
}

async function reconcile(db: Db, provider: Provider, since: Date, prefix: string) {
  for await (const payment of provider.payments(since))
    if (payment.show.startsWith(prefix)) await record(db, payment);
}

const sectionOf = (show: string, seat: string) => `${show}/${seat[0]}`;

class Section extends Show {
  override book(seat: string) {
    if (!servedContext().name.endsWith(sectionOf("", seat))) throw new PublicError("Wrong section.");
    return super.book(seat);
  }
}

/** Carries out each request once for its key, but loses the first answer. */
class FlakyProvider implements Provider {
  readonly done = new Map<string, string>();
  readonly paid = new Map<string, Payment>();

  get refunds(): string[] {
    return [...this.done.values()].flatMap((what) => /^refund (.*)/.exec(what)?.[1] ?? []).sort();
  }
  async #request(key: string, what: string): Promise<void> {
    const isFirst = !this.done.has(key);
    this.done.set(key, what);
    await new Promise((resolve) => setTimeout(resolve, 200));
    if (isFirst) throw new Error("fetch failed");
  }
  async checkout({ booking }: Order, key: string): Promise<string> {
    await this.#request(key, `checkout ${booking}`);
    return `/pay/${booking}`;
  }
  async refund(order: Order, key: string): Promise<void> {
    this.report(order.booking, "refunded");
    await this.#request(key, `refund ${order.booking}`);
  }
  verify(body: string, signature: string): Payment | null {
    return signature === "right" ? (JSON.parse(body) as Payment) : null;
  }
  async *payments(): AsyncIterable<Payment> {
    yield* this.paid.values();
  }
  /** Changes a payment, and returns the body of its webhook. */
  report(booking: string, status: Payment["status"]): string {
    this.paid.set(booking, { show: SHOW, booking, status });
    return JSON.stringify(this.paid.get(booking));
  }
}

const SHOW = "acme/gala";
const seeds = extent({ gate: 1, soak: 10 });

/** The worker logs each failed attempt. */
function muteErrors(): void {
  const logged = vi.spyOn(console, "error").mockReturnValue();
  onTestFinished(() => logged.mockRestore());
}

const gatewayOf = (db: Db) =>
  gateway(db, {
    authenticate: ({ token }) => ({ id: token }),
    onError: () => {},
    objects: { shows: { expose: ["book"], views: { mine: true }, allow: () => true } },
  });

test("a payment buys its seat once, and a late one is refunded once if its seat is gone", () => {
  muteErrors();
  return simulate({ keyspaces, seeds }, async ({ db, spawn, run, visit, until, fastForward, heal }) => {
    const provider = new FlakyProvider();
    spawn("worker", (own) => runPayments(own, provider, new AbortController().signal));
    const server = spawn("server", async (own) => {
      await own.shows.serve({ onError: () => {} });
      return gatewayOf(own);
    });
    const pay = (id: string, body = provider.report(id, "paid")) =>
      Promise.all(
        [1, 2].map((copy) => run(`webhook ${id} ${copy}`, (own) => onWebhook(own, provider, body, "right"))),
      );
    const show = visit("ada", server, { token: "ada" }).page.shows.get(SHOW, "mine");
    show.subscribe(() => {});
    const shows = (statuses: string) =>
      until(statuses, () => show.view?.map(({ value }) => value.url && value.status).join() === statuses);

    const [early, late] = [await show.call.book("A1"), await show.call.book("A2")];
    await shows("held,held");
    expect(await onWebhook(db, provider, "{}", "wrong")).toBe(400);
    expect(await pay(early)).toEqual([200, 200]);
    await fastForward(10 * 60_000);
    await shows("paid,expired");
    await show.call.book("A2");
    await pay(late);
    await heal();
    await shows("paid,refunded,held");

    expect([provider.done.size, provider.refunds]).toEqual([4, [late]]);
    for (const seat of ["A1", "A2"]) await expect(show.call.book(seat)).rejects.toThrow("taken");
  });
});

class NextShow extends Show {
  override bookings = table<Booking>({ by: ["buyer"], migrations: { 2: (old) => ({ ...old, note: "" }) } });
}
const options = { batchWrites: true, schemas: { book: z.tuple([z.string()]) } } as const;
const next = { ...keyspaces, shows: served(NextShow, { ...options, version: 2, migrations: { 2: null } }) };

test.each([
  ["one tenant", { match: ["*:acme/*"] }],
  ["the objects and the queue", { keyspace: ["shows", "payments"] }],
])("after a deploy and a restore of %s, each payment has its seat or one refund", (_, selection) => {
  muteErrors();
  return simulateOperations({ keyspaces, seeds }, async (simulation) => {
    const { db, until, fastForward, backUp, deploy } = simulation;
    const provider = new FlakyProvider();
    const start = async (own: Db, signal: AbortSignal) => [
      await own.shows.serve({ onError: () => {} }),
      runPayments(own, provider, signal),
    ];
    await deploy(keyspaces, start);
    const app = gatewayOf(db);
    const book = (seat: string) => app.as({ id: "ada" }).shows.get(SHOW).call.book(seat);
    const send = (body: string) => onWebhook(db, provider, body, "right");
    const pay = (id: string) => send(provider.report(id, "paid"));
    const statuses = async () => {
      const rows = await db.shows.get(SHOW).call.mine({ id: "ada" });
      return Object.fromEntries(rows.map(({ key, value }) => [key, value.status]));
    };
    const expired = (id: string) =>
      until("the hold expires", async () => (await statuses())[id] === "expired");
    const jobsDone = () =>
      until("all jobs are done", async () => {
        const { totals } = await db.payments.stats();
        return totals.added === totals.completed;
      });

    const [returned, paid, outrun] = [await book("A1"), await book("A2"), await book("A3")];
    const [late, stuck] = [await book("A4"), await book("A5")];
    await pay(returned);
    const restore = await backUp();

    // The restore undoes all this. Old and new servers run side by side meanwhile.
    const deploying = deploy(next, start);
    const [undone, unpaid] = [await book("B1"), await book("B2")];
    for (const id of [paid, outrun, undone]) await pay(id);
    await send(provider.report(returned, "refunded"));
    await deploying;
    await jobsDone();
    await fastForward(10 * 60_000);
    await Promise.all([expired(late), expired(stuck)]);
    await Promise.all([book("A4"), book("A5")]);
    const repeatedWebhook = provider.report(late, "paid");
    await send(repeatedWebhook);
    await jobsDone();
    await db.payments.pause();
    await pay(stuck);
    await book("B3");
    await restore(selection);

    await expired(outrun);
    const newcomers = [await book("A3"), await book("B1"), await book("B2")];
    await pay(unpaid);
    await send(repeatedWebhook);
    for (let round = 0; round < 2; round++) await reconcile(db, provider, new Date(0), "acme/");
    await db.payments.resume();
    await jobsDone();

    // A refund that still waits in the queue is made. If it was rolled back, the buyer gets the free seat.
    const keepsJobs = "match" in selection;
    expect(await statuses()).toEqual({
      [returned]: "refunded",
      [paid]: "paid",
      [outrun]: "refunded",
      [late]: "refunded",
      [stuck]: keepsJobs ? "refunded" : "paid",
      ...Object.fromEntries(newcomers.map((id) => [id, "held"])),
    });
    expect(provider.refunds).toEqual([outrun, late, undone, unpaid, ...(keepsJobs ? [stuck] : [])].sort());
    for (const seat of ["A2", "A3"]) await expect(book(seat)).rejects.toThrow("taken");
    for (const seat of ["A1", "A4"]) await book(seat);
  });
});

test("each section of a hall sells only its own seats, and its jobs name it", () => {
  const divided = { ...keyspaces, shows: served(Section, options) };
  return simulate({ keyspaces: divided, nodes: 1, seed: 1, faults: [] }, async ({ db, spawn, visit }) => {
    const server = spawn("server", async (own) => {
      await own.shows.serve();
      return gateway(own, {
        authenticate: ({ token }) => ({ id: token }),
        objects: { shows: { expose: ["book"], views: { mine: true }, allow: () => true } },
      });
    });
    const { page } = visit("ada", server, { token: "ada" });
    for (const seat of ["A1", "B1"]) await page.shows.get(sectionOf("gala", seat), "mine").call.book(seat);
    await expect(page.shows.get("gala/B", "mine").call.book("A1")).rejects.toThrow("Wrong section");
    const { jobs } = await db.payments.list("waiting");
    expect(jobs.map(({ data }) => data?.show).sort()).toEqual(["gala/A", "gala/B"]);
  });
});

test.each(Object.entries({ Show, Section }))(
  "two buyers race for each seat of a %s, which is then sold once or released",
  (_, Class) => {
    muteErrors();
    return simulateTakeovers({ ...keyspaces, shows: served(Class, options) }, async (simulation) => {
      const { db, spawn, inTakeovers, until, fastForward } = simulation;
      const [provider, app, show] = [new FlakyProvider(), gatewayOf(db), "gala/A"];
      spawn("worker", (own) => runPayments(own, provider, new AbortController().signal));
      await inTakeovers(async (own, id, turn) => {
        const booking = await app
          .as({ id })
          .shows.get(show)
          .call.book(`A${turn}`)
          .catch((error: Error) => {
            if (error.message !== "This seat is taken.") throw error;
          });
        if (booking && turn % 2)
          await Promise.all([1, 2].map(() => record(own, { show, booking, status: "paid" })));
      });
      const bookings = async () =>
        (await Promise.all(["ada", "bob"].map((id) => db.shows.get(show).call.mine({ id })))).flat();
      await until("each booking has its link", async () =>
        (await bookings()).every(({ value }) => value.url),
      );
      await fastForward(11 * 60_000);
      expect((await bookings()).map(({ value }) => `${value.seat} ${value.status}`).sort()).toEqual(
        Array.from({ length: TURNS }, (_, turn) => `A${turn} ${turn % 2 ? "paid" : "expired"}`),
      );
      expect([provider.done.size, provider.refunds]).toEqual([TURNS, []]);
    });
  },
);

class Wallet {
  balance = 0;
  holds = new Map<string, number>();
  settled = table<number>();

  reserve(id: string, cents: number, until: number) {
    this.release(id);
    const held = [...this.holds.values()].reduce((sum, each) => sum + each, 0);
    if (cents > this.balance - held) throw new PublicError("Not enough money.");
    this.hold(id, cents, until);
  }

  hold(id: string, cents: number, until: number) {
    this.holds.set(id, cents);
    servedContext().timers.set(id, { at: until, method: "release", args: [id] });
  }

  async settle(id: string, cents: number) {
    this.release(id);
    this.balance -= cents - ((await this.settled.get(id)) ?? 0);
    this.settled.set(id, cents);
  }

  release(id: string) {
    this.holds.delete(id);
    servedContext().timers.cancel(id);
  }
}

class Rental {
  wallet = "";
  heldUntil = 0;
  cents: number | null = null;

  async begin(wallet: string) {
    const { db, name } = servedContext();
    if (this.wallet) throw new PublicError("This rental has begun.");
    const until = context().now + 60 * 60_000;
    await db.wallets.get(wallet).call.reserve(name, 500, until);
    this.wallet = wallet;
    this.heldUntil = until;
  }

  end(cents: number) {
    if (!this.wallet) throw new PublicError("This rental has not begun.");
    this.cents ??= cents;
    this.report();
  }

  report() {
    const { db, name, send } = servedContext();
    if (this.cents !== null) send(db.wallets, this.wallet).settle(name, this.cents);
    else if (this.heldUntil > context().now) send(db.wallets, this.wallet).hold(name, 500, this.heldUntil);
  }
}

class FundedWallet extends Wallet {
  deposit(cents: number) {
    this.balance += cents;
  }
  read() {
    return `${this.balance} with ${this.holds.size} held`;
  }
}
class WatchedRental extends Rental {
  isIdle() {
    return servedContext().undelivered === 0;
  }
}
const renting = {
  wallets: served(FundedWallet, { shards: 1 }),
  rentals: served(WatchedRental, { shards: 1 }),
};

test("racing rentals hold no more than the wallet has, pay once, and an abandoned hold expires", () =>
  simulateTakeovers(renting, async ({ db, inTakeovers, until, fastForward }) => {
    const wallet = db.wallets.get("ada").call;
    const has = (text: string) => until(text, async () => (await wallet.read()) === text);
    await wallet.deposit(500 * TURNS);
    const results = await inTakeovers(async (own, caller, turn) => {
      const name = `${caller} ${turn}`;
      return own.rentals
        .get(name)
        .call.begin("ada")
        .then(() => name, String);
    });
    const begun = results.filter((result) => !result.includes("Not enough money"));
    expect(begun).toHaveLength(TURNS);
    // The first is cancelled, and the last is abandoned.
    await inTakeovers(async (own, _, turn) => {
      if (turn < TURNS - 1) await own.rentals.get(begun[turn]!).call.end(turn === 0 ? 0 : 100);
    });
    const left = 500 * TURNS - 100 * (TURNS - 2);
    await has(`${left} with 1 held`);
    // A report does not prolong a hold.
    await fastForward(30 * 60_000);
    await db.rentals.get(begun.at(-1)!).call.report();
    await fastForward(31 * 60_000);
    await has(`${left} with 0 held`);
    await db.rentals.get(begun.at(-1)!).call.end(7);
    await has(`${left - 7} with 0 held`);
  }));

test("under faults, a restored wallet gets its holds back and each settlement once, and a restored rental can end again", () =>
  simulateOperations({ keyspaces: renting, seeds }, async ({ db, deploy, backUp, until, sleep }) => {
    const onError = () => {};
    await deploy(renting, (own) =>
      Promise.all([own.wallets.serve({ onError }), own.rentals.serve({ onError })]),
    );
    const wallet = db.wallets.get("ada").call;
    const rental = (name: string) => db.rentals.get(name).call;
    const has = (text: string) => until(text, async () => (await wallet.read()) === text);
    await wallet.deposit(5000);
    for (const name of ["early", "spanning", "open"]) await rental(name).begin("ada");
    await rental("early").end(1);
    await has("4999 with 2 held");
    const restore = await backUp();

    await rental("spanning").end(20);
    await rental("late").begin("ada");
    await rental("late").end(300);
    await rental("running").begin("ada");
    await has("4679 with 2 held");
    // A settlement whose receipt is still on its way would reach the restored wallet by itself.
    for (const name of ["spanning", "late"])
      await until(`${name} has its receipt`, () => rental(name).isIdle());
    await restore({ object: ["wallets:ada"] });
    await has("4999 with 2 held");
    for (let round = 0; round < 2; round++)
      for await (const name of db.rentals.list()) await rental(name).report();
    await has("4679 with 2 held");

    await restore({ object: ["rentals:spanning"] });
    await rental("spanning").end(50);
    await has("4649 with 2 held");
    await sleep(15_000);
    expect(await wallet.read()).toBe("4649 with 2 held");
  }));
