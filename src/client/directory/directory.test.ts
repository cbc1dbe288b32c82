import { describe, expect, test, vi } from "vitest";
import { commandCall } from "../../sim/operations/workload.ts";
import { numbered, Scene, TTL } from "./scene.testkit.ts";

const { play } = Scene;
const code = (expected: string) => ({ code: expected });
const never = (): Promise<never> => new Promise(() => undefined);

test(
  "a server leaves within a second while the cluster is down",
  play(async (scene) => {
    const { serving } = await scene.serve("a");
    for (const host of scene.cluster.hosts) host.crash();
    expect(await scene.timed(serving.close())).toBeLessThan(1100);
    expect(serving.status).toBe("closed");
  }),
);

describe("look-ups", () => {
  test(
    "keep their owners when servers join, and need no network request",
    play(async (scene) => {
      const { rooms, transport } = await scene.connect();
      await expect(rooms.lookup("k")).rejects.toMatchObject(code("no-server"));
      await scene.serve("a");
      const keys = numbered(600);
      const bad = rooms.lookup("").catch((error: unknown) => error);
      await Promise.all(keys.map((key) => rooms.lookup(key)));
      expect(await bad).toMatchObject(code("bad-request"));
      await scene.serve("b", { weight: 100 });
      await scene.sleep(2 * TTL);
      const send = vi.spyOn(transport, "send");
      expect(keys.map((key) => rooms.cached(key)?.url)).toEqual(keys.map(() => "a"));
      expect(await rooms.lookup("room:7")).toMatchObject({ url: "a" });
      expect(send).not.toHaveBeenCalled();
      expect(await rooms.lookup("Zimmer ü")).toMatchObject({ url: "b" });
      const listed = [];
      for await (const { key } of rooms.keys("a")) listed.push(key);
      expect(listed.sort()).toEqual(keys.sort());
    }),
  );

  test(
    "that are stale cost one retry, even without the directory",
    play(async (scene) => {
      const [a, client] = [await scene.serve("a"), await scene.connect()];
      await scene.visit(client.rooms, "k");
      await scene.serve("b");
      client.process.pause();
      await a.rooms.move("k", "b");
      const send = vi.spyOn(scene, "send");
      expect([await scene.visit(client.rooms, "k"), await scene.visit(client.rooms, "k")]).toEqual([2, 3]);
      expect(send.mock.calls.map(([url]) => url)).toEqual(["a", "b", "b"]);
    }),
  );

  test(
    "follow moves, the death of the last server, and the deletion of the directory",
    play(async (scene) => {
      const [a, { rooms }] = [await scene.serve("a"), await scene.connect()];
      const owners: string[] = [];
      const servers: string[] = [];
      rooms.follow("k", ([owner]) => owners.push(owner!.url));
      rooms.followServers((all) => servers.push(all.map(({ name }) => name).join()));
      await scene.sleep(200);
      const b = await scene.serve("b");
      await a.serving.drain();
      await scene.sleep(200);
      b.process.kill();
      await scene.sleep(TTL + 1000);
      expect([rooms.cached("k"), servers[0], servers.at(-1)]).toEqual([undefined, "a", ""]);
      await scene.serve("c");
      await scene.sleep(1000);
      const { token } = rooms.cached("k")!;
      const node = scene.host("n1").node!;
      for (const { group } of node.shards())
        node.executeOn(group, commandCall(".flush"), {}, () => undefined);
      await scene.sleep(1500);
      expect(owners).toEqual(["a", "b", "c", "c"]);
      expect(rooms.cached("k")!.token).toBeGreaterThan(token);
    }),
  );
});

