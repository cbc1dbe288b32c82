/** Served objects on whole nodes in virtual time. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { extent } from "../../../test/extent.ts";
import { Packets } from "../../api/objects/packets.ts";
import { type Progress, servedKey } from "../../api/objects/served.ts";
import {
  bytes,
  context,
  counter,
  type Database,
  map,
  type ObjectServer,
  type ObjectServerOptions,
  type ObjectSocket,
  queue,
  served,
  servedContext,
  type WebSocketLike,
} from "../../entries/client.ts";
import { simulate, type SimulatedProcess, type Simulation } from "../../entries/testing.ts";

/** What the methods of a test reach outside their object. */
const world = {
  sim: null! as Simulation<Keyspaces>,
  db: null! as Db,
  runs: [] as string[],
  outcomes: [] as unknown[],
  errors: [] as unknown[],
};

class Account {
  balance = 0;
  notes = new Map<string, string>();
  rung: number[] = [];

  add(amount: number): number {
    world.runs.push(`add ${amount}`);
    this.balance += amount;
    if (this.balance < 0) throw new RangeError("overdrawn");
    return this.balance;
  }
  announce(amount: number): number {
    servedContext().broadcast("added");
    return this.add(amount);
  }
  read(): { balance: number; notes: number; rung: number[] } {
    return { balance: this.balance, notes: this.notes.size, rung: this.rung };
  }
  async slowly(amount: number, delay: number): Promise<number> {
    world.runs.push(`slowly ${amount}`);
    const before = this.balance;
    await world.sim.sleep(delay);
    return (this.balance = before + amount);
  }
  note(id: string, text: string): string | undefined {
    const old = this.notes.get(id);
    this.notes.set(id, text);
    return old;
  }
  pay(amount: number, counterKey = "paid"): void {
    const { totals, mails } = servedContext().writes(world.db);
    totals.increment(counterKey, amount);
    mails.enqueue(amount);
    this.add(-amount);
  }
  async transfer(to: string, amount: number, delay = 0): Promise<void> {
    this.balance -= amount;
    await world.db.accounts.get(to).call.add(amount);
    await world.sim.sleep(delay);
  }
  async lateTransfer(to: string, delay: number): Promise<void> {
    await world.sim.sleep(delay);
    await world.db.accounts.get(to).call.add(1);
  }
  /** Notes how its calls end. The second one is aborted when the method runs again. */
  async probe(to: string): Promise<void> {
    const aborter = new AbortController();
    if (world.outcomes.length > 0) aborter.abort();
    for (const options of [{}, { signal: aborter.signal }])
      world.outcomes.push(await codeOf(world.db.accounts.get(to, options).call.add(1)));
    await world.sim.sleep(1000);
  }
  /** Makes another call when it runs again. */
  async fickle(to: string): Promise<number> {
    const { call } = world.db.accounts.get(to);
    return world.runs.push("fickle") === 2 ? call.slowly(1, 0) : call.add(2);
  }
  repeat(length: number): string {
    return "x".repeat(length);
  }
  async visit(names: string[], delay = 0): Promise<string> {
    await world.sim.sleep(delay);
    return names.length === 0 ? context().name : world.db.accounts.get(names[0]!).call.visit(names.slice(1));
  }
  remind(delay: number | null): number {
    const { now, setAlarm } = servedContext();
    setAlarm(delay === null ? null : now + delay);
    return now;
  }
  onAlarm(): void {
    if (this.balance === 13) throw new Error("unlucky");
    this.rung.push(context().now);
  }
  erase(): void {
    servedContext().erase();
  }
  onConnect(socket: ObjectSocket): void {
    if (socket.url === "/forbidden") throw new Error("no entry");
    socket.send(`hello ${servedContext().sockets.length}`);
  }
  onMessage(_socket: ObjectSocket, message: string): void {
    servedContext().broadcast(`now ${this.balance + Number(message)}`);
    this.add(Number(message));
  }
  onClose(): void {
    servedContext().broadcast("left");
  }
}

