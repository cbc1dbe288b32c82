import nodeCrypto from "node:crypto";
import { expect, onTestFinished, test, vi } from "vitest";
import { context, map, replicated, served, servedContext, table } from "../../../entries/client.ts";
import { gateway } from "../../../entries/gateway.ts";
import { simulate, type Simulation } from "../../../entries/testing.ts";
import { PRESENT_DATE, watchingSources } from "../../state/determinism/watch.ts";
import { ObjectMemory } from "../capacity/memory.ts";
import { TableDraft } from "../tables/draft.ts";
import { HeldRows } from "../tables/held-rows.ts";
import { sleep } from "../tables/scene.testkit.ts";

type Script<R = unknown> = (org: Org) => R;
const scripts: Script[] = [];
const idOf = (script: Script): number => scripts.push(script) - 1;
let runs = 0;
let viewRuns = 0;

class Org {
  rate = 1;
  text = "";
  plans = [{ seats: 1 }];
  limits = new Map<string, number>();
  flags = new Uint8Array(1);
  rows = table<{ user: string; tokens: number }>({ by: ["user"] });
  unstored = 0;

  derive(script: number, ..._keys: unknown[]): unknown {
    // Text such as Date.now() decides nothing.
    runs += "Math.random()".length > 0 ? 1 : 0;
    return scripts[script]!(this);
  }
  async _time(): Promise<number> {
    await this.rows.count();
    return Date.now();
  }
  write(script: number): unknown {
    return scripts[script]!(this);
  }
  read(script: number): unknown {
    return scripts[script]!(this);
  }
  async *work(script: number): AsyncGenerator {
    yield await scripts[script]!(this);
  }
  async shown({ id }: { id: string }): Promise<unknown> {
    viewRuns++;
    return { id, bill: await this.derive(BILL) };
  }
  single(): unknown {
    return this.derive(FIELDS);
  }
}

const fields = (org: Org): unknown => [
  org.rate,
  org.plans.map(({ seats }) => seats),
  org.limits.get("a"),
  org.flags[0],
];
const tokens = async (org: Org): Promise<number> =>
  (await org.rows.by("user", "a").first(10_000)).reduce((sum, { value }) => sum + value.tokens, 0);
const [FIELDS, TOKENS, RATE] = [idOf(fields), idOf(tokens), idOf((org) => org.rate)];
const BILL = idOf(async (org) => ((await org.derive(TOKENS)) as number) * (org.derive(RATE) as number));

const options = {
  shards: 1,
  computed: ["derive", "_time"],
  readOnly: ["read"],
  transient: ["unstored"],
} as const;
const keyspaces = { orgs: served(Org, options) };
type Sim = Simulation<typeof keyspaces>;

function pagesOf({ spawn, visit }: Sim, ...ids: string[]) {
  const objects = { orgs: { allow: () => true, view: "single", views: { shown: true } } } as const;
  const door = spawn("gateway", async (db) =>
    gateway(db, { authenticate: ({ token }) => ({ id: token! }), objects, onError() {} }),
  );
  return ids.map((id) => visit(id, door, { token: id }).page);
}

async function sceneOf(sim: Sim) {
  const errors: string[] = [];
  const server = await sim.db.orgs.serve({ onError: (error) => errors.push((error as Error).message) });
  const { call } = sim.db.orgs.get("org");
  const write = (script: Script): Promise<unknown> => call.write(idOf(script));
  const read = (script: Script): Promise<unknown> => call.read(idOf(script));
  await write((org) => org.rows.set("1", { user: "a", tokens: 10 }));
  runs = viewRuns = 0;
  return { sim, server, errors, call, write, read };
}

const play = (story: (scene: Awaited<ReturnType<typeof sceneOf>>) => Promise<void>) => (): Promise<void> =>
  simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async (sim) => story(await sceneOf(sim)));

test(
  "a result is reused until what it has read changes",
  play(async ({ call, write, read, errors }) => {
    expect([await call.derive(BILL), runs]).toEqual([10, 3]);
    await write((org) => (org.text = org.rows.add({ user: "b", tokens: 5 })));
    expect([await read((org) => org.derive(BILL)), await call.derive(BILL), runs]).toEqual([10, 10, 3]);
    expect(await read((org) => [TOKENS, RATE].map((id) => org.derive(id) instanceof Promise))).toEqual([
      true,
      false,
    ]);
    await write((org) => org.rate++);
    expect([await call.derive(BILL), runs]).toEqual([20, 5]);
    await write((org) => org.rows.delete("1"));
    expect([await call.derive(BILL), runs, errors]).toEqual([0, 7, []]);
  }),
);

