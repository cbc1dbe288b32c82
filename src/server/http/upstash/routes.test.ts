import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { MISSED } from "../../../node/network/channels/guarantees.ts";
import { memoryLog } from "../../resp/client.testkit.ts";
import { FakeNode } from "../../resp/fake-node.testkit.ts";
import { RespServer } from "../../resp/server.ts";
import { ADMIN, makeUser, quickPasswords } from "../../security/security.testkit.ts";
import { Security } from "../../security/security.ts";
import { newSecret, tokenOf } from "../../security/token.ts";
import { type HttpServer, startHttpServer } from "../http-server.ts";

const SECRET = newSecret();
const as = (name: string): Record<string, string> => ({ authorization: `Bearer ${tokenOf(name, SECRET)}` });

let http: HttpServer;
let resp: RespServer;

beforeAll(async () => {
  const node = new FakeNode({ shards: 1 });
  const { passwords } = quickPasswords();
  node.userList = [
    await makeUser(passwords, "root", SECRET, ADMIN),
    await makeUser(passwords, "reader", SECRET, [{ keyspace: "other", role: "read" }]),
  ];
  const { log } = memoryLog();
  const shared = { host: "127.0.0.1", port: 0, security: new Security({ node, log, passwords }) };
  resp = new RespServer({ ...shared, node, log });
  const access = { allowedHosts: [], corsOrigins: [] };
  http = await startHttpServer(node, { ...shared, ...access, resp: () => resp }, log);
});
afterAll(() => http.close());

function send(path: string, body?: unknown, headers = as("root")): Promise<Response> {
  const text = typeof body === "string" ? body : JSON.stringify(body);
  const post = body === undefined ? {} : { method: "POST", body: text };
  return fetch(`http://127.0.0.1:${http.address.port}${path}`, { headers, ...post });
}

async function ask(...request: Parameters<typeof send>): Promise<[number, unknown]> {
  const response = await send(...request);
  return [response.status, await response.json()];
}

const error = (pattern: RegExp): object => ({ error: expect.stringMatching(pattern) });

test("a command is given in the body or in the path, with or without the prefix", async () => {
  expect(await ask("/", ["SET", "a/b", "grüß"])).toEqual([200, { result: "OK" }]);
  expect(await ask("/GET/a%2Fb")).toEqual([200, { result: "grüß" }]);
  expect(await ask("/v1/redis/set/c?EX=100&GET", "the body")).toEqual([200, { result: null }]);
  expect(await ask("/v1/redis", ["MGET", "c", "none"])).toEqual([200, { result: ["the body", null] }]);
  expect(await ask("/ttl/c")).toEqual([200, { result: 100 }]);
  expect(await ask("/incr/c")).toEqual([400, error(/^ERR value is not an integer/)]);
  for (const body of ["{", "", [], [["GET"]], ["GET", null], ["MULTI"], ["CLIENT", "REPLY", "OFF"]])
    expect(await ask("/", body)).toEqual([400, error(/^ERR /)]);
  expect((await send("/nothing/here")).status).toBe(404);
});

test("nothing is rounded, and base64 carries any bytes", async () => {
  const sum = await send("/", '["INCRBY", "n 12345678901234567890", 9007199254740993]');
  expect(await sum.text()).toBe('{"result":9007199254740993}');
  const base64 = { ...as("root"), "upstash-encoding": "base64" };
  const commands = [
    ["SET", "k", "OK"],
    ["SETBIT", "bits", 0, 1],
    ["MGET", "k", "bits"],
    ["PING"],
    ["INCR", "k"],
  ];
  expect(await ask("/pipeline", commands, base64)).toEqual([
    200,
    [
      { result: "OK" },
      { result: 0 },
      { result: ["T0s=", "gA=="] },
      { result: "UE9ORw==" },
      error(/^ERR value/),
    ],
  ]);
  const raw = await send("/get/k", undefined, { ...as("root"), "upstash-response-format": "resp2" });
  expect(await raw.text()).toBe("$2\r\nOK\r\n");
});

test("a bad command aborts a transaction, but not a pipeline", async () => {
  const commands = [["INCR", "t"], ["GET"], ["WATCH", "t"], ["INCR", "t"]];
  expect(await ask("/pipeline", commands)).toEqual([
    200,
    [{ result: 1 }, error(/wrong number/), error(/WATCH is not available/), { result: 2 }],
  ]);
  expect(await ask("/multi-exec", commands.slice(0, 2))).toEqual([400, error(/wrong number/)]);
  expect(await ask("/multi-exec", [commands[0], ["EXEC"]])).toEqual([400, error(/EXEC is not available/)]);
  expect(await ask("/multi-exec", [commands[0], ["LLEN", "t"]])).toEqual([
    200,
    [{ result: 3 }, error(/^WRONGTYPE/)],
  ]);
});