const keyspaces = {
  accounts: served(Account, { shards: 2 }),
  totals: counter({ shards: 1 }),
  mails: queue<number>({ shards: 1 }),
};
type Keyspaces = typeof keyspaces;
type Db = Database<Keyspaces>;
type Server = SimulatedProcess<ObjectServer>;

interface Scene extends Simulation<Keyspaces> {
  serve(options?: ObjectServerOptions): Promise<Server>;
  /** The fields of an object's hash. */
  stored(name: string): Promise<Map<string, Uint8Array>>;
}

const play =
  (story: (scene: Scene) => Promise<void>, seeds = 0) =>
  () =>
    simulate(
      { keyspaces, timeLimit: 3_600_000, ...(seeds > 0 ? { seeds } : { seed: 1, faults: [] }) },
      async (sim) => {
        Object.assign(world, { sim, db: sim.db, runs: [], outcomes: [], errors: [] });
        const raw = await sim.connect({ keyspaces: { accounts: map({ codec: bytes() }) } });
        let servers = 0;
        await story({
          ...sim,
          async serve(options) {
            const onError = (error: unknown): number => world.errors.push(error);
            const server = sim.spawn(`server ${++servers}`, (db) =>
              db.accounts.serve({ onError, ...options }),
            );
            await server.ready();
            return server;
          },
          stored: (name) => raw.accounts.getAll(servedKey(name)),
        });
      },
    );

const codeOf = (call: Promise<unknown>): Promise<unknown> =>
  call.catch(({ code }: { code: unknown }) => code);
const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at + 1);

/** Lets a test delay or lose the batches for servers, which are numbered from 1. */
function interceptCalls(deliver: (send: () => void, batch: number) => unknown): void {
  const { send } = Packets.prototype;
  let batches = 0;
  const spy = vi.spyOn(Packets.prototype, "send").mockImplementation(function (this: Packets, to, batch) {
    if (to.startsWith("server")) deliver(() => send.call(this, to, batch), ++batches);
    else send.call(this, to, batch);
  });
  onTestFinished(() => spy.mockRestore());
}

class FakeSocket implements WebSocketLike {
  readonly got: unknown[] = [];
  readonly #listeners = new Map<string, (event: { data: unknown }) => void>();
  send(message: unknown): void {
    this.got.push(message);
  }
  close(code?: number): void {
    this.got.push(code);
  }
  addEventListener(type: string, listener: (event: { data: unknown }) => void): void {
    this.#listeners.set(type, listener);
  }
  emit(type: string, data?: unknown): void {
    this.#listeners.get(type)!({ data });
  }
}

