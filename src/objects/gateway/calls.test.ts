/** Calls, streams and views through lost connections, failures and deploys. */
import { expect, test } from "vitest";
import { z } from "zod";
import { extent } from "../../../test/extent.ts";
import { replicated, served } from "../../entries/client.ts";
import { gateway } from "../../entries/gateway.ts";
import { STREAM_WINDOW } from "../protocol/messages.ts";
import { Board, KINDS, progress, scene, schemas } from "./scene.testkit.ts";

const versioned = (version: number) => ({
  version,
  migrations: Object.fromEntries(Array.from({ length: version - 1 }, (_, at) => [at + 2, null])),
});

test.each(KINDS)(
  "%s: calls sent through two gateways run once and in order, however long allow takes",
  (kind) => {
    const allow = () =>
      new Promise<boolean>((resolve) => setTimeout(() => resolve(true), Math.random() * 20));
    return scene({ board: { allow } }, async ({ logIn, start }) => {
      const [old, next] = [await logIn("ada", kind), await (await start()).logIn("ada", kind)];
      const numbers = Array.from({ length: 20 }, (_, at) => at + 1);
      const calls = numbers.map((n) => old.request("say", [`${n}`]));
      expect(await Promise.all([old.ask(...calls), next.ask(...calls)])).toEqual([numbers, numbers]);
      await next.open();
      expect(next.view!.lines).toEqual(numbers.map((n) => `ada: ${n}`));
    });
  },
);

test.each(KINDS)(
  "%s: a call does not run if a later call of its page has run, or if the page has acknowledged it",
  (kind) =>
    scene({}, async ({ logIn }) => {
      const page = await logIn("ada", kind);
      const [first, second] = [page.request("say", ["1"]), page.request("say", ["2"])];
      await page.ask(second);
      expect(await page.ask(first)).toMatchObject([{ code: "aborted" }]);
      await page.call("say", ["3"], { acknowledged: 3 });
      expect(await page.ask(second)).toMatchObject([{ code: "unknown", definite: false }]);
      expect(await page.call("say", ["4"])).toBe(3);
    }),
);

test("a gateway's refusal of a repeated call is indefinite, but an error thrown by the method is definite", () =>
  scene({}, async ({ logIn }) => {
    const page = await logIn("ada");
    expect(await page.call("wipe", [], { repeated: true })).toMatchObject({
      code: "forbidden",
      definite: false,
    });
    expect(await page.call("fail", ["public"], { repeated: true })).toMatchObject({ definite: true });
  }));

test.each(KINDS.flatMap((kind) => ["before", "after"].map((when) => [kind, when])))(
  "%s: the view that shows a call's effect ends its prediction although the result is late (object opened %s the call ran)",
  (kind, when) => {
    let isSlow = false;
    const allow = (_visitor: unknown, _name: string, method: string | undefined) =>
      method === undefined || !isSlow || new Promise<boolean>((resolve) => setTimeout(resolve, 5_000, true));
    return scene({ board: { allow } }, async ({ sim, logIn, start }) => {
      const [old, next] = [await logIn("ada", kind), await (await start()).logIn("ada", kind)];
      const [ran, waits] = ["1", "2"].map((text) => old.request("say", [text], { predicted: true }));
      if (when === "after") await old.ask(ran!);
      isSlow = true;
      next.send({ type: "open", id: 1, keyspace: kind, name: "b" }, ran, waits);
      await sim.sleep(500);
      isSlow = false;
      if (when === "before") await old.ask(ran!);
      await sim.until("the effect shows", () => next.view?.lines.length === 1);
      expect(next.frames.find((frame) => frame.includes("ada: 1"))).toContain(
        '{"type":"shown","sequence":1}',
      );
      expect([next.all("shown").length, next.all("result")]).toEqual([1, []]);
    });
  },
);

test.each(KINDS)("%s: a result comes in the frame of the view that first shows its effect", (kind) =>
  scene({}, async ({ logIn }) => {
    const page = await logIn("ada", kind);
    await page.open();
    for (let n = 0; n < 20; n++) {
      await page.call("say", [`line ${n}`]);
      expect(page.frames.find((frame) => frame.includes(`line ${n}`))).toContain('"result"');
    }
  }),
);

