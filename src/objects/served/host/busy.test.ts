/** The bounds of a busy server (../capacity/SPEC.md), by counts and in virtual time. */
import { expect, onTestFinished, test, vi } from "vitest";
import { passing } from "../../../client/cluster.testkit.ts";
import { Serving } from "../../../client/directory/serving.ts";
import type { Heap } from "../../../client/process/heap.ts";
import { ClientStory } from "../../../client/simulated.testkit.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { served, servedContext, table } from "../../../entries/client.ts";
import { ACCESS, type ObjectFollower } from "../../classes/access.ts";
import { ObjectStore } from "../owner/store.ts";
import { DEFAULT_LIMITS } from "../capacity/limits.ts";
import { ServerScheduler } from "../capacity/scheduler.ts";
import { LiveObject } from "./live-object.ts";
import { ObjectMemory } from "../capacity/memory.ts";

const SLOTS = DEFAULT_LIMITS.slots;
const UNIT = 400 * 1024;
const LARGE = { storedBytes: 600_000, units: 24 };

/** Counts in units. Like V8, it collects when it has doubled, or has used up half of its room. */
class CountedHeap implements Heap {
  readonly limit: number;
  readonly objects = new Map<unknown, number>();
  peak = 0;
  /** The share of its reserved memory that is not gaps. */
  density = 1;
  smallUnits = 1;
  #own = 10;
  #used = 10;
  #collectsAt = 0;
  #listener = (): void => undefined;

  constructor(units: number) {
    this.limit = units * UNIT;
  }

  used = (): number => this.#used * UNIT;
  reserved = (): number => this.used() / this.density;

  onCollected(listener: () => void): () => void {
    this.#listener = listener;
    return () => undefined;
  }

