import { expect, test } from "vitest";
import { createStyle } from "../../shared/text/style.ts";
import type { ChaosResult } from "./run.ts";
import { summaryOf } from "./summary.ts";

const PLAIN = createStyle(false);
const PASSED: ChaosResult = {
  judgements: [],
  exitCode: 0,
  events: [],
  history: "history.jsonl",
  struck: new Map([["kill", 2]]),
  changed: new Map([["replicas", 1]]),
  gap: { milliseconds: 0, at: 0 },
  recoveredAt: 0,
};

test("the verdict names the faults and changes that were wanted and never happened", () => {
  const summary = summaryOf(PASSED, { faults: ["kill", "wipe"], changes: ["replicas", "shards"] }, PLAIN);
  expect(summary).toMatch(/^skipped +wipe, changes of shards$/m);
  expect(summary).toMatch(/^verdict +everything holds, but this run did not try wipe, changes of shards$/m);
});

test("the verdict has no reservation when everything happened", () => {
  const summary = summaryOf(PASSED, { faults: ["kill"], changes: ["replicas"] }, PLAIN);
  expect(summary).not.toContain("skipped");
  expect(summary).toMatch(/^verdict +everything holds$/m);
});
