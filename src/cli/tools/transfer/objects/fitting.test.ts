/** Plain JSON is imported as what the served class holds, or refused. */
import { expect, test } from "vitest";
import { type Database, served, type ServedOptions, table } from "../../../../entries/client.ts";
import { type Commands, simulateTransfers } from "./simulated.testkit.ts";

class Money {
  cents = 0n;
}

class Customer {
  since = new Date(0);
  leftAt: Date | null = null;
  roles = new Set<string>();
  seen = new Map<unknown, unknown>();
  creditCents = 0;
  isActive = false;
  address = { zipCode: "" };
  limit = new Money();
  rights: Record<string, string> = {};
  orders = table<Record<string, unknown>>({ by: ["shopId"] });

  get isAdmin(): boolean {
    return this.roles.has("admin");
  }
  put(fields: object, order?: Record<string, unknown>) {
    Object.assign(this, fields);
    if (order) this.orders.add(order);
  }
  async read(field: string): Promise<unknown> {
    return field === "orders" ? (await this.orders.first(1))[0]?.value : Reflect.get(this, field);
  }
}

const keyspacesOf = (options: ServedOptions<Customer>) => ({
  customers: served(Customer, { shards: 1, classes: { Money }, ...options }),
});
type Customers = Database<ReturnType<typeof keyspacesOf>>["customers"];

const play =
  (
    story: (customers: Customers, commands: Commands) => Promise<void>,
    options: ServedOptions<Customer> = {},
  ) =>
  () =>
    simulateTransfers(
      { keyspaces: keyspacesOf(options), seed: 1, nodes: 1, faults: [] },
      async (simulation) => {
        await simulation.db.customers.serve();
        await story(simulation.db.customers, simulation);
      },
    );

const TIME = "2031-01-31T12:00:00.000Z";
const at = new Date(TIME);
const line = (members: object): string =>
  `${JSON.stringify({ keyspace: "customers", object: "c", ...members })}\n`;

test(
  "a value with one reading is converted",
  play(async (customers, { imported }) => {
    for (const [fields, field, expected] of [
      [{ since: "2031-01-31 13:00:00.000123+01" }, "since", at],
      [{ left_at: { $date: null } }, "leftAt", null],
      [{ roles: ["admin"] }, "roles", new Set(["admin"])],
      [{ seen: { a: 1 } }, "seen", new Map([["a", 1]])],
      [{ seen: [[1, 2]] }, "seen", new Map([[1, 2]])],
      [{ credit_cents: "12.50" }, "creditCents", 12.5],
      [{ isactive: "False" }, "isActive", false],
      [{ address: { zip_code: 10115 } }, "address", { zipCode: "10115" }],
      [{ limit: { cents: 7 } }, "limit", Object.assign(new Money(), { cents: 7n })],
      [{ nickname: "a" }, "nickname", "a"],
    ] as const) {
      expect(await imported(line({ fields }))).toMatch(/^ok.*note: line 1: fields/s);
      expect(await customers.get("c").call.read(field)).toStrictEqual(expected);
    }
  }),
);

test(
  "any other is refused with its line, its field and a remedy",
  play(async (customers, { imported, exported }) => {
    for (const [fields, why] of [
      [{ since: "2031-01-31T12:00:00" }, /fields.since .* with its zone/],
      [{ since: 1927627200 }, /fields.since .* with its zone/],
      [{ since: { $date: "01/02/2031" } }, /since: .* with its zone/],
      [{ since: { $date: null } }, /fields.since is null.* leave it out/],
      [{ roles: "{admin}" }, /fields.roles .* an array/],
      [{ seen: { 1: 2 } }, /fields.seen .* pairs/],
      [{ creditCents: "1,234" }, /fields.creditCents .* 1234.5/],
      [{ creditCents: 1, credit_cents: 2 }, /both credit_cents and creditCents/],
      [{ isAdmin: true }, /fields.isAdmin would hide .* remove/],
      [{ read: true }, /fields.read would hide .* remove/],
      [{ credit: 1 }, /no field credit; rename it to creditCents/],
    ] as const)
      expect(await imported(line({ object: "good" }) + line({ fields }))).toMatch(
        new RegExp(`^refused line 2: .*${why.source}`),
      );
    expect(await exported("*")).toBe("");
    await imported(line({ fields: { since: null } }), { asWritten: true });
    expect(await customers.get("c").call.read("since")).toBeNull();
  }),
);

