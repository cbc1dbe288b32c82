/** What a node does for consoles, without a browser. */
import { gunzipSync } from "node:zlib";
import type { InjectOptions } from "fastify";
import { describe, expect, onTestFinished, test } from "vitest";
import { memoryLog } from "../../resp/client.testkit.ts";
import { ADMIN, makeUser, quickPasswords } from "../../security/security.testkit.ts";
import { Security } from "../../security/security.ts";
import { AdministeredNode } from "../administered-node.testkit.ts";
import { buildApp } from "../http-server.ts";
import { type ConsoleSettings, DEFAULT_CONSOLE } from "../../options/console.ts";

const KEY = "/v1/keyspaces/default/keys/x";
const PASSWORD = "correct horse";

async function serve(settings: Partial<ConsoleSettings> = {}, withUsers = false) {
  const node = new AdministeredNode({ atOnce: true });
  const { log } = memoryLog();
  const { passwords } = quickPasswords();
  if (withUsers)
    node.userList = [
      await makeUser(passwords, "root", PASSWORD, ADMIN),
      await makeUser(passwords, "ada", PASSWORD, [{ keyspace: "default", role: "read" }]),
    ];
  const security = new Security({ node, log, passwords });
  const console = { ...DEFAULT_CONSOLE, ...settings };
  const options = { host: "127.0.0.1", port: 0, allowedHosts: [], corsOrigins: [], security, console };
  const routes: string[] = [];
  const app = buildApp(node, options, log, (method, url) => routes.push(`${method} ${url}`));
  await app.ready();
  onTestFinished(() => app.close());
  const ask = (token: string, route: string, body?: object, headers = {}) => {
    const [method, url] = route.split(" ");
    return app.inject({
      method,
      url,
      body,
      headers: { "kvorum-console": token, ...headers },
    } as InjectOptions);
  };
  const outcome = async (...request: Parameters<typeof ask>): Promise<string> => {
    const answer = await ask(...request);
    return answer.statusCode < 300 ? "ok" : answer.json<{ error: { code: string } }>().error.code;
  };
  const tokenOf = async (...request: Parameters<typeof ask>): Promise<string> =>
    (await ask(...request)).json<{ token: string }>().token;
  const logIn = (name: string) => tokenOf("none", "POST /v1/console/login", { name, password: PASSWORD });
  const allow = (token: string, allow = true) => tokenOf(token, "PUT /v1/console/writes", { allow });
  return { app, node, routes, ask, outcome, logIn, allow };
}

