/** The typed client as a web page has it: by WebSocket to a node's HTTP port. */
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { connect as connectTcp } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest";
import { WebSocket } from "ws";
import { connect, counter, KvorumError, map, register } from "../../../src/entries/browser.ts";
import { connect as connectInNode } from "../../../src/entries/client.ts";
import { defaultOptions } from "../../../src/server/options/table.ts";
import { memoryLog } from "../../../src/server/resp/client.testkit.ts";
import { type RunningServer, startServer } from "../../../src/server/start-server.ts";

const FRIEND = "https://app.example";
const SCHEMA = {
  keyspaces: { notes: register<{ readonly text: string }>({ shards: 2 }), hits: counter() },
  ensure: true,
} as const;

let directory: string;
let server: RunningServer;
let url: string;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "kvorum-web-"));
  const options = { respPort: 0, httpPort: 0, peerPort: 0, corsOrigins: [FRIEND], dataDir: directory };
  server = await startServer(defaultOptions(options), memoryLog().log, "test");
  await new Promise<void>((resolve) => server.node.whenReady(resolve));
  url = `http://${server.addresses.http}`;
  from(null);
});

afterEach(() => from(null));

afterAll(async () => {
  await server.close();
  vi.unstubAllGlobals();
  rmSync(directory, { recursive: true });
});

/** The built-in WebSocket does not let a program say from which page it comes. */
function from(origin: string | null, host?: string): void {
  class Page extends WebSocket {
    constructor(address: string, protocols: string[]) {
      super(address, protocols, {
        ...(origin === null ? {} : { origin }),
        ...(host === undefined ? {} : { headers: { host } }),
      });
    }
  }
  vi.stubGlobal("WebSocket", Page);
}

async function errorOf(promise: Promise<unknown>): Promise<KvorumError> {
  const reason: unknown = await promise.then(
    () => "it did not fail",
    (error: unknown) => error,
  );
  if (reason instanceof KvorumError) return reason;
  throw new Error(String(reason));
}

test("a page reads, writes and watches as any typed client does", async () => {
  const db = await connect(url, SCHEMA);
  const watch = db.notes.watch();
  await watch.started();
  await db.notes.set("a", { text: "x".repeat(100_000) });
  expect((await db.notes.get("a"))?.text.length).toBe(100_000);
  await Promise.all(Array.from({ length: 50 }, () => db.hits.increment("home")));
  expect(await db.hits.get("home")).toBe(50);
  for await (const change of watch) {
    expect(change).toMatchObject({ kind: "set", key: "a" });
    break;
  }
  db.close();
  await expect(db.hits.get("home")).rejects.toMatchObject({ definite: true });
});

test("the same web address works in Node.js", async () => {
  const db = await connectInNode(url, SCHEMA);
  expect(await db.hits.increment("node")).toBe(1);
  db.close();
  const refused = await errorOf(connectInNode(url, { ...SCHEMA, tls: {} }));
  expect(refused.message).toContain("kvorums://");
  vi.stubGlobal("WebSocket", undefined);
  expect((await errorOf(connectInNode(url, SCHEMA))).message).toContain("There is no WebSocket here");
});

test("a page is told that it cannot open a connection for Redis clients", async () => {
  const refused = await errorOf(connect("kvorum://localhost:7410", SCHEMA));
  expect(refused).toMatchObject({ code: "bad-request", definite: true });
  expect(refused.message).toBe(
    "A web page cannot open kvorum://. Use http:// or https:// with the address of a node's HTTP port.",
  );
});

