import { expect, test } from "vitest";
import { call } from "../data.testkit.ts";
import { spaceNeedOf } from "./space-need.ts";

test.each([
  ["nothing", "get del unlink hdel srem expire .flush .expire"],
  ["little", "del rpoplpush getex"],
  ["trial", "del sort"],
  ["room", "del set"],
  ["room", "sort .restore"],
  ["room", ".prefix-import"],
])("a transaction needs %s of a full disk if it has the commands %s", (need, names) => {
  expect(
    spaceNeedOf(
      names.split(" ").map((name) => call(name)),
      true,
    ),
  ).toBe(need);
});