const OFFLINE_MS = extent({ gate: 5_000, soak: 660_000 });

test.each(KINDS)(
  "%s: after a long time offline, a call that was sent does not run twice, and one that was not yet sent runs",
  (kind) =>
    scene({ timeLimit: OFFLINE_MS + 60_000 }, async ({ sim, logIn }) => {
      const before = await logIn("ada", kind);
      const call = before.request("say", ["sent"]);
      before.send(call);
      before.listener.onClose();
      await sim.sleep(OFFLINE_MS);
      await (await logIn("bob", kind)).call("say", ["meanwhile"]);
      const after = await logIn("ada", kind);
      const [outcome] = await after.ask(
        { ...call, repeated: true },
        after.request("say", ["waited"], { sequence: 2 }),
      );
      expect(outcome).toBeOneOf([1, expect.objectContaining({ code: "unknown", definite: false })]);
      await after.open();
      expect(after.view!.lines).toEqual(["ada: sent", "bob: meanwhile", "ada: waited"]);
    }),
);

test.each(KINDS)("%s: a page that moves to a lagging gateway gets no older view than it had", (kind) =>
  scene({}, async ({ sim, process, logIn, start }) => {
    await (await logIn("bob", kind)).open();
    const [here, there] = [await logIn("ada", kind), await (await start()).logIn("ada", kind)];
    process.cutOff();
    await there.call("say", ["seen"]);
    const opened = here.open();
    await sim.sleep(100);
    process.restore();
    await opened;
    expect(JSON.stringify(here.all("view")[0])).toContain("ada: seen");
  }),
);

test("a stream produces items only as the page reads them, and stops when it is cancelled or the page stays away", () =>
  scene({}, async ({ sim, logIn, errors }) => {
    const page = await logIn("ada", "tellers");
    page.send(page.request("count", [1e6]));
    await sim.sleep(1_000);
    page.send({ type: "more", sequence: 1, count: 5 });
    await sim.sleep(500);
    expect(page.all("item").map(({ value }) => value)).toEqual(
      Array.from({ length: STREAM_WINDOW + 5 }, (_, n) => n + 1),
    );
    expect(progress.produced).toBeLessThan(2_000);
    page.send({ type: "cancel", sequence: 1 });
    await sim.sleep(500);
    expect(progress.hasEnded).toBe(true);
    expect(await page.call("count", [-1])).toMatchObject({ code: "internal" });
    page.send(page.request("count", [1e6, 50]));
    await sim.until("the stream runs", () => progress.produced > 2);
    page.listener.onClose();
    await sim.until("the stream has waited for its page in vain", () => progress.hasEnded);
    expect(errors).toHaveLength(1);
  }));

test("a page that answers no pings is disconnected within 20 s, and an idle page that answers them is not", () =>
  scene({}, async ({ sim, logIn }) => {
    const [idle, gone] = [await logIn("ada"), await logIn("bob")];
    gone.answersPings = false;
    await sim.sleep(20_000);
    expect([idle.isClosed, gone.isClosed]).toEqual([false, true]);
  }));

test("a page is told that its view is stale while the object has no server, and gets updates again afterwards", () =>
  scene({}, async ({ sim, logIn, server, errors }) => {
    const page = await logIn("ada");
    await page.open();
    server.kill();
    await sim.until("the page is told", () => page.all("current").length > 0);
    const late = await logIn("bob");
    await late.open();
    expect(late.messages).toContainEqual({ type: "current", id: 1, current: false });
    expect(errors[0]!.message).toContain("serve()");
    server.restore();
    await page.call("say", ["back"]);
    expect(page.view!.lines).toEqual(["ada: back"]);
    expect(page.all("current").map(({ current }) => current)).toEqual([false, true]);
    await sim.until("the late page has its view", () => late.view?.lines.length === 1);
  }));

