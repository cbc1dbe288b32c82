import * as fc from "fast-check";
import { describe, test } from "vitest";
import type { Wire } from "../../../src/server/resp/client.testkit.ts";
import { lacks } from "../../requirements.ts";
import {
  both,
  type Command,
  command,
  count,
  key,
  KEYS,
  listOf,
  maybe,
  member,
  orElse,
  type Part,
  word,
} from "./commands.testkit.ts";
import { compareFamily, mostly } from "./family.testkit.ts";

const small = fc.integer({ min: -4, max: 6 }).map(String);
const odd = word(
  "nan",
  "",
  " 1",
  "1 ",
  "x",
  "1e999",
  "1e-999",
  "0x10",
  "0x1.8p1",
  "+3",
  "007",
  ".5",
  "5.",
  "1e",
  "0e5",
);
const score = mostly(
  orElse(small, small, word("0.1", "-2.5", "1e300", "inf", "+inf", "-Infinity", "3e-7")),
  odd,
);
const rank = mostly(small, word("x", "1.5", "9223372036854775807", "-9223372036854775808"));
const bound = orElse(
  score,
  score.map((text) => `(${String(text)}`),
  word("-inf", "+inf"),
);
const lex = mostly(
  orElse(
    word("-", "+"),
    member.map((text) => `[${text}`),
    member.map((text) => `(${text}`),
  ),
  word("", "m", "+m"),
);
// A long one makes a set outgrow its single page.
const name = mostly(member, word("x".repeat(200), `${"x".repeat(200)}y`));
const limit = both(word("LIMIT"), rank, rank);
const options = listOf(mostly(orElse(word("WITHSCORES"), limit), word("REV", "BYSCORE", "JUNK")), 0, 2);
const rev = maybe(word("REV", "rev"));
const ranges = orElse(
  both(rank, rank, rev),
  both(bound, bound, word("BYSCORE"), rev),
  both(word("0"), word("-1")),
);

const counted = (rest: (keys: number) => Part): Part =>
  orElse(
    ...[1, 2, 3].map((n) =>
      both(mostly(word(String(n)), word("0", "-1", "x", "99")), listOf(key, n, n), rest(n)),
    ),
  );
// Minus zero, which a zero weight makes, is kept by only one of Redis' two encodings.
const weighed = counted((n) =>
  listOf(
    orElse(
      both(word("WEIGHTS"), listOf(mostly(word("1", "2", "0.1", "3.5", "inf"), word("x", "nan")), n, n)),
      both(word("AGGREGATE"), word("SUM", "min", "MAX", "JUNK")),
      word("WITHSCORES"),
    ),
    0,
    2,
  ),
);

const state = (each: string): Command[] => [["ZRANGE", each, "0", "-1", "WITHSCORES"]];

function comparable([first]: Command, reply: Wire): Wire {
  const shape = (part: Wire): Wire =>
    Array.isArray(part)
      ? (part as Wire[]).map(shape)
      : typeof part === "string" && !/^-[A-Z]/.test(part)
        ? "any"
        : part;
  return first!.toUpperCase() === "ZRANDMEMBER" ? shape(reply) : reply;
}

const check = compareFamily("sorted sets", {
  commands: fc.oneof(
    { weight: 8, arbitrary: command("ZADD", key, listOf(both(score, name), 1, 6)) },
    {
      weight: 3,
      arbitrary: command(
        "ZADD",
        key,
        listOf(word("NX", "xx", "GT", "LT", "CH", "INCR"), 1, 3),
        listOf(both(score, name), 1, 2),
      ),
    },
    command("ZINCRBY", key, score, name),
    command("ZCARD", key),
    ...["ZREM", "ZMSCORE"].map((each) => command(each, key, listOf(name))),
    ...["ZSCORE", "ZRANK", "ZREVRANK"].map((each) => command(each, key, name)),
    ...["ZCOUNT", "ZREMRANGEBYSCORE"].map((each) => command(each, key, bound, bound)),
    ...["ZRANGEBYSCORE", "ZREVRANGEBYSCORE"].map((each) => command(each, key, bound, bound, options)),
    command("ZRANGE", key, ranges, options),
    command("ZREVRANGE", key, rank, rank, options),
    command("ZRANGESTORE", key, key, ranges, options),
    command("ZREMRANGEBYRANK", key, rank, rank),
    ...["ZPOPMIN", "ZPOPMAX"].map((each) => command(each, key, maybe(count))),
    command(
      "ZMPOP",
      counted(() => word("MIN", "max", "JUNK")),
      listOf(both(word("COUNT"), rank), 0, 2),
    ),
    command("ZRANDMEMBER", key, maybe(both(count, maybe(word("WITHSCORES", "JUNK"))))),
    ...["ZUNION", "ZINTER", "ZDIFF"].flatMap((each) => [
      command(each, weighed),
      command(`${each}STORE`, key, weighed),
    ]),
    command(
      "ZINTERCARD",
      counted(() => maybe(both(word("LIMIT"), rank))),
    ),
  ),
  state,
  comparable,
  changes: [
    "zadd a{t} 1 m 2 n 3 o 4 p 5 q 6 r 7 s 8 t 9 u",
    "zadd a{t} 1 m",
    "zadd a{t} incr 1 u",
    "zincrby a{t} 1 u",
    "zunionstore b{t} 1 a{t}",
    "zinterstore c{t} 2 a{t} b{t}",
    "zdiffstore c{t} 2 a{t} b{t}",
    "zrangestore d{t} a{t} 0 1",
    "zrem a{t} m",
    "zrem a{t} m",
    "zpopmin a{t}",
    "zpopmax a{t}",
    "zmpop 2 e{t} a{t} max",
    "zmpop 1 d{t} min count 9",
    "zremrangebyrank a{t} 0 0",
    "zremrangebyscore a{t} 4 4",
    "zremrangebylex a{t} - +",
  ],
});

