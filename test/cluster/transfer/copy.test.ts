import { existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { gunzipSync, gzipSync } from "node:zlib";
import type { Redis } from "ioredis";
import { describe, expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../src/cli/shared/launch/free-ports.ts";
import { withoutMarks } from "../../../src/cli/tools/transfer/marks.testkit.ts";
import { startRedis } from "../../redis/differential/redis.testkit.ts";
import { lacks } from "../../requirements.ts";
import { contents, FAR, LIBRARY, numbered, PASSWORD, Stage } from "./stage.testkit.ts";

/** Every type, with `count` elements of `width` bytes. */
async function fill(redis: Redis, count: number, width: number): Promise<void> {
  const names = numbered(count).map((name) => name.padEnd(width, "é"));
  const binary = Buffer.from([0, 255, 13, 10, 128]);
  await redis.mset(
    binary,
    binary,
    "",
    "",
    "long",
    names.join(""),
    "number",
    "9007199254740993",
    "mark",
    "\ufeff\u202e\u2028",
  );
  await redis.rpush("list", ...names, binary, 7, 7);
  await redis.sadd("set", ...names, binary);
  await redis.sadd("integers", 1, -70_000);
  await redis.hset("hash", ...names.flatMap((name) => [name, name]), binary, binary, "1", "");
  await redis.hset("odd", "__proto__", "x", "base64", "y");
  await redis.zadd("zset", ...names.flatMap((name, i) => [i / 7, name]), "-inf", "low", "5e-324", "tiny");
  await Promise.all(
    names.map((name, i) => redis.xadd("stream", `${i + 1}-18446744073709551615`, "f", name, "f", i)),
  );
  await redis.xgroup("CREATE", "stream", "g", 0);
  await redis.xreadgroup("GROUP", "g", "ann", "COUNT", 2, "STREAMS", "stream", ">");
  await redis.xdel("stream", `${count}-18446744073709551615`);
  await redis.xgroup("CREATE", "empty", "g", 0, "MKSTREAM");
  for (const key of ["long", "list", "stream"]) await redis.pexpireat(key, FAR);
}

const rdb = (version: string, body: string): Buffer =>
  Buffer.from(`REDIS${version}${body}\xff${"\0".repeat(8)}`, "latin1");

describe.skipIf(lacks("redis-server"))("import and export", () => {
  const stage = new Stage();
  const saved = async (): Promise<Buffer> => {
    await stage.redis.save();
    return readFileSync(stage.path("dump.rdb"));
  };

  test.each([
    ["small", 5, 3],
    ["large", 150, 4_500],
  ])("%s values of every type survive every kind of import and export", async (size, count, width) => {
    const { redis, kvorum, url } = stage;
    await fill(redis, count, width);
    const expected = await contents(redis);
    const file = stage.path(`${size}.jsonl.gz`);
    await saved();
    for (const source of [url, stage.path("dump.rdb"), file]) {
      if (source === file) await stage.ok(`export ${file}`);
      await kvorum.flushall();
      expect(await stage.ok(`import ${source}`)).toBe("ok  13 keys written; 13 compared, all equal\n");
      expect(await contents(kvorum)).toEqual(expected);
    }
    expect(await kvorum.pexpiretime("list")).toBe(FAR);
    expect(gunzipSync(readFileSync(file)).includes('"append":true')).toBe(size === "large");
    expect(await stage.fails(`export ${file}`, "", 2)).toContain("exists");
    await redis.flushall();
    await stage.ok(`export ${url}`);
    expect(await contents(redis)).toEqual(expected);
  });

  test("a file gets all siblings, and a server the latest only if the loss is accepted", async () => {
    await stage.ok("keyspace create carts --replication gossip --conflicts siblings --shards 1");
    await stage.writeConcurrently("set", "carts:a");
    await stage.writeConcurrently("hset", "carts:b", "f");
    await stage.kvorum.hset("carts:b", "e", "alone");
    await stage.kvorum.set("carts:c", "alone");
    const file = stage.path("siblings.jsonl");
    await stage.ok(`export ${file}`);
    const lines = withoutMarks(readFileSync(file, "utf8")).trim().split("\n").sort();
    const values = ["3", "2", "1"];
    expect(lines.map((line): unknown => JSON.parse(line))).toEqual([
      { key: "carts:a", type: "string", value: "3", siblings: [{ values }] },
      { key: "carts:b", type: "hash", value: { e: "alone", f: "3" }, siblings: [{ field: "f", values }] },
      { key: "carts:c", type: "string", value: "alone" },
    ]);
    for (const line of [`export ${stage.url}`, `import ${file} --existing replace`]) {
      expect(await stage.fails(line)).toMatch(/cannot copy all of 2 keys[^]*Nothing was written/);
      expect(await stage.start(`${line} --skip-unsupported`).ended).toEqual({
        code: 0,
        out: expect.stringMatching(/2 keys.* copied in part/),
        err: expect.stringContaining('"carts:b": without the siblings'),
      });
    }
  });

  test("an empty list of siblings loses nothing, and anything but a list is refused", async () => {
    const line = (siblings: unknown): string => JSON.stringify({ key: "a", value: "1", siblings });
    expect(await stage.ok("import -", line([]))).not.toContain("in part");
    expect(await stage.fails("import -", line("2"))).toContain("line 1: siblings must be an array");
  });

  test("the comparison names each kind of difference", async () => {
    const { redis, kvorum, url } = stage;
    await fill(redis, 5, 3);
    await stage.ok(`import ${url}`);
    await kvorum
      .multi()
      .del("number")
      .persist("long")
      .set("set", "")
      .rpoplpush("list", "list")
      .zincrby("zset", 1, "tiny")
      .exec();
    await kvorum.hset("odd", "__proto__", "y", "base64", "x");
    await kvorum.xack("stream", "g", "1-18446744073709551615");
    expect(
      (await stage.fails(`import ${url} --compare-only`)).match(/(?<=^differs: ).*/gm)?.toSorted(),
    ).toEqual([
      '"list": another value',
      '"long": another expiry',
      '"number": missing',
      '"odd": another value',
      '"set": another type',
      '"stream": another value',
      '"zset": another value',
    ]);
  });

  test("existing keys are overwritten only when asked", async () => {
    const { redis, kvorum, url } = stage;
    await redis.mset("a", "new", "b", "new");
    await kvorum.set("a", "old");
    expect(await stage.fails(`import ${url}`)).toMatch(/in the way: "a"[^]*Nothing was written/);
    await stage.ok(`import ${url} --existing replace --dry-run`);
    expect(await kvorum.mget("a", "b")).toEqual(["old", null]);
    expect(await stage.ok(`import ${url} --existing keep`)).toContain("1 existing kept");
    expect(await kvorum.mget("a", "b")).toEqual(["old", "new"]);
    expect(await stage.fails(`export ${url}`)).toContain("already has 2");
    await stage.ok(`import ${url} --existing replace`);
    expect(await kvorum.get("a")).toBe("new");
  });

  test("keys go to the keyspace that they name, if it can hold them", async () => {
    const { redis, kvorum, url } = stage;
    await fill(redis, 40, 3);
    const refusal = await stage.fails(`import ${url} --prefix likes:`);
    expect(refusal).toContain('"likes:list": the gossip keyspace likes holds no list');
    expect(refusal).toContain("10 keys for the keyspace likes (gossip)");
    expect(await kvorum.dbsize()).toBe(0);
    expect(await stage.ok(`import ${url} --prefix likes: --skip-unsupported`)).toContain("10 compared");
    expect(await stage.ok(`import ${url} --prefix flags: --skip-unsupported`)).toContain("5 compared");
    expect((await contents(kvorum))["likes:zset"]).toEqual((await contents(redis))["zset"]);
    expect(withoutMarks(await stage.ok("export - --keyspace likes --match *:num*"))).toBe(
      '{"key":"likes:number","type":"string","value":"9007199254740993"}\n',
    );
    expect(await stage.fails("import -", '{"key":"likes:s","type":"set","value":[1],"ttl":9000}')).toContain(
      "only strings expire",
    );
  });

  test("prefixes that name no keyspace yet are pointed out", async () => {
    await stage.redis.mset(
      ["cart:1", "user:1", "user:2", "likes:1", "No name:1", "plain"].flatMap((key) => [key, 1]),
    );
    const { err } = await stage.start(`import ${stage.url} --dry-run`).ended;
    expect(err).toContain("default gets user:* (2), cart:* (1). Creating");
  });

  test("a key whose later piece is too large replaces nothing", async () => {
    await stage.ok("keyspace create tiny --shards 1 --max-value-bytes 1024");
    await stage.kvorum.set("tiny:l", "old");
    const head = '{"key":"tiny:l","type":"list"';
    const lines = `${head},"value":[1]}\n${head},"append":true,"value":["${"x".repeat(2_000)}"]}`;
    expect(await stage.ok("import - --existing replace --skip-unsupported", lines)).toContain("1 KiB");
    expect(await stage.kvorum.get("tiny:l")).toBe("old");
  });

  test("a collection may be larger than the keyspace's largest value, and leaves without the keyspace's name", async () => {
    const { redis, url } = stage;
    await stage.ok("keyspace create narrow --shards 1 --max-value-bytes 1024");
    await fill(redis, 8, 100);
    await redis.del("long");
    const expected = await contents(redis);
    await stage.ok(`import ${url} --prefix narrow:`);
    await redis.flushall();
    await stage.ok(`export ${url} --keyspace narrow --match narrow:* --strip-keyspace`);
    expect(await contents(redis)).toEqual(expected);
    expect(await stage.fails("export - --strip-keyspace", "", 2)).toContain("Add --keyspace");
  });

  test("a failed copy with --existing keep names the incomplete keys to delete", async () => {
    const { redis, kvorum, url } = stage;
    await kvorum.rpush("list", ...numbered(18).map((name) => name.padEnd(70_000)));
    await redis.call("ACL", "SETUSER", "ann", "on", ">x", "~*", "+@all", "-rpush");
    expect(await stage.fails(`export ${url.replace("//", "//ann:x@")} --existing keep`)).toContain(
      'delete what may be incomplete ("list") and run it again\n',
    );
  });

  test("several databases are neither mixed nor forgotten", async () => {
    const { redis, kvorum, url } = stage;
    await redis.multi().set("k", "three").move("k", 3).set("k", "zero").exec();
    const file = gzipSync(await saved());
    const inDatabase = async (server: typeof kvorum, db: number): Promise<unknown> =>
      (await server.multi().select(db).get("k").select(0).exec())![1]![1];
    for (const source of [url, "-"]) {
      expect(await stage.fails(`import ${source} --kvorum-db 1`, file, 2)).toContain("keys in database 3");
      await stage.ok(`import ${source}`, file);
      expect([await inDatabase(kvorum, 0), await inDatabase(kvorum, 3)]).toEqual(["zero", "three"]);
      await kvorum.flushdb();
      expect(await stage.fails(`import ${source}`, file, 1)).toMatch(/exist/);
      expect(await kvorum.dbsize()).toBe(0);
      await kvorum.flushall();
    }
    await stage.ok(`import ${url}/3 --kvorum-db 5`);
    await stage.ok(`export ${url}`);
    expect(await inDatabase(redis, 5)).toBe("three");
    const lines = await stage.ok("export -");
    await kvorum.flushall();
    await stage.ok("import -", Buffer.from(lines));
    expect([await inDatabase(kvorum, 0), await inDatabase(kvorum, 5)]).toEqual([null, "three"]);
    await stage.ok(`import ${url}/3 --kvorum-db 0 --prefix a:`);
    await stage.ok("import - --db 3 --kvorum-db 0 --prefix b:", file);
    await stage.ok("import - --db 0", file);
    expect(await kvorum.mget("a:k", "b:k", "k")).toEqual(["three", "three", "zero"]);
  });

  test.each([
    ["import - --db 3", "Add --kvorum-db 3"],
    ["import URL/3", "Add --kvorum-db 3"],
    ["import URL/3 --live", "Add --kvorum-db 3"],
    ["export URL/3", "Add --kvorum-db 3"],
    ["export - --kvorum-db 3", "Add --db 3"],
    ["import URL/3 --db 4 --kvorum-db 4", "--db names 4"],
    ["import --switch --db 3", "--db"],
    ["import URL --switch", "takes no source"],
    ["import - --strict", "Remove it"],
  ])("%s is refused with the step to take", async (line, step) => {
    expect(await stage.fails(line.replace("URL", stage.url), "", 2)).toContain(step);
  });

  test("no part of an export passes for the whole, but its lines may be sorted, joined and added to", async () => {
    const { kvorum } = stage;
    await kvorum.mset("a", 1, "b", 2);
    const lines = (await stage.ok("export -")).split(/(?<=\n)/);
    await kvorum.flushall();
    const cuts = lines.map((_, at) => lines.slice(0, at));
    for (const part of [...cuts, lines.slice(2), [...cuts[1]!, ...lines]])
      expect(await stage.fails("import -", part.join(""))).toMatch(/is empty|only a part of an export/);
    const object = '{"object":"o"}\n';
    expect(await stage.fails("import -", lines[0]! + object)).toContain("lacks the last line");
    expect(await kvorum.dbsize()).toBe(0);
    const joined = [...lines.toSorted(), lines[0], object, lines.at(-1), '{"key":"c","value":3}'];
    expect(await stage.ok("import -", joined.join(""))).toMatch(/1 object written; 3 keys written/);
  });

  test("an export is private, also over a public file and the remains of an earlier one", async () => {
    const file = stage.path("private.jsonl");
    for (const each of [file, `${file}.${process.pid}.partial`]) writeFileSync(each, "", { mode: 0o644 });
    await stage.ok(`export ${file} --existing replace`);
    expect(statSync(file).mode & 0o777).toBe(0o600);
  });

  test("a replica that has lost its master is refused", async () => {
    const [port] = await freePorts(1);
    await stage.redis.replicaof("127.0.0.1", port!);
    onTestFinished(async () => void (await stage.redis.replicaof("NO", "ONE")));
    expect(await stage.fails(`import ${stage.url}`)).toContain("cut off from its master");
  });

  test("function libraries are copied too", async () => {
    const { redis, kvorum, url } = stage;
    await redis.function("LOAD", LIBRARY);
    await stage.ok(`import ${url}`);
    for (const input of [await saved(), await stage.ok("export -")]) {
      await kvorum.function("FLUSH");
      await stage.ok("import -", input);
      expect(await kvorum.fcall("hi", 0)).toBe("hé");
    }
    await redis.function("LOAD", "REPLACE", `${LIBRARY} `);
    expect(await stage.fails(`export ${url}`)).toContain("another library named greet");
    await redis.function("FLUSH");
  });

  test("unreadable parts of an RDB file are reported before anything is written", async () => {
    await stage.redis.set("a", "value");
    const good = (await saved()).toString("latin1");
    const refusal = (file: string): Promise<string> => stage.fails("import -", Buffer.from(file, "latin1"));
    expect(await refusal(good.replace(/\d{4}/, "0015"))).toContain("RDB version 15");
    expect(await refusal(good.replace("value", "valve"))).toContain("checksum");
    expect(await refusal(good.slice(0, -12))).toContain("ends too early");
    expect(await refusal(`${good}*1\r\n`)).toContain("append-only");
    const module = `\x07\x01m\x81${Buffer.from("ReJSON-RLAA", "base64url").toString("latin1")}\x05\x02{}\x02\x01\0`;
    const file = rdb("0012", `${module}\0\x01a\x01b`);
    expect(await stage.fails("import -", file)).toMatch(/"m": a value of a module \(ReJSON-RL\)/);
    expect(await stage.fails("import -", rdb("0014", "\x63\x01k\0"))).toContain(
      '"k" has the unknown type 99',
    );
    expect(await stage.kvorum.dbsize()).toBe(0);
    await stage.ok("import - --skip-unsupported", file);
    expect(await stage.kvorum.keys("*")).toEqual(["a"]);
  });

  test.each<[string, (text: string) => string | Buffer]>([
    ["as they are", (text) => text],
    ["from Windows", (text) => Buffer.from(`\ufeff${text.replaceAll("\n", "\r\n\r\n")}`)],
    ["packed", (text) => gzipSync(text.trim())],
  ])("the manual's lines, %s", async (_, save) => {
    const { kvorum } = stage;
    await stage.ok(
      "import -",
      save(/```jsonl\n([^`]*)/.exec(readFileSync("docs/operating/import-export.md", "utf8"))![1]!),
    );
    expect(await kvorum.mget("greeting", "visits")).toEqual(["grüß dich", "9007199254740993"]);
    expect(await kvorum.hget("user:1", "balance")).toBe("1.10");
    expect(await kvorum.lrange("todo", 0, -1)).toEqual(["wash", "dry", "fold"]);
    expect(await kvorum.pexpiretime("tags")).toBe(FAR);
  });

  test.each([
    ['{"key":"b","value":01}', "JSON"],
    ['{"key":"a","value":1}', "occurs twice"],
    ['{"key":"b","value":1,"expires":5}', 'unknown field "expires"'],
    ['{"key":"b","value":1,"expiresAt":1900000000}', "not seconds"],
    ['{"key":"b","value":1,"expiresAt":"2031-02-30T00:00Z"}', "expiresAt"],
    ['{"key":"b","value":1,"ttl":1900000000}', "a point in time"],
    ['{"key":"b","value":1,"ttl":1900000000000}', "a point in time"],
    ['{"key":"b","value":[1]}', 'needs a "type"'],
    ['{"key":"b","value":"\\ud800"}', "surrogate"],
    ['{"key":"b","value":{"base64":"?"}}', "not base64"],
    ['{"key":"b","type":"zset","value":{"m":"1,5"}}', "not a number"],
    ['{"key":"b","type":"list","append":true,"value":[1]}', "line before"],
  ])("%s is refused with its line", async (line, why) => {
    expect(await stage.fails("import -", `{"key":"a","value":1}\n\n${line}`)).toMatch(
      new RegExp(`line 3: .*${why}`),
    );
    expect(await stage.kvorum.dbsize()).toBe(0);
  });

  test("a line far into a file that is not UTF-8 is refused before anything is written", async () => {
    const good = Array.from({ length: 5_000 }, (_, key) => `{"key":"${key}","value":"v"}\n`).join("");
    const file = stage.path("windows-1252.jsonl");
    writeFileSync(file, `${good}{"key":"a","value":"Müller"}`, "latin1");
    expect(await stage.fails(`import ${file}`)).toMatch(/windows-1252\.jsonl: line 5001: .*save it as UTF-8/);
    const piped = await stage.fails("import -", Buffer.from(good, "utf16le"));
    expect(piped).toMatch(/standard input: line 1: .*save it as UTF-8/);
    expect(await stage.kvorum.dbsize()).toBe(0);
  });

  test("a Redis with TLS, client certificates and a password, which is never printed", async () => {
    const [port, tlsPort] = (await freePorts(2)).map(String) as [string, string];
    const [ca, cert, key] = [stage.path("ca"), stage.path("cert"), stage.path("key")];
    const secured = await startRedis({
      port,
      "tls-port": tlsPort,
      "tls-ca-cert-file": ca,
      "tls-cert-file": cert,
      "tls-key-file": key,
      requirepass: PASSWORD,
    });
    onTestFinished(() => secured.close());
    const where = `127.0.0.1:${tlsPort} --debug --redis-ca ${ca} --redis-cert ${cert} --redis-key ${key}`;
    await stage.kvorum.set("a", "b");
    await stage.ok(`export rediss://:${PASSWORD}@${where}`);
    await stage.ok(`import rediss://${where} --prefix back: --redis-password-file ${stage.path("password")}`);
    expect(await stage.kvorum.get("back:a")).toBe("b");
    for (const [login, code] of [
      ["rediss://:sesame", 1],
      ["rediss://:sesame/@", 2],
      ["ann:sesame", 2],
    ] as const)
      expect(await stage.fails(`import ${login}@${where}`, "", code)).not.toContain("sesame");
  });

  test("Redis Cluster is refused with a clear error", async () => {
    const [port, bus] = (await freePorts(2)).map(String) as [string, string];
    const node = await startRedis({ port, "cluster-enabled": "yes", "cluster-port": bus });
    onTestFinished(() => node.close());
    expect(await stage.fails(`import redis://${node.address}`)).toContain("Redis Cluster");
  });

  // The last one: a ledger cannot be flushed.
  test("what cannot be exported is named", async () => {
    await stage.kvorum.call("QUEUE.ADD", "mail", "x");
    await stage.kvorum.call("LEDGER.APPEND", "audit", "x");
    await stage.kvorum.set("a", "b");
    for (const target of ["-", stage.url])
      expect((await stage.fails(`export ${target}`)).match(/(?<=^cannot copy ).*/gm)?.toSorted()).toEqual([
        '"audit": a ledger',
        '"mail": a queue',
      ]);
    const piped = await stage.start("export -").ended;
    expect(await stage.fails("import - --existing replace", piped.out)).toContain("only a part of an export");
    await stage.fails(`export ${stage.path("part.jsonl")}`);
    expect(existsSync(stage.path("part.jsonl"))).toBe(false);
    expect(await stage.ok(`export ${stage.url} --skip-unsupported`)).toMatch(
      /1 key written, 2 keys .* left out/,
    );
  });
});
