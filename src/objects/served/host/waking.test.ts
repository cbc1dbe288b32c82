/** How a call wakes an object (../SPEC.md, "Waking"). `test/correctness/costs` counts its steps. */
import { expect, onTestFinished, test, vi } from "vitest";
import { ClientDriver } from "../../../client/driver.ts";
import { directories, map } from "../../../entries/client.ts";
import { WITHOUT_ENTRIES } from "../../../sim/workloads/objects/limits.ts";
import { codeOf, events, play, type Scene } from "../room.testkit.ts";

const NAMES = Array.from({ length: 20 }, (_, at) => `room ${at}`);

/** Counts the requests of all clients from now on, by command. */
function countRequests(): (name: string) => number {
  const submit = vi.spyOn(ClientDriver.prototype, "submit");
  onTestFinished(() => submit.mockRestore());
  return (name) =>
    submit.mock.calls.filter(([{ operation }]) => operation.kind === "command" && operation.name === name)
      .length;
}

test(
  "callers choose the server that the directory does, and concurrent calls share their requests",
  play(async ({ db, serve }) => {
    const servers = [await serve(), await serve({ weight: 2 })];
    await db.rooms.get("first").call.say("a");
    const count = countRequests();
    await Promise.all(NAMES.map((name) => db.rooms.get(`${name} ü`).call.say("a")));
    expect([".acquire", ".hload", "directory.owners", "directory.lookup", ".versioned"].map(count)).toEqual([
      2, 2, 0, 0, 0,
    ]);
    expect(servers.flatMap(({ value }) => value!.objects())).toHaveLength(NAMES.length + 1);
  }),
);

const CROWD = Array.from({ length: 600 }, (_, at) => `guest ${at}`);

/** Calls each object once, 50 at a time. */
async function rush({ db }: Scene): Promise<void> {
  for (let at = 0; at < CROWD.length; at += 50)
    await Promise.all(CROWD.slice(at, at + 50).map((name) => db.rooms.get(name).call.say("a")));
}

const directoryOf = async ({ connect }: Scene) => (await connect({ directories })).directory("rooms:servers");

test(
  "a busy server makes entries only for objects that stay in use, and for all again once it is calm",
  play(async (scene) => {
    const { db, serve, sleep, until } = scene;
    const [server, directory] = [(await serve({ idle: 8000 })).value!, await directoryOf(scene)];
    await rush(scene);
    const entries = async (): Promise<number> => {
      const { assigned, forgotten } = (await directory.info()).totals;
      return assigned - forgotten;
    };
    const keys = await entries();
    expect([keys <= 250, server.objects().length]).toEqual([true, CROWD.length]);
    for (let calls = 0; calls < 6; calls++, await sleep(1000))
      await db.rooms.get(CROWD.at(-1)!).call.say("b");
    expect(await entries()).toBe(keys + 1);
    await until("the server has reported", async () => (await directory.info()).keys === CROWD.length);
    const counts = { keys: CROWD.length, implicit: CROWD.length - keys - 1 };
    expect(await directory.info()).toMatchObject({ servers: [counts] });
    await until("all objects sleep", () => server.objects().length === 0);
    expect(await db.rooms.get(CROWD.at(-2)!).call.say("b")).toBe(2);
    expect(await directory.info()).toMatchObject({ keys: 1, totals: { assigned: keys + 2 } });
  }),
);

test(
  "a join gives all objects entries where they are, so that a rebalancing can move them",
  play(async (scene) => {
    const [first, directory] = [(await scene.serve()).value!, await directoryOf(scene)];
    await rush(scene);
    await scene.serve();
    await scene.until(
      "all have entries",
      async () => (await directory.info()).totals.assigned === CROWD.length,
    );
    expect(first.objects()).toHaveLength(CROWD.length);
    expect(await directory.rebalance()).toBeGreaterThan(0);
  }),
);

