/** A gateway on real servers, with real sockets. */
import { spawn } from "node:child_process";
import dns from "node:dns";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { Agent, createServer, type IncomingMessage, request, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { networkInterfaces, tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import express from "express";
import Fastify from "fastify";
import { Hono } from "hono";
import { afterAll, expect, expectTypeOf, onTestFinished, test, vi } from "vitest";
import { WebSocket, WebSocketServer } from "ws";
import { served } from "../../../src/entries/client.ts";
import { createTestEnvironment } from "../../../src/entries/embedded/test-environment.ts";
import { gateway } from "../../../src/entries/gateway.ts";
import { connectPage, type PageOptions } from "../../../src/entries/page.ts";
import { anyArguments } from "../../../src/sim/workloads/objects/any-arguments.ts";
import { lacks, missing, pathOf } from "../../requirements.ts";

class Tally {
  total = 0;

  add(amount: number): number {
    return (this.total += amount);
  }
  reset(): void {
    this.total = 0;
  }
  async *large(count: number): AsyncGenerator<string> {
    for (let item = 0; item < count; item++) yield await Promise.resolve("x".repeat(100_000));
  }
}

const environment = await createTestEnvironment();
afterAll(() => environment.close());
const db = await environment.connect({
  keyspaces: { tallies: served(Tally, { shards: 1, schemas: anyArguments("add", "large") }) },
});
await db.tallies.serve();

const FRIEND = "https://app.example";
let names = 0;

function start() {
  const app = gateway(db, {
    authenticate: ({ token }) => ({ id: token, letters: token.length }),
    objects: {
      tallies: {
        expose: ["add", "large"],
        allow: (visitor) => visitor.letters > 0,
        view: ({ total }, { letters }) => ({ total, letters }),
      },
    },
    origins: [FRIEND],
    onError: () => undefined,
  });
  vi.stubGlobal("WebSocket", WebSocket);
  onTestFinished(() => (vi.unstubAllGlobals(), app.close()));
  return app;
}

async function urlOf(server: Server): Promise<string> {
  if (!server.listening) await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function expectToServe(
  app: ReturnType<typeof start>,
  url: string,
  options: PageOptions = {},
): Promise<void> {
  const page = connectPage<typeof app>(`${url}/kvorum`, { token: "ada", ...options });
  const tally = page.tallies.get(`t${++names}`);
  expectTypeOf(tally.view).toEqualTypeOf<{ readonly total: number; readonly letters: number } | undefined>();
  expectTypeOf<keyof typeof tally.call>().toEqualTypeOf<"add" | "large">();
  tally.subscribe(() => undefined);
  expect(await Promise.all([tally.call.add(1), tally.call.add(2)])).toEqual([1, 3]);
  await expect.poll(() => tally.view).toEqual({ total: 3, letters: 3 });
  let length = 0;
  for await (const item of tally.call.large(5)) length += item.length;
  expect(length).toBe(500_000);
  page.close();
  await expect.poll(() => app.status).toMatchObject({ connections: 0, objects: 0 });
}

const SERVERS: Record<string, () => Server | Promise<Server>> = {
  "node:http": () => createServer((_request, response) => response.end("own")),
  Express: () =>
    createServer(
      express()
        .use(express.json())
        .get("/", (_request, response) => void response.send("own")),
    ),
  async Fastify() {
    const fastify = Fastify().get("/", () => "own");
    await fastify.listen({ port: 0, host: "127.0.0.1" });
    return fastify.server;
  },
};

test.each(Object.keys(SERVERS))(
  "on %s, pages are served by both transports beside the server's routes",
  async (name) => {
    const server = await SERVERS[name]!();
    const app = start().attach(server);
    const url = await urlOf(server);
    for (const transport of ["websocket", "http"] as const) await expectToServe(app, url, { transport });
    expect(await (await fetch(url)).text()).toBe("own");
  },
);

test("a leaving gateway keeps no connection alive, on which a page would come back to it", async () => {
  const server = createServer({ keepAliveTimeout: 600_000 });
  const app = start().attach(server);
  const url = `${await urlOf(server)}/kvorum`;
  const agent = new Agent({ keepAlive: true });
  onTestFinished(() => agent.destroy());
  const isReused = async (): Promise<boolean> => {
    const sent = request(url, { method: "OPTIONS", agent, headers: { origin: FRIEND } }).end();
    const [response] = (await once(sent, "response")) as [IncomingMessage];
    expect([response.statusCode, await text(response)]).toEqual([204, ""]);
    return sent.reusedSocket;
  };
  expect(await isReused()).toBe(false);
  await app.drain({ close: false });
  expect(await isReused()).toBe(true);
  await expect
    .poll(() => new Promise((resolve) => server.getConnections((_error, count) => resolve(count))))
    .toBe(0);
});

test("in Hono, the fetch handler serves calls, streams and views", async () => {
  const app = start();
  const hono = new Hono().all("/kvorum", (c) => app.fetch(c.req.raw));
  vi.stubGlobal("fetch", async (url: string, init: RequestInit) => hono.fetch(new Request(url, init)));
  await expectToServe(app, "http://127.0.0.1", { transport: "http" });
});

test("other upgrades go to their own listener, and a new gateway replaces one that closes", async () => {
  const server = createServer((_request, response) => response.writeHead(404).end());
  const old = start().attach(server);
  const url = await urlOf(server);
  await expect(once(new WebSocket(`${url}/other`), "open")).rejects.toThrow("404");
  // It refuses every path but its own.
  new WebSocketServer({ server, path: "/other" }).on("connection", (socket) => socket.close(4000));
  const app = start().attach(server);
  await old.close();
  await expectToServe(app, url);
  expect((await once(new WebSocket(`${url}/other`), "close"))[0]).toBe(4000);
  await app.close();
  expect(server.listenerCount("upgrade")).toBe(1);
});

test("requests that offer HTTP/2 reach their routes, with their headers and bodies, on one connection", async () => {
  let connections = 0;
  const server = createServer((incoming, response) => {
    void text(incoming).then((body) => response.end(`${incoming.headers.upgrade} ${body.length}`));
  }).on("connection", () => connections++);
  start().attach(server);
  const url = await urlOf(server);
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  onTestFinished(() => agent.destroy());
  const ask = async (method: string, path: string, body = ""): Promise<string> => {
    const headers = { connection: "Upgrade, HTTP2-Settings", upgrade: "h2c", "http2-settings": "AAMAAABk" };
    const [response] = await once(request(url + path, { method, headers, agent }).end(body), "response");
    return text(response as IncomingMessage);
  };
  for (let round = 0; round < 12; round++) expect(await ask("GET", "/")).toBe("h2c 0");
  expect([await ask("POST", "/", "x".repeat(300_000)), connections]).toEqual(["h2c 300000", 1]);
  expect(await ask("GET", "/kvorum")).toContain("Use connectPage");
});

test("an upgrade listener that refuses only if it is the only one, as Hono's does, still refuses beside a gateway", async () => {
  const server = createServer().on("upgrade", (_request, socket) => {
    setImmediate(() => server.listenerCount("upgrade") === 1 && socket.end("HTTP/1.1 410 Gone\r\n\r\n"));
  });
  const app = start().attach(server);
  const url = await urlOf(server);
  await expect(once(new WebSocket(`${url}/other`), "open")).rejects.toThrow("410");
  await expectToServe(app, url);
});

const hasIpv6 = Object.values(networkInterfaces())
  .flat()
  .some((each) => each?.address === "::1");

test.skipIf(missing("IPv6 on loopback", !hasIpv6)).each(["before", "after"])(
  "on Fastify, pages are served at each address of localhost, if attach comes %s listen",
  async (order) => {
    const addresses = [
      { address: "127.0.0.1", family: 4 },
      { address: "::1", family: 6 },
    ];
    const { lookup } = dns;
    const spy = vi.spyOn(dns, "lookup").mockImplementation(((
      name: string,
      ...rest: [dns.LookupOptions, (...args: unknown[]) => void]
    ) => {
      if (name !== "localhost") return lookup(name, ...rest);
      process.nextTick(rest.at(-1) as () => void, null, ...(rest[0].all ? [addresses] : ["127.0.0.1", 4]));
    }) as typeof lookup);
    const [app, fastify] = [start(), Fastify({ forceCloseConnections: true })];
    onTestFinished(() => (spy.mockRestore(), fastify.close()));
    if (order === "before") app.attach(fastify.server);
    await fastify.listen({ port: 0 });
    if (order === "after") app.attach(fastify.server);
    const { port } = fastify.server.address() as AddressInfo;
    for (const transport of ["websocket", "http"] as const)
      await expectToServe(app, `http://[::1]:${port}`, { transport });
  },
);

test.skipIf(lacks("nginx"))(
  "behind nginx with the manual's configuration, only pages of its origin are served",
  async () => {
    const server = createServer();
    const app = start().attach(server);
    const upstream = await urlOf(server);
    const folder = mkdtempSync(join(tmpdir(), "kvorum-nginx-"));
    const guide = readFileSync(new URL("../../../docs/guides/gateway.md", import.meta.url), "utf8");
    const location = /```nginx\n([^`]+)```/.exec(guide)![1]!.replace("http://127.0.0.1:3000", upstream);
    const probe = createServer();
    const url = await urlOf(probe);
    await once(probe.close(), "close");
    const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
      (name) => `${name}_temp_path ${name};`,
    );
    const site = `server { listen ${new URL(url).host}; ${location} }`;
    const config = `daemon off; master_process off; pid pid; events {} http { access_log off; ${paths.join(" ")} ${site} }`;
    writeFileSync(join(folder, "nginx.conf"), config);
    const nginx = spawn(pathOf("nginx"), ["-p", folder, "-c", "nginx.conf", "-e", "stderr"], {
      stdio: "inherit",
    });
    const exit = once(nginx, "exit");
    onTestFinished(async () => {
      nginx.kill();
      await exit;
      rmSync(folder, { recursive: true });
    });
    const statusFor = async (origin: string) =>
      (await fetch(`${url}/kvorum`, { method: "OPTIONS", headers: { origin } })).status;
    await vi.waitFor(() => statusFor(url), { timeout: 10_000 });
    expect([await statusFor(url), await statusFor("http://127.0.0.1")]).toEqual([204, 403]);
    const socket = new WebSocket(`${url}/kvorum`, { origin: url });
    await once(socket, "open");
    socket.close();
    for (const transport of ["websocket", "http"] as const) await expectToServe(app, url, { transport });
  },
);

test("foreign origins, forms, other methods and large frames are refused", async () => {
  const server = createServer();
  const app = start().attach(server);
  const url = `${await urlOf(server)}/kvorum`;
  const ndjson = { "content-type": "application/x-ndjson" };
  const large = " ".repeat(263_000);
  const cases: [RequestInit, number, string | null][] = [
    [{ method: "POST", headers: { ...ndjson, origin: "https://other.example" }, body: "[]" }, 403, null],
    [{ method: "OPTIONS", headers: { origin: FRIEND } }, 204, FRIEND],
    [{ method: "POST", body: "[]" }, 415, null],
    [{ method: "POST", headers: ndjson, body: Uint8Array.of(0xff) }, 400, null],
    [{ method: "POST", headers: ndjson, body: large }, 413, null],
    [{ method: "GET" }, 405, null],
  ];
  for (const [init, ...expected] of cases)
    for (const { status, headers } of [await fetch(url, init), await app.fetch(new Request(url, init))])
      expect([status, headers.get("access-control-allow-origin")]).toEqual(expected);
  await expect(once(new WebSocket(url, { origin: "https://other.example" }), "open")).rejects.toThrow("403");
  const socket = new WebSocket(url, { origin: new URL(url).origin }).on("open", () => socket.send(large));
  expect((await once(socket, "close"))[0]).toBe(1009);
  expect(() => app.attach(express() as never)).toThrow("what listen() returns");
});
