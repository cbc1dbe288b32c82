import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Shard } from "../../src/data/data.testkit.ts";
import { both, command, key, listOf, orElse, word } from "./commands.testkit.ts";
import { compareFamily } from "./family.testkit.ts";

const number = fc.integer({ min: -3, max: 12 }).map(String);
// No 1e999: after a number out of range, Redis 7.0 also refuses sound ones in later SORTs.
const element = orElse(number, number, word("1.0", "1e1", "", " 2", "2 ", "inf", "-inf", "0x10", "nan", "b"));
const option = orElse(
  word("ASC", "desc", "ALPHA"),
  both(word("LIMIT"), number, number),
  both(word("GET"), word("#", "x")),
);
const options = listOf(orElse(option, option, both(word("STORE"), key)), 0, 3);

compareFamily("SORT", {
  commands: fc.oneof(
    command("RPUSH", orElse(key, word("list{t}")), listOf(element)),
    command("SADD", key, listOf(element)),
    command("ZADD", orElse(key, word("zset{t}")), listOf(both(number, element))),
    command("SORT", key, options),
    command("SORT_RO", key, options),
    command("SORT", word("list{t}", "zset{t}"), word("BY"), word("nosort"), options),
  ),
  state: (each) => [["LRANGE", each, "0", "-1"]],
  changes: ["sadd a{t} 2 1", "sort a{t} store b{t}", "sort a{t} store b{t}", "sort c{t} store b{t}"],
});

test.each(["BY", "GET"])("%s with a pattern is refused", (name) => {
  expect(JSON.stringify(new Shard().run("sort", "a", name, "w_*"))).toContain(
    `ERR ${name} option of SORT denied`,
  );
});
