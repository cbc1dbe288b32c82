/**
 * The soak is too long for CI, which takes one share of it with each commit, and the slow tests of what has changed.
 */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { importsOf, ROOT } from "./imports.ts";
import { kindOf } from "./kinds.ts";
import { SLOW_TESTS } from "./sample.ts";

/** Seconds of one worker, of which two run side by side. As the soak grows, there are more shares, not longer ones. */
const SHARE_SECONDS = 240;
/** For files that are too short or too new to be recorded. */
const DEFAULT_SECONDS = 3;

/** `npm run soak -- --record` writes them. */
export const RECORDED_SECONDS = JSON.parse(
  readFileSync(`${ROOT}test/runner/soak-seconds.json`, "utf8"),
) as Readonly<Record<string, number>>;

export const soakSeconds = (file: string): number => RECORDED_SECONDS[file] ?? DEFAULT_SECONDS;

/** A file that runs alone keeps the second worker idle. */
const workerSeconds = (file: string): number => soakSeconds(file) * (kindOf(file) === "alone" ? 2 : 1);

/** Longer than a share, so only the whole soak has them. CI runs the short form of the year with every commit. */
const TOO_LONG = ["test/cluster/year/year.test.ts", "test/release/package/last-release.test.ts"];

/** The shares have the files of which the soak runs more than CI does. */
export const isInShares = (file: string): boolean =>
  !TOO_LONG.includes(file) && (file in SLOW_TESTS || importsOf(file).has("test/extent.ts"));

/** Deals the files into shares of about equal length: the longest first, each to the shortest share. */
export function deal(files: readonly string[], secondsOf = workerSeconds): string[][] {
  const timed = files.map((file) => ({ file, seconds: secondsOf(file) }));
  const total = timed.reduce((sum, { seconds }) => sum + seconds, 0);
  const count = Math.max(1, Math.ceil(total / SHARE_SECONDS));
  const shares = Array.from({ length: count }, () => ({ files: [] as string[], seconds: 0 }));
  for (const { file, seconds } of timed.toSorted((a, b) => b.seconds - a.seconds)) {
    const shortest = shares.reduce((best, share) => (share.seconds < best.seconds ? share : best));
    shortest.files.push(file);
    shortest.seconds += seconds;
  }
  return shares.map((share) => share.files);
}

/** Any whole number names a share, so that CI can go by the commit without knowing how many there are. */
export function shareOf(files: readonly string[], number: number): string[] {
  const shares = deal(files.filter(isInShares));
  return shares[number % shares.length]!;
}

/**
 * The slow tests of the changed files, as many as fit into one share: those with the most changes for their time
 * first.
 */
export function slowTestsOf(changed: readonly string[]): string[] {
  const ranked = Object.entries(SLOW_TESTS)
    .map(([file, folders]) => {
      const touched = changed.filter(
        (path) => path === file || folders.some((folder) => path.startsWith(`${folder}/`)),
      );
      return { file, rank: touched.length / workerSeconds(file) };
    })
    .filter(({ rank }) => rank > 0)
    .sort((a, b) => b.rank - a.rank);
  const taken: string[] = [];
  let seconds = 0;
  for (const { file } of ranked) {
    if (taken.length > 0 && seconds + workerSeconds(file) > SHARE_SECONDS) continue;
    taken.push(file);
    seconds += workerSeconds(file);
  }
  return taken;
}

export function changedSince(commit: string): string[] {
  const args = ["diff", "--name-only", "--no-renames", "-z", commit, "--"];
  return execFileSync("git", args, { cwd: ROOT, encoding: "utf8" }).split("\0").slice(0, -1);
}
