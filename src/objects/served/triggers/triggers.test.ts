import { expect, test } from "vitest";
import { servedKey } from "../../../api/objects/served.ts";
import {
  bytes,
  counter,
  map,
  served,
  servedContext,
  type ServedOptions,
  table,
  type TableOptions,
} from "../../../entries/client.ts";
import { simulate } from "../../../entries/testing.ts";
import { sleep } from "../tables/scene.testkit.ts";

type Row = { number: number };
type Script = (self: Ledger) => unknown;

const scripts: Script[] = [];
/** What the trigger does first. */
let hook: (self: Ledger, key: string, row?: Row) => void;

/** Gets the changes as messages, and refuses one that does not continue the last. */
class Copy {
  numbers = new Map<string, number>();
  changes = 0;

  change(key: string, number?: number, old?: number): void {
    expect([key, old]).toEqual([key, this.numbers.get(key)]);
    if (number === undefined) this.numbers.delete(key);
    else this.numbers.set(key, number);
    this.changes++;
  }
  read() {
    return { numbers: Object.fromEntries(this.numbers), changes: this.changes };
  }
}

class Ledger {
  rows = table<Row>();
  count = 0;
  /** Set by a call, so that a trigger which runs on a new state sends elsewhere. */
  target = "nobody";

  run(script: number): unknown {
    this.target = "copy";
    return scripts[script]!(this);
  }
  async read() {
    const rows = await this.rows.first(Infinity);
    return {
      numbers: Object.fromEntries(rows.map(({ key, value }) => [key, value.number])),
      count: this.count,
    };
  }
  async *stream(script: number): AsyncGenerator<void> {
    yield;
    await this.run(script);
  }
  _onRow(key: string, row?: Row, old?: Row): void {
    const { send, db, writes } = servedContext();
    hook(this, key, row);
    this.count += Number(row !== undefined) - Number(old !== undefined);
    send(db.copies, this.target).change(key, row?.number, old?.number);
    (writes(db)["tally"] as { increment(key: string, by: number): void }).increment("changes", 1);
  }
}

const TRIGGER = { onChange: "_onRow" } as const;

const keyspacesOf = (declared: TableOptions<Row>, options: ServedOptions<Ledger> = {}) => ({
  ledgers: served<Ledger>(
    class extends Ledger {
      override rows = table(declared);
    },
    { shards: 1, readOnly: ["read"], ...options },
  ),
  copies: served(Copy, { shards: 1 }),
  tally: counter(),
});

type Simulated = Parameters<Parameters<typeof simulate<ReturnType<typeof keyspacesOf>>>[1]>[0];

async function sceneOf({ db, connect }: Simulated) {
  const errors: string[] = [];
  const onError = (error: unknown): number => errors.push(String(error));
  const { call } = db.ledgers.get("one");
  const raw = await connect({ keyspaces: { ledgers: map({ codec: bytes(), shards: 1 }) } });
  let { ledgers } = db;
  let server = await ledgers.serve({ onError });
  const receiver = await db.copies.serve({ onError });
  hook = () => undefined;
  return {
    db,
    call,
    errors,
    receiver,
    run: (script: Script) => call.run(scripts.push(script) - 1),
    async stream(script: Script): Promise<void> {
      for await (const item of call.stream(scripts.push(script) - 1)) expect(item).toBeUndefined();
    },
    async deploy(...release: Parameters<typeof keyspacesOf>): Promise<void> {
      await server.close();
      ({ ledgers } = await connect({ keyspaces: keyspacesOf(...release) }));
      server = await ledgers.serve({ onError });
    },
    upgrade: async () => (await ledgers.upgrade()).failed.map(({ error }) => String(error)),
    fields: () => raw.ledgers.size(servedKey("one")),
    /** The trigger has run so often, and all that it keeps agrees with the rows. */
    async expectChanges(changes: number, wait = 3_000): Promise<void> {
      await sleep(wait);
      const copy = await db.copies.get("copy").call.read();
      const { numbers, count } = await call.read();
      expect(errors).toEqual([]);
      expect([copy.changes, await db.tally.get("changes"), count]).toEqual([
        changes,
        changes,
        Object.keys(numbers).length,
      ]);
      expect(copy.numbers).toEqual(numbers);
    },
  };
}