describe("a locked console", () => {
  test("is refused by every route that could write", async () => {
    const { routes, ask, outcome, node } = await serve();
    const bodies: Readonly<Record<string, object>> = {
      "POST /v1/commands": { command: "DEL x" },
      "POST /v1/transactions": {
        operations: [
          { op: "get", key: "x" },
          { op: "delete", key: "x" },
        ],
      },
    };
    const writing = routes.filter((route) => !/^(GET|HEAD) |\/v1\/console\//.test(route));
    expect(writing).toContain("POST /v1/keyspaces/:keyspace/batch");
    // Upstash's protocol has errors of another shape, and also writes by GET.
    const upstash = routes.filter((route) => route.includes(" /v1/redis"));
    expect(upstash).toContain("GET /v1/redis/*");
    for (const route of upstash) {
      const answer = await ask("none", route.replace("*", "del/x"), undefined, { authorization: "Bearer x" });
      expect([route, answer.statusCode, answer.body]).toEqual([
        route,
        403,
        expect.stringMatching(/read-only/),
      ]);
    }
    for (const route of writing.filter((each) => !upstash.includes(each)))
      expect([route, await outcome("none", route.replace(/:\w+/g, "default"), bodies[route] ?? {})]).toEqual([
        route,
        "console-read-only",
      ]);
    expect(node.requests).toEqual([]);
  });

  test("may write while it is unlocked, without affecting other consoles", async () => {
    const { outcome, allow } = await serve();
    const token = await allow("none");
    expect(await outcome(token, `PUT ${KEY}`, {})).toBe("ok");
    expect(await outcome("none", `DELETE ${KEY}`)).toBe("console-read-only");
    for (const each of [await allow(token, false), token]) {
      expect(await outcome(each, `DELETE ${KEY}`)).toBe("console-read-only");
      expect(await outcome(each, `GET ${KEY}`)).toBe("ok");
    }
  });

  test("stays locked in the mode read-only, while programs write", async () => {
    const { app, outcome } = await serve({ mode: "read-only" });
    expect(await outcome("none", "PUT /v1/console/writes", { allow: true })).toBe("console-read-only");
    expect((await app.inject({ method: "PUT", url: KEY, body: "1" })).statusCode).toBeLessThan(300);
  });

  test("cannot be unlocked by a page of another origin", async () => {
    const { outcome } = await serve();
    const headers = { origin: "https://app.example" };
    expect(await outcome("none", "PUT /v1/console/writes", { allow: true }, headers)).toBe(
      "forbidden-origin",
    );
  });
});

describe("with users", () => {
  test("an anonymous visitor sees the cluster's name and colour, and no browser login dialog", async () => {
    const { ask, outcome } = await serve({ name: "shop", color: "red" }, true);
    expect((await ask("none", "GET /v1/console")).json()).toMatchObject({
      name: "shop",
      color: "red",
      needsLogin: true,
      node: "",
      version: "",
      others: [],
    });
    const remembered = { authorization: `Basic ${btoa(`root:${PASSWORD}`)}` };
    const { statusCode, headers } = await ask("none", "GET /v1/status", undefined, remembered);
    expect([statusCode, headers["www-authenticate"]]).toEqual([401, undefined]);
    expect(await outcome("none", "PUT /v1/console/writes", { allow: true })).toBe("unauthenticated");
    expect(await outcome("none", "POST /v1/console/login", { name: "root", password: "no" })).toBe(
      "unauthenticated",
    );
    expect(await outcome("none", "POST /v1/console/login", { name: 1 })).toBe("bad-request");
  });

  test("unlocking adds no role, and logging out ends all tokens of the session", async () => {
    const { outcome, logIn, allow } = await serve({}, true);
    expect(await outcome(await allow(await logIn("ada")), `PUT ${KEY}`, {})).toBe("forbidden");
    const locked = await logIn("root");
    expect(await outcome(locked, "GET /v1/users")).toBe("ok");
    const unlocked = await allow(locked);
    expect(await outcome(unlocked, `PUT ${KEY}`, {})).toBe("ok");
    await outcome(unlocked, "POST /v1/console/logout");
    for (const token of [locked, unlocked])
      expect(await outcome(token, `GET ${KEY}`)).toBe("unauthenticated");
  });
});

describe("the files", () => {
  const browser = { accept: "text/html,*/*;q=0.8" };

  test("need no login, are compressed for those who want it, and are cached by their hash", async () => {
    const { app } = await serve({}, true);
    const page = await app.inject({ url: "/", headers: browser });
    expect(page.headers["content-security-policy"]).toMatch(/^default-src 'none'(?!.*unsafe)/);
    expect(page.headers["cache-control"]).toBe("no-cache");
    const url = /"\.(\/assets\/[^"]+\.css)"/.exec(page.body)![1]!;
    const packed = await app.inject({ url, headers: { "accept-encoding": "gzip, br" } });
    expect(packed.headers["cache-control"]).toContain("immutable");
    expect(gunzipSync(packed.rawPayload).toString()).toBe((await app.inject(url)).body);
    expect((await app.inject("/playground")).body.slice(0, 1000)).toContain("Kvorum playground");
    for (const name of ["gone.js", "..%2Findex.html", `..%2Fassets%2F${url.split("/").at(-1)}`])
      expect((await app.inject(`/assets/${name}`)).statusCode).toBe(404);
  });

  test.each([
    ["a program", "on", "/", { accept: "*/*" }],
    ["a browser that asks for it", "on", "/?plain", browser],
    ["a browser, when the console is off", "off", "/", browser],
  ] as const)("the plain status page is for %s", async (_who, mode, url, headers) => {
    const { app } = await serve({ mode });
    expect((await app.inject({ url, headers })).body).toContain("<h2>Nodes</h2>");
  });
});