test(
  "views share one run, and follow what a kept result has read",
  play(async ({ sim, write }) => {
    const pages = pagesOf(sim, "ada", "bob");
    const views = pages.map((page) => page.orgs.get("org", "shown"));
    for (const view of views) view.subscribe(() => {});
    const after = async (script: Script): Promise<unknown> => {
      runs = viewRuns = 0;
      await write(script);
      await sim.sleep(500);
      return [views.map(({ view }) => (view as { bill: number }).bill), runs, viewRuns];
    };
    await sim.sleep(1000);
    expect(await after((org) => (org.text += "token"))).toEqual([[10, 10], 0, 0]);
    expect(await after((org) => org.rate++)).toEqual([[20, 20], 2, 2]);
    expect(await after((org) => org.rows.add({ user: "a", tokens: 1 }))).toEqual([[22, 22], 2, 2]);
    const single = pages[0]!.orgs.get("org");
    single.subscribe(() => {});
    await sim.sleep(500);
    await after((org) => org.limits.set("a", 7));
    expect(single.view).toEqual([2, [1], 7, 0]);
  }),
);

test(
  "the method gets copies of rows, also in a call that has written and in a generator",
  play(async ({ call, write }) => {
    const doubled = idOf(async (org) => {
      await org.rows.count();
      return 2 * (await org.rows.get("1"))!.tokens;
    });
    const script: Script = async (org) => {
      (await org.rows.get("1"))!.tokens++;
      const result = await org.derive(doubled);
      (await org.rows.get("1"))!.tokens++;
      return result;
    };
    const results = [await call.derive(doubled), await write(script)];
    for await (const result of call.work(idOf(script))) results.push(result);
    expect([results, await call.derive(TOKENS)]).toEqual([[20, 22, 26], 14]);
  }),
);

test(
  "a caller may change and store its result, and the method may not write",
  play(async ({ call, write, read }) => {
    const plans = idOf((org) => org.plans);
    await write((org) => {
      for (let turn = 0; turn < 3; turn++) {
        const [plan] = org.derive(plans) as Org["plans"];
        plan!.seats++;
        if (turn > 0) org.plans.push(plan!);
      }
    });
    expect(await read((org) => org.derive(plans))).toEqual([{ seats: 1 }, { seats: 2 }, { seats: 2 }]);
    await expect(call.derive(idOf((org) => org.rate++))).rejects.toThrow("A computed method cannot change");
    await expect(call.derive(idOf((org) => org.rows.clear()))).rejects.toThrow(
      "A computed method cannot use rows.clear",
    );
  }),
);

const { DateTimeFormat } = Intl;
const afterRows =
  (read: () => unknown): Script =>
  async (org) => (await tokens(org), await org.derive(TOKENS), read());
const SOURCES: [string, () => unknown][] = [
  ["context()", () => context().now],
  ["context()", () => servedContext().now],
  ["a clock", () => Date.now()],
  ["a clock", () => new Date()],
  ["a clock", () => new Date().toISOString().slice(0, 10)],
  ["a clock", () => new Date().setHours(0, 0, 0, 0)],
  ["a clock", () => new Date(0) < new Date()],
  ["a clock", () => JSON.stringify(structuredClone(new Date(new Date())))],
  ["a clock", () => new DateTimeFormat().format(new Date())],
  ["a clock", () => new (class extends Date {})().getDay()],
  ["a clock", () => performance.now()],
  ["a clock", () => process.hrtime()],
  ["a clock", () => process.hrtime.bigint()],
  ["a clock", () => new DateTimeFormat().format()],
  ["a clock", () => new DateTimeFormat().formatToParts()],
  ["a clock", () => new Promise((resolve) => setTimeout(() => resolve(Date.now()), 1))],
  ["random", () => Math.random()],
  ["random", () => crypto.randomUUID()],
  ["random", () => nodeCrypto.randomInt(10)],
];