describe("calls", () => {
  test(
    "run one at a time and in order, and one that throws changes nothing",
    play(async ({ db, serve, connect }) => {
      await serve();
      const { call } = db.accounts.get("ada");
      expect(await Promise.all([call.slowly(1, 50), call.add(2), call.slowly(3, 10)])).toEqual([1, 3, 6]);
      await expect(call.add(-7)).rejects.toMatchObject({ name: "RangeError", message: "overdrawn" });
      const typed = await connect({ keyspaces: { accounts: served<Account>() } });
      const remote = typed.accounts.get("ada").call;
      expect(await Promise.all(upTo(300).map(() => remote.add(1)))).toEqual(upTo(300).map((n) => n + 6));
      // @ts-expect-error Only the server calls hooks.
      expect(await codeOf(remote.onAlarm())).toBe("bad-request");
      expect(await codeOf(typed.accounts.serve())).toBe("bad-request");
    }),
  );

  test(
    "fail with a cause when no server is up, a method hangs, or arguments are too large",
    play(async ({ db, serve }) => {
      const { call } = db.accounts.get("ada", { timeout: 3000 });
      expect(await codeOf(call.add(1))).toBe("no-server");
      await serve({ methodTimeout: 500 });
      const calls = [call.slowly(1, 900), call.slowly(2, 400), call.note("a", "x".repeat(300_000))];
      expect(await Promise.all(calls.map(codeOf))).toEqual(["aborted", 2, "too-large"]);
      expect((await call.read()).balance).toBe(2);
      expect(() => db.accounts.get("")).toThrow("An object's name");
      await expect(db.accounts.serve({ lease: 1 } as never)).rejects.toThrow("did you mean ttl");
      // As in a browser.
      const builtins = vi.spyOn(process, "getBuiltinModule").mockReturnValue(undefined);
      const refused = db.accounts.serve();
      builtins.mockRestore();
      await expect(refused).rejects.toThrow("Serving objects needs Node.js");
    }),
  );

  test(
    "write only what they changed, and a large state survives being unloaded",
    play(async ({ db, serve, stored, until }) => {
      const server = await serve({ idle: 1000 });
      const { call } = db.accounts.get("ädä {1}");
      const text = "é".repeat(100_000);
      for (const id of ["a", "b", "c"]) await call.note(id, text);
      const before = await stored("ädä {1}");
      await call.note("d", "small");
      const changed = [...(await stored("ädä {1}"))].filter(
        ([field, value]) => before.get(field)?.join() !== value.join(),
      );
      expect(changed.reduce((sum, [, { length }]) => sum + length, 0)).toBeLessThan(300);
      await until("it is put away", () => server.value!.objects().length === 0);
      expect([await call.note("b", ""), await call.note("d", "")]).toEqual([text, "small"]);
      await call.erase();
      expect((await call.read()).notes).toBe(0);
      expect([...(await stored("ädä {1}")).keys()].sort()).toEqual(["m", "o", "r0", "s0"]);
    }),
  );

  test(
    "jobs and writes commit with their call, or fail it",
    play(async ({ db, serve, connect }) => {
      await serve();
      const other = await connect({ keyspaces: { totals: map<number>() } });
      await other.totals.set("a map", "field", 1);
      const { call } = db.accounts.get("ada");
      const calls = [call.add(10), call.pay(3), call.pay(30), call.pay(1, "a map"), call.add(1)];
      expect(await Promise.all(calls.map(codeOf))).toEqual([10, undefined, undefined, "wrong-type", 8]);
      expect([await db.totals.get("paid"), (await db.mails.stats()).waiting]).toEqual([3, 1]);
      expect(world.runs).toEqual(["add 10", "add -3", "add -30", "add -1", "add 1"]);
    }),
  );

  test(
    "that share a commit do not fail when the cluster refuses one of them",
    play(async ({ connect, spawn }) => {
      const options = {
        keyspaces: { small: served(Account, { shards: 1, limits: { maxValueBytes: 2000 } }) },
      };
      await spawn("server", (db) => db.small.serve(), options).ready();
      const { call } = (await connect(options)).small.get("ada");
      const calls = [call.add(1), call.add(1), call.repeat(3000), call.add(1)];
      expect(await Promise.all(calls.map(codeOf))).toEqual([1, 2, "too-large", 3]);
    }),
  );

  test(
    "that wait for each other in a circle fail with deadlock, also if several callers began it",
    play(async ({ db, serve }) => {
      await Promise.all([serve(), serve()]);
      const visit = (first: string, others: string[], delay = 0) =>
        codeOf(db.accounts.get(first, { timeout: 3000 }).call.visit(others, delay));
      expect(await visit("a", ["b", "c"])).toBe("c");
      expect([await visit("a", ["a"]), await visit("a", ["b", "c", "a"])]).toEqual(["deadlock", "deadlock"]);
      const met = await Promise.all([visit("a", ["b"], 100), visit("b", ["c"], 100), visit("c", ["a"], 100)]);
      expect(met).toContain("deadlock");
      expect(met).not.toContain("timeout");
      const ring = await Promise.all(upTo(5).map((n) => visit(`r${n}`, [`r${(n % 5) + 1}`], 100)));
      expect(ring).toContain("deadlock");
      expect(ring).not.toContain("timeout");
    }),
  );

  test(
    "that are lost or unanswered are repeated, later each time",
    play(async ({ db, serve }) => {
      await serve();
      const times: number[] = [];
      interceptCalls((send, batch) => {
        times.push(Date.now());
        if (batch > 1) send();
      });
      expect(await db.accounts.get("ada").call.slowly(1, 4000)).toBe(1);
      expect(times.slice(1).map((time, at) => Math.round((time - times[at]!) / 500))).toEqual([1, 2, 4]);
    }),
  );

  test.each([
    ["that are repeated get the stored reply", false, 5],
    [
      "that are repeated after their reply was forgotten fail with unknown, and do not run again",
      true,
      "unknown",
    ],
  ])("%s", (_name, forgets, outcome) =>
    play(async ({ db, serve, connect, until }) => {
      const first = await serve();
      // A socket's messages leave between the commit and the reply.
      const send = (message: unknown): void => (message === "added" ? first.kill() : undefined);
      first.value!.accept("ada", Object.assign(new FakeSocket(), { send }));
      const { call } = db.accounts.get("ada");
      const unanswered = codeOf(call.announce(5));
      await until("the owner is dead", () => first.value === undefined);
      if (forgets) {
        const raw = (await connect({ keyspaces: { accounts: map<Progress>() } })).accounts;
        const progress = (await raw.get(servedKey("ada"), "m"))!;
        await raw.set(servedKey("ada"), "m", { ...progress, horizon: 2 ** 50 });
        await raw.delete(servedKey("ada"), "r0");
      }
      await serve();
      expect([await unanswered, await call.add(1), world.runs]).toEqual([outcome, 6, ["add 5", "add 1"]]);
    })(),
  );
});

