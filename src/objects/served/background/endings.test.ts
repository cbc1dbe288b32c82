/** The endings of background work, and drains that let work finish, in virtual time. */
import { expect, onTestFinished, test, vi } from "vitest";
import { bytesOfText } from "../../../api/objects/messages.ts";
import { Holdings } from "../../../client/directory/holdings.ts";
import {
  context,
  type ObjectServer,
  type ObjectServerOptions,
  served,
  servedContext,
  table,
} from "../../../entries/client.ts";
import { simulate, type SimulatedProcess, type Simulation } from "../../../entries/testing.ts";
import { ACCESS } from "../../classes/access.ts";
import { RequestSender } from "../caller/requests.ts";
import { WaitingList } from "../schedule/waiting-list.ts";
import { TimerTable } from "../timers/table.ts";

const sleep = (delay: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delay));

class Job {
  log: string[] = [];
  isBroken = false;

  start(label: string, duration: number, times = 1): void {
    for (let started = 0; started < times; started++) {
      this.stop();
      servedContext().start("_work", label, duration);
    }
  }
  add(label: string, duration: number): void {
    servedContext().start("_work", label, duration);
  }
  stop(): boolean {
    return servedContext().cancel("_work");
  }
  listed(): string[] {
    return servedContext().background.map(({ method }) => method);
  }
  setBroken(isBroken: boolean): void {
    this.isBroken = isBroken;
  }
  read(): string {
    return [
      ...this.log,
      ...servedContext()
        .timers.list()
        .map(({ method }) => method),
    ].join(", ");
  }
  /** It ignores its signal. */
  async *_work(label: string, duration: number): AsyncGenerator<void> {
    yield void this.log.push(`${label} begins`);
    await sleep(duration);
    if (label === "bad") throw new Error("no");
    this.log.push(`${label} writes`);
  }
  _onEnded(label: string): void {
    if (this.isBroken) throw new Error("broken");
    const { outcome, error } = servedContext().ended!;
    this.log.push([label, outcome, error, context().caller?.id].filter(Boolean).join(" "));
  }
}

const options = { shards: 1, endings: { _work: "_onEnded" } };
const keyspaces = { jobs: served(Job, options) };
type Sim = Simulation<typeof keyspaces>;

interface Scene extends Sim {
  readonly call: ReturnType<Sim["db"]["jobs"]["get"]>["call"];
  readonly errors: string[];
  serve(
    terms?: ObjectServerOptions<[]>,
    jobs?: typeof keyspaces.jobs,
  ): Promise<SimulatedProcess<ObjectServer>>;
  logAfter(delay: number): Promise<string>;
}

const play = (story: (scene: Scene) => Promise<void>, declared = keyspaces): Promise<void> =>
  simulate({ keyspaces: declared, nodes: 1, seed: 1, faults: [] }, (sim) => {
    const errors: string[] = [];
    const onError = (error: unknown): void => void errors.push((error as Error).message);
    const { call } = sim.db.jobs.get("job");
    let servers = 0;
    return story({
      ...sim,
      errors,
      call,
      logAfter: (delay) => sleep(delay).then(() => call.read()),
      async serve(terms, jobs = declared.jobs) {
        const server = sim.spawn(`server ${++servers}`, (db) => db.jobs.serve({ onError, ...terms }), {
          keyspaces: { jobs },
        });
        await server.ready();
        return server;
      },
    });
  });

test.each([
  ["a", 100, "a begins, a writes, a returned ada"],
  ["bad", 100, "bad begins, bad threw no ada"],
  ["slow", 1500, "slow begins, slow timed-out ada"],
])("an ending gets the arguments, the outcome and the caller: %s", (label, duration, log) =>
  play(async ({ db, serve, logAfter }) => {
    await serve({ streamTimeout: 1000 });
    const id = { origin: "page", sequence: 1, acknowledged: 1, stamp: Date.now() };
    const args = JSON.stringify([label, duration]);
    await db.jobs[ACCESS]().call({
      name: "job",
      method: "start",
      args,
      caller: '{"id":"ada"}',
      id,
      timeout: 5000,
    });
    expect(await logAfter(2000)).toBe(log);
  }),
);