const play =
  (
    story: (scene: Awaited<ReturnType<typeof sceneOf>>) => Promise<void>,
    declared: TableOptions<Row> = TRIGGER,
  ) =>
  () =>
    simulate({ keyspaces: keyspacesOf(declared), nodes: 1, seed: 1, faults: [] }, async (sim) =>
      story(await sceneOf(sim)),
    );

const set =
  (key: string, number: number): Script =>
  ({ rows }) =>
    rows.set(key, { number });
const fill =
  (count: number): Script =>
  ({ rows }) => {
    for (let number = 0; number < count; number++) rows.set(`k${number}`, { number });
  };
const refuseNegative: typeof hook = (_self, _key, row) => {
  if (row !== undefined && row.number < 0) throw new Error("negative");
};

test("a trigger is a synchronous method that no caller can call", () => {
  expect(() => keyspacesOf({ onChange: "run" as never })).toThrow("begins with _");
  expect(() => keyspacesOf({ onChange: "_onRows" })).toThrow("which the class lacks");
  expect(() => keyspacesOf(TRIGGER, { methods: ["_onRow"] as never })).toThrow("not one of the methods");
  class Awaiting {
    rows = table(TRIGGER);
    async _onRow(): Promise<void> {}
  }
  expect(() => served(Awaiting)).toThrow("cannot await");
});

test(
  "a trigger gets the net change of a method, a timer, a stream and background work",
  play(async ({ run, stream, expectChanges }) => {
    await run((self) => [
      set("a", 1)(self),
      set("a", 2)(self),
      self.rows.delete(self.rows.add({ number: 0 })),
    ]);
    await run((self) => [set("a", 2)(self), self.rows.delete("absent")]);
    await run(() => servedContext().timers.set("run", { after: 1, args: [scripts.push(set("b", 1)) - 1] }));
    await run(() => servedContext().start("stream", scripts.push(set("c", 1)) - 1));
    await stream(set("a", 3));
    await expectChanges(4);
    await stream((self) => [self.rows.clear(), set("a", 4)(self)]);
    await expectChanges(7);
  }),
);

test.each(["run", "stream"] as const)("a trigger that throws, loops or writes too much fails its %s", (way) =>
  play(async (scene) => {
    await scene.run(set("a", 1));
    const failures: [typeof hook, string][] = [
      [refuseNegative, "negative"],
      [(self, key, row) => set(key, row!.number + 1)(self), "keep changing"],
      [(self, key) => set(`${key}+`, 1)(self), "keep changing"],
      [(_self, _key, row) => row!.number++, "its copy of a row"],
      [(self) => fill(10_001)(self), "10,000 rows"],
    ];
    for (const [failing, message] of failures) {
      hook = failing;
      await expect(scene[way](set("a", -1))).rejects.toThrow(message);
      await expect(scene[way](({ rows }) => rows.add({ number: -1 }))).rejects.toThrow(message);
    }
    expect(scene.errors.splice(0).filter((error) => !error.includes("A trigger of"))).toEqual([]);
    await scene.expectChanges(1);
  })(),
);

test.each([0, 500])("background work fails if its trigger throws, %i ms before its own end", (rest) =>
  play(async ({ run, errors, expectChanges }) => {
    await run(fill(1));
    hook = refuseNegative;
    let attempts = 0;
    const work: Script = async (self) => {
      await sleep(100);
      set("k0", -++attempts)(self);
      if (rest > 0) await sleep(rest);
    };
    await run(() => servedContext().start("stream", scripts.push(work) - 1));
    await sleep(5_000);
    expect([attempts, errors.splice(0)]).toEqual([1, [expect.stringContaining("negative")]]);
    expect(await run(() => servedContext().background.map(({ error }) => error))).toEqual([
      "A trigger has failed on its changes.",
    ]);
    await expectChanges(1);
  })(),
);

