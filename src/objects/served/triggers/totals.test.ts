/** A total that a trigger keeps, through migrations, refusals and generators that never yield. */
import { expect, onTestFinished, test, vi } from "vitest";
import { PROGRESS_FIELD, progressOf, servedKey } from "../../../api/objects/served.ts";
import {
  bytes,
  counter,
  map,
  served,
  servedContext,
  table,
  type Table,
  type TableOptions,
} from "../../../entries/client.ts";
import { simulate } from "../../../entries/testing.ts";
import { ObjectStore } from "../owner/store.ts";
import { sleep } from "../tables/scene.testkit.ts";

type Row = { boxes?: number; units?: number };

const tally = (key: string, by: number): void => {
  const { writes, db } = servedContext();
  (writes(db)["tally"] as { increment(key: string, by: number): void }).increment(key, by);
};

class Stock {
  rows = table<Row>();
  total = 0;

  fill(boxes: number): void {
    for (const key of "abc") this.rows.set(key, { boxes });
  }
  clear(): void {
    this.rows.clear();
  }
  read(): number {
    return this.total;
  }
  async *busy(keys: number): AsyncGenerator<void> {
    for (let at = 0; at < 300; at++, await sleep(5))
      if (keys === 0) tally("busy", 1);
      else this.rows.set(`k${at % keys}`, { boxes: 1 });
    yield;
  }
  _boxes(_key: string, row?: Row, old?: Row): void {
    this.total += (row?.boxes ?? 0) - (old?.boxes ?? 0);
  }
  _units(_key: string, row?: Row, old?: Row): void {
    this.total += (row?.units ?? 0) - (old?.units ?? 0);
  }
  _either(_key: string, row?: Row, old?: Row, from?: number): void {
    this.total += (row?.units ?? 0) - ((from === 1 ? old?.boxes : old?.units) ?? 0);
  }
  _withDefault(key: string, row?: Row, old?: Row, from = 2): void {
    this._either(key, row, old && { ...old }, from);
  }
  _tally(key: string): void {
    for (let at = 0; at < (key === "b" ? 1_100 : 1); at++) tally(key, Number.MAX_SAFE_INTEGER);
  }
}

const BOXES = { onChange: "_boxes" } as const;

const keyspacesOf = (declared: TableOptions<Row>, version = 1) => ({
  stocks: served<Stock>(
    class extends Stock {
      override rows = table(declared);
    },
    { shards: 1, version, ...(version > 1 && !declared.migrations && { migrations: { [version]: null } }) },
  ),
  tally: counter(),
});

type Simulated = Parameters<Parameters<typeof simulate<ReturnType<typeof keyspacesOf>>>[1]>[0];

async function sceneOf({ db, connect }: Simulated) {
  let server = await db.stocks.serve();
  const { call } = db.stocks.get("one");
  await call.fill(1);
  /** Resolves to the failures of the upgrade. */
  async function deploy(...release: Parameters<typeof keyspacesOf>) {
    await server.close();
    const { stocks } = await connect({ keyspaces: keyspacesOf(...release) });
    server = await stocks.serve({ onError: () => undefined });
    return (await stocks.upgrade()).failed.map(({ error, rows }) => [error.message, rows]);
  }
  return { db, call, deploy };
}

const play = (
  story: (scene: Awaited<ReturnType<typeof sceneOf>>) => Promise<void>,
  declared: TableOptions<Row> = BOXES,
) =>
  simulate({ keyspaces: keyspacesOf(declared), nodes: 1, seed: 1, faults: [] }, async (sim) =>
    story(await sceneOf(sim)),
  );

test.each(["nothing", "changed", "cleared"])(
  "a total follows migrated values, after a rollback has %s",
  (what) =>
    play(async ({ call, deploy }) => {
      await deploy({});
      if (what !== "nothing") await call.fill(2);
      if (what === "cleared") await call.clear();
      expect(
        await deploy({ ...BOXES, migrations: { 2: ({ boxes }) => ({ boxes: 12 * boxes, units: 0 }) } }, 2),
      ).toEqual([]);
      expect(await call.read()).toBe({ nothing: 36, changed: 72, cleared: 0 }[what]);
      await call.clear();
      expect(await call.read()).toBe(0);
    }),
);

test("a trigger that reads a renamed field of an old row fails until it takes the version", () =>
  play(async ({ call, deploy }) => {
    const migrations = { 2: ({ boxes }: Row): Row => ({ units: 12 * boxes! }) };
    expect(await deploy({ onChange: "_units", migrations }, 2)).toEqual([
      [expect.stringContaining("old.units had another shape"), [{ table: "rows", key: "a" }]],
    ]);
    expect(await deploy({ onChange: "_units" }, 2)).toEqual([
      [expect.stringContaining("migration to version 2 back"), [{ table: "rows", key: "a" }]],
    ]);
    expect(await deploy({ onChange: "_either", migrations }, 2)).toEqual([]);
    expect(await call.read()).toBe(36);
  }));

test("a trigger's parameter for the version may have a default", () =>
  play(async ({ call, deploy }) => {
    const migrations = { 2: ({ boxes }: Row): Row => ({ units: 12 * boxes! }) };
    expect(await deploy({ onChange: "_withDefault", migrations }, 2)).toEqual([]);
    expect(await call.read()).toBe(36);
  }));

