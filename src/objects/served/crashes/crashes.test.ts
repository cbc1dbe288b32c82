/** Work that ends its process, on a whole node in virtual time. A killed server starts again after 100 ms. */
import { expect, onTestFinished, test, vi } from "vitest";
import { crashesKey, type Suspect, workText } from "../../../api/objects/crashes.ts";
import { context, register, served, servedContext } from "../../../entries/client.ts";
import { simulate, type SimulatedProcess, type Simulation } from "../../../entries/testing.ts";
import { ACCESS, type Accessible } from "../../classes/access.ts";
import { CrashRecord } from "./record.ts";

let world: {
  readonly sim: Simulation<typeof keyspaces>;
  readonly servers: SimulatedProcess<unknown>[];
  readonly deaths: number[];
  readonly errors: string[];
  isBroken: boolean;
  breaksLoads: boolean;
};

class Importer {
  converted = 0;
  ticks = 0;
  exit: () => void;

  constructor(exit: () => void = () => undefined) {
    this.exit = exit;
    if (world?.breaksLoads && context().name === "bad") exit();
  }
  convert(): void {
    if (world.isBroken) this.exit();
    this.converted++;
  }
  peek(): void {
    this.exit();
  }
  byTimer(): void {
    servedContext().timers.set("convert", { after: 500 });
  }
  byWork(): void {
    servedContext().start("_convert");
  }
  async *_convert(): AsyncGenerator<void> {
    yield this.convert();
  }
  byAlarm(): void {
    servedContext().setAlarm(servedContext().now + 500);
  }
  byMessage(): void {
    const { db, send } = servedContext();
    send(db.importers, "bad").convert();
  }
  startTicking(): void {
    servedContext().timers.set("tick", { every: 1000 });
  }
  add(amount: number): number {
    return (this.ticks += amount);
  }
  tick(): number {
    return ++this.ticks;
  }
  async slow(): Promise<void> {
    await new Promise((resolve) => setTimeout(resolve, 500));
  }
  counts(): { converted: number; ticks: number } {
    return { converted: this.converted, ticks: this.ticks };
  }
  onAlarm(): void {
    this.convert();
  }
  onClose(): void {
    this.convert();
  }
}

const keyspaces = { importers: served(Importer, { shards: 1, readOnly: ["peek"], transient: ["exit"] }) };

const play =
  (count: number, story: (sim: Simulation<typeof keyspaces>) => Promise<void>, timeLimit = 3_600_000) =>
  () =>
    simulate({ keyspaces, nodes: 1, seed: 1, faults: [], timeLimit }, async (sim) => {
      world = { sim, servers: [], deaths: [], errors: [], isBroken: true, breaksLoads: false };
      const dead = new Set<SimulatedProcess<unknown>>();
      for (let at = 0; at < count; at++) {
        const exit = (): void => {
          if (!dead.has(server)) world.deaths.push(Date.now());
          dead.add(server);
          server.kill();
        };
        const onError = (error: unknown): void => void world.errors.push(String(error));
        const server: SimulatedProcess<unknown> = sim.spawn(`server ${at}`, (db) =>
          db.importers.serve({ dependencies: [exit], onError }),
        );
        world.servers.push(server);
        await server.ready();
      }
      const supervisor = setInterval(
        () => dead.forEach((server) => dead.delete(server) && server.restore()),
        100,
      );
      await story(sim);
      clearInterval(supervisor);
    });

async function suspectsOf(name: string): Promise<Suspect[]> {
  const raw = await world.sim.connect({ keyspaces: { importers: register<Record<string, Suspect>>() } });
  return Object.values((await raw.importers.get(crashesKey(name))) ?? {});
}

test.each([
  ["timer", "byTimer", "bad"],
  ["timer", "byAlarm", "bad"],
  ["message", "byMessage", "sender"],
] as const)(
  "a %s (%s) that ends its server is paused, and runs once when it no longer does",
  (kind, method, first) =>
    play(2, async ({ db, sleep }) => {
      const bad = db.importers.get("bad").call;
      await bad.startTicking();
      await db.importers.get(first).call[method]();
      await sleep(25_000);
      expect(world.deaths).toHaveLength(4);
      expect(await suspectsOf("bad")).toMatchObject([{ kind, crashes: 3, isRunning: false }]);
      expect(world.errors.join()).toMatch(/\(\) of "bad" in "importers" was under way at 3 deaths/);
      // Its other timers and calls go on.
      const { ticks } = await bad.counts();
      await sleep(3000);
      expect(await bad.counts()).toEqual({ converted: 0, ticks: ticks + 3 });
      world.isBroken = false;
      await sleep(45_000);
      expect([(await bad.counts()).converted, await suspectsOf("bad")]).toEqual([1, []]);
    })(),
);

test("a simulation that hangs names the background work that is still paused", async () => {
  const run = play(
    2,
    async ({ db, sleep, until }) => {
      await db.importers.get("bad").call.byWork();
      await sleep(25_000);
      expect((await suspectsOf("bad")).map(workText)).toEqual(["The background work _convert()"]);
      await until("it is converted", () => false);
    },
    30_000,
  );
  await expect(run()).rejects.toThrow(
    /is converted"\.\s+The background work _convert\(\) of "bad" .* 3 deaths .* paused/,
  );
});

