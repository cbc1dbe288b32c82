/** Numbered databases: a whole node answers as Redis does. */
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { createNode, type EmbeddedNode, register } from "../../../src/entries/index.ts";
import { TestClient, type Wire } from "../../../src/server/resp/client.testkit.ts";
import { lacks } from "../../requirements.ts";
import { dataFolder } from "./folder.testkit.ts";
import { startRedis, type RunningRedis } from "./redis.testkit.ts";

const STATE = [0, 1, 2]
  .map((db) => `SELECT ${db}; DBSIZE; MGET a b carts:a _db1:a; LRANGE l 0 -1; HGETALL h; EXPIRETIME a`)
  .join("; ");

/** Each is sent as one pipeline. */
const STORIES: readonly string[] = [
  "SET a 0; SELECT 1; GET a; SET a 1; SET carts:a 1; KEYS a; FLUSHDB; RANDOMKEY; SELECT 0; GET a",
  "SET _db1:a 0; SELECT 1; GET a; GET _db1:a; SET a 1; SET _db1:a 1; SELECT 0; GET _db1:a; FLUSHDB",
  "SELECT 2; SET a 2; SELECT 1; SET b 1; FLUSHALL; SET carts:a 1; RESET; SET b 0",
  "SELECT 16; SELECT -1; SELECT x; SELECT 99999999999; CONFIG GET databases",
  "SET a 0 EXAT 9999999999; RPUSH l x y; MOVE a 1; MOVE l 2; MOVE b 1; SET a 9; MOVE a 1; MOVE a 0; MOVE a x",
  "SELECT 1; SET carts:a 1; MOVE carts:a 0; MOVE a 16; MULTI; MOVE a 1; SET a 1; MOVE a 2; EXEC",
  "HSET h f v; COPY h h DB 1; COPY h h DB 1; COPY h a DB 1 REPLACE; COPY h h; COPY h h DB 16; DEL h",
  "SELECT 1; SET a 1; COPY a b; COPY a a DB 1; COPY a carts:a DB 0; MSET a 3 b 4; RENAME a carts:a",
  "MSET a 0 carts:a 0; RPUSH l x; SELECT 1; SET a 1 EXAT 9999999999; HSET h f v; SET _db1:a 1; SWAPDB 0 1",
  "SELECT 2; SET carts:a 2; SWAPDB 1 2; SWAPDB 1 1; SWAPDB x 1; SWAPDB 1 x; SWAPDB 0 16; SWAPDB 1 0",
  "SET a 0; MULTI; RENAME a carts:a; SWAPDB 0 1; SET b 0; SELECT 1; GET carts:a; SWAPDB 1 2; EXEC; SET b 1",
  "SET a 0; MULTI; SET b 0; SELECT 1; SET a 1; SELECT 77; DBSIZE; EXEC; SET b 1",
  "MSET a 0 carts:a 0; MULTI; RENAME a b; FLUSHDB; SET a 9; SELECT 1; SET b 1; FLUSHDB x; EXEC",
  "SET a 0; SELECT 1; SET a 1; MULTI; FLUSHDB; SET b 1; EXEC; GET b; MULTI; FLUSHALL; RPUSH l x; EXEC",
  "WATCH a; SET a 0; MULTI; SELECT 1; SET a 1; EXEC; SET b 0; MULTI; SELECT 2; DISCARD; SET carts:a 0",
  "WATCH a; SELECT 1; SET a 1; MULTI; SET b 1; EXEC; WATCH a; SELECT 0; WATCH a; SET a 0; MULTI; DEL a; EXEC",
  "SET a 0; WATCH a; SWAPDB 0 1; MULTI; SET b 0; EXEC",
  "RPUSH l zero; SELECT 1; BLPOP l 0.01; RPUSH l x y z; BLPOP m l 0; BLMOVE l m LEFT LEFT 0; SORT l ALPHA",
  "SELECT 1; EVAL return(redis.call('set',KEYS[1],'1')) 1 carts:a; EVAL return(redis.call('select',1)) 0",
  "SELECT 1; HSET h f v; HSCAN h 0; XADD s 1 f v; XREAD BLOCK 1 STREAMS s t 0 0; OBJECT ENCODING b",
];

const commandsOf = (story: string): string[][] => story.split("; ").map((command) => command.split(" "));

