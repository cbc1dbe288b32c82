/** A page decides nothing but its checked arguments. */
import { expect, expectTypeOf, test } from "vitest";
import { z } from "zod";
import { context, type Database, replicated, served } from "../../entries/client.ts";
import { gateway } from "../../entries/gateway.ts";
import { simulate } from "../../entries/testing.ts";
import { ACCESS } from "../classes/access.ts";

class Account {
  balance = 100;

  deposit(amount = 0): number {
    return (this.balance += amount);
  }
  depositAll(...amounts: number[]): void {
    for (const amount of amounts) this.deposit(amount);
  }
  /** As a compiler for old engines writes a default value. */
  compiled(): number {
    // oxlint-disable-next-line prefer-rest-params -- The parameter has to be hidden.
    return this.deposit(arguments[0] as number | undefined);
  }
  total(): number {
    return this.balance;
  }
  roll(): number {
    return context().random();
  }
  peek(): number {
    return context().random();
  }
}

class Teller extends Account {
  doubled(amount: number): number {
    return amount + amount;
  }
  async *echo(amount: number): AsyncGenerator<number> {
    yield await Promise.resolve(amount);
  }
}

const amount = z.tuple([z.number()]);
const quiet = { seed: 1, faults: [], nodes: 1 };
const allow = (): boolean => true;
const authenticate = () => ({ id: "ada" });

test("a method with parameters and no schema cannot be exposed", () => {
  const keyspaces = {
    bare: served(Account),
    listed: served(Account, { methods: ["deposit"] }),
    copies: replicated(Account, { schemas: { deposit: amount } }),
  };
  return simulate({ ...quiet, keyspaces }, ({ db }) => {
    // @ts-expect-error It has a default value.
    expect(() => gateway(db, { authenticate, objects: { bare: { allow, expose: ["deposit"] } } })).toThrow(
      "add schemas: { deposit: z.tuple([…]) }",
    );
    // @ts-expect-error The same with the option `methods`.
    expect(() => gateway(db, { authenticate, objects: { listed: { allow, expose: ["deposit"] } } })).toThrow(
      "schemas",
    );
    const objects = { copies: { allow, expose: ["deposit", "depositAll", "total"] } } as const;
    // @ts-expect-error Only the first has a schema.
    expect(() => gateway(db, { authenticate, objects })).toThrow("expose lists depositAll, to which");
  });
});

test.each(["served", "replicated"] as const)("%s: a hidden parameter gets nothing from a page", (kind) =>
  simulate(
    { ...quiet, keyspaces: { served: served(Account), replicated: replicated(Account) } },
    async (sim) => {
      const errors: string[] = [];
      const accounts = { allow, expose: ["compiled", "total"] } as const;
      const server = sim.spawn("server", async (db) => {
        await db.served.serve();
        const onError = ({ message }: Error) => errors.push(message);
        return gateway(db, { authenticate, onError, objects: { served: accounts, replicated: accounts } });
      });
      const { call } = sim.visit("ada", server).page[kind].get("a");
      await expect(call.compiled(...(["5"] as never as []))).rejects.toMatchObject({ definite: true });
      expect(errors).toEqual([expect.stringContaining("to compiled() without a schema")]);
      expect(await call.compiled()).toBe(100);
      expect(await Promise.all([7].map(call.total))).toEqual([100]);
    },
  ),
);

test("an owner of a build without the schemas runs no call, read or stream that a gateway has let pass", () => {
  const coerced = z.tuple([z.coerce.number()]);
  const schemas = { deposit: coerced, doubled: coerced, echo: coerced };
  const keyspaces = { tellers: served(Teller, { readOnly: ["doubled"], schemas }) };
  return simulate({ ...quiet, keyspaces }, async (sim) => {
    const earlier = { tellers: served(Teller, { readOnly: ["doubled"] }) };
    await sim.spawn("owner", (db) => db.tellers.serve({ onError() {} }), { keyspaces: earlier }).ready();
    const errors: string[] = [];
    const app = sim.spawn("gateway", (db) =>
      gateway(db, {
        authenticate,
        onError: ({ message }) => errors.push(message),
        objects: { tellers: { allow, expose: ["deposit", "doubled", "echo", "total"] } },
      }),
    );
    const [{ call }, text] = [sim.visit("ada", app).page.tellers.get("a"), "5" as never];
    await expect(call.deposit(text)).rejects.toMatchObject({ name: "PageError" });
    await expect(call.doubled(text)).rejects.toMatchObject({ name: "PageError" });
    await expect(call.echo(text).next()).rejects.toMatchObject({ name: "PageError" });
    expect(errors).toEqual(Array(3).fill(expect.stringContaining("without a schema")));
    expect(await call.total()).toBe(100);
  });
});

/** The numbers that one call of a page gets, whose id and stamp the page chooses, at two servers in turn. */
async function rolls(seed: number): Promise<Record<string, unknown>> {
  const numbers: Record<string, unknown> = {};
  const keyspaces = { games: served(Account, { readOnly: ["roll", "peek"] }) };
  await simulate({ ...quiet, seed, keyspaces }, async ({ db, spawn }) => {
    const games = db.games[ACCESS]();
    const roll = async (method: string, stamp: number) => {
      const id = { origin: "page:same", sequence: 1, acknowledged: 0, stamp };
      const outcome = await games.call({
        name: "g",
        method,
        args: "[]",
        caller: '{"id":"ada"}',
        id,
        timeout: 30_000,
      });
      expect(outcome.ok).toBe(true);
      return outcome.ok && outcome.result;
    };
    const server = await spawn("first", (own) => own.games.serve()).ready();
    Object.assign(numbers, {
      first: await roll("roll", 1),
      peeked: await roll("peek", 1),
      later: await roll("roll", 2),
    });
    await spawn("second", (own) => own.games.serve()).ready();
    await server.drain();
    numbers["again"] = await roll("roll", 1);
  });
  return numbers;
}

test("a call gets the same random numbers at each server, and no other cluster, method or stamp repeats them", async () => {
  const [{ first, peeked, later, again }, elsewhere] = [await rolls(1), await rolls(2)];
  expect(again).toBe(first);
  expect(new Set([first, peeked, later, elsewhere["first"]]).size).toBe(4);
});

test("spawn takes a typed function, and an annotated allow fits an authenticate that is not", () => {
  const keyspaces = { accounts: served(Account) };
  const inTenant = (visitor: { tenant: string }, name: string) => name.startsWith(`${visitor.tenant}/`);
  async function start(db: Database<typeof keyspaces>) {
    await db.accounts.serve();
    return gateway(db, {
      async authenticate({ token }) {
        return Promise.resolve({ id: token, tenant: token });
      },
      objects: { accounts: { allow: inTenant, expose: ["total"] } },
    });
  }
  return simulate({ ...quiet, keyspaces }, async ({ db, spawn }) => {
    const app = await spawn("server", start).ready();
    expectTypeOf<Parameters<typeof app.as>>().toEqualTypeOf<[{ id: string; tenant: string }]>();
    expect(await app.as({ id: "ada", tenant: "a" }).accounts.get("a/1").call.total()).toBe(100);
    await gateway(db, {
      authenticate: ({ token }) => ({ id: token }),
      // @ts-expect-error The visitor has no tenant.
      objects: { accounts: { allow: inTenant } },
    }).close();
  });
});
