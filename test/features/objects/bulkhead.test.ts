/** Makes each of Kvorum's own steps throw in turn, while it works for one object or one page. */
import { expect, onTestFinished, test } from "vitest";
import { replicated, served, servedContext } from "../../../src/entries/client.ts";
import { gateway } from "../../../src/entries/gateway.ts";
import { simulate, type Simulation } from "../../../src/entries/testing.ts";
import { GeneratorRun } from "../../../src/objects/classes/generator-run.ts";
import { ObjectState } from "../../../src/objects/classes/object-state.ts";
import { IncomingCalls } from "../../../src/objects/gateway/calls.ts";
import { PageDispatcher } from "../../../src/objects/gateway/dispatcher.ts";
import { Exposed } from "../../../src/objects/gateway/exposed.ts";
import { Sender } from "../../../src/objects/gateway/sender.ts";
import { Session } from "../../../src/objects/gateway/session.ts";
import { Followers } from "../../../src/objects/served/following/followers.ts";
import { TaskRunner } from "../../../src/objects/served/host/runner.ts";
import { TaskQueue } from "../../../src/objects/served/owner/task-queue.ts";
import { ScheduleRunner } from "../../../src/objects/served/owner/schedule-runner.ts";
import { CommitQueue } from "../../../src/objects/served/owner/commit-queue.ts";
import { LoadedState } from "../../../src/objects/served/storage/loaded-state.ts";
import { ObjectStore } from "../../../src/objects/served/owner/store.ts";
import { Feeds } from "../../../src/objects/served/views/feeds.ts";
import { Snapshot } from "../../../src/objects/served/views/snapshot.ts";
import { Graph } from "../../../src/objects/state/graph.ts";
import { Mirrors } from "../../../src/objects/state/parts/mirrors.ts";
import { Part } from "../../../src/objects/state/parts/part.ts";
import { Deltas } from "../../../src/objects/views/diff.ts";
import { Views } from "../../../src/objects/views/views.ts";
import { anyArguments } from "../../../src/sim/workloads/objects/any-arguments.ts";
import { extent } from "../../extent.ts";

class Canvas {
  pixels = Uint8Array.of(1, 2);

  paint(): string {
    this.pixels[0]!++;
    return this.pixels.join();
  }
  giveAway(): void {
    structuredClone(this.pixels.buffer, { transfer: [this.pixels.buffer] });
  }
}

class Log {
  counts = new Map<string, number>();

  add(key: string): void {
    this.counts.set(key, (this.counts.get(key) ?? 0) + 1);
  }
  async addLater(key: string): Promise<void> {
    await new Promise((resolve) => setTimeout(resolve, 5));
    this.add(key);
  }
  async addAndFail(key: string): Promise<void> {
    await this.addLater(key);
    throw new Error("taken back");
  }
  async *addAndYield(key: string): AsyncGenerator<void> {
    yield this.add(key);
  }
  plan(key: string): void {
    servedContext().timers.set("add", { after: 1, args: [key] });
  }
  view(): Record<string, number> {
    return Object.fromEntries(this.counts);
  }
  named(): Record<string, number> {
    return this.view();
  }
}

const keyspaces = {
  logs: served(Log, {
    shards: 1,
    readOnly: ["view"],
    schemas: anyArguments("add", "addLater", "addAndFail", "addAndYield", "plan"),
  }),
  served: served(Canvas, { shards: 1 }),
  replicated: replicated(Canvas, { shards: 1 }),
};
const run = (body: (sim: Simulation<typeof keyspaces>) => Promise<void>) =>
  simulate(
    { keyspaces, nodes: 1, seed: 1, faults: [], timeLimit: extent({ gate: 300_000, soak: 1_500_000 }) },
    body,
  );

const STEPS = {
  "a call": [
    TaskQueue,
    TaskRunner,
    ScheduleRunner,
    ObjectState,
    GeneratorRun,
    LoadedState,
    CommitQueue,
    ObjectStore,
  ],
  "a write and its rollback": [Graph, Mirrors, Part],
  "a view": [Followers, Feeds, Snapshot, Views, Deltas],
  "a page's request and its encoding": [PageDispatcher, Session, IncomingCalls, Exposed, Sender],
};