compareFamily("sorted sets whose scores are equal", {
  commands: fc.oneof(
    { weight: 3, arbitrary: command("ZADD", key, listOf(both(word("7"), name), 1, 8)) },
    ...["ZLEXCOUNT", "ZREMRANGEBYLEX"].map((each) => command(each, key, lex, lex)),
    ...["ZRANGEBYLEX", "ZREVRANGEBYLEX"].map((each) => command(each, key, lex, lex, options)),
    command("ZRANGE", key, lex, lex, word("BYLEX"), rev, options),
    command("ZRANGESTORE", key, key, lex, lex, word("BYLEX"), rev, maybe(limit)),
  ),
  state,
});

describe.skipIf(lacks("redis-server"))("as in Redis", () => {
  const [a, b, c] = KEYS;

  test.each(["2", "3"])("scores of any size are ordered and printed, in RESP%s", async (version) => {
    const any = await fc.sample(fc.double({ noNaN: true }), { seed: 1, numRuns: 1000 });
    const ties = Array.from({ length: 1000 }, (_, i) => (2 * i + 1) * 2 ** ((i % 100) - 35));
    const scores = [...any, ...ties, 1e-4, 1e16, 1e17, 2 ** 50 + 0.25].flatMap((each, i) => [
      String(each),
      `m${i}`,
    ]);
    await check(
      [
        ["ZADD", a, ...scores],
        ...state(a),
        ["ZINCRBY", b, "-0", "m"],
        ...state(b),
        ["ZUNION", "1", a, "WEIGHTS", "0", "WITHSCORES"],
      ],
      version,
    );
  });

  test("sets of many pages", async () => {
    const entries = (step: number): Command =>
      Array.from({ length: 6000 }, (_, i) => [String((i * 7919) % 1000), `m${i * step}`]).flat();
    await check([
      ["ZADD", a, ...entries(2)],
      ["ZADD", b, ...entries(3)],
      ["ZUNIONSTORE", c, "2", a, b],
      ["ZINTERSTORE", "far", "2", a, b],
      ["COPY", c, "copy"],
      ["ZADD", a, "GT", "CH", ...entries(1)],
      ["ZREMRANGEBYSCORE", a, "(100", "800"],
      ["ZPOPMAX", c, "1500"],
      ["ZREVRANGEBYSCORE", c, "700", "(20", "LIMIT", "2000", "300"],
      ["ZRANK", "copy", "m3000"],
      ["ZDIFF", "2", c, a],
      ["ZREMRANGEBYRANK", b, "0", "-1"],
      ["OBJECT", "ENCODING", b],
      ...[a, b, c, "far", "copy"].flatMap(state),
    ]);
  });

  test("ZSCAN of a small set, and ranges of members whose scores rise with them", async () => {
    await check(
      [
        ["ZADD", a, "1", "m", "2.1", "n", "3", "o"],
        ["ZSCAN", a, "0", "COUNT", "1"],
        ["ZSCAN", a, "0", "MATCH", "n*"],
        ["ZSCAN", b, "0"],
        ["ZRANGEBYLEX", a, "(m", "[n"],
      ],
      "3",
    );
  });
});