test.each<[string, Script]>([
  ['"unstored"', (org) => org.unstored++],
  ["a clock", (org) => org._time()],
  ...SOURCES.flatMap(([what, read]): [string, Script][] => [
    [what, read],
    [what, afterRows(read)],
  ]),
])("a method that uses %s runs at each call, as do those around it: %#", (what, script) =>
  play(async ({ sim, call, errors }) => {
    let count = 0;
    const inner = idOf((org) => (count++, script(org)));
    const outer = idOf((org) => org.derive(inner));
    for (let turn = 0; turn < 3; turn++) await sim.sleep(2).then(() => call.derive(outer));
    expect([count, errors]).toEqual([3, [expect.stringContaining(what)]]);
  })(),
);

test(
  "dates that are given, a mention of a clock and the clocks of other code keep no result from being reused",
  play(async ({ sim, call, errors }) => {
    // Outside a simulation, Kvorum's requests for rows read the process's clocks.
    const request = vi
      .spyOn(TableDraft.prototype, "countRead")
      .mockImplementation(() => void performance.now());
    onTestFinished(() => request.mockRestore());
    const slow = idOf(async (org) => {
      await sleep(50);
      await tokens(org);
      return new DateTimeFormat("en", { timeZone: "UTC" }).format(new Date(0));
    });
    const other = setInterval(() => Date.now() + new Date().getTime(), 1);
    for (let turn = 0; turn < 3; turn++) expect(await call.derive(slow)).toBe("1/1/1970");
    await sim.sleep(5);
    clearInterval(other);
    expect([runs, errors]).toEqual([1, []]);
  }),
);

test("the sources are put back when the last watch has ended", async () => {
  // A process that an earlier simulation has killed during a view leaves its watch open in the shared module.
  const path = `${import.meta.dirname}/../../state/determinism/watch.ts?fresh`;
  const fresh = (await import(path)) as { watchingSources: typeof watchingSources };
  vi.spyOn(Math, "random").mockReturnValue(0.5);
  onTestFinished(() => void vi.restoreAllMocks());
  const real = Math.random;
  const during = await fresh.watchingSources(vi.fn(), () => sleep(1).then(() => Math.random));
  await sleep(1);
  expect([during === real, Math.random === real]).toEqual([false, true]);
});

// Outside a simulation, which replaces `Date` itself.
test("the watch keeps the identity of Date, and notices one that was taken beforehand", async () => {
  class Day extends Date {}
  const [Taken, uses]: [DateConstructor, string[]] = [Date, []];
  const cloners = new Map<unknown, (date: Date) => Date>([[Date, (date) => new Date(date)]]);
  const watched = (body: () => unknown): unknown =>
    watchingSources(
      (what) => uses.push(what),
      async () => [body(), await sleep(1).then(body)],
    );
  const [date, day] = [new Date(5), new Day(5)];
  const check = (): unknown => [
    [cloners.get(date.constructor)?.(date), structuredClone(date), new Day(+day)],
    [Taken === Date, new Date(5).constructor === Date, day.constructor === Day, day instanceof Date],
  ];
  const expected = [
    [date, date, day],
    [true, true, true, true],
  ];
  expect([await watched(check), uses]).toEqual([[expected, expected], []]);
  await watched(() => new Taken().getDay());
  expect(uses).toEqual([PRESENT_DATE, PRESENT_DATE]);
});

test(
  "a date from the data that happens to be the present costs one run, and is not reported",
  play(async ({ sim, call, write, read, errors }) => {
    const due = idOf((org) => new Date(org.rate).toISOString());
    await write((org) => (org.rate = Date.now() + 500));
    await read(async (org) => (await sleep(org.rate - Date.now()), org.derive(due)));
    for (let turn = 0; turn < 3; turn++) await sim.sleep(2).then(() => call.derive(due));
    expect([runs, errors]).toEqual([2, []]);
  }),
);

test(
  "a result lasts until the full minute, and a method whose result then differs is no longer kept",
  play(async ({ sim, call, errors }) => {
    const { now } = Date;
    const hidden = idOf(() => now());
    await sim.sleep(90_000 - (now() % 60_000));
    await call.derive(BILL);
    await sim.sleep(40_000);
    expect([await call.derive(BILL), await call.derive(BILL), runs, errors]).toEqual([10, 10, 6, []]);
    const times = [await call.derive(hidden)];
    for (const pause of [55_000, 10]) times.push(await sim.sleep(pause).then(() => call.derive(hidden)));
    expect([new Set(times).size, errors]).toEqual([3, [expect.stringContaining("something besides fields")]]);
  }),
);