describe("handovers", () => {
  test(
    "wait for a lagging next owner, while the old one keeps serving",
    play(async (scene) => {
      const a = await scene.serve("a");
      await Promise.all(numbered(1500).map((key) => a.rooms.lookup(key)));
      const b = await scene.serve("b");
      await scene.sleep(200);
      b.process.pause();
      const drained = a.serving.drain();
      await scene.sleep(500);
      expect(a.serving.keys().length).toBeGreaterThan(400);
      b.process.resume();
      await drained;
    }),
  );

  test(
    "leave time for lease renewals when handlers together compute for longer than a lease",
    play(async (scene) => {
      let computed = 0;
      const a = await scene.serve("a", {}, { released: () => (computed += 50) });
      const now = a.process.now.bind(a.process);
      a.process.now = () => now() + computed;
      // Timers are due by the time that includes the computing.
      const setTimer = a.process.setTimer.bind(a.process);
      a.process.setTimer = (delay, fire) => {
        const due = a.process.now() + delay;
        const tick = (): void => (a.process.now() >= due ? fire() : void (timer = setTimer(5, tick)));
        let timer = setTimer(5, tick);
        return { cancel: () => timer.cancel() };
      };
      await Promise.all(numbered(100).map((key) => scene.send("a", key)));
      await scene.sleep(TTL);
      await a.serving.drain();
      expect(await a.rooms.info()).toMatchObject({ parked: 100 });
    }),
  );

  test(
    "lose no visit in a rolling restart under load, and keep none waiting for a second",
    play(async (scene) => {
      const servers = [await scene.serve("a"), await scene.serve("b")];
      const { rooms } = await scene.connect();
      const keys = numbered(700);
      await Promise.all(keys.map((key) => scene.visit(rooms, key)));
      const load = { on: true, longest: 0 };
      const visitors = keys.splice(0, 20).map(async (key) => {
        for (let expected = 2; load.on; expected++) {
          const visit = scene.visit(rooms, key);
          const took = await scene.timed(visit);
          load.longest = Math.max(load.longest, took);
          expect(await visit).toBe(expected);
          await scene.sleep(10);
        }
      });
      for (const { serving, visits, errors } of servers) {
        await serving.drain();
        expect([serving.status, visits.size, errors]).toEqual(["closed", 0, []]);
        await scene.serve(serving.url);
      }
      load.on = false;
      await Promise.all(visitors);
      expect(load.longest).toBeLessThan(1000);
      expect(await Promise.all(keys.map((key) => scene.visit(rooms, key)))).toEqual(keys.map(() => 2));
    }),
  );

  test(
    "wait for running requests, and for a server if the last one drains",
    play(async (scene) => {
      const a = await scene.serve("a");
      await scene.send("a", "k");
      const slow = a.serving.handle("k", () => scene.sleep(500).then(() => a.visits.set("k", 41)));
      await Promise.all([a.serving.drain(), slow]);
      expect(await a.rooms.info()).toMatchObject({ servers: [], parked: 1 });
      await scene.serve("a");
      expect(await scene.send("a", "k")).toBe(42);
    }),
  );

  test(
    "do not wait for hung requests and handlers, and do not lose the lease",
    play(async (scene) => {
      const a = await scene.serve(
        "a",
        { handover: 1000 },
        { released: (key) => (key === "stuck" ? never() : 7) },
      );
      for (const key of ["stuck", "busy", "other"]) await scene.send("a", key);
      const late = a.serving.handle("busy", () => scene.sleep(5000)).catch((error: unknown) => error);
      await scene.serve("b");
      await Promise.all([a.rooms.move("stuck"), a.rooms.move("busy")]);
      expect([await scene.send("b", "stuck"), await scene.send("b", "busy")]).toEqual([1, 8]);
      expect(await late).toMatchObject(code("unknown"));
      expect([a.errors, a.serving.keys()]).toMatchObject([[code("timeout")], ["other"]]);
    }),
  );

  test(
    "pass on a state that one server fails to load, and drop one that none can load",
    play(async (scene) => {
      const a = await scene.serve("a");
      await scene.send("a", "k");
      const b = await scene.serve("b", {}, { acquired: () => Promise.reject(new Error("bad state")) });
      await a.rooms.move("k", "b");
      await scene.sleep(500);
      expect(await scene.send("a", "k")).toBe(2);
      await a.serving.drain();
      await scene.sleep(1000);
      expect([b.errors.length, await a.rooms.owners("k")]).toEqual([4, []]);
      await expect(scene.send("b", "k")).rejects.toThrow("bad state");
    }),
  );

  test(
    "can be triggered by operators, and by a successor with the same name",
    play(async (scene) => {
      const [a, b] = [await scene.serve("a"), await scene.serve("b")];
      const { rooms } = await scene.connect();
      const keys = numbered(40);
      await Promise.all(keys.map((key) => scene.visit(rooms, key)));
      await rooms.drain(a.serving);
      expect(keys.filter((key) => rooms.cached(key)?.url !== "b")).toEqual([]);
      await scene.sleep(100);
      expect(a.serving.status).toBe("drained");
      await rooms.resume("a");
      expect([await rooms.rebalance(), await rooms.rebalance({ budget: 100 })]).toEqual([4, 16]);
      await scene.serve("b2", { name: "b" });
      await scene.sleep(500);
      expect(b.serving.status).toBe("closed");
      expect(await Promise.all(keys.map((key) => scene.visit(rooms, key)))).toEqual(keys.map(() => 2));
    }),
  );
});