test(
  "what may be a union type or a further field is stored only with --as-written",
  play(async (customers, { imported }) => {
    for (const fields of [
      { creditCents: null },
      { creditCents: "unlimited" },
      { limit: null },
      { creditCent: 1 },
    ]) {
      await customers.delete("c");
      expect(await imported(line({ fields }))).toMatch(/^refused line 1: .*--as-written/s);
      await imported(line({ fields }), { asWritten: true });
      for (const [name, value] of Object.entries(fields))
        expect(await customers.get("c").call.read(name)).toEqual(value);
    }
  }),
);

test(
  "sorting the members of an exported row is no edit",
  play(async (customers, { imported, exported }) => {
    await customers.get("c").call.put({}, { z: 1, due: TIME });
    const text = (await exported("*:c")).replace(/("z":1),("due":"[^"]*")/, "$2,$1");
    expect(text).toContain('"z":1}');
    await customers.delete("c");
    await customers.get("other").call.put({}, { due: at });
    await imported(text);
    expect(await customers.get("c").call.read("orders")).toEqual({ due: TIME, z: 1 });
  }),
);

test(
  "rows, and fields that begin as null, are held against stored objects",
  play(async (customers, { imported, exported }) => {
    const value = { shop_id: 1, placedAt: TIME, paidAt: null, extra: "none" };
    const text = line({ table: "orders", value }) + line({ fields: { leftAt: TIME } });
    expect(await imported(text)).toMatch(/^refused line 1: orders...placedAt is text/);
    await imported(text, { asWritten: true });
    expect(await exported("customers:c")).toContain('"by":["shopId"]');
    // What the first import has stored must not vouch for the second.
    await customers.get("other").call.put({ leftAt: at }, { placedAt: at, paidAt: at, extra: 1 });
    expect(await imported(text.replace('"none"', "2"))).toMatch(/^ok/);
    const { call } = customers.get("c");
    expect([await call.read("leftAt"), await call.read("orders")]).toEqual([
      at,
      { shopId: 1, placedAt: at, paidAt: null, extra: 2 },
    ]);
    expect(await imported(text.replace("none", "12.50"))).toMatch(
      /^refused line 1: orders...extra is a string/,
    );
  }),
);

test(
  "the keys of a dictionary are never respelled",
  play(async (customers, { imported }) => {
    await customers.get("other").call.put({ rights: { johnDoe: "read" } }, { likes: { johnDoe: 1 } });
    await imported(line({ fields: { rights: { john_doe: "admin" } } }));
    expect(await customers.get("c").call.read("rights")).toEqual({ john_doe: "admin" });
    expect(await imported(line({}) + line({ table: "orders", value: { likes: { johndoe: 1 } } }))).toMatch(
      /^refused line 2: orders...likes has johndoe/,
    );
  }),
);

test(
  "rows and elements are not respelled after other objects",
  play(async (customers, { imported }) => {
    await customers.get("other").call.put({ roles: new Set([{ zipCode: 2 }]) }, { zipCode: 2 });
    const value = { zip_code: 1 };
    const text = line({ fields: { roles: [value] } }) + line({ table: "orders", value });
    expect(await imported(text)).toMatch(/^refused .* has zip_code, but stored objects have zipCode/);
  }),
);

test(
  "a line of version 1 reaches the migration that respells its fields",
  play(
    async (customers, { imported }) => {
      expect(await imported(line({ version: 1, fields: { credit_cents: 5 } }))).toMatch(/^ok/);
      expect(await customers.get("c").call.read("creditCents")).toBe(5);
    },
    { version: 2, migrations: { 2: (old) => ({ creditCents: old.credit_cents }) } },
  ),
);

test("the version of a withdrawn canary is refused", () =>
  simulateTransfers({ keyspaces: keyspacesOf({}), seed: 1, nodes: 1, faults: [] }, async (sim) => {
    await sim.db.customers.serve();
    const { customers } = await sim.connect({ keyspaces: keyspacesOf({ version: 2 }) });
    await (await customers.serve()).drain();
    expect(await sim.imported(line({ version: 2, fields: {} }))).toMatch(/^refused .*the servers have 1/s);
  }));

test("an object or a row whose step is missing replaces nothing", () => {
  const migrations = { 3: (old: { creditCents: number }) => void old.creditCents++ };
  class Later extends Customer {
    override orders = table<Record<string, unknown>>({ migrations });
  }
  const keyspaces = { customers: served(Later, { shards: 1, classes: { Money }, version: 3, migrations }) };
  return simulateTransfers({ keyspaces, seed: 1, nodes: 1, faults: [] }, async ({ db, imported }) => {
    await db.customers.serve();
    const value = { creditCents: 1 };
    const file = (version: number, ofRow: number): string =>
      line({ version, fields: value }) + line({ table: "orders", version: ofRow, value });
    expect(await imported(file(2, 2))).toMatch(/^ok/);
    expect(await imported(file(1, 1))).toMatch(/^refused .*it has version 1, .* lack step 2/s);
    expect(await imported(file(2, 1))).toMatch(/^refused .*orders has version 1, .* lack step 2/s);
    const { call } = db.customers.get("c");
    expect([await call.read("creditCents"), await call.read("orders")]).toEqual([2, { creditCents: 2 }]);
  });
});

test(
  "the mistakes of an earlier file silence no note about the next",
  play(async (customers, { imported }) => {
    const file = (object: string, value: object): string =>
      line({ object }) + line({ object, table: "orders", value });
    await imported(file("first", { due: TIME, tags: [] }), { asWritten: true });
    expect(await imported(file("second", { due: TIME }))).toContain("due is text");
    await customers.get("other").call.put({}, { due: at, tags: new Set() });
    expect(await imported(file("third", { due: null, tags: [] }))).toMatch(
      /^refused .*tags is an array, but some stored objects have a Set/s,
    );
  }),
);

test(
  "text stays text in a field in which the class stores both text and numbers",
  play(async (customers, { imported }) => {
    await customers.get("other").call.put({ creditCents: "unlimited" });
    expect(await imported(line({ fields: { creditCents: "7" } }))).toContain("stays a string");
    expect(await customers.get("c").call.read("creditCents")).toBe("7");
  }),
);

test(
  "a note names each field that nothing shows the contents of",
  play(async (_, { imported }) => {
    expect(await imported(line({ fields: { leftAt: "soon", roles: [1] } }))).toMatch(
      /leftAt cannot be checked.*roles cannot be checked/s,
    );
  }),
);

test(
  "editing one row of a large table converts no other",
  play(async (customers, { imported, exported }) => {
    const { call } = customers.get("c");
    for (let count = 0; count < 8; count++) await call.put({}, { due: at, text: "x".repeat(200_000) });
    await call.put({}, { due: "2031-01-31", text: "" });
    expect(await imported((await exported("*:c")).replace("xxxxxxxx", "edited"))).toMatch(/^ok/);
    expect((await exported("*:c")).slice(-100)).toContain('"due":"2031-01-31"');
  }),
);

test(
  "what a class has stored returns as it was, and only edits are converted",
  play(async (customers, { imported, exported }) => {
    const { call } = customers.get("c");
    await call.put(
      { since: TIME, creditCents: null, is_active: 1 },
      { shop_id: -0, at: new Date(Number.NaN) },
    );
    const text = await exported("*:c");
    expect(text).toContain(`"since":"${TIME}"`);
    const ofRelease060 = text.replaceAll(/,"digest":"[^"]*"/g, "");
    const throughPython = ofRelease060.replaceAll('":', '": ');
    for (const file of [text, ofRelease060, throughPython, text.replace('{"$set":[]}', "[]")]) {
      await customers.delete("c");
      expect(await imported(file)).toMatch(/^ok/);
      expect(await exported("*:c")).toBe(text);
    }
  }),
);

test(
  "a line without a version is refused if its class migrates",
  play(
    async (customers, { imported }) => {
      expect(await imported(line({ fields: { isActive: true } }))).toMatch(
        /^refused line 1: version is missing.*add "version":2/,
      );
      expect(await imported(line({ version: 1, fields: { creditCents: 500 } }))).toContain(
        'write "version":2',
      );
      for (const members of [
        { version: 1, fields: { credit: 5 } },
        { version: 2, fields: { credit_cents: 500 } },
      ]) {
        expect(await imported(line(members))).toMatch(/^ok/);
        expect(await customers.get("c").call.read("creditCents")).toBe(500);
      }
    },
    { version: 2, migrations: { 2: (old: { credit: number }) => ({ creditCents: 100 * old.credit }) } },
  ),
);
