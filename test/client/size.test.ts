import { expect, test } from "vitest";

interface Sizes {
  readonly PAGES: Readonly<Record<string, string>>;
  clientSize(source: string): Promise<{ readonly minified: number; readonly imports: readonly string[] }>;
}

const { PAGES, clientSize } = (await import(
  new URL("../../scripts/client-size.mjs", import.meta.url).href
)) as Sizes;

test.each([
  ["registers and counters", 123_000],
  ["everything", 222_000],
])("the client of a web page with %s is small, and needs nothing of Node.js", async (page, budgetBytes) => {
  const { minified, imports } = await clientSize(PAGES[page]!);
  expect(imports).toEqual([]);
  expect(minified).toBeLessThan(budgetBytes);
});