test("a trigger gets rows after all their steps, and waits while its old rows lack one", () =>
  play(async ({ call, deploy }) => {
    const third = { 3: ({ boxes }: Row): Row => ({ units: 12 * boxes! }) };
    const migrations = { 2: ({ boxes }: Row): Row => ({ boxes: boxes! + 1 }), ...third };
    expect(String(await deploy({ onChange: "_units", migrations }, 3))).toContain("had another shape");
    expect(String(await deploy({ onChange: "_units", migrations: third }, 3))).toContain("lack step 2");
    expect(await deploy({ onChange: "_either", migrations }, 3)).toEqual([]);
    expect(await call.read()).toBe(72);
  }));

test("an upgrade names the row whose writes are refused", () =>
  play(async ({ deploy }) => {
    expect(await deploy({ onChange: "_tally" })).toEqual([
      [expect.stringContaining("overflow"), [{ table: "rows", key: "b" }]],
    ]);
  }, {}));

class Shelves {
  fill(name: string): void {
    (Reflect.get(this, name) as Table<number>).set("a", 1);
  }
  _first(_key: string, row = 0, old = 0): void {
    tally("first", row - old);
  }
  _second(_key: string, row = 0, old = 0): void {
    tally("second", row - old);
  }
}

/** `triggers` are by table. Version 2 moves the table `b` to `a`. */
function shelvesOf(version: number, triggers: Record<string, `_${string}` | null>) {
  class Release extends Shelves {
    constructor() {
      super();
      for (const [name, onChange] of Object.entries(triggers))
        Reflect.set(this, name, table(onChange === null ? {} : { onChange }));
    }
  }
  const migrations = { 2: ({ b }: { b: unknown }): object => ({ a: b }) };
  return {
    shelves: served(Release, { shards: 1, version, ...(version > 1 && { migrations }) }),
    tally: counter(),
  };
}

test.each([false, true])("removed rows reach their own trigger across a rename, when erased: %s", (erases) =>
  simulate(
    { keyspaces: shelvesOf(1, { a: "_first", b: "_second" }), nodes: 1, seed: 1, faults: [] },
    async ({ db, connect }) => {
      let server = await db.shelves.serve();
      async function deploy(...release: Parameters<typeof shelvesOf>) {
        await server.close();
        const { shelves } = await connect({ keyspaces: shelvesOf(...release) });
        server = await shelves.serve();
        return shelves;
      }
      for (const name of "ab") await db.shelves.get("one").call.fill(name);
      if (erases) await (await deploy(1, { a: null, b: null })).delete("one");
      const shelves = await deploy(2, { a: "_second" });
      await shelves.get("one").call.fill("a");
      expect((await shelves.upgrade()).failed).toEqual([]);
      expect([await db.tally.get("first"), await db.tally.get("second")]).toEqual([0, 1]);
    },
  ),
);

test("a table that a version lacks keeps its trigger for its return, and is freed with its object", () =>
  simulate({ keyspaces: keyspacesOf(BOXES), nodes: 1, seed: 1, faults: [] }, async ({ db, connect }) => {
    const first = await db.stocks.serve();
    for (const name of ["one", "erased"]) await db.stocks.get(name).call.fill(1);
    await first.close();
    class Bare {
      total = 0;
    }
    const bare = await connect({
      keyspaces: { stocks: served(Bare, { shards: 1, version: 2, migrations: { 2: null } }) },
    });
    const second = await bare.stocks.serve();
    await bare.stocks.upgrade();
    await bare.stocks.delete("erased");
    await sleep(1_000);
    const raw = await connect({ keyspaces: { stocks: map({ codec: bytes(), shards: 1 }) } });
    const progress = await raw.stocks.get(servedKey("erased"), PROGRESS_FIELD);
    expect(progressOf(progress!)).toMatchObject({ isBlank: true, tables: { garbage: [] } });
    await second.close();
    const { stocks } = await connect({ keyspaces: keyspacesOf(BOXES, 3) });
    await stocks.serve();
    await stocks.upgrade();
    expect(await stocks.get("one").call.read()).toBe(3);
  }));

/** Has each read and each commit outlast several writes of the generator. */
function slowDownStore(): void {
  const { read, commit } = ObjectStore.prototype;
  vi.spyOn(ObjectStore.prototype, "read").mockImplementation(function (this: ObjectStore, ...args) {
    return sleep(15).then(() => read.apply(this, args));
  });
  vi.spyOn(ObjectStore.prototype, "commit").mockImplementation(function (this: ObjectStore, ...args) {
    setTimeout(() => commit.apply(this, args), 15);
  });
  onTestFinished(() => void vi.restoreAllMocks());
}

test.each([
  ["uses writes", 0, 200, "ended"],
  ["sets the same rows", 10, 200, "ended"],
  ["sets ever new rows", 9_999, 1_200, "faster than their trigger"],
])("calls go on beside a generator that never yields and %s", (_what, keys, longest, end) =>
  play(async ({ db, call }) => {
    slowDownStore();
    const items = call.busy(keys)[Symbol.asyncIterator]();
    const busy = items.next().then(() => "ended", String);
    for (let at = 0; at < 10; at++) {
      await sleep(100);
      expect(await Promise.race([call.read(), sleep(longest)])).toBeGreaterThanOrEqual(3);
    }
    expect(await busy).toContain(end);
    expect(await db.tally.get("busy")).toBe(keys === 0 ? 300 : 0);
    await call.clear();
    expect(await call.read()).toBe(0);
  }),
);
