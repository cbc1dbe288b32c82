/** What cannot work does not compile, and is refused or reported in plain JavaScript. */
import { expect, expectTypeOf, test } from "vitest";
import { replicated, served, table } from "../../entries/client.ts";
import { type Exposure, gateway, type LoginRequest, type Visitor } from "../../entries/gateway.ts";
import { simulate } from "../../entries/testing.ts";
import type { Received } from "../protocol/app.ts";
import { scene } from "./scene.testkit.ts";

class Numbered {
  number = 1;

  get label(): string {
    return `#${this.number}`;
  }
}

class Issue extends Numbered {
  author = new Account();

  private get secret(): string {
    return this.author.password;
  }
  reveal(): string {
    return this.secret;
  }
}

class Account {
  name = "ada";
  password = "hunter2";

  get initial(): string {
    return this.name[0]!;
  }
  toJSON() {
    return { name: this.name, initial: this.initial };
  }
}

class Project {
  issues = [new Issue()];

  raise(): Issue {
    this.issues[0]!.number++;
    return this.issues[0]!;
  }
  rename(name: string): string {
    return name;
  }
  clear(): void {
    this.issues = [];
  }
  view() {
    return { issues: this.issues, owner: new Account() };
  }
  forRole({ role }: { readonly role: string }) {
    return { role };
  }
}

class Feed extends Project {
  first(): Issue {
    return this.issues[0]!;
  }
  async *follow(): AsyncGenerator<Issue> {
    yield await Promise.resolve(this.issues[0]!);
  }
  async later(): Promise<number> {
    return Promise.resolve(1);
  }
}

const declared = { shards: 1, classes: { Issue, Account } };
const keyspaces = { served: served(Feed, declared), replicated: replicated(Project, declared) };
const options = { keyspaces, seed: 1, faults: [], nodes: 1 };
const allow = (): boolean => true;

test("the getters that a toJSON returns are plain values, and the types of views and predictions have exactly those", () => {
  const RATE = 2;
  class Bill {
    readonly count: number = 3;

    get total(): number {
      return this.count * RATE;
    }
    get margin(): number {
      return this.total / 10;
    }
    toJSON(this: Bill) {
      // oxlint-disable-next-line typescript/no-misused-spread -- Only the fields are meant.
      return { ...this, total: this.total };
    }
  }
  class Till {
    bills = [new Bill()];

    add(): void {
      this.bills.push(new Bill());
    }
  }
  const tills = served(Till, { shards: 1, classes: { Bill } });
  return simulate({ ...options, keyspaces: { tills } }, async (sim) => {
    const process = sim.spawn("gateway", async (db) => {
      await db.tills.serve();
      return gateway(db, {
        authenticate: () => ({ id: "ada" }),
        objects: { tills: { allow, expose: ["add"], view: ({ bills }) => bills } },
      });
    });
    await process.ready();
    const till = sim.visit("ada", [process]).page.tills.get("t");
    till.subscribe(() => undefined);
    expectTypeOf((await till.read())[0]!).toEqualTypeOf<{ readonly count: number; readonly total: number }>();
    const added = till.optimistic((bills) => [...bills, { ...bills[0]! }]).add();
    const predicted = till.view;
    await added;
    const bill = { count: 3, total: 6 };
    for (const view of [predicted, till.view]) expect(view).toStrictEqual([bill, bill]);
  });
});

test("the types refuse an instance that has methods or private members but no toJSON, and no plain data", () => {
  expectTypeOf<Received<Account>>().toEqualTypeOf<{ readonly name: string; readonly initial: string }>();
  expectTypeOf<Received<{ title: string; [other: string]: unknown }>["title"]>().toEqualTypeOf<string>();
  expectTypeOf<Received<Issue[]>[0]>().toHaveProperty("~refused");
  class Locked {
    protected readonly code = 1;
  }
  expectTypeOf<Received<{ toJSON(): Locked }>>().toHaveProperty("~refused");
  expectTypeOf<Received<Project, Project>>().toHaveProperty("issues");
  interface Tree {
    readonly children: readonly Tree[];
    readonly parent?: Tree;
    readonly kind?: never;
    readonly extra: Readonly<Record<string, unknown>>;
  }
  expectTypeOf<Received<Tree>>().toExtend<Tree>();
  expectTypeOf<Received<{ a: 1 } & { b: 2 }>>().toEqualTypeOf<{ readonly a: 1; readonly b: 2 }>();
});

