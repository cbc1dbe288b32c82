/** Drains whose work calls other objects while no other server is up (SPEC.md, BG10), in virtual time. */
import { expect, test } from "vitest";
import { type ObjectServer, served, type ServedKeyspace, servedContext } from "../../../entries/client.ts";
import { simulate, type Simulation } from "../../../entries/testing.ts";

const sleep = (delay: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delay));

class Kitchen {
  tickets: string[] = [];

  print(ticket: string): void {
    this.tickets.push(ticket);
  }
  printLater(after: number): void {
    servedContext().timers.set("print", { after, args: ["timer"] });
  }
  read(): string[] {
    return this.tickets;
  }
  async *watch(): AsyncGenerator<number> {
    for (;;) yield sleep(100).then(() => this.tickets.length);
  }
}

class Order {
  pay(duration: number): void {
    servedContext().start("_charge", duration);
  }
  async *_charge(duration: number): AsyncGenerator<void> {
    const { db, name, attempt } = servedContext<{ kitchens: ServedKeyspace<Kitchen> }>();
    yield sleep(duration);
    await db.kitchens.get("kitchen").call.print(`${name} ${attempt}`);
  }
}

const keyspaces = { kitchens: served(Kitchen, { shards: 1 }), orders: served(Order, { shards: 1 }) };

interface Scene extends Simulation<typeof keyspaces> {
  /** Starts a process that serves the kitchens and the orders. */
  serve(): Promise<[ObjectServer, ObjectServer]>;
  tickets(): Promise<string[]>;
}

const play = (story: (scene: Scene) => Promise<void>) => (): Promise<void> =>
  simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, (sim) => {
    let count = 0;
    return story({
      ...sim,
      serve: () =>
        sim.spawn(`server ${++count}`, (db) => Promise.all([db.kitchens.serve(), db.orders.serve()])).ready(),
      tickets: () => sim.db.kitchens.get("kitchen").call.read(),
    });
  });

/** Resolves to the seconds that it has taken. */
async function drain(servers: readonly ObjectServer[], timeout = 20_000): Promise<number> {
  const start = Date.now();
  await Promise.all(servers.map((server) => server.drain({ timeout })));
  return Math.round((Date.now() - start) / 1000);
}

test.each([
  { duration: 1000, seconds: 1, ticket: "a 1" },
  { duration: 5000, seconds: 3, ticket: "a 2" },
])("the only server answers its work of $duration ms until the timeout", ({ duration, seconds, ticket }) =>
  play(async ({ db, serve, tickets }) => {
    const only = await serve();
    await db.orders.get("a").call.pay(duration);
    await sleep(100);
    expect(await drain(only, 3000)).toBe(seconds);
    await Promise.all([serve(), sleep(8000)]);
    expect(await tickets()).toEqual([ticket]);
  })(),
);

test(
  "a successor that comes up meanwhile gets the objects without work",
  play(async ({ db, serve, tickets }) => {
    const only = await serve();
    await Promise.all([db.orders.get("a").call.pay(6000), tickets(), sleep(200)]);
    const drained = drain(only);
    await sleep(1000);
    expect(only[0].objects()).toEqual(["kitchen"]);
    await Promise.all([serve(), sleep(1500)]);
    expect(only.map((server) => server.objects())).toEqual([[], ["a"]]);
    expect([await drained, await tickets()]).toEqual([6, ["a 1"]]);
  }),
);

test(
  "a server that has just begun to drain is no successor",
  play(async ({ db, serve, tickets }) => {
    const first = await serve();
    await Promise.all([db.orders.get("a").call.pay(2000), sleep(200)]);
    const [last] = await Promise.all([serve(), sleep(1100)]);
    const drained = drain(first);
    await sleep(200);
    await Promise.all([db.orders.get("b").call.pay(2000), sleep(100)]);
    expect([await drain(last), await drained]).toEqual([2, 1]);
    await serve();
    expect(await tickets()).toEqual(["a 1", "b 1"]);
  }),
);

test(
  "the objects that stay for the work of others neither prolong the drain nor refuse work",
  play(async ({ db, serve, tickets, until }) => {
    const only = await serve();
    await Promise.all([db.orders.get("a").call.pay(10_000), sleep(200)]);
    const drained = drain(only).finally(serve);
    await sleep(100);
    const watched = (async (): Promise<void> => {
      for await (const count of db.kitchens.get("kitchen").call.watch()) if (count > 100) return;
    })();
    for (let paid = 0; paid < 110; paid++) await Promise.all([db.orders.get("b").call.pay(0), sleep(20)]);
    expect(await drained).toBe(10);
    await Promise.all([watched, until("all are printed", async () => (await tickets()).length === 111)]);
  }),
);

test(
  "the only server says at once that it drains, and leaves the calls and timers of others to its successor",
  play(async ({ db, serve, tickets }) => {
    const only = await serve();
    const { call } = db.kitchens.get("kitchen");
    await Promise.all([db.orders.get("a").call.pay(3000), call.printLater(1000), sleep(200)]);
    const drained = drain(only);
    const printed = call.print("outside");
    expect(only.map(({ status }) => status)).toEqual(["draining", "draining"]);
    await drained;
    await Promise.all([serve(), printed, sleep(3000)]);
    expect((await tickets())[0]).toBe("a 1");
    expect((await tickets()).sort()).toEqual(["a 1", "outside", "timer"]);
  }),
);

test(
  "a keyspace that drains by itself does not wait for the work of another",
  play(async ({ db, serve }) => {
    const [kitchen] = await serve();
    await Promise.all([db.orders.get("a").call.pay(10_000), sleep(200)]);
    expect(await drain([kitchen])).toBe(0);
  }),
);
