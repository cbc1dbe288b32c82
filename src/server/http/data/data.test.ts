import { once } from "node:events";
import { connect } from "node:net";
import { gzipSync } from "node:zlib";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { binaryBytes } from "../../../core/bytes.ts";
import { failureReply } from "../../../data/engine/failures.ts";
import { FakeNode } from "../../resp/fake-node.testkit.ts";
import { TestEndpoint } from "./endpoint.testkit.ts";

let node: FakeNode;
let endpoint: TestEndpoint;
beforeAll(async () => {
  node = new FakeNode({ maxValueBytes: 100_000 });
  endpoint = await TestEndpoint.open(node);
});
afterAll(() => endpoint.close());

describe("values", () => {
  it("are stored and returned as the same bytes, never as HTML", async () => {
    const bytes = Uint8Array.of(0, 255, 10, 13, 128);
    const put = await endpoint.ask("PUT", "/default/keys/raw", bytes, { "content-type": "text/html" });
    expect(put.status).toBe(204);
    const got = await fetch(`${endpoint.url}/v1/keyspaces/default/keys/raw`);
    expect(new Uint8Array(await got.arrayBuffer())).toEqual(bytes);
    expect(got.headers.get("content-type")).toBe("application/octet-stream");
    expect(got.headers.get("x-content-type-options")).toBe("nosniff");
    expect(got.headers.get("etag")).toBe(put.headers.get("etag"));
  });

  it("sent as JSON must be valid JSON, and are returned as JSON on request", async () => {
    const bad = await endpoint.ask("PUT", "/default/keys/doc", "{", { "content-type": "application/json" });
    expect([bad.status, bad.code()]).toEqual([400, "bad-request"]);
    await endpoint.ask("PUT", "/default/keys/doc", { balance: 10 });
    const got = await endpoint.ask("GET", "/default/keys/doc", undefined, { accept: "application/json" });
    expect([got.headers.get("content-type"), got.json()]).toEqual(["application/json", { balance: 10 }]);
    await endpoint.ask("PUT", "/default/keys/doc", "no JSON");
    const not = await endpoint.ask("GET", "/default/keys/doc", undefined, { accept: "application/json" });
    expect([not.status, not.code()]).toEqual([406, "not-acceptable"]);
  });

  it("that do not exist are a definite 404, and may be empty", async () => {
    const missing = await endpoint.ask("GET", "/default/keys/nobody");
    expect([missing.status, missing.json()]).toEqual([
      404,
      {
        error: {
          code: "no-such-key",
          message: "The key does not exist.",
          hint: expect.any(String),
          definite: true,
        },
      },
    ]);
    await endpoint.ask("PUT", "/default/keys/empty");
    const empty = await endpoint.ask("GET", "/default/keys/empty");
    expect([empty.status, empty.text]).toEqual([200, ""]);
  });

  it("have keys of any bytes: slashes, spaces, percent signs, and what is no UTF-8", async () => {
    for (const key of ["a/b", "a b", "100%", "ключ", "a/", "{tag}?x#y", "."]) {
      const path = `/default/keys/${key === "." ? "%2E%2F" : encodeURIComponent(key)}`;
      await endpoint.ask("PUT", path, `value of ${key}`);
      expect((await endpoint.ask("GET", path)).text).toBe(`value of ${key}`);
    }
    const encoded = Buffer.from([0xff, 0x00]).toString("base64url");
    await endpoint.ask("PUT", `/default/keys/${encoded}?keyEncoding=base64url`, "binary");
    const listed = await endpoint.ask("GET", "/default/keys?limit=1000");
    expect((listed.json() as { keys: unknown[] }).keys).toContainEqual({ base64: "/wA=" });
    expect((await endpoint.ask("GET", `/default/keys/${encoded}?keyEncoding=base64url`)).text).toBe("binary");
  });

  it("are the same as Redis clients see, under the key prefixed with the keyspace's name", async () => {
    await endpoint.ask("PUT", "/other/keys/1", "one");
    expect((await endpoint.ask("GET", "/other/keys/1")).text).toBe("one");
    expect((await endpoint.ask("GET", "/other/keys")).json()).toEqual({ keys: ["1"], cursor: null });
    const wrong = await endpoint.ask("GET", "/default/keys/other:1");
    expect([wrong.status, wrong.text]).toEqual([400, expect.stringContaining("/v1/keyspaces/other")]);
    const unknown = await endpoint.ask("GET", "/nothing/keys/1");
    expect([unknown.status, unknown.code()]).toEqual([404, "unknown-keyspace"]);
    const unknownPut = await endpoint.ask("PUT", "/nothing/keys/1", "x");
    expect([unknownPut.status, unknownPut.code()]).toEqual([404, "unknown-keyspace"]);
  });

  it("over the size limit are refused, with or without Content-Length; the largest fits JSON", async () => {
    expect((await endpoint.ask("PUT", "/default/keys/big", "x".repeat(100_000))).status).toBe(204);
    const big = await endpoint.ask("PUT", "/default/keys/big", "x".repeat(100_001));
    expect([big.status, big.code()]).toEqual([413, "too-large"]);
    const chunks = new ReadableStream({
      start(controller) {
        for (let i = 0; i < 3; i++) controller.enqueue(new Uint8Array(50_000));
        controller.close();
      },
    });
    const chunked = await fetch(`${endpoint.url}/v1/keyspaces/default/keys/big`, {
      method: "PUT",
      body: chunks,
      duplex: "half",
    } as RequestInit);
    expect(chunked.status).toBe(413);
    const put = (value: unknown) => ({ operations: [{ op: "put", key: "big", value }] });
    const base64 = Buffer.alloc(100_000, "x").toString("base64");
    expect((await endpoint.ask("POST", "/default/batch", put({ base64 }))).status).toBe(200);
    expect((await endpoint.ask("GET", "/default/keys/big")).text).toBe("x".repeat(100_000));
    const json = await endpoint.ask("POST", "/default/batch", put("x".repeat(200_000)));
    expect([json.status, json.code()]).toEqual([413, "too-large"]);
  });

  it("that are refused are read to the end, so the sender gets the answer and not a reset", async () => {
    const socket = connect(Number(new URL(endpoint.url).port), "127.0.0.1");
    let answer = "";
    socket.on("data", (chunk) => (answer += chunk.toString()));
    const length = 20_000_000;
    const head = ["PUT /v1/keyspaces/default/keys/big HTTP/1.1", "Host: localhost", "Connection: close"];
    socket.write(`${head.join("\r\n")}\r\nContent-Length: ${length}\r\n\r\n`);
    for (let sent = 0; sent < length; sent += 1_000_000)
      await new Promise<void>((done, fail) => {
        socket.write(new Uint8Array(1_000_000), (error) => (error ? fail(error) : done()));
      });
    await once(socket, "end");
    expect(answer).toMatch(/^HTTP\/1.1 413 .*"code":"too-large"/s);
  });

  it("sent with gzip are stored decompressed; bad or unsupported encodings are refused", async () => {
    const packed = { "content-encoding": "gzip" };
    await endpoint.ask("PUT", "/default/keys/packed", gzipSync("hello"), packed);
    expect((await endpoint.ask("GET", "/default/keys/packed")).text).toBe("hello");
    const bomb = await endpoint.ask("PUT", "/default/keys/packed", gzipSync(Buffer.alloc(5_000_000)), packed);
    expect([bomb.status, bomb.code()]).toEqual([413, "too-large"]);
    expect((await endpoint.ask("PUT", "/default/keys/packed", "plain", packed)).status).toBe(400);
    const other = await endpoint.ask("PUT", "/default/keys/packed", "x", { "content-encoding": "zstd" });
    expect([other.status, other.code()]).toEqual([415, "unsupported-media-type"]);
    expect((await endpoint.ask("GET", "/default/keys/packed")).text).toBe("hello");
  });

  it("get the Content-Type that Accept asks for, if the value is of that type", async () => {
    await endpoint.ask("PUT", "/default/keys/doc", { a: 1 });
    await endpoint.ask("PUT", "/default/keys/word", "no JSON");
    const typeOf = async (key: string, accept: string): Promise<unknown> => {
      const { status, headers } = await endpoint.ask("GET", `/default/keys/${key}`, undefined, { accept });
      return status === 200 ? headers.get("content-type") : status;
    };
    const axios = "application/json, text/plain, */*";
    expect([await typeOf("doc", axios), await typeOf("word", axios)]).toEqual([
      "application/json",
      "application/octet-stream",
    ]);
    expect(await typeOf("doc", "application/json;q=0, */*")).toBe("application/octet-stream");
    expect(await typeOf("word", "application/json, */*;q=0")).toBe(406);
  });
});

