/** Values travel from Redis to Kvorum and back. */
import * as fc from "fast-check";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { binaryBytes, binaryString, ByteWriter } from "../../../src/core/bytes.ts";
import { SINCE } from "../../../src/core/versions.ts";
import { seal } from "../../../src/data/commands/rdb/payload.ts";
import { call, Shard } from "../../../src/data/data.testkit.ts";
import { atOnce } from "../../../src/data/engine/work.ts";
import type { TestClient } from "../../../src/server/resp/client.testkit.ts";
import { tries } from "../../extent.ts";
import { lacks } from "../../requirements.ts";
import { both, command, key, listOf, orElse, word } from "./commands.testkit.ts";
import { compareFamily } from "./family.testkit.ts";
import { type RunningRedis, startRedis } from "./redis.testkit.ts";

function sealed(body: string): string {
  const writer = new ByteWriter();
  writer.raw(binaryBytes(body));
  return binaryString(atOnce(seal(writer)));
}

/** "a", 2, -2, 300. */
const ZIPLIST = "\x17\x17\0\0\0\x12\0\0\0\x04\0\0\x01a\x03\xf3\x02\xfe\xfe\x03\xc0\x2c\x01\xff";
const BODIES = [
  "\0\x01v",
  "\0\xc1\0\x80",
  "\x02\x02\x01a\x01b",
  "\x02\0",
  "\x63",
  "\0\x3fa",
  "\x12\x01\x01\x01p",
  `\x0c${ZIPLIST}`,
  `\x0d${ZIPLIST}`,
  `\x0e\x01${ZIPLIST}`,
];

const check = compareFamily("RESTORE", {
  sequences: 6,
  commands: command(
    "RESTORE",
    key,
    word("0", "0", "9000000", "4102444800000", "-1", "x"),
    word(...BODIES.map(sealed), "", sealed("\0\x01v").replace("v", "w")),
    listOf(
      orElse(
        word("REPLACE"),
        word("replace", "ABSTTL"),
        both(word("FREQ", "IDLETIME"), word("1", "-1", "256")),
      ),
      0,
      3,
    ),
  ),
  state: (each) => [
    ["LRANGE", each, "0", "-1"],
    ["ZRANGE", each, "0", "-1", "WITHSCORES"],
  ],
  changes: ["0", "900000", "1"].map(
    (ttl) => `restore a{t} ${ttl} ${sealed("\0\x01v")} replace${ttl === "1" ? " absttl" : ""}`,
  ),
});

test.skipIf(lacks("redis-server"))("a group in a dump of Redis 6 gets its count of entries read", () =>
  check([
    // No entries, the last id 5-0, and the group g at 5-0.
    ["RESTORE", "k", "0", sealed("\x0f\0\0\x05\0\x01\x01g\x05\0\0\0")],
    ["XINFO", "GROUPS", "k"],
  ]),
);

const INTEGERS = [0n, 7n, 12n, 15n, 23n, 31n, 62n].flatMap((bits) => [1n << bits, -(1n << bits)].map(String));
const TEXTS = [0, 63, 64, 125, 126, 4095, 4096, 16_377, 16_378, 16_384].map((length) =>
  "ab\xff".repeat(length).slice(0, length),
);
const MANY = Array.from({ length: 3000 }, (_, i) => `element-${i}`);
const scored = (members: readonly string[]): string[] =>
  members.flatMap((member, i) => [["inf", "-inf", "0.1", "1e300"][i] ?? `${i}`, member]);

const CASES: readonly (readonly [write: string, values: readonly string[], read: string])[] = [
  ...[...INTEGERS, ...TEXTS].map((each) => ["SET", [each], "GET k"] as const),
  ...[INTEGERS.slice(0, 4), INTEGERS.slice(0, 10), INTEGERS, TEXTS, MANY].flatMap(
    (all) =>
      [
        ["RPUSH", all, "LRANGE k 0 -1"],
        ["SADD", all, "SORT k ALPHA"],
        ["HSET", all, `HMGET k ${all.join(" ")}`],
        ["ZADD", scored(all), "ZRANGE k 0 -1 WITHSCORES"],
      ] as const,
  ),
];

