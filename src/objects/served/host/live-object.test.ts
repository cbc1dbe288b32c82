/** Reads, idempotency keys, followers and deploys of served objects, in virtual time. */
import { expect, onTestFinished, test, vi } from "vitest";
import { ClientDriver } from "../../../client/driver.ts";
import { served, servedContext } from "../../../entries/client.ts";
import { simulate } from "../../../entries/testing.ts";
import { ACCESS } from "../../classes/access.ts";
import { ChannelInbox } from "../messaging/inbox.ts";
import { codeOf, events, play, refuseNextCommit, Room } from "../room.testkit.ts";
import { LoadedState } from "../storage/loaded-state.ts";
import { ReplyTable } from "../storage/replies.ts";

test(
  "an object is compacted only while it has no task, and keeps its state and replies without a load",
  play(async ({ db, serve, sleep }) => {
    await serve();
    const [loads, packs] = [vi.spyOn(LoadedState, "of"), vi.spyOn(ReplyTable.prototype, "pack")];
    onTestFinished(() => [loads, packs].forEach((spy) => spy.mockRestore()));
    const id = { origin: "page", sequence: 1, acknowledged: 0, stamp: Date.now() };
    const say = () =>
      db.rooms[ACCESS]().call({
        name: "room",
        method: "say",
        args: '["a"]',
        caller: '{"id":"ada"}',
        id,
        timeout: 5000,
      });
    const outcome = await say();
    const { call } = db.rooms.get("room");
    await call.saySlowly("b", 8000);
    expect(packs).not.toHaveBeenCalled();
    await sleep(3000);
    expect(packs).toHaveBeenCalledOnce();
    expect([await say(), await call.say("c"), events]).toEqual([outcome, 3, ["a", "b", "c"]]);
    expect(loads).toHaveBeenCalledOnce();
  }),
);

test(
  "idle objects leave without waiting, also after a long read, and a running call moves on",
  play(async ({ db, serve, sleep }) => {
    const server = (await serve()).value!;
    for (const name of ["idle", "read", "busy"]) await db.rooms.get(name).call.say(name);
    await db.rooms.get("read").call.textsAfter(6500);
    const slow = db.rooms.get("busy").call.saySlowly("slow", 8000);
    await sleep(3000);
    const closed = server.close();
    expect(server.objects()).toEqual(["busy"]);
    await Promise.all([closed, serve(), slow]);
    expect(await db.rooms.get("busy").call.texts()).toEqual(["busy", "slow"]);
  }),
);

test("an idle object drops only an empty schedule, and still refuses late copies of messages", () => {
  class Relay {
    got = 0;
    pass(to: string): void {
      const { send, db } = servedContext();
      send(db.relays, to).take();
    }
    later(): void {
      servedContext().timers.set("take", { after: 10_000 });
    }
    take(): number {
      return ++this.got;
    }
  }
  const keyspaces = { relays: served(Relay, { shards: 1 }) };
  return simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async ({ db, spawn, sleep }) => {
    await spawn("server", (own) => own.relays.serve()).ready();
    const [loads, arrivals] = [vi.spyOn(LoadedState, "of"), vi.spyOn(ChannelInbox.prototype, "add")];
    onTestFinished(() => [loads, arrivals].forEach((spy) => spy.mockRestore()));
    const callOf = (name: string) => db.relays.get(name).call;
    await callOf("timer").later();
    await callOf("sender").pass("receiver");
    await sleep(5000);
    const states = await Promise.all(loads.mock.results.map(({ value }) => value as Promise<LoadedState>));
    expect(states.map(({ schedule }) => schedule !== null)).toEqual([true, false, false]);
    const [copy] = arrivals.mock.calls[0]!;
    expect(states[2]!.needSchedule().inbox.verdictOn(copy, 0)).toMatchObject({ kind: "too-old" });
    await callOf("sender").pass("receiver");
    await sleep(10_000);
    expect([await callOf("timer").take(), await callOf("receiver").take()]).toEqual([2, 3]);
  });
});

