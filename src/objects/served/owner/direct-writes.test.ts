/** What a served object writes takes effect once, or is refused (../SPEC.md, "Effects"). */
import { expect, test } from "vitest";
import { servedKey } from "../../../api/objects/served.ts";
import {
  bytes,
  channel,
  counter,
  type Database,
  ledger,
  list,
  map,
  PublicError,
  queue,
  register,
  replicated,
  served,
  type ServedContext,
  servedContext,
} from "../../../entries/client.ts";
import { gateway } from "../../../entries/gateway.ts";
import { simulate, type Simulation } from "../../../entries/testing.ts";
import { anyArguments } from "../../../sim/workloads/objects/any-arguments.ts";

const sleep = (duration: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, duration));

type Db = Database<typeof keyspaces>;
type Script = (db: Db, context: ServedContext<Db>) => unknown;
let script: Script;
let runs: number;
/** What the next calls of `Account.add` throw. */
let failures: Error[];

class Account {
  cents = 0;

  add(cents: number): number {
    if (failures.length > 0) throw failures.shift()!;
    return (this.cents += cents);
  }
  total(): number {
    return this.cents;
  }
}

class Tally {
  cents = 0;
  isOpen = true;

  add(cents: number): number {
    if (cents < 0) throw new PublicError("No refunds.");
    if (!this.isOpen) throw new Error("closed");
    return (this.cents += cents);
  }
  toggle(): void {
    this.isOpen = !this.isOpen;
  }
}

class Order {
  async run(): Promise<unknown> {
    runs++;
    const context = servedContext<Db>();
    const result = await script(context.db, context);
    await sleep(1000);
    return result;
  }
  _onEnded(): Promise<unknown> {
    return this.run();
  }
  call(): Promise<unknown> {
    return this.run();
  }
  timer(after = 0): void {
    servedContext().timers.set("run", { after });
  }
  message(): void {
    const { db, send } = servedContext();
    send(db.orders, "other").run();
  }
  ending(): void {
    servedContext().start("_nothing");
  }
  work(): void {
    servedContext().start("stream");
  }
  async *stream(): AsyncGenerator<unknown> {
    yield await this.run();
  }
  async *_nothing(): AsyncGenerator<void> {}
}

const one = { shards: 1 };
const keyspaces = {
  orders: served(Order, { ...one, endings: { _nothing: "_onEnded" } }),
  accounts: served(Account, { ...one, readOnly: ["total"], schemas: anyArguments("add") }),
  unserved: served(Account, one),
  tallies: replicated(Tally, one),
  counts: counter(one),
  merged: counter({ ...one, replication: "gossip" }),
  values: register<number>(one),
  lists: list<number>(one),
  books: ledger<number>(one),
  jobs: queue<number>(one),
  news: channel<number>(),
};

interface Scene {
  readonly db: Db;
  readonly sim: Simulation<typeof keyspaces>;
  readonly errors: Error[];
  /** Kills the server while the script's method sleeps, and waits for the second run. */
  readonly crash: () => Promise<void>;
}

const play = (given: Script, story: (scene: Scene) => Promise<void>) =>
  simulate({ keyspaces, nodes: 1, seed: 1, faults: [], timeLimit: 300_000 }, async (sim) => {
    [script, runs, failures] = [given, 0, []];
    const errors: Error[] = [];
    const onError = (error: unknown): void => void errors.push(error as Error);
    const serve = (name: string) => sim.spawn(name, (db) => db.orders.serve({ onError }));
    await sim.spawn("bank", (db) => db.accounts.serve({ onError })).ready();
    const first = serve("first");
    await first.ready();
    const crash = async (): Promise<void> => {
      await sim.until("the first run", () => runs === 1);
      await sim.sleep(500);
      first.kill();
      await serve("second").ready();
      await sim.until("the second run", () => runs === 2);
      await sim.sleep(3000);
    };
    await story({ db: sim.db, sim, errors, crash });
  });