describe("a key's owner", () => {
  test(
    "counts its lease from the request, however late the last answer comes",
    play(async (scene) => {
      const a = await scene.serve("a");
      await scene.send("a", "k");
      await scene.serve("b", {}, { acquired: () => a.log.push("b begins") });
      const send = a.transport.send.bind(a.transport);
      a.transport.send = (node, request, done) => {
        if (request.write) a.transport.send = () => undefined;
        send(node, request, (...answer) =>
          a.process.setTimer(request.write ? TTL / 5 : 0, () => done(...answer)),
        );
      };
      await scene.sleep(2 * TTL);
      expect(a.log).toEqual(["k lost", "b begins"]);
    }),
  );

  test(
    "that was paused for twice its lease knows it at once, is fenced, and joins again",
    play(async (scene) => {
      const a = await scene.serve("a");
      const old = await a.serving.handle("k", (ownership) => ownership);
      const b = await scene.serve("b");
      await a.db.counts.increment("k", 1, { fence: old.fence });
      a.process.pause();
      await scene.sleep(2 * TTL);
      expect(b.serving.use("k")!.token).toBeGreaterThan(old.token);
      expect([old.signal.aborted, a.serving.owns("k")]).toEqual([true, false]);
      a.process.resume();
      await expect(a.db.counts.increment("k", 1, { fence: old.fence })).rejects.toMatchObject(code("fenced"));
      await scene.sleep(500);
      expect([a.log, a.serving.status]).toEqual([["k lost"], "up"]);
      await expect(scene.send("a", "k")).rejects.toMatchObject({ code: "not-mine", owner: { url: "b" } });
    }),
  );

  test.each(["the directory", "both"])(
    "that is cut off from %s has stopped before the next one begins",
    (from) =>
      play(async (scene) => {
        const a = await scene.serve("a");
        await scene.send("a", "k");
        const b = await scene.serve("b", {}, { acquired: () => a.log.push("b begins") });
        a.transport.close();
        if (from === "both") scene.cutFromClients("a");
        expect(await scene.timed(b.rooms.move("k"))).toBeLessThan(TTL + 600);
        await scene.visit(b.rooms, "k");
        expect(a.log).toEqual(["k lost", "b begins"]);
      })(),
  );

  test(
    "that one client cannot reach keeps its keys; if two zones cannot, it hands them over",
    play(async (scene) => {
      const a = await scene.serve("a");
      await scene.send("a", "k");
      await scene.serve("b");
      const [east, west] = [await scene.connect("east"), await scene.connect("west")];
      scene.cutFromClients("a");
      await expect(scene.visit(east.rooms, "k")).rejects.toMatchObject(code("unreachable"));
      const byProxy = east.rooms.route("k", async ({ url }) => url === "proxy" || scene.send(url, "k"), {
        via: "proxy",
      });
      expect([await byProxy, a.serving.owns("k")]).toEqual([true, true]);
      const visit = scene.visit(west.rooms, "k");
      expect(await scene.timed(visit)).toBeLessThan(500);
      expect([await visit, a.serving.status]).toEqual([2, "shunned"]);
    }),
  );

  test(
    "forgets idle keys, unless they are used or pinned",
    play(async (scene) => {
      const a = await scene.serve("a", { idle: 2000 });
      for (const key of ["idle", "used", "pinned"]) await scene.visit(a.rooms, key);
      const unpin = a.serving.pin("pinned");
      for (let second = 0; second < 5; second++) await scene.sleep(1000).then(() => scene.send("a", "used"));
      expect([a.log, a.rooms.cached("idle")]).toEqual([["idle forgotten"], undefined]);
      unpin();
      await scene.sleep(5000);
      expect(await a.rooms.info()).toMatchObject({ keys: 0 });
      expect(await scene.visit(a.rooms, "idle")).toBe(1);
    }),
  );

  test(
    "counts a key's idle time from the end of its last request or pin, whichever key came first",
    play(async (scene) => {
      const a = await scene.serve("a", { idle: 5000 });
      for (const key of ["pinned", "slow", "idle"]) await scene.visit(a.rooms, key);
      const unpin = a.serving.pin("pinned");
      await a.serving.handle("slow", () => scene.sleep(4500));
      unpin();
      await scene.sleep(4000);
      expect(a.log).toEqual(["idle forgotten"]);
      await scene.sleep(4000);
      expect(a.serving.keys()).toEqual([]);
    }),
  );

  test(
    "shares a key while it is hot, and then only reads",
    play(async (scene) => {
      const share = { above: 40, keys: (key: string) => key === "model" };
      const a = await scene.serve("a", { share });
      for (const url of ["b", "c"]) await scene.serve(url, { share });
      for (let request = 0; request < 400; request++)
        await Promise.all([scene.visit(a.rooms, "model"), scene.visit(a.rooms, "chat"), scene.sleep(10)]);
      expect([(await a.rooms.owners("model")).length, (await a.rooms.owners("chat")).length]).toEqual([3, 1]);
      const { fence } = a.serving.use("model")!;
      await expect(a.db.counts.increment("k", 1, { fence })).rejects.toMatchObject(code("fenced"));
      await scene.sleep(TTL);
      expect(await a.rooms.owners("model")).toMatchObject([{ shared: false }]);
    }),
  );

  test(
    "leaves at once when its client closes, and never joins with invalid options",
    play(async (scene) => {
      const a = await scene.serve("a");
      await scene.send("a", "k");
      const b = await scene.serve("b");
      a.db.close();
      await scene.sleep(200);
      expect([a.log, a.serving.status, b.serving.keys()]).toEqual([["k closed"], "closed", ["k"]]);
      await expect(scene.serve("c", { ttl: 5 })).rejects.toThrow("in milliseconds");
      await expect(scene.serve("c", { weight: 0 })).rejects.toThrow("a weight must be");
      await expect(b.rooms.move("k", "c")).rejects.toMatchObject(code("unknown-server"));
    }),
  );
});
