/** The last lines of `npm test`. */
import { expect, test } from "vitest";
import type { FileResult } from "./reporter.ts";

interface Step {
  readonly name: string;
  readonly seconds: number;
  readonly ok: boolean;
  readonly files?: readonly FileResult[];
  readonly errors?: readonly string[];
  readonly repeat?: string;
}
type Summarize = (
  steps: readonly Step[],
  settings: { root: string; skipsFail: boolean },
) => { lines: string[]; failed: number };

const script = new URL("../../scripts/test-summary.mjs", import.meta.url).href;
const { summarize } = (await import(script)) as { summarize: Summarize };

const file = (name: string, changes: Partial<FileResult> = {}): FileResult => ({
  file: name,
  kind: "unit",
  seconds: 1,
  ownSeconds: 1,
  endedAt: 0,
  passed: 2,
  skipped: 0,
  failures: [],
  missing: [],
  ...changes,
});
const check = (name: string, ok: boolean): Step => ({ name, seconds: 3, ok });
const tests = (ok: boolean, ...files: FileResult[]): Step => ({ name: "tests", seconds: 9, ok, files });
const summary = (steps: readonly Step[], skipsFail = false): ReturnType<Summarize> =>
  summarize(steps, { root: "/r", skipsFail });

test("checks and tests add up, after the times of all steps and of the five slowest files", () => {
  const files = Array.from({ length: 12 }, (_, i) => file(`${i}.ts`, { seconds: i }));
  const { lines, failed } = summary([check("types", true), tests(true, ...files)]);
  expect(lines.slice(0, 5)).toEqual([
    "Steps:",
    "     3.0 s  types",
    "     9.0 s  tests",
    "The slowest files:",
    "    11.0 s  11.ts (unit)",
  ]);
  expect(lines.slice(-2)).toEqual(["     7.0 s  7.ts (unit)", "25 passed, 0 failed"]);
  expect(failed).toBe(0);
});

test("each failure is named in a line, with the command that repeats a share of the soak", () => {
  const broken = file("a.ts", { failures: ["divides: Error: by zero\n  at /r/a.ts:3"] });
  const share = { ...tests(false, broken), name: "the share", repeat: "npm run soak -- --share 7" };
  const { lines, failed } = summary([check("format", false), share]);
  expect(lines.slice(-4)).toEqual([
    "failed: format",
    "failed: a.ts > divides: Error: by zero at a.ts:3",
    "To repeat the share: npm run soak -- --share 7",
    "2 passed, 2 failed",
  ]);
  expect(failed).toBe(2);
});

test("an error outside of all tests, or a crash of vitest, is a failure", () => {
  expect(summary([tests(false, file("a.ts"))]).lines.at(-1)).toBe("2 passed, 1 failed");
  expect(summary([tests(false)]).lines.at(-1)).toBe("0 passed, 1 failed");
});

test("an unhandled error is named also beside a test that failed", () => {
  const step = { ...tests(false, file("a.ts", { failures: ["adds: 3"] })), errors: ["Error: late"] };
  expect(summary([step]).lines.slice(-2)).toEqual([
    "failed: outside of all tests: Error: late",
    "2 passed, 2 failed",
  ]);
});

test("a filter that matches no test is a failure", () => {
  const steps = [tests(true, file("a.ts", { passed: 0, skipped: 2 }))];
  expect(summary(steps).lines).toContain("failed: tests: no test has run");
});

test("a skip without a reason fails CI", () => {
  const steps = [tests(true, file("a.ts", { skipped: 2 }))];
  expect(summary(steps).failed).toBe(0);
  expect(summary(steps, true).lines).toContain(
    "failed: a.ts skips 2 tests, and names nothing that they lack",
  );
});

test("tests that lack a program are counted and named, and fail CI", () => {
  const steps = [
    tests(true, ...["a.ts", "b.ts"].map((name) => file(name, { skipped: 3, missing: ["etcd"] }))),
  ];
  expect(summary(steps).lines).toContain("skipped: 6 tests lack etcd: a.ts, b.ts");
  expect(summary(steps).lines.at(-1)).toBe("4 passed, 0 failed, 6 skipped");
  expect(summary(steps, true).lines).toContain("failed: 6 tests lack etcd: a.ts, b.ts");
  expect(summary(steps, true).failed).toBe(1);
});
