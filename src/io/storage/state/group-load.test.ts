import { expect, test } from "vitest";
import type { LoadedRange, RangeRequest } from "../../../core/records.ts";
import { loadInGroups } from "./group-load.ts";

test("loading stops with the group that exceeds the bound, and the other ranges say that they were cut", () => {
  const requests = Array.from({ length: 14 }, (_, i): RangeRequest => ({
    space: `s${i}`,
    from: "",
    limit: 1,
  }));
  const loadWithin = (totalBytes: number): readonly LoadedRange[] => {
    let result: readonly LoadedRange[] = [];
    const rangeOf = ({ space }: RangeRequest): LoadedRange => ({
      entries: [{ id: space, value: new Uint8Array(100) }],
      more: false,
    });
    loadInGroups(
      { load: (group, done) => done(null, group.map(rangeOf)) },
      requests,
      totalBytes,
      (_, loaded) => {
        result = loaded!;
      },
    );
    return result;
  };
  expect(loadWithin(10_000).map(({ entries }) => entries[0]!.id)).toEqual(requests.map(({ space }) => space));
  expect(loadWithin(500).map(({ more }) => more)).toEqual(requests.map((_, i) => i >= 8));
});