test.each(["new", "stored"])("a generator fails if it changes a %s row that a trigger has replaced", (kind) =>
  play(async ({ run, stream, call }) => {
    if (kind === "stored") await run(set("a", 1));
    hook = (self, key, row) => row && row.number < 0 && set(key, -row.number)(self);
    const change =
      (storesAgain: boolean): Script =>
      async ({ rows }) => {
        const row = { number: -2 };
        rows.set("a", row);
        await sleep(100);
        if (storesAgain) rows.set("a", { number: row.number - 1 });
        else row.number--;
      };
    await expect(stream(change(false))).rejects.toThrow("would be lost");
    await stream(change(true));
    expect((await call.read()).numbers).toEqual({ a: 3 });
  })(),
);

test(
  "the trigger of an erased object finds what it has changed for earlier rows, also at the next server",
  play(async ({ db, run, deploy, errors, fields, expectChanges }) => {
    await run(fill(300));
    const counts = new Map<string, number>();
    let refused = "k80";
    hook = (self, key) => {
      if (key === refused) throw new Error("not yet");
      counts.set(key, self.count);
    };
    await db.ledgers.delete("one");
    await sleep(2_000);
    refused = "";
    errors.length = 0;
    await deploy(TRIGGER);
    await expectChanges(600, 35_000);
    expect([...counts.values()]).toEqual(Array.from({ length: 300 }, (_, at) => 300 - at));
    expect(await fields()).toBeLessThan(15);
  }),
);

test(
  "no reader finds a generator's row without what its trigger has done",
  play(async ({ call, stream, expectChanges }) => {
    const writing = stream(async (self) => {
      for (let number = 0; number < 20; number++, await sleep(3)) set(`k${number}`, number)(self);
    });
    const reads = Array.from({ length: 100 }, (_, delay) => sleep(delay).then(() => call.read()));
    for (const { numbers, count } of await Promise.all(reads))
      expect(Object.keys(numbers)).toHaveLength(count);
    await writing;
    await expectChanges(20);
  }),
);

test.each([false, true])("background work writes while a method awaits, which fails: %s", (fails) =>
  play(async ({ run, expectChanges }) => {
    await run(fill(2));
    const work = scripts.push((self) => sleep(200).then(() => set("k0", 7)(self))) - 1;
    await run(() => servedContext().start("stream", work));
    await sleep(100);
    const method = run(async (self) => {
      set("k1", 8)(self);
      await sleep(300);
      if (fails) throw new Error("on purpose");
    });
    expect(
      await method.then(
        () => false,
        () => true,
      ),
    ).toBe(fails);
    await expectChanges(fails ? 3 : 4);
  })(),
);

test(
  "existing rows pass a new trigger once, and wait behind one that it refuses",
  play(async ({ run, deploy, upgrade, errors, expectChanges }) => {
    await run((self) => [fill(300)(self), set("k250", -1)(self)]);
    hook = refuseNegative;
    await deploy(TRIGGER);
    expect(await upgrade()).toEqual([expect.stringContaining("fails for the row k250 of rows: negative")]);
    await expect(run(({ rows }) => rows.add({ number: -1 }))).rejects.toThrow("negative");
    await deploy(TRIGGER);
    await run((self) => [set("k0", 5)(self), set("k250", 5)(self), self.rows.delete("k99")]);
    expect(await upgrade()).toEqual([]);
    expect(new Set(errors.splice(0)).size).toBe(1);
    await expectChanges(300);
  }, {}),
);

