import { expect, test } from "vitest";
import { binaryBytes } from "../../core/bytes.ts";
import { RecordDigest } from "./record-digest.ts";

test("the digest is that of release 1.2.0, in any order of the records", () => {
  const records = [
    ["k", "a", ""],
    ["space", "\xff".repeat(200), "value ".repeat(50)],
    ["", "b", "short"],
  ] as const;
  for (const ordered of [records, records.toReversed()]) {
    const digest = new RecordDigest();
    for (const [space, id, value] of ordered) digest.add(space, id, binaryBytes(value));
    expect(digest.toString()).toBe("d1d0be021cc6c1394be55469dddc2b7c");
  }
});