describe("owners", () => {
  test(
    "answer within a second of a kill, and a repeated method gets the replies of its calls",
    play(async ({ db, serve, sleep }) => {
      const first = await serve();
      await Promise.all(upTo(50).map((n) => db.accounts.get(`a${n}`).call.add(n)));
      const transfer = db.accounts.get("a1").call.transfer("a2", 1, 300);
      await serve();
      await sleep(100);
      expect(world.runs.at(-1)).toBe("add 1");
      first.kill();
      const answers = Promise.all(
        upTo(50)
          .slice(2)
          .map((n) => db.accounts.get(`a${n}`).call.add(0)),
      );
      expect(await Promise.race([answers, sleep(1000)])).toEqual(upTo(50).slice(2));
      await transfer;
      expect([await db.accounts.get("a1").call.add(0), await db.accounts.get("a2").call.add(0)]).toEqual([
        0, 3,
      ]);
    }),
  );

  test(
    "an aborted method makes no further call",
    play(async ({ db, serve, sleep }) => {
      const first = await serve();
      const transfer = db.accounts.get("ada").call.lateTransfer("bob", 600);
      await serve({ methodTimeout: 1000 });
      await sleep(100);
      await first.value!.close();
      await transfer;
      expect(await codeOf(db.accounts.get("ada").call.lateTransfer("bob", 1500))).toBe("aborted");
      await sleep(1000);
      expect(await db.accounts.get("bob").call.add(0)).toBe(1);
    }),
  );

  test(
    "a method that runs again and makes a different call fails, even while its first call is queued",
    play(async ({ db, serve, until, sleep }) => {
      const [first, second] = [await serve(), await serve()];
      const servers = db.directory("accounts:servers");
      await servers.move("ada", first.value!.name);
      await servers.move("bob", second.value!.name);
      const busy = db.accounts.get("bob").call.slowly(10, 1500);
      await until("bob is busy", () => world.runs.length === 1);
      const fickle = codeOf(db.accounts.get("ada").call.fickle("bob"));
      await sleep(200);
      first.kill();
      expect([await fickle, await busy]).toEqual(["idempotency-mismatch", 10]);
      expect(await db.accounts.get("bob").call.add(0)).toBe(11);
    }),
  );

  test(
    "a method that a delayed first copy runs again gets unknown for its calls, never a definite error",
    play(async ({ db, serve, connect, until }) => {
      const [first, second] = [await serve(), await serve()];
      const servers = db.directory("accounts:servers");
      await servers.move("ada", first.value!.name);
      await servers.move("bob", second.value!.name);
      let delayed: (() => void) | undefined;
      interceptCalls((send, batch) => (batch === 1 ? (delayed = send) : send()));
      const aborter = new AbortController();
      const probe = codeOf(db.accounts.get("ada", { signal: aborter.signal }).call.probe("bob"));
      await until("the first copy is on its way", () => delayed);
      await servers.move("ada", second.value!.name);
      await until("a later copy has called bob", () => world.outcomes.length === 2);
      aborter.abort();
      await second.value!.close();
      // Without its claim, bob cannot be loaded, and refuses calls.
      const raw = await connect({ keyspaces: { accounts: map({ codec: bytes() }) } });
      await raw.accounts.delete(servedKey("bob"), "o");
      delayed!();
      await until("the first copy has called bob", () => world.outcomes.length === 4);
      expect([await probe, world.outcomes]).toEqual(["unknown", [1, 2, "unknown", "unknown"]]);
    }),
  );

  test(
    "with different values of suspectAfter do not declare each other dead",
    play(async ({ serve, sleep }) => {
      await Promise.all([serve(), serve({ suspectAfter: 5000 })]);
      await sleep(2500);
      expect(world.errors).toEqual([]);
    }),
  );

  test("keep their leases when nodes crash", () =>
    simulate({ keyspaces, seed: 2, faults: ["node-crashes"] }, async ({ spawn, sleep }) => {
      const errors: unknown[] = [];
      const onError = (error: unknown): number => errors.push(error);
      await Promise.all(
        upTo(3).map((n) => spawn(`server ${n}`, (db) => db.accounts.serve({ onError })).ready()),
      );
      await sleep(8000);
      expect(errors).toEqual([]);
    }));

  test(
    "a paused owner commits nothing when it wakes",
    play(async ({ db, serve, sleep, until }) => {
      const first = await serve();
      const { call } = db.accounts.get("ada");
      const slow = call.slowly(1, 100);
      await until("it runs", () => world.runs.length === 1);
      first.pause();
      await serve();
      expect([await slow, await call.add(10)]).toEqual([1, 11]);
      first.restore();
      await sleep(500);
      await db.directory("accounts:servers").move("ada", first.value!.name);
      expect(await call.add(0)).toBe(11);
    }),
  );

  test(
    "load a hash that was put back to an earlier state, as by a restore",
    play(async ({ db, serve, stored, connect }) => {
      await serve();
      const { call } = db.accounts.get("ada");
      await call.add(1);
      const backup = Object.fromEntries(await stored("ada"));
      await call.add(10);
      const raw = await connect({ keyspaces: { accounts: map({ codec: bytes() }) } });
      await raw.accounts.setMany(servedKey("ada"), backup);
      expect((await call.read()).balance).toBe(1);
    }),
  );

  test(
    "a drain loses no call, and runs none twice",
    play(async ({ db, serve, sleep }) => {
      const first = await serve();
      const calls = upTo(40).map((n) => db.accounts.get(`a${n % 4}`).call.slowly(1, 100));
      await serve();
      await sleep(250);
      await first.value!.drain();
      expect(await Promise.all(calls)).toEqual(upTo(40).map((n) => Math.ceil(n / 4)));
      expect([world.runs.length, world.errors]).toEqual([40, []]);
    }),
  );

  test(
    "migrate the state, and those with an older class move the object to a newer server or refuse the call",
    play(async ({ db, serve, spawn }) => {
      const old = await serve();
      const { call } = db.accounts.get("ada");
      await call.add(2);
      const migrate = (state: Account): void => void (state.balance *= 100);
      const newer = spawn("newer", (own) => own.accounts.serve(), {
        keyspaces: { accounts: served(Account, { version: 2, migrations: { 2: migrate } }) },
      });
      const servers = db.directory("accounts:servers");
      await servers.move("ada", (await newer.ready()).name);
      expect(await call.add(1)).toBe(201);
      await servers.move("ada", old.value!.name);
      expect(await call.add(1)).toBe(202);
      await newer.value!.drain();
      await expect(call.add(1)).rejects.toThrow("Its state has version 2, and the server has version 1");
      // The first call may have gone to the drained server as well, which leaves its outcome unknown.
      await expect(call.add(1)).rejects.toMatchObject({ code: "outdated" });
    }),
  );

  test(
    "under faults, every call happens once",
    play(
      async ({ db, serve, heal }) => {
        await Promise.all([serve(), serve()]);
        const account = (name: string) => db.accounts.get(name, { timeout: 600_000 }).call;
        await account("source").add(1000);
        const work = async (name: string): Promise<void> => {
          for (let round = 0; round < 8; round++) {
            const sums = await Promise.all([account(name).add(1), account(name).slowly(1, 200)]);
            expect(sums).toEqual([2 * round + 1, 2 * round + 2]);
            await account("source").transfer("sink", 1, 50);
            await account("source").pay(1);
          }
        };
        await Promise.all(["a", "b"].map(work));
        await heal();
        const sums = [account("source").add(0), account("sink").add(0), db.totals.get("paid")];
        expect(await Promise.all(sums)).toEqual([968, 16, 16]);
      },
      extent({ gate: 2, soak: 20 }),
    ),
  );
});