describe("compare-and-set", () => {
  it("writes only over the version that was read", async () => {
    const first = await endpoint.ask("PUT", "/default/keys/cas", "1");
    const tag = first.headers.get("etag")!;
    const second = await endpoint.ask("PUT", "/default/keys/cas", "2", { "if-match": tag });
    expect(second.status).toBe(204);
    const late = await endpoint.ask("PUT", "/default/keys/cas", "3", { "if-match": tag });
    expect([late.status, late.code()]).toEqual([412, "precondition-failed"]);
    expect((await endpoint.ask("GET", "/default/keys/cas")).text).toBe("2");
    expect((await endpoint.ask("DELETE", "/default/keys/cas", undefined, { "if-match": tag })).status).toBe(
      412,
    );
    const present = second.headers.get("etag")!;
    const deleted = await endpoint.ask("DELETE", "/default/keys/cas", undefined, { "if-match": present });
    expect([deleted.status, deleted.json()]).toEqual([200, { deleted: true }]);
    await endpoint.ask("PUT", "/default/keys/cas", "again");
    expect((await endpoint.ask("PUT", "/default/keys/cas", "4", { "if-match": present })).status).toBe(412);
  });

  it("supports create-only, replace-only, and 304 for a matching If-None-Match", async () => {
    const path = "/default/keys/once";
    expect((await endpoint.ask("PUT", path, "x", { "if-match": "*" })).status).toBe(412);
    expect((await endpoint.ask("DELETE", path, undefined, { "if-match": "*" })).status).toBe(412);
    const created = await endpoint.ask("PUT", path, "x", { "if-none-match": "*" });
    expect(created.status).toBe(204);
    expect((await endpoint.ask("PUT", path, "y", { "if-none-match": "*" })).status).toBe(412);
    expect((await endpoint.ask("PUT", path, "z", { "if-match": "*" })).status).toBe(204);
    const etag = (await endpoint.ask("GET", path)).headers.get("etag")!;
    const known = await endpoint.ask("GET", path, undefined, { "if-none-match": `"1", ${etag}` });
    expect([known.status, known.text]).toEqual([304, ""]);
  });

  it("accepts only a single strong ETag", async () => {
    const path = "/default/keys/tags";
    const put = await endpoint.ask("PUT", path, "x");
    const etag = put.headers.get("etag")!;
    const weak = await endpoint.ask("PUT", path, "y", { "if-match": `W/${etag}` });
    expect([weak.status, weak.text]).toEqual([412, expect.stringContaining("leave W/ out")]);
    expect((await endpoint.ask("PUT", path, "y", { "if-match": '"1", "2"' })).status).toBe(400);
    expect((await endpoint.ask("PUT", path, "y", { "if-match": etag, "if-none-match": "*" })).status).toBe(
      400,
    );
    expect((await endpoint.ask("GET", path)).text).toBe("x");
  });
});

