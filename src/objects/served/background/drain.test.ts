/** Drains of servers whose work calls other objects (../host/SPEC.md, HS2 to HS6), in virtual time. */
import { expect, test } from "vitest";
import { type ObjectServer, served, type ServedKeyspace, servedContext } from "../../../entries/client.ts";
import { simulate, type Simulation } from "../../../entries/testing.ts";

const sleep = (delay: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delay));

/** How long each first attempt has waited to begin. */
let waits: number[];

class Kitchen {
  tickets: string[] = [];

  print(ticket: string): void {
    this.tickets.push(ticket);
  }
  read(): string[] {
    return this.tickets;
  }
  clean(): void {
    servedContext().start("_clean");
  }
  async *_clean(): AsyncGenerator<void> {
    for (;;) yield sleep(1000);
  }
}

class Order {
  pay(duration: number): void {
    servedContext().start("_charge", duration, Date.now());
  }
  async *_charge(duration: number, placedAt: number): AsyncGenerator<void> {
    if (servedContext().attempt === 1) waits.push(Date.now() - placedAt);
    yield this.print(duration);
  }
  async print(delay: number): Promise<void> {
    const { db, name, attempt } = servedContext<{ kitchens: ServedKeyspace<Kitchen> }>();
    await sleep(delay);
    await servedContext().repeatable(() =>
      db.kitchens.get("kitchen", { timeout: 5000 }).call.print(`${name} ${attempt}`),
    );
  }
}

const keyspaces = { kitchens: served(Kitchen, { shards: 1 }), orders: served(Order, { shards: 1 }) };

interface Scene extends Simulation<typeof keyspaces> {
  readonly errors: unknown[];
  /** Starts a process that serves the kitchens and the orders. */
  serve(): Promise<[ObjectServer, ObjectServer]>;
  tickets(): Promise<string[]>;
  /** Starts a payment of the order "a" after each pause. */
  payMany(count: number, pause: number, duration: number): Promise<void>;
}

const play = (story: (scene: Scene) => Promise<void>): Promise<void> =>
  simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, (sim) => {
    const errors: unknown[] = [];
    const terms = { onError: (error: unknown) => errors.push(error) };
    let servers = 0;
    waits = [];
    return story({
      ...sim,
      errors,
      serve: () =>
        sim
          .spawn(`server ${++servers}`, (db) =>
            Promise.all([db.kitchens.serve(terms), db.orders.serve(terms)]),
          )
          .ready(),
      tickets: () => sim.db.kitchens.get("kitchen").call.read(),
      async payMany(count, pause, duration) {
        for (let i = 0; i < count; i++)
          await Promise.all([sim.db.orders.get("a").call.pay(duration), sleep(pause)]);
      },
    });
  });

const ORDERS = {
  together: (servers) => Promise.all(servers.map((server) => server.drain())),
  async "in turn"(servers) {
    for (const server of servers) await server.drain();
  },
} satisfies Record<string, (servers: readonly ObjectServer[]) => Promise<unknown>>;

/** Resolves to the seconds that it has taken. */
async function drain(
  servers: readonly ObjectServer[],
  order: keyof typeof ORDERS = "together",
): Promise<number> {
  const start = Date.now();
  await ORDERS[order](servers);
  return Math.round((Date.now() - start) / 1000);
}

test.each(["together", "in turn"] as const)(
  "work wakes an object of the last server, whose keyspaces drain %s",
  (order) =>
    play(async ({ db, serve, tickets, errors }) => {
      const only = await serve();
      await db.orders.get("a").call.pay(2000);
      expect(await drain(only, order)).toBe(2);
      await serve();
      expect([await tickets(), errors]).toEqual([["a 1"], []]);
    }),
);

test("a running method can call the objects of the last server", () =>
  play(async ({ db, serve }) => {
    const only = await serve();
    const printed = db.orders.get("a").call.print(2000);
    await sleep(100);
    expect(await drain(only)).toBe(2);
    await printed;
  }));

