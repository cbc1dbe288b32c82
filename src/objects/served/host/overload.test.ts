/** A client that floods a server neither blocks it nor starves the others (../capacity/SPEC.md, CP4 to CP8). */
import { expect, onTestFinished, test, vi } from "vitest";
import { extent, seeds } from "../../../../test/extent.ts";
import { served } from "../../../entries/client.ts";
import { simulate, type Simulation } from "../../../entries/testing.ts";
import { MAX_QUEUED_CALLS } from "../options.ts";
import { CallAdmission } from "./admission.ts";
import { ServerHost } from "./host.ts";

let runs: number;
let onRun: () => void;

class Counter {
  count = 0;

  add(): number {
    runs++;
    onRun();
    return ++this.count;
  }
  async addSlowly(delay: number): Promise<number> {
    const count = this.add();
    await new Promise((resolve) => setTimeout(resolve, delay));
    return count;
  }
  read(): number {
    onRun();
    return this.count;
  }
}

const keyspaces = { counters: served(Counter, { shards: 2, readOnly: ["read"] }) };

const times = <T>(length: number, make: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => make(at));

function play(
  story: (sim: Simulation<typeof keyspaces>, host: ServerHost) => Promise<void>,
  seed?: number,
): Promise<void> {
  onTestFinished(() => void vi.restoreAllMocks());
  const starts = vi.spyOn(ServerHost.prototype, "start");
  const world = seed === undefined ? { nodes: 1, seed: 1, faults: [] } : { seed };
  return simulate({ keyspaces, ...world }, async (sim) => {
    [runs, onRun] = [0, () => undefined];
    await sim.spawn("server", (db) => db.counters.serve({ onError: () => undefined })).ready();
    await story(sim, starts.mock.contexts.at(-1) as ServerHost);
  });
}

test("a flood waits at the server while the cluster is behind, and other clients pass it", () =>
  play(async (sim, { caller, commits }) => {
    const flood = () => Promise.all(times(1500, (at) => sim.db.counters.get(`c${at}`).call.add()));
    const visitor = (await sim.connect()).counters.get("visitor").call;
    await Promise.all([visitor.add(), flood()]);
    const { transport } = caller.driver;
    const send = transport.send.bind(transport);
    vi.spyOn(transport, "send").mockImplementation((...args) => void setTimeout(() => send(...args), 400));
    const committed = vi.spyOn(commits, "commit");

    const flooded = flood();
    await sim.sleep(100);
    const underWay = committed.mock.calls.length;
    const visited = visitor.add();
    await sim.sleep(100);

    expect(underWay).toBeGreaterThanOrEqual(512);
    expect(underWay).toBeLessThan(1200);
    expect(committed).toHaveBeenCalledTimes(underWay + 1);
    expect(new Set([await visited, ...(await flooded)])).toEqual(new Set([2]));
  }));

test("a backlogged shard holds up no other, and calls that expire while they wait never run", () =>
  play(async (sim, { caller: { driver } }) => {
    const names = times(300, (at) => `c${at}`);
    const shardOf = (name: string) => driver.groupOfKey(Buffer.from(`counters:served/{${name}}`));
    const backlog = vi.spyOn(driver, "isBacklogged").mockImplementation((shard) => shard === shardOf("c0"));
    const slow = times(64, (at) => sim.db.counters.get(`slow${at}`).call.addSlowly(5000));
    await sim.until("the guaranteed calls run", () => runs === 64);

    const calls = names.map((name) => sim.db.counters.get(name, { timeout: 1000 }).call.add());
    const areAnswered = (await Promise.allSettled(calls)).map(({ status }) => status === "fulfilled");
    await sim.sleep(100);
    backlog.mockRestore();
    await Promise.all(slow);

    expect(areAnswered).toEqual(names.map((name) => shardOf(name) !== shardOf("c0")));
    expect(runs).toBe(64 + areAnswered.filter(Boolean).length);
  }));

test("sleeping objects are woken a few hundred at a time, and their slow methods run side by side", () =>
  play(async (sim, host) => {
    sim.always("few objects wait for the directory", () => host.arriving <= 256 + 64);
    await sim.db.counters.get("first").call.add();
    const calls = times(700, (at) => sim.db.counters.get(`c${at}`).call.addSlowly(2000));
    await Promise.race(calls);
    expect(runs).toBe(701);
    await Promise.all(calls);
  }));