describe("expiry", () => {
  it("is set with the value or later, shown in milliseconds, kept or removed", async () => {
    const path = "/default/keys/session";
    await endpoint.ask("PUT", `${path}?ttl=1h`, "x");
    const ttl = async (): Promise<number | null> => {
      const header = (await endpoint.ask("GET", path)).headers.get("kvorum-ttl");
      return header === null ? null : Number(header);
    };
    expect(await ttl()).toBeGreaterThan(3_590_000);
    await endpoint.ask("PUT", `${path}?keepTtl=true`, "y");
    expect(await ttl()).toBeLessThanOrEqual(3_600_000);
    expect((await endpoint.ask("POST", `${path}/expire`, { ttl: null })).json()).toEqual({ changed: true });
    expect(await ttl()).toBeNull();
    expect((await endpoint.ask("POST", `${path}/expire`, { ttl: "60s" })).json()).toEqual({ changed: true });
    expect(await ttl()).toBeLessThanOrEqual(60_000);
  });
});

describe("a duration", () => {
  it("without a unit is refused in the query, in headers and in JSON, with both spellings", async () => {
    const answers = await Promise.all([
      endpoint.ask("PUT", "/default/keys/t?ttl=600", "x"),
      endpoint.ask("PUT", "/default/keys/t", "x", { "kvorum-timeout": "600" }),
      endpoint.ask("PUT", "/default/keys/t", "x", { "idempotency-key": "k", "idempotency-expires": "600" }),
      ...[600, "600"].flatMap((given) => [
        endpoint.ask("POST", "/default/keys/t/expire", { ttl: given }),
        endpoint.ask("POST", "/default/queues/q/jobs", { data: "x", delay: given }),
      ]),
    ]);
    for (const { status, text } of answers)
      expect([status, text]).toEqual([400, expect.stringContaining("600s or 600ms")]);
  });

  it("may be 0, or the timeout that the command line of 1.4.0 sends", async () => {
    const job = await endpoint.ask(
      "POST",
      "/default/queues/q/jobs",
      { data: "x", delay: 0 },
      { "kvorum-timeout": "5000" },
    );
    expect(job.status).toBeLessThan(300);
  });

  it.each([1_900_000_000, "2030-01-31T08:00:00", "2030-01-31"])("and the time %s are refused", async (at) => {
    const { text } = await endpoint.ask("POST", "/default/queues/q/jobs", { data: "x", at });
    expect(text).toContain("(not seconds) since 1970, or a time with its zone");
  });

  it("has a unit, and the answer shows how it was read", async () => {
    const understood = async (ttl: string): Promise<string | null> =>
      (await endpoint.ask("PUT", `/default/keys/t?ttl=${ttl}`, "x")).headers.get("kvorum-expires-in");
    const given = ["30ms", "500ms", "30s", "5m", "90m", "2h", "36h", "7d"];
    expect(await Promise.all(given.map(understood))).toEqual([
      "30ms",
      "500ms",
      "30s",
      "5m",
      "90m",
      "2h",
      "36h",
      "7d",
    ]);
    const later = await endpoint.ask("POST", "/default/keys/t/expire", { ttl: "2000ms" });
    expect(later.headers.get("kvorum-expires-in")).toBe("2s");
    expect((await endpoint.ask("GET", "/default/keys/t")).headers.get("kvorum-expires-in")).toMatch(
      /^\d+m?s$/,
    );
  });
});