test(
  "an operator's drain ends only when the objects without an entry have left",
  play(async (scene) => {
    const server = (await scene.serve({ idle: 100, ...WITHOUT_ENTRIES })).value!;
    const directory = await directoryOf(scene);
    for (let at = 0; at < 100; at++, await scene.sleep(100))
      await scene.db.rooms.get(`room ${at}`).call.say("a");
    expect((await directory.info()).totals.assigned).toBe(0);
    await directory.drain(server.name);
    expect(server.objects()).toEqual([]);
  }),
);

test(
  "an object without an entry is served although its hash has a higher token, as a copy from another cluster does",
  play(async (scene) => {
    const { db, connect, serve, until } = scene;
    const server = (await serve({ idle: 100, ...WITHOUT_ENTRIES })).value!;
    await db.rooms.get("copied").call.say("a");
    await until("it sleeps", () => server.objects().length === 0);
    const stored = (await connect({ keyspaces: { rooms: map<{ token: number }>() } })).rooms;
    const claim = await stored.get("served/{copied}", "o");
    await stored.set("served/{copied}", "o", { ...claim, token: 2 ** 50 });
    expect(await db.rooms.get("copied").call.say("b")).toBe(2);
    expect(await (await directoryOf(scene)).owners("copied")).toEqual([]);
  }),
);

test(
  "calls that go to the wrong server reach the owner, once and in order",
  play(async ({ db, serve, spawn }) => {
    await serve();
    await spawn("other", (own) =>
      Promise.all(NAMES.map((name) => own.rooms.get(name).call.say("a"))),
    ).ready();
    const later = await serve({ weight: 100 });
    await db.rooms.get(NAMES[0]!).call.texts();
    const count = countRequests();
    const calls = NAMES.flatMap((name) => ["b", "c"].map((text) => db.rooms.get(name).call.say(text)));
    expect(await Promise.all(calls)).toEqual(NAMES.flatMap(() => [2, 3]));
    expect([count(".acquire") > 0, later.value!.objects(), events.length]).toEqual([
      true,
      [],
      3 * NAMES.length,
    ]);
  }),
);

test(
  "an object that is handed over after the early read is read again, so that its method runs once",
  play(async ({ db, serve, spawn, sleep }) => {
    const former = await serve();
    const other = spawn("other", async (own) => own.rooms.get("room"));
    await other.ready();
    await other.value!.call.say("a");
    await serve({ weight: 1000 });
    await db.rooms.get("another").call.say("first");
    const { submit } = ClientDriver.prototype;
    const delayed = vi.spyOn(ClientDriver.prototype, "submit").mockImplementation(function (
      this: ClientDriver,
      call,
      done,
    ) {
      if (call.operation.kind !== "command" || call.operation.name !== ".acquire")
        return submit.call(this, call, done);
      this.clock.setTimer(400, () => submit.call(this, call, done));
      return 0;
    });
    onTestFinished(() => delayed.mockRestore());
    const guessed = db.rooms.get("room").call.say("c");
    await sleep(100);
    await other.value!.call.say("b");
    await former.value!.drain();
    expect([await guessed, events]).toEqual([3, ["a", "first", "b", "c"]]);
  }),
);

test(
  "large objects that wake together, beyond what one reply holds, have their whole states",
  play(async ({ db, serve, sleep }) => {
    const server = await serve({ idle: 1000 });
    const rooms = NAMES.slice(0, 8).map((name) => db.rooms.get(name).call);
    await Promise.all(rooms.map((room, at) => room.say("x".repeat(200_000 + at))));
    await sleep(6000);
    expect(server.value!.objects()).toEqual([]);
    expect(await Promise.all(rooms.map((room) => room.say("b")))).toEqual(rooms.map(() => 2));
    expect(await Promise.all(rooms.map((room) => room.firstLength()))).toEqual(
      rooms.map((_, at) => 200_000 + at),
    );
  }),
);

test(
  "a call of a new object fails with no-server just after the last server has left",
  play(async ({ db, serve }) => {
    const server = await serve();
    await db.rooms.get("first").call.say("a");
    await server.value!.drain();
    expect(await codeOf(db.rooms.get("second", { timeout: 500 }).call.say("b"))).toBe("no-server");
  }),
);