test("cancelled work ends at once, also if it never began, and then changes nothing", () =>
  play(async ({ call, serve, logAfter, errors }) => {
    await serve();
    await call.start("a", 1000);
    expect(await logAfter(200)).toBe("a begins");
    await call.start("b", 10, 2);
    const log = "a begins, a cancelled, b cancelled, b begins, b writes, b returned";
    expect([await logAfter(200), await logAfter(1500), errors]).toEqual([log, log, []]);
  }));

test("an ending that throws is retried, also by the next owner, and the work that replaces it waits", () =>
  play(async ({ call, serve, logAfter }) => {
    const first = await serve();
    await call.setBroken(true);
    await call.start("a", 10, 2);
    await expect(call.start("b", 10, 200)).rejects.toMatchObject({ code: "overloaded" });
    await serve();
    first.kill();
    expect(await logAfter(2000)).toBe("");
    await call.setBroken(false);
    expect(await logAfter(6000)).toBe("a cancelled, a begins, a writes, a returned");
  }));

test("onError hears of an ending that fails, and not of the work that it holds up", () =>
  play(async ({ call, serve, errors }) => {
    await serve();
    await call.setBroken(true);
    await call.add("a", 10);
    await sleep(500);
    await call.start("b", 10);
    await sleep(10_000);
    expect(new Set(errors)).toEqual(new Set(['_onEnded() of "job" in jobs: broken']));
  }));

test("a run waits only for the endings of what its starting call has cancelled", () =>
  play(async ({ call, serve, logAfter }) => {
    await serve();
    await call.setBroken(true);
    await call.add("a", 20_000);
    await sleep(200);
    await call.stop();
    await call.add("b", 10);
    expect(await logAfter(200)).toBe("a begins, b begins, b writes");
    await call.start("c", 10);
    expect(await logAfter(200)).toBe("a begins, b begins, b writes");
    await call.setBroken(false);
    expect(await logAfter(2000)).toBe(
      "a begins, b begins, b writes, a cancelled, b cancelled, c begins, c writes, c returned",
    );
  }));

test("work counts as running until its ending has committed, also at the next owner", () =>
  play(async ({ call, serve, logAfter }) => {
    const first = await serve();
    await call.setBroken(true);
    await call.add("bad", 10);
    await Promise.all([serve(), sleep(200)]);
    first.kill();
    const answers = [await call.listed(), await call.stop(), await call.stop(), await call.listed()];
    expect(answers).toEqual([["_work"], true, false, ["_work"]]);
    await call.setBroken(false);
    expect([await logAfter(5000), await call.listed()]).toEqual(["bad begins, bad cancelled", []]);
  }));

test("endings that fail take none of the places of running work", () =>
  play(async ({ call, serve }) => {
    await serve();
    await call.setBroken(true);
    await Promise.all(Array.from({ length: 100 }, () => call.add("a", 10)));
    await sleep(500);
    await call.add("b", 10);
    expect(await call.listed()).toHaveLength(101);
  }));

class Busy extends Job {
  async block(duration: number): Promise<void> {
    await sleep(duration);
  }
  _onEndedSlowly(label: string): Promise<void> {
    const { ended, background } = servedContext();
    return sleep(400).then(
      () => void this.log.push(`${label} ${ended!.outcome} beside ${background.length}`),
    );
  }
  watch(delay: number): void {
    servedContext().start("_watch", delay);
  }
  async *_watch(delay: number): AsyncGenerator<void> {
    yield;
    await sleep(delay);
    this.isBroken = servedContext().cancel("_work");
  }
  hasCancelled(): boolean {
    return this.isBroken;
  }
}

type BusyCalls = Record<"block" | "watch", (duration: number) => Promise<void>> & {
  hasCancelled(): Promise<boolean>;
};
const slowly = { jobs: served(Busy, { ...options, endings: { _work: "_onEndedSlowly" } }) };

