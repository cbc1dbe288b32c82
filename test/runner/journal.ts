/** The soak notes each file's outcome as soon as it is known, so that `--resume` can continue an interrupted run. */
import { appendFileSync, existsSync, readFileSync } from "node:fs";

export function noteOutcome(journal: string, file: string, hasPassed: boolean): void {
  appendFileSync(journal, `${file}\t${hasPassed ? "passed" : "open"}\n`);
}

/** The files that have not run, or whose latest run has failed or skipped a test. */
export function unfinished(journal: string, files: readonly string[]): string[] {
  const lines = existsSync(journal) ? readFileSync(journal, "utf8").split("\n") : [];
  const outcomes = new Map(lines.map((line) => line.split("\t") as [string, string]));
  return files.filter((file) => outcomes.get(file) !== "passed");
}
