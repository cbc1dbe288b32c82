import * as fc from "fast-check";
import { expect, test } from "vitest";
import { tries } from "../../../../test/extent.ts";
import { Shard } from "../../data.testkit.ts";

/** The textbook's recurrence. Among equally long subsequences, it chooses as Redis does. */
function commonOf(a: string, b: string): string {
  let above = Array.from({ length: b.length + 1 }, () => "");
  for (const letter of a) {
    const row = [""];
    for (let j = 0; j < b.length; j++) {
      const [up, left] = [above[j + 1]!, row[j]!];
      row.push(letter === b[j] ? above[j]! + letter : up.length > left.length ? up : left);
    }
    above = row;
  }
  return above.at(-1)!;
}

test.each([3, 70, 900])(
  "LCS finds the same subsequence as a table of strings, for up to %i bytes",
  async (maxLength) => {
    const text = fc.string({ unit: fc.constantFrom(..."aaabbcde"), maxLength, size: "max" });
    const shard = new Shard();
    const agrees = fc.property(text, text, (a, b) => {
      shard.run("mset", "a", a, "b", b);
      expect(shard.run("lcs", "a", "b")).toBe(commonOf(a, b));
    });
    await fc.assert(agrees, tries(30));
  },
);