test.each([
  ["_onEnded", "a begins, a writes, a returned"],
  ["_onEndedSlowly", "a begins, a writes, a returned beside 0"],
])("the ending %s goes before a call that was waiting when the work ended", (_work, expected) =>
  play(
    async ({ call, serve }) => {
      await serve();
      await call.add("a", 100);
      const busy = call as unknown as BusyCalls;
      const [, , log] = await Promise.all([busy.block(300), busy.block(10), call.read()]);
      expect(log).toBe(expected);
    },
    { jobs: served(Busy, { ...options, endings: { _work } }) },
  ),
);

test("an ending goes before a call that was sent together with the cancellation", () =>
  play(async ({ call, serve }) => {
    await serve();
    await call.add("a", 1000);
    await sleep(100);
    expect(await Promise.all([call.stop(), call.read()])).toEqual([true, "a begins, a cancelled"]);
  }));

test("a generator cannot cancel work whose ending has begun", () =>
  play(async ({ call, serve, logAfter }) => {
    await serve();
    const busy = call as unknown as BusyCalls;
    await Promise.all([call.add("a", 100), busy.watch(300)]);
    expect([await logAfter(1000), await busy.hasCancelled()]).toEqual([
      "a begins, a writes, a returned beside 1",
      false,
    ]);
  }, slowly));

class Late extends Busy {
  deadline(after: number): void {
    servedContext().timers.set("_expire", { after });
  }
  _expire(): void {
    this.log.push("expired");
  }
}

test("an ending passes no timer that was due before it", () =>
  play(
    async ({ call, serve, logAfter }) => {
      await serve();
      const late = call as unknown as Record<"block" | "deadline", (duration: number) => Promise<void>>;
      await Promise.all([call.add("a", 300), late.deadline(200)]);
      await sleep(50);
      await Promise.all([late.block(500), call.read()]);
      expect(await logAfter(100)).toBe("a begins, a writes, expired, a returned");
    },
    { jobs: served(Late, options) },
  ));

class Session extends Job {
  both(): void {
    servedContext().start("_save", "first");
    this.add("second", 1000);
    servedContext().cancel("_save");
    this.stop();
  }
  async *_save(_label: string): AsyncGenerator<void> {
    yield sleep(1000);
  }
  async _onSaved(label: string): Promise<void> {
    await sleep(10);
    this.log.push(label);
  }
}

test("a synchronous ending passes no earlier one that awaits", () =>
  play(
    async ({ call, serve, logAfter }) => {
      await serve();
      await Promise.all([(call as unknown as { both(): Promise<void> }).both(), call.read()]);
      expect(await logAfter(500)).toBe("first, second cancelled");
    },
    { jobs: served(Session, { ...options, endings: { _save: "_onSaved", _work: "_onEnded" } }) },
  ));

test("a call passes slow endings after a second, and can still cancel their work", () =>
  play(async ({ call, serve, logAfter }) => {
    await serve();
    await Promise.all(Array.from({ length: 10 }, (_, at) => call.add(`${at}`, 100)));
    await sleep(300);
    const start = Date.now();
    expect(await call.stop()).toBe(true);
    expect(Date.now() - start).toBeLessThan(1800);
    const outcomes = (await logAfter(5000)).match(/returned|cancelled/g)!.join(" ");
    expect(outcomes).toMatch(/^(returned ){3,5}(cancelled ?){5,7}$/);
  }, slowly));

class Batch {
  readonly jobs = table<boolean>({ onChange: "_onJob" });
  ended = 0;

  begin(count: number): void {
    for (let id = 0; id < count; id++) servedContext().start("_work", `${id}`);
  }
  count(): number {
    return this.ended;
  }
  async *_work(_id: string): AsyncGenerator<void> {
    yield sleep(5000 - (Date.now() % 5000));
  }
  _onEnded(id: string): void {
    this.jobs.set(id, true);
  }
  /** Each step reads a row, which is how a synchronous method takes virtual time. */
  _onJob(id: string): void {
    if (id.length < 10) this.jobs.set(`${id}.`, true);
    else this.ended++;
  }
}