test("other origins are refused unless in corsOrigins, and then get data but no administration", async () => {
  const db = await connect(url, SCHEMA);
  db.close();
  from("https://evil.example");
  const stranger = await errorOf(connect(url, SCHEMA));
  expect(stranger.code).toBe("forbidden");
  expect(stranger.message).toContain("https://evil.example may not use this node: see corsOrigins");

  from(FRIEND);
  const friend = await connect(url, { keyspaces: SCHEMA.keyspaces });
  await friend.notes.set("friend", { text: "hello" });
  friend.close();
  const founder = await errorOf(connect(url, { keyspaces: { secrets: map<string>() }, ensure: true }));
  expect(founder).toMatchObject({ code: "forbidden", definite: true });

  // A page of the node's own address may do all that its visitor may.
  from(url);
  (await connect(url, { keyspaces: { own: map<string>() }, ensure: true })).close();
  // One whose name an attacker's DNS has turned to this machine (rebinding) also calls itself the node's own.
  from("http://evil.example", "evil.example");
  expect((await errorOf(connect(url, SCHEMA))).message).toContain("not known as");
});

test("an upgrade to another protocol than WebSocket is answered in HTTP/1.1", async () => {
  const { port } = new URL(url);
  const socket = connectTcp(Number(port), "127.0.0.1");
  const ask = async (path: string, upgrade: string): Promise<string> => {
    socket.write(
      `GET ${path} HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade, HTTP2-Settings\r\nUpgrade: ${upgrade}\r\nHTTP2-Settings: AAEA\r\n\r\n`,
    );
    const [answer] = (await once(socket, "data")) as [Buffer];
    return answer.toString().split("\r\n", 1)[0]!;
  };
  expect(await ask("/health/live", "h2c")).toBe("HTTP/1.1 200 OK");
  // The connection stays usable, and WebSockets are to be had at one place.
  expect(await ask("/health/live", "h2c")).toBe("HTTP/1.1 200 OK");
  expect(await ask("/v1/nowhere", "websocket")).toBe("HTTP/1.1 404 Not Found");
  const body = "x".repeat(300_000);
  socket.write(
    `POST /v1/nowhere HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: h2c\r\nContent-Type: application/json\r\nContent-Length: ${body.length + 2}\r\n\r\n"${body}"`,
  );
  expect(String(await once(socket, "data"))).toMatch(/^HTTP\/1.1 404/);
  expect(await ask("/health/live", "h2c")).toBe("HTTP/1.1 200 OK");
  socket.destroy();
});

test("a node limits its WebSocket connections, and closes even if a dead one does not answer", async () => {
  const other = mkdtempSync(join(tmpdir(), "kvorum-web-"));
  const options = { respPort: 0, httpPort: 0, peerPort: 0, dataDir: other };
  const defaults = defaultOptions(options);
  const limits = { ...defaults.limits, maxConnections: 1 };
  const node = await startServer({ ...defaults, limits }, memoryLog().log, "test");
  const page = new WebSocket(`ws://${node.addresses.http}/v1/client`, ["kvorum.1"]);
  page.on("error", () => undefined);
  await once(page, "open");
  const second = await errorOf(connect(`http://${node.addresses.http}`, SCHEMA));
  expect(second).toMatchObject({ code: "throttled", definite: true });
  page.pause();
  const before = performance.now();
  await node.close();
  expect(performance.now() - before).toBeLessThan(25_000);
  page.terminate();
  rmSync(other, { recursive: true });
});

/** The last one: from here on, everybody has to log in. */
test("where the cluster has users, a page logs in", async () => {
  const grants = [{ keyspace: "*", role: "admin" }];
  const made = await fetch(`${url}/v1/admin`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ type: "user-put", name: "ada", password: "grüße, für alle", grants }),
  });
  expect(made.status).toBe(200);
  expect((await errorOf(connect(url, SCHEMA))).code).toBe("unauthenticated");
  const login = { user: "ada", password: "grüße, für alle" };
  const wrong = await errorOf(connect(url, { ...SCHEMA, ...login, password: "falsch" }));
  expect(wrong).toMatchObject({ code: "unauthenticated", definite: true });
  const db = await connect(url, { ...SCHEMA, ...login });
  expect(await db.hits.increment("ada")).toBe(1);
  db.close();
});
