import * as fc from "fast-check";
import { both, command, count, key, listOf, maybe, member, word } from "./commands.testkit.ts";
import { compareFamily, mostly } from "./family.testkit.ts";

const index = mostly(
  fc.integer({ min: -7, max: 7 }).map(String),
  word("x", "1.5", "9223372036854775807", "-300"),
);
// Long ones make a list outgrow its single page.
const element = mostly(member, word("x".repeat(100), "y".repeat(5000)));
const many = fc.constant(Array.from({ length: 300 }, (_, i) => `element number ${i % 7}`));
const end = mostly(word("LEFT", "right"), word("up"));

compareFamily("lists", {
  commands: fc.oneof(
    ...["LPUSH", "RPUSH", "LPUSH", "RPUSH", "LPUSHX", "RPUSHX"].map((name) =>
      command(name, key, mostly(listOf(element), many)),
    ),
    ...["LPOP", "RPOP"].map((name) => command(name, key, maybe(count))),
    ...["LRANGE", "LTRIM"].map((name) => command(name, key, index, index)),
    ...["LSET", "LREM"].map((name) => command(name, key, index, mostly(element, word("element number 3")))),
    command("LLEN", key),
    command("LINDEX", key, index),
    command("LPOS", key, element, listOf(both(word("RANK", "count", "MAXLEN"), index), 0, 3)),
    command("LINSERT", key, word("BEFORE", "after", "on"), element, element),
    command("LMOVE", key, key, end, end),
    command("RPOPLPUSH", key, key),
  ),
  state: (each) => [["LRANGE", each, "0", "-1"]],
  changes: [
    "rpush a{t} 1 2 3 4 5 6 7",
    "lpushx a{t} 0",
    "lset a{t} 0 x",
    "linsert a{t} after x y",
    "lrem a{t} 0 y",
    "ltrim a{t} 1 -1",
    "lmove a{t} b{t} left right",
    "rpoplpush b{t} c{t}",
    "rpop a{t}",
    "lpop a{t} 99",
  ],
});