test(
  "nothing is kept after a failed read, or for an object as an argument",
  play(async ({ call, errors }) => {
    const caught = idOf((org) => org.rows.first(-1).catch(() => 0));
    for (let turn = 0; turn < 2; turn++) await Promise.all([call.derive(caught), call.derive(RATE, {})]);
    expect([runs, errors]).toEqual([4, [expect.stringContaining("an object as an argument")]]);
  }),
);

test(
  "what another object or keyspace has answered is not kept",
  play(async ({ sim, call }) => {
    const { notes } = await sim.connect({ keyspaces: { notes: map<number>() } });
    const other = sim.db.orgs.get("other").call;
    const readers = [idOf(() => notes.get("org", "rate")), idOf(() => other.read(RATE))];
    for (const rate of [2, 3]) {
      await Promise.all([notes.set("org", "rate", rate), other.write(idOf((org) => (org.rate = rate)))]);
      for (const id of readers) expect(await call.derive(id)).toBe(rate);
    }
  }),
);

test(
  "no result outlives an erasure or a migration",
  play(async ({ sim, server, call, write }) => {
    await call.derive(BILL);
    await write(() => servedContext().erase());
    expect(await call.derive(BILL)).toBe(0);
    await write((org) => (org.text = "stored"));
    await server.close();
    const orgs = served(Org, { ...options, version: 2, migrations: { 2: (old) => ({ ...old, rate: 5 }) } });
    const next = await sim.connect({ keyspaces: { orgs } });
    await next.orgs.serve();
    expect(await next.orgs.get("org").call.derive(RATE)).toBe(5);
  }),
);

const rowsOf =
  (user: string): Script<Promise<number>> =>
  async (org) =>
    (await org.rows.by("user", user).first(Infinity)).length;

test(
  "each run reads within a limit of its own, whatever is kept and whoever calls it",
  play(async ({ call, write, read }) => {
    // The rows of two users together are over the limit of 8 MiB.
    for (const user of ["b", "c"])
      await write((org) => {
        for (let row = 0; row < 20; row++)
          org.rows.add({ user, tokens: 0, text: "x".repeat(250_000) } as never);
      });
    const [b, c] = [idOf(rowsOf("b")), idOf(rowsOf("c"))];
    const sumBy =
      (...keys: unknown[]): Script =>
      async (org) =>
        ((await org.derive(b, ...keys)) as number) +
        ((await org.derive(c, ...keys)) as number) +
        (await rowsOf("b")(org));
    const [sum, both] = [
      idOf(sumBy()),
      idOf(async (org) => (await rowsOf("b")(org)) + (await rowsOf("c")(org))),
    ];
    const codeOf = (result: unknown): Promise<unknown> =>
      Promise.resolve(result).catch(({ code }: { code: string }) => code);
    const afterWrite = (script: Script): Promise<unknown> => write((org) => (org.rate++, script(org)));
    const nested: Script = async (org) => [await org.derive(sum), await rowsOf("c")(org)];
    for (const caller of [read, read, write, afterWrite]) {
      expect([await caller(nested), await caller(sumBy()), await caller(sumBy({}))]).toEqual([
        [60, 20],
        60,
        60,
      ]);
      expect(await caller((org) => codeOf(org.derive(both)))).toBe("too-large");
      expect(await caller((org) => codeOf(scripts[both]!(org)))).toBe("too-large");
    }
    const yielded: unknown[] = [];
    for await (const result of call.work(idOf((org) => org.derive(both)))) yielded.push(result);
    expect(yielded).toEqual([40]);
  }),
);

test("a call that has written does not hold the rows that its computed methods read", () => {
  const hold = vi.spyOn(HeldRows.prototype, "hold");
  onTestFinished(() => hold.mockRestore());
  return play(async ({ write }) => {
    hold.mockClear();
    expect(await write((org) => (org.rate++, org.derive(TOKENS)))).toBe(10);
    expect(hold).not.toHaveBeenCalled();
  })();
});

