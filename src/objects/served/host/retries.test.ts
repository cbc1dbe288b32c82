/** Waiting work is noted, and an operator's retry or discard takes effect once (../schedule/SPEC.md, SW1 to SW3). */
import { expect, onTestFinished, test, vi } from "vitest";
import { extent, seeds } from "../../../../test/extent.ts";
import { bytesOfText, textOf } from "../../../api/objects/messages.ts";
import { ALARMS_KEY, INDEX_OFFSETS, servedKey } from "../../../api/objects/served.ts";
import { type Waiting, WAITING_PREFIX } from "../../../api/objects/waiting.ts";
import { bytes, map, replicated, served, servedContext, sortedSet, table } from "../../../entries/client.ts";
import { simulate, type Simulation } from "../../../entries/testing.ts";
import { RequestSender } from "../caller/requests.ts";
import { DueIndex } from "../schedule/due-index.ts";

/** Runs before a negative value is taken. */
let bug: () => void;
const fail = (): never => {
  throw new Error("a bug");
};
const nothing = (): void => undefined;

class Till {
  log: number[] = [];

  take(value: number): void {
    if (value < 0) bug();
    this.log.push(value);
  }
  read(): number[] {
    return this.log;
  }
}

class Shop extends Till {
  rows = table<number>();

  pay(values: number[], to = "tills", options = {}): void {
    const { db, send } = servedContext();
    for (const value of values) send(db[to], "t", options).take(value);
  }
  paySlowly(value: number): void {
    const { db, send } = servedContext();
    send(db.shops, "t").takeSlowly(value);
  }
  async takeSlowly(value: number): Promise<void> {
    await new Promise((resolve) => setTimeout(resolve, 17_000));
    this.take(value);
  }
  later(value: number, after: number): void {
    servedContext().timers.set(`hold ${value}`, { method: "take", args: [value], after });
  }
  /** Sets a timer that logs when it was due, and returns that time. */
  plan(name: string, time: { after: number } | { every: number }): number {
    const { timers } = servedContext();
    timers.set(name, { ...time, method: "onAlarm" });
    return timers.get(name)!.at;
  }
  onAlarm(): void {
    bug();
    this.logDueTime();
  }
  logDueTime(): void {
    this.log.push(servedContext().dueAt ?? 0);
  }
  begin(value: number): void {
    servedContext().start("_work", value);
  }
  async *_work(value: number): AsyncGenerator<void> {
    yield await new Promise<void>((resolve) => setTimeout(resolve, 3000));
    this.take(value);
  }
  insert(values: number[]): void {
    for (const value of values) this.rows.add(value);
  }
  // `play` turns calls of these two into the requests that a node sends for an operator. No ids stand for all.
  retry(..._ids: string[]): number {
    return fail();
  }
  discard(..._ids: string[]): number {
    return fail();
  }
}

class CountingShop extends Shop {
  override rows = table<number>({ onChange: "_count" });

  _count(_key: string, row: number): void {
    this.take(row);
  }
}

const at = (release: string, Class = Shop, steps = {}) => ({
  shops: served(Class, { shards: 1, release }),
  tills: served(Till, { shards: 1, release, ...steps }),
  copies: replicated(Till, { shards: 1 }),
});
const keyspaces = {
  shops: served<Shop>({ shards: 1 }),
  tills: served<Till>({ shards: 1 }),
  copies: at("a").copies,
};

