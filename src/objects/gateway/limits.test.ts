import { expect, test } from "vitest";
import { KINDS, scene } from "./scene.testkit.ts";

const THROTTLED = { code: "throttled", definite: true };

test("the rate limit covers all connections of a visitor, does not affect other visitors, and refills", () =>
  scene({ limits: { rate: 1 } }, async ({ sim, logIn }) => {
    const first = await logIn("eve");
    const calls = Array.from({ length: 6 }, () => first.request("say", ["x"]));
    expect(await first.ask(...calls)).toMatchObject([1, 2, 3, 4, 5, THROTTLED]);
    first.listener.onClose();
    const second = await logIn("eve");
    expect(await second.ask(calls[5]!)).toMatchObject([THROTTLED]);
    expect(await (await logIn("ada")).call("say", ["x"])).toBe(6);
    await sim.sleep(1_000);
    expect(await second.ask(calls[5]!)).toEqual([7]);
    for (let frame = 0; frame <= 10_000; frame++) second.send();
    expect(second.bye).toMatchObject({ error: THROTTLED, retry: true });
  }));

test("nesting, open calls, bytes a second and the size of a frame are limited", () =>
  scene(
    { limits: { depth: 2, openCalls: 2, frameBytes: 5_000, bytesPerSecond: 1_000 } },
    async ({ logIn }) => {
      const page = await logIn("eve");
      expect(await page.call("keep", [[[1]]])).toEqual([[1]]);
      expect(await page.call("keep", [[{ $: ["set", [1]] }]])).toMatchObject({ code: "too-large" });
      expect(await page.call("keep", [{ $: ["instance", 1, 2] }])).toMatchObject({ code: "invalid-value" });
      expect(await page.ask(...[1, 2, 3].map((n) => page.request("keep", [n])))).toMatchObject([
        1,
        2,
        THROTTLED,
      ]);
      expect(await page.call("say", ["x".repeat(3_000)])).toBe(1);
      expect(await page.call("say", ["x".repeat(3_000)])).toMatchObject(THROTTLED);
      page.send(page.request("say", ["é".repeat(3_000)]));
      expect(page.bye?.error.code).toBe("too-large");
    },
  ));

test("a visitor's connections and a page's open objects are limited, and closing frees them", () =>
  scene({ limits: { connections: 2, openObjects: 1, totalConnections: 3 } }, async ({ logIn }) => {
    const [first, second] = [await logIn("eve"), await logIn("eve")];
    expect((await logIn("eve")).bye?.error.code).toBe("throttled");
    expect([await first.open("a"), await second.open("b")]).toEqual([undefined, undefined]);
    expect(await second.open("c", 3)).toBe("throttled");
    await logIn("ada");
    expect((await logIn("bob")).bye?.error.code).toBe("overloaded");
    first.listener.onClose();
    second.send({ type: "close", id: 1 });
    expect(await second.open("c", 2)).toBeUndefined();
    expect((await logIn("eve")).bye).toBeUndefined();
  }));

test.each(KINDS)(
  "%s: the number of objects that a visitor creates is limited, and viewing an object does not create it",
  (kind) =>
    scene({ limits: { createdObjects: 1 } }, async ({ logIn, start }) => {
      await (await (await start()).logIn("ada", kind)).call("say", ["x"], { name: "ada's" });
      const page = await logIn("eve", kind);
      await page.open("second");
      const say = (name: string) => page.call("say", ["x"], { name });
      expect([await say("first"), await say("second"), await say("first"), await say("ada's")]).toMatchObject(
        [1, THROTTLED, 2, 2],
      );
    }),
);

test("refused calls and joins create no served object, and open no way around the limit", () =>
  scene(
    { limits: { createdObjects: 1 }, board: { presence: { join: "refuse" } } },
    async ({ sim, logIn }) => {
      const page = await logIn("eve");
      expect(await page.open("joined")).toBe("turn");
      for (const name of ["a", "b", "c"])
        expect(await page.call("fail", ["public"], { name })).toMatchObject({ code: "turn" });
      expect(await page.ask(page.request("fail", ["public"]), page.request("say", ["x"]))).toMatchObject([
        {},
        1,
      ]);
      expect(await page.call("say", ["x"], { name: "a" })).toMatchObject(THROTTLED);
      await sim.sleep(61_000);
      expect(await page.call("say", ["x"], { name: "c" })).toMatchObject(THROTTLED);
    },
  ));

test.each(KINDS)("%s: callsPerMinute refuses one method of one visitor, in all pages and objects", (kind) =>
  scene({ board: { callsPerMinute: { say: 2 } } }, async ({ sim, logIn, app }) => {
    const page = await logIn("eve", kind);
    expect(await page.call("say", [1])).toMatchObject({ code: "invalid-value" });
    const first = page.request("say", ["x"]);
    expect(await page.ask(first)).toEqual([1]);
    await sim.sleep(30_000);
    const other = app.as({ id: "eve" })[kind].get("other").call as { say(text: string): Promise<number> };
    expect(await other.say("x")).toBe(1);
    await expect(other.say("x")).rejects.toMatchObject(THROTTLED);
    expect(await page.call("say", ["x"])).toMatchObject(THROTTLED);
    expect(await page.ask({ ...first, repeated: true })).toEqual([1]);
    expect(await page.ask({ ...first, name: "third" })).toMatchObject([THROTTLED]);
    expect(await page.call("keep", [1])).toBe(1);
    expect(await (await logIn("ada", kind)).call("say", ["x"])).toBe(2);
    await sim.sleep(30_000);
    expect([await page.call("say", ["x"]), await page.call("say", ["x"])]).toMatchObject([3, THROTTLED]);
  }),
);

test.each([{ wipe: 5 }, { say: 0 }])("callsPerMinute: %o is refused", (callsPerMinute) =>
  expect(scene({ board: { callsPerMinute } }, async () => undefined)).rejects.toThrow(
    "served.callsPerMinute",
  ),
);

test("a low rate does not slow the opening of views", () =>
  scene({ limits: { rate: 2 } }, async ({ sim, process }) => {
    const { page } = sim.visit("eve", process, { token: () => "eve" });
    const startedAt = Date.now();
    await Promise.all(Array.from({ length: 40 }, (_, n) => page.served.get(`b${n}`).read()));
    expect(Date.now() - startedAt).toBeLessThan(2_000);
  }));

test.each(["does not confirm", "confirms what it has not read"])(
  "a page that %s skips to the newest view",
  (how) =>
    scene(
      { board: { view: ({ lines }) => String(lines.length % 10).repeat(100_000) } },
      async ({ sim, logIn }) => {
        const [slow, quick] = [await logIn("slow"), await logIn("quick")];
        await Promise.all([slow.open(), quick.open()]);
        if (how === "does not confirm") slow.answersPings = false;
        else slow.bufferedAmount = 2 ** 20;
        for (let line = 0; line < 9; line++) await quick.call("say", ["x"]);
        expect(quick.all("view")).toHaveLength(10);
        const received = slow.all("view").length;
        expect(received).toBeLessThan(5);
        slow.bufferedAmount = 0;
        slow.send({ type: "pong", mark: slow.all("ping").at(-1)!.mark });
        await sim.until("the slow page catches up", () => slow.view === quick.view);
        expect(slow.all("view")).toHaveLength(received + 1);
      },
    ),
);