test(
  "what a rollback without the trigger changes is passed when the trigger is back",
  play(async ({ run, deploy, expectChanges }) => {
    await run(fill(3));
    await deploy({});
    for (const script of [set("k0", -7), set("k0", -8), set("new", 1)]) await run(script);
    await run(({ rows }) => rows.delete("k1"));
    hook = (self, key, row) => row && row.number < 0 && set(key, -row.number)(self);
    await deploy(TRIGGER);
    await expectChanges(7, 35_000);
    expect(await run(({ rows }) => rows.get("k0"))).toEqual({ number: 8 });
    await deploy({});
    await run(set("k2", 9));
    await run((self) => [self.rows.clear(), set("k0", 1)(self)]);
    await deploy(TRIGGER);
    await expectChanges(12, 35_000);
  }),
);

test(
  "calls go on passing the trigger while a rollback's changes wait",
  play(async ({ run, stream, deploy, errors, expectChanges }) => {
    await run(fill(3));
    await deploy({});
    for (const key of ["k0", "k1", "k2"]) await run(set(key, -1));
    hook = refuseNegative;
    await deploy(TRIGGER);
    await expect(run(set("k2", -2))).rejects.toThrow("negative");
    await stream(set("k2", 5));
    await run(async ({ rows }) => ((await rows.get("k1"))!.number = 5));
    await run(({ rows }) => rows.delete("k0"));
    expect(errors.splice(0)).toEqual([expect.stringContaining("row k0")]);
    await expectChanges(6);
  }),
);

test(
  "a new version without the trigger frees its backlog",
  play(async ({ run, deploy, upgrade, fields }) => {
    await run(fill(50));
    await deploy({});
    await run(({ rows }) => rows.clear());
    expect(await upgrade()).toEqual([]);
    await deploy({}, { version: 2, migrations: { 2: null } });
    expect(await upgrade()).toEqual([]);
    await sleep(3_000);
    expect(await fields()).toBeLessThan(15);
  }),
);

test(
  "the rows that a migration changes pass the trigger",
  play(async ({ run, deploy, upgrade, expectChanges }) => {
    await run(fill(200));
    await deploy(
      { ...TRIGGER, migrations: { 2: ({ number }: Row) => ({ number: Math.min(number, 49) }) } },
      { version: 2 },
    );
    expect(await upgrade()).toEqual([]);
    await expectChanges(350);
  }),
);

test(
  "a large table is cleared at once, and its trigger follows in order",
  play(async ({ run, fields, expectChanges }) => {
    await run(fill(501));
    await run((self) => [self.rows.clear(), set("k99", 1)(self), self.rows.add({ number: 1 })]);
    await expectChanges(1_004, 10_000);
    expect(await fields()).toBeLessThan(15);
  }),
);

test(
  "the rows of a deleted object pass its trigger, which has its last fields, also at the next server",
  play(async ({ db, run, deploy, fields, expectChanges }) => {
    await run(fill(200));
    await deploy({});
    await db.ledgers.delete("one");
    await deploy(TRIGGER);
    await expectChanges(400, 35_000);
    expect([await db.ledgers.exists("one"), (await fields()) < 15]).toEqual([false, true]);
    await run(fill(2));
    await Promise.all([run(() => servedContext().erase()), run(set("k1", 5))]);
    await expectChanges(405);
  }),
);

test.each(["run", "stream"] as const)("a trigger can erase its object in a %s", (way) =>
  play(async (scene) => {
    await scene.run(fill(2));
    hook = (_self, _key, row) => row && servedContext().erase();
    await scene[way](set("k0", 5));
    await scene.expectChanges(5);
    expect(await scene.db.ledgers.exists("one")).toBe(false);
  })(),
);