async function sceneOf(sim: Simulation<typeof keyspaces>) {
  const hashes = await sim.connect({ keyspaces: { shops: map({ codec: bytes() }) } });
  const sets = await sim.connect({ keyspaces: { shops: sortedSet() } });
  let servers = 0;
  const notes = async (): Promise<Waiting[]> =>
    [...(await hashes.shops.getAll(servedKey("s")))].flatMap(([field, value]) =>
      field.startsWith(WAITING_PREFIX) ? (JSON.parse(textOf(value)) as Waiting) : [],
    );
  const indexed = () => sets.shops.size(ALARMS_KEY, { min: INDEX_OFFSETS.waiting });
  const until = async (condition: () => Promise<boolean>): Promise<void> => {
    while (!(await condition())) await sim.sleep(500);
  };
  return {
    sim,
    indexed,
    until,
    shop: sim.db.shops.get("s").call,
    till: sim.db.tills.get("t").call,
    async serve(name: "shops" | "tills", declared = at("a"), streamTimeout = 60_000) {
      const options = { idle: 1000, ttl: 2000, methodTimeout: 30_000, streamTimeout, onError: nothing };
      const server = sim.spawn(`server ${++servers}`, (db) => db[name].serve(options), {
        keyspaces: declared,
      });
      await server.ready();
      return server;
    },
    /** Waits until the notes have exactly these kinds and causes. */
    async listed(...expected: string[]): Promise<Waiting[]> {
      const found = async () => (await notes()).map(({ kind, cause }) => `${kind} ${cause}`).sort();
      for (let tries = 0; tries < 120 && String(await found()) !== String(expected); tries++)
        await sim.sleep(500);
      expect(await found()).toEqual(expected);
      return notes();
    },
  };
}

function play(
  story: (scene: Awaited<ReturnType<typeof sceneOf>>) => Promise<void>,
  seed?: number,
): Promise<void> {
  const send = Reflect.get(RequestSender.prototype, "send");
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(RequestSender.prototype, "send").mockImplementation(function (
    this: RequestSender,
    outgoing,
    settle,
  ) {
    const { method: kind, args } = outgoing;
    if (kind !== "retry" && kind !== "discard") return send.call(this, outgoing, settle);
    const ids = textOf(args) === "[]" ? bytesOfText("null") : args;
    return send.call(this, { ...outgoing, kind, method: "", args: ids, signature: undefined }, settle);
  });
  const world = seed === undefined ? { nodes: 1, seed: 1, faults: [] } : { seed };
  return simulate({ keyspaces, timeLimit: 300_000, ...world }, async (sim) => {
    bug = fail;
    await story(await sceneOf(sim));
  });
}

test("a retry runs the timer, the messages and the work that a withdrawn release has left", () =>
  play(async ({ serve, shop, till, listed, indexed, sim }) => {
    for (const name of ["shops", "tills"] as const) await (await serve(name)).value!.drain();
    const withdrawn = await serve("shops", at("b"));
    await Promise.all([shop.later(1, 2000), shop.begin(2), shop.pay([3, 4])]);
    withdrawn.kill();
    await Promise.all([serve("shops"), serve("tills")]);
    await shop.pay([5]);
    await listed("message release", "timer release", "work release");
    expect([await shop.read(), await till.read(), await indexed()]).toEqual([[], [], 1]);
    expect(await shop.retry()).toBe(3);
    await sim.sleep(4000);
    expect([await shop.read(), await till.read(), await indexed()]).toEqual([[1, 2], [3, 4, 5], 0]);
  }));

test("a message of a withdrawn version names that version, and arrives once a higher one runs", () =>
  play(async ({ serve, shop, till, listed }) => {
    const old = await serve("tills");
    const canary = await serve("shops", at("a", Shop, { version: 2, migrations: { 2: null } }));
    await shop.pay([1]);
    await canary.value!.drain();
    await serve("shops");
    const [{ reason }] = (await listed("message release")) as [Waiting];
    expect(reason).toContain("take() has version 1, but its caller needs version 2 or higher.");
    await serve("tills", at("a", Shop, { version: 3, migrations: { 2: null, 3: null } }));
    await old.value!.drain();
    await listed();
    expect(await till.read()).toEqual([1]);
  }));

test.each(["named", "onAlarm"])("the timer %s keeps its due time through retries and a takeover", (name) =>
  play(async ({ serve, shop, listed, sim }) => {
    const first = await serve("shops");
    const due = await shop.plan(name, { after: 100 });
    await listed("timer failing");
    await sim.sleep(4000);
    first.kill();
    await serve("shops");
    bug = nothing;
    await shop.retry();
    await listed();
    await shop.logDueTime();
    expect(await shop.read()).toEqual([due, 0]);
  }),
);

