/** Imports from and exports to Redis 8 and Valkey 9, whose files and dumps differ from those of Redis 7.0. */
import { readdirSync } from "node:fs";
import type { Redis } from "ioredis";
import { describe, expect, onTestFinished, test } from "vitest";
import { lacks } from "../../requirements.ts";
import { contents, numbered, Stage } from "./stage.testkit.ts";

async function send(server: Redis, ...lines: readonly string[]): Promise<void> {
  for (const [name, ...words] of lines.map((line) => line.split(" "))) await server.call(name!, ...words);
}

const EVERY_TYPE = [
  "SET string v EX 9000",
  "RPUSH list a 1",
  "SADD set a b",
  "SADD numbers 1 2",
  "HSET hash f v",
  "ZADD zset 1.5 a",
  ...[1, 2, 3].map((id) => `XADD jobs ${id} task pay`),
  "XGROUP CREATE jobs g 0",
  "XREADGROUP GROUP g ann STREAMS jobs >",
  "XGROUP CREATECONSUMER jobs g bob",
];

/** With the idle time only as the sign that tells whether there is an owner. */
async function pendingOf(server: Redis): Promise<unknown[]> {
  const rows = (await server.xpending("jobs", "g", "-", "+", 9)) as [string, string, number, number][];
  return rows.map(([id, owner, idle, count]) => [id, owner, idle < 0, count]);
}

async function expectCopies(stage: Stage): Promise<void> {
  const { redis, kvorum, url } = stage;
  await redis.save();
  for (const source of [url, stage.path("dump.rdb")]) {
    await kvorum.flushall();
    expect(await stage.ok(`import ${source}`)).toBe("ok  7 keys written; 7 compared, all equal\n");
    expect(await contents(kvorum)).toEqual(await contents(redis));
    expect(await pendingOf(kvorum)).toEqual(await pendingOf(redis));
    expect(((await kvorum.xinfo("CONSUMERS", "jobs", "g")) as unknown[][])[1]!.at(-1)).toBe(-1);
  }
  await redis.flushall();
  expect(await stage.ok(`export ${url}`)).toBe("ok  7 keys written; 7 compared, all equal\n");
  expect(await contents(redis)).toEqual(await contents(kvorum));
  await kvorum.restore("copy", 0, await redis.dumpBuffer("jobs"));
  expect(await kvorum.xlen("copy")).toBe(await redis.xlen("jobs"));
}

/** Small, large and paged hashes go from the server and its file to Kvorum, and through JSON back again. */
async function expectFieldsToExpire(stage: Stage): Promise<void> {
  const { redis, kvorum, url } = stage;
  const hashes = { small: 1, table: 100, paged: 400_000 };
  for (const [key, length] of Object.entries(hashes)) {
    await redis.hset(key, ...["a", "b", "c"].flatMap((field) => [field, "v".repeat(length)]));
    await send(redis, `HPEXPIREAT ${key} 4000000000001 FIELDS 1 a`, `HEXPIREAT ${key} 5000000000 FIELDS 1 c`);
  }
  const expectDeadlines = async (server: Redis): Promise<void> => {
    for (const key of Object.keys(hashes))
      expect(await server.call("HPEXPIRETIME", key, "FIELDS", 3, "a", "b", "c")).toEqual([
        4e12 + 1,
        -1,
        5e12,
      ]);
  };
  await redis.save();
  for (const source of [url, stage.path("dump.rdb")]) {
    await kvorum.flushall();
    expect(await stage.ok(`import ${source}`)).toContain("3 compared, all equal");
    await expectDeadlines(kvorum);
  }
  await kvorum.restore("small", 0, await redis.dumpBuffer("small"), "REPLACE");
  const lines = await stage.ok("export -");
  await Promise.all([redis.flushall(), kvorum.flushall()]);
  await stage.ok("import -", lines);
  await stage.ok(`export ${url}`);
  await expectDeadlines(redis);
  await send(kvorum, "HPEXPIREAT table 4000000000002 FIELDS 1 a");
  expect(await stage.fails(`import ${url} --compare-only`)).toContain("other fields that expire");
}