test("an instance without a toJSON is refused in views, results and items", () => {
  const feeds = served(Feed, declared);
  return simulate({ ...options, keyspaces: { feeds } }, async (sim) => {
    const errors: string[] = [];
    const process = sim.spawn("gateway", async (db) => {
      await db.feeds.serve();
      return gateway(db, {
        authenticate: () => ({ id: "ada" }),
        onError: ({ message }) => errors.push(message),
        objects: { feeds: { allow, view: "view", expose: ["raise", "follow"], views: { first: true } } },
      });
    });
    await process.ready();
    const { page, frames } = sim.visit("ada", [process]);
    for (const ask of [
      () => page.feeds.get("f").call.raise(),
      () => page.feeds.get("f").call.follow().next(),
      () => page.feeds.get("f").read(),
      () => page.feeds.get("f", "first").read(),
    ]) {
      await expect(ask()).rejects.toMatchObject({ code: "internal" });
      expect(errors.splice(0).join()).toContain("An instance of Issue cannot reach a page");
    }
    expect(frames.join()).not.toMatch(/hunter2|secret/);
  });
});

test("after a rollback, no view shows the fields of an instance whose class the release lacks", () => {
  class Office {
    accounts: Account[] = [];
    rows = table<Account>();
    async open(): Promise<void> {
      this.accounts.push(new Account());
      await this.rows.set("a", new Account());
    }
    view(): Account[] {
      return this.accounts;
    }
    row() {
      return this.rows.get("a");
    }
    count(): number {
      return this.accounts.length;
    }
  }
  const offices = served(Office, { shards: 1, classes: { Account } });
  const earlier = { offices: served(Office, { shards: 1 }) };
  return simulate({ ...options, keyspaces: { offices } }, async (sim) => {
    const errors: string[] = [];
    const onError = (error: unknown) => errors.push(String(error));
    await sim
      .spawn("later", async (db) => {
        const server = await db.offices.serve();
        await db.offices.get("o").call.open();
        await server.drain();
      })
      .ready();
    const process = sim.spawn(
      "earlier",
      async (db) => {
        await db.offices.serve({ onError });
        return gateway(db, {
          authenticate: () => ({ id: "ada" }),
          onError,
          objects: { offices: { allow, view: "view", views: { view: true, row: true, count: true } } },
        });
      },
      { keyspaces: earlier },
    );
    await process.ready();
    const { page } = sim.visit("ada", [process]);
    for (const view of [page.offices.get("o"), page.offices.get("o", "view"), page.offices.get("o", "row")]) {
      await expect.soft(view.read()).rejects.toMatchObject({ code: "internal" });
      expect.soft(errors.splice(0).join()).toContain("instance of Account");
    }
    expect(await page.offices.get("o", "count").read()).toBe(1);
  });
});

test("a result whose toJSON the gateway lacks fails, and its call has run", () => {
  class Office {
    account(): Account {
      return new Account();
    }
  }
  const offices = served(Office, { shards: 1, classes: { Account } });
  return simulate({ ...options, keyspaces: { offices } }, async (sim) => {
    const errors: string[] = [];
    await sim.spawn("server", (db) => db.offices.serve()).ready();
    const process = sim.spawn(
      "gateway",
      (db) =>
        gateway(db, {
          authenticate: () => ({ id: "ada" }),
          onError: ({ message }) => errors.push(message),
          objects: { offices: { allow, expose: ["account"] } },
        }),
      { keyspaces: { offices: served(Office, { shards: 1 }) } },
    );
    await process.ready();
    const { call } = sim.visit("ada", [process]).page.offices.get("o");
    await expect(call.account()).rejects.toMatchObject({ code: "internal", definite: false });
    expect(errors).toEqual([expect.stringContaining("instance of Account")]);
  });
});