async function writeAll(
  db: Db,
  { now, random }: Pick<ServedContext<Db>, "now" | "random">,
): Promise<number[]> {
  await Promise.all([db.jobs.enqueue(now), db.lists.push("a", random()), db.books.append("a", 1)]);
  await db.counts.batch((at) => [at.increment("batch")]);
  await db.values.set("seen", Date.now());
  return [
    await db.counts.increment("a"),
    await db.counts.increment("a"),
    await db.accounts.get("a").call.add(1),
    await (await db.tallies.open("a")).call.add(1),
  ];
}

async function expectAllOnce(db: Db): Promise<void> {
  expect([
    (await db.jobs.stats()).waiting,
    await db.lists.size("a"),
    (await db.books.head("a")).size,
    await db.counts.get("batch"),
    await db.counts.get("a"),
    await db.accounts.get("a").call.total(),
    (await (await db.tallies.open("a")).sync()).cents,
  ]).toEqual([1, 1, 1, 1, 2, 1, 1]);
}

test.each(["call", "timer", "message", "ending"] as const)("a crash repeats no write of a %s", (method) =>
  play(writeAll, async ({ db, errors, crash }) => {
    const [result] = await Promise.all([db.orders.get("a").call[method](), crash()]);
    expect([result, errors]).toEqual([method === "call" ? [1, 2, 1, 1] : undefined, []]);
    await expectAllOnce(db);
  }),
);

test("the writes of different calls are not taken for repetitions", () =>
  play(
    (db) => db.counts.increment("a"),
    async ({ db }) => {
      const keyed = (name: string, idempotencyKey: string) => db.orders.get(name, { idempotencyKey });
      const orders = [
        db.orders.get("a"),
        db.orders.get("a"),
        keyed("a", "1"),
        keyed("a", "2"),
        keyed("b", "1"),
      ];
      for (const [at, { call }] of orders.entries()) expect(await call.run()).toBe(at + 1);
    },
  ));

test.each<[string, Script]>([
  ["a time from the clock", (db) => db.jobs.enqueue(Date.now()).then(() => db.values.set("a", 1))],
  ["the value that it has written", async (db) => db.values.set("a", ((await db.values.get("a")) ?? 0) + 1)],
])("a second run fails if it would write again with %s", (_, body) =>
  play(body, async ({ db, crash }) => {
    await Promise.all([expect(db.orders.get("a").call.run()).rejects.toThrow("in an earlier run"), crash()]);
    expect(await db.values.get("a")).toBe(1);
  }),
);

const KEYLESS: Script[] = [
  (db) => db.transaction((tx) => tx.counts.increment("a")),
  (db) => db.values.update("a", () => 1),
  (db) => db.news.publish(1),
  (db) => db.merged.increment("a"),
  (db) => db.lists.pop("a", { wait: 10 }),
  (db) => db.tallies.delete("a"),
  (db) => {
    const app = gateway(db, {
      authenticate: () => null,
      objects: { accounts: { expose: ["add"], allow: () => true } },
    });
    return app.as({ id: "ada" }).accounts.get("a").call.add(1);
  },
];
const KEYABLE: Script[] = [
  (db) => db.accounts.get("a").call.add(1),
  (db) => db.accounts.delete("a"),
  async (db) => (await db.tallies.open("a")).call.add(1),
  (db) => db.counts.increment("a"),
  (db) => db.values.set("a", 1),
  (db) => db.jobs.enqueue(1),
];

test.each([
  ["call", KEYLESS.length],
  ["work", KEYLESS.length + KEYABLE.length],
  ["stream", 0],
] as const)(
  "a %s is refused the writes that would repeat, unless they are repeatable",
  (method, refusals) => {
    const refused: string[] = [];
    let done = 0;
    const tryAll: Script = async (db, context) => {
      for (const write of [...KEYLESS, ...KEYABLE]) {
        try {
          await write(db, context);
        } catch (error) {
          refused.push((error as Error).message);
        }
        await context.repeatable(() => sleep(1).then(() => write(db, context)));
        done++;
      }
      await db.accounts.get("a").call.total();
      await db.transaction((tx) => tx.counts.get("a"));
      done++;
    };
    return play(tryAll, async ({ db, sim }) => {
      const { call } = db.orders.get("a");
      await (method === "stream" ? call.stream().next() : call[method]());
      await sim.until("all are tried", () => done > KEYLESS.length + KEYABLE.length);
      expect(refused).toEqual(
        Array.from({ length: refusals }, () => expect.stringMatching(/idempotency key.*repeatable/)),
      );
    });
  },
);