test.each(KINDS)(
  "%s: a gateway that loses its cluster disconnects its pages, which repeat their calls at another gateway",
  (kind) =>
    scene({}, async ({ sim, process, app, start }) => {
      const other = (await start()).process;
      other.kill();
      const boards = sim.visit("ada", [process, other], { token: "ada" }).page[kind];
      await boards.get("b").call.say("before");
      other.restore();
      process.cutOff();
      expect(await Promise.all(["b", "new"].map((name) => boards.get(name).call.say("during")))).toEqual([
        2, 1,
      ]);
      await sim.until("the gateway says so", () => app.status.state === "unreachable");
      process.restore();
      await sim.until("the gateway serves again", () => app.status.state === "serving");
    }),
);

test("draining refuses new pages, disconnects idle ones, and waits for streams up to its timeout", () =>
  scene({}, async ({ sim, app, logIn }) => {
    const [idle, reader, stuck] = [
      await logIn("ada"),
      await logIn("bob", "tellers"),
      await logIn("eve", "tellers"),
    ];
    stuck.send(stuck.request("count", [1e6], { name: "other" }));
    await sim.sleep(500);
    reader.send(reader.request("count", [10, 100]));
    await sim.sleep(200);
    const drained = app.drain({ timeout: 3_000 });
    const late = await logIn("late");
    await sim.sleep(1);
    expect([idle, late, reader].map(({ isClosed }) => isClosed)).toEqual([true, true, false]);
    await drained;
    expect([reader.all("item").length, reader.all("result").length]).toEqual([10, 1]);
    for (const page of [idle, late, reader, stuck])
      expect(page.bye).toMatchObject({ error: { code: "closing" }, retry: true });
  }));

test("a gateway whose class is outdated disconnects the page, which repeats its calls at one with the new class", () =>
  scene({}, async ({ sim, process }) => {
    const keyspaces = {
      replicated: replicated(Board, {
        version: 2,
        migrations: { 2: null },
        schemas,
        previous: replicated(Board),
      }),
    };
    const objects = { replicated: { expose: ["say"], allow: () => true, view: "view" } } as const;
    const next = sim.spawn(
      "new",
      (db) => gateway(db, { authenticate: ({ token }) => ({ id: token }), objects }),
      { keyspaces },
    );
    await next.ready();
    next.kill();
    const board = sim.visit("ada", [process, next as never], { token: "ada" }).page.replicated.get("b");
    board.subscribe(() => undefined);
    await board.call.say("old");
    next.restore();
    await sim.visit("bob", next, { token: "bob" }).page.replicated.get("b").call.say("new");
    expect(await board.call.say("moved")).toBe(3);
    expect(await board.read()).toMatchObject({ lines: ["ada: old", "bob: new", "ada: moved"] });
  }));

test("after a canary of a replicated class is withdrawn, only the objects that it has migrated fail", () =>
  scene({}, async ({ sim }) => {
    const objects = { replicated: { expose: ["say"], allow: () => true, view: "view" } } as const;
    const statuses: (() => object)[] = [];
    const start = (version: number) =>
      sim.spawn(
        `version ${version}`,
        (db) => {
          const app = gateway(db, { authenticate: ({ token }) => ({ id: token }), objects, onError() {} });
          statuses[version] = () => app.status;
          return app;
        },
        { keyspaces: { replicated: replicated(Board, { ...versioned(version), schemas }) } },
      );
    const [old, canary] = [start(1), start(2)];
    await Promise.all([old.ready(), canary.ready()]);
    await sim.visit("bob", canary, { token: "bob" }).page.replicated.get("b").call.say("new");
    const { page } = sim.visit("ada", old, { token: "ada" });
    const [migrated, other] = [page.replicated.get("b"), page.replicated.get("c")];
    const seen = new Set<string>();
    migrated.subscribe(() => undefined);
    other.subscribe(({ status }) => void seen.add(status));
    await sim.sleep(12_000);
    expect(statuses[1]!()).not.toHaveProperty("reason");
    canary.kill();
    await sim.sleep(25_000);
    seen.clear();
    await expect(migrated.call.say("old")).rejects.toMatchObject({ code: "outdated" });
    expect(await other.call.say("old")).toBe(1);
    await sim.sleep(15_000);
    expect([...seen]).toEqual(["live"]);
    expect(statuses[1]!()).toMatchObject({
      state: "serving",
      reason: expect.stringMatching(/have version 2.*restore.*object ls/),
    });
    await sim.db.replicated.delete("b");
    await sim.sleep(6_000);
    expect(statuses[1]!()).not.toHaveProperty("reason");
    expect(await migrated.call.say("again")).toBe(1);
  }));

