import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { call } from "./call.ts";
import { nothing } from "./replies.ts";

test("bytes of another realm are sent as they are", () => {
  const value = runInNewContext("Uint8Array.of(1, 2)") as Uint8Array;
  expect(call("sadd", [value], nothing).rest[0]).toBe(value);
});