test("synchronous endings keep a call waiting for a second at most", () =>
  simulate({ keyspaces: { batches: served(Batch, options) }, nodes: 1, seed: 1, faults: [] }, async (sim) => {
    await sim.spawn("server", (db) => db.batches.serve()).ready();
    const { call } = sim.db.batches.get("batch");
    await call.begin(100);
    await sleep(5050 - (Date.now() % 5000));
    const start = Date.now();
    expect(await call.count()).toBeGreaterThan(20);
    expect(Date.now() - start).toBeLessThan(1500);
  }));

test("work has the ending that a deploy has added since its start", () =>
  play(async ({ call, serve, logAfter }) => {
    const first = await serve({}, served(Job, { shards: 1 }));
    await call.start("a", 1000);
    await Promise.all([serve(), sleep(200)]);
    first.kill();
    expect(await logAfter(4000)).toBe("a begins, a begins, a writes, a returned");
  }));

test("code without the ending goes on working after a rollback, and leaves the ending to code that has it", () =>
  play(async ({ call, serve, logAfter, errors }) => {
    class Earlier {
      log: string[] = [];
      add(label: string, duration: number): void {
        servedContext().start("_work", label, duration);
      }
      read(): string {
        return this.log.join(", ");
      }
      async *_work(label: string, _duration: number): AsyncGenerator<void> {
        yield void this.log.push(label);
      }
      /** Not listed under `endings`, like a helper that the generator calls itself. */
      _onEnded(): void {
        this.log.push("unlisted");
      }
    }
    let server = await serve();
    const deploy = async (jobs = served(Earlier, { shards: 1 }) as never): Promise<void> => {
      await (await server.ready()).drain({ timeout: 100 });
      server = await serve({}, jobs);
      await call.read();
      await sleep(500);
    };
    await call.add("a", 60_000);
    await sleep(200);
    for (const label of ["b", "c"]) {
      await deploy();
      await call.add(label, 10);
      expect(await logAfter(200)).toMatch(new RegExp(`, ${label}$`));
    }
    await deploy(keyspaces.jobs as never);
    expect([await call.read(), errors]).toEqual(["a begins, a, b, c, a unknown", []]);
  }));

/** Only nodes send an operator's requests, so this one takes the place of a call. */
function discardAll(call: Scene["call"]): Promise<unknown> {
  const send = Reflect.get(RequestSender.prototype, "send");
  const spy = vi.spyOn(RequestSender.prototype, "send").mockImplementationOnce(function (
    this: RequestSender,
    outgoing,
    settle,
  ) {
    return send.call(
      this,
      { ...outgoing, kind: "discard", method: "", args: bytesOfText("null"), signature: undefined },
      settle,
    );
  });
  return call.stop().finally(() => spy.mockRestore());
}

test("an ending that waits is listed as one, and outlasts a discard of all waiting work", () =>
  play(async ({ call, serve, logAfter }) => {
    const note = vi.spyOn(WaitingList.prototype, "set");
    onTestFinished(() => note.mockRestore());
    await serve();
    await call.setBroken(true);
    await call.add("a", 10);
    await sleep(500);
    await call.start("b", 10);
    await sleep(1000);
    await discardAll(call);
    await call.setBroken(false);
    expect(await logAfter(5000)).toBe("a begins, a writes, a cancelled, b begins, b writes, b returned");
    expect(note.mock.lastCall![0].what).toBe("The ending _onEnded() (for which a run of _work() waits)");
  }));

test("discarded work has its ending, also at a class that has lost the generator", () =>
  play(async ({ call, serve }) => {
    const outcomes: string[] = [];
    class Rest {
      _onEnded(_label: string): void {
        outcomes.push(servedContext().ended!.outcome);
      }
    }
    const first = await serve();
    await call.start("a", 1000);
    await serve({}, served(Rest, { shards: 1 }) as never);
    first.kill();
    await sleep(4000);
    await discardAll(call);
    await sleep(500);
    expect(outcomes).toEqual(["discarded"]);
  }));

