/** A rush of pages at one object starves nobody, and can be seen (../capacity/SPEC.md, CP7 and CP8). */
import { expect, onTestFinished, test, vi } from "vitest";
import { served, servedContext } from "../../../entries/client.ts";
import { gateway } from "../../../entries/gateway.ts";
import { simulate } from "../../../entries/testing.ts";
import { Connection } from "../../gateway/connection.ts";
import { ServerHost } from "./host.ts";

const PAGES = 24;
const sleep = (delay: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delay));
const times = <T>(length: number, make: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => make(at));

/** How long each timer or message has waited. */
let waits: number[];

class Show {
  stepMs = 10;

  book(): Promise<void> {
    return sleep(this.stepMs);
  }
  setStep(stepMs: number): void {
    this.stepMs = stepMs;
  }
  hold(count: number): void {
    const { timers, now } = servedContext();
    for (let at = 0; at < count; at++)
      timers.set(`hold ${at}`, { at: now + 300, method: "note", args: [Date.now() + 300] });
  }
  async holdLater(after = 0): Promise<void> {
    await sleep(300);
    servedContext().timers.set("late", { after, method: "note", args: [0] });
  }
  cancelHold(): void {
    servedContext().timers.cancel("late");
  }
  tell(count: number): void {
    const { send, db } = servedContext();
    for (let at = 0; at < count; at++) send(db.shows, "gala").note(Date.now());
  }
  note(dueAt: number): Promise<void> {
    waits.push(Date.now() - dueAt);
    return this.book();
  }
}

const keyspaces = { shows: served(Show, { shards: 1 }) };
const world = { keyspaces, nodes: 1, seed: 1, faults: [] };
const objects = { shows: { expose: ["book"] as const, allow: () => true } };
const authenticate = ({ token }: { token?: string | undefined }) => ({ id: token! });

test("webhooks, timers and messages wait at most twice as long as a page", () =>
  simulate(world, async ({ db, spawn, visit, until }) => {
    const server = spawn("server", async (own) => {
      await own.shows.serve();
      return gateway(own, { authenticate, objects });
    });
    await server.ready();
    const pageWaits: number[] = [];
    const rush = { isOver: false };
    const buyers = times(PAGES, async (at) => {
      const { call } = visit(`buyer ${at}`, server, { token: `${at}` }).page.shows.get("gala");
      for (let began = Date.now(); !rush.isOver; began = Date.now()) {
        await call.book();
        pageWaits.push(Date.now() - began);
      }
    });
    await until("the rush is on", () => pageWaits.length >= 2 * PAGES);
    const ofPage = Math.min(...pageWaits.slice(-PAGES / 2));
    const { call } = db.shows.get("gala");
    const work = {
      webhooks: () => Promise.all(times(12, () => call.note(Date.now()))),
      timers: () => call.hold(12),
      messages: () => db.shows.get("shop").call.tell(12),
    };
    for (const [kind, begin] of Object.entries(work)) {
      waits = [];
      await begin();
      await until(`the ${kind} have run`, () => waits.length === 12);
      expect([kind, waits.filter((wait) => wait >= 2 * ofPage)]).toEqual([kind, []]);
    }
    rush.isOver = true;
    await Promise.all(buyers);
  }));

test("pages keep their share beside the program while most of their calls expire", () =>
  simulate(world, async ({ db, spawn, visit, sleep: pass }) => {
    const errors: unknown[] = [];
    const server = spawn("server", async (own) => {
      await own.shows.serve();
      const onError = (error: unknown): unknown => errors.push(error);
      return gateway(own, { authenticate, objects, onError, callTimeout: 2500 });
    });
    await server.ready();
    const { call } = db.shows.get("gala");
    await call.setStep(200);
    const rush = { isOver: false, ofProgram: 0 };
    const workers = times(20, async () => {
      // The gateway calls an object busy only if it has answered a page.
      await pass(1000);
      for (; !rush.isOver; rush.ofProgram++) await call.book();
    });
    const buyers = times(PAGES, async (at) => {
      await pass(100 * at);
      const show = visit(`buyer ${at}`, server, { token: `${at}` }).page.shows.get("gala");
      while (!rush.isOver) await Promise.allSettled([show.call.book()]);
    });
    await pass(10_000);
    rush.ofProgram = 0;
    await pass(12_000);
    rush.isOver = true;

    // Two of every three calls.
    expect(Math.abs(rush.ofProgram - 40)).toBeLessThan(3);
    expect(errors).toHaveLength(1);
    await Promise.all([...workers, ...buyers]);
  }));

test("bulk work makes no page's call expire that the object has time for", () =>
  simulate(world, async ({ db, spawn, visit }) => {
    const server = spawn("server", async (own) => {
      await own.shows.serve();
      return gateway(own, { authenticate, objects, callTimeout: 8000 });
    });
    await server.ready();
    const { call } = db.shows.get("gala");
    await call.setStep(100);
    const rush = { isOver: false };
    const workers = times(4, async () => {
      while (!rush.isOver) await call.book();
    });
    const pages = times(2 * PAGES, (at) => visit(`buyer ${at}`, server, { token: `${at}` }).page);
    const calls = await Promise.allSettled(pages.map(({ shows }) => shows.get("gala").call.book()));
    rush.isOver = true;

    expect(calls.filter(({ status }) => status === "rejected")).toEqual([]);
    await Promise.all(workers);
  }));

