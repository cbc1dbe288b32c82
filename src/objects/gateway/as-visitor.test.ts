import { expect, test } from "vitest";
import { ERRORS } from "../../core/errors.ts";
import { KINDS, progress, scene } from "./scene.testkit.ts";

test.each(KINDS)("%s: a visitor's calls with one key run once, at any gateway and after a crash", (kind) =>
  scene({ board: { callsPerMinute: { say: 2 } } }, async ({ app, start, server }) => {
    const other = (await start()).app;
    const say = async (at: typeof app, id: string, idempotencyKey: string | null, text = "x") =>
      at.as({ id })[kind].get("b", { idempotencyKey }).call.say(text);
    expect(await Promise.all([say(app, "ada", "k"), say(other, "ada", "k")])).toEqual([1, 1]);
    server.kill();
    server.restore();
    expect([await say(app, "bob", "k"), await say(app, "ada", "l"), await say(app, "ada", "k")]).toEqual([
      2, 3, 1,
    ]);
    await expect(say(app, "ada", "k", "y")).rejects.toMatchObject({
      code: "idempotency-mismatch",
      status: 422,
    });
    // A refusal is kept too, or one key would give any number of tries.
    const { call } = app.as({ id: "ada" })[kind].get("b", { idempotencyKey: "m" });
    await expect(call.fail("public")).rejects.toMatchObject({ code: "turn" });
    await expect(call.keep(1)).rejects.toMatchObject({ code: "idempotency-mismatch" });
    expect([await say(app, "eve", null), await say(app, "eve", null)]).toEqual([4, 5]);
    await expect(say(app, "eve", 7 as never)).rejects.toThrow("idempotencyKey is a string");
  }),
);

test("a stream with a key does not run again", () =>
  scene({}, async ({ app }) => {
    const items: number[] = [];
    async function count(): Promise<void> {
      for await (const item of app.as({ id: "ada" }).tellers.get("t", { idempotencyKey: "k" }).call.count(2))
        items.push(item);
    }
    await count();
    progress.produced = 0;
    await count();
    expect(items).toEqual([1, 2, 1, 2]);
    expect(progress.produced).toBe(0);
  }));

test("errors have the HTTP status that a node gives to their code", () =>
  scene({ board: { callsPerMinute: { fail: 2 } } }, async ({ app }) => {
    const { served } = app.as({ id: "ada" });
    const { call } = served.get("b");
    await expect(call.fail("public")).rejects.toMatchObject({ code: "turn", status: 422 });
    for (const [code, act] of [
      ["forbidden", () => served.get("private").read()],
      ["bad-request", () => served.get("").call.say("x")],
      ["invalid-value", () => call.say(1 as never)],
      ["too-large", () => call.say("x".repeat(300_000))],
      ["internal", () => call.fail("thrown")],
      ["throttled", () => call.fail("public")],
    ] as const)
      await expect(act()).rejects.toMatchObject({ status: ERRORS[code].status });
  }));

test("only the object refuses a call with a key for certain, since it may have run before", () =>
  scene({ board: { callsPerMinute: { fail: 1 } } }, async ({ app }) => {
    const fail = async (idempotencyKey: string | null) =>
      app.as({ id: "ada" }).served.get("b", { idempotencyKey }).call.fail("public");
    await expect(fail("k")).rejects.toMatchObject({ code: "turn", definite: true });
    await expect(fail("l")).rejects.toMatchObject({ code: "throttled", definite: false });
    await expect(fail(null)).rejects.toMatchObject({ code: "throttled", definite: true });
  }));