describe("names that URLs cannot hold", () => {
  it("never read another resource, and are given in base64url", async () => {
    await endpoint.ask("POST", "/default/maps/m/set", { fields: [{ name: "f", value: "1" }] });
    // fetch sends /keys/ and /maps/m/ for these.
    for (const path of [
      "/default/keys/.",
      "/default/maps/m/fields/..",
      "/default/keys//",
      "/default/sets/s/",
    ]) {
      const answer = await endpoint.ask("GET", path);
      expect([path, answer.status, answer.text]).toEqual([
        path,
        400,
        expect.stringContaining("keyEncoding=base64url"),
      ]);
    }
    for (const [name, encoded] of [
      [".", "Lg"],
      ["..", "Li4="],
      ["", "="],
    ] as const) {
      await endpoint.ask("PUT", `/default/keys/${encoded}?keyEncoding=base64url`, `named ${name}`);
      const batch = await endpoint.ask("POST", "/default/batch", { operations: [{ op: "get", key: name }] });
      expect(batch.json()).toEqual({ results: [{ value: `named ${name}` }] });
    }
  });
});

describe("JSON that is sent", () => {
  const members = async (): Promise<unknown> => (await endpoint.ask("GET", "/default/sets/names")).json();
  const add = (body: string | Uint8Array, type?: string) =>
    endpoint.ask("POST", "/default/sets/names/add", body, type === undefined ? {} : { "content-type": type });
  const body = '{"members":["Zoë"]}';

  it("is decoded as UTF-8, or refused with the cause", async () => {
    const json = "application/json";
    const forms: [Uint8Array, string][] = [
      [Buffer.from(body), json],
      [Buffer.from(`\ufeff${body}`), 'Application/JSON; charset="UTF-8"'],
      [Buffer.from(body.replace("ë", "\\u00eb")), `${json}; charset=ISO-8859-1`],
      [Buffer.from(body), "application/vnd.api+json"],
    ];
    for (const [bytes, type] of forms) expect([type, (await add(bytes, type)).status]).toEqual([type, 200]);
    // Bytes have no type of their own.
    expect((await add(Buffer.from(body))).status).toBe(200);
    const refused: [Uint8Array, string, number][] = [
      [Buffer.from(body, "latin1"), json, 400],
      [Buffer.from(body, "latin1"), `${json}; charset=windows-1252`, 415],
      // In the charset that it names, this is "ZoÃ«".
      [Buffer.from(body), `${json}; charset=windows-1252`, 415],
      [Buffer.from(`\ufeff${body}`, "utf16le"), `${json};charset=utf-16`, 415],
      [Buffer.from('{"members":["Al"]}', "utf16le"), `${json};charset=utf-16le`, 400],
    ];
    for (const [bytes, type, status] of refused) {
      const answer = await add(bytes, type);
      expect([type, answer.status, answer.text]).toEqual([
        type,
        status,
        expect.stringContaining("not UTF-8"),
      ]);
    }
    expect(await members()).toEqual({ members: ["Zoë"], cursor: null });
    const stored = await endpoint.ask("PUT", "/default/keys/x", Buffer.from('"Zoë"', "latin1"), {
      "content-type": json,
    });
    expect([stored.status, stored.text]).toEqual([400, expect.stringContaining("not JSON in UTF-8")]);
  });

  it("may be an empty body of any Content-Type where no body is needed", async () => {
    for (const type of ["application/x-www-form-urlencoded", "application/json"]) {
      const answer = await endpoint.ask("POST", "/default/counters/nothing/increment", "", {
        "content-type": type,
      });
      expect([type, answer.status]).toEqual([type, 200]);
    }
    const needed = await endpoint.ask("POST", "/default/sets/names/add", "", {
      "content-type": "application/json",
    });
    expect([needed.status, needed.text]).toEqual([400, expect.stringContaining("the body is empty")]);
  });
});

