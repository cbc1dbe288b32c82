/** The rules of ORDER.md on timers, calls and reads, in virtual time. Those on background work are in `../background`. */
import { expect, test } from "vitest";
import { served, servedContext, table } from "../../../entries/client.ts";
import { simulate, type SimulatedProcess, type Simulation } from "../../../entries/testing.ts";
import { ACCESS } from "../../classes/access.ts";

const sleep = (delay: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delay));
const times = <T>(count: number, make: (at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => make(at));

class Offers {
  readonly rows = table<boolean>();
  log: string[] = [];

  open(name: string, after: number, method = "_expire", delay = 0): void {
    servedContext().timers.set(name, { after, method, args: [name, delay] });
  }
  async openSlowly(name: string, after: number, delay: number): Promise<void> {
    this.open(name, after);
    await sleep(delay);
  }
  withdraw(name: string): boolean {
    return servedContext().timers.cancel(name);
  }
  note(text: string): number {
    return this.log.push(text);
  }
  async dawdle(delay: number): Promise<void> {
    await sleep(delay);
  }
  read(): string {
    return this.log.join(" ");
  }
  async *stream(): AsyncGenerator<string> {
    yield sleep(100).then(() => "first");
    yield sleep(1000).then(() => "second");
  }
  _expire(name: string, _delay: number): void {
    this.log.push(name);
  }
  async _expireSlowly(name: string, delay: number): Promise<void> {
    await Promise.all([this.rows.get(name), sleep(delay)]);
    this.log.push(name);
  }
}

const keyspaces = { offers: served(Offers, { shards: 1, readOnly: ["read"] }) };
type Sim = Simulation<typeof keyspaces>;
type Calls = ReturnType<Sim["db"]["offers"]["get"]>["call"];

interface Scene extends Sim {
  readonly call: Calls;
  /** That of another client. */
  readonly other: Calls;
  readonly server: SimulatedProcess<unknown>;
}

const play = (story: (scene: Scene) => Promise<void>): Promise<void> =>
  simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async (sim) => {
    const server = sim.spawn("server", (db) => db.offers.serve());
    await server.ready();
    const [call, other] = [sim.db, await sim.connect()].map((db) => db.offers.get("shop").call);
    await other!.dawdle(0);
    await story({ ...sim, server, call: call!, other: other! });
  });

/** Makes the calls while no server is up, and brings it back two seconds later. */
async function whileDown<T>({ server }: Scene, delay: number, calls: () => Promise<T>): Promise<T> {
  server.kill();
  await sleep(delay);
  const answers = calls();
  await sleep(2000);
  server.restore();
  return answers;
}

test("after a restart, the timers that were due when a call was made run before it, and no others", () =>
  play(async (scene) => {
    const { call } = scene;
    await Promise.all([...times(200, (at) => call.open(`${at}`, 1000 + at)), call.open("later", 6000)]);
    const answers = await whileDown(scene, 5000, () =>
      Promise.all([call.note("call"), call.withdraw("later")]),
    );
    expect(answers).toEqual([201, true]);
  }));

test("a call that anybody could have backdated counts from its arrival", () =>
  play(async (scene) => {
    await scene.call.open("offer", 1000);
    const id = { origin: "page", sequence: 1, acknowledged: 1, stamp: Date.now() };
    const request = {
      name: "shop",
      method: "note",
      args: '["page"]',
      caller: '{"id":"ada"}',
      id,
      timeout: 20_000,
    };
    await whileDown(scene, 2000, () => scene.db.offers[ACCESS]().call(request));
    expect(await scene.call.read()).toBe("offer page");
  }));

