import { expect, test } from "vitest";
import { Parts, sendInParts } from "./parts.ts";

test("the empty frame that stands for a WebSocket's ping may come between the parts of a frame", () => {
  const frame = JSON.stringify(["x".repeat(20_000)]);
  const parts = new Parts();
  const whole: unknown[] = [];
  sendInParts(frame, { send: (part) => whole.push(parts.add(part), parts.add("[]")) });
  expect(whole).toEqual([undefined, "[]", undefined, "[]", frame, "[]"]);
});
