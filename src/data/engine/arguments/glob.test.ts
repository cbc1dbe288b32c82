import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { tries } from "../../../../test/extent.ts";
import { binaryBytes } from "../../../core/bytes.ts";
import { compileGlob, refuseGlobs } from "./glob.ts";

/** Pattern, texts that match, texts that do not; each agrees with KEYS of redis-server 7.0.15. */
const CASES: readonly (readonly [string, readonly string[], readonly string[]])[] = [
  ["*", ["", "a", "abc"], []],
  ["**", ["a"], [""]],
  ["", [""], ["a"]],
  ["h?llo", ["hello", "hallo"], ["hllo", "heello"]],
  ["h*llo", ["hllo", "heeeello"], ["hell"]],
  ["a*b*c", ["abc", "a1b2c", "abcbc"], ["ab", "acb"]],
  ["h[ae]llo", ["hello", "hallo"], ["hillo"]],
  ["h[^e]llo", ["hallo"], ["hello"]],
  ["h[a-c]llo", ["hbllo"], ["hdllo"]],
  ["[c-a]", ["b"], ["d"]],
  ["[\\]]", ["]"], ["\\"]],
  ["[a", ["a"], ["[a", "["]],
  ["[", [], ["["]],
  ["[]", [], ["[]", "]"]],
  ["[^", ["x"], [""]],
  ["[a-]", ["a", "]", "_"], ["-"]],
  ["\\*", ["*"], ["a", "\\*"]],
  ["a\\", ["a\\"], ["a"]],
  ["[\x80-\xff]", ["\x90"], ["a"]],
  // The bounds are signed: \xff is -1, and the range reaches from there up to "a".
  ["[a-\xff]", ["a", "0", "\xff"], ["\x80", "b"]],
];

describe("glob patterns", () => {
  test.each(CASES)("%j", (pattern, matching, others) => {
    const matches = compileGlob(pattern);
    expect(matching.filter(matches)).toEqual(matching);
    expect(others.filter(matches)).toEqual([]);
  });

  test("agree with regular expressions, also with parts of several words between stars", async () => {
    const part = fc.array(fc.constantFrom("a", "a", "a", "b", "?", "[ab]", "[^b]"), {
      maxLength: 80,
      size: "max",
    });
    const filler = fc.string({ unit: fc.constantFrom("a", "b"), maxLength: 40 });
    const cases = fc.array(fc.tuple(part, filler), { minLength: 1, maxLength: 4 });
    await fc.assert(
      fc.property(cases, fc.nat(), (parts, place) => {
        const pattern = parts.map(([tokens]) => tokens.join("")).join("*");
        const text = parts
          .map(
            ([tokens, gap], i) =>
              (i > 0 ? gap : "") + tokens.map((token) => (token === "b" ? "b" : "a")).join(""),
          )
          .join("");
        const at = place % (text.length + 1);
        const expression = new RegExp(`^${pattern.replaceAll("?", ".").replaceAll("*", ".*")}$`);
        const texts = [
          text,
          `${text.slice(0, at)}b${text.slice(at + 1)}`,
          text.slice(0, at) + text.slice(at + 1),
        ];
        const some = texts.filter((each) => each !== "");
        expect(some.filter(compileGlob(pattern))).toEqual(some.filter((each) => expression.test(each)));
      }),
      tries(150),
    );
  });

  test("only parts between two stars have the short length limit", () => {
    const refusal = (...patterns: string[]): string | undefined =>
      refuseGlobs(patterns.map(binaryBytes))?.message;
    const long = "a".repeat(60_000);
    expect(refusal(`${long}*${"[ab]".repeat(512)}*${long}`)).toBeUndefined();
    expect(refusal(`*${"a".repeat(513)}*`)).toMatch(/at most 512 characters between two stars/);
    expect(refusal(long.repeat(5))).toMatch(/at most 262144 bytes/);
    expect(refusal(...Array<string>(70).fill(long))).toMatch(/bytes together/);
  });

  test("a pattern full of stars takes no exponential time", () => {
    const before = process.cpuUsage();
    expect(compileGlob(`${"a*".repeat(40)}b`)("a".repeat(2000))).toBe(false);
    expect(process.cpuUsage(before).user / 1000).toBeLessThan(1000);
  });
});