  /** Without an object, the program allocates for itself. */
  allocate(object?: object, units = 1): void {
    if (object === undefined) this.#own++;
    else this.objects.set(object, units);
    this.peak = Math.max(this.peak, this.#live);
    if ((this.#used += units) >= this.#collectsAt) this.collect();
  }

  get #live(): number {
    return [...this.objects.values()].reduce((sum, units) => sum + units, this.#own);
  }

  collect(): void {
    this.#used = this.#live;
    this.#collectsAt = Math.min(2 * this.#used, (this.#used + this.limit / UNIT) / 2);
    queueMicrotask(this.#listener);
  }
}

const namesOf = (count: number, prefix = "u"): string[] =>
  Array.from({ length: count }, (_, at) => prefix + at);

/** Counts the loads, the most loads and commits that were under way at once, and the objects in each heap. */
function measure() {
  const counts = { loads: 0, underWay: 0, peak: 0 };
  const begin = (): number => (counts.peak = Math.max(counts.peak, ++counts.underWay));
  const heapOf = ({ host }: LiveObject) => host.caller.driver.heap!() as CountedHeap | undefined;
  const [{ load, commit }, { resume }, { remove }] = [
    ObjectStore.prototype,
    LiveObject.prototype,
    ObjectMemory.prototype,
  ];
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(ObjectStore.prototype, "load").mockImplementation(function (this: ObjectStore, ...args) {
    counts.loads++;
    begin();
    return load.apply(this, args).finally(() => counts.underWay--);
  });
  vi.spyOn(ObjectStore.prototype, "commit").mockImplementation(function (
    this: ObjectStore,
    fields,
    progress,
    extras,
    done,
  ) {
    begin();
    commit.call(this, fields, progress, extras, (error) => {
      counts.underWay--;
      done(error);
    });
  });
  vi.spyOn(LiveObject.prototype, "resume").mockImplementation(function (this: LiveObject) {
    resume.call(this);
    if (this.loaded !== null && heapOf(this)?.objects.has(this) === false)
      heapOf(this)!.allocate(
        this,
        this.loaded.size > LARGE.storedBytes ? LARGE.units : heapOf(this)!.smallUnits,
      );
  });
  vi.spyOn(ObjectMemory.prototype, "remove").mockImplementation(function (this: ObjectMemory, object) {
    if (object instanceof LiveObject) heapOf(object)?.objects.delete(object);
    remove.call(this, object);
  });
  return counts;
}

async function stage(story: ClientStory) {
  const rung: string[] = [];
  const errors: unknown[] = [];
  const hooks: { heap?: CountedHeap } = {};
  class User {
    count = 0;
    text = "";
    orders = table<number>();
    grow(): void {
      this.text = "x".repeat(LARGE.storedBytes);
    }
    order(): void {
      this.orders.add(1);
    }
    async _sum(): Promise<void> {
      await this.orders.first(10);
      this._ring();
    }
    async _holdUntil(time: number): Promise<void> {
      const data = {};
      hooks.heap!.allocate(data);
      await this._ringAfter(time);
      hooks.heap!.objects.delete(data);
    }
    add(): number {
      return ++this.count;
    }
    get(): number {
      return this.count;
    }
    wait(duration: number): Promise<void> {
      return story.sleep(duration);
    }
    ringAt(at: number, method: string, args: unknown[]): void {
      servedContext().timers.set(method, { at, args });
    }
    _ring(): void {
      rung.push(servedContext().name);
      this.count++;
    }
    async _ringAfter(time: number): Promise<void> {
      await story.sleep(Math.max(1, time - now()));
      this._ring();
    }
    async _fetchUntil(time: number): Promise<void> {
      await story.sleep(1000);
      await this._holdUntil(time);
    }
    tellAll(count: number, duration: number): void {
      const context = servedContext();
      for (const name of namesOf(count)) context.send(context.db.teams, name).hear(duration);
    }
    async hear(duration: number): Promise<void> {
      this._ring();
      await story.sleep(duration);
    }
    _report(): void {
      const context = servedContext();
      context.send(context.db.teams, "all").add();
      this._ring();
    }
  }
  const now = (): number => Math.round(story.host("n1").node!.wall());
  const clients: { close(): void }[] = [];
  async function open(heap?: Heap, version = 1, transient: string[] = []) {
    const declared = () =>
      served(User, {
        readOnly: ["get"],
        version,
        transient,
        migrations: version > 1 ? { 2: (old) => old as User } : {},
      });
    const client = await story.open({ keyspaces: { users: declared(), teams: declared() } }, undefined, heap);
    clients.push(client.db);
    return client;
  }
  const { db } = await open();
  const user = (name: string) => db.users.get(name).call;
  return {
    db,
    user,
    rung,
    errors,
    hooks,
    now,
    open,
    clients,
    counts: measure(),
    sleep: (duration: number) => story.sleep(duration),
    serve: async (heap?: Heap, idle = 60_000) =>
      (await open(heap)).db.users.serve({ idle, onError: (error) => errors.push(error) }),
    /** Resolves shortly before the timers are due. */
    async setTimers(names: string[], method = "_ring", awaits = 0): Promise<void> {
      const at = now() + 9000;
      await Promise.all(names.map((name) => user(name).ringAt(at, method, awaits > 0 ? [at + awaits] : [])));
      await story.sleep(at - now() - 50);
    },
  };
}

const play =
  (tell: (scene: Awaited<ReturnType<typeof stage>>) => Promise<void>) => async (): Promise<void> => {
    const story = new ClientStory({ nodes: 1, defaultShards: 1, peerVersion: PEER_VERSION });
    for (const name of ["users", "teams"]) story.createKeyspace({ name, shards: 1 });
    const scene = await passing(story.cluster, stage(story));
    await passing(story.cluster, tell(scene));
    for (const client of scene.clients) client.close();
  };

test(
  "objects that fit stay, and then the least recently used of any class go",
  play(async ({ db, open, user }) => {
    const heap = new CountedHeap(100);
    const [users, teams] = [
      await (await open(heap)).db.users.serve(),
      await (await open(heap)).db.teams.serve(),
    ];
    await user("regular").add();
    for (const name of namesOf(62)) await db.teams.get(name).call.add();
    expect(teams.objects()).toHaveLength(62);
    for (const name of namesOf(100)) {
      await user("regular").add();
      await user(name).add();
      expect(users.objects()).toContain("regular");
    }
    expect(heap.peak).toBeLessThan(90);
    expect(teams.metrics()).toMatch(/^kvorum_objects_evicted_total\{.*\} 62$/m);
  }),
);

test(
  "bursts of calls and reads, and an upgrade, stay within the heap",
  play(async ({ open, serve, user }) => {
    const [heap, names] = [new CountedHeap(100), namesOf(250)];
    const first = await serve(heap);
    await Promise.all(names.map((name) => user(name).add()));
    expect(await Promise.all(names.map((name) => user(name).get()))).toEqual(names.map(() => 1));
    await first.drain();
    expect(heap.objects.size).toBe(0);
    const { db } = await open(heap, 2);
    await db.users.serve();
    expect(await db.users.upgrade()).toEqual({ upgraded: 250, current: 0, failed: [] });
    expect(heap.peak).toBeLessThan(100);
  }),
);

test(
  "large objects that follow many small ones stay within the heap",
  play(async ({ serve, user }) => {
    const [heap, large] = [new CountedHeap(400), namesOf(24, "large")];
    const first = await serve();
    for (const name of large) await user(name).grow();
    await first.drain();
    await serve(heap);
    const decoded = vi.spyOn(ServerScheduler.prototype, "askDecoding");
    await Promise.all(namesOf(60).map((name) => user(name).add()));
    expect(decoded).not.toHaveBeenCalled();
    await Promise.all(large.map((name) => user(name).wait(1000)));
    expect(heap.peak).toBeLessThan(400);
  }),
);

test(
  "copies of another server's objects wait for room in the heap",
  play(async ({ open, serve, sleep }) => {
    const heap = new CountedHeap(100);
    const { db } = await open(heap);
    await Promise.all([serve(), db.teams.serve()]);
    const copies: ObjectFollower[] = [];
    for (const name of namesOf(100)) {
      const copy: ObjectFollower = db.users[ACCESS]().follow(
        name,
        () => heap.objects.has(copy) || heap.allocate(copy),
      );
      copies.push(copy);
      await sleep(20);
    }
    expect(heap.peak).toBeLessThan(100);
    for (const copy of copies.splice(0, 30)) {
      copy.close();
      heap.objects.delete(copy);
    }
    await sleep(2000);
    expect(copies.filter(({ isCurrent }) => isCurrent)).toHaveLength(70);
  }),
);

test(
  "objects that leave gaps are unloaded before the next collection",
  play(async ({ serve, user }) => {
    const heap = Object.assign(new CountedHeap(100), { density: 0.78 });
    await serve(heap);
    for (const name of namesOf(80)) await user(name).add();
    expect(heap.peak / heap.density).toBeLessThan(100);
  }),
);

test(
  "beside a program whose own data fills the heap, objects are unloaded only once",
  play(async ({ serve, user, counts }) => {
    const heap = new CountedHeap(1000);
    await serve(heap);
    for (let round = 0; round < 20; round++) {
      await Promise.all(namesOf(20).map((name) => user(name).add()));
      if (round === 0) for (let unit = 0; unit < 860; unit++) heap.allocate();
      else heap.collect();
    }
    expect(counts.loads).toBe(40);
  }),
);

test(
  "objects whose transient fields grow after their load leave before the heap is nearly full",
  play(async ({ open, user, sleep }) => {
    const heap = Object.assign(new CountedHeap(100), { smallUnits: 0.01 });
    const server = await (await open(heap, 1, ["text"])).db.users.serve();
    await Promise.all(namesOf(70).map((name) => user(name).add()));
    for (const object of heap.objects.keys()) heap.allocate(object as object);
    heap.collect();
    await sleep(500);
    expect(server.objects()).toEqual([]);
  }),
);

test(
  "while all objects are in use, loads wait, and are then refused as overloaded",
  play(async ({ serve, user, sleep, errors }) => {
    const heap = new CountedHeap(100);
    const server = await serve(heap);
    const outcomes = namesOf(150).map((name) =>
      user(name)
        .wait(8000)
        .then(
          () => "ran",
          ({ code }) => code as string,
        ),
    );
    await sleep(6000);
    expect(await user("patient").add()).toBe(1);
    expect(new Set(await Promise.all(outcomes))).toEqual(new Set(["ran", "overloaded"]));
    expect(heap.peak).toBeLessThan(100);
    expect(server.metrics()).toMatch(/^kvorum_object_loads_refused_total\{.*\} [67]\d$/m);
    expect(errors).toMatchObject([{ code: "overloaded" }]);
  }),
);

test.each([0, 10])("heavy objects that follow many light ones are refused, one call every %i ms", (pause) =>
  play(async ({ serve, user, sleep }) => {
    const heap = Object.assign(new CountedHeap(100), { smallUnits: 0.001 });
    await serve(heap);
    await Promise.all(namesOf(400).map((name) => user(name).add()));
    heap.smallUnits = 1;
    const outcomes = await Promise.allSettled(
      namesOf(120, "heavy").map((name, at) => sleep(at * pause).then(() => user(name).wait(8000))),
    );
    expect(outcomes.at(-1)).toMatchObject({ reason: { code: "overloaded" } });
    expect(heap.peak).toBeLessThan(100);
    heap.smallUnits = 0.001;
    await Promise.all(namesOf(120).map((name) => user(name).wait(8000)));
  })(),
);

test.each([
  ["loaded", 60_000],
  ["sleeping", 200],
])("timers of %s objects await side by side, but load and commit in turns", (_, idle) =>
  play(async ({ serve, setTimers, sleep, rung, counts }) => {
    await serve(undefined, idle);
    await setTimers(namesOf(200), "_ringAfter", 2000);
    counts.peak = 0;
    await sleep(2500);
    expect([rung.length, counts.underWay, counts.peak]).toEqual([200, 0, SLOTS]);
  })(),
);

test(
  "timers read their tables in turns",
  play(async ({ serve, setTimers, sleep, rung, user }) => {
    await serve();
    await Promise.all(namesOf(300).map((name) => user(name).order()));
    await setTimers(namesOf(300), "_sum");
    const { read } = ObjectStore.prototype;
    const reads = vi.spyOn(ObjectStore.prototype, "read").mockImplementation(function (
      this: ObjectStore,
      call,
    ) {
      return sleep(400).then(() => read.call(this, call));
    });
    await sleep(300);
    expect(reads).toHaveBeenCalledTimes(SLOTS);
    await sleep(3000);
    expect(rung).toHaveLength(300);
  }),
);

test(
  "timers that hold memory while they await leave room for callers",
  play(async ({ serve, setTimers, sleep, rung, hooks }) => {
    const heap = (hooks.heap = new CountedHeap(700));
    await serve(heap);
    await setTimers(namesOf(350), "_holdUntil", 2000);
    await sleep(1500);
    expect(heap.peak).toBeGreaterThan(350 + 1.5 * SLOTS);
    expect(heap.peak).toBeLessThan(0.75 * 700);
    await sleep(1500);
    expect(rung).toHaveLength(350);
  }),
);

test(
  "timers that take memory only after they have awaited stay within the heap",
  play(async ({ serve, setTimers, sleep, rung, hooks }) => {
    const heap = (hooks.heap = new CountedHeap(200));
    heap.smallUnits = 0.01;
    await serve(heap);
    await setTimers(namesOf(220), "_fetchUntil", 2000);
    await sleep(6000);
    expect([rung.length, heap.peak < 200]).toEqual([220, true]);
  }),
);

test(
  "slow timers of loaded objects leave most of a full heap's objects free to be unloaded",
  play(async ({ serve, setTimers, sleep }) => {
    await serve(new CountedHeap(350));
    await setTimers(namesOf(225), "_ringAfter", 2000);
    const begun = vi.spyOn(ServerScheduler.prototype, "takeTimer");
    await sleep(1000);
    expect(begun).toHaveBeenCalledTimes(75);
  }),
);

test(
  "messages to many receivers take turns, and slow receivers hold up no others for long",
  play(async ({ db, serve, sleep, rung, user }) => {
    await Promise.all([serve(), db.teams.serve()]);
    await user("hub").tellAll(300, 5000);
    await sleep(900);
    expect(rung).toHaveLength(256);
    await sleep(900);
    expect(rung).toHaveLength(300);
    await sleep(7000);
    expect(rung).toHaveLength(300);
  }),
);

test(
  "a slow cluster is given no more work than a fast one",
  play(async ({ open, setTimers, sleep, rung, counts }) => {
    const { db, transport } = await open();
    await db.users.serve({ idle: 200 });
    await setTimers(namesOf(250));
    const send = transport.send.bind(transport);
    vi.spyOn(transport, "send").mockImplementation((...args) => void sleep(500).then(() => send(...args)));
    counts.peak = 0;
    await sleep(15_000);
    expect([rung.length, counts.peak]).toEqual([250, SLOTS]);
  }),
);

test(
  "a sleeping object's timer is read without a scan",
  play(async ({ serve, setTimers, sleep, rung }) => {
    await serve(undefined, 200);
    await setTimers(["u"]);
    const reads = vi.spyOn(ObjectStore.prototype, "read");
    await sleep(1000);
    expect([rung, reads.mock.calls.map(([{ name }]) => name)]).toEqual([["u"], ["hmget"]]);
  }),
);

test(
  "a call passes the timers of other objects, but not its own",
  play(async ({ serve, setTimers, sleep, rung, user }) => {
    await serve();
    await setTimers(namesOf(500));
    while (rung.length <= SLOTS) await sleep(1);
    expect(await user(namesOf(500).findLast((name) => !rung.includes(name))!).add()).toBe(2);
    expect(rung.length).toBeLessThan(500);
  }),
);

test(
  "only one of several servers asks for an object that is due",
  play(async ({ serve, setTimers, sleep, rung }) => {
    for (let servers = 0; servers < 4; servers++) await serve(undefined, 200);
    await setTimers(namesOf(300));
    const asked = vi.spyOn(Serving.prototype, "handle");
    await sleep(1000);
    expect([rung.length, asked.mock.calls.length]).toEqual([300, 300]);
  }),
);

test(
  "a dead receiver holds up no timer, and gets each message later",
  play(async ({ db, open, serve, setTimers, sleep, rung }) => {
    await serve();
    await setTimers(namesOf(500), "_report");
    await sleep(1500);
    expect(rung).toHaveLength(500);
    await (await open()).db.teams.serve();
    await sleep(1000);
    expect(await db.teams.get("all").call.get()).toBe(500);
  }),
);

test(
  "after a failover amid timers, a small heap suffices, and each takes effect once",
  play(async ({ db, open, serve, setTimers, sleep, rung }) => {
    const [heap, dying] = [new CountedHeap(200), await open()];
    await db.teams.serve();
    await dying.db.users.serve({ weight: 3 });
    await serve(heap);
    await setTimers(namesOf(400), "_report");
    while (rung.length < 50) await sleep(1);
    dying.process.kill();
    dying.transport.close();
    await sleep(8000);
    expect(await db.teams.get("all").call.get()).toBe(400);
    expect(heap.peak).toBeLessThan(200);
  }),
);
