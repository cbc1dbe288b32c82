import { expect, test } from "vitest";
import type { Operation } from "../../history/event.ts";
import { formatVerdict } from "../verdict.ts";
import { checkSerializability, type ListStep } from "./serializability.ts";

/**
 * `x+1` appends, `x=1,2` reads; `?` is an unknown outcome, `!` a failure. `|` separates concurrent transactions, `;`
 * successive ones.
 */
function judged(history: string): string {
  const operations = history.split(";").flatMap((phase, time) =>
    phase.split("|").map((text, process): Operation => {
      const input = [...text.matchAll(/(\w+)([+=])([\d,]*)/g)].map(([, key, sign, value]): ListStep =>
        sign === "+" ? ["a", key!, Number(value)] : ["r", key!, JSON.parse(`[${value}]`) as number[]],
      );
      const outcome = text.includes("?") ? "info" : text.includes("!") ? "fail" : "ok";
      const [call, end] = [2 * time + 1, outcome === "ok" ? 2 * time + 2 : Infinity];
      const times = { call, invoked: call, return: end, completed: end };
      return {
        process,
        session: process,
        f: "txn",
        key: null,
        input,
        output: outcome === "ok" ? input : null,
        outcome,
        ...times,
      };
    }),
  );
  return formatVerdict(checkSerializability(operations));
}

test.each([
  "x+1 y+2; x=1 y=2",
  "x+1 y+2 | x= y= | x=1 y=2",
  "x= x+1 x=1 x+2 | x+3",
  "x= x+1 | x+2 | x=",
  "x+1 y+2 ?; x= y=; x=1 y=2",
  "x+1 ?; x+2 !; x=",
])("accepts %s", (history) => expect(judged(history)).toBe("ok"));

test.each([
  ["writes in two orders", "x+1 y+1 | x+2 y+2; x=1,2 y=2,1", /ww on x/],
  ["circular information flow", "x+1 y=1 | y+1 x=1", /wr on y/],
  ["read skew", "x+1 y+1 | x=1 y=", /rw on y/],
  ["write skew", "x= y+1 | y= x+1; x=1 y=1", /rw on x/],
  ["a lost update that nobody reads", "x= x+1 | x= x+2", /rw on x/],
  ["a long fork", "x+1 | y+1 | x=1 y= | x= y=1", /4 transactions/],
  ["a lost write", "x+1; y+1; y+2; x=", /2 transactions.*real time/s],
  ["a read from the future", "x=1; x+1", /real time/],
  ["half of a transaction of unknown outcome", "x+1 y+1 ?; x=1; y=", /3 transactions/],
  ["an aborted read", "x+1 ! | x=1", /aborted read/],
  ["an intermediate read", "x+1 x+2 | x=1", /intermediate read/],
  ["own writes out of order", "x+1 x+2; x=2,1", /does not follow/],
  ["a missed own write", "x+1 x=", /its own transaction/],
  ["an own write read too early", "x=1 x+1", /its own transaction/],
  ["a duplicate", "x+1; x=1,1", /twice/],
  ["an entry from nowhere", "x=1", /nobody appended/],
  ["two versions of a list", "x+1 | x+2 | x=1 | x=2", /disagree/],
  ["a history without reads", "x+1", /^unknown/],
])("does not accept %s", (_name, history, said) => expect(judged(history)).toMatch(said));

test("one stale read at the end of a long history is shown with its write alone", () => {
  const long = Array.from({ length: 15_000 }, (_, i) => `k${i}+1; k${i}=1`).join(";");
  expect(judged(`${long}; k0=`).split("\n")).toEqual([
    "violated: not strictly serializable: 2 transactions form a cycle",
    "  line 1-2: process 0 txn [1 ms to 2 ms]",
    "      append k0 1",
    "    comes before (real time)",
    "  line 60001-60002: process 0 txn [60001 ms to 60002 ms]",
    "      read k0 []",
    "    comes before (rw on k0)",
    "  the first",
  ]);
});
