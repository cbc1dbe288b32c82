/** Builds that would lose stored data do not start (SPEC.md, DP10), and old work stores no old shape (DP11). */
import { describe, expect, test } from "vitest";
import { z } from "zod";
import * as hashCalls from "../../../api/types/hash/calls.ts";
import { context, plainCopy, replicated, served, servedContext, table } from "../../../entries/client.ts";
import { gateway } from "../../../entries/gateway.ts";
import { simulate, type Simulation } from "../../../entries/testing.ts";
import { ACCESS } from "../access.ts";
import type { ClassOptions } from "../definition.ts";
import { published, write } from "./published.ts";
import { adopted } from "./signature.ts";

type Options = Pick<ClassOptions<object>, "version" | "migrations" | "transient" | "classes">;
type Sim = Simulation<ReturnType<typeof keyspacesOf>>;

/** All builds have the same source. A name that ends in `?` is optional, and one in `[]` a table. */
function classOf(names: string, needsName = false) {
  return class Show {
    constructor() {
      if (needsName) Reflect.set(this, "id", context().name);
      for (const name of names.split(" "))
        Reflect.set(
          this,
          /\w+/.exec(name)![0],
          name.endsWith("?") ? undefined : name.endsWith("[]") ? table() : 0,
        );
    }
    fill(): void {
      for (const [name, value] of Object.entries(this))
        if (typeof value !== "object") Reflect.set(this, name, 2500);
    }
    addTo(name: string): void {
      (Reflect.get(this, name) as ReturnType<typeof table>).add(1);
    }
    get(name: string): unknown {
      return Reflect.get(this, name);
    }
  };
}

const keyspacesOf = (names = "price", options: Options = {}) => ({
  shows: served(classOf(names), { shards: 1, ...options }),
  boards: replicated(classOf(names.replaceAll("[]", "")), { shards: 1, ...options }),
});

function play(
  kind: string,
  story: (scene: ReturnType<typeof sceneOf>, sim: Sim) => Promise<void>,
): Promise<void> {
  return simulate({ keyspaces: keyspacesOf(), nodes: 1, seed: 1, faults: [], timeLimit: 3_600_000 }, (sim) =>
    story(sceneOf(sim, kind), sim),
  );
}

function sceneOf(sim: Sim, kind: string) {
  const keyspace = (kind === "served" ? sim.db.shows : sim.db.boards)[ACCESS]();
  const start = async (names: string, options?: Options, object = "gala") => {
    const db = await sim.connect({ keyspaces: keyspacesOf(names, options) });
    if (kind !== "served") {
      const copy = await db.boards.open(object);
      return { call: copy.call, stop: async () => copy.close() };
    }
    const server = await db.shows.serve();
    return { call: db.shows.get(object).call, stop: () => server.drain() };
  };
  /** Starts a build, has it write all its fields, and stops it. */
  const run = async (names: string, options?: Options, object?: string): Promise<void> => {
    const { call, stop } = await start(names, options, object);
    await call.fill();
    await stop();
    await sim.sleep(10);
  };
  const entries = async (): Promise<string[]> => (await published(keyspace)).map(({ entry }) => entry).sort();
  const forget = async (prefix: string): Promise<void> => {
    const known = (await entries()).filter((entry) => entry.startsWith(prefix));
    await write(keyspace, hashCalls.remove(known));
  };
  return { start, run, entries, forget };
}

const RENAME = /drops price, which is stored, and adds cents.*version: 2.*cents: price.*unrelated/;
const toCents = ({ price, ...others }: { price: number }): object => ({ ...others, cents: price });
const second = (step: NonNullable<Options["migrations"]>[2]): Options => ({
  version: 2,
  migrations: { 2: step },
});