describe("counters, sets and maps", () => {
  it("counters go beyond the precision of a JSON number", async () => {
    const path = "/default/counters/likes";
    expect((await endpoint.ask("GET", path)).json()).toEqual({ value: 0 });
    expect((await endpoint.ask("POST", `${path}/increment`)).json()).toEqual({ value: 1 });
    expect((await endpoint.ask("POST", `${path}/increment`, { by: -3 })).json()).toEqual({ value: -2 });
    const large = await endpoint.ask("POST", `${path}/increment`, { by: "9223372036854775807" });
    expect(large.json()).toEqual({ value: "9223372036854775805" });
    expect((await endpoint.ask("GET", path)).json()).toEqual({ value: "9223372036854775805" });
    expect((await endpoint.ask("POST", `${path}/increment`, { by: "9223372036854775807" })).status).toBe(400);
  });

  it("sets hold distinct members", async () => {
    const path = "/default/sets/friends";
    expect((await endpoint.ask("POST", `${path}/add`, { members: ["a", "b", "a"] })).json()).toEqual({
      added: 2,
    });
    expect((await endpoint.ask("GET", path)).json()).toEqual({ members: ["a", "b"], cursor: null });
    expect((await endpoint.ask("GET", `${path}/members/a`)).json()).toEqual({ member: true });
    expect((await endpoint.ask("GET", `${path}/members/c`)).json()).toEqual({ member: false });
    expect((await endpoint.ask("POST", `${path}/remove`, { members: ["a", "c"] })).json()).toEqual({
      removed: 1,
    });
    const page = await endpoint.ask("GET", "/default/keys/friends");
    expect([page.status, page.code()]).toEqual([409, "wrong-type"]);
    expect((await endpoint.ask("POST", "/default/maps/friends/set", FIELDS)).status).toBe(409);
  });

  it("maps hold bytes under fields", async () => {
    const path = "/default/maps/user";
    expect((await endpoint.ask("POST", `${path}/set`, FIELDS)).json()).toEqual({ added: 2 });
    expect((await endpoint.ask("GET", path)).json()).toEqual({ ...FIELDS, cursor: null });
    expect((await endpoint.ask("PUT", `${path}/fields/age`, "41")).status).toBe(204);
    expect((await endpoint.ask("POST", `${path}/fields/age/increment`)).json()).toEqual({ value: 42 });
    expect((await endpoint.ask("GET", `${path}/fields/age`)).text).toBe("42");
    expect((await endpoint.ask("GET", `${path}/fields/none`)).status).toBe(404);
    expect((await endpoint.ask("POST", `${path}/remove`, { fields: ["age", "x"] })).json()).toEqual({
      removed: 1,
    });
  });
});

