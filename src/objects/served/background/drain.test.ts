/** Drains whose work calls other objects while no other server is up (SPEC.md, BG12), in virtual time. */
import { expect, test } from "vitest";
import { type ObjectServer, served, type ServedKeyspace, servedContext } from "../../../entries/client.ts";
import { simulate, type Simulation } from "../../../entries/testing.ts";

const sleep = (delay: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delay));

class Kitchen {
  tickets: string[] = [];

  print(ticket: string): void {
    this.tickets.push(ticket);
  }
  read(): string[] {
    return this.tickets;
  }
}

class Order {
  pay(duration: number): void {
    servedContext().start("_charge", duration);
  }
  async *_charge(duration: number): AsyncGenerator<void> {
    const { db, name, attempt } = servedContext<{ kitchens: ServedKeyspace<Kitchen> }>();
    yield sleep(duration);
    try {
      await db.kitchens.get("kitchen", { timeout: 5000 }).call.print(`${name} ${attempt}`);
    } catch {
      // Work that saw the error would end here, without a ticket.
    }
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
  { timeout: 3000, seconds: 3 },
  { timeout: 20_000, seconds: 6 },
])(
  "work whose call the last server cannot answer begins again, with the timeout $timeout",
  ({ timeout, seconds }) =>
    play(async ({ db, serve, tickets }) => {
      const only = await serve();
      await db.orders.get("a").call.pay(1000);
      await sleep(100);
      expect(await drain(only, timeout)).toBe(seconds);
      await Promise.all([serve(), sleep(8000)]);
      expect(await tickets()).toContain("a 2");
    })(),
);

test(
  "work finishes on the last server if its keyspace drains before the one that it calls",
  play(async ({ db, serve, tickets }) => {
    const [kitchens, orders] = await serve();
    await db.orders.get("a").call.pay(1000);
    await sleep(100);
    expect([await drain([orders]), await drain([kitchens])]).toEqual([1, 0]);
    await serve();
    expect(await tickets()).toEqual(["a 1"]);
  }),
);