describe.each(["served", "replicated"])("a %s class", (kind) => {
  test("does not start with a renamed field, however often it tries, until a step carries the value", () =>
    play(kind, async (scene, sim) => {
      const { start, run, entries } = scene;
      await run("price name");
      await sim.sleep(1_200_000);
      const before = await entries();
      for (const _ of [1, 2]) await expect(start("cents name")).rejects.toThrow(RENAME);
      await expect(start("cents name", { version: 2 })).rejects.toThrow(/drops price.*\{ 2: /);
      await expect(start("cents name", second(null))).rejects.toThrow(/drops price.*\{ 2: /);
      await expect(
        start(
          "cents name",
          second((old) => ({ ...old })),
        ),
      ).rejects.toThrow(/steps leave price.*no value to cents/);
      await expect(start("cents title", second(toCents))).rejects.toThrow(
        /steps leave name.*no value to title/,
      );
      await expect(start("price name", { version: 2 })).rejects.toThrow("has no step 2");
      await expect(start("price name", { version: 3, migrations: { 3: null } })).rejects.toThrow(
        "has no step 2",
      );
      expect(await entries()).toEqual(before);
      expect(await (await start("cents name", second(toCents))).call.get("cents")).toBe(2500);
    }));

  test("does not start with a step that forgets the other fields, or beside a renamed class", () =>
    play(kind, async ({ start, run }) => {
      class Money {
        cents = 0;
      }
      await run("price name", { classes: { Money } });
      const forgetful = second(({ price }) => ({ cents: price }));
      await expect(start("cents name", forgetful)).rejects.toThrow("do not return name,");
      await expect(start("cents name", { ...second(toCents), classes: { Price: Money } })).rejects.toThrow(
        "classes drops Money",
      );
    }));

  test("starts with a step that leaves an unrelated field out", () =>
    play(kind, async ({ start, run }) => {
      await run("price");
      const { call } = await start(
        "note",
        second((old) => void delete old.price),
      );
      expect(await call.get("note")).toBe(0);
    }));

  test("drops in one deploy, adds in the next, and rolls back over both much later", () =>
    play(kind, async ({ start, run }, sim) => {
      for (const names of ["a price", "a"]) await run(names);
      const last = await start("a cents");
      await sim.sleep(700_000);
      await last.stop();
      expect(await (await start("a price")).call.get("price")).toBe(2500);
    }));

  test("adds another field after a rollback, but does not rename the one that it has added", () =>
    play(kind, async ({ start, run }) => {
      for (const names of ["a", "a x", "a", "a y"]) await run(names);
      await expect(start("a z")).rejects.toThrow("drops y,");
    }));

  test("renames freely without objects, and admits one of two builds that start at once", () =>
    play(kind, async ({ start, run }) => {
      for (const names of ["one", "two"]) await (await start(names)).stop();
      await run("a");
      const outcomes = await Promise.allSettled([start("a x"), start("a y")]);
      expect(outcomes.map(({ status }) => status).sort()).toEqual(["fulfilled", "rejected"]);
    }));

  test("counts optional fields and entries of classes, but no field that becomes transient", () =>
    play(kind, async ({ start, run }) => {
      class Money {
        cents = 0;
      }
      await run("a cache winner?", { classes: { Money } });
      await expect(start("a cache champion?", { classes: { Money } })).rejects.toThrow("drops winner,");
      await expect(start("a cache winner?", { classes: { Price: Money } })).rejects.toThrow(
        "classes drops Money",
      );
      await run("a b cache winner?", { transient: ["cache"], classes: { Money, Price: Money } });
    }));

  test("is compared with the objects where nothing is recorded, as after an import", () =>
    play(kind, async ({ start, run, forget }) => {
      await run("old", {}, "asleep");
      for (const names of ["old price", "price"]) await run(names);
      await forget("");
      await expect(start("cents")).rejects.toThrow(/drops .*price.* adds cents/);
      await run("price");
    }));
});

test("a server is compared with what Kvorum 1.4.0 has published, and a renamed table is refused", () =>
  play("served", async ({ start, run, forget }) => {
    await run("price rows[]");
    await forget("layout=");
    await expect(start("cents rows[]")).rejects.toThrow(RENAME);
    await expect(start("price lines[]")).rejects.toThrow(/drops rows.* adds lines/);
    const { call, stop } = await start("price rows[]");
    await call.addTo("rows");
    await stop();
    await expect(
      start(
        "price lines[]",
        second((old) => old),
      ),
    ).rejects.toThrow("steps leave rows");
    await start(
      "price lines[]",
      second(({ rows, ...others }) => ({ ...others, lines: rows })),
    );
  }));

test("a server is compared with those that are up, and not with a withdrawn canary", () =>
  play("served", async ({ start }) => {
    await (await start("a")).call.fill();
    const canary = await start("a x");
    await start("a");
    await expect(start("a y")).rejects.toThrow("drops x,");
    await canary.stop();
    await start("a y");
  }));

test("a constructor that needs the name of its object is checked too", () =>
  play("served", async (_, sim) => {
    const open = async (names: string) =>
      (
        await sim.connect({
          keyspaces: { shows: served(classOf(names, true), { shards: 1, release: names }) },
        })
      ).shows;
    const shows = await open("price");
    await shows.serve();
    await shows.get("gala").call.fill();
    await expect((await open("cents")).serve()).rejects.toThrow(RENAME);
  }));

test("without a record, a build starts if only the last of many objects has its field", () =>
  play("served", async ({ start, run, forget }, sim) => {
    const { stop } = await start("old");
    const { shows } = await sim.connect({ keyspaces: keyspacesOf("old") });
    await Promise.all(Array.from({ length: 700 }, (_, at) => shows.get(`asleep ${at}`).call.fill()));
    await stop();
    for (const names of ["old price", "price"]) await run(names, {}, "newest");
    await forget("");
    expect(await (await start("price", {}, "newest")).call.get("price")).toBe(2500);
  }));

test("a gateway fails its deploy if its replicated class is refused", () =>
  play("replicated", async ({ run }, sim) => {
    await run("price");
    const errors: unknown[] = [];
    const app = gateway(await sim.connect({ keyspaces: keyspacesOf("cents") }), {
      authenticate: () => ({ id: "ada" }),
      objects: { boards: { allow: () => true, expose: ["fill"], view: () => 0 } },
      onError: (error) => void errors.push(error),
    });
    await sim.sleep(1000);
    expect(app.status).toMatchObject({ state: "outdated", reason: expect.stringContaining("would lose") });
    expect(errors.map(String)).toEqual([expect.stringContaining("boards")]);
  }));

describe("work of an earlier version", () => {
  type Order = { price?: number | undefined; cents?: number | undefined };
  const converted = ({ price, cents = 100 * price! }: Order): Order => ({ cents });
  const schema = z.tuple([
    z.object({ price: z.number().optional(), cents: z.number().optional() }).transform(converted),
  ]);

  function accountsOf(change?: "rows" | "fields" | "names" | "drop", hasSchemas = false) {
    class Account {
      orders = table<Order>(change === "rows" ? { migrations: { 2: converted } } : {});
      list: Order[] = [];

      constructor() {
        if (change === undefined) Reflect.set(this, "drafts", [{ price: 1 }]);
      }
      put(order: Order): void {
        this._put(order);
      }
      _put(order: Order): void {
        if (change !== "fields") this.orders.add(order);
        if (change !== "rows") this.list.push({ ...order });
      }
      plan(order: Order): void {
        const { timers } = servedContext();
        timers.set("_put", { after: 5000, args: [order] });
      }
      tell(name: string): void {
        const { db, send } = servedContext() as unknown as Sender;
        send(db.accounts, name).put({ price: 25 });
      }
      quote({ price }: Order, ...tags: unknown[]): unknown {
        return [price, tags.length];
      }
      async all(): Promise<Order[]> {
        return change === "fields" ? this.list : (await this.orders.first(9)).map(({ value }) => value);
      }
    }
    const steps = {
      rows: null,
      fields: (old: Account) => ({ list: old.list.map(converted) }),
      names: (old: Account) => ({ ...old }),
      drop: ({ list }: Account) => ({ list }),
    };
    const options = change && { version: 2, migrations: { 2: steps[change] } };
    return {
      accounts: served(Account, {
        shards: 1,
        ...options,
        schemas: hasSchemas ? { put: schema, _put: schema } : {},
      }),
    };
  }
  interface Sender {
    readonly db: { readonly accounts: unknown };
    readonly send: (keyspace: unknown, name: string) => { put(order: Order): void };
  }

  function migrating(
    change: "rows" | "fields" | "names" | "drop",
    story: (scene: Awaited<ReturnType<typeof begin>>) => Promise<void>,
  ) {
    return simulate({ keyspaces: accountsOf(), nodes: 1, seed: 1, faults: [] }, async (sim) =>
      story(await begin(sim, change)),
    );
  }

  async function begin(
    sim: Simulation<ReturnType<typeof accountsOf>>,
    change: "rows" | "fields" | "names" | "drop",
  ) {
    const errors: string[] = [];
    const onError = (error: unknown): void => void errors.push(String(error));
    const deploy = async (hasSchemas: boolean) => {
      const { accounts } = await sim.connect({ keyspaces: accountsOf(change, hasSchemas) });
      return { accounts, server: await accounts.serve({ onError }), call: accounts.get("ada").call };
    };
    await sim.db.accounts.serve({ onError });
    const [old, shop] = [sim.db.accounts.get("ada").call, sim.db.accounts.get("shop").call];
    await old.put({ price: 25 });
    await old.plan({ price: 25 });
    const next = await deploy(false);
    await next.call.all();
    await shop.tell("ada");
    await sim.sleep(15_000);
    return { sim, errors, deploy, old, next };
  }

  test.each(["rows", "fields"] as const)(
    "waits for a schema if it carries objects, and a step has reshaped %s",
    (change) =>
      migrating(change, async ({ sim, errors, deploy, old, next }) => {
        await expect(old.put({ price: 25 })).rejects.toMatchObject({ code: "incompatible", definite: true });
        expect(await old.quote({ price: 25 }, "a", [1], new Date(0))).toEqual([25, 3]);
        expect(await next.call.all()).toEqual([{ cents: 2500 }]);
        expect(errors.join()).toMatch(/Give put a schema/);
        expect(errors.join()).toMatch(/Give _put a schema/);
        const mended = await deploy(true);
        await next.server.drain();
        await old.put({ price: 25 });
        await sim.sleep(60_000);
        expect(await mended.call.all()).toEqual(Array.from({ length: 4 }, () => ({ cents: 2500 })));
      }),
  );

  test.each(["names", "drop"] as const)("runs if the step has only moved or dropped fields: %s", (change) =>
    migrating(change, async ({ errors, old, next }) => {
      await old.put({ price: 25 });
      expect([(await next.call.all()).length, errors]).toEqual([4, []]);
    }),
  );

  test("keeps its version when it is retried by hand", () => {
    expect(adopted('[1,1,"",[],[],"#a"]', '[2,2,"",[],[],"#b"]')).toBe('[1,2,"",[],[],"#b"]');
    expect(adopted('[3,1,"",[],[],"#a"]', '[2,2,"",[],[],"#b"]')).toBe('[2,2,"",[],[],"#b"]');
  });
});

describe("an instance passes a step", () => {
  class Bid {
    cents = 100;
    card = "secret";
    tags?: string[];

    toJSON(): object {
      return { cents: this.cents };
    }
  }
  const tagged = (bid: Bid): Bid => Object.assign(plainCopy(bid), { tags: [] });
  const lotsOf = (step?: ((bid: Bid) => object) | null, classes: object = { Bid }) => {
    class Lot {
      rows = table<Bid>(step ? { migrations: { 2: step as typeof tagged } } : {});
      list: Bid[] = [];

      bid(): void {
        this.rows.set("a", new Bid());
        this.list.push(new Bid());
      }
      async all(): Promise<unknown[]> {
        return [await this.rows.get("a"), ...this.list];
      }
    }
    const migrations = { 2: step ? ({ list }: Lot) => ({ list: list.map((bid) => step(bid)) }) : null };
    return {
      lots: served(Lot, {
        shards: 1,
        classes: classes as { Bid: typeof Bid },
        ...(step !== undefined && { version: 2, migrations }),
      }),
    };
  };

  /** Resolves to whether the row and the element are bids, or to the message of a refusal. */
  async function afterDeploy(keyspaces: ReturnType<typeof lotsOf>): Promise<unknown> {
    let outcome: unknown;
    await simulate({ keyspaces: lotsOf(), nodes: 1, seed: 1, faults: [] }, async ({ db, connect }) => {
      const first = await db.lots.serve();
      await db.lots.get("a").call.bid();
      await first.drain();
      await (await connect({ keyspaces })).lots.serve({ onError() {} });
      outcome = await db.lots
        .get("a")
        .call.all()
        .then((all) => all.map((each) => each instanceof Bid), String);
    });
    return outcome;
  }

  const refused = expect.stringContaining("Bid into plain data, in which pages would see card") as unknown;
  test.each([
    ["with its class in a plainCopy", lotsOf(tagged), [true, true]],
    ["as plain data without what toJSON hides", lotsOf(({ cents }) => ({ cents })), [false, false]],
    ["with the name of a class that the build lacks", lotsOf(null, {}), [true, true]],
    ["unless it is spread", lotsOf((bid) => ({ ...bid, tags: [] })), refused],
    ["unless it is cloned", lotsOf((bid) => structuredClone(bid)), refused],
  ])("%s", async (_, keyspaces, expected) => expect(await afterDeploy(keyspaces)).toEqual(expected));
});