test(
  "alarms ring once, outlive their owner, wake their object, and are retried",
  play(async ({ db, serve, sleep, connect }) => {
    const first = await serve();
    const account = (name: string) => db.accounts.get(name).call;
    await account("unlucky").add(13);
    await Promise.all(["cancelled", "moved", "unlucky"].map((name) => account(name).remind(1500)));
    await account("cancelled").remind(null);
    const [soon, late] = [await account("soon").remind(200), await account("moved").remind(3000)];
    await sleep(400);
    first.kill();
    await serve({ idle: 500 });
    await sleep(2000);
    await account("unlucky").add(1);
    await sleep(3000);
    const rung = async (name: string) => (await account(name).read()).rung;
    expect((await rung("soon")).map((at) => Math.floor((at - soon) / 100))).toEqual([2]);
    expect((await rung("moved")).map((at) => Math.floor((at - late) / 1000))).toEqual([3]);
    expect([(await rung("cancelled")).length, (await rung("unlucky")).length]).toEqual([0, 1]);
    expect(world.errors).toContainEqual(
      expect.objectContaining({ method: "onAlarm", cause: new Error("unlucky") }),
    );
    const raw = await connect({ keyspaces: { accounts: counter() } });
    expect(await raw.accounts.exists("alarms")).toBe(false);
  }),
);