test("the toJSON of a subclass of Array or Map decides what a page gets", () => {
  class Hand extends Array<string> {
    toJSON(): number {
      return this.length;
    }
  }
  class Hands extends Map<string, Hand> {
    toJSON(): Hand[] {
      return [...this.values()];
    }
  }
  expectTypeOf<Received<Hands>>().toEqualTypeOf<readonly number[]>();
  const view = () => new Hands([["ada", new Hand("ace", "king")]]);
  return scene({ board: { view } }, async ({ logIn, errors }) => {
    const page = await logIn("ada");
    await page.open();
    expect([page.view, errors]).toEqual([[2], []]);
  });
});

test("options that cannot work do not compile, and are refused", () =>
  simulate(options, async (sim) => {
    const db = await sim.spawn("gateway", (own) => own).ready();
    const authenticate = ({ token }: LoginRequest) => ({ id: token });
    const refused = [
      // @ts-expect-error -- The keyspace is misspelt.
      () => gateway(db, { authenticate, objects: { served: { allow }, replicatde: { allow } } }),
      // @ts-expect-error -- The option is misspelt.
      () => gateway(db, { authenticate, objects: { served: { allow, veiw: "view" } } }),
      // @ts-expect-error -- Likewise, beside a function whose arguments are inferred.
      () => gateway(db, { authenticate, objects: { served: { allow: ({ id }) => id > "", veiw: "view" } } }),
      () =>
        gateway(db, {
          authenticate,
          // @ts-expect-error -- Likewise.
          objects: { served: { allow, presence: { show: allow, jion: "clear" } } },
        }),
      // @ts-expect-error -- It awaits.
      () => gateway(db, { authenticate, objects: { served: { allow, view: "later" } } }),
      // @ts-expect-error -- It awaits.
      () => gateway(db, { authenticate, objects: { served: { allow, view: async (feed) => feed.later() } } }),
      // @ts-expect-error -- It streams.
      () => gateway(db, { authenticate, objects: { served: { allow, view: "follow" } } }),
    ];
    for (const start of refused) expect(start).toThrow(expect.objectContaining({ code: "bad-request" }));

    const typed: Exposure<Feed, Visitor> = { allow, view: "view" };
    const apps = [
      // @ts-expect-error -- Its argument is no visitor.
      gateway(db, { authenticate, objects: { served: { allow, view: "rename" } } }),
      // @ts-expect-error -- It returns nothing.
      gateway(db, { authenticate, objects: { served: { allow, view: "clear" } } }),
      // @ts-expect-error -- The visitor has no role.
      gateway(db, { authenticate, objects: { served: { allow, view: "forRole" } } }),
      gateway(db, {
        // @ts-expect-error -- Likewise.
        authenticate: ({ token }) => ({ id: token }),
        objects: { served: { allow: ({ id }) => id > "", view: "forRole" } },
      }),
      gateway(db, {
        authenticate: ({ token }) => ({ id: token, role: "guest" }),
        objects: { served: { allow: (_visitor: { id: string }) => true, view: "forRole" } },
      }),
      gateway(db, {
        authenticate: async ({ token }) => Promise.resolve(token ? { id: token, role: "guest" } : null),
        objects: { served: { allow: ({ role }) => role > "", view: "forRole" } },
      }),
      gateway(db, { authenticate, objects: { served: typed } }),
    ];
    await Promise.all(apps.map((app) => app.close()));
  }));

test("a view that reads a field which the visitor lacks is reported once", () => {
  const view = (_board: unknown, visitor: object) => [(visitor as { role?: string }).role, visitor];
  return scene({ board: { view } }, async ({ logIn, errors }) => {
    for (const id of ["ada", "bob"]) await (await logIn(id)).open();
    expect(errors).toMatchObject([{ message: expect.stringContaining("visitor.role") as string }]);
  });
});

test("a toJSON that returns a copy of its instance runs once", () => {
  class Card {
    number = "1234 5678";

    toJSON(): Card {
      return Object.assign(new Card(), { number: this.number.slice(5) });
    }
  }
  return scene({ board: { view: () => new Card() } }, async ({ logIn }) => {
    const page = await logIn("ada");
    await page.open();
    expect(page.view).toEqual({ number: "5678" });
  });
});