test("a backlog whose trigger ends its servers is paused, and calls go on", () =>
  simulate({ keyspaces: keyspacesOf({}), nodes: 1, seed: 1, faults: [] }, async ({ db, spawn }) => {
    const [first, { call }] = [await db.ledgers.serve(), db.ledgers.get("one")];
    await call.run(scripts.push(fill(1)) - 1);
    await first.drain();
    const kills = new Map<unknown, () => void>();
    const options = { keyspaces: keyspacesOf(TRIGGER) };
    for (let at = 0; at < 8; at++) {
      const server = spawn(
        `server ${at}`,
        (own) => {
          kills.set(own.ledgers, () => server.kill());
          return own.ledgers.serve({ onError: () => undefined });
        },
        options,
      );
    }
    let deaths = 0;
    hook = () => {
      kills.get(servedContext().db["ledgers"])!();
      deaths++;
    };
    for (let second = 0; second < 20; second++, await sleep(1_000)) await call.run(scripts.push(() => 0) - 1);
    expect(deaths).toBeGreaterThan(1);
    expect(deaths).toBeLessThan(6);
    hook = () => undefined;
    await sleep(60_000);
    expect((await call.read()).count).toBe(1);
  }));

test("a trigger follows rows from an array into a table, through a rename, and out with the table", () =>
  simulate({ keyspaces: {}, nodes: 1, seed: 1, faults: [] }, async ({ connect }) => {
    const releases: [
      fields: () => object,
      step: (old: { log: string[]; takes: number; rows: unknown }) => object,
      log: string[],
    ][] = [
      [() => ({ rows: [1, 2] }), (old) => old, []],
      [() => ({ rows: table(TRIGGER) }), (old) => old, ["+1", "+2"]],
      [() => ({ renamed: table(TRIGGER) }), ({ rows, ...others }) => ({ ...others, renamed: rows }), []],
      [() => ({}), ({ log, takes }) => ({ log, takes }), ["-1", "-2"]],
    ];
    for (const [at, [fields, step, log]] of releases.entries()) {
      class Release {
        log: string[] = [];
        takes = 0;
        constructor() {
          Object.assign(this, fields());
        }
        take(): string[] {
          this.takes++;
          return this.log.splice(0);
        }
        _onRow(_key: string, row?: number, old?: number): void {
          this.log.push(row === undefined ? `-${old}` : `+${row}`);
        }
      }
      const { logs } = await connect({
        keyspaces: {
          logs: served(Release, { shards: 1, version: at + 1, migrations: at > 0 ? { [at + 1]: step } : {} }),
        },
        ensure: true,
      });
      const server = await logs.serve();
      expect((await logs.upgrade()).failed).toEqual([]);
      expect(await logs.get("one").call.take()).toEqual(log);
      await server.drain();
    }
  }));

test(
  "a backlog waits for its messages, and leaves room for those of calls",
  play(async ({ run, deploy, db, receiver, expectChanges }) => {
    await run(fill(2_200));
    await receiver.drain();
    await deploy(TRIGGER);
    await run(() => "loads the object");
    await sleep(2_000);
    expect(await run(() => servedContext().undelivered)).toBe(2_048);
    await db.copies.serve();
    await expectChanges(2_200, 15_000);
  }, {}),
);

test("no method starts while the trigger of a row that work has changed waits for the old row", () => {
  const runs: string[] = [];
  class Station {
    readonly parcels = table<{ state: string }>({ onChange: "_onParcel" });

    put(key: string): void {
      this.parcels.set(key, { state: "new" });
    }
    notify(): void {
      servedContext().start("_notify");
    }
    async lookUp(): Promise<void> {
      runs.push("call");
      await sleep(400);
    }
    async *_notify(): AsyncGenerator<void> {
      runs.push("work");
      const parcel = await this.parcels.get("a");
      await sleep(1500);
      parcel!.state = "sending";
      yield sleep(2000);
    }
    _onParcel(): void {}
  }
  const stations = served(Station, { shards: 1 });
  return simulate({ keyspaces: { stations }, nodes: 1, seed: 1, faults: [] }, async ({ db }) => {
    const errors: unknown[] = [];
    await db.stations.serve({ onError: (error) => errors.push(error) });
    const { call } = db.stations.get("north");
    await Promise.all([call.put("a"), call.notify(), sleep(600)]);
    await Promise.all([call.put("b"), sleep(1600)]);
    await Promise.all([call.lookUp(), sleep(3000)]);
    expect([runs, errors]).toEqual([["work", "call"], []]);
  });
});
