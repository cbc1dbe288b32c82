import * as fc from "fast-check";
import { expect, test } from "vitest";
import { tries } from "../../../test/extent.ts";
import { call, type Plain, plain, Shard } from "../data.testkit.ts";
import { admitsArguments } from "../engine/arguments/arguments.ts";
import { allCommands, findCommand } from "../shard/command-table.ts";
import { refusalOf } from "./commands.ts";
import { Replica, threeReplicas } from "./merging.testkit.ts";
import { checkRecords } from "./records.testkit.ts";

const word = fc.constantFrom(
  ..."a b c 0 1 -1 2 nx ex px keepttl limit gt 12x 9007199254740993".split(" "),
  "",
  "\xff\0",
  "9223372036854775807",
  "-9223372036854775808",
);
const anything = fc
  .tuple(fc.constantFrom(...allCommands.map(({ name }) => name)), fc.array(word, { maxLength: 6 }))
  .filter(([name, args]) => admitsArguments(findCommand(name)!.arity, args.length))
  .filter(([name, args]) => refusalOf(call(name, ...args)) === null);

function says(reply: Plain, what: string): boolean {
  return (
    typeof reply === "object" && reply !== null && "error" in reply && String(reply["error"]).includes(what)
  );
}

test("every command that is not refused is total, and answers what `validate` refuses with the same words", async () => {
  await fc.assert(
    fc.property(fc.array(anything, { maxLength: 25 }), (commands) => {
      const replica = new Replica(1);
      for (const [name, args] of commands) {
        const refusal = call(name, ...args).spec.validate?.(call(name, ...args).args) ?? null;
        const reply = replica.run(name, ...args);
        const isRefused = refusal !== null && !says(reply, "WRONGTYPE");
        expect([name, args, reply]).toEqual([name, args, isRefused ? plain(refusal) : reply]);
      }
      checkRecords(replica);
    }),
    tries(40, 1000),
  );
});

/**
 * Whose answers are made of versions or of chance, or have no fixed order, or which ordered keyspaces do not
 * have.
 */
const INCOMPARABLE = new Set([
  ".entry",
  ".siblings",
  ".resolve",
  ".trim",
  ".restore-clear",
  ".randomkey",
  "srandmember",
  ".zscan",
]);

test.each(["siblings", "timestamps"] as const)(
  "%s: a lone replica answers as an ordered keyspace does",
  async (conflicts) => {
    await fc.assert(
      fc.property(fc.array(anything, { maxLength: 40 }), (commands) => {
        const [replica] = threeReplicas(conflicts);
        const shard = new Shard();
        for (const [name, args] of commands) {
          const asked = call(name, ...args);
          if (INCOMPARABLE.has(name) || (asked.spec.validate?.(asked.args) ?? null) !== null) continue;
          // Tombstones fall due as well.
          if (conflicts === "timestamps" && [".expire", ".next-expiry"].includes(name)) continue;
          const reply = replica.run(name, ...args);
          // Only strings expire here: from then on the two would go apart.
          if (says(reply, "only strings expire")) return;
          expect([name, args, reply]).toEqual([name, args, shard.run(name, ...args)]);
        }
      }),
      tries(150),
    );
  },
);

test("alone, a sorted set answers as an ordered one does", async () => {
  const of = fc.constantFrom<string[]>;
  const [member, score, rank] = [
    of("a", "b", "c", "", "\xff"),
    of("0", "-0", "1", "2.5", "-inf", "inf"),
    of("0", "1", "-1", "-2", "9"),
  ];
  const [bound, lex] = [fc.oneof(score, of("(1", "(0")), of("-", "+", "[a", "(a", "[c", "(c")];
  const command = fc.oneof(
    fc.tuple(of("zadd z", "zadd z ch"), score, member, score, member),
    fc.tuple(of("zincrby z", "zadd z incr"), rank, member),
    fc.tuple(of("zrem z", "zscore z", "zmscore z a", "zrank z", "zrevrank z", "zadd l 0 b 0"), member),
    fc.tuple(of("zrange z", "zrevrange z", "zremrangebyrank z"), rank, rank),
    fc.tuple(of("zcount z", "zremrangebyscore z"), bound, bound),
    fc.tuple(of("zrangebyscore z", "zrevrangebyscore z"), bound, bound, of("withscores", "limit 1 2")),
    fc.tuple(of("zlexcount l", "zrangebylex l", "zrevrangebylex l", "zremrangebylex l"), lex, lex),
    fc.tuple(of("zcard z", "type z", "del z", "get z", "set l 1", "del l")),
  );
  await fc.assert(
    fc.property(fc.array(command, { minLength: 60 }), (commands) => {
      const [replica, shard] = [new Replica(1), new Shard()];
      for (const pieces of commands) {
        const words = pieces.join(" ").split(" ") as [string, ...string[]];
        expect([words, replica.run(...words)]).toEqual([words, shard.run(...words)]);
      }
    }),
    tries(15, 400),
  );
});

test.each([
  ["nx", "1", "both sides"],
  ["gt", "1", "conflicts max"],
  ["incr", "0.5", "whole increments"],
  ["incr", "inf", "whole increments"],
])("ZADD %s %s is refused with the reason", (flag, score, reason) => {
  expect(JSON.stringify(plain(refusalOf(call("zadd", "z", flag, score, "m"))))).toContain(reason);
});
