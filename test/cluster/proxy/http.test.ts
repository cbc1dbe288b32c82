/** The proxy as an HTTP intermediary. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { get, type IncomingMessage, request, type RequestListener, type ServerResponse } from "node:http";
import { createServer as createSecureServer, get as getSecurely } from "node:https";
import type { Writable } from "node:stream";
import { buffer, json, text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectSecurely } from "node:tls";
import { expect, test } from "vitest";
import { loneNode } from "../../../src/cli/admin/certs/certs.testkit.ts";
import { as } from "../../features/queues/served.testkit.ts";
import { promtool } from "../../release/monitoring/files.testkit.ts";
import { lacks } from "../../requirements.ts";
import { echo, stage } from "./stage.testkit.ts";

const { node, pair, proxy, service, launch } = stage();

const head = (start: string, ...fields: string[]): string =>
  [`${start} HTTP/1.1`, "Host: x", ...fields, "\r\n"].join("\r\n");
const LAST = "Connection: close";
const CHUNKED = "Transfer-Encoding: chunked";
const statuses = (answers: string): number[] =>
  Array.from(answers.matchAll(/HTTP\/1\.1 (\d{3}) /g), (match) => Number(match[1]));

test("the server learns key, fence and client from the proxy alone", async () => {
  const { front, back } = await pair();
  const headers = {
    "Kvorum-Key": "other",
    kvorum_token: "99999",
    "X-Forwarded-For": "192.0.2.1",
    forwarded: "for=x",
    mine: "é",
  };
  const seen = (await front.ask("/rooms/K%C3%BCche:1/x?y", { headers })).headers;
  expect(seen).toMatchObject({
    "kvorum-key": "K%C3%BCche:1",
    "x-forwarded-for": "127.0.0.1",
    "x-forwarded-proto": "http",
    host: new URL(front.url).host,
    mine: "é",
  });
  expect([seen["kvorum_token"], seen["forwarded"]]).toEqual([undefined, undefined]);
  const login = { ...as("root"), "kvorum-fence": seen["kvorum-fence"] };
  expect((await node.ask("PUT /v1/keyspaces/jobs/keys/topic", "x", login)).status).toBeLessThan(300);
  expect((await front.ask("/logo.png", { headers })).headers).not.toHaveProperty("kvorum-key");
  const named = await front.raw(
    `${head("POST /rooms/1", "Connection: close, Hop, Kvorum-Key, Content-Length", "Hop: 1", "Content-Length: 2")}ok`,
  );
  expect(named).toMatch(/"kvorum-key":"1".*"body":"ok"/);
  expect(named).not.toContain("hop");

  const inner = await proxy(`--backend ${back.url} --trust-forwarded --require-key`);
  expect((await inner.ask("/rooms/1", { headers })).headers).toMatchObject({
    "x-forwarded-for": "192.0.2.1, 127.0.0.1",
    "kvorum-key": "1",
  });
  expect(await inner.status("/logo.png")).toBe(400);
});

test("pipelined requests of every framing share one look-up and one connection, however they are cut", async () => {
  const { front, back } = await pair();
  const all = [
    head("GET /rooms/1/a", ...Array.from({ length: 70 }, (_, i) => `F${i}: ${i}`)),
    head("HEAD /rooms/1/b"),
    `${head("POST /rooms/1/c", CHUNKED, "Expect: 100-continue")}${"1\r\nc\r\n".repeat(600)}0\r\nSum: 1\r\n\r\n`,
    `${head("POST /rooms/1/d", "Connection: Upgrade", "Upgrade: h2c", "Content-Length: 2")}dd`,
    head("GET http://x/rooms/1/e", LAST),
  ].join("");
  const before = back.sockets.size;
  for (const step of [all.length, 7]) {
    const socket = front.open().setNoDelay();
    const reading = text(socket);
    for (let at = 0; at < all.length; at += step)
      await new Promise((done) => socket.write(all.slice(at, at + step), () => setImmediate(done)));
    const answers = await reading;
    expect(statuses(answers)).toEqual([200, 200, 100, 200, 200, 200]);
    expect(answers).toMatch(/"f69":"69".*"body":"c{600}".*"body":"dd".*"url":"\/rooms\/1\/e"/s);
  }
  expect(back.sockets.size - before).toBeLessThan(5);
  expect([await front.metric("lookups_total"), await front.metric('answers_total{status="200"}')]).toEqual([
    1, 10,
  ]);
});

test("a malformed request is refused, and nothing behind it is passed on", async () => {
  const { front, back } = await pair();
  for (const [bytes, status] of [
    [`${head("POST /", CHUNKED, "Content-Length: 5")}0\r\n\r\n`, 400],
    [head("POST /", "Content-Length: 1", "Content-Length: 2"), 400],
    [head("POST /", "Transfer-Encoding: gzip, chunked"), 400],
    [`${head("POST /", CHUNKED)}zz\r\n`, 400],
    [`${head("POST /", CHUNKED, "Connection: Upgrade", "Upgrade: h2c")}zz\r\n`, 400],
    [head("GET /", "A: b\nC: d"), 400],
    [head("GET /", "A : b"), 400],
    [head("GET /", "A: b", " c"), 400],
    [head("GET /", "Host: y"), 400],
    [head("GET /rooms/%ff"), 400],
    [head("GET /", `A: ${"b".repeat(40_000)}`), 431],
    [head("GET /", "Expect: more"), 417],
    [head("CONNECT x:1"), 501],
    ["GET / HTTP/2.0\r\n\r\n", 505],
  ] as const)
    expect([bytes.slice(0, 99), ...statuses(await front.raw(bytes + head("GET /next", LAST)))]).toEqual([
      bytes.slice(0, 99),
      status,
    ]);
  expect(back.seen).toEqual([]);
  expect(statuses(await front.raw(`${head("GET /")}nonsense\r\n`))).toEqual([200, 400]);
  expect(statuses(await front.raw(head("GET /").repeat(200))).slice(127)).toEqual([200, 429]);
  expect(
    statuses(await front.raw(head("GET /", "Connection: Upgrade", "Upgrade: websocket") + head("GET /next"))),
  ).toEqual([200]);
  expect(back.seen).not.toContain("GET /next");
});

test("responses keep their meaning, and a truncated one never looks complete", async () => {
  let answer = "";
  const { front } = await pair(({ socket }) => void socket.end(answer));
  const through = (bytes: string, asked = head("GET /", LAST)): Promise<string> => {
    answer = bytes;
    return front.raw(asked);
  };
  const OK = "HTTP/1.1 200 OK\r\n";
  expect(await through("HTTP/1.0 200 Fine\r\nSet-Cookie: a\r\nSet-Cookie: b\r\n\r\nhi")).toBe(
    `HTTP/1.1 200 Fine\r\nSet-Cookie: a\r\nSet-Cookie: b\r\n${CHUNKED}\r\n${LAST}\r\n\r\n2\r\nhi\r\n0\r\n\r\n`,
  );
  const chunks = `${OK}${CHUNKED}\r\n${LAST}\r\n\r\n2\r\nhi\r\n`;
  for (const same of [
    chunks,
    `${OK}Content-Length: 9000\r\n${LAST}\r\n\r\nshort`,
    `HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n${chunks}0\r\nSum: 1\r\n\r\n`,
    `HTTP/1.1 304 Same\r\nContent-Length: 9\r\n${LAST}\r\n\r\n`,
  ])
    expect(await through(same)).toBe(same);
  expect(await through(`${chunks}0\r\n\r\n`, "GET / HTTP/1.0\r\n\r\n")).toBe(`${OK}${LAST}\r\n\r\nhi`);
  expect(statuses(await through(`${OK}Content-Length: 0\r\n\r\n`.repeat(2)))).toEqual([200]);
  for (const wrong of ["nonsense", "HTTP/1.1 101 Go\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n"])
    expect(statuses(await through(wrong))).toEqual([502]);
});

test("the server learns of the proxy by Via, and Max-Forwards is counted down", async () => {
  const { front } = await pair();
  expect((await front.ask("/", { headers: { via: "1.0 cdn" } })).headers["via"]).toBe("1.0 cdn, 1.1 kvorum");
  expect(await front.raw("GET / HTTP/1.0\r\n\r\n")).toContain('"via":"1.0 kvorum"');
  expect(await front.raw(head("OPTIONS /", "Max-Forwards: 3", LAST))).toContain('"max-forwards":"2"');
  expect(await front.raw(head("GET /", "Max-Forwards: 0", LAST))).toContain('"max-forwards":"0"');
  expect(statuses(await front.raw(head("TRACE /", "Max-Forwards: 0", LAST)))).toEqual([501]);
});

test.skipIf(lacks("promtool"))("the metrics pass promtool", async () => {
  const { front } = await pair();
  await front.raw(head("GET /rooms/1") + head("GET /rooms/%ff"));
  const page = await (await fetch(`${front.admin}/metrics`)).text();
  expect(page).toMatch(/answers_total\{.*errors_total\{/s);
  expect(promtool(["check", "metrics"], page)).toBe("");
});

test.each(["http", "https"])("a server's early refusal of an upload is relayed (%s)", async (scheme) => {
  const pem = await loneNode();
  writeFileSync(node.path("ca"), pem.ca);
  const refuse: RequestListener = (_, response) =>
    void response.writeHead(413, { connection: "close" }).end("no");
  const back = await service(refuse, scheme === "https" ? createSecureServer(pem) : undefined);
  const front = await proxy(`--backend ${back.url.replace("http", scheme)} --backend-ca ${node.path("ca")}`);
  const body = Buffer.alloc(8_000_000);
  for (let i = 0; i < 6; i++) {
    // As many clients do, it reads only when it has written all.
    const socket = front.open();
    socket.write(head("POST /rooms/1", `Content-Length: ${body.length}`, ...(i % 2 === 0 ? [LAST] : [])));
    await new Promise((done) => socket.write(body, done));
    expect(await text(socket.end())).toMatch(/^HTTP\/1.1 413 .*\r\nno\r\n/s);
  }
});

test("Expect: 100-continue is answered by the server, not the proxy", async () => {
  const { front, back } = await pair();
  back.server.on("checkContinue", (incoming: IncomingMessage, response: ServerResponse) => {
    if (incoming.url === "/rooms/full") return void response.writeHead(413).end();
    if (incoming.url !== "/rooms/silent") response.writeContinue();
    return echo("a")(incoming, response);
  });
  const expecting = (room: string, ...more: string[]): string =>
    head(`POST /rooms/${room}`, "Expect: 100-Continue", ...more);
  expect(await front.raw(expecting("full", "Content-Length: 2"))).toMatch(
    /^HTTP\/1.1 413 .*Connection: close/s,
  );

  const large = "x".repeat(400_000);
  for (const [framing, bytes, body] of [
    ["Content-Length: 2", "ok", "ok"],
    [`Content-Length: ${large.length}`, large, large],
    [CHUNKED, "2\r\nok\r\n0\r\n\r\n", "ok"],
  ] as const) {
    const socket = front.open();
    socket.write(expecting("1", framing, LAST));
    await once(socket, "readable");
    expect(String(socket.read())).toBe("HTTP/1.1 100 Continue\r\n\r\n");
    socket.write(bytes);
    expect((await text(socket)).includes(`"body":"${body}"`)).toBe(true);
  }

  const impatient = front.open();
  impatient.write(expecting("silent", "Content-Length: 2", LAST));
  await once(back.server, "checkContinue");
  impatient.write("ok");
  expect(await text(impatient)).toMatch(/^HTTP\/1.1 200 .*"body":"ok"/s);
  const old = await front.raw("POST / HTTP/1.0\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\nok");
  expect([statuses(old), old.includes("expect")]).toEqual([[200], false]);
});

test("a connection is not used again if its server has not asked for the body that it was sent", async () => {
  const { front, back } = await pair();
  const sockets: unknown[] = [];
  back.server.on("checkContinue", (incoming: IncomingMessage, response: ServerResponse) => {
    sockets.push(incoming.socket);
    if (incoming.url === "/asks") response.writeContinue();
    response.writeHead(200, { connection: "keep-alive" }).end();
  });
  for (const path of ["/asks", "/unasked", "/asks"])
    await front.raw(`${head(`POST ${path}`, "Expect: 100-continue", "Content-Length: 2", LAST)}ok`);
  expect(sockets.map((socket) => sockets.indexOf(socket))).toEqual([0, 0, 2]);
});

test("a client that half-closes gets its answers, and one that has left is noticed", async () => {
  const held: ServerResponse[] = [];
  const { front } = await pair((incoming, response) =>
    incoming.url === "/slow" ? void held.push(response) : echo("a")(incoming, response),
  );
  const ended = (bytes: string): Promise<string> => text(front.open().end(bytes));
  const two = `${head("GET /rooms/1")}${head("POST /rooms/2", "Content-Length: 2")}o`;
  expect(statuses(await ended(`${two}k`))).toEqual([200, 200]);
  expect(statuses(await ended(two))).toEqual([200, 400]);
  expect(statuses(await ended(`${head("GET /")}GET /ha`))).toEqual([200]);
  expect(await ended("")).toBe("");

  const patient = front.open().end(head("GET /slow"));
  await once(patient, "readable");
  await expect.poll(() => held.length).toBe(1);
  held[0]!.end("late");
  expect(await text(patient)).toMatch(/^HTTP\/1\.1 200 OK\r\n.*late$/s);

  const gone = front.open();
  gone.write(head("GET /slow"));
  await expect.poll(() => held.length).toBe(2);
  gone.destroy();
  await once(held[1]!, "close");
  await expect.poll(() => front.metric("connections")).toBe(0);
});

test("bodies stream both ways at once", async () => {
  const { front } = await pair((incoming, response) => void incoming.pipe(response));
  const outgoing = request(`${front.url}/rooms/1`, { method: "POST" });
  outgoing.write("ping");
  const [response] = (await once(outgoing, "response")) as [IncomingMessage];
  const large = randomBytes(1_500_000).toString("hex");
  outgoing.end(large);
  expect((await text(response)) === `ping${large}`).toBe(true);
});

test("large answers stay intact while their readers lag and their connections serve others", async () => {
  const bytes = randomBytes(1_000_000);
  const partOf = (n: number): Buffer =>
    bytes.subarray(n, n + (n % 10 === 0 ? 900_000 : 5000 + 999 * (n % 100)));
  const { front } = await pair(({ url }, response) => void response.end(partOf(Number(url!.slice(1)))));
  const read = async (first: number): Promise<number[]> => {
    const numbers = Array.from({ length: 60 }, (_, i) => first + i);
    const socket = front.open();
    socket.write(numbers.map((n) => head(`GET /${n}`)).join("") + head("HEAD /0", LAST));
    await sleep(2 * first);
    const all = await buffer(socket);
    let at = 0;
    return numbers.filter((n) => {
      at = all.indexOf("\r\n\r\n", at) + 4;
      return !partOf(n).equals(all.subarray(at, (at += partOf(n).length)));
    });
  };
  expect(await Promise.all([100, 200, 300].map(read))).toEqual([[], [], []]);
});

test("a side that does not read applies backpressure to the other", async () => {
  const MEBIBYTE = Buffer.alloc(2 ** 20);
  async function fill(stream: Writable): Promise<number> {
    let written = 1;
    while (
      written < 200 &&
      (await Promise.race([
        new Promise((done) => stream.write(MEBIBYTE, () => done(true))),
        sleep(300, false),
      ]))
    )
      written++;
    stream.end();
    return written;
  }
  const mebibytesOf = async (stream: IncomingMessage): Promise<number> =>
    (await stream.reduce((sum: number, chunk: Buffer) => sum + chunk.length, 0)) / MEBIBYTE.length;
  const held: ServerResponse[] = [];
  const { front } = await pair((_, response) => void held.push(response));
  const outgoing = request(`${front.url}/rooms/1`, { method: "POST" });
  const answered = once(outgoing, "response");
  const up = await fill(outgoing);
  await expect.poll(() => held.length).toBe(1);
  expect(await mebibytesOf(held[0]!.req)).toBe(up);
  const down = await fill(held[0]!);
  expect(await mebibytesOf((await answered)[0] as IncomingMessage)).toBe(down);
  expect(Math.max(up, down)).toBeLessThan(100);
});

test("silent servers and clients time out, and connections are limited", async () => {
  const { front, back } = await pair(() => undefined, "--timeout 200ms");
  expect(await front.ask("/rooms/1")).toMatchObject({ error: { code: "timeout", definite: false } });
  const hasty = await proxy("--client-timeout 100ms");
  expect(await hasty.raw("")).toBe("");
  const small = await proxy(`--backend ${back.url} --max-connections 1`);
  const first = small.open();
  await expect.poll(() => small.metric("connections")).toBe(1);
  expect(statuses(await small.raw(""))).toEqual([503]);
  first.destroy();
});

test("a web page cannot read the metrics on loopback under a name of its own", async () => {
  const { front } = await pair((_, response) => void response.end());
  const statusAs = (host: string) =>
    new Promise((done) =>
      get(`${front.admin}/metrics`, { headers: { host } }, (reply) => done(reply.resume().statusCode)),
    );
  expect([await statusAs("page.example"), await statusAs("localhost")]).toEqual([403, 200]);
});

test("a shutdown lets running requests finish", async () => {
  const held: ServerResponse[] = [];
  const { front } = await pair((_, response) => void held.push(response), "--stop-timeout 170s");
  const answer = front.raw(head("GET /rooms/1"));
  await expect.poll(() => held.length).toBe(1);
  expect((await fetch(`${front.admin}/health/ready`)).status).toBe(200);
  const exit = front.stop();
  expect((await fetch(`${front.admin}/health/ready`)).status).toBe(503);
  held[0]!.end("late");
  expect(await answer).toMatch(/Connection: close\r\n\r\nlate$/);
  expect(await exit).toBe(0);
});

test("TLS on both sides, with a certificate that is renewed", async () => {
  const [old, renewed] = [await loneNode(), await loneNode("Next")];
  const install = (material: object): void =>
    Object.entries(material).forEach(([name, pem]) => writeFileSync(node.path(name), pem as string));
  install(old);
  const backend = `--backend ${(await service(echo("a"), createSecureServer(old))).url.replace("http", "https")}/base`;
  const front = await proxy(
    `${backend} --backend-ca ${node.path("ca")} --tls-cert ${node.path("cert")} --tls-key ${node.path("key")}`,
  );
  const ask = async (ca: string): Promise<unknown> =>
    json((await once(getSecurely(`${front.url}/rooms/1`, { ca }), "response"))[0] as IncomingMessage);
  expect(await ask(old.ca)).toMatchObject({
    url: "/base/rooms/1",
    headers: { "x-forwarded-proto": "https", "x-forwarded-for": "127.0.0.1" },
  });
  const halfClosed = connectSecurely({
    host: "127.0.0.1",
    port: Number(new URL(front.url).port),
    ca: old.ca,
  });
  await once(halfClosed, "secureConnect");
  expect(statuses(await text(halfClosed.end(head("GET /rooms/2"))))).toEqual([200]);
  expect(statuses(await front.raw(head("GET /")).catch(() => ""))).toEqual([]);
  await expect(ask(renewed.ca)).rejects.toThrow(/certificate/);
  install(renewed);
  front.signal("SIGHUP");
  expect(await ask(renewed.ca)).toMatchObject({ name: "a" });
  expect(await (await proxy("--wait 300ms")).status("/rooms/1")).toBe(503);
});

test.each([
  ["--key body:id", /path:\/rooms\/:key, header/],
  ["--backend ftp://localhost", /Expected a URL/],
  ["--backend localhost:1,wieght=2", /weight=/],
  ["--backend localhost:1,localhost:1", /twice/],
  ["--backend localhost:1 --listen 1", /itself/],
  ["--timeout 30", /such as 30s/],
  ["--listen 70000", /host:port/],
  ["--tls-key x", /go together/],
  ["--backend-ca package.json", /PEM/],
])("%s is explained", async (flags, message) => {
  const { exit, err } = launch(flags);
  expect([await exit, err()]).toEqual([2, expect.stringMatching(message)]);
});