test("a crash repeats no write of work that has a key", () =>
  play(
    async (db) => {
      await db.counts.increment("a", 1, { idempotencyKey: "k" });
      await db.accounts.get("a", { idempotencyKey: "k" }).call.add(1);
    },
    async ({ db, errors, crash }) => {
      await Promise.all([db.orders.get("a").call.work(), crash()]);
      expect([await db.counts.get("a"), await db.accounts.get("a").call.total(), errors]).toEqual([1, 1, []]);
    },
  ));

test("writes(db) publishes once, and only if the call commits", () =>
  play(
    (db, { writes }) => {
      writes(db).news.topic("a").publish(runs);
      if (runs === 3) throw new Error("no");
    },
    async ({ db, sim, crash }) => {
      const news = db.news.topic("a").subscribe();
      await news.started;
      await Promise.all([db.orders.get("a").call.run(), crash()]);
      await expect(db.orders.get("a").call.run()).rejects.toThrow("no");
      await db.orders.get("a").call.run();
      await sim.sleep(100);
      const heard: number[] = [];
      for await (const event of news) if ("value" in event && heard.push(event.value) === 2) break;
      expect(heard).toEqual([2, 4]);
    },
  ));

test("a retry after a passing error runs again, even an hour later, and repeats no write", () =>
  play(
    async (db, context) => {
      const results = await writeAll(db, { now: 0, random: context.random });
      if (runs === 2) failures.push(new TypeError("fetch failed"));
      if (runs === 1) throw new TypeError("fetch failed");
      return [...results, await db.accounts.get("b").call.add(1)];
    },
    async ({ db, sim }) => {
      const { call } = db.orders.get("a", { idempotencyKey: "payment" });
      await expect(call.run()).rejects.toThrow("fetch failed");
      await expect(call.run()).rejects.toThrow("fetch failed");
      await sim.fastForward(3_700_000);
      // It makes the object forget its older replies.
      await db.accounts.get("a").call.add(0);
      expect([await call.run(), await call.run(), runs]).toEqual([[1, 2, 1, 1, 1], [1, 2, 1, 1, 1], 3]);
      await expectAllOnce(db);
    },
  ));

test("a retry after a passing error has the present time", () =>
  play(
    async (db, { now }) => {
      await db.counts.increment("a");
      if (runs === 1) throw new TypeError("fetch failed");
      return Date.now() - now;
    },
    async ({ db, sim }) => {
      const { call } = db.orders.get("a", { idempotencyKey: "payment" });
      await expect(call.run()).rejects.toThrow("fetch failed");
      await sim.fastForward(3_600_000);
      expect(await call.run()).toBeLessThan(1000);
    },
  ));

test("another call with the key continues a run that has died with its caller", () =>
  play(writeAll, async ({ db, sim, crash }) => {
    const target = { idempotencyKey: "payment" };
    const caller = sim.spawn("caller", (own) => own.orders.get("a", target).call.run());
    const crashed = crash();
    await sim.until("the first run", () => runs === 1);
    await sim.sleep(400);
    caller.kill();
    await sim.sleep(3000);
    expect(await db.orders.get("a", target).call.run()).toEqual([1, 2, 1, 1]);
    await crashed;
    await expectAllOnce(db);
  }));

test("a retry that would rely on a write which the failed run has undone is refused for good", () =>
  play(
    async (db) => {
      await db.accounts.get("a").call.add(-10);
      if (runs > 1) return;
      await db.accounts.get("a").call.add(10);
      throw new TypeError("fetch failed");
    },
    async ({ db }) => {
      const { call } = db.orders.get("a", { idempotencyKey: "payment" });
      await expect(call.run()).rejects.toThrow("fetch failed");
      await expect(call.run()).rejects.toThrow("may have undone");
      await expect(call.run()).rejects.toThrow("may have undone");
      expect(runs).toBe(2);
    },
  ));