const FIELDS = {
  fields: [
    { name: "age", value: "40" },
    { name: "name", value: { base64: "/w==" } },
  ],
};

describe("pages", () => {
  it("list every key once, by prefix and type, over all shards", async () => {
    for (let i = 0; i < 57; i++) await endpoint.ask("PUT", `/default/keys/page${i}`, "x");
    await endpoint.ask("POST", "/default/sets/page-set/add", { members: ["m"] });
    const all = async (query: string): Promise<unknown[]> => {
      const keys: unknown[] = [];
      let cursor: string | null = "";
      while (cursor !== null) {
        const after: string = cursor === "" ? "" : `&cursor=${cursor}`;
        const page = (await endpoint.ask("GET", `/default/keys?${query}${after}`)).json() as {
          keys: unknown[];
          cursor: string | null;
        };
        expect(page.keys.length).toBeLessThanOrEqual(7);
        keys.push(...page.keys);
        cursor = page.cursor;
      }
      return keys;
    };
    const expected = Array.from({ length: 57 }, (_, i) => `page${i}`);
    const keys = await all("limit=7&prefix=page&type=value");
    expect([keys.length, new Set(keys)]).toEqual([57, new Set(expected)]);
    expect(await all("limit=7&prefix=page&type=set")).toEqual(["page-set"]);
    expect((await all("limit=7&prefix=page5")).length).toBe(8);
    const forged = await endpoint.ask("GET", "/default/keys?cursor=k999.");
    expect([forged.status, forged.text]).toEqual([400, expect.stringContaining("cursor")]);
  });

  it("walk a large set", async () => {
    const members = Array.from({ length: 250 }, (_, i) => `m${i}`);
    await endpoint.ask("POST", "/default/sets/large/add", { members });
    const seen: string[] = [];
    let query = "limit=100";
    for (let page = 0; page < 3; page++) {
      const body = (await endpoint.ask("GET", `/default/sets/large?${query}`)).json() as {
        members: string[];
        cursor: string | null;
      };
      seen.push(...body.members);
      query = `limit=100&cursor=${body.cursor}`;
    }
    expect(seen.toSorted()).toEqual(members.toSorted());
  });
});