test.each([1, 8])("the work of %i orders finishes while the two last servers drain", (count) =>
  play(async ({ db, serve, tickets, errors }) => {
    const both = [...(await serve()), ...(await serve())];
    for (let i = 0; i < count; i++) await db.orders.get(`${i}`).call.pay(2000 + 1000 * (i % 2));
    expect(await drain(both)).toBe(count === 1 ? 2 : 3);
    await serve();
    const printed = await tickets();
    expect([printed.length, printed.filter((ticket) => !ticket.endsWith(" 1")), errors]).toEqual([
      count,
      [],
      [],
    ]);
  }),
);

test("a server that comes up during a drain gets the objects without work", () =>
  play(async ({ db, serve, tickets }) => {
    const [kitchens, orders] = await serve();
    await Promise.all([tickets(), db.orders.get("a").call.pay(3000)]);
    const drained = drain([kitchens, orders]);
    await sleep(500);
    expect(kitchens.objects()).toEqual(["kitchen"]);
    await Promise.all([serve(), sleep(1000)]);
    expect([kitchens.objects(), orders.objects()]).toEqual([[], ["a"]]);
    expect([await drained, await tickets()]).toEqual([3, ["a 1"]]);
  }));

test("with a successor, a drain does not wait for the keyspaces that stay", () =>
  play(async ({ db, serve }) => {
    const [kitchens] = await serve();
    await db.orders.get("a").call.pay(10_000);
    await serve();
    expect(await drain([kitchens])).toBe(0);
    await db.orders.get("a").call.pay(1);
    await sleep(1500);
    expect(waits).toHaveLength(2);
  }));

test("work whose call finds no server during a drain begins again", () =>
  play(async ({ db, serve, tickets, errors }) => {
    const [kitchens, orders] = await serve();
    await kitchens.close();
    await db.orders.get("a").call.pay(1000);
    expect(await drain([orders])).toBe(6);
    await Promise.all([serve(), sleep(8000)]);
    expect([await tickets(), errors]).toEqual([["a 2"], []]);
  }));

test.each([
  { order: "together", seconds: 20 },
  { order: "in turn", seconds: 25 },
] as const)("drains $order wait $seconds s for work that never ends", ({ order, seconds }) =>
  play(async ({ db, serve }) => {
    const only = await serve();
    await Promise.all([db.kitchens.get("kitchen").call.clean(), db.orders.get("a").call.pay(100_000)]);
    await sleep(100);
    expect(await drain(only, order)).toBe(seconds);
  }),
);

test.each(["close", "drain"] as const)("a later %s without a wait ends that of a drain", (how) =>
  play(async ({ db, serve }) => {
    const [kitchens] = await serve();
    await db.kitchens.get("kitchen").call.clean();
    const drained = drain([kitchens]);
    await sleep(1000);
    await kitchens[how]({ timeout: 0 });
    expect(await drained).toBe(1);
  }),
);

test.each([
  { count: 30, pause: 700 },
  { count: 150, pause: 20 },
])("new work begins beside a slow run, one start every $pause ms", ({ count, pause }) =>
  play(async ({ db, serve, tickets, payMany }) => {
    const old = await serve();
    await db.orders.get("a").call.pay(100_000);
    await serve();
    await Promise.all([drain(old), payMany(count, pause, 300)]);
    await sleep(2000);
    expect(Math.max(...waits)).toBeLessThan(4500);
    expect(await tickets()).toEqual(Array(count).fill("a 1"));
  }),
);

test.each([true, false])(
  "overlapping runs neither prolong a drain nor begin again, with a successor: %s",
  (hasSuccessor) =>
    play(async ({ serve, tickets, payMany }) => {
      const old = await serve();
      const paid = payMany(12, 500, 3000);
      await sleep(2100);
      if (hasSuccessor) await serve();
      expect(await drain(old, "in turn")).toBe(3);
      await Promise.all([serve(), paid, sleep(8000)]);
      expect(await tickets()).toEqual(Array(12).fill("a 1"));
    }),
);