describe.skipIf(lacks("redis-server")).each([1, 3])("databases of %i shards", (defaultShards) => {
  let directory: string;
  let redis: RunningRedis;
  let kvorum: EmbeddedNode;
  const connect = (): Promise<TestClient> => TestClient.connect(kvorum.addresses.resp!);

  async function run(story: string): Promise<Wire[]> {
    const client = await connect();
    const replies = await client.pipeline(...commandsOf(story));
    await client.close();
    return replies;
  }

  beforeAll(async () => {
    directory = await dataFolder();
    redis = await startRedis();
    kvorum = await createNode({ dataDir: join(directory, "n1"), respPort: 0, defaultShards });
    await kvorum.ready();
    if (defaultShards === 1) return;
    const keyspaces = { carts: register({ shards: 2 }) };
    (await kvorum.connect({ keyspaces, ensure: true })).close();
  });

  afterAll(async () => {
    await kvorum.close();
    await redis.close();
    await rm(directory, { recursive: true });
  });

  test("reads do not create a database", async () => {
    const story = "SELECT 7; GET a; MGET a b; TTL a; SMEMBERS s; SUNION s t; DBSIZE; SCAN 0; FLUSHDB";
    expect(await run(story)).toEqual(["+OK", null, [null, null], -2, [], [], 0, ["0", []], "+OK"]);
    expect(JSON.stringify(await run("KVORUM STATUS"))).not.toContain("_db7");
  });

  test("a read of a missing database waits for the commands before it", async () => {
    const replies = run("BLPOP go 0; SELECT 9; GET a");
    await expect.poll(() => run("CLIENT LIST")).toEqual([expect.stringMatching(/flags=b db=9 /)]);
    await run("SELECT 9; SET a new; SELECT 0; RPUSH go now");
    expect(await replies).toEqual([["go", "now"], "+OK", "new"]);
  });

  test.each(STORIES)("%s", async (story) => {
    const theirs = await redis.connect();
    const whole = `FLUSHALL; ${story}; ${STATE}`;
    const [expected, found] = await Promise.all([theirs.pipeline(...commandsOf(whole)), run(whole)]);
    await theirs.close();
    expect(found).toEqual(expected);
  });

  test("a script stays in its database", async () => {
    const calls = ["'select',0", "'move','a',0", "'copy','a','a','db',0"];
    const story = calls.map((call) => `EVAL return(redis.pcall(${call})) 1 a`).join("; ");
    const [, ...replies] = await run(`SELECT 3; ${story}`);
    expect(replies).toEqual(calls.map(() => expect.stringContaining("cannot reach another database")));
    // A script without keys runs in the shard of slot 0.
    await run("FLUSHALL; SELECT 4; EVAL redis.call('set',ARGV[1],'4') 0 {06S}a");
    expect((await run("INFO keyspace"))[0]).toMatch(/^# Keyspace\r\ndb4:keys=1,/);
  });

  test("a blocked client is served from its own database, also after SWAPDB", async () => {
    await run("FLUSHALL");
    const waiter = await connect();
    await waiter.call("SELECT", 1);
    const popped = waiter.call("BLPOP", "l", 0);
    await expect.poll(() => run("CLIENT LIST")).toEqual([expect.stringMatching(/flags=b db=1 /)]);
    await run("RPUSH l zero; SELECT 2; RPUSH l two; SWAPDB 1 2");
    expect(await popped).toEqual(["l", "two"]);
    await waiter.close();
    // SWAPDB answers before all shards have applied it. These reads wait for them, so that it cannot invalidate
    // the cache of a later test.
    expect(await run("SELECT 1; DBSIZE; SELECT 2; DBSIZE")).toEqual(["+OK", 0, "+OK", 0]);
  });

  test("what is read in a new database stays cached", async () => {
    const cache = await connect();
    await cache.pipeline(...commandsOf("HELLO 3; CLIENT TRACKING ON; SELECT 10; SET a 1"));
    expect([await cache.call("GET", "a"), await cache.call("PING")]).toEqual(["1", "+PONG"]);
    await cache.close();
  });

  test("notifications and invalidations come from every database", async () => {
    await run("FLUSHALL; SELECT 1; SET a 1; CONFIG SET notify-keyspace-events Eg");
    const [listener, cache] = await Promise.all([connect(), connect()]);
    await listener.call("SUBSCRIBE", "__keyevent@2__:move_to");
    await cache.pipeline(...commandsOf("HELLO 3; SELECT 1; CLIENT TRACKING ON; GET a"));
    await run("SELECT 1; MOVE a 2");
    expect(await listener.read()).toEqual(["message", "__keyevent@2__:move_to", "a"]);
    expect(await cache.read()).toEqual({ push: ["invalidate", ["a"]] });
    await Promise.all([listener.close(), cache.close()]);
  });
});