test("work that moves to a server with its generator begins there", () =>
  play(async ({ call, serve, until }) => {
    class Other {
      log: string[] = [];
    }
    const first = await serve();
    await call.start("a", 60_000);
    await sleep(20_000);
    const other = await (await serve({}, served(Other, { shards: 1 }) as never)).ready();
    first.kill();
    await until("it is loaded", () => other.objects().length > 0);
    const add = vi.spyOn(Holdings.prototype, "add");
    onTestFinished(() => add.mockRestore());
    const able = await (await serve()).ready();
    await until("it has left", () => other.objects().length === 0);
    await sleep(40_000);
    expect(able.objects()).toEqual(["job"]);
    // With any other state, a server of 1.2.0 would send the object back.
    const state = new TextDecoder().decode(add.mock.lastCall![1].state!);
    expect(state).toMatch(/moved"?$/);
  }));

test("the next owner runs an ending that a server of 1.2.0 has missed", () =>
  play(async ({ call, serve, logAfter }) => {
    const first = await serve();
    await call.start("a", 500);
    // Such a server removes the work, and leaves the timer as it is.
    const set = vi.spyOn(TimerTable.prototype, "set").mockImplementationOnce(() => undefined);
    onTestFinished(() => set.mockRestore());
    expect(await logAfter(1000)).toBe("a begins, a writes");
    await serve();
    first.kill();
    await call.read();
    expect(await logAfter(100)).toBe("a begins, a writes, a unknown");
  }));

test.each(
  [["_work"], "_work", { read: "_onEnded" }, { _work: "read" }, { _work: "_work" }, { _work: "_no" }].map(
    (each) => [each],
  ),
)("endings cannot be %j", (endings) =>
  expect(() => served(Job, { endings: endings as never })).toThrow(/^endings/),
);

test("a drain keeps only the objects whose work runs, which take calls and begin new work", () =>
  play(async ({ db, call, serve, logAfter, errors }) => {
    const first = await (await serve({ methodTimeout: 1000 })).ready();
    // Longer than the directory's time for a handover.
    await Promise.all([call.start("a", 40_000), db.jobs.get("idle").call.setBroken(true)]);
    await Promise.all([serve(), sleep(200)]);
    const [start, drained] = [Date.now(), first.drain({ timeout: 60_000 })];
    await sleep(500);
    await call.add("b", 10);
    expect([await logAfter(35_000), first.objects()]).toEqual([
      "a begins, b begins, b writes, b returned",
      ["job"],
    ]);
    await drained;
    expect(Date.now() - start).toBeLessThan(40_500);
    expect([await logAfter(200), errors]).toEqual([
      "a begins, b begins, b writes, b returned, a writes, a returned",
      [],
    ]);
  }));

test.each([0, 500])("work that outlasts a drain with the timeout %s begins again", (timeout) =>
  play(async ({ call, serve, logAfter }) => {
    const first = await (await serve()).ready();
    await call.start("a", 2000);
    await Promise.all([serve(), sleep(200)]);
    await expect(first.drain({ timeout: -1 })).rejects.toThrow("timeout");
    await first.drain({ timeout });
    expect(await logAfter(5000)).toBe("a begins, a begins, a writes, a returned");
  }),
);

class NextJob extends Job {
  added(): void {}
}

test.each([undefined, "1"])(
  "a later build of the release %s takes an object only after its work",
  (release) =>
    play(
      async ({ call, serve, logAfter }) => {
        const first = await (await serve({}, served(Job, { ...options, release }))).ready();
        await call.start("a", 3000);
        await serve();
        expect(await logAfter(1500)).toBe("a begins");
        expect([await logAfter(2000), first.objects()]).toEqual(["a begins, a writes, a returned", []]);
      },
      { jobs: served(NextJob, { ...options, release }) },
    ),
);