describe.skipIf(lacks("redis-server"))("dumps of Redis", () => {
  let server: RunningRedis;
  let redis: TestClient;
  beforeAll(async () => {
    server = await startRedis();
    redis = await server.connect();
  });
  afterAll(() => server.close());

  async function dumpOf(write: string, values: readonly string[]): Promise<string> {
    return (await redis.pipeline(["DEL", "k"], [write, "k", ...values], ["DUMP", "k"]))[2] as string;
  }

  test.each(CASES)("%# by %s comes back the same", async (write, values, read) => {
    const shard = new Shard();
    expect(shard.run("restore", "k", 0, binaryBytes(await dumpOf(write, values)))).toEqual({ status: "OK" });
    const before = await redis.call(...read.split(" "));
    expect(await redis.call("RESTORE", "k", 0, shard.run("dump", "k") as string, "REPLACE")).toBe("+OK");
    expect(await redis.call(...read.split(" "))).toEqual(before);
  });

  async function streamDump(length: number): Promise<string> {
    await redis.pipeline(
      ["DEL", "k"],
      ...Array.from({ length }, (_, i) => [
        "XADD",
        "k",
        `${(i + 1) ** 5}-${(i + 3) % 4}`,
        `f${i % 2}`,
        // Redis 7.0 refuses the dump of a stream with a disputed width.
        TEXTS[i]?.length === 16_378 ? i : (TEXTS[i] ?? i),
      ]),
      ...[
        "XGROUP CREATE k idle $ MKSTREAM",
        "XGROUP CREATE k g 0",
        "XREADGROUP GROUP g bob COUNT 2 STREAMS k >",
        "XREADGROUP GROUP g ann COUNT 1 STREAMS k >",
        "XDEL k 32-0",
      ].map((line) => line.split(" ")),
    );
    return (await redis.call("DUMP", "k")) as string;
  }

  test("until all nodes are upgraded, the log dumps and restores a stream with the widths of Redis 7.0", async () => {
    const [old, upgraded] = [new Shard(), new Shard()];
    old.clusterVersion = SINCE.listpackWidths - 1;
    for (const shard of [old, upgraded]) shard.run("xadd", "k", "1-1", "f", "x".repeat(16_378), "g", "v");
    const [payload] = old.write(call("dump", "k"));
    expect(await redis.call("RESTORE", "k", 0, binaryString(payload as Uint8Array), "REPLACE")).toBe("+OK");
    expect(await redis.call("XREVRANGE", "k", "+", "-")).toEqual(old.run("xrange", "k", "-", "+"));
    const newer = binaryBytes(upgraded.run("dump", "k") as string);
    expect(JSON.stringify(old.run("restore", "copy", 0, newer))).toContain("Bad data format");
  });

  test.each([0, 3, 250])(
    "a stream of %i comes back with its groups, and Redis works on with it",
    async (length) => {
      const shard = new Shard();
      expect(shard.run("restore", "k", 0, binaryBytes(await streamDump(length)))).toEqual({ status: "OK" });
      await redis.call("CONFIG", "SET", "sanitize-dump-payload", "yes");
      expect(await redis.call("RESTORE", "back", 0, shard.run("dump", "k") as string, "REPLACE")).toBe("+OK");
      const lines = [
        "XINFO STREAM k FULL COUNT 0",
        "XADD k 9999999999999 a b",
        "XTRIM k MAXLEN 248",
        "XREVRANGE k + -",
      ];
      const story = async (name: string): Promise<string> =>
        JSON.stringify(
          await redis.pipeline(...lines.map((line) => line.replace("k", name).split(" "))),
        ).replace(/"radix-tree-\w+",\d+/g, "");
      expect(await story("back")).toBe(await story("k"));
    },
  );

  test.each([100, 3000])("a HyperLogLog of %i goes on counting on either side", async (count) => {
    const shard = new Shard();
    await dumpOf("PFADD", MANY.slice(0, count));
    const [counted, dump] = await redis.pipeline(
      ["PFCOUNT", "k"],
      ["DUMP", "k"],
      ["PFADD", "k", ...INTEGERS],
    );
    shard.run("restore", "k", 0, binaryBytes(dump as string));
    expect(shard.run("pfcount", "k")).toBe(counted);
    shard.run("pfadd", "k", ...INTEGERS);
    await redis.call("SET", "ours", shard.run("get", "k") as string);
    expect(await redis.call("PFCOUNT", "ours")).toBe(await redis.call("PFCOUNT", "k"));
  });

  test("a damaged one with a good checksum is stored whole, or refused without a change", async () => {
    const bodies = [...BODIES, ...Array<string>(20).fill((await streamDump(3)).slice(0, -10))];
    for (const [write, values] of CASES)
      if (values.length < 50) bodies.push((await dumpOf(write, values)).slice(0, -10));
    await fc.assert(
      fc.property(fc.constantFrom(...bodies), fc.nat(), fc.nat(255), (body, place, byte) => {
        const damaged = binaryBytes(body).map((old, at) => (at === place % body.length ? byte : old));
        const shard = new Shard();
        shard.run("set", "k", "old");
        const reply = shard.run("restore", "k", 0, binaryBytes(sealed(binaryString(damaged))), "replace");
        expect(shard.run("get", "k") === "old").toBe(JSON.stringify(reply).includes("ERR"));
        expect(shard.run("dump", "k")).toBeTypeOf("string");
      }),
      tries(500),
    );
  });
});

test.each([
  ["Bad data format", "\x02\x02\x01a\x01a"],
  ["Bad data format", "\x01\x81\xff\xff\xff\xff\xff\xff\xff\xff"],
  ["Bad data format", "\x05\x01\x01a\0\0\0\0\0\0\xf8\x7f"],
  ["Bad data format", "\0\xc3\x02\x03\x20\0"],
  ["Kvorum cannot restore more than 50331648 bytes", "\0\xc3\x01\x80\xff\xff\xff\xff\0"],
  [
    "the collection is too large to be read at once; use SSCAN or HSCAN. A write or a transaction stores at most 250000 " +
      "elements, or removes 500000; fewer if they are long.",
    `\x01\x80\xff\xff\xff\xff${"\0".repeat(1_000_001)}`,
  ],
  ["Kvorum cannot restore a value of a module", "\x07\0"],
])("refusal %#: %s", (message, body) => {
  expect(new Shard().run("restore", "k", 0, binaryBytes(sealed(body)))).toEqual({ error: `ERR ${message}` });
});
