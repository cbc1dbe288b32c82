/** `simulate` itself, with ordinary keyspaces. test/features/testing/guide.test.ts has objects. */
import { randomUUID } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { afterEach, expect, test, vi } from "vitest";
import { expectOutput } from "../../../test/output.ts";
import {
  channel,
  context,
  counter,
  KvorumError,
  lock,
  queue,
  register,
  replicated,
  served,
} from "../../entries/client.ts";
import { gateway } from "../../entries/gateway.ts";
import { type Run, simulate, type Simulation, SimulationError } from "../../entries/testing.ts";

const keyspaces = { hits: counter({ shards: 1 }) };
const CALM = { keyspaces, faults: [], seeds: 1, nodes: 1 } as const;

afterEach(() => void vi.unstubAllEnvs());

async function failureOf(simulation: Promise<void>): Promise<SimulationError> {
  const error: unknown = await simulation.catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(SimulationError);
  return error as SimulationError;
}

test("all kinds of keyspaces work under faults, and a seed always gives the same run", async () => {
  const all = {
    ...keyspaces,
    names: register<string>({ shards: 2, replication: "chain" }),
    locks: lock({ shards: 1, ttl: 500 }),
    jobs: queue<number>({ shards: 1 }),
    news: channel<number>(),
  };
  const runs: Run[] = [];
  const seen: unknown[] = [];
  const twice = async (): Promise<void> =>
    simulate({ keyspaces: all, seeds: 2, onRun: (run) => runs.push(run) }, async (simulation) => {
      const { db, spawn, run, until, heal } = simulation;
      const worked = new Set<number>();
      spawn("worker", async (own) => {
        for await (const job of own.jobs.consume({ lease: 1000, onError: () => undefined }))
          await job.run((data) => void worked.add(data));
      });
      await run("locker", async (own) => (await own.locks.acquire("door")).release());
      for (let i = 0; i < 10; i++) {
        await db.transaction(async (tx) => {
          tx.hits.increment("home");
          tx.names.set("last", randomUUID());
          tx.jobs.enqueue(i);
        });
        await delay(Math.random() * 100);
      }
      await until("all jobs are done", () => worked.size === 10);
      await heal();
      const subscription = db.news.subscribe();
      await subscription.started();
      await db.news.publish(7);
      expect((await subscription.next()).value).toMatchObject({ value: 7 });
      expect(await db.hits.get("home")).toBe(10);
      seen.push([await db.names.get("last"), Date.now(), [...worked]]);
    });
  await twice();
  await twice();
  expect(runs.slice(2)).toEqual(runs.slice(0, 2));
  expect(seen.slice(2)).toEqual(seen.slice(0, 2));
  expect(runs[0]!.fingerprint).not.toBe(runs[1]!.fingerprint);
  expect(runs.flatMap(({ faults }) => faults).length).toBeGreaterThan(2);
});

/** Wrong on purpose: a crash between the two calls counts the same visit again. */
async function countVisits({ db, run, heal }: Simulation<typeof keyspaces>): Promise<void> {
  await run("counter", async ({ hits }) => {
    while ((await hits.get("done")) < 20) {
      await hits.increment("visits");
      await hits.increment("done");
    }
  });
  await heal();
  expect(await db.hits.get("visits")).toBe(20);
}

test("a failure names its seed and its faults, and the seed repeats it", async () => {
  const options = { keyspaces, faults: ["process-crashes"], nodes: 1 } as const;
  const { seed, message, cause } = await failureOf(simulate(options, countVisits));
  expect(message).toMatch(/^The test threw \(seed \d+, after .* s of virtual time\): expected 2\d to be 20/);
  expect(message).toMatch(/s: kill for \d+ ms, process counter/);
  expect(message).toContain(`KVORUM_SEED=${seed}`);
  expect(cause).toMatchObject({ expected: 20 });

  vi.stubEnv("KVORUM_SEED", String(seed));
  expect((await failureOf(simulate({ ...options, seed: 99 }, countVisits))).message).toBe(message);
  await simulate({ ...options, faults: ["lost-replies"] }, countVisits);
});

test("a failure that its seed does not reproduce is reported as such", async () => {
  let runs = 0;
  const { message } = await failureOf(simulate(CALM, () => expect(++runs).toBe(2)));
  expect(message).toContain("A second run with this seed went differently");
});

test("an invariant fails even if it is broken for one event only", async () => {
  const simulation = simulate(CALM, async ({ always, sleep }) => {
    let balance = 0;
    always("never negative", () => balance >= 0);
    balance--;
    await sleep(1);
    balance++;
  });
  expect((await failureOf(simulation)).message).toMatch(/^The invariant "never negative" does not hold/);
});