describe("batches", () => {
  it("are one step over the keys of one tag", async () => {
    const operations = [
      { op: "put", key: "{b}1", value: "x", ttl: "1h" },
      { op: "get", key: "{b}1" },
      { op: "get", key: "{b}none" },
      { op: "increment", key: "{b}count", by: 5 },
      { op: "add", key: "{b}set", members: ["m"] },
      { op: "increment", key: "{b}set" },
      { op: "remove", key: "{b}set", members: ["m"] },
      { op: "setField", key: "{b}map", field: "f", value: "v" },
      { op: "removeField", key: "{b}map", field: "f" },
      { op: "delete", key: "{b}1" },
    ];
    const done = await endpoint.ask("POST", "/other/batch", { operations });
    expect([done.status, done.json()]).toEqual([
      200,
      {
        results: [
          {},
          { value: "x" },
          { value: null },
          { value: 5 },
          { added: 1 },
          { error: expect.objectContaining({ code: "wrong-type", definite: true }) },
          { removed: 1 },
          { added: 1 },
          { removed: 1 },
          { deleted: true },
        ],
      },
    ]);
  });

  it("are refused across shards, and run only if the expected versions match", async () => {
    const [a, b] = FakeNode.apart();
    const put = (key: string): object => ({ op: "put", key, value: "x" });
    const apart = await endpoint.ask("POST", "/default/batch", { operations: [put(a), put(b)] });
    expect([apart.status, apart.code()]).toEqual([409, "cross-shard"]);

    const lock = { if: [{ key: "{l}lock", version: null }], operations: [put("{l}lock"), put("{l}data")] };
    expect((await endpoint.ask("POST", "/default/batch", lock)).status).toBe(200);
    expect((await endpoint.ask("POST", "/default/batch", lock)).status).toBe(412);
    const etag = (await endpoint.ask("GET", "/default/keys/%7Bl%7Dlock")).headers.get("etag")!;
    const version = Number(etag.slice(1, -1));
    const swap = { if: [{ key: "{l}lock", version }], operations: [put("{l}lock")] };
    expect((await endpoint.ask("POST", "/default/batch", swap)).status).toBe(200);
    expect((await endpoint.ask("POST", "/default/batch", swap)).status).toBe(412);
  });
});

describe("the error for a bad request", () => {
  it.each([
    ["GET", "/default/keys/a?consistancy=stale", undefined, /consistancy/],
    ["GET", "/default/keys/a?consistency=eventual", undefined, /consistency/],
    ["PUT", "/default/keys/a?ttl=soon", "x", /ttl: expected a duration/],
    ["PUT", "/default/keys/a?ttl=0", "x", /ttl: expected a duration above 0/],
    ["PUT", "/default/keys/a?ttl=999999999999d", "x", /ttl: expected a duration/],
    ["GET", "/default/keys/a?timeout=2h", undefined, /timeout: expected at most 25000 ms/],
    ["GET", "/default/keys?limit=0", undefined, /limit: expected a whole number from 1 to 1000/],
    ["POST", "/default/sets/s/add", { members: [] }, /members/],
    ["POST", "/default/sets/s/add", { members: [1] }, /members\.0: expected text/],
    ["POST", "/default/counters/c/increment", { by: 1.5 }, /by: expected a whole number/],
    ["POST", "/default/counters/c/increment", { by: 2 ** 53 + 2 }, /by: expected .* its digits as text/],
    ["POST", "/default/counters/c/increment", { by: "1".repeat(20) }, /by: expected .* its digits as text/],
    ["POST", "/default/batch", { operations: [{ op: "destroy", key: "a" }] }, /operations\.0\.op/],
    ["GET", "/default/keys/a!?keyEncoding=base64url", undefined, /key: "a!" is not base64url/],
  ])("names the problem: %s %s", async (method, path, body, message) => {
    const answer = await endpoint.ask(method, path, body);
    expect(answer.status).toBe(400);
    expect(answer.json()).toMatchObject({
      error: { code: "bad-request", message: expect.stringMatching(message), definite: true },
    });
  });

  it("covers a wrong method, a form body, and a bad header", async () => {
    const wrong = await endpoint.ask("POST", "/default/keys/a", {});
    expect([wrong.status, wrong.headers.get("allow")]).toEqual([405, "DELETE, GET, HEAD, PUT"]);
    const form = await endpoint.ask("POST", "/default/sets/s/add", "members=a", {
      "content-type": "application/x-www-form-urlencoded",
    });
    expect(form.status).toBe(415);
    const header = await endpoint.ask("GET", "/default/keys/a", undefined, { "kvorum-timeout": "long" });
    expect([header.status, header.text]).toEqual([400, expect.stringContaining("Kvorum-Timeout")]);
    const key = await endpoint.ask("PUT", "/default/keys/a", "x", { "idempotency-key": "a b" });
    expect([key.status, key.text]).toEqual([400, expect.stringContaining("Idempotency-Key")]);
  });

  it("says whether it is definite: a request that may have run is never reported as failed", async () => {
    node.failure = failureReply("timeout", "No answer in 5 s.");
    const answer = await endpoint.ask("POST", "/default/counters/c/increment");
    node.failure = null;
    expect([answer.status, answer.json()]).toEqual([
      504,
      {
        error: {
          code: "timeout",
          message: "No answer in 5 s.",
          hint: expect.stringContaining("whether it took effect"),
          definite: false,
        },
      },
    ]);
  });
});