test("a timer that a restore brings back makes its writes again", () =>
  play(
    (db) => Promise.all([db.counts.increment("a"), db.accounts.get("a").call.add(1)]),
    async ({ db, sim }) => {
      await Promise.all([db.orders.get("a").call.timer(1000), db.accounts.get("a").call.add(10)]);
      const raw = await sim.connect({
        keyspaces: { orders: map({ codec: bytes() }), accounts: map({ codec: bytes() }) },
      });
      const [key, hashes] = [servedKey("a"), [raw.orders, raw.accounts]];
      const backups = await Promise.all(hashes.map((hash) => hash.getAll(key)));
      await sim.sleep(3000);
      for (const [at, hash] of hashes.entries()) {
        await hash.clear(key);
        await hash.setMany(key, Object.fromEntries(backups[at]!));
      }
      await db.counts.increment("a", -1);
      await db.orders.get("a").call.timer(600_000);
      await sim.sleep(3000);
      expect([runs, await db.counts.get("a"), await db.accounts.get("a").call.total()]).toEqual([2, 1, 11]);
    },
  ));

test("a message that a restore has taken back from its sender does not arrive", () =>
  play(
    (db, { send }) => send(db.unserved, "a").add(1),
    async ({ db, sim }) => {
      await db.orders.get("a").call.timer(600_000);
      const { orders } = await sim.connect({ keyspaces: { orders: map({ codec: bytes() }) } });
      const backup = await orders.getAll(servedKey("a"));
      await db.orders.get("a").call.run();
      await sim.sleep(600);
      await orders.clear(servedKey("a"));
      await orders.setMany(servedKey("a"), Object.fromEntries(backup));
      await db.unserved.serve();
      await sim.sleep(5000);
      expect(await db.unserved.get("a").call.total()).toBe(0);
    },
  ));

const debit: Script = (db) => db.accounts.get("a").call.add(1);
const RETRIED: [string, boolean, Script][] = [
  ["a call", false, debit],
  ["an increment", false, (db) => db.counts.increment("a")],
  ["a call with a key", true, (db) => db.accounts.get("a", { idempotencyKey: "once" }).call.add(1)],
  ["a repeatable call", true, (db, context) => context.repeatable(() => debit(db, context))],
  [
    "a read and a plain set",
    true,
    (db) => Promise.all([db.accounts.get("a").call.total(), db.values.set("a", 1)]),
  ],
  ["a call that has thrown", true, (db, context) => (failures.push(new Error("no")), debit(db, context))],
  ["a call that found no server", true, (db) => db.unserved.get("a", { timeout: 300 }).call.add(1)],
];

test.each(
  (["timer", "message", "ending"] as const).flatMap((method, at) =>
    RETRIED.slice(0, at === 0 ? undefined : 3).map((each) => [method, ...each] as const),
  ),
)("a %s that fails after %s is retried by itself: %s", (method, _, isRetried, write) =>
  play(
    async (db, context) => {
      await write(db, context);
      throw new TypeError("fetch failed");
    },
    async ({ db, sim, errors }) => {
      await db.orders.get("a").call[method]();
      await sim.sleep(5000);
      const isTold = errors.some(({ message }) => /is not repeated|only `kvorum object retry`/.test(message));
      expect([runs > 1, isTold]).toEqual([isRetried, !isRetried]);
    },
  ),
);

test("a key keeps a PublicError", () =>
  play(
    () => Promise.reject(new PublicError("Sold out.")),
    async ({ db }) => {
      const { call } = db.orders.get("a", { idempotencyKey: "k" });
      await expect(call.run()).rejects.toThrow("Sold out.");
      await expect(call.run()).rejects.toMatchObject({ message: "Sold out.", stored: true });
      expect(runs).toBe(1);
    },
  ));

test("a replicated object's key keeps a result or a PublicError, and no other error", () =>
  play(writeAll, async ({ db, sim }) => {
    const [mine, theirs] = [await db.tallies.open("a"), await (await sim.connect()).tallies.open("a")];
    const add = (copy: typeof mine, idempotencyKey: string, cents: number) =>
      copy.with({ idempotencyKey }).call.add(cents);
    await mine.call.toggle();
    for (const copy of [mine, theirs]) await expect(add(copy, "k", 1)).rejects.toThrow("closed");
    await mine.call.toggle();
    expect([await add(theirs, "k", 1), await add(mine, "k", 1)]).toEqual([1, 1]);
    await expect(add(mine, "refund", -1)).rejects.toThrow("No refunds.");
    await expect(add(mine, "refund", -1)).rejects.toMatchObject({ stored: true });
  }));

