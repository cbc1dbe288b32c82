/** What client libraries and tools learn from a server, and what one connection hears of another. */
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { publicCommands } from "../../../src/data/shard/command-table.ts";
import { createNode, type EmbeddedNode } from "../../../src/entries/index.ts";
import { TestClient, type Wire } from "../../../src/server/resp/client.testkit.ts";
import { lacks } from "../../requirements.ts";
import { dataFolder } from "./folder.testkit.ts";
import { type RunningRedis, startRedis } from "./redis.testkit.ts";

const send = (client: TestClient, ...lines: string[]): Promise<readonly Wire[]> =>
  client.pipeline(...lines.map((line) => line.split(" ")));

describe.skipIf(lacks("redis-server"))("compared with Redis", () => {
  let directory: string;
  let redis: RunningRedis;
  let kvorum: EmbeddedNode;

  beforeAll(async () => {
    directory = await dataFolder();
    redis = await startRedis();
    kvorum = await createNode({ dataDir: join(directory, "n1"), respPort: 0 });
    await kvorum.ready();
  });

  afterAll(async () => {
    await kvorum.close();
    await redis.close();
    await rm(directory, { recursive: true });
  });

  /** Kvorum's result, then Redis'. */
  const atBoth = <T>(story: (one: TestClient, other: TestClient) => Promise<T>): Promise<T[]> =>
    Promise.all(
      [() => TestClient.connect(kvorum.addresses.resp!), () => redis.connect()].map(async (connect) => {
        const clients = [await connect(), await connect()] as const;
        const result = await story(...clients);
        for (const client of clients) await client.close();
        return result;
      }),
    );

  test.skipIf(lacks("redis8"))("COMMAND says where the keys of each command are", async () => {
    // Redis 8 has all of them, but for Kvorum's own and those of Valkey 9.
    const names = publicCommands
      .filter(({ doc }) => Number.parseInt(doc?.[1] ?? "") < 9)
      .map(({ name }) => name);
    const newer = await startRedis({}, "redis8");
    onTestFinished(() => newer.close());
    const [ours, theirs] = await Promise.all(
      [await TestClient.connect(kvorum.addresses.resp!), await newer.connect()].map(async (client) => {
        const infos = (await client.call("COMMAND", "INFO", ...names)) as Wire[][];
        await client.close();
        return infos.map(([name, arity, flags, ...range]) =>
          JSON.stringify([name, arity, (flags as Wire[]).includes("+movablekeys"), range.slice(0, 3)]),
        );
      }),
    );
    expect(ours).toEqual(theirs);
  });

  test("HELP texts are not copied from Redis", async () => {
    const containers =
      "ACL CLIENT COMMAND CONFIG FUNCTION LATENCY MEMORY OBJECT PUBSUB SCRIPT SLOWLOG XGROUP XINFO";
    const [ours, theirs] = await atBoth(async (client) =>
      (await send(client, ...containers.split(" ").map((name) => `${name} HELP`)))
        .flat()
        .filter((line) => /[.:]$/.test(line as string)),
    );
    expect(ours!.length).toBeGreaterThan(60);
    expect(ours!.filter((line) => theirs!.includes(line))).toEqual([]);
  });

  test("settings that tools change are accepted and read back", async () => {
    const names = [
      "list-max-ziplist-size",
      "zset-max-ziplist-entries",
      "zset-max-ziplist-value",
      "lua-time-limit",
    ];
    const [ours, theirs] = await atBoth((client) =>
      send(
        client,
        ...names.flatMap((name) => [`CONFIG SET ${name} 900`, `CONFIG GET ${name}`]),
        "CONFIG GET replicaof",
        "MULTI",
        "SAVE",
      ),
    );
    expect(ours).toEqual(theirs);
  });

  test("a collection is scanned at its place in a transaction", async () => {
    const lines =
      "MULTI, SADD s m, HSET h f v, ZADD o 1 m, SSCAN s 0, HSCAN h 0 MATCH f, ZSCAN o 0, SSCAN h 0, SSCAN s x, SSCAN s 0 x, SSCAN h 0 x, DEL s, SSCAN s 0 x, EXEC";
    const [ours, theirs] = await atBoth((client) => send(client, ...lines.split(", ")));
    expect(ours).toEqual(theirs);
  });

  test("keys are listed and counted before or after the writes of a transaction, but not between them", async () => {
    const around =
      "FLUSHALL, MULTI, RANDOMKEY, KEYS *, SET k v, KEYS *, DBSIZE, SCAN 0, MEMORY USAGE none, EXEC";
    const [ours, theirs] = await atBoth((client) => send(client, ...around.split(", ")));
    expect(ours).toEqual(theirs);
    const [between] = await atBoth((client) =>
      send(client, "MULTI", "DEL k", "KEYS *", "DEL k", "EXEC", "GET k"),
    );
    expect(between!.slice(-2)).toEqual([expect.stringMatching(/^-EXECABORT .*KEYS must come before/), "v"]);
  });

  test.each([
    ["a script's SPUBLISH", ["SSUBSCRIBE news"], "EVAL redis.call('spublish','news','m') 0", 1],
    [
      "one invalidation for each prefix",
      ["CLIENT TRACKING ON BCAST PREFIX a PREFIX b"],
      "MSET b1 1 a1 1 c1 1",
      2,
    ],
  ])("a client hears %s", async (_what, listening, cause, count) => {
    const [ours, theirs] = await atBoth(async (listener, writer) => {
      await send(listener, "HELLO 3", ...listening);
      await send(writer, cause);
      const heard: Wire[] = [];
      while (heard.length < count) heard.push(await listener.read());
      return heard;
    });
    expect(ours).toEqual(theirs);
  });

  test("a lower limit on tracked keys invalidates the surplus", async () => {
    const counts = await atBoth(async (reader, operator) => {
      await send(reader, "HELLO 3", "CLIENT TRACKING ON");
      await send(reader, "MGET x y z");
      await send(operator, "CONFIG SET tracking-table-max-keys 2");
      expect(await reader.read()).toEqual({ push: ["invalidate", [expect.stringMatching(/^[xyz]$/)]] });
      return /tracking_total_keys:(\d+)/.exec((await operator.call("INFO", "stats")) as string)?.[1];
    });
    expect(counts).toEqual(["2", "2"]);
  });
});
