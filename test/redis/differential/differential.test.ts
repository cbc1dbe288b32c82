/**
 * The same commands to Debian's redis-server and to us, over real sockets, and the replies compared.
 * With DIFFERENTIAL_ADDRESS=127.0.0.1:7410 a running cluster is compared, which is flushed.
 */
import * as fc from "fast-check";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import {
  startServer,
  type RunningServer,
  TestClient,
  type Wire,
} from "../../../src/server/resp/client.testkit.ts";
import { FakeNode } from "../../../src/server/resp/fake-node.testkit.ts";
import { tries } from "../../extent.ts";
import { lacks } from "../../requirements.ts";
import { CHANGES, type Command, CONVERSATION, KEYS, sequences, stateOf } from "./commands.testkit.ts";
import { differences } from "./comparison.testkit.ts";
import { startRedis, type RunningRedis } from "./redis.testkit.ts";

const LENGTH = 120;
const ADDRESS = process.env.DIFFERENTIAL_ADDRESS;

const VERSIONS = ["2", "3"] as const;

describe.skipIf(lacks("redis-server"))("as Redis", () => {
  let redis: RunningRedis;
  let kvorum: Pick<RunningServer, "connect" | "close">;

  beforeAll(async () => {
    redis = await startRedis();
    kvorum =
      ADDRESS === undefined
        ? await startServer({ node: new FakeNode() })
        : { connect: () => TestClient.connect(ADDRESS), close: () => Promise.resolve() };
  });

  afterAll(async () => {
    await kvorum.close();
    await redis.close();
  });

  async function clients(version: string): Promise<readonly [TestClient, TestClient]> {
    const both = [await redis.connect(), await kvorum.connect()] as const;
    for (const client of both) await client.call("HELLO", version);
    return both;
  }

  /** The differences between the replies to a pipeline. */
  async function compare(
    both: readonly [TestClient, TestClient],
    commands: readonly Command[],
  ): Promise<string[]> {
    const [theirs, ours] = await Promise.all(both.map((client) => client.pipeline(...commands)));
    return differences(commands, theirs!, ours!);
  }

  test.each(VERSIONS)("every data command answers the same, in RESP%s", async (version) => {
    const both = await clients(version);
    await fc.assert(
      fc.property(sequences(LENGTH), async (commands) => {
        // RESET would leave RESP3; an unfinished transaction or watch of a shrunk sequence must not leak.
        for (const client of both) await client.pipeline(["DISCARD"], ["UNWATCH"], ["FLUSHALL"]);
        expect(await compare(both, commands)).toEqual([]);
        const state = stateOf(KEYS);
        expect(
          await compare(both, [["DISCARD"], ["EXISTS", ...KEYS], ["DBSIZE"], ["KEYS", "*"], ...state]),
        ).toEqual([]);
        const [theirs, ours] = await Promise.all(both.map(scanEverything));
        expect(ours).toEqual(theirs);
      }),
      { ...tries(60), seed: Number(version) },
    );
    for (const client of both) await client.close();
  });

  test.each(VERSIONS)("connection commands answer the same, in RESP%s", async (version) => {
    const both = await clients(version);
    expect(await compare(both, CONVERSATION)).toEqual([]);
    for (const client of both) await client.close();
  });

  test("keyspace notifications name the same events", async () => {
    const heard: string[][] = [];
    for (const client of await clients("2")) {
      const server = heard.length === 0 ? redis : kvorum;
      const listener = await server.connect();
      await client.call("FLUSHALL");
      await client.call("CONFIG", "SET", "notify-keyspace-events", "EA");
      await listener.call("PSUBSCRIBE", "__keyevent@0__:*");
      const events: string[] = [];
      for (const command of CHANGES) {
        await client.call(...command);
        await client.call("SET", "end", "1");
        for (let key = ""; key !== "end";) {
          const [, , channel, name] = (await listener.read()) as readonly string[];
          key = name!;
          events.push(`${command.join(" ")}: ${channel} ${key}`);
        }
      }
      await client.call("CONFIG", "SET", "notify-keyspace-events", "");
      heard.push(events);
      for (const each of [client, listener]) await each.close();
    }
    expect(heard[1]).toEqual(heard[0]);
  });

  test("the slow log records the same arguments", async () => {
    const both = await clients("2");
    const commands: readonly Command[] = [
      ["CONFIG", "SET", "slowlog-log-slower-than", "0"],
      ["SLOWLOG", "RESET"],
      ["SET", "a", "x".repeat(300)],
      ["mget", ...Array.from({ length: 32 }, (_, i) => `a{${i % 1}}`)],
      ["MGET", ...Array.from({ length: 31 }, (_, i) => `a{${i % 1}}`)],
      ["AUTH", "secret"],
      ["HGET", "a", "f"],
      ["GET"],
      ["NOSUCH"],
      ["CLIENT", "GETNAME"],
      ["CONFIG", "SET", "slowlog-log-slower-than", "-1"],
    ];
    const words: unknown[] = [];
    for (const client of both) {
      for (const command of commands) await client.call(...command);
      const entries = (await client.call("SLOWLOG", "GET", "-1")) as readonly (readonly Wire[])[];
      words.push(entries.map((entry) => entry[3]));
    }
    expect(words[1]).toEqual(words[0]);
    for (const client of both) await client.close();
  });

  test("inline commands are parsed the same", async () => {
    const lines = [
      'set a{t} "x y"',
      "get a{t}",
      "GET 'a{t}'",
      'set a{t} "\\x41\\n"',
      "get a{t}",
      "",
      "   ",
      "set a{t} ''",
      "strlen a{t}",
      "nosuch a b",
    ];
    const [theirs, ours] = await Promise.all(
      (await clients("2")).map((client) => {
        client.write(lines.map((line) => `${line}\r\n`).join(""));
        return client.readMany(lines.filter((line) => line.trim() !== "").length);
      }),
    );
    expect(ours).toEqual(theirs);
  });

  test.each([
    "*x\r\n",
    "*1\r\n+PING\r\n",
    "*1\r\n$-2\r\n",
    "*1\r\n$x\r\n",
    'set a "b\r\n',
    "x".repeat(70_000),
  ])("malformed input is refused the same: %j", async (garbage) => {
    const both = await clients("2");
    for (const client of both) client.write(garbage);
    const [theirs, ours] = await Promise.all(both.map((client) => client.closed));
    expect(ours).toEqual(theirs);
  });
});

/** All keys by SCAN, and all elements by HSCAN and SSCAN. */
async function scanEverything(client: TestClient): Promise<Wire> {
  const found: Record<string, readonly Wire[]> = { keys: await walk(client, ["SCAN"], ["COUNT", "2"]) };
  for (const key of KEYS) {
    const type = await client.call("TYPE", key);
    if (type === "+set") found[key] = await walk(client, ["SSCAN", key], ["COUNT", "2"]);
    if (type === "+hash") found[key] = await walk(client, ["HSCAN", key], ["COUNT", "2"]);
  }
  return found;
}

async function walk(client: TestClient, command: Command, options: Command): Promise<Wire[]> {
  const found: Wire[] = [];
  let cursor = "0";
  do {
    const [next, page] = (await client.call(...command, cursor, ...options)) as [string, Wire[]];
    found.push(...page);
    cursor = next;
  } while (cursor !== "0");
  return found.sort();
}
