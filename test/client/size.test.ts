import { expect, test } from "vitest";

interface Sizes {
  readonly PAGES: Readonly<Record<string, string>>;
  clientSize(source: string): Promise<{ readonly minified: number; readonly imports: readonly string[] }>;
}

const { PAGES, clientSize } = (await import(
  new URL("../../scripts/client-size.mjs", import.meta.url).href
)) as Sizes;

const BUDGET_BYTES = 134_000;

test("the client of a web page is small, and needs nothing of Node.js", async () => {
  const { minified, imports } = await clientSize(PAGES["everything"]!);
  expect(imports).toEqual([]);
  expect(minified).toBeLessThan(BUDGET_BYTES);
});