test.each([0, 500])("an async invariant is checked while the test runs, and at its end: %i", async (rest) => {
  const simulation = simulate(CALM, async ({ db, always, sleep }) => {
    always("no hits", async () => expect(await db.hits.get("home")).toBe(0));
    await sleep(10);
    await db.hits.increment("home");
    if (rest > 0) await sleep(rest).then(() => db.hits.increment("home", -1));
  });
  expect((await failureOf(simulation)).message).toMatch(/"no hits" does not hold .*: expected 1 to be/);
});

test("a test that hangs says what it waits for", async () => {
  const simulation = simulate({ ...CALM, timeLimit: 5000 }, async ({ run, until }) => {
    await Promise.all([run("stuck", () => new Promise(() => undefined)), until("pigs fly", () => false)]);
  });
  const { message } = await failureOf(simulation);
  expect(message).toMatch(/^The test hangs \(seed 1, after 5.000 s/);
  expect(message).toContain('It waits until "pigs fly".\nThe function of the process "stuck" has not');
});

test.each([
  ["its function", () => Promise.reject(new Error("oops"))],
  ["a timer", () => setTimeout(() => expect.fail("oops"), 5)],
  ["a microtask", () => queueMicrotask(() => expect.fail("oops"))],
])("an error of a process fails the test: in %s", async (_, main) => {
  const simulation = simulate(CALM, ({ spawn, sleep }) => (spawn<unknown>("a", main), sleep(1000)));
  expect((await failureOf(simulation)).message).toMatch(/^The process "a" threw .*: oops/);
});

test("the timers of a process stop and die with it, and it starts anew", () =>
  simulate(CALM, async ({ spawn, sleep }) => {
    let ticks = 0;
    const ticksIn = async (milliseconds: number): Promise<number> => {
      const before = ticks;
      await sleep(milliseconds);
      return ticks - before;
    };
    const process = spawn(
      "ticker",
      (db, incarnation) => (setInterval(() => ticks++, 100), { db, incarnation }),
    );
    const { db } = await process.ready();
    expect(await ticksIn(1050)).toBe(10);
    process.pause();
    expect(await ticksIn(1000)).toBe(0);
    process.restore();
    process.cutOff();
    await expect(db.hits.get("home", { timeout: 500 })).rejects.toMatchObject({ name: "KvorumError" });
    process.restore();
    expect(await db.hits.get("home")).toBe(0);
    process.kill();
    expect([await ticksIn(1000), process.value]).toEqual([0, undefined]);
    process.restore();
    expect((await process.ready()).incarnation).toBe(2);
  }));

test("globals are virtual only within a simulation, also while several run at once", async () => {
  const globals = () => [Date, Date.now, Math.random, setTimeout, performance.now, crypto.randomUUID];
  const before = globals();
  const wait = (): Promise<void> =>
    simulate(CALM, async ({ sleep }) => {
      const began = new Date();
      await sleep(10_000);
      expect(began.toISOString()).toMatch(/^2026-01-01T00:00/);
      expect(Math.round((Date.now() - began.getTime()) / 100)).toBe(100);
    });
  const both = Promise.all([wait(), wait()]);
  expect(Date.now()).toBeGreaterThanOrEqual(performance.timeOrigin);
  expect(await new Promise((resolve) => setTimeout(resolve, 1, "real"))).toBe("real");
  await both;
  expect(globals()).toEqual(before);
});

test("the end of a simulation leaves alone what another test has done to a global", async () => {
  const { random } = Math;
  Math.random = () => 0;
  const simulation = simulate(CALM, () => undefined);
  Math.random = random;
  await simulation;
  expect(Math.random).toBe(random);
});

test("the globals are restored if one cannot be replaced", async () => {
  const before = setTimeout;
  vi.stubGlobal("crypto", Object.freeze({ randomUUID }));
  const outcome = await simulate(CALM, () => undefined).catch((error: unknown) => error);
  vi.unstubAllGlobals();
  expect(outcome).toBeInstanceOf(TypeError);
  expect(setTimeout).toBe(before);
});

test("a cleared timer stays cleared when it is refreshed", () =>
  simulate(CALM, async ({ sleep }) => {
    const timer = setTimeout(() => expect.fail("fired"), 5);
    clearTimeout(timer);
    timer.refresh();
    await sleep(10);
  }));

test.each([
  [{ seeds: 0 }, "seeds must be a whole number from 1, not 0."],
  [{ seed: "7" }, 'seed must be a whole number from 0, not "7".'],
  [{ nodes: 10 }, "nodes must be a whole number from 1 to 9"],
  [{ faults: ["crashes"] }, "faults is a list of node-crashes, "],
  [{ runs: 5 }, "did you mean seeds?"],
])("wrong options are refused: %j", async (options, message) => {
  await expect(simulate(options as object, () => undefined)).rejects.toThrow(message);
});

test("a replicated class with state in its module fails, also without the guard", async () => {
  let nextId = 0;
  class Todos {
    ids: number[] = [];
    add(): void {
      this.ids.push(nextId++);
    }
  }
  expectOutput(/This copy of "list" diverged at call 1/);
  const todos = replicated(Todos, { guard: false, shards: 1 });
  const { message } = await failureOf(
    simulate({ ...CALM, keyspaces: { todos } }, async ({ db }) => {
      const open = (): ReturnType<typeof db.todos.open> =>
        db.todos.open("list", { onError: () => undefined });
      const [mine, theirs] = [await open(), await open()];
      await mine.call.add();
      await theirs.sync();
    }),
  );
  expect(message).toContain('Todos.add() of "list" had two different effects');
});

test("a visitor without a WebSocket changes its cookie, and what it gets is decoded across cut responses", async () => {
  class Book {
    names: string[] = [];
    sign(): void {
      this.names.push(context().caller!.id);
    }
  }
  const books = replicated(Book, { shards: 1 });
  await simulate({ ...CALM, keyspaces: { books } }, async ({ spawn, visit, sleep }) => {
    const gateways = ["first", "second"].map((name) =>
      spawn(name, (db) =>
        gateway(db, {
          authenticate: ({ cookies }) => ({ id: cookies["user"]! }),
          objects: { books: { expose: ["sign"], view: ({ names }) => names, allow: () => true } },
        }),
      ),
    );
    await Promise.all(gateways.map((each) => each.ready()));
    let user = "ada";
    const headers = (): Record<string, string> => ({ cookie: `user=${user}` });
    const { page, received } = visit("laptop", gateways, { transport: "http", headers });
    const book = page.books.get("guests");
    book.subscribe(() => undefined);
    await book.read();
    await sleep(16_000);
    await book.call.sign();
    user = "bob";
    page.reconnect();
    await book.read();
    await book.call.sign();
    const views = received.filter(({ type }) => type === "view").map(({ value }) => value);
    expect(views).toEqual([[], ["ada"], ["ada"], ["ada", "bob"]]);
  });
});

test("fastForward moves the clocks of processes and nodes alike, beyond timeLimit", async () => {
  const DAY = 86_400_000;
  const options = { ...CALM, nodes: 3, keyspaces: { names: register<string>({ shards: 1 }) } };
  await simulate(options, async ({ db, run, fastForward }) => {
    const fired: number[] = [];
    for (const days of [2, 1, 31]) setTimeout(() => fired.push(days), days * DAY);
    await db.names.set("short", "a", { expiresIn: 29 * DAY });
    await db.names.set("long", "b", { expiresIn: 31 * DAY });
    const end = Date.now() + 30 * DAY;
    await fastForward(30 * DAY);
    expect(Date.now()).toBeCloseTo(end, -1);
    expect(await run("started later", () => Date.now())).toBeCloseTo(end, -3);
    expect(fired).toEqual([1, 2]);
    expect([await db.names.get("short"), await db.names.get("long")]).toEqual([undefined, "b"]);
    await expect(fastForward(Infinity)).rejects.toMatchObject({ code: "bad-request" });
  });
});

test("fastForward fails no process that is starting, where processes may crash", async () => {
  const options = { ...CALM, faults: ["process-crashes"], seeds: 1, timeLimit: 16_000 } as const;
  await simulate(options, async ({ spawn, fastForward }) => {
    for (const name of ["first", "second"])
      spawn(name, async (db) => {
        // A start that lasts into the jump, with a call under way all the time.
        for (const end = Date.now() + 2500; Date.now() < end;) await db.hits.increment(name);
      });
    const end = Date.now() + 600_000;
    await fastForward(600_000);
    expect(Date.now()).toBeCloseTo(end, -2);
  });
});

test("fastForward jumps after two seconds, also beside a killed process whose function never returns", () =>
  simulate(
    { ...CALM, faults: ["process-crashes"], seeds: 1 },
    async ({ fastForward, sleep, spawn, until }) => {
      let starts = 0;
      spawn("worker", () => new Promise(() => void starts++));
      await until("the worker has been killed", () => starts > 1);
      const start = Date.now();
      const [wokeAt] = await Promise.all([sleep(3000).then(() => Date.now()), fastForward(600_000)]);
      expect(wokeAt - start).toBeCloseTo(592_000, -2);
    },
  ));

test("fastForward wakes a process whose function only waits", () =>
  simulate({ ...CALM, faults: ["process-crashes"], seeds: 1 }, async ({ fastForward, spawn }) => {
    let wakes = 0;
    spawn("reporter", () => new Promise(() => void setTimeout(() => wakes++, 500_000)));
    await fastForward(600_000);
    expect(wakes).toBe(1);
  }));

const throwAfterJump = (error: Error): Promise<void> =>
  simulate({ ...CALM, faults: ["process-crashes"], seeds: 1 }, async ({ fastForward, spawn }) => {
    let hasFailed = false;
    const importer = spawn("importer", async () => {
      if (hasFailed) return;
      await new Promise((resolve) => setTimeout(resolve, 500_000));
      hasFailed = true;
      throw error;
    });
    await fastForward(600_000);
    await importer.ready();
    expect(hasFailed).toBe(true);
  });

test("fastForward restarts a process whose wait fails, but reports the program's own error", async () => {
  const cause = new KvorumError("timeout", "The job has no result yet.");
  await throwAfterJump(new Error("cannot import", { cause }));
  expect((await failureOf(throwAfterJump(new TypeError("a bug")))).message).toContain("a bug");
});

test("fastForward restarts a process that holds a lock, so that it takes the lock again", () =>
  simulate(
    { ...CALM, keyspaces: { locks: lock() }, faults: ["process-crashes"], seeds: 1 },
    async ({ db, fastForward, heal, sleep, spawn }) => {
      spawn("leader", ({ locks }) => locks.acquire("cron").then(() => new Promise(() => undefined)));
      await fastForward(600_000);
      await heal();
      await sleep(15_000);
      expect(await db.locks.tryAcquire("cron")).toBeNull();
    },
  ));

test("fastForward restarts a worker that holds a job, instead of letting its acknowledgement fail", () =>
  simulate(
    { ...CALM, keyspaces: { jobs: queue<string>() }, faults: ["process-crashes"], seeds: 1 },
    async ({ db, fastForward, heal, spawn }) => {
      const { id } = await db.jobs.enqueue("mail");
      spawn("worker", async ({ jobs }) => {
        for await (const job of jobs.consume({ onError: () => undefined })) {
          for (let step = 0; step < 3; step++) await delay(10_000);
          await job.ack();
        }
      });
      await fastForward(600_000);
      await heal();
      // In virtual time. The job has to be delivered again, and then takes thirty seconds.
      await expect(db.jobs.result(id, { timeout: 100_000 })).resolves.toBeUndefined();
    },
  ));

test.each([
  ["restarts a process that serves a directory", false, 2],
  ["leaves a process alone that has left its directory", true, 1],
])("fastForward %s", (_, leaves, expected) =>
  simulate(
    { ...CALM, faults: ["process-crashes"], seeds: 1 },
    async ({ fastForward, heal, sleep, spawn }) => {
      const seen = { starts: 0, isServing: false };
      spawn("rooms", async (db) => {
        seen.starts++;
        const server = await db.directory("rooms").serve({ url: "http://rooms" });
        if (leaves) await server.close();
        seen.isServing = true;
        await new Promise(() => undefined);
      });
      while (!seen.isServing) await sleep(1);
      seen.starts = 1;
      await fastForward(600_000);
      await heal();
      await sleep(1000);
      expect(seen.starts).toBe(expected);
    },
  ),
);

test("a call has the timeout of a real client, and a server that is starting outlasts it", () => {
  class Door {
    isOpen = false;
  }
  const declared = { counts: counter({ shards: 1 }), doors: served(Door, { shards: 1 }) };
  return simulate({ keyspaces: declared, nodes: 1, seed: 1, faults: [] }, async ({ spawn, sleep }) => {
    let failedAfter = Infinity;
    const server = spawn("server", async (db) => {
      server.cutOff();
      const startedAt = Date.now();
      db.counts.increment("a").catch(() => (failedAfter = Date.now() - startedAt));
      return db.doors.serve({ onError: () => undefined });
    });
    await sleep(12_000);
    server.restore();
    await server.ready();
    expect(Math.round(failedAfter / 1000)).toBe(5);
  });
});
