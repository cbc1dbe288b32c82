import { connect, createServer, type AddressInfo, Socket } from "node:net";
import { PassThrough } from "node:stream";
import { request as httpRequest, type IncomingMessage } from "node:http";
import { once } from "node:events";
import { gzipSync } from "node:zlib";
import { afterEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { nodeId } from "../../core/ids.ts";
import type { KvorumNode } from "../../node/api.ts";
import type { Logger } from "../../core/world.ts";
import { transfersWithin } from "../listeners/transfers.ts";
import { FakeNode as StoringNode } from "../resp/fake-node.testkit.ts";
import { fakeNode, type FakeNode } from "./fake-node.testkit.ts";
import { startHttpServer, type HttpServer } from "./http-server.ts";
import { answerClientError } from "./problems.ts";

const logged: { level: string; fields: object; message: string }[] = [];
const log: Logger = Object.fromEntries(
  ["debug", "info", "warn", "error"].map((level) => [
    level,
    (fields: object, message: string) => void logged.push({ level, fields, message }),
  ]),
) as unknown as Logger;

const open: HttpServer[] = [];
afterEach(async () => {
  await Promise.all(open.splice(0).map((server) => server.close()));
});

async function serve(
  node: FakeNode = fakeNode(),
): Promise<{ node: FakeNode; url: string; port: number; server: HttpServer }> {
  const server = await startHttpServer(
    node,
    { host: "127.0.0.1", port: 0, allowedHosts: ["kv.example"], corsOrigins: ["https://app.example"] },
    log,
  );
  open.push(server);
  return { node, server, port: server.address.port, url: `http://127.0.0.1:${server.address.port}` };
}

/** fetch forbids setting Host; this does not. */
async function raw(
  port: number,
  method: string,
  path: string,
  headers: Record<string, string>,
  body?: string,
): Promise<{ status: number; body: string }> {
  const outgoing = httpRequest({ host: "127.0.0.1", port, method, path, headers });
  outgoing.end(body);
  const [response] = (await once(outgoing, "response")) as [IncomingMessage];
  let text = "";
  for await (const chunk of response) text += String(chunk);
  return { status: response.statusCode!, body: text };
}

const post = (url: string, body: unknown, headers: Record<string, string> = {}) =>
  fetch(`${url}/v1/admin`, {
    method: "POST",
    headers: { "content-type": "application/json", ...headers },
    body: typeof body === "string" ? body : JSON.stringify(body),
  });

describe("health", () => {
  it("is live at once, and ready only when the node is, saying what it waits for", async () => {
    const { url, node } = await serve(
      fakeNode({
        obstacle: {
          problem: "starting",
          reason: "a quorum: n2 and n3 are not reachable",
          milliseconds: 1234.5,
        },
      }),
    );
    expect((await fetch(`${url}/health/live`)).status).toBe(200);
    const waiting = await fetch(`${url}/health/ready`);
    expect(waiting.status).toBe(503);
    expect(await waiting.json()).toEqual({
      ready: false,
      problem: "starting",
      reason: "a quorum: n2 and n3 are not reachable",
      waitingMilliseconds: 1235,
    });

    node.state = { ...node.state, obstacle: null };
    const ready = await fetch(`${url}/health/ready`);
    expect([ready.status, await ready.json()]).toEqual([200, { ready: true }]);
    const both = await fetch(`${url}/health`);
    expect([both.status, await both.json()]).toEqual([200, { live: true, ready: true }]);
  });

  it("names the disk when the disk is the problem", async () => {
    const obstacle = { problem: "disk-full", reason: "the disk is full", milliseconds: 0 } as const;
    const { url } = await serve(fakeNode({ obstacle }));
    expect(await (await fetch(`${url}/health`)).json()).toMatchObject({
      live: true,
      ready: false,
      problem: "disk-full",
      reason: "the disk is full",
    });
  });

  /** The problem that n1 of three names, if any. */
  async function problemAt(
    query: string,
    full: readonly number[],
    more: Partial<KvorumNode> = {},
  ): Promise<unknown> {
    const obstacle = { problem: "disk-full", reason: "the disk is full", milliseconds: 0 } as const;
    const nodes = [1, 2, 3].map((id) => ({ ...fakeNode().nodes()[0]!, id: nodeId(id), name: `n${id}` }));
    const node = fakeNode({
      nodes,
      keyspaces: [],
      replicas: [],
      ...(full.includes(1) && { obstacle, ready: false }),
    });
    const { url } = await serve(Object.assign(node, { isFull: (id: number) => full.includes(id) }, more));
    const response = await fetch(`${url}/health/ready?${query}`);
    const { problem } = (await response.json()) as { problem?: string };
    expect(response.status).toBe(problem === undefined ? 200 : 503);
    return problem;
  }

  it("passes the chart's probe on a full disk only while most disks are full", async () => {
    const probe = "caughtUp=true";
    expect(await problemAt(probe, [1, 2, 3])).toBeUndefined();
    expect(await problemAt(probe, [1, 2])).toBeUndefined();
    expect(await problemAt(probe, [1])).toBe("disk-full");
    expect(await problemAt(probe, [1, 2, 3], { isCutOff: () => true })).toBe("disk-full");
    expect(await problemAt("", [1, 2, 3])).toBeUndefined();
  });

  it("fails at a node that gives way only on request, and while a faster one has room", async () => {
    const slow = { fasterNodes: { 1: [nodeId(2), nodeId(3)] } };
    expect(await problemAt("fast=true", [], slow)).toBe("gives-way");
    expect(await problemAt("fast=true", [2, 3], slow)).toBeUndefined();
    expect(await problemAt("fast=true", [])).toBeUndefined();
    expect(await problemAt("", [], slow)).toBeUndefined();
  });
});

describe("metrics", () => {
  it("shows the node's counters and gauges, its replicas, and the process", async () => {
    const { url } = await serve();
    const response = await fetch(`${url}/metrics`);
    const text = await response.text();
    expect(response.headers.get("content-type")).toContain("text/plain; version=0.0.4");
    expect(text).toContain("\nkvorum_commands_total 41\n");
    expect(text).toContain("\nkvorum_syncs_total 7\n");
    expect(text).toContain("\nkvorum_connections 3\n");
    expect(text).toContain("\nkvorum_loop_lag_seconds 0.0015\n");
    expect(text).toContain('kvorum_replica_lag_entries{keyspace="default",shard="0",peer="n3"} 7');
    expect(text).toContain("kvorum_process_resident_memory_bytes");
    const names = [...text.matchAll(/^([a-z_]+)/gm)].map((match) => match[1]!);
    expect(names.filter((name) => !name.startsWith("kvorum_"))).toEqual([]);
  });

  it("shows totals, not sums of scrapes, and forgets replicas that are gone", async () => {
    const { url, node } = await serve();
    await (await fetch(`${url}/metrics`)).text();
    node.numbers = { counters: { commands: 50 }, gauges: {} };
    node.state = { ...node.state, replicas: [] };
    const text = await (await fetch(`${url}/metrics`)).text();
    expect(text).toContain("\nkvorum_commands_total 50\n");
    expect(text).not.toContain("kvorum_replica_term{");
  });
});

describe("/v1", () => {
  it("serves the status, the members and the keyspaces as the node has them", async () => {
    const { url, node } = await serve();
    expect(await (await fetch(`${url}/v1/status`)).json()).toEqual(node.state);
    expect(await (await fetch(`${url}/v1/members`)).json()).toEqual(node.members());
    expect(await (await fetch(`${url}/v1/keyspaces`)).json()).toEqual(node.state.keyspaces);
  });

  it("hands an admin request to the node and answers its result", async () => {
    const { url, node } = await serve();
    const request = { type: "keyspace-create", spec: { name: "carts", shards: 4 } };
    const response = await post(url, request);
    expect([response.status, await response.json()]).toEqual([200, { ok: true, detail: "done" }]);
    expect(node.adminRequests).toEqual([request]);
  });

  it.each([
    ["exists", 409, true],
    ["unknown-keyspace", 404, true],
    ["no-leader", 503, true],
    ["timeout", 504, false],
    ["never-heard-of", 500, false],
  ])("maps the error %s to %i, definite %s", async (code, status, definite) => {
    const { url, node } = await serve();
    node.adminResult = { ok: false, code, message: "so it is" };
    const response = await post(url, { type: "keyspace-drop", name: "carts" });
    expect(response.status).toBe(status);
    expect(await response.json()).toEqual({
      error: { code, message: "so it is", hint: expect.any(String), definite },
    });
  });

  it("refuses malformed requests without asking the node, and names the field", async () => {
    const { url, node } = await serve();
    const bad: [unknown, number, RegExp][] = [
      [{ type: "keyspace-create", spec: { name: "a", shards: 0 } }, 400, /spec\.shards/],
      [{ type: "keyspace-create", spec: { name: "a", colour: 1 } }, 400, /colour/],
      [{ type: "destroy-everything" }, 400, /type/],
      [[], 400, /the body/],
      ["{", 400, /JSON/],
      ["", 400, /empty/],
      [JSON.stringify({ type: "keyspace-drop", name: "x".repeat(100_000) }), 413, /65536/],
      ['{"__proto__":{"type":"keyspace-drop"}}', 400, /type/],
    ];
    for (const [body, status, message] of bad) {
      const response = await post(url, body);
      expect(response.status).toBe(status);
      expect(await response.json()).toMatchObject({
        error: { message: expect.stringMatching(message), definite: true },
      });
    }
    expect(node.adminRequests).toEqual([]);
  });

  it("refuses what a web page could send: forms, foreign origins, rebound names", async () => {
    const { url, node, port } = await serve();
    const body = JSON.stringify({ type: "keyspace-drop", name: "default" });
    expect((await post(url, body, { "content-type": "text/plain" })).status).toBe(415);
    expect((await post(url, body, { "content-type": "application/x-www-form-urlencoded" })).status).toBe(415);

    const json = { "content-type": "application/json" };
    const foreign = { ...json, host: `127.0.0.1:${port}`, origin: "https://evil.example" };
    expect(await raw(port, "POST", "/v1/admin", foreign, body)).toMatchObject({
      status: 403,
      body: expect.stringContaining("forbidden-origin"),
    });
    expect((await raw(port, "POST", "/v1/admin", { ...json, host: "evil.example" }, body)).status).toBe(403);
    for (const path of ["/", "/v1/status", "/%761/status", "http://evil.example/v1/status"])
      expect([path, (await raw(port, "GET", path, { host: "evil.example:7411" })).status]).toEqual([
        path,
        403,
      ]);
    expect(node.adminRequests).toEqual([]);

    const same = { ...json, host: `localhost:${port}`, origin: `http://localhost:${port}` };
    expect((await raw(port, "POST", "/v1/admin", same, body)).status).toBe(200);
    expect((await raw(port, "GET", "/v1/status", { host: "kv.example" })).status).toBe(200);
    expect((await raw(port, "GET", "/v1/status", { host: "kv.example", via: "1.1 proxy" })).status).toBe(401);
    expect((await raw(port, "GET", "/health/ready", { host: "kvorum-1.internal" })).status).toBe(200);
    expect((await raw(port, "GET", "/metrics", { host: "kvorum-1.internal" })).status).toBe(403);
    expect((await raw(port, "GET", "/metrics", { host: "kv.example" })).status).toBe(200);
  });

  it.each([
    { type: "verify", group: 1 },
    { type: "keyspace-take-over", name: "carts" },
  ])("has no idle timeout while the node works on $type", async (request) => {
    const { url, port, node } = await serve();
    const timed = vi.spyOn(Socket.prototype, "setTimeout");
    onTestFinished(() => timed.mockRestore());
    vi.spyOn(node, "admin").mockImplementation((_request, done) => {
      const socket = (timed.mock.contexts as Socket[]).find(({ localPort }) => localPort === port);
      done({ ok: true, detail: `timeout ${socket?.timeout}` });
    });
    expect(await (await post(url, request)).json()).toMatchObject({ detail: "timeout 0" });
  });

  it("distinguishes an unknown path from a wrong method", async () => {
    const { url } = await serve();
    const missing = await fetch(`${url}/v2/status`);
    expect([missing.status, await missing.json()]).toEqual([
      404,
      {
        error: {
          code: "not-found",
          message: "There is no /v2/status.",
          hint: expect.any(String),
          definite: true,
        },
      },
    ]);
    const wrong = await fetch(`${url}/v1/admin?x=1`);
    expect([wrong.status, wrong.headers.get("allow")]).toEqual([405, "POST"]);
    const deleted = await fetch(`${url}/v1/status`, { method: "DELETE" });
    expect([deleted.status, deleted.headers.get("allow")]).toEqual([405, "GET, HEAD"]);
  });

  it("has one error format, even for malformed HTTP", async () => {
    const { url, port } = await serve();
    const answered = async (request: string): Promise<string> => {
      const socket = connect(port, "127.0.0.1");
      socket.write(request);
      let text = "";
      for await (const chunk of socket) text += String(chunk);
      return text;
    };
    const long = `GET /v1/status HTTP/1.1\r\nHost: localhost\r\nX-Long: ${"x".repeat(70_000)}\r\n\r\n`;
    for (const [request, status, code] of [
      [long, 431, "headers-too-large"],
      ["HELLO\r\n\r\n", 400, "bad-request"],
      [
        "GET / HTTP/1.1\r\nHost: localhost\r\nExpect: wonders\r\nConnection: close\r\n\r\n",
        417,
        "expectation-failed",
      ],
    ] as const) {
      const [head, body] = (await answered(request)).split("\r\n\r\n");
      expect(head).toMatch(new RegExp(`^HTTP/1.1 ${status} `));
      expect(JSON.parse(body!)).toEqual({
        error: { code, message: expect.any(String), hint: expect.any(String), definite: true },
      });
    }
    const slow = new PassThrough();
    answerClientError({ code: "ERR_HTTP_REQUEST_TIMEOUT" }, slow as unknown as Socket);
    expect(String(slow.read())).toMatch(/^HTTP\/1.1 408 .*"code":"request-timeout".*"definite":true/s);
    for (const path of ["/v1/keyspaces/default/keys/%FF", "/v1/%zz"]) {
      const unreadable = await fetch(`${url}${path}`);
      expect([unreadable.status, await unreadable.json()]).toEqual([
        400,
        { error: expect.objectContaining({ code: "bad-request", definite: true }) },
      ]);
    }
  });

  it("answers OPTIONS with Allow, and transient errors with Retry-After", async () => {
    const { url, node } = await serve();
    const options = await fetch(`${url}/v1/admin`, { method: "OPTIONS" });
    expect([options.status, options.headers.get("allow")]).toEqual([204, "POST"]);
    node.adminResult = { ok: false, code: "no-leader", message: "nobody" };
    const passing = await post(url, { type: "keyspace-drop", name: "carts" });
    expect([passing.status, passing.headers.get("retry-after")]).toEqual([503, "1"]);
  });

  it("answers 500 without details when the node throws, and logs them", async () => {
    const { url, node } = await serve();
    // Not `status`, which a timer calls too.
    node.members = () => {
      throw new Error("private detail");
    };
    const response = await fetch(`${url}/v1/members`);
    expect(response.status).toBe(500);
    expect(await response.text()).not.toContain("private detail");
    expect(logged.at(-1)).toMatchObject({ level: "error", fields: { error: { message: "private detail" } } });
  });
});

describe("listening and closing", () => {
  it("says which port is taken and which option changes it", async () => {
    const other = createServer().listen(0, "127.0.0.1");
    await once(other, "listening");
    const { port } = other.address() as AddressInfo;
    await expect(
      startHttpServer(fakeNode(), { host: "127.0.0.1", port, allowedHosts: [], corsOrigins: [] }, log),
    ).rejects.toThrow(
      `HTTP: 127.0.0.1:${port} is in use by another program; stop it, or choose another httpPort (--http-port)`,
    );
    other.close();
  });

  it("closes although a client keeps its connection and another never finishes its request", async () => {
    const { url, server, port } = await serve();
    const slow = connect(port, "127.0.0.1");
    await once(slow, "connect");
    slow.on("error", () => slow.destroy());
    slow.write("GET /health/live HTTP/1.1\r\nHost: 127.0.0.1\r\n");
    await fetch(`${url}/health/live`);
    vi.useFakeTimers({ toFake: ["setTimeout"] });
    const closed = server.close();
    // The grace period passes in virtual time. A timer that is set for longer never fires.
    vi.advanceTimersByTime(2000);
    vi.useRealTimers();
    await closed;
    // Node.js answers 408 when it gives up such a request by itself.
    expect(slow.bytesRead).toBe(0);
    await expect(fetch(`${url}/health/live`)).rejects.toThrow("fetch failed");
    slow.destroy();
  });
});

const LARGE = new Uint8Array(2 ** 20);

it.for([
  { kind: "states its length", sent: { body: LARGE }, bytes: LARGE.length },
  { kind: "comes in chunks", sent: { body: new Blob([LARGE]).stream() }, bytes: 4 * 2 ** 20 },
  {
    kind: "is compressed",
    sent: { body: gzipSync(LARGE), headers: { "content-encoding": "gzip" } },
    bytes: 4 * 2 ** 20,
  },
])(
  "reads a large body that $kind only in its turn, which ends with the response",
  async ({ sent, bytes }) => {
    const transfers = transfersWithin(0);
    const [begin, end] = [Promise.withResolvers<() => void>(), Promise.withResolvers<void>()];
    const join = vi.spyOn(transfers.uploads, "join").mockImplementation((_bytes, onTurn) => {
      begin.resolve(onTurn);
      return { isWaiting: true, end: end.resolve };
    });
    const settings = { host: "127.0.0.1", port: 0, allowedHosts: [], corsOrigins: [], transfers };
    const server = await startHttpServer(fakeNode(), settings, log);
    open.push(server);
    const url = `http://127.0.0.1:${server.address.port}/v1/keyspaces/default/keys/k`;
    const put = (request: RequestInit): Promise<Response> =>
      fetch(url, { method: "PUT", duplex: "half", ...request });
    const answered = vi.fn<(response: Response) => void>();
    const large = put(sent).then(answered);
    const onTurn = await begin.promise;
    const { status } = await put({ body: new Blob(["small"]).stream() });
    expect(answered).not.toHaveBeenCalled();
    onTurn();
    await Promise.all([large, end.promise]);
    expect(answered.mock.calls[0]![0].status).toBe(status);
    expect(join).toHaveBeenCalledExactlyOnceWith(bytes, onTurn);
  },
);

it("refuses a large body that has waited 20 s for its turn", async () => {
  const transfers = transfersWithin(0);
  const joined = Promise.withResolvers<void>();
  vi.spyOn(transfers.uploads, "join").mockImplementation(() => {
    vi.useFakeTimers({ toFake: ["setTimeout"] });
    joined.resolve();
    return { isWaiting: true, end: () => undefined };
  });
  const settings = { host: "127.0.0.1", port: 0, allowedHosts: [], corsOrigins: [], transfers };
  const server = await startHttpServer(fakeNode(), settings, log);
  open.push(server);
  const url = `http://127.0.0.1:${server.address.port}/v1/keyspaces/default/keys/k`;
  const answer = fetch(url, { method: "PUT", body: LARGE });
  await joined.promise;
  vi.advanceTimersByTime(20_000).useRealTimers();
  expect(await (await answer).json()).toMatchObject({ error: { code: "overloaded", definite: true } });
});

it("refuses a large read while replies fill the room, and frees the room of a reply once it is sent", async () => {
  const transfers = transfersWithin(5 * LARGE.length);
  const settings = { host: "127.0.0.1", port: 0, allowedHosts: [], corsOrigins: [], transfers };
  const server = await startHttpServer(new StoringNode(), settings, log);
  open.push(server);
  const keys = `http://127.0.0.1:${server.address.port}/v1/keyspaces/default/keys`;
  await fetch(`${keys}/large`, { method: "PUT", body: LARGE });
  await fetch(`${keys}/small`, { method: "PUT", body: "v" });
  transfers.replies.take(LARGE.length + 1);
  const refused = await fetch(`${keys}/large`);
  expect([refused.status, await refused.json()]).toMatchObject([503, { error: { code: "overloaded" } }]);
  expect(await (await fetch(`${keys}/small`)).text()).toBe("v");
  transfers.replies.release(1);
  const take = vi.spyOn(transfers.replies, "take");
  expect(await (await fetch(`${keys}/large`)).bytes()).toHaveLength(LARGE.length);
  expect(take).toHaveBeenCalledExactlyOnceWith(LARGE.length);
  transfers.replies.release(LARGE.length);
  await expect.poll(() => transfers.replies.fits(Infinity)).toBe(true);
});
