import { expect, test } from "vitest";
import { COMMAND_IDS } from "../../../src/api/command-ids.ts";
import { BASIC_COMMAND_IDS } from "../../../src/client/socket/basic-commands.ts";

interface Sizes {
  readonly PAGES: Readonly<Record<string, string>>;
  clientSize(
    source: string,
  ): Promise<{ readonly code: string; readonly minified: number; readonly imports: readonly string[] }>;
}

const { PAGES, clientSize } = (await import(
  new URL("../../../scripts/client-size.mjs", import.meta.url).href
)) as Sizes;

test.each([
  ["registers and counters", 137_000],
  ["everything", 825_000],
])("the client of a web page with %s is small, and needs nothing of Node.js", async (page, budgetBytes) => {
  const { minified, imports } = await clientSize(PAGES[page]!);
  expect(imports).toEqual([]);
  expect(minified).toBeLessThan(budgetBytes);
});

test("the client of a gateway, with its hooks, is under 31 KiB and needs only React", async () => {
  const { code, minified, imports } = await clientSize(PAGES["a gateway's client"]!);
  expect(imports).toEqual(["react"]);
  expect(minified).toBeLessThan(31 * 1024);
  // Rollup and Rolldown refuse to build a page with a dynamic import into one file.
  expect(code).not.toContain("import(");
});

/** The names that `combine` puts together from their parts. */
const COMPOSED = /^s(union|inter|diff)(store)?$/;

test("keyspace types without a command table use only the basic commands", async () => {
  const { code } = await clientSize(
    `export { channel, connect, counter, map, max, register, set } from "kvorum/client";`,
  );
  // The minifier writes every string in backticks. "object" is a `typeof` there, and "expire" a method.
  const named = Object.entries(COMMAND_IDS).filter(
    ([name]) => COMPOSED.test(name) || (!["object", "expire"].includes(name) && code.includes(`\`${name}\``)),
  );
  expect(BASIC_COMMAND_IDS).toEqual(Object.fromEntries(named));
});
