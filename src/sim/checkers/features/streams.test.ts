import { expect, test } from "vitest";
import type { HistoryEvent, HistoryValue } from "../../history/event.ts";
import { pairOperations } from "../../history/pair.ts";
import { formatVerdict } from "../verdict.ts";
import { checkStreams } from "./streams.ts";

/**
 * After 1 and 2 were added. Steps are `f:input:entry`, with `?` for an unknown outcome; the stream holds
 * `entry:consumer`.
 */
test.each([
  ["follow:1:2 take:7:1 ack:1 take:8:?", "1 2:8", /^ok/],
  ["add:3", "1 2", /lost/],
  ["add:3", "1 3 2", /out of order/],
  ["add:3", "1 2 3 3", /too often/],
  ["add:3 follow:1:3", "1 2 3", /missed/],
  ["take:7:1 take:8:1", "1:7 2", /twice/],
  ["take:7:1", "1 2", /not pending/],
  ["take:7:2", "1:7 2:7", /never got/],
  ["take:7:2", "1 2:7", /passed over/],
  ["take:7:1 ack:1", "1:7 2", /acknowledged/],
])("%s leaves %s: %s", (steps, left, verdict) => {
  const stored = left.split(" ").map((each) => [Number(each[0]), Number(each[2]) || null]);
  const events = `add:1 add:2 ${steps} read:0`.split(" ").flatMap((step, i): HistoryEvent[] => {
    const [f, input, entry] = step.split(":");
    const common = { process: i, f: f!, key: "k", time: i };
    const output: HistoryValue = f === "read" ? stored : Number(entry) ? [Number(entry)] : null;
    return [
      { ...common, type: "invoke", value: Number(input) },
      { ...common, type: entry === "?" ? "info" : "ok", value: output },
    ];
  });
  expect(formatVerdict(checkStreams(pairOperations(events)))).toMatch(verdict);
});