test(
  "reads of live, sleeping and missing objects write nothing, and see later calls",
  play(async ({ db, serve, until, connect }) => {
    const servers = [await serve({ idle: 1000 }), await serve({ idle: 1000 })];
    const writer = await connect();
    await writer.rooms.get("sleeping").call.say("a");
    await until("it sleeps", async () => servers.every(({ value }) => value!.objects().length === 0));
    await writer.rooms.get("live").call.say("b");
    const submit = vi.spyOn(ClientDriver.prototype, "submit");
    onTestFinished(() => submit.mockRestore());
    const names = ["sleeping", "live", "missing"];
    const readAll = (): Promise<string[][]> =>
      Promise.all(names.map((name) => db.rooms.get(name).call.texts()));
    for (let round = 0; round < 3; round++) expect(await readAll()).toEqual([["a"], ["b"], []]);
    // Servers renew their leases at their own pace, whatever is read.
    const writes = submit.mock.calls.flatMap(([{ write, operation }]) => (write ? operation : []));
    expect(writes.filter((each) => each.kind !== "command" || each.name !== "directory.renew")).toEqual([]);
    expect(JSON.stringify(submit.mock.calls)).toContain('".versions"');
    for (const name of names) await writer.rooms.get(name).call.say("c");
    expect(await readAll()).toEqual([["a", "c"], ["b", "c"], ["c"]]);
    const { call } = db.rooms.get("new");
    const [, first, , second] = await Promise.all([call.texts(), call.say("d"), call.texts(), call.say("e")]);
    expect([first, second]).toEqual([1, 2]);
  }),
);

test(
  "a read sees only committed calls, does not wait for a running one, and cannot write",
  play(async ({ db, serve, sleep }) => {
    await serve({ methodTimeout: 1000 });
    const { call } = db.rooms.get("room");
    await expect(call.firstLength()).rejects.toMatchObject({ stack: expect.stringContaining("firstLength") });
    const slow = call.saySlowly("a", 500);
    await sleep(100);
    expect(await Promise.all([call.texts(), call.textsAfter(800), slow])).toEqual([[], [], undefined]);
    refuseNextCommit();
    expect(await Promise.all([codeOf(call.say("lost")), call.texts()])).toEqual(["too-large", ["a"]]);
    expect(await Promise.all([call.sneak(), call.textsAfter(2000)].map(codeOf))).toEqual([
      "bad-request",
      "aborted",
    ]);
  }),
);

test(
  "calls with one idempotency key run once, across clients, owners and an erasure",
  play(async ({ db, serve, connect }) => {
    const first = await serve();
    const other = await connect();
    const keyed = (idempotencyKey: string, client = db) => client.rooms.get("room", { idempotencyKey }).call;
    expect(await Promise.all([keyed("}").say("a"), keyed("}", other).say("a")])).toEqual([1, 1]);
    await expect(keyed("2").say("rude")).rejects.toThrow("not here");
    await db.rooms.get("room").call.erase();
    await serve();
    first.kill();
    expect(await keyed("}").say("a")).toBe(1);
    await expect(keyed("2").say("rude")).rejects.toThrow("not here");
    expect(await codeOf(keyed("}").say("b"))).toBe("idempotency-mismatch");
    expect(events).toEqual(["a", "rude", "rude"]);
    refuseNextCommit();
    expect([await codeOf(keyed("3").say("c")), await keyed("3").say("c")]).toEqual(["too-large", 1]);
    expect(() => keyed("")).toThrow("An idempotency key");
  }),
);

