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
  failures = 0;

  read(): number {
    return this.failures;
  }
  pay(duration: number): void {
    servedContext().start("_charge", duration);
  }
  async *_charge(duration: number): AsyncGenerator<void> {
    const { db, name, attempt } = servedContext<{ kitchens: ServedKeyspace<Kitchen> }>();
    yield sleep(duration);
    try {
      await db.kitchens.get("kitchen", { timeout: 5000 }).call.print(`${name} ${attempt}`);
    } catch {
      this.failures++;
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
  { outcome: "begins again if the drain", timeout: 3000, seconds: 3, printed: ["a 2"], failures: 0 },
  { outcome: "gets the error if the call", timeout: 20_000, seconds: 6, printed: [], failures: 1 },
])("work whose call finds no server $outcome times out first", ({ timeout, seconds, printed, failures }) =>
  play(async ({ db, serve, tickets }) => {
    const only = await serve();
    const { call } = db.orders.get("a");
    await call.pay(1000);
    await sleep(100);
    expect(await drain(only, timeout)).toBe(seconds);
    await Promise.all([serve(), sleep(8000)]);
    // The first attempt's call may still arrive.
    expect((await tickets()).filter((ticket) => ticket !== "a 1")).toEqual(printed);
    expect(await call.read()).toBe(failures);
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
