/** The code of docs/guides/payments.md, under faults and with a provider that fails and repeats itself. */
import { readFileSync } from "node:fs";
import { context, type Database, PublicError, queue, served, servedContext, table } from "kvorum-client";
import { gateway } from "kvorum-client/gateway";
import { simulate } from "kvorum/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { extent } from "../../extent.ts";

test("every code block of the guide is in this file", () => {
  const read = (path: string): string => readFileSync(new URL(path, import.meta.url), "utf8");
  const blocks = [...read("../../../docs/guides/payments.md").matchAll(/^```ts\n([^]*?)^```/gm)];
  expect(blocks).toHaveLength(5);
  for (const [, block] of blocks) expect(read(import.meta.url)).toContain(block);
});

type Booking = {
  seat: string;
  buyer: string;
  status: "held" | "paid" | "expired" | "refunded";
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
    const id = this.bookings.add({ seat, buyer: context().caller!.id, status: "held" });
    timers.set(`hold ${id}`, { after: 10 * 60_000, method: "_expire", args: [id] });
    writes(db).payments.enqueue({ action: "checkout", show: name, booking: id });
    return id;
  }

  async setCheckout(id: string, url: string) {
    (await this.bookings.get(id))!.url = url;
  }

  async markPaid(id: string) {
    const { db, name, timers, writes } = servedContext<Db>();
    const booking = (await this.bookings.get(id))!;
    if (booking.status === "held") {
      booking.status = "paid";
      timers.cancel(`hold ${id}`);
    } else if (booking.status === "expired") {
      booking.status = "refunded";
      writes(db).payments.enqueue({ action: "refund", show: name, booking: id });
    }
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

interface Provider {
  /** Returns the address of a page on which the buyer pays. */
  checkout(order: Order, idempotencyKey: string): Promise<string>;
  refund(order: Order, idempotencyKey: string): Promise<void>;
  /** Returns the order that was paid, or null if the signature is wrong. */
  verify(body: string, signature: string): Order | null;
}

async function runPayments(db: Db, provider: Provider) {
  for await (const job of db.payments.consume({ concurrency: 20 }))
    await job.run(async ({ action, ...order }) => {
      if (action === "refund") return provider.refund(order, job.idempotencyKey);
      const url = await provider.checkout(order, job.idempotencyKey);
      await db.shows.get(order.show).call.setCheckout(order.booking, url);
    });
}

async function onWebhook(db: Db, provider: Provider, body: string, signature: string) {
  const order = provider.verify(body, signature);
  if (order === null) return 400;
  await db.shows.get(order.show).call.markPaid(order.booking);
  return 200;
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

  async #request(key: string, what: string): Promise<void> {
    const isFirst = !this.done.has(key);
    this.done.set(key, what);
    await new Promise((resolve) => setTimeout(resolve, 500));
    if (isFirst) throw new Error("fetch failed");
  }
  async checkout({ booking }: Order, key: string): Promise<string> {
    await this.#request(key, `checkout ${booking}`);
    return `/pay/${booking}`;
  }
  refund({ booking }: Order, key: string): Promise<void> {
    return this.#request(key, `refund ${booking}`);
  }
  verify(booking: string, signature: string): Order | null {
    return signature === "right" ? { show: "gala", booking } : null;
  }
}

test("a payment buys its seat once, and a late one is refunded once", () =>
  simulate({ keyspaces, seeds: extent({ gate: 1, soak: 10 }) }, async (simulation) => {
    const { db, spawn, run, visit, until, fastForward, heal } = simulation;
    const provider = new FlakyProvider();
    // The worker logs each failed attempt.
    const logged = vi.spyOn(console, "error").mockReturnValue();
    onTestFinished(() => logged.mockRestore());
    spawn("worker", (own) => runPayments(own, provider));
    const server = spawn("server", async (own) => {
      await own.shows.serve({ onError: () => {} });
      return gateway(own, {
        authenticate: ({ token }) => ({ id: token }),
        onError: () => {},
        objects: { shows: { expose: ["book"], views: { mine: true }, allow: () => true } },
      });
    });
    const pay = (id: string) =>
      Promise.all(
        [1, 2].map((copy) => run(`webhook ${id} ${copy}`, (own) => onWebhook(own, provider, id, "right"))),
      );
    const show = visit("ada", server, { token: "ada" }).page.shows.get("gala", "mine");
    show.subscribe(() => {});
    const shows = (statuses: string) =>
      until(statuses, () => show.view?.map(({ value }) => value.url && value.status).join() === statuses);

    const [early, late] = await Promise.all([show.call.book("A1"), show.call.book("A2")]);
    await shows("held,held");
    expect(await onWebhook(db, provider, late, "wrong")).toBe(400);
    expect(await pay(early)).toEqual([200, 200]);
    await fastForward(10 * 60_000);
    await shows("paid,expired");
    await pay(late);
    await heal();
    await shows("paid,refunded");
    await fastForward(60_000);

    expect([...provider.done.values()].sort()).toEqual([
      `checkout ${early}`,
      `checkout ${late}`,
      `refund ${late}`,
    ]);
    await expect(show.call.book("A1")).rejects.toThrow("taken");
    await show.call.book("A2");
  }));

test("each section of a hall sells only its own seats, and its jobs name it", () => {
  const schemas = { book: z.tuple([z.string()]) };
  const divided = { ...keyspaces, shows: served(Section, { batchWrites: true, schemas }) };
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