describe("a request passes to the node", () => {
  it("its timeout, its consistency and its idempotency key", async () => {
    await endpoint.ask("GET", "/default/keys/a?consistency=stale&timeout=2s");
    expect(node.lastOptions).toEqual({ consistency: "stale", timeout: 2000 });
    await endpoint.ask("GET", "/default/keys/a?consistency=stale&maxStaleness=250ms");
    expect(node.lastOptions).toEqual({ consistency: "stale", maxStaleness: 250 });
    await endpoint.ask("POST", "/default/counters/c/increment?ack=all");
    expect(node.lastOptions).toEqual({ keyspace: "default", connection: expect.any(Object), ack: "all" });
    const wrong = await endpoint.ask("POST", "/default/counters/c/increment?ack=most");
    expect([wrong.status, wrong.text]).toEqual([400, expect.stringContaining("ack")]);
    const contradiction = await endpoint.ask("GET", "/default/keys/a?maxStaleness=250ms");
    expect([contradiction.status, contradiction.text]).toEqual([
      400,
      expect.stringContaining("maxStaleness"),
    ]);
    await endpoint.ask("GET", "/default/keys/a", undefined, { "kvorum-timeout": "300ms" });
    expect(node.lastOptions).toEqual({ timeout: 300 });
    await endpoint.ask("POST", "/default/counters/c/increment", undefined, {
      "idempotency-key": "k-1",
      "idempotency-expires": "1d",
    });
    expect(node.lastOptions).toEqual({
      keyspace: "default",
      connection: expect.any(Object),
      envelope: { kind: "idempotency", key: binaryBytes("k-1"), lifetime: 86_400_000 },
    });
  });
});

describe("web pages of other origins", () => {
  const asked = (origin: string, extra: Record<string, string> = {}) => ({ origin, ...extra });

  it("are refused unless corsOrigins names them, and then reach only the data routes", async () => {
    const preflight = { "access-control-request-method": "PUT" };
    const invited = await endpoint.ask(
      "OPTIONS",
      "/default/keys/a",
      undefined,
      asked("https://app.example", preflight),
    );
    expect(invited.status).toBe(204);
    expect(invited.headers.get("access-control-allow-origin")).toBe("https://app.example");
    expect(invited.headers.get("access-control-allow-methods")).toContain("PUT");
    const put = await endpoint.ask("PUT", "/default/keys/a", "x", asked("https://app.example"));
    expect([put.status, put.headers.get("access-control-allow-origin")]).toEqual([
      204,
      "https://app.example",
    ]);
    expect(put.headers.get("access-control-expose-headers")).toContain("etag");
    expect(put.headers.get("vary")).toContain("origin");

    for (const origin of ["https://evil.example", "https://app.example.evil.example", "null"]) {
      const stranger = await endpoint.ask("OPTIONS", "/default/keys/a", undefined, asked(origin, preflight));
      expect([stranger.status, stranger.headers.get("access-control-allow-origin")]).toEqual([403, null]);
      expect((await endpoint.ask("PUT", "/default/keys/a", "y", asked(origin))).status).toBe(403);
      const read = await endpoint.ask("GET", "/default/keys/a", undefined, asked(origin));
      expect(read.headers.get("access-control-allow-origin")).toBeNull();
    }
    const admin = await fetch(`${endpoint.url}/v1/admin`, {
      method: "POST",
      headers: { origin: "https://app.example", "content-type": "application/json" },
      body: JSON.stringify({ type: "keyspace-drop", name: "default" }),
    });
    expect(admin.status).toBe(403);
  });
});
