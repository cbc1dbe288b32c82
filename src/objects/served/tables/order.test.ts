import * as fc from "fast-check";
import { expect, test } from "vitest";
import { entriesInJson } from "../../../api/objects/indexes.ts";
import { decodeValue, encodeValue } from "../../classes/encoding.ts";
import { entriesOf } from "./order.ts";

test("a node finds the same index entries in a row's JSON as its owner does in the decoded row", async () => {
  const index = { id: 2, field: "a", isBuilt: true };
  const key = fc.constantFrom("a", "fields", "$date", "$set", "$map", "$bigint");
  const odd = fc.constantFrom(-0, Number.NaN, -Infinity, new Date(Number.NaN), "\0\ud800", "x".repeat(200));
  const value = fc.oneof(
    odd,
    fc.anything({ key, maxDepth: 2, withBigInt: true, withDate: true, withSet: true, withMap: true }),
  );
  const agree = fc.property(value, (a) => {
    const fields = encodeValue({ a });
    for (const text of [encodeValue(a), fields, `{"$map":{"class":"Post","fields":${fields}}}`])
      expect(entriesInJson(index, "k", JSON.parse(text))).toEqual(entriesOf(index, "k", decodeValue(text)));
  });
  await fc.assert(agree, { seed: 1, numRuns: 1000 });
});