test(
  "an alarm that was restored without its index entry wakes its object, once that has been loaded",
  play(async ({ db, serve, stored, connect, sleep, until }) => {
    const server = (await serve({ idle: 300, ttl: 1000 })).value!;
    const raw = (await connect({ keyspaces: { accounts: map({ codec: bytes() }) } })).accounts;
    const due = (await db.accounts.get("ada").call.remind(3000)) + 3000;
    await raw.setMany(servedKey("restored"), Object.fromEntries(await stored("ada")));
    const { call } = db.accounts.get("restored");
    await call.read();
    await until("it is put away", () => server.objects().length === 0);
    expect(Date.now() - due).toBeLessThan(0);
    await sleep(due + 1500 - Date.now());
    expect(await raw.exists("alarms")).toBe(false);
    expect((await call.read()).rung.map((at) => Math.floor((at - due) / 1000))).toEqual([0]);
  }),
);

test(
  "sockets get only committed messages, keep their object loaded, and are closed when it moves",
  play(async ({ serve, sleep }) => {
    const server = (await serve({ idle: 300 })).value!;
    const [ada, bob, eve] = [new FakeSocket(), new FakeSocket(), new FakeSocket()];
    server.accept("room", ada);
    server.accept("room", bob);
    server.accept("room", eve, { url: "/forbidden", headers: {} });
    for (const message of ["5", "-9", "1"]) bob.emit("message", message);
    eve.emit("message", "100");
    await sleep(1500);
    bob.emit("close");
    await sleep(100);
    await server.drain();
    expect([ada.got, bob.got, eve.got]).toEqual([
      ["hello 1", "now 5", "now 6", "left", 1012],
      ["hello 2", "now 5", "now 6"],
      [1008],
    ]);
  }),
);
