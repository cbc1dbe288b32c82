import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { comparisonPlot, readmeWithFigures, withBlock } from "./performance.ts";

const read = (name: string) => readFileSync(new URL(`../../docs/reference/${name}`, import.meta.url), "utf8");

test("docs/reference/performance.svg is what the page's table says: `npm run generate` draws it anew", () => {
  expect(read("performance.svg")).toBe(comparisonPlot(read("performance.md")));
});

test("the README has the figures of the page: `npm run generate` copies them", () => {
  const readme = read("../../README.md");
  expect(readme).toBe(readmeWithFigures(read("performance.md"), readme));
});

test("a new table replaces the old one, and the README takes its median", () => {
  const page = withBlock(read("performance.md"), "failover", "| `raft` | 7 (5–9) | 1 |\n");
  const next = withBlock(page, "failover", "| `raft` | 1,234 (5–9,000) | 1 |\n");
  expect(readmeWithFigures(next, read("../../README.md"))).toContain("in about 1 s");
  expect(withBlock(next, "failover", "")).toBe(withBlock(read("performance.md"), "failover", ""));
});

test.each([
  ["392 (298–931)", "0.4"],
  ["392 (385–401)", "0.39"],
  ["1,234", "1.2"],
  ["1,500 (1,370–1,760)", "1.5"],
])("the README gives a pause of %s ms only the digits that its range supports", (cell, seconds) => {
  const page = withBlock(read("performance.md"), "failover", `| \`raft\` | ${cell} | 1 |\n`);
  expect(readmeWithFigures(page, read("../../README.md"))).toContain(`in about ${seconds} s`);
});

test("a cell that is not a plain rate is refused, so that the plot drops no remark", () => {
  const page = withBlock(read("performance.md"), "peers", "| load | Kvorum |\n| writes/s | 100 at best |\n");
  expect(() => comparisonPlot(page)).toThrow("is not a rate");
});