const flagOf = (reply: Promise<unknown>): Promise<unknown> =>
  reply.catch(({ definite }: { definite: boolean }) => definite);

/** Gives the call of a page, and that of `app.as`. */
async function visited({ sim }: Scene) {
  const process = sim.spawn("gateway", (db) =>
    gateway(db, {
      authenticate: () => ({ id: "ada" }),
      objects: { orders: { allow: () => true, expose: ["run"] } },
      onError: () => undefined,
    }),
  );
  return { app: await process.ready(), visitor: sim.visit("ada", process) };
}

test.each<[string, boolean, Script]>([
  ["nothing", true, () => undefined],
  ["reads", true, async (db) => [await db.counts.get("a"), await db.accounts.get("a").call.total()]],
  ["a write for the commit", true, (db, { writes }) => void writes(db).values.set("a", 1)],
  [
    "a call that has thrown",
    true,
    (db) => (failures.push(new Error("no")), db.accounts.get("a").call.add(1)),
  ],
  ["a replicated call that has thrown", true, async (db) => (await db.tallies.open("a")).call.add(-1)],
  ["a refused write", true, (db) => db.merged.increment("a")],
  ["a call", false, (db) => db.accounts.get("a").call.add(1)],
  ["a call with a key", false, (db) => db.accounts.get("a", { idempotencyKey: "k" }).call.add(1)],
  [
    "a call that has written and thrown",
    false,
    (db, { name }) => (name === "inner" ? db.counts.increment("a") : db.orders.get("inner").call.run()),
  ],
  ["a replicated call", false, async (db) => (await db.tallies.open("a")).call.add(1)],
  ["an increment", false, (db) => db.counts.increment("a")],
  ["a write that replaces", false, (db) => db.values.set("a", 1)],
  ["a repeatable write", false, (db, { repeatable }) => repeatable(() => db.merged.increment("a"))],
])("an error after %s has definite: %s", (_what, definite, write) =>
  play(
    async (db, context) => {
      await write(db, context);
      throw new PublicError("Sold out.");
    },
    async (scene) => {
      const { app, visitor } = await visited(scene);
      const keyed = () => app.as({ id: "ada" }).orders.get("a", { idempotencyKey: "once" }).call.run();
      const calls = [
        () => scene.db.orders.get("a").call.run(),
        () => visitor.page.orders.get("a").call.run(),
        keyed,
        keyed,
      ];
      for (const call of calls) expect(await flagOf(call())).toBe(definite);
    },
  ),
);

/** Only its first run gets as far as the write. */
const writeOnce: Script = async (db) => {
  if (runs > 1) throw new PublicError("Sold out.");
  await db.accounts.get("a").call.add(1);
};

test.each(["client", "page", "page that has reconnected"])(
  "an error is indefinite for a %s if a lost run has written",
  (caller) =>
    play(writeOnce, async (scene) => {
      const { visitor } = await visited(scene);
      const flag = flagOf((caller === "client" ? scene.db : visitor.page).orders.get("a").call.run());
      if (caller === "page that has reconnected")
        void scene.sim.sleep(400).then(() => (visitor.disconnect(), visitor.restore()));
      await scene.crash();
      expect([await flag, await scene.db.accounts.get("a").call.total()]).toEqual([false, 1]);
    }),
);

test("an error is indefinite if an earlier call with its key has written", () =>
  play(
    async (db, context) => {
      await writeOnce(db, context);
      throw new Error("503");
    },
    async ({ db }) => {
      const { call } = db.orders.get("a", { idempotencyKey: "k" });
      expect([await flagOf(call.run()), await flagOf(call.run()), runs]).toEqual([false, false, 2]);
    },
  ));

test("Kvorum's refusal of a result is indefinite after a write, and so is the error of a stream", () =>
  play(
    (db) => db.counts.increment("a").then(() => Symbol("cannot be stored")),
    async ({ db }) => {
      const { call } = db.orders.get("a");
      expect([await flagOf(call.run()), await flagOf(call.stream().next())]).toEqual([false, false]);
    },
  ));