test.each(["convert", "peek"] as const)(
  "a call of %s that keeps crashing servers fails with aborted, and so does a new call like it",
  (method) =>
    play(1, async ({ db, connect }) => {
      const paused = { code: "aborted", message: expect.stringContaining(`The call ${method}() of "bad"`) };
      const outcome = db.importers
        .get("bad")
        .call[method]()
        .catch((error: unknown) => error);
      const other = await connect();
      const ticks = await Promise.all(["bad", "good"].map((name) => other.importers.get(name).call.tick()));
      expect([ticks, await outcome]).toMatchObject([[1, 1], paused]);
      await expect(db.importers.get("bad", { timeout: 5000 }).call[method]()).rejects.toMatchObject(paused);
      expect(world.deaths).toHaveLength(4);
    })(),
);

test(
  "the pauses of one caller's waiting calls do not add up",
  play(2, async ({ db, until }) => {
    const { call } = db.importers.get("bad", { timeout: 10_000 });
    const amounts = Array.from({ length: 30 }, (_, at) => at + 1);
    const calls = Promise.all([call.convert(), ...amounts.map((amount) => call.add(amount))]);
    await until("two servers have ended", () => world.deaths.length === 2);
    world.isBroken = false;
    expect(await calls).toEqual([undefined, ...amounts.map((amount) => (amount * (amount + 1)) / 2)]);
  }),
);

test(
  "a constructor that ends its server pauses only its object",
  play(2, async ({ db }) => {
    await db.importers.get("bad").call.tick();
    world.breaksLoads = true;
    for (const server of world.servers) server.kill();
    for (const server of world.servers) server.restore();
    await expect(db.importers.get("bad").call.tick()).rejects.toThrow("The constructor or the migration");
    expect([world.deaths.length, await db.importers.get("good").call.tick()]).toEqual([3, 1]);
  }),
);

test(
  "the onClose of a dead server's socket is paused if it crashes the next servers",
  play(1, async ({ db, sleep }) => {
    const server = (await world.servers[0]!.ready()) as Awaited<ReturnType<typeof db.importers.serve>>;
    server.accept("bad", { send() {}, close() {}, addEventListener() {} });
    await sleep(500);
    world.servers[0]!.kill();
    world.servers[0]!.restore();
    await sleep(30_000);
    expect([world.deaths.length, await suspectsOf("bad")]).toMatchObject([
      3,
      [{ kind: "socket", crashes: 3 }],
    ]);
    expect(await db.importers.get("bad").call.tick()).toBe(1);
  }),
);

test(
  "a visitor's leave that crashes its server is paused, even if each retry has a new timestamp",
  play(1, async ({ db, sleep }) => {
    for (const began = Date.now(); Date.now() < began + 8000; await sleep(1000)) {
      const id = { origin: "visit.1", sequence: 2, acknowledged: 2, stamp: Date.now() };
      const leave = { name: "bad", method: "convert", args: "[]", id, caller: '{"id":"ada"}', timeout: 50 };
      await Promise.allSettled([(db.importers as unknown as Accessible)[ACCESS]().call(leave)]);
    }
    expect(world.deaths.length).toBeOneOf([1, 2]);
  }),
);

test(
  "no crash record is written without a crash, and one killed server pauses no call",
  play(1, async ({ db, sleep }) => {
    const set = vi.spyOn(CrashRecord.prototype, "set");
    onTestFinished(() => set.mockRestore());
    const { call } = db.importers.get("good");
    world.isBroken = false;
    await sleep(2000);
    await call.byTimer();
    await call.byMessage();

    await db.importers.get("late").call.startTicking();
    await sleep(3000);
    expect(set).not.toHaveBeenCalled();
    const [began, calls] = [Date.now(), Promise.all([call.slow(), call.tick(), call.tick()])];
    await sleep(100);
    world.servers[0]!.kill();
    world.servers[0]!.restore();
    expect(await calls).toEqual([undefined, 1, 2]);
    expect(Date.now() - began).toBeLessThan(2000);
    await sleep(100);
    expect([set.mock.calls.length > 0, await suspectsOf("good"), world.errors]).toEqual([true, [], []]);
  }),
);

test(
  "an object whose load is paused can be deleted without its constructor, which ends the pause",
  play(1, async ({ db, sleep }) => {
    const bad = db.importers.get("bad");
    await bad.call.startTicking();
    await bad.call.tick();
    world.breaksLoads = true;
    world.servers[0]!.kill();
    world.servers[0]!.restore();
    await expect(bad.call.tick()).rejects.toThrow("The constructor or the migration");
    const deaths = world.deaths.length;
    expect(await db.importers.delete("bad")).toBe(true);
    await sleep(20_000);
    expect([world.deaths.length, await suspectsOf("bad"), await db.importers.exists("bad")]).toEqual([
      deaths,
      [],
      false,
    ]);
    world.breaksLoads = false;
    expect([
      (await bad.call.counts()).ticks,
      await db.importers.exists("bad"),
      await bad.call.tick(),
    ]).toEqual([0, false, 1]);
  }),
);

test(
  "deleting an object forgets its paused timer",
  play(1, async ({ db, sleep }) => {
    await db.importers.get("bad").call.byTimer();
    await sleep(8000);
    await db.importers.delete("bad");
    await sleep(100);
    expect(await suspectsOf("bad")).toEqual([]);
  }),
);