test("after a canary of a served class is withdrawn, a page keeps its other views", () =>
  scene({}, async ({ sim }) => {
    const declared = (version: number) => ({
      keyspaces: { halls: served(Board, { ...versioned(version), schemas, shards: 1 }) },
      ensure: true,
    });
    const objects = { halls: { expose: ["say"], allow: () => true, view: "view" } } as const;
    const start = (version: number) =>
      sim.spawn(
        `version ${version}`,
        async (db) => {
          await db.halls.serve({ onError() {} });
          return gateway(db, { authenticate: ({ token }) => ({ id: token }), objects, onError() {} });
        },
        declared(version),
      );
    const canary = start(2);
    await canary.ready();
    await sim.visit("bob", canary, { token: "bob" }).page.halls.get("b").call.say("new");
    await sim.sleep(1_000);
    canary.kill();
    const old = start(1);
    await sim.sleep(15_000);
    const { page } = sim.visit("ada", old, { token: "ada" });
    const [other, seen] = [page.halls.get("c"), new Set<string>()];
    page.halls.get("b").subscribe(() => undefined);
    other.subscribe(({ status }) => void seen.add(status));
    await sim.sleep(15_000);
    expect([other.status, seen.has("offline")]).toEqual(["live", false]);
  }));

test("calls wait, in order, for a gateway of the version that a replicated object has got", () =>
  scene({}, async ({ sim }) => {
    const objects = { replicated: { expose: ["say"], allow: () => true } } as const;
    const keyspacesOf = (version: number) => ({
      replicated: replicated(Board, { ...versioned(version), schemas }),
    });
    const start = (version: number, delay: number) =>
      sim.spawn(
        `version ${version}`,
        async (db) => {
          await sim.sleep(delay);
          return gateway(db, { authenticate: ({ token }) => ({ id: token }), objects, onError() {} });
        },
        { keyspaces: keyspacesOf(version) },
      );
    const { page } = sim.visit("ada", [start(1, 0), start(2, 25_000)], { token: "ada" });
    const [migrated, other] = [page.replicated.get("b").call, page.replicated.get("c").call];
    await migrated.say("before");
    await (await sim.connect({ keyspaces: keyspacesOf(2) })).replicated.upgrade();
    const waiting = Promise.all([migrated.say("first"), migrated.say("second")]);
    await sim.sleep(15_000);
    expect([await other.say("meanwhile"), page.pending]).toEqual([1, 2]);
    expect(await waiting).toEqual([2, 3]);
  }));

test("calls that wait for a join while no server is up time out without running, and their queue is bounded", () =>
  scene(
    {
      callTimeout: 1000,
      limits: { rate: 1000, openCalls: 10 },
      board: { presence: { join: "wipe", state: z.number() } },
    },
    async ({ sim, server, logIn }) => {
      const page = await logIn("ada");
      server.kill();
      page.send({ type: "open", id: 1, keyspace: "served", name: "b" });
      expect(await page.call("say", ["late"])).toMatchObject({ definite: true });
      for (let at = 0; at < 300; at++) page.send({ type: "announce", id: 1, state: at });
      expect(await page.call("say", ["full"])).toMatchObject({ code: "throttled" });
      sim.spawn("next", (db) => db.served.serve());
      await sim.until("the object opens", () => page.view !== undefined);
      expect(await page.call("say", ["first"])).toBe(1);
    },
  ));
