/** Calls that write other keys share their commits if their class has `batchWrites` (../SPEC.md, SV11). */
import { expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { extent } from "../../../../test/extent.ts";
import { KvorumError } from "../../../core/errors.ts";
import {
  channel,
  counter,
  type Database,
  lock,
  map,
  queue,
  register,
  replicated,
  served,
  servedContext,
  table,
} from "../../../entries/client.ts";
import { simulate, type Simulation } from "../../../entries/testing.ts";
import { codeOf } from "../room.testkit.ts";
import { Commits } from "../storage/commits.ts";

/** What the methods reach outside their object. */
const world: { other: Db; runs: number; request?: () => Promise<unknown> } = { other: null!, runs: 0 };

const sleep = (delay: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delay));

class Show {
  sold = 0;
  bookings = table<string>();

  book(buyer: string, total = "sold"): number {
    const { db, timers, writes } = servedContext<Db>();
    world.runs++;
    timers.set(`hold ${this.bookings.add(buyer)}`, { after: 3_600_000, method: "_expire" });
    writes(db).totals.increment(total);
    writes(db).payments.enqueue(buyer);
    return ++this.sold;
  }
  _expire(): void {}
  async request(): Promise<void> {
    await world.request!();
  }
  print(length: number): void {
    const { db, writes } = servedContext<Db>();
    writes(db).tickets.set(String(++world.runs), "x".repeat(length));
  }
  /** How many bookings the cluster's total lacks. */
  async lag(isThroughOther = false): Promise<number> {
    const { totals } = isThroughOther ? world.other : servedContext<Db>().db;
    return this.sold - (await totals.get("sold"));
  }
  async tally(delay: number): Promise<void> {
    if (delay > 0) await sleep(delay);
    await servedContext<Db>().db.totals.increment("tallied", this.sold);
  }
  async buyers(): Promise<string[]> {
    return (await this.bookings.first(1000)).map(({ value }) => value);
  }
  async peek(): Promise<number> {
    await sleep(100);
    return servedContext<Db>().db.totals.get("sold");
  }
  async *lags(): AsyncGenerator<number> {
    yield await this.lag();
  }
  async bookIfNew(buyer: string): Promise<number> {
    if (await this.bookings.get(buyer)) throw new Error("booked already");
    return this.book(buyer);
  }
  async *review(): AsyncGenerator<void> {
    const { db, writes } = servedContext<Db>();
    while (this.sold < 2) await sleep(1);
    writes(db).reviews.set("first", "good");
    yield;
  }
}

/** Reads from the cluster, a while after the write that it checks. */
const slowSchema: z.ZodString = z.string().refine(async (): Promise<boolean> => {
  await sleep(300);
  return (await world.other.totals.get("sold")) >= 0;
});

const keyspaces = {
  shows: served(Show, { shards: 1, batchWrites: true, readOnly: ["peek"] }),
  news: channel<string>(),
  locks: lock({ shards: 1 }),
  totals: counter({ shards: 1 }),
  tickets: register<string>({ shards: 1 }),
  reviews: register({ shards: 1, schema: slowSchema }),
  payments: queue<string>({ shards: 1 }),
};
type Db = Database<typeof keyspaces>;

interface Scene extends Simulation<typeof keyspaces> {
  readonly call: ReturnType<Db["shows"]["get"]>["call"];
  /** The number of writes in each commit that had any. */
  readonly commits: number[];
  jobs(): Promise<string[]>;
}

const jobsIn = async ({ payments }: Db): Promise<string[]> =>
  (await payments.list("waiting", { count: 1000 })).jobs.map(({ data }) => data!);

/** A commit that writes the total `down` times out, and any other with writes takes 50 ms longer. */
const play =
  (story: (scene: Scene) => Promise<void>, declared = keyspaces) =>
  (): Promise<void> =>
    simulate({ keyspaces: declared, nodes: 1, seed: 1, faults: [] }, async (sim) => {
      const { db, connect } = sim;
      const commits: number[] = [];
      const { commit } = Commits.prototype;
      const spy = vi.spyOn(Commits.prototype, "commit").mockImplementation(function (this: Commits, ...args) {
        const [, { extras }, done] = args;
        if (extras.writes.length === 0) return commit.apply(this, args);
        commits.push(extras.writes.length);
        const isDown = extras.writes.some(({ key }) => new TextDecoder().decode(key).endsWith("down"));
        if (isDown) setTimeout(() => done(new KvorumError("timeout")), 1000);
        else setTimeout(() => commit.apply(this, args), 50);
      });
      onTestFinished(() => spy.mockRestore());
      Object.assign(world, { other: await connect(), runs: 0 });
      await (await connect({ keyspaces: { totals: map<number>() } })).totals.set("a map", "field", 1);
      await db.shows.serve();
      const { call } = db.shows.get("gala");
      await call.buyers();
      await story({ ...sim, call, commits, jobs: () => jobsIn(db) });
    });