test("methods that compute let the event loop turn, and a read still follows its caller's calls", () =>
  play(async (sim, { caller: { driver } }) => {
    const now = driver.clock.now.bind(driver.clock);
    let [computed, inTurn, mostInTurn] = [0, 0, 0];
    vi.spyOn(driver.clock, "now").mockImplementation(() => now() + computed);
    onRun = () => {
      computed += 2;
      if (inTurn === 0) driver.defer(() => (inTurn = 0));
      mostInTurn = Math.max(mostInTurn, ++inTurn);
    };
    const { call } = sim.db.counters.get("hot");

    // The first calls wait for the object to load, and the others find it loaded.
    for (const total of [150, 300]) {
      const adds = times(150, () => call.add());
      expect(new Set(await Promise.all(times(100, () => call.read())))).toEqual(new Set([total]));
      await Promise.all(adds);
    }
    expect(mostInTurn).toBeLessThanOrEqual(40);
  }));

test("callers take turns at one object, and calls that wait their turn are not repeated", () =>
  play(async (sim) => {
    const visitor = (await sim.connect()).counters.get("hot").call;
    await visitor.add();
    const received = vi.spyOn(CallAdmission.prototype, "receive");
    const flood = times(200, () => sim.db.counters.get("hot").call.addSlowly(20));
    await flood[30];

    expect(await visitor.add()).toBeLessThan(40);
    const counts = await Promise.all(flood);
    expect(counts).toEqual(counts.toSorted((a, b) => a - b));
    expect(received).toHaveBeenCalledTimes(201);
  }));

test("a short queue keeps the order in which calls arrived", () =>
  play(async (sim) => {
    const visitor = (await sim.connect()).counters.get("hot").call;
    await visitor.add();
    const earlier = times(10, () => sim.db.counters.get("hot").call.addSlowly(50));
    await earlier[0];

    expect(await visitor.add()).toBe(12);
    await Promise.all(earlier);
  }));

test("waiting calls start once there is room, before their callers repeat them", () =>
  play(async (sim, { scheduler }) => {
    await sim.db.counters.get("hot").call.add();
    const admits = vi.spyOn(scheduler, "admitsCall").mockReturnValue(false);
    const calls = times(100, () => sim.db.counters.get("hot").call.add());
    await calls[0];
    admits.mockRestore();
    await sim.sleep(100);

    expect(runs).toBe(101);
    await Promise.all(calls);
  }));

test("a small state does not wait for large ones to be decoded", () =>
  play(async (sim, { scheduler }) => {
    const decoded = vi.spyOn(scheduler, "askDecoding");
    const counter = sim.db.counters.get("small");
    await counter.call.add();
    await sim.fastForward(3_600_000);

    expect(await counter.call.add()).toBe(2);
    expect(decoded).not.toHaveBeenCalled();
  }));

test("a caller that fills an object's queue does not lock the others out", () =>
  play(async (sim) => {
    const flooder = await sim.connect();
    const { call } = flooder.counters.get("hot");
    await call.add();
    const flood = times(MAX_QUEUED_CALLS + 2, (at) => call.addSlowly(at === 0 ? 400 : 5));
    const ended = Promise.allSettled(flood);
    await expect(flood.at(-1)).rejects.toMatchObject({ code: "overloaded" });

    expect(await sim.db.counters.get("hot").call.add()).toBeLessThan(25);
    await flooder.close();
    await ended;
  }));

test.each(seeds(extent({ gate: 1, soak: 20 })))(
  "floods run once and in order under faults, seed %i",
  (seed) =>
    play(async (sim) => {
      sim.spawn("second server", (db) => db.counters.serve({ onError: () => undefined }));
      const clients = [sim.db, await sim.connect()];
      const floods = times(4, async (object) => {
        const counts = await Promise.all(
          clients.map((db) => Promise.all(times(80, () => db.counters.get(`c${object}`).call.addSlowly(40)))),
        );
        for (const own of counts) expect(own).toEqual(own.toSorted((a, b) => a - b));
        expect(counts.flat().sort((a, b) => a - b)).toEqual(times(160, (at) => at + 1));
      });
      await Promise.all(floods);
    }, seed),
);
