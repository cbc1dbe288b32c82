/**
 * The workload of queues meets what it is meant to meet. Its histories under all faults are with those of the other
 * workloads.
 */
import { expect, test } from "vitest";
import type { Audit } from "../checkers/features/jobs.ts";
import { judged, raftOptions } from "./seeded.testkit.ts";

test("jobs are done, pass through every state, and late workers are fenced", () => {
  const { operations } = judged(
    raftOptions(1, { workload: "queues", mix: "calm", clients: 6, duration: 8000 }),
  );
  const done = operations.filter(({ outcome }) => outcome === "ok");
  expect(new Set(done.map(({ f }) => f))).toEqual(
    new Set(["enqueue", "take", "renew", "fail", "release", "commit", "retry", "audit"]),
  );
  const audits = done.filter(({ f }) => f === "audit").map(({ output }) => output as Audit);
  expect(new Set(audits.flatMap(([, , open]) => open.map(([, state]) => state))).size).toBe(5);
  const [orders, effects] = audits.at(-1)!;
  expect(effects.length).toBeGreaterThan(orders.length / 3);
  expect(operations.filter(({ f, error }) => f === "commit" && error === "fenced").length).toBeGreaterThan(5);
});

test("a job that is replaced while it runs never starts again with its old data", () => {
  const { operations } = judged(raftOptions(1, { workload: "replaced-jobs", mix: "calm", duration: 1500 }));
  expect(operations.filter(({ f, outcome }) => f === "settle" && outcome === "ok")).not.toEqual([]);
});