const BUYERS = ["ada", "bob", "cyd", "dan", "eve"];

test(
  "calls share a commit, which has their jobs in order",
  play(async ({ call, commits, jobs }) => {
    expect(await Promise.all(BUYERS.map((buyer) => call.book(buyer)))).toEqual([1, 2, 3, 4, 5]);
    expect([commits, await jobs()]).toEqual([[2, 8], BUYERS]);
  }),
);

test(
  "without batchWrites each commits alone, and no method runs twice for a refusal",
  play(
    async ({ call, commits }) => {
      const calls = [call.book("ada"), call.book("bob", "a map"), call.book("cyd")];
      expect(await Promise.all(calls.map(codeOf))).toEqual([1, "wrong-type", 2]);
      expect([commits, world.runs]).toEqual([[2, 2, 2], 3]);
    },
    { ...keyspaces, shows: served(Show, { shards: 1 }) },
  ),
);

test(
  "a later method reads the earlier writes through any client, and so does a generator",
  play(async ({ call }) => {
    const calls = [call.book("ada"), call.book("bob"), call.lag(), call.book("cyd"), call.lag(true)];
    expect(await Promise.all(calls)).toEqual([1, 2, 0, 3, 0]);
    const [, , first] = await Promise.all([call.book("dan"), call.book("eve"), call.lags().next()]);
    expect(first.value).toBe(0);
  }),
);

test.each(["reacquire", "release", "drain"] as const)(
  "a later method's %s waits for the earlier writes",
  (kind) =>
    play(async ({ db, call }) => {
      const held = await db.locks.acquire("held");
      const requests = {
        // The network may reorder the two, so only the claim's time tells that it has waited with the release.
        reacquire: () => Promise.race([held.release().then(() => sleep(1000)), db.locks.tryAcquire("held")]),
        release: () => held.release(),
        drain: () => codeOf(db.directory("halls").drain("absent")),
      };
      const total = new Promise((resolve) => {
        world.request = () => requests[kind]().then(resolve);
      }).then(() => db.totals.get("sold"));
      await Promise.all([call.book("ada"), call.book("bob"), call.request()]);
      expect(await total).toBe(2);
    })(),
);

test(
  "methods that await a publish still share commits",
  play(async ({ db, call, commits }) => {
    world.request = () => servedContext().repeatable(() => db.news.publish("sold"));
    await Promise.all(Array.from({ length: 20 }, (_, n) => [call.book(`b${n}`), call.request()]).flat());
    expect(commits.length).toBeLessThan(15);
  }),
);

test(
  "methods that acquire a lock still share commits",
  play(async ({ db, call, commits }) => {
    let locks = 0;
    world.request = () => db.locks.acquire(`l${locks++}`);
    await Promise.all(Array.from({ length: 20 }, (_, n) => [call.book(`b${n}`), call.request()]).flat());
    expect(commits.length).toBeLessThan(20);
  }),
);

test(
  "methods that read a directory still share commits",
  play(async ({ db, call, commits }) => {
    world.request = () => db.directory("halls").owners("one");
    await db.directory("halls").configure({});
    await Promise.all(Array.from({ length: 20 }, (_, n) => [call.book(`b${n}`), call.request()]).flat());
    expect(commits.length).toBeLessThan(15);
  }),
);

test(
  "a method that reads a row from the cluster does not wait for them",
  play(async ({ call, commits }) => {
    await Promise.all([call.book("ada"), call.book("bob"), call.bookIfNew("cyd")]);
    expect(commits).toEqual([2, 4]);
  }),
);

test(
  "a refused write fails only its own call, and the others take effect as if it had not run",
  play(async ({ db, call, jobs }) => {
    const calls = BUYERS.map((buyer) => call.book(buyer, buyer === "cyd" ? "a map" : "sold"));
    expect(await Promise.all(calls.map(codeOf))).toEqual([1, 2, "wrong-type", 3, 4]);
    const others = ["ada", "bob", "dan", "eve"];
    expect([await jobs(), await call.buyers(), await db.totals.get("sold")]).toEqual([others, others, 4]);
  }),
);

