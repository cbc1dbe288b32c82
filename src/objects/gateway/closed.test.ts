/** A gateway against a page that sends malformed and forbidden messages. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { z } from "zod";
import { tries } from "../../../test/extent.ts";
import { gateway } from "../../entries/gateway.ts";
import { HELLO, KINDS, RawPage, scene } from "./scene.testkit.ts";

const refused = (code: string) => ({ code, definite: true });

test("only declared keyspaces, methods and allowed names are reached, and all refusals look alike", () =>
  scene({}, async ({ sim, logIn, errors }) => {
    const page = await logIn("eve");
    const answers = await page.ask(
      ...["wipe", "view", "constructor", "__proto__", "toString", "lines", ""].map((name) =>
        page.request(name),
      ),
      ...["default", "__proto__", "close"].map((keyspace) => page.request("say", ["x"], { keyspace })),
      page.request("say", ["x"], { name: "private" }),
    );
    expect(answers[0]).toMatchObject(refused("forbidden"));
    for (const answer of answers) expect(answer).toEqual(answers[0]);
    expect(await page.open("private")).toBe("forbidden");
    for (const name of ["", "}", "a\0b", "\ud800", "x".repeat(513)])
      expect(await page.call("say", ["x"], { name })).toMatchObject(refused("bad-request"));
    expect(await sim.db.served.get("b").call.say("first")).toBe(1);
    expect(errors).toEqual([]);
  }));

test("allow gets the method's name, and admits a request only if it returns exactly true", () => {
  const allow = async (_visitor: unknown, _name: string, method?: string) =>
    method === "say" ? Promise.reject(new Error("hunter2")) : ((method ?? true) as boolean);
  return scene({ board: { allow } }, async ({ logIn }) => {
    const page = await logIn("eve");
    expect(await page.open()).toBeUndefined();
    expect(await page.call("keep", [1])).toMatchObject(refused("forbidden"));
    expect(await page.call("say", ["x"])).toMatchObject(refused("internal"));
    expect(page.frames.join()).not.toContain("hunter2");
  });
});

test.each(KINDS)(
  "%s: a page that uses another visitor's session secret gets neither their identity, nor their results or view",
  (kind) =>
    scene({}, async ({ sim, logIn }) => {
      const [ada, eve] = [await logIn("ada", kind), await logIn("eve", kind)];
      await eve.open();
      const call = ada.request("keep", ["hunter2"]);
      await ada.ask(call);
      await sim.sleep(200);
      expect(eve.all("view")).toHaveLength(1);
      expect(await eve.call("say", ["hi"], { caller: { id: "ada" }, visitor: "ada", repeated: true })).toBe(
        1,
      );
      await eve.call("keep", [0], { sequence: 99, acknowledged: 99 });
      expect(eve.view).toEqual({ lines: ["eve: hi"], mine: 0 });
      expect(eve.frames.join()).not.toContain("hunter2");
      expect(eve.all("welcome")[0]!.key).not.toBe(ada.all("welcome")[0]!.key);
      expect(await ada.ask(call)).toEqual(["hunter2"]);
    }),
);

test.each(KINDS)(
  "%s: a page sees only public errors and those of its own arguments; other errors go to onError",
  (kind) =>
    scene({}, async ({ logIn, errors }) => {
      const page = await logIn("eve", kind);
      expect(await page.call("fail", ["public"])).toEqual({
        ...refused("turn"),
        message: "Not your turn.",
        public: true,
      });
      expect(await page.call("say", [7])).toMatchObject({ code: "invalid-value", issues: [{ path: [0] }] });
      for (const how of ["thrown", "stored"])
        expect(await page.call("fail", [how])).toMatchObject(refused("internal"));
      expect(page.frames.join()).not.toContain("hunter2");
      expect(errors.map(({ message }) => /fail\(\) of "b".*hunter2/.test(message))).toEqual([true, true]);
    }),
);

test("a view that throws closes the object for that visitor alone, and hides why", () => {
  const view = (_board: unknown, { id }: { id: string }): unknown =>
    id === "eve" ? JSON.parse("hunter2") : id;
  return scene({ board: { view } }, async ({ logIn, errors }) => {
    const [eve, ada] = [await logIn("eve"), await logIn("ada")];
    expect(await Promise.all([eve.open(), ada.open()])).toEqual(["internal", undefined]);
    expect(eve.frames.join()).not.toContain("hunter2");
    expect(errors).toHaveLength(1);
  });
});

test("a malformed frame ends its connection, and leaves nothing open", () =>
  scene({}, async ({ sim, app, logIn, errors }) => {
    const again = JSON.stringify([{ ...HELLO, token: "ada" }]);
    const frames = [
      "",
      "{",
      "null",
      "{}",
      "[null]",
      "[[]]",
      '[{"type":"call"}]',
      '[{"type":"close","id":1e99}]',
      again,
    ];
    for (const frame of [...frames, "[".repeat(50_000) + "]".repeat(50_000)]) {
      const page = await logIn("eve");
      await page.open();
      page.listener.onFrame(frame);
      expect(page.bye).toMatchObject({ error: { code: "bad-request" }, retry: false });
    }
    const [hasty, mute] = [new RawPage(sim, app), new RawPage(sim, app)];
    hasty.send(hasty.request("say", ["x"]));
    expect(hasty.bye?.error.code).toBe("unauthenticated");
    await sim.until("the page without hello is dropped", () => mute.isClosed);
    expect(app.status).toEqual({ state: "serving", connections: 0, objects: 0 });
    expect(errors).toEqual([]);
  }));

test("a page whose hello names no revision is told to reload, and its calls do not run", () =>
  scene({}, async ({ sim, app, logIn }) => {
    const [ada, old] = [await logIn("ada"), new RawPage(sim, app)];
    old.send({ ...HELLO, revision: undefined, token: "bob" }, ada.request("say", ["x"]));
    expect(old.messages).toMatchObject([
      { type: "bye", error: { code: "outdated", message: expect.stringContaining("reload") }, retry: false },
    ]);
    await sim.sleep(500);
    expect(await ada.call("say", ["y"])).toBe(1);
  }));

test("messages with any value in any field cause no error of the gateway", () =>
  scene({ board: { presence: { state: z.any(), events: z.any() } } }, async ({ sim, app, logIn, errors }) => {
    const kinds = fc.constantFrom("old", "bytes", "bigint", "map", "object", "date", "constructor");
    const tagged = fc.tuple(kinds, fc.jsonValue(), fc.jsonValue()).map(($) => ({ $ }));
    const odd = fc.oneof(fc.jsonValue(), tagged, fc.tuple(tagged), fc.maxSafeNat(), fc.constant("__proto__"));
    const types = fc.constantFrom(
      "call",
      "call",
      "open",
      "close",
      "more",
      "cancel",
      "announce",
      "emit",
      "pong",
    );
    let page = await logIn("eve");
    for (const [type, pick, value] of await fc.sample(fc.tuple(types, fc.nat(), odd), tries(150, 3_000))) {
      if (page.isClosed) await (page = await logIn("eve")).open();
      const message = {
        ...page.request("keep", [value as never]),
        type,
        id: 1,
        count: 1,
        mark: 1,
        state: value,
        data: value,
      };
      const fields = Object.keys(message);
      page.send({ ...message, [fields[pick % fields.length]!]: value });
      await sim.sleep(10);
    }
    page.listener.onClose();
    const ofForgedNumbers = ["unknown", "aborted", "idempotency-mismatch"];
    expect(errors.filter(({ cause }) => !ofForgedNumbers.includes((cause as { code: string }).code))).toEqual(
      [],
    );
    expect(await (await logIn("ada")).call("say", ["still here"])).toBe(1);
    expect(app.status).toMatchObject({ connections: 1, objects: 0 });
  }));

test("arguments that refer to a class, a prototype or a part of the view are refused, as are stamps from the future", () =>
  scene({}, async ({ logIn }) => {
    const page = await logIn("eve");
    for (const text of ['{"$map":{"class":"Board","fields":{}}}', '{"__proto__":{"isAdmin":true}}'])
      expect(JSON.stringify(await page.call("keep", [JSON.parse(text) as never]))).toBe(text);
    for (const $ of [["old", 0], ["bytes", "Function", ""], "map", null])
      expect(await page.call("keep", [{ $ }])).toMatchObject(refused("invalid-value"));
    expect(await page.call("say", ["x"], { stamp: 2 ** 50 })).toMatchObject(refused("bad-request"));
  }));

test("presence passes on only what is declared, fits its schema and is small", () =>
  scene({ board: { presence: { events: z.string() } } }, async ({ sim, logIn }) => {
    const [eve, ada] = [await logIn("eve"), await logIn("ada")];
    await Promise.all([eve.open(), ada.open()]);
    eve.send({ type: "announce", id: 1, state: 1 });
    for (const data of [1, "x".repeat(5_000), "hello"]) eve.send({ type: "emit", id: 1, data, from: "ada" });
    await sim.sleep(200);
    expect(eve.all("dropped").map(({ error }) => error.code)).toEqual([
      "forbidden",
      "invalid-value",
      "too-large",
    ]);
    expect([...ada.all("event"), ...eve.all("event")]).toMatchObject([
      { from: eve.all("welcome")[0]!.key, data: "hello" },
    ]);
  }));

test("only the gateway's own origin and the listed ones may connect", () =>
  scene({ origins: ["https://app.example"] }, async ({ logIn }) => {
    const codeFor = async (origin: string) =>
      (await logIn("ada", "served", { origin, host: "api.example", "x-forwarded-proto": "https" })).bye?.error
        .code;
    for (const origin of ["https://app.example", "https://api.example"])
      expect(await codeFor(origin)).toBeUndefined();
    for (const origin of [
      "null",
      "",
      "https://",
      "http://api.example",
      "https://api.example:1",
      "https://app.example.test",
    ])
      expect(await codeFor(origin)).toBe("forbidden");
  }));

test("options that are insecure or cannot work are refused at the start", () =>
  scene({}, async ({ sim }) => {
    const allow = (): boolean => true;
    const cases: [object, string][] = [
      [{ authenticate: undefined }, "needs authenticate"],
      [{ origins: ["*"] }, "origins is a list"],
      [{ limits: { rat: 1 } }, 'no option "rat"'],
      [{ limits: { rate: NaN } }, "limits.rate"],
      [{ objects: { missing: { allow } } }, "not a keyspace"],
      [{ objects: { served: { expose: ["say"] } } }, "needs allow"],
      [{ objects: { served: { allow, expose: ["sai"] } } }, 'no method "sai"'],
      [{ objects: { served: { allow, expose: ["view"], view: "view" } } }, "see as anybody"],
      [{ objects: { served: { allow, presence: { events: true } } } }, "Standard Schemas"],
    ];
    for (const [options, problem] of cases)
      expect(() =>
        gateway(sim.db, { authenticate: () => null, objects: { served: { allow } }, ...options }),
      ).toThrow(problem);
  }));