test.each([
  ["wins over a timer", false, "early"],
  ["loses once somebody else calls after the deadline", true, "early offer late"],
])("a timely cancellation behind its caller's backlog %s", (_, callsLate, log) =>
  play(async ({ call, other }) => {
    await call.open("offer", 1000);
    const backlog = Promise.all([...times(100, () => call.dawdle(50)), call.withdraw("offer")]);
    await sleep(200);
    await other.note("early");
    await sleep(2000);
    if (callsLate) await other.note("late");
    await backlog;
    expect(await call.read()).toBe(log);
  }),
);

test("a timer that is due at once waits for the calls made during its method, and hides no other timer", () =>
  play(async ({ call, other }) => {
    await call.open("offer", 300);
    const opening = call.openSlowly("at once", 0, 1000);
    await sleep(500);
    const [, wasSet] = await Promise.all([other.note("call"), other.withdraw("at once"), opening]);
    expect([wasSet, await call.read()]).toEqual([true, "offer call"]);
  }));

test("slow timers keep calls waiting for a second in a row, and then all those calls pass", () =>
  play(async ({ call, other }) => {
    await Promise.all(times(50, (at) => call.open(`${at}`, 500, "_expireSlowly", 200)));
    await sleep(1000);
    const start = Date.now();
    const places = await Promise.all(times(20, () => other.note("call")));
    expect(Date.now() - start).toBeGreaterThanOrEqual(1000);
    expect(Date.now() - start).toBeLessThan(1500);
    expect(places).toEqual(times(20, (at) => places[0]! + at));
    expect(await other.note("call")).toBeGreaterThan(places.at(-1)! + 4);
  }));

test("the wait for another call does not count towards that second", () =>
  play(async ({ call, other }) => {
    await Promise.all([call.open("first", 100), call.open("second", 200)]);
    const slow = call.dawdle(3000);
    await sleep(500);
    expect(await other.note("call")).toBe(3);
    await slow;
  }));

test.each([
  ["_expire", "offer call"],
  ["_expireSlowly", "call offer"],
])("while a stream steps, a call that passes an async method finds the timer %s so: %s", (method, log) =>
  play(async ({ db, call, other }) => {
    await call.open("offer", 400, method);
    const reading = (async () => {
      for await (const _ of db.offers.get("shop").call.stream()) continue;
    })();
    await sleep(200);
    const waiting = call.dawdle(0);
    await sleep(400);
    await Promise.all([other.note("call"), waiting, reading]);
    await sleep(100);
    expect(await call.read()).toBe(log);
  }),
);

test("a call that has expired does not run, also if it could pass a method that waits for a stream", () =>
  play(async ({ db, call, connect }) => {
    const hasty = (await connect()).offers.get("shop", { timeout: 200 }).call;
    await hasty.dawdle(0);
    const reading = (async () => {
      for await (const _ of db.offers.get("shop").call.stream()) continue;
    })();
    await sleep(50);
    const slow = call.dawdle(500);
    await sleep(150);
    const waiting = call.dawdle(0);
    await sleep(10);
    await expect(hasty.note("late")).rejects.toMatchObject({ code: "timeout" });
    await Promise.all([slow, waiting, reading]);
    expect(await call.read()).toBe("");
  }));

test.each(["_expire", "_expireSlowly"])(
  "a read that loads its object waits for the due timers: %s",
  (method) =>
    play(async (scene) => {
      await Promise.all(["a", "b"].map((name) => scene.call.open(name, 1000, method, 100)));
      expect(await whileDown(scene, 20_000, () => scene.other.read())).toBe("a b");
    }),
);

test("a read waits for those timers for a second at most, and for none that falls due later", () =>
  play(async (scene) => {
    const { call, other } = scene;
    await Promise.all(times(10, (at) => call.open(`${at}`, 1000, "_expireSlowly", 400)));
    expect(await whileDown(scene, 5000, () => other.read())).toBe("0 1");
    await sleep(5000);
    await call.open("slow", 0, "_expireSlowly", 900);
    const start = Date.now();
    expect(await other.read()).not.toContain("slow");
    expect(Date.now() - start).toBeLessThan(100);
  }));