test("SELECT lasts for its request, so it is refused if no command follows it", async () => {
  expect(await ask("/select/0")).toEqual([200, { result: "OK" }]);
  expect(await ask("/select/1")).toEqual([400, error(/begins in database 0/)]);
  expect(await ask("/pipeline", [["PING"], ["SELECT", 1]])).toEqual([
    200,
    [{ result: "PONG" }, error(/begins in database 0/)],
  ]);
  expect(
    await ask("/pipeline", [
      ["SELECT", 1],
      ["CLIENT", "INFO"],
    ]),
  ).toEqual([200, [{ result: "OK" }, { result: expect.stringContaining(" db=1 ") }]]);
});

test("a command has the size limits of the Redis port, and a request has a limit of words", async () => {
  const { options } = resp;
  const { maxBulkBytes, maxCommandBytes } = options;
  onTestFinished(() => void Object.assign(options, { maxBulkBytes, maxCommandBytes }));
  Object.assign(options, { maxBulkBytes: 100, maxCommandBytes: 1000 });
  const commands = [["ECHO", "x".repeat(101)], ["MGET", ...Array.from({ length: 20 }, () => "k")], ["PING"]];
  expect(await ask("/pipeline", commands)).toEqual([
    200,
    [error(/argument of 101 bytes/), error(/limit of 1000 bytes/), { result: "PONG" }],
  ]);
  expect(await ask("/multi-exec", commands)).toEqual([400, error(/argument of 101 bytes/)]);
  expect(await ask("/", `["MGET"${",1".repeat(1_000_000)}]`)).toEqual([400, error(/1000000 arguments/)]);
});

test("tokens have their users' roles", async () => {
  expect(await ask("/", ["PING"], {})).toEqual([401, error(/^WRONGPASS/)]);
  expect(await ask("/", ["PING"], as("nobody"))).toEqual([401, error(/^WRONGPASS/)]);
  expect(await ask("/get/other:a", undefined, as("reader"))).toEqual([200, { result: null }]);
  for (const path of ["/set/other:a/1", "/get/a", "/flushall", "/subscribe/news"])
    expect(await ask(path, undefined, as("reader"))).toEqual([400, error(/^NOPERM/)]);
});

test("no page of another origin and no locked console can run a command", async () => {
  const basic = { authorization: `Basic ${btoa(`root:${SECRET}`)}` };
  expect((await send("/set/stolen/1", undefined, basic)).status).toBe(401);
  for (const path of ["/", "/set/stolen/1", "/v1/redis"])
    expect(
      (await send(path, ["SET", "stolen", 1], { ...basic, origin: "https://other.example" })).status,
    ).toBe(403);
  const json = { "content-type": "application/json" };
  const [, session] = await ask("/v1/console/login", { name: "root", password: SECRET }, json);
  const locked = { ...as("root"), "kvorum-console": (session as { token: string }).token };
  const write = ["SET", "stolen", 1];
  const requests = { "/": write, "/pipeline": [write], "/multi-exec": [write], "/set/stolen": "1" };
  for (const prefix of ["", "/v1/redis"])
    for (const [path, body] of [...Object.entries(requests), ["/set/stolen/1", undefined] as const])
      expect(await ask(prefix + path, body, locked)).toEqual([403, error(/read-only/)]);
  expect(await ask("/exists/stolen", "", basic)).toEqual([200, { result: 0 }]);
});

test("a subscription that has missed messages breaks", async () => {
  const stream = await send("/subscribe/news");
  resp.node.channels.interruptHere("", MISSED);
  await expect(stream.text()).rejects.toThrow("terminated");
});

test("a subscription gets a burst that is larger than its limit", async () => {
  const reader = (await send("/subscribe/news")).body!.getReader();
  const message = Buffer.alloc(12 << 20, "x");
  for (let i = 0; i < 4; i++) resp.node.channels.tellHere(Buffer.from("news"), message);
  for (let bytes = 0; bytes < 4 * message.length;) bytes += (await reader.read()).value!.length;
  expect(resp.stats.slowSubscribersClosed).toBe(0);
  await reader.cancel();
});

test("a subscription is a stream of events, and ends with its request", async () => {
  const reader = (await send("/subscribe/news")).body!.pipeThrough(new TextDecoderStream()).getReader();
  expect((await reader.read()).value).toBe("data: subscribe,news,1\n\n");
  await ask("/publish/news", "a\ndata: forged");
  expect((await reader.read()).value).toBe("data: message,news,a\\ndata: forged\n\n");
  await reader.cancel();
  await expect.poll(() => resp.clients.size).toBe(0);
});
