import { expect, test, vi } from "vitest";
import type { LoginRequest, Visitor } from "../../entries/gateway.ts";
import { Revocations } from "./revocations.ts";
import { scene } from "./scene.testkit.ts";

/** In the shape of a JWT. */
function tokenOf(id: string, seconds: number): string {
  const iat = Math.floor(Date.now() / 1000);
  return `${id}.${btoa(JSON.stringify({ iat, exp: iat + seconds }))}.signature`;
}

const ended = (message: string, retry: boolean) => ({
  error: { code: "unauthenticated", message: expect.stringContaining(message) as string },
  retry,
});

test("authenticate gets cookies and headers, and a login fails if it returns nothing, throws, or has no id or a toJSON", () => {
  const authenticate = ({ token, cookies, headers }: LoginRequest) => {
    if (token === "throws") throw new Error("hunter2");
    if (token === "hides")
      return Object.assign(Object.create({ toJSON: () => ({}) }) as object, { id: "ada" });
    return token === "nobody" ? null : { id: cookies[headers.get("x-cookie") ?? ""]! };
  };
  return scene({ authenticate }, async ({ logIn, errors }) => {
    const ada = await logIn("", "served", { cookie: 'a=%; user="ada%20l"; user=eve', "x-cookie": "user" });
    expect(ada.all("welcome")).toMatchObject([{ visitor: "ada l" }]);
    expect((await logIn("nobody")).messages).toMatchObject([ended("refused", false)]);
    for (const token of ["throws", "no id", "hides"])
      expect((await logIn(token)).messages).toMatchObject([ended("refused", true)]);
    expect(errors).toHaveLength(3);
  });
});

test("a token is renewed on the open connection, which ends if the token expires or the new one is another visitor's", () =>
  scene({}, async ({ sim, logIn }) => {
    const old = tokenOf("ada", 3);
    const [renewing, stale, mute, swapping] = [
      await logIn(old),
      await logIn(old),
      await logIn(old),
      await logIn(old),
    ];
    renewing.token = () => tokenOf("ada", 3);
    stale.token = () => old;
    swapping.token = () => tokenOf("eve", 60);
    await sim.sleep(3_000);
    for (const page of [stale, mute, await logIn(old)])
      expect(page.bye).toMatchObject(ended("expired", true));
    expect(swapping.bye).toMatchObject(ended("Another visitor", true));
    mute.send(mute.request("say", ["too late"], { sequence: 9 }));
    await sim.sleep(4_000);
    expect(await renewing.call("say", ["x"])).toBe(1);
  }));

test("a renewal brings the visitor's new fields into the view, and closes what is no longer allowed", () => {
  let role = "admin";
  const board = { allow: () => role !== "banned", view: (_board: unknown, visitor: object) => visitor };
  return scene(
    { renewEvery: 1_000, authenticate: () => ({ id: "ada", role }), board },
    async ({ sim, logIn }) => {
      const page = Object.assign(await logIn(""), { token: () => "" });
      await page.open();
      role = "guest";
      await sim.sleep(1_000);
      expect(page.view).toEqual({ id: "ada", role: "guest" });
      role = "banned";
      await sim.sleep(1_000);
      expect(page.all("closed")).toMatchObject([{ error: { code: "forbidden" }, retry: false }]);
    },
  );
});

test("revoke reaches every gateway, also one that was cut off or starts later, and does not affect later logins", () =>
  scene({}, async ({ sim, app, logIn, start }) => {
    const [other, cut] = [await start(), await start()];
    const token = tokenOf("eve", 3_600);
    const pages = [
      await logIn(token),
      await other.logIn(token),
      await other.logIn("eve"),
      await cut.logIn(token),
    ];
    const ada = await other.logIn("ada");
    cut.process.cutOff();
    await app.revoke("eve");
    const fresh = await other.logIn(tokenOf("eve", 3_600));
    cut.process.restore();
    pages.push(await other.logIn(token), await (await start()).logIn(token));
    await sim.sleep(3_000);
    for (const page of pages) expect(page.bye).toMatchObject(ended("revoked", false));
    expect([ada.isClosed, fresh.isClosed]).toEqual([false, false]);
  }));

test("for 30 days after revoke, a login of unknown age is refused, also in app.as, and each gateway says once what to return", () => {
  let issuedAt: number | undefined;
  const authenticate = ({ token }: LoginRequest) => ({ id: token, issuedAt });
  return scene({ authenticate }, async ({ app, logIn, start, errors }) => {
    await logIn("ada");
    await app.revoke("eve");
    expect(errors).toMatchObject([{ message: expect.stringContaining("Return issuedAt") as string }]);
    for (const page of [await logIn("eve"), await (await start()).logIn("eve")])
      expect(page.messages).toMatchObject([ended("revoked", false)]);
    const read = (visitor: Visitor) =>
      app
        .as(visitor as never)
        .served.get("b")
        .read();
    await expect(read({ id: "eve" })).rejects.toMatchObject({ code: "unauthenticated" });
    issuedAt = Date.now();
    expect((await logIn("eve")).all("welcome")).toHaveLength(1);
    expect(await read({ id: "eve", issuedAt })).toMatchObject({ lines: [] });
    expect(errors).toHaveLength(2);
  });
});

test("a revocation ends after 30 days, also if no later one follows", async () => {
  const revocations = new Revocations([], vi.fn(), vi.fn());
  await revocations.add("eve", 1_000);
  const afterDays = (days: number) => revocations.isRevoked("eve", undefined, days * 24 * 3_600_000);
  expect([afterDays(29), afterDays(31)]).toEqual([true, false]);
});

test("a login that is revoked while authenticate runs is refused", () => {
  const authenticate = () =>
    new Promise<{ id: string }>((resolve) => setTimeout(() => resolve({ id: "eve" }), 500));
  return scene({ authenticate }, async ({ sim, app, logIn }) => {
    const page = logIn("eve");
    await sim.sleep(300);
    await app.revoke("eve");
    expect((await page).messages).toMatchObject([ended("revoked", false)]);
  });
});