for (const server of ["redis-server", "redis8", "valkey9"] as const)
  describe.skipIf(lacks(server))(`the encodings of ${server}`, () => {
    const stage = new Stage(server);

    test.each([16_378, 2_097_146])(
      "elements of %i bytes, on which servers disagree, go both ways",
      async (length) => {
        const { redis, kvorum, url } = stage;
        const value = "x".repeat(length);
        await redis.xadd("stream", "1-1", "body", value, "kind", "mail");
        await redis.rpush("list", value, "next");
        await redis.save();
        const expected = await contents(redis);
        await stage.ok(`import ${stage.path("dump.rdb")}`);
        expect(await contents(kvorum)).toEqual(expected);
        for (const from of [redis, kvorum]) {
          await kvorum.restore("stream", 0, await from.dumpBuffer("stream"), "REPLACE");
          expect(await contents(kvorum)).toEqual(expected);
        }
        await redis.flushall();
        await stage.ok(`export ${url}`);
        expect(await contents(redis)).toEqual(expected);
        const restored = redis.restore("stream", 0, await kvorum.dumpBuffer("stream"), "REPLACE");
        expect(await restored.catch(String)).toMatch(server === "redis8" ? "OK" : "payload version");
        expect(await contents(redis)).toEqual(expected);
      },
    );

    test("no file of an append-only log passes for the data", async () => {
      const { redis, kvorum } = stage;
      await redis.set("a", "old");
      await redis.config("SET", "appendfsync", "always", "appendonly", "yes");
      onTestFinished(async () => void (await redis.config("SET", "appendonly", "no")));
      await expect
        .poll(() => redis.info("persistence"))
        .toMatch(/aof_rewrite_in_progress:0\s+aof_rewrite_scheduled:0/);
      await redis.set("a", "new");
      const files = readdirSync(stage.path("appendonlydir"));
      expect(files).toHaveLength(3);
      for (const file of files)
        expect(await stage.fails(`import ${stage.path(`appendonlydir/${file}`)}`)).toContain(
          "append-only log",
        );
      expect(await kvorum.dbsize()).toBe(0);
    });
  });

describe.skipIf(lacks("valkey9"))("Valkey 9", () => {
  const stage = new Stage("valkey9");

  test("its files and dumps are read", async () => {
    await send(stage.redis, ...EVERY_TYPE);
    await expectCopies(stage);
    const moving = Buffer.from("VALKEY080\xf3", "latin1");
    expect(await stage.fails("import -", moving)).toContain("while slots were moving");
    const foreign = Buffer.from("VALKEY080\x1a\x01k", "latin1");
    expect(await stage.fails("import -", foreign)).toContain('"k" has the unknown type 26');
    expect(await stage.fails("import -", "VALKEY081")).toContain("RDB version 81");
  });

  test("fields keep their expiry through every kind of import and export", () => expectFieldsToExpire(stage));

  test("DELIFEQ behaves as in Valkey, also in a paxos keyspace", async () => {
    for (const server of [stage.redis, stage.kvorum]) {
      await send(server, "SET flags:a v", "SET flags:a w IFEQ v");
      const replies = [];
      for (const value of ["v", "w", "w"]) replies.push(await server.call("DELIFEQ", "flags:a", value));
      expect(replies).toEqual([0, 1, 0]);
    }
  });
});

describe.skipIf(lacks("redis8"))("Redis 8", () => {
  const stage = new Stage("redis8");

  test("pending entries without an owner survive every kind of import and export", async () => {
    const { redis, kvorum, url } = stage;
    await send(redis, ...EVERY_TYPE, "XNACK jobs g FAIL IDS 1 3", "XNACK jobs g SILENT IDS 1 1");
    const expected = await pendingOf(redis);
    await expectCopies(stage);
    const lines = await stage.ok("export -");
    await Promise.all([redis.flushall(), kvorum.flushall()]);
    await stage.ok("import -", lines);
    await stage.ok(`export ${url}`);
    expect(await pendingOf(redis)).toEqual(expected);
  });

  test("fields keep their expiry through every kind of import and export", () => expectFieldsToExpire(stage));

  test("a stream copied in pieces keeps ownerless entries, and what it would lose is refused", async () => {
    const { redis, kvorum, url } = stage;
    await send(redis, ...EVERY_TYPE, "XNACK jobs g FAIL IDS 1 3", "XDEL jobs 2");
    for (const name of numbered(12)) await redis.xadd("jobs", "*", name, "v".repeat(100_000));
    expect(await stage.fails(`import ${url}`)).toContain("without the pending ids of deleted entries: 1");
    expect(await kvorum.dbsize()).toBe(0);
    expect(await stage.ok(`import ${url} --skip-unsupported`)).toContain("copied in part");
    expect(await pendingOf(kvorum)).toEqual((await pendingOf(redis)).toSpliced(1, 1));
  });

  test("arrays, producers' ids and metadata of modules are named", async () => {
    const { redis, kvorum, url } = stage;
    await send(
      redis,
      "ARSET array 0 short 1 2.5 a-longer-string",
      "ARINSERT array x",
      "XADD once IDMP p i * f v",
    );
    await redis.save();
    for (const source of [url, stage.path("dump.rdb")]) {
      const refusal = await stage.fails(`import ${source}`);
      expect(refusal).toContain('"array": an array');
      expect(refusal).toContain('"once": without the ids that XADD IDMP remembers');
    }
    await expect(kvorum.restore("once", 0, await redis.dumpBuffer("once"))).rejects.toThrow("producers");
    const file = Buffer.from(`REDIS0013\xf3\x01meta\x02\x05\0\0\x01k\x01v\xff${"\0".repeat(8)}`, "latin1");
    expect(await stage.fails("import -", file)).toContain("what modules have attached to it: 1");
    await stage.ok("import - --skip-unsupported", file);
    expect(await kvorum.get("k")).toBe("v");
  });
});