/** Counts the calls of all methods of the classes, and makes one of them throw. */
function sabotage(classes: readonly { name: string; prototype: object }[]) {
  const plan = { counts: new Map<string, number>(), step: "", at: 0, thrown: 0 };
  for (const { name, prototype } of classes)
    for (const [method, { value }] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
      if (typeof value !== "function" || method === "constructor") continue;
      const step = `${name}.${method}`;
      onTestFinished(() => void Reflect.set(prototype, method, value));
      Reflect.set(prototype, method, function (this: object, ...args: unknown[]): unknown {
        plan.counts.set(step, (plan.counts.get(step) ?? 0) + 1);
        if (step !== plan.step || plan.counts.get(step) !== plan.at) return Reflect.apply(value, this, args);
        plan.thrown++;
        throw new Error(`call ${plan.at} of ${step}`);
      });
    }
  return plan;
}

/** The counts that a key may have after this call. */
const countsAfter = (call: Promise<unknown>): Promise<number[]> =>
  call.then(
    () => [1],
    (error: { definite: boolean }) => (error.definite ? [0] : [0, 1]),
  );

// An uncaught error or an unhandled rejection fails the simulation.
test.each(Object.entries(STEPS))("whichever step of %s throws, the object and the page go on", (_, classes) =>
  run(async (sim) => {
    const onError = (): void => undefined;
    await sim.spawn("server", (db) => db.logs.serve({ onError, idle: 1000 })).ready();
    const expose = ["add", "addLater", "addAndFail", "addAndYield", "plan"] as const;
    const app = sim.spawn("gateway", (db) =>
      gateway(db, {
        authenticate: ({ token }) => ({ id: token }),
        objects: { logs: { expose, allow: () => true, view: "view", views: { named: true } } },
        onError,
      }),
    );
    await app.ready();
    const plan = sabotage(classes);

    async function visit(step: string, at: number): Promise<Map<string, number>> {
      const name = `${step} ${at}`;
      const { page } = sim.visit(name, app, { token: name, onError });
      const [log, named] = [page.logs.get(name), page.logs.get(name, "named")];
      Object.assign(plan, { step, at, counts: new Map() });
      const shown: unknown[] = [];
      log.subscribe(({ view }) => (shown[0] = view));
      named.subscribe(({ view }) => (shown[1] = view));
      const { call } = log;
      const [a, b, c, d, e] = await Promise.all(
        [call.add("a"), call.addLater("b"), call.addAndFail("c"), call.add("d"), call.plan("timer")].map(
          countsAfter,
        ),
      );
      const stream = call.addAndYield("f");
      const f = await countsAfter(stream.next().then(() => stream.next()));
      await countsAfter(sim.db.logs.get(name).call.view());
      const reached = new Map(plan.counts);
      plan.step = "";

      await call.add("last");
      const stored = () => sim.db.logs.get(name).call.view();
      await sim.until(`views after ${name}`, async () => {
        const now = await stored();
        return JSON.stringify(shown) === JSON.stringify([now, now]) && (e!.includes(0) || now["timer"] === 1);
      });
      const counts = await stored();
      expect(c, `c after ${name}`).toContain(0);
      for (const [key, possible] of Object.entries({ a, b, c: [0], d, f, last: [1] }))
        expect(possible, `${key} after ${name}`).toContain(counts[key] ?? 0);
      page.close();
      return reached;
    }

    const steps = await visit("", 0);
    for (const [step, count] of steps)
      for (let at = 1; at <= Math.min(count, extent({ gate: 1, soak: 8 })); at++) await visit(step, at);
    expect(plan.thrown).toBeGreaterThanOrEqual(Math.max(classes.length, steps.size * 0.9));
  }),
);

test.each(["served", "replicated"] as const)(
  "a %s method that transfers a stored buffer fails alone",
  (kind) =>
    run(async (sim) => {
      await sim.spawn("server", (db) => db.served.serve()).ready();
      const { call } = kind === "served" ? sim.db.served.get("a") : await sim.db.replicated.open("a");
      await call.paint();
      expect(await Promise.allSettled([call.paint(), call.giveAway(), call.paint()])).toMatchObject([
        { value: "3,2" },
        { reason: { message: expect.stringContaining("detached") } },
        { value: "4,2" },
      ]);
      await expect(call.giveAway()).rejects.toThrow("detached");
      expect(await call.paint()).toBe("5,2");
    }),
);
