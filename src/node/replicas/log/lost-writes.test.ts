import { expect, test } from "vitest";
import { call } from "../../../data/data.testkit.ts";
import type { Operation } from "../../../data/engine/log/batch.ts";
import { BatchBuilder } from "../../../data/shard/batch-codec.ts";
import { describeLost } from "./lost-writes.ts";

function entry(index: number, ...operations: readonly Operation[]) {
  const batch = new BatchBuilder();
  for (const operation of operations) batch.add(operation);
  const command = batch.finish({ time: 1_766_400_000_000, seed: 1, maxValueBytes: 100 });
  return { kind: "command", index, command, request: null } as const;
}

test("lost writes are listed in order, one per line, with transactions and binary data", () => {
  const entries = [
    { kind: "noop", index: 6 } as const,
    entry(7, { kind: "command", ...call("set", new TextEncoder().encode("käse"), "1\n2") }),
    entry(8, {
      kind: "transaction",
      watched: [],
      calls: [call("incr", "n"), call("set", "b", Uint8Array.of(0xff, 0))],
    }),
  ];
  const { writes, text } = describeLost(entries);
  expect(writes).toBe(3);
  expect(
    text
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line) as unknown),
  ).toEqual([
    { at: "2025-12-22T10:40:00.000Z", command: ["set", "käse", "1\n2"] },
    { at: "2025-12-22T10:40:00.000Z", command: ["incr", "n"] },
    { at: "2025-12-22T10:40:00.000Z", command: ["set", "b", { base64: "/wA=" }] },
  ]);
});
