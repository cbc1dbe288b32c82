/** A long run notes each file's outcome as soon as it is known, so that `--resume` can continue it. */
import { createHash } from "node:crypto";
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { importsOf, ROOT } from "./imports.ts";

const textOf = (file: string): string => readFileSync(ROOT + file, "utf8");

/** Names the file's content, so that mending one test file voids only its own result. */
const passed = (file: string): string => `passed ${createHash("sha256").update(textOf(file)).digest("hex")}`;

export function noteOutcome(journal: string, file: string, hasPassed: boolean): void {
  appendFileSync(journal, `${file}\t${hasPassed ? passed(file) : "open"}\n`);
}

/**
 * The files that have not run as they are now, or whose latest run has failed or skipped a test. A journal outlasts an
 * edit of the changelog, so the files that read it are always among them.
 */
export function unfinished(journal: string, files: readonly string[]): string[] {
  const lines = existsSync(journal) ? readFileSync(journal, "utf8").split("\n") : [];
  const outcomes = new Map(lines.map((line) => line.split("\t") as [string, string]));
  return files.filter((file) => outcomes.get(file) !== passed(file) || readsChangelog(file));
}

function readsChangelog(file: string): boolean {
  const testkits = [...importsOf(file)].filter((name) => name.endsWith(".testkit.ts"));
  return [file, ...testkits].some((path) => textOf(path).includes("CHANGELOG"));
}