test(
  "a follower shows committed calls, and keeps its state when the object moves",
  play(async ({ db, serve, until }) => {
    const first = await serve();
    const access = db.rooms[ACCESS]();
    const seen = new Set<string>();
    const follower = access.follow("room", () => seen.add((follower.state as Room).texts().join()));
    await until("it is loaded", () => follower.isCurrent);
    expect(await access.exists("room")).toBe(false);
    const { state } = follower;
    const say = (sequence: number, acknowledged = 0) =>
      access.call({
        name: "room",
        method: "say",
        args: `["${sequence}"]`,
        caller: '{"id":"ada"}',
        id: { origin: "page", sequence, acknowledged, stamp: Date.now() },
        timeout: 5000,
      });
    const outcome = { ok: true, result: "1", position: 1 };
    expect([await say(2), await say(2)]).toEqual([outcome, outcome]);
    expect(await say(1)).toMatchObject({ error: { code: "aborted" } });
    refuseNextCommit();
    await say(3);
    const second = await serve();
    first.kill();
    await until("it has moved", () => second.value!.objects().length > 0);
    await db.rooms.get("room").call.textsAfter(100);
    await say(4, 4);
    expect(await codeOf(say(2))).toBe("unknown");
    await until("it has all", () => follower.position === 4);
    expect([...seen]).toEqual(["", "ada2", "ada2,ada4"]);
    expect(follower.state).toBe(state);
    await db.rooms.get("room").call.erase();
    await until("it is empty", () => (follower.state as Room).lines.length === 0);
    second.kill();
    await until("it says that it may miss changes", () => !follower.isCurrent);
    expect(follower.error).toBe(null);
  }),
);

test(
  "within one class version, calling an added method moves the object to a new server, and old servers keep added fields",
  play(async ({ serve, connect, until }) => {
    class WithTopic extends Room {
      topic = "none";
      rename(topic: string): string {
        return [this.topic, (this.topic = topic)].join();
      }
    }
    await serve();
    const { rooms } = await connect({ keyspaces: { rooms: served(WithTopic) } });
    const { call } = rooms.get("room");
    await call.say("a");
    const follower = rooms[ACCESS]().follow("room", () => undefined);
    await until("a new follower has the field", () => (follower.state as WithTopic | null)?.topic === "none");
    expect(await codeOf(call.rename("early"))).toBe("bad-request");
    const newer = await rooms.serve();
    expect(await Promise.all([call.rename("tea"), call.say("b")])).toEqual(["none,tea", 2]);
    await newer.drain();
    await call.say("c");
    await rooms.serve();
    expect(await call.rename("cake")).toBe("tea,cake");
    await until("the follower has it", () => (follower.state as WithTopic).topic === "cake");
  }),
);

test(
  "an upgrade leaves no state in the server's memory",
  play(async ({ db, serve, connect }) => {
    const old = await serve();
    await db.rooms.get("room").call.say("a");
    await old.value!.drain();
    const { rooms } = await connect({
      keyspaces: { rooms: served(Room, { version: 2, migrations: { 2: null } }) },
    });
    await rooms.serve();
    expect(await rooms.upgrade()).toMatchObject({ upgraded: 1 });
    const load = vi.spyOn(LoadedState, "of");
    onTestFinished(() => load.mockRestore());
    expect(await rooms.get("room").call.say("b")).toBe(2);
    expect(load).toHaveBeenCalledOnce();
  }),
);

test("a full keyspace refuses new objects at once, and takes the calls that make room, also with idempotency keys", () =>
  simulate(
    {
      keyspaces: { rooms: served(Room, { shards: 1, limits: { maxBytes: 2 ** 20 } }) },
      nodes: 1,
      seed: 1,
      faults: [],
    },
    async ({ db, until }) => {
      await db.rooms.serve();
      const { call } = db.rooms.get("room");
      await until("it is full", async () => (await codeOf(call.say("x".repeat(200_000)))) === "too-large");
      expect(await codeOf(db.rooms.get("new").call.say("a"))).toBe("too-large");
      expect(await call.firstLength()).toBe(200_000);
      const keyed = (idempotencyKey: string) => db.rooms.get("room", { idempotencyKey }).call;
      expect([await keyed("1").firstLength(), await codeOf(keyed("2").say("a"))]).toEqual([
        200_000,
        "too-large",
      ]);
      await keyed("3").erase();
      expect(await keyed("1").firstLength()).toBe(200_000);
      await until("there is room", async () => (await codeOf(call.say("a"))) === 1);
    },
  ));