test("a backlog of bulk work makes no page's call expire in a burst that needs most of the timeout", () =>
  simulate(world, async ({ db, spawn, visit, sleep: pass }) => {
    const server = spawn("server", async (own) => {
      await own.shows.serve();
      return gateway(own, { authenticate, objects, callTimeout: 7000 });
    });
    await server.ready();
    const { call } = db.shows.get("gala", { timeout: 20_000 });
    const pages = times(2 * PAGES, (at) =>
      visit(`buyer ${at}`, server, { token: `${at}` }).page.shows.get("gala"),
    );
    await Promise.all(pages.map((show) => show.call.book()));
    await call.setStep(100);
    const backlog = times(2 * PAGES, () => call.book());
    await pass(200);
    const calls = await Promise.allSettled([...pages.map((show) => show.call.book()), ...backlog]);

    expect(calls.filter(({ status }) => status === "rejected")).toEqual([]);
  }));

test("a timer that is due at once passes no call that came while its method ran", () =>
  simulate(world, async ({ db, sleep: pass }) => {
    await db.shows.serve();
    const { call } = db.shows.get("gala");
    await call.book();
    waits = [];
    const holding = call.holdLater();
    await pass(100);
    await Promise.all([holding, call.cancelHold(), call.book()]);
    await pass(1000);
    expect(waits).toEqual([]);

    await call.holdLater();
    await pass(1000);
    expect(waits).toHaveLength(1);
  }));

test("a timer that fell due without a server passes no call that has waited for its object", () =>
  simulate(world, async ({ db, spawn, sleep: pass }) => {
    const server = spawn("server", (own) => own.shows.serve());
    await server.ready();
    const { call } = db.shows.get("gala");
    waits = [];
    await call.holdLater(1000);
    server.kill();
    const calls = Promise.all([call.cancelHold(), call.book(), call.book()]);
    await pass(4000);
    server.restore();
    await calls;
    await pass(1000);
    expect(waits).toEqual([]);
  }));

test("calls keep up beside a backlog of slow timers", () =>
  simulate(world, async ({ db, sleep: pass }) => {
    await db.shows.serve();
    const { call } = db.shows.get("gala");
    waits = [];
    await call.setStep(200);
    await call.hold(100);
    const delays = times(50, async (at) => {
      await pass(100 * at);
      const began = Date.now();
      await call.setStep(200);
      return Date.now() - began;
    });

    expect(Math.max(...(await Promise.all(delays)))).toBeLessThan(1300);
    expect(waits.length).toBeGreaterThan(20);
  }));

test("a gateway keeps its pages while its own client has a backlog of reads", () =>
  simulate(world, async ({ spawn, visit }) => {
    onTestFinished(() => void vi.restoreAllMocks());
    const starts = vi.spyOn(ServerHost.prototype, "start");
    const server = spawn("server", async (own) => {
      await own.shows.serve();
      return gateway(own, { authenticate, objects });
    });
    await server.ready();
    const show = visit("buyer", server, { token: "ada" }).page.shows.get("gala");
    await show.call.book();
    const { caller, names } = starts.mock.contexts.at(-1) as ServerHost;
    const { transport } = caller.driver;
    const send = transport.send.bind(transport);
    vi.spyOn(transport, "send").mockImplementation((...args) => void setTimeout(() => send(...args), 900));
    const ends = vi.spyOn(Connection.prototype, "end");

    const keys = [names.inside("absent")];
    const read = { kind: "command", name: "exists", args: keys } as const;
    const target = { kind: "keys", keyspace: names.keyspace, keys } as const;
    await Promise.all([
      ...times(3000, () => caller.read(target, read, { timeout: 20_000 })),
      show.call.book(),
    ]);

    expect(ends).not.toHaveBeenCalled();
  }));

test("metrics name no object unless the server is asked to", () =>
  simulate(world, async ({ db, until }) => {
    const server = await db.shows.serve();
    const calls = Promise.all(times(20, () => db.shows.get("gala").call.book()));
    await until("calls wait", () => /^kvorum_object_calls_waiting\S* [1-9]/m.test(server.metrics()));
    expect(server.metrics()).not.toContain("gala");
    await calls;
  }));

test("metrics count the calls that wait and expire, and the gateway reports a busy object once", () =>
  simulate(world, async ({ db, spawn, visit, sleep: pass }) => {
    const errors: string[] = [];
    let metrics = (): string => "";
    const server = spawn("server", async (own) => {
      const shows = await own.shows.serve({ namesInMetrics: true });
      metrics = () => shows.metrics().replaceAll('keyspace="shows",class="Show"', "…");
      const onError = (error: unknown): unknown => errors.push(String(error));
      return gateway(own, { authenticate, objects, onError, callTimeout: 2500 });
    });
    await server.ready();
    await db.shows.get("gala").call.setStep(1000);
    const pages = times(6, (at) => visit(`buyer ${at}`, server, { token: `${at}` }).page);
    const calls = Promise.allSettled(pages.map(({ shows }) => shows.get("gala").call.book()));
    await pass(700);
    expect(metrics()).toContain("kvorum_object_calls_waiting{…} 5\n");
    expect(metrics()).toContain('kvorum_busiest_object_calls_waiting{…,object="gala"} 5\n');

    expect((await calls).filter(({ status }) => status === "rejected")).toHaveLength(4);
    await pass(1000);
    expect(metrics()).toContain("kvorum_object_calls_waiting{…} 0\n");
    expect(metrics()).toContain("kvorum_object_calls_expired_total{…} 4\n");
    expect(metrics()).toContain('kvorum_object_wait_seconds_bucket{…,le="0.5"} 2\n');
    expect(metrics()).toContain("kvorum_object_wait_seconds_count{…} 4\n");
    expect(errors).toEqual([expect.stringContaining('"gala" in shows is busy')]);
  }));