test("a repeating timer is due at the first time that it has missed, and then at its next", () =>
  play(async ({ serve, shop, listed, until, sim }) => {
    const ran = (count: number) => until(async () => (await shop.read()).length >= count);
    const server = await serve("shops");
    const due = await shop.plan("tick", { every: 20_000 });
    // The first time fails for good, and the second is mended by a retry.
    await sim.sleep(42_000);
    await listed("timer failing");
    bug = nothing;
    await shop.retry();
    await ran(1);
    server.kill();
    await sim.sleep(45_000);
    await serve("shops");
    await ran(3);
    expect((await shop.read()).map((time) => time - due)).toEqual([20_000, 40_000, 80_000]);
  }));

test("a failing timer keeps its id and age, and a discard ends only what it names", () =>
  play(async ({ serve, shop, listed, sim }) => {
    await Promise.all([serve("shops"), serve("tills")]);
    await Promise.all([
      shop.later(-1, 1),
      shop.pay([-2], "tills", { onRefused: "take" }),
      shop.pay([-3], "copies"),
    ]);
    const first = await listed("message failing", "timer failing", "timer failing");
    await sim.sleep(8000);
    expect(await shop.discard(first.find(({ what }) => what.includes("onRefused"))!.id, "other")).toBe(1);
    const { id, since } = first.find(({ what }) => what === 'The timer "hold -1" with take()')!;
    expect(await listed("message failing", "timer failing")).toContainEqual(
      expect.objectContaining({ id, since, reason: "a bug" }),
    );
    bug = nothing;
    expect(await shop.retry()).toBe(2);
    await sim.sleep(1000);
    expect([await shop.read(), (await sim.db.copies.open("t")).state.log]).toEqual([[-1], [-3]]);
    await listed();
  }));

test("failed work is listed until it is retried or discarded", () =>
  play(async ({ serve, shop, listed, indexed, sim }) => {
    await serve("shops");
    await Promise.all([shop.begin(-1), shop.begin(-2)]);
    const [first] = await listed("work refused", "work refused");
    expect(first).toMatchObject({ what: "The background work _work()", reason: "a bug" });
    expect(await shop.retry(first!.id)).toBe(1);
    await listed("work refused");
    const [, second] = await listed("work refused", "work refused");
    bug = nothing;
    await sim.sleep(60_000);
    expect([await shop.read(), await indexed(), await shop.discard(second!.id)]).toEqual([[], 1, 1]);
    expect(await Promise.all([shop.retry(), shop.retry()])).toEqual([1, 0]);
    await sim.sleep(4000);
    expect([(await shop.read()).length, await indexed()]).toEqual([1, 0]);
  }));

test("work that is retried while its timed-out attempt still runs is not ended by that attempt", () =>
  play(async ({ serve, shop, listed, sim }) => {
    const stalling = await serve("shops", at("a"), 1000);
    await shop.begin(1);
    await listed("work refused");
    expect(await shop.retry()).toBe(1);
    await sim.sleep(10_000);
    await listed("work refused");
    await stalling.value!.drain();
    await serve("shops");
    await shop.retry();
    await sim.sleep(4000);
    expect(await shop.read()).toEqual([1]);
  }));

test("a refused message is listed with those behind it, which arrive once it is discarded", () =>
  play(async ({ serve, shop, till, listed, sim }) => {
    await Promise.all([serve("shops"), serve("tills")]);
    await shop.pay([-1, 2]);
    const [{ id }] = (await listed("message failing")) as [Waiting];
    await sim.sleep(20_000);
    await shop.pay([3]);
    const what = "The message take() to tills:t (with 2 later ones)";
    expect(await listed("message failing")).toMatchObject([{ id, what, reason: "a bug" }]);
    expect([await till.read(), await shop.discard(id)]).toEqual([[], 1]);
    await sim.sleep(500);
    expect(await till.read()).toEqual([2, 3]);
    await listed();
  }));

test.each([
  ["one", [2, 3]],
  ["all", [3]],
])("after a discard of %s of the messages to a receiver without a server, the rest arrives", (which, rest) =>
  play(async ({ serve, shop, till, listed, sim }) => {
    await serve("shops");
    await shop.pay([1, 2]);
    const [note] = await listed("message receiver");
    expect(note!.what).toBe("The message take() to tills:t (with 1 later one)");
    await (which === "one" ? shop.discard(note!.id) : shop.discard());
    await serve("tills");
    await shop.pay([3]);
    await sim.sleep(3000);
    expect(await till.read()).toEqual(rest);
    await listed();
  }),
);