test("results add to the object's weight, within a bound, and can be dropped", () => {
  const touch = vi.spyOn(ObjectMemory.prototype, "touch");
  onTestFinished(() => touch.mockRestore());
  return play(async ({ read }) => {
    const large = idOf(() => "x".repeat(2 ** 20));
    for (let key = 0; key < 10; key++) await read((org) => void org.derive(large, key));
    const [object] = touch.mock.lastCall!;
    expect(Math.round(object.weight / 2 ** 20)).toBe(7);
    object.shrink!();
    expect(object.weight).toBeLessThan(2000);
  })();
});

test("the option lists ordinary methods of a served class", () => {
  for (const name of ["rate", "work"])
    expect(() => served(Org, { computed: [name] })).toThrow("computed lists");
  class Counter {
    count = 0;
  }
  expect(() => replicated(Counter, { computed: [] })).toThrow("for served classes");
});

test.each([1, 2, 3])("each result equals a fresh run under concurrent calls: seed %i", (seed) =>
  simulate({ keyspaces, seed, ...(seed < 3 && { nodes: 1, faults: [] }) }, async (sim) => {
    const below = (count: number): number => Math.floor(Math.random() * count);
    const pick = <T>(all: readonly T[]): T => all[below(all.length)]!;
    const slow: Script = (org) => sleep(below(30)).then(() => org.rate);
    const count: Script = (org) => org.rows.by("user", "b").count();
    const pairs: [number, Script][] = [
      [FIELDS, fields],
      [RATE, (org) => org.rate],
      [TOKENS, tokens],
      [BILL, async (org) => (await tokens(org)) * org.rate],
      [idOf(slow), slow],
      [idOf(count), count],
    ];
    const changes: Script[] = [
      (org) => (org.rate = 3 - org.rate),
      (org) => (org.rate = 3 - org.rate),
      (org) => (org.text += "."),
      (org) => pick(org.plans).seats++,
      (org) => org.plans.push({ seats: 0 }),
      (org) => org.limits.delete("a") || org.limits.set("a", 1),
      (org) => org.flags[0]!++,
      (org) => org.rows.set(String(below(4)), { user: pick(["a", "b"]), tokens: below(100) }),
      (org) => org.rows.add({ user: "a", tokens: below(100) }),
      (org) => (below(4) === 0 ? org.rows.clear() : org.rows.delete(String(below(4)))),
      async (org) => (await org.rows.first(2)).map(({ value }) => value.tokens++),
    ];
    const wrong: unknown[] = [];
    let hits = 0;
    const compare = async (org: Org, [id, fresh] = pick(pairs)): Promise<void> => {
      const before = runs;
      const result = org.derive(id);
      hits += Number(runs === before);
      const [got, expected] = await Promise.all([result, fresh(org)]);
      if (JSON.stringify(got) !== JSON.stringify(expected)) wrong.push({ id, got, expected });
    };
    const compareAll = (org: Org): Promise<unknown> => Promise.all(pairs.map((pair) => compare(org, pair)));
    const reader = idOf((org) => sleep(below(2) * below(150)).then(() => compareAll(org)));
    // Calls go on while background work awaits, so only a synchronous method has one right result there.
    const work = idOf((org) => compare(org, pairs[0]));
    const timer = idOf(compareAll);
    const writer = idOf(async (org) => {
      if (below(2) === 0) await compare(org);
      await pick(changes)(org);
      if (below(2) === 0) await compareAll(org);
      if (below(8) === 0) servedContext().start("work", work);
      if (below(8) === 0) servedContext().timers.set("write", { after: 5, args: [timer] });
      if (below(4) === 0) throw new Error("rolled back");
    });
    await sim.spawn("server", async (db) => void (await db.orgs.serve({ onError() {} }))).ready();
    const { call } = sim.db.orgs.get("org");
    const shown = pagesOf(sim, "ada")[0]!.orgs.get("org", "shown");
    shown.subscribe(() => {});
    for (let round = 0; round < 25; round++)
      await Promise.allSettled(
        Array.from({ length: 8 }, (_, at) =>
          sim.sleep(below(80)).then(() => (at % 2 ? call.read(reader) : call.write(writer))),
        ),
      );
    await sim.heal();
    await sim.sleep(15_000);
    expect(wrong).toEqual([]);
    expect(hits).toBeGreaterThan(50);
    expect(shown.view).toEqual({ id: "ada", bill: await call.read(idOf(pairs[3]![1])) });
  }),
);
