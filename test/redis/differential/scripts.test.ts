/** Scripts and functions answer as in Redis. */
import { createHash } from "node:crypto";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import * as fc from "fast-check";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { findCommand } from "../../../src/data/shard/command-table.ts";
import { createNode, type EmbeddedNode } from "../../../src/entries/index.ts";
import { TestClient, type Wire } from "../../../src/server/resp/client.testkit.ts";
import { tries } from "../../extent.ts";
import { lacks } from "../../requirements.ts";
import { type Command, KEYS, sequences, stateOf } from "./commands.testkit.ts";
import { differences } from "./comparison.testkit.ts";
import { dataFolder } from "./folder.testkit.ts";
import { type RunningRedis, startRedis } from "./redis.testkit.ts";
import { CALLS, inScript, LIBRARIES, SCRIPTS } from "./scripts.testkit.ts";

const ECHO = "return {KEYS, ARGV, redis.call('incr', 'calls')}";
const SHA = createHash("sha1").update(ECHO).digest("hex");

describe.skipIf(lacks("redis-server")).each(["2", "3"])("scripts in RESP%s", (version) => {
  let directory: string;
  let redis: RunningRedis;
  let kvorum: EmbeddedNode;
  let both: readonly TestClient[];

  beforeAll(async () => {
    directory = await dataFolder();
    kvorum = await createNode({ dataDir: join(directory, "n1"), respPort: 0 });
    [redis] = await Promise.all([startRedis(), kvorum.ready()]);
    both = [await redis.connect(), await TestClient.connect(kvorum.addresses.resp!)];
    for (const client of both) await client.call("HELLO", version);
  });

  afterAll(async () => {
    for (const each of [...both, kvorum, redis]) await each.close();
    await rm(directory, { recursive: true });
  });

  async function check(commands: readonly Command[]): Promise<void> {
    const [theirs, ours] = await Promise.all(both.map((client) => client.pipeline(...commands)));
    expect(differences(commands, theirs!, ours!)).toEqual([]);
  }

  test("conversions, errors and the redis table", () =>
    check(SCRIPTS.map((script) => ["EVAL", script, "0"])));

  test("libraries and malformed calls", () =>
    check([...LIBRARIES.map((code) => ["FUNCTION", "LOAD", code]), ...CALLS]));

  test("a script is known from EVAL or SCRIPT LOAD until SCRIPT FLUSH, also within MULTI", () => {
    const uses = [
      ["EVALSHA", SHA.toUpperCase(), "1", "k", "a"],
      ["EVALSHA_RO", SHA, "0"],
      ["SCRIPT", "EXISTS", SHA, SHA.toUpperCase(), "x"],
      ["MULTI"],
      ["INCR", "calls"],
      ["EVALSHA", SHA, "0", "a"],
      ["EVAL", "error()", "0"],
      ["EVAL", "", "9"],
      ["GET", "calls"],
      ["EXEC"],
    ];
    const changes = [
      ["PING"],
      ["EVAL", ECHO, "0"],
      ["FLUSHALL"],
      ["SCRIPT", "FLUSH"],
      ["SCRIPT", "LOAD", ECHO],
    ];
    return check(changes.flatMap((change) => [change, ...uses]));
  });

  test("a function is known until its library is replaced or removed", () => {
    const library = (name: string, flags: string): string =>
      `#!LUA name="lib"\nredis.register_function{function_name='${name}', description='d', flags={${flags}},
        callback=function(keys, args) return {keys, args, redis.call(args[1], keys[1])} end}`;
    const uses = [
      ["FCALL", "ONE", "1", "k", "incr"],
      ["FCALL_RO", "one", "1", "k", "get"],
      ["FUNCTION", "LIST", "LIBRARYNAME", "L*"],
      ["FUNCTION", "STATS"],
    ];
    const changes = [
      ["FUNCTION", "LOAD", library("one", "")],
      ["FUNCTION", "LOAD", library("two", "")],
      ["FUNCTION", "LOAD", "REPLACE", library("One", "'allow-stale', 'no-writes'")],
      ["FUNCTION", "LOAD", "REPLACE", library("one", "'unknown'")],
      ["FLUSHALL"],
      ["SCRIPT", "FLUSH"],
      ["FUNCTION", "LOAD", "REPLACE", library("two", "")],
      ["FUNCTION", "DELETE", "lib"],
      ["FUNCTION", "FLUSH"],
    ];
    return check(changes.flatMap((change) => [change, ...uses]));
  });

  test.each([0, 1])("both restore the libraries that server %i has dumped", async (server) => {
    const load = (name: string): Command => [
      "FUNCTION",
      "LOAD",
      `#!lua name=${name}\nredis.register_function('${name}', function() return '${name.repeat(200)}' end)`,
    ];
    await check([["FUNCTION", "FLUSH"], load("a")]);
    const dump = (await both[server]!.call("FUNCTION", "DUMP")) as string;
    await check([["FUNCTION", "FLUSH"], load("b"), ["FUNCTION", "RESTORE", `x${dump}`]]);
    for (const policy of [[], ["append"], ["replace"], ["x"], ["x", "y"], ["flush"]])
      await check([
        ["FUNCTION", "restore", dump, ...policy],
        ["FCALL", "a", "0"],
        ["FCALL", "b", "0"],
      ]);
    expect(await both[1]!.call("FCALL", "a", 0)).toHaveLength(200);
  });

  test("commands inside a script behave as they do in Redis", async () => {
    // In RESP3 a hash becomes a Lua table, which has no order.
    const isComparable = ([name]: Command): boolean =>
      findCommand(name!.toLowerCase()) !== undefined && (version === "2" || !/^(hgetall|lcs)$/i.test(name!));
    await fc.assert(
      fc.property(sequences(40), sequences(80), async (before, generated) => {
        await check([["FLUSHALL"], ...before]);
        const commands = generated.filter(isComparable);
        const [theirs, ours] = await Promise.all(
          both.map((client) => client.call(...inScript(commands, version))),
        );
        expect(ours).toHaveLength(commands.length);
        expect(differences(commands, theirs as Wire[], ours as Wire[])).toEqual([]);
        await check([...stateOf(KEYS), ["DBSIZE"]]);
      }),
      { ...tries(40), seed: Number(version) },
    );
  });
});