test("a message that is retried while its receiver runs it takes effect once", () =>
  play(async ({ serve, shop, listed, sim }) => {
    await serve("shops");
    await shop.paySlowly(1);
    await listed("message receiver");
    expect(await shop.retry()).toBe(1);
    await sim.sleep(25_000);
    expect(await sim.db.shops.get("t").call.read()).toEqual([1]);
    await listed();
  }));

test("a stuck trigger skips a discarded row, and is listed while a rollback lacks it", () =>
  play(async ({ serve, shop, listed, until }) => {
    const plain = await serve("shops");
    await shop.insert([1, -2, 3, -4]);
    await plain.value!.drain();
    const counting = await serve("shops", at("a", CountingShop));
    await shop.read();
    await listed("trigger failing");
    expect(await shop.discard()).toBe(1);
    await until(async () => (await shop.read()).length === 2);
    await listed("trigger failing");
    bug = nothing;
    await shop.retry();
    await listed();
    expect(await shop.read()).toEqual([1, 3, -4]);
    await counting.value!.drain();
    await serve("shops");
    await shop.insert([5]);
    await listed("trigger no-trigger");
    expect([await shop.retry(), await shop.discard()]).toEqual([0, 0]);
  }));

test("a retry ends the pause of a timer that has ended its servers", () =>
  play(async ({ serve, shop, listed, sim, until }) => {
    const server = await serve("shops");
    let deaths = 0;
    bug = () => server.kill();
    await shop.later(-1, 100);
    for (; deaths < 3; deaths++) {
      await until(async () => server.value === undefined);
      server.restore();
      await server.ready();
    }
    bug = nothing;
    expect(await shop.read()).toEqual([]);
    await listed("timer paused");
    await shop.retry();
    await sim.sleep(500);
    expect(await shop.read()).toEqual([-1]);
    await listed();
  }));

test("an index entry whose removal was lost goes within a minute", () =>
  play(async ({ serve, shop, listed, indexed, sim }) => {
    await serve("shops");
    await shop.later(-1, 1);
    await listed("timer failing");
    vi.spyOn(DueIndex.prototype, "commandsOf").mockReturnValueOnce([]);
    await shop.discard();
    expect(await indexed()).toBe(1);
    await sim.sleep(61_000);
    expect(await indexed()).toBe(0);
  }));

test.each(seeds(extent({ gate: 2, soak: 20 })))(
  "concurrent retries under faults take effect once and in order: seed %i",
  (seed) =>
    play(async ({ serve, shop, till, listed, sim, until }) => {
      const servers = await Promise.all([serve("shops"), serve("shops"), serve("tills")]);
      const [sent, set]: [number[], number[]] = [[], []];
      for (let round = 1; round <= 6; round++) {
        await until(async () => (await till.read()).length >= sent.length);
        bug = fail;
        await Promise.all([shop.pay([round, -round, 10 * round]), shop.later(-round, 1)]);
        sent.push(round, -round, 10 * round);
        set.push(-round);
        await until(async () => (await till.read()).includes(round));
        await sim.sleep(300);
        // The receiver is down, so the retried message is retried again while it may be on its way.
        if (round % 3 === 0) servers[2].pause();
        bug = nothing;
        const retries = [shop.retry(), shop.retry()];
        await sim.sleep((seed * round) % 12);
        servers[round % 2]!.kill();
        await sim.sleep(round % 3 === 0 ? 14_000 : 100);
        for (const server of servers) server.restore();
        await Promise.all([...retries, shop.retry()]);
      }
      await sim.heal();
      await until(async () => (await shop.retry()) === 0 && (await till.read()).length >= sent.length);
      await listed();
      await sim.sleep(2000);
      expect(await till.read()).toEqual(sent);
      expect((await shop.read()).toSorted((a, b) => b - a)).toEqual(set);
    }, seed),
);
