/** The manual stays short: to add to it, remove what the code, its help or another page already says. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ROOT } from "../../runner/imports.ts";

const GENERATED = /^<!-- Written by `npm run /m;
const NOT_SOURCE = /^(\..*|node_modules|dist)$/;

const pagesIn = (folder: string): string[] =>
  readdirSync(join(ROOT, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) return NOT_SOURCE.test(entry.name) ? [] : pagesIn(path);
    return path.endsWith(".md") ? [path] : [];
  });

/** Counts as `wc -w` does. */
const handWrittenWords = (pages: readonly string[]): number =>
  pages
    .map((page) => readFileSync(join(ROOT, page), "utf8"))
    .filter((text) => !GENERATED.test(text))
    .flatMap((text) => text.match(/\S+/g) ?? []).length;

test("the manual has at most 80,000 hand-written words", () => {
  expect(handWrittenWords([...pagesIn("docs"), "experiments/README.md"])).toBeLessThanOrEqual(80_000);
});

test("the other Markdown has no more words than in release 0.5.0", () => {
  const folders = ["bench", "console", "examples", "site", "src", "starter", "test"];
  const pages = ["README.md", "CHANGELOG.md", ...folders.flatMap(pagesIn)];
  expect(handWrittenWords(pages)).toBeLessThanOrEqual(63_744);
});