test.each([
  ["before", 0],
  ["after", 500],
])("a request that a later method makes %s the refusal is sent only by its next run", (_when, delay) =>
  play(async ({ db, call }) => {
    const calls = [call.book("ada"), call.book("bob", "a map"), call.tally(delay)];
    expect(await Promise.all(calls.map(codeOf))).toEqual([1, "wrong-type", undefined]);
    expect(await db.totals.get("tallied")).toBe(1);
  })(),
);

test(
  "a read-only method does not fail for a write that began after it",
  play(async ({ call }) => {
    const read = call.peek();
    await sleep(80);
    expect([await codeOf(call.book("ada", "a map")), await read]).toEqual(["wrong-type", 0]);
  }),
);

test(
  "a write that keeps timing out holds back no call before it",
  play(async ({ db }) => {
    const { call } = db.shows.get("gala", { timeout: 1900 });
    const calls = BUYERS.map((buyer) => call.book(buyer, buyer === "eve" ? "down" : "sold"));
    expect(await Promise.all(calls.map(codeOf))).toEqual([1, 2, 3, 4, expect.any(String)]);
  }),
);

test(
  "large writes bound both a commit and how far the methods run ahead",
  play(async ({ call, commits }) => {
    const calls = Array.from({ length: 12 }, () => call.print(400_000));
    await sleep(40);
    expect(world.runs).toBe(6);
    await Promise.all(calls);
    expect(Math.max(...commits)).toBe(2);
  }),
);

test(
  "a generator's schema does not wait for the writes that wait for it",
  play(async ({ db, call }) => {
    const reviewed = call.review().next();
    await sleep(100);
    await Promise.all([call.book("ada"), call.book("bob"), reviewed]);
    expect(await db.reviews.get("first")).toBe("good");
  }),
);

test("the option is a boolean, and only for served classes", () => {
  expect(() => served(Show, { batchWrites: "yes" as never })).toThrow("true or false");
  expect(() => replicated(Show, { batchWrites: true } as never)).toThrow("for served classes");
});

test("under faults and kills, each booking has one job, and each job its booking", () =>
  simulate({ keyspaces, seeds: extent({ gate: 1, soak: 50 }) }, async ({ db, connect, spawn, heal }) => {
    await (await connect({ keyspaces: { totals: map<number>() } })).totals.set("a map", "field", 1);
    const servers = ["a", "b"].map((name) => spawn(name, (own) => own.shows.serve({ onError: () => {} })));
    const { call } = db.shows.get("gala", { timeout: 200_000 });
    const booked: string[] = [];
    const book = async (buyer: string): Promise<void> => {
      booked[(await call.book(buyer)) - 1] = buyer;
    };
    for (let round = 0; round < 12; round++) {
      const isRefusing = round % 3 === 0;
      const bookFive = (group: string) =>
        Promise.all(BUYERS.map((buyer) => book(`${buyer} ${group}${round}`)));
      const calls = Promise.all([
        bookFive("a"),
        isRefusing && codeOf(call.book("", "a map")),
        call.lag(),
        bookFive("b"),
      ]);
      // At some point of the round's commits.
      await sleep(Math.random() * 30);
      const owner = servers.find(({ value }) => value?.objects().includes("gala"));
      if (round % 2 === 1) owner?.kill();
      if (round % 2 === 1) owner?.restore();
      expect((await calls).slice(1, 3)).toEqual([isRefusing && "wrong-type", 0]);
    }
    await heal();
    expect(booked).toHaveLength(120);
    expect([await call.buyers(), await jobsIn(db), await db.totals.get("sold")]).toEqual([
      booked,
      booked,
      120,
    ]);
  }));

test(
  "a later method's publish is not rejected because an earlier write is refused",
  play(async ({ db, call }) => {
    const failures: unknown[] = [];
    world.request = () =>
      servedContext()
        .repeatable(() => db.news.publish("sold"))
        .catch((error: unknown) => failures.push(error));
    await Promise.allSettled([call.book("ada"), call.book("bob", "a map"), call.request()]);
    expect(await call.buyers()).toEqual(["ada"]);
    expect(failures).toEqual([]);
  }),
);
