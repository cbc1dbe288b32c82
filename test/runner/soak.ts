/** Chooses among the files of the soak: one numbered part, or the slow tests of a change. */
import { execFileSync } from "node:child_process";
import { dirname } from "node:path";
import { ROOT } from "./imports.ts";
import { kindOf } from "./kinds.ts";
import { SLOW_TESTS } from "./sample.ts";
import { soakSeconds } from "./seconds.ts";

/** A file that runs alone keeps the second worker idle. */
const workerSeconds = (file: string): number => soakSeconds(file) * (kindOf(file) === "alone" ? 2 : 1);

/** Deals the files into parts of about equal length, the longest first, and returns the one that `name` ("3/8") means. */
export function partOf(files: readonly string[], name: string, secondsOf = workerSeconds): string[] {
  const [number, count] = name.split("/").map(Number) as [number, number];
  const timed = files.map((file) => ({ file, seconds: secondsOf(file) }));
  const parts = Array.from({ length: count }, () => ({ files: [] as string[], seconds: 0 }));
  for (const { file, seconds } of timed.toSorted((a, b) => b.seconds - a.seconds)) {
    const shortest = parts.reduce((best, part) => (part.seconds < best.seconds ? part : best));
    shortest.files.push(file);
    shortest.seconds += seconds;
  }
  return parts[number - 1]!.files;
}

/** A file that is over CI's budget counts as a test of its own folder. */
export function slowTestsOf(changed: readonly string[], overBudget: readonly string[]): string[] {
  const isTouched = (subject: string): boolean =>
    changed.some((path) => `${path}/`.startsWith(`${subject}/`));
  return [...Object.keys(SLOW_TESTS), ...overBudget].filter((file) =>
    [file, ...(SLOW_TESTS[file] ?? [dirname(file)])].some(isTouched),
  );
}

export function changedSince(commit: string): string[] {
  const args = ["diff", "--name-only", "--no-renames", "-z", commit, "--"];
  return execFileSync("git", args, { cwd: ROOT, encoding: "utf8" }).split("\0").slice(0, -1);
}
