/** Chooses among the files of the soak: one numbered part, or the slow tests of a change. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { ROOT } from "./imports.ts";
import { kindOf } from "./kinds.ts";
import { SLOW_TESTS } from "./sample.ts";

/** For files that are too short or too new to be recorded. */
const DEFAULT_SECONDS = 3;

/** `npm run soak -- --record` writes them. */
export const RECORDED_SECONDS = JSON.parse(
  readFileSync(`${ROOT}test/runner/soak-seconds.json`, "utf8"),
) as Readonly<Record<string, number>>;

export const soakSeconds = (file: string): number => RECORDED_SECONDS[file] ?? DEFAULT_SECONDS;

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

export function slowTestsOf(changed: readonly string[]): string[] {
  const isTouched = (subject: string): boolean =>
    changed.some((path) => `${path}/`.startsWith(`${subject}/`));
  return Object.keys(SLOW_TESTS).filter((file) => [file, ...SLOW_TESTS[file]!].some(isTouched));
}

export function changedSince(commit: string): string[] {
  const args = ["diff", "--name-only", "--no-renames", "-z", commit, "--"];
  return execFileSync("git", args, { cwd: ROOT, encoding: "utf8" }).split("\0").slice(0, -1);
}
